//! Whether this board can run an image.
//!
//! The platform in an image's config is not the whole answer. The kernel may have an emulator, and images that were cross-built without
//! `--platform` name their builder's architecture. Users run both in Swarm with `--no-resolve-image`.

use crate::config::Defaults;
use crate::platform::rank;
use crate::{Image, Images, Reference, archives};
use containerd::lease;
use exec::Error;
use fsutil::root::Root;
use fsutil::threads::run_blocking;
use model::Platform;
use model::errdefs::Reason;
use std::fs::File;
use std::io::Read as _;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

/// The kernel's registered emulators.
const EMULATORS: &str = "/proc/sys/fs/binfmt_misc";
/// Where an image's program is searched if its config has no absolute path.
const PROGRAM_FOLDERS: [&str; 4] = ["/usr/local/bin", "/usr/sbin", "/usr/bin", "/bin"];

impl Images {
    /// True if the platform in the image's config is this board's, is emulated, or is missing.
    pub(crate) async fn supports_platform_of(&self, image: &Image) -> bool {
        let platform = image.config.platform();
        let architecture = platform.normal().1;
        if architecture.is_empty() || rank(&platform, &self.platform).is_some() {
            return true;
        }
        match emulator(&architecture) {
            Some(entry) => tokio::fs::try_exists(entry).await.unwrap_or(false),
            None => false,
        }
    }

    /// Returns the image if this board can run it.
    ///
    /// # Errors
    /// [`Reason::UnsupportedPlatform`] if it can't; others if containerd can't be asked.
    pub(crate) async fn runnable(&self, name: &str, image: Image) -> Result<Image, Error> {
        if self.supports_platform_of(&image).await {
            return Ok(image);
        }
        let actual = Box::pin(self.platform_of_programs(&image)).await?;
        if actual.is_some_and(|actual| rank(&actual, &self.platform).is_some()) {
            return Ok(image);
        }
        let name = Reference::parse(name).map_or_else(|_| name.to_owned(), |name| name.familiar());
        let (needed, own) = (image.config.platform(), &self.platform);
        Err(Error::Because(
            Reason::UnsupportedPlatform,
            format!("unsupported platform: the image {name} is for {needed}, and this node is {own}"),
        ))
    }

    /// The platform that the image's program or shell is compiled for; none if neither is found.
    async fn platform_of_programs(&self, image: &Image) -> Result<Option<Platform>, Error> {
        if image.snapshot.is_empty() {
            return Ok(None);
        }
        let programs = programs(&image.config.config);
        let read = async |layers: Vec<PathBuf>| run_blocking(move || compiled_for(&layers, &programs)).await;
        lease::with(&self.client, async |client| {
            archives::with_folders(client, &image.snapshot, read).await
        })
        .await
    }
}

/// The kernel's entry for QEMU's emulator of an architecture.
fn emulator(architecture: &str) -> Option<PathBuf> {
    let name = match architecture {
        "amd64" => "x86_64",
        "386" => "i386",
        "arm64" => "aarch64",
        other if other.bytes().all(|byte| byte.is_ascii_alphanumeric()) => other,
        _ => return None,
    };
    Some(Path::new(EMULATORS).join(format!("qemu-{name}")))
}

/// The paths that an image's program may have, and then its shell's: the program is often a script.
fn programs(defaults: &Defaults) -> Vec<PathBuf> {
    let program = defaults.entrypoint.iter().chain(&defaults.cmd).flatten().next();
    let names = program.map(String::as_str).into_iter().chain(["sh"]);
    let paths = |name| PROGRAM_FOLDERS.map(|folder| Path::new(folder).join(name));
    names.flat_map(paths).collect()
}

/// The platform of the first of these programs that is an ELF file. `layers`: the folders of the image's layers, topmost first.
fn compiled_for(layers: &[PathBuf], programs: &[PathBuf]) -> Option<Platform> {
    let in_any_layer = |program: &PathBuf| layers.iter().find_map(|layer| elf_machine(layer, program));
    let architecture = match programs.iter().find_map(in_any_layer)? {
        3 => "386",
        40 => "arm",
        62 => "amd64",
        183 => "arm64",
        _ => return None,
    };
    Platform::read(architecture).ok()
}

/// The field `e_machine` of a little-endian ELF file.
fn elf_machine(layer: &Path, program: &Path) -> Option<u16> {
    let found = Root::at(layer).ok()?.find(program).ok()?;
    let path = format!("/proc/self/fd/{}", found.as_raw_fd());
    // Opening a FIFO or a device could block.
    std::fs::metadata(&path).ok().filter(std::fs::Metadata::is_file)?;
    let mut header = [0; 20];
    File::open(&path).ok()?.read_exact(&mut header).ok()?;
    let machine = u16::from_le_bytes([header[18], header[19]]);
    header.starts_with(b"\x7fELF").then_some(machine)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shell_tells_the_platform_of_an_image_whose_program_is_a_script() {
        let folder = tempfile::tempdir().unwrap();
        let layers = ["top", "base"].map(|name| folder.path().join(name));
        let write = |layer: &Path, name: &str, content: &[u8]| {
            std::fs::create_dir_all(layer.join("bin")).unwrap();
            std::fs::write(layer.join("bin").join(name), content).unwrap();
        };
        let elf = |machine: u8| [&b"\x7fELF"[..], &[0; 14], &[machine, 0]].concat();
        write(&layers[0], "script", b"#!/bin/sh\nexec sleep 100000\n");
        write(&layers[0], "server", &elf(62));
        write(&layers[0], "other", &elf(243));
        write(&layers[1], "busybox", &elf(183));
        std::os::unix::fs::symlink("/bin/busybox", layers[1].join("bin/sh")).unwrap();
        for (program, expected) in [
            ("server", Some("linux/amd64")),
            ("/bin/server", Some("linux/amd64")),
            ("script", Some("linux/arm64")),
            ("/bin", Some("linux/arm64")),
            ("other", None),
        ] {
            let defaults = Defaults {
                cmd: Some(vec![program.to_owned()]),
                ..Defaults::default()
            };
            let found = compiled_for(&layers, &programs(&defaults));
            assert_eq!(
                found.map(|found| found.to_string()).as_deref(),
                expected,
                "{program}"
            );
        }
    }

    #[test]
    fn an_architecture_from_an_image_cannot_name_another_path() {
        assert_eq!(emulator("arm64"), Some(Path::new(EMULATORS).join("qemu-aarch64")));
        assert_eq!(emulator("../status"), None);
    }
}
