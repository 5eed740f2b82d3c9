//! What telephone servers, small boards and home networks bring along: ranges of ports, lack of memory, limits of open files, `.local` names.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, refused, settled, until, words_with};
use lab::{Board, Lab};
use std::net::SocketAddr;

#[test]
fn two_boards_take_the_outside_world_as_it_is() -> Result<()> {
    let lab = &Lab::prepare_by_hand("outside", 2)?;
    lab.start_all()?;
    lab.part("joining by name", || a_board_joins_by_a_local_name(lab))?;
    lab.part("names", || containers_resolve_local_names(lab))?;
    lab.part("ranges of containers", || a_container_publishes_ranges(lab))?;
    lab.part("ranges of services", || a_service_publishes_ranges(lab))?;
    lab.part("memory and files", || {
        a_killed_child_is_reported_and_open_files_are_limited(lab)
    })?;
    lab.part("a folder", || a_folder_that_excludes_a_constraint_is_named(lab))
}

fn a_board_joins_by_a_local_name(lab: &Lab) -> Result<()> {
    let (first, second) = (lab.board(1), lab.board(2));
    for board in lab.boards() {
        until(lab, board, "info", |_| true)?;
    }
    docker(first, &format!("swarm init --advertise-addr {}", first.address()))?;
    let token = docker(first, "swarm join-token -q worker")?;
    lab.wait_for("board-1's name", TIMEOUT, || {
        bramble_e2e::mdns::resolve(lab, "board-1.local")
    })?;
    docker(
        second,
        &format!("swarm join --token {} board-1.local", token.trim()),
    )?;
    until(lab, first, "node ls --format {{.Status}}", |said| {
        said.matches("Ready").count() == 2
    })
    .map(drop)
}

fn containers_resolve_local_names(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        "run -d --name asker -e constraint:node==board-1 busybox sleep 1000",
    )?;
    for other in lab.boards() {
        let ask = format!("exec asker nslookup -type=a {}.local.", other.name());
        until(lab, board, &ask, |said| {
            said.contains(&format!("Address: {}", other.address()))
        })?;
    }
    docker(board, "rm -f asker").map(drop)
}

/// Waits until these boards answer at a port, by TCP and by UDP.
fn answers(lab: &Lab, boards: &[Board], port: u16) -> Result<()> {
    let targets: Vec<SocketAddr> = boards
        .iter()
        .map(|board| (board.address(), port).into())
        .collect();
    for target in &targets {
        lab.wait_for(&format!("an answer at {target}"), TIMEOUT, || {
            lab.get(*target, "/").map(Some)
        })?;
    }
    let flows = lab.flows(&targets, 1)?;
    flows.all_answered(TIMEOUT)?;
    flows.stop().map(drop)
}

fn a_container_publishes_ranges(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let ports = "-p 55535-65535:55535-65535/udp -p 65500-65535:65500-65535 -p 20000-20100:65435-65535 -p 20000-20100:65435-65535/udp";
    docker(
        board,
        &format!("run -d --name phone {ports} --entrypoint whoami whoami 65535"),
    )?;
    answers(lab, lab.boards(), 65_535)?;
    answers(lab, lab.boards(), 20_100)?;
    contains(&docker(board, "port phone 60000/udp")?, "0.0.0.0:60000")?;
    let format = r#"{{len .Config.ExposedPorts}} {{json (index .HostConfig.PortBindings "60000/udp")}}"#;
    contains(
        &board.docker(&["inspect", "-f", format, "phone"]).ok()?,
        r#"10103 [{"HostIp":"","HostPort":"60000"}]"#,
    )?;
    let rules = board
        .sh(&["nft", "list", "chain", "inet", "bramble", "mesh_ranges"])
        .ok()?;
    ensure!(rules.matches("udp dport 55535-65535").count() == 1, "{rules}");
    let taken = refused(
        board,
        "run -d --name second -p 55000-55600:55000-55600/udp whoami",
    )?;
    contains(&taken, "0.0.0.0:55535 failed: port is already allocated")?;
    docker(board, "rm -f phone second")?;

    docker(
        board,
        "run -d --name any --expose 100-3100 --expose 100-3100/udp -P --entrypoint whoami whoami 3100",
    )?;
    let listed = docker(board, "ps --format {{.Ports}}")?;
    contains(&listed, "->3100/udp")?;
    let chosen = docker(board, "port any 3100/tcp")?;
    let chosen: SocketAddr = chosen.lines().next().unwrap_or_default().parse()?;
    let target = (lab.board(2).address(), chosen.port()).into();
    lab.wait_for("an answer at the chosen port", TIMEOUT, || {
        lab.get(target, "/").map(Some)
    })?;
    docker(board, "rm -f any").map(drop)
}

