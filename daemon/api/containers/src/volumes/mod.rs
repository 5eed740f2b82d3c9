//! Volumes of the cluster. Each board keeps its own and knows them best, so all of them are asked; replicated ones are in the store. Names
//! are the cluster's.
//!
//! Several boards may have a volume of one name: services make one on each board where they run, and older releases made them by
//! mistake. Then a name means the copy that the store has chosen, else the one that matters most, and the others are called `BOARD/NAME`.

mod create;
mod home;
mod replicated;
mod replicated_state;
mod shares;

pub(crate) use home::home;
pub use replicated_state::ReplicatedVolumeState;

use crate::{Containers, Error};
use futures::future::join_all;
use model::{Labels, LocalVolume, Node, NodeState, Timestamp, Volume, VolumeStatus};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// For another board to list its volumes.
const TIMEOUT: Duration = Duration::from_secs(5);

/// A volume that is to be created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewVolume {
    /// Its name; empty if the user gave none.
    pub name: String,
    /// `local` or `replicated`; empty if the user named none.
    pub driver: String,
    /// Options of the driver.
    pub options: Option<Labels>,
    /// Its labels.
    pub labels: Option<Labels>,
}

/// A volume and its board.
#[derive(Clone, Debug, Default)]
pub struct ClusterVolume {
    /// The volume as its board knows it; of a board that does not answer only its name is known.
    pub volume: Volume,
    /// Its name in the cluster.
    pub name: String,
    /// Its board; none outside a cluster.
    pub node: Option<Node>,
    /// True if that is this very board.
    pub here: bool,
    /// True if its board does not answer.
    pub away: bool,
    /// Boards that have another volume of this name, which comes after this one.
    pub also_on: Vec<String>,
    /// The store's word on this copy of a local volume.
    pub standing: Standing,
    /// The store's part of a replicated volume.
    pub replicated: Option<Arc<ReplicatedVolumeState>>,
    /// The boards where a replicated volume can be opened.
    pub homes: Vec<Node>,
}

/// The standing of a copy among the volumes of its name, the best first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// It is the volume.
    Chosen,
    /// A twin, or a volume that no program has used yet.
    #[default]
    Undecided,
    /// The cluster went on without it.
    Superseded,
}

impl Standing {
    fn of(one: &ClusterVolume, known: &[LocalVolume]) -> Self {
        let volume = known.iter().find(|volume| volume.name == one.volume.name);
        let Some((volume, node)) = volume.zip(one.node.as_ref()) else {
            return Self::Undecided;
        };
        match volume.copy_on(&node.id) {
            Some(copy) if copy.is_superseded => Self::Superseded,
            Some(copy) if volume.chosen_copy() == Some(copy) => Self::Chosen,
            _ => Self::Undecided,
        }
    }
}

impl ClusterVolume {
    /// Its board's name.
    pub fn board(&self) -> &str {
        self.node.as_ref().map_or("", |node| &node.description.hostname)
    }

    /// True if nobody would miss it: nothing is in it, and no container uses it.
    pub fn is_fresh(&self) -> bool {
        let status = self.volume.status.as_ref();
        !self.away && status.is_some_and(|status| status.empty && !status.in_use)
    }

    /// True if a replicated volume can be opened on a board.
    pub fn opens_on(&self, node: &Node) -> bool {
        self.homes.iter().any(|home| home.id == node.id)
    }

    /// True if a container uses it, or may.
    pub fn is_used(&self) -> bool {
        self.volume.status.as_ref().is_none_or(|status| status.in_use)
    }

    /// Sorts volumes of one name: a replicated one or a share comes first, then by their standing. Of equals, one that is used or has files comes first, then
    /// one of which that is not known, then a fresh one; of these the oldest.
    fn rank(&self) -> (bool, Standing, bool, bool, Timestamp, &str) {
        (
            self.replicated.is_none() && !self.is_share(),
            self.standing,
            self.is_fresh(),
            self.away,
            self.volume.created_at,
            self.board(),
        )
    }

