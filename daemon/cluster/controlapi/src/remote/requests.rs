//! Changes of the devices, and the leader's records of contacts and of the public address.

use super::{devices, last_contact, port, stored};
use crate::releases;
use model::errdefs::Error;
use model::remote::{AddressRecord, Contacts, NewDevice, RemoteAccess, VPN_ADDRESS, VPN_SUBNET, VpnDevice};
use model::settings::{HostName, PUBLIC_NAME, Value as _};
use model::{Hidden, Meta, PortProtocol, Subnet, Timestamp};
use rand::{Rng, RngExt as _};
use state::{Format, Transaction, View};
use std::net::Ipv4Addr;

/// A contact is stored once it is so many seconds newer than the stored one, as each commit writes to the managers' cards.
const CONTACT_PRECISION: i64 = 3600;
const MAX_NAME: usize = 40;

/// A change to the access from outside.
#[derive(Clone, Debug)]
pub enum RemoteChange {
    /// Adds a device to the cluster that has this floating address.
    Add(Box<NewDevice>, Option<Ipv4Addr>),
    /// Revokes the device with this name.
    Revoke(String),
    /// Records the contacts that the holder of the floating address reports.
    Contacts(Contacts),
    /// Records an update of the public name's record.
    Record(AddressRecord),
}

impl RemoteChange {
    /// The transaction; it is empty if nothing changes.
    ///
    /// # Errors
    /// The reason why a device can't be added or revoked.
    pub fn decide(self, view: &View, now: Timestamp, rng: &mut impl Rng) -> Result<Transaction, Error> {
        let (mut changes, mut new) = (Transaction::new(), current(view, now));
        match self {
            Self::Add(wanted, floating) => {
                let is_retry =
                    |known: &VpnDevice| known.name == wanted.name && known.public_key == wanted.public_key;
                if new.devices.iter().any(is_retry) {
                    return Ok(changes);
                }
                releases::all_read(view, Format::Apps, "devices")?;
                new.devices.push(device(view, &wanted, floating, now)?);
                new.devices.sort_by(|one, other| one.name.cmp(&other.name));
                new.key.get_or_insert_with(|| Hidden::new(rng.random()));
                set_public_name(view, &mut changes, wanted.public_name.as_deref(), now)?;
            }
            Self::Revoke(name) => {
                let found = new.devices.iter().position(|device| device.name == name);
                let missing =
                    || Error::NotFound(format!("there is no device {name:?}: bramble device lists them"));
                new.devices.remove(found.ok_or_else(missing)?);
                new.key.take_if(|_| new.devices.is_empty());
            }
            Self::Contacts(contacts) => new
                .devices
                .iter_mut()
                .for_each(|device| note_contact(device, &contacts, now)),
            Self::Record(record) => new.record = Some(record),
        }
        store(view, &mut changes, new, now);
        Ok(changes)
    }
}

/// Removes the cluster's key, and with it all devices, after a card was lost.
pub(crate) fn revoke_all(view: &View, changes: &mut Transaction, now: Timestamp) {
    let (key, devices) = (None, Vec::new());
    store(
        view,
        changes,
        RemoteAccess {
            key,
            devices,
            ..current(view, now)
        },
        now,
    );
}

fn current(view: &View, now: Timestamp) -> RemoteAccess {
    stored(view).cloned().unwrap_or_else(|| RemoteAccess {
        id: RemoteAccess::ID.to_owned(),
        meta: Meta::new(now),
        ..RemoteAccess::default()
    })
}

fn store(view: &View, changes: &mut Transaction, mut new: RemoteAccess, now: Timestamp) {
    if new != current(view, now) {
        new.meta.updated_at = now;
        match stored(view) {
            Some(_) => changes.update(new),
            None => changes.create(new),
        };
    }
}

fn note_contact(device: &mut VpnDevice, contacts: &Contacts, now: Timestamp) {
    let newest = last_contact(device, contacts, now);
    let times = device.last_contact.zip(newest);
    if times.is_none_or(|(old, new)| new.as_second() - old.as_second() >= CONTACT_PRECISION) {
        device.last_contact = newest;
    }
}

