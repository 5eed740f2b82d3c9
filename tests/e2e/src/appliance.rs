//! Boards of the lab that look like the appliance: a tree of files as its card has them, and programs in place of RAUC and
//! systemd. Whoever makes one plays its firmware: when the board asks for a restart, its power goes and comes back, at the slot
//! that the Pi's documentation says.

use anyhow::{Context, Result, ensure};
use lab::{Board, Lab};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

/// Bundles are texts: what RAUC checks and writes is their manifest. One at a URL is read by range requests, and what is wrong
/// there is said as RAUC 1.13 says it.
const RAUC: &str = r#"#!/bin/bash
root=$(dirname "$0")/../..
said() { sed -n "s/^$1=//p" "$manifest"; }
# fetch URL RANGE
fetch() {
    local rest=${1#http://} status
    local host=${rest%%/*}
    exec 3<>"/dev/tcp/${host%:*}/${host#*:}"
    printf 'GET /%s HTTP/1.1\r\nHost: %s\r\nRange: bytes=%s\r\n\r\n' "${rest#*/}" "$host" "$2" >&3
    read -r _ status _ <&3
    case $status in
    206) cat <&3 >"$manifest" ;;
    200) say "$1: failed to configure streaming: range requests not supported by server" ;;
    *) say "$1: not found: unexpected HTTP error code $status" ;;
    esac
}
say() { echo "Failed to stream bundle $1" >&2; exit 1; }
manifest=${!#}
case $manifest in
http*)
    url=$manifest manifest=$(mktemp)
    trap 'rm -f "$manifest"' EXIT
    range=0-
    [ "$1" != info ] || range=-200
    fetch "$url" $range ;;
esac
case $1 in
info)
    [ -n "$(said compatible)" ] || { echo 'signature verification failed' >&2; exit 1; }
    printf '{"compatible":"%s","version":"%s","build":"%s"}\n' "$(said compatible)" "$(said version)" "$(said build)" ;;
install)
    printf 'installing\n  0%% Installing\n 50%% Copying image\n'
    [ "$(said version)" != unwritable ] || { echo 'LastError: the slot can not be written'; exit 1; }
    [ -z "$url" ] || [ ! -e "$root/data/update/bundle.raucb" ] || { echo 'LastError: it is on the card'; exit 1; }
    case $(tail -c 1 $root/proc/device-tree/chosen/bootloader/partition | od -An -tu1) in
        *2) said version >$root/slots/B ;;
        *) said version >$root/slots/A ;;
    esac
    printf '100%% Installing done.\nidle\n' ;;
esac
"#;

/// A restart is asked for by a file, and carried out by [`Appliance::firmware`]. Other commands leave a file too.
const SYSTEMCTL: &str = r#"#!/bin/sh
[ "$1" = reboot ] && file=restart || file=systemctl-$1
echo "$@" >"$(dirname "$0")/../../$file"
"#;

/// A slot's boot partition is the folder `slots/A.boot` or `slots/B.boot`.
const BOOT_SLOT: &str = r#"#!/bin/sh
cd "$(dirname "$0")/../../.."
case $(tail -c 1 proc/device-tree/chosen/bootloader/partition | od -An -tu1) in
    *2) running=slots/A idle=slots/B ;;
    *) running=slots/B idle=slots/A ;;
