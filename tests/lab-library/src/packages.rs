//! Programs that tests use and that the machine does not need: fetched from Debian, PyPI and conda-forge by their own clients, kept below
//! `target/lab/tools`, and never installed.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};

use crate::{
    apt::{self, SUITE},
    command::{call, run},
    docker::{on_path, path_with},
    paths::tools,
    setup,
};

/// The folder with the files of a package of Debian 13, unpacked.
///
/// # Errors
/// When the package cannot be had from the machine's own mirror.
pub fn debian(package: &str) -> Result<PathBuf> {
    once(&format!("debian-{package}"), SUITE, |folder| {
        apt::IMAGE.unpack(folder, &[package])
    })
}

/// Shell lines that hide this machine's own Docker Compose in the current mount namespace.
pub const HIDE_DOCKER_PLUGINS: &str =
    "for folder in /usr/lib/docker /usr/libexec/docker /usr/local/lib/docker /usr/local/libexec/docker; do
    if [ -d $folder ]; then mount -t tmpfs none $folder; fi
done";

/// Debian 13's Docker Compose, which Bramble's image has too.
///
/// # Errors
/// As for [`debian`].
pub fn compose() -> Result<PathBuf> {
    debian("docker-compose")?;
    Ok(docker_plugins().join("docker-compose"))
}

/// A current Docker Compose, as users have it on their computers; none on a machine without micromamba.
///
/// # Errors
/// When its package cannot be had.
pub fn current_compose() -> Result<Option<PathBuf>> {
    let folder = on_path("micromamba")
        .map(|_| conda("docker-compose=5"))
        .transpose()?;
    Ok(folder.map(|folder| folder.join("bin/docker-compose")))
}

/// The folder of the docker command's plugins that has [`compose`], which `cargo lab setup` fetches.
pub(crate) fn docker_plugins() -> PathBuf {
    tools().join("debian-docker-compose/usr/libexec/docker/cli-plugins")
}

/// The folder with the files of some packages of Debian 13, and of the libraries that they need.
///
/// # Errors
/// When a package cannot be had.
pub fn debian_with_libraries(packages: &[&str]) -> Result<PathBuf> {
    let name = format!("debian-{}-whole", packages.join("-"));
    let stamp = format!("{SUITE} {}", packages.join(" "));
    once(&name, &stamp, |folder| {
        apt::IMAGE.unpack_with_libraries(folder, packages)
    })
}

/// The folder with the files of some packages of Debian 13, unpacked into one another.
///
/// # Errors
/// When one cannot be had from the machine's own mirror.
pub(crate) fn debian_together(name: &str, packages: &[&str]) -> Result<PathBuf> {
    let stamp = format!("{SUITE} {}", packages.join(" "));
    once(&format!("debian-{name}"), &stamp, |folder| {
        apt::IMAGE.unpack(folder, packages)
    })
}

/// The folder with the files of some packages of Debian 13 for the boards' architecture, unpacked into one another.
///
/// # Errors
/// When one cannot be had from the machine's own mirror.
pub fn debian_for_boards(name: &str, packages: &[&str]) -> Result<PathBuf> {
    let stamp = format!("{SUITE} {}", packages.join(" "));
    once(&format!("debian-{name}-arm64"), &stamp, |folder| {
        apt::BOARDS.unpack(folder, packages)
    })
}

/// The folder of a Python environment with these packages of PyPI, and with what `more` adds to it. `requirements` is pip's
/// file of that name; another text makes another environment.
///
/// # Errors
/// When a package cannot be had, or those of `more`.
pub fn python(name: &str, requirements: &str, more: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    setup::python()?;
    once(&format!("python-{name}"), requirements, |folder| {
        // Debian's own, which always goes with its venv module. Environments can't be moved: this is the final place.
        call(
            "/usr/bin/python3",
            &["-m".as_ref(), "venv".as_ref(), folder.as_os_str()],
        )?;
        let wanted = folder.join("requirements.txt");
        fs::write(&wanted, requirements)?;
        // Python compiles by itself what is used, which is little of it.
        pip(folder, &["install", "--no-compile", "--requirement"], &wanted)?;
        more(folder)
    })
}

/// Calls an environment's pip with a path as the last word.
///
/// # Errors
/// When pip fails.
pub fn pip(environment: &Path, args: &[&str], path: &Path) -> Result<()> {
    let mut command = Command::new(environment.join("bin/pip"));
    command.args(["--quiet", "--disable-pip-version-check"]);
    run(command.args(args).arg(path)).ok().map(drop)
}

/// A program from the PATH, or else from conda-forge's package of the same name.
///
/// # Errors
/// When it is missing and cannot be had; the message names `by_hand`, the command that installs it otherwise.
pub fn program(name: &str, by_hand: &str) -> Result<PathBuf> {
    if let Some(installed) = on_path(name) {
        return Ok(installed);
    }
    Ok(conda_or_advice(name, by_hand)?.join("bin").join(name))
}

/// A command for npm or a script of Node.js. A machine without npm gets conda-forge's.
///
/// # Errors
/// When npm is missing and cannot be had.
pub fn with_node(program: &Path) -> Result<Command> {
    let mut command = Command::new(program);
    if on_path("npm").is_none() {
        let own = conda_or_advice("nodejs=26", "nvm install 26")?.join("bin");
        command.env("PATH", path_with(own)?);
    }
    Ok(command)
}

/// The folder of an environment with a package of conda-forge: `NAME` or `NAME=VERSION`.
pub fn conda(package: &str) -> Result<PathBuf> {
    let name = package.replace('=', "-");
    once(&format!("conda-{name}"), package, |folder| {
        // micromamba refuses an existing folder that is not an environment.
        fs::remove_dir(folder)?;
        let mut create = Command::new("micromamba");
        create.args([
            "create",
            "--yes",
            "--quiet",
            "--override-channels",
            "--channel=conda-forge",
        ]);
        run(create.arg("--prefix").arg(folder).arg(package))
            .ok()
            .map(drop)
    })
}

fn conda_or_advice(name: &str, by_hand: &str) -> Result<PathBuf> {
    match conda(name) {
        Err(_) if on_path("micromamba").is_none() => {
            bail!("{name} not found: run `{by_hand}`, or install micromamba")
        }
        other => other,
    }
}

/// Fills a folder below the tools, unless it was filled for the same `stamp` before. Callers take turns.
///
/// # Errors
/// Those of `fill`, or when the folder can't be made.
pub fn once(name: &str, stamp: &str, fill: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    let folder = tools().join(name);
    let done = stamp_file(name);
    // Every lab asks for its tools when it starts, and must not wait for other downloads.
    if is_filled(name, stamp) {
        return Ok(folder);
    }
    fs::create_dir_all(tools())?;
    let lock = fs::File::create(tools().join("lock"))?;
    lock.lock()?;
    if is_filled(name, stamp) {
        return Ok(folder);
    }
    fs::write(&done, "")?;
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir(&folder)?;
    fill(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    fs::write(done, stamp)?;
    Ok(folder)
}

/// Whether [`once`] has nothing to do.
pub(crate) fn is_filled(name: &str, stamp: &str) -> bool {
    fs::read_to_string(stamp_file(name)).is_ok_and(|filled_for| filled_for == stamp)
        && tools().join(name).is_dir()
}

fn stamp_file(name: &str) -> PathBuf {
    tools().join(format!("{name}.stamp"))
}
