//! `cargo lab chaos`

mod client;
mod health;
mod held;
mod journals;
mod kinds;
mod large;
mod ledger;
mod losses;
mod memory;
mod notes;
mod operator;
mod outcome;
mod random;
mod results;
mod slow_work;
mod watch;

use std::{fs, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, ValueEnum};
use lab::{
    Board, Lab, Options, Stopwatch,
    ask::{TIMEOUT, docker, settled},
    patience,
};

use super::{build::Build, setup::Setup};
use client::Clients;
use health::Health;
use held::Held;
use journals::Writers;
use kinds::{Event, Kind, MOST_BOARDS};
use losses::Losses;
use operator::Operator;
use outcome::Outcome;
use random::event;
use watch::{SERVICES, Seen, Watch};

/// The cluster must be whole so long after the last fault.
const WHOLE: Duration = Duration::from_secs(30);
/// So often all faults end, to see whether it is: one that stands still is noticed with what made it so.
const ROUND: Duration = Duration::from_secs(150);
/// At least so many times: the first third shows how much memory a daemon takes.
const ROUNDS: u32 = 8;
/// The operator starts a command before every so many faults.
const FAULTS_PER_COMMAND: u64 = 2;
/// A run of so many minutes has enough operations to judge how they end.
const LONG_RUN: f64 = 10.0;
/// In kB. A board with 1 GB has no room for a daemon that takes more.
const MOST_MEMORY: u64 = 300_000;

/// Inject random faults under load, and check that no acknowledged write is lost and no task leaves a board that is well
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab chaos                                    five minutes of everything\n  \
    cargo lab chaos --minutes 30 --seed 7              half an hour; the same seed gives the same faults in the same order\n  \
    cargo lab chaos --only kill --only power           only these faults\n  \
    cargo lab chaos --without power-all --boards 5\n  \
    LAB_KEEP=1 cargo lab chaos --seed 7                the cluster stays up, also after a failure: cargo lab sh 1 --name chaos")]
pub struct Chaos {
    /// How long to inject faults
    #[arg(long, default_value = "5")]
    minutes: f64,
    /// Seed of the random choices: kinds of faults, times and boards
    #[arg(long, default_value = "1")]
    seed: u64,
    /// Number of boards, at most 5
    #[arg(long, default_value = "3")]
    boards: usize,
    /// The lab's name; runs with different names can run concurrently
    #[arg(long, default_value = "chaos")]
    name: String,
    /// Only this kind of fault; can be repeated
    #[arg(long, value_name = "KIND")]
    only: Vec<Kind>,
    /// Skip this kind of fault; can be repeated
    #[arg(long, value_name = "KIND")]
    without: Vec<Kind>,
}

impl Chaos {
    pub fn run(self) -> Result<()> {
        let kinds = self.kinds()?;
        ensure!(
            (1..=MOST_BOARDS).contains(&self.boards),
            "1 to {MOST_BOARDS} boards"
        );
        Setup {}.run()?;
        Build {}.run()?;
        let lab = Lab::owned(&self.name, Options::new(self.boards))?;
        kinds::prepare(&lab, &kinds)?;
        lab.start_all()?;
        lab.ready()?;
        for (name, port, options) in SERVICES {
            let create = format!("service create -d --name {name} --publish {port}:80 {options}");
            docker(
                lab.board(1),
                &format!("{create} --replicas {} whoami", self.boards),
            )?;
            settled(&lab, lab.board(1), name, self.boards)?;
        }
        notes::begin(&lab)?;
        journals::begin(&lab)?;
        held::begin(&lab)?;
        let ended = self.live(&lab, &kinds);
        ended.with_context(|| {
            let minutes = self.minutes;
            format!(
                "seed {}; the same again: cargo lab chaos --minutes {minutes} --seed {}{}",
                self.seed,
                self.seed,
                self.options()
            )
        })
    }

    fn kinds(&self) -> Result<Vec<Kind>> {
        let chosen =
            |kind: &&Kind| (self.only.is_empty() || self.only.contains(kind)) && !self.without.contains(kind);
        let kinds: Vec<Kind> = Kind::value_variants().iter().filter(chosen).copied().collect();
        ensure!(!kinds.is_empty(), "no kind of fault is left");
        Ok(kinds)
    }

