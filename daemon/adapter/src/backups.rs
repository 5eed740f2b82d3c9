//! Requests for backup jobs, and for a repository on a disk of this board.

use crate::Adapter;
use async_trait::async_trait;
use backup::folder::Folder;
use bytes::Bytes;
use management::{RestoreClusterPlan, RestoreClusterRequest};
use model::{NodeId, OperationId};
use server::Error;
use server::backend::Stream;
use server::backend::backups::{BackupRequest, Backups};

#[async_trait]
impl Backups for Adapter {
    async fn work_on_backups(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error> {
        Box::pin(self.backend.backups.start_job(request)).await
    }

    async fn plan_cluster_restore(
        &self,
        request: RestoreClusterRequest,
    ) -> Result<RestoreClusterPlan, Error> {
        Box::pin(self.backend.cluster_restore.plan(request)).await
    }

    async fn restore_cluster(&self, request: RestoreClusterRequest) -> Result<OperationId, Error> {
        Box::pin(self.backend.cluster_restore.begin(request)).await
    }

    async fn recall_app(&self, wish: management::AppRecall) -> Result<(), Error> {
        Box::pin(self.backend.backups.recall_app(&wish)).await
    }

    fn rejoin(&self, manager: NodeId) {
        self.backend.cluster_restore.rejoin_when_announced(manager);
    }

    async fn serve_repository(
        &self,
        folder: &str,
        file: &str,
        request: http::Request<Stream<Bytes>>,
    ) -> http::Response<Stream<Bytes>> {
        backup::server::answer(Folder::new(folder), file, request).await
    }
}
