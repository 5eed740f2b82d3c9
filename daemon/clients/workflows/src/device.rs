//! Adds a device to the VPN. Its private key is made here, and goes only into the device's file.

use client::ApiClient;
use management::api;
use model::errdefs::Error;
use model::remote::{NewDevice, RemoteStatus, VPN_ADDRESS, VpnDevice};
use model::{Hidden, Subnet, WireguardPair};
use qrcodegen::{QrCode, QrCodeEcc};

/// The light border that scanners need around a QR code, in modules.
const QUIET_ZONE: i32 = 4;

/// The drawback of using the cluster's name server. WireGuard's apps can't limit a name server to some domains.
pub const DNS_WARNING: &str = "While its tunnel is on, the device asks the cluster for all names. If the home can't be reached, as in a \
                               power cut, the device has no internet until you switch the tunnel off.";

/// The owner's choices for a new device.
#[derive(Clone, Copy)]
pub struct Options {
    /// True if the device may reach the whole LAN.
    pub reaches_lan: bool,
    /// True if the device keeps the name servers of the network that it visits.
    pub keeps_own_dns: bool,
}

/// A new device.
pub struct Added {
    /// Its file for WireGuard's apps and for `wg-quick`.
    pub file: Hidden<String>,
    /// The cluster with the device.
    pub status: RemoteStatus,
    options: Options,
}

/// Adds a device. `public_name` replaces the cluster's setting.
///
/// # Errors
/// The API's error.
pub async fn add(
    api_client: &ApiClient,
    name: &str,
    options: Options,
    public_name: Option<String>,
) -> Result<Added, Error> {
    let pair = WireguardPair::of(rand::random());
    let wanted = NewDevice {
        name: name.to_owned(),
        public_key: pair.public,
        reaches_lan: options.reaches_lan,
        public_name,
    };
    let status = api_client.call(api::add_device(&wanted)).await?;
    let device = status
        .devices
        .iter()
        .find(|device| device.public_key == pair.public);
    let file = device.and_then(|device| file(&pair, device, &status, options));
    let file =
        file.ok_or_else(|| Error::Conflict(format!("the device {name} was revoked at once: add it again")))?;
    Ok(Added {
        file,
        status,
        options,
    })
}

fn file(
    pair: &WireguardPair,
    device: &VpnDevice,
    status: &RemoteStatus,
    options: Options,
) -> Option<Hidden<String>> {
    let routed: Vec<String> = [Subnet::around(VPN_ADDRESS, 32)]
        .into_iter()
        .chain(device.lan.into_iter().flat_map(halves))
        .map(|subnet| subnet.to_string())
        .collect();
    let dns = match options.keeps_own_dns {
        true => String::new(),
        false => format!("DNS = {VPN_ADDRESS}\n"),
    };
    Some(Hidden::new(format!(
        "[Interface]\nPrivateKey = {}\nAddress = {}/32\n{dns}\n\
         [Peer]\nPublicKey = {}\nEndpoint = {}:{}\nAllowedIPs = {}\nPersistentKeepalive = 25\n",
        pair.private_text().reveal(),
        device.address,
        status.public_key?,
        status.public_name.as_ref()?,
        status.port,
        routed.join(", ")
    )))
}

/// A visited network may have the same subnet. Routes to its halves are more specific than that network's, and don't collide with it.
fn halves(subnet: Subnet) -> [Subnet; 2] {
    [subnet.first(), subnet.last()].map(|address| Subnet::around(address, (subnet.prefix() + 1).min(32)))
}

impl Added {
    /// What the choice of name servers means for this device.
    pub fn dns_note(&self) -> String {
        match self.options.keeps_own_dns {
            true => format!(
                "The device keeps its internet if the home can't be reached, but knows no .internal names. It reaches published ports \
                 at {VPN_ADDRESS}, and the routes whose names your domain's DNS points to that address."
            ),
            false => DNS_WARNING.to_owned(),
        }
    }

    /// The rows of the file's QR code, with its border. Dark modules are true.
    pub fn qr_code(&self) -> Vec<Vec<bool>> {
        // The file is far below the limit of 2,953 bytes.
        let Ok(code) = QrCode::encode_text(self.file.reveal(), QrCodeEcc::Low) else {
            return Vec::new();
        };
        let span = || -QUIET_ZONE..code.size() + QUIET_ZONE;
        span()
            .map(|y| span().map(|x| code.get_module(x, y)).collect())
            .collect()
    }
}

/// What an owner must know to reach the cluster from outside, a sentence each.
pub fn notes(status: &RemoteStatus) -> Vec<String> {
    let forward = status
        .floating_address
        .map(|address| format!("Your router must forward UDP port {} to {address}.", status.port));
    let name = status.public_name.as_ref().map(|name| match &status.record {
        Some(record) => match (&record.error, record.address) {
            (Some(error), _) => format!("Updating the address of {name} failed: {error}."),
            (None, Some(address)) => format!("The cluster keeps {name} at the home's address, now {address}."),
            (None, None) => format!("The cluster keeps {name} at the home's address."),
        },
        None => format!("Devices look for the home at {name}. Keep that current, for example by your router's dynamic DNS."),
    });
    let page = format!(
        "A connected device opens the web page at http://{}:2378 or http://{VPN_ADDRESS}:2378.",
        status.page_name
    );
    forward.into_iter().chain(name).chain([page]).collect()
}
