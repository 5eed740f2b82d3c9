//! `bramble app import`: projects move in from Docker's own engine, and from `docker compose up` on the boards.

use anyhow::{Result, ensure};
use lab::ask::{TIMEOUT, bramble, contains, docker, script, until, words, words_with};
use lab::{Board, CommandOutput, Lab, Postgres, SshServer};
use std::fs;
use tempfile::TempDir;

const MANIFEST: &str = include_str!("../programs/moving/manifest.sh");
const CERTIFICATES: &str = include_str!("../../lab-library/programs/certificates.sh");
/// A project with one folder. Tests append keys to its service.
const SMALL: &str = "services:
  web:
    image: ${IMAGE:-alpine}
    command: [sleep, '9999']
    stop_grace_period: 1s
    volumes: ['./data:/files/data']
";

#[test]
fn a_database_under_writes_moves_in() -> Result<()> {
    let site = Site::new("e2e-moving")?;
    site.lab.part("a shop", || a_shop_arrives_whole(&site))?;
    site.lab
        .part("TLS", || a_local_image_arrives_over_tls_after_ctrl_c(&site))?;
    site.lab
        .part("from the boards", || a_project_on_a_board_becomes_an_app(&site))
}

#[test]
fn the_old_project_survives_every_failure() -> Result<()> {
    let site = Site::new("e2e-moving-faults")?;
    site.lab
        .part("bad input", || obstacles_are_named_before_the_stop(&site))?;
    site.lab.part("unhealthy", || an_unhealthy_app_gives_way(&site))?;
    site.lab
        .part("ssh", || a_copy_resumes_after_lost_connections(&site))
}

#[test]
fn an_import_believes_the_containers() -> Result<()> {
    let site = Site::new("e2e-moving-facts")?;
    site.lab
        .part("a shell's values", || what_the_file_does_not_say_arrives(&site))?;
    site.lab
        .part("no file", || a_stack_without_a_file_keeps_its_secrets(&site))?;
    site.lab.part("an absolute env_file", || {
        an_env_file_may_have_an_absolute_path(&site)
    })?;
    site.lab
        .part("inner folders", || a_file_manager_comes_last(&site))?;
    site.lab
        .part("shared folders", || a_later_project_brings_its_newest_data(&site))
}

/// A cluster of two boards, and the old server.
struct Site {
    lab: Lab,
    /// The owner's home. The old server has a disk of its own at `projects`, so the boards can't read its files directly.
    home: TempDir,
}

impl Site {
    fn new(name: &str) -> Result<Self> {
        let site = Self {
            lab: Lab::prepare_by_hand(name, 3)?,
            home: tempfile::tempdir()?,
        };
        let (lab, old, home) = (&site.lab, site.old(), site.home.path().display().to_string());
        let engine = lab::engine(|step| println!("{step}"))?.display().to_string();
        let (server, address) = (
            include_str!("../programs/moving/server.sh"),
            old.address().to_string(),
        );
        old.power_on()?;
        old.sh(&["sh", "-c", CERTIFICATES, "sh", &home, &address]).ok()?;
        old.sh(&["sh", "-c", server, "sh", &home, &engine, &address])
            .ok()?;
        old.install(&site.home.path().join("engine"))?;
        for board in lab.boards() {
            board.start()?;
            until(lab, board, "version", |_| true)?;
        }
        let first = lab.board(1);
        docker(first, "swarm init")?;
        let token = docker(first, "swarm join-token -q worker")?;
        docker(
            lab.board(2),
            &format!("swarm join --token {token} {}:2377", first.address()),
        )?;
        until(lab, first, "node ls", |nodes| nodes.matches("Ready").count() == 2)?;
        lab.wait_for("the boards' free space", TIMEOUT, || {
            let usage = first.api("GET", "/bramble/usage", None)?.body;
            ensure!(usage.matches("DiskFree").count() >= 2, "{usage}");
            Ok(Some(()))
        })?;
        Ok(site)
    }

