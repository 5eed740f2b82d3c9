//! `bramble status`, and `bramble app logs`, `exec`, `run` and `restart`, typed for an app on another board.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, until};
use lab::Lab;
use serde_json::Value;

const FILE: &str = r#"
name: shop
x-common: &common
  image: busybox
  stop_grace_period: 1s
  deploy:
    placement: {constraints: [node.hostname == board-1]}
    update_config: {monitor: 1s}
services:
  db:
    <<: *common
    command: [sh, -ec, "test ! -e /data/broken; echo db is ready; exec httpd -f -h /data"]
    environment: {DB_PASSWORD: "${DB_PASSWORD}"}
    volumes: ["rows:/data"]
  api:
    <<: *common
    command: [sh, -c, "echo api is ready >&2; exec httpd -f"]
    depends_on: [db]
    ports: ["8080:80"]
volumes: {rows: {}}
"#;

#[test]
fn an_app_is_handled_from_another_board() -> Result<()> {
    let lab = &Lab::up("daily-commands", 2)?;
    let shop = &Project::new(lab, lab.board(2))?;
    shop.write("compose.yaml", FILE)?;
    shop.write(".env", "DB_PASSWORD=opensesame42\n")?;
    shop.app("deploy").ok()?;
    lab.part("logs", || logs_name_their_services(shop))?;
    lab.part("streams", || streams_and_exit_codes_are_the_commands(shop))?;
    lab.part("a slow reader", || a_slow_reader_gets_a_whole_dump(shop))?;
    lab.part("run", || a_one_off_has_the_services_settings(shop))?;
    lab.part("a stopped app", || {
        a_one_off_has_a_stopped_apps_data_for_itself(shop)
    })?;
    lab.part("roles", || each_command_needs_its_role(shop))?;
    lab.part("a project", || a_compose_project_has_the_same_commands(shop))?;
    lab.part("restart and status", || {
        a_failed_restart_shows_in_the_status(shop)
    })
}

fn logs_name_their_services(shop: &Project<'_>) -> Result<()> {
    let all = shop.app("logs shop --since 1d").ok()?;
    contains(&all, "db  | db is ready")?;
    contains(&all, "api | api is ready")?;
    assert_eq!(shop.app("logs shop db").ok()?.trim(), "db is ready");
    contains(&shop.app("logs shop web").fails()?, "its services are api, db")?;
    let program = shop.board.daemon();
    let follower = shop
        .board
        .spawn(&[&*program.to_string_lossy(), "app", "logs", "-f", "shop"])?;
    let shows = |line: &str| {
        shop.lab
            .wait_for(line, TIMEOUT, || Ok(follower.said().contains(line).then_some(())))
    };
    shows("db is ready")?;
    shop.inside("shop_db", "echo a new line >/proc/1/fd/1")?;
    shows("db  | a new line")?;
    follower.stop();
    Ok(())
}

fn streams_and_exit_codes_are_the_commands(shop: &Project<'_>) -> Result<()> {
    let dump = "a row\r\n".repeat(500_000);
    shop.write("dump", &dump)?;
    for verb in ["exec", "run"] {
        let ended = shop.app(&format!(
            "{verb} -u 7 -w /bin -e A=b shop api sh -c 'echo $(id -u) $PWD $A; echo oh >&2; exit 5'"
        ));
        assert_eq!(
            (ended.code, ended.stdout.trim(), ended.stderr.trim()),
            (Some(5), "7 /bin b", "oh"),
            "{verb}"
        );
        let echoed = shop.app(&format!("{verb} shop api cat <dump")).ok()?;
        ensure!(
            echoed.trim() == dump.trim(),
            "{verb} has returned {} bytes",
            echoed.len()
        );
        let line = format!(
            "{} app {verb} shop api sh -c 'tty; exit 6'",
            shop.board.daemon().display()
        );
        let typed = script(
            shop.board,
            &format!("script -qec \"{line}\" /dev/null; echo code $?"),
        )?;
        contains(&typed, "/dev/pts/")?;
        contains(&typed, "code 6")?;
        shop.app(&format!("{verb} shop api no-such-program")).fails()?;
    }
    no_one_off_is_left(shop)
}

/// As in `pg_dump | xz`: all pipes are full when the program ends.
fn a_slow_reader_gets_a_whole_dump(shop: &Project<'_>) -> Result<()> {
    const BYTES: &str = "8000000";
    let reader = "{ for _ in $(seq 250); do head -c 32000; sleep 0.01; done; }";
    for verb in ["exec", "run"] {
        let count = shop.app(&format!(
            "{verb} shop api head -c {BYTES} /dev/zero | {reader} | wc -c"
        ));
        assert_eq!(count.ok()?.trim(), BYTES, "{verb}");
    }
    no_one_off_is_left(shop)
}

fn no_one_off_is_left(shop: &Project<'_>) -> Result<()> {
    until(shop.lab, shop.board, "ps -aqf name=-run-", |ids| {
        ids.trim().is_empty()
    })
    .map(drop)
}

fn a_one_off_has_the_services_settings(shop: &Project<'_>) -> Result<()> {
    contains(&shop.app("run shop db").fails()?, "second writer")?;
    contains(
        &shop.app("run --read-only shop db touch /data/x").fails()?,
        "Read-only",
    )?;
    shop.app("run --share-data shop db sh -c 'echo $DB_PASSWORD >/data/note'")
        .ok()?;
    contains(
        &shop
            .app("run --rm --no-deps shop api wget -qO- http://db/note")
            .ok()?,
        "opensesame42",
    )
}

