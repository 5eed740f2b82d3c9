//! Changes of a service that put its data at risk: a program that gets other files than it had, and files that get a second writer.
//!
//! The leader's review and its conditions apply these rules. So do clients, under a leader that has no review.

use crate::{LabelOptions, folder};
use model::{Mount, Notice, ServiceSpec, notice};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

/// The label of a service whose replicas are meant to write to the same volumes. Earlier releases refuse unknown labels below `bramble.`.
pub const SHARED_VOLUMES_LABEL: &str = "com.bramble.shared-volumes";

/// The volumes and folders of boards that a program writes to, by their paths in its container.
pub type DataPlaces = BTreeMap<String, String>;

/// A path at which a program no longer finds the files that it has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherData {
    /// The path in the container.
    pub target: String,
    /// The volume or folder that has the files.
    pub before: String,
    /// The volume or folder that takes its place.
    pub after: Option<String>,
}

impl OtherData {
    /// The loss for people.
    pub fn notice(&self) -> Notice {
        let the = |source: &str| Notice::data(source).with_noun("the");
        let instead = self
            .after
            .as_deref()
            .map(|after| notice!["it gets ", the(after), ", and "]);

        notice![
            format!("the program no longer finds its files at {}: ", self.target),
            instead.unwrap_or_default(),
            "the files stay in ",
            the(&self.before),
        ]
    }
}

impl fmt::Display for OtherData {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.notice().text)
    }
}

/// Says that no program of an app mounts this volume or folder any more.
pub fn abandoned_data(source: &str) -> Notice {
    let data = Notice::data(source).with_noun("the");
    notice!["The app no longer uses ", data, ". Its files stay there"]
}

fn mounts(spec: &ServiceSpec) -> impl Iterator<Item = &Mount> {
    let container = spec.task_template.container_spec.iter();
    container.flat_map(|container| container.mounts.iter().flatten())
}

fn is_writable(mount: &&Mount) -> bool {
    mount.read_only != Some(true)
}

/// The target and the source of a mount whose files outlast a task.
fn place(mount: &Mount) -> Option<(String, String)> {
    let source = mount.source.as_deref().filter(|source| !source.is_empty())?;
    let source = match mount.kind.as_deref() {
        Some("volume") => source.to_owned(),
        Some("bind" | "") | None => folder(source)?,
        Some(_) => return None,
    };
    Some((mount.target.as_deref()?.trim_end_matches('/').to_owned(), source))
}

/// The volumes and folders that a service mounts, for reading or writing.
pub fn data_sources(spec: &ServiceSpec) -> impl Iterator<Item = String> {
    mounts(spec).filter_map(place).map(|(_, source)| source)
}

/// The places at which a service writes data.
pub fn data_places(spec: &ServiceSpec) -> DataPlaces {
    mounts(spec).filter(is_writable).filter_map(place).collect()
}

/// The places at which a program that wrote to `before` gets other files with the spec `after`. Data that only moves to another path is
/// not among them: a new image may want it there.
pub fn other_data(before: &DataPlaces, after: &ServiceSpec) -> Vec<OtherData> {
    let mounted: DataPlaces = mounts(after).filter_map(place).collect();
    let replaced = before.iter().filter_map(|(target, source)| {
        let now = mounted.get(target);
        let is_kept = now.map_or_else(
            || mounted.values().any(|other| other == source),
            |now| now == source,
        );
        (!is_kept).then(|| OtherData {
            target: target.clone(),
            before: source.clone(),
            after: now.cloned(),
        })
    });
    let hidden = data_places(after).into_iter().filter_map(|(target, source)| {
        // Of the places around a path, the innermost sorts last.
        let (outer, held) = before
            .iter()
            .rfind(|(outer, _)| Path::new(&target).starts_with(outer))?;
        (*outer != target && mounted.get(outer) == Some(held)).then(|| OtherData {
            target,
            before: held.clone(),
            after: Some(source),
        })
    });
    replaced.chain(hidden).collect()
}

