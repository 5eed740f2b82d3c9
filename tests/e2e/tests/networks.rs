//! Networks of the cluster, with the docker command.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{
    TIMEOUT, contains, docker, leader, nginx_answers, refused, settled, tasks, until, words_with,
};
use lab::{Board, Lab};
use serde_json::Value;
use std::collections::BTreeSet;

fn inspected(board: &Board, what: &str) -> Result<Value> {
    let said = docker(board, what)?;
    let all: Value = serde_json::from_str(&said)?;
    all.get(0).cloned().context("docker inspect shows no object")
}

/// The stack of the test: its default network and one of its own.
const STACK: &str = "version: '3.7'
services:
  web:
    image: nginx:1.10
    networks: [default, back]
  db:
    image: nginx:1.10
    networks:
      back:
        aliases: [store]
networks:
  back:
    labels: {use: test}
";

pub fn networks_are_made_shown_and_removed_as_with_docker(lab: &Lab) -> Result<()> {
    let board = lab.board(1);

    let ingress = inspected(board, "network inspect ingress")?;
    assert_eq!(ingress["IPAM"]["Config"][0]["Subnet"], "10.0.0.0/24");
    assert_eq!(ingress["Ingress"], true);
    docker(
        board,
        "network create -d overlay --attachable --label use=test onet",
    )?;
    let onet = inspected(board, "network inspect onet")?;
    assert_eq!(onet["IPAM"]["Config"][0]["Gateway"], "10.0.1.1");
    let vni = onet["Options"]["com.docker.network.driver.overlay.vxlanid_list"].as_str();
    ensure!(
        vni.is_some_and(|vni| vni.parse::<u32>().is_ok_and(|vni| vni > 4096)),
        "{vni:?}"
    );
    assert_eq!(onet["Scope"], "swarm");
    let listed = docker(
        board,
        "network ls --filter driver=overlay --format {{.Name}}:{{.Scope}}",
    )?;
    assert_eq!(
        listed.split_whitespace().collect::<Vec<_>>(),
        ["ingress:swarm", "onet:swarm"]
    );
    docker(
        board,
        "network create -d overlay --subnet 192.168.7.0/24 --ip-range 192.168.7.128/25 --opt com.docker.network.driver.mtu=1400 two",
    )?;
    for (line, says) in [
        (
            "network create -d overlay onet",
            "network with name onet already exists",
        ),
        ("network create -d weave plain", "plugin \"weave\" not found"),
        (
            "network create -d overlay --opt encrypted=perhaps secret",
            "invalid encrypted perhaps: true or false",
        ),
        (
            "network create -d overlay --subnet 192.168.0.0/16 wide",
            "Pool overlaps with other one",
        ),
        ("network create -d overlay --ingress mine", "is already present"),
        (
            "network rm bridge",
            "bridge is a pre-defined network and cannot be removed",
        ),
        ("network inspect nosuch", "nosuch"),
        ("network connect onet nobody", "No such container"),
        (
            "service create -d --publish 2377:80 nginx:1.10",
            "port '2377' is already in use by the swarm itself",
        ),
        (
            "service create -d --network nosuch nginx:1.10",
            "network nosuch not found",
        ),
        (
            "service create -d --network ingress nginx:1.10",
            "explicitly attached to the ingress network",
        ),
    ] {
        contains(&refused(board, line)?, says)?;
    }

    docker(
        board,
        "service create -d --name web --replicas 2 --network onet --publish 8080:80 nginx:1.10",
    )?;
    let vips = until(lab, board, "service inspect web", |said| {
        said.contains("10.0.1.2/24")
    })?;
    let web: Value = serde_json::from_str(&vips)?;
    let given = web[0]["Endpoint"]["VirtualIPs"]
        .as_array()
        .context("the service has no VirtualIPs")?;
    assert_eq!(given[0]["NetworkID"], ingress["Id"]);
    assert_eq!(given[1]["NetworkID"], onet["Id"]);
    assert_eq!(
        web[0]["Spec"]["TaskTemplate"]["Networks"][0]["Target"],
        onet["Id"]
    );
    for task in tasks(board, "web")? {
        let attached = task["NetworksAttachments"]
            .as_array()
            .context("the task has no NetworksAttachments")?;
        assert_eq!(attached[1]["Network"]["Spec"]["Name"], "onet");
        let address = attached[1]["Addresses"][0]
            .as_str()
            .context("there is no address in the answer")?;
        assert!(
            address.starts_with("10.0.1.") && address.ends_with("/24"),
            "{address}"
        );
    }
    contains(
        &refused(
            board,
            "service create -d --name other --publish 8080:80 nginx:1.10",
        )?,
        "port '8080' is already in use by service 'web'",
    )?;
    contains(&refused(board, "network rm onet")?, "is in use by service")?;
    docker(
        board,
        "service update -d --network-add name=two,alias=www --network-rm onet web",
    )?;
    until(lab, board, "service inspect web", |said| {
        said.contains("192.168.7.") && !said.contains("10.0.1.2/24")
    })?;
    docker(
        board,
        "service update -d --publish-rm 8080:80 --endpoint-mode dnsrr web",
    )?;
    until(lab, board, "service inspect web", |said| {
        !said.contains("VirtualIPs")
    })?;
    contains(&docker(board, "network inspect --verbose two")?, "\"web\"")?;
    docker(board, "service rm web")?;
    let custom = |board: &Board| {
        Ok::<_, anyhow::Error>(
            docker(board, "network ls -q --filter type=custom")?
                .lines()
                .count(),
        )
    };
    docker(board, "network prune -f")?;
    assert_eq!(custom(board)?, 1, "only the routing mesh's is left");

    let file = board.state_dir().join("stack.yml");
    std::fs::write(&file, STACK)?;
    docker(board, &format!("stack deploy -c {} st", file.display()))?;
    let mine = docker(
        board,
        "network ls --filter label=com.docker.stack.namespace=st --format {{.Name}}",
    )?;
    assert_eq!(
        mine.split_whitespace().collect::<Vec<_>>(),
        ["st_back", "st_default"]
    );
    let db = inspected(board, "service inspect st_db")?;
    let aliases = &db["Spec"]["TaskTemplate"]["Networks"][0]["Aliases"];
    assert!(aliases.to_string().contains("store"), "{aliases}");
    until(lab, board, "stack ps st", |said| {
        said.contains("st_web.1") && said.contains("st_db.1")
    })?;
    docker(board, "stack rm st")?;
    until(lab, board, "network ls -q --filter type=custom", |said| {
        said.lines().count() == 1
    })?;
    lab.wait_for("no address left but the mesh's", bramble_e2e::TIMEOUT, || {
        let nodes = board.api("GET", "/nodes", None)?.ok()?.json()?;
        let places = nodes[0]["BrambleNetworks"]
            .as_object()
            .map_or(0, |places| places.len());
        Ok(Some(()).filter(|()| places == 1))
    })?;
    lab.part("ports of the board", || ports_of_the_board_lead_to_the_task(lab))
}

