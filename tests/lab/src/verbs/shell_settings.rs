//! The file `env` of a lab, which points a shell at the lab's cluster and at the unpacked programs.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use lab::{Lab, cargo::daemon_binary, docker_command, packages, programs, typed_words};

/// The file to read with the shell's command `.`.
pub fn path(lab: &Lab) -> PathBuf {
    lab.name().dir().join("env")
}

pub fn write(lab: &Lab) -> Result<()> {
    let mut commands = vec![daemon_binary(), docker_command()];
    // The demo does without Compose, and has said so.
    commands.extend(packages::compose());

    // These precede the machine's own commands, which may be too old. Its system tools keep their place.
    let folders = commands.iter().filter_map(|command| command.parent());
    let first: Vec<String> = folders.map(quoted).collect();
    let text = format!(
        "export DOCKER_HOST={}\nexport PATH={}:\"$PATH\":{}\n",
        typed_words(&[&lab.board(1).docker_host()]),
        first.join(":"),
        quoted(&programs::folder()),
    );

    let file = path(lab);
    fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
}

/// A path as one word of the shell.
pub fn quoted(path: &Path) -> String {
    typed_words(&[&path.to_string_lossy()])
}
