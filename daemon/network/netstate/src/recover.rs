//! The state that a restarted daemon takes over. Pure: saved state and findings go in, the tasks that stay and those to be removed come out.
//!
//! A task is saved before anything is made for it, and until everything of it is gone, so a namespace that is not in the saved state
//! means that the state was lost; its address is then read from the kernel. A saved task without a namespace is one whose
//! attaching or detaching was cut short, or that was there before a reboot.

use std::{collections::BTreeMap, net::Ipv4Addr};

use exec::{HostPort, LanEndpoint};
use model::route::ProxyPorts;
use model::{PortProtocol, TaskId};
use serde::{Deserialize, Serialize};

use crate::Mac;
use crate::desired::{Attachment, DesiredState, LinkNames, LocalEndpoint};

/// The state on disk. Daemons of other releases read it, so names in the file stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    /// True if this daemon switched on the board's forwarding, and must switch it off again in the end.
    #[serde(default)]
    pub forwarding_was_off: bool,
    /// The ports of the routes' proxy, which outlives the daemon.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<ProxyPorts>,
    /// The attached tasks, by id.
    #[serde(default, rename = "members")]
    attachments: BTreeMap<TaskId, SavedAttachment>,
}

/// An attachment as it is written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct SavedAttachment {
    address: Ipv4Addr,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    second_address: Option<Ipv4Addr>,
    #[serde(default)]
    in_default_network: bool,
    /// Protocol, published, target.
    #[serde(default)]
    host_ports: Vec<(PortProtocol, u16, u16)>,
    /// The same of ranges, and the number of following ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    host_ranges: Vec<(PortProtocol, u16, u16, u16)>,
    #[serde(default, rename = "seats")]
    local_endpoints: Vec<LocalEndpoint>,
    #[serde(default)]
    in_bridge: bool,
    #[serde(default, rename = "closed")]
    internal_only: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mac: Option<[u8; 6]>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    lans: Vec<LanEndpoint>,
    #[serde(default)]
    links: Option<LinkNames>,
}

/// A task as the kernel shows it, if its saved state was lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Its address on the board's bridge.
    pub address: Ipv4Addr,
    /// Its places in overlay networks, in the order of its links.
    pub local_endpoints: Vec<LocalEndpoint>,
    /// It has no default route.
    pub internal_only: bool,
    /// The names of its links.
    pub links: LinkNames,
}

impl From<Found> for Attachment {
    fn from(found: Found) -> Self {
        Attachment {
            address: found.address,
            second_address: None,
            in_default_network: false,
            host_ports: Vec::new(),
            is_detaching: false,
            local_endpoints: found.local_endpoints,
            // What has a way out keeps it.
            in_bridge: !found.internal_only,
            internal_only: found.internal_only,
            mac: None,
            lans: Vec::new(),
            links: found.links,
        }
    }
}

impl From<&Attachment> for SavedAttachment {
    fn from(attachment: &Attachment) -> Self {
        let port = |p: &HostPort| (p.protocol, p.published, p.target);
        // Those of a task that is being detached may be another's already.
        let host_ports = attachment.host_ports.iter().filter(|_| !attachment.is_detaching);
        let range = |p: &HostPort| (p.protocol, p.published, p.target, p.following);
        SavedAttachment {
            address: attachment.address,
            second_address: attachment.second_address,
            in_default_network: attachment.in_default_network,
            host_ports: host_ports
                .clone()
                .filter(|p| p.following == 0)
                .map(port)
                .collect(),
            host_ranges: host_ports.filter(|p| p.following > 0).map(range).collect(),
            local_endpoints: attachment.local_endpoints.clone(),
            in_bridge: attachment.in_bridge,
            internal_only: attachment.internal_only,
            mac: attachment.mac.map(|mac| mac.0),
            lans: attachment.lans.clone(),
            links: Some(attachment.links.clone()),
        }
    }
}

impl From<&SavedAttachment> for Attachment {
    fn from(saved: &SavedAttachment) -> Self {
        let port = |(protocol, published, target, following)| HostPort {
            protocol,
            published,
            target,
            following,
        };
        let singles = saved
            .host_ports
            .iter()
            .map(|&(protocol, published, target)| (protocol, published, target, 0));
        let mut host_ports: Vec<HostPort> = singles
            .chain(saved.host_ranges.iter().copied())
            .map(port)
            .collect();
        host_ports.sort_unstable();
        Attachment {
            address: saved.address,
            second_address: saved.second_address,
            in_default_network: saved.in_default_network,
            host_ports,
            is_detaching: false,
            local_endpoints: saved.local_endpoints.clone(),
            in_bridge: saved.in_bridge,
            internal_only: saved.internal_only,
            mac: saved.mac.map(Mac),
            lans: saved.lans.clone(),
            links: saved.links.clone().unwrap_or_else(|| {
                LinkNames::of_earlier_release(saved.local_endpoints.len(), saved.lans.len())
            }),
        }
    }
}

