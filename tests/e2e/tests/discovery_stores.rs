//! Boards in subnets without multicast between them find each other by the real etcd, Consul and ZooKeeper: one story for each server.

use crate::discovery::{conditions, has_condition, is_whole, publish_a_port};
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker};
use lab::stores::{Access, Kind, PREFIX, SECRET, Server, USER};
use lab::{Board, CommandOutput, Lab, Style, must_become};
use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};

/// Classic Swarm's path below the prefix.
const PATH: &str = "docker/swarm/nodes";
/// The lab's registry, which is no board.
const STRANGER: &str = "10.9.0.1:5000";
const WRONG_SECRET: &str = "00000000-1111-2222-3333-444444444444";

#[test]
fn boards_form_a_cluster_by_etcd() -> Result<()> {
    story("discovery-etcd", Kind::Etcd)
}

#[test]
fn boards_form_a_cluster_by_consul() -> Result<()> {
    story("discovery-consul", Kind::Consul)
}

#[test]
fn boards_form_a_cluster_by_zookeeper() -> Result<()> {
    story("discovery-zk", Kind::ZooKeeper)
}

fn story(name: &str, kind: Kind) -> Result<()> {
    let lab = Lab::prepare_routed(name, 3)?;
    let server = Server::prepare(&lab, kind)?;
    let story = Story { lab, server, kind };
    story
        .lab
        .part("the server is down at the first start", || story.first_start())?;
    story
        .lab
        .part("the listing command", || story.listing_command())?;
    story
        .lab
        .part("wrong credentials and TLS options", || story.mistakes_are_named())?;
    story
        .lab
        .part("the server is killed and emptied", || story.outage())?;
    story
        .lab
        .part("a board changes its address", || story.new_address())?;
    story.lab.part("garbage and a stranger", || story.bad_entries())?;
    story.lab.part("a daemon restarts", || story.restart())?;
    story
        .lab
        .part("no TLS and no credentials", || story.open_server())?;
    for board in story.lab.boards() {
        let log = fs::read_to_string(board.log())?;
        ensure!(!log.contains(SECRET), "{} logs the secret", board.name());
    }
    Ok(())
}

struct Story {
    lab: Lab,
    server: Server,
    kind: Kind,
}

impl Story {
    fn first_start(&self) -> Result<()> {
        let (lab, address) = (&self.lab, self.server.tls());
        // The first of two servers stays down. A URL of Consul has only one.
        let servers = match self.kind {
            Kind::Consul => address.to_string(),
            Kind::Etcd | Kind::ZooKeeper => format!("{}:1,{address}", address.ip()),
        };
        let url = self.url(&servers, Some(SECRET), &self.tls("ca", Some("board")));
        lab.add_to_cards(&format!("discovery = \"{url}\""))?;
        lab.start_all()?;
        for board in lab.boards() {
            has_condition(board, "joining", "waiting for the discovery source")?;
            has_condition(board, "discovery-down", &format!("{address}: Connection refused"))?;
            let shown = conditions(board, "discovery-down")?;
            ensure!(!shown.contains(SECRET), "{shown}");
            let state = docker(board, "info --format {{.Swarm.LocalNodeState}}")?;
            ensure!(state != "active", "{} has founded a cluster", board.name());
        }
        self.server.start_empty(Access::Protected)?;
        lab.ready()?;
        publish_a_port(lab)?;
        self.has_keys_of(lab.boards())
    }

    fn listing_command(&self) -> Result<()> {
        let (plain, secure) = (self.server.plain(), self.server.tls());
        // The lab mounts this file at the board's /etc/hosts.
        let hosts = format!("echo {} store.lan >>/run/hosts", plain.ip());
        self.lab.board(1).sh(&["sh", "-c", &hosts]).ok()?;
        for (server, tls) in [
            (secure.to_string(), self.tls("ca", Some("owner"))),
            (format!("store.lan:{}", plain.port()), String::new()),
        ] {
            let listed = self.list(&server, Some(SECRET), &tls).ok()?;
            let listed: BTreeSet<String> = listed.lines().map(str::to_owned).collect();
            ensure!(listed == entries(self.lab.boards()), "{server} lists {listed:?}");
        }
        match self.kind {
            // Consul's answer for an empty list is 404, too.
            Kind::Consul => contains(&self.list(STRANGER, None, "").fails()?, "like Consul"),
            Kind::Etcd | Kind::ZooKeeper => Ok(()),
        }
    }

