//! The cluster's settings. Each is a row of a table, with its type, its label, and who may read it.
//!
//! | settings | stored in |
//! |---|---|
//! | the table below | the labels of the cluster's spec |
//! | [`backup`] | a reserved secret for each place: the key is its data, and the rest are its labels |
//! | [`login`] | a reserved secret for each registry |
//!
//! Labels survive a leader of any release, and users' scripts read and write them, so a new setting needs no store format and no route.
//! One transaction changes any settings of an object. HTTPS and alerts have objects of their own, as the leader keeps keys and a log with them.

pub mod backup;
pub mod login;
mod values;

pub use values::{ClusterName, HostName, PublicUrl, TimeZoneName, Value};

use crate::errdefs::Error;
use crate::household::ChosenApps;
use crate::route::AddressList;
use crate::sign_in::{SignedOut, Tokens};
use crate::ups::UpsAddress;
use crate::{
    AccessRole, AppUpdateMode, ClusterSpec, FloatingSetting, Labels, SecretSpec, Timestamp, TrustedWorkers,
    VolumeDriver,
};
use std::marker::PhantomData;
use std::net::Ipv4Addr;
use std::num::NonZeroU16;

/// Declares a constant for each row, and `ALL` with the rows.
macro_rules! table {
    ($(#[doc = $about:literal] $name:ident: $value:ty = $label:expr, $audience:ident;)*) => {
        $(
            #[doc = $about]
            pub const $name: Setting<$value> = Setting::new($label);
        )*

        /// The table's rows.
        pub const ALL: &[Row] = &[$(Row {
            label: $label,
            about: $about.trim_ascii(),
            audience: Audience::$audience,
            allowed: <$value as Value>::ALLOWED,
            is_valid: |text| <$value as Value>::parse(text).is_some(),
        }),*];
    };
}
use table;

table! {
    /// The cluster's name on its pages and on the LAN, beside the name by which boards join.
    NAME: ClusterName = "bramble.name", Boards;
    /// Workers on which docker commands work for the whole cluster.
    TRUSTED_WORKERS: TrustedWorkers = "bramble.trusted_workers", Users;
    /// The driver of volumes for which none is named.
    VOLUME_DRIVER: VolumeDriver = "bramble.volume_driver", Users;
    /// Whether tasks stay with their local volumes.
    VOLUME_AFFINITY: bool = crate::VOLUME_AFFINITY, Users;
    /// Whether backups ask the kernel for the changed blocks of large files.
    BACKUP_TRACING: bool = "bramble.backup_tracing", Users;
    /// The address that one board at a time holds.
    FLOATING_ADDRESS: FloatingSetting = "bramble.floating_address", Users;
    /// The name or address at which devices find the home.
    PUBLIC_NAME: HostName = "bramble.public_name", Users;
    /// Whether that name's record is kept current, if it is in the domain of HTTPS.
    DYNAMIC_DNS: bool = "bramble.dynamic_dns", Users;
    /// The URL that answers with the home's public address.
    PUBLIC_ADDRESS_URL: PublicUrl = "bramble.public_address_url", Boards;
    /// The UDP port of the devices' VPN.
    VPN_PORT: NonZeroU16 = "bramble.vpn_port", Users;
    /// Makes the floating address a name server, which asks this one for other names.
    DNS_UPSTREAM: Ipv4Addr = "bramble.dns_upstream", Users;
    /// Proxies before the routes, whose clients count as the internet.
    TRUSTED_PROXIES: AddressList = "bramble.trusted_proxies", Users;
    /// The time zone of all boards, in place of their cards'.
    TIME_ZONE: TimeZoneName = "bramble.timezone", Boards;
    /// The UPS that all boards watch, at its NUT server.
    UPS: UpsAddress = "bramble.ups", Boards;
    /// When a user last told the boards that the power is back.
    UPS_RESUMED: Timestamp = "bramble.ups.resumed", Boards;
    /// The reaction to a new release of the system.
    RELEASES: AppUpdateMode = "bramble.releases", Users;
    /// The times at which an automatic system update may begin.
    RELEASES_WINDOW: String = "bramble.releases.window", Users;
    /// The URL of the latest release's bundle.
    RELEASES_URL: PublicUrl = crate::RELEASES_URL, Users;
    /// The times at which the cluster may move apps with data to even the boards out.
    BALANCE_WINDOW: String = "bramble.balance.window", Users;
    /// The apps that everybody on the LAN sees at the cluster's name.
    HOUSEHOLD: ChosenApps = "bramble.household", Users;
    /// The page's first steps: `begun` and the names of those that were skipped, or `closed`.
    FIRST_STEPS: String = "bramble.first_steps", Users;
    /// The hash of the administrators' password for the page.
    ADMIN_PASSWORD: String = "bramble.web_password", Admins;
    /// The record of the password that was typed into Imager for the founder's card. It counts until the administrators choose one.
    IMAGER_PASSWORD: String = "bramble.web_password.imager", Admins;
    /// The hash of the password of the role deploy.
    DEPLOY_PASSWORD: String = "bramble.web_password.deploy", Admins;
    /// The hash of the password of the role view.
    VIEW_PASSWORD: String = "bramble.web_password.view", Admins;
    /// The hash of the password for routes with a sign-in.
    ROUTES_PASSWORD: String = "bramble.routes_password", Admins;
    /// The hashes of the tokens for those routes.
    ROUTES_TOKENS: Tokens = "bramble.routes_tokens", Admins;
    /// The sessions that have signed out of those routes.
    ROUTES_SIGNED_OUT: SignedOut = "bramble.routes_signed_out", Admins;
}

/// The setting with a role's password.
pub fn password(role: AccessRole) -> Setting<String> {
    match role {
        AccessRole::Admin => ADMIN_PASSWORD,
        AccessRole::Deploy => DEPLOY_PASSWORD,
        AccessRole::View => VIEW_PASSWORD,
    }
}

/// Who may read a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Only the role admin.
    Admins,
    /// Every role.
    Users,
    /// Every role, and the leader sends it to every board, which keeps it for the time without a leader.
    Boards,
}

