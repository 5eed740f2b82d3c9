//! An operator who updates, drains, moves, backs up and restores just before faults begin. These commands may fail, but must lose no data.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab, Repository, Running, Stopwatch,
    ask::{TIMEOUT, bramble, docker, words},
};

use super::{
    journals::{JOURNALS, Journal},
    results::Results,
    slow_work::{self, APP},
};
use crate::verbs::random::{below, draw};

/// For one backup of all volumes that a long run collects.
const BACKUP_TIME: Duration = Duration::from_secs(30);
/// In a long run, a fault waits so long for a command's operation to begin.
const START_TIME: Duration = Duration::from_secs(5);
/// Begins the names of restored volumes.
const RESTORED: &str = "restored";

#[derive(Debug, Clone, Copy)]
enum Action {
    Move,
    Backup,
    Drain,
    Restore,
    Update,
}

/// They take turns, so that a short run has all of them.
const ACTIONS: [Action; 5] = [
    Action::Move,
    Action::Backup,
    Action::Drain,
    Action::Restore,
    Action::Update,
];

pub struct Operator<'a> {
    lab: &'a Lab,
    seed: u64,
    is_long_run: bool,
    repository: Repository,
    commands: Vec<(Action, Running)>,
    results: Results,
}

impl<'a> Operator<'a> {
    /// Makes the repository and a first backup.
    pub fn begin(lab: &'a Lab, seed: u64, is_long_run: bool) -> Result<Self> {
        if is_long_run {
            slow_work::begin(lab)?;
        }
        let repository = Repository::init(lab, lab.board(1))?;
        // A clock that jumps ahead would start a backup that the seed has not chosen.
        bramble(lab.board(1), &["backup", "--schedule", "off"]).ok()?;
        bramble(lab.board(1), &["backup"]).ok()?;
        let mut operator = Operator {
            lab,
            seed,
            is_long_run,
            repository,
            commands: Vec::new(),
            results: Results::default(),
        };
        operator.note_operations()?;
        operator.results.exempt_known();
        Ok(operator)
    }

    /// Starts the next command on one of the boards that are `well`, and returns its line. A fault of that board may kill the command.
    pub fn act(&mut self, well: &[&Board]) -> Result<Option<String>> {
        let turn = self.commands.len();
        let draw = |what| draw(&[self.seed, turn as u64, what, u64::MAX]);
        let Some(board) = well.get(below(draw(0), well.len())) else {
            return Ok(None);
        };
        let (journal, _) = JOURNALS[below(draw(1), JOURNALS.len())];
        let elsewhere = self.lab.board(below(draw(2), self.lab.boards().len()) + 1).name();
        let action = ACTIONS[turn % ACTIONS.len()];
        // The shell finds the service's board: to ask here would delay the faults while there is no leader.
        let home = format!(
            "$(docker service ps {journal} -f desired-state=running --format {{{{.Node}}}} | head -n 1)"
        );
        let redeploy = format!("docker service update -d --env-add TURN={turn} {journal}");
        let line = match action {
            Action::Move => format!("bramble volume move {journal} {elsewhere}"),
            Action::Backup => "bramble backup".to_owned(),
            Action::Drain => format!("docker node update --availability drain {home}"),
            Action::Restore => format!("bramble restore --volume {journal} --as {RESTORED}-{turn}-{journal}"),
            Action::Update if self.is_long_run => {
                slow_work::release(self.lab, turn)?;
                // A failed update bars the next until it is dismissed.
                format!("{redeploy} && bramble app dismiss {APP} && bramble app update {APP}")
            }
            Action::Update => redeploy,
        };
        let script = format!("bramble() {{ \"$0\" \"$@\"; }}; {line}");
        let running = board.spawn(&["sh", "-c", &script, &board.daemon().to_string_lossy()])?;
        self.commands.push((action, running));
        Ok(Some(format!("{} runs: {line}", board.name())))
    }

    /// Lets the last command run for a moment, so that faults hit operations in different phases and not before they begin.
    pub fn give_head_start(&mut self) -> Result<()> {
        let drawn = draw(&[self.seed, self.commands.len() as u64]);
        let mut millis = 300 + drawn % 1700;
        if self.is_long_run
            && let Some((_, running)) = self.commands.last_mut()
        {
            let since = Stopwatch::now();
            while since.elapsed() < START_TIME && running.ended()?.is_none() && !shows_phase(&running.said())
            {
                lab::pause();
            }
            millis = drawn % 700;
        }
        let since = Stopwatch::now();
        while since.elapsed() < Duration::from_millis(millis) {
            lab::pause();
        }
        Ok(())
    }

