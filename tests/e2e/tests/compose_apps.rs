//! An app's life by `bramble app`: a folder with a compose file is deployed, changed, rolled back, removed and deployed again.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, until};
use lab::{Board, CommandOutput, Lab, Repository, patience};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const PASSWORD: &str = "pa$s w\"ord";
const FILE: &str = r#"name: shop
x-common: &common
  image: alpine
  stop_signal: SIGKILL
services:
  web:
    <<: *common
    command: [sh, -c, 'cp /data/migrated /tmp/seen; echo "$$0" >/tmp/argument; exec sleep 100000', "${DB_PASSWORD}"]
    env_file: web.env
    environment:
      URL: db://shop:${DB_PASSWORD}@db
      GREETING: ${GREETING:-hello}
    volumes:
      - ./data:/data
      - ./conf:/etc/shop:ro
    secrets: [key]
    healthcheck:
      test: [CMD, grep, -qxF, "${DB_PASSWORD}", /tmp/argument]
      interval: 200ms
    depends_on:
      migrate: {condition: service_completed_successfully}
  migrate:
    <<: *common
    entrypoint: /migrate.sh
    volumes:
      - ./migrate.sh:/migrate.sh:ro
      - ./data:/data
    depends_on:
      db: {condition: service_healthy}
  db:
    <<: *common
    container_name: shop-database
    command: httpd -f -p 5432 -h /etc
    mem_limit: 64m
    ports: ["5432"]
    healthcheck:
      test: wget -qO /dev/null http://127.0.0.1:5432/passwd
      interval: 200ms
secrets:
  key:
    file: key.txt
"#;
const MIGRATE: &str =
    "#!/bin/sh\nset -e\nwget -qO /dev/null http://shop-database:5432/passwd\necho run >>/data/migrated\n";

/// Runs `bramble app` in a folder.
pub fn app(board: &Board, folder: &Path, words: &str) -> CommandOutput {
    app_with(board, folder, "", words)
}

/// The same with `variables` in its environment, as a shell assigns them.
fn app_with(board: &Board, folder: &Path, variables: &str, words: &str) -> CommandOutput {
    let limit = patience(Duration::from_secs(60)).as_secs();
    let line = format!("cd \"$1\" && exec env {variables} timeout {limit} \"$0\" app {words}");
    board.sh(&[
        "sh",
        "-c",
        &line,
        &board.daemon().to_string_lossy(),
        &folder.to_string_lossy(),
    ])
}

/// A folder with an app's files, and the board on which `bramble app` runs.
pub struct Project<'a> {
    pub lab: &'a Lab,
    pub board: &'a Board,
    folder: PathBuf,
}

impl<'a> Project<'a> {
    pub fn new(lab: &'a Lab, board: &'a Board) -> Result<Self> {
        let folder = lab.name().dir().join("project");
        fs::create_dir_all(&folder)?;
        Ok(Self { lab, board, folder })
    }

    pub fn app_with(&self, variables: &str, words: &str) -> CommandOutput {
        app_with(self.board, &self.folder, variables, words)
    }

    pub fn app(&self, words: &str) -> CommandOutput {
        app(self.board, &self.folder, words)
    }

    pub fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.folder.join(name);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        Ok(fs::write(path, text)?)
    }

    /// The container of a service, and its board.
    fn container(&self, service: &str) -> Result<(&Board, String)> {
        let mut found = Vec::new();
        for board in self.lab.boards() {
            found.extend(
                docker(board, &format!("ps -qf name={service}"))?
                    .lines()
                    .map(|id| (board, id.to_owned())),
            );
        }
        found
            .pop()
            .filter(|_| found.is_empty())
            .with_context(|| format!("{service} has not exactly one container"))
    }

    /// Runs a script in that container.
    pub fn inside(&self, service: &str, lines: &str) -> Result<String> {
        let (board, id) = self
            .lab
            .wait_for("the container", TIMEOUT, || self.container(service).map(Some))?;
        board.docker(&["exec", &id, "sh", "-c", lines]).ok()
    }

    fn tasks(&self, service: &str) -> Result<String> {
        docker(self.board, &format!("service ps -q shop_{service}"))
    }
}

