use super::*;
use serde_json::json;

/// The entry of an app `notes`, and the services of its file.
fn app(services: &str, about: &str) -> (CatalogEntry, Json) {
    let entry = read("Notes", &format!("services: {services}\nx-casaos: {{ {about} }}")).unwrap();
    let services = yaml::parse(&entry.file).unwrap()["services"].take();
    (entry, services)
}

fn kinds(entry: &CatalogEntry) -> Vec<(&str, AnswerKind)> {
    entry
        .questions
        .iter()
        .map(|one| (one.name.as_str(), one.kind))
        .collect()
}

#[test]
fn an_app_gets_a_route_volumes_and_the_usual_questions() {
    let services = "
  web:
    image: notes:1.10
    command: []
    network_mode: bridge
    environment: [PUID=$PUID, TZ=Asia/Tokyo, 'SITE=http://localhost:8100/in', PRICE=$$AppID]
    ports: [{ target: 80, published: '8100', protocol: tcp }, '443:443', '8100:53/udp']
    deploy: { resources: { reservations: { memory: 1.5G } } }
    volumes: [{ type: bind, source: /DATA/AppData/$AppID/config, target: /config }]
    x-casaos: { envs: [] }";
    let about =
        "port_map: 8100, index: /start, architectures: [arm64], title: { de_DE: Notizen, en_us: Notes }";
    let (entry, services) = app(services, about);
    let web = &services["web"];
    assert_eq!(Vec::from_iter(members(web).map(|(key, _)| key)).len(), 6, "{web}");
    assert_eq!(
        web["environment"],
        json!({ "PUID": "1000", "TZ": "${TZ}", "SITE": "http://${ADDRESS}/in", "PRICE": "$$AppID" })
    );
    assert_eq!(web["ports"], json!(["${PORT:-127.0.0.1:}:80", "8100:53/udp"]));
    assert_eq!(web["labels"]["bramble.route"], "${ADDRESS}:80");
    assert_eq!(web["volumes"], json!(["./data/config:/config"]));
    assert_eq!(
        Vec::from_iter(entry.questions.iter().map(|one| &one.name)),
        variables::USUAL
    );
    assert_eq!(entry.steps, ["Open http://${ADDRESS}/start."]);
    assert_eq!(
        (entry.listing.title.as_str(), entry.listing.memory_mb),
        ("Notes", 1536)
    );
}

#[test]
fn jobs_get_no_update_policy() {
    let services = "
  web:
    image: a
    depends_on: { setup: { condition: service_completed_successfully }, db: { condition: service_healthy } }
  db: { image: a, depends_on: [setup] }
  setup: { image: a }
  report: { image: a, deploy: { mode: replicated-job } }";
    let (_, services) = app(services, "");
    let has_policy = |name: &str| services[name]["labels"]["bramble.update"] == "notify";
    assert_eq!(
        ["web", "db", "setup", "report"].map(has_policy),
        [true, true, false, false]
    );
}

#[test]
fn a_page_that_no_route_can_reach_keeps_its_port() {
    for (keys, scheme, page) in [
        ("ports: ['81:443']", "https", "https://:${PORT}/"),
        ("ports: ['81:81', '80:80']", "http", "http://:${PORT}/"),
        ("network_mode: host", "http", "http://:81/"),
    ] {
        let (_, services) = app(
            &format!("{{ web: {{ image: a, {keys} }} }}"),
            &format!("port_map: 81, scheme: {scheme}"),
        );
        assert_eq!(
            services["web"]["labels"],
            json!({ "bramble.page": page, "bramble.update": "notify" })
        );
    }
}

#[test]
fn a_page_that_devices_call_by_ip_address_keeps_its_port() {
    for (other, page, default) in [
        ("3483:3483/udp", "${PORT}:80", Some("81")),
        ("10001:10001/udp", "${PORT}:80", Some("81")),
        ("10001:10001", "${PORT:-127.0.0.1:}:80", None),
    ] {
        let services = format!("{{ web: {{ image: a, ports: ['81:80', '{other}'] }} }}");
        let (entry, services) = app(&services, "port_map: 81");
        assert_eq!(services["web"]["ports"], json!([page, other]));
        let port = entry.questions.iter().find(|one| one.name == "PORT").unwrap();
        assert_eq!(port.default.as_deref(), default);
    }
}

