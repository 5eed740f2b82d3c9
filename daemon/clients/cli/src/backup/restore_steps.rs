//! Steps shared by all kinds of volume restore: warnings, and restoring on a board without an operation.

use super::Snapshot;
use crate::terminal::{percent, show_progress};
use anyhow::{Context as _, bail};
use client::{ApiClient, Upload, is_missing};
use model::Volume;
use serde_json::Value;

/// Warns of defects in the chosen backup, and in later backups that were skipped.
pub(super) fn warn_of_defects(snapshot: &Snapshot, all: &[Snapshot]) {
    let of_volume = all
        .iter()
        .filter(|one| one.path == snapshot.path && one.host == snapshot.host);
    for one in of_volume.skip_while(|one| one.id != snapshot.id) {
        let Some(defect) = one.defect() else { continue };
        let (id, time) = (one.id.get(..8).unwrap_or_default(), &one.time);
        match one.id == snapshot.id {
            true => eprintln!("The backup from {time} is {defect}. See bramble backup ls for other backups"),
            false => {
                eprintln!("A later backup, from {time}, is {defect}. To use it anyway, pass --snapshot {id}")
            }
        }
    }
}

/// Prints what could not be restored exactly. Returns false if files are lost.
pub(super) fn tell_problems(restored: &Value) -> bool {
    let list = |name: &str| {
        restored[name]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
    };
    list("Problems").for_each(|problem| eprintln!("not set: {problem}"));
    list("Lost").for_each(|path| eprintln!("lost, as the backup is damaged: {path}"));
    list("Lost").next().is_none()
}

/// Makes a board restore a volume, and returns the board's report.
pub(super) async fn restore_at(
    api_client: &ApiClient,
    path: &str,
    name: &str,
    request: &Value,
) -> anyhow::Result<Value> {
    let (mut restored, mut failure) = (None, None);
    let on_line = |line: &[u8]| {
        let message: Value = serde_json::from_slice(line).unwrap_or_default();
        if let Some(error) = message["error"].as_str() {
            failure = Some(error.to_owned());
        } else if message["aux"].is_object() {
            restored = Some(message["aux"].clone());
        } else {
            show_progress(&format!("{name} {}", percent(&message["progressDetail"])));
        }
    };
    let posted = api_client.post(path, Upload::json(request), on_line).await;
    show_progress("");
    posted?;
    if let Some(failure) = failure.filter(|_| restored.is_none()) {
        bail!("{name} was not restored: {failure}");
    }
    restored.context("the board's response ended before the volume was restored")
}

/// The volume, if it exists. Fails if that is unknown, so that no volume of the same name is created on another board.
pub(super) async fn show(api_client: &ApiClient, name: &str) -> anyhow::Result<Option<Volume>> {
    unless_missing(crate::volume::show(api_client, name).await)
}

/// None only if the API reports that the object does not exist.
fn unless_missing<T>(asked: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
    match asked {
        Err(error) if is_missing(&error) => Ok(None),
        asked => asked.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_can_not_be_asked_for_is_not_taken_for_missing() {
        let refused = |status| {
            unless_missing::<()>(Err(
                model::errdefs::Error::from_status(status, String::new()).into()
            ))
        };
        assert!(matches!(refused(404), Ok(None)));
        assert!(refused(503).is_err() && unless_missing::<()>(Err(anyhow::anyhow!("no answer"))).is_err());
        assert!(matches!(unless_missing(Ok(7)), Ok(Some(7))));
    }
}
