//! Programs whose packages would give this machine a service. They are Debian 13's, as in Bramble's image,
//! unpacked below `target/lab/tools` and linked into its folder `bin`.

use std::{
    env,
    ffi::OsString,
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::{
    apt::{self, Archive},
    command::run,
    packages::{is_filled, once},
    paths::tools,
};

/// Packages that are unpacked into one folder, with their libraries.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bundle {
    name: &'static str,
    pub archive: Archive,
    packages: &'static [&'static str],
    pub programs: &'static [&'static str],
}

const CONTAINERD: Bundle = Bundle {
    name: "containerd",
    archive: apt::IMAGE,
    packages: &["containerd"],
    programs: &["containerd", "containerd-shim-runc-v2", "ctr"],
};

const CONTAINERD_2: Bundle = Bundle {
    name: "containerd-2",
    archive: apt::NEXT,
    ..CONTAINERD
};

pub(crate) const RUNTIMES: Bundle = Bundle::new("runtimes", &["crun", "runc"], &["crun", "runc"]);
pub(crate) const REGISTRY: Bundle = Bundle::new("registry", &["docker-registry"], &["docker-registry"]);
pub(crate) const BUSYBOX: Bundle = Bundle::new("busybox", &["busybox-static"], &["busybox"]);
pub(crate) const IPROUTE: Bundle = Bundle::new("iproute", &["iproute2"], &["bridge", "ip", "ss", "tc"]);
pub(crate) const NFTABLES: Bundle = Bundle::new("nftables", &["nftables"], &["nft"]);
pub(crate) const KNOT: Bundle = Bundle::new("knot", &["knot"], &["knotd"]);
pub(crate) const CHROMIUM: Bundle = Bundle::new("chromium", &["chromium", "chromium-common"], &["chromium"]);
pub(crate) const EXT4: Bundle = Bundle::new(
    "ext4",
    &["e2fsprogs"],
    &[
        "chattr",
        "debugfs",
        "dumpe2fs",
        "e2fsck",
        "mke2fs",
        "mkfs.ext4",
        "resize2fs",
        "tune2fs",
    ],
);
pub(crate) const QEMU: Bundle = Bundle::new(
    "qemu",
    &[
        "ipxe-qemu",
        "qemu-system-arm",
        "qemu-system-common",
        "qemu-system-data",
        "qemu-system-x86",
        "qemu-utils",
        "seabios",
    ],
    &["qemu-img", "qemu-system-aarch64", "qemu-system-x86_64"],
);

/// Chromium's own folder. `usr/bin/chromium` is a script with absolute paths.
const CHROMIUM_FOLDER: &str = "usr/lib/chromium";

/// The containerd that `LAB_CONTAINERD` selects.
pub(crate) fn containerd() -> Result<Bundle> {
    match env::var("LAB_CONTAINERD").unwrap_or_default().as_str() {
        "" | "1" => Ok(CONTAINERD),
        "2" => Ok(CONTAINERD_2),
        other => bail!("invalid LAB_CONTAINERD={other}: use 1 for the image's containerd, or 2"),
    }
}

/// The folder with a link to each program: `target/lab/tools/bin`.
pub fn folder() -> PathBuf {
    tools().join("bin")
}

/// The `PATH` of boards: [`folder`], this process's `PATH`, and the folders that `su` leaves out.
pub fn path() -> OsString {
    let mut path = folder().into_os_string();
    path.push(":");
    path.push(env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into()));
    path.push(":/usr/sbin:/sbin");
    path
}

impl Bundle {
    const fn new(name: &'static str, packages: &'static [&str], programs: &'static [&str]) -> Self {
        Bundle {
            name,
            archive: apt::IMAGE,
            packages,
            programs,
        }
    }

    /// Whether [`folder`] has this bundle's programs.
    pub(crate) fn is_provided(&self) -> bool {
        let root = tools().join(self.folder_name());
        let is_linked =
            |name| fs::read_link(folder().join(name)).is_ok_and(|target| target.starts_with(&root));
        is_filled(&self.folder_name(), &self.stamp()) && self.programs.iter().all(is_linked)
    }

