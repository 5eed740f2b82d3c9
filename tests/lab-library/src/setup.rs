//! Prerequisites on this machine: Debian packages, installed only where missing, and a docker command.

use std::{
    fs,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::{
    command::run,
    docker::on_path,
    docker_command, docker_releases,
    paths::{repository, tools},
    programs,
};

/// A sign that a package, or something as good, is there.
#[derive(Debug, Clone, Copy)]
enum Sign {
    /// A program on the PATH.
    Program(&'static str),
    /// A file.
    File(&'static str),
    /// Only dpkg can tell.
    Package,
}

const NEEDED: [(&str, Sign); 26] = [
    ("busybox-static", Sign::Package),
    ("bzip2", Sign::Program("bzip2")),
    (
        "ca-certificates",
        Sign::File("/etc/ssl/certs/ca-certificates.crt"),
    ),
    ("curl", Sign::Program("curl")),
    ("dnsmasq-base", Sign::File("/usr/sbin/dnsmasq")),
    ("dosfstools", Sign::Program("mkfs.vfat")),
    ("e2fsprogs", Sign::Program("mkfs.ext4")),
    ("fdisk", Sign::Program("sfdisk")),
    ("gcc", Sign::Program("cc")),
    ("git", Sign::Program("git")),
    ("iproute2", Sign::Program("ip")),
    ("libc6-dev", Sign::File("/usr/include/stdio.h")),
    ("libfaketime", Sign::Package),
    (
        "libprotobuf-dev",
        Sign::File("/usr/include/google/protobuf/descriptor.proto"),
    ),
    ("mtools", Sign::Program("mcopy")),
    ("nftables", Sign::Program("nft")),
    ("openssh-client", Sign::Program("ssh-keygen")),
    ("openssh-sftp-server", Sign::File("/usr/lib/openssh/sftp-server")),
    ("procps", Sign::Program("ps")),
    ("protobuf-compiler", Sign::Program("protoc")),
    ("python3", Sign::Program("python3")),
    ("restic", Sign::Program("restic")),
    ("shellcheck", Sign::Program("shellcheck")),
    ("tini", Sign::File("/usr/bin/tini-static")),
    ("xz-utils", Sign::Program("xz")),
    ("zstd", Sign::Program("zstd")),
];

/// Packages for QEMU machines and their cards.
const MACHINES: [(&str, Sign); 8] = [
    ("busybox-static", Sign::Package),
    ("device-tree-compiler", Sign::Program("fdtput")),
    ("mtools", Sign::Program("mcopy")),
    ("openssh-client", Sign::Program("ssh")),
    ("qemu-system-arm", Sign::Program("qemu-system-aarch64")),
    ("qemu-utils", Sign::Program("qemu-img")),
    ("xz-utils", Sign::Program("xz")),
    ("zstd", Sign::Program("zstd")),
];

/// Packages for Python's virtual environments.
const PYTHON: [(&str, Sign); 1] = [("python3-venv", Sign::Package)];

/// Packages for tests of web pages.
const BROWSER: [(&str, Sign); 2] = [
    ("chromium", Sign::Program("chromium")),
    ("fonts-inter", Sign::Package),
];

/// Packages for an HTTP proxy, and for the certificates of registries.
const PROXY: [(&str, Sign); 2] = [
    ("openssl", Sign::Program("openssl")),
    ("tinyproxy-bin", Sign::Program("tinyproxy")),
];

/// Packages for the disks of cameras and of Windows, on a kernel without their drivers.
const FOREIGN_DISKS: [(&str, Sign); 3] = [
    ("exfat-fuse", Sign::Package),
    ("exfatprogs", Sign::Program("mkfs.exfat")),
    ("ntfs-3g", Sign::Program("mkntfs")),
];

/// Packages for ZooKeeper, and for the certificates of the stores.
const STORES: [(&str, Sign); 2] = [
    ("default-jre-headless", Sign::Program("java")),
    ("openssl", Sign::Program("openssl")),
];

/// Packages for an ACME server, a name server, and the clients that check certificates.
const ACME: [(&str, Sign); 6] = [
    ("curl", Sign::Program("curl")),
    ("knot", Sign::Program("knotd")),
    ("knot-dnsutils", Sign::Program("kdig")),
    ("libnss3-tools", Sign::Program("certutil")),
    ("openssl", Sign::Program("openssl")),
    ("pebble", Sign::Program("pebble")),
];

/// Packages for h2load.
const LOAD_GENERATOR: [(&str, Sign); 1] = [("nghttp2-client", Sign::Program("h2load"))];

/// Packages for the kernel's NFS server.
const NFS_SERVER: [(&str, Sign); 1] = [("nfs-kernel-server", Sign::Program("exportfs"))];

/// Packages that build programs for boards (`cross/setup`).
const BOARDS: [(&str, Sign); 2] = [
    ("gcc-aarch64-linux-gnu", Sign::Program("aarch64-linux-gnu-gcc")),
    ("libc6-dev-arm64-cross", Sign::Package),
];

/// Packages that make a container image of Debian.
const BASE_IMAGE: [(&str, Sign); 1] = [("mmdebstrap", Sign::Program("mmdebstrap"))];

/// Packages that Docker's engine links to or calls; containerd and runc are among [`NEEDED`].
const ENGINE_NEEDS: [&str; 2] = ["iptables", "libdevmapper1.02.1"];
const POLICY: &str = "/usr/sbin/policy-rc.d";

/// Checks that this process may make labs.
///
/// # Errors
/// When it does not run as root.
pub fn require_root() -> Result<()> {
    if !nix::unistd::geteuid().is_root() {
        bail!(
            "the lab makes namespaces, so it must run as root; plain `cargo test` runs the tests that need no root"
        );
    }
    Ok(())
}

/// Installs what is missing and tells what it does. Gives whether there was anything to do.
///
/// # Errors
/// When this is not root on a Debian, or a package cannot be had.
pub fn setup(mut tell: impl FnMut(&str)) -> Result<bool> {
    require_root()?;
    let bundles = [programs::containerd()?, programs::RUNTIMES, programs::REGISTRY];
    let mut installed = install_missing(&NEEDED, &mut tell)?;
    for bundle in bundles {
        installed |= bundle.provide(&mut tell)?;
    }
    let is_first = !docker_command().is_file();
    if is_first {
        tell("fetching the docker command and Compose into target/lab/tools");
    }
    docker_releases::choose()?;
    crate::packages::compose()?;
    Ok(is_first || installed)
}

/// Installs what the project's tests need beside the rest.
///
/// # Errors
/// When a package cannot be had.
pub fn tests(tell: impl FnMut(&str)) -> Result<()> {
    install_missing(
        &[&MACHINES[..], &PYTHON, &BROWSER, &BOARDS, &PROXY, &ACME].concat(),
        tell,
    )
    .map(drop)
}

/// Installs what QEMU machines need beside the rest.
///
/// # Errors
/// When a package cannot be had.
pub fn machines(mut tell: impl FnMut(&str)) -> Result<()> {
    programs::REGISTRY.provide(&mut tell)?;
    install_missing(&MACHINES, tell).map(drop)
}

/// Installs a browser.
///
/// # Errors
/// When its package cannot be had.
pub fn browser() -> Result<()> {
    install_missing(&BROWSER, |_| ()).map(drop)
}

/// Installs an HTTP proxy. None is started.
///
/// # Errors
/// When its package cannot be had.
pub fn proxy() -> Result<()> {
    install_missing(&PROXY, |_| ()).map(drop)
}

/// Installs what makes and mounts exFAT and NTFS.
///
/// # Errors
/// When a package cannot be had.
pub fn foreign_disks() -> Result<()> {
    install_missing(&FOREIGN_DISKS, |_| ()).map(drop)
}

/// Installs h2load.
///
/// # Errors
/// When its package cannot be had.
pub fn load_generator() -> Result<()> {
    install_missing(&LOAD_GENERATOR, |_| ()).map(drop)
}

/// Installs what an NFS server needs beside the kernel. None is started.
///
/// # Errors
/// When its package cannot be had.
pub fn nfs_server() -> Result<()> {
    install_missing(&NFS_SERVER, |_| ()).map(drop)
}

/// Installs what the servers of etcd, Consul and ZooKeeper need.
pub(crate) fn stores() -> Result<()> {
    install_missing(&STORES, |_| ()).map(drop)
}

/// Installs an ACME server and a name server. Neither is started.
pub(crate) fn acme() -> Result<()> {
    install_missing(&ACME, |_| ()).map(drop)
}

/// Installs what makes a container image of Debian.
pub(crate) fn base_image(tell: impl FnMut(&str)) -> Result<()> {
    install_missing(&BASE_IMAGE, tell).map(drop)
}

/// Installs what Python's environments need.
///
/// # Errors
/// When a package cannot be had.
pub(crate) fn python() -> Result<()> {
    install_missing(&PYTHON, |_| ()).map(drop)
}

/// Installs what is missing. Gives whether anything was.
fn install_missing(needed: &[(&'static str, Sign)], mut tell: impl FnMut(&str)) -> Result<bool> {
    let first = missing(needed);
    let mut lacking = first.clone();
    // A package may push out one of another version that was there, as QEMU's parts do: then that is missing next.
    for _ in 0..2 {
        if lacking.is_empty() {
            break;
        }
        tell(&format!("installing {}", lacking.join(" ")));
        install(&lacking)?;
        lacking = missing(needed);
    }
    if !lacking.is_empty() {
        bail!(
            "still missing after its package was installed: {}",
            lacking.join(" ")
        );
    }
    Ok(!first.is_empty())
}

fn missing(needed: &[(&'static str, Sign)]) -> Vec<&'static str> {
    let there = |(package, sign): &(&str, Sign)| match sign {
        Sign::Program(name) => on_path(name).is_some(),
        Sign::File(path) => Path::new(path).exists(),
        Sign::Package => installed(package),
    };
    needed
        .iter()
        .filter(|one| !there(one))
        .map(|(package, _)| *package)
        .collect()
}

fn installed(package: &str) -> bool {
    let asked = run(Command::new("dpkg-query").args(["--show", "--showformat=${db:Status-Status}", package]));
    asked.ok().is_ok_and(|status| status == "installed")
}

fn install(packages: &[&str]) -> Result<()> {
    // Tests run side by side, and apt fails instead of waiting for its own locks.
    let turn = fs::File::open("/etc/apt").context("cannot open /etc/apt: the lab needs Debian")?;
    turn.lock()?;
    // These packages bring services that would start at once where a service manager runs.
    let _quiet = NoServices::declare()?;
    let attempt = || run(apt(&["install", "--yes", "--no-install-recommends"]).args(packages)).ok();
    if attempt().is_err() {
        // The lists of packages may be old, or not there at all.
        run(&mut apt(&["update"]))
            .ok()
            .context("cannot get Debian's lists of packages")?;
        attempt().with_context(|| format!("cannot install {}", packages.join(" ")))?;
    }
    Ok(())
}

/// Docker's own engine (the path of `dockerd`) with what it runs on. The engine is unpacked and not installed, so that the
/// machine doesn't get a service it didn't ask for.
///
/// # Errors
/// When a package cannot be had.
pub(crate) fn engine(mut tell: impl FnMut(&str)) -> Result<PathBuf> {
    if let Some(installed) = on_path("dockerd") {
        return Ok(installed);
    }
    let missing: Vec<_> = ENGINE_NEEDS
        .into_iter()
        .filter(|package| !installed(package))
        .collect();
    if !missing.is_empty() {
        tell(&format!("installing {}", missing.join(" ")));
        install(&missing)?;
    }
    let engine = tools().join("engine/usr/sbin/dockerd");
    if !engine.is_file() {
        tell("fetching Debian's Docker engine into target/lab/tools");
        unpack("docker.io", "engine", &engine)?;
    }
    Ok(engine)
}

/// Unpacks a package into a folder of that name below the tools, with the libraries that it needs and the machine lacks. Nothing is installed.
pub(crate) fn unpack_with_libraries(package: &str, folder: &str, file: &Path) -> Result<()> {
    unpack(package, folder, file)?;
    let needs = run(Command::new("apt-cache").args(["depends", package])).ok()?;
    let needs = needs
        .lines()
        .filter_map(|line| line.trim().strip_prefix("Depends: "));
    let mut missing = needs.filter(|name| name.starts_with("lib") && !installed(name));
    missing.try_for_each(|library| unpack(library, folder, file))
}

/// The folder with the unpacked packages of zsh and fish.
///
/// # Errors
/// If a package can't be downloaded.
pub fn shells() -> Result<PathBuf> {
    let packages = ["fish", "fish-common", "libpcre2-32-0", "zsh", "zsh-common"];
    unpacked("shells", &packages, "usr/bin/fish")
}

/// A folder below the tools with these packages of the machine's release, of which the first has `file`. Nothing is installed.
pub(crate) fn unpacked(folder: &str, packages: &[&str], file: &str) -> Result<PathBuf> {
    crate::packages::once(folder, &packages.join(" "), |root| {
        let file = root.join(file);
        packages
            .iter()
            .try_for_each(|package| unpack(package, folder, &file))
    })
}

/// Unpacks a package into a folder of that name below the tools, where `file` must then be.
fn unpack(package: &str, folder: &str, file: &Path) -> Result<()> {
    let archive = download(package).or_else(|_| {
        run(&mut apt(&["update"]))
            .ok()
            .context("cannot get Debian's lists of packages")?;
        download(package).with_context(|| format!("cannot download {package}"))
    })?;
    run(Command::new("dpkg")
        .arg("--extract")
        .arg(&archive)
        .arg(tools().join(folder)))
    .ok()?;
    if !file.is_file() {
        bail!("{} has no {}", archive.display(), file.display());
    }
    Ok(())
}

fn download(package: &str) -> Result<PathBuf> {
    let dir = tools().join("packages").join(package);
    if dir.exists() {
        // Of a download that was cut off, or of another version.
        fs::remove_dir_all(&dir)?;
    }
    fs::create_dir_all(&dir)?;
    run(apt(&["download", package]).current_dir(&dir)).ok()?;
    let mut files = fs::read_dir(&dir)?.flatten().map(|entry| entry.path());
    files
        .find(|file| file.extension().is_some_and(|one| one == "deb"))
        .context("apt-get left no package")
}

fn apt(args: &[&str]) -> Command {
    let mut command = Command::new("apt-get");
    command
        .args(["--quiet=2"])
        .args(args)
        .env("DEBIAN_FRONTEND", "noninteractive")
        .current_dir(repository());
    command
}

/// Keeps packages from starting services when they are installed.
struct NoServices(bool);

impl NoServices {
    fn declare() -> Result<Self> {
        let made = fs::File::options()
            .write(true)
            .create_new(true)
            .mode(0o755)
            .open(POLICY);
        match made {
            Ok(mut file) => {
                std::io::Write::write_all(&mut file, b"#!/bin/sh\nexit 101\n")?;
                Ok(NoServices(true))
            }
            // The machine has a policy of its own.
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => Ok(NoServices(false)),
            Err(error) => Err(error).with_context(|| format!("cannot write {POLICY}")),
        }
    }
}

impl Drop for NoServices {
    fn drop(&mut self) {
        if self.0 {
            let _ = fs::remove_file(POLICY);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_program_is_seen() {
        assert!(on_path("sh").is_some());
        assert!(on_path("no-such-program").is_none());
        assert!(!installed("no-such-package"));
    }
}
