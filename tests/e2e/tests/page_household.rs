//! The household's page, and the notices that stand in for an app.

use crate::routes::on_switch;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, settled, words};
use lab::{Board, Lab};

/// A client on the internet.
const STRANGER: &str = "203.0.113.9";
/// The apps and their options. Those with a ready app's name get its title and icon.
const APPS: [(&str, &str); 5] = [
    ("immich", "-l bramble.route=photos.lan -l bramble.reach=internet"),
    ("jellyfin", "-p 8096:80"),
    (
        "mealie",
        "-l bramble.route=recipes.lan -l bramble.sign_in=true -l bramble.reach=internet",
    ),
    ("navidrome", "-l bramble.route=music.lan"),
    ("diary", "-l bramble.route=diary.lan"),
];
const ICONS_HAVE_THEIR_SIZES: &str = "fetch(document.querySelector('[rel=manifest]').href).then(answer => answer.json()) \
    .then(({ icons }) => Promise.all(icons.map(async ({ src, sizes }) => { \
        const { width, height } = await createImageBitmap(await (await fetch(src)).blob()); \
        return sizes === `${width}x${height}`; \
    }))).then(all => all.join() === 'true,true')";

struct Home<'a> {
    lab: &'a Lab,
    board: &'a Board,
}

#[test]
fn the_household_finds_its_apps_and_strangers_do_not() -> Result<()> {
    let lab = &Lab::up("household", 3)?;
    let home = Home {
        lab,
        board: lab.board(1),
    };
    on_switch(lab, &["ip", "addr", "add", STRANGER, "dev", "lo"])?;
    bramble(home.board, &words("password --routes --new")).ok()?;
    for (name, options) in APPS {
        let board = lab.board(if name == "immich" { 3 } else { 1 }).name();
        docker(
            home.board,
            &format!("service create -d --name {name} --constraint node.hostname=={board} {options} whoami"),
        )?;
    }
    for (name, _) in APPS {
        settled(lab, home.board, name, 1)?;
    }
    let hosts = format!("MAP *.lan {0}, MAP *.local {0}", home.board.address());
    let browser = &mut Browser::trusting(lab, &[], &hosts)?;
    lab.part("choosing", || home.choose(browser))?;
    bramble(
        home.board,
        &words("swarm settings household=immich,jellyfin,mealie,navidrome"),
    )
    .ok()?;
    lab.part("tiles", || home.tiles(browser))?;
    lab.part("strangers", || home.strangers())?;
    lab.part("a stopped app", || home.stopped(browser))?;
    lab.part("boards are off", || home.boards_off(browser))?;
    page::has_no_complaints(browser)
}

impl Home<'_> {
    fn url(&self) -> String {
        format!("http://{}.local/", self.lab.name())
    }

    /// Waits for a text, across navigations.
    fn sees(&self, browser: &mut Browser, text: &str) -> Result<()> {
        self.lab
            .wait_for(text, TIMEOUT, || contains(&browser.text()?, text).map(Some))
    }

    fn open(&self, browser: &mut Browser, url: &str, text: &str) -> Result<()> {
        browser.go(url)?;
        self.sees(browser, text)
    }

    /// Waits for a response of the first board with this text, and returns its head and body.
    fn answer(&self, request: &str, text: &str) -> Result<String> {
        let line = format!(
            "curl -qsSik --noproxy * -m 10 --connect-to ::{}: {request}",
            self.board.address()
        );
        self.lab.wait_for(&format!("{text} from {request}"), TIMEOUT, || {
            let answer = on_switch(self.lab, &words(&line))?;
            contains(&answer, text)?;
            Ok(Some(answer))
        })
    }

    fn choose(&self, browser: &mut Browser) -> Result<()> {
        let tasks = docker(self.board, "service ps -q immich")?;
        self.open(browser, &self.url(), "Looking for your apps?")?;
        page::inspect(browser, "household-administration")?;
        page::enter(self.lab, browser, &page::password(self.board, &[])?)?;
        page::go(browser, "/settings/household")?;
        browser.click("[name='app:immich']")?;
        browser.click("#household-apps button")?;
        browser.sees("page is saved")?;
        page::audit(browser, "household-choice")?;
        self.answer(&self.url(), "Immich")?;
        ensure!(
            docker(self.board, "service ps -q immich")? == tasks,
            "the app has restarted"
        );
        Ok(())
    }

    fn tiles(&self, browser: &mut Browser) -> Result<()> {
        let by_https = format!("https://{}.local:2378/household", self.lab.name());
        for url in [self.url(), by_https] {
            let answer = self.answer(&url, "Navidrome")?;
            ensure!(
                !answer.contains("diary") && !answer.contains(&self.board.name()),
                "{answer}"
            );
        }
        self.open(
            browser,
            &format!("http://{}/", self.lab.board(2).address()),
            "Navidrome",
        )?;
        browser.click("[data-app=jellyfin] a[href]")?;
        browser.until("location.port === '8096'")?;
        self.open(browser, &self.url(), "Navidrome")?;
        browser.until(ICONS_HAVE_THEIR_SIZES)?;
        browser.until("document.querySelector('footer a').port === '2378'")?;
        page::inspect(browser, "household")?;
        browser.click("[data-app=mealie] a")?;
        self.sees(browser, "Sign in to Mealie")?;
        page::inspect(browser, "household-sign-in")
    }

    fn strangers(&self) -> Result<()> {
        let url = self.url();
        for (request, text) in [
            (format!("--interface {STRANGER} {url}"), "404 Not Found"),
            (format!("-H X-Forwarded-For:{STRANGER} {url}"), "307 Temporary"),
            (format!("-H Host:home.example.org {url}"), "307 Temporary"),
            (format!("{url}household/icons/diary"), "404 Not Found"),
            (
                format!("--interface {STRANGER} -A Gecko https://recipes.lan/"),
                "Sign in to recipes.lan",
            ),
        ] {
            let answer = self.answer(&request, text)?;
            ensure!(!answer.to_lowercase().contains("mealie"), "{answer}");
        }
        Ok(())
    }

    fn stopped(&self, browser: &mut Browser) -> Result<()> {
        self.open(browser, &self.url(), "Navidrome")?;
        docker(self.board, "service scale -d navidrome=0")?;
        browser.sees("Stopped")?;
        browser.click("[data-app=navidrome] a")?;
        self.sees(browser, "Navidrome is stopped")?;
        page::audit(browser, "household-stopped")?;
        // An app is starting until its health check passes.
        docker(
            self.board,
            "service update -d --replicas 1 --health-cmd false --health-start-period 10m navidrome",
        )?;
        self.sees(browser, "Navidrome is starting")?;
        page::inspect(browser, "household-starting")?;
        docker(self.board, "service update -d --no-healthcheck navidrome")?;
        browser.until("location.host === 'music.lan' && document.readyState === 'complete' && !document.querySelector('.card')")
    }

    fn boards_off(&self, browser: &mut Browser) -> Result<()> {
        self.lab.board(3).power_off()?;
        contains(
            &self.answer("http://photos.lan/", "Immich is offline")?,
            "503 Service",
        )?;
        self.answer(
            &format!("--interface {STRANGER} https://photos.lan/"),
            "photos.lan is not available",
        )?;
        self.open(browser, "http://photos.lan/", "Its board is off")?;
        page::audit(browser, "household-board-off")?;
        self.lab.board(2).power_off()?;
        self.open(browser, &self.url(), "Jellyfin")?;
        page::audit(browser, "household-no-quorum")
    }
}
