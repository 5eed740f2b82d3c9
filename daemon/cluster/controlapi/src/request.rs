//! Every change that a user can ask of the cluster, as a value.
//!
//! The Engine API builds a [`Request`], the leader turns it into a transaction with [`Request::decide`] and commits that. Callers choose the
//! ids of new objects, so a request needs no reply and a retried creation has no second effect.

use crate::alerts::AlertChange;
use crate::app_stores::StoreChange;
use crate::certificates::HttpsChange;
use crate::cluster::Rotate;
use crate::deployments::{self, Deployment, Refusal};
use crate::git_links::GitChange;
use crate::key_rotation::Keys;
use crate::remote::RemoteChange;
use crate::review::{self, Origin, Reviewed, Terms};
use crate::secrets_configs::Edit;
use crate::services::{ServiceRequest, SpecSource};
use crate::{
    access, apps, cluster, image_names, key_rotation, local_volumes, networks, nodes, operations,
    registry_logins, releases, services, standalone, versions, volumes,
};
use management::places::HoldRelease;
use management::{AppWish, OperationSpec};
use model::errdefs::Error;
use model::{
    AccessRole, ClusterSpec, Config, ConfigSpec, NameChange, NetworkAttachmentConfig, NetworkId, NetworkSpec,
    NodeId, NodeSpec, OperationId, ReplicatedVolumeSpec, Secret, SecretSpec, ServiceId, StandaloneChange,
    Timestamp, Version, VolumeId,
};
use plan::Reports;
use rand::Rng;
use state::{Change, Key, Transaction, View};

/// A change to the cluster. An update carries the version that the user last saw.
#[derive(Clone, Debug)]
pub enum Request {
    /// Updates the cluster's settings, and rotates tokens.
    UpdateCluster(Version, Box<ClusterSpec>, Rotate),
    /// Sets or removes the floating address.
    SetFloatingAddress(Option<model::FloatingSetting>),
    /// Replaces keys of the cluster.
    RotateKeys(Keys),
    /// Revokes the client certificate whose id has this prefix.
    RevokeAccess(String),
    /// Updates a node.
    UpdateNode(NodeId, Version, NodeSpec),
    /// Removes a node.
    RemoveNode {
        /// The node.
        id: NodeId,
        /// Removes the node even if it is up.
        force: bool,
    },
    /// Creates a service, and the replicated volumes that it mounts.
    CreateService(Box<ServiceRequest>),
    /// Updates a service, or rolls it back.
    UpdateService(ServiceId, Version, Box<ServiceRequest>, SpecSource),
    /// Removes a service.
    RemoveService(ServiceId, Origin),
    /// Deploys a version of an app.
    Deploy(Box<Deployment>),
    /// Changes the spec of the app with this name.
    ChangeApp(String, AppWish),
    /// Changes the link of the app with this name to a Git repository.
    Git(String, GitChange),
    /// Forgets a service's failed update.
    DismissAppFailure(ServiceId),
    /// Creates a network.
    CreateNetwork(NetworkId, Box<NetworkSpec>),
    /// Removes a network that no service uses.
    RemoveNetwork(NetworkId),
    /// Creates, updates or removes the secret with this id.
    Secret(String, Edit<SecretSpec>),
    /// Sets a place of backups; the id is for its secret, if the place is new.
    SetBackupPlace(String, Box<SecretSpec>),
    /// Lets held snapshots expire. The version is that of the first place's secret.
    ReleaseHolds(Version, HoldRelease),
    /// Sets the login to a registry; the id is for its secret, if the login is new.
    SetRegistryLogin(String, Box<SecretSpec>),
    /// Changes the app store with this name.
    AppStore(String, StoreChange),
    /// Creates, updates or removes the config with this id, for a user with this role.
    Config(String, Edit<ConfigSpec>, AccessRole),
    /// Changes a standalone container.
    ChangeContainer(ServiceId, ContainerChange),
    /// Removes a standalone container.
    RemoveContainer {
        /// The container's service.
        id: ServiceId,
        /// Removes its anonymous volumes too.
        volumes: bool,
    },
    /// Removes standalone containers in one transaction. Keeps their volumes, and skips containers that are gone.
    RemoveContainers(Vec<ServiceId>),
    /// Creates a replicated volume.
    CreateVolume(VolumeId, ReplicatedVolumeSpec),
    /// Updates a replicated volume.
    UpdateVolume(VolumeId, ReplicatedVolumeSpec),
    /// Continues with the outdated copy of a replicated volume on this board, because the other copy is lost.
    AcceptOutdatedCopy(VolumeId, String),
    /// Replaces a replicated volume whose copies are all lost.
    ReplaceLostVolume {
        /// The lost volume.
        lost: VolumeId,
        /// The volume that a backup was restored to. It gets the lost volume's name.
        new: VolumeId,
    },
    /// Moves a replicated volume and its tasks to this board. An empty name cancels the move.
    MoveVolume(VolumeId, String),
    /// Removes an unused replicated volume.
    RemoveVolume(VolumeId),
    /// Changes the share with this name.
    Share(String, crate::shares::ShareChange),
    /// Starts an operation.
    CreateOperation(OperationId, Box<OperationSpec>),
    /// Rolls an operation back.
    CancelOperation(OperationId),
    /// Makes this node's copy of a local volume or folder the valid one.
    UseCopy(String, NodeId),
    /// Lets the tasks of a local volume or folder start without its lost copies.
    StartEmpty(String),
    /// Gives a forgotten app its version and secrets back.
    RecallApp(Box<crate::saved_apps::SavedApp>),
    /// Changes image names for a node.
    ImageNames(NodeId, NameChange),
    /// Changes the certificates of routes, or their sources.
    Https(HttpsChange),
    /// Changes the UPS that the boards watch.
    Ups(crate::ups::UpsChange),
    /// Changes the settings or the log of alerts.
    Alerts(AlertChange),
    /// Changes the devices, or records their contacts or the public address.
    Remote(RemoteChange),
    /// Changes the boards' settings. The ID is for the operation that tries the change, if it needs one.
    BoardSettings(OperationId, Box<model::board_settings::SettingsChange>),
}

