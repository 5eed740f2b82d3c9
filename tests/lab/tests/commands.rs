//! Commands of `cargo lab` that run as tests of clusters.

use std::process::Command;

use anyhow::{Result, ensure};
use lab::{Lab, ask::bramble, cargo::building, run};

fn cargo_lab(line: &str) -> Result<()> {
    let mut command = building(env!("CARGO_BIN_EXE_bramble-lab"));
    let status = command.args(line.split(' ')).status()?;
    ensure!(status.success(), "`cargo lab {line}` failed");
    Ok(())
}

/// Always the same faults, so that chance keeps no change from landing.
#[test]
fn short_chaos() -> Result<()> {
    cargo_lab("chaos --minutes 2 --seed 1")
}

#[test]
fn state_of_every_release_and_backups_of_the_last_open() -> Result<()> {
    cargo_lab("upgrade --recorded --quick")
}

/// The piece `build` replaces the file of the program that runs the later pieces.
#[test]
fn a_lab_whose_file_was_replaced_still_runs() -> Result<()> {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let script = r#"cp "$0" lab && exec 3<lab && rm lab && exec /proc/self/fd/3 test --list"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", script, env!("CARGO_BIN_EXE_bramble-lab")]);

    let pieces = run(shell.current_dir(folder.path())).ok()?;
    ensure!(pieces.contains("verify"), "no pieces are listed: {pieces}");
    Ok(())
}

#[test]
fn the_demo_runs_and_its_boards_read_compose_files() -> Result<()> {
    cargo_lab("down --name t-demo")?;
    // The demo leaves its lab up, also if this test is interrupted afterwards.
    let janitor = lab::Janitor::start(&"t-demo".parse()?)?;
    let tried = cargo_lab("demo --name t-demo").and_then(|()| {
        let lab = Lab::open("t-demo".parse()?)?;
        let file = lab.name().dir().join("compose.yaml");
        std::fs::write(&file, "services: { web: { image: 'nginx:1.10' } }")?;
        let deploy = ["app", "deploy", "notes", "--file", &file.to_string_lossy()];
        bramble(lab.board(1), &deploy).ok()?;

        a_shell_reaches_the_cluster(&lab)?;
        a_user_is_told_to_use_sudo()
    });
    let removed = cargo_lab("down --name t-demo");
    janitor.dismiss();
    tried.and(removed)
}

/// As the README's commands do, on a machine that may have neither Docker nor Compose.
fn a_shell_reaches_the_cluster(lab: &Lab) -> Result<()> {
    let script = ". ./env && docker node ls && bramble app deploy more-notes --dry-run";
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).current_dir(lab.name().dir());
    run(shell.env("PATH", "/usr/bin:/bin")).ok().map(drop)
}

fn a_user_is_told_to_use_sudo() -> Result<()> {
    // The capability lets the user read a repository in root's home.
    let mut command = Command::new("setpriv");
    command.args([
        "--reuid=1000",
        "--inh-caps=+dac_read_search",
        "--ambient-caps=+dac_read_search",
    ]);
    command.args([
        env!("CARGO_BIN_EXE_bramble-lab"),
        "power-off",
        "3",
        "--name",
        "t-demo",
    ]);

    let refused = run(&mut command).fails()?;
    ensure!(
        refused.contains("the lab needs root; type: sudo env"),
        "{refused}"
    );
    Ok(())
}
