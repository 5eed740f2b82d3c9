//! Many networks with many services: how long until all run, and what that costs the daemons, the cards and the LAN.
//!
//! Each service has one task in its network, the same command as everywhere in this bench. All are asked for at once, by one
//! caller, as a script would; then one service is replaced, over and over, while the others stay as they are.

use anyhow::{Context, Result, anyhow};
use lab::{Board, Lab, Stopwatch};
use serde_json::{Value, json};
use std::{fs, str::FromStr, time::Duration};

use crate::measure::{cpu, memory, post, rested, written};

/// A thousand containers take their time to start on a small machine.
const TIMEOUT: Duration = Duration::from_secs(1800);
/// So often one service is replaced.
const REPLACED: usize = 10;

/// `NETWORKSxSERVICES`, services in each network.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    networks: usize,
    services: usize,
}

impl FromStr for Size {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (networks, services) = text
            .split_once('x')
            .ok_or_else(|| anyhow!("{text:?} is not like 50x20: networks and services in each"))?;
        Ok(Size {
            networks: networks.parse().context("the number of networks")?,
            services: services.parse().context("the number of services")?,
        })
    }
}

/// Measures all, telling each figure as soon as it is there.
pub fn all(lab: &Lab, size: Size, mut tell: impl FnMut(&str, String)) -> Result<()> {
    let total = size.networks * size.services;
    for board in lab.boards() {
        tell("daemon, fresh", format!("{:.1} MB", memory(board)?));
    }
    let before = Usage::so_far(lab)?;
    let since = Stopwatch::now();
    for network in 0..size.networks {
        let name = format!("net{network}");
        // A million addresses in a network are not needed here.
        let body = json!({ "Name": name, "Driver": "overlay" });
        post(lab, "/networks/create", &body)?;
        for service in 0..size.services {
            post(lab, "/services/create", &spec(&name, service, 0))?;
        }
    }
    tell("asked for all", format!("{:.1} s", since.seconds()));
    // Listing all tasks again and again would cost a daemon more than starting them.
    let last = format!(
        "net{}-{}",
        size.networks.saturating_sub(1),
        size.services.saturating_sub(1)
    );
    running(lab, &of_service(&last), total.min(1))?;
    running(lab, "%7B%22desired-state%22%3A%5B%22running%22%5D%7D", total)?;
    tell("all run", format!("{:.1} s", since.seconds()));
    Usage::so_far(lab)?.since(&before, total, |what, value| {
        tell(&format!("until all run: {what}"), value);
    });
    for board in lab.boards() {
        tell("daemon, all run", format!("{:.1} MB", rested(lab, board)?));
    }
    let before = Usage::so_far(lab)?;
    let since = Stopwatch::now();
    for round in 1..=REPLACED {
        replace(lab, round)?;
    }
    let each = since.seconds() / REPLACED as f64;
    tell("one service replaced", format!("{each:.2} s"));
    Usage::so_far(lab)?.since(&before, REPLACED, |what, value| {
        tell(&format!("{REPLACED} times replaced: {what}"), value);
    });
    Ok(())
}

fn spec(network: &str, service: usize, round: usize) -> Value {
    json!({
        "Name": format!("{network}-{service}"),
        "Mode": { "Replicated": { "Replicas": 1 } },
        "TaskTemplate": {
            "ContainerSpec": {
                "Image": "nginx:1.10", "Command": ["sleep", "100000"], "StopGracePeriod": 0,
                "Env": [format!("ROUND={round}")],
            },
            "Networks": [{ "Target": network }],
        },
        "UpdateConfig": { "Parallelism": 1, "Monitor": 0 },
    })
}

fn tasks(lab: &Lab, filters: &str) -> Result<Vec<Value>> {
    let path = format!("/tasks?filters={filters}");
    let all = lab.board(1).api("GET", &path, None)?.ok()?.json()?;
    Ok(all.as_array().context("the answer is no list")?.clone())
}

