//! Three boards are destroyed, and everything comes back on two: by one command, and by one form of the page.

use crate::backup::{create_with_data, key, with_volume};
use crate::data_disks::{command, condition, disk, erase, field};
use crate::held_backup::HeldBackup;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{TIMEOUT, contains, docker, insist, script, settled, until, words_with};
use lab::data_disk::{LoopDisk, image};
use lab::{Board, CommandOutput, Lab};

/// The services that say what they find in their volumes.
const SERVICES: [&str; 5] = ["wiki", "photos", "own", "album", "nameless"];
/// `photos` has a file of this many megabytes.
const PHOTOS: u64 = 80;

struct Home<'a> {
    lab: &'a Lab,
    /// The cards as they were written: later the join key is taken off them.
    cards: Vec<String>,
    backups: LoopDisk,
    place: String,
    key: String,
    cluster: String,
}

/// Plugs a new disk into a board, and returns it with its folder.
fn new_disk(lab: &Lab, board: &Board, name: &str, megabytes: u64) -> Result<(LoopDisk, String)> {
    let new = LoopDisk::new(image(lab, name, megabytes, false)?)?;
    board.plug(&new)?;
    erase(board, &disk(lab, board, "unused", &new.name)?).ok()?;
    let path = field(&disk(lab, board, "in-use", &new.name)?, "Path");
    Ok((new, path))
}

#[test]
fn everything_comes_back_after_a_fire() -> Result<()> {
    let lab = &Lab::prepare("fire", 3)?;
    let cards = lab
        .boards()
        .iter()
        .map(|board| std::fs::read_to_string(board.config()));
    let cards = cards.collect::<std::io::Result<Vec<String>>>()?;
    lab.start_all()?;
    lab.ready()?;
    let board = lab.board(1);
    let (backups, path) = new_disk(lab, lab.board(3), "backups", 400)?;
    let place = format!("board-3:{path}/backups");
    let key = key(&command(board, &format!("backup init {place}")).ok()?)?;
    let (ssd, _) = new_disk(lab, lab.board(2), "ssd", 300)?;
    furnish(lab)?;
    command(board, "backup").ok()?;
    add_newer_incomplete_backup(lab)?;
    let cluster = docker(board, "info --format {{.Swarm.Cluster.ID}}")?;
    let home = Home {
        lab,
        cards,
        backups,
        place,
        key,
        cluster,
    };
    lab.power_off_all()?;
    lab.board(2).unplug(&ssd)?;
    lab.board(3).unplug(&home.backups)?;
    lab.board(2).plug(&home.backups)?;
    lab.part("by the command", || home.restore_by_command())?;
    lab.part("once more", || home.repeat())?;
    lab.part("newer backups", || home.newer_backups_are_offered())?;
    lab.part("by the page", || home.restore_by_page())
}

/// The hook of `album` begins to fail, so its newest files are only in an incomplete backup.
fn add_newer_incomplete_backup(lab: &Lab) -> Result<()> {
    with_volume(lab.board(1), "album", "echo summer >/data/newer")?;
    command(lab.board(1), "backup album").fails().map(drop)
}