impl SavedState {
    /// The desired state, as it is saved.
    pub fn of(desired: &DesiredState, forwarding_was_off: bool) -> SavedState {
        let attachments = desired
            .attachments()
            .iter()
            .map(|(id, attachment)| (id.clone(), attachment.into()))
            .collect();
        SavedState {
            forwarding_was_off,
            proxy: desired.proxy,
            attachments,
        }
    }

    /// True if a task is in it.
    pub fn contains(&self, id: &TaskId) -> bool {
        self.attachments.contains_key(id)
    }

    /// Reads a saved state. A torn or foreign one is no reason not to start, it is as good as none.
    pub fn parse(text: &[u8]) -> Option<SavedState> {
        serde_json::from_slice(text).ok()
    }

    /// The state as text.
    pub fn text(&self) -> Vec<u8> {
        // Strings, numbers and maps with string keys always serialize.
        serde_json::to_vec(self).unwrap_or_default()
    }
}

/// Takes over the tasks that are both saved and on the board, and others on the board with a usable address. Returns the ids whose
/// leftovers must be removed. `seen` has every entry of the directory of namespaces: `None` stands for a file that is no
/// namespace, `Some(None)` for a namespace of which nothing is known or was not asked for.
pub fn recover(
    desired: &mut DesiredState,
    saved_state: &SavedState,
    seen: &BTreeMap<TaskId, Option<Option<Found>>>,
) -> Vec<TaskId> {
    let mut leftovers = Vec::new();
    // Saved ones come first: their ports are known, and others must not take their addresses.
    let (saved, unknown): (Vec<_>, Vec<_>) = seen.iter().partition(|(id, _)| saved_state.contains(id));
    for (id, namespace) in saved.into_iter().chain(unknown) {
        let saved = saved_state.attachments.get(id).map(Attachment::from);
        let found = namespace
            .as_ref()
            .and_then(|found| saved.or_else(|| found.clone().map(Attachment::from)));
        if !found.is_some_and(|attachment| desired.take_over(id, attachment)) {
            leftovers.push(id.clone());
        }
    }
    leftovers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BridgeSubnet;
    use exec::SandboxOptions;

    fn attachment(last: u8, ports: &[u16]) -> Attachment {
        let port = |p: &u16| HostPort {
            protocol: PortProtocol::Tcp,
            published: *p,
            target: 80,
            following: 0,
        };
        Attachment {
            address: Ipv4Addr::new(172, 30, 0, last),
            second_address: None,
            in_default_network: false,
            host_ports: ports.iter().map(port).collect(),
            is_detaching: false,
            local_endpoints: vec![local_endpoint(last)],
            in_bridge: true,
            internal_only: false,
            mac: None,
            lans: Vec::new(),
            links: LinkNames::of_earlier_release(1, 0),
        }
    }

    fn local_endpoint(last: u8) -> LocalEndpoint {
        LocalEndpoint {
            vni: 0x1001,
            address: Ipv4Addr::new(10, 0, 1, last),
            prefix: 24,
        }
    }

    /// A task as the kernel shows it.
    fn found(last: u8) -> Option<Option<Found>> {
        let attachment = attachment(last, &[]);
        Some(Some(Found {
            address: attachment.address,
            local_endpoints: attachment.local_endpoints,
            internal_only: false,
            links: attachment.links,
        }))
    }

    fn run(
        saved: &[(&str, Attachment)],
        seen: &[(&str, Option<Option<Found>>)],
    ) -> (BTreeMap<TaskId, Attachment>, Vec<TaskId>) {
        let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
        let attachments = saved
            .iter()
            .map(|(id, attachment)| (TaskId::from(*id), attachment.into()))
            .collect();
        let seen = seen
            .iter()
            .map(|(id, found)| (TaskId::from(*id), found.clone()))
            .collect();
        let leftovers = recover(
            &mut desired,
            &SavedState {
                forwarding_was_off: false,
                proxy: None,
                attachments,
            },
            &seen,
        );
        (desired.attachments().clone(), leftovers)
    }

    #[test]
    fn saved_tasks_that_still_exist_keep_their_ports() {
        let (attachments, leftovers) = run(&[("a", attachment(5, &[8080]))], &[("a", Some(None))]);
        assert_eq!(attachments["a"], attachment(5, &[8080]));
        assert!(leftovers.is_empty());
    }

    #[test]
    fn a_saved_task_without_a_namespace_is_dropped() {
        let (attachments, leftovers) = run(&[("a", attachment(5, &[]))], &[]);
        assert!(attachments.is_empty() && leftovers.is_empty());
    }

    #[test]
    fn a_file_that_is_no_namespace_is_removed() {
        let (attachments, leftovers) = run(&[("a", attachment(5, &[]))], &[("a", None)]);
        assert!(attachments.is_empty());
        assert_eq!(leftovers, ["a".into()]);
    }

    #[test]
    fn the_kernel_makes_up_for_a_lost_saved_state() {
        let (attachments, leftovers) = run(&[], &[("a", found(9)), ("b", Some(None))]);
        assert_eq!(attachments["a"], attachment(9, &[]));
        assert_eq!(leftovers, ["b".into()]);
    }

    #[test]
    fn a_saved_task_keeps_its_address_against_an_unknown_one() {
        let (attachments, leftovers) = run(
            &[("z", attachment(5, &[]))],
            &[("a", found(5)), ("z", Some(None))],
        );
        assert_eq!(attachments.keys().collect::<Vec<_>>(), [&TaskId::from("z")]);
        assert_eq!(leftovers, ["a".into()]);
    }

    #[test]
    fn a_port_stays_with_its_task_though_the_last_one_is_not_all_gone() {
        let asked = |id: &str| SandboxOptions {
            task: id.into(),
            host_ports: attachment(5, &[8080]).host_ports,
            ..SandboxOptions::default()
        };
        let empty = || DesiredState::new("bramble0", BridgeSubnet::LOCAL);
        let mut desired = empty();
        desired.add_task(&asked("a")).unwrap();
        desired.begin_detach(&"a".into());
        desired.add_task(&asked("b")).unwrap();
        let saved_state = SavedState::parse(&SavedState::of(&desired, false).text()).unwrap();
        let seen: BTreeMap<_, _> = ["a", "b"].map(|id| (TaskId::from(id), Some(None))).into();
        let mut restarted = empty();
        assert!(recover(&mut restarted, &saved_state, &seen).is_empty());
        assert_eq!(restarted.host_ports(), desired.host_ports());
    }

    #[test]
    fn an_address_of_another_subnet_is_a_leftover() {
        let mut stranger = attachment(5, &[]);
        stranger.address = Ipv4Addr::new(10, 0, 0, 5);
        let (attachments, leftovers) = run(&[("a", stranger)], &[("a", Some(None))]);
        assert!(attachments.is_empty());
        assert_eq!(leftovers, ["a".into()]);
    }

    #[test]
    fn a_saved_state_survives_the_disk_and_a_torn_one_is_none() {
        let saved_state = SavedState {
            forwarding_was_off: true,
            proxy: Some(ProxyPorts { http: 1, https: 2 }),
            attachments: BTreeMap::from([("a".into(), (&attachment(5, &[80])).into())]),
        };
        let text = saved_state.text();
        assert_eq!(SavedState::parse(&text), Some(saved_state));
        assert_eq!(SavedState::parse(&text[..text.len() / 2]), None);
    }

    #[test]
    fn a_task_of_an_earlier_release_keeps_the_names_of_its_links() {
        let text = br#"{"members":{"a":{"address":"172.30.0.5","seats":[{"vni":4097,"address":"10.0.1.5","prefix":24}]}}}"#;
        let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
        recover(
            &mut desired,
            &SavedState::parse(text).unwrap(),
            &[("a".into(), Some(None))].into(),
        );
        let place = exec::OverlayEndpoint {
            network: "n".into(),
            address: Ipv4Addr::new(10, 0, 1, 5),
            prefix: 24,
        };
        let mut names = |is_unstarted| {
            let options = SandboxOptions {
                task: "a".into(),
                places: vec![place.clone()],
                is_unstarted,
                ..SandboxOptions::default()
            };
            desired.add_task(&options).unwrap();
            let links = &desired.attachments()["a"].links;
            format!("{} {}", links.endpoints[0], links.bridge)
        };
        assert_eq!(names(false), "eth1 eth0");
        assert_eq!(names(true), "eth0 eth1", "after a restart");
    }
}
