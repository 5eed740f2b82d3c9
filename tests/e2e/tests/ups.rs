//! A cluster watches Debian's NUT: a low battery ends PostgreSQL cleanly, and everything comes back by itself.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, until, words};
use lab::{Board, CommandOutput, Lab, Nut, Postgres, must_become, run};
use serde_json::Value;
use std::fs;

/// `web` writes a row at its start and another at its stop, without a retry, so a wrong order loses a row. `db` is on another board.
const SHOP: &str = r#"
services:
  db:
    image: IMAGE
    ports: ["5432:5432"]
    volumes: ["rows:/data"]
    stop_grace_period: 60s
    healthcheck: {test: "pg_isready -h 127.0.0.1 -t 30", interval: 2s, timeout: 60s, start_period: 10m}
    deploy: {placement: {constraints: ["node.hostname==board-2"]}}
  web:
    image: IMAGE
    depends_on: {db: {condition: service_healthy}}
    stop_signal: SIGTERM
    stop_grace_period: 60s
    deploy: {placement: {constraints: ["node.hostname==board-1"]}}
    command:
      - sh
      - -c
      - |
        note() { psql -h db -c "CREATE TABLE IF NOT EXISTS notes (id serial, word text); INSERT INTO notes (word) VALUES ('$$1')"; }
        trap 'sleep 3; note stop; exit' TERM
        note start
        sleep 99999 & wait
volumes: {rows: {}}
"#;

struct Shop<'a> {
    lab: &'a Lab,
    clients: Postgres,
}

impl<'a> Shop<'a> {
    fn deploy(lab: &'a Lab) -> Result<Self> {
        let clients = Postgres::install(lab)?;
        deploy(lab.board(1), "shop", &SHOP.replace("IMAGE", Postgres::IMAGE))?;
        let shop = Self { lab, clients };
        shop.has_started(1)?;
        Ok(shop)
    }

    fn notes(&self) -> Result<String> {
        let query = "SELECT string_agg(word, ' ' ORDER BY id) FROM notes";
        run(self.clients.client("psql")?.args(["-XAtc", query])).ok()
    }

    /// Waits for the app's start with this number, and checks that every stop before was in order and clean.
    fn has_started(&self, times: usize) -> Result<()> {
        let expected = vec!["start"; times].join(" stop ");
        must_become("the shop", 2 * TIMEOUT, || {
            let notes = self.notes()?;
            ensure!(notes == expected, "the notes are: {notes}");
            Ok(())
        })?;

        must_become("PostgreSQL's log", TIMEOUT, || {
            let log = self.lab.board(1).docker(&words("service logs --raw shop_db"));
            let log = format!("{}{}", log.stdout, log.stderr);
            let clean_starts = log.matches("database system was shut down at").count();
            ensure!(clean_starts == times && !log.contains("recovery"), "{log}");
            Ok(())
        })
    }
}

fn deploy(board: &Board, app: &str, compose: &str) -> Result<()> {
    let file = board.state_dir().with_file_name("compose.yaml");
    fs::write(&file, compose)?;
    let file = file.to_string_lossy();
    bramble(board, &["app", "deploy", app, "--yes", "--file", &file])
        .ok()
        .map(drop)
}

fn set_ups(board: &Board, address: &str, user: &str, password: &str) -> Result<CommandOutput> {
    let file = board.state_dir().with_file_name("password");
    fs::write(&file, password)?;
    let file = file.to_string_lossy();
    Ok(bramble(
        board,
        &["ups", "set", address, "--user", user, "--secret-file", &file],
    ))
}

fn watch(lab: &Lab, nut: &Nut<'_>) -> Result<()> {
    let shown = set_ups(lab.board(1), &nut.host(), Nut::USER, Nut::PASSWORD)?.ok()?;
    contains(&shown, &format!("rack@{}", nut.host()))?;
    contains(&shown, "on mains power, 80% charged")?;
    has_logins(nut, lab.boards().len())
}

fn has_logins(nut: &Nut<'_>, count: usize) -> Result<()> {
    must_become("the boards' logins", TIMEOUT, || {
        let logins = nut.logins()?;
        ensure!(logins == count, "{logins} are logged in");
        Ok(())
    })
}

