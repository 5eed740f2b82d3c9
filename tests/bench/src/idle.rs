//! What idle boards cost, without apps and with 24, and how long those apps take to answer after a power cut.
//!
//! All clusters are watched in the same minutes. They are idle, so they hardly compete for the processors.

mod activity;

use anyhow::Result;
use lab::ask::{bramble, docker};
use lab::{Lab, Stopwatch};
use std::fs;
use std::time::Duration;

use crate::system::System;
use crate::{TIMEOUT, Tell, measure};
use activity::Activity;

const APPS: usize = 24;
/// Each row's name, its boards and its apps.
const CLUSTERS: [(&str, usize, usize); 3] = [
    ("an empty board", 1, 0),
    ("24 apps on one board", 1, APPS),
    ("24 apps on three boards", 3, APPS),
];
/// For the writes that follow a deployment.
const SETTLE_TIME: Duration = Duration::from_secs(70);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

struct Cluster {
    column: usize,
    system: System,
    row: &'static str,
    apps: usize,
    lab: Lab,
}

/// Measures each of the systems in a column of its own.
pub fn all(systems: &[System], watched: Duration, rounds: usize, tell: Tell<'_>) -> Result<()> {
    let mut clusters = Vec::new();
    for (column, &system) in systems.iter().enumerate() {
        for (row, boards, apps) in CLUSTERS {
            println!("{system}: setting up {row}");
            let lab = system.up_as(&format!("idle-{boards}-{apps}"), boards)?;
            (0..apps).try_for_each(|number| deploy(system, &lab, number))?;
            clusters.push(Cluster {
                column,
                system,
                row,
                apps,
                lab,
            });
        }
    }
    clusters.iter().try_for_each(Cluster::wait_for_apps)?;

    println!(
        "watching for {} s, after {} s of rest",
        watched.as_secs(),
        SETTLE_TIME.as_secs()
    );
    watch(&clusters, watched, tell)?;

    for cluster in clusters
        .iter()
        .filter(|one| one.apps > 0 && one.lab.boards().len() == 1)
    {
        for _ in 0..rounds {
            let seconds = cluster.cut_power()?;
            tell(
                cluster.column,
                "power returns, until all 24 answer",
                format!("{seconds:.1} s"),
            );
        }
    }
    clusters.into_iter().try_for_each(|cluster| cluster.lab.down())
}

fn watch(clusters: &[Cluster], watched: Duration, tell: Tell<'_>) -> Result<()> {
    let Some(Cluster { lab, .. }) = clusters.first() else {
        return Ok(());
    };
    measure::rest(lab, SETTLE_TIME)?;
    // A page that is still dirty would not count as written again.
    nix::unistd::sync();

    let begun = clusters.iter().map(|cluster| Activity::begin(&cluster.lab));
    let (mut activities, since) = (begun.collect::<Result<Vec<_>>>()?, Stopwatch::now());
    while since.elapsed() < watched {
        measure::rest(lab, SAMPLE_INTERVAL)?;
        activities.iter_mut().for_each(Activity::sample);
    }

    for (cluster, activity) in clusters.iter().zip(activities) {
        for (what, value) in activity.figures()? {
            tell(cluster.column, &format!("{}: {what}", cluster.row), value);
        }
    }
    Ok(())
}

/// Deploys an app with a volume and a health check. Docker Swarm has no routes, and its networks need IPVS, so its app has neither.
fn deploy(system: System, lab: &Lab, number: usize) -> Result<()> {
    let (board, name) = (lab.board(1), format!("app{number}"));
    if system == System::Swarm {
        let options = format!("--mount source={name},target=/data --health-cmd true --health-interval 30s");
        return docker(
            board,
            &format!("service create -d --name {name} {options} nginx:1.10"),
        )
        .map(drop);
    }

    let service = serde_json::json!({
        "image": "nginx:1.10",
        "volumes": ["data:/data"],
        "healthcheck": { "test": "true", "interval": "30s" },
        "deploy": { "labels": { "bramble.route": format!("{name}.local") } },
    });
    let compose = serde_json::json!({ "services": { "web": service }, "volumes": { "data": {} } });
    let file = lab.name().dir().join("compose.yaml");
    fs::write(&file, compose.to_string())?;
    bramble(
        board,
        &[
            "app",
            "deploy",
            "--detach",
            &name,
            "--file",
            &file.to_string_lossy(),
        ],
    )
    .ok()
    .map(drop)
}

impl Cluster {
    /// Waits until each app answers by its route; with Docker Swarm, until its container is healthy.
    fn wait_for_apps(&self) -> Result<()> {
        let lab = &self.lab;
        if self.system == System::Swarm {
            return lab.wait_for("healthy containers", TIMEOUT, || {
                let mut healthy = 0;
                for board in lab.boards() {
                    let path = "/containers/json?filters=%7B%22health%22%3A%5B%22healthy%22%5D%7D";
                    healthy += board
                        .api("GET", path, None)?
                        .ok()?
                        .json()?
                        .as_array()
                        .map_or(0, Vec::len);
                }
                Ok((healthy == self.apps).then_some(()))
            });
        }

        let proxy = (lab.board(1).address(), 80).into();
        (0..self.apps).try_for_each(|number| {
            let host = format!("app{number}.local");
            lab.wait_for(&host, TIMEOUT, || {
                Ok((lab.get_route(proxy, &host)?.status == 200).then_some(()))
            })
        })
    }

    /// The seconds from the return of the power until all apps answer.
    fn cut_power(&self) -> Result<f64> {
        let board = self.lab.board(1);
        // For the statuses of the last start to be stored.
        measure::rest(&self.lab, Duration::from_secs(3))?;
        board.power_off()?;

        let since = Stopwatch::now();
        board.start()?;
        self.wait_for_apps()?;
        Ok(since.seconds())
    }
}
