//! What users ask of a disk that is plugged in.

use super::Driver;
use crate::{format, rules};
use model::errdefs::Error;
use model::{DiskAction, DiskState};
use std::time::Duration;

/// The time that a disk's containers get to stop.
const EJECT_TIMEOUT: Duration = Duration::from_secs(90);

impl Driver {
    pub(super) async fn act(&mut self, action: DiskAction) -> Result<(), Error> {
        let id = self.status.id().to_owned();
        let failed = |error: String| Error::Internal(format!("{id}: {error}"));
        rules::check(&self.status, &action).map_err(Error::Conflict)?;
        match (&action, self.mounted.clone()) {
            (DiskAction::Eject, Some(name)) => return self.eject(&name).await,
            (DiskAction::Eject, None) | (_, Some(_)) => return Ok(()),
            _ => {}
        }
        // A failed disk is still claimed while the kernel or its last containers let go of it.
        if self
            .with(|device, _| Ok(device.is_claimed()))
            .await
            .map_err(failed)?
        {
            return Err(Error::Conflict(format!(
                "{id} is still in use by a program on its board: try again"
            )));
        }
        let _lock = format::lock(&self.device).await.map_err(failed)?;
        self.content = None;
        self.look(true).await;
        rules::check(&self.status, &action).map_err(Error::Conflict)?;
        let written = self.write(&action).await;
        (self.content, self.failure) = (None, written.err());
        self.look(true).await;
        match self.status.state {
            DiskState::InUse => Ok(()),
            DiskState::Failed | DiskState::Busy => Err(failed(self.status.message.clone())),
            state => Err(failed(format!(
                "it could not be taken into use, and is {}",
                state.as_str()
            ))),
        }
    }

    /// Changes the disk and its record, so that the next look mounts it.
    async fn write(&mut self, action: &DiskAction) -> Result<(), String> {
        let cluster = self.shared.cluster.borrow().id.clone();
        if *action != DiskAction::Use && self.mounted.is_none() {
            format::check_programs()?;
        }
        match action {
            _ if self.mounted.is_some() => return Ok(()),
            DiskAction::Erase(_) => {
                tracing::info!(device = self.device.name, contents = ?self.status.contents, "erasing a disk, as a user has asked");
                self.publish(DiskState::Busy, "formatting");
                format::format(&self.device, &cluster).await?;
                if let Some(old) = self.status.name.take() {
                    self.shared.forget(&old).await?;
                }
            }
            DiskAction::Adopt => format::relabel(&self.device, &cluster).await?,
            _ => {}
        }
        self.content = None;
        self.read_content(true).await?;
        let identity = self
            .content
            .as_ref()
            .and_then(|(content, _)| content.identity.clone());
        let identity = identity.ok_or("it does not return what was written to it")?;
        let is_new = *action != DiskAction::Use;
        self.with(move |_, shared| {
            let mut record = shared.known.record(&identity.name).unwrap_or_default();
            record.ejected = None;
            if is_new {
                record.cluster = identity.cluster;
            }
            shared.known.save(&identity.name, &record)
        })
        .await
    }

    async fn eject(&mut self, name: &str) -> Result<(), Error> {
        self.publish(DiskState::Busy, "stopping its containers");
        let own = name.to_owned();
        let ejected = match self.close(name, true, EJECT_TIMEOUT).await {
            Ok(()) => {
                self.with(move |device, shared| shared.known.set_ejected(&own, device.plug()))
                    .await
            }
            busy => busy,
        };
        if let Err(error) = ejected {
            // If this fails, the next look finds the disk failed.
            let _ = self.open(name).await;
            self.look(false).await;
            return Err(Error::Conflict(format!("{name} was not ejected: {error}")));
        }
        tracing::info!(disk = name, "data disk ejected");
        self.release(name);
        self.look(true).await;
        Ok(())
    }
}
