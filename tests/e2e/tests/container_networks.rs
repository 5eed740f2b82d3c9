//! Network settings of `docker run` and of public compose files, over all boards of a cluster.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, refused, until};
use lab::{Board, Lab, patience};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

pub fn containers_have_the_networks_that_they_ask_for(lab: &Lab) -> Result<()> {
    docker(lab.board(1), "pull -q busybox")?;
    docker(lab.board(1), "pull -q nginx:1.10")?;
    lab.part("ports at one address", || ports_at_one_address(lab))?;
    lab.part("the default network", || {
        crate::default_network::containers_reach_each_other_on_all_boards(lab)
    })?;
    lab.part("the tunnels' ports", || {
        crate::networks::containers_do_not_reach_the_tunnels(lab)
    })?;
    lab.part("names for others", || names_for_others(lab))?;
    lab.part("the network of another container", || the_network_of_another(lab))?;
    lab.part("addresses of their own", || addresses_of_their_own(lab))?;
    lab.part("an address on the LAN", || an_address_on_the_lan(lab))?;
    lab.part("connecting and disconnecting", || {
        containers_are_connected_to_networks(lab)
    })
}

/// True once a web server answers a board.
fn answers(lab: &Lab, board: &Board, to: (IpAddr, u16)) -> Result<()> {
    lab.wait_for("a web server", TIMEOUT, || {
        let answer = board.get(SocketAddr::from(to), "/").ok();
        Ok(answer.filter(|answer| answer.status == 200).map(drop))
    })
}

fn ports_at_one_address(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    let own = IpAddr::from(two.address());
    docker(one, "run -d --name inner -p 127.0.0.1:5678:80 nginx:1.10")?;
    docker(one, &format!("run -d --name outer -p {own}:5678:80 nginx:1.10"))?;
    docker(
        one,
        "run -d --name any -p 8000-8010:80 --add-host host.docker.internal:host-gateway nginx:1.10",
    )?;
    for board in lab.boards() {
        answers(lab, board, (Ipv4Addr::LOCALHOST.into(), 5678))?;
        answers(lab, board, (own, 5678))?;
        // Nobody else hears of the one, and the other one is at its address alone.
        let elsewhere = SocketAddr::from((lab.board(3).address(), 5678));
        ensure!(board.get(elsewhere, "/").is_err(), "it answers at {elsewhere}");
    }
    contains(&docker(two, "port inner")?, "80/tcp -> 127.0.0.1:5678")?;
    contains(&docker(two, "port any")?, "80/tcp -> 0.0.0.0:8000")?;
    let format = "{{json .HostConfig.PortBindings}}";
    let bound = two.docker(&["inspect", "--format", format, "outer"]).ok()?;
    contains(&bound, &format!("\"HostIp\":\"{own}\""))?;
    let taken = refused(two, "run --name late -p 127.0.0.1:5678:80 nginx:1.10")?;
    contains(
        &taken,
        "Bind for 127.0.0.1:5678 failed: port is already allocated",
    )?;
    docker(two, "run -d --name all --publish-all --expose 81 nginx:1.10")?;
    let all = docker(two, "port all")?;
    ensure!(
        all.contains("80/tcp -> 0.0.0.0:3") && all.contains("81/tcp -> 0.0.0.0:3"),
        "{all}"
    );
    // A container reaches what its board serves.
    docker(two, "exec any wget -qO- http://host.docker.internal:8000/")?;
    docker(two, "rm -f inner outer any late all").map(drop)
}

