//! Loop devices, which expose a copy's files to the kernel as block devices.

use crate::program::{LONG_TIMEOUT, SHORT_TIMEOUT, run};
use exec::Error;
use fsutil::threads::run_blocking;
use nix::fcntl::OFlag;
use std::fs::File;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Bytes that a card reads at once at least.
const BLOCK: usize = 4096;
/// The attribute that limits discards. At 0, the device refuses requests to write zeros too.
const DISCARDS: &str = "queue/discard_max_bytes";

/// A loop device, by the kernel's name for it.
#[derive(Clone, Debug)]
pub(crate) struct LoopDevice(String);

impl LoopDevice {
    /// Finds the loop device of a file.
    pub fn find(file: &Path) -> Option<Self> {
        let devices = std::fs::read_dir("/sys/block").ok()?.flatten();
        let names = devices.filter_map(|device| device.file_name().into_string().ok());
        let mut devices = names.map(Self);
        devices.find(|device| Path::new(&device.attribute("loop/backing_file")) == file)
    }

    /// The loop device of a file, which is attached if there is none.
    pub async fn of(file: &Path) -> Result<Self, Error> {
        if let Some(device) = Self::find(file) {
            return Ok(device);
        }
        let device = Self::attach(&[&file.display().to_string()]).await?;
        // Use direct I/O, or all writes would be cached twice. Not all file systems support it, and the kernel doesn't check.
        let file = file.to_owned();
        if run_blocking(move || reads_directly(&file)).await? {
            run("losetup", &["--direct-io=on", &device.path()], SHORT_TIMEOUT).await?;
        }
        Ok(device)
    }

    /// Attaches a new device with these arguments of `losetup`.
    pub async fn attach(arguments: &[&str]) -> Result<Self, Error> {
        let words = [&["--find", "--show"], arguments].concat();
        let made = run("losetup", &words, LONG_TIMEOUT).await?;
        let device = Self(made.trim().trim_start_matches("/dev/").to_owned());
        // Space that the volume's file system does not use stays allocated to the volume, as it is reserved.
        if let Err(error) = tokio::fs::write(device.folder().join(DISCARDS), "0").await {
            tracing::debug!(%error, "a loop device goes on taking discards");
        }
        Ok(device)
    }

    /// Detaches the device. The kernel defers that while the device is in use.
    pub async fn detach(&self) -> Result<(), Error> {
        let detached = run("losetup", &["--detach", &self.path()], SHORT_TIMEOUT).await;
        detached.map(drop)
    }

    /// Tells the kernel that the file has grown.
    pub async fn grow(&self) -> Result<(), Error> {
        let grown = run("losetup", &["--set-capacity", &self.path()], SHORT_TIMEOUT).await;
        grown.map(drop)
    }

    pub fn name(&self) -> &str {
        &self.0
    }

    pub fn path(&self) -> String {
        format!("/dev/{}", self.0)
    }

    /// The size in sectors of 512 bytes.
    pub fn sectors(&self) -> Option<u64> {
        self.attribute("size").parse().ok()
    }

    /// True if the device caches nothing, and never takes blocks away from its file.
    pub fn is_transparent(&self) -> bool {
        self.attribute("loop/dio") == "1" && self.attribute(DISCARDS) == "0"
    }

    /// The path of the device mapper's device above this one.
    pub fn mapped_by(&self) -> Option<String> {
        let holders = std::fs::read_dir(self.folder().join("holders")).ok()?.flatten();
        let mut names = holders.filter_map(|holder| holder.file_name().into_string().ok());
        let name = names.find(|name| name.starts_with("dm-"))?;
        Some(format!("/dev/{name}"))
    }

    fn folder(&self) -> PathBuf {
        Path::new("/sys/block").join(&self.0)
    }

    fn attribute(&self, name: &str) -> String {
        let text = std::fs::read_to_string(self.folder().join(name)).unwrap_or_default();
        text.trim_end().to_owned()
    }
}

/// True if the file can be read past the kernel's cache.
fn reads_directly(file: &Path) -> bool {
    let mut options = File::options();
    let Ok(file) = options.read(true).custom_flags(OFlag::O_DIRECT.bits()).open(file) else {
        return false;
    };
    // The buffer must be block-aligned too.
    let mut memory = vec![0; 2 * BLOCK];
    let begin = memory.as_ptr().align_offset(BLOCK);
    let block = memory.get_mut(begin..begin + BLOCK);
    block.is_some_and(|block| file.read_exact_at(block, 0).is_ok())
}
