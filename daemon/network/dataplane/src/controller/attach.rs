//! Attaching and detaching tasks, many at once.
//!
//! The order within a batch, which lets a daemon killed between any two steps recover: decide, save, create and remove namespaces,
//! apply the rules, save again if a task left, reply.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    net::Ipv4Addr,
    sync::Arc,
};

use exec::{Sandbox, SandboxOptions};
use futures::future::join_all;
use model::TaskId;
use netstate::{
    desired::{Attachment, LocalEndpoint},
    overlay::endpoint_link_name,
};
use tokio::sync::{oneshot, watch};

use super::{
    batch::{Done, Request},
    board_network::BoardNetwork,
};
use crate::{
    Error,
    kernel::{
        attachment::{self, Leftovers},
        lan_links,
    },
    ports,
};

/// An attachment on its way.
struct Attaching {
    id: TaskId,
    /// The task's attachment before, to be put back if it fails.
    before: Option<Attachment>,
    reply: oneshot::Sender<Result<Sandbox, Error>>,
    failed: Option<Error>,
}

/// A detachment on its way.
struct Detaching {
    id: TaskId,
    leftovers: Leftovers,
    reply: Option<Done>,
    errors: Vec<Error>,
}

impl BoardNetwork {
    /// Runs one batch of attachments and detachments. Replies are sent at the end, when [`attached`] reflects the result. A reply to a
    /// caller that is gone is dropped.
    ///
    /// [`attached`]: super::Network::attached
    pub(super) async fn run_batch(
        &mut self,
        batch: Vec<Request>,
        tell: &watch::Sender<Arc<BTreeMap<TaskId, Sandbox>>>,
    ) {
        let (mut attaching, mut detaching) = (Vec::new(), Vec::new());
        for request in batch {
            match request {
                Request::Attach { options, reply } => match self.add_task(&options) {
                    Ok(before) => attaching.push(Attaching {
                        id: options.task,
                        before,
                        reply,
                        failed: None,
                    }),
                    Err(error) => drop(reply.send(Err(error))),
                },
                Request::Detach { task, reply } => match self.begin_detach(task) {
                    Some(one) => detaching.push(Detaching {
                        reply: Some(reply),
                        ..one
                    }),
                    None => drop(reply.send(Ok(()))),
                },
                Request::Apply { .. }
                | Request::ReconcileLan { .. }
                | Request::Retain { .. }
                | Request::Vacate { .. }
                | Request::SetProxy { .. }
                | Request::SetFloating { .. }
                | Request::SetPathMtu { .. }
                | Request::Close { .. } => {}
            }
        }
        self.carry_out(&mut attaching, &mut detaching).await;
        tell.send_replace(Arc::new(self.attached()));
        for attaching in attaching {
            let answer = match attaching.failed {
                Some(error) => Err(error),
                None => self
                    .desired
                    .attached(&attaching.id, &self.config.netns_dir)
                    .ok_or(Error::Closed),
            };
            let _ = attaching.reply.send(answer);
        }
        for detaching in detaching {
            if let Some(reply) = detaching.reply {
                let _ = reply.send(Error::all(detaching.errors));
            }
        }
    }

    fn begin_detach(&mut self, id: TaskId) -> Option<Detaching> {
        let netns = self.netns(&id);
        let leftovers = Leftovers::of(netns, self.desired.begin_detach(&id)?);
        Some(Detaching {
            id,
            leftovers,
            reply: None,
            errors: Vec::new(),
        })
    }

    fn add_task(&mut self, options: &SandboxOptions) -> Result<Option<Attachment>, Error> {
        let own = self
            .desired
            .attachments()
            .get(&options.task)
            .map(|attachment| attachment.host_ports.as_slice());
        for port in options
            .host_ports
            .iter()
            .filter(|port| !own.is_some_and(|own| own.contains(port)))
        {
            ports::unused_by_programs(port)?;
        }
        Ok(self.desired.add_task(options)?)
    }

    /// Carries out a batch. Failures are kept in each `attaching` and `detaching`; a failed attachment is undone.
    async fn carry_out(&mut self, attaching: &mut [Attaching], detaching: &mut [Detaching]) {
        self.save_attachments().await;
        let board = &*self;
        let makers = join_all(attaching.iter().filter_map(|one| {
            let attachment = board.desired.attachments().get(&one.id)?;
            let netns = board.netns(&one.id);
            let before = one.before.as_ref();
            Some(async move {
                lan_links::check_interfaces(&board.links, before, attachment).await?;
                if let Some(before) = before {
                    lan_links::remove_old(&netns, before, attachment).await?;
                }
                attachment::ensure(&board.links, &board.desired_links(attachment, &netns)).await
            })
        }));
        let leftovers = detaching.iter().map(|one| one.leftovers.clone()).collect();
        let (made, removed) = futures::join!(makers, attachment::remove(&board.links, leftovers));
        for (one, result) in attaching.iter_mut().zip(made) {
            one.failed = result.err();
        }
        for (one, errors) in detaching.iter_mut().zip(removed) {
            one.errors = errors;
        }
        self.connect_overlays(attaching).await;
        self.undo_failed(attaching).await;
        if let Err(error) = self.filter().await {
            for one in attaching.iter_mut() {
                one.failed.get_or_insert(error.clone());
            }
            for one in detaching.iter_mut() {
                one.errors.push(error.clone());
            }
            self.undo_failed(attaching).await;
        }
        let mut left = self.remove_old_endpoints(attaching).await;
        self.remove_old_task_rules(attaching).await;
        for one in detaching.iter().filter(|one| one.errors.is_empty()) {
            let attachment = self.desired.remove_task(&one.id);
            left.extend(
                attachment
                    .into_iter()
                    .flat_map(|attachment| attachment.local_endpoints),
            );
            self.applied_task_rules.remove(&one.id);
        }
        let mut gone: BTreeSet<Ipv4Addr> = left.iter().map(|endpoint| endpoint.address).collect();
        if !gone.is_empty() {
            gone = &gone - &self.desired.addresses();
        }
        self.cut_connections(&gone, &BTreeSet::new()).await;
        if !left.is_empty()
            && let Err(error) = self.remove_unused(&left).await
        {
            tracing::warn!(%error, "removing a task's links to the cluster's networks failed");
        }
        self.save_attachments().await;
    }

