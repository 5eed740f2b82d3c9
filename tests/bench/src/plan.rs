//! The time that `plan` takes for a large cluster: the real rules and tables, without Raft, sessions or boards.
//!
//! All tasks are in one overlay network, and reserve memory. An event's time is that of all plans until none has anything left to do.

use anyhow::{Context, Result, anyhow, bail, ensure};
use lab::Stopwatch;
use model::{
    Cluster, Network, NetworkAttachmentConfig, Node, NodeId, NodeState, Protocol, Replicated, Service, Task,
    TaskState, TaskStatus, Timestamp, Version,
};
use plan::{Limits, NodeReport, Part, PlanCache, Reports};
use state::{Transaction, View};
use std::str::FromStr;

/// The ways in which the tasks are divided among services.
pub const COLUMNS: [&str; 3] = ["services of 30 tasks", "one service", "services of one task"];
/// Each event happens so often; the table has the median and the longest time.
const ROUNDS: usize = 9;
/// The sizes of a manager's transactions.
const LIMITS: Limits = Limits {
    usual: 512 << 10,
    most: state::MAX_TRANSACTION,
};

/// `NODESxTASKS`.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    nodes: usize,
    tasks: usize,
}

impl FromStr for Size {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (nodes, tasks) = text
            .split_once('x')
            .ok_or_else(|| anyhow!("{text:?} is not like 1000x30000: nodes and tasks"))?;
        let size = Size {
            nodes: nodes.parse().context("the number of nodes")?,
            tasks: tasks.parse().context("the number of tasks")?,
        };
        ensure!(
            size.nodes > ROUNDS && size.tasks > 0,
            "{ROUNDS} nodes go down: there must be more, and a task"
        );
        Ok(size)
    }
}

/// Measures all, telling each figure as soon as it is there.
pub fn all(size: Size, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    for (column, replicas) in [30, size.tasks, 1].into_iter().enumerate() {
        measure(size, replicas, |what, value| tell(column, what, value))?;
        if column == 0 {
            tell(column, "memory at its highest", peak_memory()?);
        }
    }
    Ok(())
}

fn measure(size: Size, replicas: usize, mut tell: impl FnMut(&str, String)) -> Result<()> {
    let mut leader = Leader::of(size.nodes)?;
    for first in (0..size.tasks).step_by(replicas) {
        leader.create_service(&format!("web{first}"), replicas.min(size.tasks - first))?;
    }
    let placing = leader.settle()?;
    tell("placing all", format!("{:.2} s", placing.iter().sum::<f64>()));
    let longest = placing.iter().copied().fold(0.0, f64::max);
    tell(
        "its plans; the longest",
        format!("{}; {:.0} ms", placing.len(), longest * 1e3),
    );
    tell(
        "all tasks report that they run",
        format!("{:.2} s", leader.start_tasks()?),
    );

    let mut event = |what: &str, happen: &dyn Fn(&mut Leader, usize) -> Result<()>| -> Result<()> {
        let mut times = Vec::new();
        for round in 0..ROUNDS {
            happen(&mut leader, round)?;
            times.push(leader.settle()?.iter().sum::<f64>() * 1e3);
            leader.start_tasks()?;
        }
        times.sort_by(f64::total_cmp);
        tell(
            what,
            format!("{:.1} ms, at most {:.1}", times[ROUNDS / 2], times[ROUNDS - 1]),
        );
        Ok(())
    };
    event("one service more", &|leader, round| {
        leader.create_service(&format!("new{round}"), 3)
    })?;
    event("a task fails", &|leader, _| {
        let task = leader.view.tasks().find(|task| task.is_wanted()).cloned();
        leader.report(&*task.context("no task")?, TaskState::Failed);
        Ok(())
    })?;
    event("a node is down", &|leader, round| {
        leader.report_node(round, NodeState::Down);
        Ok(())
    })?;
    event("nothing to do", &|_, _| Ok(()))?;
    event("a look at everything", &|leader, _| {
        leader.cache = PlanCache::default();
        Ok(())
    })
}

/// A leader whose commits and nodes take no time.
struct Leader {
    view: View,
    reports: Reports,
    cache: PlanCache,
    now: Timestamp,
}

