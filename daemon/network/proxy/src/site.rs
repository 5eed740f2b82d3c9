//! The table in force, ready for requests.

use crate::backends::{Backend, Backends};
use crate::certificates::Certificates;
use crate::connector::{Connector, Mode};
use crate::sign_in::SignIn;
use crate::table::{Guard, HostedApp, Update};
use guestpages::Face;
use model::household::Availability;
use model::route::{Reach, TrustedProxies};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The route of a name.
struct Host {
    reach: Reach,
    backends: Backends,
    guard: Option<Guard>,
    app: Option<HostedApp>,
}

/// The table in force. Requests keep the site that they began with.
#[derive(Default)]
pub struct Site {
    hosts: HashMap<String, Host>,
    pub sign_in: Arc<SignIn>,
    pub has_tokens: bool,
    pub proxies: TrustedProxies,
    pub fallback: Option<Backends>,
    pub certificates: Arc<Certificates>,
    pub challenges: Arc<BTreeMap<String, String>>,
}

impl Site {
    /// The site after an update, and the problems of its certificates. Backends that stay keep their idle connections.
    pub fn updated(&self, update: Update) -> (Self, Vec<String>) {
        let all = self.hosts.values().flat_map(|host| host.backends.all());
        let mut known: HashMap<Connector, Arc<Backend>> =
            all.map(|one| (one.connector, one.clone())).collect();
        let mut backend = |address, may_sleep: bool| {
            let mode = if may_sleep { Mode::Wake } else { Mode::Plain };
            let connector = Connector { address, mode };
            known
                .entry(connector)
                .or_insert_with(|| Backend::new(connector))
                .clone()
        };
        let mut hosts = HashMap::new();
        for (name, host) in update.hosts {
            let before = self.hosts.get(&name).map(|host| &host.backends);
            let all = host
                .backends
                .iter()
                .map(|address| backend(*address, host.may_sleep));
            let backends = Backends::new(all.collect(), before);
            hosts.insert(
                name,
                Host {
                    reach: host.reach,
                    backends,
                    guard: host.sign_in,
                    app: host.app,
                },
            );
        }
        let fallback = update
            .fallback
            .map(|address| Backends::new(vec![backend(address, false)], self.fallback.as_ref()));
        let ((certificates, problems), challenges) = match update.https {
            Some(https) => (
                Certificates::parse(&https.certificates),
                Arc::new(https.challenges),
            ),
            None => ((self.certificates.clone(), Vec::new()), self.challenges.clone()),
        };
        let has_tokens = !update.tokens.is_empty();
        self.sign_in
            .update(update.password, update.tokens, &update.signed_out);
        let site = Self {
            hosts,
            sign_in: self.sign_in.clone(),
            has_tokens,
            proxies: update.proxies,
            fallback,
            certificates,
            challenges,
        };
        (site, problems)
    }

    /// The backends of a name, if its route answers such a client.
    pub fn backends(&self, name: &str, is_on_lan: bool) -> Option<&Backends> {
        let host = self.hosts.get(name)?;
        (is_on_lan || host.reach == Reach::Internet).then_some(&host.backends)
    }

    fn app(&self, name: &str) -> Option<&HostedApp> {
        self.hosts.get(name)?.app.as_ref()
    }

    /// The face of a name's app. A stranger sees only the name: a title would tell which program is behind the route.
    pub fn face(&self, name: &str, is_known_visitor: bool) -> Face {
        let app = self.app(name).filter(|_| is_known_visitor);
        app.and_then(|app| app.face.clone())
            .unwrap_or_else(|| Face::plain(name))
    }

    /// The leader's last word on a name's app.
    pub fn availability(&self, name: &str) -> Availability {
        self.app(name).map(|app| app.availability).unwrap_or_default()
    }

    /// The sign-in of a name.
    pub fn guard(&self, name: &str) -> Option<&Guard> {
        self.hosts.get(name)?.guard.as_ref()
    }

    /// The names with a sign-in that belong to the same app as `guard`, and answer such a client.
    pub fn guarded_names(&self, guard: &Guard, is_on_lan: bool) -> Vec<&str> {
        let is_same_app = |other: &Guard| other.app.is_some() && other.app == guard.app;
        let names = self.hosts.keys().map(String::as_str);
        names
            .filter(|name| {
                self.guard(name).is_some_and(is_same_app) && self.backends(name, is_on_lan).is_some()
            })
            .collect()
    }

    /// True if anything is served to clients outside the LAN.
    pub fn is_public(&self) -> bool {
        !self.challenges.is_empty() || self.hosts.values().any(|host| host.reach == Reach::Internet)
    }
}