    /// Gives tasks that are in the cluster's networks all that they need besides their links.
    async fn connect_overlays(&mut self, attaching: &mut [Attaching]) {
        let attachments = self.desired.attachments();
        let connected = attaching.iter().filter(|one| one.failed.is_none());
        let connected =
            connected.filter(|one| attachments.get(&one.id).is_some_and(Attachment::has_own_rules));
        let ids: Vec<TaskId> = connected.map(|one| one.id.clone()).collect();
        if ids.is_empty() {
            return;
        }
        let linked = ids.iter().filter_map(|id| attachments.get(id));
        let linked: Vec<LocalEndpoint> = linked.flat_map(|one| one.local_endpoints.clone()).collect();
        let placed = self.update_neighbours(&BTreeSet::new(), &linked).await;
        for (id, result) in self.apply_task_rules(&ids).await {
            if let Some(one) = attaching.iter_mut().find(|one| one.id == id) {
                one.failed = result.err();
            }
        }
        if let Err(error) = placed {
            for one in attaching.iter_mut().filter(|one| ids.contains(&one.id)) {
                one.failed.get_or_insert(error.clone());
            }
        }
    }

    /// Removes the links of tasks that stay but have left a network; returns their endpoints there.
    async fn remove_old_endpoints(&self, attaching: &[Attaching]) -> Vec<LocalEndpoint> {
        let vacated = attaching
            .iter()
            .filter(|one| one.failed.is_none())
            .flat_map(|one| {
                let now = self
                    .desired
                    .attachments()
                    .get(&one.id)
                    .map(|attachment| &attachment.local_endpoints);
                let before = one.before.iter().flat_map(|before| &before.local_endpoints);
                before.filter(move |local_endpoint| !now.is_some_and(|now| now.contains(local_endpoint)))
            });
        let local_endpoints: Vec<LocalEndpoint> = vacated.copied().collect();
        let ports: HashSet<String> = local_endpoints
            .iter()
            .map(|local_endpoint| endpoint_link_name(local_endpoint.vni, local_endpoint.address))
            .collect();
        if !ports.is_empty()
            && let Err(error) = self.links.remove_all(&ports).await
        {
            tracing::warn!(%error, "removing a task's link to a network failed");
        }
        local_endpoints
    }

    /// Removes the rules inside tasks that no longer need any.
    async fn remove_old_task_rules(&mut self, attaching: &[Attaching]) {
        for one in attaching.iter().filter(|one| one.failed.is_none()) {
            let attachment = self.desired.attachments().get(&one.id);
            let bare = attachment.is_some_and(|attachment| !attachment.has_own_rules());
            if bare && self.applied_task_rules.contains_key(&one.id) {
                match self.remove_task_rules(&one.id).await {
                    Ok(()) => drop(self.applied_task_rules.remove(&one.id)),
                    Err(error) => {
                        tracing::warn!(task = %one.id, %error, "removing a network's rules from a task failed")
                    }
                }
            }
        }
    }

    /// Restores the previous state of failed attachments, and removes all traces of new ones.
    async fn undo_failed(&mut self, attaching: &[Attaching]) {
        for one in attaching.iter().filter(|one| one.failed.is_some()) {
            let Some(attachment) = self.desired.attachments().get(&one.id) else {
                continue;
            };
            (self.neighbours, self.reconciled) = (None, None);
            if one.before.is_none() {
                let leftovers = self.leftovers(&one.id, attachment);
                self.clear(&one.id, leftovers).await;
            }
            self.desired.restore(&one.id, one.before.clone());
        }
    }

    pub(super) async fn leave(&mut self, who: impl Fn(&TaskId) -> bool) -> Result<(), Error> {
        let ids: Vec<TaskId> = self
            .desired
            .attachments()
            .keys()
            .filter(|id| who(id))
            .cloned()
            .collect();
        if ids.is_empty() {
            return Ok(());
        }
        let mut detaching: Vec<Detaching> = ids.into_iter().filter_map(|id| self.begin_detach(id)).collect();
        self.carry_out(&mut [], &mut detaching).await;
        // One failure of the shared rules is reported once.
        let mut errors: Vec<Error> = Vec::new();
        for error in detaching.into_iter().flat_map(|one| one.errors) {
            if !errors.contains(&error) {
                errors.push(error);
            }
        }
        Error::all(errors)
    }
}
