//! A rehearsal's copy of an app. Its specs are built from a list of what is harmless, so a new field reaches no copy by accident.

use super::confinement;
use crate::apps::anonymous::is_at;
use crate::draft::Draft;
use crate::{Reports, new_task};
use management::{Operation, OperationSpec, REHEARSED_LABEL, RehearsalProgress, rehearsal_name};
use model::{
    ContainerSpec, Driver, Hidden, Labels, Mount, NetworkAttachmentConfig, NetworkSpec, Placement,
    Privileges, Replicated, ReplicatedJob, STACK_LABEL, Service, ServiceMode, ServiceSpec, TaskSpec,
    Timestamp, VolumeOptions,
};
use rand::Rng;
use state::View;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The options of a service that its copy keeps.
const KEPT_LABELS: [&str; 2] = ["bramble.shm_size", "bramble.start_limit"];
/// If memory runs out, the kernel kills the copy first.
const OOM_SCORE: i64 = 1000;

/// The objects of a rehearsal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RehearsalCopy {
    /// The only network of its services. It is internal.
    pub network: NetworkSpec,
    /// Its services, each with its registry login.
    pub services: Vec<(ServiceSpec, Option<Hidden<String>>)>,
}

/// The members of an app that its copy has: those that are meant to run, and the jobs that they wait for.
pub(super) fn members(draft: &Draft<'_>, app: &str) -> Vec<Arc<Service>> {
    let all = draft.members_of(app);
    let awaited: BTreeSet<String> = all
        .iter()
        .flat_map(|member| draft.label_options(&member.id).depends_on.clone())
        .collect();
    let is_copied = |member: &&Arc<Service>| match &member.standalone {
        Some(container) => !container.auto_remove,
        None if member.spec.is_job() => awaited.iter().any(|name| member.spec.called(name)),
        // A restore does not repeat a setup service either.
        None => member.spec.replicas() != Some(0) && crate::slots::finished_at(draft, member).is_none(),
    };
    all.iter().filter(is_copied).cloned().collect()
}

pub(super) fn original_name(copy: &Service) -> &str {
    copy.spec.labels.get(REHEARSED_LABEL).unwrap_or(&copy.spec.name)
}

/// The copy that a rehearsal runs; none for another operation.
pub fn rehearsal_copy(
    view: &View,
    reports: &Reports,
    operation: &Operation,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<RehearsalCopy> {
    let OperationSpec::Rehearse(spec) = &operation.spec else {
        return None;
    };
    let draft = Draft::new(view, reports, now, rng);
    let copier = Copier {
        members: members(&draft, &spec.app),
        name: rehearsal_name(&operation.id),
        draft: &draft,
        progress: operation.status.rehearsal.as_deref()?,
        operation,
    };
    let services = copier
        .members
        .iter()
        .enumerate()
        .map(|(index, member)| (copier.service(index, member), member.registry_auth.clone()));
    let network = NetworkSpec {
        name: copier.name.clone(),
        driver_configuration: Some(Driver {
            name: Some("overlay".to_owned()),
            ..Driver::default()
        }),
        internal: Some(true),
        ..NetworkSpec::default()
    };
    Some(RehearsalCopy {
        services: services.collect(),
        network,
    })
}

struct Copier<'a> {
    draft: &'a Draft<'a>,
    operation: &'a Operation,
    progress: &'a RehearsalProgress,
    members: Vec<Arc<Service>>,
    name: String,
}

