//! The cluster's settings in the files of a slot's boot partition. The owner's own lines and words stay.
//!
//! | setting | where |
//! |---|---|
//! | overlays | [`INCLUDED`], which `config.txt` includes |
//! | modules | `modules_load=` in `cmdline.txt`, which systemd reads |
//! | USB quirks | entries of `usb-storage.quirks=`; `bramble.quirks=` says which of them are the cluster's |
//! | no serial console | `bramble.off.` before each serial `console=` |
//! | the revision of all these | `bramble.settings=` |
//!
//! At a system update, `image/bundle-hook` carries the included file over, and the image's `keep-quirks` these words.

use model::board_settings::{Revised, TriedSettings};

/// The file with the cluster's lines of `config.txt`.
pub const INCLUDED: &str = "cluster.txt";

const REVISION: &str = "bramble.settings=";
const MODULES: &str = "modules_load=";
const OUR_QUIRKS: &str = "bramble.quirks=";
/// The kernel takes both spellings.
const QUIRKS: [&str; 2] = ["usb-storage.quirks=", "usb_storage.quirks="];
const DISABLED: &str = "bramble.off.";
const SERIAL_CONSOLES: [&str; 3] = ["console=ttyS", "console=ttyAMA", "console=serial"];

/// The entries of a setting that is a list.
pub fn entries(setting: &Option<Revised<Vec<String>>>) -> &[String] {
    setting.as_ref().map_or(&[], |setting| &setting.value)
}

/// The revision of the boot settings in a command line; none if the cluster has set none.
pub fn revision(command_line: &str) -> Option<String> {
    last_value(command_line, &[REVISION]).map(str::to_owned)
}

/// As for the kernel, the last word with a name counts.
fn last_value<'a>(command_line: &'a str, names: &[&str]) -> Option<&'a str> {
    let mut words = command_line.split_whitespace().rev();
    words.find_map(|word| names.iter().find_map(|name| word.strip_prefix(name)))
}

/// The quirks that the owner has written into a command line, separated by commas.
pub(super) fn own_quirks(command_line: &str) -> Option<String> {
    let ours = last_value(command_line, &[OUR_QUIRKS]).unwrap_or_default();
    let all = last_value(command_line, &QUIRKS)?.split(',');
    let own = Vec::from_iter(all.filter(|entry| !ours.split(',').any(|our| our == *entry)));
    (!own.is_empty()).then(|| own.join(","))
}

/// The text of `cmdline.txt` with these settings in the place of the cluster's earlier ones.
pub fn command_line(old: &str, settings: &TriedSettings) -> String {
    let is_replaced = |word: &&str| {
        let mut names = [REVISION, MODULES, OUR_QUIRKS].into_iter().chain(QUIRKS);
        names.any(|name| word.starts_with(name))
    };
    let has_console = settings.serial_console.as_ref().is_none_or(|is_on| is_on.value);
    let switched = |word: &str| {
        let word = word.strip_prefix(DISABLED).unwrap_or(word);
        let is_serial = SERIAL_CONSOLES.iter().any(|name| word.starts_with(name));
        let prefix = if is_serial && !has_console { DISABLED } else { "" };
        format!("{prefix}{word}")
    };
    let mut words = Vec::from_iter(
        old.split_whitespace()
            .filter(|word| !is_replaced(word))
            .map(switched),
    );

    // The kernel uses the first entry for a device, so the cluster's come first.
    let own = own_quirks(old).unwrap_or_default();
    let own = Vec::from_iter(own.split(',').filter(|entry| !entry.is_empty()));
    let ours = entries(&settings.usb_quirks).iter().map(String::as_str);
    let ours = Vec::from_iter(ours.filter(|entry| !own.contains(entry)));

    let values = [
        (QUIRKS[0], [ours.as_slice(), own.as_slice()].concat().join(",")),
        (OUR_QUIRKS, ours.join(",")),
        (MODULES, entries(&settings.modules).join(",")),
        (REVISION, settings.revisions().boot.unwrap_or_default()),
    ];
    let values = values.into_iter().filter(|(_, value)| !value.is_empty());
    words.extend(values.map(|(name, value)| format!("{name}{value}")));
    words.join(" ") + "\n"
}

/// The text of `config.txt` with the line that includes [`INCLUDED`] at its end, where the cluster's lines win over earlier ones.
pub fn config(old: &str) -> String {
    let include = format!("include {INCLUDED}");
    let mut lines = Vec::from_iter(old.lines().filter(|line| line.trim() != include));

    let last_filter = lines.iter().rev().find(|line| line.starts_with('['));
    if last_filter.is_some_and(|filter| filter.trim() != "[all]") {
        lines.push("[all]");
    }
    lines.push(&include);
    lines.join("\n") + "\n"
}

/// The text of [`INCLUDED`].
pub fn included(settings: &TriedSettings) -> String {
    let mut text =
        "# Written by bramble board settings. The next change in the cluster replaces this file.\n"
            .to_owned();
    for line in entries(&settings.overlays) {
        text.push_str(line);
        text.push('\n');
    }
    text + "[all]\n"
}

/// The overlays that the settings name, each with the names of its parameters.
pub fn overlays(settings: &TriedSettings) -> impl Iterator<Item = (&str, Vec<&str>)> {
    entries(&settings.overlays).iter().filter_map(|line| {
        let mut parts = line.strip_prefix("dtoverlay=")?.split(',');
        let name = parts.next()?;
        Some((name, parts.filter_map(|part| part.split('=').next()).collect()))
    })
}
