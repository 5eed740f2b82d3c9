use super::*;
use crate::ClusterView;
use model::errdefs::Error;
use model::https::{DnsSettings, HttpsSettings};
use model::remote::NewDevice;
use model::{Cluster, ConditionKind, Node, Protocol, Service, WireguardKey};
use state::Transaction;
use std::net::Ipv4Addr;

const FLOATING: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 50);
const NOW: i64 = 1_800_000_000;

struct Home(View);

fn at(seconds: i64) -> Timestamp {
    Timestamp::from_second(NOW + seconds).unwrap()
}

fn new_device(name: &str, key: u8) -> NewDevice {
    NewDevice {
        name: name.to_owned(),
        public_key: WireguardKey([key; 32]),
        reaches_lan: false,
        public_name: Some("VPN.example.org.".to_owned()),
    }
}

impl Home {
    fn with_lan(lan: &str) -> Self {
        let mut node = Node::default();
        (node.description.protocol, node.description.lan) =
            (Some(Protocol::CURRENT), Some(vec![lan.to_owned()]));
        let mut home = Self(View::default());
        home.commit(Transaction::new().create(Cluster::default()).create(node));
        home
    }

    fn new() -> Self {
        Self::with_lan("192.168.1.0/24")
    }

    fn commit(&mut self, changes: &Transaction) {
        self.0 = self.0.apply(self.0.index() + 1, changes).unwrap();
    }

    /// Returns true if the store has changed.
    fn ask(&mut self, change: RemoteChange, seconds: i64) -> Result<bool, Error> {
        let changes = change.decide(&self.0, at(seconds), &mut rand::rng())?;
        self.commit(&changes);
        Ok(!changes.is_empty())
    }

    fn add(&mut self, device: NewDevice) -> Result<bool, Error> {
        self.ask(RemoteChange::Add(Box::new(device), Some(FLOATING)), 0)
    }

    fn add_service(&mut self, id: &str, label: &str, value: &str) {
        let mut service = Service {
            id: id.into(),
            ..Service::default()
        };
        service.spec.name = id.to_owned();
        service.spec.labels = [("bramble.route", id), (label, value)]
            .map(|(label, value)| (label.to_owned(), value.to_owned()))
            .into();
        self.commit(Transaction::new().create(service));
    }

    fn add_domain(&mut self, domain: &str) {
        let dns = Some(DnsSettings {
            domain: domain.to_owned(),
            ..DnsSettings::default()
        });
        let (id, acme) = (
            HttpsSettings::ID.to_owned(),
            Some(AcmeSettings {
                dns,
                ..AcmeSettings::default()
            }),
        );
        self.commit(Transaction::new().create(HttpsSettings {
            id,
            acme,
            ..HttpsSettings::default()
        }));
    }

    fn names(&self) -> String {
        Vec::from_iter(all_routes(&self.0).into_iter().map(|named| named.route.name)).join(" ")
    }

    fn has(&self, kind: ConditionKind) -> bool {
        let cluster = ClusterView {
            view: self.0.clone(),
            ..ClusterView::default()
        };
        crate::conditions::all(&cluster, &mut rand::rng())
            .iter()
            .any(|condition| condition.kind == kind)
    }
}

#[test]
fn the_key_lives_as_long_as_a_device_and_addresses_are_reused() {
    let mut home = Home::new();
    assert_eq!(gateway(&home.0), None);
    assert!(home.add(new_device("Ann's phone", 1)).unwrap());
    assert!(!home.add(new_device("Ann's phone", 1)).unwrap(), "a retry");
    let first = status(&home.0, &Contacts::new(), at(0));
    assert_eq!(first.public_name.as_deref(), Some("vpn.example.org"));
    home.add(NewDevice {
        reaches_lan: true,
        public_name: None,
        ..new_device("laptop", 2)
    })
    .unwrap();
    home.ask(RemoteChange::Revoke("Ann's phone".to_owned()), 0)
        .unwrap();
    home.add(new_device("tablet", 3)).unwrap();
    let peers = gateway(&home.0).unwrap().vpn.unwrap().peers;
    let peers = Vec::from_iter(peers.iter().map(|peer| (peer.address.octets()[3], peer.lan)));
    assert_eq!(peers, [(3, "192.168.1.0/24".parse().ok()), (2, None)]);
    assert_eq!(
        status(&home.0, &Contacts::new(), at(0)).public_key,
        first.public_key
    );
    for name in ["laptop", "tablet"] {
        home.ask(RemoteChange::Revoke(name.to_owned()), 0).unwrap();
    }
    assert_eq!((gateway(&home.0), &stored(&home.0).unwrap().key), (None, &None));
}

