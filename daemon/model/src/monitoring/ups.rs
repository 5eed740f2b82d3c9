//! The UPS that the boards watch through a NUT server: its address, the login, and what it reports.

use crate::{Condition, Hidden, SecretSpec, ServiceId};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv6Addr;
use std::num::NonZeroU16;

/// The reserved secret that has the [`UpsLogin`].
pub const SECRET: &str = "bramble.ups";

/// NUT's usual port.
pub const DEFAULT_PORT: u16 = 3493;

/// The longest name of a UPS, user name or password.
const MAX_WORD: usize = 128;

/// A UPS at a NUT server. It is written as NUT writes it: `ups@nas.local:3493`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpsAddress {
    /// The server's name for the UPS; empty while it is yet to be looked up.
    pub name: String,
    /// A host name or an IP address.
    pub host: String,
    /// The TCP port.
    pub port: u16,
}

impl UpsAddress {
    /// Parses `[NAME@]HOST[:PORT]`.
    pub fn parse(text: &str) -> Option<Self> {
        let (name, server) = match text.split_once('@') {
            Some((name, server)) => (Some(name).filter(|name| is_name(name))?, server),
            None => ("", text),
        };
        let (host, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
            Some((host, port)) => (host, port.parse::<NonZeroU16>().ok()?.get()),
            None => (server, DEFAULT_PORT),
        };
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']')?.parse::<Ipv6Addr>().ok()?.to_string(),
            None => Some(host.to_ascii_lowercase()).filter(|host| crate::https::is_host_name(host))?,
        };
        let name = name.to_owned();
        Some(Self { name, host, port })
    }

    /// The host, with the port unless that is the usual one.
    pub fn server(&self) -> String {
        let host = match self.host.contains(':') {
            true => format!("[{}]", self.host),
            false => self.host.clone(),
        };
        match self.port {
            DEFAULT_PORT => host,
            port => format!("{host}:{port}"),
        }
    }
}

impl fmt::Display for UpsAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}@{}", self.name, self.server())
    }
}

/// True of a valid name of a UPS.
pub fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    (1..=MAX_WORD).contains(&text.len()) && text.bytes().all(is_allowed)
}

/// A user of the NUT server. The server's own machine waits for boards that are logged in before it switches the UPS off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct UpsLogin {
    /// The user's name.
    pub user: String,
    /// The password.
    pub password: Hidden<String>,
}

impl UpsLogin {
    /// True if NUT's protocol can carry both words.
    pub fn is_valid(&self) -> bool {
        [&self.user, self.password.reveal()].iter().all(|word| {
            (1..=MAX_WORD).contains(&word.len()) && word.bytes().all(|byte| (b' '..=b'~').contains(&byte))
        })
    }

    /// The secret that stores the login.
    pub fn secret(&self) -> SecretSpec {
        let json = serde_json::json!(self).to_string();
        SecretSpec {
            name: SECRET.to_owned(),
            data: Some(Hidden::new(BASE64_STANDARD.encode(json))),
            ..SecretSpec::default()
        }
    }

    /// The login in such a secret.
    pub fn of_secret(secret: &SecretSpec) -> Option<Self> {
        let json = BASE64_STANDARD.decode(secret.data.as_ref()?.reveal()).ok()?;
        serde_json::from_slice(&json).ok().filter(Self::is_valid)
    }
}

/// The UPS that a user wants the cluster to watch.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpsRequest {
    /// `[NAME@]HOST[:PORT]`. The name is needed only if the server has several.
    pub address: String,
    /// The login; without one, the boards only read.
    pub login: Option<UpsLogin>,
}

/// What a UPS reports.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpsReading {
    /// NUT's `ups.status`, such as `OL CHRG` or `OB LB`.
    pub status: String,
    /// The battery's charge in percent.
    pub charge: Option<u32>,
    /// The seconds for which the battery would last.
    pub runtime: Option<u32>,
}

impl UpsReading {
    /// True if the status has this flag.
    pub fn has(&self, flag: &str) -> bool {
        self.status.split_whitespace().any(|word| word == flag)
    }
}

impl fmt::Display for UpsReading {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = [
            ("OL", "on mains power"),
            ("OB", "on battery"),
            ("LB", "battery low"),
            ("FSD", "about to switch off"),
            ("CAL", "testing its battery"),
            ("RB", "battery needs replacing"),
        ];
        let known = flags.iter().filter(|(flag, _)| self.has(flag));
        let mut parts: Vec<String> = known.map(|(_, words)| (*words).to_owned()).collect();
        if parts.is_empty() {
            parts.push(format!("status {}", self.status));
        }
        parts.extend(self.charge.map(|charge| format!("{charge}% charged")));
        parts.extend(
            self.runtime
                .map(|seconds| format!("enough for {} min", seconds / 60)),
        );
        out.write_str(&parts.join(", "))
    }
}

/// The cluster's UPS.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpsStatus {
    /// `NAME@HOST[:PORT]`; absent if the cluster watches no UPS.
    pub address: Option<String>,
    /// The user as which the boards log in.
    pub user: Option<String>,
    /// What the UPS has just told the leader.
    pub reading: Option<UpsReading>,
    /// The reason why there is no reading.
    pub error: Option<String>,
    /// True while a board keeps its apps stopped.
    pub are_apps_stopped: bool,
    /// The cluster's conditions about the UPS.
    pub conditions: Vec<Condition>,
}

/// What the leader tells trusted boards beside the UPS's address. They keep it only in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UpsOrder {
    /// The login.
    pub login: Option<UpsLogin>,
    /// The services that stop before each service.
    pub dependants: Dependants,
}

/// For each service that others depend on, the names of those others.
pub type Dependants = BTreeMap<ServiceId, Vec<String>>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_written_as_nut_writes_it() {
        for (text, written) in [
            ("ups@NAS.local", "ups@nas.local"),
            ("ups@nas:3493", "ups@nas"),
            ("a-1@192.168.1.5:4000", "a-1@192.168.1.5:4000"),
            ("ups@[fd00::5]", "ups@[fd00::5]"),
            ("ups@[fd00::5]:4000", "ups@[fd00::5]:4000"),
        ] {
            assert_eq!(UpsAddress::parse(text).unwrap().to_string(), written);
        }
        assert_eq!(UpsAddress::parse("nas.local").unwrap().name, "");

        for bad in [
            "",
            "@nas",
            "ups@",
            "u s@nas",
            "a\nFSD@nas",
            "nas:0",
            "nas:x",
            "http://nas",
            "fd00::5",
        ] {
            assert_eq!(UpsAddress::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn login_survives_its_secret_unless_it_could_break_a_line() {
        let login = |password: &str| UpsLogin {
            user: "monuser".to_owned(),
            password: Hidden::new(password.to_owned()),
        };
        let good = login("a \"b\", \\c");
        assert_eq!(UpsLogin::of_secret(&good.secret()), Some(good));
        assert_eq!(UpsLogin::of_secret(&login("a\nFSD ups").secret()), None);
    }
}
