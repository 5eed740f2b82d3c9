//! Pulls from a registry into a real containerd.

mod neighbours;

use crate::{Config, Images};
use containerd::testing::Containerd;
use exec::Error;
use exec::events::EventLog;
use flate2::Compression;
use flate2::read::GzEncoder;
use fsutil::threads::ThreadPool;
use futures::StreamExt as _;
use futures::future::{join_all, try_join_all};
use model::{Platform, Timestamp};
use registry::{
    digest::digest_of,
    testing::{fake, ok},
};
use serde_json::json;
use std::io::Read as _;
use std::sync::{Arc, Mutex};

/// A registry that has one image under all names.
struct Registry {
    host: String,
    /// The image's id.
    id: String,
    /// The digest of its only layer.
    layer: String,
    /// Requests: `HEAD manifests`, `GET manifests`, `GET sha256:…`.
    asked: Arc<Mutex<Vec<String>>>,
}

impl Registry {
    async fn start() -> Self {
        let layer = String::from_utf8(archive(&[("file", b"hello")])).unwrap();
        let diff = digest_of(layer.as_bytes());
        let config = json!({
            "os": "linux", "architecture": "arm64", "config": {}, "rootfs": { "type": "layers", "diff_ids": [diff] },
        });
        let config = config.to_string();
        let id = digest_of(config.as_bytes());
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": { "mediaType": "application/vnd.oci.image.config.v1+json", "digest": id, "size": config.len() },
            "layers": [{ "mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": diff, "size": layer.len() }],
        });
        let manifest = manifest.to_string();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let (log, layer_digest) = (asked.clone(), diff.clone());
        let host = fake(move |request, _| {
            let mut words = request.split(' ');
            let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
            let blob = path.split_once("/blobs/").map(|(_, digest)| digest);
            let what = blob.unwrap_or("manifests");
            log.lock().unwrap().push(format!("{method} {what}"));
            match (method, blob) {
                ("HEAD", _) => {
                    let digest = digest_of(manifest.as_bytes());
                    let kind = "application/vnd.oci.image.manifest.v1+json";
                    format!(
                        "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: {kind}\r\ndocker-content-digest: {digest}\r\n\r\n"
                    )
                }
                (_, None) => ok(&manifest),
                (_, Some(digest)) if digest == layer_digest => ok(&layer),
                _ => ok(&config),
            }
        });
        Self {
            host: host.await,
            id,
            layer: diff,
            asked,
        }
    }

    /// The requests since this was asked last, sorted.
    fn asked(&self) -> Vec<String> {
        let mut asked = std::mem::take(&mut *self.asked.lock().unwrap());
        asked.sort();
        asked
    }
}

/// The images of a containerd, on a board with 64 bits.
pub(crate) fn images(engine: &Containerd) -> Images {
    let platform = Platform::read("linux/arm64").unwrap();
    let (threads, events) = (ThreadPool::new("transfers", 1), Arc::new(EventLog::default()));
    Images::new(
        engine.client.clone(),
        platform,
        Config::default(),
        threads,
        events,
    )
}

/// The images of so many boards, each with a containerd of its own: these end with the first value.
pub(crate) async fn start_boards<const N: usize>() -> (Vec<Containerd>, [Images; N]) {
    let engines = try_join_all((0..N).map(|_| Containerd::start())).await.unwrap();
    let images = std::array::from_fn(|at| images(&engines[at]));
    (engines, images)
}

pub(crate) fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        archive.append_data(&mut header, path, *content).unwrap();
    }
    archive.into_inner().unwrap()
}

/// Makes an image of a layer's archive, as a user would; its id.
pub(crate) async fn import(images: &Images, layer: Vec<u8>, names: &[&str]) -> String {
    let layer = futures::stream::iter([Ok(layer.into())]).boxed();
    let names: Vec<String> = names.iter().map(|&name| name.to_owned()).collect();
    images.import(layer, json!({}), &names, None).await.unwrap()
}

/// The id of the image that a service gets by a name.
pub(crate) async fn pull(images: &Images, name: &str) -> String {
    let pulled = Box::pin(images.for_service(name, async { Ok(None) })).await;
    pulled.unwrap().id
}

/// containerd collects what an expired lease held, also in the midst of a pull.
#[test]
fn a_try_has_a_lease_that_lasts() {
    let leases = |hour: i64| super::leases("nginx", Timestamp::from_second(hour * 3600).unwrap());
    let first = leases(0)[0].clone();
    assert_eq!(leases(11)[0], first);
    // They expire after 24 hours. Until then a later try deletes them.
    for hour in [12, 35] {
        assert!(
            leases(hour)[0] != first && leases(hour).contains(&first),
            "{hour}"
        );
    }
}

