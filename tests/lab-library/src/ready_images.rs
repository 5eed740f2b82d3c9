//! Images with the real programs of ready apps, from Debian and conda-forge, under the names of their makers' images.
//!
//! The makers' own start scripts are out of reach. Those in `programs/ready` read the same variables.

use std::{fs, os::unix::fs::symlink, path::Path};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::{Lab, images, packages, registry};

const ENTRYPOINT: &str = "bin/entrypoint.sh";
const RUN_COMMAND: &str = "#!/bin/sh\nexec \"$@\"\n";
const USERS: &str = "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\npostgres:x:70:70::/:/bin/sh\nmysql:x:71:71::/:/bin/sh\n\
                     mosquitto:x:72:72::/:/bin/sh\ngit:x:73:73::/var/lib/gitea/git:/bin/sh\n";
const GROUPS: &str = "root:x:0:\nnogroup:x:65534:\npostgres:x:70:\nmysql:x:71:\nmosquitto:x:72:\ngit:x:73:\n";
const UNNEEDED: [&str; 5] = [
    "usr/lib/postgresql/17/lib/bitcode",
    "usr/lib/git-core",
    "usr/share/doc",
    "usr/share/locale",
    "usr/share/man",
];

/// The stop signal of PostgreSQL's official image. After SIGTERM, the server waits for all its clients.
const FAST_SHUTDOWN: &str = "SIGINT";

struct Recipe {
    repository: &'static str,
    tag: &'static str,
    debian: &'static [&'static str],
    /// A program of conda-forge.
    conda: Option<&'static str>,
    /// A package of conda-forge that needs its libraries and data. They keep their path, which its programs contain.
    conda_package: Option<&'static str>,
    script: &'static str,
    user: &'static str,
    env: &'static [&'static str],
    command: &'static [&'static str],
    stop_signal: &'static str,
    /// Folders that become volumes, to which every user may write.
    folders: &'static [&'static str],
    /// Links, and their targets.
    links: &'static [(&'static str, &'static str)],
}

const PLAIN: Recipe = Recipe {
    repository: "",
    tag: "latest",
    debian: &[],
    conda: None,
    conda_package: None,
    script: RUN_COMMAND,
    user: "",
    env: &[],
    command: &[],
    stop_signal: "SIGTERM",
    folders: &[],
    links: &[],
};

const RECIPES: [Recipe; 9] = [
    Recipe {
        repository: "library/postgres",
        tag: "17",
        debian: &["postgresql-17", "postgresql-client-17", "tzdata"],
        script: include_str!("../programs/ready/postgres.sh"),
        env: &["PGDATA=/var/lib/postgresql/data", "TZ=UTC"],
        stop_signal: FAST_SHUTDOWN,
        ..PLAIN
    },
    Recipe {
        repository: "library/mariadb",
        tag: "11.8",
        debian: &["mariadb-server-core", "mariadb-client-core", "mariadb-client"],
        script: include_str!("../programs/ready/mariadb.sh"),
        ..PLAIN
    },
    Recipe {
        repository: "library/eclipse-mosquitto",
        tag: "2",
        debian: &["mosquitto", "mosquitto-clients"],
        ..PLAIN
    },
    Recipe {
        repository: "servercontainers/samba",
        debian: &["samba", "samba-libs", "samba-common-bin", "smbclient"],
        script: include_str!("../programs/ready/samba.sh"),
        ..PLAIN
    },
    Recipe {
        repository: "binwiederhier/ntfy",
        tag: "v2",
        debian: &["ntfy"],
        ..PLAIN
    },
    Recipe {
        repository: "miniflux/miniflux",
        debian: &["miniflux"],
        user: "nobody",
        env: &["LISTEN_ADDR=0.0.0.0:8080"],
        command: &["miniflux"],
        ..PLAIN
    },
    Recipe {
        repository: "kozea/radicale",
        tag: "3",
        debian: &["radicale", "tzdata"],
        links: &[
            ("app/bin/python", "/usr/bin/python3"),
            ("app/bin/radicale", "/usr/bin/radicale"),
        ],
        ..PLAIN
    },
    Recipe {
        repository: "gitea/gitea",
        tag: "1-rootless",
        debian: &["git", "bash"],
        conda: Some("gitea"),
        script: include_str!("../programs/ready/gitea.sh"),
        user: "git",
        env: &[
            "GITEA_WORK_DIR=/var/lib/gitea",
            "GITEA_CUSTOM=/etc/gitea",
            "HOME=/var/lib/gitea/git",
        ],
        folders: &["var/lib/gitea", "etc/gitea"],
        // For the hooks of its repositories.
        links: &[("usr/bin/env", "/bin/busybox")],
        ..PLAIN
    },
    Recipe {
        repository: "syncthing/syncthing",
        tag: "2",
        debian: &["libc6"],
        conda: Some("syncthing"),
        script: include_str!("../programs/ready/syncthing.sh"),
        env: &[
            "HOME=/var/syncthing",
            "STHOMEDIR=/var/syncthing/config",
            "STGUIADDRESS=0.0.0.0:8384",
            "STNOUPGRADE=1",
        ],
        ..PLAIN
    },
];

