//! The faults, and the program's way through each of them.

mod all_boards;
mod lost;
mod third_board;

use anyhow::{Context, Result, bail, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, docker, leader, running},
};
use serde_json::Value;

use super::{
    counter::{Counter, Progress},
    database::Database,
    order::Fault,
    outcome::Outcome,
    program::{NAME, Program},
    volume::{away_from_unfit, copies, gets_more, is_in_state},
};
use crate::verbs::story::StepReport;

const SIZE: &str = "512m";
/// Records that are on their way to the counter when a fault begins are fewer.
const ON_THEIR_WAY: usize = 5;
/// Writes so much that a board takes several seconds to get it.
const WRITE_MUCH: &str = "dd if=/dev/urandom of=/data/much bs=1M count=128 conv=fsync";
/// Refusals to make a replicated volume of a local one that are put up with.
const REFUSALS: usize = 2;
/// Tries to cut the power while a copy gets what it has missed.
const RESYNC_TRIES: usize = 3;
/// Prints the state of a machine's copies.
const DEVICES: &str = "cat /proc/drbd";
/// Prints the generation identifiers of a machine's copies. Each line ends with the flag "crashed primary", as the card has it.
const GENERATIONS: &str =
    "for device in /sys/block/drbd*; do /lib/drbd/drbdsetup-84 get-gi \"${device##*drbd}\" 2>&1; done";
/// The last record that a program on a machine has synced.
const SYNCED: &str = "cat /proc/[0-9]*/root/tmp/synced 2>/dev/null | sort -n | tail -n 1";

/// A program that writes to a replicated volume.
pub struct Drill<'a> {
    lab: &'a Lab,
    counter: Counter,
    database: Option<Database>,
}

impl<'a> Drill<'a> {
    /// Makes the volume and starts the program. `from_local`: the volume is a local one, until [`Self::replicate`].
    pub fn begin(lab: &'a Lab, program: Program, from_local: bool) -> Result<Self> {
        let mut drill = Drill {
            lab,
            counter: Counter::new(),
            database: None,
        };
        let (board, mut constraints) = (lab.board(1), Vec::new());
        if from_local {
            constraints = drill.wait("the list of boards", |_| away_from_unfit(board).map(Some))?;
        } else {
            let create = format!("volume create --driver replicated --opt size={SIZE} {NAME}");
            drill
                .wait("a replicated volume", |_| docker(board, &create).map(Some))
                .context("tests/vm/README.md says how boards get a kernel with DRBD")?;
            drill.wait_in_step(board)?;
        }
        drill.database = program.start(lab, &drill.counter, &constraints)?;
        drill.goes_on(Progress::default())?;
        Ok(drill)
    }

    /// Makes a replicated volume of the local one, while the program writes to it.
    pub fn replicate(&self, story: &mut StepReport) -> Result<()> {
        let before = self.counter.progress()?;
        let (ask, home) = (self.lab.board(1), self.lab.board(before.board));
        let mut refusals = Vec::new();
        let said = story.step(
            "the program's volume becomes a replicated one",
            &home.log(),
            || {
                let said = loop {
                    match self.bramble(&["volume", "replicate", NAME, "--size", SIZE]) {
                        Ok(said) => break said,
                        // All is as before then: a machine that is busy may not have answered in time.
                        Err(error) if refusals.len() < REFUSALS => refusals.push(format!("{error:#}")),
                        Err(error) => return Err(error),
                    }
                };
                self.starts_again(before)?;
                self.wait_in_step(ask)?;
                Ok(said)
            },
        )?;
        let lines = refusals.iter().flat_map(|refusal| refusal.lines());
        lines
            .chain(said.lines())
            .for_each(|line| story.note(line.to_owned()));
        Ok(())
    }

    /// Waits until both boards with copies have the program's image: the one that doesn't run it gets it early.
    pub fn wait_for_image(&self) -> Result<()> {
        let ask = self.lab.board(1);
        self.wait("the program's image on both boards of its volume", |_| {
            // To list images takes an emulated board some time, which it needs to get this one.
            (0..40).for_each(|_| lab::pause());
            let tasks = running(ask, NAME)?;
            let image = tasks
                .first()
                .and_then(|task| task["Spec"]["ContainerSpec"]["Image"].as_str())
                .context("the program does not run")?;
            for copy in copies(self.lab, ask, NAME)? {
                let board = self.lab.board(copy.board);
                board
                    .api("GET", &format!("/bramble/images/{image}"), None)?
                    .ok()?;
            }
            Ok(Some(()))
        })
    }