    /// Notes the operations that are open as a fault begins. Their commands tell, as there may be no leader to ask.
    pub fn note_fault(&mut self) -> Result<()> {
        for (turn, (_, running)) in self.commands.iter_mut().enumerate() {
            if running.ended()?.is_none() && shows_phase(&running.said()) {
                self.results.note_fault(turn);
            }
        }
        Ok(())
    }

    /// Makes drained boards active again. The cluster must have a leader.
    pub fn end_drains(&self) -> Result<()> {
        self.lab.wait_for("all boards to be active", TIMEOUT, || {
            let board = self.lab.board(1);
            let nodes = docker(board, "node ls --format {{.ID}}={{.Availability}}")?;
            for node in nodes.lines().filter_map(|line| line.strip_suffix("=Drain")) {
                docker(board, &format!("node update --availability active {node}"))?;
            }
            Ok(Some(()))
        })
    }

    /// Notes the states of the cluster's operations. The cluster must have a leader.
    pub fn note_operations(&mut self) -> Result<()> {
        let listed = self.lab.wait_for("the list of operations", TIMEOUT, || {
            let answer = self.lab.board(1).api("GET", "/bramble/operations", None)?;
            Ok(answer.ok()?.json()?.as_array().cloned())
        })?;
        self.results.note_operations(&listed);
        Ok(())
    }

    /// Waits for all commands, and returns the table of results.
    pub fn finish(&mut self) -> Result<String> {
        // Faults keep interrupting backups, so several may be left, and a board works on one at a time.
        let backups = self
            .commands
            .iter()
            .filter(|(action, _)| matches!(action, Action::Backup));
        let limit = TIMEOUT + BACKUP_TIME * u32::try_from(backups.count())?;
        for (action, running) in &mut self.commands {
            let what = format!("the end of a command ({action:?})");
            let ended = self.lab.wait_for(&what, limit, || running.ended());
            let code = ended.with_context(|| running.said())?;
            if code != 0 {
                let said = running.said();
                println!("{action:?} failed: {}", said.lines().last().unwrap_or("killed"));
            }
            self.results.note_command(format!("{action:?}"), code);
        }
        self.end_drains()?;
        // The operation of a command that was killed may still be open.
        let lab = self.lab;
        lab.wait_for("the end of the accepted operations", limit, || {
            self.note_operations()?;
            self.results.check_ended().map(Some)
        })?;
        Ok(self.results.to_string())
    }

    /// In a long run, checks how the accepted operations have ended.
    pub fn check_endings(&self) -> Result<()> {
        match self.is_long_run {
            true => self.results.check_endings(),
            false => Ok(()),
        }
    }

    /// Checks the volumes that were restored during the faults, and that a backup without faults has every line.
    pub fn check(&self, journals: &[Journal]) -> Result<()> {
        let board = self.lab.board(1);
        let volumes = docker(board, &format!("volume ls --quiet --filter name=^{RESTORED}"))?;
        // The leader may still be finishing a move that a drain has caused.
        self.lab.wait_for("a backup without faults", TIMEOUT, || {
            bramble(board, &["backup"]).ok().map(Some)
        })?;
        for journal in journals {
            for volume in volumes.lines().filter(|name| name.ends_with(journal.name)) {
                let file = docker(
                    board,
                    &format!("run --rm -v {volume}:/data alpine cat /data/notes"),
                )?;
                let checked = journal.is_earlier_state(&file);
                checked.with_context(|| format!("volume {volume} is not whole"))?;
            }
            let restore = format!("restore --volume {} --file notes", journal.name);
            let checked = journal.is_whole(&bramble(board, &words(&restore)).ok()?);
            checked.with_context(|| format!("the last backup of {} is not whole", journal.name))?;
            ensure!(journal.synced.len() > 1, "{} has never answered", journal.name);
        }
        self.repository.check()
    }
}

/// True if a command has printed a line such as `move db from a to b: copying`.
fn shows_phase(said: &str) -> bool {
    let mut stages = said
        .lines()
        .filter_map(|line| line.split_once(": ")?.1.split(' ').next());
    stages.any(|word| word.ends_with("ing"))
}
