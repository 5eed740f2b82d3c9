//! The routing mesh over IPv6: the board's prefixes, forwarding, and the twin of its address in the ingress network.

use netstate::{
    mesh_ipv6::{MIN_MTU, on_link_prefixes, twin, twin_prefix},
    overlay::bridge_name,
};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{
        bridge,
        ipv6::{self, Forwarding},
    },
};

impl BoardNetwork {
    /// Reads the board's prefixes, and who has turned forwarding on. True if the daemon has to turn it on.
    pub(super) async fn read_ipv6(&mut self) -> bool {
        let (state, forwarding) = (&mut self.desired.ipv6, ipv6::forwarding().await);
        state.prefixes = on_link_prefixes(&ipv6::routes().await);
        let starts = forwarding == Forwarding::Off && self.has_mesh_ipv6 && !state.prefixes.is_empty();
        state.forwards_mesh_only = starts || forwarding == Forwarding::Ours;
        starts
    }

    /// Adapts the packet filter and forwarding to the board's IPv6 addresses.
    pub(super) async fn follow_ipv6(&mut self) -> Result<(), Error> {
        let starts = self.read_ipv6().await;
        // The filter comes first, so that the board is never a router.
        self.filter().await?;
        if starts {
            ipv6::start_forwarding().await?;
        }
        Ok(())
    }

    /// Gives the ingress network's bridge its twin, if it can have one. A failure costs only IPv6. True if the state has changed.
    pub(super) async fn ensure_twins(&mut self) -> bool {
        let mut twinned = None;
        if let Some(ingress) = self.desired.ingress().filter(|_| self.has_mesh_ipv6)
            && let Some(links) = self.overlays_on_board.get(&ingress.vni)
            && links.mtu >= MIN_MTU
        {
            let (address, prefix) = (twin(ingress.board), twin_prefix(ingress.prefix));
            let added = match bridge::allow_ipv6(&bridge_name(ingress.vni)).await {
                Ok(()) => self.links.set_address6(links.bridge, address, prefix).await,
                refused => refused,
            };
            match added {
                Ok(()) => twinned = Some(ingress.vni),
                Err(error) => tracing::warn!(%error, "published ports don't answer by IPv6 on this board"),
            }
        }
        for (vni, links) in &mut self.overlays_on_board {
            links.has_twins = twinned == Some(*vni);
        }
        std::mem::replace(&mut self.desired.ipv6.has_twins, twinned.is_some()) != twinned.is_some()
    }
}
