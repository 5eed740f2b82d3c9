//! A move with a fault in each of its phases. To hold the move in a phase, the board that has the next step is frozen.

use crate::data::next_task;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, insist, leader, until, words_with};
use lab::faults::hang;
use lab::{Board, Lab};
use serde_json::{Value, json};
use std::path::PathBuf;

/// It ends only once the file `slow` is gone. Without its rows it would leave a second volume.
const PROGRAM: &str = "touch /data/started; trap 'while [ -e /data/slow ]; do sleep 0.1; done; exit' TERM; \
                       while true; do sleep 1 & wait; done";

type Fault = fn(&Move<'_>) -> Result<()>;

pub fn move_ends_done_or_undone(lab: &Lab) -> Result<()> {
    let manager = lab.board(leader(lab, lab.board(1))?);
    // Boards that are frozen or off must not take the quorum along.
    let workers: Vec<&Board> = lab
        .boards()
        .iter()
        .filter(|board| board.name() != manager.name())
        .collect();
    for worker in &workers {
        insist(lab, manager, &["node", "demote", &worker.name()])?;
    }
    until(lab, manager, "node ls --format {{.ManagerStatus}}", |all| {
        all.trim() == "Leader"
    })?;
    let create = "service create -d --name writer --stop-grace-period 2m --constraint node.role==worker --mount source=rows,target=/data busybox sh -c";
    insist(lab, manager, &words_with(create, PROGRAM))?;
    let faults: [(&str, &str, Fault); 7] = [
        ("measuring", "the leader loses power", |one| {
            power_cut(one.manager)
        }),
        ("pulling", "a user cancels", |one| one.cancel()),
        ("copying", "the new board's daemon is killed", |one| {
            one.to.kill().and_then(|()| one.to.start())
        }),
        ("stopping", "the old board loses power", |one| power_cut(one.from)),
        ("syncing", "the old board loses power", |one| power_cut(one.from)),
        ("syncing", "a user cancels", |one| one.cancel()),
        ("finishing", "the new board loses power", |one| power_cut(one.to)),
    ];
    for (round, (phase, name, fault)) in faults.into_iter().enumerate() {
        let (_, from) = next_task(lab, manager, "writer", "")?;
        let to = workers[usize::from(workers[0].name() == from.name())];
        let id = format!("{round:a>25}");
        let one = Move {
            lab,
            manager,
            from,
            to,
            id,
        };
        lab.part(&format!("{phase}: {name}"), || one.run(round, phase, fault))?;
    }
    docker(manager, "service rm writer")?;
    until(lab, manager, "volume rm rows", |_| true).map(drop)
}

/// [`Lab::ready`] would wait for three managers.
pub fn all_ready(lab: &Lab, manager: &Board) -> Result<()> {
    let is_ready = |states: &str| states.lines().all(|state| state == "Ready");
    until(lab, manager, "node ls --format {{.Status}}", is_ready).map(drop)
}

/// Waits until the newest operation waits for a board that is down.
pub fn until_board_is_awaited(lab: &Lab, manager: &Board) -> Result<()> {
    lab.wait_for("an operation that waits for a board", TIMEOUT, || {
        let listed = bramble(manager, &["operation", "ls"]).ok()?;
        let newest = listed.lines().last().unwrap_or_default();
        contains(newest, "which does not answer").map(Some)
    })
}

fn power_cut(board: &Board) -> Result<()> {
    board.power_off()?;
    board.start()
}

fn file(board: &Board, name: &str) -> PathBuf {
    board.state_dir().join("volumes/rows/_data").join(name)
}

struct Move<'a> {
    lab: &'a Lab,
    manager: &'a Board,
    from: &'a Board,
    to: &'a Board,
    id: String,
}

