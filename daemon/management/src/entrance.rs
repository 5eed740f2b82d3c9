//! The ways to an app's programs: who can take each, and with what proof. `plan::entrances` finds them.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A way to a service or container from outside the cluster's networks.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Entrance {
    /// The name of the service or container.
    pub service: String,
    /// Its kind.
    pub kind: EntranceKind,
    /// The route's name, the published port as in `53/udp`, the network, or the service whose network is shared.
    pub name: String,
    /// The port in the tasks; of a range the first. Absent if all ports answer.
    pub target: Option<u16>,
    /// The clients that get an answer.
    pub audience: Audience,
    /// The ways by which clients outside the home arrive, as phrases: `IPv6`, `the VPN`.
    pub through: Vec<String>,
    /// Present if clients must sign in first: the paths that are exempt.
    pub sign_in: Option<Vec<String>>,
    /// True if only clients outside the LAN must sign in.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lan_is_exempt: bool,
    /// True if it leads to a port that the service's routes guard with a sign-in.
    pub is_bypass: bool,
}

/// A kind of [`Entrance`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum EntranceKind {
    /// A route.
    Route,
    /// A published port, or a range of them.
    Port,
    /// The network `host`.
    HostNetwork,
    /// An address in a macvlan or ipvlan network.
    LanAddress,
    /// The network of another service or container, with that one's entrances.
    SharedNetwork,
    /// A kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}

/// The clients that an [`Entrance`] answers. Each audience includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Audience {
    /// Programs on the boards.
    Boards,
    /// The LAN.
    #[default]
    Lan,
    /// All clients that the router or a tunnel lets in.
    Internet,
}

impl Entrance {
    /// The way, as a phrase.
    pub fn title(&self) -> String {
        let name = &self.name;
        match self.kind {
            EntranceKind::Route | EntranceKind::Other => name.clone(),
            EntranceKind::Port => format!("port {name}"),
            EntranceKind::HostNetwork => "the board's network".to_owned(),
            EntranceKind::LanAddress => format!("its address in the network {name}"),
            EntranceKind::SharedNetwork => format!("the network of {name}"),
        }
    }

    /// The clients, as a phrase.
    pub fn clients(&self) -> String {
        let (audience, joint) = match self.audience {
            Audience::Boards => ("the boards", "and"),
            Audience::Lan => ("the LAN", "and"),
            Audience::Internet => ("the internet", "by"),
        };
        match self.through.is_empty() {
            true => audience.to_owned(),
            false => format!("{audience} {joint} {}", model::first_names(&self.through)),
        }
    }

    /// The proof that the cluster asks for, as a phrase. The program may ask for more.
    pub fn proof(&self) -> String {
        let sign_in = if self.lan_is_exempt {
            "sign-in only from the internet"
        } else {
            "sign-in"
        };
        match &self.sign_in {
            None if self.is_bypass => "leads past the sign-in".to_owned(),
            None => "no sign-in".to_owned(),
            Some(paths) if paths.is_empty() => sign_in.to_owned(),
            Some(paths) => format!("{sign_in}, except {}", paths.join(", ")),
        }
    }
}
