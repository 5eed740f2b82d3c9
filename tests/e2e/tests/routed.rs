//! A cluster across routers: a path with a small MTU and without ICMP, and a firewall.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, insist, page, script, settled, until, words};
use lab::faults::router::{self, Oversized, Protocol};
use lab::{Board, Lab, Options};
use serde_json::Value;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Leaves less than the 1280 bytes of IPv6 inside a tunnel.
const MTU: u16 = 1280;

/// Board 2 is a manager behind the narrow path. Board 3 is a worker behind the firewall.
#[test]
fn a_cluster_works_across_routers() -> Result<()> {
    let options = Options {
        routed: true,
        by_hand: true,
        ..Options::new(3)
    };
    let lab = Lab::prepare_with("routed", options)?;
    let (near, far, walled) = (lab.board(1), lab.board(2), lab.board(3));
    router::narrow(far, MTU, Oversized::Dropped)?;
    router::block(walled, Protocol::Tcp, 2377)?;
    router::block(walled, Protocol::Udp, 4789)?;
    lab.start_all()?;
    lab.part("boards join", || join(&lab))?;
    lab.part("overlays and the mesh", || large_transfers(&lab, near, far))?;
    lab.part("blocked ports are named", || {
        warnings_become(
            &lab,
            &[
                "board-1: port 2377/tcp is blocked from board-1 to board-3",
                "board-2: port 2377/tcp is blocked from board-2 to board-3",
                "board-3: port 4789/udp is blocked from board-1 to board-3",
                "board-3: port 4789/udp is blocked from board-2 to board-3",
            ],
        )
    })?;
    router::unblock(walled)?;
    lab.part("an image and a volume", || image_and_volume(&lab, near, far))?;
    lab.part("the page", || page_from_another_subnet(&lab, near))?;
    lab.part("only the hint stays", || {
        warnings_become(&lab, &[])?;
        lab.wait_for("the hint about .local names", TIMEOUT, || {
            let all = conditions(near)?;
            Ok(all
                .into_iter()
                .find(|condition| condition["Kind"] == "local-names"))
        })
        .map(drop)
    })?;
    lab.part("the limit's life", || {
        the_limit_lasts_as_long_as_the_membership(&lab, near, far, walled)
    })
}

fn join(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        until(lab, board, "version", |_| true)?;
    }
    let first = lab.board(1);
    docker(first, "swarm init")?;
    for (number, role) in [(2, "manager"), (3, "worker")] {
        let token = insist(lab, first, &["swarm", "join-token", "-q", role])?;
        let join = format!("swarm join --token {token} {}:2377", first.address());
        insist(lab, lab.board(number), &words(&join))?;
    }
    // Board 2 answers from its own store, or through the leader.
    let nodes = "node ls --format {{.Status}}{{.ManagerStatus}}";
    until(lab, lab.board(2), nodes, |said| {
        let mut nodes: Vec<&str> = said.lines().collect();
        nodes.sort_unstable();
        nodes == ["Ready", "ReadyLeader", "ReadyReachable"]
    })
    .map(drop)
}

/// Starts a `whoami` on a board. Returns its network namespace, and its addresses in the network `wide`.
fn serve(lab: &Lab, board: &Board, port: u16) -> Result<(PathBuf, Vec<IpAddr>)> {
    let name = board.name();
    let create = format!(
        "service create -d --name {name} --constraint node.hostname=={name} --network wide -p {port}:80 -p {port}:80/udp whoami"
    );
    insist(lab, board, &words(&create))?;
    let task = settled(lab, board, &name, 1)?.remove(0);
    let mut attachments = task["NetworksAttachments"].as_array().into_iter().flatten();
    let wide = attachments.find(|attachment| attachment["Network"]["Spec"]["Name"] == "wide");
    let addresses = wide.and_then(|wide| wide["Addresses"].as_array());
    let parse = |address: &Value| address.as_str()?.split('/').next()?.parse().ok();
    let addresses: Vec<IpAddr> = addresses.into_iter().flatten().filter_map(parse).collect();
    ensure!(addresses.len() == 2, "{task}");
    let namespaces = board
        .root()
        .context("the board is off")?
        .join("run/bramble/netns");
    let id = task["ID"].as_str().context("the task has no id")?;
    Ok((namespaces.join(id), addresses))
}

fn large_transfers(lab: &Lab, near: &Board, far: &Board) -> Result<()> {
    insist(lab, near, &words("network create -d overlay --ipv6 wide"))?;
    let (near_task, near_addresses) = serve(lab, near, 8001)?;
    let (far_task, far_addresses) = serve(lab, far, 8002)?;
    for (client, addresses) in [(&near_task, far_addresses), (&far_task, near_addresses)] {
        for address in addresses {
            transfer(lab, client, (address, 80).into())?;
        }
    }
    // Each board passes these on to the other board's task.
    transfer(lab, &lab.switch(), (near.address(), 8002).into())?;
    transfer(lab, &lab.switch(), (far.address(), 8001).into())
}

