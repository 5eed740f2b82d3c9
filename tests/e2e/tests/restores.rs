//! A restore gives an app all of its data, of one moment, from whichever place has it.

use crate::compose_apps::Project;
use crate::data_disks::command;
use crate::turns::{exits_with, spawn};
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, notice_soon, page, settled, words_with};
use lab::{Board, Lab, Postgres, Repository};
use serde_json::Value;
use std::path::Path;

/// At each start, `web` notes the edition that its database has, and the edition of its photos.
const ALBUM: &str = r#"
name: album
services:
  db:
    image: IMAGE
    volumes: ["rows:/data"]
    deploy: {placement: {constraints: [node.hostname == board-2]}}
  web:
    image: IMAGE
    user: root
    stop_signal: SIGKILL
    depends_on: [db]
    environment: {PGHOST: db, PGUSER: postgres, PGCONNECT_TIMEOUT: "2"}
    volumes: ["photos:/photos", "SEEN:/seen"]
    command:
      - sh
      - -c
      - |
        until psql -c 'CREATE TABLE IF NOT EXISTS edition AS SELECT 0 AS number'; do sleep 1; done
        test -e /photos/edition || echo 0 >/photos/edition
        row=$$(psql -Atc 'SELECT number FROM edition') || exit 1
        echo "$$row $$(cat /photos/edition)" >>/seen/starts
        touch /tmp/ready
        exec sleep 100000
    deploy: {placement: {constraints: [node.hostname == board-3]}}
volumes: {rows: {}, photos: {}}
"#;

/// The stages of a restore, in their order: its phases, and then its states.
const STAGES: [&str; 7] = [
    "pending",
    "measuring",
    "copying",
    "stopping",
    "syncing",
    "finishing",
    "done",
];

#[test]
fn an_app_is_of_one_moment_whichever_step_loses_its_power() -> Result<()> {
    let lab = &Lab::prepare("restore-cuts", 3)?;
    // With the image's rules, the folder `seen` would become a volume, and each restore would reset its notes.
    lab.boards().iter().try_for_each(Board::use_own_system)?;
    lab.start_all()?;
    lab.ready()?;

    let board = lab.board(1);
    Postgres::install(lab)?;
    let repository = Repository::init(lab, board)?;
    let (project, seen) = (&Project::new(lab, board)?, lab.name().dir().join("seen"));
    std::fs::create_dir_all(&seen)?;
    let file = ALBUM.replace("IMAGE", Postgres::IMAGE);
    project.write("compose.yaml", &file.replace("SEEN", &seen.to_string_lossy()))?;
    project.app("deploy --yes").ok()?;
    in_web(
        project,
        "for n in 1 2 3 4 5 6 7 8; do head -c 500000 /dev/urandom >/photos/$n.jpg; done",
    )?;
    let photos = in_web(project, "md5sum /photos/*")?;
    command(board, "backup album").ok()?;
    let cuts = [
        ("measuring", 2),
        ("copying", 3),
        ("stopping", 2),
        ("syncing", 3),
        ("syncing", 2),
        ("finishing", 2),
        ("finishing", 3),
    ];
    let mut late = Vec::new();
    for (edition, (stage, number)) in (1..).zip(cuts) {
        let change = format!(
            "psql -c 'UPDATE edition SET number = {edition}' && echo {edition} | tee /photos/edition /photos/1.jpg /photos/new-{edition}.jpg"
        );
        in_web(project, &change)?;
        let newer_photos = in_web(project, "md5sum /photos/*")?;

        let restoring = spawn(board, "restore --app album --yes")?;
        if !cut_at(lab, (2 * edition - 1, stage), lab.board(number))? {
            late.push((stage, number));
        }
        exits_with(lab, restoring, 0).with_context(|| format!("board-{number} lost power while {stage}"))?;
        assert_eq!(in_web(project, "psql -Atc 'SELECT number FROM edition'")?, "0");
        assert_eq!(in_web(project, "md5sum /photos/*")?, photos);
        check_starts(&seen)?;

        // The write reaches a file that the restore has shared with the replaced volume.
        in_web(project, "echo scribbled >>/photos/2.jpg")?;
        let restore = crate::undo::newest(lab, board, "restore of album_photos, album_rows")?;
        let undoing = spawn(board, &format!("undo {restore} --yes"))?;
        cut_at(lab, (2 * edition, stage), lab.board(number))?;
        exits_with(lab, undoing, 0)
            .with_context(|| format!("board-{number} lost power in an undo, while {stage}"))?;
        assert_eq!(
            in_web(project, "psql -Atc 'SELECT number FROM edition'")?,
            edition.to_string()
        );
        assert_eq!(in_web(project, "md5sum /photos/*")?, newer_photos);
        check_starts(&seen)?;

        let undo = crate::undo::newest(lab, board, "restore of album_photos, album_rows")?;
        command(board, &format!("undo {undo} --delete --yes")).ok()?;
    }
    // The last steps may take less time than a cut.
    ensure!(
        late.len() <= cuts.len() / 2,
        "most cuts interrupted no restore: {late:?}"
    );
    repository.check()
}

