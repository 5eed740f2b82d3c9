//! A board's network with all that its controller knows of it.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use exec::Sandbox;
use model::TaskId;
use netstate::{
    desired::{Attachment, DesiredState, UdpPorts},
    overlay::OverlayLinks,
    recover::SavedState,
    rules::TaskRules,
};
use nftables::Table;
use tokio::time::Instant;

use super::{neighbours::Neighbours, paths::Paths};
use crate::{
    Config,
    kernel::{
        Links,
        attachment::{self, DesiredLinks, Leftovers},
        wireguard::Wireguard,
    },
    keys::Keys,
    lan::Lan,
};

/// A board's network: its desired state, the state in force, and the connections to the kernel.
pub struct BoardNetwork {
    pub(super) config: Config,
    pub(super) links: Links,
    /// None if the kernel has none.
    pub(super) wireguard: Option<Wireguard>,
    pub(super) keys: Keys,
    /// The subnets that the board reaches without the cluster.
    pub(super) lan: Lan,
    /// Addresses at which other boards were looked for in vain.
    pub(super) unreached: BTreeSet<Ipv4Addr>,
    pub(super) paths: Paths,
    /// The bridge's number.
    pub(super) bridge: u32,
    pub(super) desired: DesiredState,
    pub(super) forwarding_was_off: bool,
    /// True if IPv6 was enabled when the daemon started.
    pub(super) has_mesh_ipv6: bool,
    /// The rules in force; none if that is not certain.
    pub(super) applied: Option<Table>,
    /// UDP ports and their backends when datagrams were last kept from going elsewhere.
    pub(super) udp_ports: UdpPorts,
    /// The state on disk; none if that is not certain.
    pub(super) saved: Option<SavedState>,
    /// The links of the cluster's networks, by the networks' numbers.
    pub(super) overlays_on_board: BTreeMap<u32, OverlayLinks>,
    /// Who is where in those networks; none if that is not certain.
    pub(super) neighbours: Option<Neighbours>,
    /// When everything was last reconciled with the kernel; none if something has failed since.
    pub(super) reconciled: Option<Instant>,
    /// The rules in force inside tasks; none of those that nobody looked at since the start.
    pub(super) applied_task_rules: BTreeMap<TaskId, TaskRules>,
    /// Tasks whose new second address is not on their link yet.
    pub(super) readdressed: BTreeSet<TaskId>,
    /// The reason why adapting the cluster's networks to the LAN failed; none if it has worked.
    pub(super) routes_failed: Option<String>,
    pub(super) uncertain: UnconfirmedTables,
}

/// Tables that may not be those that this daemon put in force: an `nft` that a killed daemon had started may have come later.
/// They are made anew as a whole, and only then changed by what differs.
pub(super) struct UnconfirmedTables {
    /// No such `nft` works any more.
    pub until: Instant,
    pub board: bool,
    pub tasks: HashSet<TaskId>,
}

impl BoardNetwork {
    /// The attached tasks.
    pub(super) fn attached(&self) -> BTreeMap<TaskId, Sandbox> {
        let given = |id: &TaskId| Some((id.clone(), self.desired.attached(id, &self.config.netns_dir)?));
        self.desired.attachments().keys().filter_map(given).collect()
    }

    /// The place where a task's namespace is mounted.
    pub(super) fn netns(&self, id: &TaskId) -> PathBuf {
        self.config.netns_dir.join(id.as_str())
    }

    /// All that an attachment consists of.
    pub(super) fn leftovers(&self, id: &TaskId, attachment: &Attachment) -> Leftovers {
        Leftovers::of(self.netns(id), attachment)
    }

    /// Removes what is left of a task that is not attached. There is nobody to tell of an error but the log.
    pub(super) async fn clear(&self, id: &TaskId, leftovers: Leftovers) {
        for error in attachment::remove(&self.links, vec![leftovers])
            .await
            .into_iter()
            .flatten()
        {
            tracing::warn!(task = %id, %error, "removing the leftovers of a task's network failed");
        }
    }

    /// The links that an attachment is to have.
    pub(super) fn desired_links<'a>(
        &'a self,
        attachment: &'a Attachment,
        netns: &'a Path,
    ) -> DesiredLinks<'a> {
        DesiredLinks {
            netns,
            attachment,
            bridge: self.bridge,
            subnet: self.desired.subnet,
            overlays_on_board: &self.overlays_on_board,
        }
    }
}
