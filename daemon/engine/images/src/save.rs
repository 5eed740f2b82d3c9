//! `docker save`: images as an archive that `docker load` reads, everywhere.
//!
//! Layers are kept unpacked, so their archives are made again, as plain tar, or were kept (see `archives`), and the image keeps its id. Of a
//! layer that has neither the archive has the same files but other bytes: then the config names it by its new digest, and the image has another
//! id where it is loaded. Everything goes through containerd's content store, a layer at a time.

mod archive;

use crate::config::{ImageConfig, editable};
use crate::layers::{chain_ids, pack_changes};
use crate::layout::blob_path;
use crate::manifest::{self, parse};
use crate::{ByteStream, Images, Reference, archives, content};
use archive::Archive;
use containerd::{Client, lease, snapshot};
use containerd_client::types::Descriptor;
use exec::Error;
use model::errdefs;
use oci_spec::image::MediaType;
use registry::digest::digest_of;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

impl Images {
    /// Gives out images as an archive that `docker load` reads: ids, with the names that go along.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name. What fails later is the stream's last item.
    pub fn save(&self, wanted: Vec<(String, Vec<String>)>) -> Result<ByteStream, errdefs::Error> {
        let mut images = Vec::new();
        for (id, names) in wanted {
            self.publish("save", &id, &id);
            let names: Result<Vec<Reference>, String> =
                names.iter().map(|name| Reference::parse(name)).collect();
            images.push((id, names.map_err(errdefs::Error::Invalid)?));
        }
        let (out, pieces) = mpsc::channel(4);
        let client = self.client.clone();
        tokio::spawn(async move {
            let saved = lease::with(&client, async |client| {
                write(client, images, &mut Archive::new(&out)).await
            });
            match saved.await {
                // Nobody reads any more.
                Ok(()) | Err(Error::Cancelled) => {}
                Err(error) => drop(out.send(Err(error.to_string())).await),
            }
        });
        Ok(Box::pin(ReceiverStream::new(pieces)))
    }
}

async fn write(
    client: &Client,
    images: Vec<(String, Vec<Reference>)>,
    archive: &mut Archive<'_>,
) -> Result<(), Error> {
    let (mut listed, mut index) = (Vec::new(), Vec::new());
    for (id, names) in images {
        let (config, layers) = write_layers(client, &id, archive).await?;
        let config_size = config.len();
        let config = archive.blob(config).await?;
        let manifest = manifest::compose(&config, config_size, &layers);
        let entry = json!({
            "mediaType": MediaType::ImageManifest, "digest": digest_of(manifest.as_bytes()), "size": manifest.len(),
        });
        archive.blob(manifest.into_bytes()).await?;
        index.extend(names.iter().map(|name| {
            let mut entry = entry.clone();
            entry["annotations"] = json!({
                "io.containerd.image.name": name.to_string(),
                "org.opencontainers.image.ref.name": name.version(),
            });
            entry
        }));
        if names.is_empty() {
            index.push(entry);
        }
        listed.push(json!({
            "Config": blob_path(&config),
            "RepoTags": names.iter().map(Reference::familiar).collect::<Vec<_>>(),
            "Layers": layers.iter().map(|layer| blob_path(&layer.digest)).collect::<Vec<_>>(),
        }));
    }
    let index = json!({ "schemaVersion": 2, "mediaType": MediaType::ImageIndex, "manifests": index });
    archive.file("index.json", index.to_string().into_bytes()).await?;
    let listed = Value::from(listed).to_string();
    archive.file("manifest.json", listed.into_bytes()).await?;
    let layout = br#"{"imageLayoutVersion":"1.0.0"}"#;
    archive.file("oci-layout", layout.to_vec()).await?;
    archive.end().await
}

/// Writes an image's layers; its config, with the digests that they have now.
async fn write_layers(
    client: &Client,
    id: &str,
    archive: &mut Archive<'_>,
) -> Result<(Vec<u8>, Vec<Descriptor>), Error> {
    let config = content::read(client, id).await?;
    let diffs = parse::<ImageConfig>(&config)?.rootfs.diff_ids;
    let (mut below, mut layers, mut written) = (String::new(), Vec::new(), Vec::new());
    for (chain, diff) in chain_ids(&diffs).into_iter().zip(&diffs) {
        let same = match archives::restore(client, &chain, diff).await? {
            None => archives::kept(client, &chain).await?,
            restored => restored,
        };
        let (layer, diff) = match same {
            Some(layer) => (layer, diff.clone()),
            None => {
                let packed = pack(client, &below, &chain).await?;
                let diff = packed.digest.clone();
                (packed, diff)
            }
        };
        archive.content(client, &layer).await?;
        layers.push(layer);
        written.push(diff);
        below = chain;
    }
    if written == diffs {
        return Ok((config, layers));
    }
    let mut config = editable(&config)?;
    config["rootfs"]["diff_ids"] = written.into();
    Ok((config.to_string().into_bytes(), layers))
}

/// Packs a layer anew.
async fn pack(client: &Client, below: &str, chain: &str) -> Result<Descriptor, Error> {
    let key = format!("save-{}", jiff::Timestamp::now().as_nanosecond());
    let layer = snapshot::view(client, &key, chain).await?;
    let packed = pack_changes(client, below, layer).await;
    snapshot::remove(client, key).await;
    packed
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fetch::tests::{appended_archive, images, import};
    use containerd::testing::Containerd;
    use futures::StreamExt as _;

    #[tokio::test]
    #[ignore = "needs root and containerd"]
    async fn an_image_with_a_layer_that_can_not_be_packed_again_keeps_its_id() {
        let engine = Containerd::start().await.unwrap();
        let images = images(&engine);
        let archive = appended_archive();
        let layer = digest_of(&archive);
        let id = import(&images, archive, &[]).await;
        let mut pieces = images.save(vec![(id.clone(), Vec::new())]).unwrap();
        let mut saved = Vec::new();
        while let Some(piece) = pieces.next().await {
            saved.extend_from_slice(&piece.unwrap());
        }
        let saved = String::from_utf8_lossy(&saved);
        for digest in [&layer, &id] {
            assert!(saved.contains(&blob_path(digest)), "{digest}");
        }
    }
}
