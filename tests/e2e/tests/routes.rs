//! Routes: names that every board passes on to a service. `certificates` has HTTPS, and `daemon/network/proxy` tests the protocols.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, mdns, refused, settled};
use lab::{Board, Lab, Style};
use std::net::{SocketAddr, TcpStream};

/// A client beyond the LAN's router.
const STRANGER: &str = "203.0.113.9";

#[test]
fn boards_serve_routes() -> Result<()> {
    names_lead_to_services(&Lab::up("routes", 3)?)
}

pub fn on_switch(lab: &Lab, command: &[&str]) -> Result<String> {
    let namespace = format!("--net={}", lab.switch().display());
    lab::call("nsenter", &[&[namespace.as_str()], command].concat())
}

/// The head and body of the response to a client on the switch.
fn get(lab: &Lab, host: &str, url: &str, options: &[&str]) -> Result<String> {
    let host = format!("Host: {host}");
    let curl = ["curl", "-qsSi", "--noproxy", "*", "-m", "10", "-H", &host, url];
    on_switch(lab, &[&curl, options].concat())
}

fn answers(lab: &Lab, board: &Board, host: &str, text: &str) -> Result<()> {
    lab.wait_for(&format!("{text} for {host} on {}", board.name()), TIMEOUT, || {
        let answer = get(lab, host, &format!("{}/", board.address()), &[]).ok();
        Ok(answer.filter(|answer| answer.contains(text)).map(drop))
    })
}

fn proxies(board: &Board) -> Vec<i32> {
    let name = |pid: &i32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    let all = board.processes().into_iter();
    all.filter(|pid| name(pid).trim_end() == "bramble-proxy")
        .collect()
}

pub fn names_lead_to_services(lab: &Lab) -> Result<()> {
    let first = lab.board(1);
    ensure!(proxies(first).is_empty(), "a proxy runs without routes");
    docker(
        first,
        "service create -d --name photos --replicas 2 --hostname one --update-monitor 1s --label bramble.route=photos whoami",
    )?;
    docker(
        first,
        "run -d --name blog --hostname blog --label bramble.route=blog.example.org --label bramble.reach=internet whoami",
    )?;
    settled(lab, first, "photos", 2)?;
    lab.part("every board answers", || every_board_answers(lab))?;
    lab.part("a name has one owner", || a_name_has_one_owner(lab))?;
    lab.part("reach", || strangers_reach_only_public_routes(lab))?;
    lab.part("confinement", || {
        the_proxy_is_confined_and_its_limits_are_logged(lab)
    })?;
    lab.part("updates", || updates_lose_no_request(lab))?;
    lab.part("a crash", || {
        lab::call("kill", &["-KILL", &proxies(first)[0].to_string()])?;
        answers(lab, first, "photos.local", "two\n")
    })?;
    lab.part("port 80 is published", || {
        docker(first, "run -d --name own --hostname own -p 80:80 whoami")?;
        answers(lab, first, "photos.local", "own\n")?;
        docker(first, "rm -f own")?;
        answers(lab, first, "photos.local", "two\n")
    })?;
    docker(first, "service rm photos")?;
    docker(first, "rm -f blog")?;
    for board in lab.boards() {
        lab.wait_for("the proxy's exit", TIMEOUT, || {
            Ok(proxies(board).is_empty().then_some(()))
        })?;
        answers(lab, board, "photos.local", "location: http://photos.local:2378/")?;
    }
    Ok(())
}

fn every_board_answers(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        answers(lab, board, "photos.local", "one\n")?;
        answers(lab, board, "blog.example.org", "blog\n")?;
        answers(lab, board, "other.local", "location: http://other.local:2378/")?;
        let url = format!("{}/forwarded", board.address());
        contains(&get(lab, "photos.local", &url, &[])?, "\r\n\r\n10.9.0.1")?;
    }
    let board = lab.board(2);
    let own = ["curl", "-qsS", "--noproxy", "*", "-H", "Host: photos.local"];
    let url = format!("{}/", board.address());
    contains(&board.sh(&[&own[..], &[&url]].concat()).ok()?, "one\n")?;
    let from_container = format!("exec blog wget -qO- --header Host:photos.local {url}");
    contains(&docker(board, &from_container)?, "one\n")?;

    let found = lab.wait_for("photos.local by mDNS", TIMEOUT, || {
        mdns::resolve(lab, "photos.local")
    })?;
    contains(&get(lab, "photos.local", &format!("{found}/"), &[])?, "one\n")?;

    on_switch(
        lab,
        &["ip", "addr", "add", "fd00:41::1/64", "dev", "br0", "nodad"],
    )?;
    board
        .sh(&["ip", "addr", "add", "fd00:41::2/64", "dev", "eth0", "nodad"])
        .ok()?;
    let seen = get(lab, "photos.local", "http://[fd00:41::2]/forwarded", &[])?;
    contains(&seen, "\r\n\r\nfd00:41::1")
}

