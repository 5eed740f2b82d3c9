//! Pushes to a registry, with a real containerd.

use super::packer::pack;
use super::*;
use crate::fetch::tests::{archive, import, pull, start_boards};
use flate2::read::GzDecoder;
use model::LayerPush;
use registry::testing::MockRegistry;
use serde_json::json;
use std::io::Read as _;

/// The plain archive of a layer with one file.
fn layer() -> Vec<u8> {
    archive(&[("file", &[7; 200_000])])
}

/// The outcome of a push: the states of its layers, and its end.
async fn pushed(
    images: &Images,
    id: &str,
    name: &str,
    platform: Option<&str>,
) -> (Vec<LayerPush>, Result<PushedImage, String>) {
    let platform = platform.map(|platform| Platform::read(platform).unwrap());
    let mut steps = images.push(id, name, platform, None).unwrap();
    let mut layers = Vec::new();
    while let Some(step) = steps.next().await {
        match step {
            Ok(PushStep::Layer(_, LayerPush::Sending(..))) => {}
            Ok(PushStep::Layer(_, state)) => layers.push(state),
            Ok(PushStep::Done(image)) => return (layers, Ok(image)),
            Err(error) => return (layers, Err(error)),
        }
    }
    panic!("a push has no end");
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_made_here_is_pushed_once_and_is_the_same_elsewhere() {
    let (_engines, [images]) = start_boards::<1>().await;
    let mock = MockRegistry::start(None).await;
    let (first, second) = (
        format!("{}/a/first:1", mock.host),
        format!("{}/second:2", mock.host),
    );
    let id = import(&images, layer(), &[&first]).await;

    let (layers, image) = pushed(&images, &id, &first, None).await;
    assert_eq!(layers, [LayerPush::Waiting, LayerPush::Sent]);
    let image = image.unwrap();
    assert_eq!(image.instead_of, None);
    let manifest = mock.manifest("a/first", "1").unwrap();
    assert_eq!(
        (image.manifest.digest.as_str(), image.manifest.size),
        (&*digest_of(&manifest), manifest.len() as u64)
    );
    let Manifest::Image(read) = Manifest::parse(&manifest).unwrap() else {
        panic!("an image is pushed as an index");
    };
    let packed = mock.blob("a/first", read.layers()[0].digest().as_ref()).unwrap();
    let mut plain = Vec::new();
    GzDecoder::new(&packed[..]).read_to_end(&mut plain).unwrap();
    assert_eq!(plain, layer());
    assert!(packed.len() < plain.len() / 10);
    mock.asked();

    // Its digest is shown, and the name is still a user's.
    let listed = images.list().await.unwrap();
    assert_eq!(
        listed[0].digests,
        [format!("{}/a/first@{}", mock.host, image.manifest.digest)]
    );
    assert!(listed[0].users_tags.contains(&first));

    // The registry has all by now, and gets only the manifest again.
    let (layers, again) = pushed(&images, &id, &first, None).await;
    assert_eq!(
        (layers, again.unwrap()),
        (vec![LayerPush::Waiting, LayerPush::Exists], image.clone())
    );
    assert_eq!(mock.asked(), ["PUT manifests"]);

    // Another repository gets the layer from the first one.
    images.tag(&listed[0], &second).await.unwrap();
    let (layers, _) = pushed(&images, &id, &second, None).await;
    assert_eq!(
        layers,
        [LayerPush::Waiting, LayerPush::Mounted("a/first".to_owned())]
    );

    let (_others, [other]) = start_boards::<1>().await;
    assert_eq!(pull(&other, &second).await, id);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_index_is_pushed_whole_only_if_its_other_images_are_there() {
    let (_engines, [images]) = start_boards::<1>().await;
    let mock = MockRegistry::start(None).await;
    let name = format!("{}/a:1", mock.host);
    let id = import(&images, layer(), &[&name]).await;
    let (_, image) = pushed(&images, &id, &name, None).await;
    let own = image.unwrap().manifest;

    // The same image as a part of an index, pulled by another board.
    let other_image = json!({
        "schemaVersion": 2, "layers": [],
        "config": { "mediaType": "application/vnd.oci.image.config.v1+json", "digest": id, "size": 2 },
    });
    let kind = "application/vnd.oci.image.manifest.v1+json";
    let other = mock.put("a", kind, &other_image.to_string());
    let entry = |digest: &str, architecture: &str| json!({ "mediaType": kind, "digest": digest, "size": 1, "platform": { "os": "linux", "architecture": architecture } });
    let index =
        json!({ "schemaVersion": 2, "manifests": [entry(&own.digest, "arm64"), entry(&other, "amd64")] });
    let index_kind = "application/vnd.oci.image.index.v1+json";
    let digest = mock.put("a", index_kind, &index.to_string());

    let (_others, [images]) = start_boards::<1>().await;
    let pinned = format!("{}/a@{digest}", mock.host);
    assert_eq!(pull(&images, &pinned).await, id);
    let listed = images.list().await.unwrap();
    for (name, platform, pushed_digest, instead_of) in [
        ("a:2", None, &digest, None),
        ("b:2", None, &own.digest, Some(&digest)),
        ("a:3", Some("linux/arm64"), &own.digest, None),
    ] {
        let name = format!("{}/{name}", mock.host);
        images.tag(&listed[0], &name).await.unwrap();
        let (_, image) = pushed(&images, &id, &name, platform).await;
        let image = image.unwrap();
        let found = (
            &image.manifest.digest,
            image.instead_of.as_ref().map(|index| &index.digest),
        );
        assert_eq!(found, (pushed_digest, instead_of), "{name}");
    }
    let (_, refused) = pushed(&images, &id, &format!("{}/a:2", mock.host), Some("linux/amd64")).await;
    let text = "was found but does not provide the specified platform (linux/amd64)";
    assert!(refused.unwrap_err().ends_with(text));
}

/// Each part of a push is sent again if its registry fails for a moment.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_push_survives_errors_that_pass() {
    let (_engines, [images]) = start_boards::<1>().await;
    let mock = MockRegistry::start(None).await;
    let name = format!("{}/a:1", mock.host);
    let id = import(&images, layer(), &[&name]).await;
    // First the layer, then the image's config.
    mock.answer_next("PATCH blobs", &[401, 200, 503]);
    mock.answer_next("PUT manifests", &[503]);
    let (layers, image) = pushed(&images, &id, &name, None).await;
    assert_eq!(layers, [LayerPush::Waiting, LayerPush::Sent]);
    let manifest = mock.manifest("a", "1").unwrap();
    assert_eq!(image.unwrap().manifest.digest, digest_of(&manifest));
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn nothing_wrong_is_pushed() {
    let (_engines, [images]) = start_boards::<1>().await;
    let mock = MockRegistry::start(Some(("a", "b"))).await;
    let name = format!("{}/a:1", mock.host);
    let id = import(&images, layer(), &[&name]).await;
    let (_, denied) = pushed(&images, &id, &name, None).await;
    assert_eq!(
        denied,
        Err("denied: requested access to the resource is denied".to_owned())
    );
    let (_, missing) = pushed(&images, "sha256:none", &name, None).await;
    assert_eq!(missing, Err(format!("tag does not exist: {name}")));
    for wrong in ["UPPER", &format!("a@{}", digest_of(b""))] {
        assert!(images.push(&id, wrong, None, None).is_err(), "{wrong}");
    }
}

#[test]
fn a_damaged_layer_is_not_pushed() {
    let folder = tempfile::tempdir().unwrap();
    let (plain, file) = (layer(), folder.path().join("file"));
    let description = crate::tar_split::describe(&plain[..]).unwrap();
    let packed = |content: &[u8]| {
        std::fs::write(&file, content).unwrap();
        let (out, mut pieces) = mpsc::channel(100);
        pack(&description, folder.path(), &digest_of(&plain), &out);
        drop(out);
        let mut last = None;
        while let Some(piece) = pieces.blocking_recv() {
            last = Some(piece.map(|piece| piece.read));
        }
        last.unwrap()
    };
    assert_eq!(packed(&[7; 200_000]), Ok(plain.len() as u64));
    assert!(matches!(packed(&[8; 200_000]), Err(Error::Fatal(_))));
    // The next try would find the same.
    assert!(matches!(packed(&[7; 100]), Err(Error::Fatal(_))));
}
