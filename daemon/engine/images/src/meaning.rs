//! The image that a name means in the cluster.
//!
//! A name that a user gave means the image in the store (`names`), and no registry is asked. A pulled name means what its registry says, or
//! what boards have while the registry is unreachable. `docker service create` asks the registry for every name first (`distribution`).
//!
//! Only managers and trusted workers are asked for names: a name decides what other boards run, also as root.

use crate::neighbours::{SharedImage, Sources};
use crate::records::{self, MARK_LABEL, USERS_IMAGE_LABEL};
use crate::{Images, Reference};
use exec::Error;
use model::{ImageNames, Timestamp};
use registry::Registry;
use std::collections::HashMap;
use std::time::Duration;

/// For a registry to resolve a name, if this board has an image of that name.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(4);

/// The meaning of a name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Meaning {
    /// The digest of the image's manifest or index.
    pub digest: String,
    /// The time at which a user gave the name; none for a registry's name.
    pub tagged: Option<Timestamp>,
    /// The mark for a record of a stored name.
    mark: Option<String>,
}

impl Meaning {
    /// The image that a registry has by a digest.
    pub fn in_registry(digest: String) -> Self {
        Self {
            digest,
            ..Self::default()
        }
    }

    /// The image that boards have by a digest. A registry has it too, unless every one of those boards has it from a user.
    fn by_digest(digest: &str, known: &[SharedImage]) -> Self {
        let is_users = known.iter().all(|image| image.is_local);
        Self {
            tagged: known.first().filter(|_| is_users).map(|image| image.tagged),
            ..Self::in_registry(digest.to_owned())
        }
    }

    /// The labels for this board's record of `name`.
    pub fn labels(&self, name: &Reference) -> HashMap<String, String> {
        match self.tagged {
            None => HashMap::new(),
            Some(_) if name.digest.is_some() => {
                HashMap::from([(USERS_IMAGE_LABEL.to_owned(), "true".to_owned())])
            }
            Some(_) => {
                let mut labels = records::users_labels(self.tagged);
                labels.extend(self.mark.clone().map(|mark| (MARK_LABEL.to_owned(), mark)));
                labels
            }
        }
    }
}

impl From<SharedImage> for Meaning {
    fn from(image: SharedImage) -> Self {
        Self {
            digest: image.digest,
            tagged: image.is_local.then_some(image.tagged),
            mark: image.mark,
        }
    }
}

impl Images {
    /// The other boards that are up.
    pub(crate) async fn sources(&self) -> Sources {
        Sources::new(self.neighbours.get().cloned()).await
    }

    /// The image of a name, if this board or another one that is up has it.
    pub(crate) async fn in_cluster(&self, name: &Reference) -> Option<SharedImage> {
        let names = self.names().await;
        self.in_cluster_by(&names, name).await
    }

    /// The same, with names that were read before.
    pub(crate) async fn in_cluster_by(&self, names: &ImageNames, name: &Reference) -> Option<SharedImage> {
        let short = name.familiar();
        let stored = names.names.get(&short);
        // A board may have the image of a stored name without a record of that name.
        let wanted = stored.map_or_else(|| name.to_string(), |stored| name.at(&stored.digest).to_string());
        let own = self.find_shared(&wanted).await.unwrap_or_else(|error| {
            tracing::debug!(image = %name, %error, "looking for the image on this board failed");
            None
        });
        let others = match stored.is_some() && own.is_some() {
            true => Vec::new(),
            false => self.sources().await.find(&wanted).await,
        };
        let all = others.into_iter().chain(own);
        let admitted = all.filter(|image| name.digest.is_some() || names.admits(&short, &image.claim()));
        let mut image = admitted.max_by_key(|image| (image.claim(), image.digest.clone()))?;
        if let Some(stored) = stored {
            (image.is_local, image.tagged, image.mark) = (true, stored.given_at, Some(names.mark()));
        }
        Some(image)
    }

    /// The image that a name means now.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{LOCAL_LABEL, TAGGED_LABEL};

    fn image(is_local: bool) -> SharedImage {
        SharedImage {
            tagged: Timestamp::from_second(7).unwrap(),
            is_local,
            ..SharedImage::default()
        }
    }

    #[test]
    fn a_name_that_a_user_gave_stays_one_and_keeps_its_time() {
        let name = Reference::parse("mine:1").unwrap();
        let meaning = Meaning::from(image(true));
        let labels = meaning.labels(&name);
        assert_eq!(labels[LOCAL_LABEL], "true");
        assert_eq!(labels[TAGGED_LABEL], "1970-01-01T00:00:07Z");
        assert!(Meaning::in_registry("a".to_owned()).labels(&name).is_empty());
        let labels = meaning.labels(&name.at("a"));
        assert_eq!((labels.len(), labels[USERS_IMAGE_LABEL].as_str()), (1, "true"));
    }

    #[test]
    fn a_digest_is_no_registrys_if_all_boards_with_the_image_say_so() {
        let users = |known: &[SharedImage]| Meaning::by_digest("a", known).tagged.is_some();
        let all = [image(true), image(false)];
        assert!(users(&all[..1]));
        assert!(!users(&all) && !users(&all[1..]) && !users(&[]));
    }
}
