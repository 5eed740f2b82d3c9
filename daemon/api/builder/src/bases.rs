//! Base images of builds: those that the cluster has are read from here, and no registry is asked for them. Pure.
//!
//! BuildKit knows nothing of the cluster's images. But a build may say what a name means in its Dockerfile ("named contexts"), for one
//! platform or for all. So each request to read a Dockerfile gets such an entry for each image that may be meant there. All other images
//! are left out, because the entries become a part of the provenance that is pushed with the result.

use crate::dockerfile::Dockerfile;
use crate::message::{fields, put};
use crate::proto::Entry;
use bytes::{Bytes, BytesMut};
use images::base_digest;
use model::{LocalImage, Platform};
use prost::Message as _;
use std::collections::BTreeMap;
use tonic::Status;

/// The name of the images' store in a client's session.
pub const STORE: &str = "bramble";
/// The kind of frontend that reads Dockerfiles, and others that are images; in `LLBBridge/Solve`.
const FRONTEND: u64 = 2;
/// Its options there.
const OPTIONS: u64 = 3;
/// Most images that a build is told of: those that got their names last.
const MAX_IMAGES: usize = 500;

/// Says in a request of `LLBBridge/Solve` where base images are; none if it is not about a Dockerfile.
///
/// # Errors
/// If it can't be read.
pub fn with_bases(
    request: &Bytes,
    images: &[LocalImage],
    dockerfile: Option<&Dockerfile>,
) -> Result<Option<Bytes>, Status> {
    let fields = fields(request)?;
    if !fields
        .iter()
        .any(|field| field.number == FRONTEND && !field.content.is_empty())
    {
        return Ok(None);
    }
    let mut changed = BytesMut::from(&request[..]);
    for (key, value) in contexts(&options(request)?, images, dockerfile) {
        put(&mut changed, OPTIONS, &Entry { key, value }.encode_to_vec());
    }
    Ok(Some(changed.freeze()))
}

/// The frontend's options in such a request.
///
/// # Errors
/// If it can't be read.
pub fn options(request: &Bytes) -> Result<BTreeMap<String, String>, Status> {
    let mut options = BTreeMap::new();
    for field in fields(request)? {
        if field.number == OPTIONS {
            let entry = Entry::decode(field.content);
            let entry = entry.map_err(|error| Status::invalid_argument(error.to_string()))?;
            options.insert(entry.key, entry.value);
        }
    }
    Ok(options)
}

/// True if registries are asked for images that are here as well: `docker build --pull`.
pub fn asks_registries(options: &BTreeMap<String, String>) -> bool {
    options
        .get("image-resolve-mode")
        .is_some_and(|mode| mode == "pull")
}

/// Options for BuildKit's frontend that say which images the names in a Dockerfile mean. `options`: those that it has already; `dockerfile`:
/// none if it is not known.
pub fn contexts(
    options: &BTreeMap<String, String>,
    images: &[LocalImage],
    dockerfile: Option<&Dockerfile>,
) -> Vec<(String, String)> {
    // With `--pull`, only images that no registry has are taken from here.
    let asks_registries = asks_registries(options);
    let named = images
        .iter()
        .flat_map(|image| image.tags.iter().map(move |tag| (image, tag)));
    let mut named: Vec<(&LocalImage, &String)> = named
        .filter(|(image, _)| !asks_registries || !image.is_in_registry())
        .collect();
    named.sort_by_key(|(image, tag)| std::cmp::Reverse(image.tag_times.get(*tag).copied()));
    let entries = named.into_iter().filter_map(|(image, tag)| {
        // The form in which BuildKit looks for it.
        let name = tag.strip_suffix(":latest").unwrap_or(tag);
        let may_be_meant = match dockerfile {
            Some(dockerfile) => dockerfile.may_mean(name, options),
            // A bare name may be that of a stage, and BuildKit would use the image instead.
            None => name.contains([':', '/']),
        };
        let platform = platform(&image.platform).filter(|_| may_be_meant)?;
        let (all, one) = (format!("context:{name}"), format!("context:{name}::{platform}"));
        let is_users = options.contains_key(&all) || options.contains_key(&one);
        let value = format!("oci-layout://{STORE}@{}", base_digest(&image.id));
        (!is_users).then_some((one, value))
    });
    entries.take(MAX_IMAGES).collect()
}

/// A platform in BuildKit's short form; none if it is not known.
fn platform(platform: &Platform) -> Option<String> {
    platform.architecture.as_ref().filter(|one| !one.is_empty())?;
    Platform::read(&platform.to_string())
        .ok()
        .map(|platform| platform.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(tag: &str, platform: &str, digest: Option<&str>) -> LocalImage {
        LocalImage {
            id: format!("sha256:{tag}"),
            tags: vec![tag.to_owned()],
            digests: digest.map(str::to_owned).into_iter().collect(),
            platform: Platform::read(platform).unwrap(),
            ..LocalImage::default()
        }
    }

    fn keys(options: &[(&str, &str)], images: &[LocalImage]) -> Vec<String> {
        let options = options
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let mut keys: Vec<String> = contexts(&options.collect(), images, None)
            .into_iter()
            .map(|(key, _)| key)
            .collect();
        keys.sort();
        keys
    }

    #[test]
    fn images_of_the_cluster_are_bases_for_their_platforms() {
        let mut unknown = image("old:1", "linux/arm64", None);
        unknown.platform = Platform::default();
        let images = [
            image("me/mine:latest", "linux/arm64/v8", None),
            image("r.lan:5000/x:2", "linux/arm/v7", None),
            image("nginx:1", "linux/arm64", Some("nginx@sha256:a")),
            unknown,
        ];
        let mine = "context:me/mine::linux/arm64";
        let other = "context:r.lan:5000/x:2::linux/arm/v7";
        assert_eq!(keys(&[], &images), [mine, "context:nginx:1::linux/arm64", other]);
        assert_eq!(keys(&[("image-resolve-mode", "pull")], &images), [mine, other]);
        for users in ["context:me/mine", mine] {
            assert!(keys(&[(users, "docker-image://other")], &images[..1]).is_empty());
        }
        assert!(keys(&[], &[image("maybe-a-stage:latest", "linux/arm64", None)]).is_empty());
    }

    #[test]
    fn only_requests_for_a_frontend_are_changed() {
        let images = [image("mine:1", "linux/arm64", None)];
        let mut request = BytesMut::new();
        put(&mut request, 1, b"definition");
        let plain = request.clone().freeze();
        assert_eq!(with_bases(&plain, &images, None).unwrap(), None);
        put(&mut request, FRONTEND, b"dockerfile.v0");
        let changed = with_bases(&request.freeze(), &images, None).unwrap().unwrap();
        let added = fields(&changed).unwrap().pop().unwrap();
        let entry = Entry::decode(added.content).unwrap();
        assert_eq!(entry.key, "context:mine:1::linux/arm64");
        assert!(
            entry.value.starts_with("oci-layout://bramble@sha256:"),
            "{}",
            entry.value
        );
    }
}
