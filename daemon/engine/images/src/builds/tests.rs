//! A build, as BuildKit reads its base image and writes its result, with a real containerd.

use super::{BuildContent, base_digest};
use crate::fetch::tests::{appended_archive, archive, images, import};
use crate::manifest::{Manifest, compose};
use containerd::testing::Containerd;
use containerd_client::services::v1::{WriteAction, WriteContentRequest};
use containerd_client::types::Descriptor;
use futures::{StreamExt as _, stream};
use oci_spec::image::{ImageManifest, MediaType};
use registry::digest::digest_of;
use serde_json::json;
use tonic::Code;

/// The manifest of a base image.
async fn offered(content: &BuildContent, id: &str) -> Box<ImageManifest> {
    let (manifest, _) = content.offer(id).await.unwrap();
    match Manifest::parse(&read(content, &manifest).await).unwrap() {
        Manifest::Image(manifest) => manifest,
        Manifest::Index(_) => panic!("a base image is an index"),
    }
}

async fn read(content: &BuildContent, digest: &str) -> Vec<u8> {
    let (mut all, whole) = (Vec::new(), content.size(digest).unwrap());
    while (all.len() as u64) < whole {
        for piece in content.read(digest, all.len() as u64, 700).await.unwrap() {
            all.extend_from_slice(&piece);
        }
    }
    assert_eq!(digest_of(&all), digest);
    all
}

async fn write(content: &BuildContent, data: &[u8]) -> Result<(), Code> {
    let request = |action: WriteAction, data: &[u8], offset: usize| WriteContentRequest {
        action: action.into(),
        r#ref: digest_of(data),
        total: i64::try_from(data.len()).unwrap(),
        expected: digest_of(data),
        offset: i64::try_from(offset).unwrap(),
        ..WriteContentRequest::default()
    };
    let mut piece = request(WriteAction::Write, data, 0);
    piece.data = data.to_vec();
    let requests = [
        request(WriteAction::Stat, data, 0),
        piece,
        request(WriteAction::Commit, data, data.len()),
    ];
    let mut answers = content
        .write(stream::iter(requests))
        .await
        .map_err(|status| status.code())?;
    while let Some(answer) = answers.next().await {
        answer.map_err(|status| status.code())?;
    }
    Ok(())
}

fn layer(archive: &[u8]) -> Descriptor {
    crate::content::descriptor(MediaType::ImageLayer, digest_of(archive), archive.len() as u64)
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_is_built_upon_another_one() {
    let engine = Containerd::start().await.unwrap();
    let images = images(&engine);
    let [below, above] = ["below", "above"].map(|file| archive(&[(file, &[7; 2000])]));
    let base = import(&images, below.clone(), &["base:1"]).await;

    let content = BuildContent::new(images.clone());
    assert_ne!(base_digest(&base), base);
    let manifest = offered(&content, &base).await;
    read(&content, manifest.config().digest().as_ref()).await;
    assert_eq!(
        read(&content, manifest.layers()[0].digest().as_ref()).await,
        below
    );

    let diffs = [digest_of(&below), digest_of(&above)];
    let config =
        json!({ "os": "linux", "architecture": "arm64", "rootfs": { "type": "layers", "diff_ids": diffs } });
    let config = config.to_string().into_bytes();
    let id = digest_of(&config);
    let manifest = compose(&id, config.len(), &[layer(&below), layer(&above)]).into_bytes();
    assert_eq!(write(&content, &below).await, Err(Code::AlreadyExists));
    for part in [&above, &config, &manifest] {
        write(&content, part).await.unwrap();
    }
    assert_eq!(content.last_written(), Some(digest_of(&manifest)));
    let names = ["mine:1".to_owned()];
    assert_eq!(content.keep(&digest_of(&manifest), &names).await.unwrap(), id);
    drop(content);

    // It is as whole as any other image: its layers can be had again.
    let mut again = images.save(vec![(id.clone(), Vec::new())]).unwrap();
    while let Some(piece) = again.next().await {
        piece.unwrap();
    }
    let listed = images.list().await.unwrap();
    let mine = listed.iter().find(|image| image.id == id).unwrap();
    assert_eq!((mine.tags.as_slice(), mine.layers.len()), (&names[..], 2));
    assert!(
        BuildContent::new(images)
            .keep(&digest_of(b"none"), &names)
            .await
            .is_err()
    );
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_is_built_upon_one_with_a_layer_that_can_not_be_packed_again() {
    let engine = Containerd::start().await.unwrap();
    let images = images(&engine);
    let packed = appended_archive();
    let base = import(&images, packed.clone(), &["base:1"]).await;
    let content = BuildContent::new(images);
    let manifest = offered(&content, &base).await;
    let layer = &manifest.layers()[0];
    assert_eq!(layer.media_type(), &MediaType::ImageLayerGzip);
    assert_eq!(read(&content, layer.digest().as_ref()).await, packed);
    // It is a layer of the result as well, and here already.
    assert_eq!(write(&content, &packed).await, Err(Code::AlreadyExists));
}
