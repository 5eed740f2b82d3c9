//! Devices of the board that a service asks for: `bramble.devices=/dev/ttyUSB0,/dev/snd:r`.

/// The maximum number of devices of a service.
const MAX_DEVICES: usize = 64;

/// A device of the board, written `/dev/ttyUSB0[:/dev/tty[:rw]]` as for `docker run --device`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// Its path on the board; a folder stands for all devices in it.
    pub path: String,
    /// Its path in the container.
    pub target: String,
    /// A combination of `r`, `w` and `m` (mknod).
    pub access: String,
}

/// Reads a list of devices.
pub(super) fn devices(text: &str) -> Result<Vec<Device>, String> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let devices: Vec<Device> = parts.map(device).collect::<Result<_, _>>()?;
    if devices.len() > MAX_DEVICES {
        return Err(format!("more than {MAX_DEVICES} devices"));
    }
    Ok(devices)
}

fn is_access(field: &str) -> bool {
    !field.is_empty() && field.chars().all(|c| "rwm".contains(c))
}

/// Splits at colons, except those inside persistent device names such as `/dev/serial/by-path/pci-0000:01:00.0-usb-0:1.2:1.0`.
fn fields(text: &str) -> Vec<String> {
    let mut fields: Vec<String> = Vec::new();
    for part in text.split(':') {
        let is_own = part.starts_with('/') || is_access(part);
        match fields.last_mut() {
            Some(link) if !is_own && (link.contains("/by-path/") || link.contains("/by-id/")) => {
                link.push(':');
                link.push_str(part);
            }
            _ => fields.push(part.to_owned()),
        }
    }
    fields
}

fn device(text: &str) -> Result<Device, String> {
    let fields = fields(text);
    let mut fields = fields.iter().map(String::as_str);
    let path = fields.next().unwrap_or_default().trim_end_matches('/').to_owned();
    let (target, access) = match (fields.next(), fields.next(), fields.next()) {
        (None, ..) => (None, None),
        (Some(access), None, _) if is_access(access) => (None, Some(access)),
        (Some(target), None, _) => (Some(target), None),
        (Some(target), Some(access), None) if is_access(access) => (Some(target), Some(access)),
        _ => return Err(format!("invalid device {text}: expected PATH[:PATH[:rwm]]")),
    };
    let target = target.unwrap_or(&path).to_owned();
    let proper =
        |path: &str| path.starts_with('/') && path.split('/').all(|part| part != "..") && path.len() < 256;
    if !path.starts_with("/dev/") || !proper(&path) || !proper(&target) {
        return Err(format!("invalid device {text}: expected a path below /dev"));
    }
    Ok(Device {
        path,
        target,
        access: access.unwrap_or("rwm").to_owned(),
    })
}

/// Device files that every container has, or that are no device of their own.
const PLAIN: [&str; 18] = [
    "null",
    "zero",
    "full",
    "random",
    "urandom",
    "tty",
    "console",
    "ptmx",
    "pts",
    "shm",
    "mqueue",
    "hugepages",
    "fd",
    "stdin",
    "stdout",
    "stderr",
    "char",
    "block",
];
/// Prefixes of consoles and virtual block devices, which are numerous and never plugged in.
const NUMBERED: [&str; 6] = ["tty", "vcs", "loop", "ram", "vcsa", "vcsu"];

/// True for a device that boards don't report because every board has it.
pub fn is_on_every_board(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    let is_number = |text: &str| text.starts_with(|c: char| c.is_ascii_digit());
    PLAIN.contains(&name)
        || NUMBERED
            .iter()
            .any(|prefix| name.strip_prefix(prefix).is_some_and(is_number))
}
