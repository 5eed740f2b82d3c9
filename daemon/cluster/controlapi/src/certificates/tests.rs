use super::orders::{Progress, record};
use super::*;
use crate::ClusterView;
use model::errdefs::Error;
use model::https::{AcmeSettings, DnsProvider, DnsSettings, Source};
use model::{ConditionKind, Hidden, Node, NodeRole, Protocol, Service, Severity};
use std::collections::BTreeMap;
use std::time::Duration;

const MINUTE: u64 = 60;
const DAY: u64 = 24 * 60 * MINUTE;

/// A store and a clock. Each plan is made by a new leader, which knows only the store.
struct Cluster {
    view: View,
    now: Timestamp,
}

fn acme(domain: Option<&str>) -> AcmeSettings {
    AcmeSettings {
        directory: "https://acme.test/dir".to_owned(),
        dns: domain.map(|domain| DnsSettings {
            domain: domain.to_owned(),
            provider: DnsProvider::Cloudflare,
            secret: Some(Hidden::new("t0ken".to_owned())),
            ..DnsSettings::default()
        }),
        ..AcmeSettings::default()
    }
}

impl Cluster {
    fn with_routes(names: &str) -> Self {
        let now = pki::build_time() + Duration::from_secs(400 * DAY);
        let view = View::default();
        let mut cluster = Self { view, now };
        cluster.set_routes(names);
        cluster
    }

    fn with_acme(names: &str, domain: Option<&str>) -> Self {
        let mut cluster = Self::with_routes(names);
        cluster.ask(HttpsChange::SetAcme(Box::new(acme(domain)))).unwrap();
        cluster
    }

    fn set_routes(&mut self, names: &str) {
        let old = self.view.services().next().cloned();
        if let Some(old) = old {
            self.commit(Transaction::new().remove(Service::clone(&old)));
        }
        let mut service = Service::default();
        if !names.is_empty() {
            service
                .spec
                .labels
                .insert("bramble.route".to_owned(), names.to_owned());
        }
        self.commit(Transaction::new().create(service));
    }

    fn commit(&mut self, changes: &Transaction) {
        self.view = self.view.apply(self.view.index() + 1, changes).unwrap();
    }

    fn ask(&mut self, change: HttpsChange) -> Result<(), Error> {
        let changes = change.decide(&self.view, self.now)?;
        self.commit(&changes);
        Ok(())
    }

    fn step(&mut self) -> Plan {
        let plan = plan(&self.view, &BTreeMap::new(), self.now).unwrap();
        self.commit(&plan.changes);
        plan
    }

    /// Lets time pass, and returns the names that are then ordered.
    fn after(&mut self, seconds: u64) -> Vec<String> {
        self.now += Duration::from_secs(seconds);
        self.step().orders.into_iter().map(|order| order.name).collect()
    }

    fn record(&mut self, progress: &Progress) {
        let changes = record(&self.view, wanted::acme(&self.view).unwrap(), progress, self.now);
        self.commit(&changes);
    }

    /// Completes an order with a certificate for 90 days from `start`.
    fn issue(&mut self, name: &str, start: Timestamp) {
        let issued = KeyedCertificate {
            key: Hidden::new("PRIVATE KEY".to_owned()),
            not_before: start,
            not_after: start + Duration::from_secs(90 * DAY),
            obtained_at: self.now,
            ..KeyedCertificate::default()
        };
        self.record(&Progress::Issued(name.to_owned(), Box::new(issued)));
    }

    fn fail(&mut self, name: &str, retry_after: u64) {
        self.record(&Progress::Failed {
            name: name.to_owned(),
            error: "refused".to_owned(),
            retry_after: Duration::from_secs(retry_after),
        });
    }

    fn served(&self) -> Vec<String> {
        served(&self.view)
            .certificates
            .into_iter()
            .flat_map(|one| one.names)
            .collect()
    }

    fn authority(&self) -> String {
        status(&self.view, self.now).authority.unwrap().fingerprint
    }

