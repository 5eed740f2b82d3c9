//! A cluster's first visit in the browser, boards that ask to join, and the page's password on the card.

use crate::formation::write_by_imager;
use crate::hardware::become_a_pi;
use anyhow::{Result, ensure};
use bramble_e2e::appliance::{Appliance, bundle};
use bramble_e2e::browser::Browser;
use bramble_e2e::tutorial::{GREETING, HASH, PASSWORD, RETYPED_HASH, Reader, code_on};
use bramble_e2e::web::Web;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, until};
use lab::data_disk::{LoopDisk, image};
use lab::inboxes::Inboxes;
use lab::{Board, CommandOutput, Lab};
use std::fs;

fn edit_card(board: &Board, edit: impl FnOnce(String) -> String) -> Result<()> {
    Ok(fs::write(
        board.config(),
        edit(fs::read_to_string(board.config())?),
    )?)
}

fn code_of(lab: &Lab, board: &Board) -> Result<String> {
    lab.wait_for("the board's code", TIMEOUT, || {
        code_on(&bramble(board, &["console", "--once"]).ok()?).map(Some)
    })
}

fn has_nodes(lab: &Lab, asked: &Board, count: usize) -> Result<()> {
    until(lab, asked, "node ls --format {{.Status}}", |nodes| {
        nodes.matches("Ready").count() == count
    })
    .map(drop)
}

/// Waits until exactly these boards ask to join.
fn are_asking(lab: &Lab, asked: &Board, names: &[&str]) -> Result<()> {
    lab.wait_for(&format!("{names:?} to ask"), TIMEOUT, || {
        let listed = bramble(asked, &["board"]).ok()?;
        let asking = listed.lines().filter(|line| line.contains("asks to join"));
        let mut asking: Vec<&str> = asking.filter_map(|line| line.split(' ').next()).collect();
        asking.sort_unstable();
        ensure!(asking == names, "{listed}");
        Ok(Some(()))
    })
}

fn adopt(asked: &Board, arguments: &str, secret: &str) -> CommandOutput {
    let script = format!("echo \"$1\" | \"$0\" board adopt {arguments}");
    asked.sh(&[
        "sh",
        "-c",
        &script,
        &lab::cargo::daemon_binary().to_string_lossy(),
        secret,
    ])
}

/// True if the page takes the password. A refusal must be that of a wrong password.
fn opens(lab: &Lab, board: &Board, password: &str) -> Result<bool> {
    let mut browser = Browser::open(lab)?;
    browser.go(&format!("http://{}:2378/", board.address()))?;
    page::sign_in(&mut browser, password)?;

    let is_in = browser.value("localStorage.getItem('session') !== null")? == true;
    ensure!(
        is_in || browser.text()?.contains("Wrong password"),
        "{}",
        browser.text()?
    );
    Ok(is_in)
}

#[test]
fn the_tutorial_leads_from_imagers_cards_to_a_restored_app() -> Result<()> {
    let lab = &Lab::prepare_by_hand("tutorial", 4)?;
    let [first, second, retyped, untouched] = [1, 2, 3, 4].map(|number| lab.board(number));
    for (board, hash) in [(first, HASH), (second, HASH), (retyped, RETYPED_HASH)] {
        write_by_imager(board, hash)?;
    }
    lab.boards().iter().try_for_each(become_a_pi)?;
    [first, second, retyped].into_iter().try_for_each(Board::start)?;
    has_nodes(lab, first, 2)?;

    // An owner may as well begin at the board that is alone.
    has_nodes(lab, retyped, 1)?;
    let url = |board: &Board| format!("http://{}:2378/", board.address());
    let mut astray = Reader::sign_in(Browser::open(lab)?, &url(retyped))?;
    astray.browser.sees("adopt board-3 there")?;
    drop(astray);

    let mut reader = Reader::sign_in(Browser::open(lab)?, &url(first))?;
    reader.browser.sees("A board asks to join")?;
    page::audit(&mut reader.browser, "arrival-by-password")?;
    reader.adopt_by_password("board-3")?;
    reader.sees_boards(3)?;

    let disk = LoopDisk::new(image(lab, "usb", 1024, true)?)?;
    first.plug(&disk)?;
    reader.name_and_disk()?;
    reader.start_the_app("nginx:1.10")?;
    reader.back_up_and_restore()?;

    let restored =
        |board: &Board| fs::read_to_string(board.state_dir().join("volumes/family_pages/_data/hello.html"));
    ensure!(
        lab.boards()
            .iter()
            .any(|board| restored(board).is_ok_and(|text| text == GREETING))
    );

    let inboxes = Inboxes::start(lab)?;
    reader.add_alerts(&inboxes.open_url("phone"))?;
    ensure!(!inboxes.topic("open-phone")?.is_empty(), "no message has arrived");

    untouched.start()?;
    page::go(&mut reader.browser, "/boards/add")?;
    reader.browser.sees("A board asks to join")?;
    page::audit(&mut reader.browser, "arrival-by-code")?;
    reader.adopt_by_code(|| code_of(lab, untouched))?;
    reader.sees_boards(4)?;
    page::has_no_complaints(&reader.browser)
}

