//! `bramble backup ls`

use super::{forget, schedule, snapshots};
use crate::terminal::size;
use crate::{Output, print_json};
use client::ApiClient;
use management::BackupListing;
use management::places::HeldSnapshots;
use model::{BackupPlace, ConditionKind, Snapshot, SnapshotTag, first_names, is_being_filled};
use workflows::backup::Settings;
use workflows::volume::Known;

pub(super) async fn list(api_client: &ApiClient, place: BackupPlace, output: Output) -> anyhow::Result<()> {
    let listing = snapshots(api_client, &Settings::of(api_client, place).await?).await?;
    let all = &listing.snapshots;
    if output.json {
        return print_json(all);
    }
    let places = Settings::all(api_client).await?;
    let held = places[0].status().held;
    let widest = |of: fn(&Snapshot) -> &str| {
        all.iter()
            .map(|one| of(one).chars().count())
            .max()
            .unwrap_or_default()
    };
    let (volume, board) = (widest(Snapshot::subject).max(6), widest(|one| &one.host).max(5));
    match all.is_empty() {
        true => println!("There are no backups yet: run bramble backup to create them."),
        false => println!(
            "{:<8}  {:<20}  {:<volume$}  {:<board$}  SIZE",
            "ID", "TIME", "VOLUME", "BOARD"
        ),
    }
    for one in all {
        let (id, time) = (one.short_id(), one.timestamp().strftime("%Y-%m-%dT%H:%M:%SZ"));
        println!(
            "{id:<8}  {time}  {:<volume$}  {:<board$}  {}{}",
            one.subject(),
            one.host,
            size(one.size),
            marks(&listing, &held, one)
        );
    }
    let replicated = workflows::volume::replicated(api_client)
        .await
        .unwrap_or_default();
    let unsaved = without_backup(&replicated, all);
    if !unsaved.is_empty() {
        println!(
            "\nThere is no backup of {} yet. Run bramble backup to make one.",
            unsaved.join(", ")
        );
    }
    let apps = api_client
        .call(management::api::apps(None))
        .await
        .unwrap_or_default();
    let notices: Vec<String> = apps
        .iter()
        .filter_map(|app| Some(app.unsaved_notice()?.text))
        .collect();
    if !notices.is_empty() {
        println!("\n{}", notices.join("\n"));
    }
    if let Ok(gone) = forget::gone(api_client, &listing).await
        && !gone.is_empty()
    {
        println!(
            "\nRemoved, and still saved: {}. To free their space: bramble backup forget NAME",
            first_names(&gone)
        );
    }
    println!();
    for settings in &places {
        println!(
            "{}: {}",
            settings.repository,
            schedule::describe_place(&places[0], settings)
        );
    }
    places.iter().for_each(super::prune::print_advice);
    for condition in api_client.call(management::api::conditions()).await? {
        if matches!(
            condition.kind,
            ConditionKind::BackupOld | ConditionKind::VolumeShrunk | ConditionKind::FilesRotten
        ) {
            let text = condition.text().replace(char::is_control, " ");
            println!("\nWarning: {}: {text}", condition.subject);
        }
    }
    Ok(())
}

/// The remarks at the end of a snapshot's line.
fn marks(listing: &BackupListing, held: &HeldSnapshots, one: &Snapshot) -> String {
    let version = one.tag(SnapshotTag::App).zip(one.tag(SnapshotTag::Version));
    let version = version.map(|(app, number)| format!("{app}, version {number}"));
    let marks = [
        version.as_deref(),
        one.image().and(Some("image")),
        (one.tag(SnapshotTag::Reason) == Some("before-update")).then_some("before an update"),
        (!listing.is_own(one)).then_some("of another cluster"),
        one.twin.then_some("twin: another board had the volume"),
        held.0
            .iter()
            .any(|held| one.has_id(&held.backup.snapshot))
            .then_some("held"),
        one.defect(),
    ];
    marks
        .into_iter()
        .flatten()
        .flat_map(|mark| ["  ", mark])
        .collect()
}

/// Names of the replicated volumes that may have files, but no backup.
fn without_backup<'a>(replicated: &'a [Known], backups: &[Snapshot]) -> Vec<&'a str> {
    let volumes = replicated.iter().map(|one| &one.volume);
    let unsaved = volumes.filter(|volume| {
        let name = volume.spec.name.as_str();
        !volume.is_new && !is_being_filled(name) && backups.iter().all(|one| one.volume() != Some(name))
    });
    unsaved.map(|volume| volume.spec.name.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ReplicatedVolume, restoring_name};

    #[test]
    fn a_person_sees_which_replicated_volumes_were_never_saved() {
        let known = |name: &str, is_new| {
            let mut volume = ReplicatedVolume {
                is_new,
                ..ReplicatedVolume::default()
            };
            volume.spec.name = name.to_owned();
            Known {
                volume,
                ..Known::default()
            }
        };
        let all = [
            known("db", false),
            known("web", false),
            known("never-opened", true),
            known(&restoring_name(&"v".repeat(25).into()), false),
        ];
        let backup = Snapshot {
            path: "/volumes/web".to_owned(),
            ..Snapshot::default()
        };
        assert_eq!(without_backup(&all, &[backup]), ["db"]);
    }
}
