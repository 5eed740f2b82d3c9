//! Packet filters: what it takes to change them when endpoints come and go, by netlink and by a process `nft` for each table.
//!
//! The rules are those that a board's daemon makes, in namespaces of their own, without a lab. Each service has ten tasks and a published
//! port. Time is from the new tables to all of them in force; processor time that of this program and of its `nft`.

use std::{fs::File, net::Ipv4Addr, os::fd::AsRawFd, path::PathBuf, thread, time::Duration};

use anyhow::{Context, Result, anyhow};
use exec::{OverlayEndpoint, SandboxOptions};
use futures::{StreamExt, TryStreamExt, stream};
use lab::Stopwatch;
use model::network_map::{Endpoint, MeshPort, NetworkMap, NetworkService, Overlay};
use netstate::{BridgeSubnet, desired::DesiredState, rules};
use nftables::Change;
use nix::{
    sched::{CloneFlags, unshare},
    sys::resource::{UsageWho, getrusage},
    sys::time::TimeValLike,
};

/// Tasks on the board; each has rules of its own inside.
const TASKS: u16 = 30;
/// Tasks of a service.
const REPLICAS: u16 = 10;
/// Times that each change is made; the median counts.
const ROUNDS: usize = 21;
/// Tables that are changed at once, as the daemon does.
const AT_ONCE: usize = 8;

/// The kernel clears away what was taken out, and the next change is not to wait for that.
const REST: Duration = Duration::from_millis(50);

/// The way to the kernel.
#[derive(Clone, Copy)]
enum Way {
    Netlink,
    Nft,
}

/// A table's place and its states, before a change and after it.
struct Table {
    namespace: Option<PathBuf>,
    states: [nftables::Table; 2],
}

/// Time and processor time.
type Cost = (Duration, Duration);

/// Measures all, telling each figure with its column as soon as it is there.
pub fn all(mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    // This thread is the board, and so are those that it starts.
    unshare(CloneFlags::CLONE_NEWNET).context("a network namespace; are you root?")?;
    let inside = (0..TASKS).map(|_| namespace()).collect::<Result<Vec<File>>>()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    for endpoints in [10, 100, 1000] {
        for (what, changed) in [("1", 1), ("all", endpoints)] {
            let tables = tables(&inside, endpoints, changed)?;
            for (place, tables) in [
                ("the board's table", &tables[..1]),
                ("and those of 30 tasks", &tables),
            ] {
                let [netlink, nft] = runtime.block_on(compare(tables))?;
                let what = format!("{what} of {endpoints} endpoints, {place}");
                tell(0, &what, figures(netlink));
                tell(1, &what, figures(nft));
                let ratio = |one: Duration, other: Duration| other.as_secs_f64() / one.as_secs_f64();
                let (time, cpu) = (ratio(netlink.0, nft.0), ratio(netlink.1, nft.1));
                tell(2, &what, format!("{time:.0}, {cpu:.0}"));
            }
        }
    }
    Ok(())
}

fn figures((time, cpu): Cost) -> String {
    let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
    format!("{:.2} ms, {:.2} CPU-ms", milliseconds(time), milliseconds(cpu))
}

/// A network namespace that lives as long as the file is open.
fn namespace() -> Result<File> {
    let made = thread::spawn(|| {
        unshare(CloneFlags::CLONE_NEWNET)?;
        File::open("/proc/thread-self/ns/net")
    });
    let file = made.join().map_err(|_| anyhow!("a thread ended early"))?;
    file.context("making a network namespace")
}

/// The board's table first, then those inside its tasks.
fn tables(inside: &[File], endpoints: u16, changed: u16) -> Result<Vec<Table>> {
    let [before, after] = [desired(endpoints, 0)?, desired(endpoints, changed)?];
    let mut tables = vec![Table {
        namespace: None,
        states: [rules::board_table(&before), rules::board_table(&after)],
    }];
    let attachments = before.attachments().values().zip(after.attachments().values());
    for (namespace, (before_one, after_one)) in inside.iter().zip(attachments) {
        let table = |desired, attachment| rules::task_rules(desired, attachment).map(|task| task.ipv4);
        tables.push(Table {
            namespace: Some(format!("/proc/self/fd/{}", namespace.as_raw_fd()).into()),
            states: [
                table(&before, before_one).context("rules inside a task")?,
                table(&after, after_one).context("rules inside a task")?,
            ],
        });
    }
    Ok(tables)
}