fn a_service_publishes_ranges(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let ports = "-p 20000-30000:10000-20000/udp -p 29900-30000:19900-20000";
    docker(
        board,
        &format!("service create -d --name phone --replicas 2 {ports} --entrypoint whoami whoami 20000"),
    )?;
    let before = settled(lab, board, "phone", 2)?;
    answers(lab, lab.boards(), 30_000)?;
    let count = board.docker(&[
        "service",
        "inspect",
        "-f",
        "{{len .Spec.EndpointSpec.Ports}} {{len .Endpoint.Ports}}",
        "phone",
    ]);
    contains(&count.ok()?, "10102 10102")?;
    ensure!(before[0].to_string().len() < 10_000, "a task has {}", before[0]);
    let taken = refused(board, "service create -d -p 19990-20010:19990-20010/udp whoami")?;
    contains(&taken, "port '20000' is already in use by service 'phone'")?;
    docker(board, "service scale -d phone=3")?;
    let after = settled(lab, board, "phone", 3)?;
    ensure!(
        before
            .iter()
            .all(|old| after.iter().any(|new| new["ID"] == old["ID"])),
        "scaling replaced tasks"
    );
    docker(board, "service rm phone")?;

    // The long syntax has no ranges, so each port is named.
    let port = |(number, protocol): (u16, &str)| {
        format!(
            "-p mode=host,published={},target={number},protocol={protocol}",
            number + 1_000
        )
    };
    let ports: Vec<String> = (8_000..=8_020)
        .flat_map(|number| [(number, "tcp"), (number, "udp")])
        .map(port)
        .collect();
    let ports = ports.join(" ");
    docker(
        board,
        &format!("service create -d --name own --mode global {ports} --entrypoint whoami whoami 8020"),
    )?;
    let tasks = settled(lab, board, "own", 2)?;
    answers(lab, lab.boards(), 9_020)?;
    let shown = tasks[0]["Status"]["PortStatus"]["Ports"].as_array().map(Vec::len);
    ensure!(shown == Some(42), "{}", tasks[0]);
    docker(board, "service rm own").map(drop)
}

fn a_killed_child_is_reported_and_open_files_are_limited(lab: &Lab) -> Result<()> {
    const HOG: &str = "dd if=/dev/zero of=/dev/null bs=100M count=1";
    let board = lab.board(1);
    let run =
        "run -d --name parent -m 16m --memory-swap 16m --health-interval 1s --health-timeout 1s --health-cmd";
    let mut words = words_with(run, "echo waiting; exec sleep 5");
    words.extend(["busybox", "sleep", "1000"]);
    board.docker(&words).ok()?;
    let state = |field: &str| format!("inspect -f {{{{.State.{field}}}}} parent");
    contains(&docker(board, &state("OOMKilled"))?, "false")?;
    let limits = board
        .docker(&words_with("exec parent sh -c", "ulimit -Sn; ulimit -Hn"))
        .ok()?;
    let limits: Vec<u64> = limits.lines().map(str::parse).collect::<Result<_, _>>()?;
    ensure!(
        limits[0] == limits[1] && limits[0] <= 1 << 20,
        "open files: {limits:?}"
    );
    let log = [
        "inspect",
        "-f",
        "{{range .State.Health.Log}}{{.Output}}{{end}}",
        "parent",
    ];
    lab.wait_for("the output of a check that timed out", TIMEOUT, || {
        Ok(board
            .docker(&log)
            .ok()?
            .contains("exceeded timeout (1s): waiting")
            .then_some(()))
    })?;

    refused(board, &format!("exec parent {HOG}"))?;
    until(lab, board, &state("OOMKilled"), |said| said.trim() == "true")?;
    contains(&docker(board, &state("Status"))?, "running")?;
    refused(
        board,
        &format!("run --name hog -m 16m --memory-swap 16m busybox {HOG}"),
    )?;
    let events = "events --since 10m --until 0s -f event=oom -f event=die --format {{.Actor.Attributes.name}}:{{.Action}}";
    let events = until(lab, board, events, |said| {
        said.contains("parent:oom") && said.contains("hog:die")
    })?;
    let last = events
        .lines()
        .filter(|line| line.starts_with("hog:"))
        .rev()
        .take(2);
    ensure!(last.eq(["hog:die", "hog:oom"]), "{events}");
    docker(board, "restart -t 0 parent")?;
    contains(&docker(board, &state("OOMKilled"))?, "false")?;
    docker(board, "rm -f parent hog").map(drop)
}

fn a_folder_that_excludes_a_constraint_is_named(lab: &Lab) -> Result<()> {
    let said = refused(
        lab.board(1),
        "run -v /tmp:/x -e constraint:node==board-2 busybox true",
    )?;
    contains(&said, "the folder /tmp binds the container to board-1")
}
