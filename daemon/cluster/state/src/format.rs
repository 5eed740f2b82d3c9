//! Formats of the store. Each adds objects that earlier releases can't read, so the store takes those only once every manager reads them.

use crate::{Object, View};
use management::catalog::STORE_SECRET_PREFIX;
use management::{Action, BackupStep, Operation, OperationSpec, OperationState};
use model::{BackupPlace, ClusterKeys, Node, NodeRole, Protocol};
use std::sync::Arc;

/// A format, by the version byte that its log entries and snapshots have. The byte 2 marks a record of the crate `store`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Format {
    /// The objects of Docker Swarm.
    #[default]
    First = 1,
    /// Adds replicated volumes.
    ReplicatedVolumes = 3,
    /// Adds local volumes and operations.
    Operations = 4,
    /// Adds ranges of ports in services and tasks. An earlier release would keep only the first port of each.
    PortRanges = 5,
    /// Adds join keys that were replaced. An earlier release would forget them, and go on using the key that it has from its card.
    ReplacedKeys = 6,
    /// Adds image names.
    ImageNames = 7,
    /// Adds the certificates of routes, and their settings.
    Certificates = 8,
    /// Adds what a cluster needs to look after itself: alerts, updates of images, data disks, witnesses.
    Upkeep = 9,
    /// Adds apps, the operations on a whole app or cluster, the second place of backups, and the devices of the VPN.
    Apps = 10,
    /// Adds incomplete operations, the removal of an app, staged and unfinished restores of apps, restores of folders, app stores, and apps that sleep.
    Claims = 11,
    /// Adds tried releases, the status of places of backups, records of marks, operations on boards, the boards' settings, shares, lost volumes that return together, and apps that continue from an earlier moment.
    Facts = 12,
}

impl Format {
    const ALL: [Self; 11] = [
        Self::First,
        Self::ReplicatedVolumes,
        Self::Operations,
        Self::PortRanges,
        Self::ReplacedKeys,
        Self::ImageNames,
        Self::Certificates,
        Self::Upkeep,
        Self::Apps,
        Self::Claims,
        Self::Facts,
    ];

    /// The format with this version byte; none if a later release wrote the byte.
    pub const fn from_byte(byte: u8) -> Option<Self> {
        let mut rest = Self::ALL.as_slice();
        while let [format, later @ ..] = rest {
            if *format as u8 == byte {
                return Some(*format);
            }
            rest = later;
        }
        None
    }

    /// True if the node can be a manager of a store in this format, also after a rollback of its system.
    pub fn is_read_by(self, node: &Node) -> bool {
        let since = match self {
            Self::First => return true,
            Self::ReplicatedVolumes
            | Self::Operations
            | Self::PortRanges
            | Self::ReplacedKeys
            | Self::ImageNames
            | Self::Certificates
            | Self::Upkeep => Protocol::V2,
            Self::Apps => Protocol::V3,
            Self::Claims => Protocol::V4,
            Self::Facts => Protocol::V5,
        };
        node.protocol() >= since && !node.description.is_on_trial()
    }
}

fn has_replaced_keys(keys: &ClusterKeys) -> bool {
    !keys.replaced_join_keys.is_empty()
}

/// An earlier release would not know the label, and ignore all of the service's labels: its routes and its sign-in too.
pub(crate) fn has_sleep_label(service: &model::Service) -> bool {
    service.spec.labels.contains_key(model::SLEEP_LABEL)
}

/// A leader of an earlier release would let the role deploy read and replace an app store's secret.
fn is_app_store(secret: &model::Secret) -> bool {
    secret.spec.name.starts_with(STORE_SECRET_PREFIX)
}

