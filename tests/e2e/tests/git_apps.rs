//! An app follows a private repository of a real Gitea, through good, broken and greedy commits.

use crate::compose_apps::Project;
use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bramble_e2e::{TIMEOUT, contains, docker, leader, page};
use lab::ready_images::ReadyImage;
use lab::{Lab, Repository};
use serde_json::{Value, json};

const GITEA: &str = "service create --detach --name gitea --publish 3000:3000 --stop-signal SIGKILL \
    --env GITEA__database__DB_TYPE=sqlite3 --env GITEA__security__INSTALL_LOCK=true \
    --env GITEA__security__PASSWORD_HASH_ALGO=pbkdf2_v1 gitea/gitea:1-rootless";
const PATH: &str = "shop/compose.yaml";
const FILE: &str = r#"services:
  web:
    image: nginx:1.10
    entrypoint: [sh, -c, "exec sleep 100000"]
    stop_signal: SIGKILL
    environment: {GREETING: "${GREETING}", PASSWORD: "${PASSWORD:?}"}
    volumes: [./data:/data, ./conf:/etc/shop:ro]
    deploy:
      labels: {bramble.update.healthy_time: 3s}
      update_config: {monitor: 1s}
      rollback_config: {monitor: 1s}
"#;

struct Site<'a> {
    project: Project<'a>,
    server: String,
}

impl<'a> Site<'a> {
    /// The commands go to a board that does not lead.
    fn start(lab: &'a Lab) -> Result<Self> {
        let board = lab.board(3 - leader(lab, lab.board(1))?);
        ReadyImage::install(lab, "gitea/gitea")?.release(lab, crate::gitea::GOOD_RELEASE)?;
        docker(board, GITEA)?;
        let site = Self {
            project: Project::new(lab, board)?,
            server: format!("http://{}:3000", board.address()),
        };
        lab.wait_for("Gitea", TIMEOUT * 2, || site.gitea("GET", "user", None).map(Some))?;
        let repository = json!({ "name": "home", "private": true, "auto_init": true, "readme": "Default" });
        site.gitea("POST", "user/repos", Some(repository))?;
        Ok(site)
    }

    fn gitea(&self, method: &str, path: &str, body: Option<Value>) -> Result<Value> {
        let (url, body) = (
            format!("{}/api/v1/{path}", self.server),
            body.map(|body| body.to_string()),
        );
        let mut words = bramble_e2e::words(
            "curl -qsS --fail-with-body --max-time 60 --noproxy * -u owner:correct-horse -X",
        );
        words.extend([method, url.as_str()]);
        words.extend(body.iter().flat_map(|body| ["--json", body.as_str()]));
        Ok(serde_json::from_str(&self.project.board.sh(&words).ok()?)?)
    }

    /// Commits a file, and returns the commit's ID.
    fn commit(&self, path: &str, text: &str) -> Result<String> {
        let route = format!("repos/owner/home/contents/{path}");
        let old = self.gitea("GET", &route, None).unwrap_or_default();
        let body = json!({ "content": BASE64_STANDARD.encode(text), "sha": old["sha"] });
        let made = self.gitea(if old.is_null() { "POST" } else { "PUT" }, &route, Some(body))?;
        Ok(made["commit"]["sha"].as_str().context("no commit")?.to_owned())
    }

    fn get(&self, path: &str) -> Result<Value> {
        self.project.board.api("GET", path, None)?.json()
    }

    /// Waits for the verdict on a commit. `versions`: the number of versions that the app has by then.
    fn becomes(&self, commit: &str, state: &str, versions: u32) -> Result<()> {
        let head = self.project.lab.wait_for(state, TIMEOUT * 2, || {
            let link = self.get("/bramble/applications?name=shop")?[0]["Git"].clone();
            ensure!(
                link["Head"]["Commit"] == commit && link["Head"]["State"] == state,
                "{link}"
            );
            Ok(Some(link["Head"].clone()))
        })?;
        ensure!(
            head["Version"] == versions,
            "expected {versions} versions: {head}"
        );
        Ok(())
    }

    fn is_told(&self, text: &str) -> Result<()> {
        self.project.lab.wait_for(text, TIMEOUT, || {
            contains(&self.get("/bramble/conditions")?.to_string(), text).map(Some)
        })
    }

    fn has(&self, expected: &str) -> Result<()> {
        let script = "echo $GREETING $PASSWORD $(cat /etc/shop/motd /data/note)";
        contains(&self.project.inside("shop_web", script)?, expected)
    }

    fn spec(&self) -> Result<String> {
        Ok(self.get("/services/shop_web")?["Spec"].to_string())
    }