    fn mistakes_are_named(&self) -> Result<()> {
        let (plain_port, tls_port) = (self.server.plain().to_string(), self.server.tls().to_string());
        // ZooKeeper also admits the certificate that created a node, so this is another one.
        let tls = self.tls("ca", Some("owner"));
        let credentials = match self.kind {
            Kind::Consul => "check the token",
            Kind::Etcd | Kind::ZooKeeper => "check the user and the password",
        };
        let (other_ca, anonymous) = (self.tls("other-ca", Some("owner")), self.tls("ca", None));
        let (named_port, none) = (format!("store.lan:{}", self.server.tls().port()), String::new());
        for (server, secret, tls, advice) in [
            (&tls_port, Some(WRONG_SECRET), &tls, credentials),
            (&plain_port, None, &none, credentials),
            (
                &tls_port,
                Some(SECRET),
                &other_ca,
                "not signed by a trusted authority",
            ),
            (&named_port, Some(SECRET), &tls, "not valid for name"),
            (&tls_port, Some(SECRET), &anonymous, "kv.certfile"),
            (&tls_port, Some(SECRET), &none, "if the server expects TLS"),
            // There is no fallback to plain text.
            (&plain_port, Some(SECRET), &tls, "TLS"),
        ] {
            let error = self.list(server, secret, tls).fails()?;
            println!("{error}");
            contains(&error, advice)?;
            ensure!(!error.contains(secret.unwrap_or(SECRET)), "{error}");
        }
        Ok(())
    }

    fn outage(&self) -> Result<()> {
        let lab = &self.lab;
        let state = || {
            let tasks = docker(lab.board(1), "service ps --format {{.ID}}={{.DesiredState}} web")?;
            anyhow::Ok((tasks, docker(lab.board(1), "node ls -q")?))
        };
        let before = state()?;
        let ports: Vec<SocketAddr> = lab
            .boards()
            .iter()
            .map(|board| (board.address(), 8080).into())
            .collect();
        let gentle = Style {
            clients: 1,
            pause: std::time::Duration::from_millis(100),
            ..Style::connecting()
        };
        let load = lab.load(&ports, gentle)?;
        self.server.kill()?;
        for board in lab.boards() {
            has_condition(board, "discovery-down", "Connection refused")?;
        }
        self.server.start_empty(Access::Protected)?;
        self.has_keys_of(lab.boards())?;
        for board in lab.boards() {
            must_become("the end of the condition", TIMEOUT, || {
                let left = conditions(board, "discovery-down")?;
                ensure!(left.is_empty(), "{left}");
                Ok(())
            })?;
        }
        let tally = load.stop()?.clean()?;
        ensure!(tally.by.len() == 1, "several containers answered: {:?}", tally.by);
        let after = state()?;
        ensure!(after == before, "{before:?} has become {after:?}");
        Ok(())
    }

    /// The old entry must be withdrawn: its TTL is longer than the test waits.
    fn new_address(&self) -> Result<()> {
        self.lab
            .board(2)
            .set_address("eth0", Ipv4Addr::new(10, 9, 2, 99))?;
        self.has_keys_of(self.lab.boards())?;
        is_whole(&self.lab)
    }

    fn bad_entries(&self) -> Result<()> {
        self.server
            .put(&format!("{PREFIX}/{PATH}"), &["garbage!", STRANGER])?;
        let board = self.lab.board(1);
        has_condition(board, "discovery-entries", "garbage!")?;
        has_condition(board, "discovery-entries", &format!("strangers: {STRANGER}"))?;
        self.sees_all_boards(board)
    }