fn format_of_operation(operation: &Operation) -> Format {
    // An earlier release would skip these fields, and start the app on volumes of two moments.
    match &operation.spec {
        OperationSpec::RestoreLost(spec) if !spec.others.is_empty() => return Format::Facts,
        OperationSpec::RecoverApp(spec) if !spec.substitutes.is_empty() => return Format::Facts,
        _ => {}
    }

    let is_of_new_kind = matches!(
        operation.spec,
        OperationSpec::RepairFiles(_)
            | OperationSpec::Board(_)
            | OperationSpec::PrepareShutdown
            | OperationSpec::ApplySettings(_)
    );
    if is_of_new_kind || operation.spec.undoes().is_some() {
        return Format::Facts;
    }
    if matches!(
        operation.spec,
        OperationSpec::RemoveApp(_) | OperationSpec::PutBack(_) | OperationSpec::Balance(_)
    ) || operation.status.has_staged()
        || operation.is_of_change()
        || operation
            .status
            .remaining
            .iter()
            .any(|step| matches!(step.action, Action::ReadLog(_)))
        || operation.status.state == OperationState::Incomplete
    {
        return Format::Claims;
    }
    let progress = operation.status.app.as_ref();
    let is_of_later_kind = match &operation.spec {
        OperationSpec::Rehearse(_)
        | OperationSpec::Import(_)
        | OperationSpec::RestoreLost(_)
        | OperationSpec::RestoreCluster(_)
        | OperationSpec::UpdateSystem(_) => true,
        OperationSpec::RestoreApp(spec) if !spec.snapshots.is_empty() => true,
        spec => !spec.backup_place().is_first(),
    };
    let is_of_later_step = operation.status.step.as_ref().is_some_and(|step| {
        matches!(
            step.action,
            Action::Backup(
                BackupStep::SaveTogether(_)
                    | BackupStep::Check {
                        place: BackupPlace::Second,
                        ..
                    }
            )
        )
    });
    match operation.spec.updated_service() {
        _ if is_of_later_kind || is_of_later_step => Format::Apps,
        // An earlier release would roll back only the first service.
        Some(_) if progress.is_some_and(|progress| !progress.others.is_empty()) => Format::Apps,
        Some(_) => Format::Upkeep,
        None if operation.spec.app().is_some() => Format::Apps,
        None => Format::Operations,
    }
}

impl Object {
    /// The oldest format that holds the object.
    pub(crate) fn format(&self) -> Format {
        match self {
            Self::Cluster(cluster) if cluster.keys.as_ref().is_some_and(has_replaced_keys) => {
                Format::ReplacedKeys
            }
            Self::Service(service) if has_sleep_label(service) => Format::Claims,
            Self::Service(service) if service.has_port_ranges() => Format::PortRanges,
            Self::Secret(secret) if is_app_store(secret) => Format::Claims,
            Self::Task(task) if task.has_port_ranges() => Format::PortRanges,
            Self::Operation(operation) => format_of_operation(operation),
            Self::App(app) if app.unfinished_restore.is_some() || app.git.is_some() => Format::Claims,
            _ => self.key().format(),
        }
    }
}

impl View {
    /// The oldest format that holds all objects of this view.
    pub fn format(&self) -> Format {
        let of_operations = self.operations().map(|operation| format_of_operation(operation));
        let of_fields = [
            self.cluster_keys()
                .is_some_and(has_replaced_keys)
                .then_some(Format::ReplacedKeys),
            (self.with_sleep_label > 0).then_some(Format::Claims),
            self.secrets()
                .any(|secret| is_app_store(secret))
                .then_some(Format::Claims),
            (self.with_port_ranges > 0).then_some(Format::PortRanges),
            self.apps()
                .any(|app| app.unfinished_restore.is_some() || app.git.is_some())
                .then_some(Format::Claims),
        ];
        of_operations
            .chain(of_fields.into_iter().flatten())
            .fold(self.format_of_kinds(), Format::max)
    }

    /// A manager or standby that keeps the store from taking objects of this format; none if the store can take them.
    pub fn manager_before(&self, format: Format) -> Option<&Arc<Node>> {
        let is_manager = |node: &&Arc<Node>| {
            let roles = [node.spec.role, node.membership.role];
            roles.contains(&NodeRole::Manager)
                || node.membership.raft_id.or(node.membership.standby_id).is_some()
        };
        let mut managers = self.nodes().filter(is_manager);
        let manager = managers.find(|node| !format.is_read_by(node));
        // A node that can't read such a store never gets it.
        manager.filter(|_| self.format() < format)
    }
}
