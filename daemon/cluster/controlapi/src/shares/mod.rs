//! Users' changes of shares, and what users see of them.

mod conditions;

pub(crate) use conditions::{conditions, explains};

use crate::ClusterView;
use management::ShareStatus;
use model::errdefs::{Error, Reason};
use model::{Labels, MAX_SHARES, Share, ShareFault, ShareSource, Timestamp};
use state::{Format, Transaction, View};
use std::collections::{BTreeMap, BTreeSet};

/// A change of the share that has a certain name.
#[derive(Clone, Debug)]
pub enum ShareChange {
    /// Adds it.
    Add(ShareSource),
    /// Gives it another source.
    Set(ShareSource),
    /// Adds or changes it by Docker's volume options, with the volume's labels.
    Declare(ShareSource, Labels),
    /// Removes it.
    Remove,
}

impl ShareChange {
    pub(crate) fn decide(self, view: &View, name: &str, now: Timestamp) -> Result<Transaction, Error> {
        let mut transaction = Transaction::new();
        let Some(mut share) = view.share(name).map(|share| Share::clone(share)) else {
            let (source, labels) = match self {
                Self::Add(source) => (source, Labels::new()),
                Self::Declare(source, labels) => (source, labels),
                Self::Set(_) | Self::Remove => return Err(no_such_share(name)),
            };
            check_new(view, name)?;
            transaction.create(Share::new(name, source, labels, now));
            return Ok(transaction);
        };

        let revision = share.revision;
        match self {
            Self::Add(_) => {
                let text = format!(
                    "the share {name} exists already: choose another name, or change it with bramble share set"
                );
                return Err(Error::Conflict(text).because(Reason::AlreadyExists));
            }
            Self::Remove => {
                check_unused(view, name)?;
                crate::backup_places::check_not_on_share(view, name)?;
                transaction.remove(share);
                return Ok(transaction);
            }
            Self::Set(source) => share.set_source(source),
            Self::Declare(source, _) => {
                let address = share.source.address();
                if let Some(user) = users(view, name).first().filter(|_| source.address() != address) {
                    return Err(Error::Conflict(format!(
                        "create {name}: {user} uses that share at {address}. Choose another name, or change the share: bramble share set \
                         {name} --address ADDRESS"
                    )));
                }
                plan::shares::redeclare(&mut share, source);
            }
        }

        if share.revision != revision {
            share.meta.updated_at = now;
            transaction.update(share);
        }
        Ok(transaction)
    }
}

/// The error for a missing share.
pub fn no_such_share(name: &str) -> Error {
    Error::NotFound(format!("there is no share {name}: see bramble share ls"))
}

fn check_new(view: &View, name: &str) -> Result<(), Error> {
    model::check_volume_name(name).map_err(|text| Error::Invalid(text).because(Reason::InvalidName))?;
    crate::releases::all_read(view, Format::Facts, "shares")?;
    if view.shares().count() >= MAX_SHARES {
        return Err(Error::Conflict(format!(
            "the cluster has {MAX_SHARES} shares, which is the limit: remove one"
        )));
    }

    let local = view.local_volume(name).and_then(|volume| volume.primary());
    let owner = match local {
        Some(copy) => format!("a volume on {} that has files", copy.board),
        None if view.volumes().any(|volume| volume.spec.name == name) => "a replicated volume".to_owned(),
        None => return Ok(()),
    };
    Err(
        Error::Conflict(format!("{name} is the name of {owner}: choose another name"))
            .because(Reason::AlreadyExists),
    )
}

fn check_unused(view: &View, name: &str) -> Result<(), Error> {
    let users = users(view, name);
    if users.is_empty() {
        return Ok(());
    }
    Err(Error::Conflict(format!(
        "remove {name}: volume is in use - [{}]",
        users.join(", ")
    ))
    .because(Reason::VolumeInUse))
}

/// The apps and containers that mount a share.
fn users(view: &View, name: &str) -> Vec<String> {
    let apps: BTreeSet<&str> = view.users_of_volume(name).map(|service| service.app()).collect();
    apps.into_iter().map(str::to_owned).collect()
}

/// The faults that boards with a session report for a share, by the boards' names.
fn faults(cluster: &ClusterView, name: &str) -> BTreeMap<String, ShareFault> {
    let inventories = cluster
        .reports
        .inventories
        .iter()
        .filter(|(node, _)| !cluster.reports.is_down(node));
    let faults = inventories.filter_map(|(node, inventory)| {
        let fault = inventory.share_faults.get(name)?.clone();
        Some((cluster.view.node(node)?.description.hostname.clone(), fault))
    });
    faults.collect()
}

/// A share as users see it, if it had this source.
pub(crate) fn status(cluster: &ClusterView, name: &str, source: &ShareSource) -> ShareStatus {
    ShareStatus {
        name: name.to_owned(),
        protocol: source.protocol(),
        address: source.address(),
        user: source.user(),
        has_password: source.password.is_some(),
        options: source.options.clone(),
        users: users(&cluster.view, name),
        has_backups: crate::backup_places::check_not_on_share(&cluster.view, name).is_err(),
        faults: faults(cluster, name),
    }
}
