use super::*;
use crate::read;
use proptest::prelude::*;

fn url(text: &str) -> SourceUrl {
    text.parse().unwrap()
}

fn store(text: &str) -> Store {
    match url(text).kind {
        Kind::Etcd(store) | Kind::Consul(store) | Kind::ZooKeeper(store) => store,
        other => panic!("{text}: {other:?}"),
    }
}

fn joined<T: ToString>(all: &[T]) -> String {
    let texts: Vec<String> = all.iter().map(T::to_string).collect();
    texts.join(" ")
}

/// The sources of a card, and its problems.
fn card(text: &str) -> (Option<String>, String) {
    let reading = read(text);
    let sources = reading.card.discovery.as_deref().map(joined);
    (sources, joined(&reading.problems))
}

#[test]
fn stores_have_the_paths_and_defaults_of_classic_swarm() {
    for (text, endpoints, path) in [
        ("etcd://a:1,b", "a:1 b:2379", "docker/swarm/nodes"),
        (
            "ETCD://[fd00::1]/home/",
            "[fd00::1]:2379",
            "home/docker/swarm/nodes",
        ),
        ("consul://a/x/y?kv.path=/boards", "a:8500", "x/y/boards"),
        (
            "zk://10.0.0.1, 10.0.0.2",
            "10.0.0.1:2181 10.0.0.2:2181",
            "docker/swarm/nodes",
        ),
    ] {
        let store = store(text);
        assert_eq!(
            (joined(&store.endpoints).as_str(), store.path.as_str()),
            (endpoints, path)
        );
        assert_eq!((url(text).heartbeat.as_secs(), store.ttl.as_secs()), (60, 180));
        assert_eq!((store.tls, store.login, store.token), (None, None, None));
    }
    let text = "etcd://a?heartbeat=5&ttl=1m30s";
    assert_eq!(
        (url(text).heartbeat.as_secs(), store(text).ttl.as_secs()),
        (5, 90)
    );
}

#[test]
fn credentials_are_decoded_and_never_displayed() {
    let text = "zk://ann:sesame@%2F:100%@a/home?heartbeat=2s";
    let login = store(text).login.unwrap();
    assert_eq!(
        (login.user.as_str(), login.password.reveal().as_str()),
        ("ann", "sesame@/:100%")
    );
    assert_eq!(url(text).to_string(), "zk://a/home");
    let with_token = "consul://a?token=sesame+1";
    assert_eq!(store(with_token).token.unwrap().reveal(), "sesame+1");
    assert_eq!(url(with_token).to_string(), "consul://a");
    assert!(!format!("{:?}", [url(text), url(with_token)]).contains("sesame"));
}

#[test]
fn any_tls_option_turns_tls_on() {
    let files = |options: &str| {
        let mut url = url(&format!("etcd://a?{options}"));
        url.locate_files(Path::new("/card"));
        let Kind::Etcd(Store {
            tls: Some(mut tls), ..
        }) = url.kind
        else {
            panic!("{options}: plain text");
        };
        joined(
            &tls.files()
                .map(|path| path.display().to_string())
                .collect::<Vec<_>>(),
        )
    };
    assert_eq!(files("kv.tls=true"), "");
    assert_eq!(files("kv.cacertfile=ca.pem"), "/card/ca.pem");
    assert_eq!(
        files("kv.certfile=c.pem&kv.keyfile=/etc/k.pem"),
        "/card/c.pem /etc/k.pem"
    );
}

#[test]
fn lists_expand_ranges_and_default_to_port_2377() {
    for (text, addresses) in [
        ("nodes://a,B.lan:1, 10.0.0.1,", "a:2377 b.lan:1 10.0.0.1:2377"),
        (
            "10.0.0.[9:11]:2375",
            "10.0.0.9:2375 10.0.0.10:2375 10.0.0.11:2375",
        ),
        ("a:[1:2]", "a:1 a:2"),
        ("pi[09:10].lan", "pi09.lan:2377 pi10.lan:2377"),
        (
            "fd00::1,[fd00::2],[fd00::3]:1",
            "[fd00::1]:2377 [fd00::2]:2377 [fd00::3]:1",
        ),
        ("[fd00::[1:2]]:1", "[fd00::1]:1 [fd00::2]:1"),
        (
            "dns://boards.example.com./?heartbeat=5s",
            "boards.example.com.:2377",
        ),
    ] {
        let Kind::Nodes(all) = url(text).kind else {
            panic!("{text} is no list");
        };
        assert_eq!(joined(&all), addresses);
    }
}

