//! Speed and size of three boards in the lab, Bramble's beside Docker Swarm's, as a table.
//!
//! Nothing here is asserted: numbers are for people, and only those of one sitting compare. Processor time is that of the whole
//! boards: daemon, containerd, shims and containers.

use anyhow::Result;
use clap::{ArgGroup, Parser};
use lab::Lab;
use std::time::Duration;

use backups::{library, pauses, photos, restore, writer, years};
use system::System;
use table::Table;

mod backups;
mod bare;
mod churn;
mod downloads;
mod failover;
mod idle;
mod lists;
mod many;
mod measure;
mod network;
mod nodes;
mod plan;
mod pull;
mod routes;
mod rules;
mod system;
mod table;
mod volumes;

/// The longest time that anything may take before the bench gives up.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Measures three boards with Bramble, then the same boards with Docker Swarm and with containerd alone, and prints a table.
#[derive(Parser)]
#[command(after_help = "\
Examples:
  cargo lab bench                                   all, about twelve minutes
  cargo lab bench -- --only bramble --rounds 5      no Swarm beside it, more rounds
  cargo lab bench -- --idle-apps 600                ten idle minutes without apps and with 24, then a power cut
  cargo lab bench -- --churn 5000 --only bramble    the memory of a board on which 5,000 services come and go
  cargo lab bench -- --years                        a night's backup after three years of nights, beside restic
  cargo lab bench -- --failover                     only the loss of a board
  cargo lab bench -- --backups                      how long a backup pauses a writer, with and without 100,000 files
  cargo lab bench -- --photos                       backups, a restore and a move of 1 GB, beside restic
  cargo lab bench -- --restore                      the restore of an app with 2 GB of files, of which 20 MB have changed
  cargo lab bench -- --library                      backups of 30,000 folders over a long line, beside restic
  cargo lab bench -- --large-library                the jobs' memory with 300,000 folders
  cargo lab bench -- --pauses postgresql            how long a backup pauses a busy database of 2 GB
  cargo lab bench -- --downloads                    images of 900 MB from the LAN, beside ctr
  cargo lab bench -- --network                      what virtual addresses and the mesh cost
  cargo lab bench -- --networks 50x20               50 networks with 20 services each
  cargo lab bench -- --lists 1000x5000x100          1,000 containers, 5,000 tasks and 100 large configs
  cargo lab bench -- --nodes 1000                   three managers with 1,000 simulated nodes and 30,000 tasks
  cargo lab bench -- --pull 200                     an image of 200 MB on five boards, by a slow line
  cargo lab bench -- --plan 1000x30000              what decisions cost with 1,000 nodes and 30,000 tasks
  cargo lab bench -- --routes                       the proxy of routes beside Caddy and Traefik
  cargo lab bench -- --rules                        what a changed endpoint costs the packet filters
  tests/vm/run volumes                              writes to local, replicated and NFS volumes, on machines")]
