//! Drivers of networks, and their options.

use model::errdefs::Error;
use model::{Driver, ENCRYPTED_OPTION, MTU_OPTION};
use state::View;

/// The valid MTUs: from the minimum of IPv4 to the size of Ethernet jumbo frames.
const MTUS: std::ops::RangeInclusive<u16> = 576..=9_000;
/// The modes of each LAN driver; the first is Docker's default.
const MACVLAN_MODES: [&str; 4] = ["bridge", "private", "vepa", "passthru"];
const IPVLAN_MODES: [&str; 3] = ["l2", "l3", "l3s"];
/// The maximum number of boards named in an error.
const BOARDS_NAMED: usize = 10;
/// Rejects a mode that the LAN driver does not support, in Docker's wording.
fn lan_mode(driver: &str, asked: &str, known: &[&str]) -> Result<(), Error> {
    match asked.is_empty() || known.contains(&asked) {
        true => Ok(()),
        false => Err(Error::invalid(format!(
            "requested {driver} mode '{asked}' is not valid, '{}' mode is the {driver} driver default",
            known[0]
        ))),
    }
}

/// Checks a driver and its options.
pub(super) fn driver(driver: Option<&Driver>) -> Result<(), Error> {
    let name = driver
        .and_then(|driver| driver.name.as_deref())
        .unwrap_or_default();
    if !matches!(name, "overlay" | "bridge" | "macvlan" | "ipvlan" | "") {
        return Err(Error::Unimplemented(format!(
            "network driver {name} is not supported: use --driver overlay"
        )));
    }
    let options = driver.and_then(|driver| driver.options.as_ref());
    for (key, value) in options.into_iter().flatten() {
        match key.as_str() {
            MTU_OPTION if value.parse().is_ok_and(|mtu: u16| MTUS.contains(&mtu)) => {}
            MTU_OPTION => {
                return Err(Error::invalid(format!(
                    "invalid {MTU_OPTION} {value}: must be 576 to 9000 bytes"
                )));
            }
            ENCRYPTED_OPTION if matches!(value.as_str(), "" | "true" | "1" | "false" | "0") => {}
            ENCRYPTED_OPTION => {
                return Err(Error::invalid(format!(
                    "invalid {ENCRYPTED_OPTION} {value}: true or false"
                )));
            }
            "macvlan_mode" => lan_mode("macvlan", value, &MACVLAN_MODES)?,
            "ipvlan_mode" => lan_mode("ipvlan", value, &IPVLAN_MODES)?,
            // The client gets a warning that they have no effect.
            _ => {}
        }
    }
    Ok(())
}

/// An encrypted network needs at least one board with WireGuard; other boards get none of its tasks.
pub(super) fn encryption(view: &View, name: &str) -> Result<(), Error> {
    if view.nodes().any(|node| node.description.wireguard.is_some()) {
        return Ok(());
    }
    let mut boards: Vec<&str> = view
        .nodes()
        .map(|node| node.description.hostname.as_str())
        .collect();
    boards.sort_unstable();
    let more = boards.len().saturating_sub(BOARDS_NAMED);
    boards.truncate(BOARDS_NAMED);
    let more = if more > 0 {
        format!(" and {more} more")
    } else {
        String::new()
    };
    Err(Error::precondition(format!(
        "network {name} can't be encrypted: the kernels of all boards ({}{more}) are without WireGuard, and traffic never falls \
         back to plaintext. Load the kernel module wireguard on the boards, or omit --opt encrypted",
        boards.join(", ")
    )))
}