    /// The volume as clients see it: the same when it is created, found and listed, whoever uses it meanwhile.
    pub fn shown(self) -> Volume {
        let status = match self.replicated {
            None if self.is_share() => Some(VolumeStatus {
                is_share: true,
                also_on: self.also_on,
                ..VolumeStatus::default()
            }),
            Some(_) => self.volume.status.map(|status| VolumeStatus {
                in_use: false,
                also_on: self.also_on,
                ..status
            }),
            None => self.node.as_ref().map(|node| VolumeStatus {
                board: node.description.hostname.clone(),
                away: self.away,
                also_on: self.also_on,
                disk: self.volume.status.as_ref().and_then(|status| status.disk.clone()),
                disk_missing: self
                    .volume
                    .status
                    .as_ref()
                    .is_some_and(|status| status.disk_missing),
                wrong_data: self
                    .volume
                    .status
                    .as_ref()
                    .is_some_and(|status| status.wrong_data),
                ..VolumeStatus::default()
            }),
        };
        Volume {
            name: self.name,
            status,
            ..self.volume
        }
    }
}

impl Containers {
    /// All volumes, sorted by their names.
    ///
    /// # Errors
    /// If this board can't read its own.
    pub async fn volumes(&self) -> Result<Vec<ClusterVolume>, Error> {
        // A board that knows no others is alone.
        let members = self.cluster.members().await.unwrap_or_default();
        let me = members.iter().find(|node| self.cluster.is_me(node));
        let mut found = self.volumes_of(me).await?;
        let others = members.iter().filter(|node| !self.cluster.is_me(node));
        for of_board in join_all(others.map(|node| self.volumes_of_other(node))).await {
            found.extend(of_board);
        }
        shares::merge(&mut found);
        let known = self.cluster.local_volumes().await;
        for one in &mut found {
            one.standing = Standing::of(one, &known);
        }
        found.extend(self.replicated_volumes().await);
        Ok(named(found))
    }

    /// The volumes of this board alone.
    ///
    /// # Errors
    /// If they can't be read.
    pub async fn own_volumes(&self) -> Result<Vec<ClusterVolume>, Error> {
        self.volumes_of(None).await
    }

    async fn volumes_of(&self, me: Option<&Node>) -> Result<Vec<ClusterVolume>, Error> {
        let own = self.boards.own().volumes().await?.into_iter();
        let own = own.map(|volume| ClusterVolume {
            name: volume.name.clone(),
            volume,
            node: me.cloned(),
            here: true,
            ..ClusterVolume::default()
        });
        Ok(own.collect())
    }

    async fn volumes_of_other(&self, node: &Node) -> Vec<ClusterVolume> {
        let listed = if node.status.state == NodeState::Down {
            None
        } else {
            let board = self.boards.of(node);
            let listed = tokio::time::timeout(TIMEOUT, board.volumes()).await;
            listed.ok().and_then(Result::ok)
        };
        let away = listed.is_none();
        let known = || {
            let names = node.description.volumes.iter().flatten();
            let named = names.map(|name| Volume {
                name: name.clone(),
                driver: "local".to_owned(),
                scope: "local".to_owned(),
                ..Volume::default()
            });
            named.collect()
        };
        let volumes = listed.unwrap_or_else(known).into_iter();
        let volumes = volumes.map(|volume| ClusterVolume {
            volume,
            node: Some(node.clone()),
            away,
            ..ClusterVolume::default()
        });
        volumes.collect()
    }

    /// Removes a volume from its board.
    ///
    /// # Errors
    /// 409 if a container uses it, 503 if its board does not answer.
    pub async fn remove_volume(&self, one: &ClusterVolume, force: bool) -> Result<(), Error> {
        let board = match one.node.as_ref().filter(|_| !one.here) {
            None => self.boards.own(),
            Some(node) => self.boards.of(node),
        };
        board.remove_volume(&one.volume.name, force).await
    }
}

