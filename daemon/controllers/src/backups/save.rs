//! Saving this board's volumes.

use super::barriers::Barriers;
use super::checkpoint::Checkpoint;
use super::moment::Moment;
use super::process::Process;
use super::scope::{self, Prepared};
use super::{Backups, Repository};
use crate::lines::Lines;
use crate::volume_users::Users;
use backup::job::Work;
use backup::{RotSearch, Saving};
use exec::local::ContainerList as _;
use fsutil::backing::share_disk;
use fsutil::threads::run_blocking;
use management::backup_checkpoint::SavedGroup;
use management::backup_groups::{Member, User, groups};
use model::{OperationId, SharedDisk, SnapshotTag};
use serde_json::json;
use server::Error;
use server::backend::backups::BackupRequest;
use std::path::PathBuf;
use std::time::Duration;

/// The time for a board that has just started to get its assignments.
const SESSION_TIMEOUT: Duration = Duration::from_secs(20);

/// Volumes that are to be saved.
pub(super) struct SavingVolumes {
    groups: Vec<Vec<Member>>,
    request: BackupRequest,
    repository: Repository,
    host: String,
    state_dir: PathBuf,
    users: Users,
    barriers: Barriers,
    images: images::Images,
    volumes: volumes::Volumes,
}

impl SavingVolumes {
    /// Finds the volumes that a request means.
    pub async fn of_request(
        backups: &Backups,
        request: BackupRequest,
        repository: Repository,
    ) -> Result<Self, Error> {
        let runtime = &backups.runtime;

        // Otherwise a card that has gone back in time would make its old files the last backup.
        let checked = tokio::time::timeout(SESSION_TIMEOUT, runtime.volumes().wait_for_expectations());
        checked.await.map_err(|_| {
            Error::Unavailable(
                "the leader has not told this board yet which data its volumes must have".to_owned(),
            )
        })?;

        let containers = runtime.local().containers().await?;
        let users: Vec<User> = containers.iter().filter_map(User::of).collect();

        let share = management::Save {
            volumes: request.volumes.clone(),
            apps: request.apps.clone(),
            done: request.done.clone(),
            scope: request.scope.clone(),
            ..management::Save::default()
        };
        let only_apps = !request.moment.is_empty();
        let volumes = runtime.volumes().clone();
        let grouped = run_blocking(move || {
            let candidates = scope::candidates(&volumes, &share.scope);
            groups(candidates, &users, &share, only_apps)
        });

        Ok(Self {
            groups: grouped.await.map_err(Error::internal)?,
            request,
            repository,
            host: backups.hostname().to_owned(),
            state_dir: backups.cluster.node.config.state_dir.clone(),
            users: backups.users.clone(),
            barriers: backups.barriers.clone(),
            images: runtime.images().clone(),
            volumes: runtime.volumes().clone(),
        })
    }

    /// Saves one group after the other. A group that fails does not keep the others from being saved.
    pub async fn run(self, lines: &Lines, mut checkpoint: Option<Checkpoint>) -> Result<(), String> {
        for (index, group) in self.groups.iter().enumerate() {
            let names: Vec<String> = group.iter().map(|member| member.name.clone()).collect();
            if let Some(earlier) = checkpoint
                .as_ref()
                .and_then(|checkpoint| checkpoint.saved.lines_of(&names))
            {
                for line in earlier {
                    lines.send(&line).await?;
                }
                continue;
            }
            lines
                .send(&json!({ "id": names.first(), "status": "Saving" }))
                .await?;
            let (volumes, own) = (self.volumes.clone(), names.clone());
            let emptied = run_blocking(move || own.iter().for_each(|name| volumes.empty_trash_beside(name)));
            emptied.await.map_err(|error| error.to_string())?;
            let has_more = index + 1 < self.groups.len() || self.request.images;
            match (Box::pin(self.save(group, &names, lines)).await, &mut checkpoint) {
                (Ok(Some(saved)), Some(checkpoint)) if has_more => checkpoint.add(saved).await,
                (Ok(_), _) => {}
                (Err(error), _) => {
                    tracing::warn!(volumes = ?names, %error, "saving volumes failed");
                    for member in group {
                        let line = if is_removed(member).await {
                            json!({ "id": member.name, "removed": true })
                        } else {
                            json!({ "id": member.name, "error": error, "mounted": member.mounted })
                        };
                        lines.send(&line).await?;
                    }
                }
            }
        }
        if self.request.images {
            let template = Saving {
                host: self.host,
                tags: self.request.tags,
                ..Saving::default()
            };
            Box::pin(super::images::save(
                &self.images,
                &self.repository,
                &template,
                lines,
            ))
            .await?;
        }
        if let Some(checkpoint) = checkpoint {
            checkpoint.remove().await;
        }
        Ok(())
    }

