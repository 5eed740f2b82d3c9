//! A node is its key, whatever its address is: routers give out other leases, boards move to another network, cables are pulled.
//!
//! After each change the whole cluster must be there again by itself, and no task may have been touched.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, docker, leader, settled, until};
use lab::{Board, Lab, Stopwatch};
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

const PORT: u16 = 8080;

#[test]
fn boards_keep_their_tasks_whatever_addresses_they_get() -> Result<()> {
    let lab = Lab::up("addresses", 3)?;
    let board = lab.board(1);
    docker(board, "network create -d overlay between")?;
    let line = "service create -d --name web --replicas 3 --network between -p 8080:80 whoami:latest";
    docker(board, line)?;
    settled(&lab, board, "web", 3)?;
    let tasks = Tasks::of(&lab)?;
    ensure!(tasks.0.len() == 3, "{tasks:?}");
    let at = |last: u8| Ipv4Addr::new(10, 9, 0, last);
    let elsewhere = |last: u8| Ipv4Addr::new(10, 9, 7, last);

    let first = leader(&lab, board)?;
    tasks.outlast(&lab, "the leader has another address", || {
        lab.board(first).set_address("eth0", at(50))
    })?;
    tasks.outlast(&lab, "a follower has another address", || {
        lab.board(first % 3 + 1).set_address("eth0", at(60))
    })?;
    tasks.outlast(&lab, "all have other addresses, in another subnet", || {
        each(&lab, |number, board| {
            board.set_address("eth0", elsewhere(number + 20))
        })
    })?;
    tasks.outlast(&lab, "one is behind a router", || {
        lab.board(2).set_address("eth0", at(22))
    })?;
    tasks.outlast(&lab, "two have each other's addresses", || {
        let (one, other) = (lab.board(1).address(), lab.board(3).address());
        lab.board(1).set_address("eth0", other)?;
        lab.board(3).set_address("eth0", one)
    })?;
    let first = leader(&lab, board)?;
    let (left, mut stranger) = (lab.board(first).address(), None);
    tasks.outlast(&lab, "a stranger has the leader's old address", || {
        lab.board(first).set_address("eth0", elsewhere(91))?;
        stranger = Some(lab.occupy(left)?);
        Ok(())
    })?;
    tasks.outlast(&lab, "the leader goes from its cable to Wi-Fi", || {
        lab.board(first).set_address("wlan0", elsewhere(92))
    })?;
    tasks.outlast(&lab, "the leader is in a second network as well", || {
        lab.board(first).plug_in("lan1", Ipv4Addr::new(10, 8, 0, 5))
    })?;
    drop(stranger);
    Ok(())
}

/// 10.0.0.0/24 is the default of many routers, and the subnet of the cluster's first network. The boards get the very addresses that
/// they have in their networks.
#[test]
fn boards_move_to_lans_with_the_subnets_of_their_networks() -> Result<()> {
    let lab = Lab::up("addresses-same", 3)?;
    let board = lab.board(1);
    let subnet_is = |network: &str, subnet: &str| {
        let line =
            format!("network inspect --format {{{{range.IPAM.Config}}}}{{{{.Subnet}}}}{{{{end}}}} {network}");
        until(&lab, board, &line, |said| said.trim() == subnet)
    };
    for line in [
        "network create between",
        "service create -d --name web --replicas 3 --network between -p 8080:80 whoami:latest",
        "run -d --name ask --network between busybox:latest sleep 1000",
    ] {
        docker(board, line)?;
    }
    settled(&lab, board, "web", 3)?;
    let tasks = Tasks::of(&lab)?;
    for (third, network, before, after) in [
        (0, "ingress", "10.0.0.0/24", "10.0.2.0/24"),
        (1, "between", "10.0.1.0/24", "10.0.3.0/24"),
    ] {
        subnet_is(network, before)?;
        let since = Stopwatch::now();
        each(&lab, |number, board| {
            board.set_address("eth0", Ipv4Addr::new(10, 0, third, number + 1))
        })?;
        together(&lab)?;
        println!("in the LAN {before}: together after {:.1} s", since.seconds());
        subnet_is(network, after)?;
        tasks.outlast(&lab, "the network has another subnet", || Ok(()))?;
        until(&lab, board, "exec ask wget -qO- http://web", |said| {
            !said.is_empty()
        })?;
        println!("in the LAN {before}: whole after {:.1} s", since.seconds());
    }
    let own = "inspect --format {{range.NetworkSettings.Networks}}{{.IPAddress}}{{end}} ask";
    let own = until(&lab, board, own, |said| said.starts_with("10.0.3."))?;
    until(&lab, board, "exec ask cat /etc/hosts", |said| {
        said.contains(own.trim())
    })?;
    lab.part("boards were off meanwhile", || {
        boards_that_were_off_find_each_other_at_new_addresses(&lab)
    })
}

