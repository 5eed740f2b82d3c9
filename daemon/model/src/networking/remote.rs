//! Access from outside: the devices of the cluster's VPN, and the record of the home's public address.

use crate::{Hidden, Meta, Subnet, Timestamp, WireguardKey};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The cluster's address inside the VPN. Devices reach all apps there, so a visited network may have the home's subnet.
pub const VPN_ADDRESS: Ipv4Addr = Ipv4Addr::new(172, 29, 83, 1);
/// The subnet of that address, and of the devices.
pub const VPN_SUBNET: Subnet = Subnet::constant(Ipv4Addr::new(172, 29, 83, 0), 24);
/// The VPN's UDP port, unless the setting `vpn_port` names another.
pub const VPN_PORT: u16 = 51820;
/// The port at which the cluster's name server listens. The packet filter leads port 53 there, unless a service has that port.
pub const NAME_SERVER_PORT: u16 = 2353;
/// The private domain of the routes' second names.
pub const INTERNAL_DOMAIN: &str = "internal";
/// Answers with the caller's IPv4 address, unless the setting `public_address_url` names another URL.
pub const PUBLIC_ADDRESS_URL: &str = "https://ipv4.icanhazip.com";

/// The seconds since each device's last handshake. Unlike times, they don't depend on the clock of the board that reports them.
pub type Contacts = BTreeMap<WireguardKey, u32>;

/// The VPN, and the public address. The store has at most one such object.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct RemoteAccess {
    /// Always [`RemoteAccess::ID`].
    #[serde(rename = "ID")]
    pub id: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The cluster's private key; none without devices.
    pub key: Option<Hidden<[u8; 32]>>,
    /// The devices, by name.
    pub devices: Vec<VpnDevice>,
    /// The last attempt to update the public name's record.
    pub record: Option<AddressRecord>,
}

impl RemoteAccess {
    /// The object's key in the store.
    pub const ID: &str = "remote";
}

/// A phone or computer that may use the VPN.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct VpnDevice {
    /// Its name.
    pub name: String,
    /// Its public key. The cluster never gets the private key.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub public_key: WireguardKey,
    /// Its address inside the VPN.
    pub address: Ipv4Addr,
    /// The subnet that it may reach beside the cluster's apps.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub lan: Option<Subnet>,
    /// The time at which it was added.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub created_at: Timestamp,
    /// The time of its last handshake. The stored time may be an hour behind.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub last_contact: Option<Timestamp>,
}

/// The public name's record at the DNS provider.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AddressRecord {
    /// The name.
    pub name: String,
    /// The address that the provider has taken.
    pub address: Option<Ipv4Addr>,
    /// The reason why the last update failed.
    pub error: Option<String>,
}

/// A request for a new device.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct NewDevice {
    /// Its name.
    pub name: String,
    /// Its public key.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub public_key: WireguardKey,
    /// True if it may reach the whole subnet of the floating address.
    #[serde(default)]
    pub reaches_lan: bool,
    /// A new value for the setting `public_name`.
    pub public_name: Option<String>,
}

/// Access from outside, without secrets.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RemoteStatus {
    /// The devices, by name.
    pub devices: Vec<VpnDevice>,
    /// The cluster's public key; none without devices.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub public_key: Option<WireguardKey>,
    /// The name or address at which devices find the home.
    pub public_name: Option<String>,
    /// The UDP port that the router must forward to the floating address.
    pub port: u16,
    /// The floating address.
    pub floating_address: Option<Ipv4Addr>,
    /// The name at which devices open the web page.
    pub page_name: String,
    /// Present while the cluster keeps the public name's record current.
    pub record: Option<AddressRecord>,
}

/// What the holder of the floating address needs to serve devices and names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Gateway {
    /// None without devices, and for a worker that is not trusted.
    pub vpn: Option<Vpn>,
    /// The server for all other names, if the cluster answers the LAN's queries.
    pub upstream: Option<Ipv4Addr>,
    /// The web page's name.
    pub page_name: String,
}

/// The VPN as the kernel needs it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vpn {
    /// The cluster's private key.
    pub key: Hidden<[u8; 32]>,
    /// The UDP port.
    pub port: u16,
    /// The devices.
    pub peers: Vec<VpnPeer>,
}

/// The part of a [`VpnDevice`] that boards need.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VpnPeer {
    /// Its public key.
    pub key: WireguardKey,
    /// Its address.
    pub address: Ipv4Addr,
    /// The subnet that it may reach beside the cluster's apps.
    pub lan: Option<Subnet>,
}

/// True unless an address is private, a carrier's shared one (RFC 6598), or otherwise out of the internet's reach.
pub fn is_public(address: Ipv4Addr) -> bool {
    let is_special = matches!(
        address.octets(),
        [0 | 224.., ..] | [100, 64..128, ..] | [192, 0, 0, _]
    );
    !(is_special || address.is_private() || address.is_loopback() || address.is_link_local())
}
