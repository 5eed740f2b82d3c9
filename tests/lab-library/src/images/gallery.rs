//! `gallery:1` and `gallery:2`: an app with what real images have and the small stand-ins lack.
//!
//! Each release is large, runs as a user, declares a `VOLUME` and has a health check. Release 2 migrates the data at its first start, and is unhealthy
//! meanwhile. Release 1 refuses migrated data. `faults::slow_registry` makes the pull slow.

use std::{fs, path::Path};

use anyhow::Result;
use serde_json::json;

use super::{Image, architecture, described, layer, layer_of, tree};
use crate::{Lab, paths::labs, registry};

/// The ID of the app's user and group.
pub const USER: u32 = 1000;
/// The size of the layer that each release has for itself.
pub const BYTES: u64 = 40_000_000;

const PROGRAM: &str = include_str!("../../programs/gallery.sh");
const SECOND: u64 = 1_000_000_000;

/// Puts both releases into a lab's registry. They serve the files in `/data/photos` (release 1) or `/data/library` (release 2) at port 8080.
///
/// # Errors
/// When there is no room, or the registry does not take them.
pub fn install(lab: &Lab) -> Result<()> {
    let mut releases = ["1", "2"].into_iter();
    releases.try_for_each(|release| registry::add(lab.name(), &image(release)?))
}

fn image(release: &str) -> Result<Image> {
    let dir = labs().join("images");
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    let program = |root: &Path| {
        tree::files(root, &[("usr/bin/gallery", 0o755, PROGRAM)])?;
        tree::noise(&root.join("usr/libraries"), BYTES)
    };
    // `registry::add` removes an image's own layers, so no two labs may make the same one.
    let data = |root: &Path| {
        tree::folder(&root.join("data"), 0o700)?;
        tree::noise(&root.join("data/.salt"), 16)
    };
    let layers = vec![
        layer(&dir, |root| tree::base(root, &tree::busybox()?))?,
        layer_of(USER, &dir, data)?,
        layer(&dir, program)?,
    ];
    let inside = json!({
        "Cmd": ["gallery"],
        "Env": ["PATH=/usr/bin:/bin", format!("RELEASE={release}")],
        "User": format!("{USER}:{USER}"),
        "Volumes": { "/data": {} },
        "ExposedPorts": { "8080/tcp": {} },
        "Healthcheck": {
            "Test": ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8080/release"],
            "Interval": SECOND,
            "StartInterval": SECOND,
            "StartPeriod": 300 * SECOND,
        },
    });
    described("library/gallery", release, architecture(), layers, &inside)
}
