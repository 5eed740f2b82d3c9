//! Load: clients that ask web servers over and over, and count.
//!
//! Bounded in number and in time, whatever the caller forgets. A client is a thread that has gone into the
//! namespace which it asks from.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpStream},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::{Context, Result, anyhow, ensure};
use nix::sched::{CloneFlags, setns};
use verdict::{Kind, Note};

use crate::{
    clock::{Stopwatch, patience},
    paths,
};

/// No load lasts longer.
pub(crate) const LONGEST: Duration = Duration::from_secs(1800);
/// The time that one request may take before it counts as failed.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Failures that are kept as text.
const MOST_WORDS: usize = 20;

/// The behaviour of clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Style {
    /// Number of clients at the same time.
    pub clients: usize,
    /// True if a connection is used for as many requests as the server allows.
    pub keep_alive: bool,
    /// A client's pause between two requests.
    pub pause: Duration,
    /// The requests' `Host`.
    pub host: &'static str,
}

impl Style {
    /// Four clients, each with a connection that it keeps. They ask some 300 times a second, and leave the processors to the boards.
    pub fn keeping() -> Self {
        Style {
            clients: 4,
            keep_alive: true,
            pause: Duration::from_millis(10),
            host: "load",
        }
    }

    /// Four clients that connect for each request.
    pub fn connecting() -> Self {
        Style {
            keep_alive: false,
            ..Style::keeping()
        }
    }
}

/// The result: counts of answers and failures.
#[derive(Debug, Clone, Default)]
pub struct Tally {
    /// Requests that were answered with 200.
    pub answered: u64,
    /// Those that were not.
    pub failed: u64,
    /// The first of them in words, with the seconds since the load began.
    pub failures: Vec<String>,
    /// Counts of answers, by their first line.
    pub by: BTreeMap<String, u64>,
    /// Counts of answers, by their second line.
    pub seen_as: BTreeMap<String, u64>,
    /// The slowest answer.
    pub slowest: Duration,
    /// Seconds from the load's beginning to the last failure.
    pub last_failure: Option<f64>,
}

impl Tally {
    /// The same if nothing failed and something was answered.
    ///
    /// # Errors
    /// Otherwise, with what failed.
    pub fn clean(self) -> Result<Self> {
        ensure!(
            self.failed == 0 && self.answered > 0,
            "{} of {} requests failed:\n  {}",
            self.failed,
            self.failed + self.answered,
            self.failures.join("\n  ")
        );
        Ok(self)
    }

    fn add(&mut self, other: Self) {
        self.answered += other.answered;
        self.failed += other.failed;
        self.failures.extend(other.failures);
        self.failures.truncate(MOST_WORDS);
        for (from, to) in [(other.by, &mut self.by), (other.seen_as, &mut self.seen_as)] {
            for (answer, count) in from {
                *to.entry(answer).or_default() += count;
            }
        }
        self.slowest = self.slowest.max(other.slowest);
        let last = [self.last_failure, other.last_failure].into_iter().flatten();
        self.last_failure = last.reduce(f64::max);
    }
}

/// Clients at work.
#[derive(Debug)]
pub struct Load {
    stop: Arc<AtomicBool>,
    has_failed: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Result<Tally>>>,
}

impl Load {
    /// Starts the clients.
    pub(crate) fn start(namespace: &str, targets: &[SocketAddr], style: Style) -> Result<Self> {
        ensure!(!targets.is_empty(), "nobody to ask");
        let stop = Arc::new(AtomicBool::new(false));
        let has_failed = Arc::new(AtomicBool::new(false));
        let mut clients = Vec::new();
        for number in 0..style.clients.min(64) {
            let place = paths::netns(namespace);
            let mut client = Client {
                next: number,
                stop: stop.clone(),
                has_failed: has_failed.clone(),
                ..Client::new(targets, style)
            };
            clients.push(thread::spawn(move || {
                inside(&place, move || {
                    client.work();
                    Ok(client.tally)
                })
            }));
        }
        Ok(Load {
            stop,
            has_failed,
            clients,
        })
    }

    /// Ends all clients and adds up.
    ///
    /// # Errors
    /// When a client could not begin, or ended before.
    pub fn stop(mut self) -> Result<Tally> {
        let is_over = self.clients.iter().any(JoinHandle::is_finished);
        self.stop.store(true, Ordering::Relaxed);
        let mut sum = Tally::default();
        for client in self.clients.drain(..) {
            sum.add(client.join().map_err(|_| anyhow!("a client panicked"))??);
        }
        ensure!(
            !is_over,
            "the load ended after {LONGEST:?}, before it was stopped"
        );
        Ok(sum)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // The test has ended before `stop`, perhaps with a timeout: a retry would hide these failures.
        if !self.clients.is_empty() && self.has_failed.load(Ordering::Relaxed) {
            Note::write(
                Kind::WrongValue,
                "requests of a load failed before the test ended",
            );
        }
    }
}

struct Client {
    targets: Vec<SocketAddr>,
    next: usize,
    style: Style,
    since: Stopwatch,
    tally: Tally,
    stop: Arc<AtomicBool>,
    has_failed: Arc<AtomicBool>,
}

