//! Snapshots in a backup repository, and the tags by which the repository itself says what they are.

use crate::{Cluster, Timestamp};
use serde::{Deserialize, Serialize};

/// The path of the cluster itself in snapshots.
pub const CLUSTER_PATH: &str = "/cluster";
/// Begins the path of a volume.
pub const VOLUMES_PATH: &str = "/volumes/";
/// Begins the path of an image, whose only file is [`IMAGE_ARCHIVE`].
pub const IMAGES_PATH: &str = "/images/";
/// The file that `docker load` reads.
pub const IMAGE_ARCHIVE: &str = "image.tar";

/// A tag of a snapshot. restic shows it as `key:value`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotTag {
    /// [`ClusterMark::id`].
    Cluster,
    /// [`ClusterMark::founded`].
    Founded,
    /// `by-hand` or `before-update`; scheduled backups have none.
    Reason,
    /// An ID that the snapshots of one point in time share.
    Moment,
    /// An app that uses the volume.
    App,
    /// The number of that app's version.
    Version,
    /// `SERVICE=IMAGE`, for each service of the app.
    Runs,
    /// `ID=PATH`: the standalone container that has this anonymous volume, by its service's ID.
    Mounted,
    /// The [`MountPoint`] of an anonymous volume.
    Anonymous,
    /// `all`, of an incomplete snapshot whose own files could all be read.
    Read,
    /// Of the cluster: the number of its services and containers.
    Services,
    /// Of an image: its ID.
    Image,
    /// An ID that the snapshot had before a repair rewrote it.
    FormerId,
}

impl SnapshotTag {
    fn key(self) -> &'static str {
        match self {
            Self::Cluster => "cluster:",
            Self::Founded => "founded:",
            Self::Reason => "reason:",
            Self::Moment => "moment:",
            Self::App => "app:",
            Self::Version => "version:",
            Self::Runs => "runs:",
            Self::Mounted => "mounted:",
            Self::Anonymous => "anonymous:",
            Self::Read => "read:",
            Self::Services => "services:",
            Self::Image => "image:",
            Self::FormerId => "was:",
        }
    }

    /// The tag with a value.
    pub fn with(self, value: impl std::fmt::Display) -> String {
        format!("{}{value}", self.key())
    }
}

/// What identifies an anonymous volume from one container to the next. In a tag it is `MEMBER=TARGET`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct MountPoint {
    /// The name of the service or standalone container.
    pub member: String,
    /// The path in its container.
    pub target: String,
}

impl MountPoint {
    /// Reads the value of a tag.
    pub fn parse(text: &str) -> Option<Self> {
        let (member, target) = text.split_once('=')?;
        Some(Self {
            member: member.to_owned(),
            target: target.to_owned(),
        })
    }

    /// The name under which a service gets the volume back, as `bramble app deploy` would give it. A new task would not find an anonymous volume again.
    pub fn volume_name(&self) -> String {
        let words = self
            .target
            .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let words = words.filter(|word| !word.is_empty());
        Vec::from_iter([self.member.as_str()].into_iter().chain(words)).join("-")
    }
}

impl std::fmt::Display for MountPoint {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}={}", self.member, self.target)
    }
}

/// What tells one cluster's snapshots from another's. A restored cluster keeps its mark.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ClusterMark {
    /// The time of its founding.
    pub founded: Timestamp,
    /// Its ID.
    pub id: String,
}

impl ClusterMark {
    /// The mark of a cluster.
    pub fn of(cluster: &Cluster) -> Self {
        Self {
            founded: cluster.meta.created_at,
            id: cluster.id.to_string(),
        }
    }

    /// The mark as tags.
    pub fn tags(&self) -> [String; 2] {
        [
            SnapshotTag::Cluster.with(&self.id),
            SnapshotTag::Founded.with(self.founded),
        ]
    }

    /// True if this cluster made the snapshot. Release 97078229 and earlier ones set no tags, so their snapshots are told apart by time.
    pub fn made(&self, snapshot: &Snapshot) -> bool {
        match snapshot.tag(SnapshotTag::Cluster) {
            Some(id) => id == self.id,
            None => snapshot.timestamp() >= self.founded,
        }
    }
}

/// A snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Snapshot {
    /// Its ID, in 64 hexadecimal digits.
    pub id: String,
    /// Its time, in UTC (RFC 3339).
    pub time: String,
    /// The board that made it.
    pub host: String,
    /// The path that it is of, such as `/volumes/db`.
    pub path: String,
    /// The size of its files in bytes.
    pub size: u64,
    /// True if it fell short, or another snapshot of its moment did.
    pub incomplete: bool,
    /// True if the last check has found that files of it are lost.
    pub damaged: bool,
    /// True if the volume's primary copy was on another board.
    pub twin: bool,
    /// True if the snapshot's own file can't be read. Only its ID is known then.
    pub unreadable: bool,
    /// Its tags.
    pub tags: Vec<String>,
    /// IDs of snapshots that were there before it.
    #[serde(skip)]
    pub parents: Vec<String>,
}

impl Snapshot {
    /// True if it has all files, as far as is known.
    pub fn is_whole(&self) -> bool {
        !(self.incomplete || self.damaged || self.unreadable)
    }

