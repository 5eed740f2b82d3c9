//! `bramble doctor` on a good cluster, after Ctrl-C, and on a cluster with faults and secrets. It asks only the lab's registry.

use crate::hardware::{UNDER_VOLTAGE, WATCHDOG, become_a_pi, put};
use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, words_with};
use lab::{Board, CommandOutput, Lab, Repository, must_become};
use serde_json::json;
use std::fs;
use std::path::PathBuf;

const REGISTRY: &str = "10.9.0.1:5000";
const IMAGE: &str = "10.9.0.1:5000/library/busybox";

#[test]
fn doctor_finds_faults_and_leaves_nothing() -> Result<()> {
    let lab = &Lab::prepare("doctor", 3)?;
    let card = fs::read_to_string(lab.board(1).config())?;
    let join_key = card.lines().find_map(|line| line.strip_prefix("join-key = "));
    let join_key = join_key.context("the card has no join key")?.trim_matches('"');
    put(lab.board(1), WATCHDOG, "")?;
    lab.board(1).add_to_card("watchdog = true\n")?;
    lab.start_all()?;
    lab.ready()?;

    lab.part("Ctrl-C", || interrupted_run_cleans_up(lab))?;
    lab.part("a good cluster", || good_cluster_passes(lab))?;
    let mut secrets = add_secrets(lab)?;
    secrets.push(join_key.to_owned());
    lab.part("faults", || faults_are_named(lab))?;
    lab.part("the report", || {
        let report = fs::read_to_string(report_file(lab))?;
        for expected in [
            "PROBLEM  path",
            "== Board board-3",
            "system: ",
            "a task failed",
            "/missing [removed] https://10.9.0.1/[removed]",
            " INFO ",
        ] {
            contains(&report, expected)?;
        }
        for secret in secrets {
            ensure!(
                secret.len() > 8 && !report.contains(&secret),
                "{secret:?} is in:\n{report}"
            );
        }
        Ok(())
    })
}

fn report_file(lab: &Lab) -> PathBuf {
    lab.name().dir().join("report.txt")
}

fn doctor(lab: &Lab) -> CommandOutput {
    let report = report_file(lab).display().to_string();
    let ran = bramble(lab.board(2), &["doctor", "--image", IMAGE, "--report", &report]);
    println!("{}{}", ran.stdout, ran.stderr);
    ran
}

/// Fails at once: the doctor returns only when everything is gone.
fn nothing_is_left(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        for route in [
            "/services",
            "/tasks",
            "/containers/json?all=1",
            "/volumes",
            "/networks",
            "/images/json",
        ] {
            let listed = board.api("GET", route, None)?.ok()?.body;
            ensure!(
                !listed.contains("bramble-doctor"),
                "{route} of {}: {listed}",
                board.name()
            );
        }
    }
    Ok(())
}

fn has_no_image(lab: &Lab) -> Result<()> {
    let images = docker(lab.board(1), "images --all --quiet")?;
    ensure!(images.trim().is_empty(), "images are left: {images}");
    Ok(())
}

fn interrupted_run_cleans_up(lab: &Lab) -> Result<()> {
    let board = lab.board(2);
    // What a doctor that was killed long ago has left.
    docker(lab.board(3), "volume create bramble-doctor-0000000001-0")?;
    let (program, report) = (board.daemon(), report_file(lab));
    let line = format!(
        "echo $$; exec {} doctor --offline --report {}",
        program.display(),
        report.display()
    );
    let mut running = board.spawn(&["sh", "-c", &line])?;
    lab.wait_for("the doctor's service", TIMEOUT, || {
        let services = board.api("GET", "/services", None)?.body;
        ensure!(services.contains("bramble-doctor"), "{}", running.said());
        Ok(Some(()))
    })?;
    let pid: u32 = running.said().lines().next().context("no process id")?.parse()?;
    board.sh(&["sh", "-c", &format!("kill -INT {pid}")]).ok()?;
    let code = lab.wait_for("the doctor's end", TIMEOUT, || running.ended())?;
    let said = running.stop();
    contains(&said, "interrupted; no report was written")?;
    ensure!(
        code == 1 && !said.contains("PROBLEM") && !report.exists(),
        "{code}: {said}"
    );
    nothing_is_left(lab)?;
    has_no_image(lab)
}

