//! `bramble setup`: applies the card's settings to this board before the network is up.
//!
//! ```text
//! card ──read──→ what is right on it ──with what was kept──→ the card that counts ──→ kept on /data/setup
//!   ↑                   │                                             │
//!   │                   └─→ problems                                  ├─→ host name, networks, Wi-Fi, ssh, time zone
//!   │                                                                 └─→ the passphrase is taken off the card
//!   └── other_files: a card under another name, and the settings of Raspberry Pi Imager
//! ```
//! A failed step is reported as a problem and does not stop the others, so the board comes up as far as possible. Setup is idempotent. It
//! contacts no service, because it runs before they start.

mod cluster_settings;
mod identity;
mod system_files;

pub(crate) use cluster_settings::apply_live;

use crate::card_file::{self, CARD, KEPT_CARD, named};
use crate::other_files;
use anyhow::Context as _;
use card::{Card, CardSecret, Facts, Reading};
use clap::Args;
use identity::{System, Tools};
use std::fs;
use std::path::{Path, PathBuf};
use system_files::{absent, folder, inside, write};

/// The folder for settings saved from the card.
const SETUP: &str = "/data/setup";
/// The serial number of the board that this card was set up on, to detect a cloned card.
const BOARD: &str = "/data/setup/board";
/// `sshd`'s key.
const HOST_KEY: &str = "/data/setup/ssh/ssh_host_ed25519_key";
/// The file that the initramfs binds over `/etc/machine-id`.
const MACHINE_ID: &str = "/data/machine-id";
/// The initramfs's report of a data partition that cannot be repaired.
pub const DATA_TROUBLE: &str = "/run/bramble/data-trouble";
/// Problems, one per line, for the console and the daemon.
pub const PROBLEMS: &str = "/run/bramble/problems";

/// Examples for its `--help`.
pub const EXAMPLES: &str = "\
Examples:
  bramble setup                    as bramble-setup.service runs it at boot
  bramble setup --root /mnt/card   set up a system that is mounted there

Keys read from the card's file, /boot/firmware/bramble.toml, all optional (see also bramble daemon --help):
  hostname = \"kitchen-{serial}\"    {serial} stands for the last six digits of the board's serial number
  ssh-keys = [\"ssh-ed25519 …\"]     keys that may log in as root; without keys, SSH is off
  timezone = \"Europe/Berlin\"
  [wifi]
  ssid = \"home\"
  passphrase = \"…\"                 for WPA2 or WPA3; omit for an open network. Setup moves it to /data
  country = \"DE\"
  hidden = true                    the network does not announce its name
  [network]                        static address; the default is DHCP
  address = \"192.168.1.10/24\"
  gateway = \"192.168.1.1\"
  dns = [\"192.168.1.1\"]
  interface = \"eth0\"               default: the wired interface, or else wlan0

The file may also be named bramble.toml.txt, as Notepad saves it. At the first boot, the settings of Raspberry
Pi Imager 2 (rpi-preseed.toml: hostname, SSH keys, Wi-Fi, time zone) are moved into it. Boards whose cards
were written with the same user name and password form one cluster, unless bramble.toml names a cluster or
has cluster = \"\".

What bramble board settings has set wins over the card, until that setting is edited on the card.

Invalid settings are reported in /run/bramble/problems and on the console (bramble console); the other
settings are used. If the file cannot be read at all, the board keeps its previous settings.

Exit code: 0, even with invalid settings; 1 if they could not be reported in /run/bramble/problems.";

/// `bramble setup`
#[derive(Args)]
pub struct Arguments {
    /// Root of the system to set up.
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
}

/// Sets up the board, and reports invalid settings.
///
/// # Errors
/// If the problems cannot be written to their file.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let root = &arguments.root;
    let problems = Setup {
        root,
        tools: &System {
            named: root == Path::new("/"),
        },
    }
    .run();
    for problem in &problems {
        tracing::warn!(%problem, "invalid setting on the card");
    }
    let path = inside(root, PROBLEMS);
    if problems.is_empty() {
        return absent(&path);
    }
    write(&path, (problems.join("\n") + "\n").as_bytes(), 0o644)
}

struct Setup<'a> {
    root: &'a Path,
    tools: &'a dyn Tools,
}

