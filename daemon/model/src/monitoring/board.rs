//! A board's report on itself: to whoever stands before it (`GET /bramble/board`), and to the leader when it is not well.

use crate::Condition;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// This board, as `GET /bramble/board` answers.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardReport {
    /// Its host name.
    pub name: String,
    /// Such as `Raspberry Pi 4 Model B Rev 1.4`; absent on what is no Pi.
    pub model: Option<String>,
    /// The board's serial number, if it has one.
    pub serial: Option<String>,
    /// Its own addresses, without ports, the one that others use first.
    pub addresses: Vec<String>,
    /// Its state.
    pub state: BoardState,
    /// The name of the cluster that it is in or looks for; absent if there is none.
    pub cluster: Option<String>,
    /// The name that the owner has given that cluster since, if any.
    pub cluster_title: Option<String>,
    /// Its node id, of a member.
    #[serde(rename = "NodeID")]
    pub node_id: Option<String>,
    /// The number of nodes in the cluster, as far as this board knows it (managers do).
    pub nodes: Option<usize>,
    /// The number of managers in the cluster, as far as this board knows it.
    pub managers: Option<usize>,
    /// The number of boards that are to found the cluster together, if the card says so.
    pub expected: Option<usize>,
    /// Other boards that announce themselves on the LAN, by name; no more than 64.
    pub seen: Vec<BoardSeen>,
    /// The board's own conditions; absent from boards of earlier releases.
    pub conditions: Option<Vec<Condition>>,
    /// Its warnings, and what it waits for on its way into a cluster: a sentence each, the worst first.
    pub problems: Vec<String>,
    /// Tasks that are to run here, and how many do; absent of a board in no cluster.
    pub tasks: Option<BoardTasks>,
    /// Newest readings of its sensors, by name: the name says the unit; what is not there is not known.
    pub readings: serde_json::Map<String, serde_json::Value>,
    /// Its system.
    pub system: BoardSystem,
    /// Of the board that serves the VPN: the seconds since each device's last handshake, by its public key.
    #[cfg_attr(
        feature = "schema",
        schemars(with = "Option<std::collections::BTreeMap<String, u32>>")
    )]
    pub device_contacts: Option<crate::remote::Contacts>,
}

/// The Wi-Fi network for a board's card.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct WifiSettings {
    /// The network's name.
    #[serde(rename = "SSID")]
    pub ssid: String,
    /// Absent for an open network, or to keep the passphrase of the same network.
    pub passphrase: Option<crate::Hidden<String>>,
    /// Two letters; absent to keep the card's.
    pub country: Option<String>,
}

/// The tasks of a board.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardTasks {
    /// Tasks that are to run on it.
    pub wanted: usize,
    /// Those of them that run, or have done their work.
    pub running: usize,
}

/// Another board, as it announces itself: a hint, not a proof.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardSeen {
    /// Its host name.
    pub name: String,
    /// The cluster that it is in or looks for.
    pub cluster: Option<String>,
    /// `new`, `left`, `worker` or `manager`.
    pub role: String,
    /// Problems of its card.
    pub trouble: Option<String>,
}

/// The state of a board.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum BoardState {
    /// In no cluster and looking for none: it waits for `docker swarm init` or `join`.
    #[default]
    Idle,
    /// On its way into a cluster.
    Searching,
    /// A member that runs tasks.
    Worker,
    /// A member that holds the store as well.
    Manager,
    /// The manager that decides.
    Leader,
    /// A member that can't do its part now: [`BoardReport::problems`] say why.
    Trouble,
    /// A manager whose keys are sealed until `docker swarm unlock`.
    Locked,
}

/// The system of a board.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardSystem {
    /// The daemon's version.
    pub version: String,
    /// The image's version (`VERSION` in `/etc/bramble/release`); absent where no image of ours runs.
    pub image: Option<String>,
    /// The boards that the image fits (`COMPATIBLE` there).
    pub compatible: Option<String>,
    /// The operating system's name.
    pub operating_system: String,
    /// The kernel's release.
    pub kernel: String,
    /// Such as `arm64`.
    pub architecture: String,
}

impl BoardState {
    /// As it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Searching => "searching",
            Self::Worker => "worker",
            Self::Manager => "manager",
            Self::Leader => "leader",
            Self::Trouble => "trouble",
            Self::Locked => "locked",
        }
    }
}

/// The reason why a board is to get no new tasks: its own verdict on itself, sent to the leader and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Unfit {
    /// The worst that is wrong.
    pub ailment: Ailment,
    /// All that is wrong, for a person: `hot: 82 °C; no new tasks`.
    pub text: String,
}

/// Ailments of a board, the worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ailment {
    /// Its protocol is too far from the leader's. Set by the leader.
    Incompatible,
    /// Nothing can be written to its data partition.
    ReadOnly,
    /// Reading or writing its data partition fails.
    Failing,
    /// Nothing is left of its data partition.
    Full,
    /// Its containerd does not answer: no container can be started or stopped.
    Containerd,
    /// Its clock is far from that of the other boards.
    Clock,
    /// Its power supply gives too little.
    UnderVoltage,
    /// It is too hot.
    Hot,
    /// Something that only newer boards know of.
    #[default]
    #[serde(other)]
    Other,
}

impl Ailment {
    /// As it is written, and said: "the board is hot".
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Incompatible => "incompatible",
            Self::ReadOnly => "read-only",
            Self::Failing => "failing",
            Self::Full => "full",
            Self::Containerd => "containerd",
            Self::Clock => "clock",
            Self::UnderVoltage => "under-voltage",
            Self::Hot => "hot",
            Self::Other => "unwell",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_newer_boards_ailment_is_one_all_the_same() {
        for (word, ailment) in [
            ("hot", Ailment::Hot),
            ("read-only", Ailment::ReadOnly),
            ("haunted", Ailment::Other),
        ] {
            assert_eq!(
                serde_json::from_str::<Ailment>(&format!("{word:?}")).unwrap(),
                ailment
            );
        }
    }

    #[test]
    fn unknown_readings_are_left_out() {
        let report = BoardReport {
            name: "kitchen".to_owned(),
            state: BoardState::Worker,
            ..BoardReport::default()
        };
        let json = serde_json::to_value(&report).unwrap();
        assert_eq!(json["State"], "worker");
        assert!(json.get("Model").is_none() && json.get("Nodes").is_none());
        assert_eq!(serde_json::from_value::<BoardReport>(json).unwrap(), report);
    }
}
