//! Stand-in images under well-known names, made from Debian's static busybox: no registry of the world is in reach of a test.
//!
//! They are made once, as blobs below `target/lab/images`, and pushed to a lab's registry. Later labs get a copy of its storage.

pub mod gallery;
mod recipes;
mod tree;

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    command::{call, run},
    paths::labs,
};
use recipes::Recipe;
pub(crate) use tree::{files, folder};

/// An image whose blobs are on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The name in a registry, such as `library/nginx`.
    pub repository: String,
    /// The tag, such as `1.10`.
    pub tag: String,
    /// Digests of its compressed layers, the lowest first.
    pub layers: Vec<String>,
    /// The digest of its configuration.
    pub config: String,
    /// The digest of its manifest.
    pub manifest_digest: String,
    /// Its manifest.
    pub manifest: String,
    /// An index with this machine's architecture, which is what the tag names.
    pub index: String,
}

/// A layer on disk.
#[derive(Debug, Clone)]
pub struct Layer {
    /// Of the compressed file, which is what registries know.
    pub digest: String,
    /// Of the plain archive, which is what configurations name.
    pub diff_id: String,
    /// Of the compressed file, in bytes.
    pub size: u64,
    /// `gzip` or `zstd`.
    pub compression: &'static str,
}

/// Makes all images, unless they were made of the same things before. Callers take turns.
///
/// # Errors
/// When there is no busybox, or no room.
pub fn make() -> Result<Vec<Image>> {
    let dir = labs().join("images");
    fs::create_dir_all(dir.join("blobs"))?;
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    let busybox = tree::busybox()?;
    let stamp = format!("{} {:?}", digest(&busybox)?, recipes::all());
    let list = dir.join("images.json");
    if let Ok(text) = fs::read_to_string(&list)
        && let Ok((made_of, images)) = serde_json::from_str::<(String, Vec<Image>)>(&text)
        && made_of == stamp
    {
        return Ok(images);
    }
    if registry().exists() {
        fs::remove_dir_all(registry())?;
    }
    let base = layer(&dir, |root| tree::base(root, &busybox))?;
    let images = recipes::all()
        .iter()
        .map(|recipe| image(&dir, &base, recipe))
        .collect::<Result<Vec<_>>>()?;
    fs::write(list, serde_json::to_string(&(stamp, &images))?)?;
    Ok(images)
}

/// The folder with the storage of a registry that has all images, once one was filled.
pub(crate) fn registry() -> PathBuf {
    labs().join("images/registry")
}

/// The file of a blob.
pub fn blob(digest: &str) -> PathBuf {
    labs().join("images/blobs").join(digest.replace(':', "-"))
}

fn image(dir: &Path, base: &Layer, recipe: &Recipe) -> Result<Image> {
    let mut layers = vec![base.clone()];
    if !recipe.files.is_empty() {
        layers.push(layer(dir, |root| tree::files(root, recipe.files))?);
    }
    if let Some((path, source)) = recipe.program {
        layers.push(layer(dir, |root| tree::program(root, path, source))?);
    }
    let mut inside = json!({ "Env": recipe.env, "Cmd": recipe.cmd });
    if !recipe.entrypoint.is_empty() {
        inside["Entrypoint"] = json!(recipe.entrypoint);
    }
    if let Some(port) = recipe.port {
        inside["ExposedPorts"] = json!({ (port): {} });
    }
    if !recipe.user.is_empty() {
        inside["User"] = json!(recipe.user);
    }
    for path in recipe.volumes {
        inside["Volumes"][*path] = json!({});
    }
    described(recipe.repository, recipe.tag, architecture(), layers, &inside)
}

/// Makes an image of busybox and one more layer, which no registry has yet. `inside` are the defaults of its containers.
pub(crate) fn with_layer(
    repository: &str,
    tag: &str,
    inside: &Value,
    fill: impl FnOnce(&Path) -> Result<()>,
) -> Result<Image> {
    let dir = labs().join("images");
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    let base = layer(&dir, |root| tree::base(root, &tree::busybox()?))?;
    described(
        repository,
        tag,
        architecture(),
        vec![base, layer(&dir, fill)?],
        inside,
    )
}

