//! App stores by command, on a worker: made-up stores, bad archives, a thousand apps, the signed catalog, and a server that is away.

use crate::page_stores;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::web::Web;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, manager_and_worker, script, settled, words};
use lab::{Board, CommandOutput, Lab, Repository};
use serde_json::Value;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;

const ARCHIVES: &str = include_str!("../programs/store_archives.py");
/// The most that a store of 1,000 apps may add to the leader's memory.
const MAX_GROWTH_KB: u64 = 10_000;
const TOKEN: &str = "members-only";

struct Site<'a> {
    lab: &'a Lab,
    manager: &'a Board,
    worker: &'a Board,
    /// The files that the web server has.
    folder: &'a Path,
}

#[test]
#[ignore = "takes minutes: cargo lab test stores_add_apps"]
fn stores_add_apps_to_the_catalog() -> Result<()> {
    let lab = &Lab::up("app-stores", 2)?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path();
    let site = &Site {
        lab,
        manager,
        worker,
        folder,
    };
    worker
        .sh(&["/usr/bin/python3", "-c", ARCHIVES, &folder.to_string_lossy()])
        .ok()?;
    let web = Web::serve(lab, folder)?;

    lab.part("no stores", || {
        contains(&site.run("store").ok()?, "bramble store add casaos")?;
        contains(&site.run("app catalog photos").ok()?, "immich")?;
        ensure!(!manager.state_dir().join("app-stores").exists());
        Ok(())
    })?;
    // Before other work has freed memory that the store could reuse.
    lab.part("1,000 apps", || a_large_store_stays_on_the_card(site, &web))?;
    lab.part("CasaOS's format", || a_casaos_app_is_like_a_ready_app(site, &web))?;
    lab.part("bad archives", || bad_archives_are_refused(site, &web))?;
    lab.part("a token", || only_the_server_sees_the_token(site))?;
    lab.part("the page", || {
        page_stores::an_owner_adds_and_browses(lab, worker, &web)
    })?;
    lab.part("bad apps", || a_store_is_not_trusted(site, &web))?;
    lab.part("roles", || {
        page_stores::only_administrators_change_stores(lab, manager)
    })?;
    lab.part("the signed catalog", || {
        the_own_catalog_needs_a_signature(site, &web)
    })?;
    drop(web);
    lab.part("the server is away", || apps_outlast_their_store(site))
}

impl Site<'_> {
    fn run(&self, line: &str) -> CommandOutput {
        bramble(self.worker, &words(line))
    }

    fn add(&self, name: &str, url: &str) -> CommandOutput {
        self.run(&format!("store add {name} {url}"))
    }

    /// The apps that the catalog lists for these arguments.
    fn search(&self, arguments: &str) -> Result<Vec<String>> {
        let found: Vec<Value> =
            serde_json::from_str(&self.run(&format!("app catalog --json {arguments}")).ok()?)?;
        Ok(found
            .iter()
            .filter_map(|app| app["ID"].as_str())
            .map(str::to_owned)
            .collect())
    }

    fn diary_answers(&self) -> Result<()> {
        let request = format!(
            "curl -qfsS --max-time 20 --noproxy '*' --connect-to ::{}: http://diary.local/",
            self.manager.address()
        );
        self.lab.wait_for("the diary's route", TIMEOUT, || {
            script(self.worker, &request).map(|_| Some(()))
        })
    }
}