/// Seven apps, a folder, a label, and a volume that was removed after its backup.
fn furnish(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    create_with_data(lab, board, "wiki", "--constraint node.hostname==board-3")?;
    docker(board, "node update --label-add ssd=true board-2")?;
    create_with_data(lab, board, "photos", "--constraint node.labels.ssd==true")?;
    with_volume(
        lab.board(2),
        "photos",
        &format!("head -c {PHOTOS}000000 /dev/zero | tr '\\0' x >/data/film"),
    )?;
    script(
        lab.board(3),
        "docker run -e constraint:node==board-3 --name base busybox touch /made-here && docker commit base mine:1 && docker rm base",
    )?;
    let own = "service create -d --init --name own --mount source=own,target=/data mine:1 sh -c";
    insist(
        lab,
        board,
        &words_with(
            own,
            "test -e /made-here && echo found $(cat /data/rows); echo own >/data/rows; sleep 1000",
        ),
    )?;
    let rows = "echo found $(cat /data/rows); hostname >/data/rows; sleep 1000";
    for (name, options) in [
        (
            "album",
            "--mount source=album,target=/data --constraint node.hostname==board-1",
        ),
        ("nameless", "--mount type=volume,target=/data"),
    ] {
        let hook = "bramble.backup.pre=test ! -e /data/newer";
        let create =
            format!("service create -d --init --name {name} --hostname {name} {options} --container-label");
        insist(
            lab,
            board,
            &[words_with(&create, hook), vec!["busybox", "sh", "-c", rows]].concat(),
        )?;
    }
    let everywhere = "service create -d --init --name dns --mode global --hostname {{.Node.Hostname}} --mount source=lists,target=/data busybox sh -c";
    insist(
        lab,
        board,
        &words_with(
            everywhere,
            "echo found $(cat /data/rows); hostname >/data/rows; sleep 1000",
        ),
    )?;
    let container =
        "run -d --init --name diary --restart always -e constraint:node==board-3 -v /data busybox sh -c";
    insist(
        lab,
        board,
        &words_with(
            container,
            "echo found $(cat /data/rows); echo diary >/data/rows; sleep 1000",
        ),
    )?;
    let folder = lab.name().dir().join("scans");
    std::fs::create_dir(&folder)?;
    docker(
        board,
        &format!(
            "service create -d --init --name scans --mount type=bind,source={},target=/data busybox sleep 1000",
            folder.display()
        ),
    )?;
    with_volume(board, "removed", "touch /data/file")?;
    command(board, "backup removed").ok()?;
    until(lab, board, "volume rm removed", |said| said.contains("removed"))?;
    [
        ("own", 1),
        ("album", 1),
        ("nameless", 1),
        ("dns", 3),
        ("scans", 1),
    ]
    .into_iter()
    .try_for_each(|(name, count)| settled(lab, board, name, count).map(drop))
}