/// Files of an archive that can't be made again, as one comes twice: `tar --append` writes such ones.
const APPENDED: [(&str, &[u8]); 2] = [("file", b"old"), ("file", b"newer")];

/// Such an archive, packed.
pub(crate) fn appended_archive() -> Vec<u8> {
    let (archive, mut packed) = (archive(&APPENDED), Vec::new());
    GzEncoder::new(&archive[..], Compression::fast())
        .read_to_end(&mut packed)
        .unwrap();
    packed
}

/// Several names at once, for which the registry has images of the same parts: each part comes once, and is there for all.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn parts_that_images_share_are_fetched_once() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    let names = ["a:1", "a:2", "b:1", "c:1"].map(|name| format!("{}/{name}", registry.host));
    for id in join_all(names.iter().map(|name| pull(&images, name))).await {
        assert_eq!(id, registry.id);
    }
    let mut asked = registry.asked();
    asked.retain(|request| !request.ends_with("manifests"));
    let mut parts = vec![format!("GET {}", registry.id), format!("GET {}", registry.layer)];
    parts.sort();
    assert_eq!(asked, parts);
    // Given out again it is the same image, though its layer is kept unpacked only.
    let mut pieces = images.save(vec![(registry.id.clone(), Vec::new())]).unwrap();
    let mut archive = Vec::new();
    while let Some(piece) = pieces.next().await {
        archive.extend_from_slice(&piece.unwrap());
    }
    let archive = String::from_utf8_lossy(&archive).into_owned();
    for digest in [&registry.id, &registry.layer] {
        assert!(archive.contains(&crate::layout::blob_path(digest)), "{digest}");
    }
    // All leases are deleted by now: the images hold what is theirs.
    for name in &names {
        let again = async { Err(Error::Fatal("pulled again".to_owned())) };
        images.for_standalone(name, None, None, again).await.unwrap();
    }
}

/// Registries count manifests that they give out, and limit them.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn no_manifest_is_asked_for_of_an_image_that_is_here() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    let name = |tag: &str| format!("{}/a:{tag}", registry.host);
    let (_, pulling) = images.pull(&name("1"), None, None).await.unwrap();
    assert!(pulling.await.unwrap());
    assert_eq!(registry.asked().len(), 4);
    let (_, pulling) = images.pull(&name("1"), None, None).await.unwrap();
    assert!(!pulling.await.unwrap());
    pull(&images, &name("1")).await;
    pull(&images, &name("2")).await;
    let resolved = images.resolve(&name("3"), None).await.unwrap();
    assert_eq!(resolved.platforms, [Platform::read("linux/arm64").unwrap()]);
    assert_eq!(registry.asked(), ["HEAD manifests"; 4]);
    images
        .for_standalone(&name("2"), None, None, async { Ok(None) })
        .await
        .unwrap();
    assert!(registry.asked().is_empty());
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn tasks_that_start_together_share_a_lookup_of_their_tag() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let (images, name) = (images(&engine), format!("{}/a:1", registry.host));
    pull(&images, &name).await;
    registry.asked();
    join_all((0..20).map(|_| pull(&images, &name))).await;
    let lookups = registry.asked().len();
    assert!((1..10).contains(&lookups), "{lookups}");
    pull(&images, &name).await;
    assert_eq!(registry.asked(), ["HEAD manifests"]);
}

/// Charts of Helm, for instance, are in registries as well.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn what_is_no_image_is_named() {
    let kind = "application/vnd.cncf.helm.config.v1+json";
    let manifest = json!({
        "schemaVersion": 2,
        "config": { "mediaType": kind, "digest": digest_of(b"{}"), "size": 2 },
        "layers": [{ "mediaType": "application/vnd.cncf.helm.chart", "digest": digest_of(b"a"), "size": 1 }],
    });
    let manifest = manifest.to_string();
    let host = fake(move |request, _| match request.contains("/blobs/") {
        true => ok("{}"),
        false => ok(&manifest),
    });
    let (engine, name) = (
        Containerd::start().await.unwrap(),
        format!("{}/chart:1", host.await),
    );
    let pulled = images(&engine).for_service(&name, async { Ok(None) }).await;
    let error = pulled.unwrap_err().to_string();
    assert!(error.contains(kind), "{error}");
}