fn a_name_has_one_owner(lab: &Lab) -> Result<()> {
    for (command, route, error) in [
        ("service create -d", "photos.local", "the name of service photos"),
        ("create", "photos", "the name of service photos"),
        (
            "service create -d",
            &*lab.name().to_string(),
            "the cluster's web page",
        ),
        ("service create -d", "board-2", "the name of board board-2"),
        ("create", "my_photos", "invalid name my_photos"),
        (
            "create --network host",
            "host",
            "not supported with the networks host",
        ),
    ] {
        let line = format!("{command} --label bramble.route={route} whoami");
        contains(&refused(lab.board(2), &line)?, error)?;
    }
    let twin = "create --name twin --label bramble.route=blog.example.org whoami 2>&1; docker rm twin";
    let said = bramble_e2e::script(lab.board(2), &format!("docker {twin}"))?;
    contains(&said, "container blog has the route blog.example.org too")
}

fn strangers_reach_only_public_routes(lab: &Lab) -> Result<()> {
    on_switch(lab, &["ip", "addr", "add", STRANGER, "dev", "lo"])?;
    let board = lab.board(3);
    let url = format!("{}/forwarded", board.address());
    let ask = |host| get(lab, host, &url, &["--interface", STRANGER]);
    contains(&ask("blog.example.org")?, STRANGER)?;
    contains(&ask("photos.local")?, "404 Not Found")?;
    contains(&ask("other.local")?, "404 Not Found")?;
    let resolve = format!("photos.local:443:{}", board.address());
    let tls = |from| {
        get(
            lab,
            "photos.local",
            "https://photos.local",
            &["-k", "--resolve", &resolve, "--interface", from],
        )
    };
    lab.wait_for("HTTPS", TIMEOUT, || tls("10.9.0.1").map(Some))?;
    ensure!(
        tls(STRANGER).is_err(),
        "a stranger got a private route's certificate"
    );
    let page = |from| {
        get(
            lab,
            "x",
            &format!("{}:2378", board.address()),
            &["--interface", from],
        )
    };
    page("10.9.0.1")?;
    ensure!(page(STRANGER).is_err(), "a stranger got the web page");
    Ok(())
}

fn the_proxy_is_confined_and_its_limits_are_logged(lab: &Lab) -> Result<()> {
    let board = lab.board(3);
    let folder = format!("/proc/{}", proxies(board)[0]);
    let status = std::fs::read_to_string(format!("{folder}/status"))?;
    for line in [
        "Uid:\t65379\t65379\t65379",
        "CapPrm:\t0000000000000000",
        "NoNewPrivs:\t1",
    ] {
        contains(&status, line)?;
    }
    let files = std::fs::read_dir(format!("{folder}/root"));
    ensure!(
        files.into_iter().flatten().flatten().count() == 0,
        "the proxy has files"
    );
    let to = SocketAddr::from((board.address(), 80));
    let _flood: Vec<TcpStream> =
        lab.on_switch(move || (0..300).map(|_| Ok(TcpStream::connect(to)?)).collect())?;
    lab::must_become("the limit in the log", TIMEOUT, || {
        contains(&std::fs::read_to_string(board.log())?, "connection limit reached")
    })
}

/// A rolling update of the service, a crash of a daemon, and an update of that daemon, all under load.
fn updates_lose_no_request(lab: &Lab) -> Result<()> {
    let boards = lab.boards().iter();
    let targets: Vec<SocketAddr> = boards.map(|board| (board.address(), 80).into()).collect();
    let load = |style| {
        let host = "photos.local";
        lab.load(&targets, Style { host, ..style })
    };
    let (keeping, connecting) = (load(Style::keeping())?, load(Style::connecting())?);
    docker(lab.board(1), "service update --hostname two photos")?;

    let board = lab.board(3);
    let before = proxies(board);
    board.kill()?;
    answers(lab, board, "photos.local", "two\n")?;
    board.start()?;
    lab.ready()?;
    ensure!(
        proxies(board) == before,
        "the daemon's restart replaced the proxy"
    );
    let tally = keeping.stop()?.clean()?;
    ensure!(tally.by.keys().eq(["one", "two"]), "{tally:?}");

    // A daemon takes a socket with another name for that of another version.
    board.stop()?;
    let rename = "cd /run/bramble && mv proxy-*.sock proxy-0-0.sock";
    board.sh(&["sh", "-c", rename]).ok()?;
    board.start()?;
    lab.wait_for("a new proxy in place of the old one", TIMEOUT, || {
        let now = proxies(board);
        Ok((now.len() == 1 && now != before).then_some(()))
    })?;
    lab.ready()?;
    connecting.stop()?.clean().map(drop)
}