/// A setting, without its type.
pub struct Row {
    /// Its label.
    pub label: &'static str,
    /// Its meaning, in a sentence.
    pub about: &'static str,
    /// Who may read it.
    pub audience: Audience,
    /// Its valid values, in words.
    pub allowed: &'static str,
    is_valid: fn(&str) -> bool,
}

/// A setting whose values are of type `T`.
pub struct Setting<T> {
    /// Its label.
    pub label: &'static str,
    value: PhantomData<fn() -> T>,
}

// A derived `Clone` would need `T: Clone`.
impl<T> Clone for Setting<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Setting<T> {}

impl<T: Value> Setting<T> {
    /// The setting with this label.
    pub const fn new(label: &'static str) -> Self {
        Self {
            label,
            value: PhantomData,
        }
    }

    /// The value; none if it is not set, or invalid.
    pub fn get(&self, from: &impl Labelled) -> Option<T> {
        T::parse(from.labels()?.get(self.label)?)
    }

    /// True if the label exists, even with an invalid value.
    pub fn is_set(&self, on: &impl Labelled) -> bool {
        on.labels().is_some_and(|labels| labels.contains_key(self.label))
    }

    /// Sets the value, or removes the label.
    pub fn set(&self, on: &mut impl Labelled, value: Option<T>) {
        match value {
            Some(value) => drop(on.labels_mut().insert(self.label.to_owned(), value.to_string())),
            None if self.is_set(on) => drop(on.labels_mut().remove(self.label)),
            None => {}
        }
    }
}

/// An object whose labels hold settings.
pub trait Labelled {
    /// Its labels.
    fn labels(&self) -> Option<&Labels>;
    /// Its labels, which are created if it has none.
    fn labels_mut(&mut self) -> &mut Labels;
}

