//! containerd's records of images. An image is kept as long as it has a record.

use crate::config::ImageConfig;
use crate::content;
use crate::layers::{chain_ids, top_of};
use crate::manifest::{self, Manifest, parse};
use containerd::{Client, SNAPSHOTTER, ignore_exists, ignore_not_found, status_error};
use containerd_client::services::v1::{
    CreateImageRequest, DeleteImageRequest, GetImageRequest, Image as Record, ListImagesRequest,
    UpdateImageRequest,
};
use containerd_client::types::Descriptor;
use exec::Error;
use model::Timestamp;
use oci_spec::image::{self, MediaType};
use prost_types::FieldMask;
use registry::digest::digest_of;
use std::collections::HashMap;

/// Set if a user gave the name.
pub(crate) const LOCAL_LABEL: &str = "bramble.local";
/// Set on a user's name once the store has it: see [`model::ImageNames`].
pub(crate) const MARK_LABEL: &str = "bramble.stored";
/// Set on a name with a digest if users made or loaded the image, so that no registry need have it.
pub(crate) const USERS_IMAGE_LABEL: &str = "bramble.users-image";
/// Of a pulled image: the registry's digest for all its platforms.
pub(crate) const DIGEST_LABEL: &str = "bramble.digest";
/// Of a pulled image: the platforms that this digest covers.
pub(crate) const PLATFORMS_LABEL: &str = "bramble.platforms";
/// Of an image that was pulled for another platform than the board's: that platform.
pub(crate) const PLATFORM_LABEL: &str = "bramble.platform";
/// Set if the registry requires credentials for the image.
pub(crate) const PRIVATE_LABEL: &str = "bramble.private";
/// Of an image that was pushed by this name: its digest in the registry.
pub(crate) const PUSHED_LABEL: &str = "bramble.pushed";
/// The time at which the image got the name, if that is not the time of the record.
pub(crate) const TAGGED_LABEL: &str = "bramble.tagged";

/// The labels of a name that a user gave.
pub(crate) fn users_labels(given_at: Option<Timestamp>) -> HashMap<String, String> {
    let mut labels = HashMap::from([(LOCAL_LABEL.to_owned(), "true".to_owned())]);
    labels.extend(given_at.map(|at| (TAGGED_LABEL.to_owned(), at.to_string())));
    labels
}

/// The record of a name, if there is one.
pub(crate) async fn get(client: &Client, name: &str) -> Result<Option<Record>, Error> {
    let request = GetImageRequest {
        name: name.to_owned(),
    };
    let found = ignore_not_found(client.images().get(request).await).map_err(status_error("image"))?;
    Ok(found.and_then(|answer| answer.into_inner().image))
}

/// All records.
pub(crate) async fn list(client: &Client) -> Result<Vec<Record>, Error> {
    let request = ListImagesRequest { filters: Vec::new() };
    let listed = client.images().list(request).await;
    Ok(listed.map_err(status_error("images"))?.into_inner().images)
}

/// The records of the image with this id.
pub(crate) async fn of_image(client: &Client, id: &str) -> Result<Vec<Record>, Error> {
    let mut found = Vec::new();
    for record in list(client).await? {
        if id_of(client, &record).await.is_ok_and(|own| own == id) {
            found.push(record);
        }
    }
    Ok(found)
}

/// The id of a record's image: the digest of its config.
///
/// # Errors
/// [`Error::NotFound`] if an interrupted pull has left the image incomplete.
pub(crate) async fn id_of(client: &Client, record: &Record) -> Result<String, Error> {
    let target = record.target.as_ref().map_or("", |target| target.digest.as_str());
    match Manifest::parse(&content::read(client, target).await?)? {
        Manifest::Image(manifest) => Ok(manifest.config().digest().to_string()),
        Manifest::Index(_) => Err(Error::Fatal(format!(
            "{} is not a single-platform image",
            record.name
        ))),
    }
}

/// The time at which an image got its name.
pub(crate) fn tagged(record: &Record) -> Option<Timestamp> {
    let elsewhere = record.labels.get(TAGGED_LABEL);
    let elsewhere = elsewhere.and_then(|text| text.parse().ok());
    elsewhere.or_else(|| recorded(record))
}

