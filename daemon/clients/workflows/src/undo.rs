//! What a user has to know before files go.

use client::ApiClient;
use management::{OutlookWish, RestoreNotice, RestoreNoticeKind, api};
use model::IntendedAction;
use model::errdefs::{Error, Reason};

/// How many files an action takes out of these volumes, and whether the action can be undone.
///
/// # Errors
/// The API's error.
pub async fn outlook(
    api_client: &ApiClient,
    action: IntendedAction,
    volumes: &[String],
) -> Result<Vec<RestoreNotice>, Error> {
    if volumes.is_empty() {
        return Ok(Vec::new());
    }

    let wish = OutlookWish {
        action,
        volumes: volumes.to_vec(),
    };
    match api_client.call(api::undo_outlook(&wish)).await {
        Err(error) if error.is(Reason::UnknownRoute) => {
            let text = "No undo is possible, as the cluster runs an older release.";
            Ok(vec![RestoreNotice::new(RestoreNoticeKind::NoUndo, text)])
        }
        answer => answer,
    }
}

/// The same for a change of a volume's files, which also works without a leader.
pub async fn outlook_of_files(api_client: &ApiClient, volume: &str) -> Vec<RestoreNotice> {
    let answer = outlook(api_client, IntendedAction::FileChange, &[volume.to_owned()]).await;
    answer.unwrap_or_else(|error| {
        let text = format!("An undo may not be possible: {error}");
        vec![RestoreNotice::new(RestoreNoticeKind::NoUndo, text)]
    })
}
