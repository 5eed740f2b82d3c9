//! Backups of this board's volumes.
//!
//! ```text
//!  on_board, on_leader: the steps of operations ── requests, answer: to and from their work
//!  work ─┬─ process: the job itself
//!        ├─ save: this board's volumes ──────────── moment ─┬─ pause: containers that use them
//!        ├─ images: those that users have named             └─ barriers: with other boards
//!        ├─ cluster: a manager's store and keys
//!        └─ restore: volumes
//!  checkpoint: the volumes that a step need not save again after a restart
//!  disaster_recovery: this board becomes the manager of a saved cluster
//! ```

mod answer;
mod barriers;
mod checkpoint;
mod cluster;
mod disaster_recovery;
mod hooks;
mod images;
mod moment;
mod on_board;
mod on_leader;
mod pause;
mod process;
mod put_back;
mod requests;
mod restore;
mod save;
mod scope;

pub(crate) use barriers::Barriers;
pub use cluster::remove_left_copy;
pub(crate) use pause::resume_left_paused;
pub(crate) use requests::repository_of;

use super::Backend;
use super::lines::lines;
use backup::job::{Job, Work};
use backup::place::{Access, Location, Place, Way, without_password};
use backup::{Depth, Retention};
use bytes::Bytes;
use containers::Cluster as _;
use model::{Node, NodeState};
use serde_json::{Value, json};
use server::Error;
use server::backend::Stream;
use server::backend::backups::{BackupAction, BackupRequest};
use server::peers::{Target, calls};
use std::time::Duration;

/// The repository that a request names.
struct Repository {
    place: Place,
    key: String,
}

impl Repository {
    /// A job that does this work there.
    fn job(&self, work: Work) -> Job {
        Job {
            place: self.place.clone(),
            key: self.key.clone(),
            work,
        }
    }
}

impl Backend {
    /// The repository that a request names.
    async fn repository(&self, request: &BackupRequest) -> Result<Repository, Error> {
        let access = Access::read(request.access.reveal()).map_err(Error::Invalid)?;
        Ok(Repository {
            place: self.backup_place(&request.repository, access).await?,
            key: request.key.reveal().clone(),
        })
    }

    /// The way to a repository from this board.
    async fn backup_place(&self, text: &str, access: Access) -> Result<Place, Error> {
        let (board, folder) = match Location::parse(text).map_err(Error::Invalid)? {
            Location::Server(way) => {
                let name = without_password(text);
                return Ok(Place { name, way, access });
            }
            Location::Board { board, folder } => (board, folder),
        };
        // A new board that is to restore a cluster may be in none yet.
        let way = match board.filter(|board| *board != self.node.config.hostname) {
            None => Way::Folder(folder),
            Some(board) => {
                let members = self.members().await?;
                let Some(node) = Node::named(&members, &board) else {
                    return Err(Error::NotFound(format!(
                        "{text}: the cluster has no board {board}. If that board had the backups, {}",
                        advice_to_move(text)
                    )));
                };
                if self.is_me(node) {
                    Way::Folder(folder)
                } else if self.is_down(node).await {
                    return Err(Error::Unavailable(format!(
                        "the backups are on {board}, which does not answer: switch it on, or {}",
                        advice_to_move(text)
                    )));
                } else {
                    let folder: String =
                        form_urlencoded::byte_serialize(folder.as_os_str().as_encoded_bytes()).collect();
                    // Spaces are not written that way in a path.
                    let folder = folder.replace('+', "%20");
                    let url = format!("http://bramble/bramble/nodes/{}/repository/{folder}/", node.id);
                    Way::Rest(url, Some(self.api_socket.clone()))
                }
            }
        };
        Ok(Place {
            name: text.to_owned(),
            way,
            access,
        })
    }
}

/// The wait for the leader's word on a board. Without that word, the board is simply asked.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

impl Backend {
    /// Of the managers, only the leader knows which boards are down.
    async fn is_down(&self, node: &Node) -> bool {
        let is_down = |node: &Node| node.status.state == NodeState::Down;
        if self.manager().ok().is_none_or(|manager| manager.leads()) {
            return is_down(node);
        }
        let peers = self.peers();
        let all = tokio::time::timeout(STATUS_TIMEOUT, peers.call(Target::Leader, calls::nodes())).await;
        all.into_iter()
            .flatten()
            .flatten()
            .any(|one| one.id == node.id && is_down(&one))
    }
}

/// The way to a repository whose board is lost. Only a data disk takes its place of backups along.
fn advice_to_move(location: &str) -> &'static str {
    match model::DiskLocation::parse(location) {
        Some(_) => "plug its disk into another board",
        None => "plug its disk into another board, and choose the folder there as the place of backups",
    }
}

/// The work of a request that checks or removes snapshots.
fn upkeep(request: BackupRequest) -> Work {
    match (request.action, request.share) {
        (BackupAction::Remove, _) => Work::Remove(request.snapshots),
        (BackupAction::Forget, _) => Work::Forget(Retention {
            days: request.days,
            weeks: request.weeks,
            months: request.months,
            zone: request.zone,
            cluster: request.cluster,
            protected: request.protected,
        }),
        (_, true) => Work::Check(Depth::Share),
        (_, false) => Work::Check(Depth::All),
    }
}

impl Backend {
    /// Starts a job, which ends when its output is dropped.
    ///
    /// # Errors
    /// If the request is invalid, or another job has the board's slot and the request does not queue.
    pub async fn work_on_backups(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error> {
        if request.action == BackupAction::ReleaseBarrier {
            self.barriers.release(&request.moment, request.barrier);
            return Ok(Box::pin(futures::stream::empty()));
        }
        let repository = self.repository(&request).await?;
        let (snapshot, path) = (request.snapshot.clone(), request.path.clone());
        match request.action {
            BackupAction::List => return process::output(&repository.job(Work::List)).await,
            BackupAction::Create => return process::output(&repository.job(Work::Create)).await,
            BackupAction::Access => return process::output(&repository.job(Work::Access)).await,
            BackupAction::File => {
                return process::output(&repository.job(Work::File { snapshot, path })).await;
            }
            BackupAction::Inventory => {
                let names = request.names.into_iter().collect();
                return process::output(&repository.job(Work::Inventory {
                    snapshot,
                    path,
                    names,
                }))
                .await;
            }
            BackupAction::Folder => {
                return process::output(&repository.job(Work::Folder { snapshot, path })).await;
            }
            _ => {}
        }
        let turn = match request.queue {
            true => self.backup_slot.acquire().await,
            false => self.backup_slot.try_acquire()?,
        };
        match request.action {
            BackupAction::Forget | BackupAction::Check | BackupAction::Remove => {
                let job = repository.job(upkeep(request));
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    let result: Value = process::run(&job, "", &lines).await?;
                    // Clients of earlier releases would take "aux" for a volume that was saved.
                    lines.send(&json!({ "result": result })).await
                }))
            }
            BackupAction::Restore => {
                let restoring = self.restoring(request, repository).await?;
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    let lost = restoring.run(&lines).await.map_err(|error| error.to_string())?;
                    match lost.is_empty() {
                        true => Ok(()),
                        // For clients that don't read the list in the result.
                        false => Err(format!("restored only in part. Lost: {}", lost.join(", "))),
                    }
                }))
            }
            BackupAction::Cluster => {
                let saving = self.saving_cluster(repository, request.tags);
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    saving.run(&lines).await
                }))
            }
            _ => {
                let saving = self.saving(request, repository).await?;
                Ok(lines(move |lines| async move {
                    let _turn = turn;
                    saving.run(&lines, None).await
                }))
            }
        }
    }
}
