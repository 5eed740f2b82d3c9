//! Logs of tasks, gathered from their nodes over the sessions.
//!
//! A query opens one subscription per node; a following query also picks up new tasks. A subscription is cut when its node's session
//! ends, or when the reader is too slow, so that a slow reader never costs a node its session. A cut subscription resumes from the last
//! line received. Missing lines don't hide others: their reasons come last.

use super::log_broker::{Answer, Batch, LogBroker, LogEvent, QUEUE, unsubscribe};
use crate::Manager;
use crate::dispatcher::sessions::Sessions;
use futures::stream::{self, BoxStream, SelectAll, StreamExt as _};
use model::{LogLine, LogOptions, LogSelector, NodeId, ServiceId, TaskId, TaskState, Timestamp};
use rpc::proto::{SubscribeLogs, from_leader};
use state::View;
use std::collections::{BTreeMap, BTreeSet};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

impl Manager {
    /// Lines of tasks, as they come. The stream ends when all nodes have sent theirs; the reasons why some are missing come last, in one text.
    pub fn logs(
        &self,
        selector: LogSelector,
        options: LogOptions,
    ) -> BoxStream<'static, Result<LogLine, String>> {
        let (out, lines) = mpsc::channel(QUEUE);
        let inner = self.inner.clone();
        tokio::spawn(async move {
            let epoch_over = inner.epoch_over();
            let news = (inner.store.watch(), inner.reported.changes());
            let mut reader = LogReader::new(&inner.logs, &inner.sessions, news, selector, options);
            let last = tokio::select! {
                last = reader.run(&out) => last,
                () = out.closed() => None,
                () = epoch_over => Some("the leader changed: try again".to_owned()),
            };
            reader.stop();
            if let Some(error) = last {
                // Fails only if the reader is gone.
                let _ = out.send(Err(error)).await;
            }
        });
        let lines = ReceiverStream::new(lines).map(|batch| match batch {
            Ok(lines) => lines.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        });
        lines.flat_map(stream::iter).boxed()
    }
}

/// One query of logs, being answered.
struct LogReader<'a> {
    logs: &'a LogBroker,
    sessions: &'a Sessions,
    views: watch::Receiver<View>,
    /// Changes whenever a node has a session again, among other things.
    reports: watch::Receiver<u64>,
    selector: LogSelector,
    options: LogOptions,
    /// Subscriptions that have not ended.
    open: BTreeMap<u64, Asked>,
    answers: SelectAll<Answer>,
    /// Tasks of open subscriptions, and those of which all lines came.
    asked: BTreeSet<TaskId>,
    /// The time of each task's last line.
    heard: BTreeMap<TaskId, Timestamp>,
    /// The reasons why some lines are unavailable.
    lacking: BTreeSet<String>,
}

/// Tasks that can be asked for with one subscription.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    node: NodeId,
    service: ServiceId,
    follow: bool,
    /// Some of their lines came before, by a subscription that was cut.
    again: bool,
}

/// The tasks that a subscription is for.
struct Asked {
    group: Group,
    tasks: Vec<TaskId>,
    /// Lines up to these times came before.
    heard: BTreeMap<TaskId, Timestamp>,
}

impl<'a> LogReader<'a> {
    fn new(
        logs: &'a LogBroker,
        sessions: &'a Sessions,
        (views, reports): (watch::Receiver<View>, watch::Receiver<u64>),
        selector: LogSelector,
        options: LogOptions,
    ) -> Self {
        Self {
            logs,
            sessions,
            views,
            reports,
            selector,
            options,
            open: BTreeMap::new(),
            answers: SelectAll::new(),
            asked: BTreeSet::new(),
            heard: BTreeMap::new(),
            lacking: BTreeSet::new(),
        }
    }

    /// Sends lines until all came, or the reader goes. Returns the reasons why some are missing.
    async fn run(&mut self, out: &mpsc::Sender<Batch>) -> Option<String> {
        loop {
            self.reports.mark_unchanged();
            let view = self.views.borrow_and_update().clone();
            let later = self.ask(&view);
            let follow = self.options.follow;
            if self.open.is_empty() && !follow {
                return self.lacking();
            }
            tokio::select! {
                Some((subscription, event)) = self.answers.next() => {
                    if let Some(lines) = self.receive(subscription, event) && out.send(Ok(lines)).await.is_err() {
                        return None;
                    }
                }
                changed = self.views.changed(), if follow => if changed.is_err() { return None },
                changed = self.reports.changed(), if later => if changed.is_err() { return None },
                else => return None,
            }
        }
    }

    /// Asks for all that was not asked for yet. True if something must wait until its node has a session.
    fn ask(&mut self, view: &View) -> bool {
        self.asked.retain(|task| view.task(task).is_some());
        self.heard.retain(|task, _| view.task(task).is_some());
        self.cut_finished(view);
        let mut later = false;
        for (group, tasks) in self.tasks_to_ask(view) {
            let node = group.node.clone();
            if self.subscribe(group, &tasks) {
                self.asked.extend(tasks);
            } else if self.options.follow {
                later = true;
            } else {
                let known = view.node(&node).map(|node| node.description.hostname.clone());
                let name = known.filter(|name| !name.is_empty());
                let name = name.unwrap_or_else(|| node.to_string());
                self.lacking.insert(format!("node {name} is not available"));
                self.asked.extend(tasks);
            }
        }
        later
    }

