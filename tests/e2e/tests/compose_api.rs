//! Apps by the API alone: curl sends a compose file with its side files, and the board plans and deploys it.

use crate::compose_apps::Project;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script};
use lab::{Board, Lab};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;

const PASSWORD: &str = "correct horse";
const WEB: &str = "services:
  web:
    image: alpine
    command: sleep 100000
    stop_signal: SIGKILL
    environment: {DB_PASSWORD: '${DB_PASSWORD}', GREETING: '${GREETING}'}
    volumes: ['./conf/motd.txt:/motd.txt:ro', './logo.png:/logo.png:ro']
";
const WORKER: &str = "  worker: {image: alpine, command: sleep 100000, stop_signal: SIGKILL}\n";

/// A user with the role deploy, who has only curl and a client certificate.
struct User<'a> {
    board: &'a Board,
    folder: TempDir,
}

impl<'a> User<'a> {
    fn new(lab: &Lab, board: &'a Board) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let place = folder.path().to_str().context("the path is not UTF-8")?;
        let archive = format!("{place}/ann");
        let create = [
            "context", "create", "--name", "ann", "--role", "deploy", "--output", &archive,
        ];
        bramble(board, &create).ok()?;
        board.sh(&["tar", "-xf", &archive, "-C", place]).ok()?;

        let user = Self { board, folder };
        lab.wait_for("the API over TCP", TIMEOUT, || {
            user.post("none/plan", "{}").map(Some)
        })?;
        Ok(user)
    }

    /// Returns the status and the reply.
    fn post(&self, route: &str, body: &str) -> Result<(u16, Value)> {
        let folder = self.folder.path().display();
        fs::write(self.folder.path().join("body"), body)?;

        let line = format!(
            "cd {folder}/tls/docker && curl -qsS --noproxy '*' --max-time 120 --write-out '\\n%{{http_code}}' \
             --cacert ca.pem --cert cert.pem --key key.pem --data-binary @{folder}/body \
             https://{}:2376/bramble/applications/{route}",
            self.board.address()
        );
        let printed = self.board.sh(&["sh", "-c", &line]).ok()?;

        let (reply, status) = printed
            .trim()
            .rsplit_once('\n')
            .context("curl printed no status")?;
        Ok((status.parse()?, serde_json::from_str(reply)?))
    }

    /// Returns the reply, which must have this status.
    fn expect(&self, status: u16, route: &str, project: &Value) -> Result<Value> {
        let (found, reply) = self.post(route, &project.to_string())?;
        ensure!(found == status, "{route}: {found} in place of {status}: {reply}");
        Ok(reply)
    }
}

fn shop(file: &str) -> Value {
    json!({
        "File": file,
        "Files": { ".env": "GREETING=hello\n", "conf/motd.txt": "open today\n" },
        "BinaryFiles": { "logo.png": "AAEC/w==" },
        "Variables": { "DB_PASSWORD": PASSWORD },
    })
}

#[test]
fn curl_plans_and_deploys_an_app() -> Result<()> {
    let lab = &Lab::up("compose-api", 3)?;
    let user = &User::new(lab, lab.board(2))?;

    lab.part("a plan", || a_plan_changes_nothing(user))?;
    lab.part("a deployment", || the_app_gets_its_files(lab, user))?;
    lab.part("an agreement", || a_removal_needs_the_current_plan(user))?;
    lab.part("secrets", || a_secret_stays_secret(user))?;
    lab.part("a ready app", || a_ready_app_keeps_its_origin(lab, user))?;
    lab.part("the role", || the_deployment_has_only_the_users_role(user))?;
    lab.part("the board's files", || {
        the_file_reaches_no_file_of_the_board(user)
    })?;
    lab.part("a command without Compose", || {
        the_board_reads_for_the_command(lab, user)
    })?;
    lab.part("bad input", || bad_input_is_refused(user))
}

