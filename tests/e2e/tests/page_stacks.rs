//! Stack files and ready services on the web page, in a real browser.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{docker, manager_and_worker, notice_soon, page, settled};
use lab::{Board, Lab};
use serde_json::json;

/// Puts a text into the form for stack files, and has it checked.
fn check(browser: &mut Browser, file: &str) -> Result<()> {
    // As typing does: the page then hides the effects of the previous text.
    browser.value(&format!(
        "(() => {{ const file = document.querySelector('#sheet textarea'); file.value = {}; \
         file.dispatchEvent(new Event('input', {{ bubbles: true }})); }})()",
        json!(file)
    ))?;
    browser.click("#sheet [value=check]")
}

pub fn a_stack_file_is_checked_before_it_starts(lab: &Lab) -> Result<()> {
    // A worker says for a moment that it is no manager, whenever the leader is slow to answer it.
    let (manager, worker) = manager_and_worker(lab);
    let board = lab.board(manager);
    docker(board, "service create -d --name blog -p 8081:80 nginx:1.10")?;
    let mut browser = page::open(lab, board)?;
    browser.click("[data-open='/panel/new/service']")?;
    browser.sees("Blocks advertisements")?;
    browser.pictures("stack-1-choice")?;
    browser.click("[data-open='/panel/new/stack']")?;
    browser.fill("#sheet [name=name]", "shop")?;

    // The docker command's own words, and the line that they are about.
    check(
        &mut browser,
        "services:\n  web:\n    image: nginx:1.10\n    prots: [80]\n",
    )?;
    browser.sees("Additional property prots is not allowed")?;
    let selected = "(() => { const file = document.querySelector('#sheet textarea'); \
                    return file.value.slice(file.selectionStart, file.selectionEnd); })()";
    let line = browser.value(selected)?;
    ensure!(line == "    prots: [80]", "{line}");
    browser.pictures("stack-2-mistake")?;
    check(
        &mut browser,
        "services:\n  web:\n    image: nginx:1.10\n    ports: ['8081:80']\n",
    )?;
    browser.sees("port '8081' is already in use by service 'blog'")?;
    ensure!(browser.value(selected)? == "    ports: ['8081:80']");
    // Files of the board are nobody's business.
    check(
        &mut browser,
        "services:\n  web:\n    image: nginx:1.10\n    env_file: /etc/os-release\nconfigs:\n  zero:\n    file: /dev/zero\n",
    )?;
    browser.sees("can't name other files")?;

    check(&mut browser, "services:\n  web:\n    image: nginx:none\n")?;
    browser.sees("manifest for nginx:none not found")?;

    let file = "services:\n  web:\n    image: nginx:1.10\n    ports: ['8082:80']\n    volumes: ['data:/data']\n    deploy: {replicas: 2}\n    \
                environment: ['COLOUR=$COLOUR']\nvolumes: {data: {}}\n";
    check(&mut browser, file)?;
    for text in [
        "Creates the network shop_default",
        "Creates the service shop_web",
        "2 replicas · port 8082",
        "These variables have no value here: COLOUR.",
    ] {
        browser.sees(text)?;
    }
    browser.pictures("stack-3-plan")?;
    ensure!(
        !docker(board, "service ls")?.contains("shop"),
        "checking is not starting"
    );
    browser.click("#sheet [data-plan] button")?;
    browser.sees("It starts")?;
    settled(lab, board, "shop_web", 2)?;

    remove(&mut browser, ".row:nth-child(2)", "shop")?;
    let left = docker(board, "network ls -q --filter name=shop")?;
    ensure!(left.trim().is_empty(), "its network is still there: {left}");
    let volumes = docker(board, "volume ls -q")?;
    ensure!(volumes.contains("shop_data"), "its volume is gone: {volumes}");

    // For the cluster, a board that has left is one that is off.
    notice_soon(board)?;
    docker(lab.board(worker), "swarm leave")?;
    remove(&mut browser, ".board:has(.state.bad)", &format!("board-{worker}"))?;
    browser.sees("1 board, all healthy")?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

pub fn relative_folders_are_refused_with_a_remedy(lab: &Lab) -> Result<()> {
    const FILE: &str = "services:\n  web:\n    image: nginx:1.10\n    volumes:\n      - .:/a\n      - ./etc:/b\n      - ../usr:/c\n      \
        - ~/photos:/d\n      - ${PWD}:/e\n      - ${DATA}/etc:/f\n      - {type: bind, source: var, target: /g}\n      - disk:/h\n\
        volumes:\n  disk:\n    driver_opts: {type: none, o: bind, device: '${PWD}/srv'}\n";
    let board = lab.board(1);
    let mut browser = page::open(lab, board)?;
    browser.click("[data-open='/panel/new/service']")?;
    browser.click("[data-open='/panel/new/stack']")?;
    browser.fill("#sheet [name=name]", "folders")?;
    check(&mut browser, FILE)?;
    for remedy in [
        ".:/a → files:/a",
        "./etc:/b → etc:/b",
        "../usr:/c → usr:/c",
        "~/photos:/d → photos:/d",
        ".:/e → files:/e",
        "$DATA/etc:/f → data-etc:/f",
        "./var:/g → var:/g",
        "device: $PWD/srv",
    ] {
        browser.sees(remedy)?;
    }
    browser.pictures("stack-relative-folders")?;
    // A client that skips the check.
    let start = format!(
        "fetch('/stack', {{ method: 'POST', headers: {{ Authorization: `Bearer ${{localStorage.session}}` }}, \
         body: new URLSearchParams({{ act: 'start', name: 'folders', file: {} }}) }}).then(({{ status }}) => (window.started = status)); 0",
        json!(FILE)
    );
    browser.value(&start)?;
    browser.until("window.started === 400")?;
    let made = docker(board, "service ls")? + &docker(board, "network ls")?;
    ensure!(!made.contains("folders"), "{made}");
    let service = "services:\n  web:\n    image: nginx:1.10\n";
    for (rest, said) in [
        (
            "    env_file: ./usr/lib/os-release\n",
            "open ./usr/lib/os-release: no such file",
        ),
        (
            "secrets:\n  key:\n    file: ../docker\n",
            "open ../docker: no such file",
        ),
        ("configs:\n  site:\n    file: .\n", "write external: true"),
        ("    volumes: ['/etc:/b']\n", "the board's folder /etc"),
    ] {
        check(&mut browser, &format!("{service}{rest}"))?;
        browser.sees(said)?;
    }
    Ok(())
}

/// Removes what is in a part of the overview, and waits until that shows its name no more.
fn remove(browser: &mut Browser, part: &str, name: &str) -> Result<()> {
    browser.click(&format!("{part} button.name"))?;
    browser.click("#sheet summary")?;
    browser.pictures(&format!("remove-{name}"))?;
    browser.click("#sheet details .danger")?;
    browser.until(&format!(
        "!document.querySelector('#panel').open && !document.querySelector('#page').innerText.includes({})",
        json!(name)
    ))?;
    browser.sees(&format!("{name} is removed."))
}

pub fn a_mistake_is_shown_at_its_field(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "service create -d --name blog -p 8081:80 nginx:1.10")?;
    let mut browser = page::open(lab, board)?;
    let mistake = |name: &str| format!("document.querySelector('#sheet [name={name}] + .bad')?.innerText");
    browser.click("[data-open='/panel/new/service']")?;
    browser.click("[data-open='/panel/new/image']")?;
    browser.fill("#sheet [name=inside]", "80")?;
    for (field, wrong, said, right) in [
        (
            "image",
            "nginx:none",
            "manifest for nginx:none not found",
            "other",
        ),
        ("image", "Nginx", "invalid image name", "nginx:1.10"),
        (
            "volumes",
            "data:x",
            "invalid volume specification: 'data:x'",
            "data:/data",
        ),
        (
            "environment",
            "COLOUR",
            "invalid environment variable: COLOUR",
            "COLOUR=red",
        ),
        ("name", "blog", "service blog already exists", "shop"),
        (
            "outside",
            "8081",
            "port '8081' is already in use by service 'blog'",
            "8082",
        ),
    ] {
        browser.fill(&format!("#sheet [name={field}]"), wrong)?;
        browser.click("#sheet button.first")?;
        browser.until(&format!("{}?.includes({})", mistake(field), json!(said)))?;
        match field {
            "environment" => browser.pictures("field-environment")?,
            _ => browser.picture(&format!("field-{field}"))?,
        }
        browser.fill(&format!("#sheet [name={field}]"), right)?;
        browser.until(&format!("{} === undefined", mistake(field)))?;
    }
    browser.click("#sheet button.first")?;
    browser.sees("It starts")?;
    settled(lab, board, "shop", 1)?;
    let spec = docker(
        board,
        "service inspect shop --format {{.Spec.TaskTemplate.ContainerSpec}}",
    )?;
    ensure!(spec.contains("COLOUR=red") && spec.contains("/data"), "{spec}");

    // The message stays while the panel is refreshed.
    browser.click("[data-open^='/panel/services/']")?;
    let image = "#sheet .line [name=value]:not([type=number])";
    browser.fill(image, "nginx:none")?;
    browser.click("#sheet [value=image]")?;
    browser.sees("manifest for nginx:none not found")?;
    docker(board, "service scale -d blog=2")?;
    browser.sees("2 of 2 run")?;
    browser.sees("manifest for nginx:none not found")?;
    browser.pictures("field-service")?;
    browser.fill(image, "nginx:1.10")?;
    browser.click("#sheet [value=image]")?;
    browser.sees("blog has the newest nginx:1.10 already.")?;
    browser.click("#sheet [data-act=close]")?;
    a_container_gets_another_image(&mut browser, board)?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

/// The old one comes back if the new one ends at once, as a shell does that nobody types in.
fn a_container_gets_another_image(browser: &mut Browser, board: &Board) -> Result<()> {
    docker(board, "run -d --name box -v /notes -e COLOUR=red nginx:1.10")?;
    let volume = "inspect --format {{range.Mounts}}{{.Name}}{{end}} box";
    let notes = docker(board, volume)?;
    for (image, said, now) in [
        (
            "busybox",
            "box has its old image again: with the new one",
            "nginx:1.10",
        ),
        (
            "nginx:1.10",
            "box has the newest nginx:1.10 already.",
            "nginx:1.10",
        ),
        ("nginx:1.11", "box has the image nginx:1.11 now.", "nginx:1.11"),
    ] {
        // The page may still show the container that was removed.
        browser.until("document.querySelectorAll(\"[data-open^='/panel/containers/']\").length === 1")?;
        browser.click("[data-open^='/panel/containers/']")?;
        // Another image costs what was written: it is not in sight at first.
        browser.click("#sheet summary")?;
        browser.fill("#sheet .line [name=value]", image)?;
        browser.click("#sheet [value=image]")?;
        browser.sees(said)?;
        // By then there is one container again, with its own name.
        browser.until(
            "document.querySelectorAll(\"[data-open^='/panel/containers/']\").length === 1 \
             && !document.body.innerText.includes('box-old')",
        )?;
        browser.pictures(&format!("container-{}", image.replace(':', "-")))?;
        // It closes by itself once the old container is gone.
        browser.value("document.querySelector('#panel').close()")?;
        let shown = docker(
            board,
            "inspect --format {{.Config.Image}}/{{.State.Running}}/{{.Config.Env}} box",
        )?;
        ensure!(shown.starts_with(now) && shown.contains("/true/"), "{shown}");
        ensure!(shown.contains("COLOUR=red"), "{shown}");
    }
    ensure!(docker(board, volume)? == notes, "its files are gone");
    Ok(())
}

/// Their images are not in the lab's registry, which the docker command only remarks on.
pub fn each_ready_service_is_a_stack_file(lab: &Lab) -> Result<()> {
    let mut browser = page::open(lab, lab.board(1))?;
    browser.click("[data-open='/panel/new/service']")?;
    browser.sees("Blocks advertisements")?;
    let ready = "[...document.querySelectorAll('.ready [data-open]')].map((one) => one.dataset.open)";
    let ready = browser.value(ready)?;
    let ready = ready.as_array().context("there are no ready services")?;
    ensure!(ready.len() == 11, "{ready:?}");
    for path in ready {
        let path = path.as_str().unwrap_or_default();
        browser.click(&format!("[data-open='{path}']"))?;
        browser.until(&format!(
            "document.querySelector('[name=ready]')?.value === {}",
            json!(path.rsplit('/').next())
        ))?;
        browser.value(
            "for (const one of document.querySelectorAll('#sheet input')) one.value ||= 'correct horse'; 0",
        )?;
        // People start it at once.
        browser.value("document.querySelector('#sheet button.first').value = 'check'; 0")?;
        browser.click("#sheet button.first")?;
        browser.until(
            "document.querySelector('#sheet [data-plan] button, #sheet .bad, #said:not([hidden])') !== null",
        )?;
        let text = browser.text()?;
        ensure!(text.contains("Creates the service"), "{path}: {text}");
        browser.picture(&format!("ready-{}", path.rsplit('/').next().unwrap_or_default()))?;
        browser.click("#sheet [data-act=close]")?;
        browser.click("[data-open='/panel/new/service']")?;
    }
    browser.click("[data-open='/panel/new/heimdall']")?;
    browser.fill("#sheet [name=TZ]", "Europe/Lodnon")?;
    browser.click("#sheet button.first")?;
    let said = "document.querySelector('#sheet [name=TZ] + .bad')?.innerText";
    browser.until(&format!(
        "{said} === \"'Europe/Lodnon' is not a time zone such as Europe/London\""
    ))
}
