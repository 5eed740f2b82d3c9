//! Replicated volumes in a session: the leader's assignments, the node's reports, and the request of a writer that has lost its peer.

use super::{Session, unreadable};
use async_trait::async_trait;
use exec::{Error, VolumeLeader, VolumeReports};
use model::{GoneVolume, VolumeAssignment, VolumeId};
use rpc::proto::sessions_client::SessionsClient;
use rpc::proto::{self, from_node};
use std::sync::Arc;
use tokio::sync::watch;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// The leader of a session.
struct Leader {
    client: SessionsClient<Channel>,
}

#[async_trait]
impl VolumeLeader for Leader {
    async fn outdate_peer(&self, volume: &VolumeId, epoch: u64) -> Result<u64, Error> {
        let call = proto::OutdatePeerCall {
            volume: volume.to_string(),
            epoch,
        };
        match self.client.clone().outdate_peer(call).await {
            Ok(reply) => Ok(reply.into_inner().generation),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(Error::Fatal(status.message().to_owned()))
            }
            Err(status) => Err(Error::Temporary(format!(
                "the leader did not confirm that the other copy is outdated: {}",
                status.message()
            ))),
        }
    }
}

/// Gives the replication driver a connection to the leader, until dropped.
pub(super) struct LeaderGuard(Arc<dyn exec::Replication>);

impl LeaderGuard {
    pub fn new(replication: Arc<dyn exec::Replication>, client: SessionsClient<Channel>) -> Self {
        replication.connect(Some(Arc::new(Leader { client })));
        Self(replication)
    }
}

impl Drop for LeaderGuard {
    fn drop(&mut self) {
        self.0.connect(None);
    }
}

impl Session<'_> {
    /// Takes the leader's list of copies. It comes before tasks that use them.
    pub(super) async fn assign_volumes(&self, volumes: proto::Volumes) -> Result<(), Status> {
        let gone = volumes.gone.iter().map(|id| GoneVolume {
            id: id.as_str().into(),
            ..GoneVolume::default()
        });
        // An unreadable entry is skipped, so its files are kept.
        let forked = volumes
            .gone_after_fork
            .iter()
            .filter_map(|volume| serde_json::from_slice(volume).ok());
        let gone: Vec<GoneVolume> = gone.chain(forked).collect();
        let (volumes, confirmed) = (volumes.volumes.iter(), volumes.confirmed);
        let volumes: Result<Vec<VolumeAssignment>, _> =
            volumes.map(|volume| serde_json::from_slice(volume)).collect();
        // A task that mounts an unknown replicated volume would get an empty local volume of that name. Running no tasks is safer.
        let volumes = volumes
            .map_err(|error| Status::data_loss(unreadable("a replicated volume's assignment", &error)))?;
        let replication = &self.worker.state.engine.replication;
        replication.assign(volumes, gone, confirmed).await;
        Ok(())
    }

    pub(super) async fn report_volumes(
        &self,
        reports: &mut watch::Receiver<VolumeReports>,
    ) -> Result<(), ()> {
        let reports = reports.borrow_and_update().clone();
        // A board that can't hold copies reports nothing. One that can also reports when it has no room.
        if reports == VolumeReports::default() && !self.description.replicates_volumes() {
            return Ok(());
        }
        self.send(from_node::Message::VolumeReports(proto::VolumeReports {
            reports: reports.reports.iter().map(rpc::encode).collect(),
            room: reports.room,
        }))
        .await
    }
}
