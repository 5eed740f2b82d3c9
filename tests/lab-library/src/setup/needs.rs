//! What each use of the lab needs on this machine, and how to tell that it is there.

use std::path::Path;

use anyhow::Result;

use super::host::{installed, system_is};
use crate::{
    cargo,
    docker::on_path,
    programs::{self, Bundle},
};
use Need::{Fallback, File, Package, Program, Unpacked};

/// A package without a service is installed. All others are unpacked.
#[derive(Debug, Clone, Copy)]
pub(super) enum Need {
    /// A package, unless its program is on the PATH.
    Program(&'static str, &'static str),
    /// A package, unless its file exists.
    File(&'static str, &'static str),
    /// A package, unless dpkg has it.
    Package(&'static str),
    /// Debian 13's programs, whatever the machine has.
    Unpacked(Bundle),
    /// Debian 13's programs, unless the machine has its own.
    Fallback(Bundle),
}

impl Need {
    pub(super) fn is_met(&self) -> bool {
        match self {
            Program(_, name) => on_path(name).is_some(),
            File(_, path) => Path::new(path).exists(),
            Package(package) => installed(package),
            Unpacked(bundle) => bundle.is_provided(),
            Fallback(bundle) => bundle.programs.iter().all(|name| on_path(name).is_some()),
        }
    }
}

/// The needs that are not met.
#[derive(Debug, Default)]
pub(super) struct Missing {
    pub packages: Vec<&'static str>,
    pub bundles: Vec<Bundle>,
}

impl Missing {
    pub(super) fn of(needs: &[Need]) -> Self {
        let mut missing = Missing::default();
        for need in needs.iter().filter(|need| !need.is_met()) {
            match *need {
                Program(package, _) | File(package, _) | Package(package) => missing.packages.push(package),
                Unpacked(bundle) | Fallback(bundle) => missing.bundles.push(bundle),
            }
        }
        missing.packages.sort_unstable();
        missing.packages.dedup();
        missing
    }

    pub(super) fn is_empty(&self) -> bool {
        self.packages.is_empty() && self.bundles.is_empty()
    }
}

/// For the daemon's build, and for boards that run services.
pub(super) fn demo() -> Result<Vec<Need>> {
    let mut needs = vec![
        File("ca-certificates", "/etc/ssl/certs/ca-certificates.crt"),
        Program("gcc", "cc"),
        File("libc6-dev", "/usr/include/stdio.h"),
        Program("mount", "mount"),
        Unpacked(programs::containerd()?),
        Unpacked(programs::RUNTIMES),
        Unpacked(programs::REGISTRY),
    ];
    needs.extend(NETWORK);
    needs.extend(busybox());
    if cargo::given().is_none() {
        needs.extend(PROTOC);
    }
    Ok(needs)
}

/// For all that boards can do.
pub(super) fn labs() -> Result<Vec<Need>> {
    let more = [
        Program("bzip2", "bzip2"),
        Program("curl", "curl"),
        File("dnsmasq-base", "/usr/sbin/dnsmasq"),
        Program("dosfstools", "mkfs.vfat"),
        Program("fdisk", "sfdisk"),
        Program("git", "git"),
        Package("libfaketime"),
        Program("mtools", "mcopy"),
        Program("openssh-client", "ssh-keygen"),
        File("openssh-sftp-server", "/usr/lib/openssh/sftp-server"),
        Program("procps", "ps"),
        Program("python3", "python3"),
        Program("restic", "restic"),
        Program("shellcheck", "shellcheck"),
        File("tini", "/usr/bin/tini-static"),
        Program("xz-utils", "xz"),
        Program("zstd", "zstd"),
        Fallback(programs::EXT4),
    ];
    Ok([&demo()?, PROTOC, &more].concat())
}

/// For the first tier, beside [`labs`].
pub(super) fn tests() -> Vec<Need> {
    [&machines(), PYTHON, BROWSER, CROSS_COMPILER, PROXY, ACME].concat()
}

/// For QEMU machines and their cards.
pub(super) fn machines() -> Vec<Need> {
    let mut needs = vec![
        Program("device-tree-compiler", "fdtput"),
        Program("mtools", "mcopy"),
        Program("openssh-client", "ssh"),
        Program("xz-utils", "xz"),
        Program("zstd", "zstd"),
        Unpacked(programs::REGISTRY),
    ];
    needs.extend(busybox());

    if system_is("VERSION_CODENAME=bookworm") {
        needs.extend([
            Program("qemu-system-arm", "qemu-system-aarch64"),
            Program("qemu-utils", "qemu-img"),
        ]);
    } else {
        // On Debian 13 and Ubuntu, QEMU's packages have services.
        needs.push(Fallback(programs::QEMU));
    }
    needs
}

/// The static package would replace the BusyBox that the machine's initramfs is made of.
fn busybox() -> Option<Need> {
    (!installed("busybox-static")).then_some(Unpacked(programs::BUSYBOX))
}

/// The check of the kernel runs these programs, so they must not need an installation.
pub(super) const NETWORK: &[Need] = &[Fallback(programs::IPROUTE), Fallback(programs::NFTABLES)];

const PROTOC: &[Need] = &[
    File("libprotobuf-dev", "/usr/include/google/protobuf/descriptor.proto"),
    Program("protobuf-compiler", "protoc"),
];

const CROSS_COMPILER: &[Need] = &[
    Program("gcc-aarch64-linux-gnu", "aarch64-linux-gnu-gcc"),
    Package("libc6-dev-arm64-cross"),
];

pub(super) const PYTHON: &[Need] = &[Package("python3-venv")];

pub(super) const BROWSER: &[Need] = &[
    File("fontconfig-config", "/etc/fonts/fonts.conf"),
    Package("fonts-inter"),
    Fallback(programs::CHROMIUM),
];

/// For an HTTP proxy, and for the certificates of registries.
pub(super) const PROXY: &[Need] = &[
    Program("openssl", "openssl"),
    Program("tinyproxy-bin", "tinyproxy"),
];

/// For the disks of cameras and of Windows, on a kernel without their drivers.
pub(super) const FOREIGN_DISKS: &[Need] = &[
    Package("exfat-fuse"),
    Program("exfatprogs", "mkfs.exfat"),
    Program("ntfs-3g", "mkntfs"),
];

/// For ZooKeeper, and for the certificates of the stores.
pub(super) const STORES: &[Need] = &[
    Program("default-jre-headless", "java"),
    Program("openssl", "openssl"),
];

/// For an ACME server, a name server, and the clients that check certificates.
pub(super) const ACME: &[Need] = &[
    Program("curl", "curl"),
    Program("knot-dnsutils", "kdig"),
    Program("libnss3-tools", "certutil"),
    Program("openssl", "openssl"),
    Program("pebble", "pebble"),
    Fallback(programs::KNOT),
];

pub(super) const LOAD_GENERATOR: &[Need] = &[Program("nghttp2-client", "h2load")];

/// For a container image of Debian.
pub(super) const BASE_IMAGE: &[Need] = &[Program("mmdebstrap", "mmdebstrap")];

/// What Docker's engine links to or calls, beside containerd and runc.
pub(super) const ENGINE: &[Need] = &[Package("iptables"), Package("libdevmapper1.02.1")];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_missing_package_is_named_once() {
        let needs = [
            Program("dash", "sh"),
            Program("absent", "no-such-program"),
            File("absent", "/no/such/file"),
            Package("no-such-package"),
        ];
        assert_eq!(Missing::of(&needs).packages, ["absent", "no-such-package"]);
    }
}