    /// Brings a fault about, and returns when all is well again.
    pub fn go_through(&self, fault: Fault, story: &mut StepReport) -> Result<Outcome> {
        // What was before does not count.
        self.counter.longest_pause();
        let struck = match fault {
            Fault::Power => vec![self.power(story)?],
            Fault::Cut => vec![self.cut(story)?],
            Fault::Leader => vec![self.leader(story)?],
            Fault::Both => self.both(story)?.into(),
            Fault::Resync => self.resync(story)?.into(),
            Fault::All => self.all_boards(story)?.into(),
        };
        let ask = self.beside(&struck)?;
        story.step(
            "both copies are in step, and the cluster is whole",
            &ask.log(),
            || {
                self.wait_in_step(ask)?;
                self.lab.ready()
            },
        )?;
        story.step("the other copy's card has no flag of a crash", &ask.log(), || {
            self.wait_for_flags()
        })?;
        let outcome = Outcome {
            what: fault.name(),
            boards: struck,
            stood_still: self.counter.longest_pause(),
            records: self.counter.progress()?.records,
        };
        story.note(outcome.to_string());
        Ok(outcome)
    }

    /// Moves the program as for maintenance, there and back: it finds its files on either card.
    pub fn hand_over(&self, story: &mut StepReport) -> Result<Vec<Outcome>> {
        let ask = self.lab.board(1);
        let mut outcomes = Vec::new();
        for _ in 0..2 {
            self.counter.longest_pause();
            let before = self.counter.progress()?;
            let writer = self.lab.board(before.board);
            let (what, name) = (
                format!("the program leaves {}, which is drained", writer.name()),
                writer.name(),
            );
            // Again if the managers have just changed the node, or choose a leader.
            let set = |to: &str| {
                let update = format!("node update --availability {to} {name}");
                self.wait(&update, |_| docker(ask, &update).map(Some))
            };
            story.step(&what, &writer.log(), || {
                set("drain")?;
                self.goes_on_elsewhere(before)?;
                set("active")?;
                self.wait_in_step(ask)
            })?;
            let outcome = Outcome {
                what: "drain".to_owned(),
                boards: vec![before.board],
                stood_still: self.counter.longest_pause(),
                records: self.counter.progress()?.records,
            };
            story.note(outcome.to_string());
            outcomes.push(outcome);
        }
        Ok(outcomes)
    }

    /// Looks for damage that the program's own records don't show.
    pub fn check(&self, story: &mut StepReport) -> Result<()> {
        let Some(database) = &self.database else {
            return Ok(());
        };
        let log = self.lab.board(self.counter.progress()?.board).log();
        story.step("pg_amcheck, checksums and sums find no damage", &log, || {
            database.check()
        })
    }

    fn power(&self, story: &mut StepReport) -> Result<usize> {
        let before = self.counter.progress()?;
        let writer = self.lab.board(before.board);
        let what = format!("the program leaves {}, which loses power", writer.name());
        story.step(&what, &writer.log(), || {
            self.lose_power(before.board)?;
            self.goes_on_elsewhere(before)
        })?;
        Ok(before.board)
    }

    fn cut(&self, story: &mut StepReport) -> Result<usize> {
        let before = self.counter.progress()?;
        let writer = self.lab.board(before.board);
        let name = writer.name();
        let what = format!("the program leaves {name}, which is cut off");
        story.step(&what, &writer.log(), || {
            writer.cut()?;
            self.goes_on_elsewhere(before)
        })?;
        // A database tells only its clients what is committed, and they are cut off as well.
        if self.database.is_none() {
            let what = format!("{name} has synced nothing that is missing in the file");
            story.step(&what, &writer.log(), || {
                let said = writer.sh_in_machine(SYNCED)?;
                let last = said.lines().next();
                let last = last.with_context(|| format!("no program on {name} says what it has synced"))?;
                self.counter.add_unreported(last);
                self.counter.progress()
            })?;
        }
        writer.heal()?;
        Ok(before.board)
    }

