//! Every file of the catalog goes through an app's whole life, on boards of a real Pi's size. The images are stand-ins with the makers' volumes
//! and users. `READY_APPS="immich samba"` chooses apps.

use crate::room::boards_with;
use anyhow::{Context as _, Result, bail, ensure};
use bramble_e2e::web::Web;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, words};
use lab::{Board, CommandOutput, Lab, REGISTRY, Repository, must_become};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const CATALOG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../daemon/apps/apps/ready");
/// What the makers' Dockerfiles declare, by a part of the image's name.
const MAKERS: [(&str, &[&str]); 19] = [
    ("cloudflared", &["USER 65532"]),
    ("gitea", &["USER 1000", "VOLUME /var/lib/gitea /etc/gitea"]),
    ("grafana", &["USER 472"]),
    ("heimdall", &["VOLUME /config"]),
    ("immich-server", &["VOLUME /data"]),
    (
        "jellyfin",
        &["VOLUME /config /cache", "ENV JELLYFIN_CONFIG_DIR=/config/config"],
    ),
    ("mariadb", &["VOLUME /var/lib/mysql"]),
    ("mealie", &["VOLUME /app/data"]),
    ("miniflux", &["USER 65534"]),
    ("mosquitto", &["VOLUME /mosquitto/data /mosquitto/log"]),
    ("navidrome", &["VOLUME /data /music"]),
    ("nextcloud", &["VOLUME /var/www/html"]),
    (
        "paperless",
        &[
            "VOLUME /usr/src/paperless/data /usr/src/paperless/media /usr/src/paperless/consume /usr/src/paperless/export",
        ],
    ),
    ("postgres", &["VOLUME /var/lib/postgresql/data"]),
    ("radicale", &["USER 1000", "VOLUME /var/lib/radicale"]),
    ("samba", &["VOLUME /shares"]),
    (
        "syncthing",
        &["VOLUME /var/syncthing", "ENV STHOMEDIR=/var/syncthing/config"],
    ),
    ("valkey", &["VOLUME /data"]),
    ("vaultwarden", &["VOLUME /data"]),
];
/// The answers that have no default.
const ANSWERS: [(&str, &str); 2] = [("TOKEN", "token"), ("FLOATING_ADDRESS", "10.9.0.200")];