fn of_service(name: &str) -> String {
    format!("%7B%22service%22%3A%5B%22{name}%22%5D%7D")
}

fn running(lab: &Lab, filters: &str, count: usize) -> Result<()> {
    lab.wait_for(&format!("{count} tasks"), TIMEOUT, || {
        let all = tasks(lab, filters)?;
        let running = all.iter().filter(|task| task["Status"]["State"] == "running");
        Ok(Some(()).filter(|()| running.count() == count))
    })
}

/// Replaces the task of the first service.
fn replace(lab: &Lab, round: usize) -> Result<()> {
    let service = lab.board(1).api("GET", "/services/net0-0", None)?.ok()?.json()?;
    let path = format!("/services/net0-0/update?version={}", service["Version"]["Index"]);
    post(lab, &path, &spec("net0", 0, round))?;
    let env = json!([format!("ROUND={round}")]);
    lab.wait_for("the new task", TIMEOUT, || {
        let all = tasks(lab, &of_service("net0-0"))?;
        let runs = |task: &Value| {
            task["Status"]["State"] == "running" && task["Spec"]["ContainerSpec"]["Env"] == env
        };
        Ok(all.iter().any(runs).then_some(()))
    })
}

/// What the boards have used so far.
struct Usage {
    /// Processor seconds of the whole boards.
    cpu: f64,
    boards: Vec<BoardUsage>,
}

struct BoardUsage {
    /// Processor seconds of its daemon.
    cpu: f64,
    /// Bytes written to the card by its daemon, and by containerd.
    written: f64,
    written_by_containerd: f64,
    /// Bytes sent to the LAN.
    sent: f64,
}

impl Usage {
    fn so_far(lab: &Lab) -> Result<Self> {
        let boards = lab.boards().iter().map(|board| {
            let pid = board.daemon_pid().context("the daemon does not run")?;
            Ok(BoardUsage {
                cpu: daemon_cpu(pid)?,
                written: written(pid)?,
                written_by_containerd: written(containerd(board)?)?,
                sent: sent(board)?,
            })
        });
        Ok(Usage {
            cpu: cpu(lab)?,
            boards: boards.collect::<Result<_>>()?,
        })
    }

    /// Tells what was used since `before`, for so many services.
    fn since(&self, before: &Self, services: usize, mut tell: impl FnMut(&str, String)) {
        let each = |bytes: f64| format!("{:.0} KB", bytes / 1e3 / services as f64);
        tell("processors", format!("{:.1} CPU-s", self.cpu - before.cpu));
        for (now, before) in self.boards.iter().zip(&before.boards) {
            tell(
                "a daemon's processor",
                format!("{:.2} CPU-s", now.cpu - before.cpu),
            );
            tell(
                "written by a daemon for each service",
                each(now.written - before.written),
            );
            tell(
                "written by a containerd for each service",
                each(now.written_by_containerd - before.written_by_containerd),
            );
            tell("sent by a board for each service", each(now.sent - before.sent));
        }
    }
}

fn containerd(board: &Board) -> Result<i32> {
    let is_containerd = |pid: &i32| {
        fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim() == "containerd")
    };
    let mut processes = board.processes().into_iter();
    processes.find(is_containerd).context("containerd does not run")
}

/// Its own, and that of the programs which it started and which have ended, like `nft`.
fn daemon_cpu(pid: i32) -> Result<f64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name, in brackets, may have spaces; user, system and children's times are the 14th to 17th fields.
    let (_, fields) = stat
        .rsplit_once(')')
        .context("the stat file has no name in brackets")?;
    let fields: Vec<&str> = fields.split_whitespace().collect();
    let ticks: f64 = fields
        .iter()
        .skip(11)
        .take(4)
        .filter_map(|field| field.parse::<f64>().ok())
        .sum();
    Ok(ticks / 100.0)
}

fn sent(board: &Board) -> Result<f64> {
    let said = board
        .sh(&["cat", "/sys/class/net/eth0/statistics/tx_bytes"])
        .ok()?;
    Ok(said.trim().parse()?)
}