    fn leader(&self, story: &mut StepReport) -> Result<usize> {
        let old = leader(self.lab, self.lab.board(1))?;
        let before = self.counter.progress()?;
        let board = self.lab.board(old);
        let what = format!("{} leads, and loses power: the program goes on", board.name());
        story.step(&what, &board.log(), || {
            // Only another leader can note that it is down.
            self.lose_power(old)?;
            match old == before.board {
                true => self.goes_on_elsewhere(before),
                false => self.goes_on(before),
            }
        })?;
        Ok(old)
    }

    fn both(&self, story: &mut StepReport) -> Result<[usize; 2]> {
        let before = self.counter.progress()?;
        let first = self.lab.board(before.board);
        let what = format!("the program leaves {}, which loses power", first.name());
        story.step(&what, &first.log(), || {
            power_off(first)?;
            self.goes_on_elsewhere(before)
        })?;
        let now = self.counter.progress()?;
        let (second, third) = (
            self.lab.board(now.board),
            self.beside(&[before.board, now.board])?,
        );
        let what = format!(
            "{} loses power, too, and {} is back first",
            second.name(),
            first.name()
        );
        story.step(&what, &first.log(), || {
            power_off(second)?;
            power_on(first)?;
            self.wait_down(third, second)?;
            self.wait("the first of two boards", |_| {
                Ok(is_in_state(third, first, "ready")?.then_some(()))
            })
        })?;
        let what = format!("{} is back: the program goes on with everything", second.name());
        story.step(&what, &second.log(), || {
            power_on(second)?;
            self.starts_again(now)
        })?;
        Ok([before.board, now.board])
    }

    fn resync(&self, story: &mut StepReport) -> Result<[usize; 2]> {
        for _ in 0..RESYNC_TRIES {
            let (struck, in_time) = self.try_to_resync(story)?;
            if in_time {
                return Ok(struck);
            }
            story.note("the other board had all before the power went: once more".to_owned());
            let ask = self.beside(&struck)?;
            self.wait_in_step(ask)?;
            self.lab.ready()?;
        }
        bail!("boards get what they have missed too soon for this fault: have more written")
    }

    /// The boards of the volume, and whether the writer lost its power while the other copy got what it had missed.
    fn try_to_resync(&self, story: &mut StepReport) -> Result<([usize; 2], bool)> {
        let before = self.counter.progress()?;
        let writer = self.lab.board(before.board);
        let all = copies(self.lab, writer, NAME)?;
        let other = all.iter().find(|copy| copy.board != before.board);
        let behind = other.context("the volume has only one copy")?.board;
        let (other, third) = (self.lab.board(behind), self.beside(&[before.board, behind])?);
        let struck = [before.board, behind];
        let what = format!("{} is off, and {} writes much", other.name(), writer.name());
        story.step(&what, &writer.log(), || {
            other.power_off()?;
            self.goes_on(before)?;
            self.wait("a large file", |_| self.write_much(writer).map(Some))
        })?;
        let what = format!("{} is back, and gets what it has missed", other.name());
        let gets_more = story.step(&what, &other.log(), || {
            other.start()?;
            // Its kernel says so at once, the managers some seconds later.
            self.wait("a copy that gets what it has missed", |_| {
                Ok(gets_more(&other.sh_in_machine(DEVICES)?))
            })
        })?;
        if !gets_more {
            return Ok((struck, false));
        }
        let now = self.counter.progress()?;
        let what = format!(
            "{} loses power meanwhile: the program waits for it",
            writer.name()
        );
        let in_time = story.step(&what, &writer.log(), || {
            power_off(writer)?;
            let devices = other.sh_in_machine(DEVICES)?;
            self.wait_down(third, writer)?;
            power_on(writer)?;
            self.starts_again(now)?;
            Ok(devices.contains("ds:Inconsistent"))
        })?;
        Ok((struck, in_time))
    }

    /// Cuts a board's power until it counts as down.
    fn lose_power(&self, number: usize) -> Result<()> {
        let board = self.lab.board(number);
        power_off(board)?;
        self.wait_down(self.beside(&[number])?, board)?;
        power_on(board)
    }

