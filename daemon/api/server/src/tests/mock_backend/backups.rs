//! The mocked board's backups.

use super::MockBackend;
use crate::Error;
use crate::backend::Stream;
use crate::backend::backups::{BackupRequest, Backups};
use async_trait::async_trait;
use bytes::Bytes;
use model::Secret;

pub(super) fn said(text: String) -> Stream<Bytes> {
    Box::pin(futures::stream::once(async move { Ok(text.into()) }))
}

#[async_trait]
impl Backups for MockBackend {
    async fn settings(&self) -> Result<Option<Secret>, Error> {
        Ok(None)
    }
    async fn work(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error> {
        let BackupRequest {
            repository, action, ..
        } = request;
        Ok(said(format!("{action:?} at {repository}")))
    }
    async fn repository(
        &self,
        folder: &str,
        file: &str,
        request: http::Request<Stream<Bytes>>,
    ) -> http::Response<Stream<Bytes>> {
        http::Response::new(said(format!("{} {folder} {file}", request.method())))
    }
}
