//! Packet filters and policy routes in force, on the board and inside tasks that are in the cluster's networks.

use futures::future::join_all;
use model::TaskId;
use netstate::rules::{self, PolicyRoutes, TaskRules};
use tokio::time::Instant;

use super::board_network::BoardNetwork;
use crate::{Error, kernel::attachment};

impl BoardNetwork {
    /// Applies the board's table if it changed.
    pub(super) async fn filter(&mut self) -> Result<(), Error> {
        let table = rules::board_table(&self.desired);
        if self.applied.as_ref() != Some(&table) {
            // Uncertain while it runs, and after it failed.
            let before = self.applied.take().filter(|_| !self.uncertain.board);
            nftables::apply(None, before.as_ref(), &table).await?;
            self.applied = Some(table);
            self.uncertain.board &= Instant::now() < self.uncertain.until;
        }
        Ok(())
    }

    /// Applies the board's table again if it is gone: a program that loads its own rules may flush all others first, as Debian's
    /// `nftables.conf` does. Without the table no published port answers, and containers don't reach the world.
    pub(super) async fn restore_filter(&mut self) -> Result<(), Error> {
        if self.applied.is_some() && !nftables::has_table(rules::BOARD_TABLE).await? {
            tracing::warn!("another program removed the board's packet filter rules: reapplying them");
            self.applied = None;
        }
        self.filter().await
    }

    /// Applies packet filters and policy routes inside all tasks.
    pub(super) async fn apply_all_task_rules(&mut self) -> Vec<Error> {
        let ids: Vec<TaskId> = self.desired.attachments().keys().cloned().collect();
        self.apply_task_rules(&ids)
            .await
            .into_iter()
            .filter_map(|(_, result)| result.err())
            .collect()
    }

    /// Applies packet filters and policy routes inside these tasks, where they changed.
    pub(super) async fn apply_task_rules(&mut self, ids: &[TaskId]) -> Vec<(TaskId, Result<(), Error>)> {
        let stale = ids.iter().filter_map(|id| {
            let attachment = self
                .desired
                .attachments()
                .get(id)
                .filter(|attachment| !attachment.is_detaching)?;
            let inside = rules::task_rules(&self.desired, attachment)?;
            let changed = self.applied_task_rules.get(id) != Some(&inside);
            (changed && nftables::netns::exists(&self.netns(id))).then_some((id.clone(), inside))
        });
        let stale: Vec<(TaskId, TaskRules)> = stale.collect();
        let outcomes = join_all(stale.into_iter().map(|(id, inside)| {
            let netns = self.netns(&id);
            let before = self.applied_task_rules.get(&id);
            let sure = before.filter(|_| !self.uncertain.tasks.contains(&id));
            let sure_ipv4 = sure.map(|before| &before.ipv4);
            let sure_ipv6 = sure.map(|before| &before.ipv6);
            let (tables, policy_routes) = (
                before.is_none_or(|before| (&before.ipv4, &before.ipv6) != (&inside.ipv4, &inside.ipv6)),
                before.is_none_or(|before| before.policy_routes != inside.policy_routes),
            );
            let twin_routes = match before {
                Some(before) => before.twin_routes != inside.twin_routes,
                None => !inside.twin_routes.rules.is_empty(),
            };
            async move {
                let work = async {
                    if twin_routes {
                        attachment::set_twin_routes(&netns, &inside.twin_routes).await;
                    }
                    if policy_routes {
                        attachment::set_policy_routes(&netns, &inside.policy_routes).await?;
                    }
                    if tables {
                        nftables::apply(Some(&netns), sure_ipv4, &inside.ipv4).await?;
                        nftables::apply(Some(&netns), sure_ipv6, &inside.ipv6).await?;
                    }
                    Ok(())
                };
                let result = work.await;
                (id, inside, tables, result)
            }
        }))
        .await;
        let mut results = Vec::with_capacity(outcomes.len());
        let late = Instant::now() >= self.uncertain.until;
        for (id, inside, tables, result) in outcomes {
            if late && tables && result.is_ok() {
                self.uncertain.tasks.remove(&id);
            }
            match &result {
                Ok(()) => self.applied_task_rules.insert(id.clone(), inside),
                Err(_) => self.applied_task_rules.remove(&id),
            };
            results.push((id, result));
        }
        results
    }

    /// Removes packet filters and policy routes from inside a task.
    pub(super) async fn remove_task_rules(&self, id: &TaskId) -> Result<(), Error> {
        let netns = self.netns(id);
        attachment::set_policy_routes(&netns, &PolicyRoutes::default()).await?;
        if self.has_mesh_ipv6 {
            attachment::set_twin_routes(&netns, &PolicyRoutes::default()).await;
        }
        Ok(nftables::remove(Some(&netns), &rules::TASK_TABLES).await?)
    }
}
