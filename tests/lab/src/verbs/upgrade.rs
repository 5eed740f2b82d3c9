//! `cargo lab upgrade`

mod cards;
mod commands;
mod contents;
mod data;
mod found;
mod image_names;
mod inventory;
mod mixed;
mod operations;
mod recorded;
mod snapshots;

use std::path::Path;

use anyhow::{Context, Result, bail};
use clap::Args;
use lab::{
    Lab, Options, Style,
    ask::{TIMEOUT, leader},
    cargo::daemon_binary,
    history, run,
};

use super::{build::Build, setup::Setup, story::StepReport};
use cards::Cards;
use data::Data;
use found::{BOARDS, WEB};
use image_names::ImageNames;
use inventory::Inventory;
use operations::Held;

/// The commits of all releases, the oldest first. Their stored state and their backups must open.
const RELEASES: [&str; 5] = ["cbcde2f", "1af505fb", "97078229", "04db3721", "5eaef471"];
/// The last release, whose boards must work beside today's.
pub const RELEASED: &str = RELEASES[RELEASES.len() - 1];

/// Update a cluster of an earlier commit to today's daemon, board by board and all at once
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab upgrade                       from the last release\n  \
    cargo lab upgrade --recorded            only open what every release has stored\n  \
    cargo lab upgrade --from HEAD~20        from another commit; its daemon is built once and kept\n  \
    LAB_KEEP=1 cargo lab upgrade            the cluster stays up, also after a failure: cargo lab sh 1 --name upgrade")]
pub struct Upgrade {
    /// The commit whose daemon founds the cluster
    #[arg(long, value_name = "REV", default_value = RELEASED)]
    from: String,
    /// Only save the state and the backups that this daemon writes, in tests/lab/recorded
    #[arg(long)]
    record: bool,
    /// Only open the state and the backups in tests/lab/recorded; builds no old daemon
    #[arg(long, conflicts_with_all = ["from", "record"])]
    recorded: bool,
    /// Restore only the last release's backups, as the first tier does
    #[arg(long, requires = "recorded")]
    quick: bool,
}

impl Upgrade {
    pub fn run(self) -> Result<()> {
        Setup {}.run()?;
        Build {}.run()?;
        let mut story = StepReport::default();
        if self.recorded {
            return open_recorded(self.quick, &mut story);
        }
        let log = Path::new("");
        let old = story.step(&format!("the daemon of {}", self.from), log, || {
            history::daemon_of(&self.from, |build| run(build).ok().map(drop))
        })?;
        if self.record {
            return recorded::record(&self.from, &old);
        }
        let is_compatible = found::protocol(&old)? + 1 >= found::protocol(&daemon_binary())?;
        if is_compatible {
            story.step("managers of both releases send each other snapshots", log, || {
                snapshots::cross_releases(&old)
            })?;
        }

        let lab = Lab::owned(
            "upgrade",
            Options {
                daemon: old.clone(),
                ..Options::new(BOARDS)
            },
        )?;
        let log = lab.board(1).log();
        let cards = lab.board(1).state_dir().with_file_name("cards");
        story.step("it founds a cluster", &log, || found::found(&lab))?;
        if is_compatible {
            story.step("it runs containers with hooks for backups", &log, || {
                operations::prepare(&lab)
            })?;
        }
        if self.from == RELEASED {
            story.step("today's command names the release that it needs", &log, || {
                commands::new_command_names_its_release(lab.board(1))?;
                commands::new_command_deploys(lab.board(1))
            })?;
        }
        let data = story.step("it makes twins of a volume, and backups", &log, || {
            Data::make(&lab)
        })?;
        let names = story.step("it names images", &log, || ImageNames::make(&lab))?;
        let hold = || Held::begin(lab.board(1), "cards");
        let held = is_compatible.then(|| story.step("it begins a backup", &log, hold));
        let held = held.transpose()?;
        let (before, cards) = story.step("what the cluster has is noted", &log, || {
            Ok((Inventory::of(&lab)?, Cards::copy(&lab, &cards)?))
        })?;
        // The backup stays open on the copies of the cards.
        if let Some(held) = &held {
            story.step("it ends the backup", &log, || held.release(&lab))?;
        }
        match is_compatible {
            true => board_by_board(&lab, &before, &mut story).context("after an update board by board")?,
            false => story.step(
                "its boards can't work beside today's, and are updated together",
                &log,
                || all_together(&lab),
            )?,
        }
        story.step("image names are in the store", &log, || names.check(&lab))?;
        story.step("twins stay apart, and every backup restores", &log, || {
            data.check(&lab)
        })?;
        if is_compatible {
            story.step("its command deploys, saves and restores an app", &log, || {
                commands::old_command_works(&lab, &old)
            })?;
        }
        story
            .step(
                "power cut; all boards start with today's daemon at once",
                &log,
                || {
                    lab.power_off_all()?;
                    cards.put_back()?;
                    lab.start_all()?;
                    lab.ready()?;
                    before.is_kept(&lab)?;
                    data.is_in_place(&lab)?;
                    names.check(&lab)?;
                    found::works(&lab)
                },
            )
            .context("after an update of all boards at once")?;
        held.map_or(Ok(()), |held| end_held(&lab, &held, &mut story))
    }
}

