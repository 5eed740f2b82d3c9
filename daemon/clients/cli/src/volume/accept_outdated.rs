//! `bramble volume accept-outdated`: continues with an outdated copy, because the up-to-date copy is lost.

use crate::question::confirm;
use anyhow::{Context as _, bail};
use clap::Args;
use client::ApiClient;
use http::Method;
use model::{REPLICATED, Volume, VolumeCopyStatus};

pub(super) const EXAMPLES: &str = "\
Example:
  bramble volume accept-outdated db --board board-2

The command shows what will be lost, and asks for confirmation before it changes anything.";

/// `bramble volume accept-outdated`
#[derive(Args)]
pub struct AcceptOutdated {
    /// Replicated volume.
    #[arg(value_parser = super::volume_name)]
    volume: String,
    /// Board whose copy is to be used.
    #[arg(long, value_name = "BOARD")]
    board: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(api_client: &ApiClient, asked: &AcceptOutdated) -> anyhow::Result<()> {
    let AcceptOutdated {
        volume: name,
        board,
        yes,
    } = asked;
    let volume = super::show(api_client, name).await?;
    println!("{}", consequence(&volume, board)?);
    if !yes {
        confirm(&format!("Continue with the copy on {board}?"))?;
    }
    let path = format!("/bramble/volumes/{name}/accept-outdated?board={board}");
    api_client.ask(Method::POST, &path, None).await?;
    println!("Volume {name} will be opened on {board} as soon as a container uses it.");
    Ok(())
}

/// Describes the data that is lost if a replicated volume continues with a board's outdated copy.
///
/// # Errors
/// If the board has no copy.
pub fn consequence(volume: &Volume, board: &str) -> anyhow::Result<String> {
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
        assert_eq!(consequence(&volume, "board-2").unwrap(), expected);
        assert!(consequence(&volume, "board-3").is_err());
        volume.driver = "local".to_owned();
        assert!(consequence(&volume, "board-2").is_err());
    }
}