fn device(
    view: &View,
    wanted: &NewDevice,
    floating: Option<Ipv4Addr>,
    now: Timestamp,
) -> Result<VpnDevice, Error> {
    let (name, known) = (&wanted.name, devices(view));
    let is_allowed = |letter: char| letter.is_alphanumeric() || " -_.'’".contains(letter);
    if !name.starts_with(char::is_alphanumeric)
        || name.chars().count() > MAX_NAME
        || !name.chars().all(is_allowed)
    {
        return Err(Error::invalid(format!(
            "invalid device name {name:?}: expected at most {MAX_NAME} letters, digits, spaces and hyphens, such as anns-phone"
        )));
    }
    if let Some(other) = known
        .iter()
        .find(|other| other.name == *name || other.public_key == wanted.public_key)
    {
        return Err(Error::Conflict(format!(
            "the device {:?} has this name or key already: revoke it, or choose another name",
            other.name
        )));
    }
    let floating = floating.ok_or_else(|| {
        Error::precondition("devices connect to the floating address, and the cluster has none: set one with bramble address set")
    })?;
    check_network(view)?;
    let lan = lans(view)
        .filter(|lan| lan.contains(floating))
        .max_by_key(|lan| lan.prefix());
    if wanted.reaches_lan && lan.is_none() {
        return Err(Error::precondition(format!(
            "no board reports the subnet of {floating}: try again in a minute"
        )));
    }
    let mut addresses = (VPN_ADDRESS.to_bits() + 1..VPN_SUBNET.last().to_bits()).map(Ipv4Addr::from_bits);
    let free = addresses.find(|address| known.iter().all(|other| other.address != *address));
    Ok(VpnDevice {
        name: name.clone(),
        public_key: wanted.public_key,
        address: free.ok_or_else(|| Error::precondition("the VPN has no address left: revoke a device"))?,
        lan: lan.filter(|_| wanted.reaches_lan),
        created_at: now,
        last_contact: None,
    })
}

fn lans(view: &View) -> impl Iterator<Item = Subnet> {
    let reported = view
        .nodes()
        .flat_map(|node| node.description.lan.iter().flatten());
    reported.filter_map(|subnet| subnet.parse().ok())
}

/// Refuses a VPN that would take the LAN's addresses or a service's port.
fn check_network(view: &View) -> Result<(), Error> {
    if let Some(lan) = lans(view).find(|lan| lan.overlaps(VPN_SUBNET)) {
        return Err(Error::precondition(format!(
            "the VPN needs the subnet {VPN_SUBNET}, which overlaps the boards' {lan}"
        )));
    }
    let port = port(view);
    let has_port = |service: &&std::sync::Arc<model::Service>| {
        let mut spans = service
            .spec
            .ports()
            .iter()
            .filter_map(model::PortConfig::published_span);
        spans.any(|span| span.contains(PortProtocol::Udp, port))
    };
    view.services().find(has_port).map_or(Ok(()), |service| {
        Err(Error::precondition(format!(
            "{} publishes the VPN's port {port}/udp: choose another with bramble swarm settings vpn_port=PORT",
            service.spec.name
        )))
    })
}

fn set_public_name(
    view: &View,
    changes: &mut Transaction,
    given: Option<&str>,
    now: Timestamp,
) -> Result<(), Error> {
    let known = view.setting(PUBLIC_NAME);
    let Some(given) = given else {
        return known.map(drop).ok_or_else(|| {
            Error::invalid("the device needs the home's public name, such as myhome.duckdns.org: give it with --public-name")
        });
    };
    let invalid = || {
        Error::invalid(format!(
            "invalid public name {given:?}: must be {}",
            HostName::ALLOWED
        ))
    };
    let name = Some(HostName::parse(given).ok_or_else(invalid)?);
    if let Some(cluster) = view.cluster().filter(|_| name != known) {
        let mut cluster = (**cluster).clone();
        PUBLIC_NAME.set(&mut cluster.spec, name);
        cluster.meta.updated_at = now;
        changes.update(cluster);
    }
    Ok(())
}