fn in_web(project: &Project<'_>, script: &str) -> Result<String> {
    let script = format!("test -e /tmp/ready && {script}");
    project.lab.wait_for("web to be ready", TIMEOUT, || {
        project.inside("album_web", &script).map(Some)
    })
}

fn status_of(lab: &Lab, restore: usize) -> Result<Value> {
    let all = lab.board(1).api("GET", "/bramble/operations", None)?.json()?;
    let mut restores = all
        .as_array()
        .into_iter()
        .flatten()
        .filter(|one| one["Spec"].get("RestoreApp").is_some());
    let status = &restores.nth(restore - 1).context("the restore has not begun")?["Status"];
    Ok(status.clone())
}

/// Cuts a board's power once the restore with this number has a step for that board in a stage, or has got further. False if the restore
/// was done before the power was off.
fn cut_at(lab: &Lab, (restore, stage): (usize, &str), board: &Board) -> Result<bool> {
    let id = docker(
        lab.board(1),
        &format!("node inspect -f {{{{.ID}}}} {}", board.name()),
    )?;
    let rank = |stage: &Value| STAGES.iter().position(|one| stage == one);
    let has_reached = || -> Result<bool> {
        let status = status_of(lab, restore)?;
        let (now, wanted) = (
            rank(&status["State"]).or(rank(&status["Phase"])),
            rank(&stage.into()),
        );
        let is_there = now == wanted && (stage == "stopping" || status["Step"]["Node"] == id);
        if is_there || now > wanted {
            println!(
                "cutting {} at {} {}: {}",
                board.name(),
                status["State"],
                status["Phase"],
                is_there
            );
        }
        Ok(is_there || now > wanted)
    };
    // Some steps are shorter than the pause between two looks.
    lab.wait_for(stage, TIMEOUT, || {
        Ok((0..200).any(|_| has_reached().unwrap_or(false)).then_some(()))
    })?;
    board.power_off()?;
    let status = lab.wait_for("the restore's status", TIMEOUT, || {
        status_of(lab, restore).map(Some)
    })?;
    board.start()?;
    lab.ready()?;
    Ok(status["State"] != "done")
}

fn check_starts(seen: &Path) -> Result<()> {
    let starts = std::fs::read_to_string(seen.join("starts"))?;
    let is_of_one_moment = |line: &str| line.split_once(' ').is_some_and(|(row, photo)| row == photo);
    ensure!(
        starts.lines().all(is_of_one_moment),
        "the app has run on two moments:\n{starts}"
    );
    Ok(())
}

/// `migration` brings the schema to that of the release.
const WIKI: &str = r#"
name: wiki
x-usual: &usual
  image: busybox
  stop_signal: SIGKILL
  environment: {SCHEMA: "${SCHEMA}"}
  volumes: ["data:/data"]
  deploy: {placement: {constraints: [node.hostname == board-3]}}
services:
  migration: {<<: *usual, command: [sh, -c, 'echo $$SCHEMA >/data/schema']}
  server:
    <<: *usual
    command: [sh, -c, 'cp /data/schema /data/found; exec httpd -f -h /data']
    ports: ["8080:80"]
    depends_on: {migration: {condition: service_completed_successfully}}
volumes: {data: {}}
"#;

#[test]
fn every_kind_of_data_comes_back_from_either_place() -> Result<()> {
    let lab = &Lab::up("restore-kinds", 3)?;
    let (board, folder) = (lab.board(1), lab.name().dir());
    command(board, &format!("backup init board-3:{}/usb", folder.display())).ok()?;
    command(
        board,
        &format!("backup init --second board-1:{}/second", folder.display()),
    )
    .ok()?;
    let project = &Project::new(lab, board)?;
    project.write("compose.yaml", WIKI)?;
    lab.part("a migration", || migration_runs_again(project))?;
    lab.part("a swap that fails", || failed_swap_is_retried(project))?;
    lab.part("a service's anonymous volume", || {
        service_gets_its_anonymous_volume(project)
    })?;
    lab.part("a container's anonymous volume", || {
        container_gets_its_anonymous_volume(board)
    })?;
    lab.part("a backup that lacks a volume", || {
        page_asks_before_a_partial_restore(project)
    })?;
    lab.part("the board with the backups", || {
        page_continues_from_the_second_place(project)
    })
}

