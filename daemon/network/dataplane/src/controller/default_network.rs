//! The default network across boards: second addresses of running containers, and routes to the other boards' blocks.

use netstate::desired::NextHop;

use super::board_network::BoardNetwork;
use crate::{Error, kernel::board_routes};

impl BoardNetwork {
    /// Applies the default network, and goes on after errors. Addresses that could not be added are retried by the next call.
    pub(super) async fn ensure_default_network(&mut self) -> Result<(), Error> {
        let failed = self.mend_attachments(&self.readdressed).await;
        let mut errors: Vec<Error>;
        (self.readdressed, errors) = failed.into_iter().unzip();
        let routes = self.desired.default_network_routes().into_iter();
        let routes = routes.filter_map(|(to, hop)| match hop {
            NextHop::Bridge => Some((to, (self.bridge, None))),
            NextHop::Board { vni, address } => {
                Some((to, (self.overlays_on_board.get(&vni)?.bridge, Some(address))))
            }
        });
        let routes = routes.collect();
        errors.extend(board_routes::set(&self.links, routes).await.err());
        Error::all(errors)
    }
}
