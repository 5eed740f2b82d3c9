//! Creates standalone containers, and discards those that no client received.

use crate::Manager;
use controlapi::{Request, services, standalone};
use model::errdefs::Error;
use model::{Node, NodeId, NodeState, ServiceId, Task, TaskState};
use state::{Key, View};
use std::time::Duration;
use tokio::sync::oneshot;

/// How long to wait for boards to release the resources of discarded containers, such as addresses. A board that is off never answers.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

impl Manager {
    /// Makes a standalone container and waits until its board has it ready to start, however long its image takes.
    ///
    /// # Errors
    /// [`Error`] if the spec is invalid, no board is suitable, or the board failed to create the container. The container is then
    /// removed, as it is if the client disconnects. After a failover the error is [`Error::Unavailable`], and the container stays until
    /// the new leader discards it.
    pub async fn create_container(&self, asked: services::ServiceRequest) -> Result<Task, Error> {
        let (reply, made) = oneshot::channel();
        let manager = self.clone();
        tokio::spawn(async move { manager.make_container(asked, reply).await });
        let closing = || Error::Unavailable("this manager is shutting down".to_owned());
        made.await.unwrap_or_else(|_| Err(closing()))
    }

    async fn make_container(
        &self,
        mut asked: services::ServiceRequest,
        mut reply: oneshot::Sender<Result<Task, Error>>,
    ) {
        let name = asked.spec.name.clone();
        let id = asked
            .id
            .get_or_insert_with(|| ServiceId::generate(&mut rand::rng()))
            .clone();
        if let Err(refusal) = self.submit(Request::CreateService(Box::new(asked))).await {
            return drop(reply.send(Err(refusal)));
        }
        let made = tokio::select! {
            made = self.made_ready(&id) => Some(made),
            () = reply.closed() => None,
        };
        let refused = match made {
            Some(Ok(task)) => match reply.send(Ok(task)) {
                Ok(()) => return,
                Err(_) => None,
            },
            Some(Err(refusal)) => Some((reply, refusal)),
            None => None,
        };
        // Discard before replying, so that the name is free for a retry.
        let failed = self.discard(&id).await.err();
        if let Some(error) = &failed {
            tracing::warn!(name, %error, "removing a container that never became ready failed");
        }
        if let Some((reply, refusal)) = refused {
            let _ = reply.send(Err(failed.unwrap_or(refusal)));
        }
    }

    async fn discard(&self, id: &ServiceId) -> Result<(), Error> {
        let request = Request::RemoveContainer {
            id: id.clone(),
            volumes: true,
        };
        match self.submit(request).await {
            Err(Error::NotFound(_)) => Ok(()),
            removed => removed,
        }
    }

    /// Removes those of these containers that exist. A previous leader started creating them, and no client received their IDs.
    ///
    /// # Errors
    /// [`Error`]
    pub async fn discard_containers(&self, ids: &[ServiceId]) -> Result<(), Error> {
        for id in ids {
            // Its creation may still be in progress on this manager.
            self.store().note_removed(Key::Service(id.clone()));
            self.discard(id).await?;
        }
        let is_over = |view: &View| ids.iter().all(|id| view.tasks_of_service(id).next().is_none());
        self.wait_at_most(RELEASE_TIMEOUT, is_over).await;
        Ok(())
    }

    async fn made_ready(&self, id: &ServiceId) -> Result<Task, Error> {
        let (mut views, mut reports) = (self.store().watch(), self.reported());
        let (mut planned, mut all_heard) = (self.inner.planned.subscribe(), None);
        let replaced = self.replaced();
        tokio::pin!(replaced);
        loop {
            // Read before the view, so that the view includes that plan.
            let planned_from = *planned.borrow_and_update();
            views.borrow_and_update();
            reports.borrow_and_update();
            let seen = self.seen();
            if seen.view.service(id).is_none() {
                return Err(Error::not_found("the container"));
            }
            if let Some(task) = standalone::task(&seen.view, id) {
                let task = seen.task(task);
                let state = task.status.state;
                let (why, reason) = (task.status.err.clone(), task.status.reason);
                if state.is_final() {
                    return Err(Error::Internal(why.unwrap_or_else(|| state.to_string())).because(reason));
                }
                if state >= TaskState::Ready {
                    return Ok(task);
                }
                // A leader that has just been elected does not have sessions with all nodes yet.
                let unheard =
                    |node: &std::sync::Arc<Node>| seen.node(node).status.state == NodeState::Unknown;
                if let Some(why) = why.filter(|_| state < TaskState::Assigned)
                    && !seen.view.nodes().any(unheard)
                    // The plan must also have seen the nodes that just connected.
                    && planned_from >= *all_heard.get_or_insert_with(|| *reports.borrow())
                {
                    return Err(Error::Unavailable(why).because(reason));
                }
                let node = task.node_id.as_ref().and_then(|id| seen.view.node(id));
                if let Some(node) = node.filter(|node| seen.node(node).status.state == NodeState::Down) {
                    let name = &node.description.hostname;
                    return Err(Error::Unavailable(format!(
                        "the container was assigned to {name}, which is down"
                    )));
                }
            }
            tokio::select! {
                changed = views.changed() => if changed.is_err() { break },
                changed = reports.changed() => if changed.is_err() { break },
                changed = planned.changed() => if changed.is_err() { break },
                () = &mut replaced => break,
            }
        }
        Err(Error::Unavailable("the leader has changed".to_owned()))
    }

    /// Waits until another manager is the leader, or this one shuts down. A manager that briefly loses leadership may be re-elected.
    async fn replaced(&self) {
        let mut status = self.store().status();
        let is_other = |leader: &NodeId| leader != self.node_id();
        let _ = status
            .wait_for(|status| status.leader.as_ref().is_some_and(is_other))
            .await;
    }
}
