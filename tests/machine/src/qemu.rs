//! The two kinds of machine, and how QEMU is called for them.

use std::{
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use lab::{call, run};

use super::{
    firmware::{Choice, Model},
    pi3::HEADER_LOG,
};

/// QEMU's program for 64-bit ARM.
pub(super) const QEMU: &str = "qemu-system-aarch64";
/// The port by which a board without the Pi's firmware says that its next start is a try (image/README.md).
const FIRMWARE_PORT: &str = "org.bramble.firmware";

/// The contiguous memory that a board sets aside for its graphics driver, and that the kernel's own allocations can't use.
const CONTIGUOUS_MEMORY: &str = "cma=64M";

/// Options of the kernel that save an emulated processor work. With KASLR the kernel also has page tables of its own (KPTI), and QEMU empties
/// its TLB at every system call. With random addresses in programs, QEMU 7 translates a program's code anew at each of its starts.
const FASTER: &str = "nokaslr norandmaps";

/// The hardware of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hardware {
    /// QEMU's kind of machine.
    pub kind: Kind,
    /// The model that the firmware takes the board for.
    pub model: Model,
    /// Processors.
    pub processors: u32,
    /// Memory in MiB.
    pub memory: u32,
    /// The disk that has the image. A Pi 3 always starts from its card.
    pub boot_disk: BootDisk,
    /// True if an empty USB disk is plugged in.
    pub has_usb_disk: bool,
    /// True if it knows the time at its start. A Pi has no such clock, and its kernel starts in 1970.
    pub has_clock: bool,
}

/// The file of a machine's USB disk, beside its card.
pub(super) const USB_DISK: &str = "usb.img";

/// The kinds of disk that a machine can start from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BootDisk {
    /// An SD card, for which `virt` has a virtio disk.
    Card,
    /// An NVMe disk.
    Nvme,
    /// A disk at a USB 3 port.
    Usb,
}

impl BootDisk {
    /// QEMU's device in `virt`.
    fn device(self) -> &'static str {
        match self {
            BootDisk::Card => "virtio-blk-pci,drive=card",
            BootDisk::Nvme => "nvme,drive=card,serial=bramble",
            BootDisk::Usb => "usb-storage,drive=card",
        }
    }

    /// The firmware's number for the disk, as in the EEPROM's `BOOT_ORDER`.
    fn boot_mode(self) -> u32 {
        match self {
            BootDisk::Card => 1,
            BootDisk::Usb => 4,
            BootDisk::Nvme => 6,
        }
    }
}

/// QEMU's machines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `virt`: no board at all, but quick, with a watchdog and a network card.
    Virt,
    /// `raspi3b`: the processor's devices, the card's controller and the device tree of a Pi 3; slow.
    Pi3,
}

impl Hardware {
    /// A board of 1 GiB that boots quickly.
    pub const VIRT: Hardware = Hardware {
        kind: Kind::Virt,
        // It has no model of its own: that of most boards.
        model: Model::Pi4,
        processors: 2,
        memory: 1024,
        boot_disk: BootDisk::Card,
        has_usb_disk: false,
        has_clock: false,
    };
    /// The same with one processor, for several boards on one computer: emulated processors wait for each other, and longest for one that
    /// has none of the computer's.
    pub const ONE_OF_SEVERAL: Hardware = Hardware {
        processors: 1,
        ..Hardware::VIRT
    };
    /// A Raspberry Pi 3, whose processors and memory can't be chosen.
    pub const PI3: Hardware = Hardware {
        kind: Kind::Pi3,
        model: Model::Pi3,
        processors: 4,
        memory: 1024,
        boot_disk: BootDisk::Card,
        has_usb_disk: false,
        has_clock: false,
    };

    /// The serial port that the kernel's `serial0` is.
    pub(super) fn serial(self) -> &'static str {
        match self.kind {
            Kind::Virt => "ttyAMA0",
            Kind::Pi3 => "ttyS1",
        }
    }

    fn machine(self) -> Vec<OsString> {
        let words: Vec<String> = match self.kind {
            Kind::Virt => vec![
                "-machine".into(),
                "virt".into(),
                "-cpu".into(),
                "cortex-a72".into(),
                "-smp".into(),
                self.processors.to_string(),
                "-m".into(),
                self.memory.to_string(),
            ],
            Kind::Pi3 => vec!["-machine".into(), "raspi3b".into()],
        };
        words.into_iter().map(OsString::from).collect()
    }
}