/// They lose their power in one LAN and get it in another, which has the present subnet of the routing mesh's network.
fn boards_that_were_off_find_each_other_at_new_addresses(lab: &Lab) -> Result<()> {
    let known = || docker(lab.board(1), "node ls -q").map(|all| all.lines().map(str::to_owned).collect());
    let before: BTreeSet<String> = known()?;
    lab.power_off_all()?;
    each(lab, |number, board| {
        board.set_address("eth0", Ipv4Addr::new(10, 0, 2, number + 1))
    })?;
    let since = Stopwatch::now();
    lab.start_all()?;
    whole(lab)?;
    println!("whole {:.1} s after the power came back", since.seconds());
    ensure!(known()? == before, "other nodes than before");
    settled(lab, lab.board(1), "web", 3)?;
    let tasks = Tasks::of(lab)?;
    ensure!(tasks.0.len() == 3, "{tasks:?}");
    Ok(())
}

#[test]
fn the_only_manager_needs_no_address_to_lead_itself() -> Result<()> {
    let lab = Lab::up("addresses-one", 1)?;
    let board = lab.board(1);
    docker(board, "service create -d --name web -p 8080:80 whoami:latest")?;
    settled(&lab, board, "web", 1)?;
    let tasks = Tasks::of(&lab)?;
    tasks.outlast(&lab, "the only board has another address", || {
        board.set_address("eth0", Ipv4Addr::new(10, 9, 7, 21))
    })?;
    tasks.outlast(&lab, "its daemon was off meanwhile", || {
        board.stop()?;
        board.set_address("eth0", Ipv4Addr::new(10, 9, 0, 21))?;
        board.start()
    })?;
    // The one subnet that can't be moved, as each board has it for itself.
    board.set_address("eth0", Ipv4Addr::new(172, 30, 7, 21))?;
    until(&lab, board, "info --format {{.Warnings}}", |said| {
        said.contains("this board's LAN has addresses of 172.30.0.0/16 (172.30.7.21)")
    })
    .map(drop)
}

fn each(lab: &Lab, act: impl Fn(u8, &Board) -> Result<()>) -> Result<()> {
    (1..)
        .zip(lab.boards())
        .try_for_each(|(number, board)| act(number, board))
}

/// The processes of the service on all boards.
#[derive(Debug, PartialEq)]
struct Tasks(BTreeSet<i32>);

impl Tasks {
    fn of(lab: &Lab) -> Result<Self> {
        whole(lab)?;
        let is_task = |pid: &i32| {
            let name = std::fs::read_to_string(format!("/proc/{pid}/comm"));
            name.is_ok_and(|name| name.trim() == "whoami")
        };
        let all = lab.boards().iter().flat_map(Board::processes);
        Ok(Self(all.filter(is_task).collect()))
    }

    /// Changes something, and waits until all is as before but for that.
    fn outlast(&self, lab: &Lab, what: &str, change: impl FnOnce() -> Result<()>) -> Result<()> {
        change()?;
        let since = Stopwatch::now();
        let now = Tasks::of(lab).with_context(|| what.to_owned())?;
        println!("{what}: whole after {:.1} s", since.seconds());
        ensure!(now == *self, "{what}: {self:?} have become {now:?}");
        Ok(())
    }
}

/// Waits until each board is Ready where it is now, and every board's port leads to every task.
fn whole(lab: &Lab) -> Result<()> {
    together(lab)?;
    for board in lab.boards() {
        let target: SocketAddr = (board.address(), PORT).into();
        lab.wait_for(&format!("all tasks behind {target}"), TIMEOUT, || {
            let mut names = BTreeSet::new();
            for _ in 0..2 * lab.boards().len() {
                names.insert(lab.get(target, "/")?.ok()?.body.lines().next().map(str::to_owned));
            }
            Ok((names.len() == lab.boards().len()).then_some(()))
        })?;
    }
    Ok(())
}

/// Waits until each board is Ready where it is now.
fn together(lab: &Lab) -> Result<()> {
    lab.ready()?;
    let ask = lab.board(1);
    for board in lab.boards() {
        let (name, address) = (board.name(), board.address().to_string());
        let line = format!("node inspect --format {{{{.Status.State}}}}={{{{.Status.Addr}}}} {name}");
        until(lab, ask, &line, |said| said.trim() == format!("ready={address}"))?;
    }
    let leader = leader(lab, ask)?;
    let manager = format!("node inspect --format {{{{.ManagerStatus.Addr}}}} board-{leader}");
    let address = format!("{}:2377", lab.board(leader).address());
    until(lab, ask, &manager, |said| said.trim() == address)?;
    Ok(())
}
