//! Downloads and unpacks Debian's packages, with an apt whose sources and lists are below `target/lab/tools`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, ensure};

use crate::{
    command::run,
    paths::{repository, tools},
};

/// The release of Bramble's image.
pub(crate) const SUITE: &str = "trixie";

/// The packages of one release of Debian, for one architecture.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Archive {
    suite: &'static str,
    architecture: &'static str,
}

/// The image's release, for this machine.
pub(crate) const IMAGE: Archive = Archive {
    suite: SUITE,
    architecture: if cfg!(target_arch = "aarch64") {
        "arm64"
    } else {
        "amd64"
    },
};
/// The image's release, for boards.
pub(crate) const BOARDS: Archive = Archive {
    architecture: "arm64",
    ..IMAGE
};
/// The release after the image's.
pub(crate) const NEXT: Archive = Archive {
    suite: "forky",
    ..IMAGE
};

impl Archive {
    /// Unpacks packages into an empty folder.
    pub(crate) fn unpack(self, folder: &Path, packages: &[&str]) -> Result<()> {
        try_twice(folder, || self.extract(folder, packages), || self.update())
    }

    /// Unpacks packages into an empty folder, with all the libraries that they need.
    pub(crate) fn unpack_with_libraries(self, folder: &Path, packages: &[&str]) -> Result<()> {
        let fill = || {
            let mut simulate = self.apt_get()?;
            simulate.args(["install", "--simulate", "--no-install-recommends"]);
            let plan = run(simulate.args(packages)).ok()?;

            let needed = planned(&plan).filter(|name| is_library(name) || packages.contains(name));
            self.extract(folder, &needed.collect::<Vec<_>>())
        };
        try_twice(folder, fill, || self.update())
    }

    fn extract(self, folder: &Path, packages: &[&str]) -> Result<()> {
        run(self.apt_get()?.arg("download").args(packages).current_dir(folder)).ok()?;

        let files = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
        let archives: Vec<PathBuf> = files.collect();
        ensure!(!archives.is_empty(), "apt-get left no {}", packages.join(" "));
        for archive in archives {
            run(Command::new("dpkg").arg("--extract").arg(&archive).arg(folder)).ok()?;
            fs::remove_file(archive)?;
        }
        Ok(())
    }

    fn folder(self) -> PathBuf {
        tools().join(format!("apt-{}-{}", self.suite, self.architecture))
    }

    fn apt_get(self) -> Result<Command> {
        let config = self.folder().join("apt.conf");
        ensure!(config.is_file(), "there is no list of packages yet");
        let mut command = Command::new("apt-get");
        command.args(["--quiet", "--config-file"]).arg(config);
        Ok(command)
    }

    /// Fetches the list of packages, unless it is there.
    pub(crate) fn fetch_list(self) -> Result<()> {
        self.apt_get().map(drop).or_else(|_| self.update())
    }

    fn update(self) -> Result<()> {
        fs::create_dir_all(self.folder())?;
        let turn = fs::File::open(self.folder())?;
        turn.lock()?;

        let updated = run(debian_archive()
            .arg("apt")
            .arg(self.folder())
            .args([self.suite, self.architecture]));
        ensure!(
            updated.success(),
            "cannot get the list of packages of Debian {}: check the network and apt's proxy\n{}",
            self.suite,
            updated.stderr.trim_end()
        );
        Ok(())
    }
}

/// The packages that `apt-get install --simulate` would install.
fn planned(plan: &str) -> impl Iterator<Item = &str> {
    plan.lines()
        .filter_map(|line| line.strip_prefix("Inst ")?.split(' ').next())
}

fn is_library(package: &str) -> bool {
    let starts_with = |prefixes: [&str; 3]| prefixes.iter().any(|prefix| package.starts_with(prefix));
    let is_unused = package.contains("perl") || starts_with(["libllvm", "libz3", "libsystemd-shared"]);
    starts_with(["lib", "zlib", "python3"]) && !is_unused
}

/// Fills an empty folder; if that fails, again after `mend`, without what the first try left: half a file, or a package of an older list.
fn try_twice(folder: &Path, fill: impl Fn() -> Result<()>, mend: impl FnOnce() -> Result<()>) -> Result<()> {
    if fill().is_ok() {
        return Ok(());
    }
    mend()?;
    fs::remove_dir_all(folder)?;
    fs::create_dir(folder)?;
    fill()
}

/// The server that the machine gets Debian's packages from.
pub(crate) fn mirror() -> Result<String> {
    run(debian_archive().arg("mirror")).ok()
}

fn debian_archive() -> Command {
    Command::new(repository().join("cross/debian-archive"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn a_second_try_finds_nothing_of_the_first() {
        let folder = std::env::temp_dir().join(format!("lab-packages-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        let tries = Cell::new(0);
        let fill = || -> Result<()> {
            tries.set(tries.get() + 1);
            fs::write(folder.join(format!("{}.deb", tries.get())), "half")?;
            ensure!(tries.get() == 2, "the connection was lost");
            Ok(())
        };
        try_twice(&folder, fill, || Ok(())).unwrap();
        let files = fs::read_dir(&folder).unwrap();
        let names: Vec<_> = files.map(|file| file.unwrap().file_name()).collect();
        assert_eq!(names, ["2.deb"]);
        fs::remove_dir_all(folder).unwrap();
    }
}
