//! Follows the tutorial in a browser, on the lab's boards and on QEMU's machines. It presses only what the tutorial names in bold.

use crate::browser::Browser;
use crate::page;
use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use std::fs;

/// The password that the owner types into Imager.
pub const PASSWORD: &str = "correct horse";

/// Its hash, with Imager's costs, from libxcrypt.
pub const HASH: &str = "$y$jB5$gZq0ZtPbUvFhX2mSxQ1Ld0$x.IG6X8nDnx/MbCe0s5Xi8iJdT5IZqTcYFimlKV.NrA";

/// Its hash after it was typed again.
pub const RETYPED_HASH: &str = "$y$jB5$r7TnC4wBkEoVi9sHy2Mf.1$FuFRXSuo8SvRDIhi5dkk8l2secIl8rHm/F6udRHuJj5";

/// The content of the file that the owner uploads.
pub const GREETING: &str = "Hello";

/// A person with the tutorial and a browser.
pub struct Reader {
    /// The browser.
    pub browser: Browser,
    tutorial: String,
}

impl Reader {
    /// Opens the page at `url`, and signs in with Imager's password.
    ///
    /// # Errors
    /// If the page does not take the password in time.
    pub fn sign_in(mut browser: Browser, url: &str) -> Result<Self> {
        lab::wait_for("signing in", crate::TIMEOUT * 5, || {
            browser.go(url)?;
            page::sign_in(&mut browser, PASSWORD)?;
            Ok((browser.value("localStorage.getItem('session') !== null")? == true).then_some(()))
        })?;
        browser.sees("Sign out")?;

        let tutorial = fs::read_to_string(lab::repository().join("daemon/docs/tutorial.md"))?;
        Ok(Self { browser, tutorial })
    }

    /// Clicks the visible button or link with this text: the filled button, or else the last.
    fn press(&mut self, label: &str) -> Result<()> {
        ensure!(
            self.tutorial.replace('\n', " ").contains(&format!("**{label}**")),
            "the tutorial does not name {label}"
        );

        // The page may redraw the element at any moment, and its mark with it.
        let mark = format!(
            "clearInterval(window.marking), window.marking = setInterval(() => {{ \
             const all = [...document.querySelectorAll('#page :is(a, button, summary)')]; \
             const named = all.filter((one) => one.checkVisibility() && one.innerText.trim().replace(/ …$/, '') === {}); \
             const found = named.find((one) => one.matches('.first')) ?? named.at(-1); \
             all.forEach((one) => one.toggleAttribute('data-named', one === found)); }}, 20), \
             document.querySelector('[data-named]')?.removeAttribute('data-named')",
            json!(label)
        );
        self.browser.value(&mark)?;
        let clicked = self.browser.click("[data-named]");
        self.browser.value("clearInterval(window.marking)")?;
        clicked.with_context(|| format!("pressing {label}"))
    }

    /// Waits until the headline counts so many healthy boards.
    ///
    /// # Errors
    /// If it does not.
    pub fn sees_boards(&mut self, count: usize) -> Result<()> {
        self.browser.sees(&format!("{count} boards, all healthy"))
    }

    /// Adopts the board whose password was typed again.
    ///
    /// # Errors
    /// If the page lacks that board, or refuses.
    pub fn adopt_by_password(&mut self, name: &str) -> Result<()> {
        self.browser
            .fill("#arrivals [name=secret][type=password]", PASSWORD)?;
        self.press("Adopt")?;
        self.browser.sees(&format!("{name} is adopted"))
    }

    /// Names the cluster, and gives it the disk that is plugged in.
    ///
    /// # Errors
    /// If a step fails.
    pub fn name_and_disk(&mut self) -> Result<()> {
        self.browser.fill("#first-name [name=name]", "home")?;
        self.press("Save the name")?;

        self.press("Continue")?;
        self.press("Erase it and use it for backups")?;
        self.press("I have written it down")
    }