/// Has today's leader end the backup that the old daemon began.
fn end_held(lab: &Lab, held: &Held<'_>, story: &mut StepReport) -> Result<()> {
    let what = "the old daemon's backup is finished or undone";
    let endings = story.step(what, &lab.board(1).log(), || held.release(lab))?;
    story.note(endings);
    Ok(())
}

/// Opens the state and the backups of every release, also after a failure.
fn open_recorded(is_quick: bool, story: &mut StepReport) -> Result<()> {
    let (log, mut results) = (Path::new(""), Vec::new());
    for (release, commit) in RELEASES.into_iter().enumerate() {
        let mut step = |what: String, act: fn(usize) -> Result<()>| {
            results.push(story.step(&what, log, || act(release)).context(what));
        };
        step(format!("the state of {commit} opens"), recorded::state_opens);
        if release >= contents::FIRST_WITH_BACKUPS && (!is_quick || commit == RELEASED) {
            step(
                format!("the backups of {commit} restore"),
                recorded::backups_restore,
            );
        }
    }
    super::all_of(results)
}

/// Gives the boards today's daemon one after the other, under load, and works with each mixture of versions on the way.
fn board_by_board(lab: &Lab, before: &Inventory, story: &mut StepReport) -> Result<()> {
    let log = lab.board(1).log();
    let running = inventory::running(lab)?;
    let web: Vec<_> = lab
        .boards()
        .iter()
        .map(|board| (board.address(), WEB).into())
        .collect();
    let (keeping, connecting) = (
        lab.load(&web, Style::keeping())?,
        lab.load(&web, Style::connecting())?,
    );

    let first = leader(lab, lab.board(1))?;
    let (second, last) = (first % BOARDS + 1, (first + 1) % BOARDS + 1);
    story.step("a follower is updated; an old leader leads it", &log, || {
        update(lab, second)?;
        lead(lab, &[first, last])?;
        image_names::move_between_versions(lab)?;
        commands::new_command_works(lab.board(second))?;
        mixed::work(lab, "old-leads", 8091)
    })?;
    story.step("every board saves and restores for the old leader", &log, || {
        operations::work(lab, "old-leads")
    })?;
    let held = story.step("the old leader begins a backup", &log, || {
        Held::begin(lab.board(last), "mixed")
    })?;
    story.step(
        "the leader is updated; a new leader leads an old follower",
        &log,
        || {
            update(lab, first)?;
            lead(lab, &[first, second])?;
            image_names::move_between_versions(lab)?;
            mixed::work(lab, "new-leads", 8092)
        },
    )?;
    end_held(lab, &held, story)?;
    story.step("every board saves and restores for the new leader", &log, || {
        operations::work(lab, "new-leads")
    })?;
    story.step("the last board is updated", &log, || update(lab, last))?;
    story.step("all is there, and nothing was restarted", &log, || {
        before.is_kept(lab)?;
        running.go_on(lab)?;
        mixed::default_network(lab)?;
        found::works(lab)
    })?;
    for load in [keeping, connecting] {
        let tally = load.stop()?.clean()?;
        story.note(format!("{} requests, none lost", tally.answered));
    }
    Ok(())
}

fn all_together(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        board.stop()?;
        board.install(&daemon_binary())?;
    }
    lab.start_all()?;
    lab.ready()?;
    found::works(lab)
}

/// Gives a board today's daemon.
fn update(lab: &Lab, number: usize) -> Result<()> {
    let board = lab.board(number);
    board.stop()?;
    board.install(&daemon_binary())?;
    board.start()?;
    lab.ready()
}

/// Has one of these boards lead, by restarting the daemons of others that do.
fn lead(lab: &Lab, wanted: &[usize]) -> Result<()> {
    for _ in 0..10 {
        let now = leader(lab, lab.board(wanted[0]))?;
        if wanted.contains(&now) {
            return Ok(());
        }
        lab.board(now).kill()?;
        lab.wait_for("another leader", TIMEOUT, || {
            Ok(Some(()).filter(|()| leader(lab, lab.board(wanted[0])).is_ok_and(|next| next != now)))
        })?;
        lab.board(now).start()?;
        lab.ready()?;
    }
    bail!("none of the boards {wanted:?} came to lead")
}