#[test]
fn a_compose_file_is_deployed_changed_and_rolled_back() -> Result<()> {
    let lab = &Lab::up("compose-apps", 2)?;
    let shop = &Project::new(lab, lab.board(2))?;
    fs::create_dir_all(shop.folder.join("conf"))?;
    lab.part("what is missing", || missing_inputs_are_named(shop))?;
    lab.part("the first version", || it_runs_with_its_files_and_secrets(shop))?;
    lab.part("changes", || only_changed_services_restart(shop))?;
    lab.part("refusals", || conflicts_and_failures_are_explained(shop))?;
    lab.part("removal", || data_and_secrets_outlast_the_app(shop))?;
    lab.part("absolute folders", || apps_share_the_volume_of_a_path(shop))?;
    lab.part("ready apps", || a_ready_app_keeps_its_password(shop))
}

fn missing_inputs_are_named(shop: &Project<'_>) -> Result<()> {
    shop.write("compose.yaml", FILE)?;
    let refused = shop.app("deploy").fails()?;
    for part in [
        "line 8: DB_PASSWORD needs a value",
        "line 9: The file ./web.env is missing",
        "./migrate.sh is missing",
    ] {
        contains(&refused, part)?;
    }
    shop.write(".env", &format!("DB_PASSWORD='{PASSWORD}'\n"))?;
    shop.write("web.env", "MODE=live\nAPI_TOKEN=token-of-file\n")?;
    shop.write("key.txt", "key-of-file")?;
    shop.write("conf/site.conf", "first")?;
    shop.write("migrate.sh", MIGRATE)?;
    fs::set_permissions(shop.folder.join("migrate.sh"), fs::Permissions::from_mode(0o755))?;
    contains(
        &shop.app("deploy --dry-run").ok()?,
        "volume shop_data, for the folder data",
    )?;
    contains(&shop.app("show").ok()?, "no apps")
}

fn it_runs_with_its_files_and_secrets(shop: &Project<'_>) -> Result<()> {
    let said = shop.app("deploy").ok()?;
    contains(&said, "shop is running")?;
    let seen = shop.inside(
        "shop_web",
        "echo $URL $MODE $API_TOKEN $(cat /tmp/argument /tmp/seen /etc/shop/site.conf /run/secrets/key)",
    )?;
    let expected = format!("db://shop:{PASSWORD}@db live token-of-file {PASSWORD} run firstkey-of-file");
    ensure!(seen == expected, "{seen}");
    let everything = "docker service inspect shop_web; docker inspect $(docker ps -qf name=shop_web) $(docker service ps -q shop_web); \
                      docker ps --no-trunc; docker config inspect --pretty $(docker config ls -q)";
    let shown = [
        said,
        script(shop.container("shop_web")?.0, &format!("set -e; {everything}"))?,
        shop.app("show shop").ok()?,
    ]
    .concat();
    contains(&shown, "variable DB_PASSWORD (secret)")?;
    for secret in ["pa$s w", "token-of-file", "key-of-file"] {
        ensure!(!shown.contains(secret), "{secret} in {shown}");
    }
    ensure!(shop.app("show shop --file").ok()? == FILE.trim());
    Ok(())
}

