//! `cargo lab release`

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use lab::{cargo::building, history, setup};

use super::{
    image::{
        Task, boot, cluster,
        over_release::{NewRelease, over_release},
        raspi3b,
    },
    install::run_service,
    setup::Setup,
    show,
    story::{self, Story},
    upgrade::RELEASED,
};

/// Try the files of a release before they are published: boot, cluster, update from the last release, rollback
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    image/release --trial && cargo lab release target/publish/trial\n  \
    cargo lab release target/publish/trial --only over-release\n  \
    cargo lab release target/publish/v1.2.0 --last ~/Downloads/bramble-1.1.0.img.xz")]
pub struct Release {
    /// The folder that image/release has filled
    folder: PathBuf,
    /// The published image of the last release; without it, an image is built from that release's commit
    #[arg(long, value_name = "IMAGE")]
    last: Option<PathBuf>,
    /// Only check the checksums, and build and unpack the images
    #[arg(long)]
    prepare: bool,
    /// Only these tests, separated by commas
    #[arg(long, value_name = "TEST", value_delimiter = ',', conflicts_with = "prepare")]
    only: Vec<Test>,
}

/// The tests, in their default order.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum Test {
    /// A board of the last release gets the bundle, rolls back after a power cut, and keeps the second update
    OverRelease,
    /// The daemon of the amd64 package runs a service on the lab
    Package,
    /// One machine boots the image with Debian's kernel
    Boot,
    /// Three such machines form a cluster
    Cluster,
    /// QEMU's Raspberry Pi 3 boots the image for boards, and installs the bundle (slow)
    Raspi3b,
}

impl Release {
    pub fn run(self) -> Result<()> {
        let folder = self.folder.canonicalize();
        let folder = folder.with_context(|| format!("no folder {}", self.folder.display()))?;
        let version = &between(&folder, "bramble-", "-debian.raucb")?;
        show(
            Command::new("sha256sum")
                .args(["--check", "--quiet", "SHA256SUMS"])
                .current_dir(&folder),
        )?;
        Setup {}.run()?;
        setup::machines(|what| println!("{what}"))?;

        let unpacked = tempfile::tempdir()?;
        let package = folder.join(format!(
            "bramble_{}_amd64.deb",
            between(&folder, "bramble_", "_amd64.deb")?
        ));
        show(
            Command::new("dpkg-deb")
                .arg("--extract")
                .arg(package)
                .arg(unpacked.path()),
        )?;
        let (bundle, certificate) = (
            folder.join(format!("bramble-{version}-debian.raucb")),
            folder.join("update.pem"),
        );
        let new = NewRelease {
            version,
            bundle: &bundle,
            program: &unpacked.path().join("usr/bin/bramble"),
            // A published image must accept the bundle as it is.
            certificate: self.last.is_none().then_some(&certificate),
        };
        // Raspberry Pi's kernel only boots in QEMU's Pi 3, which is too slow for the other tests.
        let for_boards = Task::of(&folder.join(format!("bramble-{version}.img.xz")))?;
        let bundle_for_boards = folder.join("bramble.raucb");
        let image = Task::of(&folder.join(format!("bramble-{version}-debian.img.xz")))?;
        let last = Task::of(&self.last.map_or_else(image_of_last_release, Ok)?)?;
        if self.prepare {
            return Ok(());
        }
        let chosen = match self.only.as_slice() {
            [] => Test::value_variants(),
            only => only,
        };
        let stories = chosen.iter().map(|test| match test {
            Test::OverRelease => Story::new("over-release", |story| over_release(&last, &new, story)),
            Test::Package => Story::new("package", |_| run_service(new.program)),
            Test::Boot => Story::new("boot", |story| boot::boot(&image, story)),
            Test::Cluster => Story::new("cluster", |story| cluster::cluster(&image, story)),
            Test::Raspi3b => Story::new("raspi3b", |story| {
                raspi3b::raspi3b(&for_boards, Some(&bundle_for_boards), story)
            }),
        });
        story::run_all(stories.collect())
    }
}

/// The rest of the name of a file in the folder that has this prefix and suffix.
fn between(folder: &Path, prefix: &str, suffix: &str) -> Result<String> {
    let mut names = fs::read_dir(folder)?.flatten().map(|entry| entry.file_name());
    let found = names.find_map(|name| {
        Some(
            name.to_str()?
                .strip_prefix(prefix)?
                .strip_suffix(suffix)?
                .to_owned(),
        )
    });
    found.with_context(|| {
        format!(
            "{} has no {prefix}VERSION{suffix}: give a folder of image/release",
            folder.display()
        )
    })
}

fn image_of_last_release() -> Result<PathBuf> {
    show(building("image/build").arg("--install-tools"))?;
    history::image_of(RELEASED, show)
}
