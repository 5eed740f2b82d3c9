//! Scheduler filters: which boards are unsuitable and why, in Swarm's wording, as shown by `docker service ps`.

use super::node_info::NodeInfo;
use super::requirements::Requirements;
use super::volumes::{MountedVolume, Unavailable};
use crate::constraint_enforcer;
use crate::local_volumes::Anchor;
use crate::platforms::ImagePlatform;
use model::Ailment;
use model::errdefs::Reason;
use std::collections::BTreeMap;

/// The reason why a node is unsuitable; the first one that applies is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rejection {
    /// The task's data is on another board.
    DataElsewhere,
    /// The task whose network it shares is on another board.
    NetworkElsewhere,
    /// It has a superseded or offline copy of a local volume, given by its index among the forbidden copies.
    Superseded(usize),
    /// Down, paused or drained.
    NotReady,
    /// Unhealthy.
    Unfit(Ailment),
    /// Too few unreserved resources.
    Resources,
    /// It does not meet the constraints.
    Constraints,
    /// It lacks a device that the service requires.
    Devices,
    /// Its kernel has no WireGuard, and the task is in an encrypted network.
    Encryption,
    /// The image does not run on it.
    Platform,
    /// Tasks on another board use a replicated volume, given by its index in the requirements.
    VolumeInUse(usize),
    /// It has no up-to-date copy of a replicated volume.
    VolumeOutdated(usize),
    /// A port is taken on it.
    HostPort,
    /// It already runs the service's maximum number of tasks per node.
    MaxReplicas,
}

/// A refusal that no placement in this plan changes.
pub(crate) fn permanent_rejection(node_info: &NodeInfo, requirements: &Requirements) -> Option<Rejection> {
    let constraints = requirements.constraints.as_ref();
    let meets = constraints.is_some_and(|all| all.iter().all(|constraint| constraint.holds(&node_info.node)));
    let (binding, id) = (&requirements.binding, &node_info.node.id);
    let host = requirements.network_of.as_ref();
    let runs = ImagePlatform::any_fits(&requirements.platforms, &node_info.node)
        && !requirements.rejecting.contains(id);
    // A board that is hot or short of power still runs tasks, and no other board has this task's data.
    let is_tolerated = |ailment: &Ailment| {
        !binding.required.is_empty() && matches!(ailment, Ailment::Hot | Ailment::UnderVoltage)
    };
    if binding.required.iter().any(|anchor| anchor.node != *id) {
        Some(Rejection::DataElsewhere)
    } else if requirements.is_guest && host.and_then(|host| host.node_id.as_ref()) != Some(id) {
        Some(Rejection::NetworkElsewhere)
    } else if let Some(at) = binding.forbidden.iter().position(|anchor| anchor.node == *id) {
        Some(Rejection::Superseded(at))
    } else if !node_info.takes_tasks {
        Some(Rejection::NotReady)
    } else if let Some(ailment) = node_info.ailment.filter(|ailment| !is_tolerated(ailment)) {
        Some(Rejection::Unfit(ailment))
    } else if !meets {
        Some(Rejection::Constraints)
    } else if !requirements.label_options.met_by(&node_info.node.description) {
        Some(Rejection::Devices)
    } else if !constraint_enforcer::encrypts(requirements.encrypted, &node_info.node) {
        Some(Rejection::Encryption)
    } else {
        (!runs).then_some(Rejection::Platform)
    }
}

/// The reason why the node is unsuitable now; `None` if it is suitable.
pub(crate) fn rejection(
    node_info: &NodeInfo,
    requirements: &Requirements,
    permanent: Option<Rejection>,
) -> Option<Rejection> {
    let passing = if !has_resources(node_info, requirements) {
        Some(Rejection::Resources)
    } else if requirements
        .host_ports
        .iter()
        .any(|span| node_info.host_ports.iter().any(|taken| taken.overlaps(*span)))
    {
        Some(Rejection::HostPort)
    } else if requirements.max_replicas > 0
        && node_info.present_of(&requirements.service) >= requirements.max_replicas
    {
        Some(Rejection::MaxReplicas)
    } else {
        None
    };
    let volumes = requirements.volumes.iter().enumerate();
    let volume = volumes.filter_map(|(at, volume)| {
        Some(match volume.unavailable_on(&node_info.node.id)? {
            Unavailable::InUse => Rejection::VolumeInUse(at),
            Unavailable::Outdated => Rejection::VolumeOutdated(at),
        })
    });
    // Whichever comes first in the order of filters.
    [permanent, passing].into_iter().flatten().chain(volume).min()
}

fn has_resources(node_info: &NodeInfo, requirements: &Requirements) -> bool {
    let enough = |left: i64, wanted: i64| wanted <= 0 || left >= wanted;
    enough(node_info.nano_cpus, requirements.nano_cpus)
        && enough(node_info.memory, requirements.memory)
        && node_info.generic_resources.has(&requirements.generic_resources)
}

/// The reason, for programs, why these rejections leave a task unplaced.
pub(crate) fn reason(rejections: &[Rejection]) -> Reason {
    match rejections.contains(&Rejection::Platform) {
        true => Reason::UnsupportedPlatform,
        false => Reason::NoSuitableNode,
    }
}