    /// Cuts subscriptions whose tasks have finished. Usually the node ends them first, but a following subscription waits for a task's
    /// start, unaware that it will never come. The remaining lines are then requested without following.
    fn cut_finished(&self, view: &View) {
        let is_over = |task: &TaskId| view.task(task).is_none_or(|task| task.status.state.is_final());
        for (subscription, asked) in &self.open {
            if asked.group.follow && asked.tasks.iter().all(is_over) {
                self.logs.cut(*subscription);
            }
        }
    }

    /// Tasks that may have something to tell and were not asked for yet.
    fn tasks_to_ask(&self, view: &View) -> BTreeMap<Group, Vec<TaskId>> {
        let tasks: Vec<_> = match &self.selector {
            LogSelector::Service(id) => view.tasks_of_service(id).collect(),
            LogSelector::Task(id) => view.task(id).into_iter().collect(),
        };
        let mut wanted: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for task in tasks
            .into_iter()
            .filter(|task| !self.asked.contains(&task.id) && task.status.state >= TaskState::Assigned)
        {
            if let Some(node) = &task.node_id {
                let group = Group {
                    node: node.clone(),
                    service: task.service_id.clone(),
                    follow: self.options.follow && !task.status.state.is_final(),
                    again: self.heard.contains_key(&task.id),
                };
                wanted.entry(group).or_default().push(task.id.clone());
            }
        }
        wanted
    }

    /// Asks a node for lines; false if it has no session.
    fn subscribe(&mut self, group: Group, tasks: &[TaskId]) -> bool {
        let heard = tasks
            .iter()
            .filter_map(|task| Some((task.clone(), *self.heard.get(task)?)));
        let heard: BTreeMap<_, _> = heard.collect();
        let options = LogOptions {
            follow: group.follow,
            tail: self.options.tail.filter(|_| !group.again),
            since: heard.values().min().copied().or(self.options.since),
            ..self.options
        };
        let (subscription, answer) = self.logs.open(&group.node);
        let call = SubscribeLogs::new(subscription, tasks, &options);
        if !self
            .sessions
            .send(&group.node, from_leader::Message::SubscribeLogs(call))
        {
            self.logs.cut(subscription);
            return false;
        }
        let tasks = tasks.to_vec();
        self.open.insert(subscription, Asked { group, tasks, heard });
        self.answers.push(answer);
        true
    }

    /// Processes an event of a subscription, and returns its new lines.
    fn receive(&mut self, subscription: u64, event: LogEvent) -> Option<Vec<LogLine>> {
        match event {
            LogEvent::Lines(mut lines) => {
                let asked = self.open.get_mut(&subscription)?;
                let (before, service) = (&mut asked.heard, &asked.group.service);
                lines.retain(|line| {
                    let known = before.get(&line.task).copied();
                    // All lines after the last known one are new, even if the node's clock was set back.
                    if known.is_some_and(|known| line.at >= known) {
                        before.remove(&line.task);
                    }
                    known.is_none_or(|known| line.at > known)
                });
                for line in &mut lines {
                    line.service.clone_from(service);
                    match self.heard.get_mut(&line.task) {
                        Some(last) => *last = line.at,
                        None => drop(self.heard.insert(line.task.clone(), line.at)),
                    }
                }
                return Some(lines).filter(|lines| !lines.is_empty());
            }
            LogEvent::End(outcome) => {
                let asked = self.open.remove(&subscription)?;
                if let Err(error) = outcome {
                    tracing::info!(node = %asked.group.node, %error, "a node sent incomplete logs");
                    // A following request has no end at which to report the error.
                    if !self.options.follow {
                        self.lacking.insert(error);
                    }
                }
            }
            LogEvent::Cut => {
                let asked = self.open.remove(&subscription)?;
                for task in &asked.tasks {
                    self.asked.remove(task);
                }
                // The node may still be sending: the subscription may have reached a new session just in time.
                self.sessions.send(&asked.group.node, unsubscribe(subscription));
            }
        }
        None
    }

    /// In Swarm's words.
    fn lacking(&self) -> Option<String> {
        let reasons: Vec<_> = self.lacking.iter().map(String::as_str).collect();
        (!reasons.is_empty()).then(|| {
            format!(
                "warning: incomplete log stream. some logs could not be retrieved for the following reasons: {}",
                reasons.join(", ")
            )
        })
    }

    fn stop(&mut self) {
        for (subscription, asked) in std::mem::take(&mut self.open) {
            self.logs.cut(subscription);
            self.sessions.send(&asked.group.node, unsubscribe(subscription));
        }
    }
}

#[cfg(test)]
#[path = "log_reader_tests.rs"]
mod tests;