/// The volumes that several replicas of a service write to, unless a label says that this is intended. Replicas on one board would open
/// the same files, and those on other boards would start with empty local volumes.
pub fn shared_volumes(spec: &ServiceSpec) -> Vec<String> {
    let is_intended = spec
        .labels
        .get(SHARED_VOLUMES_LABEL)
        .is_some_and(|value| value == "true");
    let is_cache = LabelOptions::checked(&spec.labels).volume_affinity == Some(false);
    if is_intended || is_cache || spec.is_job() || spec.replicas().is_none_or(|replicas| replicas < 2) {
        return Vec::new();
    }
    let names = data_places(spec).into_values();
    let mut names: Vec<String> = names
        .filter(|name| !name.starts_with('/') && !name.contains("{{"))
        .collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// The risk and the remedy, if `after` gives a volume several writers that it did not have with `before`.
pub fn new_writers(before: Option<&ServiceSpec>, after: &ServiceSpec) -> Option<Notice> {
    let known = before.map(shared_volumes).unwrap_or_default();
    let mut volumes = shared_volumes(after);
    volumes.retain(|name| !known.contains(name));
    (!volumes.is_empty()).then(|| notice![several_writers(&volumes), "; ", WRITERS_ADVICE])
}

/// The risk of [`shared_volumes`].
pub fn several_writers(volumes: &[String]) -> Notice {
    notice![
        "several replicas write to ",
        Notice::volumes(volumes).with_noun("the volume"),
        ", so a database would lose or corrupt data"
    ]
}

/// The remedies for [`several_writers`].
pub const WRITERS_ADVICE: &str = "to survive a lost board, keep one replica and replicate the volume (bramble volume replicate). If the \
     program is made for shared files, give the service the label com.bramble.shared-volumes=true";

#[cfg(test)]
mod tests {
    use super::*;

    fn spec(replicas: u64, mounts: &str) -> ServiceSpec {
        let mounts: Vec<Mount> = mounts
            .split_whitespace()
            .map(|one| crate::volume_option(one).unwrap())
            .collect();
        let spec = serde_json::json!({
            "Mode": { "Replicated": { "Replicas": replicas } },
            "TaskTemplate": { "ContainerSpec": { "Mounts": mounts } },
        });
        serde_json::from_value(spec).unwrap()
    }

    #[test]
    fn a_program_keeps_its_files_unless_their_place_gets_another_source() {
        let before = data_places(&spec(
            1,
            "db:/db /data/films:/films conf:/conf:ro /run/docker.sock:/s",
        ));
        for (after, lost) in [
            ("db:/db/ /data/films/:/films", vec![]),
            ("db:/elsewhere /data/films:/films:ro other:/conf new:/db2", vec![]),
            ("new:/db /data/films:/films", vec!["/db"]),
            ("db:/films /data/films:/db", vec!["/db", "/films"]),
            ("db:/db", vec!["/films"]),
            ("/db /data/films:/films", vec!["/db"]),
            ("db:/db log:/db/log /data/films:/films", vec!["/db/log"]),
        ] {
            let found = other_data(&before, &spec(1, after));
            let targets: Vec<&str> = found.iter().map(|one| one.target.as_str()).collect();
            assert_eq!(targets, lost, "{after}");
        }
    }

    #[test]
    fn only_a_new_second_writer_is_reported() {
        let (one, two) = (spec(1, "db:/db"), spec(2, "db:/db"));
        assert!(new_writers(Some(&one), &two).unwrap().text.contains("volume db"));
        assert!(new_writers(None, &two).is_some());
        assert_eq!(new_writers(Some(&two), &spec(3, "db:/db")), None);
        assert_eq!(new_writers(None, &spec(2, "db:/db:ro /anonymous")), None);
        for (label, value) in [
            (SHARED_VOLUMES_LABEL, "true"),
            ("bramble.volume_affinity", "false"),
        ] {
            let mut intended = two.clone();
            intended.labels.insert(label.to_owned(), value.to_owned());
            assert_eq!(new_writers(None, &intended), None, "{label}");
        }
    }
}
