//! Relative paths in a pasted file, which has no folder to be relative to. Pure.
//!
//! The docker command makes paths absolute before the Engine API sees them: in `/`, it would turn `./etc` into the board's `/etc`. So it
//! gets working and home directories that exist on no board, and a path below them must have been relative.

use model::{Mount, ServiceSpec};
use std::collections::BTreeSet;

/// The top of the docker command's working directory.
const WORKING: &str = "/.pasted/working";
/// The top of its home directory.
const HOME: &str = "/.pasted/home";
/// Stands for an empty variable at the beginning of a path, with the variable's name behind it.
const EMPTY: &str = "/.pasted/empty/";
/// One level of these directories.
const LEVEL: &str = "/_";
/// Their depth: `../` must not lead out of them.
const DEPTH: usize = 32;

/// The docker command's working directory.
pub(super) fn working_directory() -> String {
    format!("{WORKING}{}", LEVEL.repeat(DEPTH))
}

/// The docker command's home directory.
pub(super) fn home_directory() -> String {
    format!("{HOME}{}", LEVEL.repeat(DEPTH))
}

/// The text that stands for a variable without a value.
pub(super) fn empty_variable(name: &str) -> String {
    format!("{EMPTY}{name}")
}

/// A path in a file that could lead out of the working directory.
pub(super) fn too_far_up(file: &str) -> Option<&str> {
    let mut words = file.split_whitespace();
    words.find(|word| word.matches("../").count() >= DEPTH)
}

/// The docker command's output, with paths as the file wrote them.
pub(super) fn as_written(text: &str) -> String {
    let mut text = text.replace(EMPTY, "$");
    for up in 0..=DEPTH {
        let (levels, parents) = (LEVEL.repeat(DEPTH - up), "/..".repeat(up));
        let relative = parents.strip_prefix('/').unwrap_or(".");
        text = text.replace(&format!("{WORKING}{levels}"), relative);
        text = text.replace(&format!("{HOME}{levels}"), &format!("~{parents}"));
    }
    text
}

/// The relative folders that a service mounts, each with a remedy.
pub(super) fn relative(spec: &ServiceSpec) -> impl Iterator<Item = String> {
    let containers = spec.task_template.container_spec.iter();
    let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    mounts.filter_map(remedy)
}

fn remedy(mount: &Mount) -> Option<String> {
    let is_marked = |path: &str| path.starts_with("/.pasted/");
    let source = mount.source.as_deref()?;
    if mount.kind.as_deref() == Some("bind") {
        if source.starts_with('/') && !is_marked(source) {
            return None;
        }
        let (source, target) = (as_written(source), mount.target.as_deref().unwrap_or_default());
        let volume = volume_name(&source);
        return Some(format!("{source}:{target} → {volume}:{target}"));
    }
    let driver = mount.volume_options.as_ref()?.driver_config.as_ref()?;
    let options = driver.options.as_ref()?;
    let device = options.get("device")?;
    let mut flags = options.get("o").into_iter().flat_map(|flags| flags.split(','));
    let is_bind = flags.any(|flag| ["bind", "rbind"].contains(&flag.trim()));
    let is_relative =
        is_marked(device) || device.starts_with(['.', '~']) || (is_bind && !device.starts_with('/'));
    is_relative.then(|| format!("device: {} → remove the volume's driver_opts", as_written(device)))
}

/// A name for the volume that replaces a folder. Different folders should get different names, so it has the whole path.
fn volume_name(folder: &str) -> String {
    let words = folder.split(|letter: char| !letter.is_ascii_alphanumeric());
    let name = words
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("-");
    match name.len() {
        // The docker command treats a single letter as a Windows drive.
        0 | 1 => format!("files{name}"),
        _ => name.to_lowercase(),
    }
}

/// The error for a file with these relative paths, if there are any.
pub(super) fn refusal(remedies: &BTreeSet<String>) -> Option<String> {
    let lines: Vec<&str> = remedies.iter().map(String::as_str).collect();
    (!lines.is_empty()).then(|| {
        format!(
            "A file on this page has no folder of its own, so its paths cannot be relative or begin with a \
             variable. Use volumes instead, and list their names under volumes: at the file's top level. \
             They start empty.\n{}\nFor files that are already on a board, use their full path, such as \
             /data/photos.",
            lines.join("\n")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn remedy_of(mount: Value) -> Option<String> {
        remedy(&serde_json::from_value(mount).unwrap())
    }

    #[test]
    fn relative_folders_are_named_as_written_with_a_volume_for_each() {
        let (here, home) = (working_directory(), home_directory());
        let parent = here.strip_suffix(LEVEL).unwrap();
        for (source, expected) in [
            (here.clone(), Some(".:/x → files:/x")),
            (format!("{here}/etc"), Some("./etc:/x → etc:/x")),
            (format!("{parent}/db/data"), Some("../db/data:/x → db-data:/x")),
            (format!("{home}/photos"), Some("~/photos:/x → photos:/x")),
            (
                empty_variable("DATA") + "/etc",
                Some("$DATA/etc:/x → data-etc:/x"),
            ),
            ("/etc".to_owned(), None),
        ] {
            let found = remedy_of(json!({ "Type": "bind", "Source": source, "Target": "/x" }));
            assert_eq!(found.as_deref(), expected);
        }
    }

    #[test]
    fn a_volumes_device_must_not_be_relative() {
        for (flags, device, is_refused) in [
            ("bind", working_directory() + "/etc", true),
            ("ro, rbind", "etc".to_owned(), true),
            ("", "./disk".to_owned(), true),
            ("bind", "~/etc".to_owned(), true),
            ("bind", "/data/photos".to_owned(), false),
            ("addr=nas", ":/photos".to_owned(), false),
            ("size=1m", "tmpfs".to_owned(), false),
        ] {
            let options = json!({ "DriverConfig": { "Options": { "o": flags, "device": device } } });
            let found = remedy_of(json!({ "Type": "volume", "Source": "v", "VolumeOptions": options }));
            assert_eq!(found.is_some(), is_refused, "{device}");
        }
    }

    #[test]
    fn a_path_that_leaves_the_working_directory_is_found() {
        let file = |levels| format!("volumes:\n  - {}etc:/x\n", "../".repeat(levels));
        assert_eq!(too_far_up(&file(DEPTH - 1)), None);
        assert!(too_far_up(&file(DEPTH)).is_some());
    }
}