#[command(group = ArgGroup::new("other").conflicts_with_all(["only", "replicas", "idle"]))]
struct Arguments {
    /// Replicas to start
    #[arg(long, default_value_t = 30)]
    replicas: usize,
    /// Seconds to watch an idle leader's writes
    #[arg(long, default_value_t = 30)]
    idle: u64,
    /// Rounds of speed measurements; the table shows each
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Measure one system only
    #[arg(long)]
    only: Option<System>,
    /// Measure the network instead: Bramble's only, as Docker Swarm's needs IPVS in the kernel
    #[arg(long, group = "other")]
    network: bool,
    /// Measure so many networks with so many services each instead, `50x20`
    #[arg(long, group = "other", conflicts_with = "rounds")]
    networks: Option<many::Size>,
    /// Measure docker commands with so many containers, tasks and configs instead, `1000x5000x100`
    #[arg(long, group = "other", conflicts_with = "rounds")]
    lists: Option<lists::Size>,
    /// Measure managers with so many simulated nodes instead, and 30 tasks for each
    #[arg(long, exclusive = true, value_parser = clap::value_parser!(u16).range(1..60_000))]
    nodes: Option<u16>,
    /// Measure how long five boards take to run an image of so many megabytes instead
    #[arg(long, conflicts_with_all = ["replicas", "idle", "rounds", "other"])]
    pull: Option<usize>,
    /// Measure the leader's decisions for so many nodes and tasks instead, `1000x30000`, without a lab
    #[arg(long, exclusive = true)]
    plan: Option<plan::Size>,
    /// Measure changes of packet filters instead, without a lab
    #[arg(long, group = "other", conflicts_with = "rounds")]
    rules: bool,
    /// Measure writes to volumes instead, on boards that are machines (tests/vm/README.md)
    #[arg(long, group = "other", conflicts_with = "rounds")]
    volumes: bool,
    /// Measure only how long a lost board's tasks take to run elsewhere
    #[arg(long, conflicts_with_all = ["replicas", "idle", "pull", "other"])]
    failover: bool,
    /// Watch idle boards for so many seconds instead, without apps and with 24, and then cut the power
    #[arg(long, value_name = "SECONDS", conflicts_with_all = ["replicas", "idle", "pull", "failover", "other"])]
    idle_apps: Option<u64>,
    /// Measure a board's memory while so many services come and go instead
    #[arg(long, value_name = "SERVICES", conflicts_with_all = ["replicas", "idle", "rounds", "pull", "failover", "idle_apps", "other"])]
    churn: Option<usize>,
    /// Measure a night's backup after three years of nights beside restic instead
    #[arg(long, group = "other")]
    years: bool,
    /// Measure the proxy of routes beside Caddy and Traefik instead
    #[arg(long, group = "other")]
    routes: bool,
    /// Measure the pause of backups instead
    #[arg(long, group = "other")]
    backups: bool,
    /// Measure backups, a restore and a move beside restic instead
    #[arg(long, group = "other")]
    photos: bool,
    /// Measure the restore of an app whose files have hardly changed instead
    #[arg(long, group = "other")]
    restore: bool,
    /// Measure backups of many folders to a distant server beside restic instead
    #[arg(long, group = "other")]
    library: bool,
    /// Measure backups of ten times as many folders instead, without restic
    #[arg(long, group = "other", conflicts_with = "rounds")]
    large_library: bool,
    /// Measure how long backups pause this database instead
    #[arg(long, group = "other", value_name = "DATABASE")]
    pauses: Option<pauses::Program>,
    /// The most transactions a second of that database
    #[arg(long, requires = "pauses", default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Measure pulls of large images beside ctr instead
    #[arg(long, group = "other")]
    downloads: bool,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    if arguments.volumes {
        // The machines see this one's programs.
        lab::setup::nfs_server()?;
        on_boards(3, &volumes::COLUMNS, |lab, tell| volumes::all(lab, tell))
    } else if arguments.routes {
        lab::setup::load_generator()?;
        on_boards(1, &routes::COLUMNS, |lab, tell| {
            routes::all(lab, arguments.rounds, tell)
        })
    } else if arguments.backups {
        on_boards(1, &writer::COLUMNS, |lab, tell| {
            writer::all(lab, arguments.rounds, tell)
        })
    } else if arguments.photos {
        on_boards(2, &photos::COLUMNS, |lab, tell| {
            photos::all(lab, arguments.rounds, tell)
        })
    } else if arguments.restore {
        on_boards(1, &restore::COLUMNS, |lab, tell| {
            restore::all(lab, arguments.rounds, tell)
        })
    } else if arguments.library {
        on_boards(1, &library::COLUMNS, |lab, tell| {
            library::beside_restic(lab, arguments.rounds, tell)
        })
    } else if arguments.years {
        on_boards(1, &library::COLUMNS[..2], |lab, tell| {
            years::all(lab, arguments.rounds, tell)
        })
    } else if let Some(seconds) = arguments.idle_apps {
        beside_swarm(&arguments, |systems, tell| {
            idle::all(systems, Duration::from_secs(seconds), arguments.rounds, tell)
        })
    } else if let Some(services) = arguments.churn {
        beside_swarm(&arguments, |systems, tell| {
            for (column, system) in systems.iter().enumerate() {
                let lab = system.up(1)?;
                churn::all(&lab, services, |what, value| tell(column, what, value))?;
                lab.down()?;
            }
            Ok(())
        })
    } else if arguments.large_library {
        on_boards(1, &["Bramble"], library::tenfold)
    } else if let Some(program) = arguments.pauses {
        on_boards(1, &pauses::COLUMNS, |lab, tell| {
            pauses::all(lab, program, arguments.rate, arguments.rounds, tell)
        })
    } else if arguments.downloads {
        on_boards(1, &downloads::COLUMNS, |lab, tell| {
            downloads::all(lab, arguments.rounds, tell)
        })
    } else if arguments.rules {
        tabulate(&["netlink", "nft", "times"], |tell| rules::all(tell))
    } else if let Some(size) = arguments.plan {
        tabulate(&plan::COLUMNS, |tell| plan::all(size, tell))
    } else if let Some(size) = arguments.lists {
        on_boards(3, &lists::COLUMNS, |lab, tell| lists::all(lab, size, tell))
    } else if let Some(count) = arguments.nodes {
        nodes::raise_file_limit()?;
        on_cluster(|lab, tell| nodes::all(lab, count, tell))
    } else if let Some(size) = arguments.networks {
        on_cluster(|lab, tell| many::all(lab, size, tell))
    } else if arguments.network {
        on_cluster(|lab, tell| network::all(lab, &arguments, tell))
    } else {
        beside_others(&arguments)
    }
}

