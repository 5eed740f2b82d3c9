//! Archives that other programs write, loaded into a real containerd.

use crate::fetch::tests::images;
use crate::layout::blob_path;
use containerd::testing::Containerd;
use futures::StreamExt as _;
use registry::digest::digest_of;
use serde_json::{Value, json};

/// An OCI layout of these files, beside the index.
struct Layout(tar::Builder<Vec<u8>>);

impl Layout {
    fn new() -> Self {
        Self(tar::Builder::new(Vec::new()))
    }

    fn file(&mut self, path: &str, content: &str) {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        let added = self.0.append_data(&mut header, path, content.as_bytes());
        added.unwrap();
    }

    /// Adds a blob; its descriptor.
    fn blob(&mut self, media_type: &str, content: &str) -> Value {
        let digest = digest_of(content.as_bytes());
        self.file(&blob_path(&digest), content);
        json!({ "mediaType": media_type, "digest": digest, "size": content.len() })
    }

    /// Adds a manifest; its entry in an index.
    fn manifest(&mut self, config: &Value, layers: &Value, platform: [&str; 2]) -> Value {
        let config = self.blob("application/vnd.oci.image.config.v1+json", &config.to_string());
        let manifest = json!({ "schemaVersion": 2, "config": config, "layers": layers });
        let mut entry = self.blob(
            "application/vnd.oci.image.manifest.v1+json",
            &manifest.to_string(),
        );
        entry["platform"] = json!({ "os": platform[0], "architecture": platform[1] });
        entry
    }

    async fn load(mut self, listed: &[Value]) -> Vec<(String, Vec<String>)> {
        let index = json!({ "schemaVersion": 2, "manifests": listed });
        self.file("index.json", &index.to_string());
        let archive = self.0.into_inner().unwrap();
        let engine = Containerd::start().await.unwrap();
        let sent = futures::stream::iter([Ok(archive.into())]).boxed();
        images(&engine).load(sent).await.unwrap()
    }
}

/// BuildKit makes such images of Dockerfiles without files, and lists attestations like images.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_without_files_is_loaded_and_its_attestation_is_not() {
    let mut layout = Layout::new();
    let config =
        json!({ "os": "linux", "architecture": "arm64", "rootfs": { "type": "layers", "diff_ids": null } });
    let mut image = layout.manifest(&config, &Value::Null, ["linux", "arm64"]);
    image["annotations"] = json!({ "org.opencontainers.image.ref.name": "localhost/mine:1" });
    let statement = layout.blob("application/vnd.in-toto+json", "{}");
    let attestation = layout.manifest(&json!({}), &json!([statement]), ["unknown", "unknown"]);
    let loaded = layout.load(&[attestation, image]).await;
    let id = digest_of(config.to_string().as_bytes());
    assert_eq!(loaded, [(id, vec!["localhost/mine:1".to_owned()])]);
}

/// `docker save` on a computer with another processor, of an image that was built for both.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_for_several_platforms_is_loaded_for_this_board() {
    let config = |architecture: &str| json!({ "os": "linux", "architecture": architecture, "rootfs": { "type": "layers", "diff_ids": null } });
    let (other, own) = (config("amd64"), config("arm64"));
    // Saved by its name, and by its id.
    for name in [Some("mine:1"), None] {
        let mut layout = Layout::new();
        let manifests = [
            layout.manifest(&other, &Value::Null, ["linux", "amd64"]),
            layout.manifest(&own, &Value::Null, ["linux", "arm64"]),
        ];
        let index = json!({ "schemaVersion": 2, "manifests": manifests });
        let mut image = layout.blob("application/vnd.oci.image.index.v1+json", &index.to_string());
        if let Some(name) = name {
            let full = format!("docker.io/library/{name}");
            image["annotations"] = json!({ "io.containerd.image.name": full });
        }
        let path = blob_path(&digest_of(other.to_string().as_bytes()));
        let names: Vec<String> = name.map(str::to_owned).into_iter().collect();
        let listed = json!([{ "Config": path, "RepoTags": names, "Layers": null }]);
        layout.file("manifest.json", &listed.to_string());
        let loaded = layout.load(&[image]).await;
        let id = digest_of(own.to_string().as_bytes());
        assert_eq!(loaded, [(id, names)]);
    }
}