    fn conditions(&self) -> Vec<(ConditionKind, Severity)> {
        let cluster = ClusterView {
            view: self.view.clone(),
            now: self.now,
            ..ClusterView::default()
        };
        let all = crate::conditions::all(&cluster, &mut rand::rng()).into_iter();
        let own = all.filter(|one| one.subject == model::Subject::cluster());
        own.map(|one| (one.kind, one.severity)).collect()
    }
}

#[test]
fn nothing_is_stored_until_a_route_has_a_source() {
    for (routes, conditions) in [
        ("", vec![]),
        (
            "a.example.org",
            vec![(ConditionKind::NoCertificate, Severity::Hint)],
        ),
    ] {
        let mut cluster = Cluster::with_routes(routes);
        let plan = cluster.step();
        assert!(plan.changes.is_empty() && plan.wake_at.is_none() && !plan.registers);
        assert_eq!(cluster.conditions(), conditions);
    }
}

#[test]
fn one_authority_signs_and_renews_all_private_names() {
    let mut cluster = Cluster::with_routes("photos,nas.home.arpa");
    cluster.step();
    assert_eq!(cluster.served(), ["nas.home.arpa", "photos.local"]);
    let authority = cluster.authority();
    cluster.set_routes("photos,tv");
    cluster.step();
    assert_eq!(cluster.served(), ["photos.local", "tv.local"]);
    let (first, due) = (served(&cluster.view), cluster.step().wake_at.unwrap());
    assert_eq!(due.duration_since(cluster.now).as_hours() / 24, 233);
    cluster.now = due;
    assert_eq!(cluster.step().changes.changes.len(), 2);
    assert_ne!(served(&cluster.view), first);
    assert_eq!(
        (cluster.authority(), cluster.conditions()),
        (authority.clone(), vec![])
    );
    cluster.ask(HttpsChange::ReplaceAuthority).unwrap();
    assert_eq!(cluster.step().changes.changes.len(), 3);
    assert_ne!(cluster.authority(), authority);
    cluster.after(7200 * DAY);
    assert_eq!(
        cluster.conditions(),
        [(ConditionKind::AuthorityExpiring, Severity::Warning)]
    );
}

#[test]
fn nothing_is_issued_by_a_clock_in_1970() {
    let mut cluster = Cluster::with_acme("photos,a.example.org", None);
    let today = cluster.now;
    for now in [Timestamp::UNIX_EPOCH, pki::build_time()] {
        cluster.now = now;
        let plan = cluster.step();
        assert!(plan.changes.is_empty() && !plan.registers && plan.wake_at.is_some());
        assert_eq!(
            cluster.conditions(),
            [(ConditionKind::CertificateFailed, Severity::Warning)]
        );
    }
    cluster.now = today;
    assert_eq!(cluster.after(0), ["a.example.org"]);
    assert_eq!(cluster.served(), ["photos.local"]);
}

#[test]
fn a_clock_that_was_ahead_causes_no_flood_and_leaves_no_damage() {
    let mut cluster = Cluster::with_acme("photos,a.example.org,b.example.org", None);
    let today = cluster.now;
    cluster.after(365 * DAY);
    cluster.issue("a.example.org", today);
    cluster.fail("b.example.org", 0);
    assert!(cluster.after(MINUTE).is_empty());
    cluster.now = today;
    assert_eq!(cluster.after(0), ["b.example.org"]);
    let local = cluster.view.certificate("photos.local").unwrap();
    assert!(local.issued.as_ref().unwrap().not_before < today);
    assert!(cluster.after(60 * DAY).contains(&"a.example.org".to_owned()));
}

#[test]
fn a_manager_of_an_older_release_pauses_certificates() {
    let mut cluster = Cluster::with_routes("photos");
    let mut manager = Node::default();
    (manager.spec.role, manager.description.protocol) = (NodeRole::Manager, Some(Protocol::V1));
    cluster.commit(Transaction::new().create(manager));
    assert!(cluster.step().changes.is_empty());
    assert!(
        status(&cluster.view, cluster.now)
            .paused
            .unwrap()
            .contains("older release")
    );
    assert!(cluster.ask(HttpsChange::SetAcme(Box::new(acme(None)))).is_err());
}