/// These names are on users' cards.
#[test]
fn private_folders_become_relative_and_shared_ones_stay() {
    for (mount, expected) in [
        ("/DATA/AppData/Notes/:/a", "./data:/a"),
        ("/DATA/AppData/vault/db:/a:ro", "./data-vault/db:/a:ro"),
        ("/DATA/AppData/notes/../../x:/a", "./data/x:/a"),
        ("/var/lib/docker/volumes/12ab/_data:/a", "./web-a:/a"),
        ("/DATA/Media/Old Films:/a", "/DATA/Media/Old Films:/a"),
        ("/etc/localtime:/a", "/etc/localtime:/a:ro"),
        ("/:/a", "/:/a"),
    ] {
        let (_, services) = app(&format!("{{ web: {{ image: a, volumes: ['{mount}'] }} }}"), "");
        assert_eq!(services["web"]["volumes"][0], expected);
    }
}

#[test]
fn servers_and_clients_get_the_same_password_and_names_stay() {
    let services = "
  web: { image: a, environment: { DB: 'postgres://postgres:postgres@db/postgres', CACHE: 'redis://:pear@cache' } }
  db: { image: postgres, environment: { POSTGRES_USER: postgres, POSTGRES_PASSWORD: postgres } }
  cache: { image: redis, command: [--requirepass, pear], healthcheck: { test: redis-cli -a pear ping } }";
    let (entry, services) = app(services, "");
    let (web, cache) = (&services["web"]["environment"], &services["cache"]);
    assert_eq!(web["DB"], "postgres://postgres:${POSTGRES_PASSWORD}@db/postgres");
    assert_eq!(
        services["db"]["environment"],
        json!({ "POSTGRES_USER": "postgres", "POSTGRES_PASSWORD": "${POSTGRES_PASSWORD}" })
    );
    assert_eq!(web["CACHE"], "redis://:${REQUIREPASS}@cache");
    assert_eq!(cache["command"][1], "${REQUIREPASS}");
    assert_eq!(cache["healthcheck"]["test"], "redis-cli -a ${REQUIREPASS} ping");
    assert_eq!(
        kinds(&entry),
        ["POSTGRES_PASSWORD", "REQUIREPASS"].map(|name| (name, AnswerKind::Generated))
    );
}

#[test]
fn logins_are_shown_keys_keep_their_length_and_accounts_are_asked_for() {
    let environment = format!(
        "[PASSWORD=$DefaultPassword, APP_KEY=base64:{}=, TOKEN=yours, RELAY=, TO=$WHOM]",
        "x".repeat(43)
    );
    let tips = r#"tips: { before_install: { en_US: "| User | Password |\n|-|-|\n| `me` | `casaos` |" } }"#;
    let (entry, services) = app(
        &format!("{{ web: {{ image: a, environment: {environment} }} }}"),
        tips,
    );
    assert_eq!(services["web"]["environment"]["APP_KEY"], "base64:${APP_KEY}A=");
    assert_eq!(entry.questions[0].hex_digits, Some(42));
    assert_eq!(kinds(&entry)[1], ("PASSWORD", AnswerKind::Password));
    assert_eq!(
        kinds(&entry)[2..],
        ["TOKEN", "WHOM", "RELAY"].map(|name| (name, AnswerKind::Setting))
    );
    assert!(entry.steps[0].contains("does not work here"));
    assert!(entry.steps[1].starts_with("Generated for this installation: APP_KEY."));
    assert_eq!(entry.steps[2], "From the store: User: me, Password: casaos");
}

#[test]
fn a_password_stays_with_a_note_if_a_client_might_keep_it() {
    for client in ["[]", "[DB_PASSWORD=pear, LOGIN=me+pear]"] {
        let services = format!(
            "{{ web: {{ image: a, environment: {client} }}, db: {{ image: b, environment: [MYSQL_PASSWORD=pear] }} }}"
        );
        let (entry, _) = app(&services, "");
        assert!(!entry.file.contains('$'), "{}", entry.file);
        assert!(entry.steps[0].starts_with("MYSQL_PASSWORD keeps the store's value"));
    }
}

#[test]
fn missing_hardware_is_left_out_or_named() {
    let (entry, services) = app(
        "{ web: { image: a, devices: ['/dev/dri:/dev/dri', /dev/ttyUSB0] } }",
        "",
    );
    assert_eq!(services["web"]["devices"], json!(["/dev/ttyUSB0"]));
    assert!(entry.steps[0].contains("/dev/dri") && entry.listing.obstacle.is_none());
    let (entry, _) = app("{ web: { image: a, runtime: nvidia } }", "");
    assert!(entry.listing.obstacle.unwrap().contains("NVIDIA"));
}