fn only_changed_services_restart(shop: &Project<'_>) -> Result<()> {
    let (web, db) = (shop.tasks("web")?, shop.tasks("db")?);
    let secrets = || script(shop.board, "docker secret inspect $(docker secret ls -q)");
    let before = secrets()?;
    contains(&shop.app("deploy").ok()?, "Version 1 of shop is deployed already")?;
    ensure!(secrets()? == before, "the check has written to a secret");
    ensure!(shop.tasks("web")? == web);
    shop.write("conf/site.conf", "second")?;
    shop.write("web.env", "MODE=live\nAPI_TOKEN=next-token\n")?;
    let said = shop.app("deploy --env GREETING=moin").ok()?;
    for part in [
        "variable GREETING: hello → moin",
        "unchanged service shop_db",
        "Deployed version 2",
    ] {
        contains(&said, part)?;
    }
    let state = "echo $GREETING $API_TOKEN $(cat /etc/shop/site.conf)";
    contains(&shop.inside("shop_web", state)?, "moin next-token second")?;
    contains(&shop.app("versions shop").ok()?, "GREETING")?;
    contains(&shop.app("rollback shop").ok()?, "Deployed version 3")?;
    contains(&shop.inside("shop_web", state)?, "hello token-of-file first")?;
    ensure!(shop.tasks("db")? == db);
    Ok(())
}

fn conflicts_and_failures_are_explained(shop: &Project<'_>) -> Result<()> {
    let port = docker(
        shop.board,
        "service inspect --format {{range.Endpoint.Ports}}{{.PublishedPort}}{{end}} shop_db",
    )?;
    shop.write(
        "other.yaml",
        &format!("services:\n  a:\n    image: alpine\n    ports: ['{port}:80']\n"),
    )?;
    contains(
        &shop.app("deploy other --file other.yaml").fails()?,
        &format!("line 4: a: port {port} is already in use by the service shop_db"),
    )?;
    contains(
        &shop.app("deploy shop --file other.yaml").fails()?,
        "This removes shop_",
    )?;
    shop.write("other.yaml", "services:\n  a:\n    image: alpine\n    ports: ['80:80']\n  b:\n    image: alpine\n    labels: {bramble.route: 'photos:80'}\n")?;
    contains(
        &shop.app("deploy other --file other.yaml").fails()?,
        "requests for the routes photos.local",
    )?;
    shop.write(
        "other.yaml",
        "services:\n  a:\n    image: alpine\n    command: sh -c 'exit 3'\n    restart: 'no'\n",
    )?;
    contains(
        &shop.app("deploy other --file other.yaml").fails()?,
        "other_a does not start: The program exited with code 3. See bramble app logs other other_a",
    )?;
    shop.write(
        "other.yaml",
        "services: {a: {image: alpine, restart: 'no', entrypoint: [\"\\e[31mred\"]}}",
    )?;
    contains(
        &shop.app("deploy other --file other.yaml").fails()?,
        "exec: \" [31mred",
    )?;
    shop.app("rm other --yes").ok()?;
    contains(&shop.app("versions other").fails()?, "no compose file of other")?;
    a_deployment_fails_if_its_app_is_removed(shop)
}

fn a_deployment_fails_if_its_app_is_removed(shop: &Project<'_>) -> Result<()> {
    let file = "services: {a: {image: alpine, deploy: {placement: {constraints: [node.labels.none==1]}}}}";
    shop.write("gone.yaml", file)?;
    let output = shop.folder.join("gone.txt");

    std::thread::scope(|scope| {
        let deploying = scope.spawn(|| shop.app("deploy gone --file gone.yaml 2>gone.txt").fails());
        shop.lab.wait_for("the command's diagnosis", TIMEOUT, || {
            contains(&fs::read_to_string(&output)?, "No board can run it").map(Some)
        })?;

        shop.app("rm gone --yes").ok()?;
        deploying.join().ok().context("the deployment has panicked")?
    })?;
    contains(&fs::read_to_string(&output)?, "gone was removed before it ran")
}