/// Has the tag `alpine:TAG` of a lab's registry name an image with this command.
///
/// # Errors
/// When the registry does not take the image.
pub fn release_alpine(lab: &crate::Lab, tag: &str, command: &[&str]) -> Result<()> {
    let alpine = make()?
        .into_iter()
        .find(|image| image.repository == "library/alpine");
    let (mut release, _) = with_command(&alpine.context("the lab has no image alpine")?, command)?;
    tag.clone_into(&mut release.tag);
    crate::registry::add_release(lab.name(), &release)
}

/// The next release of an image: the same layers and tag, with another command. Returns it with the digest that the tag then has.
pub(crate) fn with_command(image: &Image, command: &[&str]) -> Result<(Image, String)> {
    let mut config: Value = serde_json::from_slice(&fs::read(blob(&image.config))?)?;
    config["config"]["Cmd"] = json!(command);
    // Returns the parent with its reference to the child replaced, and the child's digest.
    let linked = |parent: &str, pointer: &str, child: &str| -> Result<(String, String)> {
        let (mut parent, digest) = (serde_json::from_str::<Value>(parent)?, keep(child)?);
        if let Some(reference) = parent.pointer_mut(pointer) {
            reference["digest"] = json!(digest);
            reference["size"] = json!(child.len());
        }
        Ok((parent.to_string(), digest))
    };
    let lock = fs::File::create(labs().join("images/lock"))?;
    lock.lock()?;
    let (manifest, config) = linked(&image.manifest, "/config", &config.to_string())?;
    let (index, manifest_digest) = linked(&image.index, "/manifests/0", &manifest)?;
    let digest = keep(&index)?;
    let release = Image {
        repository: image.repository.clone(),
        tag: image.tag.clone(),
        layers: image.layers.clone(),
        config,
        manifest_digest,
        manifest,
        index,
    };
    Ok((release, digest))
}

/// Makes an image of busybox and a static program, which no registry has yet. `source` needs only Rust's standard library.
pub(crate) fn program(name: &str, source: &str) -> Result<Image> {
    let fill = |root: &Path| tree::program(root, &format!("bin/{name}"), source);
    with_layer(&format!("library/{name}"), "1", &json!({ "Cmd": [name] }), fill)
}

/// Makes an image that no registry has yet, of so many megabytes that can't be packed, in four layers.
pub(crate) fn large(repository: &str, megabytes: usize) -> Result<Image> {
    above_busybox(repository, |dir| {
        let noise = |number| {
            layer(dir, |root| {
                tree::noise(&root.join(format!("noise-{number}")), megabytes as u64 * 250_000)
            })
        };
        (0..4).map(noise).collect()
    })
}

/// Makes an image that no registry has yet, of busybox and the layers that `make` makes in a folder.
pub(crate) fn above_busybox(
    repository: &str,
    make: impl FnOnce(&Path) -> Result<Vec<Layer>>,
) -> Result<Image> {
    let dir = labs().join("images");
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    let mut layers = vec![layer(&dir, |root| tree::base(root, &tree::busybox()?))?];
    layers.extend(make(&dir)?);
    described(
        repository,
        "1",
        architecture(),
        layers,
        &json!({ "Cmd": ["sleep", "100000"] }),
    )
}

/// Makes an image for each architecture, with that name in its file `/architecture`. The last one's index has them all. Their programs are this
/// machine's.
pub(crate) fn for_architectures(repository: &str, architectures: &[&str]) -> Result<Vec<Image>> {
    let dir = labs().join("images");
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    let base = layer(&dir, |root| tree::base(root, &tree::busybox()?))?;
    let (mut images, mut entries) = (Vec::new(), Vec::new());
    for architecture in architectures {
        let own = layer(&dir, |root| {
            tree::files(root, &[("architecture", 0o644, architecture)])
        })?;
        let inside = json!({ "Cmd": ["sleep", "100000"] });
        let mut image = described(repository, "1", architecture, vec![base.clone(), own], &inside)?;
        let mut index: Value = serde_json::from_str(&image.index)?;
        entries.push(index["manifests"][0].take());
        index["manifests"] = entries.clone().into();
        image.index = index.to_string();
        images.push(image);
    }
    Ok(images)
}