#[test]
fn names_in_the_domain_share_wildcards_and_take_turns() {
    let routes = "a.example.org,b.example.org,example.org,x.y.example.org,notexample.org,tv";
    let mut cluster = Cluster::with_acme(routes, Some("*.Example.org."));
    let expected = [
        ("*.example.org", Source::Dns01),
        ("*.y.example.org", Source::Dns01),
        ("example.org", Source::Dns01),
        ("notexample.org", Source::Http01),
        ("tv.local", Source::Local),
    ];
    assert_eq!(
        wanted::all(&cluster.view),
        expected.map(|(name, source)| (name.to_owned(), source)).into()
    );
    assert_eq!(cluster.after(0), ["*.example.org", "notexample.org"]);
    let running = BTreeMap::from([("*.example.org".to_owned(), Source::Dns01)]);
    assert!(
        plan(&cluster.view, &running, cluster.now)
            .unwrap()
            .orders
            .is_empty()
    );
    cluster.fail("*.example.org", 0);
    assert_eq!(cluster.after(0), ["*.y.example.org"]);
}

#[test]
fn failures_back_off_across_leaders_and_removals_of_the_route() {
    let mut cluster = Cluster::with_acme("a.example.org", None);
    assert_eq!(cluster.after(0).len(), 1);
    for (demanded, minutes) in [
        (0, 5),
        (0, 10),
        (0, 20),
        (DAY, 24 * 60),
        (u64::MAX, 7 * 24 * 60),
        (0, 160),
    ] {
        cluster.fail("a.example.org", demanded);
        assert_eq!(
            cluster.conditions(),
            [(ConditionKind::CertificateFailed, Severity::Warning)]
        );
        cluster.set_routes("");
        cluster.step();
        cluster.set_routes("a.example.org");
        assert!(cluster.after(minutes * MINUTE - 1).is_empty());
        assert_eq!(cluster.after(1).len(), 1, "{minutes}");
    }
    cluster.fail("a.example.org", 0);
    cluster
        .ask(HttpsChange::Renew("a.example.org".to_owned()))
        .unwrap();
    assert_eq!(cluster.after(0).len(), 1);
    assert!(
        cluster
            .ask(HttpsChange::Renew("b.example.org".to_owned()))
            .is_err()
    );
}

#[test]
fn the_next_leader_repeats_an_interrupted_order() {
    let mut cluster = Cluster::with_acme("a.example.org", None);
    cluster.step();
    let challenge = Challenge::Http {
        token: "t".to_owned(),
        authorization: "t.k".to_owned(),
    };
    cluster.record(&Progress::Challenged(
        "a.example.org".to_owned(),
        challenge.clone(),
    ));
    assert_eq!(served(&cluster.view).challenges["t"], "t.k");
    assert!(cluster.after(1).is_empty());
    cluster.now += Duration::from_secs(1);
    assert_eq!(cluster.step().orders[0].leftover, Some(challenge));
    cluster.issue("a.example.org", cluster.now);
    assert!(served(&cluster.view).challenges.is_empty());
}

#[test]
fn a_certificate_is_renewed_after_two_thirds_and_reported_before_it_expires() {
    let mut cluster = Cluster::with_acme("a.example.org", None);
    cluster.issue("a.example.org", cluster.now);
    assert!(cluster.after(60 * DAY - 1).is_empty());
    assert_eq!(cluster.after(1), ["a.example.org"]);
    cluster.ask(HttpsChange::StopAcme).unwrap();
    assert!(cluster.after(14 * DAY).is_empty() && cluster.conditions().is_empty());
    cluster.after(DAY);
    assert_eq!(
        cluster.conditions(),
        [(ConditionKind::CertificateExpiring, Severity::Warning)]
    );
    assert_eq!(cluster.served(), ["a.example.org"]);
    cluster.now += Duration::from_secs(15 * DAY);
    assert_eq!(
        cluster.conditions(),
        [(ConditionKind::CertificateExpiring, Severity::Critical)]
    );
    cluster.step();
    assert!(cluster.served().is_empty());
}

