//! Tasks' endpoints in overlay networks.

use std::{collections::BTreeMap, net::Ipv4Addr};

use futures::future::join_all;
use model::TaskId;
use netstate::{desired::Attachment, overlay::endpoint_link_name};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{Link, attachment},
};

impl BoardNetwork {
    /// Mends endpoints whose links are not as they should be, and those of tasks that were not looked at since the start. True if
    /// there were any.
    pub(super) async fn ensure_endpoints(&mut self, links: &[Link], errors: &mut Vec<Error>) -> bool {
        let ports: BTreeMap<&str, &Link> = links.iter().map(|link| (link.name.as_str(), link)).collect();
        let connected = |vni: u32, address: Ipv4Addr| {
            let port = ports.get(endpoint_link_name(vni, address).as_str());
            port.is_some_and(|port| {
                port.up
                    && port.group == 0
                    && port.bridge
                        == self
                            .overlays_on_board
                            .get(&vni)
                            .map(|overlay_links| overlay_links.bridge)
            })
        };
        let attachments = self.desired.attachments().iter();
        let loose: Vec<(&TaskId, &Attachment)> = attachments
            .filter(|(_, attachment)| !attachment.is_detaching && attachment.has_own_rules())
            .filter(|(id, attachment)| {
                let whole = attachment
                    .local_endpoints
                    .iter()
                    .all(|local_endpoint| connected(local_endpoint.vni, local_endpoint.address));
                !whole || !self.applied_task_rules.contains_key(*id)
            })
            .collect();
        let board = &*self;
        let mended = join_all(loose.into_iter().map(|(id, attachment)| async move {
            let netns = board.netns(id);
            let result = attachment::ensure(&board.links, &board.desired_links(attachment, &netns)).await;
            (id.clone(), result)
        }))
        .await;
        let any = !mended.is_empty();
        for (id, result) in mended {
            self.applied_task_rules.remove(&id);
            errors.extend(result.err());
        }
        any
    }
}