impl Client {
    fn new(targets: &[SocketAddr], style: Style) -> Self {
        Client {
            targets: targets.to_vec(),
            next: 0,
            style,
            since: Stopwatch::now(),
            tally: Tally::default(),
            stop: Arc::default(),
            has_failed: Arc::default(),
        }
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "a thread of its own, with no runtime to block"
    )]
    fn work(&mut self) {
        let mut kept: Option<BufReader<TcpStream>> = None;
        while !self.stop.load(Ordering::Relaxed) && self.since.elapsed() < LONGEST {
            let target = self.targets[self.next % self.targets.len()];
            let begun = Stopwatch::now();
            match self.ask(target, kept.take()) {
                Ok((answer, open)) => {
                    let mut lines = answer.lines().map(str::to_owned);
                    let line = lines.next().unwrap_or_default();
                    *self.tally.by.entry(line).or_default() += 1;
                    let line = lines.next().unwrap_or_default();
                    *self.tally.seen_as.entry(line).or_default() += 1;
                    self.tally.answered += 1;
                    self.tally.slowest = self.tally.slowest.max(begun.elapsed());
                    kept = open;
                }
                Err(error) => {
                    let at = self.since.seconds();
                    self.has_failed.store(true, Ordering::Relaxed);
                    self.tally.failed += 1;
                    self.tally.last_failure = Some(at);
                    if self.tally.failures.len() < MOST_WORDS {
                        let words = format!("{at:.2} s, {:.2} s long, {target}: {error:#}", begun.seconds());
                        self.tally.failures.push(words);
                    }
                }
            }
            if kept.is_none() {
                self.next += 1;
            }
            thread::sleep(self.style.pause);
        }
    }

    /// One request; the answer's body, and the connection if it may be used again.
    fn ask(
        &self,
        target: SocketAddr,
        kept: Option<BufReader<TcpStream>>,
    ) -> Result<(String, Option<BufReader<TcpStream>>)> {
        let mut stream = match kept {
            Some(stream) => stream,
            None => BufReader::new(connect(target).context("cannot connect")?),
        };
        let connection = if self.style.keep_alive {
            "keep-alive"
        } else {
            "close"
        };
        let host = self.style.host;
        let head = format!("GET / HTTP/1.1\r\nHost: {host}\r\nConnection: {connection}\r\n\r\n");
        stream
            .get_mut()
            .write_all(head.as_bytes())
            .context("cannot send the request")?;
        let (mut length, mut open, mut first) = (0_usize, self.style.keep_alive, true);
        loop {
            let mut line = String::new();
            let read = stream.read_line(&mut line).context("reading the answer's head")?;
            ensure!(read > 0, "the connection ended before the answer");
            if std::mem::take(&mut first) {
                ensure!(line.starts_with("HTTP/1.1 200"), "answered {}", line.trim_end());
            }
            let line = line.trim_end().to_ascii_lowercase();
            if line.is_empty() {
                break;
            }
            if let Some(number) = line.strip_prefix("content-length:") {
                length = number.trim().parse().context("content-length")?;
            }
            open &= line != "connection: close";
        }
        ensure!(length < 1 << 20, "an answer of {length} bytes");
        let mut body = vec![0; length];
        stream.read_exact(&mut body).context("reading the answer")?;
        let body = String::from_utf8_lossy(&body).into_owned();
        Ok((body, open.then_some(stream)))
    }
}

/// Asks one web server so often, one request after the other on one connection, from inside of a network namespace's file;
/// how long that took.
///
/// # Errors
/// When a request fails.
pub fn in_turn(from: &Path, target: SocketAddr, requests: u32) -> Result<Duration> {
    inside(from, move || {
        let client = Client::new(&[target], Style::keeping());
        let mut kept = Some(BufReader::new(connect(target)?));
        let since = Stopwatch::now();
        for _ in 0..requests {
            kept = client.ask(target, kept)?.1;
            ensure!(kept.is_some(), "the server closed the connection");
        }
        Ok(since.elapsed())
    })
}

/// Fetches so many bytes from a `whoami`, from inside of a network namespace's file; how long that took.
///
/// # Errors
/// When fewer come.
pub fn fetch(from: &Path, target: SocketAddr, bytes: u64) -> Result<Duration> {
    inside(from, move || {
        let mut stream = connect(target)?;
        let since = Stopwatch::now();
        let head = format!("GET /bytes/{bytes} HTTP/1.1\r\nHost: load\r\nConnection: close\r\n\r\n");
        stream.write_all(head.as_bytes())?;
        let mut buffer = vec![0; 1 << 18];
        let mut got = 0;
        loop {
            match stream.read(&mut buffer)? {
                0 => break,
                read => got += read as u64,
            }
        }
        ensure!(got >= bytes, "{got} of {bytes} bytes came");
        Ok(since.elapsed())
    })
}

/// Does something in a thread that has entered a network namespace.
///
/// # Errors
/// Those of the work, or when there is no such namespace.
pub fn inside<T: Send + 'static>(
    namespace: &Path,
    act: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let place =
        File::open(namespace).with_context(|| format!("no network namespace {}", namespace.display()))?;
    let there = thread::spawn(move || {
        setns(place, CloneFlags::CLONE_NEWNET)?;
        act()
    });
    there.join().map_err(|_| anyhow!("a client panicked"))?
}

fn connect(target: SocketAddr) -> std::io::Result<TcpStream> {
    let timeout = patience(TIMEOUT);
    let stream = TcpStream::connect_timeout(&target, timeout)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    Ok(stream)
}
