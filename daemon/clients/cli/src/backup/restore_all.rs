//! Restores all volumes from their backups, after the cluster itself (`bramble restore --cluster`).

use super::restore_steps::{restore_at, tell_problems, warn_of_defects};
use super::snapshots;
use client::ApiClient;
use client::socket;
use model::{LocalVolume, VolumeBackup, is_being_filled};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use workflows::backup::{Settings, Snapshot, choice};
use workflows::volume::find;

/// Restores the last backup of each volume on this board, which need not be in a cluster, and returns the volumes that the board then has.
/// Skips existing volumes and those in `without`. `access`: the server's credentials ([`super::ask_access`]). `volumes`: the saved
/// cluster's volumes.
///
/// # Errors
/// If a volume cannot be restored.
pub fn restore_all(
    repository: &str,
    key: &str,
    access: Value,
    volumes: &[LocalVolume],
    without: &[String],
) -> anyhow::Result<BTreeMap<String, VolumeBackup>> {
    client::runtime()?.block_on(async {
        let api_client = ApiClient::new(socket());
        let mut settings = Settings::new(repository.to_owned(), key.to_owned());
        settings.access = access;
        let all = snapshots(&api_client, &settings).await?;
        let mut restored = BTreeMap::new();
        for (name, snapshot) in last_of_each(&all, volumes, without) {
            match find(&api_client, name).await? {
                Some(_) => println!("{name} already exists and is left unchanged"),
                None => restore(&api_client, &settings, snapshot, &all).await?,
            }
            let (time, snapshot) = (snapshot.time.parse().unwrap_or_default(), snapshot.id.clone());
            restored.insert(name.to_owned(), VolumeBackup { time, snapshot });
        }
        for volume in volumes
            .iter()
            .filter(|volume| !volume.is_folder() && volume.primary().is_some())
        {
            let name = &volume.name;
            if !restored.contains_key(name) {
                println!(
                    "{name} is not restored, and its services wait for it: docker service ps shows what to do"
                );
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
    let request = settings.request("restore", more);
    let restored = restore_at(api_client, model::BACKUP_WORK_ROUTE, name, &request).await;
    let problems = restored.map_err(|error| {
        anyhow::anyhow!(
            "{error:#}. To skip this volume and restore it on another board later, add --without {name}"
        )
    })?;
    println!("{name} is restored, as it was at {}", snapshot.time);
    if all
        .iter()
        .any(|one| one.path == snapshot.path && one.host != snapshot.host)
    {
        println!(
            "This is the backup from {}. For backups of {name} from other boards, see bramble backup ls",
            snapshot.host
        );
    }
    tell_problems(&problems);
    Ok(())
}

/// The snapshot to restore for each volume, by name, except for the volumes in `without`.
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
    // Earlier releases also saved temporary volumes that a command was still filling.
    let wanted = names
        .into_iter()
        .filter(|name| !is_being_filled(name) && !without.iter().any(|other| other == name));
    let last = |name: &'a str| {
        let volume = volumes.iter().find(|volume| volume.name == name);
        let copy = volume.and_then(|volume| Some((volume, volume.primary()?)));
        Some((name, choice::last(all, name, copy).ok()?))
    };
    wanted.filter_map(last).collect()
}

/// Tells the user how to restore replicated volumes after the cluster. This is not automatic, because their boards may still exist, with
/// newer data.
pub fn replicated_steps(replicated: &[String]) -> String {
    if replicated.is_empty() {
        return String::new();
    }
    format!(
        "\nReplicated volumes wait for the boards that had them: {}. Switch on the remaining boards. If all \
         boards of a volume are lost, switch on the new boards and restore its last backup with this \
         command. Its services and containers then start automatically.\n\n    bramble restore --lost\n\n",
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
