//! Each kind of file in a board's state is damaged while the board is off. The board heals, or names a remedy that works, and its app keeps
//! its volume and its secret.
//!
//! `BRAMBLE_SEED` chooses the board and each kind's damage. `BRAMBLE_THOROUGH=1` gives each kind every damage.

use crate::compose_apps::Project;
use crate::data_disks::{command, condition};
use anyhow::{Context as _, Result, bail, ensure};
use bramble_e2e::{TIMEOUT, contains, docker};

use lab::faults::damage::Damage;
use lab::{Board, Lab, Repository};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::path::{Path, PathBuf};

/// Layers are verified only after a program has failed three times, and its restarts back off meanwhile.
const HEALING_TIMEOUT: std::time::Duration = TIMEOUT.saturating_mul(3);

const SHOP: &str = r#"
name: shop
services:
  web:
    image: busybox
    stop_signal: SIGKILL
    command: sleep 9999
    volumes: ["rows:/d"]
    secrets: [word]
    deploy: {placement: {constraints: [node.hostname == BOARD]}}
volumes: {rows: {}}
secrets: {word: {external: true}}
"#;

/// The kinds that are damaged in one power cut. No kind shares a round with the file that it is healed from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Round {
    SmallFiles,
    CopiesAndTasks,
    Notes,
    Mark,
    ContainerdDatabase,
    SnapshotterDatabase,
    Image,
    StoreJournal,
    Store,
}

use Round::{
    ContainerdDatabase, CopiesAndTasks, Image, Mark, Notes, SmallFiles, SnapshotterDatabase, Store,
    StoreJournal,
};

const ROUNDS: [Round; 9] = [
    SmallFiles,
    CopiesAndTasks,
    Notes,
    Mark,
    StoreJournal,
    Store,
    ContainerdDatabase,
    SnapshotterDatabase,
    Image,
];

/// A kind of file.
struct Kind {
    /// Its paths below the state folder; `*` stands for any text.
    pattern: &'static str,
    /// None if it is never damaged.
    round: Option<Round>,
    /// Words of the ledger's entry once its content is damaged; empty if the damage may go unnoticed.
    repair: &'static str,
}

const fn kind(pattern: &'static str, round: Round, repair: &'static str) -> Kind {
    Kind {
        pattern,
        round: Some(round),
        repair,
    }
}

const fn spared(pattern: &'static str) -> Kind {
    Kind {
        pattern,
        round: None,
        repair: "",
    }
}

/// The first match counts.
const KINDS: &[Kind] = &[
    // The owner's files, for which there are backups.
    spared("volumes/*/_data/*"),
    // Nothing reads what earlier repairs have set aside.
    spared("*.damaged*"),
    spared("*.broken"),
    spared("containerd/damaged/*"),
    spared("raft.*/*"),
    spared("set-aside/*"),
    // Nor what a power cut has left unfinished.
    spared("*.new"),
    kind("node.json", SmallFiles, "node.json was"),
    kind("board.json", SmallFiles, "board.json was"),
    kind("join-key.json", SmallFiles, "join-key.json was"),
    kind("tls/node.key", SmallFiles, "tls/node.key was"),
    kind("seal.key", SmallFiles, "seal.key was"),
    kind("formats.json", SmallFiles, "formats.json was"),
    kind("disk-id.json", SmallFiles, "disk-id.json was"),
    kind("wireguard.key", SmallFiles, "wireguard.key was"),
    kind("expected-marks.json", SmallFiles, "expected-marks.json was"),
    kind("volumes/*/volume.json", SmallFiles, "volume.json of the volume"),
    kind("copies/node.json", CopiesAndTasks, "the copy of node.json"),
    kind("copies/board.json", CopiesAndTasks, "the copy of board.json"),
    kind(
        "copies/join-key.json",
        CopiesAndTasks,
        "the copy of join-key.json",
    ),
    kind("copies/tls/node.key", CopiesAndTasks, "the copy of tls/node.key"),
    kind("copies/seal.key", CopiesAndTasks, "the copy of seal.key"),
    kind("agent/tasks.redb", CopiesAndTasks, ""),
    kind("containers/*/task.json", CopiesAndTasks, ""),
    kind("agent/tasks.journal", Notes, ""),
    kind("containers/*/volumes.json", Notes, ""),
    kind("containers/*", Notes, ""),
    kind("containerd.json", Notes, ""),
    kind("repairs.json", Notes, "repairs.json was"),
    kind("history/*", Notes, ""),
    kind("tls/*.crt", Notes, ""),
    kind("raft/reserve", Notes, ""),
    kind("volumes/*/mark.json", Mark, ""),
    kind("raft/raft.journal", StoreJournal, ""),
    kind("raft/raft.redb", Store, ""),
    kind("raft/snapshot*", Store, ""),
    kind("containerd/*.bolt/meta.db", ContainerdDatabase, ""),
    kind("containerd/*.overlayfs/metadata.db", SnapshotterDatabase, ""),
    kind("containerd/*.content/*", Image, ""),
    kind("containerd/*.overlayfs/snapshots/*", Image, ""),
];