    /// What the backup lacks, if anything.
    pub fn defect(&self) -> Option<&'static str> {
        let incomplete = "incomplete: files could not be read or kept changing, a hook failed, or another volume of its app fell short";
        let damaged = self.damaged.then_some("damaged: some files are lost");
        damaged.or(self.incomplete.then_some(incomplete))
    }

    /// The values of a tag.
    pub fn values(&self, tag: SnapshotTag) -> impl Iterator<Item = &str> {
        self.tags
            .iter()
            .filter_map(move |text| text.strip_prefix(tag.key()))
    }

    /// The first value of a tag.
    pub fn tag(&self, tag: SnapshotTag) -> Option<&str> {
        self.values(tag).next()
    }

    /// True if its ID, or an ID from before a repair, has this prefix. The cluster and its advice keep the ID that they
    /// have first seen.
    pub fn has_id(&self, prefix: &str) -> bool {
        self.id.starts_with(prefix)
            || self
                .values(SnapshotTag::FormerId)
                .any(|id| id.starts_with(prefix))
    }

    /// Its time.
    pub fn timestamp(&self) -> Timestamp {
        self.time.parse().unwrap_or_default()
    }

    /// The beginning of its ID, as users type it.
    pub fn short_id(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }

    /// The name of its volume, or the path of its board's folder.
    pub fn volume(&self) -> Option<&str> {
        crate::data_name(&self.path)
    }

    /// The name of its image, if it is of one.
    pub fn image(&self) -> Option<&str> {
        self.path.strip_prefix(IMAGES_PATH)
    }

    /// The name of its volume or image, or a placeholder for the cluster itself.
    pub fn subject(&self) -> &str {
        self.volume().or(self.image()).unwrap_or("(cluster)")
    }

    /// The mark of the cluster that made it, if it has one.
    pub fn mark(&self) -> Option<ClusterMark> {
        Some(ClusterMark {
            founded: self.tag(SnapshotTag::Founded)?.parse().ok()?,
            id: self.tag(SnapshotTag::Cluster)?.to_owned(),
        })
    }
}

/// The ID of the cluster that made a snapshot; empty for a cluster of an earlier release that set no tags in any snapshot.
pub fn cluster_of<'a>(marks: &'a [ClusterMark], snapshot: &Snapshot) -> &'a str {
    marks
        .iter()
        .rfind(|mark| mark.made(snapshot))
        .map_or("", |mark| &mark.id)
}

/// The marks of all clusters that have tagged snapshots, the oldest first.
pub fn cluster_marks(all: &[Snapshot]) -> Vec<ClusterMark> {
    Vec::from_iter(
        all.iter()
            .filter_map(Snapshot::mark)
            .collect::<std::collections::BTreeSet<_>>(),
    )
}

/// The snapshot of a cluster that has this ID, and those of its volumes and images that belong to that state: the ones before it, and
/// for the cluster's last state also those that were made later. `sorted`: the oldest first.
///
/// # Errors
/// If there is no such snapshot of a cluster.
pub fn state_of<'a>(sorted: &'a [Snapshot], id: &str) -> Result<(&'a Snapshot, Vec<Snapshot>), String> {
    let found = sorted
        .iter()
        .enumerate()
        .find(|(_, one)| one.id == id && one.path == CLUSTER_PATH);
    let (at, saved) = found.ok_or_else(|| format!("the repository has no backup {id} of a cluster"))?;
    let marks = cluster_marks(sorted);
    let is_own = |one: &&Snapshot| cluster_of(&marks, one) == cluster_of(&marks, saved);
    let is_last = !sorted[at + 1..]
        .iter()
        .filter(is_own)
        .any(|one| one.path == CLUSTER_PATH && one.is_whole());
    let end = if is_last { sorted.len() } else { at };
    Ok((saved, sorted[..end].iter().filter(is_own).cloned().collect()))
}

/// The newest whole snapshots of these volumes' primary copies that are of one moment, in the order of the names. `sorted`: the oldest first.
pub fn last_moment<'a>(sorted: &[&'a Snapshot], volumes: &[String]) -> Option<Vec<&'a Snapshot>> {
    let usable = || {
        sorted
            .iter()
            .rev()
            .copied()
            .filter(|one| one.is_whole() && !one.twin)
    };
    let first = volumes.first()?;
    let candidates = usable().filter(|one| one.volume() == Some(first));
    candidates
        .filter_map(|one| one.tag(SnapshotTag::Moment))
        .find_map(|moment| {
            let of = |name: &String| {
                usable()
                    .find(|one| one.volume() == Some(name) && one.tag(SnapshotTag::Moment) == Some(moment))
            };
            volumes.iter().map(of).collect()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_counts_only_with_all_its_volumes() {
        let snapshot = |volume: &str, moment: u32, incomplete| Snapshot {
            id: format!("{volume}{moment}"),
            path: format!("{VOLUMES_PATH}{volume}"),
            tags: vec![SnapshotTag::Moment.with(moment)],
            incomplete,
            ..Snapshot::default()
        };
        let all = [
            snapshot("data", 1, false),
            snapshot("log", 1, false),
            snapshot("data", 2, false),
            snapshot("log", 2, true),
            // The power failed before the second snapshot was written.
            snapshot("data", 3, false),
        ];
        let chosen = last_moment(&Vec::from_iter(&all), &["data".to_owned(), "log".to_owned()]).unwrap();
        assert_eq!([&chosen[0].id, &chosen[1].id], ["data1", "log1"]);
    }

    #[test]
    fn snapshots_without_tags_belong_to_a_cluster_that_existed_then() {
        let mark = ClusterMark {
            founded: "2026-06-01T00:00:00Z".parse().unwrap(),
            id: "new".to_owned(),
        };
        let made = |time: &str, tags: &[&str]| {
            mark.made(&Snapshot {
                time: time.to_owned(),
                tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
                ..Snapshot::default()
            })
        };
        assert!(made("2026-06-02T03:00:00Z", &[]));
        assert!(!made("2026-05-31T03:00:00Z", &[]));
        assert!(!made("2026-06-02T03:00:00Z", &["cluster:old"]));
        assert!(made("1970-01-01T03:00:00Z", &["cluster:new"]));
    }
}