#[test]
fn a_device_that_could_not_work_is_refused_with_the_reason() {
    let mut home = Home::new();
    let refusal = |result: Result<bool, Error>, part: &str| {
        let text = result.unwrap_err().to_string();
        assert!(text.contains(part), "{text}");
    };
    let named = |name: Option<&str>| NewDevice {
        public_name: name.map(str::to_owned),
        ..new_device("phone", 1)
    };
    refusal(home.add(named(None)), "--public-name");
    refusal(home.add(named(Some("a.org\nPostUp = x"))), "invalid public name");
    refusal(home.add(new_device("..", 1)), "invalid device name");
    refusal(
        home.ask(RemoteChange::Add(Box::new(new_device("phone", 1)), None), 0),
        "bramble address set",
    );
    refusal(
        Home::with_lan("172.29.0.0/16").add(new_device("phone", 1)),
        "overlaps",
    );
    home.add(new_device("phone", 1)).unwrap();
    refusal(home.add(new_device("phone", 2)), "already");
    refusal(home.add(new_device("tablet", 1)), "already");
    refusal(
        home.ask(RemoteChange::Revoke("tablet".to_owned()), 0),
        "no device",
    );
}

#[test]
fn a_contact_is_stored_once_an_hour_and_survives_a_clock_that_jumps() {
    let mut home = Home::new();
    home.add(new_device("phone", 1)).unwrap();
    let ago = |seconds| Contacts::from([(WireguardKey([1; 32]), seconds)]);
    let mut report = |age, now| home.ask(RemoteChange::Contacts(ago(age)), now).unwrap();
    assert!(!report(1_700_000_000, 50), "a handshake in 1970");
    assert!(report(10, 100) && !report(10, 3000) && report(10, 4000));
    let shown = |contacts| status(&home.0, &contacts, at(5000)).devices[0].last_contact;
    assert_eq!(
        (shown(ago(5)), shown(Contacts::new())),
        (Some(at(4995)), Some(at(3990)))
    );
}

#[test]
fn a_lock_out_revokes_all_devices_and_stores_nothing_without_any() {
    let (mut home, mut changes) = (Home::new(), Transaction::new());
    revoke_all(&home.0, &mut changes, at(0));
    assert!(changes.is_empty());
    home.add(new_device("phone", 1)).unwrap();
    revoke_all(&home.0, &mut changes, at(0));
    home.commit(&changes);
    assert_eq!(gateway(&home.0), None);
}

#[test]
fn second_names_exist_where_they_can_be_resolved_and_yield_to_labels() {
    let mut home = Home::new();
    home.add_service("photos", "a", "b");
    home.add_service("wiki", "a", "b");
    home.add_service("wiki.internal", "a", "b");
    assert_eq!(home.names(), "photos.local wiki.internal wiki.local");
    home.add(new_device("phone", 1)).unwrap();
    assert_eq!(
        home.names(),
        "photos.internal photos.local wiki.internal wiki.local"
    );
    home.add_domain("example.org");
    assert!(
        home.names()
            .starts_with("photos.example.org photos.internal photos.local wiki.example.org")
    );
}

#[test]
fn only_a_name_in_the_providers_domain_is_kept_current() {
    for (domain, is_kept) in [("example.org", true), ("ample.org", false)] {
        let mut home = Home::new();
        home.add(new_device("phone", 1)).unwrap();
        home.add_domain(domain);
        assert_eq!(dynamic_dns(&home.0).is_some(), is_kept);
        let (name, error) = ("vpn.example.org".to_owned(), Some("refused".to_owned()));
        home.ask(
            RemoteChange::Record(AddressRecord {
                name,
                address: None,
                error,
            }),
            0,
        )
        .unwrap();
        assert_eq!(home.has(ConditionKind::DynamicDns), is_kept);
    }
}

#[test]
fn what_is_missing_is_a_condition() {
    let mut home = Home::new();
    let kinds = [ConditionKind::Vpn, ConditionKind::NoSignInPassword];
    assert_eq!(kinds.map(|kind| home.has(kind)), [false, false]);
    home.add(new_device("phone", 1)).unwrap();
    home.add_service("wiki", "bramble.sign_in", "true");
    assert_eq!(kinds.map(|kind| home.has(kind)), [true, true]);
}
