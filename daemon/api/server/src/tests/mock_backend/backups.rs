//! The mock board's backups, and its steps in operations.

use super::MockBackend;
use crate::Error;
use crate::backend::Stream;
use crate::backend::backups::{BackupRequest, Backups};
use crate::backend::operations::Operations;
use async_trait::async_trait;
use bytes::Bytes;
use management::{StepEvent, StepRequest};

fn said(text: String) -> Stream<Bytes> {
    Box::pin(futures::stream::once(async move { Ok(text.into()) }))
}

#[async_trait]
impl Backups for MockBackend {
    async fn work_on_backups(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error> {
        let BackupRequest {
            repository, action, ..
        } = request;
        Ok(said(format!("{action:?} at {repository}")))
    }
    async fn plan_cluster_restore(
        &self,
        _: management::RestoreClusterRequest,
    ) -> Result<management::RestoreClusterPlan, Error> {
        Ok(management::RestoreClusterPlan::default())
    }

    async fn recall_app(&self, wish: management::AppRecall) -> Result<(), Error> {
        Err(Error::not_found(wish.app))
    }

    async fn restore_cluster(
        &self,
        request: management::RestoreClusterRequest,
    ) -> Result<model::OperationId, Error> {
        Err(Error::Invalid(format!(
            "there is no snapshot {}",
            request.snapshot
        )))
    }

    fn rejoin(&self, _: model::NodeId) {}

    async fn serve_repository(
        &self,
        folder: &str,
        file: &str,
        request: http::Request<Stream<Bytes>>,
    ) -> http::Response<Stream<Bytes>> {
        http::Response::new(said(format!("{} {folder} {file}", request.method())))
    }
}

#[async_trait]
impl Operations for MockBackend {
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        let event = StepEvent::Failed(format!("{:?}", request.action));
        Ok(Box::pin(futures::stream::iter([Ok(event)])))
    }
    async fn volume_changes(&self, volume: &str, _: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        Ok(said(format!("changes of {volume}")))
    }
}