/// The next major version, which no ready app has, and Debian 13 lacks.
const NEXT_POSTGRES: Recipe = Recipe {
    repository: "library/postgres",
    tag: "18",
    debian: &["libc6"],
    conda_package: Some("postgresql=18"),
    script: include_str!("../programs/ready/postgres.sh"),
    env: &["PGDATA=/var/lib/postgresql/18/docker", "TZ=UTC"],
    stop_signal: FAST_SHUTDOWN,
    ..PLAIN
};

/// Puts the images into a lab's registry, which stands for Docker Hub.
///
/// # Errors
/// When a package cannot be had, or the registry does not take an image.
pub fn install(lab: &Lab) -> Result<()> {
    RECIPES
        .iter()
        .try_for_each(|recipe| ReadyImage::install(lab, recipe.repository).map(drop))
}

/// One of the images, in a lab's registry.
pub struct ReadyImage(images::Image);

impl ReadyImage {
    /// Puts an image such as `gitea/gitea` or `library/postgres:18` into the registry.
    ///
    /// # Errors
    /// When a package cannot be had, or the registry does not take the image.
    pub fn install(lab: &Lab, name: &str) -> Result<Self> {
        ensure!(
            std::env::consts::ARCH == "x86_64",
            "the images of ready apps are only made on amd64"
        );
        let recipe = RECIPES.iter().chain([&NEXT_POSTGRES]).find(|recipe| {
            name == recipe.repository || name.split_once(':') == Some((recipe.repository, recipe.tag))
        });
        let recipe = recipe.with_context(|| format!("no ready image {name}"))?;
        let files = packages::debian_with_libraries(recipe.debian)?;
        let program = recipe
            .conda
            .map(|name| packages::program(name, &format!("micromamba install {name}")))
            .transpose()?;
        let package = recipe
            .conda_package
            .map(packages::conda)
            .transpose()
            .context("this image needs micromamba")?;
        let prefix = package.as_deref().unwrap_or(Path::new("/usr/lib/postgresql/17"));
        let path = format!("PATH={}/bin:/usr/sbin:/usr/bin:/bin", prefix.display());
        let env = [&[path.as_str()], recipe.env].concat();
        let defaults = json!({
            "Entrypoint": [format!("/{ENTRYPOINT}")],
            "Cmd": recipe.command,
            "User": recipe.user,
            "Env": env,
            "StopSignal": recipe.stop_signal,
        });
        let image = images::with_layer(recipe.repository, recipe.tag, &defaults, |root| {
            fill(root, recipe, &files, program.as_deref())?;
            package
                .as_deref()
                .map_or(Ok(()), |package| add_package(root, package))
        })?;
        registry::add(lab.name(), &image).map(|()| Self(image))
    }

    /// Moves the image's tag to a release whose command is a shell script, and returns the tag's new digest.
    ///
    /// # Errors
    /// When the registry does not take the image.
    pub fn release(&self, lab: &Lab, script: &str) -> Result<String> {
        let (image, digest) = images::with_command(&self.0, &["sh", "-ec", script])?;
        registry::add_release(lab.name(), &image).map(|()| digest)
    }
}

fn add_package(root: &Path, package: &Path) -> Result<()> {
    let inside = root.join(package.strip_prefix("/")?);
    fs::create_dir_all(&inside)?;
    for folder in ["bin", "lib", "share"] {
        registry::copy(&package.join(folder), &inside.join(folder))?;
    }
    Ok(())
}

fn fill(root: &Path, recipe: &Recipe, files: &Path, program: Option<&Path>) -> Result<()> {
    // Debian's settings in /etc are not those of the makers' images.
    registry::copy(&files.join("usr"), &root.join("usr"))?;
    for unneeded in UNNEEDED
        .map(|path| root.join(path))
        .iter()
        .filter(|path| path.exists())
    {
        fs::remove_dir_all(unneeded)?;
    }
    images::files(
        root,
        &[
            (ENTRYPOINT, 0o755, recipe.script),
            ("etc/passwd", 0o644, USERS),
            ("etc/group", 0o644, GROUPS),
        ],
    )?;
    if let (Some(program), Some(name)) = (program, recipe.conda) {
        fs::copy(program, root.join("bin").join(name))?;
    }
    for (link, target) in recipe.links.iter().chain(&[("lib64", "usr/lib64")]) {
        let link = root.join(link);
        link.parent().map_or(Ok(()), fs::create_dir_all)?;
        symlink(target, link)?;
    }
    for folder in recipe.folders.iter().map(|folder| root.join(folder)) {
        folder.parent().map_or(Ok(()), fs::create_dir_all)?;
        images::folder(&folder, 0o777)?;
    }
    Ok(())
}