fn serves(lab: &Lab, path: &str, text: &str) -> Result<()> {
    lab.wait_for(&format!("{text} at {path}"), TIMEOUT, || {
        contains(&lab.get((lab.board(1).address(), 8080).into(), path)?.body, text).map(Some)
    })
}

fn migration_runs_again(project: &Project<'_>) -> Result<()> {
    project.app("deploy --yes --env SCHEMA=old").ok()?;
    command(project.board, "backup wiki").ok()?;
    project.app("deploy --yes --env SCHEMA=new").ok()?;
    project.inside("wiki_server", "echo later >/data/page")?;
    command(project.board, "restore --app wiki --yes").ok()?;
    serves(project.lab, "/found", "new")?;
    project.inside("wiki_server", "test ! -e /data/page").map(drop)
}

fn failed_swap_is_retried(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    project.inside("wiki_server", "echo later >/data/page")?;
    let volume = lab.board(3).state_dir().join("volumes/wiki_data");
    let chattr = |change: &str| lab::call("chattr", &[change, &*volume.to_string_lossy()]);
    chattr("+i")?;
    let restoring = spawn(board, "restore --app wiki --yes")?;
    let failed = lab.wait_for("the swap to fail", TIMEOUT, || {
        let all = board.api("GET", "/bramble/operations", None)?.ok()?.body;
        contains(&all, "not permitted").map(Some)
    });
    let failed = failed.and_then(|()| page::picture_of(lab, board, "/apps/wiki", "swap-retried"));
    chattr("-i")?;
    failed?;
    exits_with(lab, restoring, 0)?;
    serves(lab, "/found", "new")?;
    project.inside("wiki_server", "test ! -e /data/page").map(drop)
}

fn service_gets_its_anonymous_volume(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    let create = "service create -d --name diary --stop-signal KILL --constraint node.hostname==board-2";
    docker(
        board,
        &format!("{create} --mount type=volume,target=/db busybox sleep 100000"),
    )?;
    settled(lab, board, "diary", 1)?;
    project.inside("diary", "echo saved >/db/rows")?;
    command(board, "backup diary").ok()?;
    project.inside("diary", "echo later >/db/rows")?;
    contains(&command(board, "restore --app diary --yes").ok()?, "diary-db")?;
    lab::must_become("the saved rows", TIMEOUT, || {
        contains(&project.inside("diary", "cat /db/rows")?, "saved")
    })
}

fn container_gets_its_anonymous_volume(board: &Board) -> Result<()> {
    let run = "run -d --name notes-1 --label com.docker.compose.project=notes --stop-signal KILL -e constraint:node==board-2 -v /db \
               busybox sleep 100000";
    let inside = |script: &str| board.docker(&words_with("exec notes-1 sh -c", script)).ok();
    docker(board, run)?;
    inside("echo saved >/db/rows")?;
    command(board, "backup notes").ok()?;
    // Its successor has another volume.
    docker(board, "rm -fv notes-1")?;
    docker(board, run)?;
    command(board, "restore --app notes --yes").ok()?;
    lab::must_become("the saved rows", TIMEOUT, || {
        contains(&inside("cat /db/rows")?, "saved")
    })
}

fn page_asks_before_a_partial_restore(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    docker(
        board,
        "service update -d --mount-add type=volume,source=drafts,target=/drafts diary",
    )?;
    lab::must_become("the new volume", TIMEOUT, || {
        project.inside("diary", "echo later >/drafts/page")?;
        contains(
            &board.api("GET", "/bramble/applications", None)?.ok()?.body,
            "drafts",
        )
    })?;
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/apps/diary/data")?;
    browser.click("#restore-app > summary")?;
    browser.sees("Take the whole app back to")?;
    browser.click("[value=restore-app]")?;
    browser.sees("The backup does not have drafts")?;
    browser.click("[value=restore-app-in-part]")?;
    page::is_done(browser)
}

fn page_continues_from_the_second_place(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    project.inside("wiki_server", "echo saved >/data/page")?;
    command(board, "backup wiki").ok()?;
    notice_soon(board)?;
    lab.board(3).power_off()?;
    let browser = &mut page::open(lab, board)?;
    browser.click(crate::page_remedies::GONE)?;
    browser.sees("at the second place")?;
    browser.picture("continue-from-second-place")?;
    browser.click("#attention [value=continue]")?;
    page::is_done(browser)?;
    serves(lab, "/page", "saved")?;
    let copied = command(board, "restore --volume wiki_data --as copy");
    contains(&copied.stderr, "from the second place")?;
    copied.ok()?;
    page::has_no_complaints(browser)?;
    lab.board(3).start()?;
    lab.ready()
}
