//! Images that users removed lately: boards that were off meanwhile ask for them when they are back.

use crate::backend::RemovedImage;
use model::Timestamp;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Most of them that are kept: the last ones.
const MAX_RECORDS: usize = 500;
/// Days after which an image counts as removed long ago: a board that was off for longer keeps it.
const DAYS: i64 = 30;

/// The images, in a file that outlives the daemon.
pub struct RemovedImages {
    path: PathBuf,
    all: Mutex<Vec<RemovedImage>>,
}

impl RemovedImages {
    /// Those that are noted in the state folder. A file that can't be read is as good as none.
    pub fn open(state_dir: &Path) -> Self {
        let path = state_dir.join("removed-images.json");
        let all = atomicfile::read_json(&path).unwrap_or_else(|error| {
            tracing::warn!(%error, "it is not known which images were removed");
            None
        });
        Self {
            path,
            all: Mutex::new(all.unwrap_or_default()),
        }
    }

    /// Those that were removed lately, oldest first.
    pub fn all(&self) -> Vec<RemovedImage> {
        let now = Timestamp::now();
        let mut all = self.all.lock().unwrap_or_else(PoisonError::into_inner).clone();
        // A clock may have been ahead: a time far in the future is as wrong as an old one.
        all.retain(|one| now.duration_since(one.at).as_hours().abs() < DAYS * 24);
        all
    }

    /// Notes that an image was removed.
    pub async fn note(&self, image: RemovedImage) {
        let all = {
            let mut all = self.all.lock().unwrap_or_else(PoisonError::into_inner);
            all.retain(|one| (&one.name, &one.id) != (&image.name, &image.id));
            let surplus = (all.len() + 1).saturating_sub(MAX_RECORDS);
            all.drain(..surplus);
            all.push(image);
            all.clone()
        };
        let path = self.path.clone();
        let written = tokio::task::spawn_blocking(move || atomicfile::write_json(&path, &all)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(%error, "a removed image was not noted");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_ones_outlive_the_daemon() {
        let folder = tempfile::tempdir().unwrap();
        let removed = RemovedImages::open(folder.path());
        let now = Timestamp::now().as_second();
        let image = |number: usize, second: i64| RemovedImage {
            name: format!("a:{}", number % (MAX_RECORDS - 1)),
            id: "sha256:a".to_owned(),
            at: Timestamp::from_second(second).unwrap(),
        };
        for number in 0..=MAX_RECORDS {
            removed.note(image(number, now + number as i64)).await;
        }
        let kept = RemovedImages::open(folder.path()).all();
        assert_eq!(kept.len(), MAX_RECORDS - 1);
        let last = kept.last().unwrap();
        assert_eq!(
            (last.name.as_str(), last.at.as_second()),
            ("a:1", now + MAX_RECORDS as i64)
        );
        removed.note(image(1, now - (DAYS + 1) * 24 * 3600)).await;
        assert_eq!(removed.all().len(), MAX_RECORDS - 2);
    }
}
