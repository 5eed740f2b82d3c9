//! Tasks' endpoints in overlay networks, and the kernel's tables of who is where.

use std::{collections::BTreeMap, net::Ipv4Addr};

use futures::future::join_all;
use model::{TaskId, network_map::Overlay};
use netstate::{
    desired::Attachment,
    overlay::{Entries, OverlayLinks, difference, endpoint_link_name, endpoint_of_link, entries},
};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{Link, attachment, neighbours},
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
            .filter(|(_, attachment)| !attachment.is_detaching && !attachment.local_endpoints.is_empty())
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

    /// Sets the kernel's neighbours of the overlays.
    pub(super) async fn set_neighbours(&self) -> Result<(), Error> {
        if self.overlays_on_board.is_empty() {
            return Ok(());
        }
        self.set_neighbours_among(&self.links.all().await?).await
    }

    /// The same with the links that there are now.
    pub(super) async fn set_neighbours_among(&self, links: &[Link]) -> Result<(), Error> {
        let overlays = &self.desired.network_map().networks;
        let fixed: Vec<(&Overlay, &OverlayLinks)> = overlays
            .iter()
            .filter_map(|one| Some((one, self.overlays_on_board.get(&one.vni)?)))
            .collect();
        if fixed.is_empty() {
            return Ok(());
        }
        let mut ports: BTreeMap<u32, BTreeMap<Ipv4Addr, u32>> = BTreeMap::new();
        for link in links {
            if let Some((vni, address)) = endpoint_of_link(&link.name) {
                ports.entry(vni).or_default().insert(address, link.index);
            }
        }
        let none = BTreeMap::new();
        let desired: Entries = fixed
            .iter()
            .flat_map(|(one, overlay_links)| {
                entries(one, overlay_links, ports.get(&one.vni).unwrap_or(&none))
            })
            .collect();
        let overlays_on_board: Vec<OverlayLinks> = fixed
            .iter()
            .map(|(_, overlay_links)| (*overlay_links).clone())
            .collect();
        let found = neighbours::found(&self.links, &overlays_on_board).await?;
        let (removed, set) = difference(&found, &desired);
        Error::all(neighbours::change(&self.links, removed, set).await)
    }
}
