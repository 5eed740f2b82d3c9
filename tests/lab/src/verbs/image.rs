//! `cargo lab image`

pub(super) mod boot;
mod boot_disks;
mod checks;
mod clocks;
pub(super) mod cluster;
mod cuts;
mod devices;
mod healing;
mod home;
mod imager;
mod move_cuts;
mod move_system;
mod old_eeprom;
pub(super) mod over_release;
pub(super) mod raspi3b;
mod rolling;
mod settings;
mod shell;
mod sleep;
mod small;
mod status;
mod status_file;
mod update;
mod update_cuts;
mod updating;
mod wifi;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;
use clap::{Args, ValueEnum};
use lab::{cargo::building, repository, setup};
use machine::raw_image;

use super::{
    show,
    story::{self, StepReport, Story},
};

/// Test the card image in QEMU: boots, clusters, power cuts, updates
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab image                                        all of it, of the newest image in target/image\n  \
    cargo lab image --only boot --image my.img             one machine\n  \
    cargo lab image --only cluster --keep                  three machines that stay, with their ssh commands\n  \
    cross/build && image/build --base debian               makes the image (with a debug daemon here, if there is none)")]
pub struct Image {
    /// Only this part; can be repeated
    #[arg(long, value_name = "PART")]
    only: Vec<Part>,
    /// The image (.img, .img.zst or .img.xz) instead of the newest in target/image
    #[arg(long, value_name = "FILE")]
    image: Option<PathBuf>,
    /// A bundle that the part raspi3b installs; it must be signed for the image
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    /// Keep each part's machines running until you press Enter
    #[arg(long)]
    keep: bool,
}

/// The parts, in the order that they run in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// One machine: kernel features, the image's contents, a container's resource limits
    Boot,
    /// Three machines with the same card on one LAN form a cluster and run a service with three replicas
    Cluster,
    /// Two machines boot from an NVMe and a USB disk, form a cluster, and run a service with a memory limit
    BootDisks,
    /// A board moves to an NVMe disk that its firmware can't start; its old card starts the old data only on request
    MoveSystem,
    /// A board moves to an NVMe disk under a writing PostgreSQL, with a power cut at each step
    MoveCuts,
    /// A board that has moved is updated, and its old card does not roll it back
    MoveUpdate,
    /// Two machines: `docker compose` on a board, and `.local` names there and in containers
    Shell,
    /// The tutorial in a browser: Imager's cards, an app and its backup, and the adoption of two boards
    Imager,
    /// A damaged root, a daemon that does not start and a missing cable each leave their cause in status.txt on the card
    Status,
    /// A simulated radio joins hostapd's networks; a wrong passphrase is named, and corrected on the card
    Wifi,
    /// Two machines: time servers, a fixed address, and an SSH key that is revoked while its board is off
    Settings,
    /// Two machines: a wrong Wi-Fi passphrase takes itself back, and reaches no second board
    SettingsWifi,
    /// Two machines: a boot setting that does not start, and a power cut, each end a trial
    SettingsBoot,
    /// Overlays, modules, quirks and the serial console take effect, and survive a system update
    SettingsUpdate,
    /// Two machines without a time server take the time from the owner, and from each other
    Clocks,
    /// I²C, /dev/serial0, and USB serial sticks that reset under their containers
    Devices,
    /// Power cuts during the first boot and later boots: the next boot succeeds
    Cuts,
    /// A shutdown waits for a program that needs a minute, and containerd's damaged database heals after a power cut
    Healing,
    /// `bramble update` from A to B; a broken version rolls back, and a foreign signature is rejected
    Update,
    /// `bramble update` of a bundle that the board reads from a URL
    UpdateUrl,
    /// Boards with old boot EEPROMs: a Pi 4's refuses updates and says what to do, a Pi 5's is updated
    OldEeprom,
    /// Power cuts at five points while an update is sent and written: the next boot succeeds, and another `bramble update` resumes
    UpdateCuts,
    /// The same at four points from the update's restart on
    TrialCuts,
    /// Three machines updated by one `bramble update`, never without a quorum
    Rolling,
    /// A machine of 512 MB: an app and its backup, a container that takes all memory, its name servers, an idle card
    Small,
    /// A machine of 1 GB serves five apps that need 1.5 GB together, as they sleep in turn
    Sleep,
    /// Two machines: an app with PostgreSQL, a route and a backup; an update whose leader loses power; a rollback
    Home,
    /// QEMU's Raspberry Pi 3 finds and mounts the card (slow)
    Raspi3b,
}

