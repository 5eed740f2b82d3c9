//! The floating address, as a client on the boards' LAN sees it.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, mdns, script, settled, words};
use lab::faults::one_way::{self, Way};
use lab::{Board, Lab, Stopwatch};
use serde_json::Value;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

const FLOATING: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 100);
/// The service's port, for TCP and UDP.
const PORT: u16 = 8153;
/// The client's timeout for one request.
const PATIENCE: Duration = Duration::from_millis(500);
/// So many answers show that the address works.
const ANSWERS: usize = 6;

type Ask = fn(SocketAddr) -> Result<()>;

#[test]
fn floating_address() -> Result<()> {
    let lab = Lab::prepare("e2e-floating", 3)?;
    lab.add_to_cards("floating-address = \"10.9.0.99\"")?;
    lab.start_all()?;
    lab.ready()?;
    one_holder(&lab, &[1, 2, 3], Ipv4Addr::new(10, 9, 0, 99))?;
    address_survives_boards_and_quorum(&lab)
}

pub fn address_survives_boards_and_quorum(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let ports = format!("-p {PORT}:80 -p {PORT}:80/udp");
    let route = "--label bramble.route=photos";
    docker(
        board,
        &format!("service create -d --name floating --mode global {ports} {route} whoami:latest"),
    )?;
    lab.part("bad addresses", || bad_addresses_are_refused(lab))?;
    contains(&address(board, &format!("set {FLOATING}"))?, "Holder:  board-")?;
    settled(lab, board, "floating", 3)?;
    lab.part("what answers", || everything_answers_at_the_address(lab))?;
    lab.part("partition", || healed_partition_leaves_one_holder(lab))?;
    lab.part("DHCP", || every_holder_renews_the_same_lease(lab))?;
    lab.part("another DHCP range", || refused_lease_is_replaced(lab))?;
    lab.part("power loss", || holders_lose_power(lab))?;
    lab.part("removal", || {
        let leased = address_of(board)?;
        lab.wait_for("the removal", TIMEOUT, || address(board, "remove").map(Some))?;
        lab.wait_for("no holder", TIMEOUT, || {
            Ok(holders(lab, &[1, 2, 3], leased)?.is_empty().then_some(()))
        })?;
        lab::must_become("the board's status", TIMEOUT, || {
            contains(&address(board, "")?, "no floating address")
        })
    })?;
    docker(board, "service rm floating").map(drop)
}

fn address(board: &Board, line: &str) -> Result<String> {
    bramble(board, &words(&format!("address {line}"))).ok()
}

fn status(board: &Board) -> Result<Value> {
    board.api("GET", "/bramble/address", None)?.ok()?.json()
}

fn address_of(board: &Board) -> Result<Ipv4Addr> {
    let status = status(board)?;
    Ok(status["Address"]
        .as_str()
        .with_context(|| format!("no address: {status}"))?
        .parse()?)
}

/// The boards `among` these whose kernels have the address.
fn holders(lab: &Lab, among: &[usize], address: Ipv4Addr) -> Result<Vec<usize>> {
    let mut found = Vec::new();
    for number in among {
        let listed = lab::call("ip", &["-n", lab.board(*number).netns(), "-4", "-o", "address"])?;
        if listed.contains(&format!(" {address}/32 ")) {
            found.push(*number);
        }
    }
    Ok(found)
}

/// Waits until one of these boards has the address, and all of them name it.
fn one_holder(lab: &Lab, among: &[usize], address: Ipv4Addr) -> Result<usize> {
    lab.wait_for("one holder", TIMEOUT, || {
        let found = holders(lab, among, address)?;
        let statuses = among.iter().map(|number| status(lab.board(*number)));
        let statuses = statuses.collect::<Result<Vec<Value>>>()?;
        let is_named = |holder: usize| {
            statuses
                .iter()
                .all(|status| status["Holder"]["Hostname"] == lab.board(holder).name())
        };
        ensure!(
            found.len() == 1 && is_named(found[0]),
            "boards {found:?} have it: {statuses:?}"
        );
        Ok(Some(found[0]))
    })
}