fn a_large_store_stays_on_the_card(site: &Site<'_>, web: &Web) -> Result<()> {
    let before = site.manager.daemon_memory()?;
    contains(&site.add("large", &web.url("large.zip")?).ok()?, "1000 apps")?;
    ensure!(site.search("--store large")?.len() == 1000);
    for number in (109..1000).step_by(89) {
        let found = site.search(&format!("COUNTS {number}"))?;
        ensure!(found == [format!("large/tool-{number:04}")], "{found:?}");
    }
    let growth = site.manager.daemon_memory()?.saturating_sub(before);
    println!("1,000 apps: the leader's daemon grew by {growth} KB");
    ensure!(growth < MAX_GROWTH_KB, "the daemon grew by {growth} KB");

    let folder = site.manager.state_dir().join("app-stores");
    let copies = || {
        script(
            site.manager,
            &format!("stat -c '%n %i %y' {}/*", folder.display()),
        )
    };
    let written = copies()?;
    site.run("store refresh").ok()?;
    ensure!(copies()? == written, "an unchanged store was written again");
    Ok(())
}

fn a_casaos_app_is_like_a_ready_app(site: &Site<'_>, web: &Web) -> Result<()> {
    contains(&site.add("casa", &web.url("casa.zip")?).ok()?, "Skipped: 2")?;
    ensure!(site.search("--store casa")? == ["casa/diary"]);
    contains(&site.run("store ls casa").ok()?.to_lowercase(), "torn")?;
    contains(&site.run("app install casa/mainframe").fails()?, "only for s390x")?;
    contains(
        &site.run("app catalog casa/diary").ok()?,
        "Remembers the weather.",
    )?;
    contains(
        &site.run("app install diary").fails()?,
        "bramble app install casa/diary",
    )?;

    let output = site.run("app install casa/diary").ok()?;
    let line = output.lines().find_map(|line| line.split_once("(write it down"));
    let password = line.and_then(|(start, _)| start.split_whitespace().last());
    let password = password.with_context(|| format!("no password in {output}"))?;
    let inside = bramble(
        site.worker,
        &[
            "app",
            "exec",
            "diary",
            "web",
            "sh",
            "-c",
            "test -e /pages/prepared && echo $PUID:$PASSWORD | tee /pages/today",
        ],
    );
    contains(&inside.ok()?, &format!("1000:{password}"))?;
    ensure!(!site.run("app show diary --file").ok()?.contains("same-for-all"));
    site.diary_answers()?;

    let repository = Repository::init(site.lab, site.manager)?;
    site.run("backup").ok()?;
    contains(&repository.restic(&["find", "today"])?, "today")
}

fn bad_archives_are_refused(site: &Site<'_>, web: &Web) -> Result<()> {
    for (file, reason) in [
        ("climbing.zip", "leads out of its folder"),
        ("absolute.tar.gz", "leads out of its folder"),
        ("nested.zip", "has no apps"),
        ("endless.zip", "too large"),
        ("page.html", "not a zip or tar.gz archive"),
        ("missing.zip", "404"),
    ] {
        contains(&site.add("bad", &web.url(file)?).fails()?, reason).context(file)?;
        contains(&site.run("store ls bad").fails()?, "has no store bad")?;
    }
    for folder in [site.folder.to_owned(), site.manager.state_dir()] {
        ensure!(!folder.join("escaped.yaml").exists());
    }
    Ok(())
}

/// The store exists, so the cluster keeps the token although the new server announces a terabyte.
fn only_the_server_sees_the_token(site: &Site<'_>) -> Result<()> {
    let listener = site.lab.listen()?;
    let file = site.folder.join("token");
    fs::write(&file, TOKEN)?;
    let add = format!(
        "store add large http://{}/apps.zip --token-file {}",
        listener.local_addr()?,
        file.display()
    );
    let server = std::thread::spawn(move || -> Result<String> {
        let (mut stream, _) = listener.accept()?;
        let lines = BufReader::new(&stream).lines();
        let head: String = lines
            .map_while(|line| line.ok().filter(|line| !line.is_empty()))
            .collect();
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000000000\r\n\r\n")?;
        Ok(head)
    });
    contains(&site.run(&add).fails()?, "too large")?;
    contains(
        &server.join().ok().context("the server panicked")??,
        &format!("Bearer {TOKEN}"),
    )?;
    for text in [
        site.run("store ls --json").ok()?,
        site.run("history").ok()?,
        docker(site.manager, "secret ls --format {{.Labels}}")?,
        fs::read_to_string(site.manager.log())?,
    ] {
        ensure!(!text.contains(TOKEN), "{text}");
    }
    Ok(())
}

