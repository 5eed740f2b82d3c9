//! Repairs the board's network after external changes: by programs that change the board's settings, or by an interface that disappears
//! and returns.

use std::collections::BTreeSet;

use futures::future::join_all;
use model::TaskId;
use netstate::desired::{Attachment, bridge_link_name};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{Link, attachment, bridge, lan_links},
};

impl BoardNetwork {
    /// Restores the packet filter, forwarding, the bridge, tasks' links to the LAN and routes where they are gone, and goes on after errors.
    pub(super) async fn restore(&mut self) -> Result<(), Error> {
        let mut results = vec![self.restore_filter().await, self.restore_forwarding().await];
        match self.links.all().await {
            Ok(links) => results.extend([self.restore_links(&links).await, self.ensure_paths(&links).await]),
            Err(error) => results.push(Err(error)),
        }
        results.push(self.ensure_default_network().await);
        results.push(self.follow_ipv6().await);
        Error::all(results.into_iter().filter_map(Result::err).collect())
    }

    async fn restore_forwarding(&mut self) -> Result<(), Error> {
        if bridge::forwarding().await? {
            return Ok(());
        }
        // Remember the owner's setting so that it is restored eventually, even if the daemon is killed and restarted.
        self.forwarding_was_off = true;
        self.save_attachments().await;
        bridge::set_forwarding(true).await?;
        tracing::warn!("another program disabled IP forwarding, which containers need: enabled it again");
        Ok(())
    }

    async fn restore_links(&mut self, links: &[Link]) -> Result<(), Error> {
        let is_bridge = |link: &Link| link.up && link.index == self.bridge && link.name == self.config.bridge;
        if !links.iter().any(is_bridge) {
            self.bridge = bridge::ensure(&self.links, &self.config.bridge, self.config.subnet).await?;
            tracing::warn!("another program removed the board's bridge or set it down: restored it");
        }
        let mut broken = self.off_the_bridge(links);
        broken.extend(self.without_lan_links().await);
        if !broken.is_empty() {
            self.neighbours = None;
        }
        let failed = self.mend_attachments(&broken).await;
        Error::all(failed.into_iter().map(|(_, error)| error).collect())
    }

    /// The tasks whose links are no ports of the board's bridge: it was made anew, and some could not be mended then.
    fn off_the_bridge(&self, links: &[Link]) -> BTreeSet<TaskId> {
        let ports = links
            .iter()
            .filter(|link| link.up && link.bridge == Some(self.bridge));
        let ports: BTreeSet<&str> = ports.map(|link| link.name.as_str()).collect();
        let attachments = self.desired.attachments().iter();
        let others = attachments
            .filter(|(_, attachment)| !ports.contains(bridge_link_name(attachment.address).as_str()));
        others.map(|(id, _)| id.clone()).collect()
    }

    /// The tasks that lack a link to the LAN though its interface is there.
    async fn without_lan_links(&self) -> BTreeSet<TaskId> {
        let mut without = BTreeSet::new();
        for (id, attachment) in self.desired.attachments() {
            let netns = self.netns(id);
            if attachment.is_detaching || attachment.lans.is_empty() || !nftables::netns::exists(&netns) {
                continue;
            }
            let lacks = lan_links::lacks_link(&self.links, &netns, attachment).await;
            if lacks.is_ok_and(|lacks| lacks) {
                without.insert(id.clone());
            }
        }
        without
    }

    /// Repairs the links of these tasks. Returns the tasks for which that failed: they keep their links, as their containers may be
    /// running.
    pub(super) async fn mend_attachments(&self, tasks: &BTreeSet<TaskId>) -> Vec<(TaskId, Error)> {
        let attachments = self.desired.attachments().iter();
        let broken: Vec<(&TaskId, &Attachment)> = attachments
            .filter(|(id, attachment)| tasks.contains(*id) && !attachment.is_detaching)
            // A new namespace would be of no use to a container that runs in another.
            .filter(|(id, _)| nftables::netns::exists(&self.netns(id)))
            .collect();
        let mended = join_all(broken.into_iter().map(|(id, attachment)| async move {
            let netns = self.netns(id);
            let result = attachment::ensure(&self.links, &self.desired_links(attachment, &netns)).await;
            result.err().map(|error| (id.clone(), error))
        }))
        .await;
        mended.into_iter().flatten().collect()
    }
}
