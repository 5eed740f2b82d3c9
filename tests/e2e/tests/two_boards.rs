//! Two boards: the standby takes over from a lost manager, the manager returns, and a witness makes the failover automatic.
//!
//! The last test needs boards that are machines, whose kernel has DRBD: `tests/vm/run two-boards`.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, insist, leader, manager_and_worker, nginx_answers, notice_soon,
    refused, script, settled, until, words,
};
use lab::{Board, Lab};
use serde_json::Value;

/// Starts two boards of three, and gives the manager and its standby. The third board is a witness, and stays off.
pub fn start_pair(lab: &Lab) -> Result<(&Board, &Board)> {
    lab.board(3).add_to_card("witness = true")?;
    for board in &lab.boards()[..2] {
        let card = std::fs::read_to_string(board.config())?;
        std::fs::write(board.config(), card.replace("boards = 3", "boards = 2"))?;
        board.start()?;
    }
    until(lab, lab.board(1), "node ls --format {{.Status}}", |said| {
        said.matches("Ready").count() == 2
    })?;
    let (manager, standby) = manager_and_worker(lab);
    let (manager, standby) = (lab.board(manager), lab.board(standby));
    stands_by(lab, standby, manager)?;
    Ok((manager, standby))
}

fn status(board: &Board) -> Result<Value> {
    board.api("GET", "/bramble/takeover", None)?.ok()?.json()
}

/// Waits until a board has a complete copy of the store of a manager that it talks to. Gives the copy's Raft ID.
fn stands_by(lab: &Lab, standby: &Board, manager: &Board) -> Result<u64> {
    lab.wait_for(&format!("{} to be the standby", standby.name()), TIMEOUT, || {
        let status = status(standby)?;
        ensure!(
            status["Manager"] == *manager.name() && status["LastContact"].is_string(),
            "{status}"
        );
        let node = standby
            .api("GET", &format!("/nodes/{}", standby.name()), None)?
            .ok()?
            .json()?;
        let membership = &node["BrambleMembership"];
        ensure!(membership["Standby"] == true, "{node}");
        Ok(membership["StandbyId"].as_u64())
    })
}

/// Takes over as soon as the standby misses its manager. Gives the command's output.
fn take_over(lab: &Lab, standby: &Board) -> Result<String> {
    lab.wait_for("a takeover to be possible", TIMEOUT, || {
        let status = status(standby)?;
        ensure!(status["Refusal"].is_null(), "{status}");
        Ok(Some(()))
    })?;
    bramble(standby, &["takeover", "--yes"]).ok()
}

fn has_condition(lab: &Lab, board: &Board, kind: &str, is_there: bool) -> Result<()> {
    lab.wait_for(&format!("{kind}: {is_there}"), TIMEOUT, || {
        let all = board.api("GET", "/bramble/conditions", None)?.ok()?.body;
        ensure!(all.contains(&format!("\"{kind}\"")) == is_there, "{all}");
        Ok(Some(()))
    })
}

fn create_secret(board: &Board, name: &str) -> Result<()> {
    script(board, &format!("echo 1 | docker secret create {name} -")).map(drop)
}

/// The names of all secrets, sorted.
fn secrets(lab: &Lab, board: &Board) -> Result<String> {
    let listed = insist(lab, board, &words("secret ls --format {{.Name}}"))?;
    let mut names = words(&listed);
    names.sort_unstable();
    Ok(names.join(" "))
}

fn runs_all_of_web(lab: &Lab, board: &Board) -> Result<()> {
    let tasks = "service ps --filter desired-state=running --format {{.Node}}={{.CurrentState}} web";
    let here = format!("{}=Running", board.name());
    until(lab, board, tasks, |said| said.matches(&here).count() == 2).map(drop)
}

fn add_witness(lab: &Lab, asked: &Board) -> Result<()> {
    lab.board(3).start()?;
    lab.ready()?;
    assert_eq!(
        docker(asked, "node inspect --format {{.Spec.Availability}} board-3")?.trim(),
        "drain"
    );
    Ok(())
}