#[test]
fn only_unused_boards_are_adopted_and_only_with_their_own_proof() -> Result<()> {
    let lab = &Lab::prepare_by_hand("adoption", 5)?;
    let [home, blank, alone, used, standalone] = [1, 2, 3, 4, 5].map(|number| lab.board(number));
    let founding = |cluster: &'static str, key: &'static str| {
        move |card: String| {
            format!("cluster = \"{cluster}\"\njoin-key = \"{key}\"\n")
                + &card.replace("boards = 5", "boards = 1")
        }
    };
    edit_card(home, founding("home", "the key of the cluster home"))?;
    edit_card(alone, founding("anna-1", RETYPED_HASH))?;
    edit_card(used, founding("anna-2", HASH))?;
    edit_card(standalone, |card| format!("cluster = \"\"\n{card}"))?;
    lab.boards().iter().try_for_each(become_a_pi)?;
    lab.start_all()?;
    are_asking(lab, home, &["board-2", "board-3", "board-4"])?;

    // These give the blank board a store, and it must go on asking.
    bramble(blank, &["operation", "ls"]).ok()?;
    docker(blank, "network ls")?;

    lab.part("a board with data stops asking", || {
        docker(used, "volume create photos")?;
        are_asking(lab, home, &["board-2", "board-3"])?;
        contains(
            &adopt(home, "board-4", PASSWORD).fails()?,
            "no board board-4 asks to join",
        )
    })?;

    lab.part("a wrong name or secret changes nothing", || {
        let card = fs::read_to_string(blank.config())?;
        let code = code_of(lab, blank)?;
        contains(
            &adopt(home, "board-2 board-1", &code).fails()?,
            "choose another name",
        )?;
        contains(
            &adopt(home, "board-2 a_b", &code).fails()?,
            "letters, digits and hyphens",
        )?;
        contains(&adopt(home, "board-2", "1234").fails()?, "5 digits")?;
        contains(
            &adopt(home, "board-3", "correct house").fails()?,
            "has another password",
        )?;

        let wrong = if code == "11111" { "11112" } else { "11111" };
        for _ in 0..5 {
            contains(&adopt(home, "board-2", wrong).fails()?, "was given nothing")?;
        }
        contains(&adopt(home, "board-2", &code).fails()?, "accepts no more")?;
        ensure!(
            fs::read_to_string(blank.config())? == card,
            "the card has changed"
        );
        Ok(())
    })?;

    lab.part("the code adopts a blank board, after its restart", || {
        blank.power_off()?;
        blank.start()?;
        let code = code_of(lab, blank)?;
        are_asking(lab, home, &["board-2", "board-3"])?;

        contains(&adopt(home, "board-2 cellar", &code).ok()?, "cellar has joined")?;
        lab.wait_for("the card without the key", TIMEOUT, || {
            Ok((!fs::read_to_string(blank.config())?.contains("the key of")).then_some(()))
        })
    })?;

    lab.part(
        "an adoption outlasts a power cut before the board has left its own cluster",
        || {
            let arrivals = home.api("GET", "/bramble/arrivals", None)?.json()?;
            let id = arrivals["Boards"][0]["ID"].as_str().unwrap_or_default();
            let adoption = serde_json::json!({ "Name": "attic", "Secret": PASSWORD });
            home.api(
                "POST",
                &format!("/bramble/arrivals/{id}/adopt"),
                Some(&adoption.to_string()),
            )?
            .ok()?;

            alone.power_off()?;
            alone.start()?;
            has_nodes(lab, home, 3)?;
            contains(&docker(home, "node ls")?, "attic")?;
            are_asking(lab, home, &[])
        },
    )
}