/// Measures Bramble, Docker Swarm and bare containerd, one after the other.
fn beside_others(arguments: &Arguments) -> Result<()> {
    let systems: Vec<_> = [System::Bramble, System::Swarm, System::Containerd]
        .into_iter()
        .filter(|one| *one != System::Containerd || arguments.pull.is_none() && !arguments.failover)
        .filter(|one| arguments.only.is_none_or(|only| only == *one))
        .collect();
    let mut table = Table::new(systems.iter().map(ToString::to_string));
    for (column, system) in systems.iter().enumerate() {
        let mut tell = |what: &str, value: String| {
            println!("{system}: {what}: {value}");
            table.add(column, what, value);
        };
        if arguments.pull.is_none() && *system != System::Containerd {
            failover::all(*system, arguments.rounds, &mut tell)?;
        }
        if arguments.failover {
            continue;
        }
        let lab = system.up(if arguments.pull.is_some() { pull::BOARDS } else { 3 })?;
        match arguments.pull {
            Some(megabytes) => pull::all(&lab, megabytes, tell)?,
            None if *system == System::Containerd => bare::all(&lab, arguments, tell)?,
            None => measure::all(&lab, arguments, tell)?,
        }
        lab.down()?;
    }
    println!("\n{table}");
    Ok(())
}

/// Tabulates a measurement of Bramble and Docker Swarm, or of the one that the arguments name.
fn beside_swarm(
    arguments: &Arguments,
    measure: impl FnOnce(&[System], Tell<'_>) -> Result<()>,
) -> Result<()> {
    let systems = match arguments.only {
        Some(System::Containerd) => anyhow::bail!("bare containerd has no services: choose bramble or swarm"),
        Some(only) => vec![only],
        None => vec![System::Bramble, System::Swarm],
    };
    let names: Vec<String> = systems.iter().map(ToString::to_string).collect();
    let columns: Vec<&str> = names.iter().map(String::as_str).collect();
    tabulate(&columns, |tell| measure(&systems, tell))
}

/// Takes a figure for a column and a row.
type Tell<'a> = &'a mut dyn FnMut(usize, &str, String);

/// Prints each figure as it comes, and then the table of all, also if the measurement fails midway.
fn tabulate(columns: &[&str], measure: impl FnOnce(Tell<'_>) -> Result<()>) -> Result<()> {
    let mut table = Table::new(columns.iter().map(ToString::to_string));
    let measured = measure(&mut |column, what, value| {
        println!("{}: {what}: {value}", columns[column]);
        table.add(column, what, value);
    });
    println!("\n{table}");
    measured
}

/// The same on so many boards with Bramble.
fn on_boards(
    boards: usize,
    columns: &[&str],
    measure: impl FnOnce(&Lab, Tell<'_>) -> Result<()>,
) -> Result<()> {
    let lab = System::Bramble.up(boards)?;
    tabulate(columns, |tell| measure(&lab, tell))?;
    lab.down()
}

/// The same for three boards and one column.
fn on_cluster(measure: impl FnOnce(&Lab, &mut dyn FnMut(&str, String)) -> Result<()>) -> Result<()> {
    on_boards(3, &["Bramble"], |lab, tell| {
        measure(lab, &mut |what, value| tell(0, what, value))
    })
}