/// A stage returns the text of its cell.
type Stage = fn(&App<'_>) -> Result<&'static str>;
const STAGES: [(&str, Stage); 9] = [
    ("install", |app| app.install()),
    ("sleep", |app| app.sleep()),
    ("backup", |app| app.back_up()),
    ("update", |app| app.update()),
    ("failed update", |app| app.fail_an_update()),
    ("rehearsal", |app| app.rehearse()),
    ("restore", |app| app.restore()),
    ("move", |app| app.move_away()),
    ("removal", |app| app.remove()),
];
const DONE: &str = "ok";
const EVERYWHERE: &str = "on every board";
const NO_DATA: &str = "no data";

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_first_quarter_of_the_catalog_lives_on_2_gb() -> Result<()> {
    live("ready-life-2a", 1846, 0)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_second_quarter_of_the_catalog_lives_on_2_gb() -> Result<()> {
    live("ready-life-2b", 1846, 1)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_third_quarter_of_the_catalog_lives_on_2_gb() -> Result<()> {
    live("ready-life-2c", 1846, 2)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_fourth_quarter_of_the_catalog_lives_on_2_gb() -> Result<()> {
    live("ready-life-2d", 1846, 3)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_first_quarter_of_the_catalog_lives_on_4_gb() -> Result<()> {
    live("ready-life-4a", 3793, 0)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_second_quarter_of_the_catalog_lives_on_4_gb() -> Result<()> {
    live("ready-life-4b", 3793, 1)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_third_quarter_of_the_catalog_lives_on_4_gb() -> Result<()> {
    live("ready-life-4c", 3793, 2)
}

#[test]
#[ignore = "takes minutes: cargo lab test ready_life::"]
fn the_fourth_quarter_of_the_catalog_lives_on_4_gb() -> Result<()> {
    live("ready-life-4d", 3793, 3)
}

/// As Paperless-ngx, the app has an empty volume in a service that waits for another.
#[test]
fn an_empty_volume_cancels_no_deployment() -> Result<()> {
    let lab = &boards_with("ready-life-empty", &[3793])?;
    let (board, folder) = (lab.board(1), tempfile::tempdir()?);
    Repository::init(lab, board)?;

    let file = folder.path().join("compose.yaml");
    for image in ["nginx:1.10", "nginx:1.11"] {
        let labels = "deploy: {labels: {bramble.update.healthy_time: 3s}}";
        let web = format!("{{image: '{image}', volumes: ['inbox:/inbox'], depends_on: [db], {labels}}}");
        let db = "{image: busybox, init: true, command: [sh, -c, 'date >/data/rows; exec sleep 9999'], volumes: ['rows:/data']}";
        fs::write(
            &file,
            format!("services: {{web: {web}, db: {db}}}\nvolumes: {{inbox: {{}}, rows: {{}}}}\n"),
        )?;

        bramble(
            board,
            &[
                "app",
                "deploy",
                "papers",
                "--yes",
                "--file",
                &file.to_string_lossy(),
            ],
        )
        .ok()?;
    }
    contains(&docker(board, "service ls")?, "nginx:1.11")
}

/// An app takes over a minute, and twice that beside other stories. A quarter of the apps stays well within a story's time limit.
fn live(name: &str, mebibytes: u64, quarter: usize) -> Result<()> {
    let lab = &boards_with(name, &[mebibytes; 2])?;
    let (board, folder) = (lab.board(1), tempfile::tempdir()?);
    let path = folder.path().to_string_lossy();
    let (store, stand_in) = (
        include_str!("../programs/ready_life/store.sh"),
        include_str!("../programs/ready_life/stand-in.sh"),
    );
    board
        .sh(&["sh", "-c", store, "sh", &path, CATALOG, stand_in, REGISTRY])
        .ok()?;

    for board in lab.boards() {
        // The image has D-Bus, which Home Assistant mounts.
        script(board, "mkdir -p /run/dbus")?;
    }

    let web = Web::serve(lab, folder.path())?;
    bramble(board, &["store", "add", "lab", &web.url("store.tar.gz")?]).ok()?;
    Repository::init(lab, board)?;

    let mut failures = Vec::new();
    println!("| app | {} |", STAGES.map(|(stage, _)| stage).join(" | "));
    for name in apps()?.iter().skip(quarter).step_by(4) {
        let app = App::new(lab, folder.path(), name)?;
        let mut cells = Vec::new();
        for (stage, run) in STAGES {
            match run(&app) {
                Ok(cell) => cells.push(cell),
                Err(error) => {
                    println!("{name}, {stage}: {error:#}\n{}", app.run("app show NAME").stdout);
                    failures.push(format!("{name}: {stage}"));
                    app.remove().with_context(|| failures.join("\n"))?;
                    break;
                }
            }
        }
        println!("| {name} | {} |", cells.join(" | "));
    }
    ensure!(failures.is_empty(), failures.join("\n"));
    Ok(())
}

fn apps() -> Result<BTreeSet<String>> {
    if let Ok(chosen) = std::env::var("READY_APPS") {
        return Ok(chosen.split_whitespace().map(str::to_owned).collect());
    }
    let names = fs::read_dir(CATALOG)?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    Ok(names
        .filter_map(|name| Some(name.strip_suffix(".yaml")?.to_owned()))
        .collect())
}

struct App<'a> {
    lab: &'a Lab,
    board: &'a Board,
    folder: &'a Path,
    name: &'a str,
    file: String,
}

impl<'a> App<'a> {
    fn new(lab: &'a Lab, folder: &'a Path, name: &'a str) -> Result<Self> {
        Ok(Self {
            lab,
            board: lab.board(1),
            folder,
            name,
            file: fs::read_to_string(folder.join(format!("store/{name}.yaml")))?,
        })
    }

    /// Runs `bramble`, with the app's name for `NAME`.
    fn run(&self, line: &str) -> CommandOutput {
        let line = line.replace("NAME", self.name);
        self.board
            .sh(&[&[&*self.board.daemon().to_string_lossy()], &words(&line)[..]].concat())
    }

    fn has_data(&self) -> bool {
        self.file.contains("\nvolumes:")
    }

    fn is_global(&self) -> bool {
        self.file.contains("mode: global")
    }

    /// Gives the tags of the app's images a new release.
    fn release(&self, release: &str) -> Result<()> {
        let images: BTreeSet<&str> = self
            .file
            .split_whitespace()
            .filter(|word| word.starts_with(REGISTRY))
            .collect();
        let (root, variable) = (self.folder.join("root.tar"), format!("ENV RELEASE={release}"));
        for image in images {
            let of_makers = MAKERS
                .iter()
                .filter(|(part, _)| image.contains(part))
                .flat_map(|(_, lines)| lines.iter().copied());
            let lines = of_makers.chain([r#"ENTRYPOINT ["/bin/entrypoint.sh"]"#, &variable]);

            let mut import = vec!["import"];
            import.extend(lines.flat_map(|line| ["--change", line]));
            self.board
                .docker(&[&import[..], &[&root.to_string_lossy(), image]].concat())
                .ok()?;
            script(
                self.board,
                &format!("docker push --quiet {image} && docker rmi --force {image}"),
            )?;
        }
        Ok(())
    }

    /// The keys of the services that have replicas.
    fn services(&self) -> Result<Vec<String>> {
        let filter = format!("label=com.docker.stack.namespace={}", self.name);
        let listed = self
            .board
            .docker(&[
                "service",
                "ls",
                "-f",
                &filter,
                "--format",
                "{{.Name}} {{.Replicas}}",
            ])
            .ok()?;
        let running = listed.lines().filter(|line| !line.ends_with("/0"));
        Ok(running
            .filter_map(|line| Some(line.split([' ', '_']).nth(1)?.to_owned()))
            .collect())
    }

    /// The distinct answers of the services to a command. A sleeping app wakes.
    fn ask(&self, command: &str) -> Result<String> {
        let mut answers = BTreeSet::new();
        for board in self.lab.boards().iter().filter(|_| self.is_global()) {
            let tasks = format!("docker ps -q -f label=com.docker.stack.namespace={}", self.name);
            let said = script(
                board,
                &format!("for task in $({tasks}); do docker exec $task {command}; done"),
            )?;
            answers.extend(said.lines().map(str::to_owned));
        }
        for service in self.services()? {
            let exec = format!("app exec -i=false NAME {service} {command}");
            answers.insert(
                self.lab
                    .wait_for("the service", TIMEOUT, || self.run(&exec).ok().map(Some))?,
            );
        }
        answers.remove("");
        Ok(Vec::from_iter(answers).join(", "))
    }

    /// Waits until all services run this release, on these rows.
    fn has(&self, release: &str, rows: &str) -> Result<&'static str> {
        must_become("the app's release and data", TIMEOUT, || {
            let found = (self.ask("stand-in release")?, self.ask("stand-in read")?);
            ensure!(
                found.0 == release && (found.1 == rows || !self.has_data()),
                "{found:?}"
            );
            Ok(())
        })?;
        Ok(DONE)
    }

    fn install(&self) -> Result<&'static str> {
        self.release("1")?;
        let mut line = "app install lab/NAME --yes".to_owned();
        for (name, value) in ANSWERS
            .iter()
            .filter(|(name, _)| self.file.contains(&format!("${{{name}}}")))
        {
            line.push_str(&format!(" --env {name}={value}"));
        }
        if self.file.contains("samba_files") {
            docker(self.board, "volume create samba_files")?;
        }
        self.run(&line).ok()?;

        self.ask("stand-in write first")?;
        let status = self.run("status").stdout;
        ensure!(
            !status.lines().any(|line| line.starts_with("critical")),
            "{status}"
        );
        self.has("1", "first")
    }

    fn sleep(&self) -> Result<&'static str> {
        let switched = self.run("app sleep NAME --after 3s");
        if switched.stderr.contains("must not sleep") || switched.stderr.contains("can't sleep") {
            return Ok("stays awake");
        }
        switched.ok()?;

        // The services of a larger app may need two boards, and some apps have their hours.
        let cell = self.lab.wait_for("the app's sleep", TIMEOUT, || {
            let shown = self.run("app show NAME").ok()?;
            let states = [
                ("is sleeping", DONE),
                ("by its hours", "in its hours"),
                ("on several boards", "on two boards"),
            ];
            let cell = states.into_iter().find(|(text, _)| shown.contains(text));
            cell.map(|(_, cell)| Some(cell)).context(shown)
        })?;
        self.has("1", "first")?;
        Ok(cell)
    }

    fn back_up(&self) -> Result<&'static str> {
        if !self.has_data() {
            return Ok(NO_DATA);
        }
        self.run("backup NAME").ok().map(|_| DONE)
    }

    fn update(&self) -> Result<&'static str> {
        self.release("2")?;
        self.run("app update NAME").ok()?;
        self.has("2", "first")
    }

    fn fail_an_update(&self) -> Result<&'static str> {
        self.release("broken")?;
        self.run("app update NAME").fails()?;
        self.has("2", "first")?;
        if self.has_data() {
            self.run("app dismiss NAME").ok()?;
        }
        Ok(DONE)
    }

    fn rehearse(&self) -> Result<&'static str> {
        if !self.has_data() {
            return Ok(NO_DATA);
        }
        if self.is_global() {
            return Ok(EVERYWHERE);
        }
        self.run("backup rehearse NAME").ok().map(|_| DONE)
    }

    fn restore(&self) -> Result<&'static str> {
        if !self.has_data() {
            return Ok(NO_DATA);
        }
        self.ask("stand-in write later")?;
        if self.is_global() {
            self.restore_each_board()?;
        } else {
            self.run("restore --app NAME --yes").ok()?;
        }
        self.has("2", "first")
    }

    /// Each board has files of its own, in snapshots of its own.
    fn restore_each_board(&self) -> Result<()> {
        let snapshots: Vec<Value> = serde_json::from_str(&self.run("backup ls --json").ok()?)?;
        self.run("app stop NAME").ok()?;

        for board in ["board-1", "board-2"] {
            let path = format!("/volumes/{}_data", self.name);
            let newest = snapshots
                .iter()
                .rfind(|one| one["Host"] == board && one["Path"] == path);
            let id = newest
                .and_then(|one| one["Id"].as_str())
                .context("the board has no backup")?;
            self.run(&format!(
                "restore --volume NAME_data --replace --board {board} --snapshot {id}"
            ))
            .ok()?;
        }
        self.run("app start NAME").ok().map(drop)
    }

    fn move_away(&self) -> Result<&'static str> {
        if self.is_global() {
            return Ok(EVERYWHERE);
        }

        // Services without volumes stay where they are.
        let mut services = self.services()?;
        services.sort_by_cached_key(|key| {
            let mounts = format!(
                "service inspect -f {{{{.Spec.TaskTemplate.ContainerSpec.Mounts}}}} {}_{key}",
                self.name
            );
            docker(self.board, &mounts).is_ok_and(|mounts| mounts.contains("volume"))
        });
        let first = services.pop().context("the app has no service")?;
        let place = || {
            let tasks = format!(
                "service ps -f desired-state=running --format json {}_{first}",
                self.name
            );
            let task: Value = serde_json::from_str(&docker(self.board, &tasks)?)?;
            anyhow::Ok(task["Node"].as_str().unwrap_or_default().to_owned())
        };
        let other = match place()?.as_str() {
            "board-1" => "board-2",
            "board-2" => "board-1",
            unknown => bail!("the app is on {unknown:?}"),
        };

        if self.has_data() {
            self.run(&format!("app move NAME {other} --same-folders")).ok()?;
        } else {
            let bind = format!(
                "service update --constraint-add node.hostname=={other} {}_{first}",
                self.name
            );
            docker(self.board, &bind)?;
        }
        must_become("the app's board", TIMEOUT, || contains(&place()?, other))?;
        self.has("2", "first")
    }

    fn remove(&self) -> Result<&'static str> {
        self.run("app rm NAME --volumes --forget --yes").ok()?;
        must_become("the app's end", TIMEOUT, || {
            let left = script(
                self.board,
                "docker service ls -q; docker volume rm -f samba_files >/dev/null; docker volume ls -q",
            )?;
            ensure!(left.is_empty(), "{left}");
            Ok(())
        })?;
        Ok(DONE)
    }
}