/// Asks as a DNS client does: from a new port, and deaf to answers from another address.
fn ask_udp(to: SocketAddr) -> Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    socket.connect(to)?;
    socket.set_read_timeout(Some(PATIENCE))?;
    socket.send(b"question")?;
    socket.recv(&mut [0; 512])?;
    Ok(())
}

fn ask_http(to: SocketAddr) -> Result<()> {
    let mut stream = TcpStream::connect_timeout(&to, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
    let mut start = [0; 12];
    stream.read_exact(&mut start)?;
    ensure!(start.ends_with(b"200"), "{}", String::from_utf8_lossy(&start));
    Ok(())
}

/// Starts a request every 50 ms, until [`ANSWERS`] are answered after `is_over`. Gives the longest time without an answer, and
/// the number of lost requests.
fn keep_asking(ask: Ask, to: SocketAddr, is_over: &AtomicBool) -> Result<(f64, usize)> {
    let since = Stopwatch::now();
    // When each request was answered, and whether it began after the event.
    let results: Mutex<Vec<(Option<f64>, bool)>> = Mutex::default();
    let lock = || results.lock().unwrap_or_else(PoisonError::into_inner);
    std::thread::scope(|scope| {
        lab::wait_for("answers", TIMEOUT, || {
            let is_after = is_over.load(Relaxed);
            scope.spawn(move || {
                let answered = ask(to).ok().map(|()| since.seconds());
                lock().push((answered, is_after));
            });
            let answered = lock()
                .iter()
                .filter(|(at, is_after)| at.is_some() && *is_after)
                .count();
            Ok((answered >= ANSWERS).then_some(()))
        })
    })?;
    let results = lock();
    let times: Vec<f64> = std::iter::once(0.0)
        .chain(results.iter().filter_map(|(at, _)| *at))
        .collect();
    let gap = times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
    Ok((gap, results.iter().filter(|(at, _)| at.is_none()).count()))
}

/// Asks by UDP and HTTP during an event and until both answer again, and prints the outages.
fn answers_despite(
    lab: &Lab,
    address: Ipv4Addr,
    event: &str,
    act: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let (to, is_over) = (
        SocketAddr::from((address, PORT)),
        Arc::new(AtomicBool::new(false)),
    );
    std::thread::scope(|scope| {
        let clients = [("UDP", ask_udp as Ask), ("HTTP", ask_http)].map(|(name, ask)| {
            let is_over = is_over.clone();
            (
                name,
                scope.spawn(move || lab.on_switch(move || keep_asking(ask, to, &is_over))),
            )
        });
        let acted = act();
        is_over.store(true, Relaxed);
        for (name, client) in clients {
            let asked = client.join().ok().context("the client panicked")?;
            let (gap, lost) = asked.with_context(|| format!("{name}, {event}"))?;
            println!("{event}: {name} is silent for at most {gap:.2} s, and loses {lost} requests");
        }
        acted
    })
}

fn bad_addresses_are_refused(lab: &Lab) -> Result<()> {
    let _printer = lab.occupy(Ipv4Addr::new(10, 9, 0, 101))?;
    let before = status(lab.board(2))?["Setting"].clone();
    for (text, says) in [
        ("10.9.0.101", "in use by the machine with the MAC address"),
        ("10.9.0.12", "in use as this board's own address"),
        ("10.9.0.13", "in use"),
        (
            "10.9.7.100",
            "not a host address of this board's subnet (10.9.0.0/24)",
        ),
        ("10.9.0.255", "not a host address"),
        ("10.9.0.100/24", "must be an unused IPv4 address"),
    ] {
        contains(&bramble(lab.board(2), &["address", "set", text]).fails()?, says)?;
    }
    let answer = lab
        .board(2)
        .api("PUT", "/bramble/address?setting=printer", None)?;
    ensure!(answer.status == 400, "{}", answer.body);
    ensure!(
        status(lab.board(2))?["Setting"] == before,
        "a refused address was saved"
    );
    Ok(())
}

fn everything_answers_at_the_address(lab: &Lab) -> Result<()> {
    let holder = one_holder(lab, &[1, 2, 3], FLOATING)?;
    answers_despite(lab, FLOATING, "no fault", || Ok(()))?;
    let page = lab.get((FLOATING, 2378).into(), "/")?;
    ensure!(page.status < 500 && page.body.contains("<html"), "{}", page.body);

    let client = lab.board(holder % 3 + 1);
    let folder = tempfile::tempdir_in(client.state_dir())?;
    let folder = folder.path().display();
    bramble(
        client,
        &words(&format!("context create --output {folder}/context")),
    )
    .ok()?;
    let tls = "--tlsverify --tlscacert ca.pem --tlscert cert.pem --tlskey key.pem";
    let info = format!(
        "cd {folder} && tar xf context && cd tls/docker && no_proxy={FLOATING} NO_PROXY={FLOATING} \
         docker {tls} -H tcp://{FLOATING}:2376 info --format '{{{{.Name}}}}'"
    );
    let name = lab.wait_for("the Engine API", TIMEOUT, || script(client, &info).map(Some))?;
    contains(&name, "board-")?;

    let resolves = |name: &str, expected: Ipv4Addr| {
        lab.wait_for(name, TIMEOUT, || {
            let found = mdns::resolve(lab, &format!("{name}.local"))?;
            ensure!(found == Some(expected), "{name}.local is {found:?}");
            Ok(Some(()))
        })
    };
    resolves(&lab.name().to_string(), FLOATING)?;
    resolves("photos", FLOATING)?;
    let holder = lab.board(holder);
    resolves(&holder.name(), holder.address())?;
    let advertised = docker(holder, "info --format {{.Swarm.NodeAddr}}")?;
    ensure!(advertised.trim() == holder.address().to_string(), "{advertised}");
    Ok(())
}

/// The holder keeps its carrier, so each side of the partition has a holder.
fn healed_partition_leaves_one_holder(lab: &Lab) -> Result<()> {
    let isolated = lab.board(one_holder(lab, &[1, 2, 3], FLOATING)?);
    answers_despite(lab, FLOATING, "partition", || {
        one_way::begin(isolated, Way::Received)?;
        one_way::begin(isolated, Way::Sent)
    })?;
    let both = holders(lab, &[1, 2, 3], FLOATING)?;
    one_way::end(isolated)?;
    let healed = Stopwatch::now();
    ensure!(
        both.len() == 2,
        "boards {both:?} held the address during the partition"
    );
    one_holder(lab, &[1, 2, 3], FLOATING)?;
    println!("one holder {:.2} s after the partition healed", healed.seconds());
    answers_despite(lab, FLOATING, "healed partition", || Ok(()))?;
    lab.ready()
}

/// Debian's dnsmasq as the DHCP server of the switch.
struct DhcpServer {
    process: Child,
    folder: tempfile::TempDir,
}

impl DhcpServer {
    fn start(lab: &Lab, range: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let options =
            "--no-daemon --conf-file=/dev/null --port=0 --interface=br0 --no-ping --dhcp-authoritative";
        let process = Command::new("nsenter")
            .arg(format!("--net={}", lab.switch().display()))
            .arg("/usr/sbin/dnsmasq")
            .args(words(options))
            .arg(format!("--dhcp-range={range},1h"))
            .arg(format!("--dhcp-leasefile={}/leases", folder.path().display()))
            .stdin(Stdio::null())
            .stderr(std::fs::File::create(folder.path().join("log"))?)
            .spawn()?;
        let server = Self { process, folder };
        server.logs(lab, "IP range", 1)?;
        Ok(server)
    }

    /// Waits until the log has this text so many times.
    fn logs(&self, lab: &Lab, text: &str, times: usize) -> Result<String> {
        lab.wait_for(text, TIMEOUT, || {
            let log = std::fs::read_to_string(self.folder.path().join("log"))?;
            ensure!(log.matches(text).count() >= times, "dnsmasq logged: {log}");
            Ok(Some(log))
        })
    }
}

impl Drop for DhcpServer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn every_holder_renews_the_same_lease(lab: &Lab) -> Result<()> {
    let server = DhcpServer::start(lab, "10.9.0.150,10.9.0.199")?;
    let board = lab.board(1);
    let said = lab.wait_for("a lease", TIMEOUT, || address(board, "set dhcp").map(Some))?;
    let (leased, mac) = (address_of(board)?, status(board)?["MAC"].clone());
    contains(&said, &format!("Address: {leased}"))?;
    let acknowledged = format!(
        "DHCPACK(br0) {leased} {}",
        mac.as_str().context("no MAC address")?
    );
    let before = server.logs(lab, &acknowledged, 1)?.matches(&acknowledged).count();
    let first = one_holder(lab, &[1, 2, 3], leased)?;
    ensure!(
        holders(lab, &[1, 2, 3], FLOATING)?.is_empty(),
        "the old address stays"
    );

    answers_despite(lab, leased, "stopped daemon", || {
        lab.board(first).stop()?;
        lab.wait_for("the handover", TIMEOUT, || {
            Ok(holders(lab, &[first], leased)?.is_empty().then_some(()))
        })
    })?;
    server.logs(lab, &acknowledged, before + 1)?;
    let leases = std::fs::read_to_string(server.folder.path().join("leases"))?;
    ensure!(leases.lines().count() <= 1, "{leases}");
    lab.board(first).start()?;
    lab.ready()
}

/// A new holder renews the lease at once.
fn refused_lease_is_replaced(lab: &Lab) -> Result<()> {
    let (old, new) = (address_of(lab.board(1))?, Ipv4Addr::new(10, 9, 0, 200));
    let holder = lab.board(one_holder(lab, &[1, 2, 3], old)?);
    let server = DhcpServer::start(lab, &format!("{new},{new}"))?;
    holder.stop()?;
    server.logs(lab, "DHCPNAK", 1)?;
    holder.start()?;
    lab.ready()?;
    one_holder(lab, &[1, 2, 3], new)?;
    lab.wait_for("the old address's end", TIMEOUT, || {
        Ok(holders(lab, &[1, 2, 3], old)?.is_empty().then_some(()))
    })
}

/// The DHCP server is gone by now, so the boards also show that they keep the leased address.
fn holders_lose_power(lab: &Lab) -> Result<()> {
    let address = address_of(lab.board(1))?;
    let mut on = vec![1, 2, 3];
    for event in ["power loss", "power loss without a quorum"] {
        let holder = one_holder(lab, &on, address)?;
        on.retain(|number| *number != holder);
        let holder = lab.board(holder);
        answers_despite(lab, address, event, || holder.power_off())?;
    }
    let last = lab.board(one_holder(lab, &on, address)?);
    last.power_off()?;
    // The lab's kernel outlives a power cut.
    lab::call(
        "ip",
        &["-n", last.netns(), "address", "flush", "label", "bramble-float"],
    )?;
    last.start()?;
    let since = Stopwatch::now();
    one_holder(lab, &on, address)?;
    println!(
        "a board alone holds the address {:.2} s after its start",
        since.seconds()
    );
    lab.wait_for("the page", TIMEOUT, || {
        lab.get((address, 2378).into(), "/").map(Some)
    })?;
    lab.start_all()?;
    lab.ready()?;
    one_holder(lab, &[1, 2, 3], address).map(drop)
}
