//! Registries as they are outside of the lab: with their own certificates, slow, busy, behind a proxy, and with a name that only a service of
//! the cluster resolves.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{
    TIMEOUT, contains, docker, manager_and_worker, page, refused, script, settled, until, words,
};
use lab::{Board, Lab, Running};
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

const FRONT: &str = include_str!("../programs/registry_front.py");
/// The card has its certificate.
const OWN: &str = "own.lan:5443";
/// The same server, by a name that only the proxy knows.
const PROXIED: &str = "registry.example:5443";
/// Nobody vouches for its certificate, and the card lists it as insecure.
const INSECURE: &str = "insecure.lan:5444";
/// The lab's registry, by a name that only the cluster's name server knows. The card lists its network as insecure.
const IN_HOUSE: &str = "registry.house.lan:5000";
const NOT_REACHED: &str = "The registry was not reached";

#[test]
fn two_boards_meet_registries_of_the_outside_world() -> Result<()> {
    let lab = &Lab::prepare("registries", 2)?;
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let servers = start_servers(lab, folder)?;
    lab.start_all()?;
    lab.ready()?;
    let (manager, worker) = manager_and_worker(lab);
    let (page, board) = (&Page::open(lab, lab.board(manager))?, lab.board(worker));
    lab.part("certificates", || registries_have_their_own_certificates(board))?;
    lab.part("a proxy", || a_proxy_leads_out_of_the_lan(board, &servers[2]))?;
    lab.part("newer images", || {
        only_a_registry_says_what_is_newest(page, board, folder)
    })?;
    lab.part("a name server", || a_name_server_is_updated(page, board))
}

/// Starts two registries and a proxy on the first board, and tells all boards of them.
fn start_servers(lab: &Lab, folder: &Path) -> Result<Vec<Running>> {
    lab::setup::proxy()?;
    let (at, dir, host) = (lab.board(1).address(), folder.display(), lab.board(1));
    fs::write(folder.join("mode"), "")?;
    fs::write(folder.join("tag"), "1.10")?;
    for board in lab.boards() {
        board.power_on()?;
        let names = format!(
            "echo {at} own.lan insecure.lan unknown.lan >>/etc/hosts && echo nameserver {at} >/run/resolv.conf && \
             mount --bind /run/resolv.conf /etc/resolv.conf"
        );
        script(board, &names)?;
    }
    let mut servers = Vec::new();
    for port in ["5443", "5444"] {
        let make = format!(
            "cd {dir} && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={port} -keyout key -out {port}.crt \
             -addext subjectAltName=DNS:own.lan,DNS:registry.example,DNS:unknown.lan && cat key {port}.crt >{port}.pem"
        );
        script(host, &make)?;
        let arguments = format!("{at} {port} {dir}/{port}.pem {dir}");
        servers.push(host.spawn(&[&["/usr/bin/python3", "-c", FRONT], &words(&arguments)[..]].concat())?);
    }
    let settings = format!("Port 3128\nListen {at}\nBasicAuth ann sesame\nTimeout 60\nLogLevel Info\n");
    fs::write(folder.join("proxy.conf"), settings)?;
    let proxy = format!(
        "cd {dir} && echo {at} registry.example | cat /etc/hosts - >hosts && mount --bind hosts /etc/hosts && \
         exec tinyproxy -d -c proxy.conf"
    );
    servers.push(host.spawn(&["unshare", "--mount", "sh", "-c", &proxy])?);
    for (server, sign) in servers
        .iter()
        .zip(["listening", "listening", "Accepting connections"])
    {
        let started = lab.wait_for(sign, TIMEOUT, || Ok(server.said().contains(sign).then_some(())));
        started.with_context(|| server.said())?;
    }
    for board in lab.boards() {
        let card = fs::read_to_string(board.config())?;
        let card = card.replace("\"10.9.0.0/24\"", &format!("\"10.9.0.1/32\", \"{INSECURE}\""));
        fs::write(
            board.config(),
            format!("{card}proxy = \"http://ann:sesame@{at}:3128\"\n"),
        )?;
        fs::copy(
            folder.join("5443.crt"),
            board.config().with_file_name("registries.pem"),
        )?;
    }
    Ok(servers)
}

fn registries_have_their_own_certificates(board: &Board) -> Result<()> {
    let unknown = refused(board, "pull unknown.lan:5444/library/busybox")?;
    contains(&unknown, "certificate")?;
    docker(board, &format!("pull {INSECURE}/library/busybox"))?;
    for registry in [INSECURE, OWN] {
        docker(board, &format!("login -u ann -p sesame {registry}"))?;
        docker(board, &format!("logout {registry}"))?;
    }
    docker(board, &format!("tag {INSECURE}/library/busybox {OWN}/pushed:1"))?;
    contains(
        &docker(board, &format!("push {OWN}/pushed:1"))?,
        "1: digest: sha256:",
    )
}

fn a_proxy_leads_out_of_the_lan(board: &Board, proxy: &Running) -> Result<()> {
    docker(board, &format!("pull {PROXIED}/library/alpine"))?;
    docker(board, "pull alpine")?;
    let asked = proxy.said();
    ensure!(
        !asked.contains(".lan") && !asked.contains(":5000"),
        "the LAN went through the proxy: {asked}"
    );
    let info = docker(board, "info")?;
    contains(&info, "HTTPS Proxy: http://xxxxx:xxxxx@")?;
    ensure!(
        !(info + &fs::read_to_string(board.log())?).contains("sesame"),
        "the password is shown"
    );
    Ok(())
}