#[test]
fn anchors_are_merged_and_scalars_keep_their_spelling() {
    let file = yaml::parse("a: &a { x: 002, z: 1 }\nb: { <<: *a, z: 2024-01-01, mode: 0440 }").unwrap();
    assert_eq!(
        yaml::print(&file["b"]).unwrap(),
        "mode: 288\nx: \"002\"\nz: \"2024-01-01\"\n"
    );
}

#[test]
fn a_broken_file_is_skipped_with_its_reason() {
    let doubling = (1..20).map(|level| format!("- &a{level} [*a{0}, *a{0}]", level - 1));
    let bomb = format!("- &a0 x\n{}", Vec::from_iter(doubling).join("\n"));
    for (file, reason) in [
        ("", "x-casaos"),
        ("a: [", "not valid YAML"),
        ("a: &a [*a]", "refers to itself"),
        ("x-casaos: {}\nservices: 3", "no service"),
        ("x-casaos: {}\nservices: { web: 3 }", "no image"),
        (bomb.as_str(), "too large"),
        ("- ".repeat(10_000).as_str(), "too deeply"),
    ] {
        let error = read("notes", file).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn keys_of_the_wrong_type_cause_no_panic() {
    for key in [
        "command",
        "deploy",
        "devices",
        "environment",
        "labels",
        "ports",
        "volumes",
    ] {
        for value in ["3", "'ü${ü'", "[[], 3, { source: / }]", "{ placement: 3 }"] {
            let services = format!("{{ web: {{ image: a, volumes: ['a:/a'], {key}: {value} }} }}");
            let (entry, _) = app(
                &services,
                &format!("port_map: {value}, tips: {value}, title: {value}"),
            );
            assert_eq!(entry.listing.name, "notes");
        }
    }
}

#[test]
fn a_file_with_a_stray_character_is_converted_or_skipped() {
    let file = "services:
  web:
    image: notes:1
    environment: ['DB_PASSWORD=secret', 'URL=db://me:secret@db:5/${A:-$AppID}']
    ports: ['81:80/tcp']
    volumes: ['/DATA/AppData/$AppID/a:/a:ro']
    devices: ['/dev/dri:/dev/dri']
x-casaos: { port_map: '81', index: /in, description: { en_us: '**A** [b](c) <i>' } }";
    let mut converted = 0;
    for at in 0..file.len() {
        for stray in ["é", "$", ":"] {
            let changed = format!("{}{stray}{}", &file[..at], &file[at + 1..]);
            if let Ok(entry) = read("Notes", &changed) {
                assert!(
                    yaml::parse(&entry.file).is_ok_and(|file| file["services"].is_object()),
                    "{changed}"
                );
                converted += 1;
            }
        }
    }
    assert!(converted > file.len(), "only {converted} files were converted");
}

#[test]
fn placeholders_and_unusual_passwords_are_named_and_no_key_gets_shorter() {
    let services = "
  web:
    image: a
    ports: ['8080:80']
    environment:
      APP_URL: 'http://[CASAOS_IP]:8080'
      HOSTS: '<your-domain>,other'
      LEVELS: '[\"a\"] [::1]'
      SECRET_PASSWORD: 11111111-2222-3333-4444-555555555555
      SHELF_ACCESS_KEY: shelf
      SHELF_PASSWORD_ADMIN: everybody
      PASSWORD_MIN_LENGTH: eight";
    let (entry, services) = app(services, "port_map: 8080");
    let question = |name: &str| entry.questions.iter().find(|one| one.name == name);

    assert_eq!(services["web"]["environment"]["APP_URL"], "http://${ADDRESS}");
    assert_eq!(
        question("HOSTS").unwrap().default.as_deref(),
        Some("<your-domain>,other")
    );
    assert!(question("LEVELS").is_none());
    assert_eq!(question("SECRET_PASSWORD").unwrap().hex_digits, Some(36));

    let steps = entry.steps.join(" ");
    assert!(
        steps.contains("installation: SHELF_ACCESS_KEY.") && steps.contains("public: SHELF_PASSWORD_ADMIN."),
        "{steps}"
    );
}
