//! A lab: its boards, its switch, and who cleans up.

use std::{
    net::{SocketAddr, TcpListener},
    panic::resume_unwind,
    path::PathBuf,
    thread::{self, ScopedJoinHandle},
    time::Duration,
};

use anyhow::{Result, anyhow, bail};
use serde::{Deserialize, Serialize};

use crate::{
    Board, CommandOutput, Readiness, Response, Timeout, board,
    cargo::daemon_binary,
    cgroups::while_held,
    claim::Claim,
    clock::wait_for,
    down,
    flow::Flows,
    images,
    janitor::Janitor,
    load::{Load, Style, inside},
    logs::tail,
    net,
    parts::Failures,
    paths::{Name, netns},
    registry,
};

/// The time that boards may take to become a cluster.
const FORMING: Duration = Duration::from_secs(60);

/// Options of a lab.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Options {
    /// Number of boards.
    pub boards: usize,
    /// The daemon's binary.
    pub daemon: PathBuf,
    /// True if the boards wait for `docker swarm init` and `join` instead of forming a cluster by themselves.
    pub by_hand: bool,
    /// True if each board has its own subnet and link, with the switch as router: no multicast or broadcast passes.
    #[serde(default)]
    pub routed: bool,
}

impl Options {
    /// So many boards that form a cluster by themselves, with the daemon that `cargo build` makes.
    pub fn new(boards: usize) -> Self {
        Options {
            boards,
            daemon: daemon_binary(),
            by_hand: false,
            routed: false,
        }
    }
}

/// A lab that exists. One that the library made ends with this value, unless `LAB_KEEP` is set; one that a person made stays.
#[derive(Debug)]
pub struct Lab {
    pub(crate) name: Name,
    pub(crate) options: Options,
    pub(crate) boards: Vec<Board>,
    pub(crate) janitor: Option<Janitor>,
    pub(crate) failures: Failures,
    /// Dropped last: until then the name is taken. Labs that stay need none, as what is there of them is seen.
    pub(crate) _claim: Option<Claim>,
}

impl Lab {
    /// The lab's name.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// True if the boards wait for `docker swarm init` and `join`.
    pub fn by_hand(&self) -> bool {
        self.options.by_hand
    }

    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// A board, counted from 1.
    ///
    /// # Panics
    /// When there is no such board.
    #[track_caller]
    pub fn board(&self, number: usize) -> &Board {
        let board = number.checked_sub(1).and_then(|index| self.boards.get(index));
        let Some(board) = board else {
            panic!(
                "the lab has boards 1 to {}, and no board {number}",
                self.boards.len()
            );
        };
        board
    }

    /// All boards in order.
    pub fn boards(&self) -> &[Board] {
        &self.boards
    }

    /// Appends lines to every board's card. A daemon reads its card when it starts.
    ///
    /// # Errors
    /// When a card can't be written.
    pub fn add_to_cards(&self, lines: &str) -> Result<()> {
        self.boards.iter().try_for_each(|board| board.add_to_card(lines))
    }

    /// Starts all boards that are not running, at the same time.
    ///
    /// # Errors
    /// When one cannot be started.
    pub fn start_all(&self) -> Result<()> {
        let off = self.boards.iter().filter(|board| board.daemon_pid().is_none());
        thread::scope(|scope| {
            let starts: Vec<_> = off.map(|board| scope.spawn(move || board.start())).collect();
            let mut ended = starts.into_iter().map(ScopedJoinHandle::join);
            ended.try_for_each(|start| start.unwrap_or_else(|panic| resume_unwind(panic)))
        })
    }

    /// Cuts the power of all boards in the same moment.
    ///
    /// # Errors
    /// When something would not die.
    pub fn power_off_all(&self) -> Result<()> {
        let numbers: Vec<usize> = (1..=self.boards.len()).collect();
        down::power_off(&self.name, &numbers)
    }

    /// Does something while no process of any board moves: what is on their cards then is what a power cut would leave.
    ///
    /// # Errors
    /// When they can't be held, or those of `act`.
    pub fn frozen<T>(&self, act: impl FnOnce() -> Result<T>) -> Result<T> {
        let groups: Vec<_> = self.boards.iter().map(Board::group).collect();
        while_held(&groups, act)
    }

    /// Waits until every board sees the whole cluster.
    ///
    /// # Errors
    /// When that takes longer than a minute or a daemon does not run; with what each board lacks and the ends of the logs.
    pub fn ready(&self) -> Result<()> {
        self.watch_ready(|_| ())
    }

    /// The same, telling all boards' standing whenever it has been asked.
    ///
    /// # Errors
    /// As for [`Lab::ready`].
    pub fn watch_ready(&self, mut tell: impl FnMut(&[Readiness])) -> Result<()> {
        let waited = wait_for("the cluster", FORMING, || {
            let all = self.boards.iter();
            let standing: Vec<_> = all.map(|one| Readiness::of(one, self.boards.len())).collect();
            tell(&standing);
            let named = || self.boards.iter().map(Board::name).zip(&standing);
            if let Some((name, _)) = named().find(|(_, one)| **one == Readiness::Off) {
                // A daemon that has ended does not come back while we wait.
                return Ok(Some(Err(anyhow!("{name}'s daemon does not run"))));
            }
            match named().find(|(_, one)| **one != Readiness::Ready) {
                Some((name, lacks)) => bail!("{name}: {lacks}"),
                None => Ok(Some(Ok(()))),
            }
        });
        waited.and_then(|ended| ended).map_err(|error| {
            let logs = self.boards.iter().map(|board| {
                let log = board.log();
                format!("\n--- the end of {}\n{}", log.display(), tail(&log, 15))
            });
            let text = format!("{error:#}{}", logs.collect::<String>());
            match error.is::<Timeout>() {
                true => Timeout::error(text),
                false => anyhow!(text),
            }
        })
    }