/// What happens to the files of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Damaged(Damage),
    /// They are as they were at the power cut before.
    Older,
}

fn fates() -> Vec<Fate> {
    Damage::ALL
        .map(Fate::Damaged)
        .into_iter()
        .chain([Fate::Older])
        .collect()
}

fn draw(inputs: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    inputs.hash(&mut hasher);
    hasher.finish()
}

fn below(random: u64, count: usize) -> usize {
    usize::try_from(random % count as u64).unwrap_or_default()
}

fn matches(pattern: &str, path: &str) -> bool {
    let Some((head, tail)) = pattern.split_once('*') else {
        return pattern == path;
    };
    let ends = |rest: &str| (0..=rest.len()).any(|at| rest.get(at..).is_some_and(|end| matches(tail, end)));
    path.strip_prefix(head).is_some_and(ends)
}

/// The regular files below a state folder, each with its kind.
fn classify(state: &Path) -> Result<Vec<(String, &'static Kind)>> {
    let found = lab::call(
        "find",
        &[&*state.to_string_lossy(), "-type", "f", "-printf", "%P\\n"],
    )?;
    let (mut known, mut unknown) = (Vec::new(), Vec::new());
    for path in found.lines() {
        match KINDS.iter().find(|kind| matches(kind.pattern, path)) {
            Some(kind) => known.push((path.to_owned(), kind)),
            None => unknown.push(path),
        }
    }
    ensure!(
        unknown.is_empty(),
        "add these kinds of files to KINDS: {unknown:?}"
    );
    Ok(known)
}

/// With its attributes, which hold the checksum.
fn copy(from: &Path, to: &Path) -> Result<()> {
    let (from, to) = (from.to_string_lossy(), to.to_string_lossy());
    lab::call("cp", &["--archive", "--remove-destination", &from, &to]).map(drop)
}

/// A cluster whose app runs on the board with the failing card.
struct Home<'a> {
    lab: &'a Lab,
    board: &'a Board,
    seed: u64,
    /// The fate of all kinds; none if the seed chooses.
    fate: Option<Fate>,
    backups: Repository,
    node: String,
    /// The content of the app's file.
    rows: String,
}

