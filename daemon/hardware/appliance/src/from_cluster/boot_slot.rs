//! Boot settings go into a copy of the running slot, so that the slot that is known to start is never written.

use crate::slots::{self, Error, Paths, State, states};
use card::from_cluster::boot;
use model::board_settings::TriedSettings;
use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// The image's program that mounts and copies partitions.
const PROGRAM: &str = "usr/lib/bramble/boot-slot";
/// Its exit code for a file that does not exist.
const NO_SUCH_FILE: i32 = 3;

fn run(root: &Path, arguments: &[&std::ffi::OsStr]) -> Result<Output, Error> {
    let program = root.join(PROGRAM);
    let output = Command::new(&program)
        .args(arguments)
        .stdin(Stdio::null())
        .output();
    let output = output.map_err(Error::file("running", &program))?;

    if output.status.success() || output.status.code() == Some(NO_SUCH_FILE) {
        return Ok(output);
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(Error::Program(format!(
        "{}: {} ({})",
        program.display(),
        said.trim(),
        output.status
    )))
}

/// A file of the running slot's boot partition.
fn read(root: &Path, name: &str) -> Result<Option<Vec<u8>>, Error> {
    let output = run(root, &["read".as_ref(), name.as_ref()])?;
    Ok(output.status.success().then_some(output.stdout))
}

/// True if a device tree has a node or a property whose name ends like this. That is no proof, but catches a mistyped name.
fn has_name(tree: &[u8], name: &str) -> bool {
    let name = [name.as_bytes(), b"\0"].concat();
    tree.windows(name.len()).any(|window| window == name)
}

/// Checks that the overlays and modules exist. The firmware and systemd would skip unknown ones without a word.
pub(super) fn check(root: &Path, settings: &TriedSettings) -> Result<(), Error> {
    for (name, parameters) in boot::overlays(settings) {
        let Some(overlay) = read(root, &format!("overlays/{name}.dtbo"))? else {
            return Err(Error::Refused(format!(
                "its system has no overlay {name}: check the name in Raspberry Pi's list of overlays"
            )));
        };
        if let Some(unknown) = parameters.iter().find(|parameter| !has_name(&overlay, parameter)) {
            return Err(Error::Refused(format!(
                "the overlay {name} has no parameter {unknown}"
            )));
        }
    }

    let release = fs::read_to_string(Paths::below(root).kernel()).unwrap_or_default();
    let folder = root.join("usr/lib/modules").join(release.trim());
    let lists = ["modules.dep", "modules.builtin"]
        .map(|list| fs::read_to_string(folder.join(list)).unwrap_or_default());
    let mut modules = boot::entries(&settings.modules).iter();
    match modules.find(|name| !lists.iter().any(|list| has_module(list, name))) {
        Some(name) => Err(Error::Refused(format!("its system has no kernel module {name}"))),
        None => Ok(()),
    }
}

/// Each line of the list begins with a module's path. In a module's name, `-` and `_` are the same.
fn has_module(list: &str, name: &str) -> bool {
    let name = name.replace('-', "_");
    let paths = list.lines().filter_map(|line| line.split(".ko").next());
    let mut names = paths.filter_map(|path| path.rsplit('/').next());
    names.any(|known| known.replace('-', "_") == name)
}

/// Makes the idle slot a copy of the running one, with these settings.
pub(super) fn write(root: &Path, settings: &TriedSettings) -> Result<(), Error> {
    let paths = Paths::below(root);
    let text = |name: &str| {
        let bytes = read(root, name)?;
        let bytes = bytes.ok_or_else(|| Error::Program(format!("the boot partition has no {name}")))?;
        Ok::<_, Error>(String::from_utf8_lossy(&bytes).into_owned())
    };
    let files = [
        ("config.txt", boot::config(&text("config.txt")?)),
        ("cmdline.txt", boot::command_line(&text("cmdline.txt")?, settings)),
        (boot::INCLUDED, boot::included(settings)),
    ];

    let folder = tempfile::tempdir().map_err(Error::file("creating", "a temporary folder"))?;
    for (name, content) in files {
        let path = folder.path().join(name);
        fs::write(&path, content).map_err(Error::file("writing", path))?;
    }

    // The idle slot loses the system that it had, so nothing may offer to start that any more.
    let running = slots::running(&paths).slot;
    let running = running.ok_or_else(|| Error::Refused("cannot determine the running slot".to_owned()))?;
    atomicfile::remove(&paths.written()).map_err(Error::file("removing", paths.written()))?;
    states::set(&paths, running.other(), State::Bad)?;

    let output = run(root, &["copy".as_ref(), folder.path().as_os_str()])?;
    match output.status.success() {
        true => Ok(()),
        false => Err(Error::Program("copying the slot failed".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_are_found_by_either_spelling_but_not_among_dependencies() {
        let list = "kernel/drivers/i2c/i2c-dev.ko.xz: kernel/lib/crc7.ko.xz\nkernel/fs/ext4/ext4.ko\n";
        for (name, exists) in [
            ("i2c_dev", true),
            ("i2c-dev", true),
            ("ext4", true),
            ("dev", false),
            ("crc7", false),
        ] {
            assert_eq!(has_module(list, name), exists, "{name}");
        }
    }
}
