//! Images that users removed while this board was off: it removes them as well when it is back. Only notes of trusted boards count.

use super::remove::remove_if_unused;
use super::removed::TIMEOUT;
use crate::Error;
use crate::backend::{Backend, RemovedImage};
use crate::builds::NoBuilds;
use crate::engine_client::ask_those;
use crate::state::ApiState;
use jiff::SignedDuration;
use model::{LocalImage, Node, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Boards' notes of one removal are less than this apart. If this board's note is older, it is of an earlier removal.
const SAME_REMOVAL: SignedDuration = SignedDuration::from_hours(1);
/// After the daemon's start, for other boards to be known.
const START_DELAY: Duration = Duration::from_secs(15);
/// Between two questions to the others. The network may have been cut without anybody noticing here.
const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// Removes images of this board that users removed from the others while it was off, until `shutdown`.
pub async fn follow(backend: Arc<dyn Backend>, shutdown: CancellationToken) {
    let mut pause = START_DELAY;
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(pause) => {}
        }
        pause = CHECK_INTERVAL;
        if let Err(error) = remove_left_images(backend.clone()).await {
            tracing::info!(%error, "images that were removed elsewhere may be left here");
        }
    }
}

/// Removes this board's images that users removed from the others meanwhile, unless a container needs them.
///
/// # Errors
/// If this board's images can't be told or removed.
async fn remove_left_images(backend: Arc<dyn Backend>) -> Result<(), Error> {
    let state = ApiState::new(backend, Arc::new(NoBuilds));
    let path = "/bramble/removed-images";
    let answers =
        ask_those::<Vec<RemovedImage>>(&*state.backend, Node::is_trusted, "GET", path, TIMEOUT).await;
    let answers = answers.into_iter().filter_map(|(_, answer)| answer.ok());
    let own = state.backend.removed_images().await;
    let removed = earliest(answers.flatten(), own);
    for image in state.runtime.images().await? {
        for one in removed.iter().filter(|one| is_left(&image, one)) {
            remove_if_unused(&state, &image, &one.name).await?;
        }
    }
    Ok(())
}

/// Merges the notes of other boards into one for each name of an image. The earliest time counts: by a clock that is ahead, an image would
/// be removed that got the name since. This board's own note counts as well if it is of the same removal, as the names of its images have
/// times of the same clock.
fn earliest(all: impl Iterator<Item = RemovedImage>, own: Vec<RemovedImage>) -> Vec<RemovedImage> {
    let mut times: BTreeMap<(String, String), Timestamp> = BTreeMap::new();
    for RemovedImage { name, id, at } in all {
        let known = times.entry((name, id)).or_insert(at);
        *known = at.min(*known);
    }
    for RemovedImage { name, id, at } in own {
        if let Some(known) = times.get_mut(&(name, id))
            && known.duration_since(at).abs() < SAME_REMOVAL
        {
            *known = at.min(*known);
        }
    }
    let times = times.into_iter();
    times
        .map(|((name, id), at)| RemovedImage { name, id, at })
        .collect()
}

/// True if this image was removed, and has had the name since before that. Another one of that name stays: this board may have joined
/// with the only copy of it.
fn is_left(image: &LocalImage, removed: &RemovedImage) -> bool {
    if removed.id != image.id {
        return false;
    }
    let named = match removed.name == image.id {
        true => image.tagged,
        false => image.tag_times.get(&removed.name).copied(),
    };
    named.is_some_and(|named| named < removed.at)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn removed(name: &str, id: &str, second: i64) -> RemovedImage {
        RemovedImage {
            name: name.to_owned(),
            id: id.to_owned(),
            at: Timestamp::from_second(second).unwrap(),
        }
    }

    #[test]
    fn a_name_that_was_given_again_stays() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let image = LocalImage {
            id: "sha256:a".to_owned(),
            tag_times: [("mine:1".to_owned(), at(5))].into(),
            tagged: Some(at(5)),
            ..LocalImage::default()
        };
        let left = |name: &str, second| is_left(&image, &removed(name, "sha256:a", second));
        assert!(left("mine:1", 6) && left("sha256:a", 6));
        assert!(!left("mine:1", 4) && !left("other:1", 6));
        // Another image had the name; and a board of an earlier release does not say which.
        assert!(!is_left(&image, &removed("mine:1", "sha256:b", 6)));
        assert!(!is_left(&image, &removed("mine:1", "", 6)));
        let said = [9, 4].map(|second| removed("mine:1", "sha256:a", second));
        assert!(!is_left(&image, &earliest(said.into_iter(), Vec::new())[0]));
    }

    #[test]
    fn a_board_that_took_part_goes_by_its_own_clock() {
        let removed = |second| removed("mine:1", "sha256:a", second);
        let at = |own| earliest([removed(9000)].into_iter(), vec![removed(own)])[0].clone();
        assert_eq!(at(8900), removed(8900));
        // That was another time.
        assert_eq!(at(100), removed(9000));
    }
}