/// The files of one boot, and what stays the same for all.
#[derive(Debug)]
pub(super) struct Boot {
    pub hardware: Hardware,
    /// For people who look at the list of processes.
    pub name: String,
    pub card: PathBuf,
    /// False if the card is out of a `virt` machine.
    pub has_card: bool,
    /// An NVMe disk beside the card.
    pub ssd: Option<PathBuf>,
    /// The file that the serial port writes to.
    pub console: PathBuf,
    /// The file for the board's requests to the firmware.
    pub word: PathBuf,
    /// QEMU's words for the network's end, such as `socket,…`.
    pub network: String,
    pub mac: String,
    pub kernel: PathBuf,
    pub initramfs: Option<PathBuf>,
    pub device_tree: PathBuf,
    pub command_line: String,
}

impl Boot {
    /// The command. QEMU ends where a board would restart, and it dies with the thread that starts it, however that ends.
    pub fn command(&self) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", QEMU]).args(self.arguments());
        command
    }

    fn arguments(&self) -> Vec<OsString> {
        let mut words = self.hardware.machine();
        // Paused until the order `cont`.
        words.push("-S".into());
        let mut add = |pair: [&OsStr; 2]| words.extend(pair.map(OsStr::to_owned));
        let file = |before: &str, path: &Path, after: &str| {
            let mut text = OsString::from(before);
            // A comma would begin QEMU's next setting.
            text.push(path.display().to_string().replace(',', ",,"));
            text.push(after);
            text
        };
        add(["-name".as_ref(), self.name.as_ref()]);
        add(["-accel".as_ref(), "tcg,thread=multi,tb-size=512".as_ref()]);
        add(["-display".as_ref(), "none".as_ref()]);
        add(["-qmp".as_ref(), "stdio".as_ref()]);
        add([
            "-action".as_ref(),
            "reboot=shutdown,watchdog=reset,panic=none".as_ref(),
        ]);
        add([
            "-chardev".as_ref(),
            &file("file,id=console,append=on,path=", &self.console, ""),
        ]);
        add(["-netdev".as_ref(), format!("{},id=lan", self.network).as_ref()]);
        if !self.hardware.has_clock {
            add(["-rtc".as_ref(), "base=1970-01-02".as_ref()]);
        }
        add(["-kernel".as_ref(), self.kernel.as_ref()]);
        add(["-dtb".as_ref(), self.device_tree.as_ref()]);
        let command_line = match self.hardware.kind {
            // A card names the ports of Pis only. In front, because systemd speaks on the last.
            Kind::Virt => format!(
                "console={},115200 {FASTER} {CONTIGUOUS_MEMORY} {}",
                self.hardware.serial(),
                self.command_line
            ),
            Kind::Pi3 => format!("{FASTER} {}", self.command_line),
        };
        add(["-append".as_ref(), command_line.as_ref()]);
        if let Some(initramfs) = &self.initramfs {
            add(["-initrd".as_ref(), initramfs.as_ref()]);
        }
        match self.hardware.kind {
            Kind::Virt => {
                add(["-nodefaults".as_ref(), "-no-user-config".as_ref()]);
                add(["-serial".as_ref(), "chardev:console".as_ref()]);
                add([
                    "-drive".as_ref(),
                    &file(
                        "id=card,if=none,format=qcow2,cache=unsafe,discard=unmap,file=",
                        &self.card,
                        "",
                    ),
                ]);
                if self.hardware.has_usb_disk || self.hardware.boot_disk == BootDisk::Usb {
                    add(["-device".as_ref(), "qemu-xhci".as_ref()]);
                }
                if self.has_card {
                    add(["-device".as_ref(), self.hardware.boot_disk.device().as_ref()]);
                }
                if let Some(ssd) = &self.ssd {
                    let options =
                        "id=ssd,if=none,format=qcow2,cache=unsafe,discard=unmap,detect-zeroes=unmap,file=";
                    add(["-drive".as_ref(), &file(options, ssd, "")]);
                    add(["-device".as_ref(), "nvme,drive=ssd,serial=ssd".as_ref()]);
                }
                add([
                    "-device".as_ref(),
                    // Nobody starts from the network, and not every machine has the program for it.
                    format!("virtio-net-pci,netdev=lan,mac={},romfile=", self.mac).as_ref(),
                ]);
                if self.hardware.has_usb_disk {
                    let disk = self.card.with_file_name(USB_DISK);
                    add([
                        "-drive".as_ref(),
                        &file("id=usb,if=none,format=raw,cache=unsafe,file=", &disk, ""),
                    ]);
                    add(["-device".as_ref(), "usb-storage,drive=usb".as_ref()]);
                }
                add(["-device".as_ref(), "virtio-rng-pci".as_ref()]);
                add(["-device".as_ref(), "i6300esb".as_ref()]);
                add([
                    "-chardev".as_ref(),
                    &file("file,id=firmware,append=on,path=", &self.word, ""),
                ]);
                add(["-device".as_ref(), "virtio-serial-pci".as_ref()]);
                add([
                    "-device".as_ref(),
                    format!("virtserialport,chardev=firmware,name={FIRMWARE_PORT}").as_ref(),
                ]);
            }
            Kind::Pi3 => {
                // The PL011, then the mini UART.
                add(["-serial".as_ref(), "chardev:console".as_ref()]);
                let header = self.console.with_file_name(HEADER_LOG);
                add([
                    "-chardev".as_ref(),
                    &file("file,id=header,append=on,path=", &header, ""),
                ]);
                add(["-serial".as_ref(), "chardev:header".as_ref()]);
                // QEMU logs the calls to the firmware that it doesn't know.
                add(["-d".as_ref(), "unimp".as_ref()]);
                add(["-D".as_ref(), self.word.as_ref()]);
                add([
                    "-drive".as_ref(),
                    &file("if=sd,format=qcow2,cache=unsafe,file=", &self.card, ""),
                ]);
                add([
                    "-device".as_ref(),
                    format!("usb-net,netdev=lan,mac={}", self.mac).as_ref(),
                ]);
            }
        }
        words
    }
}

