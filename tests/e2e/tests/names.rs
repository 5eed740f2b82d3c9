//! Names, as containers ask for them.

use anyhow::{Context, Result};
use bramble_e2e::{
    HEALTH_CHECK, TIMEOUT, contains, docker, notice_soon, running, settled, until, words_with,
};
use lab::{Board, Lab};
use std::collections::BTreeSet;

/// The output of `nslookup` in a task's network on its board, also if it fails.
fn nslookup(board: &Board, task: &str, name: &str) -> String {
    let netns = format!("--net=/run/bramble/netns/{task}");
    let command = ["nsenter", &netns, "busybox", "nslookup", name, "127.0.0.11"];
    let ran = board.sh(&command);
    ran.ok().unwrap_or_else(|error| format!("{error:#}"))
}

/// The process that answers names on a board; none if no task is there to ask.
fn answering(board: &Board) -> Option<i32> {
    let name = |pid: &i32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    let mut all = board.processes().into_iter();
    all.find(|pid| name(pid).trim_end() == "bramble-names")
}

pub fn names_are_answered_in_each_network(lab: &Lab) -> Result<()> {
    lab.part("a service changes its network", || {
        a_service_on_its_way_to_another_network_is_still_reached(lab)
    })?;
    docker(lab.board(1), "service rm web both caller")?;
    lab.part("the server of a container's own network", || {
        a_container_asks_in_its_own_network(lab)
    })
}

/// A container asks the server in its own network, which asks others, and goes on while the daemon is down.
fn a_container_asks_in_its_own_network(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let create = "service create -d --name box --stop-grace-period 1s --hostname box-{{.Task.Slot}} --dns 127.0.0.99 --dns-search shop.example \
                  --dns-option timeout:1 busybox:latest sh -c";
    // With a dot: busybox puts the search domain behind all other names.
    let script = "cat /etc/resolv.conf; nslookup box-1.; sleep 1000";
    board.docker(&words_with(create, script)).ok()?;
    let said = until(lab, board, "service logs --raw box", |said| {
        said.contains("Name:")
    })?;
    for line in [
        "nameserver 127.0.0.11\n",
        "search shop.example\n",
        "options timeout:1 ndots:0\n",
    ] {
        contains(&said, line)?;
    }
    contains(&said, "Name:\tbox-1\nAddress: 172.30.0.")?;

    // On the board's network all is as on the board.
    let create = "service create -d --name bare --network host busybox:latest cat /etc/resolv.conf";
    docker(board, create)?;
    let said = until(lab, board, "service logs --raw bare", |said| {
        said.contains("nameserver")
    })?;
    assert!(!said.contains("127.0.0.11"), "{said}");

    // Names of the world are asked of the service's own server, in the task's network: here there is none, and it says so.
    let found = settled(lab, board, "box", 1)?;
    let task = found[0]["ID"].as_str().context("the object has no ID")?;
    contains(&nslookup(board, task, "example.com"), "SERVFAIL")?;

    // Whether the daemon is killed or stopped: the same process answers, until it dies itself.
    let process = answering(board).context("who answers")?;
    for end in [Board::kill, Board::stop] {
        end(board)?;
        contains(&nslookup(board, task, "box-1"), "Address: 172.30.0.")?;
        assert_eq!(answering(board), Some(process));
        board.start()?;
        let still = settled(lab, board, "box", 1)?;
        assert_eq!(still[0]["ID"], found[0]["ID"]);
    }
    board.sh(&["kill", "-9", &process.to_string()]).ok()?;
    lab.wait_for("names after that process died", TIMEOUT, || {
        let said = nslookup(board, task, "box-1");
        Ok(said.contains("Address: 172.30.0.").then_some(()))
    })?;

    // What is no address is rejected with an explanation.
    let spec = r#"{"Name": "odd", "Mode": {"Global": {}}, "TaskTemplate": {"ContainerSpec": {"Image": "busybox:latest",
        "DNSConfig": {"Nameservers": ["dns.home"]}}}}"#;
    let answer = board.api("POST", "/services/create", Some(spec))?;
    assert_eq!(answer.status, 400);
    contains(&answer.json()?.to_string(), "dns.home is not an ip address")?;

    // Without tasks that ask, no process is needed.
    docker(board, "service rm box bare")?;
    let folder = board.root().context("the board is off")?.join("run/bramble");
    lab.wait_for("nobody who answers", TIMEOUT, || {
        let files = std::fs::read_dir(&folder)?
            .flatten()
            .map(|entry| entry.file_name());
        let left = files
            .filter(|name| name.to_string_lossy().starts_with("names"))
            .count();
        Ok((answering(board).is_none() && left == 0).then_some(()))
    })
}

