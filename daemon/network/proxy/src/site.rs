//! The table in force, ready for requests.

use crate::backends::{Backend, Backends};
use crate::certificates::Certificates;
use crate::sign_in::SignIn;
use crate::table::Update;
use model::route::{Reach, TrustedProxies};
use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;

/// The table in force. Requests keep the site that they began with.
#[derive(Default)]
pub struct Site {
    pub hosts: HashMap<String, (Reach, Backends)>,
    /// The names with a sign-in, each with the paths that are exempt.
    pub guarded: HashMap<String, Vec<String>>,
    pub sign_in: SignIn,
    pub proxies: TrustedProxies,
    pub fallback: Option<Backends>,
    pub certificates: Arc<Certificates>,
    pub challenges: Arc<BTreeMap<String, String>>,
}

impl Site {
    /// The site after an update, and the problems of its certificates. Backends that stay keep their idle connections.
    pub fn updated(&self, update: Update) -> (Self, Vec<String>) {
        let all = self.hosts.values().flat_map(|(_, backends)| backends.all());
        let mut known: HashMap<SocketAddr, Arc<Backend>> =
            all.map(|one| (one.address, one.clone())).collect();
        let mut backend = |address| {
            known
                .entry(address)
                .or_insert_with(|| Backend::new(address))
                .clone()
        };
        let (mut hosts, mut guarded) = (HashMap::new(), HashMap::new());
        for (name, host) in update.hosts {
            let before = self.hosts.get(&name).map(|(_, backends)| backends);
            let backends = Backends::new(host.backends.into_iter().map(&mut backend).collect(), before);
            guarded.extend(host.sign_in.map(|paths| (name.clone(), paths)));
            hosts.insert(name, (host.reach, backends));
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
            guarded,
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
        let (reach, backends) = self.hosts.get(name)?;
        (is_on_lan || *reach == Reach::Internet).then_some(backends)
    }

    /// True if anything is served to clients outside the LAN.
    pub fn is_public(&self) -> bool {
        !self.challenges.is_empty() || self.hosts.values().any(|(reach, _)| *reach == Reach::Internet)
    }
}
