//! `bramble volume ls`

use crate::terminal::table;
use client::ApiClient;
use model::{Volume, VolumeStatus};
use serde::Deserialize;

/// The volumes of all boards, by name.
pub(crate) async fn all(api_client: &ApiClient) -> anyhow::Result<Vec<Volume>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Listed {
        volumes: Option<Vec<Volume>>,
    }
    let listed: Listed = api_client.get("/volumes").await?;
    let mut volumes = listed.volumes.unwrap_or_default();
    volumes.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(volumes)
}

pub(super) fn text(volumes: &[Volume]) -> String {
    if volumes.is_empty() {
        return "The cluster has no volumes.".to_owned();
    }
    let row = |volume: &Volume| {
        let status = volume.status.clone().unwrap_or_default();
        if status.is_share {
            // Its state is that of its server, which bramble share ls shows.
            return [volume.name.as_str(), "share", "-", "-", "-"].map(str::to_owned);
        }

        let boards = match status.copies.is_empty() {
            true => status.board.clone(),
            false => Vec::from_iter(status.copies.iter().map(|copy| copy.board.as_str())).join(", "),
        };
        let disk = status.disk.as_deref().unwrap_or("-").to_owned();
        [
            volume.name.clone(),
            volume.driver.clone(),
            boards,
            disk,
            state(&status).to_owned(),
        ]
    };
    table(
        ["VOLUME", "DRIVER", "BOARDS", "DISK", "STATE"],
        volumes.iter().map(row).collect(),
    )
    .join("\n")
}

/// The most urgent fact about a volume.
fn state(status: &VolumeStatus) -> &'static str {
    let facts = [
        (status.away, "board offline"),
        (status.disk_missing, "disk missing"),
        (status.wrong_data, "wrong data"),
        (status.full, "full"),
        (status.missing_copy.is_some(), "copy missing"),
        (
            status.copies.iter().any(|copy| copy.state == "behind"),
            "copy behind",
        ),
        (status.moves_to.is_some(), "moving"),
    ];
    facts
        .into_iter()
        .find_map(|(holds, text)| holds.then_some(text))
        .unwrap_or("ok")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_shown_before_a_move() {
        let mut status = VolumeStatus {
            moves_to: Some("home-2".to_owned()),
            ..VolumeStatus::default()
        };
        assert_eq!(state(&status), "moving");
        status.disk_missing = true;
        assert_eq!(state(&status), "disk missing");
    }
}
