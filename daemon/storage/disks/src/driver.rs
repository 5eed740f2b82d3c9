//! Drives one disk from the moment it is plugged in until it is pulled.

mod actions;
mod in_use;

use crate::content::{self, Content};
use crate::device::{Activity, Device};
use crate::{Shared, blocking, rules, smart};
use model::errdefs::Error;
use model::{DataDisk, DiskAction, DiskHealth, DiskState};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// The polling interval for a data disk. A look reads only the kernel's memory, so a hard disk can sleep.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
const SMART_INTERVAL: Duration = Duration::from_secs(3600);

/// A user's action, or else a request for another look.
pub(crate) struct Request {
    pub action: Option<DiskAction>,
    pub reply: oneshot::Sender<Result<(), Error>>,
}

pub(crate) struct Driver {
    shared: Arc<Shared>,
    device: Device,
    status: DataDisk,
    /// What was last read from the disk, and the sectors that had been written to it by then.
    content: Option<(Content, u64)>,
    /// The disk's name, while it is mounted.
    mounted: Option<String>,
    /// Why the disk is not mounted again before a user asks for that.
    failure: Option<String>,
    activity: Activity,
    /// The last record of the kernel's log that was searched for failed requests.
    log_seen: u64,
    /// The cluster for which the mounted disk's mark was last checked.
    marked_for: String,
    stalled_since: Option<Instant>,
    smart_read: Option<Instant>,
}

impl Driver {
    /// Starts the driver of a disk. `mounted`: its name, if an earlier daemon has left it open.
    pub fn start(shared: Arc<Shared>, device: Device, mounted: Option<String>) -> mpsc::Sender<Request> {
        let (sender, requests) = mpsc::channel(1);
        shared.claimed.lock().extend(mounted.clone());
        let mut driver = Self {
            status: DataDisk {
                name: mounted.clone(),
                device: Some(device.name.clone()),
                size: device.size,
                ..DataDisk::default()
            },
            shared,
            device,
            mounted,
            content: None,
            failure: None,
            activity: Activity::default(),
            log_seen: 0,
            marked_for: String::new(),
            stalled_since: None,
            smart_read: None,
        };
        driver.publish(DiskState::Busy, "reading");
        tokio::spawn(Box::pin(driver.run(requests)));
        sender
    }