/// Waits until the cluster has exactly one condition about its UPS, with this text.
fn is_told(lab: &Lab, text: &str) -> Result<()> {
    must_become("the condition", TIMEOUT, || {
        let all: Vec<Value> =
            serde_json::from_value(lab.board(1).api("GET", "/bramble/conditions", None)?.json()?)?;
        let is_of_ups = |one: &&Value| one["Kind"] == "on-battery" || one["Kind"] == "ups-unwatched";
        let [only] = all.iter().filter(is_of_ups).collect::<Vec<_>>()[..] else {
            anyhow::bail!("{all:?}");
        };
        contains(only["Message"].as_str().unwrap_or_default(), text)
    })
}

#[test]
fn a_low_battery_ends_postgresql_cleanly_and_the_cluster_returns() -> Result<()> {
    let lab = &Lab::up("ups-low", 2)?;
    let (first, nut) = (lab.board(1), &Nut::start(lab)?);
    let shop = Shop::deploy(lab)?;
    deploy(first, "idle", "services: {web: {image: whoami}}")?;
    bramble(first, &["app", "stop", "idle"]).ok()?;
    docker(first, "run --detach --name plain whoami")?;
    watch(lab, nut)?;

    let plain_runs = |runs: bool| {
        until(lab, first, "ps --quiet --filter name=plain", |ids| {
            ids.is_empty() != runs
        })
    };
    let runs_low = || {
        nut.set("OB LB")?;
        is_told(lab, "battery is low")?;
        // The server's machine would switch the UPS off now.
        has_logins(nut, 0)
    };

    lab.part("on battery", || {
        nut.set("OB DISCHRG")?;
        is_told(lab, "the UPS is on battery")?;
        shop.has_started(1)
    })?;
    lab.part("the power returns before the UPS has switched off", || {
        runs_low()?;
        ensure!(shop.notes().is_err(), "PostgreSQL still runs");
        plain_runs(false)?;

        nut.set("OL CHRG")?;
        shop.has_started(2)?;
        plain_runs(true)?;
        has_logins(nut, 2)
    })?;
    lab.part(
        "the UPS switches off, and the boards boot on a low battery",
        || {
            runs_low()?;
            lab.power_off_all()?;
            nut.set("OL CHRG LB")?;
            lab.start_all()?;
            lab.ready()?;
            is_told(lab, "mains power is back")?;
            ensure!(shop.notes().is_err(), "PostgreSQL runs on a low battery");

            nut.set("OL CHRG")?;
            shop.has_started(3)?;
            plain_runs(true).map(drop)
        },
    )?;

    let idle = docker(first, "ps --quiet --filter name=idle_")?;
    ensure!(idle.is_empty(), "the stopped app runs");
    Ok(())
}

#[test]
fn a_silent_server_stops_apps_only_in_an_outage() -> Result<()> {
    let lab = &Lab::up("ups-silent", 2)?;
    let (first, nut) = (lab.board(1), &mut Nut::start(lab)?);
    let shop = Shop::deploy(lab)?;
    watch(lab, nut)?;

    lab.part("on mains power", || {
        nut.stop_server();
        is_told(lab, "the UPS can't be read")?;
        shop.has_started(1)
    })?;
    lab.part("on battery, until the owner ends the wait", || {
        nut.start_server()?;
        nut.set("OB")?;
        has_logins(nut, 2)?;
        for board in ["board-1", "board-2"] {
            until(lab, first, "node ls", |nodes| {
                nodes
                    .lines()
                    .any(|node| node.contains(board) && node.contains("on-battery"))
            })?;
        }
        nut.stop_server();
        is_told(lab, "has been silent since the power failed")?;

        // Until its stop has ended, the database counts as running, and the web service would not wait for it.
        for board in lab.boards() {
            lab.wait_for("the board's stop", TIMEOUT, || {
                Ok(fs::read_to_string(board.log())?
                    .contains("ready to lose its power")
                    .then_some(()))
            })?;
        }

        bramble(first, &["ups", "resume"]).ok()?;
        shop.has_started(2)
    })
}

#[test]
fn a_board_without_a_leader_stops_and_starts_its_apps() -> Result<()> {
    let lab = &Lab::up("ups-leaderless", 2)?;
    let nut = &Nut::start(lab)?;
    let (manager, worker) = bramble_e2e::manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    docker(manager, "service create --quiet --name web --mode global whoami")?;
    watch(lab, nut)?;
    let runs = |runs: bool| {
        lab.wait_for("the worker's container", TIMEOUT, || {
            let listed: Vec<Value> =
                serde_json::from_value(worker.api("GET", "/containers/json", None)?.json()?)?;
            Ok((listed.is_empty() != runs).then_some(()))
        })
    };

    manager.power_off()?;
    nut.set("OB LB")?;
    runs(false)?;

    // The next daemon continues the suspension.
    worker.kill()?;
    worker.start()?;
    nut.set("OL")?;
    runs(true)
}

