//! All volumes of a board come back from their backups, after the cluster itself (`bramble restore --cluster`).

use super::restore_steps::{restore_at, show, tell_problems, warn_of_defects};
use super::settings::Settings;
use super::{Snapshot, choice, request, snapshots};
use client::ApiClient;
use client::socket;
use model::{LocalVolume, VolumeBackup, is_being_filled};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Restores the last backup of each volume on this board, which may be in no cluster, and returns the volumes that it has then. Those that it has
/// stay, and those in `without` are left out. `access`: what the repository's server asks for beside the key ([`super::ask_access`]). `volumes`:
/// those that the saved cluster had.
///
/// # Errors
/// If one can't be restored.
pub fn restore_all(
    repository: &str,
    key: &str,
    access: Value,
    volumes: &[LocalVolume],
    without: &[String],
) -> anyhow::Result<BTreeMap<String, VolumeBackup>> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let api_client = ApiClient::new(socket());
        let mut settings = Settings::new(repository.to_owned(), key.to_owned());
        settings.access = access;
        let all = snapshots(&api_client, &settings).await?;
        let mut restored = BTreeMap::new();
        for (name, snapshot) in last_of_each(&all, volumes, without) {
            match show(&api_client, name).await? {
                Some(_) => println!("{name} is there already, and stays as it is"),
                None => restore(&api_client, &settings, snapshot, &all).await?,
            }
            let (time, snapshot) = (snapshot.time.parse().unwrap_or_default(), snapshot.id.clone());
            restored.insert(name.to_owned(), VolumeBackup { time, snapshot });
        }
        for volume in volumes.iter().filter(|volume| !volume.is_folder() && volume.primary().is_some()) {
            let name = &volume.name;
            if !restored.contains_key(name) {
                println!("{name} is not restored, and its services wait for it: docker service ps says how they go on");
            }
        }
        Ok(restored)
    })
}

async fn restore(
    api_client: &ApiClient,
    settings: &Settings,
    snapshot: &Snapshot,
    all: &[Snapshot],
) -> anyhow::Result<()> {
    let name = snapshot.volume();
    warn_of_defects(snapshot, all);
    let more = json!({ "Snapshot": snapshot.id, "Path": snapshot.path, "Volume": name });
    let restored = restore_at(
        api_client,
        "/bramble/board/backup",
        name,
        &request(settings, "restore", more),
    )
    .await;
    let problems = restored.map_err(|error| {
        anyhow::anyhow!(
            "{error:#}. To leave it out and restore it on another board later, add --without {name}"
        )
    })?;
    println!("{name} is restored, as it was at {}", snapshot.time);
    if all
        .iter()
        .any(|one| one.path == snapshot.path && one.host != snapshot.host)
    {
        println!(
            "It is that of {}. Backups of other boards' {name}: bramble backup ls",
            snapshot.host
        );
    }
    tell_problems(&problems);
    Ok(())
}

/// The snapshot to restore of each volume, by the volumes' names, but for those in `without`.
fn last_of_each<'a>(
    all: &'a [Snapshot],
    volumes: &[LocalVolume],
    without: &[String],
) -> BTreeMap<&'a str, &'a Snapshot> {
    let names: BTreeSet<&str> = all
        .iter()
        .filter(|one| one.path.starts_with("/volumes/"))
        .map(Snapshot::volume)
        .collect();
    // Earlier releases saved those, too, that a command was just filling.
    let wanted = names
        .into_iter()
        .filter(|name| !is_being_filled(name) && !without.iter().any(|other| other == name));
    let last = |name: &'a str| {
        let volume = volumes.iter().find(|volume| volume.name == name);
        Some((
            name,
            choice::last(
                all,
                name,
                volume.and_then(|volume| Some((volume, volume.primary()?))),
            )
            .ok()?,
        ))
    };
    wanted.filter_map(last).collect()
}

/// Tells a person how replicated volumes come back after a restore of the cluster. Not by themselves: boards that had them may be there
/// still, with newer files.
pub fn replicated_steps(replicated: &[String]) -> String {
    if replicated.is_empty() {
        return String::new();
    }
    format!(
        "\nReplicated volumes wait for the boards that had them: {}. Switch on those that are left. If all boards of a volume are lost, switch \
         on the new ones, and have its last backup restored there. What uses it starts by itself then.\n\n    bramble restore --lost\n\n",
        replicated.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_without_room_can_be_left_out() {
        let snapshot = |id: &str, path: &str| Snapshot {
            id: id.to_owned(),
            path: path.to_owned(),
            ..Snapshot::default()
        };
        let all = [
            snapshot("a", "/volumes/db"),
            snapshot("b", "/volumes/photos"),
            snapshot("c", "/volumes/db"),
            snapshot("d", "/cluster"),
            snapshot("e", &format!("/volumes/restoring-{}", "v".repeat(25))),
        ];
        let ids = |without: &[&str]| {
            let without: Vec<String> = without.iter().map(|name| (*name).to_owned()).collect();
            let last = last_of_each(&all, &[], &without).into_values();
            last.map(|one| one.id.as_str()).collect::<String>()
        };
        assert_eq!(ids(&[]), "cb");
        assert_eq!(ids(&["photos"]), "c");
    }

    #[test]
    fn a_person_is_told_how_replicated_volumes_come_back() {
        assert_eq!(replicated_steps(&[]), "");
        let text = replicated_steps(&["db".to_owned(), "web".to_owned()]);
        assert!(text.contains("the boards that had them: db, web."), "{text}");
        assert!(text.contains("    bramble restore --lost\n"), "{text}");
    }
}
