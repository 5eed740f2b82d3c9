//! Programs that tests use and that the machine does not need: fetched from Debian, PyPI and conda-forge by their own clients, kept below
//! `target/lab/tools`, and never installed.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail, ensure};

use crate::{
    command::{call, run},
    docker::{on_path, path_with},
    paths::tools,
    setup,
};

/// The release whose packages are taken, whatever release the machine has: they need no newer C library than Debian 12's.
const SUITE: &str = "trixie";
const KEYS: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// The folder with the files of a package of Debian 13, unpacked.
///
/// # Errors
/// When the package cannot be had from the machine's own mirror.
pub fn debian(package: &str) -> Result<PathBuf> {
    once(&format!("debian-{package}"), SUITE, |folder| {
        unpack(folder, &[package])
    })
}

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
/// When one cannot be had from the machine's own mirror.
///
/// # Errors
/// When a package cannot be had.
pub fn debian_with_libraries(packages: &[&str]) -> Result<PathBuf> {
    let is_library = |name: &&str| {
        let is_for_others = name.contains("perl")
            || ["libllvm", "libz3", "libsystemd-shared"]
                .iter()
                .any(|start| name.starts_with(start));
        ["lib", "zlib", "python3"]
            .iter()
            .any(|start| name.starts_with(start))
            && !is_for_others
    };
    let names = packages.join(" ");
    once(
        &format!("debian-{}-whole", packages.join("-")),
        &format!("{SUITE} {names}"),
        |folder| {
            let config = tools().join("apt/apt.conf");
            configure(&config, "")?;
            run(apt_get(&config).arg("update")).ok()?;
            let mut simulate = Command::new("apt-get");
            simulate
                .env("APT_CONFIG", &config)
                .args(["install", "--simulate", "--no-install-recommends"]);
            let said = run(simulate.args(packages)).ok()?;
            let needed = said
                .lines()
                .filter_map(|line| line.strip_prefix("Inst ")?.split(' ').next());
            let all: Vec<&str> = needed
                .filter(|name| is_library(name) || packages.contains(name))
                .collect();
            unpack(folder, &all)
        },
    )
}

/// The folder with the files of some packages of Debian 13, unpacked into one another.
///
/// # Errors
/// When one cannot be had from the machine's own mirror.
pub(crate) fn debian_together(name: &str, packages: &[&str]) -> Result<PathBuf> {
    let stamp = format!("{SUITE} {}", packages.join(" "));
    once(&format!("debian-{name}"), &stamp, |folder| {
        unpack(folder, packages)
    })
}

/// The folder with the files of some packages of Debian 13 for the boards' architecture, unpacked into one another.
///
/// # Errors
/// When one cannot be had from the machine's own mirror.
pub fn debian_for_boards(name: &str, packages: &[&str]) -> Result<PathBuf> {
    let stamp = format!("{SUITE} {}", packages.join(" "));
    once(&format!("debian-{name}-arm64"), &stamp, |folder| {
        let for_arm64 = "APT::Architecture \"arm64\";\nAPT::Architectures \"arm64\";\n";
        unpack_by(&tools().join("apt-arm64/apt.conf"), for_arm64, folder, packages)
    })
}

fn unpack(folder: &Path, packages: &[&str]) -> Result<()> {
    unpack_by(&tools().join("apt/apt.conf"), "", folder, packages)
}

/// `settings`: more lines for apt's `config`.
fn unpack_by(config: &Path, settings: &str, folder: &Path, packages: &[&str]) -> Result<()> {
    let download = || {
        ensure!(config.is_file(), "there is no list of packages yet");
        let mut command = apt_get(config);
        command.arg("download").args(packages).current_dir(folder);
        run(&mut command).ok().map(drop)
    };
    // The lists may be older than the packages.
    try_twice(folder, download, || {
        configure(config, settings)?;
        let updated = run(apt_get(config).arg("update")).ok();
        updated
            .context("cannot get Debian 13's list of packages")
            .map(drop)
    })?;
    let files = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    let archives: Vec<PathBuf> = files.collect();
    ensure!(!archives.is_empty(), "apt-get left no {}", packages.join(" "));
    for archive in archives {
        call(
            "dpkg",
            &["--extract".as_ref(), archive.as_os_str(), folder.as_os_str()],
        )?;
        fs::remove_file(archive)?;
    }
    Ok(())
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
        let own = conda_or_advice("nodejs", "apt-get install npm")?.join("bin");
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
    let (folder, done) = (tools().join(name), tools().join(format!("{name}.stamp")));
    let is_filled =
        || fs::read_to_string(&done).is_ok_and(|filled_for| filled_for == stamp) && folder.is_dir();
    // Every lab asks for its tools when it starts, and must not wait for other downloads.
    if is_filled() {
        return Ok(folder);
    }
    fs::create_dir_all(tools())?;
    let lock = fs::File::create(tools().join("lock"))?;
    lock.lock()?;
    if is_filled() {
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

/// The server that the machine gets Debian's packages from.
pub(crate) fn mirror() -> Result<String> {
    let ask = || {
        let format = ["indextargets", "--format", "$(LABEL) $(COMPONENT) $(SITE)"];
        run(Command::new("apt-get").args(format).arg("Created-By: Packages")).ok()
    };
    let first = |known: String| {
        let found = known.lines().find_map(|line| line.strip_prefix("Debian main "));
        found.map(str::to_owned)
    };
    if let Some(mirror) = first(ask()?) {
        return Ok(mirror);
    }
    // A machine that never asked for its lists doesn't know whose they are.
    run(Command::new("apt-get").args(["--quiet=2", "update"])).ok()?;
    first(ask()?).context("this machine's apt has no source of Debian's main packages")
}

/// Writes a configuration for apt that knows [`SUITE`] only, and keeps all that it learns to itself.
fn configure(config: &Path, settings: &str) -> Result<()> {
    let apt = config.parent().context("a file without a folder")?;
    for folder in ["lists/partial", "cache/archives/partial", "sources"] {
        fs::create_dir_all(apt.join(folder))?;
    }
    fs::write(apt.join("status"), "")?;
    let source = format!(
        "Types: deb\nURIs: {}\nSuites: {SUITE}\nComponents: main\nSigned-By: {KEYS}\n",
        mirror()?
    );
    fs::write(apt.join("sources/debian.sources"), source)?;
    let apt = apt.display().to_string();
    ensure!(
        !apt.contains('"'),
        "apt can't read a path with quotation marks: {apt}"
    );
    let text = format!(
        "Dir::State::Lists \"{apt}/lists\";\nDir::State::status \"{apt}/status\";\nDir::Cache \"{apt}/cache\";\n\
         Dir::Etc::sourcelist \"/dev/null\";\nDir::Etc::sourceparts \"{apt}/sources\";\nAPT::Sandbox::User \"root\";\n"
    );
    fs::write(config, text + settings).map_err(Into::into)
}

fn apt_get(config: &Path) -> Command {
    let mut command = Command::new("apt-get");
    command.arg("--quiet=2").env("APT_CONFIG", config);
    command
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
