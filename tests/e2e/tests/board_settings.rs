//! The boards' settings, by the command and on the page. The boards' firmware, systemd and radios are played (`src/appliance.rs`).

use anyhow::{Result, anyhow, ensure};
use bramble_e2e::appliance::{Appliance, TOO_FAST};
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{TIMEOUT, bramble, contains, docker};
use lab::{Board, CommandOutput, Lab};
use std::fs;

const ANNA: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA anna";
const BERT: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB bert";
const PASSPHRASE: &str = "correct horse";

const KEYS: &str = "run/bramble/authorized_keys";
const SUPPLICANT: &str = "data/setup/wifi/wpa_supplicant.conf";
const CARRIER: &str = "sys/class/net/wlan0/carrier";

/// One cluster of boards with a radio each. The first board's card has Anna's key, and so have the others unless `only_first_has_key`.
fn start(lab: &Lab, only_first_has_key: bool) -> Result<Vec<Appliance<'_>>> {
    let mut all = Vec::new();
    for (at, board) in lab.boards().iter().enumerate() {
        let appliance = Appliance::make(board, "1")?;
        match at > 0 && only_first_has_key {
            true => appliance.add_card("timezone = \"Etc/UTC\"\n")?,
            false => appliance.add_card(&format!("ssh-keys = [{ANNA:?}]\n"))?,
        }
        for folder in ["phy80211", "device"] {
            fs::create_dir_all(board.hardware().join("sys/class/net/wlan0").join(folder))?;
        }
        all.push(appliance);
    }
    lab.start_all()?;
    lab.ready()?;
    Ok(all)
}

/// A file of the board; empty if there is none.
fn file(board: &Board, path: &str) -> String {
    fs::read_to_string(board.hardware().join(path)).unwrap_or_default()
}

fn await_file(lab: &Lab, board: &Board, path: &str, is_right: impl Fn(&str) -> bool) -> Result<()> {
    lab.wait_for(&format!("{path} of {}", board.name()), TIMEOUT, || {
        let text = file(board, path);
        ensure!(is_right(&text), "{text}");
        Ok(Some(()))
    })
}

fn settings(asked: &Board, arguments: &[&str]) -> CommandOutput {
    bramble(asked, &[&["board", "settings", "--yes"], arguments].concat())
}

/// The listing, with single spaces between its columns.
fn await_listed(lab: &Lab, asked: &Board, text: &str) -> Result<()> {
    lab.wait_for(text, TIMEOUT, || {
        let listed = settings(asked, &[]).ok()?;
        contains(&Vec::from_iter(listed.split_whitespace()).join(" "), text).map(Some)
    })
}