    /// Puts the programs into [`folder`].
    pub(crate) fn provide(&self, mut tell: impl FnMut(&str)) -> Result<()> {
        let root = once(&self.folder_name(), &self.stamp(), |root| {
            tell(&format!(
                "unpacking {} into target/lab/tools",
                self.packages.join(" ")
            ));
            self.unpack(root)
        })?;
        self.programs
            .iter()
            .try_for_each(|name| link(&find(&root, name)?, name))
    }

    fn folder_name(&self) -> String {
        format!("programs-{}", self.name)
    }

    /// The programs contain the path of their libraries, so a repository that has moved needs new programs.
    fn stamp(&self) -> String {
        format!("{self:?} {}", tools().display())
    }

    fn unpack(&self, root: &Path) -> Result<()> {
        self.archive
            .unpack_with_libraries(root, &[self.packages, &["patchelf"]].concat())?;

        if self.name == QEMU.name {
            // QEMU looks for its modules and firmware below this link, in place of the machine's root.
            symlink(root, root.join("usr/bin/qemu-bundle"))?;
        }

        let mut programs = self
            .programs
            .iter()
            .map(|name| find(root, name))
            .collect::<Result<Vec<_>>>()?;
        // Chromium does not start without this helper.
        programs.extend(find(root, "chrome_crashpad_handler"));
        programs
            .iter()
            .filter(|program| lacks_libraries(program))
            .try_for_each(|program| use_unpacked_libraries(root, program))
    }
}

fn find(root: &Path, name: &str) -> Result<PathBuf> {
    let places = [CHROMIUM_FOLDER, "usr/bin", "usr/sbin"].map(|folder| root.join(folder).join(name));
    let found = places.into_iter().find(|file| file.is_file());
    found.with_context(|| {
        format!(
            "{} has no {name}: remove the folder, and try again",
            root.display()
        )
    })
}

/// Whether a library of the program is missing on this machine, or too old.
fn lacks_libraries(program: &Path) -> bool {
    let listed = run(Command::new("ldd")
        .arg("--function-relocs")
        .arg(program)
        .env("LC_ALL", "C"));
    let output = listed.stdout + &listed.stderr;
    output.contains("not found") || output.contains("undefined symbol")
}

/// Writes the paths of the unpacked loader and libraries into a program. A wrapper would not do, because runc
/// and crun execute `/proc/self/exe`, and `LD_LIBRARY_PATH` would reach the programs that they start.
fn use_unpacked_libraries(root: &Path, program: &Path) -> Result<()> {
    let libraries = root.join(format!("usr/lib/{}-linux-gnu", env::consts::ARCH));
    let loader = libraries.join(match env::consts::ARCH {
        "aarch64" => "ld-linux-aarch64.so.1",
        _ => "ld-linux-x86-64.so.2",
    });

    let patchelf = || {
        let mut command = Command::new(&loader);
        command
            .arg("--library-path")
            .arg(&libraries)
            .arg(root.join("usr/bin/patchelf"));
        command
    };

    // Unlike RUNPATH, RPATH also applies to the dependencies of libraries, unless a library has a RUNPATH.
    let pulse = libraries.join("libpulse.so.0");
    if pulse.exists() {
        run(patchelf().arg("--remove-rpath").arg(pulse)).ok()?;
    }
    let search = env::join_paths([Path::new("$ORIGIN"), &libraries, &libraries.join("pulseaudio")])?;

    let mut command = patchelf();
    command.arg("--set-interpreter").arg(&loader);
    command.args(["--force-rpath", "--set-rpath"]).arg(search);
    run(command.arg(program)).ok().map(drop)
}

fn link(program: &Path, name: &str) -> Result<()> {
    let link = folder().join(name);
    if fs::read_link(&link).is_ok_and(|target| target == program) {
        return Ok(());
    }

    fs::create_dir_all(folder())?;
    let turn = fs::File::open(folder())?;
    turn.lock()?;

    // Replace the link in one step, as running labs use it.
    let draft = folder().join(".new");
    let _ = fs::remove_file(&draft);
    symlink(program, &draft)?;
    fs::rename(draft, &link).with_context(|| format!("cannot make {}", link.display()))
}