    /// Runs work that may block on the device.
    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Device, &Shared) -> std::io::Result<T> + Send + 'static,
    ) -> Result<T, String> {
        let (device, shared) = (self.device.clone(), self.shared.clone());
        blocking(move || work(&device, &shared)).await
    }

    async fn is_present(&self) -> bool {
        self.with(|device, _| Ok(device.is_present())).await != Ok(false)
    }

    async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        let (mut hotplug, mut cluster) = (self.shared.hotplug.subscribe(), self.shared.cluster.subscribe());
        self.begin().await;
        // An earlier disk may have had this device's name.
        self.count_failures().await;
        let mut request: Option<Request> = None;
        while self.is_present().await {
            self.look(request.is_some()).await;
            if let Some(Request { action, reply }) = request.take() {
                let done = match action {
                    Some(action) => self.act(action).await,
                    None => Ok(()),
                };
                // The client may be gone.
                let _ = reply.send(done);
            }
            let is_polled = self.status.name.is_some()
                && matches!(
                    self.status.state,
                    DiskState::InUse | DiskState::Mounted | DiskState::Busy
                );
            tokio::select! {
                next = requests.recv() => request = next,
                _ = hotplug.changed() => {}
                _ = cluster.changed() => {}
                () = tokio::time::sleep(LOOK_INTERVAL), if is_polled => {}
            }
        }
        drop((requests, request));
        self.end().await;
    }

    async fn begin(&mut self) {
        let mounted = self.mounted.clone();
        let facts = self.with(move |device, shared| {
            if let Some(name) = mounted {
                // A disk that has failed meanwhile is noticed by the first look.
                let _ = (shared.config.prepare)(&fsutil::data_disks::mount_point(&shared.known.link(&name)));
            }
            let is_system = [Path::new("/"), &shared.config.state_dir]
                .iter()
                .any(|folder| device.has(folder));
            Ok((device.model(), device.serial(), device.activity(), is_system))
        });
        let is_system;
        (self.status.model, self.status.serial, self.activity, is_system) = facts.await.unwrap_or_default();
        if is_system {
            self.publish(DiskState::System, "");
        }
    }

    /// Cleans up after the disk was pulled.
    async fn end(&mut self) {
        self.shared
            .plugged
            .send_modify(|all| drop(all.remove(&self.device)));
        if let Some(name) = self.mounted.clone() {
            tracing::warn!(
                disk = name,
                "a data disk was unplugged while in use: stopping its containers"
            );
            self.abandon(&name).await;
        } else if let Some(name) = self
            .status
            .name
            .clone()
            .filter(|_| self.status.state == DiskState::Ejected)
        {
            // A kernel before 5.15 gives the disk the same plug when it returns.
            let _ = self
                .with(move |_, shared| shared.known.set_ejected(&name, String::new()))
                .await;
        }
    }

    fn publish(&mut self, state: DiskState, message: &str) {
        let status = &mut self.status;
        (status.state, status.message) = (state, message.to_owned());
        status.free = status.free.filter(|_| state == DiskState::InUse);
        let content = self.content.as_ref().filter(|_| rules::is_erasable(status));
        let cluster = self.shared.cluster.borrow().id.clone();
        let content = content.filter(|(content, _)| !rules::awaits_recognition(state, content, &cluster));
        status.consent = content.map(|(content, _)| content.digest.clone());
        self.shared.plugged.send_if_modified(|all| {
            all.insert(self.device.clone(), status.clone()).as_ref() != Some(&*status)
        });
    }

    /// Looks at the disk, and mounts it if it is the cluster's. `is_asked`: a user waits for the result.
    async fn look(&mut self, is_asked: bool) {
        if is_asked || self.status.state == DiskState::InUse {
            self.read_smart().await;
        }
        if let Some(name) = self.mounted.clone() {
            return self.watch(&name).await;
        }
        if self.status.state == DiskState::System {
            return self.publish(DiskState::System, "");
        }
        match self.settle(is_asked).await {
            Ok(DiskState::Busy) => self.publish(DiskState::Busy, "another disk of the same name is mounted"),
            Ok(state) => self.publish(state, ""),
            Err(error) => self.publish(DiskState::Failed, &error),
        }
    }

    /// Brings a disk that is not mounted into its state.
    async fn settle(&mut self, is_asked: bool) -> Result<DiskState, String> {
        let read = self.read_content(is_asked).await;
        let identity = self
            .content
            .as_ref()
            .and_then(|(content, _)| content.identity.clone());
        // Not for every new disk: the check could fail the system's own attempt to mount it.
        if (is_asked || identity.is_some())
            && self.failure.is_none()
            && self.with(|device, _| Ok(device.is_claimed())).await?
        {
            return Ok(DiskState::Mounted);
        }
        self.failure.clone().map_or(read, Err)?;
        let Some(identity) = identity else {
            return Ok(DiskState::Unused);
        };
        let own = identity.clone();
        let wanted = self.with(move |device, shared| {
            let (record, mut cluster) = (shared.known.record(&own.name), shared.cluster.borrow().clone());
            cluster.disks.extend(shared.known.forgotten());
            Ok(rules::wanted(&own, record.as_ref(), &cluster, &device.plug()))
        });
        match wanted.await? {
            DiskState::InUse => self.take_into_use(&identity).await,
            state => Ok(state),
        }
    }

    /// Reads the disk again if its partitions have changed; for a user also if it was written.
    async fn read_content(&mut self, is_asked: bool) -> Result<(), String> {
        let now = self.with(|device, _| Ok((device.partitions(), device.activity().sectors_written)));
        let (partitions, written) = now.await?;
        let is_current = |(content, then): &(Content, u64)| {
            content.partitions == partitions && (!is_asked || *then == written)
        };
        if self.content.as_ref().is_some_and(is_current) {
            return Ok(());
        }
        self.content = None;
        let content = content::read(&self.device).await?;
        self.status.contents.clone_from(&content.lines);
        self.status.readable.clone_from(&content.readable);
        self.status.has_backups = content.has_backups;
        self.status.name = content.identity.as_ref().map(|identity| identity.name.clone());
        self.content = Some((content, written));
        Ok(())
    }

    async fn read_smart(&mut self) {
        if self.smart_read.is_some_and(|at| at.elapsed() < SMART_INTERVAL) {
            return;
        }
        self.smart_read = Some(Instant::now());
        let Ok(path) = self.with(|device, _| Ok(device.path())).await else {
            return;
        };
        if let Some(health) = smart::read(&path).await {
            let io_errors = self.status.health.io_errors;
            self.status.health = DiskHealth { io_errors, ..health };
        }
    }
}