    /// The options that chose kinds and boards, as typed.
    fn options(&self) -> String {
        let named = |option: &'static str, kinds: &[Kind]| {
            let name = |kind: &Kind| {
                kind.to_possible_value()
                    .map(|value| format!(" {option} {}", value.get_name()))
            };
            kinds.iter().filter_map(name).collect::<String>()
        };
        let boards = match self.boards {
            3 => String::new(),
            other => format!(" --boards {other}"),
        };
        boards + &named("--only", &self.only) + &named("--without", &self.without)
    }

    /// Has faults come and go under load, then checks what was promised.
    fn live(&self, lab: &Lab, kinds: &[Kind]) -> Result<()> {
        let mut operator = Operator::begin(lab, self.seed, self.minutes >= LONG_RUN)?;
        let (health, since) = (Health::default(), Stopwatch::now());
        let losses = Losses::start(lab, since)?;
        let watch = Watch::start(lab.name(), self.boards, &health, since);
        let clients = Clients::start(lab.name(), self.seed);
        let (writers, held) = (Writers::start(lab, since), Held::start(lab, &health, since));
        let active = Active {
            lab,
            health: &health,
            losses: &losses,
            all: Vec::new(),
        };
        let outcome = self.faults(active, kinds, (&clients, &writers), &mut operator, since);
        let held = held.stop().inspect(|line| println!("{line}"));
        // Backups yield to other work, and would starve beside the clients.
        let ledger = clients.stop();
        let commands = outcome.is_ok().then(|| operator.finish());
        // First: a program without its data is the worst finding, and ends the faults early.
        let journals = writers.stop()?;
        let (outcome, commands) = (outcome?, commands.transpose()?.unwrap_or_default());
        let (ledger, seen) = (ledger?, watch.stop()?);
        let (acknowledged, unsure) = ledger.counts();
        let synced: Vec<String> = seen.iter().flat_map(|seen| seen.synced.clone()).collect();
        println!(
            "{}{acknowledged} requests of clients were acknowledged, {unsure} objects are in doubt; {} lines were synced to volumes\n\n{commands}",
            outcome.table(&seen),
            synced.len() + journals.iter().map(|journal| journal.synced.len()).sum::<usize>()
        );
        println!("{}", losses.check()?);
        held?;
        lab::must_become("all that was promised", TIMEOUT, || {
            let broken = ledger.broken(&client::found(lab.board(1))?);
            ensure!(broken.is_empty(), "{}", broken.join("\n  "));
            Ok(())
        })?;
        for (name, ..) in SERVICES {
            settled(lab, lab.board(1), name, self.boards)?;
        }
        notes::check(lab, &synced)?;
        journals.iter().try_for_each(|journal| journal.check(lab))?;
        operator.check(&journals)?;
        nothing_left(lab)?;
        within_limits(lab, &outcome, &seen)?;
        operator.check_endings()?;
        println!("all that was acknowledged is there, and nothing else");
        Ok(())
    }

    /// Lets faults come and go until the time is up and all are over.
    fn faults(
        &self,
        mut now: Active<'_>,
        kinds: &[Kind],
        (clients, writers): (&Clients, &Writers),
        operator: &mut Operator<'_>,
        since: Stopwatch,
    ) -> Result<Outcome> {
        let length = Duration::from_secs_f64(self.minutes * 60.0);
        let lab = now.lab;
        let (mut step, mut next, mut outcome) = (0, Duration::ZERO, Outcome::default());
        while since.elapsed() < length {
            let round = (since.elapsed() + ROUND.min(length / ROUNDS)).min(length);
            while since.elapsed() < round {
                ensure!(!writers.have_failed(), "a writer has ended");
                now.end(|end, _| end <= since.elapsed())?;
                if since.elapsed() >= next {
                    let event = event(self.seed, step, kinds, self.boards);
                    now.end(|_, other| {
                        event.kind.is_everywhere() || other.kind.is_everywhere() || other.board == event.board
                    })?;
                    if step % FAULTS_PER_COMMAND == 0
                        && let Some(line) = operator.act(&now.well())?
                    {
                        println!("[{:6.1} s]       {line}", since.seconds());
                        operator.give_head_start()?;
                    }
                    println!(
                        "[{:6.1} s] {step:4}  board-{} {}, {:.0} s   ({} requests acknowledged)",
                        since.seconds(),
                        event.board,
                        event.kind.description(),
                        event.lasts.as_secs_f64(),
                        clients.counts().0
                    );
                    next = since.elapsed() + event.next;
                    *outcome.faults.entry(event.kind).or_default() += 1;
                    operator.note_fault()?;
                    now.begin(event, since)?;
                    step += 1;
                }
                lab::pause();
            }
            now.end(|_, _| true)?;
            let over = Stopwatch::now();
            lab.ready().context("after the end of all faults")?;
            outcome.slowest = outcome.slowest.max(over.elapsed());
            now.losses.check()?;
            operator.end_drains()?;
            operator.note_operations()?;
            let daemons = memory::of_all(lab)?;
            println!(
                "[{:6.1} s] whole {:.1} s after the last of {step} faults; its daemons take {} MB",
                since.seconds(),
                over.seconds(),
                daemons
                    .iter()
                    .map(|kilobytes| (kilobytes / 1000).to_string())
                    .collect::<Vec<_>>()
                    .join(", ")
            );
            outcome.memory.note(daemons);
        }
        Ok(outcome)
    }
}

