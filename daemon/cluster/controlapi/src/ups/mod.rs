//! The cluster's UPS: its setting and login, what the boards are told, and the conditions that they report as one.
//!
//! Every board reads the NUT server and decides for itself ([`Watch`]), as an outage may take the leader or the quorum first.

mod conditions;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use conditions::{is_about_ups, unite};
pub use watch::Watch;

use crate::cluster::{self, Rotate};
use crate::{ClusterView, releases, secrets_configs};
use model::errdefs::Error;
use model::settings::{UPS, UPS_RESUMED};
use model::ups::{Dependants, SECRET, UpsAddress, UpsLogin, UpsOrder, UpsStatus};
use model::{NodeId, Secret, SecretId, Service, Timestamp};
use plan::Power;
use rand::Rng;
use spec::Ordered;
use state::{Format, Kind as _, Transaction, View};
use std::collections::BTreeSet;

/// A change of the cluster's UPS.
#[derive(Clone, Debug)]
pub enum UpsChange {
    /// Has the boards watch this UPS.
    Set(UpsAddress, Option<UpsLogin>),
    /// Ends the watch.
    Remove,
    /// Tells the boards that the power is back.
    Resume,
}

impl UpsChange {
    pub(crate) fn decide(
        self,
        view: &View,
        now: Timestamp,
        rng: &mut impl Rng,
    ) -> Result<Transaction, Error> {
        let old = view.cluster().ok_or_else(|| Error::not_found("the cluster"))?;
        let mut settings = old.spec.clone();

        let mut transaction = match self {
            Self::Set(address, login) => {
                // An older leader would not pass the setting on, and the boards would forget it.
                releases::all_read(view, Format::Facts, "the settings of a UPS")?;
                UPS.set(&mut settings, Some(address));
                store_login(view, login, now, rng)?
            }
            Self::Remove => {
                UPS.set(&mut settings, None);
                UPS_RESUMED.set(&mut settings, None);
                store_login(view, None, now, rng)?
            }
            Self::Resume if !UPS.is_set(&settings) => {
                return Err(Error::precondition(
                    "the cluster watches no UPS, so no app waits for one",
                ));
            }
            Self::Resume => {
                UPS_RESUMED.set(&mut settings, Some(now));
                Transaction::new()
            }
        };

        let update = cluster::update(view, old.meta.version, settings, Rotate::default(), now)?;
        transaction.changes.extend(update.changes);
        Ok(transaction)
    }
}

fn store_login(
    view: &View,
    login: Option<UpsLogin>,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Error> {
    match (login, view.secret_named(SECRET)) {
        (None, None) => Ok(Transaction::new()),
        (None, Some(old)) => secrets_configs::remove::<Secret>(view, old.id.as_str()),
        (Some(login), None) => {
            secrets_configs::create::<Secret>(view, SecretId::generate(rng).as_str(), login.secret(), now)
        }
        (Some(login), Some(old)) => {
            let mut new = old.clone();
            (new.spec, new.meta.updated_at) = (login.secret(), now);
            let mut transaction = Transaction::new();
            transaction.update(new);
            Ok(transaction)
        }
    }
}

fn login(view: &View) -> Option<UpsLogin> {
    UpsLogin::of_secret(&view.secret_named(SECRET)?.spec)
}

/// What boards need beside the UPS's address, and the boards that may know it; none without a UPS.
pub fn order(view: &View) -> Option<(UpsOrder, BTreeSet<NodeId>)> {
    view.setting(UPS)?;
    let order = UpsOrder {
        login: login(view),
        dependants: dependants(view),
    };

    let cluster = view.cluster().map(|cluster| &**cluster);
    let trusted = view.nodes().filter(|node| node.is_trusted_by(cluster));
    Some((order, trusted.map(|node| node.id.clone()).collect()))
}

/// True if two views with the same cluster and nodes have the same [`order`].
pub fn has_same_order(old: &View, new: &View) -> bool {
    let are_inputs_same =
        Service::table(old).ptr_eq(Service::table(new)) && Secret::table(old).ptr_eq(Secret::table(new));
    are_inputs_same || new.setting(UPS).is_none()
}

fn dependants(view: &View) -> Dependants {
    let services: Vec<_> = view.services().filter(|one| one.standalone.is_none()).collect();
    let ordered: Vec<_> = services
        .iter()
        .map(|one| Ordered::of_service(&one.spec))
        .collect();

    let mut dependants = Dependants::new();
    for (service, needs) in services.iter().zip(spec::dependency_order(&ordered)) {
        for needed in needs {
            let names = dependants.entry(services[needed].id.clone()).or_default();
            names.push(service.spec.name.clone());
        }
    }
    dependants
}

/// The UPS's status, without its reading, which no view has.
pub(crate) fn status(cluster: &ClusterView) -> UpsStatus {
    let Some(address) = cluster.view.setting(UPS) else {
        return UpsStatus::default();
    };
    let mut conditions = crate::conditions::of_boards(cluster);
    unite(cluster, &mut conditions);
    conditions.retain(is_about_ups);

    UpsStatus {
        address: Some(address.to_string()),
        user: login(&cluster.view).map(|login| login.user),
        are_apps_stopped: cluster.reports.power() == Power::Low,
        conditions,
        ..UpsStatus::default()
    }
}