fn good_cluster_passes(lab: &Lab) -> Result<()> {
    become_a_pi(lab.board(1))?;
    let said = doctor(lab).ok()?;
    for expected in [
        "ok       cluster   3 of 3 boards are up",
        "ok       power     board-1 is stable with all cores busy, at 45 °C",
        "note     power     board-2 was not tried",
        "ok       watchdog  board-1 feeds it",
        "note     watchdog  board-2 has it switched off",
        "ok       network   a task on board-3 reaches one on board-1",
        "Found no problems",
    ] {
        contains(&said, expected)?;
    }
    for board in lab.boards().iter().map(Board::name) {
        // A busy machine may earn warnings for its cards and paths.
        contains(&said, &format!("card      {board} writes "))?;
        for topic in ["registry", "service", "volume", "port"] {
            contains(&said, &format!("ok       {topic:10}{board} "))?;
        }
    }
    nothing_is_left(lab)?;
    has_no_image(lab)
}

/// Gives the cluster each kind of secret, and has errors quote some of them. Returns all.
fn add_secrets(lab: &Lab) -> Result<Vec<String>> {
    let board = lab.board(1);
    let mut secrets = [
        "value-of-secret",
        "password-of-registry",
        "password-in-url",
        "topic-of-alert",
        "token-of-alert",
        "value-in-environment",
    ]
    .map(str::to_owned)
    .to_vec();
    let secret = json!({ "Name": "db", "Data": BASE64_STANDARD.encode("value-of-secret") });
    board
        .api("POST", "/secrets/create", Some(&secret.to_string()))?
        .ok()?;
    secrets.push(Repository::init(lab, board)?.key().to_owned());

    // The registry answers with 404, so the target fails.
    let target = json!({ "Kind": "webhook", "URL": format!("http://{REGISTRY}/topic-of-alert"), "Secret": "token-of-alert" });
    board
        .api("PUT", "/bramble/alerts/targets/phone", Some(&target.to_string()))?
        .ok()?;
    contains(
        &board.api("POST", "/bramble/alerts/test", None)?.ok()?.body,
        "Error",
    )?;

    let token = |role: &str| {
        Ok::<_, anyhow::Error>(
            docker(board, &format!("swarm join-token -q {role}"))?
                .trim()
                .to_owned(),
        )
    };
    let (worker, manager) = (token("worker")?, token("manager")?);
    docker(board, &format!("login -u ann -p password-of-registry {REGISTRY}"))?;
    let create = format!(
        "service create -d --name leak --with-registry-auth --restart-condition none --secret db --env DB=value-in-environment {IMAGE}"
    );
    let program = format!("/missing {worker} https://ann:password-in-url@10.9.0.1/topic-of-alert");
    board.docker(&words_with(&create, &program)).ok()?;
    must_become("the history to quote the task's error", TIMEOUT, || {
        contains(&bramble(board, &["history", "--service", "leak"]).ok()?, &program)
    })?;
    for token in [worker, manager] {
        secrets.extend(token.rsplit('-').next().map(str::to_owned));
    }
    Ok(secrets)
}

fn faults_are_named(lab: &Lab) -> Result<()> {
    let nft = |board: &Board, rules: &str| board.sh(&["nft", rules]).ok();
    let from = lab.board(2).address();
    nft(
        lab.board(3),
        &format!(
            "table netdev lab-path {{ chain lost {{ type filter hook ingress device eth0 priority 0; ip saddr {from} udp dport 4789 drop; }}; }}"
        ),
    )?;
    nft(
        lab.board(2),
        "table ip lab-registry { chain refused { type filter hook output priority 0; tcp dport 5000 reject with tcp reset; }; }",
    )?;
    put(lab.board(1), UNDER_VOLTAGE, "1\n")?;

    let ran = doctor(lab);
    ensure!(ran.code == Some(1), "the exit code is {:?}", ran.code);
    let said = ran.stdout;
    for expected in [
        "PROBLEM  power     board-1 has had under-voltage",
        "PROBLEM  path      nothing from board-2 arrives at port 4789/udp of board-3",
        "to do: open 4789/udp",
        &format!("PROBLEM  registry  board-2 can't look up {IMAGE}"),
        "ok       registry  board-3",
        "note     service   board-1 is not tried",
        "ok       service   board-2",
    ] {
        contains(&said, expected)?;
    }
    ensure!(
        said.matches("PROBLEM  path").count() == 1,
        "a good path is blamed"
    );
    nothing_is_left(lab)
}
