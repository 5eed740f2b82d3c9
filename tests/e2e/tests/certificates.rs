//! Certificates of routes: from the local authority, and from a real ACME server by HTTP-01 and DNS-01.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use lab::acme::{KEY, KEY_NAME, Servers};
use lab::ask::{TIMEOUT, bramble, contains, docker, leader, settled, words};
use lab::{Board, CommandOutput, Lab, Stopwatch, call, wait_for};
use serde_json::Value;
use std::fs;
use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

const SWITCH: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The lifetime of Pebble's certificates in seconds, so that the test sees renewals.
const LIFETIME: u32 = 30;
const LOCAL: &str = "album.local";
const BY_HTTP: &str = "shop.example.test";
const BY_DNS: &str = "wiki.home.example.test";
/// The name server does not know it.
const UNKNOWN: &str = "gone.example.test";
/// Its first order ends with the leader.
const INTERRUPTED: &str = "late.example.test";

#[test]
fn certificates_are_issued_renewed_and_served() -> Result<()> {
    let lab = Lab::up("e2e-certificates", 3)?;
    certificates(&lab)
}

pub fn certificates(lab: &Lab) -> Result<()> {
    let servers = Servers::start(lab, &["shop", "late"], LIFETIME)?;
    let site = Site {
        lab,
        router: Router::start(lab)?,
        servers,
    };
    let label = format!("bramble.route={LOCAL},{BY_HTTP},{BY_DNS},{UNKNOWN}");
    docker(
        lab.board(1),
        &format!("service create -d --name album -l {label} nginx:1.10"),
    )?;
    settled(lab, lab.board(1), "album", 1)?;
    let parts = || {
        site.lab.part("the local authority", || site.local_authority())?;
        site.lab.part("ACME", || site.acme())?;
        let first = [site.expiry(BY_HTTP)?, site.expiry(BY_DNS)?];
        site.lab.part("clients", || site.clients())?;
        site.lab.part("failover", || site.failover())?;
        site.lab.part("renewal", || site.renewal(&first))
    };
    parts().with_context(|| {
        let status = bramble(lab.board(1), &["https"]).ok().unwrap_or_default();
        format!("{status}\n{}", site.servers.log_end())
    })?;
    bramble(lab.board(1), &["https", "off"]).ok()?;
    docker(lab.board(1), "service rm album").map(drop)
}

struct Site<'a> {
    lab: &'a Lab,
    servers: Servers,
    router: Router,
}