fn a_plan_changes_nothing(user: &User<'_>) -> Result<()> {
    let plan = user.expect(200, "shop/plan", &shop(WEB))?;
    ensure!(
        plan["IsReady"] == true && plan["NeedsAgreement"] == false,
        "{plan}"
    );

    let mut steps = plan["Steps"].as_array().into_iter().flatten();
    ensure!(
        steps.any(|step| step["Name"] == "shop_web" && step["Action"] == "create"),
        "{plan}"
    );
    ensure!(!plan.to_string().contains(PASSWORD), "{plan}");

    ensure!(docker(user.board, "service ls -q")?.is_empty());
    Ok(())
}

fn the_app_gets_its_files(lab: &Lab, user: &User<'_>) -> Result<()> {
    let project = shop(&format!("{WEB}{WORKER}"));
    ensure!(user.expect(200, "shop/deploy", &project)?["Version"] == 1);

    let app = Project::new(lab, user.board)?;
    let seen = app.inside(
        "shop_web",
        "echo $GREETING, $DB_PASSWORD; cat /motd.txt; od -An -tx1 /logo.png",
    )?;
    for expected in ["hello, correct horse", "open today", "00 01 02 ff"] {
        contains(&seen, expected)?;
    }
    ensure!(!docker(user.board, "service inspect shop_web")?.contains(PASSWORD));
    contains(&app.app("versions shop").ok()?, "ann (deploy)")?;

    // A retry after a lost reply stores no second version.
    let again = user.expect(200, "shop/deploy", &project)?;
    ensure!(
        again["Version"] == 1 && again["ChangesAnything"] == false,
        "{again}"
    );
    Ok(())
}

fn a_removal_needs_the_current_plan(user: &User<'_>) -> Result<()> {
    let mut project = shop(WEB);
    contains(
        &user.expect(409, "shop/deploy", &project)?.to_string(),
        "shop_worker",
    )?;

    project["Agreed"] = user.expect(200, "shop/plan", &project)?["Fingerprint"].take();
    let mut other = project.clone();
    other["Files"][".env"] = "GREETING=goodbye\n".into();
    user.expect(409, "shop/deploy", &other)?;
    docker(user.board, "service inspect shop_worker")?;

    ensure!(user.expect(200, "shop/deploy", &project)?["Version"] == 2);
    ensure!(docker(user.board, "service inspect shop_worker").is_err());
    Ok(())
}

fn a_secret_stays_secret(user: &User<'_>) -> Result<()> {
    let file = "services:\n  web: {image: alpine, command: sleep 100000, environment: {HOOK: '${HOOK}'}}\n";
    user.expect(
        200,
        "hook/deploy",
        &json!({ "File": file, "Secrets": { "HOOK": "first" } }),
    )?;

    let project = json!({ "File": file, "Files": { ".env": "HOOK=swordfish\n" } });
    let plan = user.expect(200, "hook/deploy", &project)?;
    ensure!(
        plan["Version"] == 2 && !plan.to_string().contains("swordfish"),
        "{plan}"
    );
    ensure!(!docker(user.board, "service inspect hook_web")?.contains("swordfish"));
    Ok(())
}

fn a_ready_app_keeps_its_origin(lab: &Lab, user: &User<'_>) -> Result<()> {
    let board = user.board;
    let site = Project::new(lab, board)?;
    let file = format!("services:\n{WORKER}");
    site.write("apps/diary.yaml", &file)?;
    site.write("apps/diary.toml", "title = 'Diary'\n")?;

    docker(
        board,
        "run -d --name shelf -p 8099:80 --stop-signal KILL alpine httpd -f -h /tmp",
    )?;
    let folder = lab.name().dir().join("project");
    let publish = "tar czf apps.tar.gz apps && docker cp apps.tar.gz shelf:/tmp/";
    script(board, &format!("cd '{}' && {publish}", folder.display()))?;
    let url = format!("http://{}:8099/apps.tar.gz", board.address());
    lab.wait_for("the store", TIMEOUT, || {
        bramble(board, &["store", "add", "club", &url]).ok().map(Some)
    })?;
    site.app("install club/diary").ok()?;

    let edited = json!({ "File": file.replace("100000", "200000") });
    user.expect(200, "diary/deploy", &edited)?;
    let deployed = lab.wait_for("the second version", TIMEOUT, || {
        let mut apps = board
            .api("GET", "/bramble/applications?name=diary", None)?
            .json()?;
        Ok(Some(apps[0]["Deployed"].take()).filter(|version| version["Number"] == 2))
    })?;
    ensure!(deployed["Origin"] == "club/diary", "{deployed}");
    Ok(())
}

