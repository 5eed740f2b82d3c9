//! The routes' names in containers and through routers, and alerts without a name server. The provider, the routers and Pi-hole are dnsmasq.

use super::{FLOATING, Server};
use crate::routes::on_switch;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, settled, words};
use lab::Lab;

const ROUTER: &str = "10.9.0.1";
const ROUTERS_OTHER_ADDRESS: &str = "10.9.0.201";
const PIHOLE: &str = "10.9.0.202";
const PROVIDER: &str = "10.9.0.203";
/// The public address of `www.example.org`, which is no route.
const WEBSITE: &str = "203.0.113.80";
const GUIDE: &str = include_str!("../../../../daemon/docs/guide/outside.md");

#[test]
fn names_work_for_containers_routers_and_alerts() -> Result<()> {
    let lab = &Lab::up("route-names", 2)?;
    for address in [ROUTERS_OTHER_ADDRESS, PIHOLE, PROVIDER] {
        on_switch(lab, &["ip", "addr", "add", address, "dev", "lo"])?;
    }
    let records = format!(
        "--local=/org/test/internal/ --host-record=www.example.org,{WEBSITE} --host-record=alerts.test,{FLOATING} \
         --host-record=blog.example.org,{WEBSITE} --mx-host=blog.lan,mail.example.org"
    );
    let provider = dnsmasq(lab, PROVIDER, &records)?;
    let resolver = format!(
        "echo nameserver {PROVIDER} >/run/resolv.conf && mount --bind /run/resolv.conf /etc/resolv.conf"
    );
    for board in lab.boards() {
        board.sh(&["sh", "-c", &resolver]).ok()?;
    }
    run(lab, &format!("address set {FLOATING}"))?;
    run(lab, &format!("swarm settings dns_upstream={PROVIDER}"))?;
    docker(
        lab.board(1),
        "service create -d --name photos --hostname photos -l bramble.route=photos,blog.example.org whoami",
    )?;
    settled(lab, lab.board(1), "photos", 1)?;
    lab.part("containers", || containers(lab))?;
    lab.part("the guide's router", || advised_router(lab))?;
    lab.part("loops", || loops(lab))?;
    lab.part("an alert without a name server", || alert(lab, provider))
}

fn run(lab: &Lab, line: &str) -> Result<String> {
    bramble(lab.board(1), &words(line)).ok()
}

fn dnsmasq(lab: &Lab, address: &str, options: &str) -> Result<Server> {
    let line = format!(
        "/usr/sbin/dnsmasq -d -C /dev/null --no-resolv --no-hosts --bind-interfaces --listen-address={address} {options}"
    );
    Server::start(lab, &words(&line))
}

fn ask(lab: &Lab, server: &str, name: &str) -> Result<String> {
    on_switch(
        lab,
        &["kdig", &format!("@{server}"), "+timeout=10", "+retry=0", name],
    )
}

fn resolves(lab: &Lab, name: &str, address: &str) -> Result<()> {
    lab.wait_for(&format!("{name} at {address}"), TIMEOUT, || {
        contains(&ask(lab, ROUTER, name)?, address).map(Some)
    })
}

fn containers(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for network in [
        "own",
        "--internal closed",
        "-d macvlan -o parent=eth0 --subnet 10.9.0.0/24 --gateway 10.9.0.1 --ip-range 10.9.0.240/28 lan",
    ] {
        docker(board, &format!("network create {network}"))?;
    }
    let open = ["bridge", "own", "lan", "host"];
    for network in open.into_iter().chain(["closed"]) {
        docker(
            board,
            &format!("run -d --init --name in-{network} --network {network} busybox sleep 3600"),
        )?;
    }
    docker(
        board,
        "service update -d --label-add bramble.route=photos,blog.example.org,blog.lan,later photos",
    )?;
    for network in open {
        for name in ["later.internal", "photos.local", "blog.lan"] {
            let call = format!("exec in-{network} timeout 5 wget -qO- http://{name}/");
            lab.wait_for(&call, TIMEOUT, || {
                contains(&docker(board, &call)?, "photos").map(Some)
            })?;
        }
    }
    // No certificate proves that this public name is the owner's.
    contains(
        &docker(board, "exec in-own nslookup -type=a blog.example.org.")?,
        WEBSITE,
    )?;
    let closed = docker(board, "exec in-closed nslookup -type=a photos.internal.");
    ensure!(!format!("{closed:?}").contains(FLOATING), "{closed:?}");
    contains(
        &docker(board, "exec in-own nslookup -type=mx blog.lan.")?,
        "mail.example.org",
    )
}

fn advised_router(lab: &Lab) -> Result<()> {
    let mut blocks = GUIDE.split("```");
    let advice = blocks
        .find_map(|block| block.strip_prefix("ini"))
        .context("the guide has no lines for dnsmasq")?;
    let advice = advice
        .trim_end()
        .replace('\n', " --")
        .replace("192.168.1.50", FLOATING);
    let _router = dnsmasq(
        lab,
        ROUTER,
        &format!("--stop-dns-rebind --server={PROVIDER}{advice}"),
    )?;
    resolves(lab, "photos.internal", FLOATING)?;
    resolves(lab, "blog.example.org", FLOATING)?;
    resolves(lab, "www.example.org", WEBSITE)?;
    contains(&ask(lab, ROUTER, "typo.internal")?, "NXDOMAIN")
}

/// The upstream server is the router, which forwards the same names back.
fn loops(lab: &Lab) -> Result<()> {
    run(lab, &format!("swarm settings dns_upstream={ROUTER}"))?;
    let _pihole = dnsmasq(lab, PIHOLE, &format!("--server={FLOATING}#2353@{PIHOLE}"))?;
    let from_other_address = format!("{FLOATING}@{ROUTERS_OTHER_ADDRESS}");
    for (way, next) in [
        ("direct", FLOATING),
        ("other", from_other_address.as_str()),
        ("pihole", PIHOLE),
    ] {
        let options = format!(
            "--log-queries --host-record=nas.internal,10.9.0.99 --server=/internal/example.org/{next}"
        );
        let _router = dnsmasq(lab, ROUTER, &options)?;
        resolves(lab, "photos.internal", FLOATING)?;
        lab.wait_for("the router's own name below internal", TIMEOUT, || {
            contains(&ask(lab, FLOATING, "nas.internal")?, "10.9.0.99").map(Some)
        })?;
        for (domain, status) in [("internal", "NXDOMAIN"), ("example.org", "SERVFAIL")] {
            let name = format!("{way}.{domain}");
            contains(&ask(lab, ROUTER, &name)?, status)?;
            let log = std::fs::read_to_string(lab.name().logs().join("outside.log"))?;
            let queries = log.matches(&format!("query[A] {name} ")).count();
            ensure!(
                (1..10).contains(&queries),
                "the router got {queries} queries for {name}"
            );
        }
    }
    Ok(())
}

fn alert(lab: &Lab, provider: Server) -> Result<()> {
    docker(
        lab.board(1),
        "service update -d --label-add bramble.route=alerts.test photos",
    )?;
    lab.wait_for("the target", TIMEOUT, || {
        let call = super::curl(&format!("-H Host:alerts.test {FLOATING}/"));
        contains(&on_switch(lab, &words(&call))?, "200 OK").map(Some)
    })?;
    run(lab, "alert add webhook http://alerts.test/")?;
    drop(provider);
    lab.wait_for("the test alert", TIMEOUT, || {
        run(lab, "alert test").map(|_| Some(()))
    })
}