#[test]
fn an_invalid_source_is_named_without_secrets_and_the_others_are_used() {
    for (text, says) in [
        (
            "etdc://ann:sesame@a",
            "unknown scheme etdc://, did you mean etcd://?",
        ),
        ("zookeeper://a", "did you mean zk://?"),
        ("https://a", "use one of mdns, etcd, consul"),
        ("ann:sesame@etcd://a", "unknown scheme"),
        ("token://sesame", "shut down"),
        (
            "etcd://a?kv.cacertfile=ca&kv.certfile=c",
            "etcd: kv.certfile needs kv.keyfile",
        ),
        ("etcd://a?kv.keyfile=k", "kv.keyfile needs kv.certfile"),
        ("etcd://a?kv.cacertfile=", "kv.cacertfile needs a value"),
        ("etcd://a?kv.cacertfiel=ca", "did you mean kv.cacertfile?"),
        ("etcd://a?kv.cacertfile=ca&kv.tls=false", "kv.tls must be true"),
        ("etcd://a:1?kv.cacertfile=ca@b", "%40"),
        ("etcd://ann:sesame/1@a", "%2F"),
        ("etcd://ann:sesame", "server 1: the port must be"),
        ("etcd://sesame@a", "USER:PASSWORD@"),
        ("etcd:/ann:sesame@a", "no user name or password"),
        ("etcd://", "server 1: not an IP address"),
        ("etcd://a?token=sesame", "unknown option"),
        ("etcd://a/../b", "the prefix"),
        ("consul://a,b", "takes one address"),
        ("consul://a?sesame", "unknown option"),
        ("consul://a/token=sesame", "the prefix"),
        ("consul://ann:sesame@a", "?token="),
        ("zk://a?heartbeat=500ms", "from 1s to 24h"),
        ("zk://a?ttl=60s", "ttl (60s) must be longer than heartbeat (60s)"),
        ("zk://a?ttl=5m&ttl=6m", "twice"),
        ("file://", "the path is missing"),
        ("", "no valid address"),
    ] {
        let (sources, problems) = card(&format!("discovery = ['{text}', 'mdns']"));
        assert_eq!(sources.as_deref(), Some("mdns"), "{text}");
        assert!(
            problems.contains(says) && !problems.contains("sesame"),
            "{text}: {problems}"
        );
    }
}

#[test]
fn an_invalid_entry_is_named_and_the_rest_of_its_list_is_used() {
    for (entry, says) in [
        ("pi[1:1000000]", "the range has 1000000 addresses"),
        ("pi[0:18446744073709551615]", "at most 1024 addresses"),
        ("pi[1:1024]", "at most 1024 addresses"),
        ("10.[0:15].[0:255].[0:255]", "at most one range"),
        ("10.0.0.[9:1]", "ends before it begins"),
        ("10.0.0.[250:260]", "not an IP address"),
        ("224.0.0.251", "single machine"),
        ("a:0", "the port"),
        ("a b", "not an IP address"),
    ] {
        let (sources, problems) = card(&format!("discovery = 'a,{entry},b'"));
        assert_eq!(sources.as_deref(), Some("nodes://a,b"), "{entry}");
        assert!(problems.contains(entry) && problems.contains(says), "{problems}");
    }
}

#[test]
fn a_card_whose_only_source_is_lost_does_not_fall_back_to_mdns() {
    for text in [
        "discovery = 'etdc://a'",
        "discovery = [\n'etdc://a',\n]",
        "discovery = ['etcd://a'",
        "discovery = \"etcd://a",
        "discovry = 'etcd://a'",
        "[network]\ndiscovery = 'etcd://a'",
        "[discovery]\nurl = 'etcd://a'",
    ] {
        let (sources, problems) = card(&format!("boards = 3\n{text}\n"));
        assert!(
            sources.as_deref() == Some("") && !problems.is_empty(),
            "{text}: {sources:?}"
        );
    }
    for text in [
        "# discovery = 'etcd://a'\nboards = 0",
        "[labels]\ndiscovery = 'a'",
    ] {
        assert_eq!(card(text).0, None, "{text}");
    }
}

#[test]
fn a_card_has_a_bounded_number_of_distinct_sources() {
    let (sources, problems) = card("discovery = ['a', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i']");
    assert_eq!(sources.unwrap().split(' ').count(), MAX_SOURCES);
    assert!(problems.contains("nodes://i is not used"), "{problems}");
}

const URLS: &str = "((etcd|consul|zk|file|nodes|dns)://)?\
    ([ab.:,/@?&=% é]|[0-9]{1,4}|::|\\[|\\]|\\[[0-9]{1,2}:[0-9]{1,5}\\]|\\?heartbeat=2s|&ttl=9|kv\\.certfile=){0,8}";

proptest! {
    #[test]
    fn a_saved_card_has_the_same_sources_and_no_problems(text in URLS) {
        let card = read(&format!("discovery = '{text}'")).card;
        let again = read(&card.text());
        prop_assert_eq!((&again.card, again.problems), (&card, Vec::new()));
        for source in card.discovery.unwrap() {
            let Kind::Nodes(all) = source.kind else { continue };
            prop_assert!((1..=MAX_ENTRIES).contains(&all.len()));
            for address in all {
                prop_assert_eq!(HostPort::parse(&address.to_string(), None), Ok(address));
            }
        }
    }

    #[test]
    fn no_password_is_shown(scheme in "(etcd|zk|consul|nodes|etdc):?/{0,2}", around in "[ -&(-~]{0,4}", rest in URLS) {
        let (sources, problems) = card(&format!("discovery = '{scheme}ann:{around}sesame{around}@{rest}'"));
        let shown = format!("{sources:?} {problems}");
        prop_assert!(!shown.contains("sesame"), "{}", shown);
    }
}
