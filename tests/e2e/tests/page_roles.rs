//! The web page for several people at once, in real browsers: what their passwords open, and what all of them see.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{
    HEALTH_CHECK, TIMEOUT, bramble, contains, docker, manager_and_worker, notice_soon, page, script, settled,
};
use lab::{Board, Lab, Style};
use serde_json::json;

/// Sends a form as whoever has signed in, past the page's buttons; the answer's status.
pub fn send(browser: &mut Browser, path: &str, form: &str) -> Result<u64> {
    let request = format!(
        "fetch({}, {{ method: 'POST', body: new URLSearchParams({}), headers: \
         {{ Authorization: `Bearer ${{localStorage.getItem('session')}}` }} }}).then((answer) => answer.status)",
        json!(path),
        json!(form)
    );
    Ok(browser.value(&request)?.as_u64().unwrap_or_default())
}

pub fn each_password_opens_its_role_and_all_windows_see_the_same(lab: &Lab) -> Result<()> {
    let (manager, worker) = manager_and_worker(lab);
    let (board, other) = (lab.board(manager), lab.board(worker));
    let create = "service create -d --name web --replicas 2 -p 8080:80 --update-delay 0s --update-monitor 1s";
    docker(board, &format!("{create} {HEALTH_CHECK} nginx:1.10"))?;
    settled(lab, board, "web", 2)?;
    let view = page::password(board, &["--role", "view", "--new"])?;
    let deploy = page::password(board, &["--role", "deploy", "--new"])?;
    let refused = page::choose_password(board, "deploy", &view).fails()?;
    ensure!(
        refused.contains("the role view has this password already"),
        "{refused}"
    );

    let mut guest = page::open_with(lab, board, &view)?;
    guest.sees("2 of 2 run")?;
    // On a phone, the cluster's name is whole, and in one line.
    guest.size(360, 740)?;
    guest.until(
        "(({ scrollWidth, clientWidth, clientHeight }) => innerWidth < 600 && scrollWidth <= clientWidth && clientHeight < 50) \
         (document.querySelector('.top b'))",
    )?;
    guest.size(1200, 900)?;
    ensure!(!guest.text()?.contains("Add an app"), "{}", guest.text()?);
    let service = format!("/act/services/{}", docker(board, "service ls -q")?.trim());
    let node = docker(board, "info --format {{.Swarm.NodeID}}")?;
    let node = format!("/act/nodes/{}", node.trim());
    page::follow(&mut guest, "/apps/web")?;
    guest.sees("Running")?;
    let forms = guest.value("document.querySelectorAll('main form, main a[href*=shell]').length")?;
    ensure!(forms == 0, "{forms} forms for somebody who only looks");
    for (path, form) in [
        (service.as_str(), "act=remove"),
        (&node, "act=drain"),
        ("/start", "image=busybox"),
        ("/password", "role=view"),
    ] {
        ensure!(send(&mut guest, path, form)? == 403, "{path}");
    }

    let mut friend = page::open_with(lab, board, &deploy)?;
    friend.sees("Add an app")?;
    page::follow(&mut friend, "/apps/web")?;
    friend.sees("Restart")?;
    ensure!(
        friend
            .value("document.querySelector('main a[href*=shell]')")?
            .is_null(),
        "a shell takes an administrator"
    );
    ensure!(send(&mut friend, &node, "act=drain")? == 403);
    files_take_an_administrator(&mut friend, board)?;
    a_stored_file_gives_no_access_to_a_board(&mut friend, board)?;

    // One updates it, the other sees that, and clients notice nothing.
    let targets = [board, other].map(|board| (board.address(), 8080).into());
    let load = lab.load(&targets, Style::connecting())?;
    page::follow(&mut friend, "/apps/web/settings")?;
    friend.fill("[name='web:image']", "nginx:1.11")?;
    friend.click("[value=save-settings]")?;
    friend.sees("web is updated to nginx:1.11")?;
    guest.sees("nginx:1.11")?;
    lab.wait_for("the new version everywhere", TIMEOUT, || {
        let tasks = docker(
            board,
            "service ps web --filter desired-state=running --format {{.Image}}{{.CurrentState}}",
        )?;
        let new = tasks.lines().filter(|task| task.starts_with("nginx:1.11Running"));
        Ok((new.count() == 2).then_some(()))
    })?;
    load.stop()?.clean()?;

    notice_soon(board)?;
    other.cut()?;
    for window in [&mut guest, &mut friend] {
        page::go(window, "/boards")?;
        window.sees("Offline")?;
    }
    page::audit(&mut guest, "boards-offline")?;
    other.heal()?;
    guest.sees("2 boards, all healthy")?;
    ensure!(guest.complaints().is_empty(), "{:?}", guest.complaints());
    Ok(())
}

fn files_take_an_administrator(friend: &mut Browser, board: &Board) -> Result<()> {
    let node = docker(board, "info --format {{.Swarm.NodeID}}")?;
    let upload = format!(
        "fetch('/upload/{node}/notes?path=a&offset=0&modified=2020-01-01T00:00:00Z', {{ method: 'PUT', body: 'a', headers: \
         {{ Authorization: `Bearer ${{localStorage.getItem('session')}}` }} }}).then((answer) => answer.status)"
    );
    ensure!(friend.value(&upload)? == 403, "an upload");
    ensure!(
        send(friend, "/act/files", "act=download&volume=notes&path=a")? == 403,
        "a download"
    );
    Ok(())
}

/// `friend` has the role deploy. An administrator's rollback must not run what that role may not.
fn a_stored_file_gives_no_access_to_a_board(friend: &mut Browser, board: &Board) -> Result<()> {
    let mut start = |keys: &str| {
        let file = format!("services: {{web: {{image: 'nginx:1.10', deploy: {{replicas: 0}}, {keys}}}}}");
        send(friend, "/stack", &format!("act=start&name=mine&file={file}"))
    };
    start("privileged: true")?;
    contains(
        &bramble(board, &["app", "versions", "mine"]).fails()?,
        "no compose file of mine",
    )?;
    script(board, "echo NOTE=only-for-root >/run/note.env")?;
    start("env_file: [{path: /run/note.env, required: false}]")?;
    start("user: nobody")?;
    let plan = bramble(board, &["app", "rollback", "mine", "--dry-run"]).ok()?;
    ensure!(
        plan.contains("user: nobody") && !plan.contains("only-for-root"),
        "{plan}"
    );
    bramble(board, &["app", "rm", "mine", "--yes"]).ok().map(drop)
}