esac
case $1 in
read) cat "$running.boot/$2" || exit 3 ;;
copy) cp $running $idle && rm -rf $idle.boot && cp -r $running.boot $idle.boot && cp "$2"/* $idle.boot ;;
esac
"#;

/// A line of `config.txt` with which no slot starts.
pub const TOO_FAST: &str = "arm_freq=9000";

/// A version whose system does not start.
pub const BROKEN: &str = "broken";

/// Gives a board a shell script in place of `systemctl`, as the lab's boards have no systemd. Returns the script's path.
///
/// # Errors
/// If the script can't be written.
pub fn fake_systemctl(board: &Board, commands: &str) -> Result<PathBuf> {
    let path = board.hardware().join("usr/bin/systemctl");
    write_file(&path, format!("#!/bin/sh\n{commands}\n").as_bytes(), 0o755)?;
    Ok(path)
}

fn write_file(path: &Path, text: &[u8], mode: u32) -> Result<()> {
    fs::create_dir_all(path.parent().context("the path has no folder above it")?)?;
    fs::write(path, text)?;
    fs::set_permissions(path, fs::Permissions::from_mode(mode))?;
    Ok(())
}

/// A board of the lab with an image of ours.
pub struct Appliance<'a> {
    board: &'a Board,
    root: PathBuf,
    confirming: Option<Child>,
}

impl Drop for Appliance<'_> {
    fn drop(&mut self) {
        self.reap();
    }
}

impl<'a> Appliance<'a> {
    /// Gives a board, which is off, an image of this version in slot A.
    ///
    /// # Errors
    /// If its files can't be made.
    pub fn make(board: &'a Board, version: &str) -> Result<Self> {
        let appliance = Self {
            board,
            root: board.hardware(),
            confirming: None,
        };
        for (path, text, mode) in [
            ("slots/A", version, 0o644),
            ("usr/bin/rauc", RAUC, 0o755),
            ("usr/bin/systemctl", SYSTEMCTL, 0o755),
        ] {
            appliance.write(path, text.as_bytes(), mode)?;
        }
        appliance.start_slot("A", false, 0)?;
        Ok(appliance)
    }

    fn write(&self, path: &str, text: &[u8], mode: u32) -> Result<()> {
        write_file(&self.root.join(path), text, mode)
    }

    fn read(&self, path: &str) -> Result<String> {
        let path = self.root.join(path);
        fs::read_to_string(&path).with_context(|| path.display().to_string())
    }

    /// Writes the files that the kernel and the firmware show once a slot runs.
    fn start_slot(&self, slot: &str, trial: bool, start: u32) -> Result<()> {
        let version = self.read(&format!("slots/{slot}"))?;
        let release = format!("VERSION={}\nCOMPATIBLE=bramble-arm64\n", version.trim());
        let partition = if slot == "A" { 2u32 } else { 3 };
        let chosen = "proc/device-tree/chosen/bootloader";
        for (path, text) in [
            ("etc/bramble/release".to_owned(), release.into_bytes()),
            (format!("{chosen}/partition"), partition.to_be_bytes().to_vec()),
            (
                format!("{chosen}/tryboot"),
                u32::from(trial).to_be_bytes().to_vec(),
            ),
            (
                "proc/sys/kernel/random/boot_id".to_owned(),
                start.to_string().into_bytes(),
            ),
        ] {
            self.write(&path, &text, 0o644)?;
        }

        if self.card().exists() {
            let command_line = self.read(&format!("slots/{slot}.boot/cmdline.txt"))?;
            self.write("proc/cmdline", command_line.as_bytes(), 0o644)?;
            let mut setup = std::process::Command::new(lab::cargo::daemon_binary());
            lab::run(setup.args(["setup", "--root"]).arg(&self.root)).ok()?;
        }
        Ok(())
    }

    /// The `bramble.toml` that `bramble setup` reads. The daemon has the lab's.
    pub fn card(&self) -> PathBuf {
        self.root.join("boot/firmware/bramble.toml")
    }

    /// Gives a board, which has not started yet, boot partitions and a card with this text. `bramble setup` then runs at each start.
    ///
    /// # Errors
    /// If its files can't be made.
    pub fn add_card(&self, text: &str) -> Result<()> {
        for (path, text, mode) in [
            ("boot/firmware/bramble.toml", text, 0o644),
            ("usr/lib/bramble/boot-slot", BOOT_SLOT, 0o755),
            ("slots/A.boot/config.txt", "arm_64bit=1\n", 0o644),
            ("slots/A.boot/cmdline.txt", "console=ttyS0,115200 quiet\n", 0o644),
            ("slots/B.boot/cmdline.txt", "quiet\n", 0o644),
            ("slots/A.boot/overlays/rpi-poe.dtbo", "poe_fan_temp0\0", 0o644),
        ] {
            self.write(path, text.as_bytes(), mode)?;
        }
        self.start_slot("A", false, 0)
    }

    /// Cuts the power, if the board has any, and connects it again.
    ///
    /// # Errors
    /// As [`Self::firmware`].
    pub fn power_cycle(&mut self) -> Result<()> {
        self.write("dev/virtio-ports/org.bramble.firmware", b"", 0o644)?;
        self.write("restart", b"", 0o644)?;
        self.firmware().map(drop)
    }

    /// Plays the firmware, if the board asked for a restart: true then.
    ///
    /// # Errors
    /// If the board can't be switched off and on.
    pub fn firmware(&mut self) -> Result<bool> {
        if !self.root.join("restart").exists() {
            return Ok(false);
        }
        self.board.power_off()?;
        self.reap();
        let tries = self.read("dev/virtio-ports/org.bramble.firmware")? == "tryboot\n";
        let autoboot = self.read("boot/firmware/autoboot.txt")?;
        ensure!(
            autoboot.len() == 64,
            "autoboot.txt has another length: {autoboot:?}"
        );
        let (usual, other) = match autoboot.contains("[all]\ntryboot_a_b=1\nboot_partition=2") {
            true => ("A", "B"),
            false => ("B", "A"),
        };
        let start = self.read("proc/sys/kernel/random/boot_id")?.parse::<u32>()? + 1;
        let starts =
            |slot: &str| Ok::<_, anyhow::Error>(self.read(&format!("slots/{slot}"))?.trim() != BROKEN);
        // A system that does not start is left by the watchdog's reset, which knows no tries.
        let trial = tries && starts(other)?;
        let is_too_fast = self
            .read(&format!("slots/{other}.boot/cluster.txt"))
            .is_ok_and(|lines| lines.contains(TOO_FAST));
        let trial = trial && !is_too_fast;
        self.start_slot(if trial { other } else { usual }, trial, start)?;
        fs::write(self.root.join("dev/virtio-ports/org.bramble.firmware"), "")?;
        fs::remove_file(self.root.join("restart"))?;
        self.board.start()?;
        if trial || self.card().exists() {
            let socket = self.board.socket();
            let within = if self.card().exists() { 30 } else { 60 };
            let line = format!("confirm --steady 1 --within {within} --api {}", socket.display());
            self.confirming = Some(
                self.bramble(&line)?
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .spawn()?,
            );
        }
        Ok(true)
    }

    /// The bramble command on this board, with its files.
    ///
    /// # Errors
    /// If the board is off.
    pub fn bramble(&self, line: &str) -> Result<std::process::Command> {
        let program = lab::cargo::daemon_binary();
        let program = program.to_str().context("the path is not UTF-8")?;
        let root = self.root.to_str().context("the path is not UTF-8")?;
        let mut whole = vec![program];
        whole.extend(line.split_whitespace());
        whole.extend(["--board-root", root]);
        self.board.command(&whole)
    }

    /// The board.
    pub fn board(&self) -> &Board {
        self.board
    }

    fn reap(&mut self) {
        if let Some(mut child) = self.confirming.take() {
            // It ended by itself, or with the board's power.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Boards with an image of this version, switched on and in one cluster.
///
/// # Errors
/// If they don't come up.
pub fn appliances<'a>(lab: &'a Lab, version: &str) -> Result<Vec<Appliance<'a>>> {
    let boards = lab.boards().iter().map(|board| Appliance::make(board, version));
    let boards: Vec<_> = boards.collect::<Result<_>>()?;
    lab.start_all()?;
    lab.ready()?;
    Ok(boards)
}

/// Writes a bundle with this version.
///
/// # Errors
/// If it can't be written.
pub fn bundle(folder: &Path, version: &str) -> Result<PathBuf> {
    let manifest = format!(
        "\n[update]\ncompatible=bramble-arm64\nversion={version}\nbuild=protocol-5\n\n[bundle]\nformat=verity\n"
    );
    let mut all = vec![b'x'; 3 << 20];
    all.extend_from_slice(manifest.as_bytes());
    all.extend_from_slice(&(manifest.len() as u64).to_be_bytes());
    fs::create_dir_all(folder)?;
    let path = folder.join(format!("{version}.raucb"));
    fs::write(&path, all)?;
    Ok(path)
}
