//! A board starts and stops an app's services in the order of their dependencies, also without a leader.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble};
use lab::Lab;
use std::fs;
use std::os::unix::fs::PermissionsExt;

/// Each service writes its starts and stops to one file. `slow` needs longer to stop than the default grace period of 10 seconds.
const APP: &str = r#"
x-all: &all {image: busybox, volumes: ["log:/log"]}
services:
  db:
    <<: *all
    command: [sh, -c, "trap 'echo db-stop >>/log/order; exit' TERM; sleep 3; echo db-up >>/log/order; touch /up; sleep 999 & wait"]
    healthcheck: {test: "test -e /up", interval: 1s, start_period: 1m}
  slow:
    <<: *all
    depends_on: {db: {condition: service_healthy}}
    stop_grace_period: 60s
    command: [sh, -c, "trap 'sleep 27; echo slow-stop >>/log/order; exit' TERM; echo slow-up >>/log/order; sleep 999 & wait"]
volumes: {log: {}}
"#;

#[test]
fn a_reboot_follows_dependencies_and_grace_periods() -> Result<()> {
    let lab = &Lab::up("board-order", 1)?;
    let board = lab.board(1);
    let file = board.state_dir().with_file_name("compose.yaml");
    fs::write(&file, APP)?;
    bramble(
        board,
        &[
            "app",
            "deploy",
            "order",
            "--yes",
            "--file",
            &file.to_string_lossy(),
        ],
    )
    .ok()?;

    let log = board.state_dir().join("volumes/order_log/_data/order");
    let lines = |count: usize| {
        lab.wait_for("the services", TIMEOUT, || {
            let lines: Vec<String> = fs::read_to_string(&log)?.lines().map(str::to_owned).collect();
            Ok((lines.len() >= count).then_some(lines))
        })
    };
    lines(2)?;

    // The daemon asks systemd whether the whole board stops.
    let systemctl = board.hardware().join("usr/bin/systemctl");
    fs::create_dir_all(systemctl.parent().context("no folder")?)?;
    fs::write(&systemctl, "#!/bin/sh\necho stopping\n")?;
    fs::set_permissions(&systemctl, fs::Permissions::from_mode(0o755))?;
    board.stop()?;
    fs::remove_file(systemctl)?;
    board.power_off()?;
    board.start()?;

    let order = lines(6)?.join(" ");
    ensure!(
        order == "db-up slow-up slow-stop db-stop db-up slow-up",
        "{order}"
    );
    Ok(())
}