/// The time at which a record was written.
pub(crate) fn recorded(record: &Record) -> Option<Timestamp> {
    let at = record.updated_at.or(record.created_at)?;
    Timestamp::new(at.seconds, at.nanos).ok()
}

/// True if a record is of the image that a registry means by a digest, be it of a manifest or of an index.
pub(crate) fn has_digest(record: &Record, digest: &str) -> bool {
    let target = record.target.as_ref().map(|target| target.digest.as_str());
    let known = [DIGEST_LABEL, PUSHED_LABEL].map(|label| record.labels.get(label).map(String::as_str));
    target == Some(digest) || known.contains(&Some(digest))
}

/// True if no registry gave an image the name of a record.
pub(crate) fn is_users(record: &Record) -> bool {
    let mut labels = [LOCAL_LABEL, USERS_IMAGE_LABEL].into_iter();
    labels.any(|label| record.labels.contains_key(label))
}

/// True if a registry knows the image of a record by this digest since it was pushed.
pub(crate) fn was_pushed_as(record: &Record, digest: &str) -> bool {
    record
        .labels
        .get(PUSHED_LABEL)
        .is_some_and(|pushed| pushed == digest)
}

/// Keeps the image of a record that is about to be removed or replaced.
pub(crate) async fn keep_image_of(
    client: &Client,
    record: &Record,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let id = id_of(client, record).await?;
    keep_by_id(
        client,
        &id,
        &record.target.clone().unwrap_or_default(),
        &record.name,
        labels,
    )
    .await
}

/// Records an image by its id, unless a record other than `except` keeps it from containerd's garbage collector.
pub(crate) async fn keep_by_id(
    client: &Client,
    id: &str,
    target: &Descriptor,
    except: &str,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let all = list(client).await?;
    let keeps = |record: &Record| {
        record
            .target
            .as_ref()
            .is_some_and(|kept| kept.digest == target.digest)
    };
    match all.iter().any(|record| record.name != except && keeps(record)) {
        true => Ok(()),
        false => write(client, id, target.clone(), labels).await,
    }
}

/// Creates or replaces a record. As with Docker, the image that had the name stays without it.
pub(crate) async fn put(
    client: &Client,
    name: &str,
    target: Descriptor,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let is_of_another = |old: &Record| old.target.as_ref().is_some_and(|old| old.digest != target.digest);
    if let Some(old) = get(client, name)
        .await?
        .filter(|old| is_of_another(old) && !model::is_digest(name))
    {
        match keep_image_of(client, &old, labels_without_name(&old)).await {
            // A damaged or incomplete image is what a pull repairs.
            Ok(()) | Err(Error::NotFound(_) | Error::Fatal(_)) => {}
            Err(error) => return Err(error),
        }
    }
    write(client, name, target, labels).await
}

/// A pulled image stays a registry's, which the cleanup of a full card may remove.
fn labels_without_name(record: &Record) -> HashMap<String, String> {
    if is_users(record) {
        return users_labels(None);
    }
    let mut labels = record.labels.clone();
    labels.retain(|label, _| {
        [DIGEST_LABEL, PLATFORMS_LABEL, PLATFORM_LABEL, PRIVATE_LABEL].contains(&label.as_str())
    });
    labels
}

async fn write(
    client: &Client,
    name: &str,
    target: Descriptor,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let record = Record {
        name: name.to_owned(),
        labels,
        target: Some(target),
        ..Record::default()
    };
    let create = CreateImageRequest {
        image: Some(record.clone()),
        source_date_epoch: None,
    };
    let created = ignore_exists(client.images().create(create).await).map_err(status_error("image"))?;
    if created.is_none() {
        let update = UpdateImageRequest {
            image: Some(record),
            update_mask: None,
            source_date_epoch: None,
        };
        client
            .images()
            .update(update)
            .await
            .map_err(status_error("image"))?;
    }
    Ok(())
}