    /// Waits until a board without power counts as down.
    fn wait_down(&self, ask: &Board, board: &Board) -> Result<()> {
        self.wait("a board without power to count as down", |_| {
            Ok(is_in_state(ask, board, "down")?.then_some(()))
        })
    }

    /// Runs a command that moves the volume. All is undone if it is ended.
    fn bramble(&self, words: &[&str]) -> Result<String> {
        let ask = self.lab.board(1);
        let program = ask.daemon();
        let limited = ["timeout", "--kill-after=10", "900", &program.to_string_lossy()];
        ask.sh(&[&limited, words].concat()).ok()
    }

    /// The boards with copies of the volume, from 1.
    fn boards_with_copies(&self) -> Result<Vec<usize>> {
        let copies = copies(self.lab, self.lab.board(1), NAME)?;
        Ok(copies.iter().map(|copy| copy.board).collect())
    }

    /// The first board that is none of these.
    fn beside(&self, others: &[usize]) -> Result<&Board> {
        let mut boards = (1..).zip(self.lab.boards());
        let found = boards.find(|(number, _)| !others.contains(number));
        Ok(found.context("there is no other board")?.1)
    }

    /// Has a large file written beside the records, from inside of the program's container.
    fn write_much(&self, writer: &Board) -> Result<()> {
        let tasks = running(writer, NAME)?;
        let id = tasks
            .first()
            .and_then(|task| task.pointer("/Status/ContainerStatus/ContainerID"));
        let id = id
            .and_then(Value::as_str)
            .context("the program's task has no container")?;
        // It goes on while the other board starts.
        docker(writer, &format!("exec --detach {id} {WRITE_MUCH}")).map(drop)
    }

    fn goes_on_elsewhere(&self, before: Progress) -> Result<()> {
        self.wait("the program on another board", |now| {
            let has_moved = now.starts > before.starts && now.board != before.board;
            Ok((has_moved && now.since_start > 0).then_some(()))
        })
    }

    fn starts_again(&self, before: Progress) -> Result<()> {
        self.wait("the program to start again", |now| {
            Ok((now.starts > before.starts && now.since_start > 0).then_some(()))
        })
    }

    fn goes_on(&self, before: Progress) -> Result<()> {
        self.wait("more records", |now| {
            Ok((now.records > before.records + ON_THEIR_WAY).then_some(()))
        })
    }

    /// Waits until the managers say that both copies have everything.
    pub fn wait_in_step(&self, ask: &Board) -> Result<()> {
        self.wait("two copies in step", |_| {
            let copies = copies(self.lab, ask, NAME)?;
            ensure!(
                copies.len() == 2 && copies.iter().all(|copy| copy.in_step),
                "{copies:?}"
            );
            Ok(Some(()))
        })
    }

    /// Waits until only the writer's copy can count as crashed. Otherwise chance decides which copy survives the next power cut of both boards.
    fn wait_for_flags(&self) -> Result<()> {
        self.wait("the other copy's flags", |now| {
            for board in self.boards_with_copies()? {
                let said = self.lab.board(board).sh_in_machine(GENERATIONS)?;
                let is_clear = said.lines().next().is_some_and(|line| line.ends_with(":0"));
                ensure!(board == now.board || is_clear, "board-{board}: {said}");
            }
            Ok(Some(()))
        })
    }

    /// Waits for something, unless a record is lost.
    fn wait<T>(&self, what: &str, mut ask: impl FnMut(Progress) -> Result<Option<T>>) -> Result<T> {
        self.lab.wait_for(what, TIMEOUT, || {
            // Without a pause, an emulated board would do nothing but answer.
            (0..10).for_each(|_| lab::pause());
            match self.counter.progress() {
                Ok(now) => Ok(ask(now)?.map(Ok)),
                // No time brings it back.
                Err(lost) => Ok(Some(Err(lost))),
            }
        })?
    }
}

/// Cuts a board's power until [`power_on`]. An emulated machine takes long to start: it does so meanwhile with its cable pulled, which is the same to
/// all others.
fn power_off(board: &Board) -> Result<()> {
    board.power_off()?;
    if board.is_machine() {
        board.cut()?;
        board.start()?;
    }
    Ok(())
}

/// Has a board be there again after [`power_off`].
fn power_on(board: &Board) -> Result<()> {
    match board.is_machine() {
        true => board.heal(),
        false => board.start(),
    }
}
