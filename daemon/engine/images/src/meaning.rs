//! The image that a name means in the cluster.
//!
//! Names that users give (`docker load`, `tag`, `commit`, a build) are no registry's matter, and hold on all boards: the newest counts. A
//! name that images were only pulled by means what its registry says, or what boards have while that can't be asked. `docker service
//! create` pins an image before any board looks for it, and asks the registry for all names (`distribution`).
//!
//! Only managers and trusted workers are asked for names: a name decides what other boards run, also as root.

use crate::neighbours::{SharedImage, Sources};
use crate::records::{LOCAL_LABEL, TAGGED_LABEL, USERS_IMAGE_LABEL};
use crate::{Images, Reference};
use exec::Error;
use model::{NameClaim, Timestamp};
use registry::Registry;
use std::collections::HashMap;
use std::time::Duration;

/// For all questions about what a name means now, if boards have an image of that name.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(4);

/// The meaning of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Meaning {
    /// The digest of its image's manifest or index.
    pub digest: String,
    /// The time at which a user gave it the name; none if that is a registry's.
    pub tagged: Option<Timestamp>,
}

impl Meaning {
    /// The image that a registry has by a digest.
    pub fn in_registry(digest: String) -> Self {
        Self { digest, tagged: None }
    }

    /// The image that boards have by a digest. Registries have it too, unless all of the boards say that it is a user's.
    fn by_digest(digest: &str, known: &[(String, SharedImage)]) -> Self {
        let is_users = known.iter().all(|(_, image)| image.is_local);
        let tagged = known.iter().map(|(_, image)| image.tagged).max();
        Self {
            digest: digest.to_owned(),
            tagged: tagged.filter(|_| is_users),
        }
    }

    /// Labels of the record of its `name` here.
    pub fn labels(&self, name: &Reference) -> HashMap<String, String> {
        let labels = match self.tagged {
            None => Vec::new(),
            Some(_) if name.digest.is_some() => vec![(USERS_IMAGE_LABEL, "true".to_owned())],
            Some(tagged) => vec![
                (LOCAL_LABEL, "true".to_owned()),
                (TAGGED_LABEL, tagged.to_string()),
            ],
        };
        let labels = labels.into_iter();
        labels.map(|(label, value)| (label.to_owned(), value)).collect()
    }
}

impl From<SharedImage> for Meaning {
    fn from(image: SharedImage) -> Self {
        Self {
            digest: image.digest,
            tagged: image.is_local.then_some(image.tagged),
        }
    }
}

impl Images {
    /// The other boards that are up.
    pub(crate) async fn sources(&self) -> Sources {
        Sources::new(self.neighbours.get().cloned()).await
    }

    /// The image that boards have by a name, this one among them.
    pub(crate) async fn in_cluster(&self, name: &Reference) -> Option<SharedImage> {
        let full = name.to_string();
        let own = self.find_shared(&full).await.unwrap_or_else(|error| {
            tracing::debug!(image = %name, %error, "this board's own image is not known");
            None
        });
        let mut all = self.sources().await.find(&full).await;
        all.extend(own.map(|image| ("this board".to_owned(), image)));
        let (board, image) = newest(&all)?;
        if let Some((other, _)) = other_image_of_name(&all, image) {
            tracing::info!(
                image = %name, newest = board, older = other,
                "boards have different images by this name: the one that got it last is used"
            );
        }
        Some(image.clone())
    }

    /// The image that a name means now. No registry is asked for a name that a user gave.
    pub(crate) async fn meaning(&self, registry: &Registry, name: &Reference) -> Result<Meaning, Error> {
        if let Some(digest) = &name.digest {
            let known = self.sources().await.find(&name.to_string()).await;
            return Ok(Meaning::by_digest(digest, &known));
        }
        let Some(known) = self.in_cluster(name).await else {
            return Ok(Meaning::in_registry(registry.head(name).await?.digest));
        };
        if known.is_local {
            return Ok(known.into());
        }
        match registry.head_soon(name).await {
            Ok(head) => Ok(Meaning::in_registry(head.digest)),
            Err(_) => Ok(known.into()),
        }
    }
}

/// The image that got its name last. `docker images` shows the same one (`api/src/images/cluster.rs`).
fn newest(all: &[(String, SharedImage)]) -> Option<(&str, &SharedImage)> {
    let newest = all
        .iter()
        .max_by_key(|(_, image)| (NameClaim::new(Some(image.tagged), &image.id), &image.digest))?;
    Some((&newest.0, &newest.1))
}

/// Another image of the same name, if a user gave it to one of the two.
fn other_image_of_name<'a>(
    all: &'a [(String, SharedImage)],
    chosen: &SharedImage,
) -> Option<&'a (String, SharedImage)> {
    let differs = |(_, other): &&(String, SharedImage)| {
        other.digest != chosen.digest && (other.is_local || chosen.is_local)
    };
    all.iter().find(differs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(board: &str, digest: &str, second: i64, is_local: bool) -> (String, SharedImage) {
        let image = SharedImage {
            digest: digest.to_owned(),
            tagged: Timestamp::from_second(second).unwrap(),
            is_local,
            ..SharedImage::default()
        };
        (board.to_owned(), image)
    }

    #[test]
    fn the_image_that_got_a_name_last_is_meant() {
        let mut all = vec![
            image("one", "b", 7, true),
            image("two", "a", 9, true),
            image("three", "c", 9, true),
        ];
        for _ in 0..all.len() {
            all.rotate_left(1);
            let (board, chosen) = newest(&all).unwrap();
            assert_eq!((board, chosen.digest.as_str()), ("three", "c"));
            assert!(other_image_of_name(&all, chosen).is_some());
        }
        assert_eq!(newest(&[]), None);
    }

    #[test]
    fn images_that_were_pulled_at_different_times_are_no_rivals() {
        let all = [image("one", "a", 1, false), image("two", "b", 2, false)];
        assert_eq!(other_image_of_name(&all, &all[1].1), None);
        let same = [image("one", "a", 1, true), image("two", "a", 2, true)];
        assert_eq!(other_image_of_name(&same, &same[1].1), None);
    }

    #[test]
    fn a_name_that_a_user_gave_stays_one_and_keeps_its_time() {
        let (_, given) = image("one", "a", 7, true);
        let name = Reference::parse("mine:1").unwrap();
        let meaning = Meaning::from(given);
        let labels = meaning.labels(&name);
        assert_eq!(labels[LOCAL_LABEL], "true");
        assert_eq!(labels[TAGGED_LABEL], "1970-01-01T00:00:07Z");
        assert!(Meaning::in_registry("a".to_owned()).labels(&name).is_empty());
        let labels = meaning.labels(&name.at("a"));
        assert_eq!((labels.len(), labels[USERS_IMAGE_LABEL].as_str()), (1, "true"));
    }

    #[test]
    fn a_digest_is_no_registrys_if_all_boards_with_the_image_say_so() {
        let users = |known: &[(String, SharedImage)]| Meaning::by_digest("a", known).tagged.is_some();
        let all = [image("one", "a", 1, true), image("two", "a", 2, false)];
        assert!(users(&all[..1]));
        assert!(!users(&all) && !users(&all[1..]) && !users(&[]));
    }
}