/// Gives each volume its name in the cluster.
fn named(mut all: Vec<ClusterVolume>) -> Vec<ClusterVolume> {
    all.sort_by(|one, other| (&one.volume.name, one.rank()).cmp(&(&other.volume.name, other.rank())));
    let mut boards: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for one in &mut all {
        let of_name = boards.entry(one.volume.name.clone()).or_default();
        one.name = match of_name.is_empty() {
            true => one.volume.name.clone(),
            false => format!("{}/{}", one.board(), one.volume.name),
        };
        of_name.push(one.board().to_owned());
    }
    for one in all.iter_mut().filter(|one| one.name == one.volume.name) {
        let of_name = boards.remove(&one.name).unwrap_or_default();
        one.also_on = of_name.into_iter().skip(1).collect();
    }
    all
}

/// Docker's error for a missing volume.
pub fn no_such_volume(name: &str) -> Error {
    Error::NotFound(format!("get {name}: no such volume"))
}

/// The volume that a name means: `NAME`, or `BOARD/NAME`.
pub fn find<'a>(all: &'a [ClusterVolume], name: &str) -> Option<&'a ClusterVolume> {
    let whole = |one: &&ClusterVolume| name.split_once('/') == Some((one.board(), one.volume.name.as_str()));
    all.iter()
        .find(|one| one.name == name)
        .or_else(|| all.iter().find(whole))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A volume of a board: empty, away, or with files if neither is said; and when it was made.
    pub fn on(board: &str, name: &str, how: &str, made: i64) -> ClusterVolume {
        let mut node = Node {
            id: board.into(),
            ..Node::default()
        };
        node.description.hostname = board.to_owned();
        ClusterVolume {
            volume: Volume {
                name: name.to_owned(),
                created_at: Timestamp::from_second(made).unwrap(),
                status: Some(VolumeStatus {
                    empty: how == "empty",
                    ..VolumeStatus::default()
                }),
                ..Volume::default()
            },
            node: Some(node),
            away: how == "away",
            ..ClusterVolume::default()
        }
    }

    pub fn cluster(all: Vec<ClusterVolume>) -> Vec<ClusterVolume> {
        named(all)
    }

    #[test]
    fn a_name_means_the_one_that_matters_then_the_oldest() {
        let names = |all: Vec<ClusterVolume>| -> Vec<String> {
            let all = cluster(all).into_iter();
            all.map(|one| format!("{} at {}", one.name, one.board()))
                .collect()
        };
        assert_eq!(
            names(vec![
                on("b1", "db", "empty", 1),
                on("b2", "db", "", 9),
                on("b3", "db", "", 5)
            ]),
            ["db at b3", "b2/db at b2", "b1/db at b1"]
        );
        // Nobody knows what is in it: it may be the one that matters.
        assert_eq!(
            names(vec![on("b1", "db", "empty", 1), on("b2", "db", "away", 0)]),
            ["db at b2", "b1/db at b1"]
        );
        assert_eq!(
            names(vec![on("b1", "db", "", 9), on("b2", "db", "away", 0)]),
            ["db at b1", "b2/db at b2"]
        );
    }

    #[test]
    fn each_can_be_named() {
        let all = cluster(vec![
            on("b1", "db", "", 1),
            on("b2", "db", "", 2),
            on("b2", "web", "", 3),
        ]);
        let board = |name: &str| find(&all, name).map(ClusterVolume::board);
        assert_eq!(board("db"), Some("b1"));
        assert_eq!(
            (board("b1/db"), board("b2/db"), board("b3/db")),
            (Some("b1"), Some("b2"), None)
        );
        assert_eq!(board("web"), Some("b2"));
        let shown = all[0].clone().shown();
        assert_eq!(shown.status.unwrap().also_on, ["b2"]);
    }
}