/// The device tree of QEMU's machine, as QEMU itself makes it, with a Pi's green LED.
pub(super) fn own_device_tree(hardware: Hardware, to: &Path) -> Result<()> {
    let mut machine = hardware.machine();
    let mut with = OsString::from("virt,dumpdtb=");
    with.push(to.display().to_string().replace(',', ",,"));
    machine[1] = with;
    run(Command::new(QEMU)
        .args(machine)
        .args(["-nodefaults", "-display", "none"]))
    .ok()?;
    fs::metadata(to).context("QEMU left no device tree")?;
    add_led(to.to_str().context("the path is not UTF-8")?)
}

/// The LED is on the first pin of the machine's GPIO controller.
fn add_led(tree: &str) -> Result<()> {
    let controller = call("fdtget", &[tree, "/pl061@9030000", "phandle"])?;
    call(
        "fdtput",
        &["-p", "-t", "s", tree, "/leds", "compatible", "gpio-leds"],
    )?;
    call("fdtput", &["-p", "-t", "s", tree, "/leds/led", "label", "ACT"])?;
    call(
        "fdtput",
        &["-t", "u", tree, "/leds/led", "gpios", controller.trim(), "0", "0"],
    )
    .map(drop)
}

/// Tells the kernel what the firmware chose, as the Pi's does.
pub(super) fn tell_choice(device_tree: &Path, choice: Choice, hardware: Hardware) -> Result<()> {
    let tree = device_tree.to_str().context("the path is not UTF-8")?;
    let mut facts = choice.facts(hardware.model);
    facts.push(("boot-mode", hardware.boot_disk.boot_mode()));

    // As every Pi's tree has it. That of QEMU 7.2 has no aliases.
    if hardware.kind == Kind::Virt {
        call(
            "fdtput",
            &["-p", "-t", "s", tree, "/aliases", "serial0", "/pl011@9000000"],
        )?;
    }

    for (name, number) in facts {
        call(
            "fdtput",
            &[
                "-p",
                "-t",
                "u",
                tree,
                "/chosen/bootloader",
                name,
                &number.to_string(),
            ],
        )?;
    }
    Ok(())
}