impl Copier<'_> {
    /// The name of the copy of the member that a label names.
    fn copy_of(&self, name: &str) -> Option<String> {
        let index = self.members.iter().position(|member| member.spec.called(name))?;
        Some(format!("{}_{index}", self.name))
    }

    fn service(&self, index: usize, member: &Service) -> ServiceSpec {
        let options = self.draft.label_options(&member.id);
        let mut labels: Labels = member.spec.labels.clone();
        labels.retain(|name, _| KEPT_LABELS.contains(&name.as_str()));
        labels.extend([
            (STACK_LABEL.to_owned(), self.name.clone()),
            (REHEARSED_LABEL.to_owned(), member.spec.name.clone()),
        ]);
        let awaited: Vec<String> = options
            .depends_on
            .iter()
            .filter_map(|name| self.copy_of(name))
            .collect();
        labels.extend((!awaited.is_empty()).then(|| ("bramble.depends_on".to_owned(), awaited.join(","))));
        let host = options.network_of.as_deref().and_then(|name| self.copy_of(name));
        let networks = host.is_none().then(|| vec![self.attachment(member)]);
        labels.extend(host.map(|host| ("bramble.network_of".to_owned(), host)));
        let board = self.progress.asked.last();
        let template = &member.spec.task_template;
        ServiceSpec {
            name: format!("{}_{index}", self.name),
            labels,
            task_template: TaskSpec {
                container_spec: template
                    .container_spec
                    .as_ref()
                    .map(|container| self.container(member, container)),
                resources: template.resources.clone().map(confinement::resources),
                placement: Some(Placement {
                    constraints: board.map(|node| vec![format!("node.id=={node}")]),
                    ..Placement::default()
                }),
                networks,
                ..TaskSpec::default()
            },
            mode: ServiceMode {
                replicated: (!member.spec.is_job()).then_some(Replicated { replicas: Some(1) }),
                replicated_job: member.spec.is_job().then(ReplicatedJob::default),
                ..ServiceMode::default()
            },
            ..ServiceSpec::default()
        }
    }

    /// The copy answers to all names of its original.
    fn attachment(&self, member: &Service) -> NetworkAttachmentConfig {
        let aliases = member
            .spec
            .networks()
            .iter()
            .flat_map(|network| network.aliases.iter().flatten());
        let aliases: BTreeSet<&String> = aliases.chain([&member.spec.name]).collect();
        NetworkAttachmentConfig {
            target: Some(self.name.clone()),
            aliases: Some(aliases.into_iter().cloned().collect()),
            ..NetworkAttachmentConfig::default()
        }
    }

    fn container(&self, member: &Service, original: &ContainerSpec) -> ContainerSpec {
        let original = original.clone();
        ContainerSpec {
            mounts: Some(self.mounts(member, original.mounts.as_deref().unwrap_or_default())),
            oom_score_adj: Some(OOM_SCORE),
            image: original.image,
            command: original.command,
            args: original.args,
            hostname: original.hostname,
            env: original.env,
            dir: original.dir,
            user: original.user,
            groups: original.groups,
            stop_signal: original.stop_signal,
            tty: original.tty,
            open_stdin: original.open_stdin,
            read_only: original.read_only,
            healthcheck: original.healthcheck,
            secrets: original.secrets,
            configs: original.configs,
            init: original.init,
            hosts: original.hosts,
            // Only those of the container's own namespaces are valid.
            sysctls: original.sysctls,
            privileges: original.privileges.map(|privileges| Privileges {
                no_new_privileges: privileges.no_new_privileges,
                ..Privileges::default()
            }),
            capability_add: original.capability_add.map(confinement::capabilities),
            capability_drop: original.capability_drop,
            ulimits: original.ulimits.map(confinement::ulimits),
            ..ContainerSpec::default()
        }
    }

    /// The member's anonymous volumes, each with its path and its index among the restored volumes.
    fn anonymous_volumes(&self, member: &Service) -> Vec<(&str, usize)> {
        let volumes = self.progress.volumes.iter().enumerate();
        let own = volumes.filter_map(|(index, (name, _))| {
            let point = self.progress.mounted.get(name)?;
            (point.member == member.spec.name).then_some((point.target.as_str(), index))
        });
        own.collect()
    }

    /// The volumes that the image declares get mounts too: the board would make empty volumes for them.
    fn mounts(&self, member: &Service, declared: &[Mount]) -> Vec<Mount> {
        let mut of_image = self.anonymous_volumes(member);
        of_image.retain(|(target, _)| !declared.iter().any(|mount| is_at(mount, target)));
        let of_image = of_image.into_iter().map(|(target, index)| Mount {
            kind: Some("volume".to_owned()),
            source: Some(super::volume_name(self.operation, index)),
            target: Some(target.to_owned()),
            ..Mount::default()
        });
        declared
            .iter()
            .filter_map(|mount| self.mount(member, mount))
            .chain(of_image)
            .collect()
    }

    /// A volume becomes its restored copy, or else a new one. A folder of the board becomes a volume with its backup, or is left out.
    fn mount(&self, member: &Service, mount: &Mount) -> Option<Mount> {
        let is_folder = match mount.kind.as_deref().unwrap_or_default() {
            "tmpfs" | "image" => return Some(confinement::temporary_mount(mount)),
            "volume" => false,
            "bind" | "" => true,
            _ => return None,
        };
        let name = spec::data_mount(&new_task::sample(self.draft, member), mount)
            .map(|data| data.name)
            .or(mount.source.clone());
        let mut restored = self.progress.volumes.iter();
        let index = restored
            .position(|(volume, _)| Some(volume) == name.as_ref())
            .or_else(|| {
                let mut anonymous = self.anonymous_volumes(member).into_iter();
                anonymous
                    .find(|(target, _)| is_at(mount, target))
                    .map(|(_, index)| index)
            });
        if is_folder && index.is_none() {
            return None;
        }
        let options = mount.volume_options.as_ref().filter(|_| index.is_some());
        Some(Mount {
            kind: Some("volume".to_owned()),
            source: index.map(|index| super::volume_name(self.operation, index)),
            target: mount.target.clone(),
            read_only: mount.read_only.filter(|_| index.is_some()),
            volume_options: options.map(|options| VolumeOptions {
                no_copy: options.no_copy,
                subpath: options.subpath.clone(),
                ..VolumeOptions::default()
            }),
            ..Mount::default()
        })
    }
}
