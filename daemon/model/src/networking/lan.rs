//! Networks that connect containers to the LAN.

use serde::{Deserialize, Serialize};

/// The option by which a user names the interface of boards that a network is tied to.
pub const PARENT_OPTION: &str = "parent";

/// The way in which containers are connected to the LAN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct LanLink {
    /// The board's interface.
    pub parent: String,
    /// The kind of link that is made on it.
    pub mode: LanMode,
}

impl LanLink {
    /// True if the link has a hardware address that can be chosen.
    pub fn has_own_mac(&self) -> bool {
        use LanMode::{MacvlanBridge, MacvlanPrivate, MacvlanVepa};
        matches!(self.mode, MacvlanBridge | MacvlanPrivate | MacvlanVepa)
    }
}

/// A kind of link on an interface of the board.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LanMode {
    /// A hardware address of its own; those on one board reach each other.
    MacvlanBridge,
    /// The same, but they don't.
    MacvlanPrivate,
    /// The same, by the switch.
    MacvlanVepa,
    /// The interface is given to one alone.
    MacvlanPassthru,
    /// With the hardware address of the interface.
    IpvlanL2,
    /// The same, routed.
    IpvlanL3,
    /// The same, with the board's packet filter.
    IpvlanL3s,
}