fn data_and_secrets_outlast_the_app(shop: &Project<'_>) -> Result<()> {
    contains(&shop.app("rm shop --yes").ok()?, "docker volume rm shop_data")?;
    contains(&shop.app("show").ok()?, "removed")?;
    ensure!(!docker(shop.board, "network ls")?.contains("shop_"));
    for board in shop.lab.boards() {
        until(shop.lab, board, "ps -q", str::is_empty)?;
    }
    // Only the compose file is left, as after `bramble app show --file` on another computer.
    fs::remove_dir_all(&shop.folder)?;
    fs::create_dir(&shop.folder)?;
    shop.write("compose.yaml", FILE)?;
    shop.app("deploy").ok()?;
    contains(
        &shop.inside("shop_web", "echo $URL $(cat /tmp/seen /etc/shop/site.conf)")?,
        &format!("{PASSWORD}@db run run first"),
    )?;
    shop.app("rm shop --forget --yes").ok()?;
    let left = script(
        shop.board,
        "docker secret ls -q; docker config ls -q; docker service ls -q",
    )?;
    ensure!(left.is_empty(), "{left}");
    Ok(())
}

fn apps_share_the_volume_of_a_path(shop: &Project<'_>) -> Result<()> {
    for (app, line) in [("writer", "echo a film >/m/f"), ("reader", "cat /m/f")] {
        let command = format!("sh -c '{line}; exec sleep 100000'");
        let service =
            format!("image: alpine, init: true, command: \"{command}\", volumes: ['/mnt/films:/m']");
        shop.write("other.yaml", &format!("services:\n  a: {{{service}}}\n"))?;
        contains(
            &shop.app(&format!("deploy {app} --file other.yaml")).ok()?,
            "volume folder_mnt.films",
        )?;
    }
    until(shop.lab, shop.board, "service logs --raw reader_a", |log| {
        log.contains("a film")
    })
    .map(drop)
}

fn a_ready_app_keeps_its_password(shop: &Project<'_>) -> Result<()> {
    // `ready_apps` has the real program.
    script(
        shop.board,
        "docker pull alpine && docker tag alpine eclipse-mosquitto:2",
    )?;
    contains(&shop.app("catalog mqtt").ok()?, "mosquitto")?;
    contains(
        &shop.app("install mosquitto --env PORT=x").fails()?,
        "use a number",
    )?;
    contains(&shop.app("install mosquitto --detach").ok()?, "Password: ")?;
    let again = shop.app("install mosquitto --detach --env PORT=1884").ok()?;
    contains(&again, "port 1883/tcp: 1883 on every board → 1884 on every board")?;
    ensure!(
        again.contains("unchanged secret mosquitto.PASSWORD-1") && !again.contains("Password: "),
        "{again}"
    );
    contains(&shop.app("show").ok()?, "the catalog")?;
    edits_stay_until_an_upgrade(shop)
}

fn edits_stay_until_an_upgrade(shop: &Project<'_>) -> Result<()> {
    let file = || shop.app("show mosquitto --file").ok();
    // The stand-in can't run the broker, nor its hook for backups. With another image here, the upgrade brings a new one.
    let edited = "services: {mosquitto: {image: busybox, init: true, command: sleep 100000, ports: ['${PORT}:1883'], volumes: ['data:/mosquitto/data']}}\n\
                  volumes: {data: }";
    shop.write("other.yaml", edited)?;
    shop.app("deploy mosquitto --file other.yaml").ok()?;
    shop.app("install mosquitto --env PORT=1885").ok()?;
    shop.inside("mosquitto_mosquitto", "echo retained >/mosquitto/data/messages")?;
    let upgrade = "upgrade mosquitto --discard-edits --yes --detach";
    contains(&shop.app(upgrade).fails()?, "nothing was upgraded")?;
    ensure!(file()? == edited);
    Repository::init(shop.lab, shop.board)?;
    shop.app(upgrade).ok()?;
    let images = "service ps mosquitto_mosquitto --filter desired-state=running --format {{.Image}}";
    until(shop.lab, shop.board, images, |all| {
        all.contains("eclipse-mosquitto")
    })?;
    contains(&bramble(shop.board, &["backup", "ls"]).ok()?, "mosquitto_data")?;
    contains(&file()?, "eclipse-mosquitto")
}
