//! Saving the volumes of all boards, one board after the other.

use super::settings::Settings;
use super::{Backup, check, request, schedule, snapshots};
use crate::api_client::{ApiClient, Upload};
use crate::terminal::{percent, show_progress, size};
use anyhow::bail;
use http::Method;
use model::{Node, NodeState, REPLICATED, Volume, is_being_filled};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The boards' answers.
#[derive(Default)]
struct Outcome {
    /// Volumes that were saved, or for which a failure says why not.
    reported: BTreeSet<String>,
    /// Boards that did not answer, for which a failure says so.
    unresponsive: BTreeSet<String>,
    failures: Vec<String>,
}

/// Saves the volumes that were asked for.
///
/// # Errors
/// If one of them could not be saved, or none of that name is there. All others are saved.
pub(super) async fn run(api_client: &ApiClient, backup: &Backup) -> anyhow::Result<()> {
    let settings = Settings::read(api_client).await?;
    // Said once, and not of each volume of each board: the disk is not there, or the key is another one.
    let backups = snapshots(api_client, &settings).await?;
    let nodes: Vec<Node> = api_client.json(Method::GET, "/nodes", None).await?;
    let mut outcome = Outcome::default();
    if backup.scheduled {
        // First, so that this backup saves again what is lost.
        let damage = check::damage(api_client, &settings, true).await;
        outcome
            .failures
            .extend(damage.unwrap_or_else(|error| vec![format!("checking the backups: {error:#}")]));
    }
    for node in &nodes {
        let name = &node.description.hostname;
        if node.status.state == NodeState::Down {
            outcome.add_unresponsive(
                name,
                format!("{name} does not answer: its volumes were not saved"),
            );
            continue;
        }
        let more = json!({ "Volumes": backup.volumes, "Pause": !backup.live });
        let path = format!("/bramble/nodes/{}/backup", node.id);
        let upload = Upload::json(&request(&settings, "save", more));
        let asked = api_client
            .post(&path, upload, |line| outcome.read_line(name, line))
            .await;
        if let Err(error) = asked {
            outcome.add_unresponsive(name, format!("{name}: {error:#}"));
        }
    }
    let all: Value = api_client
        .json(Method::GET, "/volumes", None)
        .await
        .unwrap_or_default();
    let all: Vec<Volume> = serde_json::from_value(all["Volumes"].clone()).unwrap_or_default();
    for volume in all.iter().filter(|volume| volume.driver == REPLICATED) {
        let has_backup = backups.iter().any(|one| one.volume() == volume.name);
        outcome.add_closed(volume, has_backup, &backup.volumes);
    }
    if backup.volumes.is_empty() {
        save_cluster(api_client, &settings, &nodes, &mut outcome).await;
    }
    for volume in &backup.volumes {
        if !outcome.reported.contains(volume) {
            outcome.failures.push(not_saved(volume, &all));
        }
    }
    if backup.scheduled
        && let Some(days) = schedule::kept_days(&settings)
    {
        let upload = Upload::json(&request(&settings, "forget", json!({ "Days": days })));
        let (path, what) = ("/bramble/board/backup", "removing old backups");
        let removed = api_client
            .post(path, upload, |line| outcome.read_line(what, line))
            .await;
        if let Err(error) = removed {
            outcome.failures.push(format!("{what}: {error:#}"));
        }
    }
    if !outcome.failures.is_empty() {
        bail!("not everything was saved:\n  {}", outcome.failures.join("\n  "));
    }
    Ok(())
}

/// The reason why no board has saved a volume, or said why not. `all`: the cluster's volumes.
fn not_saved(name: &str, all: &[Volume]) -> String {
    let mut named = all
        .iter()
        .filter(|volume| volume.name.rsplit('/').next() == Some(name));
    match named.find_map(|volume| volume.options.as_ref()?.get("device")) {
        Some(device) => format!("volume {name}: its files are at {device}, and backups leave those out"),
        None => format!("no board that answers has a volume {name}"),
    }
}

/// Says for a person that a replicated volume was left out, as no board has it open.
fn left_out(name: &str, has_backup: bool) -> String {
    let text = format!("{name}: no container uses it, so it was not saved");
    match has_backup {
        true => format!("{text}. Its last backup stays"),
        false => {
            format!("{text}, and there is no backup of it yet: start a container that uses it, and try again")
        }
    }
}

/// Saves services, networks, secrets, configs and certificates: all that the leader has.
async fn save_cluster(api_client: &ApiClient, settings: &Settings, nodes: &[Node], outcome: &mut Outcome) {
    let leads = |node: &&Node| node.manager_status.as_ref().is_some_and(|status| status.leader);
    let Some(leader) = nodes.iter().find(leads) else {
        outcome
            .failures
            .push("no leader is known: the cluster itself was not saved".to_owned());
        return;
    };
    let name = &leader.description.hostname;
    let upload = Upload::json(&request(settings, "cluster", json!({})));
    let path = format!("/bramble/nodes/{}/backup", leader.id);
    let asked = api_client
        .post(&path, upload, |line| outcome.read_line(name, line))
        .await;
    if let Err(error) = asked {
        outcome
            .failures
            .push(format!("{name}: the cluster itself: {error:#}"));
    }
}

