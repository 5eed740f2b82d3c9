//! A large cluster: three real managers with their stores and APIs, and simulated [`agent`]s on real sessions.
//!
//! The agents run in this process, in the switch's network, behind a router as the managers see it. The managers run no tasks. A step that
//! makes no progress is reported with what it reached, and the run goes on.

use anyhow::{Context, Result};
use lab::{Board, Lab, Stopwatch};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::runtime::Runtime;

use crate::measure::{rest, written};
use agent::{Counts, Shared};

mod agent;

const TASKS_PER_NODE: usize = 30;
/// Of each service.
const REPLICAS: usize = 100;
/// Of each service that is added later.
const FEW_REPLICAS: usize = 10;
/// Nodes that join at the same time.
const JOINS: usize = 32;
/// The agents' addresses are in this /16.
const SUBNET: Ipv4Addr = Ipv4Addr::new(10, 200, 0, 0);
/// A step is given up after so long without progress.
const STALL: Duration = Duration::from_secs(60);
/// Between two lines about a long step.
const PROGRESS: Duration = Duration::from_secs(30);
/// The time for which idle managers are watched.
const IDLE: Duration = Duration::from_secs(3);

/// Allows this process, and the daemons that it starts, a descriptor for each connection, as the daemon's systemd unit does.
pub fn raise_file_limit() -> Result<()> {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    Ok(setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?)
}

/// Measures all, telling each figure as soon as it is there.
pub fn all(lab: &Lab, nodes: u16, tell: impl FnMut(&str, String)) -> Result<()> {
    let swarm = get(lab.board(1), "/swarm")?;
    let token = swarm["JoinTokens"]["Worker"].as_str().context("no token")?;
    let managers = lab.boards().iter().map(|board| (board.address(), 2377).into());
    let shared = Shared {
        managers: managers.collect(),
        token: token.parse()?,
        joins: tokio::sync::Semaphore::new(JOINS),
        counts: Counts::default(),
        last_error: Default::default(),
    };
    // The runtime's threads stay in the network of the thread that starts them.
    let runtime = lab.on_switch(|| {
        let subnet = format!("{SUBNET}/16");
        lab::call("ip", &["route", "add", "local", &subnet, "dev", "lo"])?;
        Ok(Runtime::new()?)
    })?;
    let mut run = Run {
        lab,
        leader: leader(lab, lab.board(1))?,
        runtime,
        shared: Arc::new(shared),
        nodes: nodes.into(),
        tasks: 0,
        sessions: 0,
        tell,
    };
    run.join()?;
    run.place()?;
    run.lists()?;
    run.one_more("before")?;
    run.lose_leader()?;
    run.one_more("after")
}

struct Run<'a, T> {
    lab: &'a Lab,
    leader: &'a Board,
    runtime: Runtime,
    shared: Arc<Shared>,
    nodes: usize,
    /// Tasks that the managers have accepted.
    tasks: usize,
    /// The sessions that there had been when all nodes had joined.
    sessions: usize,
    tell: T,
}

