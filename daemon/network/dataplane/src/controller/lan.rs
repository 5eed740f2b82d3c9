//! The board's LAN takes precedence over the cluster's networks: boards that can't reach each other can't agree on new subnets.

use std::{collections::BTreeSet, net::Ipv4Addr};

use model::Subnet;

use super::board_network::BoardNetwork;
use crate::{Error, lan::belongs_to_lan};

impl BoardNetwork {
    /// Checks what others may have changed. Serves published ports that programs have left, restores what is gone, and updates the board's routes
    /// to the cluster's networks if the LAN is another one. Returns the networks that the board has no route to.
    pub(super) async fn reconcile_lan(
        &mut self,
        unreached: BTreeSet<Ipv4Addr>,
    ) -> Result<Vec<(String, Subnet)>, Error> {
        // Nothing reports that a program has ended. `restore` then updates the packet filter.
        let has_left_ports = self.serve_left_ports().await;
        // The routes are adapted also while something can't be restored.
        let restored = self.restore().await;
        if has_left_ports {
            self.cut_connections(&BTreeSet::new(), &BTreeSet::new()).await;
        }
        self.unreached = unreached;
        if self.set_unrouted().await || self.routes_failed.is_some() {
            self.adapt_networks().await?;
        }
        restored?;
        let networks = self.desired.network_map().networks.iter();
        let left = networks.filter(|one| !self.desired.is_routed(one));
        Ok(left
            .map(|one| (one.name.clone(), Subnet::around(one.subnet, one.prefix)))
            .collect())
    }

    /// Adapts the cluster's networks to the LAN and to the paths' MTUs. Failures are retried at the next check of the LAN.
    pub(super) async fn adapt_networks(&mut self) -> Result<(), Error> {
        // Counts as failed until it succeeds, also if an error returns early.
        let reported = self.routes_failed.get_or_insert_default().clone();
        let (before, draining_before) = (self.desired.addresses(), self.desired.draining());
        let failures = self.apply_networks(&before, &draining_before).await?;
        let reasons: Vec<String> = failures.into_iter().map(|failure| failure.reason).collect();
        let error = reasons.join("; ");
        if !error.is_empty() && error != reported {
            tracing::warn!(%error, "applying a part of the cluster's networks failed, retrying");
        }
        self.routes_failed = Some(error).filter(|error| !error.is_empty());
        Ok(())
    }

    /// Decides which networks the board has no route to, as of now. True if those are others than before.
    pub(super) async fn set_unrouted(&mut self) -> bool {
        let lan = self.lan.read().await;
        let mut left = BTreeSet::new();
        for one in &self.desired.network_map().networks {
            let subnet = Subnet::around(one.subnet, one.prefix);
            if belongs_to_lan(subnet, &lan, &self.unreached) {
                if self.desired.is_routed(one) {
                    tracing::warn!(
                        network = one.name,
                        %subnet,
                        "the board's LAN overlaps this network: the network is unreachable from the board"
                    );
                }
                left.insert(one.vni);
            }
        }
        self.desired.set_unrouted(left)
    }
}