impl Leader {
    fn of(nodes: usize) -> Result<Self> {
        let mut leader = Self {
            view: View::default(),
            reports: Reports::default(),
            cache: PlanCache::default(),
            now: Timestamp::now(),
        };
        let mut all = Transaction::new();
        all.create(Cluster {
            subnet_size: 12,
            ..Cluster::default()
        });
        let mut network = Network {
            id: "net".into(),
            ..Network::default()
        };
        "net".clone_into(&mut network.spec.name);
        all.create(network);
        for number in 0..nodes {
            let mut node = Node {
                id: node_id(number),
                ..Node::default()
            };
            node.description.hostname = format!("board-{number}");
            node.description.protocol = Some(Protocol::CURRENT);
            node.description.resources.memory_bytes = Some(1 << 40);
            all.create(node);
            leader.report_node(number, NodeState::Ready);
        }
        leader.commit(&all)?;
        leader.settle()?;
        Ok(leader)
    }

    fn commit(&mut self, transaction: &Transaction) -> Result<()> {
        self.view = self.view.apply(self.view.index() + 1, transaction)?;
        Ok(())
    }

    fn create_service(&mut self, name: &str, replicas: usize) -> Result<()> {
        let mut service = Service {
            id: model::ServiceId::generate(&mut rand::rng()),
            spec_version: Some(Version {
                index: self.view.index() + 1,
            }),
            ..Service::default()
        };
        name.clone_into(&mut service.spec.name);
        service.spec.mode.replicated = Some(Replicated {
            replicas: Some(replicas as u64),
        });
        let template = &mut service.spec.task_template;
        template.container_spec.get_or_insert_default().image = Some("nginx:alpine".to_owned());
        template.restart_policy.get_or_insert_default().delay = Some(0);
        let resources = template.resources.get_or_insert_default();
        resources.reservations.get_or_insert_default().memory_bytes = Some(16 << 20);
        template.networks = Some(vec![NetworkAttachmentConfig {
            target: Some("net".to_owned()),
            ..NetworkAttachmentConfig::default()
        }]);
        self.commit(Transaction::new().create(service))
    }

    fn report_node(&mut self, number: usize, state: NodeState) {
        let report = NodeReport {
            state,
            since: self.now,
            ..NodeReport::default()
        };
        self.reports.nodes.insert(node_id(number), report);
    }

    fn report(&mut self, task: &Task, state: TaskState) {
        let status = TaskStatus {
            state,
            timestamp: self.now,
            ..TaskStatus::default()
        };
        self.reports.tasks.insert(task.id.clone(), status);
    }

    /// Reports all assigned tasks as running, a thousand between two plans. Returns the seconds of those plans.
    fn start_tasks(&mut self) -> Result<f64> {
        let assigned = self
            .view
            .tasks()
            .filter(|task| task.status.state == TaskState::Assigned);
        let assigned: Vec<_> = assigned.map(|task| task.id.clone()).collect();
        let mut seconds = 0.0;
        for batch in assigned.chunks(1_000) {
            let view = self.view.clone();
            for task in batch.iter().filter_map(|id| view.task(id)) {
                self.report(task, TaskState::Running);
            }
            seconds += self.settle()?.iter().sum::<f64>();
        }
        let is_late = |task: &Task| task.is_wanted() && task.status.state != TaskState::Running;
        match self.view.tasks().find(|task| is_late(task)) {
            Some(task) => bail!("{} does not run: {:?}", task.name(), task.status),
            None => Ok(seconds),
        }
    }

    /// Plans and commits until nothing is left to do. Returns the seconds of each plan.
    fn settle(&mut self) -> Result<Vec<f64>> {
        let mut times = Vec::new();
        loop {
            let since = Stopwatch::now();
            let planned = self
                .cache
                .plan(&self.view, &self.reports, self.now, &mut rand::rng());
            times.push(since.seconds());
            if planned.changes.is_empty() {
                return Ok(times);
            }
            for part in plan::parts(planned.changes, LIMITS) {
                match part {
                    Part::Changes(part) => self.commit(&part)?,
                    Part::TooLarge(key, _) => bail!("{key} is too large"),
                }
            }
        }
    }
}

/// An id of the usual length.
fn node_id(number: usize) -> NodeId {
    format!("{number:025}").into()
}

/// Of this process: the tables, the reports, the cache and the largest plan.
fn peak_memory() -> Result<String> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes: f64 = line.context("no VmHWM")?.trim_end_matches("kB").trim().parse()?;
    Ok(format!("{:.0} MB", kilobytes * 1_024.0 / 1e6))
}
