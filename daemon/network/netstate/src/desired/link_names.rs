//! The names of the links in a task's namespace.
//!
//! As in Docker, the task's first network is `eth0`: programs bind to that link, or announce its address. A link keeps its name for as long as the
//! container runs, as a new name means a new link.

use exec::SandboxOptions;
use serde::{Deserialize, Serialize};

use super::{Attachment, LocalEndpoint};

/// The names of an attachment's links.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkNames {
    /// The link to the board's bridge.
    pub bridge: String,
    /// One for each of [`Attachment::local_endpoints`].
    pub endpoints: Vec<String>,
    /// One for each of [`Attachment::lans`].
    pub lans: Vec<String>,
    /// True until the container starts: its links to the LAN may still come, and need `eth0`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub are_provisional: bool,
}

impl LinkNames {
    /// The names that releases up to 97078229 gave, and did not save.
    pub(crate) fn of_earlier_release(endpoints: usize, lans: usize) -> Self {
        let (bridge, lan_prefix) = if endpoints == 0 { (lans, "eth") } else { (0, "lan") };
        Self {
            bridge: format!("eth{bridge}"),
            endpoints: (1..=endpoints).map(|n| format!("eth{n}")).collect(),
            lans: (0..lans).map(|n| format!("{lan_prefix}{n}")).collect(),
            are_provisional: false,
        }
    }

    /// Names the links of a request. `ingress`: the number of the ingress network.
    pub(super) fn choose(
        options: &SandboxOptions,
        endpoints: &[LocalEndpoint],
        ingress: Option<u32>,
        before: Option<&Attachment>,
    ) -> Self {
        let running = before.filter(|before| !before.links.are_provisional && !options.is_unstarted);
        let of_endpoint = |endpoint: &LocalEndpoint| {
            let known = running?
                .named_endpoints()
                .find(|(known, _)| known.vni == endpoint.vni);
            Some(known?.1.to_owned())
        };
        let of_lan = |lan| {
            Some(
                running?
                    .named_lans()
                    .find(|(known, _)| *known == lan)?
                    .1
                    .to_owned(),
            )
        };
        let mut names = Self {
            bridge: running.map(|one| one.links.bridge.clone()).unwrap_or_default(),
            endpoints: endpoints
                .iter()
                .map(|one| of_endpoint(one).unwrap_or_default())
                .collect(),
            lans: options
                .lans
                .iter()
                .map(|one| of_lan(one).unwrap_or_default())
                .collect(),
            are_provisional: options.is_unstarted,
        };
        // Only the link to the bridge can have a hardware address that the user chose, and programs look for that on eth0.
        let bridge_rank = if options.in_bridge || options.mac.is_some() {
            1
        } else {
            4
        };
        let lan_rank = if options.lan_is_first { 0 } else { 3 };
        let endpoint_ranks = endpoints
            .iter()
            .map(|one| if Some(one.vni) == ingress { 5 } else { 2 });
        let mut unnamed: Vec<(u8, &mut String)> = endpoint_ranks.zip(&mut names.endpoints).collect();
        unnamed.extend(names.lans.iter_mut().map(|name| (lan_rank, name)));
        unnamed.push((bridge_rank, &mut names.bridge));
        unnamed.retain(|(_, name)| name.is_empty());
        unnamed.sort_by_key(|(rank, _)| *rank);
        let is_free = |name: &String| running.is_none_or(|running| !running.links.contains(name));
        let free = (0..u32::MAX).map(|n| format!("eth{n}")).filter(is_free);
        for ((_, name), free) in unnamed.into_iter().zip(free) {
            *name = free;
        }
        names
    }

    fn contains(&self, name: &String) -> bool {
        self.bridge == *name || self.endpoints.contains(name) || self.lans.contains(name)
    }
}

impl Attachment {
    /// Its places in overlay networks, with the names of their links.
    pub fn named_endpoints(&self) -> impl Iterator<Item = (&LocalEndpoint, &str)> {
        let names = self.links.endpoints.iter().map(String::as_str);
        self.local_endpoints.iter().zip(names)
    }

    /// Its places on the LAN, with the names of their links.
    pub fn named_lans(&self) -> impl Iterator<Item = (&exec::LanEndpoint, &str)> {
        self.lans.iter().zip(self.links.lans.iter().map(String::as_str))
    }
}
