//! What this board does to itself: it restarts, switches off, takes another name, leaves the cluster, or is reset.
//!
//! All of these end the connection that asked for them, so they answer first, and act a moment later.

use appliance::slots::restart;
use exec::Executor as _;
use fsutil::threads::run_blocking;
use management::{BoardStep, ResetPlan, StepOutput};
use model::{MAX_IMAGE_NAMES, NodeRole, Notice, notice};
use nix::sys::signal::{Signal, kill};
use node::Node;
use node::command::Command;
use node::statedir::erase;
use runtime::Runtime;
use server::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// The time for an answer to reach the leader and its clients. In a shutdown, all boards are asked within this time, and then stop together.
const DELAY: Duration = Duration::from_secs(3);

/// The time for the tasks of a board that is reset to stop. Their data is erased anyway.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// This board.
#[derive(Clone)]
pub struct OwnBoard {
    /// Its node.
    pub node: Arc<Node>,
    /// Its containers, volumes and images.
    pub runtime: Runtime,
}

impl OwnBoard {
    /// Performs a step of an operation.
    ///
    /// # Errors
    /// If the board can't do that.
    pub async fn perform(self, step: BoardStep) -> Result<StepOutput, Error> {
        let mut output = StepOutput::default();
        match step {
            BoardStep::Restart | BoardStep::SwitchOff if !self.runs_image().await => {
                return Err(Error::Unimplemented(
                    "this machine does not run Bramble's image: use its own system's command".to_owned(),
                ));
            }
            BoardStep::Restart => later(
                "restarting",
                async move { self.ask_system(restart::as_usual).await },
            ),
            BoardStep::SwitchOff => later("shutting down", async move {
                self.ask_system(restart::power_off).await
            }),
            BoardStep::Rename(name) => self.rename(name).await?,
            BoardStep::ListImages => output.images = self.own_images().await?,
            BoardStep::Leave => later("leaving the cluster", self.retire()),
        }
        Ok(output)
    }

    async fn runs_image(&self) -> bool {
        tokio::fs::try_exists(self.node.installer.paths().release())
            .await
            .unwrap_or(false)
    }

    async fn ask_system(
        &self,
        ask: fn(&appliance::slots::Paths) -> Result<(), appliance::slots::Error>,
    ) -> anyhow::Result<()> {
        let paths = self.node.installer.paths().clone();
        Ok(run_blocking(move || ask(&paths)).await??)
    }

    async fn rename(&self, name: String) -> Result<(), Error> {
        if self.node.config.hostname == name {
            return Ok(());
        }
        let card = self.node.config.card.clone().ok_or_else(|| {
            Error::Unimplemented(format!(
                "this machine has no card with bramble.toml: run hostnamectl hostname {name} there, and restart its daemon"
            ))
        })?;

        let paths = self.node.installer.paths().clone();
        let written = run_blocking(move || appliance::hostname::set(&card, &paths, &name)).await;
        written
            .map_err(Error::internal)?
            .map_err(|error| Error::Conflict(format!("{error:#}")))?;
        later("restarting the daemon under its new name", async {
            restart_daemon()
        });
        Ok(())
    }

    /// A board whose containerd is broken has no images that could be saved, and must be able to retire.
    async fn own_images(&self) -> Result<Vec<String>, Error> {
        if self.runtime.ready().await.is_err() {
            return Ok(Vec::new());
        }

        let mut images = self.runtime.images().list().await?;
        self.runtime.images().names().await.apply(&mut images);
        let names = images.into_iter().flat_map(|image| image.users_tags);
        Ok(names.take(MAX_IMAGE_NAMES).collect())
    }

    async fn leave(&self) -> anyhow::Result<()> {
        let (done, answer) = oneshot::channel();
        let sent = self
            .node
            .commands
            .send(Command::Leave { force: true, done })
            .await;
        sent.map_err(|_| anyhow::anyhow!("the daemon is stopping"))?;
        Ok(answer.await??)
    }

    async fn retire(self) -> anyhow::Result<()> {
        self.leave().await?;
        let state = self.node.config.state_dir.clone();
        run_blocking(move || erase::keys(&state)).await??;
        let root = self.node.config.board_root.clone();
        run_blocking(move || appliance::from_cluster::forget(&root)).await??;

        match self.runs_image().await {
            true => self.ask_system(restart::power_off).await,
            // The daemon still has keys in its memory.
            false => restart_daemon(),
        }
    }

