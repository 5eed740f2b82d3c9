use super::*;

fn filled(text: &str) -> Config {
    filled_in(card::read(text).card, "kernel-name", "1d1c36").unwrap()
}

fn with_files(card: Option<&str>, files: &[&str]) -> anyhow::Result<Config> {
    let dir = tempfile::tempdir()?;
    let write = |name: String, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).map(|()| path)
    };
    let state = format!("state-dir = '{0}'\nrun-dir = '{0}'\n", dir.path().display());
    let files = files.iter().enumerate();
    Config::read(&Sources {
        card: card
            .map(|text| write("bramble.toml".into(), &format!("{state}{text}")))
            .transpose()?,
        files: files
            .map(|(number, text)| write(format!("{number}.toml"), text))
            .collect::<Result<_, _>>()?,
    })
}

#[test]
fn an_empty_file_is_a_board_that_waits() {
    let config = filled("");
    assert_eq!(config.node.cluster, None);
    assert!(!config.node.forms());
    assert_eq!(filled("cluster = ''").node.cluster, None);
    assert_eq!(config.node.hostname, "kernel-name");
    assert_eq!(config.node.listen.port(), 2377);
    assert_eq!((config.api_tls, config.web), (Listen::Usual, Listen::Usual));
    assert_eq!(config.image_cleanup, 85);
    for (text, percent) in [("70", 70), ("0", 0), ("'off'", 0)] {
        let text = format!("image-cleanup = {text}");
        assert_eq!(filled(&text).image_cleanup, percent, "{text}");
    }
    let closed = filled("api-tls = 'off'");
    assert_eq!((closed.api_tls, closed.web), (Listen::Off, Listen::Off));
    let port_80 = Listen::At(([0, 0, 0, 0], 80).into());
    assert_eq!(filled("api-tls = 'off'\nweb = '0.0.0.0:80'").web, port_80);
    assert_eq!(filled("hostname = 'shop-{serial}'").node.hostname, "shop-1d1c36");
}

#[test]
fn later_files_win_and_labels_are_gathered() {
    let config = with_files(
        None,
        &[
            "hostname = 'a'\nlog = 'debug'\n[labels]\nssd = 'true'\nzone = '1'",
            "hostname = 'b'\n[labels]\nzone = '2'",
        ],
    )
    .unwrap();
    assert_eq!(
        (config.node.hostname.as_str(), config.log.as_str()),
        ("b", "debug")
    );
    assert_eq!(config.labels["ssd"], "true");
    assert_eq!(config.labels["zone"], "2");
}

#[test]
fn a_file_that_was_named_is_read_strictly() {
    for (text, says) in [
        ("clutser = 'home'", "did you mean cluster"),
        ("cluster = 'home'", "join-key"),
    ] {
        let error = format!("{:#}", with_files(None, &[text]).unwrap_err());
        assert!(error.contains(says), "{text}: {error}");
    }
    assert!(with_files(Some("boards = 3"), &["nonsense"]).is_err());
}

#[test]
fn a_card_is_read_as_far_as_it_is_right() {
    let config = with_files(Some("boards = 'x'\nhostname = 'a'\ncluster = 'home'"), &[]).unwrap();
    assert_eq!((config.node.hostname.as_str(), config.node.boards), ("a", None));
    assert!(
        config.node.problems[0].starts_with("bramble.toml, line 3: boards = 'x'"),
        "{:?}",
        config.node.problems
    );
    assert!(!config.node.forms());
    assert_eq!(config.node.card.unwrap().file_name().unwrap(), "bramble.toml");
}

#[test]
fn advertise_is_an_address_or_an_interface() {
    let advertise = |text| filled(text).node.advertise;
    assert_eq!(
        advertise("advertise = '10.0.0.1'"),
        Some(Advertise::Address([10, 0, 0, 1].into()))
    );
    assert_eq!(
        advertise("advertise = 'eth0'"),
        Some(Advertise::Interface("eth0".into()))
    );
}

#[test]
fn discovery_is_mdns_unless_the_card_has_the_key() {
    assert_eq!(filled("").node.discovery, [SourceUrl::mdns()]);
    assert_eq!(filled("discovery = 'etdc://a'").node.discovery, []);
}

#[test]
fn files_of_discovery_sources_are_beside_the_card() {
    let node = with_files(Some("discovery = 'file://nodes.txt'"), &[])
        .unwrap()
        .node;
    let beside = node.card.unwrap().with_file_name("nodes.txt");
    assert_eq!(node.discovery[0].kind, sources::Kind::File(beside));
}