/// The image of these layers, whose containers have the defaults `inside`.
fn described(
    repository: &str,
    tag: &str,
    architecture: &str,
    layers: Vec<Layer>,
    inside: &Value,
) -> Result<Image> {
    let config = json!({
        "created": "2000-01-01T00:00:00Z",
        "architecture": architecture,
        "os": "linux",
        "config": inside,
        "rootfs": { "type": "layers", "diff_ids": layers.iter().map(|one| &one.diff_id).collect::<Vec<_>>() },
        "history": layers.iter().map(|_| json!({ "created_by": "cargo lab images" })).collect::<Vec<_>>(),
    })
    .to_string();
    let config_digest = keep(&config)?;
    let of_layer = |one: &Layer| json!({ "mediaType": format!("application/vnd.oci.image.layer.v1.tar+{}", one.compression), "digest": one.digest, "size": one.size });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": {
            "mediaType": "application/vnd.oci.image.config.v1+json",
            "digest": config_digest,
            "size": config.len(),
        },
        "layers": layers.iter().map(of_layer).collect::<Vec<_>>(),
    })
    .to_string();
    let manifest_digest = keep(&manifest)?;
    let index = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.index.v1+json",
        "manifests": [{
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": manifest_digest,
            "size": manifest.len(),
            "platform": { "architecture": architecture, "os": "linux" },
        }],
    });
    Ok(Image {
        repository: repository.to_owned(),
        tag: tag.to_owned(),
        layers: layers.into_iter().map(|one| one.digest).collect(),
        config: config_digest,
        manifest_digest,
        manifest,
        index: index.to_string(),
    })
}

/// Packs what `fill` puts into a folder. The same files make the same bytes.
fn layer(dir: &Path, fill: impl FnOnce(&Path) -> Result<()>) -> Result<Layer> {
    layer_of(0, dir, fill)
}

/// The same with files that belong to a user, and to the group of that number.
fn layer_of(owner: u32, dir: &Path, fill: impl FnOnce(&Path) -> Result<()>) -> Result<Layer> {
    let root = dir.join("root");
    if root.exists() {
        fs::remove_dir_all(&root)?;
    }
    tree::folder(&root, 0o755)?;
    fill(&root)?;
    let archive = dir.join("layer.tar");
    let mut tar = Command::new("tar");
    tar.args([
        "--create",
        "--format=gnu",
        "--sort=name",
        &format!("--owner={owner}"),
        &format!("--group={owner}"),
        "--numeric-owner",
        "--mtime=@946684800",
    ]);
    tar.arg("--file")
        .arg(&archive)
        .arg("--directory")
        .arg(&root)
        .arg(".");
    run(&mut tar).ok()?;
    let diff_id = digest(&archive)?;
    call(
        "gzip",
        &["--no-name".as_ref(), "--force".as_ref(), archive.as_os_str()],
    )?;
    let packed = dir.join("layer.tar.gz");
    let digest = digest(&packed)?;
    let size = fs::metadata(&packed)?.len();
    fs::rename(packed, blob(&digest))?;
    fs::remove_dir_all(root)?;
    Ok(Layer {
        digest,
        diff_id,
        size,
        compression: "gzip",
    })
}

/// Writes a blob and gives its digest.
fn keep(text: &str) -> Result<String> {
    let draft = labs().join("images/draft");
    fs::File::create(&draft)?.write_all(text.as_bytes())?;
    let digest = digest(&draft)?;
    fs::rename(draft, blob(&digest))?;
    Ok(digest)
}

fn digest(file: &Path) -> Result<String> {
    let said = call("sha256sum", &[file])?;
    let hex = said.split(' ').next().filter(|hex| hex.len() == 64);
    Ok(format!(
        "sha256:{}",
        hex.with_context(|| format!("sha256sum said {said:?}"))?
    ))
}

/// This machine's architecture as images call it.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
