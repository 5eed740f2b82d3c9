//! Finds the way from this board to a repository: on a server, on a share, in a local folder, or on another board's disk.

use super::process::Job;
use super::shares::HeldShare;
use crate::ClusterAccess;
use backup::job::Work;
use backup::place::{Access, Location, Place, Way, without_password};
use containers::Cluster as _;
use management::StepRepository;
use model::{Hidden, Node, NodeState, Share, ShareLocation};
use server::Error;
use server::backend::backups::BackupRequest;
use server::peers::{Target, calls};
use std::path::{Path, PathBuf};
use std::time::Duration;
use volumes::Volumes;

/// The wait for the leader's word on a board. Without that word, the board is simply asked.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A repository, with its key.
pub(super) struct Repository {
    place: Place,
    key: String,
    /// The other place, with its key.
    spare: Option<(Place, String)>,
    /// The shares that have these places.
    shares: Vec<HeldShare>,
    cache: PathBuf,
}

impl Repository {
    /// Its folder, if this board has it.
    pub fn folder(&self) -> Option<&Path> {
        match &self.place.way {
            Way::Folder(folder) if ShareLocation::parse(&self.place.name).is_none() => Some(folder),
            Way::Folder(_) | Way::Rest(..) | Way::S3(_) | Way::Sftp(_) => None,
        }
    }

    /// A job that does this work there.
    pub fn job(&self, work: Work) -> Job {
        let input = backup::job::Job {
            place: self.place.clone(),
            key: self.key.clone(),
            spare: self.spare.clone(),
            cache: Some(self.cache.clone()),
            work,
        };
        Job {
            input,
            shares: self.shares.clone(),
        }
    }
}

/// Resolves the locations of repositories.
#[derive(Clone)]
pub(crate) struct Places {
    cluster: ClusterAccess,
    /// The Engine API's socket, by which jobs reach other boards.
    api_socket: PathBuf,
    volumes: Volumes,
    /// The folder for the small files of old repositories.
    cache: PathBuf,
}

impl Places {
    pub fn new(cluster: ClusterAccess, api_socket: PathBuf, volumes: Volumes, state_dir: &Path) -> Self {
        Self {
            cluster,
            api_socket,
            volumes,
            cache: state_dir.join("backup-cache"),
        }
    }

    /// The share that has a location.
    pub(super) fn share_of(&self, location: &str) -> Option<Share> {
        self.volumes.share(ShareLocation::parse(location)?.share)
    }

    /// The repository that a request names. A share whose server is away fails the request for good: retries would hold the board's slot.
    pub(super) async fn of_request(&self, request: &BackupRequest) -> Result<Repository, Error> {
        let found = self.repository(&request.repository, &request.key, &request.access);
        found.await.map_err(|error| match error {
            Error::Unavailable(reason) if self.share_of(&request.repository).is_some() => {
                Error::Conflict(reason)
            }
            error => error,
        })
    }

    /// The repository of a step. A restore does without a spare that can't be reached.
    pub(super) async fn of_step(&self, step: &StepRepository) -> Result<Repository, Error> {
        let find =
            async |at: &StepRepository| self.repository(at.location.reveal(), &at.key, &at.access).await;
        let mut own = find(step).await?;

        if let Some(other) = &step.spare
            && let Ok(other) = find(other).await
        {
            own.spare = Some((other.place, other.key));
            own.shares.extend(other.shares);
        }
        Ok(own)
    }

    /// The repository at a location. `access` has the credentials for its server.
    pub(super) async fn repository(
        &self,
        location: &str,
        key: &Hidden<String>,
        access: &Hidden<serde_json::Value>,
    ) -> Result<Repository, Error> {
        let access = Access::read(access.reveal()).map_err(Error::Invalid)?;
        let mut shares = Vec::new();
        let (name, way) = match Location::parse(location).map_err(Error::Invalid)? {
            Location::Share { share, folder } => {
                let share = HeldShare::open(&self.volumes, &share).await?;
                let way = Way::Folder(share.path().join(folder));
                shares.push(share);
                (location.to_owned(), way)
            }
            Location::Server(way) => (without_password(location), way),
            Location::Board { board, folder } => {
                let way = self.way_to_board(location, board, folder).await?;
                (location.to_owned(), way)
            }
        };

        Ok(Repository {
            place: Place { name, way, access },
            key: key.reveal().clone(),
            spare: None,
            shares,
            cache: self.cache.clone(),
        })
    }

    async fn way_to_board(
        &self,
        location: &str,
        board: Option<String>,
        folder: PathBuf,
    ) -> Result<Way, Error> {
        // A new board that is to restore a cluster may be in none yet, so its own name needs no lookup.
        let Some(board) = board.filter(|board| *board != self.cluster.node.config.hostname) else {
            return Ok(Way::Folder(folder));
        };

        let members = self.cluster.members().await?;
        let Some(node) = Node::named(&members, &board) else {
            return Err(Error::NotFound(format!(
                "{location}: the cluster has no board {board}. If that board had the backups, {}",
                advice_to_move(location)
            )));
        };
        if self.cluster.is_me(node) {
            return Ok(Way::Folder(folder));
        }
        if self.is_down(node).await {
            return Err(Error::Unavailable(format!(
                "the backups are on {board}, which does not answer: switch it on, or {}",
                advice_to_move(location)
            )));
        }

        Ok(Way::Rest(url_on(node, &folder), Some(self.api_socket.clone())))
    }

    /// Of the managers, only the leader knows which boards are down.
    async fn is_down(&self, node: &Node) -> bool {
        let is_down = |node: &Node| node.status.state == NodeState::Down;
        if self.cluster.manager().ok().is_none_or(|manager| manager.leads()) {
            return is_down(node);
        }

        let peers = self.cluster.peers();
        let all = tokio::time::timeout(STATUS_TIMEOUT, peers.call(Target::Leader, calls::nodes())).await;
        all.into_iter()
            .flatten()
            .flatten()
            .any(|one| one.id == node.id && is_down(&one))
    }
}

/// The Engine API's URL for a repository in a folder of another board.
fn url_on(node: &Node, folder: &Path) -> String {
    let folder: String = form_urlencoded::byte_serialize(folder.as_os_str().as_encoded_bytes()).collect();
    // A form has `+` for a space, and a path has not.
    let folder = folder.replace('+', "%20");
    format!("http://bramble/bramble/nodes/{}/repository/{folder}/", node.id)
}

/// The way to a repository whose board is lost. Only a data disk takes its place of backups along.
fn advice_to_move(location: &str) -> &'static str {
    match model::DiskLocation::parse(location) {
        Some(_) => "plug its disk into another board",
        None => "plug its disk into another board, and choose the folder there as the place of backups",
    }
}
