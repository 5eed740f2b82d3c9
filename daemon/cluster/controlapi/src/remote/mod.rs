//! Access from outside.
//!
//! ```text
//! requests   users add and revoke devices; the leader records contacts and the public address
//! names      the routes' second names
//! ```

mod names;
mod requests;

pub use names::{NamedRoute, all_routes, with_second_names};
pub use requests::RemoteChange;
pub(crate) use requests::revoke_all;

use model::Timestamp;
use model::WireguardPair;
use model::https::{AcmeSettings, is_within};
use model::remote::{
    self, AddressRecord, Contacts, Gateway, RemoteAccess, RemoteStatus, Vpn, VpnDevice, VpnPeer,
};
use model::settings::{DNS_UPSTREAM, DYNAMIC_DNS, PUBLIC_ADDRESS_URL, PUBLIC_NAME, VPN_PORT};
use state::View;
use std::time::Duration;

/// A record that the leader keeps current.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DynamicDns {
    /// The record's name.
    pub name: String,
    /// The URL that answers with the home's address.
    pub address_url: String,
    /// The settings with the DNS provider.
    pub acme: AcmeSettings,
}

fn stored(view: &View) -> Option<&RemoteAccess> {
    view.remote_access(RemoteAccess::ID).map(|stored| &**stored)
}

/// The devices, with their stored contacts.
pub fn devices(view: &View) -> &[VpnDevice] {
    stored(view).map_or(&[], |stored| &stored.devices)
}

fn port(view: &View) -> u16 {
    view.setting(VPN_PORT).map_or(remote::VPN_PORT, u16::from)
}

/// True if the holder of the floating address answers DNS queries.
fn has_name_server(view: &View) -> bool {
    !devices(view).is_empty() || view.setting(DNS_UPSTREAM).is_some()
}

/// What the holder of the floating address needs; none in a cluster that has no use for it.
pub fn gateway(view: &View) -> Option<Gateway> {
    let peer = |device: &VpnDevice| VpnPeer {
        key: device.public_key,
        address: device.address,
        lan: device.lan,
    };
    has_name_server(view).then(|| Gateway {
        vpn: stored(view).and_then(|stored| stored.key.clone()).map(|key| Vpn {
            key,
            port: port(view),
            peers: devices(view).iter().map(peer).collect(),
        }),
        upstream: view.setting(DNS_UPSTREAM),
        page_name: names::of_page(view),
    })
}

/// The record to keep current: that of the public name, if it is in the domain that HTTPS can change.
pub fn dynamic_dns(view: &View) -> Option<DynamicDns> {
    let (name, acme) = (
        view.setting(PUBLIC_NAME)?.0,
        crate::certificates::settings(view)?.acme.as_ref()?,
    );
    let is_wanted = is_within(&name, &acme.dns.as_ref()?.domain) && view.setting(DYNAMIC_DNS) != Some(false);
    let url = view.setting(PUBLIC_ADDRESS_URL);
    is_wanted.then(|| DynamicDns {
        name,
        address_url: url.map_or_else(|| remote::PUBLIC_ADDRESS_URL.to_owned(), |url| url.0),
        acme: acme.clone(),
    })
}

/// The state of that record.
pub fn record(view: &View) -> Option<AddressRecord> {
    let name = dynamic_dns(view)?.name;
    let known = stored(view).and_then(|stored| stored.record.clone());
    Some(known.filter(|known| known.name == name).unwrap_or(AddressRecord {
        name,
        ..AddressRecord::default()
    }))
}

/// A device's last contact, by the store and the report of the floating address's holder.
fn last_contact(device: &VpnDevice, contacts: &Contacts, now: Timestamp) -> Option<Timestamp> {
    let age = contacts
        .get(&device.public_key)
        .map(|seconds| Duration::from_secs((*seconds).into()));
    let reported = age.and_then(|age| now.checked_sub(age).ok());
    // A clock that was set after the handshake makes the handshake seem decades old.
    device
        .last_contact
        .max(reported.filter(|time| *time >= device.created_at))
}

/// What users see, except for the floating address, which the store lacks if it is leased.
pub(crate) fn status(view: &View, contacts: &Contacts, now: Timestamp) -> RemoteStatus {
    let with_contact = |device: &VpnDevice| VpnDevice {
        last_contact: last_contact(device, contacts, now),
        ..device.clone()
    };
    let key = stored(view).and_then(|stored| stored.key.as_ref());
    RemoteStatus {
        devices: devices(view).iter().map(with_contact).collect(),
        public_key: key.map(|key| WireguardPair::of(*key.reveal()).public),
        public_name: view.setting(PUBLIC_NAME).map(|name| name.0),
        port: port(view),
        floating_address: None,
        page_name: names::of_page(view),
        record: record(view),
    }
}

#[cfg(test)]
mod tests;