impl Labelled for Labels {
    fn labels(&self) -> Option<&Labels> {
        Some(self)
    }
    fn labels_mut(&mut self) -> &mut Labels {
        self
    }
}

impl Labelled for ClusterSpec {
    fn labels(&self) -> Option<&Labels> {
        self.labels.as_ref()
    }
    fn labels_mut(&mut self) -> &mut Labels {
        self.labels.get_or_insert_default()
    }
}

impl Labelled for SecretSpec {
    fn labels(&self) -> Option<&Labels> {
        self.labels.as_ref()
    }
    fn labels_mut(&mut self) -> &mut Labels {
        self.labels.get_or_insert_default()
    }
}

/// Checks the values of a cluster's settings.
///
/// # Errors
/// The first invalid label, with the values that it allows.
pub fn check(cluster: &ClusterSpec) -> Result<(), Error> {
    for Row {
        label,
        allowed,
        is_valid,
        ..
    } in ALL
    {
        let text = cluster.labels().and_then(|labels| labels.get(*label));
        if let Some(text) = text.filter(|text| !is_valid(text)) {
            return Err(Error::invalid(format!("label {label}={text}: must be {allowed}")));
        }
    }
    Ok(())
}

/// The settings that every board gets.
pub fn for_boards(cluster: &ClusterSpec) -> Labels {
    let rows = ALL.iter().filter(|row| row.audience == Audience::Boards);
    rows.filter_map(|row| Some((row.label.to_owned(), cluster.labels()?.get(row.label)?.clone())))
        .collect()
}

/// Removes the settings that a role may not read.
pub fn redact(object: &mut impl Labelled, role: AccessRole) {
    if role < AccessRole::Admin && object.labels().is_some() {
        for row in ALL
            .iter()
            .chain(backup::ALL)
            .filter(|row| row.audience == Audience::Admins)
        {
            object.labels_mut().remove(row.label);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_stored_as_the_label_that_scripts_use() {
        let mut spec = ClusterSpec::default();
        VOLUME_DRIVER.set(&mut spec, None);
        assert_eq!(spec, ClusterSpec::default());
        VOLUME_DRIVER.set(&mut spec, Some(VolumeDriver::Replicated));
        let label = ("bramble.volume_driver".to_owned(), "replicated".to_owned());
        assert_eq!(spec.labels, Some([label].into()));
        assert_eq!(VOLUME_DRIVER.get(&spec), Some(VolumeDriver::Replicated));
        assert_eq!(check(&spec), Ok(()));
        spec.labels_mut()
            .insert(VOLUME_DRIVER.label.to_owned(), "ceph".to_owned());
        assert_eq!(VOLUME_DRIVER.get(&spec), None);
        assert_eq!(
            check(&spec).unwrap_err().to_string(),
            "label bramble.volume_driver=ceph: must be local or replicated"
        );
    }

    #[test]
    fn only_administrators_read_passwords_and_the_location_of_backups() {
        let rows = ALL.iter().chain(backup::ALL);
        let all: Labels = rows.map(|row| (row.label.to_owned(), String::new())).collect();
        let hidden = |role| {
            let mut seen = all.clone();
            redact(&mut seen, role);
            Vec::from_iter(all.keys().filter(|label| !seen.contains_key(*label)))
        };
        assert!(hidden(AccessRole::Admin).is_empty());
        let secret = [
            "bramble.backup.repository",
            "bramble.routes_password",
            "bramble.routes_signed_out",
            "bramble.routes_tokens",
            "bramble.web_password",
            "bramble.web_password.deploy",
            "bramble.web_password.imager",
            "bramble.web_password.view",
        ];
        assert_eq!(hidden(AccessRole::Deploy), secret);
        assert_eq!(hidden(AccessRole::View), secret);
    }
}