    /// Starts the tutorial's app with this image in place of nginx, and uploads a file.
    ///
    /// # Errors
    /// If a step fails.
    pub fn start_the_app(&mut self, image: &str) -> Result<()> {
        let block = self
            .tutorial
            .split("```yaml\n")
            .nth(1)
            .and_then(|rest| rest.split("```").next());
        let file = block
            .context("the tutorial has no compose file")?
            .replace("nginx:1.27", image);

        self.press("Choose an app")?;
        self.press("From a compose file")?;
        page::fill(
            &mut self.browser,
            "#editor",
            &[("name", "family"), ("file", &file)],
        )?;
        self.press("Check")?;
        self.press("Start family")?;
        self.browser.sees("Version 1 of family is applied")?;
        self.browser
            .until("document.querySelector('#head .state')?.innerText === 'Running'")?;

        let folder = tempfile::tempdir()?;
        let hello = folder.path().join("hello.html");
        fs::write(&hello, GREETING)?;
        self.open_files()?;
        self.browser.choose("#upload [multiple]", &hello)?;
        self.browser.sees("Uploaded 1 of 1")?;
        self.browser.click("#uploads button")
    }

    fn open_files(&mut self) -> Result<()> {
        self.press("Data")?;
        self.browser.click("#volumes a")?;
        self.browser.shows("#upload")
    }

    fn open_app(&mut self) -> Result<()> {
        self.press("Apps")?;
        page::follow(&mut self.browser, "/apps/family")
    }

    /// Makes a backup, deletes the file, and restores the app.
    ///
    /// # Errors
    /// If a step fails, or the file does not return.
    pub fn back_up_and_restore(&mut self) -> Result<()> {
        const HAS_FILE: &str =
            "[...document.querySelectorAll('main a')].some((link) => link.innerText.includes('hello.html'))";

        self.press("Apps")?;
        self.press("Back up now")?;
        page::is_done(&mut self.browser)?;

        self.open_app()?;
        self.open_files()?;
        self.press("hello.html")?;
        self.press("Delete hello.html")?;
        self.press("Delete")?;
        self.browser
            .until(&format!("document.querySelector('#upload') && !{HAS_FILE}"))?;

        self.open_app()?;
        self.press("Data")?;
        self.press("Restore family")?;
        self.browser.shows("#restore-app-form button")?;
        self.press("Restore family")?;
        page::is_done(&mut self.browser)?;

        self.open_app()?;
        self.open_files()?;
        self.browser.until(HAS_FILE)
    }

    /// Adds the topic at `url` as a target of alerts.
    ///
    /// # Errors
    /// If its server does not take the test message.
    pub fn add_alerts(&mut self, url: &str) -> Result<()> {
        self.press("Settings")?;
        self.press("Alerts")?;
        self.press("Your phone, by ntfy")?;
        page::fill(&mut self.browser, "#ntfy", &[("url", url)])?;
        self.press("Save and send a test")?;
        self.browser.sees("its server took it")
    }

    /// Adopts a board with an untouched card. `read_code` looks at the board.
    ///
    /// # Errors
    /// If the page lacks that board, or refuses.
    pub fn adopt_by_code(&mut self, read_code: impl FnOnce() -> Result<String>) -> Result<()> {
        self.press("Apps")?;
        self.press("Flash its code")?;
        self.browser.sees("shows the code")?;

        self.browser
            .fill("#arrivals [name=secret][type=text]", &read_code()?)?;
        self.press("Adopt")?;
        self.browser.sees("is adopted")
    }
}

/// The code on a board's screen.
///
/// # Errors
/// If the screen shows none.
pub fn code_on(screen: &str) -> Result<String> {
    let before = screen
        .rsplit_once("(to adopt this board")
        .map(|(before, _)| before);
    let code = before.and_then(|before| before.split_whitespace().next_back());
    code.map(str::to_owned).context("the screen shows no code")
}
