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
    packages::once,
    paths::tools,
};

/// Packages that are unpacked into one folder, with their libraries.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bundle {
    name: &'static str,
    archive: Archive,
    packages: &'static [&'static str],
    programs: &'static [&'static str],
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

pub(crate) const RUNTIMES: Bundle = Bundle {
    name: "runtimes",
    archive: apt::IMAGE,
    packages: &["crun", "runc"],
    programs: &["crun", "runc"],
};

pub(crate) const REGISTRY: Bundle = Bundle {
    name: "registry",
    archive: apt::IMAGE,
    packages: &["docker-registry"],
    programs: &["docker-registry"],
};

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
    /// Puts the programs into [`folder`]. Returns whether they had to be fetched.
    pub(crate) fn provide(&self, mut tell: impl FnMut(&str)) -> Result<bool> {
        // The programs contain the path of their libraries, so a repository that has moved needs new ones.
        let stamp = format!("{self:?} {}", tools().display());
        let mut fetched = false;
        let root = once(&format!("programs-{}", self.name), &stamp, |root| {
            tell(&format!(
                "unpacking {} into target/lab/tools",
                self.packages.join(" ")
            ));
            fetched = true;
            self.unpack(root)
        })?;

        for name in self.programs {
            link(&find(&root, name)?, name)?;
        }
        Ok(fetched)
    }

    fn unpack(&self, root: &Path) -> Result<()> {
        self.archive
            .unpack_with_libraries(root, &[self.packages, &["patchelf"]].concat())?;
        for name in self.programs {
            let program = find(root, name)?;
            if lacks_libraries(&program) {
                use_unpacked_libraries(root, &program)?;
            }
        }
        Ok(())
    }
}

fn find(root: &Path, name: &str) -> Result<PathBuf> {
    let places = ["usr/sbin", "usr/bin"].map(|folder| root.join(folder).join(name));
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

    let mut patchelf = Command::new(&loader);
    patchelf
        .arg("--library-path")
        .arg(&libraries)
        .arg(find(root, "patchelf")?);
    patchelf.arg("--set-interpreter").arg(&loader);
    // Unlike RUNPATH, RPATH also applies to the libraries' own dependencies.
    patchelf.args(["--force-rpath", "--set-rpath"]).arg(&libraries);
    run(patchelf.arg(program)).ok().map(drop)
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
