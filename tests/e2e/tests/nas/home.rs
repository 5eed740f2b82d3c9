//! A home with a NAS: boards as machines, and `tests/vm/nas` in the place of the lab's last board.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, manager_and_worker, until};
use lab::{Board, CommandOutput, Lab};
use serde_json::Value;
use std::fs;

/// The password that the NAS's user anna has at first.
pub const PASSWORD: &str = "open,sesame";

pub struct Home {
    pub lab: Lab,
}

impl Home {
    /// Starts a cluster of one or two boards, and the NAS.
    pub fn start(name: &str, boards: usize) -> Result<Self> {
        std::env::var_os("MACHINE_DAEMON").context("run this test with tests/vm/run shares")?;
        let home = Self {
            lab: Lab::prepare(name, boards + 1)?,
        };
        home.nas().install(&lab::repository().join("tests/vm/nas"))?;
        for board in home.boards() {
            let card = fs::read_to_string(board.config())?;
            let card = card.replace(&format!("boards = {}", boards + 1), &format!("boards = {boards}"));
            fs::write(board.config(), card)?;
        }

        home.lab.start_all()?;
        home.lab
            .add_program("lines", include_str!("../../programs/lines.rs"))?;
        home.wait_for_nas()?;
        home.wait_for_boards()?;
        Ok(home)
    }

    pub fn boards(&self) -> &[Board] {
        &self.lab.boards()[..self.lab.boards().len() - 1]
    }

    pub fn nas(&self) -> &Board {
        self.lab.board(self.lab.boards().len())
    }

    pub fn manager_and_worker(&self) -> (&Board, &Board) {
        let (manager, worker) = manager_and_worker(&self.lab);
        (self.lab.board(manager), self.lab.board(worker))
    }

    pub fn wait_for_boards(&self) -> Result<()> {
        let are_ready = |said: &str| said.matches("Ready").count() == self.boards().len();
        until(
            &self.lab,
            self.lab.board(1),
            "node ls --format {{.Status}}",
            are_ready,
        )
        .map(drop)
    }

    pub fn wait_for_nas(&self) -> Result<()> {
        self.lab.wait_for("the NAS", TIMEOUT, || {
            self.on_nas("test -e /run/serving").map(Some)
        })?;
        Ok(())
    }

    /// Runs a line of shell on the NAS, in the folder with its shares.
    pub fn on_nas(&self, line: &str) -> Result<String> {
        let folder = self.nas().state_dir().join("volume1");
        in_machine(self.nas(), &format!("cd '{}' && {line}", folder.display()))
    }

    /// Changes a setting of the NAS; `tests/vm/nas` lists the arguments.
    pub fn set_nas(&self, arguments: &str) -> Result<()> {
        let program = lab::repository().join("tests/vm/nas");
        self.on_nas(&format!("'{}' {arguments}", program.display()))
            .map(drop)
    }

    /// Runs `bramble share`, with a password on standard input if the line asks for one.
    pub fn share(&self, line: &str, password: &str) -> CommandOutput {
        with_input(self.lab.board(1), &format!("share {line}"), password)
    }

    /// Adds a share of each kind. They are named as their folders on the NAS.
    pub fn add_shares(&self) -> Result<()> {
        self.share("add four nas.local:/volume1/four", "").ok()?;
        self.share("add three nas.local:/volume1/three --options vers=3", "")
            .ok()?;
        self.share(
            "add films '//nas.local/My Films' --user anna --password-stdin",
            PASSWORD,
        )
        .ok()?;
        Ok(())
    }

    /// Waits until the cluster has so many conditions of unavailable shares, and returns them.
    pub fn unavailable(&self, board: &Board, count: usize) -> Result<Vec<Value>> {
        self.lab
            .wait_for(&format!("{count} conditions of shares"), TIMEOUT, || {
                let all = board.api("GET", "/bramble/conditions", None)?.ok()?.json()?;
                let mut found = all.as_array().context("conditions are a list")?.clone();
                found.retain(|condition| condition["Kind"] == "share-unavailable");
                ensure!(found.len() == count, "{all}");
                Ok(Some(found))
            })
    }
}

/// Runs a step of a story, and names it. After a failure, [`Lab::part`] would wait for the NAS to join the cluster.
pub fn step(name: &str, act: impl FnOnce() -> Result<()>) -> Result<()> {
    println!("--- {name}");
    act().with_context(|| name.to_owned())
}

/// Runs a line of shell in a machine, and returns its output if it succeeds.
pub fn in_machine(board: &Board, line: &str) -> Result<String> {
    // Servers that the line starts would keep the connection open.
    let said = board.sh_in_machine(&format!(
        "out=$(mktemp); ({line}) </dev/null >$out 2>&1; code=$?; cat $out; rm $out; echo ended with $code"
    ))?;
    let output = said.strip_suffix("ended with 0\n");
    Ok(output
        .with_context(|| format!("`{line}` on {}: {said}", board.name()))?
        .trim_end()
        .to_owned())
}

/// Runs the bramble command with a text on standard input. A shell reads `line`.
pub fn with_input(board: &Board, line: &str, input: &str) -> CommandOutput {
    let script = format!("printf '%s\\n' \"$1\" | \"$0\" {line}");
    board.sh(&["sh", "-c", &script, &board.daemon().to_string_lossy(), input])
}

pub fn set_availability(asked: &Board, board: &Board, availability: &str) -> Result<()> {
    asked
        .docker(&["node", "update", "--availability", availability, &board.name()])
        .ok()
        .map(drop)
}

/// Starts backups to a place, and returns their key.
pub fn init_backups(board: &Board, place: &str) -> Result<String> {
    crate::backup::key(&bramble(board, &["backup", "init", place]).ok()?)
}
