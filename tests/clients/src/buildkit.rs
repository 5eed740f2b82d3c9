//! An image with a real BuildKit, for `docker buildx create --driver docker-container`.
//!
//! The published image is out of a test's reach, and no distribution has BuildKit's daemon as a package. But Docker's engine has BuildKit inside and
//! offers it at its own socket: so `buildkitd` in this image is that engine, and `buildctl` passes clients on to it. `BUILDKIT_BIN` names a folder with
//! both programs as built from BuildKit's source, which are taken instead.

use std::{
    collections::BTreeSet,
    env, fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use lab::{Board, packages, run};

/// The name that buildx asks for when nothing is said.
const NAME: &str = "moby/buildkit:buildx-stable-1";
const DAEMON: &str = include_str!("../buildkit/buildkitd");
const CLIENT: &str = include_str!("../buildkit/buildctl.rs");

/// Gives a board the image.
///
/// # Errors
/// When a part of it can't be had or made, or the board does not take it.
pub fn import(board: &Board) -> Result<()> {
    let archive = archive()?.display().to_string();
    let import = [
        "import",
        "--change",
        "ENTRYPOINT [\"/bin/buildkitd\"]",
        "--change",
        "ENV PATH=/bin",
        archive.as_str(),
        NAME,
    ];
    board.docker(&import).ok().map(drop)
}

/// The image's files as an archive for `docker import`.
fn archive() -> Result<PathBuf> {
    if let Some(built) = env::var_os("BUILDKIT_BIN").map(PathBuf::from) {
        let programs = [built.join("buildkitd"), built.join("buildctl"), on_path("runc")?];
        let times = programs.iter().map(|program| fs::metadata(program)?.modified());
        let times: Vec<_> = times
            .collect::<Result<_, _>>()
            .context("a program of BUILDKIT_BIN")?;
        let stamp = format!("{programs:?}{times:?}");
        return packed("buildkit-built", &stamp, &programs, |_, _| Ok(()));
    }
    let programs = [
        packages::debian("docker.io")?.join("usr/sbin/dockerd"),
        on_path("containerd")?,
        on_path("containerd-shim-runc-v2")?,
        on_path("runc")?,
    ];
    packed(
        "buildkit",
        &format!("{DAEMON}{CLIENT}"),
        &programs,
        |folder, bin| {
            fs::write(bin.join("buildkitd"), DAEMON)?;
            fs::set_permissions(bin.join("buildkitd"), fs::Permissions::from_mode(0o755))?;
            compile(folder, &bin.join("buildctl"))
        },
    )
}

/// An archive with BusyBox, programs, their libraries, and what `more` puts beside them.
fn packed(
    name: &str,
    stamp: &str,
    programs: &[PathBuf],
    more: impl Fn(&Path, &Path) -> Result<()>,
) -> Result<PathBuf> {
    let folder = packages::once(name, stamp, |folder| {
        let root = folder.join("root");
        for dir in [
            "bin", "dev", "etc", "lib64", "proc", "run", "sys", "tmp", "var/lib",
        ] {
            fs::create_dir_all(root.join(dir))?;
        }
        fs::write(root.join("etc/passwd"), "root:x:0:0:root:/root:/bin/sh\n")?;
        fs::write(root.join("etc/group"), "root:x:0:\n")?;
        let bin = root.join("bin");
        busybox(&bin)?;
        for program in programs {
            let name = program.file_name().context("a program without a name")?;
            fs::copy(program, bin.join(name))?;
        }
        for library in libraries(programs) {
            let place = root.join(library.strip_prefix("/")?);
            fs::create_dir_all(place.parent().context("a library without a folder")?)?;
            fs::copy(&library, place)?;
        }
        more(folder, &bin)?;
        let mut tar = Command::new("tar");
        tar.args(["--create", "--file"]).arg(folder.join("image.tar"));
        run(tar.arg("--directory").arg(&root).arg(".")).ok()?;
        fs::remove_dir_all(root).map_err(Into::into)
    })?;
    Ok(folder.join("image.tar"))
}

fn on_path(program: &str) -> Result<PathBuf> {
    let mut shell = Command::new("sh");
    shell.env("PATH", lab::programs::path());
    let found = run(shell.args(["-c", &format!("command -v {program}")]));
    found.ok().map(PathBuf::from)
}

fn busybox(bin: &Path) -> Result<()> {
    let program = on_path("busybox")?;
    fs::copy(&program, bin.join("busybox"))?;
    let names = run(Command::new(program).arg("--list")).ok()?;
    for name in names.lines().filter(|name| *name != "busybox") {
        symlink("busybox", bin.join(name))?;
    }
    Ok(())
}

/// The shared libraries of programs, and what loads them.
fn libraries(programs: &[PathBuf]) -> BTreeSet<PathBuf> {
    // It fails if one of them is static, and lists those of the others all the same.
    let listed = run(Command::new("ldd").args(programs)).stdout;
    let words = listed
        .split_whitespace()
        .filter(|word| word.starts_with('/') && !word.ends_with(':'));
    words.map(PathBuf::from).collect()
}

fn compile(folder: &Path, program: &Path) -> Result<()> {
    let source = folder.join("buildctl.rs");
    fs::write(&source, CLIENT)?;
    let mut rustc = Command::new(env::var("RUSTC").unwrap_or_else(|_| "rustc".to_owned()));
    rustc.args([
        "--edition=2024",
        "-O",
        "-Ctarget-feature=+crt-static",
        "-Cstrip=symbols",
        "-Cpanic=abort",
    ]);
    run(rustc.arg("-o").arg(program).arg(source)).ok().map(drop)
}