fn names_for_others(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    let body =
        r#"{ "Name": "shop", "Driver": "bridge", "Options": { "com.docker.network.bridge.name": "br-x" } }"#;
    let made = one.api("POST", "/networks/create", Some(body))?.ok()?.json()?;
    contains(
        &made["Warning"].to_string(),
        "com.docker.network.bridge.name has no effect",
    )?;
    assert_eq!(
        docker(two, "network inspect --format {{.Driver}} shop")?.trim(),
        "bridge"
    );
    assert_eq!(
        docker(
            two,
            "network ls --filter driver=bridge --filter name=shop --format {{.Driver}}"
        )?
        .trim(),
        "bridge"
    );
    docker(one, "run -d --name db --network shop nginx:1.10")?;
    let ask =
        "run --rm -e constraint:node!=NODE --network shop --link db:mysql busybox wget -qO- http://mysql/";
    let node = docker(one, "inspect --format {{.Node.Name}} db")?;
    docker(one, &ask.replace("NODE", node.trim()))?;
    // It is the caller's name alone. No name server of the lab says that there is no other.
    let ask = "run --rm --init --network shop busybox timeout 1 wget -qO- http://mysql/";
    refused(one, ask)?;
    // Without a network of one's own, as on many an image's page.
    docker(one, "run -d --name old nginx:1.10")?;
    docker(two, "run --rm --link old:web busybox wget -qO- http://web/")?;
    contains(
        &refused(two, "run --rm --link nobody busybox true")?,
        "could not get container for nobody",
    )?;
    docker(one, "rm -f db old")?;
    docker(one, "network rm shop links").map(drop)
}

fn the_network_of_another(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    docker(one, "run -d --name vpn --restart always nginx:1.10")?;
    docker(
        two,
        "run -d --name behind --stop-timeout 1 --network container:vpn busybox sleep 100000",
    )?;
    let node = |name: &str| docker(one, &format!("inspect --format {{{{.Node.Name}}}} {name}"));
    assert_eq!(node("vpn")?, node("behind")?);
    until(lab, two, "exec behind wget -qO- http://127.0.0.1/", |_| true)?;
    let mode = docker(one, "inspect --format {{.HostConfig.NetworkMode}} behind")?;
    assert_eq!(
        mode.trim(),
        format!(
            "container:{}",
            docker(one, "inspect --format {{.Id}} vpn")?.trim()
        )
    );
    // Started again, it has another network: so has who shares it.
    docker(one, "restart -t 0 vpn")?;
    until(lab, two, "exec behind wget -qO- http://127.0.0.1/", |_| true)?;
    until(lab, two, "exec behind ip route", |said| said.contains("default"))?;
    docker(one, "stop -t 0 behind vpn")?;
    contains(
        &refused(two, "start behind")?,
        "cannot join network of a non running container",
    )?;
    docker(one, "rm -f vpn behind")?;
    let links = docker(one, "run --rm --network none busybox ls /sys/class/net")?;
    assert_eq!(links.trim(), "lo");
    Ok(())
}

fn addresses_of_their_own(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    docker(
        one,
        "network create --subnet 172.28.5.0/24 --gateway 172.28.5.1 fixed",
    )?;
    docker(
        one,
        "run -d --name first --network fixed --ip 172.28.5.2 nginx:1.10",
    )?;
    let address = "inspect --format {{.NetworkSettings.Networks.fixed.IPAddress}}";
    let first = format!("{address} first");
    assert_eq!(docker(two, &first)?.trim(), "172.28.5.2");
    docker(two, "restart -t 0 first")?;
    assert_eq!(docker(two, &first)?.trim(), "172.28.5.2");
    docker(
        two,
        "run --rm --network fixed busybox wget -qO- http://172.28.5.2/",
    )?;
    // So `docker compose up` replaces a container: the new one is made, the old one goes, the new one starts.
    docker(
        two,
        "create --name second --network fixed --ip 172.28.5.2 nginx:1.10",
    )?;
    contains(&refused(two, "start second")?, "Address already in use")?;
    docker(two, "rm -f first")?;
    docker(two, "start second")?;
    assert_eq!(docker(one, &format!("{address} second"))?.trim(), "172.28.5.2");
    docker(
        one,
        "run --rm --network fixed busybox wget -qO- http://172.28.5.2/",
    )?;
    contains(
        &refused(one, "run --network fixed --ip 172.29.0.2 busybox true")?,
        "no configured subnet contains IP address 172.29.0.2",
    )?;
    contains(
        &refused(one, "run --ip 172.28.5.9 busybox true")?,
        "user specified IP address is supported on user defined networks only",
    )?;
    docker(one, "rm -f second")?;
    docker(one, "network rm fixed").map(drop)
}