/// Fetches a megabyte, and has datagrams echoed that exceed the path's MTU, and the links' too.
fn transfer(lab: &Lab, from: &Path, to: SocketAddr) -> Result<()> {
    // Datagrams first: they fail sooner while the boards are still measuring the path.
    for size in [1300, 1440, 2000] {
        lab.wait_for(&format!("{size} bytes back from {to}"), TIMEOUT, || {
            lab::inside(from, move || echo(to, size)).map(Some)
        })?;
    }
    lab.wait_for(&format!("a megabyte from {to}"), TIMEOUT, || {
        lab::fetch(from, to, 1 << 20).map(Some)
    })
    .map(drop)
}

fn echo(to: SocketAddr, size: usize) -> Result<()> {
    let socket = match to {
        SocketAddr::V4(_) => UdpSocket::bind(("0.0.0.0", 0))?,
        SocketAddr::V6(_) => UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))?,
    };
    socket.set_read_timeout(Some(Duration::from_millis(300)))?;
    let (sent, mut buffer) = (vec![b'x'; size], [0; 4096]);
    socket.send_to(&sent, to)?;
    let length = socket.recv(&mut buffer)?;
    ensure!(buffer[..length].ends_with(&sent), "the echo has {length} bytes");
    Ok(())
}

fn conditions(board: &Board) -> Result<Vec<Value>> {
    let list = board.api("GET", "/bramble/conditions", None)?.ok()?.json()?;
    Ok(serde_json::from_value(list)?)
}

/// Waits until the cluster's warnings, up to their first comma, are exactly these.
fn warnings_become(lab: &Lab, expected: &[&str]) -> Result<()> {
    lab.wait_for(&format!("the warnings {expected:?}"), TIMEOUT, || {
        let all = conditions(lab.board(1))?;
        let warnings = all.iter().filter(|condition| condition["Severity"] != "hint");
        let line = |condition: &Value| {
            let (board, message) = (
                condition["Subject"]["Name"].as_str()?,
                condition["Message"].as_str()?,
            );
            Some(format!("{board}: {}", message.split(',').next()?))
        };
        let mut lines: Vec<String> = warnings.filter_map(line).collect();
        lines.sort();
        ensure!(lines == expected, "{lines:#?}");
        Ok(Some(()))
    })
}

/// A container's image exists only on one board. The container runs on the other board, and moves back with its volume.
fn image_and_volume(lab: &Lab, near: &Board, far: &Board) -> Result<()> {
    script(
        near,
        "set -e; d=$(mktemp -d); trap 'rm -rf $d' EXIT; cd $d; mkdir bin; cp $(command -v busybox) bin/sleep; \
         tar c bin | docker import -c 'CMD [\"/bin/sleep\",\"1000\"]' - made-here:1",
    )?;
    // The volume gets the image's files.
    let create = format!(
        "service create -d --name keeper --stop-grace-period 1s --constraint node.hostname=={} \
         --mount source=kept,target=/bin made-here:1",
        far.name()
    );
    insist(lab, near, &words(&create))?;
    settled(lab, near, "keeper", 1)?;
    bramble(near, &["volume", "move", "kept", &near.name()]).ok()?;
    let moved = std::fs::read(near.state_dir().join("volumes/kept/_data/sleep"))?;
    ensure!(
        moved == std::fs::read(lab::call("sh", &["-c", "command -v busybox"])?)?,
        "the moved file differs"
    );
    Ok(())
}

fn page_from_another_subnet(lab: &Lab, board: &Board) -> Result<()> {
    // The browser runs on the router, which would otherwise use its address in the board's own subnet.
    let (switch, route) = (
        lab.switch(),
        format!("{} dev port1 src 10.9.0.1", board.address()),
    );
    let add = format!("--net={} ip route add {route}", switch.display());
    lab::call("nsenter", &words(&add))?;
    // A cluster without a join key has no initial password.
    page::open_with(lab, board, &page::password(board, &["--new"])?)?.sees("keeper")
}

/// Only the narrow path is limited. The limit outlasts the daemon and the board's subnet, and a board that leaves the cluster removes it.
fn the_limit_lasts_as_long_as_the_membership(
    lab: &Lab,
    near: &Board,
    far: &Board,
    wide: &Board,
) -> Result<()> {
    let route = |to: &Board| wide.sh(&["ip", "route", "get", &to.address().to_string()]).ok();
    let limit = format!("mtu {MTU}");
    lab.wait_for("the limit", TIMEOUT, || contains(&route(far)?, &limit).map(Some))?;
    ensure!(!route(near)?.contains("mtu"), "{}", route(near)?);
    wide.stop()?;
    wide.start()?;
    until(lab, wide, "info --format {{.Swarm.LocalNodeState}}", |said| {
        said == "active"
    })?;
    contains(&route(far)?, &limit)?;
    wide.set_address("eth0", [10, 9, 77, 5].into())?;
    lab.wait_for("the limit by way of the new router", TIMEOUT, || {
        let route = route(far)?;
        contains(&route, "via 10.9.77.1 ")?;
        contains(&route, &limit).map(Some)
    })?;
    docker(wide, "swarm leave")?;
    lab.wait_for("the limit and the probes' rule to go", TIMEOUT, || {
        let left = script(wide, "ip rule; ip route show table all; nft list tables")?;
        ensure!(
            !["fwmark", &limit, "bramble_probes"]
                .iter()
                .any(|trace| left.contains(trace)),
            "{left}"
        );
        Ok(Some(()))
    })
}
