//! Ready apps with their real programs: each becomes healthy, asks for its password, keeps a changed one, and gets through a backup.

use crate::compose_apps::app;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{bramble, contains, script};
use lab::{Board, Lab, Repository, patience};
use std::fs;
use std::time::Duration;

const PASSWORD: &str = "pa$s w\"ord{{x}}";
/// Each app, and a command that works only with the password in `$P`. A command for `curl` goes to the app's route; any other runs in the
/// app's container, against the port that the board at `$BOARD` publishes.
const APPS: [(&str, &str); 9] = [
    (
        "postgres",
        r#"PGPASSWORD="$P" psql -h $BOARD -U postgres -c 'SELECT 1'"#,
    ),
    (
        "mariadb",
        r#"mariadb -h $BOARD -u root --password="$P" -e 'SELECT 1'"#,
    ),
    (
        "mosquitto",
        r#"mosquitto_pub -h $BOARD -u admin -P "$P" -t lamp -m on --retain"#,
    ),
    (
        "samba",
        r#"smbclient //$BOARD/Files -U "pi%$P" -c 'put /etc/group note'"#,
    ),
    ("ntfy", r#"curl -u "admin:$P" -d hello http://ntfy.local/topic"#),
    ("miniflux", r#"curl -u "admin:$P" http://feeds.local/v1/me"#),
    (
        "radicale",
        r#"curl -u "admin:$P" -X PROPFIND http://calendar.local/admin/"#,
    ),
    ("gitea", r#"curl -u "admin:$P" http://git.local/api/v1/user"#),
    ("syncthing", r#"curl -u "admin:$P" http://sync.local/meta.js"#),
];
const OWN_PASSWORD: &str = "changed-in-the-program";
const NEW_ANSWER: &str = "a-new-answer";
/// Commands that set the password in `$P` inside a program.
const CHANGES: [(&str, &str); 3] = [
    (
        "mariadb",
        r#"MYSQL_PWD="$MARIADB_ROOT_PASSWORD" mariadb -u root -e "
            ALTER USER root@'%' IDENTIFIED BY '$P', root@localhost IDENTIFIED BY '$P'""#,
    ),
    ("ntfy", r#"NTFY_PASSWORD="$P" ntfy user change-pass admin"#),
    (
        "syncthing",
        r#"env -u STGUIADDRESS syncthing cli config gui password set "$P""#,
    ),
];

#[test]
#[ignore = "takes minutes: cargo test --test clusters ready_apps -- --ignored"]
fn ready_apps_run_their_real_programs() -> Result<()> {
    let lab = &Lab::up("ready-apps", 1)?;
    let board = lab.board(1);
    lab::ready_images::install(lab)?;
    let folder = lab.name().dir();
    // The lab's registry stands only for Docker Hub.
    let samba = fs::read_to_string(lab::repository().join("daemon/apps/apps/ready/samba.yaml"))?;
    fs::write(folder.join("samba.yaml"), samba.replace("ghcr.io/", ""))?;
    let repository = Repository::init(lab, board)?;
    lab.part("the weekly script", || install_and_remove_each(board))?;
    let start = |name: &str, option: &str| {
        let verb = if name == "samba" {
            "deploy --file samba.yaml"
        } else {
            "install"
        };
        app(
            board,
            &folder,
            &format!("{verb} {name} --env 'PASSWORD={PASSWORD}' {option}"),
        )
        .ok()
    };
    for (name, _) in APPS {
        start(name, "--detach")?;
    }
    for (name, _) in APPS {
        let log = || {
            script(
                board,
                &format!("docker service logs --tail 15 {name}_{name} 2>&1"),
            )
            .unwrap_or_default()
        };
        lab.part(name, || {
            contains(&start(name, "").with_context(log)?, "is deployed already")?;
            takes_only(lab, name, PASSWORD, "a wrong one").with_context(log)
        })?;
    }
    changed_passwords(lab)?;
    // MariaDB's hook runs with a password that is no longer the installation's.
    lab.part("backup hooks", || {
        let count = |file: &str| {
            let found = repository.restic(&["find", file])?;
            anyhow::Ok(found.lines().filter(|line| line.ends_with(file)).count())
        };
        let expected = [("dump.sql", 3), ("mosquitto.db", 1), ("note", 1)];
        let before: Result<Vec<_>> = expected.iter().map(|(file, _)| count(file)).collect();

        bramble(board, &["backup"]).ok()?;
        for ((file, copies), before) in expected.into_iter().zip(before?) {
            let after = count(file)?;
            ensure!(
                after == before + copies,
                "{file}: {before} copies, and then {after}"
            );
        }
        Ok(())
    })
}

/// Runs the script of the weekly workflow with the apps whose programs the lab has.
fn install_and_remove_each(board: &Board) -> Result<()> {
    // A board uses the image that it has while the image's registry can't be reached.
    let samba = "servercontainers/samba:latest";
    script(
        board,
        &format!("docker pull {samba} && docker tag {samba} ghcr.io/{samba}"),
    )?;
    let program = format!("BRAMBLE_BIN={}", board.daemon().display());
    let limit = format!("LIMIT={}", patience(Duration::from_secs(120)).as_secs());
    let run = lab::repository().join("tests/ready-apps/run");
    let run = run.to_string_lossy();
    let mut command = vec!["env", program.as_str(), limit.as_str(), &*run];
    command.extend(APPS.map(|(name, _)| name));
    let output = board.sh(&command);

    // Samba passes all stages but the last: the lab has no ghcr.io to ask for a newer image.
    contains(&output.stderr, "checking samba_samba for a newer image failed")?;
    let has_no_other_failure = output.stderr.trim_end().ends_with("not healthy: samba");
    ensure!(has_no_other_failure, "{}{}", output.stdout, output.stderr);
    for (name, _) in APPS.iter().filter(|(name, _)| *name != "samba") {
        contains(&output.stdout, &format!("--- {name}: healthy"))?;
    }
    Ok(())
}

fn changed_passwords(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for (name, change) in CHANGES {
        lab.part(&format!("{name} keeps a password that was changed in it"), || {
            ask(board, name, change, OWN_PASSWORD)?;
            // The command returns once the new task is healthy.
            script(
                board,
                &format!("docker service update --force --quiet {name}_{name}"),
            )?;
            takes_only(lab, name, OWN_PASSWORD, PASSWORD)
        })?;
    }
    for name in ["ntfy", "syncthing"] {
        lab.part(&format!("{name} takes a new answer"), || {
            let words = format!("install {name} --yes --env PASSWORD={NEW_ANSWER}");
            app(board, &lab.name().dir(), &words).ok()?;
            takes_only(lab, name, NEW_ANSWER, OWN_PASSWORD)
        })?;
    }
    Ok(())
}

/// Waits until an app accepts `password`, and checks that it refuses `other`.
fn takes_only(lab: &Lab, name: &str, password: &str, other: &str) -> Result<()> {
    let board = lab.board(1);
    let (_, command) = APPS
        .into_iter()
        .find(|(known, _)| *known == name)
        .context("no such app")?;
    let answer = || ask(board, name, command, password).map(Some);
    lab.wait_for("its answer", bramble_e2e::TIMEOUT / 6, answer)?;
    ensure!(
        ask(board, name, command, other).is_err(),
        "it also takes the password {other}"
    );
    Ok(())
}

fn ask(board: &Board, name: &str, command: &str, password: &str) -> Result<String> {
    let line = match command.strip_prefix("curl ") {
        Some(rest) => format!("curl -qfsS --max-time 20 --noproxy '*' --connect-to ::$BOARD: {rest}"),
        None => format!("docker exec -e P -e BOARD $(docker ps -qf name={name}_{name}) sh -c \"$0\""),
    };
    let (password, address) = (format!("P={password}"), format!("BOARD={}", board.address()));
    board
        .sh(&["env", &password, &address, "sh", "-c", &line, command])
        .ok()
}
