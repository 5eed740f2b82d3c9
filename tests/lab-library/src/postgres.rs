//! PostgreSQL: Debian's package as an image in the lab's registry, and its clients on the switch.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Result, ensure};

use crate::{Lab, images, packages, registry};

/// The server and its clients, with all that they link to.
const PACKAGES: [&str; 30] = [
    "postgresql-17",
    "postgresql-client-17",
    "tzdata",
    "libaudit1",
    "libc6",
    "libcap-ng0",
    "libcap2",
    "libcom-err2",
    "libgcc-s1",
    "libgssapi-krb5-2",
    "libicu76",
    "libk5crypto3",
    "libkeyutils1",
    "libkrb5-3",
    "libkrb5support0",
    "libldap2",
    "liblz4-1",
    "liblzma5",
    "libpam0g",
    "libpq5",
    "libreadline8t64",
    "libsasl2-2",
    "libssl3t64",
    "libstdc++6",
    "libsystemd0",
    "libtinfo6",
    "libxml2",
    "libxxhash0",
    "libzstd1",
    "zlib1g",
];
/// Files of these packages that the image does without.
const UNNEEDED: [&str; 5] = [
    "usr/lib/postgresql/17/lib/bitcode",
    "usr/lib/x86_64-linux-gnu/gconv",
    "usr/lib/aarch64-linux-gnu/gconv",
    "usr/share/doc",
    "usr/share/locale",
];
const PROGRAMS: &str = "usr/lib/postgresql/17/bin";
const LIBRARIES: &str = "usr/lib/x86_64-linux-gnu";
const LOADER: &str = "usr/lib64/ld-linux-x86-64.so.2";

/// PostgreSQL's clients, for a server that boards of a lab publish.
#[derive(Debug, Clone)]
pub struct Postgres {
    files: PathBuf,
    switch: PathBuf,
    /// The boards' addresses, with commas between them.
    hosts: String,
    log: PathBuf,
    image: images::Image,
}

impl Postgres {
    /// The image's name on boards. Its server runs as the user `postgres`, and has its files below `/data`.
    pub const IMAGE: &'static str = "postgresql:17";

    /// Puts the image into a lab's registry.
    ///
    /// # Errors
    /// When a package cannot be had, or the registry does not take the image.
    pub fn install(lab: &Lab) -> Result<Self> {
        ensure!(
            std::env::consts::ARCH == "x86_64",
            "the image with PostgreSQL is only made on amd64"
        );
        let files = packages::debian_together("postgresql", &PACKAGES)?;
        let image = images::with_layer("library/postgresql", "17", &defaults(), |root| fill(root, &files))?;
        registry::add(lab.name(), &image)?;
        let hosts: Vec<String> = lab
            .boards()
            .iter()
            .map(|board| board.address().to_string())
            .collect();
        Ok(Postgres {
            files,
            switch: lab.switch(),
            hosts: hosts.join(","),
            log: lab.name().logs().join("postgresql.log"),
            image,
        })
    }

    /// Writes the image's files for arm64 into a folder, and returns their archive for `docker import`. The programs are not on its `PATH`.
    ///
    /// # Errors
    /// When a package cannot be had.
    pub fn archive_for_boards(folder: &Path) -> Result<PathBuf> {
        let files =
            packages::debian_for_boards("postgresql", &[&PACKAGES[..], &["busybox-static"]].concat())?;
        let (root, archive) = (folder.join("postgresql"), folder.join("postgresql.tar"));
        fs::create_dir_all(&root)?;
        fill(&root, &files)?;
        symlink("usr/lib", root.join("lib"))?;
        symlink("usr/bin", root.join("bin"))?;
        for program in ["sh", "rm", "mv", "sync"] {
            symlink("busybox", root.join("usr/bin").join(program))?;
        }
        crate::run(
            Command::new("tar")
                .arg("--create")
                .arg("--file")
                .arg(&archive)
                .arg("--directory")
                .arg(&root)
                .arg("."),
        )
        .ok()?;
        Ok(archive)
    }

    /// Gives later releases another tag.
    pub fn with_tag(mut self, tag: &str) -> Self {
        tag.clone_into(&mut self.image.tag);
        self
    }

    /// Moves the image's tag to a release that runs a shell script, and returns the tag's new digest.
    ///
    /// # Errors
    /// When the registry does not take the image.
    pub fn release(&self, lab: &Lab, script: &str) -> Result<String> {
        let (image, digest) = images::with_command(&self.image, &["sh", "-c", script])?;
        registry::add_release(lab.name(), &image).map(|()| digest)
    }

    /// A client, such as `psql`, on the switch. It asks the first board that answers. What it complains about goes to a log.
    ///
    /// # Errors
    /// When there is no log.
    pub fn client(&self, program: &str) -> Result<Command> {
        let log = fs::File::options().create(true).append(true).open(&self.log)?;
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.switch.display()));
        // With its own libraries: this machine's may be older, or missing.
        command.arg(self.files.join(LOADER)).arg("--library-path");
        command
            .arg(self.files.join(LIBRARIES))
            .arg(self.files.join(PROGRAMS).join(program));
        command
            .env("PGHOST", &self.hosts)
            .env("PGUSER", "postgres")
            .env("PGCONNECT_TIMEOUT", "10");
        command.stdin(Stdio::null()).stderr(log);
        Ok(command)
    }
}

/// The defaults of its containers.
fn defaults() -> serde_json::Value {
    serde_json::json!({
        "User": "postgres",
        // Without a time zone, initdb compares the system's with all that there are.
        "Env": [format!("PATH=/{PROGRAMS}:/usr/bin:/bin"), "PGDATA=/data/postgresql", "TZ=UTC"],
        "Cmd": ["start-postgresql"],
        "ExposedPorts": { "5432/tcp": {} },
        // At another one it waits for its clients to leave.
        "StopSignal": "SIGINT",
    })
}

/// The files of the packages, and what their installation would add.
fn fill(root: &Path, files: &Path) -> Result<()> {
    registry::copy(files, root)?;
    for unneeded in UNNEEDED {
        if root.join(unneeded).exists() {
            fs::remove_dir_all(root.join(unneeded))?;
        }
    }
    symlink("usr/lib64", root.join("lib64"))?;
    // A new volume takes over the mode of the folder that it is mounted at.
    images::folder(&root.join("data"), 0o1777)?;
    images::files(
        root,
        &[
            (
                "etc/passwd",
                0o644,
                "root:x:0:0:root:/root:/bin/sh\npostgres:x:70:70::/data:/bin/sh\n",
            ),
            ("etc/group", 0o644, "root:x:0:\npostgres:x:70:\n"),
            // Not among the server's files: initdb syncs those, and what is added later may be lost with the board.
            (
                "etc/pg_hba.conf",
                0o644,
                "host all all all trust\nhost replication all all trust\n",
            ),
            (
                "usr/bin/start-postgresql",
                0o755,
                include_str!("../programs/postgres.sh"),
            ),
        ],
    )
}
