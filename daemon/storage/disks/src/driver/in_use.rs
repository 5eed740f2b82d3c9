//! A data disk from its mount until it is unmounted.

use super::Driver;
use crate::content::Identity;
use crate::known::Record;
use crate::{failed_requests, format, mount, rules};
use fsutil::data_disks::{has_backups, mount_point};
use fsutil::mounts::{Mounts, has_stopped};
use fsutil::space::Space;
use model::DiskState;
use std::time::Duration;
use tokio::time::Instant;

/// A disk that completes no request for so long has failed. The kernel resets a USB disk after 30 seconds, which often helps.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The time that the users of a lost disk get to let go of it.
const ABANDON_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

impl Driver {
    /// Checks, mounts and opens the disk. It stays busy while another device has its name.
    pub(super) async fn take_into_use(&mut self, identity: &Identity) -> Result<DiskState, String> {
        if !self.shared.claimed.lock().insert(identity.name.clone()) {
            return Ok(DiskState::Busy);
        }
        self.publish(DiskState::Busy, "checking its file system");
        if let Err(error) = self.check_and_open(identity).await {
            tracing::warn!(disk = identity.name, error, "mounting a data disk failed");
            self.shared.claimed.lock().remove(&identity.name);
            self.failure = Some(error.clone());
            return Err(error);
        }
        tracing::info!(
            disk = identity.name,
            device = self.device.name,
            "data disk mounted"
        );
        (self.mounted, self.stalled_since) = (Some(identity.name.clone()), None);
        Ok(DiskState::InUse)
    }

    async fn check_and_open(&self, identity: &Identity) -> Result<(), String> {
        let (name, record) = (
            identity.name.clone(),
            Record {
                cluster: identity.cluster.clone(),
                model: self.status.model.clone(),
                serial: self.status.serial.clone(),
                size: self.status.size,
                ejected: None,
            },
        );
        // First, so that a disk that can't be mounted has a condition.
        let saved = self
            .with(move |_, shared| shared.known.save(&name, &record))
            .await;
        saved.map_err(|error| format!("recording it on the board's card failed: {error}"))?;
        mount::check(&identity.partition).await?;
        self.open(&identity.name).await
    }

    pub(super) async fn open(&self, name: &str) -> Result<(), String> {
        let name = name.to_owned();
        let opened = self.with(move |device, shared| {
            let partition = device.partitions().pop().ok_or(std::io::ErrorKind::NotFound)?;
            mount::open(
                &device.node(&partition.name),
                &shared.known.link(&name),
                shared.config.prepare,
            )
        });
        opened
            .await
            .map_err(|error| format!("mounting it failed: {error}"))
    }

    /// Notes the disk's free space and errors, and gives the disk up if it has stopped working.
    pub(super) async fn watch(&mut self, name: &str) {
        let point = mount_point(&self.shared.known.link(name));
        let seen = self.with(move |device, _| {
            Ok((
                Mounts::read()?.is_writable(&point) && !has_stopped(&point, device.file_system_errors()),
                Space::of(&point),
                device.activity(),
            ))
        });
        let Ok((is_writable, space, activity)) = seen.await else {
            return;
        };
        let before = std::mem::replace(&mut self.activity, activity);
        if activity.errors != before.errors {
            self.status.health.io_errors += self.count_failures().await;
        }
        // A new repository changes the free space. An idle disk is not read, so that it can sleep.
        if std::mem::replace(&mut self.status.free, space.map(|space| space.free)) != self.status.free {
            let point = mount_point(&self.shared.known.link(name));
            self.status.has_backups = self.with(move |_, _| Ok(has_backups(&point))).await == Ok(true);
        }
        self.stalled_since =
            rules::is_stalled(before, activity).then(|| self.stalled_since.unwrap_or_else(Instant::now));
        let failure = match self.stalled_since {
            _ if !is_writable => "its file system has stopped after an error, or was unmounted",
            Some(since) if since.elapsed() > STALL_TIMEOUT => "it has not answered for a minute",
            _ => {
                self.follow_cluster(name).await;
                return self.publish(DiskState::InUse, "");
            }
        };
        tracing::warn!(
            disk = name,
            failure,
            "a data disk has failed: stopping its containers"
        );
        self.failure = Some(failure.to_owned());
        self.publish(DiskState::Failed, failure);
        self.abandon(name).await;
    }

    /// Closes the disk, and waits until it is unmounted. With `is_whole`, also until the kernel has written everything and released the device.
    pub(super) async fn close(&self, name: &str, is_whole: bool, limit: Duration) -> Result<(), String> {
        let link = self.shared.known.link(name);
        let own = link.clone();
        self.with(move |_, _| atomicfile::remove(&own)).await?;
        self.shared.interrupted.lock().insert(name.to_owned());
        self.shared.plugged.send_modify(|_| ());
        let begin = Instant::now();
        while begin.elapsed() < limit {
            let link = link.clone();
            let released = self.with(move |device, _| {
                mount::unmount(&link, false).map(|()| !is_whole || !device.is_claimed())
            });
            if released.await == Ok(true) {
                return Ok(());
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        Err("a program on its board still uses it".to_owned())
    }

    /// Unmounts a disk that is gone or has failed.
    pub(super) async fn abandon(&mut self, name: &str) {
        if self.close(name, false, ABANDON_TIMEOUT).await.is_err() {
            let link = self.shared.known.link(name);
            if let Err(error) = self.with(move |_, _| mount::unmount(&link, true)).await {
                tracing::warn!(disk = name, error, "unmounting a lost data disk failed");
            }
        }
        self.release(name);
    }

    pub(super) fn release(&mut self, name: &str) {
        (self.mounted, self.content) = (None, None);
        self.shared.claimed.lock().remove(name);
    }

    /// The reads and writes that have failed since the last call.
    pub(super) async fn count_failures(&mut self) -> u64 {
        let seen = self.log_seen;
        let counted = self
            .with(move |device, _| Ok(failed_requests::since(&device.name, seen)))
            .await;
        let (failures, last) = counted.unwrap_or((0, seen));
        self.log_seen = last;
        failures
    }

    /// Marks the disk anew if its board is in another cluster now, as after a restore. The other boards would take it for a stranger's.
    async fn follow_cluster(&mut self, name: &str) {
        let cluster = self.shared.cluster.borrow().id.clone();
        if cluster.is_empty() || std::mem::replace(&mut self.marked_for, cluster.clone()) == cluster {
            return;
        }
        let own = name.to_owned();
        let record = self
            .with(move |_, shared| Ok(shared.known.record(&own)))
            .await
            .ok()
            .flatten();
        let Some(record) = record.filter(|record| record.cluster != cluster) else {
            return;
        };
        let marked = async {
            let _lock = format::lock(&self.device).await?;
            format::relabel(&self.device, &cluster).await?;
            let (name, cluster) = (name.to_owned(), cluster.clone());
            self.with(move |_, shared| shared.known.save(&name, &Record { cluster, ..record }))
                .await
        };
        if let Err(error) = marked.await {
            tracing::warn!(
                disk = name,
                error,
                "marking a data disk as this cluster's failed: another board needs bramble disk use --adopt for it"
            );
        }
    }
}