impl<'a> Home<'a> {
    fn new(lab: &'a Lab, seed: u64, fate: Option<Fate>) -> Result<Self> {
        let board = lab.board(below(draw(seed), lab.boards().len()) + 1);
        let project = Project::new(lab, board)?;
        let file = |name: &str| lab.name().dir().join("project").join(name);
        project.write("word", "sesame")?;
        docker(board, &format!("secret create word {}", file("word").display()))?;
        project.write("compose.yaml", &SHOP.replace("BOARD", &board.name()))?;
        project.app("deploy --yes").ok()?;
        let backups = Repository::init(lab, board)?;

        // The only manager can't tell a journal that has lost its end from a shorter one. More than fits into the journal moves the app
        // into the database.
        let filler = (0..28_000).flat_map(|number| draw(number).to_le_bytes());
        fs::write(file("filler"), Vec::from_iter(filler))?;
        for name in ["filler-1", "filler-2"] {
            docker(
                board,
                &format!("config create {name} {}", file("filler").display()),
            )?;
        }

        let home = Self {
            lab,
            board,
            seed,
            fate,
            backups,
            node: docker(board, "info --format {{.Swarm.NodeID}}")?,
            rows: "start".to_owned(),
        };
        lab.wait_for("the first row", TIMEOUT, || {
            home.inside("echo start >/d/rows").map(Some)
        })?;
        home.cut_power_harmlessly()?;
        condition(lab, board, "state-damaged", false)?;
        Ok(home)
    }

    fn inside(&self, line: &str) -> Result<String> {
        let id = docker(self.board, "ps -q --filter name=shop_web")?;
        ensure!(!id.is_empty(), "the app has no container");
        self.board.docker(&["exec", &id, "sh", "-c", line]).ok()
    }

    /// The state folder as it was at the last power cut.
    fn older(&self) -> PathBuf {
        self.board.state_dir().with_file_name("older")
    }

    fn remember(&self, from: &Path) -> Result<()> {
        if self.older().exists() {
            fs::remove_dir_all(self.older())?;
        }
        copy(from, &self.older())
    }

    fn cut_power_harmlessly(&self) -> Result<()> {
        self.board.power_off()?;
        self.remember(&self.board.state_dir())?;
        self.board.start()?;
        let remedy = self.wait_until_well()?;
        ensure!(remedy.is_none(), "a power cut alone needed {remedy:?}");
        Ok(())
    }

    fn play(&mut self, round: Round) -> Result<()> {
        // The last row is in no backup, so only the volume itself can bring it back.
        command(self.board, "backup").ok()?;
        self.inside(&format!("echo {round:?} >>/d/rows"))?;
        self.rows += &format!("\n{round:?}");

        self.board.power_off()?;
        let whole = self.board.state_dir().with_file_name("whole");
        copy(&self.board.state_dir(), &whole)?;
        let repairs = self.damage(round);
        self.remember(&whole)?;
        fs::remove_dir_all(&whole)?;
        self.board.start()?;
        let repairs = repairs?;

        let remedy = self.wait_until_well()?;
        let is_alone = self.lab.boards().len() == 1;
        let may_ask = round == Mark || is_alone && [Store, StoreJournal].contains(&round);
        ensure!(
            may_ask || remedy.is_none(),
            "the board did not heal by itself: {remedy:?}"
        );
        self.check_ledger(&repairs)?;

        // A restore makes another membership, whose files have no older versions yet.
        if remedy.is_some() && round != Mark {
            self.cut_power_harmlessly()?;
        }
        Ok(())
    }

    /// Damages the files of a round, and returns the entries that the ledger must get.
    fn damage(&self, round: Round) -> Result<Vec<&'static str>> {
        let (state, all) = (self.board.state_dir(), fates());
        let mut files = classify(&state)?;
        files.retain(|(_, kind)| kind.round == Some(round));
        ensure!(!files.is_empty(), "the state folder has no file of this round");

