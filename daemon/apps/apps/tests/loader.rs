//! Compose files, read by Debian's Docker Compose and by a current one, and their plans for an empty cluster.
#![allow(clippy::unwrap_used)]

use bramble_apps::{self as apps, Check, Field, File, Kind, Loader, Severity, Source, Value, ready};
use std::path::{Path, PathBuf};

const SHOP: &str = include_str!("shop.yaml");

async fn preview(name: &str, source: Source) -> Check {
    preview_by(&lab::packages::compose().unwrap(), name, source).await
}

/// Debian's Compose, and a current one where it can be had.
fn programs() -> Vec<PathBuf> {
    let mut all = vec![lab::packages::compose().unwrap()];
    all.extend(lab::packages::current_compose().unwrap());
    all
}

async fn preview_by(program: &Path, name: &str, source: Source) -> Check {
    let loader = Loader::unconfined().with_program(program);
    let name = name.to_owned();
    // As in a request to the web page.
    tokio::spawn(async move { apps::preview(&loader, &name, source).await })
        .await
        .unwrap()
        .unwrap()
}

fn source(file: &str, files: &[(&str, &str)]) -> Source {
    let files = files
        .iter()
        .map(|(path, text)| ((*path).to_owned(), File::new(*text)))
        .collect();
    Source {
        file: file.to_owned(),
        files,
        ..Source::default()
    }
}

fn shop(file: &str) -> Source {
    let files = [
        (
            ".env",
            "DB_PASSWORD='pa$s word'\nPORT=8085\nDATA=./data\nAPI=from-dot-env",
        ),
        ("db.env", "POSTGRES_USER=shop\nADMIN_TOKEN=in-env-file\n"),
        ("common.yaml", "services:\n  base:\n    user: '70'\n"),
        ("site.conf", "listen 80"),
        ("tls.key", "in-key-file"),
    ];
    source(file, &files)
}

/// The settings of the plan's services, as `SERVICE WHAT: VALUE`.
fn settings(check: &Check) -> Vec<String> {
    let changes = check
        .plan
        .iter()
        .flat_map(|step| step.changes.iter().map(move |change| (&step.name, change)));
    changes
        .map(|(name, change)| format!("{name} {}: {}", change.what, change.new.as_deref().unwrap()))
        .collect()
}