impl Setup<'_> {
    /// Runs all steps, and returns the problems.
    fn run(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let mut note = |result: anyhow::Result<()>| {
            if let Err(error) = result {
                problems.push(format!("{error:#}"));
            }
        };
        note(folder(&self.path(SETUP), 0o700));
        note(self.notice_another_board());
        let path = self.path(CARD);
        note(card_file::recover(&path));
        note(other_files::take_misnamed(&path));
        let from_imager = other_files::from_imager(&path).unwrap_or_else(|error| {
            note(Err(error));
            None
        });
        let kept = self.kept();
        let (mut reading, mut found) = self.read(kept.is_some());
        found.extend(other_files::foreign(&path));
        // If the SSID may have been misread, the user has to save the file again, so the passphrase must stay on the card.
        let has_passphrase = has_passphrase(&reading.card) && !reading.guessed;
        if let Some(from) = &from_imager {
            reading = reading.filled_in(&from.card);
            found.extend(
                from.problems
                    .iter()
                    .map(|problem| format!("Raspberry Pi Imager's settings: {problem}")),
            );
        }
        let whole = reading.whole;
        let mut card = card::effective(reading, kept.clone());
        card.timezone = card.timezone.map(|zone| self.zone(zone));
        let (from_cluster, advanced) = self.advance_cluster_settings(kept.as_ref(), &card, has_passphrase);
        note(advanced);
        let keeps = if whole { self.keep(&card) } else { Ok(()) };
        // Without its data partition the board only has memory, so the card must keep the settings for the next boot.
        let is_kept = whole && keeps.is_ok() && !self.path(DATA_TROUBLE).exists();
        note(keeps);
        note(self.name(&card));
        let in_effect = from_cluster.applied_to(&card);
        note(self.host_key(&in_effect));
        for wanted in card::files(&in_effect, &self.facts()) {
            note(self.make(&wanted));
        }
        note(self.make(&cluster_settings::time_servers(&from_cluster)));
        if is_kept && has_passphrase {
            note(self.take_passphrase_off(&card));
        }
        if let Some(from) = from_imager.filter(|_| whole) {
            note(other_files::move_into_card(&path, &from, is_kept));
        }
        found.append(&mut problems);
        let trouble = fs::read_to_string(self.path(DATA_TROUBLE)).unwrap_or_default();
        found.extend(
            trouble
                .lines()
                .next()
                .map(|text| format!("the data partition: {text}")),
        );
        found
    }

    fn path(&self, absolute: &str) -> PathBuf {
        inside(self.root, absolute)
    }

    /// The card, and what is wrong with it.
    fn read(&self, has_kept: bool) -> (Reading, Vec<String>) {
        let path = self.path(CARD);
        let (bytes, missing) = match card_file::read(&path) {
            Ok(bytes) => {
                let missing = card_file::missing(bytes.as_deref()).map(str::to_owned);
                (bytes.unwrap_or_default(), missing)
            }
            Err(error) => (Vec::new(), Some(format!("reading bramble.toml: {error}"))),
        };
        let mut reading = card::read_bytes(&bytes);
        let mut problems = named(&path, &reading);
        // A missing file is no problem on a board that never had settings.
        if let (Some(missing), true) = (missing, has_kept) {
            problems.push(missing);
            reading.whole = false;
        }
        reading.whole &= !has_kept || !reading.is_unusable();
        if !reading.whole && has_kept {
            problems.push("the board is using its last valid settings".to_owned());
        }
        (reading, problems)
    }

    fn kept(&self) -> Option<Card> {
        let bytes = fs::read(self.path(KEPT_CARD)).ok()?;
        Some(card::read_bytes(&bytes).card)
    }

    fn keep(&self, card: &Card) -> anyhow::Result<()> {
        // A new password is a request, which must not be repeated.
        let kept = Card {
            new_password: None,
            ..card.clone()
        };
        write(&self.path(KEPT_CARD), kept.text().as_bytes(), 0o600)
    }

    fn facts(&self) -> Facts {
        let model = fs::read_to_string(self.path("/proc/device-tree/model")).unwrap_or_default();
        // A Pi's wired interface may appear after setup has run. Only the Zero and the 3A+ have none.
        let wireless = model.contains("Zero") || model.contains("Model A");
        let pi = model.starts_with("Raspberry Pi") && !wireless;
        Facts {
            wired: pi || self.has_wired(),
        }
    }

    fn has_wired(&self) -> bool {
        let Ok(all) = fs::read_dir(self.path("/sys/class/net")) else {
            return false;
        };
        let wired = |path: PathBuf| path.join("device").exists() && !path.join("phy80211").exists();
        all.filter_map(Result::ok).any(|entry| wired(entry.path()))
    }

    fn take_passphrase_off(&self, card: &Card) -> anyhow::Result<()> {
        let now = jiff::Timestamp::now().strftime("%Y-%m-%d");
        let note = format!(
            "taken off on {now} and kept on the board's data partition; to change it, add a line passphrase = \"...\" to [wifi]"
        );
        let passphrase = card.wifi.as_ref().and_then(|wifi| wifi.passphrase.clone());
        let passphrase = passphrase.unwrap_or_default();
        card_file::take_off(
            &self.path(CARD),
            CardSecret::Passphrase,
            passphrase.reveal(),
            &note,
        )
        .context("cannot remove the Wi-Fi passphrase from the card")?;
        Ok(())
    }
}

fn has_passphrase(card: &Card) -> bool {
    let passphrase = card.wifi.as_ref().and_then(|wifi| wifi.passphrase.as_ref());
    passphrase.is_some_and(|passphrase| !passphrase.reveal().is_empty())
}

#[cfg(test)]
#[path = "setup_tests.rs"]
mod tests;