impl Outcome {
    /// Notes a board that did not answer.
    fn add_unresponsive(&mut self, board: &str, failure: String) {
        self.unresponsive.insert(board.to_owned());
        self.failures.push(failure);
    }

    /// Tells of a replicated volume that no board has saved, since none has it open. `asked`: the volumes that were asked for; none for all.
    fn add_closed(&mut self, volume: &Volume, has_backup: bool, asked: &[String]) {
        let name = &volume.name;
        let is_asked = asked.is_empty() || asked.contains(name);
        let board = volume.status.as_ref().map_or("", |status| status.board.as_str());
        let is_reported = self.reported.contains(name) || self.unresponsive.contains(board);
        if !is_asked || is_reported || is_being_filled(name) {
            return;
        }
        self.reported.insert(name.clone());
        match (board, asked.is_empty()) {
            // Nothing has changed in it, or the backup would fail every night.
            ("", true) => println!("{}", left_out(name, has_backup)),
            ("", false) => self.failures.push(format!(
                "volume {name}: no board has it open: start a container that uses it, and try again"
            )),
            (board, _) => self.failures.push(format!(
                "{board}: {name}: it can't be opened: see docker volume inspect {name}"
            )),
        }
    }

    fn read_line(&mut self, board: &str, line: &[u8]) {
        let said: Value = serde_json::from_slice(line).unwrap_or_default();
        let volume = said["id"].as_str().unwrap_or_default();
        if let Some(error) = said["error"].as_str() {
            self.reported.insert(volume.to_owned());
            self.failures.push(match volume {
                "" => format!("{board}: {error}"),
                volume => format!("{board}: {volume}: {error}"),
            });
        } else if let Some(saved) = said["aux"].as_object() {
            self.reported.insert(volume.to_owned());
            let number = |name: &str| saved.get(name).and_then(Value::as_u64).unwrap_or_default();
            show_progress("");
            println!(
                "{board}: {volume} saved, {} in {} files, {} new",
                size(number("Bytes")),
                number("Files"),
                size(number("Added"))
            );
            for problem in saved
                .get("Problems")
                .and_then(Value::as_array)
                .into_iter()
                .flatten()
            {
                let problem = problem.as_str().unwrap_or_default();
                self.failures.push(format!("{board}: {volume}: {problem}"));
            }
        } else if let Some(holder) = said["result"]["LockedBy"].as_str() {
            println!("Old backups stay until the next night: the repository is in use by {holder}");
        } else {
            show_progress(&format!("{board}: {volume} {}", percent(&said["progressDetail"])));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, VolumeStatus};

    #[test]
    fn a_volume_whose_files_are_elsewhere_is_not_taken_for_missing() {
        let options = [("device".to_owned(), "/srv/photos".to_owned())];
        let all = [Volume {
            name: "home-2/photos".to_owned(),
            options: Some(Labels::from(options)),
            ..Volume::default()
        }];
        assert!(not_saved("photos", &all).contains("its files are at /srv/photos"));
        assert!(not_saved("db", &all).contains("no board"));
    }

    #[test]
    fn a_volume_without_a_backup_is_not_said_to_have_one() {
        assert!(left_out("db", true).contains("last backup stays"));
        let text = left_out("db", false);
        assert!(
            text.contains("no backup of it") && !text.contains("stays"),
            "{text}"
        );
    }

    #[test]
    fn a_replicated_volume_that_was_not_saved_is_not_passed_over() {
        let of_volume = |name: &str, board: &str, asked: &[&str], (reported, unresponsive): (&str, &str)| {
            let mut outcome = Outcome {
                reported: [reported.to_owned()].into(),
                unresponsive: [unresponsive.to_owned()].into(),
                ..Outcome::default()
            };
            let status = VolumeStatus {
                board: board.to_owned(),
                ..VolumeStatus::default()
            };
            let volume = Volume {
                name: name.to_owned(),
                status: Some(status),
                ..Volume::default()
            };
            let asked: Vec<String> = asked.iter().map(|name| (*name).to_owned()).collect();
            outcome.add_closed(&volume, true, &asked);
            outcome.failures.len()
        };
        let others = ("another", "home-9");
        assert_eq!(of_volume("db", "", &[], others), 0, "it is only mentioned");
        assert_eq!(of_volume("db", "", &["db"], others), 1);
        assert_eq!(of_volume("db", "", &["web"], others), 0);
        assert_eq!(of_volume("db", "home-1", &[], others), 1);
        assert_eq!(of_volume("db", "home-1", &[], ("another", "home-1")), 0);
        assert_eq!(of_volume("db", "home-1", &["db"], ("db", "home-9")), 0);
        // A backup is being restored to it.
        let restoring = model::restoring_name(&"v".repeat(25).into());
        assert_eq!(of_volume(&restoring, "home-1", &[], others), 0);
    }
}
