//! Packages of this machine's own distribution. `cross/host-packages` installs them, and refuses services.

use std::{
    fs,
    io::{BufRead, BufReader, pipe},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail, ensure};

use crate::{
    command::run,
    paths::{repository, tools},
};

pub(super) fn installed(package: &str) -> bool {
    let asked = run(Command::new("dpkg-query").args(["--show", "--showformat=${db:Status-Status}", package]));
    asked.ok().is_ok_and(|status| status == "installed")
}

/// Whether `/etc/os-release` has this line.
pub(super) fn system_is(wanted: &str) -> bool {
    let system = fs::read_to_string("/etc/os-release").unwrap_or_default();
    system.lines().any(|line| line == wanted)
}

pub(super) fn script(verb: &str) -> Command {
    let mut command = Command::new(repository().join("cross/host-packages"));
    command.arg(verb).stdin(Stdio::null());
    command
}

/// Fails if apt can't install the packages.
pub(super) fn check(packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let checked = run(script("check").args(packages));
    ensure!(
        checked.success(),
        "apt cannot install {}: check its sources, which on Ubuntu must include universe\n{}",
        packages.join(" "),
        checked.stderr.trim_end()
    );
    Ok(())
}

/// Installs packages, and tells the progress.
pub(super) fn install(packages: &[&str], mut tell: impl FnMut(&str)) -> Result<()> {
    let names = packages.join(" ");
    tell(&format!("installing {names}"));

    let (output, writer) = pipe()?;
    let mut child = script("install")
        .args(packages)
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let mut last = String::new();
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        tell(&line);
        last = line;
    }

    ensure!(child.wait()?.success(), "cannot install {names}: {last}");
    Ok(())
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