impl Site<'_> {
    fn authority(&self) -> PathBuf {
        self.servers.file("local-authority.pem")
    }

    fn fetch(&self, authority: &Path, name: &str, address: Ipv4Addr, port: u16) -> CommandOutput {
        let (place, url) = (
            format!("{name}:{port}:{address}"),
            format!("https://{name}:{port}/"),
        );
        self.servers.curl(authority, &["--resolve", &place, &url])
    }

    fn served_by_all(&self, authority: &Path, name: &str) -> Result<()> {
        self.lab.boards().iter().try_for_each(|board| {
            wait_for(&format!("{name} at {}", board.name()), TIMEOUT, || {
                self.fetch(authority, name, board.address(), 443)
                    .ok()
                    .map(|_| Some(()))
            })
        })
    }

    fn expiry(&self, name: &str) -> Result<String> {
        let certificate = certificate(self.lab.board(1), name)?;
        let end = certificate["NotAfter"].as_str().map(str::to_owned);
        end.with_context(|| format!("no certificate: {certificate}"))
    }

    fn local_authority(&self) -> Result<()> {
        let board = self.lab.board(2);
        let from_page = wait_for("the authority on the page", TIMEOUT, || {
            let url = format!("http://{}:2378/routes-authority.crt", board.address());
            self.servers
                .curl(&self.servers.issuing_root(), &[&url])
                .ok()
                .map(Some)
        })?;
        ensure!(from_page == bramble(board, &["https", "authority"]).ok()?);
        fs::write(self.authority(), from_page)?;
        self.served_by_all(&self.authority(), LOCAL)?;
        has_condition(board, "no-certificate")
    }

    fn set_up(&self, directory: &str, key: &str) -> Result<String> {
        let (root, file) = (self.servers.server_authority(), self.servers.file("tsig"));
        fs::write(&file, format!("{key}\n"))?;
        let line = format!(
            "https acme --directory {directory} --email ann@example.test --domain home.example.test --dns rfc2136 \
             --dns-server ns.example.test --key-name {KEY_NAME}"
        );
        let files = [
            "--root",
            &root.to_string_lossy(),
            "--secret-file",
            &file.to_string_lossy(),
        ];
        bramble(self.lab.board(2), &[&words(&line)[..], &files].concat()).fails()
    }

    fn acme(&self) -> Result<()> {
        let (directory, root) = (self.servers.directory(), self.servers.issuing_root());
        contains(&self.set_up(&format!("{directory}x"), KEY)?, "is not ACME")?;
        let began = Stopwatch::now();
        let said = self.set_up(&directory, "d3Jvbmcga2V5")?;
        contains(
            &said,
            "*.home.example.test: the name server ns.example.test refused the update: the signature is wrong",
        )?;
        contains(&said, &format!("{UNKNOWN}: the ACME server refused"))?;
        self.served_by_all(&root, BY_HTTP)?;
        println!(
            "HTTP-01, until all boards serve the certificate: {:.1} s",
            began.seconds()
        );
        let began = Stopwatch::now();
        let said = self.set_up(&directory, KEY)?;
        ensure!(!said.contains("refused the update"), "{said}");
        self.served_by_all(&root, BY_DNS)?;
        println!(
            "DNS-01, until all boards serve the certificate: {:.1} s",
            began.seconds()
        );
        let board = self.lab.board(3);
        println!("{}", bramble(board, &["https"]).ok()?);
        has_condition(board, &format!("ordering a certificate for {UNKNOWN} failed"))?;
        let shown = board.api("GET", "/bramble/https", None)?.json()?.to_string();
        ensure!(!shown.contains(KEY) && !shown.contains("PRIVATE KEY"), "{shown}");
        Ok(())
    }

    /// The cluster never hands out its authority's key, so the forgeries come from a second authority with the same constraints.
    fn clients(&self) -> Result<()> {
        let (now, second) = (
            pki::Clock::system().now(),
            self.servers.file("second-authority.pem"),
        );
        let authority = pki::routes::authority("second", now)?;
        fs::write(&second, &authority.chain)?;
        ensure!(constraints(&second)? == constraints(&self.authority())?);
        let serve = |name: &str, port| {
            let signed = pki::routes::sign(&authority, name, now)?;
            let issued = pki::access::Issued {
                certificate: signed.chain,
                key: signed.key,
                id: String::new(),
                not_after: signed.not_after,
            };
            let config = pki::access::open_server_config(&authority.chain, &issued, &pki::Clock::system())?;
            Listener::start(self.lab, port, move |stream| {
                let connection = rustls::ServerConnection::new(config.clone())?;
                let mut stream = rustls::StreamOwned::new(connection, stream);
                read_head(&mut stream)?;
                stream.write_all(
                    b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 2\r\n\r\nok",
                )?;
                Ok(stream.flush()?)
            })
        };
        let _servers = [
            serve("own.lan", 8443)?,
            serve("bank.test", 8444)?,
            serve("10.9.0.1", 8445)?,
        ];
        self.fetch(&second, "own.lan", SWITCH, 8443).ok()?;
        contains(
            &self.fetch(&second, "bank.test", SWITCH, 8444).fails()?,
            "permitted subtree violation",
        )?;
        contains(
            &self.fetch(&second, "10.9.0.1", SWITCH, 8445).fails()?,
            "excluded subtree violation",
        )?;

        let board = self.lab.board(3).address();
        let hosts = format!(
            "MAP own.lan {SWITCH}, MAP bank.test {SWITCH}, MAP *.local {board}, MAP *.example.test {board}"
        );
        let authorities = [self.authority(), second, self.servers.issuing_root()];
        let mut browser = Browser::trusting(self.lab, &authorities, &hosts)?;
        for host in [LOCAL, BY_HTTP, BY_DNS, "own.lan:8443"] {
            let url = format!("https://{host}/");
            wait_for(&url, TIMEOUT, || browser.go(&url).map(Some))?;
        }
        for url in ["https://bank.test:8444/", "https://10.9.0.1:8445/"] {
            let refusal = browser
                .go(url)
                .err()
                .with_context(|| format!("Chromium accepts {url}"))?;
            println!("{refusal}");
            contains(&refusal.to_string(), "ERR_CERT_")?;
        }
        Ok(())
    }

    fn failover(&self) -> Result<()> {
        let number = leader(self.lab, self.lab.board(1))?;
        let (old, other) = (self.lab.board(number), self.lab.board(number % 3 + 1));
        self.router.target.store(other.address().into(), SeqCst);
        let failure = certificate(other, UNKNOWN)?;
        ensure!(failure["RetryAt"].is_string(), "{failure}");
        let label = format!("bramble.route={LOCAL},{BY_HTTP},{BY_DNS},{UNKNOWN},{INTERRUPTED}");
        docker(other, &format!("service update -d --label-add {label} album"))?;
        let path = wait_for("Pebble's request", TIMEOUT, || Ok(self.router.held.get()))?;
        for board in self.lab.boards() {
            let (host, url) = (
                format!("Host: {INTERRUPTED}"),
                format!("http://{}{path}", board.address()),
            );
            let answer = self
                .servers
                .curl(&self.authority(), &["--header", &host, &url])
                .ok()?;
            contains(&answer, path.rsplit('/').next().unwrap_or_default())?;
        }
        old.kill()?;
        let began = Stopwatch::now();
        self.router.holds.store(false, SeqCst);
        wait_for("the interrupted order", TIMEOUT, || {
            let root = self.servers.issuing_root();
            self.fetch(&root, INTERRUPTED, other.address(), 443)
                .ok()
                .map(Some)
        })?;
        println!(
            "from the leader's end to the certificate: {:.1} s",
            began.seconds()
        );
        let later = certificate(other, UNKNOWN)?;
        ensure!(later == failure, "the backoff was {failure}, and is {later}");
        self.fetch(&self.authority(), LOCAL, old.address(), 443).ok()?;
        old.start()?;
        self.lab.ready()?;
        self.served_by_all(&self.servers.issuing_root(), INTERRUPTED)
    }

    fn renewal(&self, first: &[String; 2]) -> Result<()> {
        for (name, first) in [BY_HTTP, BY_DNS].into_iter().zip(first) {
            wait_for(&format!("the renewal of {name}"), TIMEOUT, || {
                Ok((self.expiry(name)? > *first).then_some(()))
            })?;
            let first = first.replace(['-', ':', 'T', 'Z'], "");
            for board in self.lab.boards() {
                wait_for(
                    &format!("the new certificate at {}", board.name()),
                    TIMEOUT,
                    || Ok((self.presented_expiry(board, name)? > first).then_some(())),
                )?;
            }
        }
        bramble(self.lab.board(1), &["https", "renew", BY_DNS]).ok()?;
        wait_for("the removal of all TXT records", TIMEOUT, || {
            let records = self.servers.records("TXT", "_acme-challenge.home.example.test")?;
            Ok(records.is_empty().then_some(()))
        })
    }

    /// The end of the certificate that a board presents, as digits from the year to the second.
    fn presented_expiry(&self, board: &Board, name: &str) -> Result<String> {
        let (place, url) = (
            format!("{name}:443:{}", board.address()),
            format!("https://{name}/"),
        );
        let arguments = [
            "--resolve",
            &place,
            "--output",
            "/dev/null",
            "--write-out",
            "%{certs}",
            &url,
        ];
        let said = self.servers.curl(&self.servers.issuing_root(), &arguments).ok()?;
        let end = said.lines().find_map(|line| line.strip_prefix("Expire date:"));
        let end = end.with_context(|| format!("no expiry in {said}"))?;
        Ok(call("date", &["--utc", "--date", end, "+%Y%m%d%H%M%S"])?
            .trim()
            .to_owned())
    }
}

