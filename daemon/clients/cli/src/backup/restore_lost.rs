//! `bramble restore --lost`: restores replicated volumes from their last backups, after all their boards are lost.

use super::lost::{is_undecided, lost, newer_files};
use crate::operation::{carry_out, ending};
use crate::question::confirm;
use anyhow::{Context as _, bail, ensure};
use client::ApiClient;
use management::{OperationSpec, OperationState, RestoreLost};
use model::{BackupPlace, Node, ReplicatedVolume, is_being_filled};
use workflows::backup::snapshots::Listing;
use workflows::backup::{Snapshot, choice, held, passed_over, places};
use workflows::volume::replicated;

/// Restores all lost volumes for which there is a backup.
pub(super) async fn run(
    api_client: &ApiClient,
    place: BackupPlace,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let all = replicated(api_client).await?;
    if is_undecided(&all, &nodes) {
        bail!("the managers have just started and are still waiting for the boards: try again in 30 seconds");
    }
    let mut lost = lost(&all, &nodes);
    lost.retain(|volume| !is_being_filled(&volume.spec.name));
    if lost.is_empty() {
        println!(
            "No replicated volume is lost: each has data on a reachable board. If a volume still does not \
             open, see docker volume inspect and bramble volume accept-outdated --help."
        );
        return Ok(());
    }
    let with_any = |listing: &Listing| {
        let backups = listing.candidates();
        let names = lost.iter().map(|volume| &volume.spec.name);
        let found = names.map(|name| choice::last(&backups, name, None).map(drop));
        found
            .reduce(Result::or)
            .unwrap_or(Ok(()))
            .context("nothing was restored")?;
        Ok(backups)
    };
    let at = Box::pin(places::search(api_client, place, with_any)).await?;
    at.notices.iter().for_each(|notice| eprintln!("{notice}"));
    let (backups, place) = (at.backup, at.settings.place);
    let found = last_backups(&lost, &backups);
    let chosen = Vec::from_iter(found.iter().map(|(_, backup)| Snapshot::clone(backup)));
    for notice in held::loss_notices(api_client, &chosen).await {
        println!("{notice}");
    }
    let volumes: Vec<&ReplicatedVolume> = found.iter().map(|(volume, _)| *volume).collect();
    print!("{}", newer_files(&volumes, &nodes));
    if !is_confirmed {
        confirm("Restore these backups?")?;
    }
    let (mut failed, mut incomplete) = (Vec::new(), None);
    for (volume, backup) in found {
        let name = volume.spec.name.as_str();
        let spec = RestoreLost {
            volume: name.to_owned(),
            lost: volume.id.clone(),
            snapshot: backup.id.clone(),
            place,
            passed_over: passed_over::newer_than(backup, &backups),
            ..RestoreLost::default()
        };
        match carry_out(api_client, &OperationSpec::RestoreLost(spec)).await {
            Ok(_) => println!("{name} is restored, and its services and containers are starting"),
            Err(error) if ending(&error) == OperationState::Cancelled => return Err(error),
            Err(error) if ending(&error) == OperationState::Incomplete => {
                eprintln!("{name} is restored without the files listed above");
                incomplete = Some(error);
            }
            Err(error) => {
                eprintln!("{name} was not restored: {error:#}");
                failed.push(name);
            }
        }
    }
    ensure!(
        failed.is_empty(),
        "run the same command again to retry {}",
        failed.join(", ")
    );
    incomplete.map_or(Ok(()), Err)
}

/// Finds the last backup of each volume, and prints which backup will be used.
fn last_backups<'a>(
    lost: &[&'a ReplicatedVolume],
    backups: &'a [Snapshot],
) -> Vec<(&'a ReplicatedVolume, &'a Snapshot)> {
    let mut found = Vec::new();
    for volume in lost {
        let name = &volume.spec.name;
        match choice::last(backups, name, None) {
            Ok(backup) => {
                println!("{}", announcement(name, backup));
                for notice in passed_over::notices(&passed_over::newer_than(backup, backups)) {
                    println!("{notice}");
                }
                found.push((*volume, backup));
            }
            Err(error) => println!("{name} keeps waiting for its boards: {error:#}"),
        }
    }
    found
}

/// Says which backup of a volume is restored, and what that lacks.
fn announcement(name: &str, backup: &Snapshot) -> String {
    let text = format!(
        "{name} will be restored as it was at {} on {}",
        backup.time, backup.host
    );
    match backup.defect() {
        Some(defect) => format!(
            "{text}. That backup is {defect}. To use another backup afterwards: bramble restore --volume \
             {name} --replace --snapshot ID"
        ),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_knows_before_the_question_that_a_backup_is_incomplete() {
        for incomplete in [false, true] {
            let backup = Snapshot {
                incomplete,
                ..Snapshot::default()
            };
            assert_eq!(announcement("db", &backup).contains("incomplete"), incomplete);
        }
    }
}