impl Home<'_> {
    /// Switches on two boards with new cards.
    fn new_boards(&self) -> Result<&Board> {
        self.lab.power_off_all()?;
        for (board, card) in self.lab.boards().iter().zip(&self.cards).take(2) {
            std::fs::remove_dir_all(board.state_dir())?;
            std::fs::write(board.config(), card)?;
            board.start()?;
        }
        let first = self.lab.board(1);
        until(self.lab, first, "node ls --format {{.Status}}", |said| {
            said == "Ready\nReady"
        })?;
        disk(self.lab, self.lab.board(2), "other-cluster", &self.backups.name)?;
        Ok(first)
    }

    /// Runs a command that asks for the key.
    fn with_key(&self, board: &Board, line: &str, key: &str) -> CommandOutput {
        board.sh(&[
            "sh",
            "-c",
            &format!("echo {key} | {} {line}", board.daemon().display()),
        ])
    }

    fn restore_by_command(&self) -> Result<()> {
        let (lab, board) = (self.lab, self.new_boards()?);
        let restore = format!("restore --cluster {}", self.place);
        contains(
            &self.with_key(board, &restore, "WRONG").fails()?,
            "this is not the key",
        )?;
        let place = self.place.replace("board-3", "board-2");
        let offer = self
            .with_key(board, &format!("backup init {place}"), &self.key)
            .ok()?;
        contains(&offer, "bramble restore --cluster")?;
        condition(lab, board, "backup-of-other-cluster", true)?;
        // The owner overlooks the offer.
        command(board, "backup").ok()?;

        let small =
            [1, 2].map(|number| new_disk(lab, lab.board(number), &format!("small-{number}"), PHOTOS - 10));
        let small = small.into_iter().collect::<Result<Vec<_>>>()?;
        contains(
            &self.with_key(board, &restore, &self.key).fails()?,
            "no board has room for photos",
        )?;
        for ((stick, _), board) in small.iter().zip(lab.boards()) {
            let name = field(&disk(lab, board, "in-use", &stick.name)?, "Name");
            command(board, &format!("disk eject {name}")).ok()?;
            board.unplug(stick)?;
        }

        let said = self
            .with_key(board, &format!("{restore} --without wiki"), &self.key)
            .ok()?;
        println!("{said}");
        for part in [
            "photos is restored",
            "nameless-data is restored",
            "--as album-newer",
            "not back: volume wiki was skipped",
            "image mine:1 is restored",
            "not back: folder",
            "no longer used (removed)",
        ] {
            contains(&said, part)?;
        }
        Ok(())
    }

    /// The command is typed again on each board, and brings back only the skipped volume.
    fn repeat(&self) -> Result<()> {
        let (lab, restore) = (self.lab, format!("restore --cluster {}", self.place));
        let nodes = docker(lab.board(1), "node ls -q")?;
        let said = self.with_key(lab.board(2), &restore, &self.key).ok()?;
        contains(&said, "wiki is restored")?;
        ensure!(!said.contains("photos is restored"), "{said}");
        let said = self.with_key(lab.board(1), &restore, &self.key).ok()?;
        contains(&said, "Nothing is missing")?;
        let refusal = self.with_key(lab.board(1), &format!("{restore} --start-over"), &self.key);
        contains(&refusal.fails()?, "would lose their place in it: board-2")?;
        assert_eq!(docker(lab.board(1), "node ls -q")?, nodes);
        condition(lab, lab.board(1), "volume-twins", false)?;
        self.check()
    }

    fn newer_backups_are_offered(&self) -> Result<()> {
        let (lab, board) = (self.lab, self.lab.board(1));
        condition(lab, board, "backup-passed-over", true)?;
        let all = board.api("GET", "/bramble/conditions", None)?.ok()?.body;
        let offer = all.split("\\\"").find(|part| part.ends_with("--as album-newer"));
        let offer = offer.and_then(|offer| offer.strip_prefix("bramble "));
        command(board, offer.with_context(|| format!("no offer in {all}"))?).ok()?;
        assert_eq!(with_volume(board, "album-newer", "cat /data/newer")?, "summer");
        condition(lab, board, "backup-passed-over", false)
    }

    fn restore_by_page(&self) -> Result<()> {
        let board = self.new_boards()?;
        let browser = &mut page::open(self.lab, board)?;
        follow(browser, "/backups")?;
        browser.click("#disk summary")?;
        fill(browser, "#disk", &[("key", &self.key)])?;
        browser.click("#disk [value=set-up]")?;
        browser.sees("backups of another cluster")?;
        audit(browser, "backups-restore")?;
        browser.click("[value=restore-cluster]")?;
        browser.sees("--as album-newer")?;
        browser.click("[value=restore-cluster]")?;
        browser.sees("wiki is restored")?;
        page::is_done(browser)?;
        audit(browser, "backups-restored")?;
        self.check()?;
        let backup = HeldBackup::start(self.lab, board)?;
        page::go(browser, "/apps")?;
        browser.click("main details:has([value=release]) > summary")?;
        browser.sees("between the restored backup and")?;
        browser.click("[value=release]")?;
        condition(self.lab, board, "backup-passed-over", false)?;
        backup.finish()
    }

    fn check(&self) -> Result<()> {
        let (lab, board) = (self.lab, self.lab.board(2));
        until(lab, board, "info --format {{.Swarm.Cluster.ID}}", |said| {
            said == self.cluster
        })?;
        assert_eq!(
            docker(board, "node ls --format {{.Hostname}}")?,
            "board-1\nboard-2"
        );
        for name in SERVICES {
            until(lab, board, &format!("service logs --raw {name}"), |said| {
                said == format!("found {name}")
            })?;
        }
        until(lab, board, "service logs --raw dns", |said| {
            ["found board-1", "found board-2"]
                .iter()
                .all(|line| said.contains(line))
        })?;
        until(lab, board, "logs diary", |said| said == "found diary")?;
        assert_eq!(
            docker(
                board,
                "node ls --filter node.label=ssd=true --format {{.Hostname}}"
            )?,
            "board-2"
        );
        condition(lab, board, "waits-for-data", true)?;
        ensure!(!docker(board, "volume ls")?.contains("removed"));
        // The disk was adopted by the new boards' empty cluster.
        lab.wait_for("the disk's mark", TIMEOUT, || {
            Ok(lab::call(
                "sfdisk",
                &["--part-label", &format!("/dev/{}", self.backups.name), "1"],
            )?
            .contains(&self.cluster)
            .then_some(()))
        })
    }
}
