//! The image that `cross/Dockerfile` starts from, made of Debian's packages instead of pulled from a registry.

use std::{fs, process::Command};

use anyhow::Result;

use super::engine::Engine;
use crate::{
    apt::mirror,
    command::{call, run},
    paths::tools,
    setup,
};

const NAME: &str = "debian:12-slim";
const SUITE: &str = "bookworm";

/// The settings of this machine's apt that the image's apt may need to reach the mirror.
const APT_SETTINGS: [&str; 4] = [
    "Acquire::Check-Date",
    "Acquire::Check-Valid-Until",
    "Acquire::http",
    "Acquire::https",
];

/// The published image has the same packages and the same settings of dpkg.
const OPTIONS: [&str; 7] = [
    "--variant=minbase",
    "--architectures=amd64",
    "--dpkgopt=force-unsafe-io",
    "--dpkgopt=path-exclude=/usr/share/doc/*",
    "--dpkgopt=path-exclude=/usr/share/locale/*",
    // Only apt gets this machine's certificates: the published image has none.
    "--customize-hook=upload /etc/ssl/certs/ca-certificates.crt /etc/apt/ca.crt",
    r#"--customize-hook=echo 'Acquire::https::CAInfo "/etc/apt/ca.crt";' >"$1/etc/apt/apt.conf.d/ca""#,
];

/// Makes the image, unless the engine has it.
pub(super) fn load(engine: &Engine, mut tell: impl FnMut(&str)) -> Result<()> {
    if run(engine.docker().args(["image", "inspect", NAME])).success() {
        return Ok(());
    }
    setup::base_image(&mut tell)?;
    tell(&format!("making {NAME} of Debian's packages"));
    let archive = tools().join("cross-base.tar");
    let settings = call(
        "apt-config",
        &[&["dump", "--no-empty"], &APT_SETTINGS[..]].concat(),
    )?;
    let mut bootstrap = Command::new("mmdebstrap");
    bootstrap.args(OPTIONS);
    bootstrap.args(settings.lines().map(|line| format!("--aptopt={line}")));
    run(bootstrap.arg(SUITE).arg(&archive).arg(mirror()?)).ok()?;
    run(engine.docker().arg("import").arg(&archive).arg(NAME)).ok()?;
    Ok(fs::remove_file(archive)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dockerfile_starts_from_this_image() {
        let dockerfile = include_str!("../../../../cross/Dockerfile");
        let from = dockerfile.lines().filter(|line| line.starts_with("FROM "));
        let images: Vec<_> = from.filter_map(|line| line.split(' ').next_back()).collect();
        assert_eq!(images, [NAME]);
    }
}