fn a_one_off_has_a_stopped_apps_data_for_itself(shop: &Project<'_>) -> Result<()> {
    shop.app("stop shop").ok()?;
    contains(&bramble(shop.board, &["status"]).stdout, "1 stopped (shop)")?;
    contains(&shop.app("logs shop").ok()?, "db is ready")?;
    for line in ["exec shop db true", "restart shop"] {
        contains(&shop.app(line).fails()?, "bramble app start shop")?;
    }
    let line = format!(
        "echo $$; exec {} app run shop db sh -c 'echo mended | tee /data/note; exec sleep 600'",
        shop.board.daemon().display()
    );
    let mut repair = shop.board.spawn(&["sh", "-c", &line])?;
    let said = shop.lab.wait_for("the repair", TIMEOUT, || {
        Ok(Some(repair.said()).filter(|said| said.contains("mended")))
    })?;
    contains(&shop.app("start shop").fails()?, "shop_db-run-")?;
    let pid: u32 = said.lines().next().unwrap_or_default().parse()?;
    script(shop.board, &format!("kill -INT {pid}"))?;
    assert_eq!(
        shop.lab
            .wait_for("the command's end", TIMEOUT, || repair.ended())?,
        130
    );
    no_one_off_is_left(shop)?;
    shop.app("start shop").ok()?;
    contains(&shop.app("exec shop db cat /data/note").ok()?, "mended")
}

/// The variables of a client with a certificate for this role.
fn client_with(shop: &Project<'_>, role: &str) -> Result<String> {
    let folder = shop.lab.name().dir().join(role).display().to_string();
    std::fs::create_dir_all(&folder)?;
    let manager = shop.lab.board(lab::ask::manager_and_worker(shop.lab).0);
    let create = format!(
        "{} context create --name {role} --role {role} --output -",
        manager.daemon().display()
    );
    script(manager, &format!("{create} | tar -xf - -C {folder} tls"))?;
    Ok(format!(
        "DOCKER_HOST=tcp://{}:2376 DOCKER_CERT_PATH={folder}/tls/docker",
        manager.address()
    ))
}

fn each_command_needs_its_role(shop: &Project<'_>) -> Result<()> {
    let view = client_with(shop, "view")?;
    let deploy = client_with(shop, "deploy")?;
    let admin = client_with(shop, "admin")?;
    for client in [&view, &deploy, &admin] {
        let log = shop.lab.wait_for("the API over TCP", TIMEOUT, || {
            shop.app_with(client, "logs shop").ok().map(Some)
        })?;
        contains(&log, "db is ready")?;
    }
    contains(
        &shop.app_with(&view, "restart shop api").fails()?,
        "needs the role deploy",
    )?;
    shop.app_with(&deploy, "restart shop api").ok()?;
    let doctor = format!(
        "{deploy} {} doctor --offline 2>&1 || :",
        shop.board.daemon().display()
    );
    let said = script(shop.board, &doctor)?;
    ensure!(
        said.contains("needs the role admin") && !said.contains("PROBLEM"),
        "{said}"
    );

    shop.write("note", "over TLS")?;
    for line in ["exec shop api cat <note", "run shop api cat <note"] {
        for client in [&view, &deploy] {
            contains(&shop.app_with(client, line).fails()?, "role admin")?;
        }
        contains(&shop.app_with(&admin, line).ok()?, "over TLS")?;
    }
    no_one_off_is_left(shop)
}

fn a_compose_project_has_the_same_commands(shop: &Project<'_>) -> Result<()> {
    let file = r#"services: {web: {image: busybox, stop_grace_period: 1s, environment: [A=b], command: [sh, -c, "echo up; exec httpd -f"]}}"#;
    script(
        shop.board,
        &format!("echo '{file}' | docker compose -p blog -f - up -d"),
    )?;
    for verb in ["exec", "run"] {
        contains(&shop.app(&format!("{verb} blog web env")).ok()?, "A=b")?;
    }
    shop.app("restart blog").ok()?;
    shop.lab.wait_for("the second start", TIMEOUT, || {
        Ok(shop.app("logs blog").ok()?.contains("up\nup").then_some(()))
    })
}

fn a_failed_restart_shows_in_the_status(shop: &Project<'_>) -> Result<()> {
    let tasks = || docker(shop.board, "stack ps -qf desired-state=running shop");
    let before = tasks()?;
    contains(&shop.app("restart shop").ok()?, "Restarted db.\nRestarted api.")?;
    ensure!(
        tasks()?.lines().all(|id| !before.contains(id)),
        "a task was not replaced"
    );
    let log = shop.app("logs shop db --timestamps").ok()?;
    ensure!(log.lines().count() > 2 && log.lines().is_sorted(), "{log}");

    let printed = bramble(shop.board, &["status", "--json"]);
    let status: Value = serde_json::from_str(&printed.stdout)?;
    assert_eq!(status["IsHealthy"], printed.success());
    let mut apps = status["Apps"].as_array().into_iter().flatten();
    ensure!(
        apps.any(|app| app["Name"] == "shop" && app["State"] == "running"),
        "{status}"
    );

    shop.app("exec shop db touch /data/broken").ok()?;
    contains(&shop.app("restart shop db").fails()?, "bramble app logs shop db")?;
    let remedy = format!(
        "http://{}:2378/manual/condition/tasks-failing.html",
        shop.board.address()
    );
    let printed = shop.lab.wait_for("a degraded app", TIMEOUT, || {
        Ok(Some(bramble(shop.board, &["status"])).filter(|printed| {
            printed.stdout.contains("1 degraded (shop)") && printed.stdout.contains(&remedy)
        }))
    })?;
    assert_eq!(printed.code, Some(1));
    contains(&printed.stdout, "bramble app logs shop")
}