/// A change to a standalone container.
#[derive(Clone, Debug)]
pub enum ContainerChange {
    /// Renames it.
    Name(String),
    /// Changes its restart policy and limits.
    Settings(Box<StandaloneChange>),
    /// Connects it to a network.
    Connect(Box<NetworkAttachmentConfig>),
    /// Replaces its settings in a network that it is in.
    Reconnect(Box<NetworkAttachmentConfig>),
    /// Restores the limits and the restart policy of this earlier version of its task.
    RevertSettings(Box<model::Task>),
    /// Disconnects it from a network.
    Disconnect {
        /// The network's id, or the name of a predefined or removed network.
        network: NetworkId,
        /// Its board has said that it does not run.
        is_stopped: bool,
    },
}

/// How the leader commits a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitMode {
    /// The version checks of the transaction detect every conflict.
    Plain,
    /// Under the lock that the planner holds too, because the decision depends on objects that the transaction does not write: free ports and
    /// subnets, the managers' releases, a concurrent retry of the same creation.
    Claimed,
}

impl Request {
    /// The transaction that carries out the request.
    ///
    /// # Errors
    /// The reason why the request is refused.
    pub fn decide(
        self,
        view: &View,
        reports: &Reports,
        now: Timestamp,
        rng: &mut impl Rng,
    ) -> Result<Transaction, Error> {
        let reviewed = self.review(view, reports, now, rng);
        let reviewed = reviewed.map_err(|refusal| refusal.error)?;

        crate::imports::check(view, &reviewed.transaction)?;
        reviewed.into_agreed()
    }