/// A task may have a port of its board, or all of the board's network.
fn ports_of_the_board_lead_to_the_task(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        "service create -d --name web --publish mode=host,published=8080,target=80 nginx:1.10",
    )?;
    settled(lab, board, "web", 1)?;
    let address = (board.address(), 8080).into();
    let page = lab.wait_for("the page", TIMEOUT, || Ok(lab.get(address, "/").ok()))?;
    contains(&page.body, "1.10")?;
    until(lab, board, "service ps web", |said| {
        said.contains("*:8080->80/tcp")
    })?;

    docker(board, "service create -d --name bare --network host nginx:1.11")?;
    settled(lab, board, "bare", 1)?;
    nginx_answers(lab, board, "1.11")
}

/// Asks for the IPv6 addresses of a service, and calls each of them.
const CALLS_BY_IPV6: &str = "while :; do
    for address in $(nslookup -type=aaaa web. | sed -n 's/^Address: //p'); do wget -q -O - http://[$address]/; done
    sleep 1
done";

pub fn tasks_reach_each_other_by_ipv6_where_their_network_carries_it(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    ipv6_subnets_are_the_clusters_own_or_asked_for(board)?;
    docker(
        board,
        "service create -d --name web --replicas 3 --network asked whoami",
    )?;
    let found = settled(lab, board, "web", 3)?;
    let addresses: Vec<String> = found.iter().map(ipv6_address).collect::<Result<_>>()?;

    let client = "service create -d --name client --mode global --network asked busybox:latest sh -c";
    board.docker(&words_with(client, CALLS_BY_IPV6)).ok()?;
    for probe in settled(lab, board, "client", 3)? {
        reaches(lab, &probe, &addresses)?;
    }
    lab.wait_for(
        "answers of all three tasks by the virtual IPv6 address",
        TIMEOUT,
        || {
            let logs = board.docker(&["service", "logs", "--raw", "client"]);
            let said = logs.ok().unwrap_or_default();
            let lines =
                |fits: fn(&str) -> bool| said.lines().filter(|line| fits(line)).collect::<BTreeSet<_>>();
            let seen = lines(|line| line.starts_with("fd00:77::"));
            let names = lines(|line| line.len() == 12 && line.chars().all(|c| c.is_ascii_hexdigit()));
            Ok(Some(()).filter(|()| names.len() == 3 && seen.len() == 3))
        },
    )?;

    let own = docker(board, "ps -q --filter name=client")?;
    let format = "{{range .NetworkSettings.Networks}}{{.GlobalIPv6Address}}/{{.GlobalIPv6PrefixLen}},{{end}}";
    let shown = board.docker(&["inspect", "--format", format, own.trim()]).ok()?;
    assert!(shown.contains("fd00:77::") && shown.contains("/64"), "{shown}");
    let shown = inspected(board, "network inspect --verbose asked")?;
    let people = shown["Containers"]
        .as_object()
        .context("the network has no Containers")?;
    let with_both = people
        .values()
        .filter(|one| one["IPv6Address"].to_string().contains("fd00:77::"));
    assert_eq!(with_both.count(), 6);
    Ok(())
}

