//! A real browser, Debian's Chromium, on the boards' network: where a phone or a laptop would be.
//!
//! It is driven by its DevTools protocol over two pipes: messages in JSON, each with a zero byte behind it.

use anyhow::{Context as _, Result, bail};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use lab::{Lab, Timeout, patience, wait_for};
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;
use std::time::Duration;
use tempfile::TempDir;

/// For the browser to answer, and for a page to get somewhere.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Chromium has the pipes at 3 and 4.
const WITH_PIPES: &str = "exec \"$0\" \"$@\" 3<&0 4>&1 </dev/null >&2";
/// It sends no requests by itself.
const ARGUMENTS: [&str; 11] = [
    "--headless=new",
    "--remote-debugging-pipe",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-first-run",
    "--hide-scrollbars",
    "about:blank",
];
/// Makes Inter the system's font. Inter resembles the fonts of phones and laptops, while a server's DejaVu is wider.
const FONTS: &str = "<fontconfig><alias binding='strong'><family>sans-serif</family><prefer><family>Inter</family></prefer></alias></fontconfig>";

/// A width and a height, in CSS's pixels.
pub type Screen = (u32, u32);
/// A phone that is held upright.
pub const PHONE: Screen = (390, 844);
/// A small laptop.
pub const LAPTOP: Screen = (1280, 800);

/// A browser with one window, which is closed with this value.
pub struct Browser {
    child: Child,
    input: ChildStdin,
    messages: Receiver<Value>,
    last: u64,
    session: Option<String>,
    /// Complaints of scripts and of the page's policy.
    complaints: Vec<String>,
    /// Clicks so far, without those into fields.
    pub clicks: usize,
    /// For a page to get somewhere.
    timeout: Duration,
    profile: TempDir,
}

impl Browser {
    /// Starts it on the lab's switch.
    ///
    /// # Errors
    /// If there is no browser, or it does not start.
    pub fn open(lab: &Lab) -> Result<Self> {
        Self::start(Some(lab), tempfile::tempdir()?, &[])
    }

    /// Starts it with these authorities installed, as a user would install them. `hosts` are rules such as `MAP photos.local 10.9.0.11`.
    ///
    /// # Errors
    /// As [`Browser::open`], or if an authority can't be installed.
    pub fn trusting(lab: &Lab, authorities: &[PathBuf], hosts: &str) -> Result<Self> {
        let profile = tempfile::tempdir()?;
        let folder = profile.path().join(".pki/nssdb");
        fs::create_dir_all(&folder)?;
        let database = format!("sql:{}", folder.display());
        lab::call("certutil", &["-d", &database, "-N", "--empty-password"])?;
        for file in authorities {
            let file = file.to_string_lossy();
            lab::call(
                "certutil",
                &["-d", &database, "-A", "-t", "C,,", "-n", &file, "-i", &file],
            )?;
        }
        Self::start(
            Some(lab),
            profile,
            &["--no-proxy-server", &format!("--host-resolver-rules={hosts}")],
        )
    }

    /// Starts it for QEMU's machines, whose ports are forwarded from this machine's loopback. `hosts` are as for [`Browser::trusting`].
    /// Other names don't resolve.
    ///
    /// # Errors
    /// As [`Browser::open`].
    pub fn for_machines(hosts: &str) -> Result<Self> {
        let rules = format!("--host-resolver-rules={hosts}, MAP * ~NOTFOUND");
        let mut browser = Self::start(None, tempfile::tempdir()?, &["--no-proxy-server", &rules])?;
        browser.timeout = TIMEOUT * 3;
        Ok(browser)
    }