        let (mut repairs, mut told) = (Vec::new(), std::collections::BTreeSet::new());
        for (path, kind) in files {
            let random = draw((self.seed, kind.pattern));
            let fate = self.fate.unwrap_or(all[below(random, all.len())]);
            if told.insert(kind.pattern) {
                println!("{}: {fate:?}", kind.pattern);
            }

            let (file, older) = (state.join(&path), self.older().join(&path));
            match fate {
                Fate::Damaged(damage) => damage.apply(&file, draw(random))?,
                Fate::Older if older.exists() => copy(&older, &file)?,
                Fate::Older => {}
            }
            if ![Fate::Older, Fate::Damaged(Damage::Missing)].contains(&fate) && !kind.repair.is_empty() {
                repairs.push(kind.repair);
            }
        }
        Ok(repairs)
    }

    /// Waits until the app and the cluster are as they were. Follows the board's advice once, and returns that remedy.
    fn wait_until_well(&self) -> Result<Option<String>> {
        let remedy = self
            .lab
            .wait_for("the board to heal, or to name a remedy", HEALING_TIMEOUT, || {
                let conditions = self.board.api("GET", "/bramble/conditions", None)?.ok()?.body;
                match self.remedy(&conditions) {
                    Some(remedy) => Ok(Some(Some(remedy))),
                    None => self.check().context(conditions).map(|()| Some(None)),
                }
            })?;

        if let Some(remedy) = &remedy {
            println!("following the advice: bramble {remedy}");
            let (key, bramble) = (self.backups.key(), self.board.daemon());
            let line = format!("echo {key} | {} {remedy}", bramble.display());
            self.board.sh(&["sh", "-c", &line]).ok()?;
            self.lab
                .wait_for("the remedy to work", TIMEOUT, || self.check().map(Some))?;
        }
        self.lab.ready()?;
        Ok(remedy)
    }

    /// The command that the conditions advise, if they also name its cause.
    fn remedy(&self, conditions: &str) -> Option<String> {
        let says = |parts: [&str; 2]| parts.iter().all(|part| conditions.contains(part));
        let keep_files = format!("volume use shop_rows {}", self.board.name());

        if says(["wrong-data", &keep_files]) {
            Some(keep_files)
        } else if says(["only manager was damaged", "bramble restore --cluster PLACE"]) {
            Some(format!("restore --cluster {}", self.backups.folder().display()))
        } else {
            None
        }
    }

    fn check(&self) -> Result<()> {
        let node = docker(self.board, "node inspect self --format {{.ID}}")?;
        ensure!(node == self.node, "the board has become another node");
        docker(self.board, "secret inspect word")?;
        contains(
            &docker(self.board, "service ls --format {{.Name}}={{.Replicas}}")?,
            "shop_web=1/1",
        )?;

        let found = self.inside("cat /d/rows /run/secrets/word")?;
        if found != format!("{}\nsesame", self.rows) {
            bail!("the app runs on {found:?} in place of {:?}", self.rows);
        }
        Ok(())
    }

    fn check_ledger(&self, repairs: &[&str]) -> Result<()> {
        if repairs.is_empty() {
            return Ok(());
        }
        condition(self.lab, self.board, "state-damaged", true)?;
        let ledger = fs::read_to_string(self.board.state_dir().join("repairs.json"))?;
        repairs.iter().try_for_each(|repair| contains(&ledger, repair))?;

        if repairs.len() >= 3 {
            let advice = format!("bramble board replace {}", self.board.name());
            contains(&command(self.board, "status").stdout, &advice)?;
        }
        Ok(())
    }
}

fn damage_each_kind(boards: usize) -> Result<()> {
    let seed = std::env::var("BRAMBLE_SEED").map_or(Ok(1), |seed| seed.parse())?;
    let is_thorough = std::env::var("BRAMBLE_THOROUGH").is_ok_and(|value| value == "1");
    let passes = if is_thorough {
        fates().into_iter().map(Some).collect()
    } else {
        vec![None]
    };

    for fate in passes {
        println!("BRAMBLE_SEED={seed}");
        let lab = &Lab::up(&format!("damaged-files-{boards}"), boards)?;
        let mut home = Home::new(lab, seed, fate)?;
        for round in ROUNDS {
            lab.part(&format!("{round:?}"), || home.play(round))?;
        }
    }
    Ok(())
}

#[test]
fn a_single_board_heals_or_names_a_remedy() -> Result<()> {
    damage_each_kind(1)
}

#[test]
fn one_of_three_boards_heals() -> Result<()> {
    damage_each_kind(3)
}