/// Checks the time that the cluster took to be whole, and the memory of its daemons.
fn within_limits(lab: &Lab, outcome: &Outcome, seen: &[Seen]) -> Result<()> {
    ensure!(
        outcome.slowest <= patience(WHOLE),
        "the cluster was whole only {:.0} s after the last fault",
        outcome.slowest.as_secs_f64()
    );
    ensure!(
        seen.iter().all(|seen| seen.most <= MOST_MEMORY),
        "a daemon took more than {} MB",
        MOST_MEMORY / 1000
    );
    lab::must_become("the daemons to give their memory back", TIMEOUT, || {
        let kept = outcome.memory.kept(&memory::of_all(lab)?);
        ensure!(
            kept.is_empty(),
            "they keep more than they took in the beginning (board, kB then and now): {kept:?}"
        );
        Ok(())
    })
}

/// The faults that are there.
struct Active<'a> {
    lab: &'a Lab,
    health: &'a Health,
    losses: &'a Losses,
    /// With the time when each is to end.
    all: Vec<(Duration, Event)>,
}

impl Active<'_> {
    fn begin(&mut self, event: Event, since: Stopwatch) -> Result<()> {
        self.health.begin(&event);
        self.losses.begin(&event);
        kinds::begin(self.lab, &event).with_context(|| format!("{event:?} does not begin"))?;
        self.all.push((since.elapsed() + event.lasts, event));
        Ok(())
    }

    /// The boards without a fault.
    fn well(&self) -> Vec<&Board> {
        let is_hit = |number: usize| self.all.iter().any(|(_, event)| event.hits(number));
        let boards = (1..).zip(self.lab.boards());
        boards
            .filter(|(number, _)| !is_hit(*number))
            .map(|(_, board)| board)
            .collect()
    }

    /// Ends those that fit.
    fn end(&mut self, fits: impl Fn(Duration, &Event) -> bool) -> Result<()> {
        let (over, on) = std::mem::take(&mut self.all)
            .into_iter()
            .partition(|(end, event)| fits(*end, event));
        self.all = on;
        let over: Vec<(Duration, Event)> = over;
        for (_, event) in over {
            kinds::end(self.lab, &event).with_context(|| format!("{event:?} does not end"))?;
            self.health.end(&event);
            self.losses.end(&event);
        }
        Ok(())
    }
}

/// Removes all that was made and sees whether anything of it is left.
fn nothing_left(lab: &Lab) -> Result<()> {
    // Hundreds of objects, one after the other. The last containers have their time to end after that.
    lab.wait_for("all to be removed", TIMEOUT, || {
        client::clear(lab.board(1))?;
        lab.boards().iter().try_for_each(large::remove)?;
        Ok(Some(()))
    })?;
    lab::must_become("all containers to end", TIMEOUT, || {
        for (name, ..) in SERVICES {
            let _ = docker(lab.board(1), &format!("service rm {name}"));
        }
        notes::end(lab);
        journals::end(lab);
        held::end(lab);
        slow_work::end(lab);
        let left: Vec<String> = lab.boards().iter().flat_map(containers).collect();
        if !left.is_empty() {
            bail!("containers are left over:\n  {}", left.join("\n  "));
        }
        Ok(())
    })?;
    lab::must_become("all volumes to be removed", TIMEOUT, || {
        docker(lab.board(1), "volume prune --force --filter all=1")?;
        let left = docker(lab.board(1), "volume ls --quiet")?;
        ensure!(left.is_empty(), "volumes are left over: {left}");
        Ok(())
    })
}

/// Processes of containers that are on a board.
fn containers(board: &Board) -> Vec<String> {
    let in_container = |pid: &i32| {
        fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|text| text.contains("/bramble/"))
    };
    let command = |pid: i32| {
        fs::read_to_string(format!("/proc/{pid}/cmdline"))
            .unwrap_or_default()
            .replace('\0', " ")
    };
    let found = board.processes().into_iter().filter(in_container);
    found
        .map(|pid| format!("{}: {}", board.name(), command(pid)))
        .collect()
}
