//! Prerequisites on this machine: checks it, then installs or unpacks what is missing. It gets no service.

mod check;
mod host;
mod needs;

use std::path::PathBuf;

use anyhow::{Result, ensure};

use crate::{docker::on_path, docker_command, docker_releases, packages, paths::tools, run};
use check::Purpose;
pub use check::require_root;
pub(crate) use host::{unpack_with_libraries, unpacked};
use needs::{Missing, Need};

/// Checks the machine, gets what labs need, and tells what it does. Returns whether there was anything to do.
///
/// # Errors
/// When the machine can't run the lab, or a package cannot be had.
pub fn setup(mut tell: impl FnMut(&str)) -> Result<bool> {
    let needs = needs::labs()?;
    check::machine(&needs, Purpose::Lab, &mut tell)?;
    let changed = provide_with_docker(&needs, tell)?;
    packages::compose()?;
    Ok(changed)
}

/// As [`setup`], for the start of every test: silent, and without the check if nothing is missing.
pub(crate) fn quietly() -> Result<()> {
    if !Missing::of(&needs::labs()?).is_empty() {
        return setup(|_| ()).map(drop);
    }
    docker_releases::choose()?;
    packages::compose().map(drop)
}

/// As [`setup`], with only what the demo needs.
///
/// # Errors
/// As for [`setup`], except that the demo does without Compose.
pub fn demo(mut tell: impl FnMut(&str)) -> Result<bool> {
    let needs = needs::demo()?;
    check::machine(&needs, Purpose::Lab, &mut tell)?;
    let changed = provide_with_docker(&needs, &mut tell)?;
    if let Err(error) = packages::compose() {
        tell(&format!(
            "going on without Compose, which apps need; `cargo lab setup` tries again: {error:#}"
        ));
    }
    Ok(changed)
}

fn provide_with_docker(needs: &[Need], mut tell: impl FnMut(&str)) -> Result<bool> {
    let changed = provide(needs, &mut tell)?;

    let is_first = !docker_command().is_file();
    if is_first {
        tell("fetching the docker command and Compose into target/lab/tools");
    }
    docker_releases::choose()?;
    Ok(changed || is_first)
}

/// Checks that the machine can run the first tier. Nothing is installed.
///
/// # Errors
/// With all of the machine's problems.
pub fn check_for_tests(tell: impl FnMut(&str)) -> Result<()> {
    check::machine(&[needs::labs()?, needs::tests()].concat(), Purpose::Tests, tell)
}

/// Installs what the project's tests need beside the rest.
///
/// # Errors
/// When a package cannot be had.
pub fn tests(tell: impl FnMut(&str)) -> Result<()> {
    provide(&needs::tests(), tell).map(drop)
}

/// Installs what QEMU machines need beside the rest.
///
/// # Errors
/// When a package cannot be had.
pub fn machines(tell: impl FnMut(&str)) -> Result<()> {
    provide(&needs::machines(), tell).map(drop)
}

/// Gets a browser.
///
/// # Errors
/// When its package cannot be had.
pub fn browser() -> Result<()> {
    provide(needs::BROWSER, |_| ()).map(drop)
}

/// Installs an HTTP proxy. None is started.
///
/// # Errors
/// When its package cannot be had.
pub fn proxy() -> Result<()> {
    provide(needs::PROXY, |_| ()).map(drop)
}

/// Installs what makes and mounts exFAT and NTFS.
///
/// # Errors
/// When a package cannot be had.
pub fn foreign_disks() -> Result<()> {
    provide(needs::FOREIGN_DISKS, |_| ()).map(drop)
}

/// Installs h2load.
///
/// # Errors
/// When its package cannot be had.
pub fn load_generator() -> Result<()> {
    provide(needs::LOAD_GENERATOR, |_| ()).map(drop)
}

/// Unpacks an NFS server for the machines of `tests/vm` that start afterwards.
///
/// # Errors
/// When its package cannot be had.
pub fn nfs_server() -> Result<()> {
    run(host::script("unpack")
        .arg(tools().join("vm"))
        .arg("nfs-kernel-server"))
    .ok()
    .map(drop)
}

/// Installs what the servers of etcd, Consul and ZooKeeper need.
pub(crate) fn stores() -> Result<()> {
    provide(needs::STORES, |_| ()).map(drop)
}

/// Gets an ACME server and a name server. Neither is started.
pub(crate) fn acme() -> Result<()> {
    provide(needs::ACME, |_| ()).map(drop)
}

/// Installs what makes a container image of Debian.
pub(crate) fn base_image(tell: impl FnMut(&str)) -> Result<()> {
    provide(needs::BASE_IMAGE, tell).map(drop)
}

/// Installs what Python's environments need.
///
/// # Errors
/// When a package cannot be had.
pub(crate) fn python() -> Result<()> {
    provide(needs::PYTHON, |_| ()).map(drop)
}

/// Meets the needs. Returns whether there was anything to do.
fn provide(needs: &[Need], mut tell: impl FnMut(&str)) -> Result<bool> {
    let missing = Missing::of(needs);
    for bundle in &missing.bundles {
        bundle.provide(&mut tell)?;
    }

    // A package may push out a package of another version, as QEMU's parts do, which is then missing.
    let mut packages = missing.packages.clone();
    for _ in 0..2 {
        if !packages.is_empty() {
            host::install(&packages, &mut tell)?;
            packages = Missing::of(needs).packages;
        }
    }
    ensure!(
        packages.is_empty(),
        "still missing after its package was installed: {}",
        packages.join(" ")
    );
    Ok(!missing.is_empty())
}

/// The path of Docker's own engine, `dockerd`, which is unpacked unless the machine has it.
pub(crate) fn engine(mut tell: impl FnMut(&str)) -> Result<PathBuf> {
    if let Some(installed) = on_path("dockerd") {
        return Ok(installed);
    }
    provide(needs::ENGINE, &mut tell)?;

    if !tools().join("engine").exists() {
        tell("fetching Docker's engine into target/lab/tools");
    }
    let file = if host::system_is("ID=debian") {
        "usr/sbin/dockerd"
    } else {
        "usr/bin/dockerd"
    };
    Ok(unpacked("engine", &["docker.io"], file)?.join(file))
}

/// The folder with the unpacked packages of zsh and fish.
///
/// # Errors
/// If a package can't be downloaded.
pub fn shells() -> Result<PathBuf> {
    let packages = ["fish", "fish-common", "libpcre2-32-0", "zsh", "zsh-common"];
    unpacked("shells", &packages, "usr/bin/fish")
}