    /// What a reset would erase.
    pub async fn plan_reset(&self) -> ResetPlan {
        let volumes = self.runtime.volumes().clone();
        let inventory = run_blocking(move || volumes.inventory())
            .await
            .unwrap_or_default();
        let (mut on_card, mut on_disks, mut anonymous) = (Vec::new(), Vec::new(), 0);
        for (name, entry) in inventory.volumes {
            match entry.data_disk {
                Some(_) => on_disks.push(name),
                None if entry.is_anonymous => anonymous += 1,
                None => on_card.push(name),
            }
        }

        // Only a manager knows the records of backups.
        let view = self
            .node
            .manager
            .borrow()
            .as_ref()
            .map(|manager| manager.store().view());
        let (unsaved, on_card): (Vec<_>, Vec<_>) = on_card.into_iter().partition(|name| {
            let volume = view.as_ref().and_then(|view| view.local_volume(name));
            volume.is_some_and(|volume| volume.last_backup.is_none() && volume.second_backup.is_none())
        });

        let tasks = self
            .node
            .tasks
            .borrow()
            .as_ref()
            .map(|worker| worker.tasks())
            .unwrap_or_default();
        let containers: Vec<Notice> = tasks
            .iter()
            .filter(|task| task.is_standalone())
            .map(|task| Notice::member(&task.origin.service_name))
            .collect();
        let images = self.own_images().await.unwrap_or_default();
        let replicated = Vec::from_iter(self.runtime.volumes().replicated_names());

        let all_of = |names: &[String]| Notice::join(names.iter().map(|name| Notice::volume(name)), ", ");
        let erased = [
            (!unsaved.is_empty())
                .then(|| notice!["the files of ", all_of(&unsaved), ", which have no backup"]),
            (!on_card.is_empty()).then(|| {
                notice![
                    "the files of ",
                    all_of(&on_card),
                    ": what no backup has is lost (see bramble backup ls)"
                ]
            }),
            (anonymous > 0).then(|| format!("its anonymous volumes ({anonymous})").into()),
            (!replicated.is_empty()).then(|| notice!["this board's copies of ", all_of(&replicated)]),
            (!containers.is_empty()).then(|| notice!["the containers ", Notice::join(containers, ", ")]),
            (!images.is_empty()).then(|| format!("the built or loaded images {}", images.join(", ")).into()),
            Some("all pulled images, the history, and the files that are kept for an undo".into()),
            self.node
                .membership
                .borrow()
                .member
                .then(|| "its membership: it starts again as a new node".into()),
        ];
        let kept = [
            Some("the settings on its card, and folders of the board".into()),
            (!on_disks.is_empty()).then(|| notice!["its data disks, with ", all_of(&on_disks)]),
        ];
        ResetPlan {
            board: self.node.config.hostname.clone(),
            erased: erased.into_iter().flatten().collect(),
            kept: kept.into_iter().flatten().collect(),
            refusal: self.reset_refusal(),
        }
    }

    /// The other boards may depend on this manager.
    fn reset_refusal(&self) -> Option<String> {
        let view = self.node.manager.borrow().as_ref()?.store().view();
        let (me, name) = (self.node.id(), &self.node.config.hostname);
        let others = || view.nodes().filter(|node| node.id.as_str() != me);

        let own = view.nodes().find(|node| node.id.as_str() == me);
        if let Some(refusal) = own.and_then(|own| own.quorum_refusal(others().map(|other| &**other))) {
            return Some(refusal);
        }

        let is_only_manager = !others().any(|node| node.membership.role == NodeRole::Manager);
        (is_only_manager && others().next().is_some()).then(|| {
            format!("{name} is the only manager, so the other boards would lose their cluster: retire it first (bramble board retire {name})")
        })
    }

    /// Begins the reset.
    ///
    /// # Errors
    /// The refusal of [`Self::plan_reset`].
    pub fn reset(self) -> Result<(), Error> {
        if let Some(refusal) = self.reset_refusal() {
            return Err(Error::Conflict(refusal));
        }
        later("resetting the board", self.erase());
        Ok(())
    }

    async fn erase(self) -> anyhow::Result<()> {
        let state = self.node.config.state_dir.clone();
        run_blocking(move || erase::request_reset(&state)).await??;

        // A board that is in no cluster, or that can't run its tasks, refuses to leave.
        if let Err(error) = self.leave().await {
            tracing::info!(
                error = format!("{error:#}"),
                "the board has not left a cluster before its reset"
            );
        }
        let worker = self.node.tasks.borrow().clone();
        if let Some(worker) = worker {
            worker.leave(STOP_TIMEOUT).await;
        }

        if let Err(error) = self.remove_images().await {
            tracing::warn!(%error, "removing the images failed");
        }
        restart_daemon()
    }

    async fn remove_images(&self) -> Result<(), Error> {
        let images = self.runtime.images();
        for mut image in images.list().await? {
            image.marked_tags.clear();
            for name in image.tags.iter().chain(&image.digests).chain([&image.id]) {
                images.untag(&image, name).await?;
            }
        }
        Ok(())
    }
}

pub(crate) fn later(what: &'static str, work: impl Future<Output = anyhow::Result<()>> + Send + 'static) {
    tracing::info!(what, "acting on a user's request");
    tokio::spawn(async move {
        tokio::time::sleep(DELAY).await;
        if let Err(error) = Box::pin(work).await {
            tracing::error!(what, error = format!("{error:#}"), "a user's request has failed");
        }
    });
}

/// Containers keep running meanwhile.
pub(crate) fn restart_daemon() -> anyhow::Result<()> {
    Ok(kill(nix::unistd::getpid(), Signal::SIGUSR1)?)
}