    /// The disk that a volume shares with the repository. An included folder must be mounted for its backup.
    async fn shared_disk(&self, member: &Member) -> Option<SharedDisk> {
        let repository = self.repository.folder()?.to_owned();
        let (files, state_dir) = (member.folder.join("_data"), self.state_dir.clone());

        let comparing = run_blocking(move || {
            let is_system = share_disk(&state_dir, &repository);
            let disk = if is_system {
                SharedDisk::System
            } else {
                SharedDisk::Other
            };
            share_disk(&files, &repository).then_some(disk)
        });
        comparing.await.ok().flatten()
    }

    fn rot_search(&self, volume: &str) -> RotSearch {
        let reading = &self.request.reading;
        let accepted = reading.accepted.iter().filter(|one| one.volume == volume);
        RotSearch {
            read_back: reading.read_back,
            accepted: accepted.map(|one| one.file.clone()).collect(),
        }
    }

    /// Returns the lines of the group's snapshots, unless a hook has failed or a snapshot is incomplete.
    async fn save(
        &self,
        group: &[Member],
        names: &[String],
        lines: &Lines,
    ) -> Result<Option<SavedGroup>, String> {
        let request = &self.request;
        let moment = match request.moment.as_str() {
            "" => SnapshotTag::Moment.with(OperationId::generate(&mut rand::rng())),
            shared => SnapshotTag::Moment.with(shared),
        };
        let prepared = Prepared::new(&self.volumes, &request.scope, group, lines).await?;
        let savings = group.iter().map(|member| Saving {
            name: model::snapshot_path(&member.name),
            folder: member.folder.clone(),
            entries: ["_data", "volume.json", volumes::EXCLUSIONS_FILE]
                .map(str::to_owned)
                .into(),
            excluded: prepared.excluded(&member.name),
            host: self.host.clone(),
            is_twin: request.twins.contains(&member.name),
            tags: request
                .tags
                .iter()
                .chain(&member.tags)
                .chain([&moment])
                .cloned()
                .collect(),
            rot: self.rot_search(&member.name),
            is_untraced: request.reading.is_untraced,
        });
        let job = self.repository.job(Work::SaveMoment(savings.collect()));
        let is_partial = group.iter().any(|member| member.is_partial);
        let moment = Moment {
            process: Process::start(&job).await.map_err(|error| error.to_string())?,
            participant: self.barriers.join(&request.moment),
            users: &self.users,
            lines,
            volumes: names,
            may_pause: request.pause,
            restless: Vec::new(),
            reasons: Vec::from_iter(
                is_partial.then(|| "another volume of its app can't be saved at the same moment".to_owned()),
            ),
        };
        let outcome = moment.run().await;
        let (mut reported, mut is_complete) = (SavedGroup::new(), outcome.failed_hooks.is_empty());
        for problem in outcome.failed_hooks {
            lines
                .send(&json!({ "id": names.first(), "error": problem }))
                .await?;
        }
        let pause = outcome.pause.map(|pause| pause.as_secs_f64());
        for (member, saved) in group.iter().zip(outcome.saved?) {
            if !saved.problems.is_empty() && is_removed(member).await {
                lines.send(&json!({ "id": member.name, "removed": true })).await?;
                continue;
            }

            let shared_disk = self.shared_disk(member).await;
            let is_restless = outcome.restless.contains(&model::snapshot_path(&member.name));
            let line = json!({
                "id": member.name, "aux": saved, "pausedSeconds": pause, "mounted": member.mounted,
                "sharedDisk": shared_disk, "restless": is_restless,
            });
            lines.send(&line).await?;
            is_complete &= saved.problems.is_empty();
            reported.insert(member.name.clone(), line);
        }
        Ok(is_complete.then_some(reported))
    }
}

/// True of an anonymous volume that has gone with its container, as after `docker run --rm`. The loss of a named volume is a failure.
async fn is_removed(member: &Member) -> bool {
    model::is_anonymous_name(&member.name) && matches!(tokio::fs::try_exists(&member.folder).await, Ok(false))
}
