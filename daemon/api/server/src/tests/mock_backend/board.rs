//! The mocked board's updates and volumes.

use super::MockBackend;
use crate::Error;
use crate::backend::Stream;
use crate::backend::files::{Files, ListOptions};
use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt as _;
use model::{
    FileChange, FileListing, FileUpload, UnpackOptions, Unpacked, UploadStatus, Volume, VolumeStatus,
};

#[async_trait]
impl crate::backend::updates::Updates for MockBackend {
    async fn install(
        &self,
        bundle: crate::backend::updates::Source,
    ) -> Result<Stream<crate::backend::updates::Step>, Error> {
        use crate::backend::updates::{Source, Step};
        let (size, bundle) = match bundle {
            Source::Sent(size, bundle) => (size, bundle),
            Source::Remote { url, version } => {
                let said = format!("{url} {version:?}");
                return Ok(Box::pin(futures::stream::iter([Ok(Step::Writing(1, said))])));
            }
        };
        let pieces: Vec<_> = bundle.map(|piece| piece.unwrap_or_default()).collect().await;
        if pieces.concat() == b"bad" {
            return Err(Error::Invalid("the bundle is refused".into()));
        }
        let said = format!("{} of {size:?}", pieces.concat().len());
        let steps = [Ok(Step::Writing(50, said)), Err("LastError: x".to_owned())];
        Ok(Box::pin(futures::stream::iter(steps)))
    }
    async fn keep_bundle(
        &self,
        _: Option<u64>,
        _: Stream<Bytes>,
    ) -> Result<management::BundleManifest, Error> {
        Err(Error::Invalid("the bundle is refused".into()))
    }
    async fn kept_bundle(&self) -> Result<Stream<Bytes>, Error> {
        Err(Error::not_found("a bundle"))
    }
    async fn bundle_manifest(&self, url: &str) -> Result<management::BundleManifest, Error> {
        match url {
            "http://a/b?c" => Ok(management::BundleManifest {
                compatible: "bramble-arm64".into(),
                version: Some("2".into()),
                protocol: None,
            }),
            other => Err(Error::Invalid(format!("{other}: not found"))),
        }
    }
}

#[async_trait]
impl crate::backend::diagnostics::Diagnostics for MockBackend {
    async fn last_known(&self) -> Result<model::LastKnown, Error> {
        Ok(model::LastKnown::default())
    }
    async fn history(&self, _: model::HistoryFilter) -> Result<model::HistoryPage, Error> {
        Ok(model::HistoryPage::default())
    }
    async fn usage_history(
        &self,
        _: model::usage_history::UsageFilter,
    ) -> Result<model::usage_history::UsageHistory, Error> {
        Ok(Default::default())
    }
    async fn shared_history(&self, _: String) -> Result<Vec<model::HistoryEntry>, Error> {
        Ok(Vec::new())
    }
    async fn checkup(&self, part: crate::backend::diagnostics::Checkup) -> Result<serde_json::Value, Error> {
        Ok(format!("{part:?}").into())
    }
}

#[async_trait]
impl crate::backend::hardware::Hardware for MockBackend {
    fn blink(&self) {}
    fn arrivals(&self) -> management::adoption::Arrivals {
        management::adoption::Arrivals::default()
    }
    async fn blink_code(&self, _: &str) -> Result<(), Error> {
        Ok(())
    }
    async fn adopt_board(
        &self,
        _: &str,
        _: management::adoption::Adoption,
    ) -> Result<management::adoption::Adopted, Error> {
        Ok(management::adoption::Adopted::default())
    }
    fn own_code(&self) -> Option<String> {
        None
    }
    async fn plan_system_move(&self, _: &str) -> Result<management::SystemMovePlan, Error> {
        Ok(management::SystemMovePlan::default())
    }
    async fn plan_reset(&self) -> management::ResetPlan {
        management::ResetPlan::default()
    }
    fn reset(&self) -> Result<(), Error> {
        Ok(())
    }
    async fn repair(&self) -> Result<(), Error> {
        Ok(())
    }
    async fn set_clock(&self, _: model::Timestamp) -> Result<(), Error> {
        Ok(())
    }
    async fn set_wifi(&self, _: model::WifiSettings) -> Result<(), Error> {
        Ok(())
    }
    async fn disks(&self) -> Vec<model::DataDisk> {
        Vec::new()
    }
    async fn change_disk(&self, disk: &str, _: model::DiskAction) -> Result<(), Error> {
        Err(Error::not_found(format!("disk {disk}")))
    }
    async fn shut_down(&self) -> Result<(), Error> {
        Ok(())
    }
    async fn restart(&self) -> Result<(), Error> {
        Err(Error::Internal("restarting the board: no program".into()))
    }
}