    fn follow(&self) -> Result<()> {
        let project = &self.project;
        self.commit("shop/.env", "GREETING=hello\n")?;
        self.commit("shop/conf/motd", "open\n")?;
        let first = self.commit(PATH, FILE)?;
        let follow = format!(
            "follow {}/owner/home.git --path shop --interval 5s --env PASSWORD=staple",
            self.server
        );
        contains(&project.app(&follow).fails()?, "needs a token")?;
        let made = self.gitea(
            "POST",
            "users/owner/tokens",
            Some(json!({ "name": "cluster", "scopes": ["read:repository"] })),
        )?;
        let token = made["sha1"].as_str().context("no token")?;
        project.write("token", token)?;
        let follow = format!("{follow} --token-file token");
        contains(
            &project.app(&format!("{follow} --branch none")).fails()?,
            "no branch none",
        )?;
        project.app(&follow).ok()?;
        project.inside("shop_web", "echo kept >/data/note")?;
        self.has("hello staple open kept")?;
        self.becomes(&first, "current", 1)?;
        for path in [
            "/bramble/applications",
            "/bramble/history",
            "/configs",
            "/secrets",
            "/services",
        ] {
            ensure!(
                !self.get(path)?.to_string().contains(token),
                "{path} shows the token"
            );
        }
        contains(&project.app("versions shop").ok()?, &first[..8])
    }
}

fn the_page_follows_a_repository(site: &Site<'_>) -> Result<()> {
    let browser = &mut page::open(site.project.lab, site.project.board)?;
    let url = format!("{}/owner/home.git", site.server);
    let is_automatic = || {
        site.get("/bramble/applications?name=stall")
            .map(|apps| apps[0]["Git"]["Settings"]["IsAutomatic"].as_bool())
    };
    page::go(browser, "/add/git")?;
    page::fill(
        browser,
        "#git",
        &[
            ("url", url.as_str()),
            ("path", "shop"),
            ("token", "owner:correct-horse"),
            ("name", "stall"),
        ],
    )?;
    browser.click("#git [value=check]")?;
    page::fill(browser, "#git", &[("variable:PASSWORD", "battery")])?;
    browser.click("#git [value=check]")?;
    browser.sees("What happens")?;
    page::audit(browser, "from-git")?;
    browser.click("#git [value=start]")?;
    browser.sees("the app follows the repository")?;
    ensure!(is_automatic()? == Some(false));
    page::go(browser, "/apps/stall/settings")?;
    browser.click("#git-settings [name=automatic]")?;
    browser.click("[value=save-settings]")?;
    browser.sees("are saved")?;
    ensure!(is_automatic()? == Some(true));
    browser.click("#unfollow summary")?;
    browser.click("#unfollow button")?;
    browser.sees("no longer follows")?;
    ensure!(is_automatic()?.is_none());
    page::has_no_complaints(browser)
}

#[test]
#[ignore = "takes minutes: cargo lab test git_apps::"]
fn commits_are_applied_undone_or_left_to_the_owner() -> Result<()> {
    let lab = &Lab::up("git-apps", 2)?;
    let site = &Site::start(lab)?;
    let (project, newer) = (&site.project, FILE.replace("1.10", "1.11"));
    site.follow()?;
    lab.part("a commit is told of", || {
        site.commit("shop/.env", "GREETING=welcome\n")?;
        let commit = site.commit("shop/conf/motd", "closed\n")?;
        site.becomes(&commit, "available", 1)?;
        site.is_told(&commit[..8])?;
        project.app("upgrade shop --yes").ok()?;
        site.becomes(&commit, "current", 2)?;
        site.has("welcome staple closed kept")
    })?;
    lab.part("a new tag is applied with a backup", || {
        project.app("follow --name shop --auto").ok()?;
        let commit = site.commit(PATH, &newer)?;
        site.becomes(&commit, "waiting", 2)?;
        site.is_told("no backup is made first")?;
        Repository::init(lab, project.board)?;
        site.becomes(&commit, "current", 3)?;
        contains(&site.spec()?, "nginx:1.11")?;
        let operations: Vec<Value> = serde_json::from_value(site.get("/bramble/operations")?)?;
        let saved: Vec<&Value> = operations
            .iter()
            .map(|one| &one["Status"]["App"]["Snapshots"])
            .collect();
        contains(&format!("{saved:?}"), "shop_data")?;
        contains(&project.app("versions shop").ok()?, &commit[..8])
    })?;
    lab.part("a broken commit is undone, and not tried again", || {
        site.becomes(
            &site.commit(PATH, &newer.replace("exec sleep 100000", "exit 3"))?,
            "skipped",
            4,
        )?;
        site.is_told("app-update-failed")?;
        site.becomes(&site.commit("README.md", "Another file.\n")?, "skipped", 4)?;
        site.has("welcome staple closed kept")
    })?;
    lab.part("a commit that asks for the board waits", || {
        site.becomes(
            &site.commit(PATH, &newer.replace("[./data", "[/:/board:ro, ./data"))?,
            "waiting",
            4,
        )?;
        site.is_told("access to its board")?;
        ensure!(!site.spec()?.contains("/board"), "the app has got its board");
        site.becomes(&site.commit(PATH, &newer)?, "current", 4)
    })?;
    lab.part("the page", || the_page_follows_a_repository(site))?;
    lab.part("the server is away", || {
        let tasks = || {
            docker(
                project.board,
                "service ps -q --filter desired-state=running shop_web",
            )
        };
        let before = tasks()?;
        docker(project.board, "service rm gitea")?;
        site.is_told("app-check-failed")?;
        project.app("unfollow shop").ok()?;
        ensure!(tasks()? == before, "the app was restarted");
        contains(&project.app("unfollow shop").fails()?, "follows no repository")
    })
}
