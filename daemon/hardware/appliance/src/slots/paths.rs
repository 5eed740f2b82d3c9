//! Paths of a board's files.

use std::path::PathBuf;

/// Paths of a board's files: all begin at one root, which is `/` but in tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Paths {
    root: PathBuf,
}

impl Default for Paths {
    fn default() -> Self {
        Self::below("/")
    }
}

impl Paths {
    /// The board whose file system begins there.
    pub fn below(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    pub(crate) fn at(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    /// The partition that the firmware reads first.
    pub fn firmware(&self) -> PathBuf {
        self.at("boot/firmware")
    }

    /// The sector that says which slot starts.
    pub fn autoboot(&self) -> PathBuf {
        self.at("boot/firmware/autoboot.txt")
    }

    /// The image's release file.
    pub fn release(&self) -> PathBuf {
        self.at("etc/bramble/release")
    }

    /// The partition that the firmware took, a big-endian number.
    pub fn chosen_partition(&self) -> PathBuf {
        self.at("proc/device-tree/chosen/bootloader/partition")
    }

    /// The firmware's flag for a try, a big-endian number.
    pub fn chosen_tryboot(&self) -> PathBuf {
        self.at("proc/device-tree/chosen/bootloader/tryboot")
    }

    /// The time at which the boot EEPROM was built, a big-endian number of seconds; only boards that have one tell it.
    pub fn eeprom_built(&self) -> PathBuf {
        self.at("proc/device-tree/chosen/bootloader/build-timestamp")
    }

    /// The flags of what the boot EEPROM can do, a big-endian number.
    pub fn eeprom_capabilities(&self) -> PathBuf {
        self.at("proc/device-tree/chosen/bootloader/capabilities")
    }

    /// The names of the board and its chip, each ended by a zero byte.
    pub fn compatible(&self) -> PathBuf {
        self.at("proc/device-tree/compatible")
    }

    /// The list of mounts (proc_pid_mountinfo(5)).
    pub fn mounts(&self) -> PathBuf {
        self.at("proc/self/mountinfo")
    }

    /// The kernel's folder of a block device, by its numbers.
    pub fn block_device(&self, numbers: &str) -> PathBuf {
        self.at("sys/dev/block").join(numbers)
    }

    /// Changes with every start of the kernel.
    pub fn boot_id(&self) -> PathBuf {
        self.at("proc/sys/kernel/random/boot_id")
    }

    /// The kernel's release.
    pub fn kernel(&self) -> PathBuf {
        self.at("proc/sys/kernel/osrelease")
    }

    /// The file that notes which slots are good.
    pub fn states(&self) -> PathBuf {
        self.at("data/rauc/slots.json")
    }

    /// The last try of a slot.
    pub fn tried(&self) -> PathBuf {
        self.at("data/update/try.json")
    }

    /// The note of a slot that is written, and not tried yet.
    pub fn written(&self) -> PathBuf {
        self.at("data/update/written.json")
    }

    /// Settings of systemd-resolved that last until the next boot.
    pub fn resolved_override(&self) -> PathBuf {
        self.at("run/systemd/resolved.conf.d/fallback.conf")
    }

    /// The name servers that systemd-resolved asks.
    pub fn name_servers(&self) -> PathBuf {
        self.at("run/systemd/resolve/resolv.conf")
    }

    /// A bundle on its way in.
    pub fn bundle(&self) -> PathBuf {
        self.at("data/update/bundle.raucb")
    }

    /// The folder of bundles and tries.
    pub fn update(&self) -> PathBuf {
        self.at("data/update")
    }

    /// The virtio port to a virtual machine's firmware (see image/README.md).
    pub fn firmware_port(&self) -> PathBuf {
        self.at("dev/virtio-ports/org.bramble.firmware")
    }

    /// The folder of the kernel's module that tells the Pi's firmware of a try, where the image brings one.
    pub fn tryboot_module(&self) -> PathBuf {
        self.at("sys/module/bramble_tryboot")
    }

    /// The mailbox of the Pi's firmware: only kernels made by Raspberry Pi have it.
    pub fn mailbox(&self) -> PathBuf {
        self.at("dev/vcio")
    }

    /// Makes the keyring that RAUC believes; RAUC's service runs it too, but a bundle may be looked at before that.
    pub fn make_keyring(&self) -> PathBuf {
        self.at("usr/lib/bramble/update-keyring")
    }

    /// RAUC's program.
    pub fn rauc(&self) -> PathBuf {
        self.at("usr/bin/rauc")
    }

    /// systemd's program.
    pub fn systemctl(&self) -> PathBuf {
        self.at("usr/bin/systemctl")
    }
}