    /// The transaction with its consequences for apps, whether or not the user has agreed to them.
    pub(crate) fn review(
        mut self,
        view: &View,
        reports: &Reports,
        now: Timestamp,
        rng: &mut impl Rng,
    ) -> Result<Reviewed, Refusal> {
        let terms = match &mut self {
            Self::CreateService(service) => Some(service.attribute(None)),
            // A rollback ignores the sent spec: the previous one comes back with the mark that it had.
            Self::UpdateService(id, _, service, _) => {
                Some(service.attribute(view.service(id).map(|old| &old.spec)))
            }
            Self::RemoveService(_, origin) => Some(Terms {
                origin: std::mem::take(origin),
                ..Terms::default()
            }),
            Self::Deploy(deployment) => Some(deployment.attribute(view)),
            _ => None,
        };
        let transaction = self.transaction(view, reports, now, rng)?;
        let terms = terms.or_else(|| Terms::of_unattributed(view, &transaction));
        let mut reviewed = review::apply((view, reports), transaction, terms, now, rng)?;
        plan::join_updates(view, reports, &mut reviewed.transaction, now, rng)?;
        releases::check(view, &reviewed.transaction)?;
        Ok(reviewed)
    }

    fn transaction(
        self,
        view: &View,
        reports: &Reports,
        now: Timestamp,
        rng: &mut impl Rng,
    ) -> Result<Transaction, Refusal> {
        let transaction = match self {
            Self::UpdateCluster(version, spec, rotate) => cluster::update(view, version, *spec, rotate, now),
            Self::SetFloatingAddress(address) => cluster::set_floating_address(view, address, now),
            Self::RotateKeys(keys) => key_rotation::rotate(view, keys, now),
            Self::RevokeAccess(id) => access::revoke(view, &id, now),
            Self::UpdateNode(id, version, spec) => nodes::update(view, &id, version, spec, now),
            Self::RemoveNode { id, force } => nodes::remove(view, reports, &id, force, now),
            Self::CreateService(service) => {
                let (mut transaction, _) = services::create(view, *service, now, rng)?;
                volumes::add_mounted(view, reports, &mut transaction, now, rng)?;
                Ok(transaction)
            }
            Self::UpdateService(id, version, service, source) => {
                let mut transaction = services::update(view, &id, version, *service, source, now)?;
                volumes::add_mounted(view, reports, &mut transaction, now, rng)?;
                Ok(transaction)
            }
            Self::RemoveService(id, _) => services::remove(view, &id),
            Self::Deploy(deployment) => Ok(deployments::decide(view, reports, *deployment, now, rng)?),
            Self::ChangeApp(name, wish) => apps::wish(view, &name, wish, now),
            Self::Git(name, change) => change.decide(view, &name, now),
            Self::DismissAppFailure(id) => apps::dismiss(view, &id, now),
            Self::CreateNetwork(id, spec) => networks::create(view, &id, *spec, now),
            Self::RemoveNetwork(id) => networks::remove(view, &id),
            Self::Secret(id, Edit::Remove) => registry_logins::remove_secret(view, &id),
            Self::AppStore(name, change) => change.decide(view, &name, now),
            Self::SetRegistryLogin(id, spec) => registry_logins::set(view, &id, *spec, now),
            Self::Secret(id, edit) => edit.decide::<Secret>(view, &id, now),
            Self::SetBackupPlace(id, spec) => crate::backup_places::set(view, &id, *spec, now),
            Self::ReleaseHolds(seen, wish) => crate::backup_places::release(view, seen, &wish, now),
            Self::Config(id, edit, role) => {
                versions::check_edit(view, &id, &edit, role)?;
                edit.decide::<Config>(view, &id, now)
            }
            Self::ChangeContainer(id, change) => match change {
                ContainerChange::Name(name) => standalone::rename(view, &id, &name, now),
                ContainerChange::Settings(change) => standalone::change(view, &id, &change, now),
                ContainerChange::RevertSettings(task) => standalone::revert_settings(view, &id, &task, now),
                ContainerChange::Connect(network) => standalone::connect(view, &id, *network, now),
                ContainerChange::Reconnect(network) => standalone::reconnect(view, &id, *network, now),
                ContainerChange::Disconnect { network, is_stopped } => {
                    standalone::disconnect(view, &id, network.as_str(), is_stopped, now)
                }
            },
            Self::RemoveContainer { id, volumes } => standalone::remove(view, &id, volumes),
            Self::RemoveContainers(ids) => Ok(standalone::remove_all(view, &ids)),
            Self::CreateVolume(id, spec) => volumes::create(view, reports, &id, spec, now, rng),
            Self::UpdateVolume(id, spec) => volumes::update(view, reports, &id, spec, now),
            Self::AcceptOutdatedCopy(id, board) => volumes::accept_outdated(view, reports, &id, &board, now),
            Self::ReplaceLostVolume { lost, new } => volumes::replace_lost(view, reports, &lost, &new, now),
            Self::MoveVolume(id, board) => volumes::move_to(view, reports, &id, &board, now, rng),
            Self::RemoveVolume(id) => volumes::remove(view, reports, &id),
            Self::CreateOperation(id, spec) => operations::create(view, reports, (&id, &*spec), now, rng),
            Self::Share(name, change) => change.decide(view, &name, now),
            Self::CancelOperation(id) => operations::cancel(view, &id, now),
            Self::UseCopy(name, node) => local_volumes::use_copy(view, reports, &name, &node, now),
            Self::StartEmpty(name) => local_volumes::start_empty(view, reports, &name, now),
            Self::RecallApp(saved) => saved.recall(view, now),
            Self::ImageNames(node, change) => image_names::change(view, &node, &change, now),
            Self::Https(change) => change.decide(view, now),
            Self::Ups(change) => change.decide(view, now, rng),
            Self::Alerts(change) => change.decide(view, now),
            Self::Remote(change) => change.decide(view, now, rng),
            Self::BoardSettings(id, change) => {
                crate::board_settings::change(view, reports, (&id, *change), now, rng)
            }
        }?;
        Ok(transaction)
    }

