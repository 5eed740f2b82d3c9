//! Questions about volumes that commands and dialogs depend on.

use anyhow::{Context as _, bail};
use client::ApiClient;
use management::api;
use model::{NodeId, REPLICATED, ReplicatedVolume, Volume, VolumeCopyStatus, VolumeReport};
use serde::Deserialize;

/// A replicated volume, as the leader knows it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Known {
    /// The store's object.
    pub volume: ReplicatedVolume,
    /// The boards' reports of their copies.
    pub reports: Vec<(NodeId, VolumeReport)>,
}

/// All replicated volumes.
///
/// # Errors
/// The API's error.
pub async fn replicated(api_client: &ApiClient) -> anyhow::Result<Vec<Known>> {
    Ok(model::json::from_value(
        &api_client.call(api::replicated_volumes()).await?,
    )?)
}

/// Describes the data that is lost if a replicated volume continues with a board's outdated copy.
///
/// # Errors
/// If the board has no copy.
pub fn outdated_consequence(volume: &Volume, board: &str) -> anyhow::Result<String> {
    let name = &volume.name;
    if volume.driver != REPLICATED {
        bail!("{name} is a {} volume: it has no other copy", volume.driver);
    }
    let copies = volume.status.clone().unwrap_or_default().copies;
    let is_meant = |copy: &&VolumeCopyStatus| copy.board.eq_ignore_ascii_case(board);
    let copy = copies.iter().find(is_meant);
    let copy =
        copy.with_context(|| format!("{board} has no copy of {name}: see docker volume inspect {name}"))?;
    let mut text = match copy.since {
        Some(since) => {
            let since = since.strftime("%Y-%m-%d %H:%M UTC");
            format!("{board} lacks what was written to {name} since {since}: that data will be lost.")
        }
        None => format!("{board} may lack the most recent writes to {name}: that data will be lost."),
    };
    if copy.mixed {
        text += "\nThis copy was resynchronizing when the other board was lost: some files may be damaged.";
    }
    for other in copies
        .iter()
        .filter(|other| other.is_in_step() && other.board != copy.board)
    {
        text += &format!(
            "\n{0} has all the data. If {0} can be repaired, wait for it: otherwise its files are only kept \
             on that board, for you to copy by hand.",
            other.board
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeStatus;

    #[test]
    fn a_person_is_told_what_is_lost() {
        let copy = |board: &str, state: &str, since: Option<&str>| VolumeCopyStatus {
            board: board.to_owned(),
            state: state.to_owned(),
            since: since.map(|since| since.parse().unwrap()),
            ..VolumeCopyStatus::default()
        };
        let mut volume = Volume {
            name: "db".to_owned(),
            driver: REPLICATED.to_owned(),
            status: Some(VolumeStatus {
                copies: vec![
                    copy("board-1", "in step", None),
                    copy("board-2", "behind", Some("2026-05-01T10:20:30Z")),
                    // The copy has never been up to date.
                    copy("board-4", "behind", None),
                ],
                ..VolumeStatus::default()
            }),
            ..Volume::default()
        };
        let expected = "board-2 lacks what was written to db since 2026-05-01 10:20 UTC: that data will be lost.\n\
                        board-1 has all the data. If board-1 can be repaired, wait for it: otherwise its files are only kept on that \
                        board, for you to copy by hand.";
        assert_eq!(outdated_consequence(&volume, "board-2").unwrap(), expected);
        assert!(outdated_consequence(&volume, "board-3").is_err());
        volume.driver = "local".to_owned();
        assert!(outdated_consequence(&volume, "board-2").is_err());
    }
}
