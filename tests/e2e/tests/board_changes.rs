//! Boards are renamed, restarted, retired, replaced and reset: by the command, and on the page alone.

use anyhow::{Result, ensure};
use bramble_e2e::appliance::fake_systemctl;
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, docker, notice_soon, page, running, settled, until};
use lab::{Board, Lab, Postgres, Repository, Style, run, run_with};
use std::fs;

/// A lab in which only the first three boards are on. The others have new cards of the same cluster.
fn three_of(name: &str, boards: usize) -> Result<Lab> {
    let lab = Lab::prepare(name, boards)?;
    for board in lab.boards() {
        let card = fs::read_to_string(board.config())?;
        fs::write(
            board.config(),
            card.replace(&format!("boards = {boards}"), "boards = 3"),
        )?;

        fake_systemctl(board, r#"echo "$1" >>"$0.asked""#)?;
    }

    lab.boards()[..3].iter().try_for_each(Board::start)?;
    has_managers(&lab, lab.board(1), 3)?;
    Ok(lab)
}

fn has_managers(lab: &Lab, asked: &Board, count: usize) -> Result<()> {
    until(lab, asked, "node ls", |nodes| {
        let is_voter =
            |line: &&str| line.contains("Ready") && (line.contains("Leader") || line.contains("Reachable"));
        nodes.lines().filter(is_voter).count() == count
    })
    .map(drop)
}

fn join(lab: &Lab, new: &Board, asked: &Board) -> Result<()> {
    new.start()?;
    let is_ready = |line: &str| line.contains(&new.name()) && line.contains("Ready");
    until(lab, asked, "node ls", |nodes| nodes.lines().any(is_ready)).map(drop)
}

fn was_asked(lab: &Lab, board: &Board, verb: &str) -> Result<()> {
    let asked = board.hardware().join("usr/bin/systemctl.asked");
    lab.wait_for(verb, TIMEOUT, || {
        Ok(fs::read_to_string(&asked)?.contains(verb).then_some(()))
    })
}

fn id_of(asked: &Board, name: &str) -> Result<String> {
    docker(asked, &format!("node inspect --format {{{{.ID}}}} {name}"))
}

fn board(asked: &Board, arguments: &str) -> lab::CommandOutput {
    let words: Vec<&str> = ["board"].into_iter().chain(arguments.split(' ')).collect();
    bramble(asked, &words)
}

fn note(lab: &Lab, asked: &Board, port: u16, path: &str) -> Result<String> {
    lab.wait_for("the notes", TIMEOUT, || {
        let response = lab.get((asked.address(), port).into(), path)?;
        Ok((response.status == 200).then_some(response.body))
    })
}

#[test]
fn the_command_renames_restarts_retires_and_resets_boards() -> Result<()> {
    let lab = &three_of("board-changes", 4)?;
    let [first, second, third, fourth] = [1, 2, 3, 4].map(|number| lab.board(number));
    notice_soon(first)?;

    let pinned = "--constraint node.hostname==board-3 --mount source=notes,target=/data -p 8081:80";
    docker(first, &format!("service create -d --name notes {pinned} whoami"))?;
    note(lab, first, 8081, "/notes/first")?;
    let repository = Repository::init(lab, third)?;
    bramble(first, &["backup"]).ok()?;

    lab.part("a rename changes nothing else", || {
        let before = settled(lab, first, "notes", 1)?;
        ensure!(
            board(first, "rename board-3 board-2")
                .fails()?
                .contains("another board")
        );
        board(first, "rename board-3 cellar").ok()?;
        ensure!(board(first, "ls").ok()?.contains("cellar"));
        ensure!(fs::read_to_string(third.config())?.contains("hostname = \"cellar\""));

        bramble(first, &["backup"]).ok()?;
        ensure!(
            running(first, "notes")?[0]["ID"] == before[0]["ID"],
            "the task was replaced"
        );
        Ok(())
    })?;

    lab.part("a restart drains the board until it is back", || {
        std::thread::scope(|scope| {
            let restart = scope.spawn(|| board(first, "restart cellar").ok());
            was_asked(lab, third, "reboot")?;
            third.power_off()?;
            third.start()?;
            let said = restart
                .join()
                .map_err(|_| anyhow::anyhow!("the command's thread panicked"))??;
            ensure!(said.contains("cellar is back"), "{said}");
            Ok(())
        })?;
        ensure!(note(lab, first, 8081, "/notes")?.contains("first"));
        has_managers(lab, first, 3)
    })?;

    lab.part("a retirement takes containers, images and backups along", || {
        join(lab, fourth, first)?;
        docker(
            first,
            "run -d --name lone -e constraint:node==cellar -p 8082:80 whoami",
        )?;
        docker(first, "commit lone mine:1")?;
        docker(first, "create --name idle -e constraint:node==cellar whoami")?;

        let refusal = board(first, "retire cellar --yes");
        ensure!(refusal.fails()?.contains("nothing was changed"));
        docker(first, "rm idle")?;

        docker(
            first,
            "run -d --init --name diary -e constraint:node==cellar busybox sleep 9999",
        )?;
        first
            .docker(&["exec", "diary", "sh", "-c", "echo dear >/diary"])
            .ok()?;
        lab.wait_for("the container's file to be named", TIMEOUT, || {
            let plan = board(first, "retire cellar --dry-run");
            Ok((plan.stdout + &plan.stderr)
                .contains("diary has files outside")
                .then_some(()))
        })?;
        board(first, "retire cellar --yes").fails()?;
        let plan = board(first, "retire cellar --leave-files --dry-run").ok()?;
        ensure!(plan.contains("diary"), "{plan}");
        docker(first, "rm --force diary")?;

        lab.wait_for("a plan", TIMEOUT, || {
            board(first, "replace cellar board-4 --dry-run").ok().map(Some)
        })?;

        // The board that is asked is the one that leaves.
        let said = board(third, "replace cellar board-4 --yes").ok()?;
        ensure!(said.contains("you can unplug it"), "{said}");
        was_asked(lab, third, "poweroff")?;
        ensure!(
            !third.state_dir().join("seal.key").exists() && !third.state_dir().join("join-key.json").exists()
        );
        third.power_off()?;
        until(lab, first, "node ls", |nodes| !nodes.contains("cellar"))?;
        has_managers(lab, first, 3)?;

        ensure!(note(lab, first, 8081, "/notes")?.contains("first"));
        note(lab, fourth, 8082, "/")?;
        docker(first, "create --name copy mine:1")?;
        docker(
            first,
            "service create -d --name pinned --constraint node.hostname==board-4 whoami",
        )?;
        let stale = "--constraint-rm node.hostname==board-4 --constraint-add node.hostname==cellar";
        let update = format!("service update -d {stale} pinned");
        let warning = first.docker(&Vec::from_iter(update.split(' '))).stderr;
        ensure!(
            warning.contains("cellar, which is not in the cluster"),
            "{warning}"
        );
        docker(first, "service rm pinned")?;
        note(lab, first, 8081, "/notes/second")?;
        bramble(first, &["backup"]).ok()?;
        repository.check().map(drop)
    })?;

    lab.part("a board that was reset gets its apps back", || {
        let old = id_of(first, "board-4")?;
        let said = board(second, "reset board-4 --yes").ok()?;
        ensure!(said.contains("notes") && said.contains("lone"), "{said}");

        lab.wait_for("the question", TIMEOUT, || {
            let conditions = first.api("GET", "/bramble/conditions", None)?.body;
            Ok(conditions.contains("replace-board").then_some(()))
        })?;
        ensure!(!fourth.state_dir().join("volumes/notes/_data/notes").exists());
        let refusal = board(first, "replace board-4 --yes").fails()?;
        ensure!(
            refusal.contains("nothing was changed"),
            "the backups were on that board: {refusal}"
        );

        // The folder stands for a disk that has survived.
        let key = first.state_dir().with_file_name("key");
        fs::write(&key, repository.key())?;
        let (program, folder) = (first.daemon(), repository.folder().to_string_lossy());
        let mut init = first.command(&[&program.to_string_lossy(), "backup", "init", &folder])?;
        run_with(&mut init, fs::File::open(key)?.into()).ok()?;
        board(first, "replace board-4 --yes").ok()?;
        ensure!(note(lab, first, 8081, "/notes")?.contains("second"));
        ensure!(id_of(first, "board-4")? != old);
        Ok(())
    })
}

struct Rows(Postgres, usize);

impl Rows {
    fn ask(&self, statement: &str) -> Result<String> {
        let mut psql = self.0.client("psql")?;
        psql.args([
            "--no-psqlrc",
            "--tuples-only",
            "--no-align",
            "--command",
            statement,
        ]);
        run(&mut psql).ok()
    }

    /// Adds a row, or finds that an earlier attempt has.
    fn add(&mut self, lab: &Lab) -> Result<()> {
        let insert = format!(
            "INSERT INTO records VALUES ({}) ON CONFLICT DO NOTHING",
            self.1 + 1
        );
        lab.wait_for("PostgreSQL", TIMEOUT, || self.ask(&insert).map(Some))?;
        self.1 += 1;
        Ok(())
    }

    fn check(&self, lab: &Lab) -> Result<()> {
        let found = lab.wait_for("PostgreSQL", TIMEOUT, || {
            self.ask("SELECT count(*) FROM records").map(Some)
        })?;
        ensure!(found == self.1.to_string(), "{found} of {} rows are left", self.1);
        Ok(())
    }
}

/// Agrees to the plan by which `new` takes the place of `old`.
fn hand_over(browser: &mut Browser, old: &str, new: &str, picture: &str) -> Result<()> {
    page::go(browser, &format!("/boards/{old}"))?;
    page::follow(browser, &format!("/boards/{old}/leave"))?;
    page::follow(browser, &format!("/boards/{old}/leave/{new}"))?;
    browser.shows("#leave button[value='leave']")?;
    browser.picture(picture)?;
    browser.click("#leave button[value='leave']")
}

#[test]
fn all_boards_are_replaced_on_the_page_under_a_database_and_requests() -> Result<()> {
    let lab = &three_of("board-replacement", 6)?;
    let first = lab.board(1);
    notice_soon(first)?;

    let mut rows = Rows(Postgres::install(lab)?, 0);
    let on_first = "--constraint node.hostname==board-1";
    let database = format!(
        "--name db {on_first} -p 5432:5432 --mount source=rows,target=/data {}",
        Postgres::IMAGE
    );
    docker(first, &format!("service create -d {database}"))?;
    docker(
        first,
        &format!("service create -d --name web {on_first} -p 8080:80 whoami"),
    )?;
    lab.wait_for("PostgreSQL", TIMEOUT, || {
        rows.ask("CREATE TABLE records (number integer PRIMARY KEY)")
            .map(Some)
    })?;
    Repository::init(lab, first)?;

    // The apps go from board 1 to board 2, which is retired next, and then to board 3, which dies.
    let stays = lab.board(4);
    join(lab, stays, first)?;
    let mut browser = page::open(lab, stays)?;
    for (old, new) in [(1, 2), (2, 3)] {
        if old == 2 {
            join(lab, lab.board(5), stays)?;
        }
        let (old, new) = (lab.board(old), lab.board(new));
        note(lab, stays, 8080, "/")?;
        let load = lab.load(&[(stays.address(), 8080).into()], Style::connecting())?;

        hand_over(
            &mut browser,
            &id_of(stays, &old.name())?,
            &id_of(stays, &new.name())?,
            "retire",
        )?;
        lab.wait_for("the board to leave", TIMEOUT * 2, || {
            rows.add(lab)?;
            Ok((!docker(stays, "node ls")?.contains(&old.name())).then_some(()))
        })?;
        page::is_done(&mut browser)?;
        browser.sees("you can unplug it")?;

        old.power_off()?;
        load.stop()?.clean()?;
        rows.check(lab)?;
        has_managers(lab, stays, 3)?;
    }

    // The backups have followed the apps, so they need another board before that one dies.
    let folder = lab.name().dir().join("second-usb");
    let repository = Repository::init_at(stays, &folder.to_string_lossy(), &folder)?;
    bramble(stays, &["backup"]).ok()?;
    let (dead, dead_id) = (lab.board(3), id_of(stays, "board-3")?);
    dead.power_off()?;
    let new = lab.board(6);
    fs::write(
        new.config(),
        fs::read_to_string(new.config())?.replace("\"board-6\"", "\"board-3\""),
    )?;
    new.start()?;

    page::go(&mut browser, "/boards")?;
    browser.sees("board-3 has a new card. Bring its apps back?")?;
    let button = format!("#replace-{dead_id} button[value='leave']");
    browser.shows(&button)?;
    browser.picture("new-card")?;
    browser.click(&button)?;
    page::is_done(&mut browser)?;

    rows.check(lab)?;
    note(lab, stays, 8080, "/")?;
    has_managers(lab, stays, 3)?;
    ensure!(docker(stays, "node ls --quiet")?.lines().count() == 3);
    repository.check()?;
    page::has_no_complaints(&browser)
}
