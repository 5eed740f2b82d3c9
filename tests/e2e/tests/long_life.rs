//! What a cluster meets over the years: a new name, missed releases, a new router, and the loss of most boards.

use crate::data_disks::{command, condition};
use anyhow::{Result, ensure};
use bramble_e2e::appliance::{Appliance, appliances, bundle};
use bramble_e2e::web::Web;
use bramble_e2e::{TIMEOUT, contains, docker, page, settled, until};
use lab::Lab;
use std::fs;
use std::net::Ipv4Addr;

#[test]
fn a_cluster_outlives_its_name_its_release_its_router_and_most_boards() -> Result<()> {
    let lab = &Lab::prepare("long-life", 3)?;
    let boards = &mut appliances(lab, "1")?;

    lab.part("a new name", || new_name(lab))?;
    lab.part("missed releases", || missed_releases(lab, boards))?;
    lab.part("a new router", || new_router(lab))?;
    lab.part("most boards are gone", || lost_quorum(lab))
}

fn new_name(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let password = page::password(board, &[])?;

    contains(
        &command(board, "swarm rename board-2").fails()?,
        "already the name of board",
    )?;
    contains(&command(board, "swarm rename a.b").fails()?, "letters, digits")?;
    command(board, "swarm rename Villa").ok()?;

    lab.wait_for("the name on another board", TIMEOUT, || {
        let report = lab.board(3).api("GET", "/bramble/board", None)?.json()?;
        Ok((report["ClusterTitle"] == "villa").then_some(()))
    })?;
    ensure!(
        page::password(board, &[])? == password,
        "the password has changed"
    );
    Ok(())
}

/// The boards can't verify the latest release until they have installed the last one of their protocol.
fn missed_releases(lab: &Lab, boards: &mut [Appliance<'_>]) -> Result<()> {
    let (board, folder) = (lab.board(1), lab.name().dir().join("releases"));
    let (latest, of_protocol) = (folder.join("bramble.raucb"), folder.join("protocol-5"));
    fs::rename(bundle(&of_protocol, "2")?, of_protocol.join("bramble.raucb"))?;
    fs::write(&latest, "signed with a later key")?;

    let web = Web::serve(lab, &folder)?;
    let url = web.url("bramble.raucb")?;
    command(board, &format!("update --releases off --releases-url {url}")).ok()?;
    let plan = command(board, "update --latest --dry-run").ok()?;
    contains(&plan, "protocol-5/bramble.raucb: version 2")?;

    let mut update = std::process::Command::new(lab::cargo::daemon_binary())
        .args(["update", "--latest", "--api", &board.docker_host()])
        .spawn()?;
    let begun = lab.wait_for("the first update", TIMEOUT, || {
        Ok(command(board, "operation ls")
            .ok()?
            .contains("boards to 2")
            .then_some(()))
    });
    // The command ends when its board restarts.
    let _ = update.kill();
    update.wait()?;
    begun?;

    fs::rename(bundle(&folder, "3")?, &latest)?;
    lab.wait_for("the latest release on all boards", TIMEOUT * 4, || {
        for board in boards.iter_mut() {
            board.firmware()?;
        }
        let listed = command(board, "operation ls").ok()?;
        let is_done = |line: &str| line.contains("boards to 3 ") && line.ends_with("done");
        ensure!(listed.lines().any(is_done), "{listed}");
        Ok(Some(()))
    })
}

fn new_router(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    command(board, "address set 10.9.0.50").ok()?;

    for (board, last) in lab.boards().iter().zip(21..) {
        board.set_address("eth0", Ipv4Addr::new(10, 9, 7, last))?;
    }
    lab.wait_for("the stranded settings", TIMEOUT * 2, || {
        let status = command(board, "status --all");
        let text = format!("{}{}", status.stdout, status.stderr);
        contains(&text, "the floating address has the address 10.9.0.50")?;
        contains(&text, "the setting releases.url has the address 10.9.0.1")?;
        Ok(Some(()))
    })?;

    command(board, "address set 10.9.7.50").ok()?;
    command(board, "swarm settings releases.url=").ok()?;
    condition(lab, board, "setting-stranded", false)?;
    command(board, "address rm").ok()?;

    for board in lab.boards() {
        board.set_address("eth0", board.address())?;
    }
    lab.ready().map(drop)
}

fn lost_quorum(lab: &Lab) -> Result<()> {
    const DIAGNOSIS: &str = "board-2 and board-3 do not answer";
    let board = lab.board(1);
    docker(
        board,
        "service create -d --name web --constraint node.hostname==board-1 nginx:1.10",
    )?;
    settled(lab, board, "web", 1)?;
    let password = page::password(board, &[])?;
    contains(&command(board, "takeover --yes").fails()?, "has a quorum")?;

    lab.board(2).power_off()?;
    lab.board(3).power_off()?;

    // The owner has written a new card already, and it gets the dead manager's address.
    fs::remove_dir_all(lab.board(3).state_dir())?;
    lab.board(3).start()?;
    until(lab, lab.board(3), "version", |_| true)?;
    lab.wait_for("the diagnosis", TIMEOUT, || {
        let status = command(board, "status").stdout;
        contains(&status, DIAGNOSIS)?;
        contains(&status, "run bramble takeover on board-1")?;
        Ok(Some(()))
    })?;
    ensure!(
        page::password(board, &[])? == password,
        "the password has changed"
    );
    contains(&command(board, "board").fails()?, DIAGNOSIS)?;
    contains(&command(board, "app ls").ok()?, "on board-1")?;
    contains(&command(board, "app logs web").ok()?, "serving on port 80")?;
    contains(
        &command(board, "takeover --dry-run").ok()?,
        "without board-2 and board-3",
    )?;

    let browser = &mut page::open(lab, board)?;
    browser.sees(DIAGNOSIS)?;
    browser.sees("villa")?;
    browser.picture("no-quorum")?;
    browser.click("#app-web a[href$=log]")?;
    browser.sees("serving on port 80")?;
    browser.click("#way-on a")?;
    browser.click("input[name=outdated]")?;
    browser.click("#pledge input")?;
    browser.picture("takeover")?;
    browser.click("[value=take-over]")?;
    browser.sees("This board manages the cluster now.")?;

    lab.wait_for("a change of the cluster", TIMEOUT, || {
        docker(board, "service rm web").map(Some)
    })?;

    // The takeover's advice works at once, although the new leader still waits for the dead boards.
    command(board, "board replace board-2 --leave-files --yes").ok()?;
    command(board, "board replace board-3 --leave-files --yes").ok()?;
    ensure!(!docker(board, "node ls")?.contains("Down"));
    Ok(())
}