/// As an ad blocker has it, which serves the whole LAN.
fn an_address_on_the_lan(lab: &Lab) -> Result<()> {
    let one = lab.board(1);
    docker(
        one,
        "network create -d macvlan -o parent=eth0 --subnet 10.9.0.0/24 --gateway 10.9.0.1 --ip-range 10.9.0.240/28 lan",
    )?;
    docker(
        one,
        "run -d --name blocker --network lan --ip 10.9.0.250 nginx:1.10",
    )?;
    docker(one, "run -d --name chosen --network lan nginx:1.10")?;
    // One that takes its place is made before it goes, also with a hardware address of the user's.
    let same = "--network lan --ip 10.9.0.251 --mac-address 02:42:0a:09:00:c8 nginx:1.10";
    docker(one, &format!("run -d --name before {same}"))?;
    docker(one, &format!("create --name after {same}"))?;
    docker(one, "rm -f before")?;
    docker(one, "start after")?;
    let chosen = docker(
        one,
        "inspect --format {{.NetworkSettings.Networks.lan.IPAddress}} chosen",
    )?;
    for address in ["10.9.0.250", "10.9.0.251", chosen.trim()] {
        let address = SocketAddr::new(address.parse()?, 80);
        lab.wait_for("a container on the LAN", TIMEOUT, || {
            Ok(lab.get(address, "/").ok().filter(|answer| answer.status == 200))
        })?;
    }
    contains(
        &refused(one, "service create -d --network lan busybox")?,
        "network lan cannot be used with services",
    )?;
    docker(one, "rm -f blocker chosen after")?;
    docker(one, "network rm lan").map(drop)
}

/// Containers of an attachable network find each other by name, from board to board.
fn containers_are_connected_to_networks(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "network create yard")?;
    docker(board, "network create -d overlay fenced")?;
    docker(
        board,
        "run -d --name srv --network yard --network-alias shop nginx:1.10",
    )?;
    let get = "run --rm --network yard busybox wget -q -O - http://shop/";
    lab.wait_for("the server's name", TIMEOUT, || Ok(docker(board, get).ok()))?;
    docker(board, "run -d --name late busybox sleep 1000")?;
    let ask = |seconds: u64| {
        docker(
            board,
            &format!("exec late timeout {seconds} wget -q -O - http://srv/"),
        )
    };
    let limit = patience(Duration::from_secs(2)).as_secs();
    ensure!(ask(1).is_err(), "it is in no network yet");
    docker(board, "network connect yard late")?;
    ask(limit)?;
    let said = docker(
        board,
        "network inspect --format {{range.Containers}}{{.Name}},{{end}} yard",
    )?;
    ensure!(said.contains("srv,") && said.contains("late,"), "{said}");
    contains(
        &refused(board, "network connect yard late")?,
        "already exists in network yard",
    )?;
    docker(board, "network disconnect yard late")?;
    ensure!(ask(1).is_err(), "it has left the network");
    // It finds names again once it is connected again, also after a restart.
    docker(board, "network connect yard late")?;
    docker(board, "restart -t 0 late")?;
    ask(limit)?;
    contains(
        &refused(board, "network connect fenced late")?,
        "not manually attachable",
    )?;
    contains(
        &refused(board, "run --network fenced busybox true")?,
        "not manually attachable",
    )?;
    contains(&refused(board, "network rm yard")?, "has active endpoints")?;
    docker(board, "stop -t 0 srv late")?;
    docker(board, "network rm yard fenced")?;
    contains(&refused(board, "start late")?, "network yard not found")?;
    docker(board, "network disconnect yard late")?;
    docker(board, "start late")?;
    docker(board, "rm -f srv late")?;
    Ok(())
}