/// The addresses of a service's running tasks, as the managers gave them.
fn addresses(board: &Board, service: &str) -> Result<BTreeSet<String>> {
    let found = running(board, service)?;
    let all = found.iter().filter_map(|task| {
        let address = task["NetworksAttachments"][0]["Addresses"][0].as_str()?;
        Some(address.split('/').next()?.to_owned())
    });
    Ok(all.collect())
}

/// The addresses that an answer of `nslookup` holds.
fn answered(said: &str) -> BTreeSet<String> {
    let (_, answers) = said.split_once("\n\n").unwrap_or_default();
    let lines = answers.lines().filter_map(|line| line.strip_prefix("Address: "));
    lines.map(str::to_owned).collect()
}

/// Waits until every board's probe gets exactly the running tasks for `tasks.web`.
fn agreed(lab: &Lab, boards: &[usize], ask: &Board, count: usize) -> Result<()> {
    settled(lab, ask, "web", count)?;
    let probes = running(ask, "probe")?;
    for number in boards {
        let board = lab.board(*number);
        let node = docker(
            ask,
            &format!("node inspect --format {{{{.ID}}}} {}", board.name()),
        )?;
        let probe = probes.iter().find(|task| task["NodeID"] == node.trim());
        let probe = probe
            .and_then(|task| task["ID"].as_str())
            .context("no probe runs on the board")?;
        let what = format!("{count} tasks by name on board {number}");
        lab.wait_for(&what, TIMEOUT, || {
            let found = answered(&nslookup(board, probe, "tasks.web."));
            Ok((found.len() == count && found == addresses(ask, "web")?).then_some(()))
        })?;
        let format = "--format={{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}";
        let virtual_address = ask.docker(&["service", "inspect", format, "web"]).ok()?;
        let expected = virtual_address.trim().split('/').next().map(str::to_owned);
        for name in ["web.", "WWW.", "web.shop."] {
            let found = answered(&nslookup(board, probe, name));
            assert_eq!(found, expected.iter().cloned().collect(), "{name}");
        }
    }
    Ok(())
}

/// Services are found by name on every board: after scaling, and after a board went and came back, nobody gets addresses of tasks that
/// are gone.
pub fn services_find_each_other(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    lab.part("by host name", || tasks_find_each_other_by_host_name(lab))?;
    notice_soon(board)?;
    docker(board, "network create -d overlay shop")?;
    let create = "service create -d --stop-grace-period 1s --network";
    docker(
        board,
        &format!("{create} shop --name probe --mode global busybox sleep 10000"),
    )?;
    docker(
        board,
        &format!("{create} name=shop,alias=www --name web --replicas 2 busybox sleep 10000"),
    )?;
    settled(lab, board, "probe", 3)?;
    agreed(lab, &[1, 2, 3], board, 2)?;
    for count in [4, 1, 6] {
        docker(board, &format!("service scale -d web={count}"))?;
        agreed(lab, &[1, 2, 3], board, count)?;
    }

    // Without a daemon a board's containers still find services; without power nothing is left of it.
    let away = lab.board(3);
    let (before, probes) = (addresses(board, "web")?, running(board, "probe")?);
    let is_there = |task: &&str| {
        let netns = format!("/run/bramble/netns/{task}");
        away.sh(&["test", "-e", &netns]).ok().is_ok()
    };
    let mut probes = probes.iter().filter_map(|task| task["ID"].as_str());
    let probe = probes.find(is_there).context("its probe")?;
    away.kill()?;
    assert_eq!(answered(&nslookup(away, probe, "tasks.web.")), before);
    let process = answering(away).context("who answers there")?;
    away.power_off()?;
    assert!(!std::path::Path::new(&format!("/proc/{process}/fd/0")).exists());
    settled(lab, board, "probe", 2)?;
    agreed(lab, &[1, 2], board, 6)?;
    lab.board(3).start()?;
    settled(lab, board, "probe", 3)?;
    agreed(lab, &[1, 2, 3], board, 6)
}

