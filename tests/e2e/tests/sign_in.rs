//! The sign-in before routes: an installed web app in a real browser, signing out, tokens, and passwords.

use crate::routes::on_switch;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, settled, words};
use lab::{Board, Lab};
use serde_json::json;
use std::path::Path;

const APP: &str = "app.notes.lan";
const API: &str = "api.notes.lan";
/// A client on the internet.
const STRANGER: &str = "203.0.113.9";
const HAS_OWN_WORKER: &str =
    "fetch('/who').then(response => response.text()).then(text => text === 'the worker')";

struct Home<'a> {
    lab: &'a Lab,
    board: &'a Board,
}

#[test]
fn a_household_lives_with_the_sign_in() -> Result<()> {
    let lab = &Lab::up("sign-in", 2)?;
    let home = Home {
        lab,
        board: lab.board(1),
    };
    on_switch(lab, &["ip", "addr", "add", STRANGER, "dev", "lo"])?;
    home.set_password("open sesame")?;
    home.start_app()?;
    lab.part("an installed web app", || home.web_app())?;
    lab.part("tokens", || home.tokens())?;
    lab.part("passwords", || home.passwords())?;
    lab.part("a password that can't be shown", || home.hidden_password_stays())?;
    lab.part("only from the internet", || {
        docker(
            home.board,
            "service update -d --label-add bramble.sign_in=internet notes",
        )?;
        home.all_answer("", "200")?;
        home.all_answer(&format!("--interface {STRANGER}"), "401")
    })
}