#[test]
fn another_server_gets_a_new_account_and_new_orders() {
    let mut cluster = Cluster::with_acme("a.example.org", None);
    cluster.record(&Progress::Registered(Hidden::new("key".to_owned())));
    cluster.issue("a.example.org", cluster.now);
    assert!(!cluster.step().registers);
    let other = AcmeSettings {
        directory: "https://other.test/dir".to_owned(),
        ..acme(None)
    };
    cluster.ask(HttpsChange::SetAcme(Box::new(other))).unwrap();
    let late = Progress::Registered(Hidden::new("key".to_owned()));
    assert!(record(&cluster.view, &acme(None), &late, cluster.now).is_empty());
    let plan = cluster.step();
    assert!(plan.registers && plan.orders.len() == 1);
    assert_eq!(cluster.served(), ["a.example.org"]);
}

#[test]
fn the_status_has_no_secrets_and_a_lock_out_replaces_all_keys() {
    let mut cluster = Cluster::with_acme("tv,a.example.org", Some("example.org"));
    cluster.step();
    cluster.record(&Progress::Registered(Hidden::new("PRIVATE KEY".to_owned())));
    cluster.issue("*.example.org", cluster.now);
    let shown = serde_json::to_string(&status(&cluster.view, cluster.now)).unwrap();
    assert!(
        !shown.contains("t0ken") && !shown.contains("PRIVATE KEY"),
        "{shown}"
    );
    let (authority, mut changes) = (cluster.authority(), Transaction::new());
    replace_keys(&cluster.view, &mut changes, cluster.now);
    cluster.commit(&changes);
    let plan = cluster.step();
    assert!(plan.registers && plan.orders.len() == 1);
    assert_ne!(cluster.authority(), authority);
}

#[test]
fn bad_settings_are_explained() {
    use serde_json::json;
    let dns = |provider: &str, domain: &str, secret: &str| json!({ "Provider": provider, "Domain": domain, "Secret": secret });
    let tsig = |secret: &str, algorithm: &str| json!({ "Domain": "a.test", "Server": "ns", "KeyName": "k", "Secret": secret, "KeyAlgorithm": algorithm });
    for (field, value, problem) in [
        ("Directory", json!("http://acme.test"), "invalid ACME directory"),
        ("Directory", json!("https://ann:pw@acme.test"), "no login"),
        ("Email", json!("ann"), "invalid email"),
        ("Root", json!("text"), "invalid root"),
        ("Dns", dns("cloudflare", "home.local", "t"), "invalid domain"),
        ("Dns", dns("cloudflare", "a.test/x", "t"), "invalid domain"),
        ("Dns", dns("cloudflare", "a.test", "two\nlines"), "invalid secret"),
        ("Dns", dns("duckdns", "a.test", "t"), "myhome.duckdns.org"),
        ("Dns", dns("rfc2136", "a.test", "AAAA"), "--dns-server"),
        ("Dns", tsig("!", "hmac-sha512"), "base 64"),
        ("Dns", tsig("AAAA", "hmac-md5"), "invalid key algorithm"),
    ] {
        let mut settings = json!(acme(None));
        settings[field] = value;
        let change = HttpsChange::SetAcme(serde_json::from_value(settings).unwrap());
        let error = Cluster::with_routes("").ask(change).unwrap_err().to_string();
        assert!(error.contains(problem), "{problem}: {error}");
    }
}

#[test]
fn a_certificate_is_renewed_early_if_the_server_asks() {
    let name = "a.example.org";
    // The certificate's age, the certificate that the server means, and the delay that it suggests.
    for (age, chain, delay, orders) in [
        (DAY, "", 0, 1),
        (DAY, "", DAY, 0),
        (DAY, "older", 0, 0),
        (MINUTE, "", 0, 0),
    ] {
        let mut cluster = Cluster::with_acme(name, None);
        cluster.issue(name, cluster.now);
        assert!(cluster.after(age).is_empty());
        let from = cluster.now + Duration::from_secs(delay);
        cluster.record(&Progress::RenewalTime {
            name: name.to_owned(),
            chain: chain.to_owned(),
            from,
        });
        assert_eq!(cluster.after(0).len(), orders, "{age} {chain} {delay}");
    }
}