#[test]
fn the_standby_takes_over_and_the_manager_returns() -> Result<()> {
    let lab = &Lab::prepare("two-boards", 3)?;
    let (first, second) = start_pair(lab)?;
    notice_soon(first)?;
    docker(
        first,
        "service create -d --name web --replicas 2 --publish 80:80 nginx:1.10",
    )?;
    let on_first = format!("--env constraint:node=={}", first.name());
    docker(
        first,
        &format!("run --name camera {on_first} --volume photos:/data busybox touch /data/cat"),
    )?;
    settled(lab, first, "web", 2)?;

    lab.part("no takeover from a manager that runs", || {
        contains(
            &bramble(second, &words("takeover --yes --force")).fails()?,
            "is running",
        )?;
        assert_eq!(
            second.api("POST", "/bramble/takeover?force=true", None)?.status,
            409
        );
        contains(
            &bramble(first, &words("takeover --yes")).fails()?,
            "is no standby",
        )?;
        lab.wait_for("the volume that would stay behind", TIMEOUT, || {
            let shown = bramble(second, &words("takeover --dry-run")).ok()?;
            contains(&shown, "wait for it: photos").map(Some)
        })
    })?;
    lab.part("the manager is lost", || {
        create_secret(first, "last")?;
        // Its kernel answers, and its daemon does not.
        first.power_off()?;
        first.power_on()?;
        lab.wait_for("the refusal for an address that answers", TIMEOUT, || {
            Ok((status(second)?["Forceable"] == true).then_some(()))
        })?;
        contains(
            &bramble(second, &words("takeover --yes")).fails()?,
            "A machine answers",
        )?;
        first.power_off()?;
        // The copy outlasts a power cut, but its age is unknown then.
        second.power_off()?;
        second.start()?;
        has_condition(lab, second, "manager-lost", true)?;
        ensure!(
            second.api("GET", "/info", None)?.json()?["Swarm"]["Cluster"].is_object(),
            "the page has no passwords to check"
        );
        assert_eq!(second.api("POST", "/bramble/takeover", None)?.status, 409);
        contains(&take_over(lab, second)?, "has not heard")?;
        assert_eq!(secrets(lab, second)?, "last");
        runs_all_of_web(lab, second)?;
        nginx_answers(lab, second, "1.10")?;
        create_secret(second, "after")
    })?;
    lab.part("the manager returns while the second board is off", || {
        second.power_off()?;
        first.start()?;
        has_condition(lab, first, "standby-awaited", true)?;
        create_secret(first, "dropped")?;
        second.start()?;
        stands_by(lab, first, second)?;
        assert_eq!(secrets(lab, first)?, "after last");
        contains(&docker(second, "ps --all --format {{.Names}}")?, "camera")
    })?;
    lab.part("a takeover from a manager that is only cut off", || {
        second.cut()?;
        take_over(lab, first)?;
        create_secret(second, "cut-off")?;
        second.heal()?;
        stands_by(lab, second, first)?;
        assert_eq!(secrets(lab, second)?, "after last");
        Ok(())
    })?;
    lab.part("a witness", || {
        add_witness(lab, first)?;
        contains(
            &refused(first, "node update --availability active board-3")?,
            "is a witness",
        )?;
        assert_eq!(status(second)?["Standby"], false);
        first.power_off()?;
        ensure!(
            lab.board(leader(lab, second)?).name() != first.name(),
            "the lost board leads"
        );
        runs_all_of_web(lab, second)
    })
}

#[test]
fn a_copy_that_is_wrong_is_made_again_and_an_untrusted_worker_has_none() -> Result<()> {
    let lab = &Lab::prepare("standby-copy", 3)?;
    let (manager, standby) = start_pair(lab)?;
    let copied_again = |before| {
        lab.wait_for("a new copy", TIMEOUT, || {
            Ok(Some(stands_by(lab, standby, manager)?).filter(|id| *id != before))
        })
    };
    let store = standby.state_dir().join("raft");
    lab.part("a damaged copy", || {
        let before = stands_by(lab, standby, manager)?;
        standby.stop()?;
        std::fs::write(store.join("raft.redb"), "no store")?;
        standby.start()?;
        copied_again(before).map(drop)
    })?;
    lab.part("the manager's store is set back", || {
        let own = manager.state_dir().join("raft").display().to_string();
        let older = format!("{own}.older");
        manager.power_off()?;
        lab::call("cp", &["--archive", &own, &older])?;
        manager.start()?;
        let before = stands_by(lab, standby, manager)?;
        for name in ["a", "b", "c"] {
            create_secret(manager, name)?;
        }
        manager.power_off()?;
        std::fs::remove_dir_all(&own)?;
        std::fs::rename(&older, &own)?;
        manager.start()?;
        copied_again(before).map(drop)
    })?;
    lab.part("the trust ends", || {
        bramble(manager, &words("swarm update --trusted-workers none")).ok()?;
        lab.wait_for("the copy's removal", TIMEOUT, || {
            Ok((!store.exists()).then_some(()))
        })
    })
}