fn address(number: u16) -> Ipv4Addr {
    let [high, low] = number.to_be_bytes();
    Ipv4Addr::new(10, 0, high, low)
}

/// A board in a network with so many endpoints elsewhere, the first of which were `replaced` by others.
fn desired(endpoints: u16, replaced: u16) -> Result<DesiredState> {
    let service = |number: u16| format!("s{}", number / REPLICAS);
    let endpoint = |number: u16| Endpoint {
        task: format!("t{number}").as_str().into(),
        name: format!("t{number}"),
        hostname: None,
        service: service(number).as_str().into(),
        node: "other".into(),
        address: address(if number < replaced { 20_000 } else { 10_000 } + number),
        accepts_connections: true,
        targets: Vec::new(),
    };
    let firsts = || (0..endpoints).step_by(usize::from(REPLICAS));
    let virtual_address = |number: u16| NetworkService {
        service: service(number).as_str().into(),
        name: service(number),
        aliases: Vec::new(),
        address: Some(address(30_000 + number)),
    };
    let port = |number: u16| MeshPort {
        protocol: model::PortProtocol::Tcp,
        published: 8000 + number,
        target: 80,
        service: service(number).as_str().into(),
        following: 0,
        reach: Default::default(),
    };
    let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    desired.apply(&NetworkMap {
        number: 1,
        bound_ports: Vec::new(),
        board_ports: Vec::new(),
        lans: Vec::new(),
        routing: Default::default(),
        key: None,
        networks: vec![Overlay {
            id: "net".into(),
            name: "net".to_owned(),
            vni: 0x1000,
            subnet: address(0),
            prefix: 16,
            board: address(1),
            ingress: true,
            endpoints: (0..endpoints).map(endpoint).collect(),
            services: firsts().map(virtual_address).collect(),
            ..Overlay::default()
        }],
        ports: firsts().map(port).collect(),
    });
    for number in 0..TASKS {
        desired.add_task(&SandboxOptions {
            task: format!("own{number:02}").as_str().into(),
            places: vec![OverlayEndpoint {
                network: "net".into(),
                address: address(100 + number),
                prefix: 16,
            }],
            ..SandboxOptions::default()
        })?;
    }
    Ok(desired)
}

/// Measures the cost of changing all of these, there and back in turn, by the one way and by the other.
async fn compare(tables: &[Table]) -> Result<[Cost; 2]> {
    for table in tables {
        nftables::by_nft(table.namespace.as_deref(), &table.states[0].to_string()).await?;
    }
    let mut costs = [Vec::new(), Vec::new()];
    for round in 0..ROUNDS {
        let ways = [Way::Netlink, Way::Nft];
        let order = if round % 2 == 0 { [0, 1] } else { [1, 0] };
        for (step, way) in order.into_iter().enumerate() {
            let (since, before) = (Stopwatch::now(), cpu()?);
            turn(tables, step, ways[way]).await?;
            costs[way].push((since.elapsed(), cpu()? - before));
            tokio::time::sleep(REST).await;
        }
    }
    Ok(costs.map(median))
}

fn median(costs: Vec<Cost>) -> Cost {
    let middle = |mut list: Vec<Duration>| {
        list.sort_unstable();
        list[list.len() / 2]
    };
    let (times, cpus) = costs.into_iter().unzip();
    (middle(times), middle(cpus))
}

/// Brings all tables from the state of this step to the other.
async fn turn(tables: &[Table], step: usize, way: Way) -> Result<()> {
    stream::iter(tables.iter().map(|table| bring(table, step, way)))
        .buffer_unordered(AT_ONCE)
        .try_collect()
        .await
}

async fn bring(table: &Table, step: usize, way: Way) -> Result<()> {
    let change =
        Change::between(&table.states[step], &table.states[1 - step]).context("the tables do not differ")?;
    let namespace = table.namespace.as_deref();
    match way {
        Way::Netlink if nftables::by_netlink(namespace, &change).await? => Ok(()),
        Way::Netlink => Err(anyhow!("netlink has no words for {change}")),
        Way::Nft => Ok(nftables::by_nft(namespace, &change.to_string()).await?),
    }
}

/// Processor time of this program and of those that it started and that have ended.
fn cpu() -> Result<Duration> {
    let mut spent = 0;
    for who in [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN] {
        let usage = getrusage(who)?;
        spent += (usage.user_time() + usage.system_time()).num_microseconds();
    }
    Ok(Duration::from_micros(spent.unsigned_abs()))
}
