//! The table in force, ready for requests.

use crate::backends::{Backend, Backends};
use crate::certificates::Certificates;
use crate::sign_in::SignIn;
use crate::table::Update;
use model::route::{Reach, TrustedProxies};
use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;

/// The route of a name.
struct Host {
    reach: Reach,
    backends: Backends,
    /// With a sign-in, the paths that are exempt.
    open_paths: Option<Vec<String>>,
}

/// The table in force. Requests keep the site that they began with.
#[derive(Default)]
pub struct Site {
    hosts: HashMap<String, Host>,
    pub sign_in: SignIn,
    pub proxies: TrustedProxies,
    pub fallback: Option<Backends>,
    pub certificates: Arc<Certificates>,
    pub challenges: Arc<BTreeMap<String, String>>,
}

impl Site {
    /// The site after an update, and the problems of its certificates. Backends that stay keep their idle connections.
    pub fn updated(&self, update: Update) -> (Self, Vec<String>) {
        let all = self.hosts.values().flat_map(|host| host.backends.all());
        let mut known: HashMap<SocketAddr, Arc<Backend>> =
            all.map(|one| (one.address, one.clone())).collect();
        let mut backend = |address| {
            known
                .entry(address)
                .or_insert_with(|| Backend::new(address))
                .clone()
        };
        let mut hosts = HashMap::new();
        for (name, host) in update.hosts {
            let before = self.hosts.get(&name).map(|host| &host.backends);
            let backends = Backends::new(host.backends.into_iter().map(&mut backend).collect(), before);
            hosts.insert(
                name,
                Host {
                    reach: host.reach,
                    backends,
                    open_paths: host.sign_in,
                },
            );
        }
        let fallback = update
            .fallback
            .map(|address| Backends::new(vec![backend(address)], self.fallback.as_ref()));
        let ((certificates, problems), challenges) = match update.https {
            Some(https) => (
                Certificates::parse(&https.certificates),
                Arc::new(https.challenges),
            ),
            None => ((self.certificates.clone(), Vec::new()), self.challenges.clone()),
        };
        let site = Self {
            hosts,
            sign_in: self.sign_in.updated(update.password),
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

    /// If a name has a sign-in, the paths that are exempt from it.
    pub fn open_paths(&self, name: &str) -> Option<&Vec<String>> {
        self.hosts.get(name)?.open_paths.as_ref()
    }

    /// True if anything is served to clients outside the LAN.
    pub fn is_public(&self) -> bool {
        !self.challenges.is_empty() || self.hosts.values().any(|host| host.reach == Reach::Internet)
    }
}