fn ipv6_subnets_are_the_clusters_own_or_asked_for(board: &Board) -> Result<()> {
    docker(board, "network create -d overlay --ipv6 chosen")?;
    let chosen = inspected(board, "network inspect chosen")?;
    assert_eq!(chosen["EnableIPv6"], true);
    let subnet = chosen["IPAM"]["Config"][1]["Subnet"]
        .as_str()
        .context("the network has no subnet")?;
    assert!(subnet.starts_with("fd") && subnet.ends_with("/64"), "{subnet}");
    docker(board, "network rm chosen")?;
    docker(board, "network create -d overlay --ipv6 again")?;
    let again = inspected(board, "network inspect again")?;
    assert_eq!(
        again["IPAM"], chosen["IPAM"],
        "what was given back is given again"
    );
    let asked = "--subnet 10.77.0.0/24 --subnet fd00:77::/64 --gateway fd00:77::1 asked";
    docker(board, &format!("network create -d overlay --ipv6 {asked}"))?;
    let overlapping = "network create -d overlay --ipv6 --subnet fd00:77::/48 wide";
    let says = "Pool overlaps with other one on this address space: fd00:77::/48";
    contains(&refused(board, overlapping)?, says)
}

/// A task's IPv6 address, which has the number of the IPv4 one.
fn ipv6_address(task: &Value) -> Result<String> {
    let both = &task["NetworksAttachments"][0]["Addresses"];
    let number = |at: usize, start: &str| both[at].as_str()?.strip_prefix(start)?.split('/').next();
    let (ipv4, ipv6) = (number(0, "10.77.0."), number(1, "fd00:77::"));
    let (ipv4, ipv6) = ipv4.zip(ipv6).with_context(|| both.to_string())?;
    assert_eq!(ipv4.parse::<u8>()?, u8::from_str_radix(ipv6, 16)?);
    Ok(format!("fd00:77::{ipv6}"))
}

