//! The registry on the switch: Debian's docker-registry, filled over its HTTP API.

use std::{
    collections::HashSet,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail};

use crate::{
    cgroups::Group,
    clock::wait_for,
    command::run,
    docker::on_path,
    http::{Request, Response},
    images::{self, Image},
    net::{self, REGISTRY, SWITCH},
    paths::Name,
    sandbox::Sandbox,
};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Starts the registry with these images and returns when it answers.
pub(crate) fn start(lab: &Name, images: &[Image]) -> Result<()> {
    let (dir, filled) = (lab.dir().join("registry"), images::registry());
    let is_filled = filled.is_dir();
    match is_filled {
        true => copy(&filled, &dir)?,
        false => fs::create_dir_all(&dir)?,
    }
    let config = lab.dir().join("registry.yml");
    // JSON is YAML, and its strings can hold any path.
    let text = serde_json::json!({
        "version": 0.1,
        "log": { "level": "warn", "accesslog": { "disabled": true } },
        "storage": { "filesystem": { "rootdirectory": dir }, "delete": { "enabled": true } },
        // Named only so that the registry does not complain that it had to make one up.
        "http": { "addr": REGISTRY, "secret": "lab" },
    });
    fs::write(&config, text.to_string())?;
    let sandbox = sandbox(lab)?;
    sandbox.group.create()?;
    let program = on_path("docker-registry").context("no docker-registry: run `cargo lab setup`")?;
    sandbox.start(&program, &["serve".as_ref(), config.as_os_str()])?;
    wait_for("the registry's answer", TIMEOUT, || {
        Ok(Some(ask(lab, Request::new("GET", REGISTRY, "/v2/"))?.ok()?))
    })
    .map(drop)
    .with_context(|| format!("see {}", sandbox.log.display()))?;
    if is_filled {
        return Ok(());
    }
    fill(lab, images)?;
    // In one step, as other labs may look for it now. One of them may have been faster.
    let draft = filled.with_extension(lab.to_string());
    copy(&dir, &draft)?;
    if fs::rename(&draft, filled).is_err() {
        fs::remove_dir_all(draft)?;
    }
    Ok(())
}

/// Copies a folder with all that is in it, also into one that is there.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    let mut command = Command::new("cp");
    command.args(["--archive", "--no-target-directory"]);
    run(command.arg(from).arg(to)).ok().map(drop)
}

/// Puts images into the lab's empty registry, under their own names.
fn fill(lab: &Name, images: &[Image]) -> Result<()> {
    // The registry would log a question for what it lacks as an error, so we remember what it has.
    let mut pushed = HashSet::new();
    images.iter().try_for_each(|image| push(lab, image, &mut pushed))
}

/// Puts one more image into the lab's registry, and removes its own layers from the blobs on disk.
pub(crate) fn add(lab: &Name, image: &Image) -> Result<()> {
    push(lab, image, &mut HashSet::new())?;
    // The lowest layer is that of all images.
    let mut own = image.layers.iter().skip(1);
    own.try_for_each(|layer| fs::remove_file(images::blob(layer)))
        .map_err(Into::into)
}

/// Puts an image into the lab's registry that has its layers already.
pub(crate) fn add_release(lab: &Name, image: &Image) -> Result<()> {
    let layers = image.layers.iter();
    let layers = layers.map(|layer| (image.repository.as_str(), layer.as_str()));
    push(lab, image, &mut layers.collect())
}

fn push<'a>(lab: &Name, image: &'a Image, pushed: &mut HashSet<(&'a str, &'a str)>) -> Result<()> {
    let repository = &image.repository;
    let blobs = image.layers.iter().chain([&image.config]);
    for digest in blobs.filter(|digest| pushed.insert((repository, digest))) {
        push_blob(lab, repository, digest)
            .with_context(|| format!("cannot push {digest} of {repository}"))?;
    }
    for (reference, kind, text) in [
        (
            image.manifest_digest.as_str(),
            "application/vnd.oci.image.manifest.v1+json",
            &image.manifest,
        ),
        (
            image.tag.as_str(),
            "application/vnd.oci.image.index.v1+json",
            &image.index,
        ),
    ] {
        let path = format!("/v2/{repository}/manifests/{reference}");
        let request = Request::new("PUT", REGISTRY, &path).with(kind, text.as_bytes());
        ask(lab, request)?
            .ok()
            .with_context(|| format!("cannot push {repository}:{}", image.tag))?;
    }
    Ok(())
}

fn push_blob(lab: &Name, repository: &str, digest: &str) -> Result<()> {
    let path = format!("/v2/{repository}/blobs/uploads/");
    let begun = ask(lab, Request::new("POST", REGISTRY, &path))?.ok()?;
    let location = begun.header("location").context("an upload without a location")?;
    let local = location
        .strip_prefix(&format!("http://{REGISTRY}"))
        .unwrap_or(location);
    let sign = if local.contains('?') { '&' } else { '?' };
    let path = format!("{local}{sign}digest={digest}");
    let body = fs::read(images::blob(digest)).context("cannot read the blob")?;
    let done = ask(
        lab,
        Request::new("PUT", REGISTRY, &path).with("application/octet-stream", &body),
    )?;
    if done.status != 201 {
        bail!("status {}: {}", done.status, done.body);
    }
    Ok(())
}

/// Asks the registry from the switch, where it is.
pub(crate) fn ask(lab: &Name, request: Request<'_>) -> Result<Response> {
    let address: SocketAddr = (SWITCH, 5000).into();
    request.send(net::connect(&lab.switch(), address, TIMEOUT)?)
}

fn sandbox(lab: &Name) -> Result<Sandbox> {
    Ok(Sandbox {
        netns: lab.switch(),
        hostname: None,
        group: Group::new(lab, "switch")?,
        keeper: PathBuf::new(),
        log: lab.logs().join("registry.log"),
        card: None,
    })
}
