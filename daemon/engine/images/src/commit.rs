//! New images: `docker commit` and `docker import`.

use crate::config::{ImageConfig, editable};
use crate::errors::invalid;
use crate::layers::{chain_ids, pack_changes, unpack};
use crate::manifest::parse;
use crate::{ByteStream, Images, Reference, archives, content, records};
use containerd::{Client, lease, snapshot};
use containerd_client::types::Descriptor;
use exec::Error;
use exec::local::Commit;
use futures::StreamExt as _;
use model::{Platform, Timestamp, errdefs};
use serde_json::{Value, json};

impl Images {
    /// Makes an image of another one and of what a root file system on top of it, a snapshot of containerd's, has changed: that is one
    /// more layer.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name.
    pub async fn commit(&self, base: &str, root: &str, commit: Commit) -> Result<String, errdefs::Error> {
        let name = commit.name.as_deref().map(parse_tag).transpose()?;
        let base = content::read(&self.client, base).await?;
        let mut config = editable(&base)?;
        (commit.change)(&mut config["config"]);
        let at = Timestamp::now().to_string();
        config["created"] = at.as_str().into();
        config["author"] = commit.author.as_str().into();
        config["comment"] = commit.comment.as_str().into();
        let step = json!({ "created": at, "author": commit.author, "comment": commit.comment });
        push(&mut config["history"], step);
        let committed = lease::with(&self.client, async |client| {
            let layers = parse::<ImageConfig>(&base)?.rootfs.diff_ids;
            let (layer, diff) = commit_layer(client, root).await?;
            push(&mut config["rootfs"]["diff_ids"], diff.into());
            let mut all = Vec::new();
            for (chain, digest) in chain_ids(&layers).into_iter().zip(layers) {
                // Few archives of the layers below were kept. The others are made again, plain, and have these digests then.
                let kept = archives::kept(client, &chain).await?;
                all.push(kept.unwrap_or_else(|| Descriptor {
                    media_type: layer.media_type.clone(),
                    digest,
                    ..Descriptor::default()
                }));
            }
            all.push(layer);
            let config = config.to_string().into_bytes();
            let (id, target) = records::create(client, config, &all).await?;
            self.give_names(client, &id, &target, name.as_slice()).await?;
            Ok::<String, Error>(id)
        });
        committed.await.map_err(Into::into)
    }

    /// Makes an image of one layer: a root file system, packed, for this board's platform or another. `config` is completed with what
    /// is known then.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] with what is wrong with it.
    pub async fn import(
        &self,
        archive: ByteStream,
        mut config: Value,
        names: &[String],
        platform: Option<Platform>,
    ) -> Result<String, errdefs::Error> {
        let names: Result<Vec<Reference>, String> = names.iter().map(|name| Reference::parse(name)).collect();
        let names = names.map_err(errdefs::Error::Invalid)?;
        if let Some((os, _)) = platform
            .as_ref()
            .map(Platform::normal)
            .filter(|(os, _)| os != "linux")
        {
            return Err(errdefs::Error::Invalid(format!(
                "operating system is not supported: boards run linux, not {os}"
            )));
        }
        let platform = platform.filter(|platform| platform.architecture.is_some());
        let platform = platform.unwrap_or_else(|| self.platform.clone());
        let (os, architecture) = platform.normal();
        config["os"] = os.into();
        config["architecture"] = architecture.into();
        if let Some(variant) = platform.variant {
            config["variant"] = variant.into();
        }
        let data = archive.map(|piece| piece.map_err(Error::Fatal));
        let imported = lease::with(&self.client, async |client| {
            let layer = content::ingest(client, data).await?;
            let diff = unpack(client, &layer, "", None).await?;
            config["rootfs"] = json!({ "type": "layers", "diff_ids": [diff] });
            let config = config.to_string().into_bytes();
            let (id, target) = records::create(client, config, &[layer]).await?;
            self.give_names(client, &id, &target, &names).await?;
            Ok::<String, Error>(id)
        });
        let id = imported.await.map_err(invalid)?;
        self.publish("import", &id, &id);
        Ok(id)
    }
}

/// Reads a name that an image here is to have.
///
/// # Errors
/// [`errdefs::Error::Invalid`] for what is no name, or has a digest: that would be the image's own.
pub fn parse_tag(name: &str) -> Result<Reference, errdefs::Error> {
    let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
    match reference.digest {
        None if reference.familiar_name() == "sha256" => Err(errdefs::Error::Invalid(
            "refusing to create an ambiguous tag using digest algorithm as name".to_owned(),
        )),
        None => Ok(reference),
        Some(_) => Err(errdefs::Error::Invalid(
            "refusing to create a tag with a digest reference".to_owned(),
        )),
    }
}

/// Makes a layer of what a root file system has changed: its archive, and the digest of that, unpacked.
async fn commit_layer(client: &Client, root: &str) -> Result<(Descriptor, String), Error> {
    let mounts = snapshot::mounts(client, root).await?;
    let below = snapshot::parent_of(client, root).await?.unwrap_or_default();
    let layer = pack_changes(client, &below, mounts).await?;
    let diff = unpack(client, &layer, &below, None).await?;
    Ok((layer, diff))
}

fn push(list: &mut Value, one: Value) {
    match list.as_array_mut() {
        Some(list) => list.push(one),
        None => *list = json!([one]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fetch::tests::{appended_archive, images, import};
    use containerd::SNAPSHOTTER;
    use containerd::testing::Containerd;
    use containerd_client::services::v1::snapshots::PrepareSnapshotRequest;
    use registry::digest::digest_of;
    use std::collections::HashMap;

    /// By another digest no board could give it to others.
    #[tokio::test]
    #[ignore = "needs root and containerd"]
    async fn a_layer_that_can_not_be_packed_again_is_named_by_the_archive_that_was_kept() {
        let engine = Containerd::start().await.unwrap();
        let (images, client) = (images(&engine), &engine.client);
        let archive = appended_archive();
        let kept = digest_of(&archive);
        let base = import(&images, archive, &["base:1"]).await;

        let root = PrepareSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: "root".to_owned(),
            parent: images.by_id(String::new(), &base).await.unwrap().snapshot,
            labels: HashMap::from([("containerd.io/gc.root".to_owned(), "bramble".to_owned())]),
        };
        client.snapshots().prepare(root).await.unwrap();
        let commit = Commit {
            name: Some("mine:1".to_owned()),
            author: String::new(),
            comment: String::new(),
            change: Box::new(|_| {}),
        };
        images.commit(&base, "root", commit).await.unwrap();
        let record = records::get(client, "docker.io/library/mine:1").await.unwrap();
        let manifest = record.unwrap().target.unwrap().digest;
        let layers = records::layers(client, &manifest).await.unwrap();
        let named: Vec<String> = layers
            .iter()
            .map(|layer| layer.archive.digest().to_string())
            .collect();
        assert_eq!((named.len(), &named[0]), (2, &kept));
    }
}