fn the_deployment_has_only_the_users_role(user: &User<'_>) -> Result<()> {
    let file = "services:\n  spy: {image: alpine, volumes: ['/etc:/host']}\n";
    let refusal = user.expect(400, "spy/deploy", &json!({ "File": file }))?;
    contains(&refusal.to_string(), "role admin")?;

    ensure!(docker(user.board, "service inspect spy_spy").is_err());
    Ok(())
}

fn the_file_reaches_no_file_of_the_board(user: &User<'_>) -> Result<()> {
    let private = user.folder.path().join("private.yaml");
    fs::write(
        &private,
        "services: {own: {image: alpine, labels: {found: swordfish}}}\n",
    )?;
    let variables = user.folder.path().join("private.env");
    fs::write(&variables, "FOUND=swordfish\n")?;

    for file in [
        format!("include: [{}]\n", private.display()),
        format!(
            "services:\n  web: {{extends: {{file: {}, service: own}}}}\n",
            private.display()
        ),
        format!(
            "services:\n  web: {{image: alpine, env_file: {}}}\n",
            variables.display()
        ),
    ] {
        let plan = user.expect(200, "reader/plan", &json!({ "File": file }))?;
        ensure!(
            plan["IsReady"] == false && !plan.to_string().contains("swordfish"),
            "{file}: {plan}"
        );
    }
    Ok(())
}

fn the_board_reads_for_the_command(lab: &Lab, user: &User<'_>) -> Result<()> {
    let project = &Project::new(lab, user.board)?;
    project.write(
        ".env",
        "GREETING=from afar\nDB_PASSWORD=correct horse\nCOMPOSE_PROJECT_NAME=remote\n",
    )?;
    project.write("compose.yaml", &WEB.replace(", './logo.png:/logo.png:ro'", ""))?;
    project.write("conf/motd.txt", "no Compose here\n")?;

    // Debian 12 has Compose 1, which hides any other Compose of this machine here.
    let old = user.folder.path().join("cli-plugins/docker-compose");
    fs::create_dir(user.folder.path().join("cli-plugins"))?;
    fs::write(&old, "#!/bin/sh\necho Usage: >&2\nexit 1\n")?;
    fs::set_permissions(&old, fs::Permissions::from_mode(0o755))?;

    let variables = format!("DOCKER_CONFIG={}", user.folder.path().display());
    project.app_with(&variables, "deploy").ok()?;
    let inside = project.inside("remote_web", "echo $GREETING; cat /motd.txt")?;
    ensure!(inside == "from afar\nno Compose here", "{inside}");

    let private = user.folder.path().join("private.env");
    fs::write(&private, "FOUND=swordfish\n")?;
    let file = format!(
        "services:\n  web: {{image: alpine, env_file: {}}}\n",
        private.display()
    );
    project.write("reader.yaml", &file)?;
    let refusal = project
        .app_with(&variables, "deploy reader --file reader.yaml")
        .fails()?;
    contains(&refusal, "an app has only its own files")
}

fn bad_input_is_refused(user: &User<'_>) -> Result<()> {
    let plan = user.expect(
        200,
        "typo/plan",
        &json!({ "File": WEB, "Variables": { "GREETING": "hi" } }),
    )?;
    let mut problems = plan["Problems"].as_array().into_iter().flatten();
    ensure!(
        problems.any(|one| one["Field"]["NamedFile"] == "conf/motd.txt"),
        "{plan}"
    );

    user.expect(400, "typo/deploy", &json!({ "File": "services: [" }))?;
    user.expect(400, "typo/deploy", &json!({ "File": WEB, "Variable": {} }))?;
    user.expect(
        400,
        "typo/deploy",
        &json!({ "File": WEB, "Files": { "/etc/passwd": "" } }),
    )?;
    user.expect(400, "typo/deploy", &json!({ "File": WEB, "Profiles": ["a\0"] }))?;
    user.expect(413, "typo/plan", &json!({ "File": "#".repeat(5 << 20) }))?;
    Ok(())
}