/// `no suitable node (insufficient resources on 2 nodes; unsupported platform on 1 node)`, most boards first.
pub(crate) fn explain(rejections: &[Rejection], requirements: &Requirements) -> String {
    let mut counts: BTreeMap<Rejection, usize> = BTreeMap::new();
    for rejection in rejections {
        *counts.entry(*rejection).or_default() += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(rejection, count)| (std::cmp::Reverse(*count), *rejection));
    let parts: Vec<_> = counts
        .into_iter()
        .map(|(rejection, count)| words(rejection, count, requirements))
        .collect();
    if parts.is_empty() {
        "no suitable node".to_owned()
    } else {
        format!("no suitable node ({})", parts.join("; "))
    }
}

/// Describes a rejection that applies to `count` boards.
pub(crate) fn words(rejection: Rejection, count: usize, requirements: &Requirements) -> String {
    let (volumes, binding) = (&requirements.volumes, &requirements.binding);
    let volume = |at: usize| {
        volumes
            .get(at)
            .map_or(("", ""), |volume| (volume.name.as_str(), volume.user()))
    };
    let nodes = if count == 1 {
        "1 node".to_owned()
    } else {
        format!("{count} nodes")
    };
    match rejection {
        Rejection::DataElsewhere => {
            let anchor = binding.required.first();
            anchor
                .map(|anchor| format!("{} is on {}", anchor.volume.title(), anchor.board))
                .unwrap_or_default()
        }
        Rejection::Superseded(at) => {
            let anchor = binding.forbidden.get(at);
            let words = anchor.map(|anchor| {
                let Anchor { volume, board, .. } = anchor;
                match &anchor.missing_disk {
                    Some(disk) => format!("{board} misses {disk}, which has its volume {}: see bramble disk ls", volume.name),
                    None => format!(
                        "{board} has superseded files of volume {0}: docker volume rm {board}/{0} removes them",
                        volume.name
                    ),
                }
            });
            words.unwrap_or_default()
        }
        Rejection::NetworkElsewhere => format!("the service whose network it shares does not run on {nodes}"),
        Rejection::NotReady => format!("{nodes} not available for new tasks"),
        Rejection::Unfit(ailment) => format!("{} on {nodes}", condition(ailment)),
        Rejection::Resources => format!("insufficient resources on {nodes}"),
        Rejection::Constraints => format!("scheduling constraints not satisfied on {nodes}"),
        Rejection::Devices => format!("device not found on {nodes}"),
        Rejection::Encryption => format!("no WireGuard for encrypted networks on {nodes}"),
        Rejection::Platform => format!("unsupported platform on {nodes}"),
        Rejection::VolumeInUse(at) => {
            let (name, board) = volume(at);
            format!("volume {name} is in use on {board}")
        }
        Rejection::VolumeOutdated(at) => volumes
            .get(at)
            .map(MountedVolume::explain_copies)
            .unwrap_or_default(),
        Rejection::HostPort => format!("host-mode port already in use on {nodes}"),
        Rejection::MaxReplicas => "max replicas per node limit exceed".to_owned(),
    }
}

/// In words that go before `on 2 nodes`.
fn condition(ailment: Ailment) -> &'static str {
    match ailment {
        Ailment::Incompatible => "release is too old or too new for the cluster",
        Ailment::ReadOnly => "data partition is read-only",
        Ailment::Failing => "data partition can't be used",
        Ailment::Full => "data partition is full",
        Ailment::Containerd => "containerd does not answer",
        Ailment::Clock => "clock is wrong",
        Ailment::UnderVoltage => "power supply is too weak",
        Ailment::Hot => "board is hot",
        Ailment::Other => "board is unhealthy",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_that_is_not_well_says_what_it_has() {
        let rejections = [
            Rejection::Unfit(Ailment::Hot),
            Rejection::Unfit(Ailment::UnderVoltage),
        ];
        let text = "no suitable node (power supply is too weak on 1 node; board is hot on 1 node)";
        assert_eq!(
            explain(&rejections, &Requirements::of(&model::Task::default())),
            text
        );
    }

    #[test]
    fn refusals_are_told_in_swarms_words_the_most_frequent_first() {
        let rejections = [
            Rejection::Resources,
            Rejection::Constraints,
            Rejection::Constraints,
        ];
        let text = "no suitable node (scheduling constraints not satisfied on 2 nodes; insufficient resources on 1 node)";
        assert_eq!(
            explain(&rejections, &Requirements::of(&model::Task::default())),
            text
        );
        assert_eq!(
            explain(&[Rejection::NotReady], &Requirements::of(&model::Task::default())),
            "no suitable node (1 node not available for new tasks)"
        );
        assert_eq!(
            explain(
                &[Rejection::MaxReplicas],
                &Requirements::of(&model::Task::default())
            ),
            "no suitable node (max replicas per node limit exceed)"
        );
        assert_eq!(
            explain(&[], &Requirements::of(&model::Task::default())),
            "no suitable node"
        );
    }
}