fn certificate(board: &Board, name: &str) -> Result<Value> {
    let status = board.api("GET", "/bramble/https", None)?.ok()?.json()?;
    let mut routes = status["Routes"].as_array().into_iter().flatten();
    let route = routes.find(|route| route["Name"] == name);
    Ok(route.with_context(|| format!("no route {name}"))?["Certificate"].clone())
}

fn has_condition(board: &Board, text: &str) -> Result<()> {
    wait_for("the condition", TIMEOUT, || {
        let all = board.api("GET", "/bramble/conditions", None)?.json()?;
        contains(&all.to_string(), text).map(Some)
    })
}

fn constraints(authority: &Path) -> Result<String> {
    let file = authority.to_string_lossy();
    call(
        "openssl",
        &["x509", "-noout", "-ext", "nameConstraints", "-in", &file],
    )
}

fn read_head(stream: impl Read) -> io::Result<String> {
    let (mut reader, mut head) = (BufReader::new(stream), String::new());
    while reader.read_line(&mut head)? > 2 {}
    Ok(head)
}

/// A TCP server on the switch, which ends with this value.
struct Listener(Arc<AtomicBool>);

impl Listener {
    fn start(
        lab: &Lab,
        port: u16,
        serve: impl Fn(TcpStream) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Self> {
        let (ended, serve) = (Arc::<AtomicBool>::default(), Arc::new(serve));
        let listener = Self(ended.clone());
        // New threads inherit the network namespace.
        lab.on_switch(move || {
            let socket = TcpListener::bind((SWITCH, port))?;
            socket.set_nonblocking(true)?;
            thread::spawn(move || {
                while !ended.load(SeqCst) {
                    let Ok((stream, _)) = socket.accept() else {
                        lab::pause();
                        continue;
                    };
                    let serve = serve.clone();
                    thread::spawn(move || {
                        stream.set_read_timeout(Some(Duration::from_secs(10)))?;
                        serve(stream)
                    });
                }
            });
            Ok(())
        })?;
        Ok(listener)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

/// A home router that forwards port 80 to one board. While it `holds`, requests for [`INTERRUPTED`] wait.
struct Router {
    target: Arc<AtomicU32>,
    holds: Arc<AtomicBool>,
    /// The path of the first request that waited.
    held: Arc<OnceLock<String>>,
    _listener: Listener,
}

impl Router {
    fn start(lab: &Lab) -> Result<Self> {
        let target = Arc::new(AtomicU32::new(lab.board(3).address().into()));
        let (holds, held) = (
            Arc::new(AtomicBool::new(true)),
            Arc::<OnceLock<String>>::default(),
        );
        let (to, is_holding, first) = (target.clone(), holds.clone(), held.clone());
        let listener = Listener::start(lab, 80, move |mut client| {
            let head = read_head(&client)?;
            if head.contains(INTERRUPTED) {
                first.get_or_init(|| head.split(' ').nth(1).unwrap_or_default().to_owned());
                wait_for("the leader's end", TIMEOUT, || {
                    Ok((!is_holding.load(SeqCst)).then_some(()))
                })?;
            }
            let mut board = TcpStream::connect((Ipv4Addr::from(to.load(SeqCst)), 80))?;
            board.set_read_timeout(Some(Duration::from_secs(10)))?;
            board.write_all(head.as_bytes())?;
            io::copy(&mut board, &mut client)?;
            Ok(())
        })?;
        Ok(Self {
            target,
            holds,
            held,
            _listener: listener,
        })
    }
}