fn errors(check: &Check) -> Vec<String> {
    let errors = check
        .problems
        .iter()
        .filter(|problem| problem.severity == Severity::Error);
    errors.map(ToString::to_string).collect()
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_file_of_the_whole_specification_gets_its_plan() {
    let check = preview("", shop(SHOP)).await;
    assert!(check.is_ready(), "{:#?}", check.problems);
    let all = settings(&check);
    let missing = [
        "shop_web image: nginx:1.27",
        "shop_web port 80/tcp: 8085 on every board",
        "shop_web label bramble.depends_on: db,migrate",
        "shop_web label bramble.route: shop:80",
        "shop_web network shop_default: as storefront, web",
        "shop_web variable URL: postgres://shop:(secret shop.DB_PASSWORD-1)@db/shop",
        "shop_web variable FORMAT: {{.Name}} costs $5",
        "shop_web mount /uploads: volume shop_data.uploads",
        "shop_web mem_limit: 256 MiB",
        "shop_db user: 70",
        "shop_db label bramble.shm_size: 134217728",
        "shop_db variable POSTGRES_USER: shop",
        "shop_db variable ADMIN_TOKEN: (secret shop.FILE_DB_ENV__ADMIN_TOKEN-1)",
        "shop_db healthcheck.interval: 10s",
        "shop_db mount /cache: volume shop_db-cache",
        "shop_migrate runs of the job: 1",
        "shop_migrate restart: on-failure",
        "shop_radio network host: joined",
        "shop_radio label bramble.devices: /dev/ttyUSB0:/dev/radio:rwm",
        "shop_radio label bramble.privileged: true",
    ];
    let missing: Vec<&str> = missing
        .into_iter()
        .filter(|line| !all.iter().any(|known| known == line))
        .collect();
    assert!(missing.is_empty(), "{missing:#?} not in {all:#?}");
    let names = |kind| {
        check
            .plan
            .iter()
            .filter(|step| step.kind == kind)
            .map(|step| step.name.as_str())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        names(Kind::Service),
        ["shop_db", "shop_migrate", "shop_radio", "shop_web"]
    );
    assert_eq!((names(Kind::Config).len(), names(Kind::Secret).len()), (1, 4));
    assert_eq!(check.profiles, ["debug"]);
    let shown = format!(
        "{:?} {:?} {:?}",
        check.plan,
        check.problems,
        check.source.files["db.env"].text()
    );
    for secret in ["pa$s word", "in-env-file", "in-key-file", "from-dot-env"] {
        assert!(!shown.contains(secret), "{secret} in {shown}");
    }
    let with_profile = Source {
        profiles: ["debug".to_owned()].into(),
        ..shop(SHOP)
    };
    assert!(settings(&preview("", with_profile).await).contains(&"shop_tools image: alpine".to_owned()));
}

#[tokio::test]
#[ignore = "needs root"]
async fn missing_variables_and_files_become_fields() {
    let check = preview(
        "",
        source(SHOP, &[("common.yaml", "services: {base: {user: '70'}}")]),
    )
    .await;
    let errors = check
        .problems
        .iter()
        .filter(|problem| problem.severity == Severity::Error);
    let mut fields: Vec<&str> = errors
        .map(|problem| match &problem.field {
            Field::Variable(name) | Field::NamedFile(name) => name.as_str(),
            _ => &problem.text,
        })
        .collect();
    fields.sort_unstable();
    assert_eq!(
        fields,
        ["API", "DATA", "DB_PASSWORD", "db.env", "site.conf", "tls.key"]
    );
    let port = check
        .variables
        .iter()
        .find(|variable| variable.name == "PORT")
        .unwrap();
    assert_eq!((port.default.as_deref(), port.required), (Some("8080"), false));
}

#[tokio::test]
#[ignore = "needs root"]
async fn copies_from_editors_and_web_pages_get_the_same_plan() {
    let clean = preview("", shop(SHOP)).await.plan;
    assert!(!clean.is_empty());
    for copy in [
        SHOP.replace("  ", "\t"),
        SHOP.replace("  ", "\u{a0}\u{a0}"),
        format!("\u{feff}{}", SHOP.replace('\n', "\r\n")),
        format!("Save this:\n\n```yaml\n{SHOP}```\nThen start it."),
    ] {
        let check = preview("", shop(&copy)).await;
        assert_eq!(check.plan, clean, "{:?} in {copy}", check.problems);
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn mistakes_are_named_at_their_lines() {
    let mut wrong = Vec::new();
    for (lines, expected) in [
        ("\tuser: a", "line 4: This line is indented with a tab"),
        ("   user: a", "line 4: The indentation"),
        ("    image: b", "line 4: This is not valid YAML: mapping key"),
        (
            "    user: 'a\n    tty: true",
            "line 4: This is not valid YAML: found unexpected end",
        ),
        ("    ports: 80", "line 4: services.web.ports must be a list."),
        (
            "    cgroup: x",
            "line 4: services.web.cgroup must be one of host, private.",
        ),
        (
            "    env_file: bad.env",
            "The file bad.env is invalid at line 2: The value's closing quote",
        ),
        (
            "    port: [80]",
            "line 4: Compose has no key port in services.web",
        ),
        (
            "    ports: ['80:80', '80:81']",
            "line 4: web: port 80 is published twice",
        ),
        (
            "    network_mode: container:vpn",
            "line 4: web: network_mode: container:vpn is not possible",
        ),
        (
            "    deploy: {restart_policy: {condition: never}}",
            "line 4: web: never is none of the restart conditions",
        ),
        ("    labels: {bramble.rout: a}", "bramble.rout: not known"),
        (
            "    env_file: /etc/absent.env",
            "line 4: /etc/absent.env can't be read",
        ),
        ("  own:\n    build: .", "line 5: own: apps run finished images"),
        (
            "    volumes: [a:/a, 'far:/b']\nvolumes:\n  a:\n  far: {external: true}",
            "line 7: The volume far is external",
        ),
        (
            "    ports: ['80:80']\n  z:\n    image: a\n    ports: ['80:80']",
            "line 7: z: port 80 is already in use by the service a_web",
        ),
    ] {
        let file = format!("services:\n  web:\n    image: nginx\n{lines}\n");
        for program in programs() {
            let check = preview_by(&program, "a", source(&file, &[("bad.env", "A=1\nB='x\nC=3\n")])).await;
            if check.is_ready() || !errors(&check).iter().any(|error| error.contains(expected)) {
                wrong.push((program, lines, check.problems));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    let check = preview("My Photos", source("services: {web: {image: nginx}}", &[])).await;
    assert!(
        errors(&check)[0].ends_with("Try my-photos."),
        "{:?}",
        check.problems
    );
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_secret_in_a_label_becomes_plain_with_a_warning() {
    let mut source = source(
        "services:\n  web:\n    image: nginx\n    labels:\n      key: ${API_KEY}\n",
        &[],
    );
    source
        .variables
        .insert("API_KEY".to_owned(), Value::guess("API_KEY", "abc".to_owned()));
    let check = preview("a", source).await;
    assert!(settings(&check).contains(&"a_web container label key: abc".to_owned()));
    let [warning] = check.problems.as_slice() else {
        panic!("{:?}", check.problems)
    };
    assert_eq!(
        (warning.severity, &warning.field),
        (Severity::Warning, &Field::Variable("API_KEY".to_owned()))
    );
}

#[tokio::test]
#[ignore = "needs root"]
async fn restart_conditions_of_compose_work_under_deploy() {
    for (condition, wanted) in [
        ("unless-stopped", Some("any")),
        ("always", Some("any")),
        ("'no'", Some("none")),
    ] {
        let policy = format!("restart: on-failure, deploy: {{restart_policy: {{condition: {condition}}}}}");
        let file = format!("services: {{web: {{image: nginx, {policy}}}}}");
        let check = preview("a", source(&file, &[])).await;
        assert!(check.is_ready(), "{:?}", check.problems);
        let all = settings(&check);
        let restart = all.iter().find_map(|line| line.strip_prefix("a_web restart: "));
        assert_eq!(restart, wanted);
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn an_empty_password_is_pointed_out() {
    let file = "services: {db: {image: postgres, env_file: db.env}}";
    let check = preview(
        "a",
        source(file, &[("db.env", "POSTGRES_PASSWORD=\nPOSTGRES_DB=\n")]),
    )
    .await;
    let problems: Vec<String> = check.problems.iter().map(ToString::to_string).collect();
    assert!(check.is_ready() && problems.len() == 1, "{problems:?}");
    assert!(problems[0].starts_with("POSTGRES_PASSWORD has an empty value."));
}

#[tokio::test]
#[ignore = "needs root"]
async fn every_ready_app_gets_a_plan() {
    let folder = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/ready")).unwrap();
    assert_eq!(
        folder.count(),
        3 * ready::all().len(),
        "an app has a compose file, a description and an icon"
    );
    for (app, board) in ready::all().into_iter().zip(["", "pi-1"].into_iter().cycle()) {
        let answers = [
            ("BOARD", board),
            ("TOKEN", "t0ken"),
            ("FLOATING_ADDRESS", "192.168.1.50"),
        ];
        let filled = app
            .fill(
                &answers
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .into(),
                None,
            )
            .unwrap();
        let steps = filled.steps("home.local");
        assert!(!steps.concat().contains("${"), "{steps:?}");
        let check = preview(&app.name, filled.source).await;
        let problems: Vec<String> = check.problems.iter().map(ToString::to_string).collect();
        let expected = usize::from(app.needs.is_some());
        assert!(
            problems.len() == expected && problems.iter().all(|one| one.contains("samba_files")),
            "{}: {problems:?}",
            app.name
        );
        let all = settings(&check).join("\n");
        assert!(all.contains("healthcheck.retries: 5"), "{all}");
        assert_eq!(
            all.matches("bramble.update: notify").count(),
            all.matches(" image: ").count(),
            "{all}"
        );
        let is_pinned = !board.is_empty() && app.fields.iter().any(|field| field.name == "BOARD");
        assert_eq!(
            all.contains("placement: 'node.hostname == pi-1'"),
            is_pinned,
            "{all}"
        );
        assert_eq!(all.contains("placement:"), is_pinned, "{all}");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn a_confined_loader_reads_no_file_of_the_machine() {
    let folder = tempfile::tempdir().unwrap();
    let outside = folder.path().join("outside.env");
    std::fs::write(&outside, "A=1").unwrap();
    let loader = Loader::confined(folder.path()).with_program(lab::packages::compose().unwrap());
    let check = apps::preview(&loader, "", shop(SHOP)).await.unwrap();
    assert!(check.is_ready(), "{:?}", check.problems);
    assert_eq!(check.plan, preview("", shop(SHOP)).await.plan);
    let file = source(
        &format!(
            "services: {{web: {{image: nginx, env_file: {}}}}}",
            outside.display()
        ),
        &[],
    );
    assert!(preview("a", file.clone()).await.is_ready());
    let check = apps::preview(&loader, "a", file).await.unwrap();
    assert!(
        errors(&check)[0].contains("can't be read"),
        "{:?}",
        check.problems
    );
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[tokio::test]
#[ignore = "needs root"]
async fn releases_of_compose_give_the_same_plan() {
    let mounts =
        "- /data/a:/a\n      - {type: bind, source: /data/b, target: /b, bind: {create_host_path: false}}";
    let mut plans = Vec::new();
    for program in programs() {
        let check = preview_by(&program, "", shop(&SHOP.replace("- /cache", mounts))).await;
        assert!(check.is_ready(), "{:?}", check.problems);
        plans.push(check.plan);
    }
    assert_eq!(plans.first(), plans.last());
}

/// The variables that Compose itself gives the service `web`.
async fn variables_by(program: &Path, file: &str, text: &str) -> serde_json::Value {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("compose.yaml"), file).unwrap();
    std::fs::write(folder.path().join("e"), text).unwrap();
    let mut command = tokio::process::Command::new(program);
    command
        .args(["--project-name=a", "config", "--format=json"])
        .current_dir(folder.path());
    let printed = String::from_utf8(command.output().await.unwrap().stdout).unwrap();
    let project: serde_json::Value = serde_json::from_str(&printed.replace("$$", "$")).unwrap();
    project["services"]["web"]["environment"].clone()
}

#[tokio::test]
#[ignore = "needs root"]
async fn passwords_of_an_env_file_become_secrets_with_the_values_of_compose() {
    let common = r#"#OLD_PW=sesame
A_PW=sesame-first
A_PW=sesame$$x # sesame
B_PW="sesame \"\n\$x \\ \0101 \q"
C_PW='sesame $x \' \n'
D_PW=${NOT_GIVEN:-sesame}
E_PW= sesame$ #
OVERRIDDEN_PW=sesame
"#;
    let usual = format!("{common}F_PW: sesame\r\nexport G_PW = \"sesame\nsesame\"");
    let mut cases: Vec<_> = programs()
        .into_iter()
        .map(|program| (program, "e", usual.as_str()))
        .collect();
    cases.extend(
        lab::packages::current_compose()
            .unwrap()
            .map(|program| (program, "{path: e, format: raw}", common)),
    );
    for (program, entry, text) in cases {
        let file = format!(
            "x-e: &files [{entry}]\nservices: {{web: {{image: nginx, env_file: *files, environment: [OVERRIDDEN_PW=no]}}}}"
        );
        let check = preview_by(&program, "a", source(&file, &[("e", text)])).await;
        assert!(
            check.is_ready() && check.problems.is_empty(),
            "{:?}",
            check.problems
        );
        let shown = format!("{:?} {:?}", check.plan, check.source.files["e"].text());
        assert!(
            !shown.contains("sesame") && !shown.contains("__bramble"),
            "{shown}"
        );
        let mut expected = variables_by(&program, &file, text).await;
        expected["OVERRIDDEN_PW"] = "sesame".into();
        for (name, value) in expected.as_object().unwrap() {
            let Value::Secret(secret) = &check.source.variables[&format!("FILE_E__{name}")] else {
                panic!("{name} is plain")
            };
            assert_eq!(Some(secret.reveal().as_str()), value.as_str(), "{name}");
        }
        let again = preview_by(&program, "a", check.source.clone()).await;
        assert_eq!((again.plan, again.source), (check.plan, check.source));
    }
}
