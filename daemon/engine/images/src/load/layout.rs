//! The images of an OCI layout (image-spec, "image layout"), which may have a `manifest.json` as well.

use super::Entry;
use super::files::Files;
use crate::Reference;
use crate::config::ImageConfig;
use crate::layout::blob_path;
use crate::manifest::{Manifest, candidates, is_image, parse};
use crate::platform::rank;
use containerd::Client;
use exec::Error;
use model::Platform;
use oci_spec::image::{Descriptor, ImageIndex, ImageManifest};

/// Most manifests that are looked at for one image.
const MAX_MANIFESTS: usize = 32;

/// The images that `index.json` lists; of an index within it, the one that runs here.
///
/// # Errors
/// [`Error::Fatal`] with what is wrong with it.
pub(super) async fn entries(
    client: &Client,
    files: &Files,
    platform: &Platform,
) -> Result<Vec<Entry>, Error> {
    let mut entries = Vec::new();
    for listed in images(client, files).await? {
        entries.push(entry(client, files, &listed, platform).await?);
    }
    Ok(entries)
}

/// The image to load for an entry of `manifest.json`. For a multi-platform image, Docker only lists the platform of the computer that
/// saved it; the archive may contain this board's platform too.
///
/// # Errors
/// [`Error::Fatal`] with what is wrong with the archive.
pub(super) async fn suited(
    client: &Client,
    files: &Files,
    listed: Entry,
    platform: &Platform,
) -> Result<Entry, Error> {
    // An image that the computer only had for other platforms is listed too, but is not in the archive.
    let runs_here = runs(client, files, &listed.config, platform).await;
    if runs_here.unwrap_or_default() || !files.has("index.json") {
        return Ok(listed);
    }
    let names = listed.repo_tags.iter().flatten();
    let names: Vec<Reference> = names.filter_map(|name| Reference::parse(name).ok()).collect();
    for other in images(client, files).await? {
        let is_meant = match name_of(&other) {
            Some(name) => Reference::parse(&name).is_ok_and(|name| names.contains(&name)),
            // It was saved by its id.
            None => has_config(client, files, &other, &listed.config).await,
        };
        if is_meant
            && let Ok(found) = entry(client, files, &other, platform).await
            && runs(client, files, &found.config, platform).await?
        {
            return Ok(Entry {
                repo_tags: listed.repo_tags,
                ..found
            });
        }
    }
    Ok(listed)
}

/// True of an index with an image that has the config at this path.
async fn has_config(client: &Client, files: &Files, index: &Descriptor, config: &str) -> bool {
    let path = |entry: &Descriptor| blob_path(entry.digest().as_ref());
    let Ok(Manifest::Index(index)) = manifest(client, files, &path(index)).await else {
        return false;
    };
    let entries: Vec<String> = index.manifests().iter().take(MAX_MANIFESTS).map(path).collect();
    for entry in entries {
        if let Ok(Manifest::Image(image)) = manifest(client, files, &entry).await
            && path(image.config()) == config
        {
            return true;
        }
    }
    false
}

async fn manifest(client: &Client, files: &Files, path: &str) -> Result<Manifest, Error> {
    Manifest::parse(&files.read(client, path).await?)
}

/// The images that `index.json` lists, and indexes of images.
async fn images(client: &Client, files: &Files) -> Result<Vec<Descriptor>, Error> {
    let index: ImageIndex = parse(&files.read(client, "index.json").await?)?;
    let images = index.manifests().iter().filter(|listed| is_image(listed));
    Ok(images.cloned().collect())
}

/// One of them, as `manifest.json` would list it.
async fn entry(
    client: &Client,
    files: &Files,
    listed: &Descriptor,
    platform: &Platform,
) -> Result<Entry, Error> {
    let manifest = choose(client, files, listed, platform).await?;
    let layers = manifest.layers().iter();
    Ok(Entry {
        config: blob_path(manifest.config().digest().as_ref()),
        repo_tags: Some(name_of(listed).into_iter().collect()),
        layers: Some(layers.map(|layer| blob_path(layer.digest().as_ref())).collect()),
    })
}

/// The name in the annotations. containerd writes the full name; other tools may write only the tag, which is ignored.
fn name_of(listed: &Descriptor) -> Option<String> {
    let annotations = listed.annotations().as_ref()?;
    let full = annotations.get("io.containerd.image.name");
    let short = || {
        let short = annotations.get("org.opencontainers.image.ref.name");
        short.filter(|name| name.contains([':', '/']))
    };
    full.or_else(short).cloned()
}

/// The manifest that is listed; of an index, the one that runs here best of those that are in the archive. (Docker's own archives list
/// images for other platforms that they don't hold.)
async fn choose(
    client: &Client,
    files: &Files,
    listed: &Descriptor,
    platform: &Platform,
) -> Result<ImageManifest, Error> {
    let path = |entry: &Descriptor| blob_path(entry.digest().as_ref());
    let (mut left, mut of_index) = (vec![path(listed)], false);
    for _ in 0..MAX_MANIFESTS {
        let Some(file) = left.pop() else { break };
        let found = match Manifest::parse(&files.read(client, &file).await?) {
            // Signatures and the like are kept beside images.
            Err(_) if of_index => continue,
            found => found?,
        };
        match found {
            Manifest::Image(manifest) => {
                // An image outside an index is loaded whatever its platform.
                if !of_index || runs(client, files, &path(manifest.config()), platform).await? {
                    return Ok(*manifest);
                }
            }
            Manifest::Index(index) => {
                of_index = true;
                let best_last = candidates(&index, platform).into_iter().rev();
                left.extend(best_last.map(|entry| path(&entry)).filter(|path| files.has(path)));
            }
        }
    }
    Err(Error::Fatal(
        "no image in the archive matches this board's platform".to_owned(),
    ))
}

async fn runs(client: &Client, files: &Files, config: &str, platform: &Platform) -> Result<bool, Error> {
    let config: Option<ImageConfig> = serde_json::from_slice(&files.read(client, config).await?).ok();
    Ok(config.is_some_and(|config| rank(&config.platform(), platform).is_some()))
}