fn only_a_registry_says_what_is_newest(page: &Page<'_>, board: &Board, folder: &Path) -> Result<()> {
    let image = format!("{OWN}/library/nginx:moving");
    let set = |name: &str, value: &str| fs::write(folder.join(name), value);
    let pinned = || {
        docker(
            board,
            "service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} site_web",
        )
    };
    let warnings = |line: &str| {
        let output = board.docker(&words(line));
        let said = output.stderr.clone();
        output.ok().map(|_| said)
    };
    let stack = format!("services: {{web: {{image: '{image}', stop_grace_period: 1s}}}}");
    set("stack.yml", &stack)?;
    let deploy = format!("stack deploy -c {}/stack.yml site", folder.display());
    let update = format!("service update -d --image {image} site_web");
    docker(board, &format!("pull {image}"))?;
    docker(board, &deploy)?;
    let container = docker(board, &format!("create {image}"))?;
    let service = docker(board, "service inspect -f {{.ID}} site_web")?;
    let old = pinned()?;

    set("tag", "1.11")?;
    for (mode, kind, id, line) in [
        ("429", "services", &service, &update),
        ("503", "containers", &container, &deploy),
    ] {
        set("mode", mode)?;
        contains(&page.ask_for_image(kind, id, &image)?, NOT_REACHED)?;
        contains(&warnings(line)?, NOT_REACHED)?;
        ensure!(pinned()? == old, "the image has changed after {mode}");
    }
    set("mode", "slow")?;
    let said = warnings(&update)?;
    let new = pinned()?;
    ensure!(
        new != old && new.contains('@') && !said.contains(NOT_REACHED),
        "{new}: {said}"
    );

    // The tag still means the older image in the cluster.
    set("mode", "429")?;
    contains(&warnings(&update)?, NOT_REACHED)?;
    contains(&page.ask_for_image("services", &service, &image)?, NOT_REACHED)?;
    ensure!(pinned()? == new, "the service was set back");
    set("mode", "")?;
    contains(
        &page.ask_for_image("services", &service, &image)?,
        "has the newest",
    )?;
    docker(board, "stack rm site").map(drop)
}

/// As Pi-hole does when the router names it as the only name server. No board has the new images.
fn a_name_server_is_updated(page: &Page<'_>, board: &Board) -> Result<()> {
    let lab = page.lab;
    lab.add_program("dns", include_str!("../programs/dns.rs"))?;
    lab.add_large_image("second", 1)?;
    lab.add_large_image("third", 1)?;
    let resolves = || {
        let ask = ["busybox", "nslookup", "-type=a", "registry.house.lan"];
        let all = || lab.boards().iter().all(|board| board.sh(&ask).success());
        lab.wait_for("the name server", TIMEOUT, || Ok(all().then_some(())))
    };
    let create = "service create -d --name dns -p 53:53/udp --stop-grace-period 1s --update-monitor 1s dns:1";
    let service = docker(board, create)?;
    settled(lab, board, "dns", 1)?;
    resolves()?;
    let said = page.ask_for_image("services", &service, &format!("{IN_HOUSE}/second:1"))?;
    contains(&said, "is updated to")?;
    let state = "service inspect -f {{.UpdateStatus.State}} dns";
    until(lab, board, state, |state| state.trim() == "completed")?;
    docker(board, "service rm dns")?;

    let container = docker(board, "run -d --name dns -p 53:53/udp --stop-timeout 1 dns:1")?;
    resolves()?;
    let said = page.ask_for_image("containers", &container, &format!("{IN_HOUSE}/third:1"))?;
    contains(&said, "third:1 now.")
}

/// A board's web page, asked as its script does.
struct Page<'a> {
    lab: &'a Lab,
    board: &'a Board,
    session: String,
}

impl<'a> Page<'a> {
    fn open(lab: &'a Lab, board: &'a Board) -> Result<Self> {
        let form = format!("password={}", page::password(board, &[])?.trim());
        let session = String::new();
        let mut page = Self { lab, board, session };
        page.session = lab.wait_for("signing in", TIMEOUT, || {
            let (is_well, session) = page.post("/login", &form)?;
            Ok(is_well.then_some(session))
        })?;
        Ok(page)
    }

    /// The page's message after somebody has asked for an image for a service or a container.
    fn ask_for_image(&self, kind: &str, id: &str, image: &str) -> Result<String> {
        let (path, form) = (
            format!("/act/{kind}/{}", id.trim()),
            format!("act=image&value={image}"),
        );
        self.post(&path, &form).map(|(_, said)| said)
    }

    /// True if the answer is a success, and its text.
    fn post(&self, path: &str, form: &str) -> Result<(bool, String)> {
        let (address, session, length) = (self.board.address(), &self.session, form.len());
        let mut stream = self
            .lab
            .on_switch(move || Ok(TcpStream::connect((address, 2378))?))?;
        stream.set_read_timeout(Some(TIMEOUT * 2))?;
        let request = format!(
            "POST {path} HTTP/1.1\r\nHost: {address}:2378\r\nAuthorization: Bearer {session}\r\nConnection: close\r\n\
             Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {length}\r\n\r\n{form}"
        );
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let (head, text) = answer
            .split_once("\r\n\r\n")
            .context("an answer without a head")?;
        Ok((head.starts_with("HTTP/1.1 200"), text.to_owned()))
    }
}