#[async_trait]
impl crate::backend::volumes::Volumes for MockBackend {
    async fn try_share(&self, _: model::ShareSource) -> model::ShareTrial {
        model::ShareTrial::default()
    }

    async fn list(&self) -> Result<Vec<Volume>, Error> {
        let named = |name: &str, labels: &[&str]| Volume {
            name: name.to_owned(),
            driver: "local".to_owned(),
            labels: Some(
                labels
                    .iter()
                    .map(|label| ((*label).to_owned(), String::new()))
                    .collect(),
            ),
            status: Some(VolumeStatus {
                in_use: name == "data",
                ..VolumeStatus::default()
            }),
            ..Volume::default()
        };
        Ok(vec![named("data", &["use"]), named("0a", &[model::ANONYMOUS])])
    }
    async fn usage(&self) -> Result<Vec<Volume>, Error> {
        crate::backend::volumes::Volumes::list(self).await
    }
    async fn create(&self, new: containers::volumes::NewVolume) -> Result<Volume, Error> {
        Ok(Volume {
            name: new.name,
            ..Volume::default()
        })
    }
    async fn remove(&self, _: &str, _: bool) -> Result<(), Error> {
        Ok(())
    }
    async fn prune(
        &self,
        wanted: crate::backend::volumes::VolumeFilter,
    ) -> Result<(Vec<String>, i64), Error> {
        let all = self.list().await?;
        let names = all
            .iter()
            .filter(|volume| wanted(volume))
            .map(|volume| volume.name.clone());
        Ok((names.collect(), 0))
    }
}

#[async_trait]
impl Files for MockBackend {
    async fn list_files(&self, volume: &str, _: ListOptions) -> Result<FileListing, Error> {
        Err(Error::not_found(volume))
    }
    async fn list_partition(&self, partition: &str, _: ListOptions) -> Result<FileListing, Error> {
        Err(Error::not_found(partition))
    }
    async fn change_files(
        &self,
        volume: &str,
        _: FileChange,
        _: Option<model::OperationId>,
    ) -> Result<(), Error> {
        Err(Error::not_found(volume))
    }
    async fn outlook(&self, _: String, _: model::IntendedAction) -> Result<model::VolumeOutlook, Error> {
        Ok(model::VolumeOutlook::default())
    }
    async fn return_set_aside(
        &self,
        _: model::OperationId,
        volume: String,
        _: model::OperationId,
    ) -> Result<(), Error> {
        Err(Error::not_found(volume))
    }
    async fn delete_set_aside(&self, _: model::OperationId, volume: String) -> Result<(), Error> {
        Err(Error::not_found(volume))
    }
    async fn walk_files(&self, volume: &str, _: String) -> Result<Stream<Bytes>, Error> {
        Err(Error::not_found(volume))
    }
    async fn pack_files(&self, volume: &str, _: String) -> Result<Stream<Bytes>, Error> {
        Err(Error::not_found(volume))
    }
    async fn unpack_files(
        &self,
        volume: &str,
        _: UnpackOptions,
        _: Stream<Bytes>,
    ) -> Result<Unpacked, Error> {
        Err(Error::not_found(volume))
    }
    async fn unpack_stored(&self, volume: &str, _: UnpackOptions, _: String) -> Result<Stream<Bytes>, Error> {
        Err(Error::not_found(volume))
    }
    async fn read_file(
        &self,
        volume: &str,
        _: &str,
        _: std::ops::Range<u64>,
    ) -> Result<(u64, Stream<Bytes>), Error> {
        Err(Error::not_found(volume))
    }
    async fn write_file(&self, volume: &str, _: FileUpload, _: Stream<Bytes>) -> Result<UploadStatus, Error> {
        Err(Error::not_found(volume))
    }
}