/// Adds labels to a record, if its name is still there.
pub(crate) async fn label(
    client: &Client,
    record: &Record,
    labels: HashMap<String, String>,
) -> Result<(), Error> {
    let update = UpdateImageRequest {
        update_mask: Some(FieldMask {
            paths: labels.keys().map(|label| format!("labels.{label}")).collect(),
        }),
        image: Some(Record {
            name: record.name.clone(),
            // Unchanged, but containerd refuses a record without a target.
            target: record.target.clone(),
            labels,
            ..Record::default()
        }),
        source_date_epoch: None,
    };
    ignore_not_found(client.images().update(update).await).map_err(status_error("image"))?;
    Ok(())
}

/// Removes a record. Content that only this record kept is collected before this returns.
pub(crate) async fn remove(client: &Client, name: &str) -> Result<(), Error> {
    let request = DeleteImageRequest {
        name: name.to_owned(),
        sync: true,
        target: None,
    };
    ignore_not_found(client.images().delete(request).await).map_err(status_error("image"))?;
    Ok(())
}

/// The label by which containerd keeps an image's layers as long as its config or manifest.
pub(crate) fn layers_label(top: String) -> (String, String) {
    (format!("containerd.io/gc.ref.snapshot.{SNAPSHOTTER}"), top)
}

/// The label by which containerd keeps an image's config as long as its manifest.
pub(crate) fn config_label(id: String) -> (String, String) {
    ("containerd.io/gc.ref.content.config".to_owned(), id)
}

/// On an image's manifest: the index that it was pulled by, which containerd keeps as long.
pub(crate) const INDEX_LABEL: &str = "containerd.io/gc.ref.content.index";

/// The label by which containerd keeps the index that an image was pulled by as long as its manifest.
pub(crate) fn index_label(digest: String) -> (String, String) {
    (INDEX_LABEL.to_owned(), digest)
}

/// The label by which containerd keeps a manifest that was pushed as long as the image's own manifest.
pub(crate) fn pushed_label(digest: String) -> (String, String) {
    let short: String = digest.trim_start_matches("sha256:").chars().take(12).collect();
    (format!("containerd.io/gc.ref.content.pushed.{short}"), digest)
}

/// A layer of an image: in its manifest, and here.
pub(crate) struct Layer {
    pub archive: image::Descriptor,
    /// Its chain ID, the name of its snapshot.
    pub chain: String,
    /// Its diff ID, the digest of its uncompressed archive.
    pub diff: String,
}

/// The layers of the image with this manifest, lowest first.
pub(crate) async fn layers(client: &Client, digest: &str) -> Result<Vec<Layer>, Error> {
    let Manifest::Image(manifest) = Manifest::parse(&content::read(client, digest).await?)? else {
        return Ok(Vec::new());
    };
    let config = content::read(client, manifest.config().digest().as_ref()).await?;
    let diffs = parse::<ImageConfig>(&config)?.rootfs.diff_ids;
    let unpacked = chain_ids(&diffs).into_iter().zip(diffs);
    let layers = manifest.layers().iter().cloned().zip(unpacked);
    Ok(layers
        .map(|(archive, (chain, diff))| Layer { archive, chain, diff })
        .collect())
}

/// Makes an image of a config whose layers are unpacked: its id, and the manifest that names are to stand for.
pub(crate) async fn create(
    client: &Client,
    config: Vec<u8>,
    layers: &[Descriptor],
) -> Result<(String, Descriptor), Error> {
    let top = top_of(&parse::<ImageConfig>(&config)?.rootfs.diff_ids);
    let id = digest_of(&config);
    let manifest = manifest::compose(&id, config.len(), layers).into_bytes();
    let target = content::descriptor(
        MediaType::ImageManifest,
        digest_of(&manifest),
        manifest.len() as u64,
    );
    let keeps_layers = Some(top).filter(|top| !top.is_empty()).map(layers_label);
    let keeps_layers: HashMap<String, String> = keeps_layers.into_iter().collect();
    let mut labels = HashMap::from([config_label(id.clone())]);
    labels.extend(keeps_layers.clone());
    content::put(client, config, keeps_layers).await?;
    content::put(client, manifest, labels).await?;
    Ok((id, target))
}