fn a_store_is_not_trusted(site: &Site<'_>, web: &Web) -> Result<()> {
    site.add("club", &web.url("club.tar.gz")?).ok()?;
    let shown = site.run("app catalog club/loud").ok()?;
    ensure!(shown.contains("<script>") && !shown.contains('\x1b'), "{shown:?}");
    contains(
        &site.run("app install club/greedy").fails()?,
        "access to its board",
    )?;
    contains(
        &site.run("app install club/nosy").fails()?,
        "private.env can't be read",
    )
}

fn the_own_catalog_needs_a_signature(site: &Site<'_>, web: &Web) -> Result<()> {
    let in_folder = |line: &str| script(site.worker, &format!("cd {} && {line}", site.folder.display()));
    for name in ["makers", "stranger"] {
        in_folder(&format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem"
        ))?;
    }
    let (settings, apps) = (
        site.manager.hardware().join("etc/bramble"),
        site.folder.join("ready"),
    );
    fs::create_dir_all(&settings)?;
    fs::copy(site.folder.join("makers.pem"), settings.join("update.pem"))?;
    fs::create_dir(&apps)?;
    fs::write(apps.join("gitea.yaml"), "services: {web: {image: whoami}}")?;
    let publish = |key: &str, serial: u32| -> Result<String> {
        fs::write(apps.join("gitea.toml"), format!("summary = 'Edition {serial}'"))?;
        let program = lab::repository().join("image/catalog");
        in_folder(&format!(
            "{} --key {key}.key --serial {serial} --apps ready --output .",
            program.display()
        ))
    };
    let gitea = || site.run("app catalog gitea").ok();
    let built_in = gitea()?;

    publish("makers", 2)?;
    site.add("bramble", &web.url("bramble-catalog.tar.gz")?).ok()?;
    ensure!(site.search("immich")? == ["immich"]);
    for (key, serial, reason) in [
        ("stranger", 3, "is not signed by"),
        ("makers", 1, "is older than"),
    ] {
        publish(key, serial)?;
        contains(&site.run("store refresh bramble").fails()?, reason)?;
        contains(&gitea()?, "Edition 2")?;
    }
    publish("makers", 3)?;
    site.run("store refresh bramble").ok()?;
    contains(&gitea()?, "Edition 3")?;

    // As after a restore without a network.
    let status: Value = serde_json::from_str(&site.run("store ls bramble --json").ok()?)?;
    let revision = status["Revision"].as_str().context("the store has no revision")?;
    fs::remove_file(site.manager.state_dir().join("app-stores").join(revision))?;
    fs::remove_file(site.folder.join("bramble-catalog.tar.gz"))?;
    contains(&site.run("store refresh bramble").fails()?, "404")?;
    ensure!(site.run("app catalog bramble/gitea").ok()? == built_in);
    contains(
        &site.run("app install gitea --upgrade").fails()?,
        "store refresh bramble",
    )?;

    site.run("store rm bramble").ok()?;
    ensure!(gitea()? == built_in);
    Ok(())
}

fn apps_outlast_their_store(site: &Site<'_>) -> Result<()> {
    let task = || settled(site.lab, site.manager, "diary_web", 1).map(|tasks| tasks[0]["ID"].clone());
    let before = task()?;
    site.manager.stop()?;
    site.manager.start()?;
    site.lab.ready()?;
    contains(&site.run("store refresh casa").fails()?, "casa was not fetched")?;
    contains(&site.run("app install casa/diary").ok()?, "is deployed already")?;
    site.run("store rm casa").ok()?;
    ensure!(site.search("diary")?.is_empty());
    ensure!(task()? == before, "the app was restarted");
    site.diary_answers()
}