    /// Asks until the answer is there; an error on the way is shown only if it is the last.
    ///
    /// # Errors
    /// When there is no answer after `deadline`.
    pub fn wait_for<T>(
        &self,
        what: &str,
        deadline: Duration,
        ask: impl FnMut() -> Result<Option<T>>,
    ) -> Result<T> {
        wait_for(what, deadline, ask)
    }

    /// Asks a web server from the switch, as any computer on the boards' network would.
    ///
    /// # Errors
    /// When there is no answer within two seconds.
    pub fn get(&self, to: SocketAddr, path: &str) -> Result<Response> {
        board::get(&self.name.switch(), to, path)
    }

    /// The same for the front page of a route.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn get_route(&self, to: SocketAddr, host: &str) -> Result<Response> {
        board::get_by_name(&self.name.switch(), to, host, "/")
    }

    /// Asks web servers over and over, in turn, from the switch, until [`Load::stop`].
    ///
    /// # Errors
    /// When there is no switch or nobody to ask.
    pub fn load(&self, targets: &[SocketAddr], style: Style) -> Result<Load> {
        Load::start(&self.name.switch(), targets, style)
    }

    /// Sends datagrams to `whoami`s from the switch, by so many ports to each, until [`Flows::stop`].
    ///
    /// # Errors
    /// When these are none, or more than 64 in all.
    pub fn flows(&self, targets: &[SocketAddr], each: usize) -> Result<Flows> {
        Flows::start(&self.switch(), targets, each)
    }

    /// Listens on the switch, at an address that boards and containers reach as any computer on their network.
    ///
    /// # Errors
    /// When there is no switch.
    pub fn listen(&self) -> Result<TcpListener> {
        self.on_switch(|| Ok(TcpListener::bind((net::SWITCH, 0))?))
    }

    /// Runs work on a thread in the switch's network. Sockets that it makes stay there.
    ///
    /// # Errors
    /// Those of the work, or when there is no switch.
    pub fn on_switch<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        inside(&self.switch(), work)
    }

    /// Puts an image into the lab's registry that has so many megabytes, which can't be packed. Its tag is `1`.
    ///
    /// # Errors
    /// When there is no room, or the registry does not take it.
    pub fn add_large_image(&self, repository: &str, megabytes: usize) -> Result<()> {
        registry::add(&self.name, &images::large(repository, megabytes)?)
    }

    /// Puts an image of busybox and these layers into the lab's registry, with the tag `1`. Their [blobs](images::blob) are removed.
    ///
    /// # Errors
    /// When the registry does not take it.
    pub fn add_image_of(&self, repository: &str, layers: Vec<images::Layer>) -> Result<()> {
        registry::add(&self.name, &images::above_busybox(repository, |_| Ok(layers))?)
    }

    /// Puts an image for these architectures into the lab's registry, as `NAME:1`. Each has its architecture in the file `/architecture`.
    ///
    /// # Errors
    /// When the registry does not take it.
    pub fn add_image_for(&self, name: &str, architectures: &[&str]) -> Result<()> {
        let images = images::for_architectures(&format!("library/{name}"), architectures)?;
        images
            .iter()
            .try_for_each(|image| registry::add(&self.name, image))
    }

    /// Puts an image into the lab's registry that has a program, `/bin/NAME`, from its source in Rust. Its tag is `1`.
    ///
    /// # Errors
    /// When rustc fails, or the registry does not take the image.
    pub fn add_program(&self, name: &str, source: &str) -> Result<()> {
        registry::add(&self.name, &images::program(name, source)?)
    }

    /// The file of the switch's network namespace: where other computers on the boards' network would be.
    pub fn switch(&self) -> PathBuf {
        netns(&self.name.switch())
    }

    /// Runs a docker command against the first board that answers.
    pub fn docker(&self, args: &[&str]) -> CommandOutput {
        let answers = |board: &&Board| {
            board
                .api("GET", "/_ping", None)
                .is_ok_and(|answer| answer.status == 200)
        };
        let board = self.boards.iter().find(answers);
        board.unwrap_or_else(|| self.board(1)).docker(args)
    }

    /// Takes everything away but the logs.
    ///
    /// # Errors
    /// All that could not be taken away.
    pub fn down(mut self) -> Result<()> {
        let ended = down::down(&self.name).map(drop);
        if let Some(janitor) = self.janitor.take() {
            janitor.dismiss();
        }
        ended
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if let Some(janitor) = self.janitor.take() {
            Timeout::report_pending();
            if std::env::var_os("LAB_KEEP").is_some() {
                eprintln!(
                    "LAB_KEEP: the lab {} stays up; `cargo lab down --name {0}` takes it away",
                    self.name
                );
            } else if let Err(error) = down::down(&self.name) {
                eprintln!("the lab {} did not end well: {error:#}", self.name);
            } else if thread::panicking() {
                eprintln!("the boards' logs are in {}", self.name.kept_logs().display());
            }
            janitor.dismiss();
        }
        self.failures.fail_test();
    }
}