/// Runs a command in a task's network, on whichever board that is.
fn within(lab: &Lab, task: &str, command: &[&str]) -> Result<String> {
    let path = format!("/run/bramble/netns/{task}");
    let mut boards = lab.boards().iter();
    let board = boards
        .find(|board| board.sh(&["test", "-e", &path]).ok().is_ok())
        .context("no board runs the task")?;
    let netns = format!("--net={path}");
    board.sh(&[&["nsenter", &netns][..], command].concat()).ok()
}

/// Waits until a name stands for exactly this address, as a task sees it.
fn stands_for(lab: &Lab, task: &str, name: &str, address: &str) -> Result<()> {
    lab.wait_for(&format!("{name} at {address}"), TIMEOUT, || {
        let said = within(lab, task, &["busybox", "nslookup", name, "127.0.0.11"]);
        let expected = BTreeSet::from([address.to_owned()]);
        Ok(said.is_ok_and(|said| answered(&said) == expected).then_some(()))
    })
}

/// The members of a cluster find each other by what they call themselves.
fn tasks_find_each_other_by_host_name(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "network create -d overlay peers")?;
    let create = "service create -d --name kafka --replicas 3 --stop-grace-period 1s --network peers \
                  --hostname kafka-{{.Task.Slot}} busybox sleep 10000";
    docker(board, create)?;
    let members = settled(lab, board, "kafka", 3)?;
    for member in &members {
        let text =
            |found: &serde_json::Value| found.as_str().map(str::to_owned).context("the field is no text");
        let address = text(&member["NetworksAttachments"][0]["Addresses"][0])?;
        let address = address
            .split('/')
            .next()
            .context("there is no address in the answer")?;
        let container = text(&member["Status"]["ContainerStatus"]["ContainerID"])?;
        for other in &members {
            let other = text(&other["ID"])?;
            stands_for(lab, &other, &format!("kafka-{}.", member["Slot"]), address)?;
            stands_for(lab, &other, &format!("{}.", &container[..12]), address)?;
        }
    }
    docker(board, "service rm kafka").map(drop)
}

/// While an update brings a service from one network to another, callers in the old one reach it where its tasks still are.
fn a_service_on_its_way_to_another_network_is_still_reached(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "network create -d overlay old")?;
    docker(board, "network create -d overlay new")?;
    let create = "service create -d --stop-grace-period 1s";
    docker(
        board,
        &format!(
            "{create} --name web --replicas 2 --update-delay 1h --network old {HEALTH_CHECK} nginx:1.10"
        ),
    )?;
    // It is in both, one of which has nobody to serve it when the update begins.
    docker(
        board,
        &format!("{create} --name both --network new --network old busybox sleep 10000"),
    )?;
    docker(
        board,
        &format!("{create} --name caller --network old busybox sleep 10000"),
    )?;
    settled(lab, board, "web", 2)?;
    let mut callers = Vec::new();
    for name in ["both", "caller"] {
        let found = settled(lab, board, name, 1)?;
        callers.push(
            found[0]["ID"]
                .as_str()
                .context("the object has no ID")?
                .to_owned(),
        );
    }
    let address = |caller: &str| {
        let said = within(lab, caller, &["busybox", "nslookup", "web.", "127.0.0.11"])?;
        answered(&said)
            .into_iter()
            .next()
            .context("there is no address in the answer")
    };
    let call = |caller: &String| {
        let url = format!("http://{}/", address(caller)?);
        within(lab, caller, &["busybox", "wget", "-q", "-O", "-", &url])
    };
    for caller in &callers {
        lab.wait_for("a first answer", TIMEOUT, || call(caller).map(Some))?;
    }
    let before = address(&callers[1])?;
    docker(board, "service update -d --network-rm old --network-add new web")?;
    lab.wait_for("one task in each network", TIMEOUT, || {
        // Not one call is lost on the way.
        if let Some(error) = callers.iter().find_map(|caller| call(caller).err()) {
            return Ok(Some(Err(error)));
        }
        let found = running(board, "web")?;
        let networks: BTreeSet<_> = found
            .iter()
            .map(|task| task["NetworksAttachments"][0]["Network"]["ID"].to_string())
            .collect();
        Ok((found.len() == 2 && networks.len() == 2).then_some(Ok(())))
    })??;
    assert_eq!(address(&callers[1])?, before);
    callers.iter().try_for_each(|caller| call(caller).map(drop))
}