/// Plays the firmware and the radios until `is_over`, and returns the boards that have restarted, in order.
fn play(lab: &Lab, boards: &mut [Appliance<'_>], is_over: impl Fn() -> bool) -> Result<Vec<String>> {
    let mut restarted = Vec::new();
    lab.wait_for("the end of the trials", TIMEOUT * 2, || {
        for appliance in boards.iter_mut() {
            if appliance.firmware()? {
                restarted.push(appliance.board().name());
            }
            let board = appliance.board();
            let carrier = if file(board, SUPPLICANT).contains(PASSPHRASE) {
                "1"
            } else {
                "0"
            };
            if file(board, CARRIER) != carrier {
                fs::write(board.hardware().join(CARRIER), carrier)?;
            }
        }
        Ok(is_over().then_some(()))
    })?;
    Ok(restarted)
}

/// Runs a command that starts trials, and returns its output with the restarts.
fn try_out(
    lab: &Lab,
    boards: &mut [Appliance<'_>],
    asked: &Board,
    arguments: &[&str],
) -> Result<(CommandOutput, Vec<String>)> {
    std::thread::scope(|scope| {
        let command = scope.spawn(|| settings(asked, arguments));
        let restarted = play(lab, boards, || command.is_finished())?;
        let output = command
            .join()
            .map_err(|_| anyhow!("the command's thread panicked"))?;
        Ok((output, restarted))
    })
}

fn is_done(asked: &Board, title: &str) -> bool {
    let listed = bramble(asked, &["operation", "ls"]).stdout;
    listed
        .lines()
        .any(|line| line.contains(title) && line.contains("done"))
}

/// The leader, and the other boards in the order of their trials.
fn by_turn(lab: &Lab) -> Result<(&Board, Vec<&Board>)> {
    let nodes = lab.wait_for("a leader", TIMEOUT, || {
        let nodes = docker(lab.board(1), "node ls")?;
        Ok((nodes.matches("Reachable").count() == 2).then_some(nodes))
    })?;
    let leads = |board: &&Board| {
        nodes
            .lines()
            .any(|line| line.contains("Leader") && line.contains(&board.name()))
    };
    let (leaders, others): (Vec<_>, Vec<_>) = lab.boards().iter().partition(leads);
    Ok((
        leaders.first().ok_or_else(|| anyhow!("no leader in {nodes}"))?,
        others,
    ))
}

#[test]
fn keys_and_time_servers_reach_boards_at_once_or_when_they_are_back() -> Result<()> {
    let lab = &Lab::prepare("settings-keys", 3)?;
    let mut boards = start(lab, true)?;
    let [first, second, third] = [1, 2, 3].map(|number| lab.board(number));
    by_turn(lab)?;

    lab.part("boards without a key inherit the managers'", || {
        await_file(lab, second, KEYS, |keys| keys.contains(ANNA))?;
        await_file(lab, second, "systemctl-restart", |asked| asked.contains("ssh"))?;
        await_listed(lab, first, "board-1 ssh-key card SHA256:")?;
        await_listed(lab, first, "board-3 ssh-key inherited SHA256:")
    })?;

    lab.part(
        "a key is replaced while the board whose card has it is off",
        || {
            first.power_off()?;
            settings(second, &["add-key", BERT]).ok()?;
            settings(second, &["revoke-key", "anna"]).ok()?;
            await_file(lab, third, KEYS, |keys| keys.trim() == BERT)?;

            boards[0].power_cycle()?;
            await_file(lab, first, KEYS, |keys| keys.trim() == BERT)?;
            await_file(lab, first, "systemctl-kill", |asked| asked.contains("ssh"))?;
            await_listed(lab, second, "board-1 ssh-key cluster SHA256:")
        },
    )?;

    lab.part(
        "the revocation holds without a leader, until the key is written to the card again",
        || {
            first.cut()?;
            boards[0].power_cycle()?;
            ensure!(file(first, KEYS).trim() == BERT);

            for card in [
                "timezone = \"Etc/UTC\"\n".to_owned(),
                format!("ssh-keys = [{ANNA:?}]\n"),
            ] {
                fs::write(boards[0].card(), card)?;
                boards[0].power_cycle()?;
            }
            first.heal()?;
            contains(&file(first, KEYS), ANNA)
        },
    )?;

    lab.part("time servers, with an exception", || {
        let servers = "run/systemd/timesyncd.conf.d/cluster.conf";
        settings(second, &["time-servers", "ntp.example", "192.0.2.1"]).ok()?;
        settings(second, &["time-servers", "own.example", "--board", "board-3"]).ok()?;
        await_file(lab, second, servers, |text| {
            text.contains("NTP=ntp.example 192.0.2.1")
        })?;
        await_listed(
            lab,
            second,
            "board-3 time-servers cluster, this board own.example",
        )?;

        settings(second, &["unset", "time-servers"]).ok()?;
        await_file(lab, second, servers, str::is_empty)
    })?;

    lab.part("bad input", || {
        for (arguments, reason) in [
            (&["add-key", "no key"][..], "no public SSH key"),
            (&["overlays", "kernel=other.img"], "Bramble needs"),
            (&["address", "10.0.0.9/24"], "for one board"),
            (&["address", "10.0.0.9", "--board", "board-3"], "prefix"),
            (
                &[
                    "address",
                    &format!("{}/24", second.address()),
                    "--board",
                    "board-3",
                ],
                "the address of board-2",
            ),
        ] {
            contains(&settings(second, arguments).fails()?, reason)?;
        }
        Ok(())
    })
}

#[test]
fn boot_settings_are_tried_board_by_board() -> Result<()> {
    let lab = &Lab::prepare("settings-boot", 3)?;
    let boards = &mut start(lab, false)?;
    let (leader, others) = by_turn(lab)?;

    lab.part("unknown names restart no board", || {
        for (arguments, reason) in [
            (["overlays", "rpi-peo"], "no overlay rpi-peo"),
            (["overlays", "rpi-poe,fan=1"], "no parameter fan"),
            (["modules", "nonesuch"], "no kernel module nonesuch"),
        ] {
            let (output, restarted) = try_out(lab, boards, leader, &arguments)?;
            contains(&output.fails()?, reason)?;
            ensure!(restarted.is_empty(), "{restarted:?}");
        }
        Ok(())
    })?;

    lab.part("a setting that does not start reaches one board", || {
        let (output, restarted) = try_out(lab, boards, leader, &["overlays", TOO_FAST])?;
        contains(&output.fails()?, "did not start with them")?;
        ensure!(restarted == [others[0].name()], "{restarted:?}");
        ensure!(!settings(leader, &[]).ok()?.contains(TOO_FAST));
        ensure!(!docker(leader, "node ls")?.contains("Drain"));
        Ok(())
    })?;

    lab.part("a good one reaches all, the leader last", || {
        // The command ends with the leader's restart, and the operation goes on.
        let (_, mut restarted) = try_out(lab, boards, leader, &["overlays", "rpi-poe,poe_fan_temp0=65000"])?;
        restarted.extend(play(lab, boards, || is_done(others[0], "the boards' settings"))?);
        ensure!(
            restarted == [others[0], others[1], leader].map(Board::name),
            "{restarted:?}"
        );
        contains(
            &file(leader, "slots/B.boot/cluster.txt"),
            "dtoverlay=rpi-poe,poe_fan_temp0=65000",
        )?;
        contains(
            &file(leader, "slots/B.boot/config.txt"),
            "arm_64bit=1\ninclude cluster.txt",
        )
    })?;

    lab.part(
        "a board that rolls back to its other slot gets them again",
        || {
            let appliance = &mut boards[0];
            lab::run(&mut appliance.bramble("slot set-primary A")?).ok()?;
            appliance.power_cycle()?;

            ensure!(play(lab, boards, || is_done(lab.board(2), "settings of board-1"))? == ["board-1"]);
            await_listed(lab, leader, "board-1 overlays cluster dtoverlay=rpi-poe")
        },
    )
}

#[test]
fn a_wifi_network_must_be_joined_and_the_card_stays_a_way_in() -> Result<()> {
    let lab = &Lab::prepare("settings-wifi", 3)?;
    let boards = &mut start(lab, false)?;
    let (leader, others) = by_turn(lab)?;
    let (first, name) = (others[0], others[0].name());

    let passphrase = leader.hardware().join("passphrase");
    let path = passphrase.to_string_lossy().into_owned();
    let for_all = ["wifi", "Home", "--passphrase-file", &path];
    let for_one = [&for_all[..], &["--board", &name]].concat();

    lab.part("a wrong passphrase is taken back, though the cable works", || {
        fs::write(&passphrase, "corect horse")?;
        let (output, restarted) = try_out(lab, boards, leader, &for_all)?;
        contains(&output.fails()?, "took the settings back")?;
        ensure!(restarted == [name.clone(), name.clone()], "{restarted:?}");
        ensure!(
            lab.boards()
                .iter()
                .all(|board| !file(board, SUPPLICANT).contains("horse"))
        );
        Ok(())
    })?;

    lab.part("the right one stays, and is shown to nobody", || {
        fs::write(&passphrase, PASSPHRASE)?;
        try_out(lab, boards, leader, &for_one)?.0.ok()?;
        await_listed(lab, leader, &format!("{name} wifi cluster, this board \"Home\""))?;
        for route in ["/nodes", "/bramble/operations", "/bramble/board-settings"] {
            ensure!(
                !leader.api("GET", route, None)?.ok()?.body.contains("horse"),
                "{route}"
            );
        }
        Ok(())
    })?;

    lab.part("the later change wins", || {
        for appliance in boards
            .iter_mut()
            .filter(|appliance| appliance.board().name() == name)
        {
            fs::write(
                appliance.card(),
                "[wifi]\nssid = \"Phone\"\npassphrase = \"from the card\"\n",
            )?;
            appliance.power_cycle()?;
        }
        contains(&file(first, SUPPLICANT), "from the card")?;
        await_listed(lab, leader, &format!("{name} takes wifi from its card"))?;

        try_out(lab, boards, leader, &for_one)?.0.ok()?;
        contains(&file(first, SUPPLICANT), PASSPHRASE)
    })
}

#[test]
fn the_page_changes_the_boards_settings() -> Result<()> {
    let lab = &Lab::prepare("settings-page", 1)?;
    let boards = &mut start(lab, false)?;
    let board = lab.board(1);
    let browser = &mut page::open(lab, board)?;

    follow(browser, "/boards")?;
    follow(browser, "/boards/settings")?;
    browser.click("#add-key summary")?;
    fill(browser, "#add-key", &[("value", "hello")])?;
    browser.click("[value=settings-add-key]")?;
    page::mistake(browser, "value", "SSH key")?;
    fill(browser, "#add-key", &[("value", BERT)])?;
    browser.click("[value=settings-add-key]")?;
    await_file(lab, board, KEYS, |keys| keys.contains(BERT))?;
    browser.sees("bert (cluster)")?;

    browser.click("#set-overlays summary")?;
    fill(
        browser,
        "#set-overlays",
        &[("value", "rpi-poe\ndtparam=i2c_arm=on")],
    )?;
    audit(browser, "board-settings")?;

    browser.click("#ssh-keys li summary")?;
    browser.click("#ssh-keys li [value=settings-revoke-key]")?;
    await_file(lab, board, KEYS, |keys| keys.lines().count() == 1)?;
    page::has_no_complaints(browser)?;

    browser.click("#set-overlays [value=settings-set]")?;
    play(lab, boards, || {
        settings(board, &[]).stdout.contains("(all)     overlays")
    })?;
    contains(
        &file(board, "slots/B.boot/cluster.txt"),
        "dtoverlay=rpi-poe\ndtparam=i2c_arm=on\n",
    )
}