    /// How the leader commits the request. The match has no wildcard, so that each new request has to choose.
    pub fn commit_mode(&self) -> CommitMode {
        match self {
            Self::RotateKeys(_)
            | Self::UpdateNode(..)
            | Self::CreateService(_)
            | Self::UpdateService(..)
            | Self::Deploy(_)
            | Self::ChangeApp(..)
            | Self::Git(..)
            | Self::CreateNetwork(..)
            | Self::Secret(_, Edit::Create(_))
            | Self::SetBackupPlace(..)
            | Self::AppStore(..)
            | Self::SetRegistryLogin(..)
            | Self::Config(_, Edit::Create(_) | Edit::Update(..), _)
            | Self::CreateVolume(..)
            | Self::Share(..)
            | Self::Https(_)
            | Self::Ups(_)
            | Self::Alerts(_)
            | Self::Remote(_)
            | Self::BoardSettings(..)
            | Self::ImageNames(..)
            | Self::CreateOperation(..)
            | Self::CancelOperation(_)
            | Self::UseCopy(..)
            | Self::RecallApp(_)
            | Self::StartEmpty(_) => CommitMode::Claimed,
            Self::UpdateCluster(..)
            | Self::SetFloatingAddress(_)
            | Self::RevokeAccess(_)
            | Self::RemoveNode { .. }
            | Self::RemoveService(..)
            | Self::DismissAppFailure(_)
            | Self::RemoveNetwork(_)
            | Self::Secret(..)
            | Self::ReleaseHolds(..)
            | Self::Config(..)
            | Self::ChangeContainer(..)
            | Self::RemoveContainer { .. }
            | Self::RemoveContainers(_)
            | Self::UpdateVolume(..)
            | Self::AcceptOutdatedCopy(..)
            | Self::ReplaceLostVolume { .. }
            | Self::MoveVolume(..)
            | Self::RemoveVolume(_) => CommitMode::Plain,
        }
    }

    /// False if the request has to be decided again after `transaction`: the containers of a network may not fit into one transaction.
    pub fn is_completed_by(&self, transaction: &Transaction) -> bool {
        let removes_network = |change: &Change| matches!(change, Change::Remove(Key::Network(_), _));
        !matches!(self, Self::RemoveNetwork(_)) || transaction.changes.iter().any(removes_network)
    }
}