/// Asks the service `db` at a board's address.
fn ask_db(lab: &Lab, board: &Board, path: &str) -> Result<String> {
    Ok(lab.get((board.address(), 8080).into(), path)?.ok()?.body)
}

/// Waits until `db` has synced a note. A note may be written twice.
fn note(lab: &Lab, board: &Board, text: &str) -> Result<()> {
    lab.wait_for(&format!("the note {text}"), TIMEOUT, || {
        ask_db(lab, board, &format!("/notes/{text}")).map(|_| Some(()))
    })
}

/// The notes of `db`, once it answers.
fn notes(lab: &Lab, board: &Board) -> Result<String> {
    let all = lab.wait_for("the notes", TIMEOUT, || ask_db(lab, board, "/notes").map(Some))?;
    let mut all = words(&all);
    all.dedup();
    Ok(all.join(" "))
}

fn in_step(lab: &Lab, board: &Board) -> Result<()> {
    until(lab, board, "volume inspect db", |said| {
        said.matches(", in step\"").count() == 2
    })
    .map(drop)
}

#[test]
#[ignore = "needs boards that are machines: tests/vm/run two-boards"]
fn on_machines_a_replicated_volume_keeps_what_was_synced_and_has_one_writer() -> Result<()> {
    std::env::var_os("MACHINE_DAEMON").context("run this test with tests/vm/run two-boards")?;
    let lab = &Lab::prepare("two-machines", 3)?;
    let (first, second) = start_pair(lab)?;
    docker(first, "volume create --driver replicated --opt size=64m db")?;
    let options = "--constraint node.role==manager --publish 8080:80 --mount source=db,target=/data";
    docker(first, &format!("service create -d --name db {options} whoami"))?;
    note(lab, first, "one")?;
    in_step(lab, first)?;

    lab.part("the manager is lost for good", || {
        note(lab, first, "two")?;
        first.power_off()?;
        contains(&take_over(lab, second)?, "Replicated volumes that continue: db")?;
        assert_eq!(notes(lab, second)?, "one two");
        note(lab, second, "three")
    })?;
    lab.part("the manager returns while the second board is off", || {
        second.power_off()?;
        first.start()?;
        // The board has tried to open the volume alone, which its own store would allow.
        lab.wait_for("the refusal to open the volume", TIMEOUT, || {
            Ok(std::fs::read_to_string(first.log())?
                .contains("may have taken over")
                .then_some(()))
        })?;
        has_condition(lab, first, "standby-awaited", true)?;
        ensure!(
            ask_db(lab, first, "/notes/second-writer").is_err(),
            "the former manager writes"
        );
        second.start()?;
        stands_by(lab, first, second)?;
        in_step(lab, second)?;
        assert_eq!(notes(lab, second)?, "one two three");
        Ok(())
    })?;
    lab.part("a takeover from a manager that is cut off, and writes", || {
        second.cut()?;
        lab.wait_for("a note behind the cut", TIMEOUT, || {
            second
                .get((second.address(), 8080).into(), "/notes/cut-off")?
                .ok()
                .map(Some)
        })?;
        take_over(lab, first)?;
        note(lab, first, "four")?;
        second.heal()?;
        stands_by(lab, second, first)?;
        has_condition(lab, second, "kept-copy", true)?;
        in_step(lab, first)
    })?;
    lab.part("with a witness, the failover needs no command", || {
        add_witness(lab, first)?;
        in_step(lab, first)?;
        note(lab, first, "five")?;
        first.power_off()?;
        assert_eq!(notes(lab, second)?, "one two three four five");
        note(lab, second, "six")
    })
}