impl<T: FnMut(&str, String)> Run<'_, T> {
    fn join(&mut self) -> Result<()> {
        let (since, before) = (Stopwatch::now(), self.usage()?);
        for offset in (1..).take(self.nodes) {
            let address = Ipv4Addr::from_bits(SUBNET.to_bits() + offset);
            self.runtime.spawn(agent::run(self.shared.clone(), address));
        }
        let time = self.reach(self.nodes, since, |counts| &counts.served);
        (self.tell)(&format!("{} nodes join and have sessions", self.nodes), time);
        self.sessions = self.shared.counts.sessions.load(Relaxed);
        self.tell_usage("joining", before, 1.0)?;
        self.tell_memory("with the nodes")
    }

    /// The first service publishes a port, so all nodes get its endpoints.
    fn place(&mut self) -> Result<()> {
        let (since, before) = (Stopwatch::now(), self.usage()?);
        for number in 0..(self.nodes * TASKS_PER_NODE).div_ceil(REPLICAS) {
            if let Err(error) = self.create(&format!("s{number}"), REPLICAS, number == 0) {
                (self.tell)("a service was refused", format!("{error:#}"));
                break;
            }
        }
        let time = self.reach(self.tasks, since, |counts| &counts.running);
        (self.tell)(&format!("{} tasks are placed and told", self.tasks), time);
        let time = self.reach_by(self.tasks, since, Duration::from_millis(500), || {
            let services = get(self.leader, "/services?status=true").unwrap_or_default();
            let services = services.as_array().into_iter().flatten();
            let running = services.filter_map(|service| service["ServiceStatus"]["RunningTasks"].as_u64());
            usize::try_from(running.sum::<u64>()).unwrap_or_default()
        });
        (self.tell)("the API shows them running", time);
        self.tell_usage("placing", before, 1.0)?;
        // The leader stores the statuses after it shows them.
        rest(self.lab, IDLE)?;
        let before = self.usage()?;
        rest(self.lab, IDLE)?;
        self.tell_usage("an idle second", before, IDLE.as_secs_f64())?;
        self.tell_memory("with the tasks")
    }

    fn lists(&mut self) -> Result<()> {
        let filter =
            |name: &str, value: &str| format!("/tasks?filters=%7B%22{name}%22%3A%5B%22{value}%22%5D%7D");
        for (what, path) in [
            ("list a service's tasks", filter("service", "s0")),
            ("list a node's tasks", filter("node", "node-10-200-0-1")),
            ("list services", "/services?status=true".to_owned()),
            ("list nodes", "/nodes".to_owned()),
        ] {
            let since = Stopwatch::now();
            self.leader.api("GET", &path, None)?.ok()?;
            (self.tell)(what, format!("{:.3} s", since.seconds()));
        }
        Ok(())
    }

    fn one_more(&mut self, name: &str) -> Result<()> {
        for (what, publishes) in [("one more service", false), ("one more with a port", true)] {
            let (since, before) = (Stopwatch::now(), self.usage()?);
            let time = match self.create(&format!("{name}-{publishes}"), FEW_REPLICAS, publishes) {
                Ok(()) => self.reach(self.tasks, since, |counts| &counts.running),
                Err(_) => "refused".to_owned(),
            };
            (self.tell)(&format!("{what}, until placed and told"), time);
            rest(self.lab, IDLE)?;
            self.tell_usage(&format!("{what}, and {} s", IDLE.as_secs()), before, 1.0)?;
        }
        Ok(())
    }

    /// The next leader is steady when it answers requests, and every node has its tasks and its network map from it.
    fn lose_leader(&mut self) -> Result<()> {
        let shared = self.shared.clone();
        let (sessions, started) = (&shared.counts.sessions, &shared.counts.started);
        let before = (sessions.load(Relaxed), started.load(Relaxed));
        (self.tell)(
            "sessions lost since all had joined",
            (before.0 - self.sessions).to_string(),
        );
        let mut others = self.lab.boards().iter();
        let other = others.find(|board| board.name() != self.leader.name());
        let other = other.context("the lab has one board")?;
        let since = Stopwatch::now();
        self.leader.kill()?;
        let time = self.reach_by(self.nodes, since, Duration::from_millis(10), || {
            (sessions.load(Relaxed) - before.0).min(shared.counts.served.load(Relaxed))
        });
        (self.tell)("the leader is killed: all nodes are served again", time);
        let is_new = |board: &&Board| board.name() != self.leader.name();
        let next = self.lab.wait_for("the next leader", STALL, || {
            Ok(Some(leader(self.lab, other)?).filter(is_new))
        })?;
        self.leader = next;
        (self.tell)("and the API answers", format!("{:.1} s", since.seconds()));
        rest(self.lab, IDLE)?;
        (self.tell)("tasks that moved", (started.load(Relaxed) - before.1).to_string());
        self.tell_memory("after the takeover")
    }

    fn create(&mut self, name: &str, replicas: usize, publishes: bool) -> Result<()> {
        let ports = Vec::from_iter(publishes.then(|| json!({ "TargetPort": 80 })));
        let spec = json!({
            "Name": name,
            "Mode": { "Replicated": { "Replicas": replicas } },
            "TaskTemplate": {
                "ContainerSpec": { "Image": "nginx:1.10" },
                "Placement": { "Constraints": ["node.role==worker"] },
            },
            "EndpointSpec": { "Ports": ports },
        });
        let spec = spec.to_string();
        self.leader.api("POST", "/services/create", Some(&spec))?.ok()?;
        self.tasks += replicas;
        Ok(())
    }

    fn reach(&self, goal: usize, since: Stopwatch, count: fn(&Counts) -> &AtomicUsize) -> String {
        let look = || count(&self.shared.counts).load(Relaxed);
        self.reach_by(goal, since, Duration::from_millis(2), look)
    }

    /// Waits until a count reaches its goal, and gives the time; or says how far it came.
    fn reach_by(&self, goal: usize, since: Stopwatch, pause: Duration, look: impl Fn() -> usize) -> String {
        let (mut most, mut progress, mut shown) = (0, Stopwatch::now(), Stopwatch::now());
        loop {
            let count = look();
            if count >= goal {
                return format!("{:.2} s", since.seconds());
            }
            if count > most {
                (most, progress) = (count, Stopwatch::now());
            }
            if shown.elapsed() > PROGRESS {
                println!("… {count} of {goal} after {:.0} s", since.seconds());
                shown = Stopwatch::now();
            }
            if progress.elapsed() > STALL {
                let (seconds, error) = (since.seconds(), self.shared.last_error.lock());
                return format!("only {most} of {goal} in {seconds:.0} s; the agents' last error: {error}");
            }
            self.runtime.block_on(async { tokio::time::sleep(pause).await });
        }
    }

    /// Processor seconds of the leader's board, bytes written by its daemon, and bytes that the agents received.
    fn usage(&self) -> Result<[f64; 3]> {
        let pid = self.leader.daemon_pid().context("the leader does not run")?;
        let received = self.shared.counts.bytes.load(Relaxed) as f64;
        Ok([self.leader.cpu_seconds()?, written(pid)?, received])
    }

    /// Tells the usage since `before`, divided by `parts`.
    fn tell_usage(&mut self, what: &str, before: [f64; 3], parts: f64) -> Result<()> {
        let now = self.usage()?;
        let [cpu, written, sent] = [0, 1, 2].map(|at| (now[at] - before[at]) / parts);
        let (written, sent) = (written / 1e6, sent / 1e6);
        let usage = format!("{cpu:.2} CPU-s, {written:.2} MB written, {sent:.2} MB sent");
        (self.tell)(&format!("the leader: {what}"), usage);
        Ok(())
    }

    fn tell_memory(&mut self, when: &str) -> Result<()> {
        for board in self.lab.boards() {
            let Some(pid) = board.daemon_pid() else { continue };
            let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
            let megabytes = |name: &str| {
                let line = status.lines().find_map(|line| line.strip_prefix(name));
                let kilobytes = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
                kilobytes
                    .map(|kilobytes| kilobytes / 1e3)
                    .context("no memory in the status")
            };
            let (now, peak) = (megabytes("VmRSS:")?, megabytes("VmHWM:")?);
            let private = megabytes("RssAnon:")?;
            let who = match board.name() == self.leader.name() {
                true => "the leader",
                false => "a follower",
            };
            (self.tell)(
                &format!("{who}: memory {when}"),
                format!("{now:.0} MB ({private:.0} private), peak {peak:.0}"),
            );
        }
        Ok(())
    }
}

fn get(board: &Board, path: &str) -> Result<Value> {
    board.api("GET", path, None)?.ok()?.json()
}

fn leader<'a>(lab: &'a Lab, asked: &Board) -> Result<&'a Board> {
    let managers = get(asked, "/nodes?filters=%7B%22role%22%3A%5B%22manager%22%5D%7D")?;
    let mut managers = managers.as_array().into_iter().flatten();
    let leader = managers.find(|node| node["ManagerStatus"]["Leader"] == true);
    let name = &leader.context("no node leads")?["Description"]["Hostname"];
    let mut boards = lab.boards().iter();
    boards
        .find(|board| *name == board.name())
        .context("the leader is no board")
}