impl Move<'_> {
    fn run(&self, round: usize, phase: &str, fault: Fault) -> Result<()> {
        std::fs::write(file(self.from, &format!("row-{round}")), "")?;
        let faulted = self.reach(phase).and_then(|()| fault(self));
        self.lab.boards().iter().for_each(hang::end);
        let _ = std::fs::remove_file(file(self.from, "slow"));
        faulted?;
        let has_ended = |status: &Value| has_ended(status) && status["Remaining"].is_null();
        let status = self.wait("its end", has_ended)?;
        println!("it has ended: {status}");
        let home = if status["State"] == "done" {
            self.to
        } else {
            self.from
        };
        all_ready(self.lab, self.manager)?;
        let (_, board) = next_task(self.lab, self.manager, "writer", "")?;
        assert_eq!(board.name(), home.name());
        for row in 0..=round {
            ensure!(file(home, &format!("row-{row}")).exists(), "row {row} is missing");
        }
        until(self.lab, home, "ps -qf name=writer -f status=running", |ids| {
            !ids.is_empty()
        })?;
        assert_eq!(docker(self.manager, "volume ls -q")?, "rows");
        Ok(())
    }

    /// Starts the move, and holds it in a phase.
    fn reach(&self, phase: &str) -> Result<()> {
        std::fs::write(file(self.from, "slow"), "")?;
        let node = |board: &Board| {
            docker(
                self.manager,
                &format!("node inspect --format {{{{.ID}}}} {}", board.name()),
            )
        };
        let spec = json!({ "Move": { "Volumes": ["rows"], "From": node(self.from)?, "To": node(self.to)? } });
        hang::begin(self.from)?;
        self.manager
            .api("PUT", &self.path(), Some(&spec.to_string()))?
            .ok()?;
        let swap = |frozen: &Board, free: &Board| hang::begin(frozen).map(|()| hang::end(free));
        for next in [
            "measuring",
            "pulling",
            "copying",
            "stopping",
            "syncing",
            "finishing",
        ] {
            match next {
                "pulling" => swap(self.to, self.from)?,
                "copying" => swap(self.from, self.to)?,
                "stopping" => hang::end(self.from),
                "syncing" => {
                    hang::begin(self.to).and_then(|()| Ok(std::fs::remove_file(file(self.from, "slow"))?))?
                }
                "finishing" => hang::end(self.to),
                _ => {}
            }
            let status = self.wait(next, |status| {
                status["Phase"] == next || status["State"] != "running"
            })?;
            if next == phase || status["State"] != "running" {
                break;
            }
        }
        Ok(())
    }

    fn path(&self) -> String {
        format!("/bramble/operations/{}", self.id)
    }

    fn wait(&self, what: &str, fits: impl Fn(&Value) -> bool) -> Result<Value> {
        self.lab
            .wait_for(&format!("the move reaches {what}"), TIMEOUT, || {
                let shown = self
                    .manager
                    .api("GET", &self.path(), None)
                    .and_then(|answer| answer.ok()?.json());
                Ok(shown.ok().map(|shown| shown["Status"].clone()).filter(&fits))
            })
    }

    /// Another operation on the volume is refused until this one is undone.
    fn cancel(&self) -> Result<()> {
        let spec = json!({ "Replicate": { "Volume": "rows" } }).to_string();
        let second = self.manager.api(
            "PUT",
            &format!("/bramble/operations/{}", "b".repeat(25)),
            Some(&spec),
        )?;
        if !has_ended(&self.wait("any phase", |_| true)?) {
            contains(&second.body, "volume rows is in use by the operation")?;
        }
        self.manager
            .api("PUT", &format!("{}/cancel", self.path()), None)?
            .ok()?;
        self.lab.boards().iter().for_each(hang::end);
        let said = bramble(self.manager, &["operation", "follow", &self.id]).fails()?;
        contains(&said, "move rows from")
    }
}

fn has_ended(status: &Value) -> bool {
    ["done", "failed", "cancelled"]
        .iter()
        .any(|state| status["State"] == *state)
}