impl Home<'_> {
    fn run(&self, line: &str) -> Result<String> {
        bramble(self.board, &words(line)).ok()
    }

    fn set_password(&self, password: &str) -> Result<String> {
        let (program, script) = (
            lab::cargo::daemon_binary(),
            "echo \"$1\" | \"$0\" password --routes --stdin",
        );
        self.board
            .sh(&["sh", "-c", script, &program.to_string_lossy(), password])
            .ok()
    }

    /// Runs the app with the board's Python.
    fn start_app(&self) -> Result<()> {
        let mut line = format!(
            "docker service create -d --init --name notes -l bramble.route={APP},{API} -l bramble.reach=internet -l bramble.sign_in=true"
        );
        for (source, target) in [("/usr", "/usr"), ("/usr/lib", "/lib"), ("/usr/lib64", "/lib64")] {
            if Path::new(source).exists() {
                line += &format!(" --mount type=bind,src={source},dst={target},readonly");
            }
        }
        let mut command = words(&line);
        command.extend([
            "busybox",
            "/usr/bin/python3",
            "-c",
            include_str!("../programs/sign_in_app.py"),
        ]);
        self.board.sh(&command).ok()?;
        settled(self.lab, self.board, "notes", 1)?;
        self.all_answer("--request-target /manifest.json", "200")
    }

    /// Waits until every board answers curl at the API's name with this status.
    fn all_answer(&self, options: &str, status: &str) -> Result<()> {
        for board in self.lab.boards() {
            let line = format!(
                "curl -qsSk --noproxy * -m 10 -o /dev/null -w %{{http_code}} --resolve {API}:443:{} https://{API}/ {options}",
                board.address()
            );
            self.lab.wait_for(&format!("{status} from {line}"), TIMEOUT, || {
                contains(&on_switch(self.lab, &words(line.trim()))?, status).map(Some)
            })?;
        }
        Ok(())
    }

    fn web_app(&self) -> Result<()> {
        let authority = tempfile::NamedTempFile::new()?;
        std::fs::write(authority.path(), self.run("https authority")?)?;
        let hosts = format!("MAP *.lan {}", self.board.address());
        let browser = &mut Browser::trusting(self.lab, &[authority.path().to_owned()], &hosts)?;
        self.open_app(browser, "open sesame")?;
        let manifest = browser.call("Page.getAppManifest", &json!({}))?;
        contains(manifest["data"].as_str().unwrap_or_default(), "start_url")?;

        let first = self.copy_cookie(browser)?;
        self.set_password("another password")?;
        self.all_answer(&first, "401")?;
        self.open_app(browser, "another password")?;

        let second = self.copy_cookie(browser)?;
        browser.go(&format!("https://{APP}/.bramble/sign-out"))?;
        self.sees(browser, "Sign out of")?;
        browser.click("button")?;
        self.sees(browser, "Signed out of")?;
        self.all_answer(&second, "401")
    }

    /// Waits for a text, across navigations.
    fn sees(&self, browser: &mut Browser, text: &str) -> Result<()> {
        self.lab
            .wait_for(text, TIMEOUT, || contains(&browser.text()?, text).map(Some))
    }

    fn open_app(&self, browser: &mut Browser, password: &str) -> Result<()> {
        self.lab.wait_for("the app's certificate", TIMEOUT, || {
            browser.go(&format!("https://{APP}/")).map(Some)
        })?;
        self.sees(browser, "Password for apps")?;
        browser.fill("[type=password]", password)?;
        browser.enter()?;
        self.sees(browser, "The API: saved")?;
        browser.until(HAS_OWN_WORKER)
    }

    /// Curl's option for the browser's session at the API's name.
    fn copy_cookie(&self, browser: &mut Browser) -> Result<String> {
        let all = browser.call(
            "Network.getCookies",
            &json!({ "urls": [format!("https://{API}/")] }),
        )?;
        let value = all["cookies"][0]["value"].as_str().context("no cookie")?;
        let option = format!("-b __Host-bramble-session={value}");
        self.all_answer(&option, "200")?;
        Ok(option)
    }

    fn tokens(&self) -> Result<()> {
        ensure!(self.run("token create phone --app typo").is_err());
        let secret = self.run("token create phone --app notes")?;
        let basic = format!("--interface {STRANGER} --anyauth -u ann:{}", secret.trim());
        self.all_answer(&basic, "200")?;

        let browser = &mut page::open(self.lab, self.board)?;
        page::go(browser, "/settings/devices")?;
        browser.click("#tokens summary")?;
        browser.click("#tokens button[value=revoke-token]")?;
        browser.sees("No tokens.")?;
        // Without any token the proxy offers no Basic authentication, but a phone goes on sending its token.
        self.all_answer(&basic.replace("--anyauth", "--basic"), "401")?;
        page::fill(browser, "#token-form", &[("name", "tablet")])?;
        browser.click("#token-form button")?;
        browser.sees("bramble_")?;
        contains(&self.run("token")?, "tablet")?;
        self.history_has(&format!("{STRANGER} gave a wrong token at {API}"))
    }

    fn passwords(&self) -> Result<()> {
        self.set_password("for the family")?;
        ensure!(
            page::choose_password(self.board, "view", "for the family")
                .ok()
                .is_err(),
            "a role got the password for routes"
        );
        ensure!(
            self.set_password(&page::password(self.board, &[])?).is_err(),
            "routes got the admin password"
        );
        self.history_has("the password for routes was changed")
    }

    /// As with a forwarded socket, the command does not see the board's state folder.
    fn hidden_password_stays(&self) -> Result<()> {
        let before = page::password(self.board, &[])?;
        let state = docker(self.board, "info --format {{.DockerRootDir}}")?;
        let program = lab::cargo::daemon_binary().display().to_string();
        let script = "mount -t tmpfs none \"$1\" && exec \"$0\" password";
        let shown = self
            .board
            .sh(&["unshare", "--mount", "sh", "-c", script, &program, state.trim()]);
        contains(&shown.fails()?, "the initial password cannot be shown")?;
        ensure!(
            page::password(self.board, &[])? == before,
            "the password was replaced"
        );
        Ok(())
    }

    fn history_has(&self, text: &str) -> Result<()> {
        self.lab
            .wait_for(text, TIMEOUT, || contains(&self.run("history")?, text).map(Some))
    }
}