    /// The killed daemon's session still holds the key.
    fn restart(&self) -> Result<()> {
        let board = self.lab.board(3);
        board.kill()?;
        board.start()?;
        self.sees_all_boards(board)?;
        board.stop()?;
        let key = format!("{PREFIX}/{PATH}/{}:2377", board.address());
        self.lab
            .wait_for(&format!("the withdrawal of {key}"), TIMEOUT, || {
                Ok((!self.server.keys()?.contains(&key)).then_some(()))
            })
    }

    /// The other boards still send their credentials, which must work with an open server too.
    fn open_server(&self) -> Result<()> {
        let board = self.lab.board(3);
        self.server.kill()?;
        self.server.start_empty(Access::Open)?;
        // In ZooKeeper, the other boards would protect the folder if they created it.
        let url = self.url(&self.server.plain().to_string(), None, "&ttl=5s");
        let url = url.replace(&format!("/{PREFIX}?"), "?kv.path=open/nodes&");
        let card = fs::read_to_string(board.config())?;
        let kept = card.lines().filter(|line| !line.starts_with("discovery"));
        fs::write(board.config(), kept.collect::<Vec<_>>().join("\n") + "\n")?;
        board.add_to_card(&format!("discovery = \"{url}\""))?;
        board.start()?;
        let others = keys(&self.lab.boards()[..2]);
        let own = BTreeSet::from([format!("open/nodes/{}:2377", board.address())]);
        self.keys_become(&(&others | &own))?;
        // Without a daemon to withdraw it, the entry expires.
        board.kill()?;
        self.keys_become(&others)
    }

    /// `options` begins with `&`.
    fn url(&self, servers: &str, secret: Option<&str>, options: &str) -> String {
        let (login, token) = match (self.kind, secret) {
            (_, None) => (String::new(), String::new()),
            (Kind::Consul, Some(secret)) => (String::new(), format!("&token={secret}")),
            (_, Some(secret)) => (format!("{USER}:{secret}@"), String::new()),
        };
        let scheme = match self.kind {
            Kind::Etcd => "etcd",
            Kind::Consul => "consul",
            Kind::ZooKeeper => "zk",
        };
        format!("{scheme}://{login}{servers}/{PREFIX}?heartbeat=2s{token}{options}")
    }

    /// The options for TLS with an authority and a client certificate.
    fn tls(&self, authority: &str, client: Option<&str>) -> String {
        let folder = self.server.certificates().display();
        let identity =
            client.map(|name| format!("&kv.certfile={folder}/{name}.pem&kv.keyfile={folder}/{name}.key"));
        format!(
            "&kv.cacertfile={folder}/{authority}.pem{}",
            identity.unwrap_or_default()
        )
    }

    fn list(&self, server: &str, secret: Option<&str>, tls: &str) -> CommandOutput {
        let url = self.url(server, secret, tls);
        bramble(self.lab.board(1), &["discovery", "--timeout", "30s", &url])
    }

    fn has_keys_of(&self, boards: &[Board]) -> Result<()> {
        self.keys_become(&keys(boards))
    }

    /// A board gives a withdrawal only 2 s, so a miss counts as a timeout.
    fn keys_become(&self, expected: &BTreeSet<String>) -> Result<()> {
        self.lab.wait_for("the server's keys", TIMEOUT, || {
            let keys = self.server.keys()?;
            ensure!(keys == *expected, "{keys:?} instead of {expected:?}");
            Ok(Some(()))
        })
    }

    /// Waits until the source is up for a board's daemon, and lists every board.
    fn sees_all_boards(&self, board: &Board) -> Result<()> {
        must_become("the daemon's listing", TIMEOUT, || {
            let socket = board.socket();
            let listing = bramble(board, &["discovery", "--api", &socket.to_string_lossy()]).ok()?;
            contains(&listing, " is up")?;
            let all = entries(self.lab.boards());
            all.iter().try_for_each(|entry| contains(&listing, entry))
        })
    }
}

fn entries(boards: &[Board]) -> BTreeSet<String> {
    boards
        .iter()
        .map(|board| format!("{}:2377", board.address()))
        .collect()
}

fn keys(boards: &[Board]) -> BTreeSet<String> {
    let key = |entry| format!("{PREFIX}/{PATH}/{entry}");
    entries(boards).into_iter().map(key).collect()
}