/// Asks all addresses for an echo from inside a task, wherever that is.
fn reaches(lab: &Lab, task: &Value, addresses: &[String]) -> Result<()> {
    let id = task["ID"].as_str().context("the object has no ID")?;
    let node = task["NodeID"].as_str().context("the task has no node")?;
    let node = lab
        .board(1)
        .api("GET", &format!("/nodes/{node}"), None)?
        .ok()?
        .json()?;
    let name = &node["Description"]["Hostname"];
    let board = lab.boards().iter().find(|board| *name == board.name());
    let netns = format!("--net=/run/bramble/netns/{id}");
    let board = board.context("no board runs the task")?;
    for address in addresses {
        let ping = [
            "nsenter", &netns, "busybox", "ping6", "-c", "1", "-W", "5", address,
        ];
        // The other board may not have heard of a new task yet.
        lab::must_become(&format!("an echo of {address}"), TIMEOUT, || {
            contains(&board.sh(&ping).ok()?, " 0% packet loss")
        })?;
    }
    Ok(())
}

/// As Docker's manual has it: the mesh's network is removed, and made with another subnet and MTU.
pub fn the_mesh_s_network_is_remade_by_hand(lab: &Lab) -> Result<()> {
    const INGRESS: &str = "network ls --filter driver=overlay --format {{.Name}}";
    let board = lab.board(leader(lab, lab.board(1))?);
    let remove = || board.api("DELETE", "/v1.41/networks/ingress", None);
    let publish = "service create -d --name web --publish 80:80 nginx:1.10";
    docker(board, publish)?;
    contains(
        &remove()?.body,
        "ingress network cannot be removed because service",
    )?;
    docker(board, "service rm web")?;
    // Its task may still be in it for a moment.
    lab.wait_for("the mesh's network to go", TIMEOUT, || Ok(remove()?.ok().ok()))?;
    contains(&refused(board, publish)?, "no ingress network is present")?;
    // The next leader does not make it either.
    board.stop()?;
    board.start()?;
    lab.ready()?;
    assert_eq!(docker(board, INGRESS)?.trim(), "");

    docker(
        board,
        "network create --driver overlay --ingress --subnet 10.11.0.0/16 --gateway 10.11.0.2 \
         --opt com.docker.network.driver.mtu=1200 my-ingress",
    )?;
    let mine = inspected(board, "network inspect my-ingress")?;
    assert_eq!(mine["Ingress"], true);
    assert_eq!(mine["IPAM"]["Config"][0]["Subnet"], "10.11.0.0/16");
    assert_eq!(mine["IPAM"]["Config"][0]["Gateway"], "10.11.0.2");
    docker(board, publish)?;
    settled(lab, board, "web", 1)?;
    for board in lab.boards() {
        nginx_answers(lab, board, "1.10")?;
    }
    Ok(())
}

pub fn containers_do_not_reach_the_tunnels(lab: &Lab) -> Result<()> {
    let (one, two) = (lab.board(1), lab.board(2));
    docker(
        one,
        "run -d -i --name sender -e constraint:node==board-1 busybox cat",
    )?;
    let namespace = docker(one, "inspect --format {{.NetworkSettings.SandboxKey}} sender")?;
    // Packets of real tunnels are longer. Port 4791 is open, and its datagram is sent last.
    let count = "table inet seen { chain in { type filter hook input priority 10; \
                 udp length 9 udp dport 4789-4790 counter; udp dport 4791 counter; }; }";
    two.sh(&["nft", count]).ok()?;
    let send = format!(
        "for port in 4789 4790 4791; do echo >/dev/udp/{}/$port; done",
        two.address()
    );
    one.sh(&["nsenter", &format!("--net={namespace}"), "bash", "-c", &send])
        .ok()?;
    let seen = || two.sh(&["nft", "list table inet seen"]).ok();
    lab::must_become("the datagram to the open port", TIMEOUT, || {
        contains(&seen()?, "4791 counter packets 1 ")
    })?;
    contains(&seen()?, "4789-4790 counter packets 0 ")?;
    two.sh(&["nft", "delete table inet seen"]).ok()?;
    docker(one, "rm -f sender").map(drop)
}