    fn old(&self) -> &Board {
        self.lab.board(3)
    }

    fn folder(&self, project: &str) -> String {
        format!("{}/projects/{project}", self.home.path().display())
    }

    /// Writes a project's file, runs `setup` in the project's folder, and starts the project.
    fn compose_up(&self, host: &Board, project: &str, file: &str, setup: &str) -> Result<()> {
        let lines =
            format!(r#"mkdir "$1"; cd "$1"; printf %s "$2" >compose.yaml; {setup}; docker compose up -d"#);
        host.sh(&["sh", "-ec", &lines, "sh", &self.folder(project), file])
            .ok()
            .map(drop)
    }

    /// A script that becomes `bramble app import`, and notes its process ID in the file `pid`.
    fn import_script(&self, host: &str, arguments: &str) -> String {
        let (board, home) = (self.lab.board(1), self.home.path().display());
        let (program, limit) = (board.daemon(), lab::patience(5 * TIMEOUT).as_secs());
        format!(
            "echo $$ >{home}/pid; exec env HOME={home} XDG_CACHE_HOME={home}/cache PATH={home}/bin:$PATH timeout {limit} {} app import {host} {arguments}",
            program.display()
        )
    }

    /// Runs `bramble app import` on the first board.
    fn import(&self, host: &str, arguments: &str) -> CommandOutput {
        println!("$ bramble app import {host} {arguments}");
        let output = self
            .lab
            .board(1)
            .sh(&["sh", "-c", &self.import_script(host, arguments)]);
        println!("{}{}", output.stdout, output.stderr);
        output
    }

    /// The state of a project's service `web` on the old server, and the time of its start.
    fn old_state(&self, project: &str) -> Result<String> {
        let format = "{{.State.Status}},{{.State.StartedAt}}";
        docker(self.old(), &format!("inspect -f {format} {project}-web-1"))
    }

    /// The old server's containers, images and volumes.
    fn old_objects(&self) -> Result<String> {
        script(
            self.old(),
            "{ docker ps -aq; docker images -q; docker volume ls -q; } | sort",
        )
    }
}

/// All output of a command that must fail.
fn failure(output: CommandOutput) -> Result<String> {
    let stdout = output.stdout.clone();
    Ok(format!("{stdout}{}", output.fails()?))
}

fn exec(host: &Board, container: &str, lines: &str) -> Result<String> {
    host.docker(&["exec", container, "sh", "-c", lines]).ok()
}

fn task(board: &Board, service: &str) -> Result<String> {
    docker(
        board,
        &format!("ps -q -f label=com.docker.swarm.service.name={service}"),
    )
}

fn query(host: &Board, container: &str, sql: &str) -> Result<String> {
    let psql = format!("exec {container} psql -h 127.0.0.1 -Atc");
    host.docker(&words_with(&psql, sql)).ok()
}

#[track_caller]
fn same(old: &str, new: &str) -> Result<()> {
    let lacks = |text: &str, line: &str| text.lines().all(|other| other != line);
    let missing: Vec<&str> = old.lines().filter(|line| lacks(new, line)).collect();
    let surplus: Vec<&str> = new.lines().filter(|line| lacks(old, line)).collect();
    let caller = std::panic::Location::caller();
    ensure!(!old.is_empty(), "{caller}: nothing to compare");
    ensure!(old == new, "{caller}: expected {missing:#?}, found {surplus:#?}");
    Ok(())
}

fn a_shop_arrives_whole(site: &Site) -> Result<()> {
    let (lab, old, board) = (&site.lab, site.old(), site.lab.board(1));
    let postgres = Postgres::install(lab)?;
    let setup = "echo GREETING=hello >.env; mkdir db photos; chown 70:70 db";
    site.compose_up(old, "shop", include_str!("../programs/moving/shop.yaml"), setup)?;
    exec(old, "shop-web-1", include_str!("../programs/moving/fill.sh"))?;
    // The app only starts with the very image that the old server ran.
    postgres.release(lab, "exit 1")?;
    let database_owners = "stat -c '%n %a %u:%g' /data $PGDATA $PGDATA/*.conf $PGDATA/pg_*/";
    let owners = exec(old, "shop-db-1", database_owners)?;
    let (host, objects, state) = (old.docker_host(), site.old_objects()?, site.old_state("shop")?);

    contains(&site.import(&host, "").ok()?, "shop")?;
    contains(&site.import(&host, "shop --dry-run").ok()?, "photos")?;
    same(&state, &site.old_state("shop")?)?;
    ensure!(
        !docker(board, "volume ls -q")?.contains("shop"),
        "the dry run has made volumes"
    );
    let newest = "select max(id) from orders";
    let before: u64 = query(old, "shop-db-1", newest)?.parse()?;
    contains(
        &site.import(&host, "shop --board board-1 --yes").ok()?,
        "shop is running",
    )?;

    let stopped = docker(old, "inspect -f {{.State.FinishedAt}} shop-web-1")?;
    let downtime: u64 = script(old, &format!("echo $(($(date +%s) - $(date -d {stopped} +%s)))"))?.parse()?;
    println!("the shop was down for at most {downtime} s");
    ensure!(
        docker(old, "ps -q")?.is_empty(),
        "containers still run on the old server"
    );
    same(&objects, &site.old_objects()?)?;

    let (web, db) = (task(board, "shop_web")?, task(board, "shop_db")?);
    same(
        "hello after",
        &exec(board, &web, "echo $GREETING $(cat /files/notes/state)")?,
    )?;
    let list_old_files = words_with("run --rm --volumes-from shop-web-1:ro alpine sh -c", MANIFEST);
    same(&old.docker(&list_old_files).ok()?, &exec(board, &web, MANIFEST)?)?;
    same(&owners, &exec(board, &db, database_owners)?)?;
    docker(old, "start shop-db-1")?;
    let last = lab.wait_for("the old database", TIMEOUT, || {
        query(old, "shop-db-1", newest).map(Some)
    })?;
    ensure!(
        last.parse::<u64>()? > before,
        "nothing was written during the copy"
    );
    let rows = format!(
        "select count(*), md5(string_agg(amount::text, ',' order by id)) from orders where id <= {last}"
    );
    same(&query(old, "shop-db-1", &rows)?, &query(board, &db, &rows)?)
}

fn a_project_on_a_board_becomes_an_app(site: &Site) -> Result<()> {
    let board = site.lab.board(1);
    let setup = "mkdir -p data/empty; echo precious >data/rows; chown -R 999 data; chmod 600 data/rows";
    site.compose_up(board, "diary", &format!("{SMALL}    ports: ['8123:80']\n"), setup)?;
    let files = exec(board, "diary-web-1", MANIFEST)?;
    contains(&site.import("here", "diary --yes").ok()?, "diary is running")?;
    same(&files, &exec(board, &task(board, "diary_web")?, MANIFEST)?)?;
    same(
        "precious\n",
        &fs::read_to_string(format!("{}/data/rows", site.folder("diary")))?,
    )
}

fn a_local_image_arrives_over_tls_after_ctrl_c(site: &Site) -> Result<()> {
    let (lab, old, board) = (&site.lab, site.old(), site.lab.board(1));
    let (home, image) = (site.home.path().display(), format!("{}/homemade", lab::REGISTRY));
    let file =
        format!("{SMALL}    healthcheck: {{ test: '${{CHECK:-true}}', interval: 1s, retries: 999 }}\n");
    let setup = format!(
        "docker run --name base alpine touch /built; docker commit base {image}; echo IMAGE={image} >.env; mkdir data; echo first >data/rows"
    );
    site.compose_up(old, "blog", &file, &setup)?;
    let host = format!("tcp://{} --certs {home}", old.address());

    let never_healthy =
        site.import_script(&host, "blog --board board-1 --env CHECK=false --timeout 90 --yes");
    let mut import = board.spawn(&["sh", "-c", &never_healthy])?;
    let waited = lab.wait_for("the deployment", 2 * TIMEOUT, || {
        Ok((import.said().contains("Deployed") || import.ended()?.is_some()).then_some(()))
    });
    contains(&import.said(), "Deployed").and(waited)?;
    script(board, &format!("kill -INT $(cat {home}/pid)"))?;
    let ended = lab.wait_for("the way back", 2 * TIMEOUT, || import.ended());
    contains(&import.stop(), "interrupted. blog runs again on").and(ended)?;

    exec(old, "blog-web-1", "echo later >/files/data/rows")?;
    site.import(&host, "blog --board board-1 --yes").ok()?;
    same(
        "later",
        &exec(board, &task(board, "blog_web")?, "cat /built /files/data/rows")?,
    )
}

fn obstacles_are_named_before_the_stop(site: &Site) -> Result<()> {
    let old = site.old();
    let no_socket = format!("unix://{}", site.folder("no.sock"));
    // Nothing listens on the board's own loopback.
    for host in [no_socket.as_str(), "ssh://me@127.0.0.1:2223"] {
        contains(&failure(site.import(host, "shop --yes"))?, "cannot reach")?;
    }
    site.lab.add_image_for("foreign", &["s390x"])?;
    docker(old, "pull --platform linux/s390x foreign:1")?;
    for (project, setup, reason) in [
        ("foreign", "echo IMAGE=foreign:1 >.env", "architecture"),
        (
            "huge",
            "mkdir data; truncate -s 8T data/1 data/2 data/3",
            "does not fit",
        ),
    ] {
        site.compose_up(old, project, SMALL, setup)?;
        let (objects, state) = (site.old_objects()?, site.old_state(project)?);
        contains(
            &failure(site.import(&old.docker_host(), &format!("{project} --yes")))?,
            reason,
        )?;
        same(&state, &site.old_state(project)?)?;
        same(&objects, &site.old_objects()?)?;
    }
    Ok(())
}

fn an_unhealthy_app_gives_way(site: &Site) -> Result<()> {
    let (old, board) = (site.old(), site.lab.board(1));
    // A failing check also damages the data, which the second attempt has to repair.
    let check = "${CHECK} || { echo wrong | tee /files/data/rows /files/data/junk; false; }";
    let file = format!("{SMALL}    healthcheck: {{ test: '{check}', interval: 1s, retries: 1 }}\n");
    site.compose_up(
        old,
        "wiki",
        &file,
        "echo CHECK=true >.env; mkdir data; echo right >data/rows",
    )?;
    let (host, state) = (old.docker_host(), site.old_state("wiki")?);
    let files = exec(old, "wiki-web-1", MANIFEST)?;

    let failed = site.import(&host, "wiki --board board-1 --env CHECK=false --timeout 15 --yes");
    contains(&failure(failed)?, "wiki runs again on")?;
    let restarted = site.old_state("wiki")?;
    ensure!(
        restarted.starts_with("running") && restarted != state,
        "not restarted: {restarted}"
    );
    until(&site.lab, board, "ps -q -f name=wiki_web", str::is_empty)?;

    // The second attempt overwrites the volume, so no program may write there meanwhile.
    let volume = docker(board, "volume ls --quiet --filter name=wiki")?;
    let mount = format!("{}:/data", volume.trim());
    let refusal = board.docker(&["create", "--volume", &mount, "alpine"]).fails()?;
    contains(&refusal, "belongs to an unfinished import")?;

    site.import(&host, "wiki --board board-1 --yes").ok()?;
    same(&files, &exec(board, &task(board, "wiki_web")?, MANIFEST)?)
}

fn a_copy_resumes_after_lost_connections(site: &Site) -> Result<()> {
    let (old, first, second) = (site.old(), site.lab.board(1), site.lab.board(2));
    let setup =
        "mkdir data; for n in $(seq 10 45); do echo $n >data/$n.film; truncate -s 10M data/$n.film; done";
    site.compose_up(old, "films", SMALL, setup)?;
    let (objects, state) = (site.old_objects()?, site.old_state("films")?);
    let files = exec(old, "films-web-1", MANIFEST)?;
    let home = site.home.path();
    let (folder, socket) = (home.display().to_string(), old.socket().display().to_string());
    let prepare = include_str!("../programs/moving/ssh.sh");
    let key = first.sh(&["sh", "-c", prepare, "sh", &folder, &socket]).ok()?;
    let server = SshServer::start(first, home)?;
    server.let_in(&key)?;
    let import = || site.import(&server.login(), "films --board board-2 --yes");
    let find = format!(
        "find {} -name 10.film -printf %i,%C@ -quit",
        second.state_dir().display()
    );

    fs::write(home.join("single"), "")?;
    import().fails()?;
    same(&state, &site.old_state("films")?)?;
    let first_copy = second.sh(&words(&find)).ok()?;

    // The rest is still more than one connection carries.
    fs::remove_file(home.join("single"))?;
    contains(&import().ok()?, "Resuming")?;
    same(&first_copy, &second.sh(&words(&find)).ok()?)?;
    same(&files, &exec(second, &task(second, "films_web")?, MANIFEST)?)?;
    same(&objects, &site.old_objects()?)
}

/// A project's file with one service, which has these keys.
fn file_with(keys: &str) -> String {
    format!("services:\n  web: {{image: alpine, command: [sleep, '9999'], stop_grace_period: 1s, {keys}}}\n")
}

/// As CasaOS does, the setup gives `AppID` to Compose alone.
fn what_the_file_does_not_say_arrives(site: &Site) -> Result<()> {
    let (old, board) = (site.old(), site.lab.board(1));
    let web = "environment: [ENCRYPTION_KEY, 'PUID=$PUID'], \
               volumes: ['../AppData/$AppID/config:/config', './consume:/consume', './acme.json:/acme.json']";
    let tool = "{image: alpine, profiles: [tools], command: [sh, -c, 'echo dump >/config/rows'], volumes: ['../AppData/$AppID/config:/config']}";
    let file = format!(
        "{}  restorer: {tool}\n  stopped: {{image: alpine, command: 'true'}}\n",
        file_with(web)
    );
    let setup = "export AppID=radarr PUID=1000 ENCRYPTION_KEY=correct-horse; echo {} >acme.json; chmod 600 acme.json; \
                 docker compose up restorer stopped; echo newest >../AppData/radarr/config/rows";
    site.compose_up(old, "radarr", &file, setup)?;
    docker(old, "wait radarr-stopped-1")?;

    let said = site
        .import(&old.docker_host(), "radarr --board board-1 --yes")
        .ok()?;
    contains(&said, "AppData/radarr/config")?;

    let facts = "echo $ENCRYPTION_KEY $PUID $(cat /config/rows) $(stat -Lc %a /acme.json) $(ls -A /consume)";
    same(
        "correct-horse 1000 newest 400",
        &exec(board, &task(board, "radarr_web")?, facts)?,
    )?;
    let services = board.docker(&[
        "service",
        "ls",
        "-f",
        "name=radarr",
        "--format",
        "{{.Name}} {{.Replicas}}",
    ]);
    same("radarr_stopped 0/0\nradarr_web 1/1", &services.ok()?)
}

fn an_env_file_may_have_an_absolute_path(site: &Site) -> Result<()> {
    let (old, board) = (site.old(), site.lab.board(1));
    let file = file_with(&format!("env_file: '{}/a.env'", site.folder("absolute")));
    site.compose_up(old, "absolute", &file, "echo COLOUR=green >a.env")?;

    let imported = site.import(&old.docker_host(), "absolute --board board-1 --yes");
    contains(&imported.stderr, "a.env. To keep the file")?;
    imported.ok()?;

    // Without data, the service may run on any board.
    let variables = bramble(board, &words("app exec absolute web env")).ok()?;
    contains(&variables, "COLOUR=green")
}

/// tmpfs stands in for a server's file system.
fn a_stack_without_a_file_keeps_its_secrets(site: &Site) -> Result<()> {
    let (old, board) = (site.old(), site.lab.board(1));
    let web =
        file_with("environment: {DB_PASSWORD: correct-horse}, volumes: ['nas:/nas'], networks: [proxy]");
    let rest = "volumes: {nas: {driver_opts: {type: tmpfs, device: tmpfs, o: size=9m}}}\nnetworks: {proxy: {external: true}}\n";
    site.compose_up(
        old,
        "stack",
        &format!("{web}{rest}"),
        "docker network create proxy",
    )?;
    script(old, &format!("rm {}/compose.yaml", site.folder("stack")))?;

    let said = site
        .import(&old.docker_host(), "stack --board board-1 --yes")
        .ok()?;
    contains(&said, "Not copied, so keep them: stack_nas")?;

    let variables = bramble(board, &words("app exec stack web env")).ok()?;
    contains(&variables, "DB_PASSWORD=correct-horse")?;
    let spec = docker(board, "service inspect stack_web")?;
    ensure!(spec.contains("size=9m") && !spec.contains("horse"), "{spec}");
    contains(&spec, &docker(board, "network inspect -f {{.Id}} proxy")?)
}

fn a_file_manager_comes_last(site: &Site) -> Result<()> {
    let (old, board, host) = (site.old(), site.lab.board(1), &site.old().docker_host());
    let setup = "mkdir -p ../disk/films; touch ../disk/films/first";
    for (project, mount) in [("player", "../disk/films:/films"), ("browser", "../disk:/disk")] {
        site.compose_up(old, project, &file_with(&format!("volumes: ['{mount}']")), setup)?;
    }
    site.import(host, "player --board board-1 --yes").ok()?;
    script(
        old,
        "docker rm player-web-1; docker exec browser-web-1 touch /disk/films/late",
    )?;

    let elsewhere = failure(site.import(host, "browser --board board-2 --yes"))?;
    contains(&elsewhere, "the app needs volumes on board-1")?;

    let said = site.import(host, "browser --yes").ok()?;
    ensure!(
        said.contains("Not copied, so keep them") && !said.contains("You can delete"),
        "{said}"
    );

    exec(board, &task(board, "player_web")?, "touch /films/new")?;
    same(
        "first new",
        &exec(board, &task(board, "browser_web")?, "echo $(ls /disk/films)")?,
    )
}

fn a_later_project_brings_its_newest_data(site: &Site) -> Result<()> {
    let (old, board, host) = (site.old(), site.lab.board(1), &site.old().docker_host());
    let setup = "mkdir -p ../pool/vault; echo monday >../pool/vault/rows";
    for (project, mount) in [
        ("manager", "../pool:/pool"),
        ("vault", "../pool/vault:/data"),
        ("twin", "../pool:/pool"),
    ] {
        site.compose_up(old, project, &file_with(&format!("volumes: ['{mount}']")), setup)?;
    }
    let said = site.import(host, "manager --board board-1 --yes").ok()?;
    contains(&said, "Keep these until all their projects have moved in")?;

    exec(old, "vault-web-1", "echo friday, late >/data/rows")?;
    contains(&failure(site.import(host, "twin --yes"))?, "has an older version")?;
    contains(&site.old_state("twin")?, "running")?;

    site.import(host, "vault --yes").ok()?;
    same(
        "friday, late",
        &exec(board, &task(board, "vault_web")?, "cat /data/rows")?,
    )
}