    fn start(lab: Option<&Lab>, profile: TempDir, arguments: &[&str]) -> Result<Self> {
        lab::setup::browser()?;
        let fonts = profile.path().join(".config/fontconfig");
        fs::create_dir_all(&fonts)?;
        fs::write(fonts.join("fonts.conf"), FONTS)?;
        let mut child = Command::new("nsenter")
            .args(lab.map(|lab| format!("--net={}", lab.switch().display())))
            .args(["sh", "-c", WITH_PIPES, "chromium"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .args(arguments)
            .args(ARGUMENTS)
            // The database of authorities and the choice of fonts are in the home folder.
            .env("HOME", profile.path())
            .env("PATH", lab::programs::path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .context("starting chromium")?;
        let input = child
            .stdin
            .take()
            .context("the browser has no pipe for commands")?;
        let mut output = BufReader::new(
            child
                .stdout
                .take()
                .context("the browser has no pipe for answers")?,
        );
        let (sender, messages) = sync_channel(64);
        thread::spawn(move || {
            let mut message = Vec::new();
            while output.read_until(0, &mut message).is_ok_and(|read| read > 0) {
                let read = serde_json::from_slice(message.strip_suffix(&[0]).unwrap_or(&message));
                message.clear();
                // Fails once the browser is closed.
                if read.is_ok_and(|message: Value| sender.send(message).is_err()) {
                    return;
                }
            }
        });
        let mut browser = Self {
            child,
            input,
            messages,
            last: 0,
            session: None,
            complaints: Vec::new(),
            clicks: 0,
            timeout: TIMEOUT,
            profile,
        };
        browser.attach()?;
        Ok(browser)
    }

    fn attach(&mut self) -> Result<()> {
        let targets = self.call("Target.getTargets", &json!({}))?;
        let targets = targets["targetInfos"]
            .as_array()
            .context("the browser lists no windows")?;
        let window = targets.iter().find(|target| target["type"] == "page");
        let window = &window.context("the browser has no window")?["targetId"];
        let attached = self.call(
            "Target.attachToTarget",
            &json!({ "targetId": window, "flatten": true }),
        )?;
        self.session = attached["sessionId"].as_str().map(str::to_owned);
        for domain in ["Page.enable", "Runtime.enable", "Log.enable"] {
            self.call(domain, &json!({}))?;
        }
        self.size(1200, 900)
    }

    /// Calls a method of the DevTools protocol.
    ///
    /// # Errors
    /// If it fails, or there is no answer in time.
    pub fn call(&mut self, method: &str, parameters: &Value) -> Result<Value> {
        self.last += 1;
        let mut message = json!({ "id": self.last, "method": method, "params": parameters });
        if let Some(session) = &self.session {
            message["sessionId"] = session.as_str().into();
        }
        let mut bytes = message.to_string().into_bytes();
        bytes.push(0);
        self.input.write_all(&bytes)?;
        loop {
            let answer = self.messages.recv_timeout(patience(TIMEOUT));
            let mut answer = answer.map_err(|error| match error {
                std::sync::mpsc::RecvTimeoutError::Timeout => {
                    Timeout::error(format!("no answer to {method} in time"))
                }
                std::sync::mpsc::RecvTimeoutError::Disconnected => {
                    anyhow::anyhow!("the browser ended during {method}")
                }
            })?;
            if answer["id"] != self.last {
                self.note(&answer);
            } else if answer["error"].is_object() {
                bail!("{method}: {}", answer["error"]["message"]);
            } else {
                return Ok(answer["result"].take());
            }
        }
    }

    fn note(&mut self, event: &Value) {
        let details = &event["params"];
        match event["method"].as_str() {
            Some("Runtime.exceptionThrown") => self.complaints.push(details["exceptionDetails"].to_string()),
            // Answers that refuse are errors as well: those are the page's to handle.
            Some("Log.entryAdded") if details["entry"]["source"] == "security" => {
                self.complaints.push(details["entry"]["text"].to_string());
            }
            _ => {}
        }
    }

    /// Complaints of scripts and of the page's policy.
    pub fn complaints(&self) -> &[String] {
        &self.complaints
    }

    pub(crate) fn complain(&mut self, complaint: String) {
        self.complaints.push(complaint);
    }

    /// Goes to an address.
    ///
    /// # Errors
    /// If there is nothing.
    pub fn go(&mut self, url: &str) -> Result<()> {
        let went = self.call("Page.navigate", &json!({ "url": url }))?;
        match went["errorText"].as_str() {
            Some(error) => bail!("{url}: {error}"),
            None => Ok(()),
        }
    }

    /// Loads the page again, and waits for the new document.
    ///
    /// # Errors
    /// If it is not loaded in time.
    pub fn reload(&mut self) -> Result<()> {
        self.value("window.isOutdated = true")?;
        self.call("Page.reload", &json!({}))?;
        self.until("!window.isOutdated && document.readyState === 'complete'")
    }

    /// The value of an expression in the page.
    ///
    /// # Errors
    /// If it throws.
    pub fn value(&mut self, expression: &str) -> Result<Value> {
        let parameters = json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let mut answer = self.call("Runtime.evaluate", &parameters)?;
        if answer["exceptionDetails"].is_object() {
            bail!("{expression}: {}", answer["exceptionDetails"]);
        }
        Ok(answer["result"]["value"].take())
    }

    /// Waits until an expression is true in the page.
    ///
    /// # Errors
    /// If that does not come to be; with the page's text.
    pub fn until(&mut self, expression: &str) -> Result<()> {
        let waited = wait_for(expression, self.timeout, || {
            Ok((self.value(expression)? == true).then_some(()))
        });
        waited.map_err(|error| self.with_text(error))
    }

    /// Adds the page's text to an error. With `LAB_PICTURES=1`, also keeps the page's picture and HTML.
    fn with_text(&mut self, mut error: anyhow::Error) -> anyhow::Error {
        if are_pictures_wanted() {
            error = error.context(match self.keep_failure() {
                Ok(name) => format!("see target/screenshots/{name}.png and .html"),
                Err(error) => format!("no picture was taken: {error:#}"),
            });
        }
        let text = self.text().unwrap_or_else(|error| format!("({error:#})"));
        error.context(format!("the page says:\n{text}"))
    }

    /// Keeps the page's picture and HTML, and returns the name of both files.
    fn keep_failure(&mut self) -> Result<String> {
        let test = thread::current().name().unwrap_or("test").replace("::", "-");
        let name = format!("failed-{test}-{}", self.last);
        let html = self.value("document.documentElement.outerHTML")?;
        keep(
            &format!("{name}.html"),
            html.as_str().unwrap_or_default().as_bytes(),
        )?;
        self.picture(&name).map(|()| name)
    }

    /// Waits until the page shows a text.
    ///
    /// # Errors
    /// If it does not.
    pub fn sees(&mut self, text: &str) -> Result<()> {
        self.until(&format!("document.body.innerText.includes({})", json!(text)))
    }

    /// Waits until the first element that a selector finds is visible.
    ///
    /// # Errors
    /// If it is not visible in time.
    pub fn shows(&mut self, selector: &str) -> Result<()> {
        self.until(&format!(
            "document.querySelector({})?.checkVisibility()",
            json!(selector)
        ))
    }

    /// All that is to be read.
    ///
    /// # Errors
    /// If there is no page.
    pub fn text(&mut self) -> Result<String> {
        let text = self.value("document.body.innerText")?;
        Ok(text.as_str().unwrap_or_default().to_owned())
    }

    /// Clicks with the mouse at the middle of what a selector finds first. The page may change in that moment: if something else was hit,
    /// it clicks again.
    ///
    /// # Errors
    /// If it is not there in time.
    pub fn click(&mut self, selector: &str) -> Result<()> {
        self.clicks += 1;
        self.press(selector)
    }

    /// The page may move between the aim and the click. Such a click is cancelled and repeated, or it could follow another link.
    fn press(&mut self, selector: &str) -> Result<()> {
        let selector = json!(selector);
        let aim = format!(
            "(() => {{ const one = document.querySelector({selector}); if (!one?.checkVisibility()) return null; \
             one.scrollIntoView({{ block: 'center' }}); const box = one.getBoundingClientRect(); \
             const place = [box.x + box.width / 2, box.y + box.height / 2]; \
             if (!one.contains(document.elementFromPoint(...place))) return null; \
             window.hit = new Promise((done) => {{ const note = (click) => {{ const isHit = click.target.closest({selector}) !== null; \
             if (!isHit) {{ click.preventDefault(); click.stopImmediatePropagation(); }} done(isHit); }}; \
             addEventListener('click', note, {{ capture: true, once: true }}); \
             setTimeout(() => {{ removeEventListener('click', note, true); done(false); }}, 10000); }}); \
             return place; }})()"
        );
        let clicked = wait_for(&format!("a click at {selector}"), self.timeout, || {
            let place = self.value(&aim)?;
            if place.is_null() {
                return Ok(None);
            }
            for kind in ["mousePressed", "mouseReleased"] {
                let event =
                    json!({ "type": kind, "x": place[0], "y": place[1], "button": "left", "clickCount": 1 });
                self.call("Input.dispatchMouseEvent", &event)?;
            }
            // The promise is gone if the click has loaded another document.
            Ok((self.value("window.hit ?? true")? == true).then_some(()))
        });
        clicked.map_err(|error| self.with_text(error))
    }

    /// Types into a field, in place of what is there.
    ///
    /// # Errors
    /// If it is not there in time.
    pub fn fill(&mut self, selector: &str, text: &str) -> Result<()> {
        self.press(selector)?;
        // The focus may have gone elsewhere since.
        let field = format!("document.querySelector({})", json!(selector));
        self.value(&format!("{field}.focus(), {field}.select()"))?;
        self.call("Input.insertText", &json!({ "text": text })).map(drop)
    }

    /// Chooses a file for a field.
    ///
    /// # Errors
    /// If there is no such field.
    pub fn choose(&mut self, selector: &str, file: &Path) -> Result<()> {
        let field = json!({ "expression": format!("document.querySelector({})", json!(selector)) });
        let field = self.call("Runtime.evaluate", &field)?;
        let chosen = json!({ "files": [file], "objectId": field["result"]["objectId"] });
        self.call("DOM.setFileInputFiles", &chosen).map(drop)
    }

    /// Drags a file or folder onto the window.
    ///
    /// # Errors
    /// If the browser does not take it.
    pub fn drop_file(&mut self, file: &Path) -> Result<()> {
        let data = json!({ "items": [], "files": [file], "dragOperationsMask": 1 });
        for kind in ["dragEnter", "dragOver", "drop"] {
            self.call(
                "Input.dispatchDragEvent",
                &json!({ "type": kind, "x": 100, "y": 100, "data": data }),
            )?;
        }
        Ok(())
    }

    /// Clicks a button, and waits for the file that the browser saves.
    ///
    /// # Errors
    /// If no file is whole in time.
    pub fn download(&mut self, selector: &str) -> Result<PathBuf> {
        let folder = self.profile.path().join(format!("download-{}", self.last));
        fs::create_dir(&folder)?;
        self.call(
            "Browser.setDownloadBehavior",
            &json!({ "behavior": "allow", "downloadPath": folder }),
        )?;
        self.click(selector)?;
        let is_whole = |file: &PathBuf| {
            file.extension().is_none_or(|ending| ending != "crdownload")
                && file.metadata().is_ok_and(|file| file.len() > 0)
        };
        let saved = wait_for("the download", TIMEOUT, || {
            let files: Vec<PathBuf> = fs::read_dir(&folder)?
                .flatten()
                .map(|entry| entry.path())
                .collect();
            Ok(files.first().filter(|_| files.iter().all(is_whole)).cloned())
        });
        saved.map_err(|error| self.with_text(error))
    }

    /// Presses the Enter key.
    ///
    /// # Errors
    /// If the browser does not take it.
    pub fn enter(&mut self) -> Result<()> {
        for kind in ["keyDown", "keyUp"] {
            let key = json!({ "type": kind, "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r" });
            self.call("Input.dispatchKeyEvent", &key)?;
        }
        Ok(())
    }

    /// Gives the window another size, in CSS's pixels.
    ///
    /// # Errors
    /// If the browser does not take it.
    pub fn size(&mut self, width: u32, height: u32) -> Result<()> {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600 });
        self.call("Emulation.setDeviceMetricsOverride", &size).map(drop)
    }

    /// Has the person prefer dark pages or light ones.
    ///
    /// # Errors
    /// If the browser does not take it.
    pub fn prefers(&mut self, scheme: &str) -> Result<()> {
        let features = json!([{ "name": "prefers-color-scheme", "value": scheme }]);
        self.call("Emulation.setEmulatedMedia", &json!({ "features": features }))
            .map(drop)
    }

    /// Shows the top of the page on a screen, in the `light` or `dark` scheme, with every transition at its end.
    ///
    /// # Errors
    /// If the page does not take the screen's width.
    pub fn show_on(&mut self, (width, height): Screen, scheme: &str) -> Result<()> {
        self.size(width, height)?;
        self.prefers(scheme)?;
        self.until(&format!("document.documentElement.clientWidth === {width}"))?;
        // Away from whatever was clicked last, which would look highlighted.
        self.call(
            "Input.dispatchMouseEvent",
            &json!({ "type": "mouseMoved", "x": 0, "y": 0 }),
        )?;
        self.value(
            "scrollTo({ top: 0, left: 0, behavior: 'instant' }), document.getAnimations() \
             .filter(({ effect }) => effect.getComputedTiming().endTime < Infinity).forEach((animation) => animation.finish())",
        )
        .map(drop)
    }

    /// The window as a PNG file, in Base64.
    pub(crate) fn screenshot(&mut self) -> Result<String> {
        let taken = self.call("Page.captureScreenshot", &json!({}))?;
        Ok(taken["data"]
            .as_str()
            .context("the browser sent no picture")?
            .to_owned())
    }

    /// Keeps a picture of the window, `target/screenshots/NAME.png`. Does nothing without `LAB_PICTURES=1`.
    ///
    /// # Errors
    /// If it can't be written.
    pub fn picture(&mut self, name: &str) -> Result<()> {
        if !are_pictures_wanted() {
            return Ok(());
        }
        keep(
            &format!("{name}.png"),
            &BASE64_STANDARD.decode(self.screenshot()?)?,
        )
    }
}

fn keep(file: &str, content: &[u8]) -> Result<()> {
    let folder = lab::repository().join("target/screenshots");
    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join(file), content)?)
}

pub(crate) fn are_pictures_wanted() -> bool {
    std::env::var_os("LAB_PICTURES").is_some()
}

impl Drop for Browser {
    fn drop(&mut self) {
        // It closes with its window's pipe; who does not is killed.
        let _ = self.call("Browser.close", &json!({}));
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
