//! Connections that stay open: from the LAN, through each board, to a container on the next board. None may be reset while its program lives.

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use lab::ask::{docker, words_with};
use lab::{Lab, Stopwatch};

use super::health::Health;

/// The container on board N has the port N after this one.
const PORT: u16 = 8110;
/// Greets each connection with an id of this start of the program, and then echoes.
const SERVER: &str =
    r#"life=$(cat /proc/sys/kernel/random/uuid); exec nc -ll -p 80 -e sh -c "echo $life; cat""#;
/// Between two bytes on a connection.
const PAUSE: Duration = Duration::from_millis(300);

/// The greeting.
type Life = [u8; 37];

/// Starts the containers.
pub fn begin(lab: &Lab) -> Result<()> {
    for (board, port) in lab.boards().iter().zip(PORT + 1..) {
        let run = format!(
            "run -d --init --restart always --name held-{port} -p {port}:80 -e constraint:node=={} busybox sh -c",
            board.name()
        );
        lab.board(1).docker(&words_with(&run, SERVER)).ok()?;
    }
    Ok(())
}

/// Removes the containers that are left.
pub fn end(lab: &Lab) {
    for port in (PORT + 1..).take(lab.boards().len()) {
        let _ = docker(lab.board(1), &format!("rm -f held-{port}"));
    }
}

#[derive(Default)]
struct Tally {
    /// Silences of more than a second after which a connection went on.
    bridged: usize,
    /// Connections that ended with a board's power, address or program.
    excused: usize,
    reset: Vec<String>,
}

/// The clients, one for each board.
pub struct Held {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<Tally>>>,
}

impl Held {
    pub fn start(lab: &Lab, health: &Health, since: Stopwatch) -> Self {
        let (stop, boards) = (Arc::<AtomicBool>::default(), lab.boards().len());
        let threads = (1..=boards).map(|by| {
            let (name, stop, health) = (lab.name().clone(), stop.clone(), health.clone());
            thread::spawn(move || hold(&Lab::open(name)?, [by, by % boards + 1], &stop, &health, since))
        });
        Self {
            threads: threads.collect(),
            stop,
        }
    }

    /// Ends the clients, and fails if a connection was reset. Returns a line for the report.
    pub fn stop(mut self) -> Result<String> {
        self.stop.store(true, Ordering::Relaxed);
        let (mut bridged, mut excused) = (0, 0);
        for thread in self.threads.drain(..) {
            let tally = thread.join().map_err(|_| anyhow!("a client panicked"))??;
            ensure!(
                tally.reset.is_empty(),
                "connections to a program that stayed were reset: {:?}",
                tally.reset
            );
            (bridged, excused) = (bridged + tally.bridged, excused + tally.excused);
        }
        Ok(format!(
            "open connections outlived {bridged} silences; {excused} ended with a board's power, address or program, and none otherwise"
        ))
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

fn connect(lab: &Lab, [by, to]: [usize; 2]) -> Result<(TcpStream, Life)> {
    let address = SocketAddr::from((lab.board(by).address(), PORT + u16::try_from(to)?));
    let mut stream = lab.on_switch(move || Ok(TcpStream::connect_timeout(&address, PAUSE)?))?;
    stream.set_read_timeout(Some(PAUSE))?;
    let mut life = [0; _];
    stream.read_exact(&mut life)?;
    Ok((stream, life))
}

#[expect(
    clippy::disallowed_methods,
    reason = "a thread of its own, with no runtime to block"
)]
fn hold(
    lab: &Lab,
    boards: [usize; 2],
    stop: &AtomicBool,
    health: &Health,
    since: Stopwatch,
) -> Result<Tally> {
    let (mut tally, mut open) = (Tally::default(), None);
    // Whether a reset was wrong only shows in the next greeting.
    let mut broken: Option<(Life, String)> = None;
    let mut heard = Stopwatch::now();
    while !stop.load(Ordering::Relaxed) {
        thread::sleep(PAUSE);
        if health.ends_connections(boards) {
            tally.excused += usize::from(open.take().is_some());
            continue;
        }
        let Some((stream, life)) = &mut open else {
            open = connect(lab, boards).ok();
            heard = Stopwatch::now();
            match open.as_ref().and_then(|(_, now)| Some((now, broken.take()?))) {
                Some((now, (before, how))) if *now == before => tally.reset.push(how),
                Some(_) => tally.excused += 1,
                None => {}
            }
            continue;
        };
        match stream.write_all(b"x").and_then(|()| stream.read(&mut [0; 256])) {
            Ok(1..) => {
                tally.bridged += usize::from(heard.elapsed() > Duration::from_secs(1));
                heard = Stopwatch::now();
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            _ if health.ends_connections(boards) => {}
            end => {
                let [by, to] = boards;
                broken = Some((
                    *life,
                    format!(
                        "at {:.1} s, by board-{by} to board-{to}: {end:?}",
                        since.seconds()
                    ),
                ));
                open = None;
            }
        }
    }
    Ok(tally)
}