#[test]
fn mistakes_are_named_by_the_command_and_on_the_page() -> Result<()> {
    let lab = &Lab::up("ups-input", 1)?;
    let (board, nut) = (lab.board(1), Nut::start(lab)?);
    let host = nut.host();

    for (address, password, mistake) in [
        ("nut://nas".to_owned(), Nut::PASSWORD, "invalid address of a UPS"),
        (
            "no-such-nas.local".to_owned(),
            Nut::PASSWORD,
            "no-such-nas.local is not known",
        ),
        (
            format!("{host}:3494"),
            Nut::PASSWORD,
            "no NUT server listens there",
        ),
        (
            format!("cellar@{host}"),
            Nut::PASSWORD,
            "has no UPS named cellar: it has rack",
        ),
        (
            host.clone(),
            "wrong",
            "refuses the user monuser with this password",
        ),
        (host.clone(), "a\nb", "invalid login"),
    ] {
        contains(&set_ups(board, &address, Nut::USER, password)?.fails()?, mistake)?;
    }
    contains(&bramble(board, &["ups"]).ok()?, "watches no UPS")?;

    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/settings/ups")?;
    let fields = [
        ("address", host.as_str()),
        ("user", Nut::USER),
        ("secret", "wrong"),
    ];
    page::fill(browser, "#ups-form", &fields)?;
    browser.click("[value=set]")?;
    page::mistake(browser, "secret", "refuses the user")?;
    page::fill(browser, "#ups-form", &[("secret", Nut::PASSWORD)])?;
    browser.click("[value=set]")?;
    browser.sees("on mains power, 80% charged")?;

    nut.set("OB LB")?;
    browser.sees("so the apps are stopped")?;
    nut.set("OL LB")?;
    browser.sees("Start the apps now")?;
    page::inspect(browser, "settings-ups")?;
    browser.click("[value=resume]")?;
    browser.until("!document.querySelector('[value=resume]')")?;
    page::has_no_complaints(browser)?;

    bramble(board, &["ups", "rm"]).ok()?;
    ensure!(
        docker(board, "secret ls --quiet")?.is_empty(),
        "the login is still stored"
    );
    Ok(())
}

/// The guide's script, with NUT's simulated UPS for a driver.
#[test]
fn the_nut_app_of_the_guide_outlasts_the_other_apps() -> Result<()> {
    let lab = &Lab::up("ups-usb", 1)?;
    let board = lab.board(1);
    let guide = fs::read_to_string(lab::repository().join("daemon/docs/guide/ups.md"))?;
    let script = guide
        .split("```bash\n")
        .nth(1)
        .and_then(|rest| rest.split("```").next());
    let script = format!(
        "echo 'ups.status: OL' >/etc/nut/ups.seq\n{}",
        script.context("no script")?
    );

    Nut::install(lab)?;
    let create = "service create --quiet --name nut --publish 3493:3493 --env DRIVER=dummy-ups --env PORT=ups.seq --env PASSWORD=choose1";
    board
        .docker(&[&words(create)[..], &[Nut::IMAGE, "sh", "-c", &script]].concat())
        .ok()?;
    docker(board, "service create --quiet --name web whoami")?;
    lab.wait_for("the NUT app", TIMEOUT, || {
        set_ups(board, "board-1.local", "boards", "choose1")?
            .ok()
            .map(Some)
    })?;

    let container = docker(board, "ps --quiet --filter name=nut")?;
    let runs_low = "echo 'ups.status: OB LB' >/etc/nut/new; mv /etc/nut/new /etc/nut/ups.seq";
    board.docker(&["exec", &container, "sh", "-c", runs_low]).ok()?;
    lab.wait_for("NUT's order to the UPS", TIMEOUT, || {
        docker(board, &format!("exec {container} test -e /run/nut/low")).map(Some)
    })?;
    ensure!(
        docker(board, "ps --quiet --filter name=web")?.is_empty(),
        "NUT did not wait for the apps"
    );

    // The simulated UPS can't cut its output, and the next container finds it on mains power.
    lab.wait_for("the apps", 2 * TIMEOUT, || {
        Ok(Some(docker(board, "ps --quiet --filter name=web")?).filter(|ids| !ids.is_empty()))
    })?;
    Ok(())
}