#[test]
fn imagers_password_opens_only_a_new_cluster_and_the_card_resets_a_password() -> Result<()> {
    const NEW: &str = "a \\\"new\\\" password";

    let lab = &Lab::prepare_by_hand("first-password", 1)?;
    let board = lab.board(1);
    edit_card(board, |card| {
        format!("cluster = \"anna\"\njoin-key = \"{HASH}\"\n{card}")
    })?;
    board.start()?;
    has_nodes(lab, board, 1)?;

    let derived = page::password(board, &[])?;
    ensure!(opens(lab, board, PASSWORD)? && opens(lab, board, &derived)?);
    ensure!(!opens(lab, board, HASH)?, "a card's hash opens the page");

    lab.part("a rotation of the join key does not lock the owner out", || {
        bramble(board, &["swarm", "join-key", "--rotate"]).ok()?;
        ensure!(opens(lab, board, PASSWORD)?);
        Ok(())
    })?;

    lab.part(
        "a line on the card replaces all of the administrators' passwords",
        || {
            board.power_off()?;
            edit_card(board, |card| format!("New-Password = \"{NEW}\"\n{card}"))?;
            board.start()?;
            lab.wait_for("the card without the password", TIMEOUT, || {
                Ok((!fs::read_to_string(board.config())?.contains(NEW)).then_some(()))
            })?;

            ensure!(opens(lab, board, &NEW.replace('\\', ""))?);
            ensure!(!opens(lab, board, PASSWORD)?);
            contains(&bramble(board, &["history"]).ok()?, "reset by new-password")
        },
    )
}

#[test]
fn an_adopted_board_gets_the_clusters_release_and_settings() -> Result<()> {
    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB ann@laptop";

    let lab = &Lab::prepare_by_hand("adopted-release", 2)?;
    let (home, old) = (lab.board(1), lab.board(2));
    edit_card(home, |card| {
        "cluster = \"home\"\njoin-key = \"the key of home\"\n".to_owned()
            + &card.replace("boards = 2", "boards = 1")
    })?;
    let _home = Appliance::make(home, "0.6.1")?;
    let mut appliance = Appliance::make(old, "0.5.0")?;
    appliance.add_card("")?;
    lab.start_all()?;

    // As on GitHub, the latest release is not the cluster's.
    let folder = lab.name().dir().join("github");
    for (version, path) in [
        ("0.6.1", "releases/download/v0.6.1"),
        ("0.7.0", "releases/latest/download"),
    ] {
        let file = bundle(&folder.join(path), version)?;
        fs::rename(&file, file.with_file_name("bramble.raucb"))?;
    }
    let latest = Web::serve(lab, &folder)?;
    are_asking(lab, home, &["board-2"])?;
    let url = latest.url("releases/latest/download/bramble.raucb")?;
    bramble(home, &["update", "--releases-url", &url]).ok()?;
    bramble(home, &["board", "settings", "add-key", KEY]).ok()?;

    let said = adopt(home, "board-2", &code_of(lab, old)?).ok()?;
    contains(&said, "installs the cluster's release 0.6.1")?;

    lab.wait_for("the cluster's release on both boards", TIMEOUT * 3, || {
        appliance.firmware()?;
        let is_done = bramble(home, &["operation", "ls"]).ok()?.ends_with("done");
        Ok((is_done && bramble(home, &["board"]).ok()?.matches("0.6.1").count() == 2).then_some(()))
    })?;
    contains(
        &fs::read_to_string(old.hardware().join("run/bramble/authorized_keys"))?,
        KEY,
    )
}