/// The arguments of all parts.
#[derive(Debug)]
pub(super) struct Task {
    /// A raw image.
    image: PathBuf,
    /// The bundle for `raspi3b`.
    bundle: Option<PathBuf>,
    keep: bool,
}

impl Task {
    /// The arguments for an image, which may be compressed.
    pub(super) fn of(image: &Path) -> Result<Self> {
        Ok(Task {
            image: raw_image(image, &repository().join("target/image/raw"))?,
            bundle: None,
            keep: false,
        })
    }
}

impl Image {
    pub fn run(self) -> Result<()> {
        let chosen: Vec<Part> = Part::value_variants()
            .iter()
            .copied()
            .filter(|part| self.only.is_empty() || self.only.contains(part))
            .collect();
        setup::machines(|what| println!("{what}"))?;
        let image = match &self.image {
            Some(image) => image.clone(),
            None => newest_or_built()?,
        };
        let task = &Task {
            bundle: self.bundle,
            keep: self.keep,
            ..Task::of(&image)?
        };
        println!("image {}", image.display());
        let test = |part: Part| Story::new(name(part), move |story| part.run(task, story));
        story::run_all(chosen.into_iter().map(test).collect())
    }
}

impl Part {
    fn run(self, task: &Task, story: &mut StepReport) -> Result<()> {
        match self {
            Part::Boot => boot::boot(task, story),
            Part::Cluster => cluster::cluster(task, story),
            Part::BootDisks => boot_disks::boot_disks(task, story),
            Part::MoveSystem => move_system::move_system(task, story),
            Part::MoveCuts => move_cuts::move_cuts(task, story),
            Part::MoveUpdate => move_system::move_update(task, story),
            Part::Shell => shell::shell(task, story),
            Part::Imager => imager::imager(task, story),
            Part::Status => status::status(task, story),
            Part::Wifi => wifi::wifi(task, story),
            Part::Settings => settings::keys_and_address(task, story),
            Part::SettingsWifi => settings::wifi(task, story),
            Part::SettingsBoot => settings::boot(task, story),
            Part::SettingsUpdate => settings::update(task, story),
            Part::Clocks => clocks::clocks(task, story),
            Part::Devices => devices::devices(task, story),
            Part::Cuts => cuts::cuts(task, story),
            Part::Healing => healing::healing(task, story),
            Part::Update => update::update(task, story),
            Part::UpdateUrl => update::update_url(task, story),
            Part::OldEeprom => old_eeprom::old_eeprom(task, story),
            Part::UpdateCuts => update_cuts::cut_at(&update_cuts::WRITING, task, story),
            Part::TrialCuts => update_cuts::cut_at(&update_cuts::TRIAL, task, story),
            Part::Rolling => rolling::rolling(task, story),
            Part::Small => small::small(task, story),
            Part::Sleep => sleep::sleep(task, story),
            Part::Home => home::home(task, story),
            Part::Raspi3b => raspi3b::raspi3b(task, task.bundle.as_deref(), story),
        }
    }
}

fn name(part: Part) -> String {
    let value = part.to_possible_value();
    value.map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// The newest image in `target/image`; if there is none, it is built.
fn newest_or_built() -> Result<PathBuf> {
    if let Some(image) = newest(&repository().join("target/image")) {
        return Ok(image);
    }
    println!("there is no image in target/image: building one");
    show(building("image/build").arg("--install-tools"))?;
    // A debug daemon takes half of a release build's time. Optimized a little, it lets several emulated boards run on two processors.
    show(
        building("cross/build")
            .arg("--debug")
            .env("CARGO_PROFILE_DEV_OPT_LEVEL", "1"),
    )?;
    let daemon = repository().join("target/cross/build/aarch64-unknown-linux-gnu/debug/bramble");
    show(
        building("image/build")
            .args([
                "--base",
                "debian",
                "--version",
                "lab",
                "--compress",
                "none",
                "--daemon",
            ])
            .arg(daemon),
    )?;
    Ok(repository().join("target/image/bramble-lab.img"))
}

fn newest(dir: &Path) -> Option<PathBuf> {
    let files = fs::read_dir(dir).ok()?.flatten().map(|entry| entry.path());
    let images = files.filter(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with("bramble-")
            && [".img", ".img.zst", ".img.xz"]
                .iter()
                .any(|ending| name.ends_with(ending))
    });
    images.max_by_key(|file| fs::metadata(file).and_then(|one| one.modified()).ok())
}
