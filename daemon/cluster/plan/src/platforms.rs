//! The nodes that can run a service's image.
//!
//! A client that resolves the image lists its platforms in the placement. Without that list, or with a stale one, the nodes tell: a node
//! that can't run the image rejects its task, and the rejection then counts for all nodes of that architecture. Such a task is *misplaced*:
//! it is replaced at once, and is no failure of the service or of its update.
//!
//! If no node is left that might run the image, rejections are ordinary failures. Tasks are then retried with backoff, as the image may be
//! built again under the same name.

use crate::draft::Draft;
use model::errdefs::Reason;
use model::{Node, NodeId, Platform, Service, ServiceId, Task, TaskSpec, TaskState};
use std::collections::BTreeSet;

/// What is known of the platforms of one service's image.
struct Support<'d> {
    listed: Vec<ImagePlatform>,
    /// Tasks whose nodes have accepted or rejected the image, newest first. Empty if no node has rejected it.
    verdicts: Vec<(&'d Task, &'d Node)>,
}

impl<'d> Support<'d> {
    fn of(draft: &'d Draft<'_>, service: &ServiceId, spec: &TaskSpec) -> Self {
        let mut verdicts = Vec::new();
        if draft.has_rejections(service) {
            for task in draft.tasks_of(service) {
                let is_accepted = (TaskState::Ready..=TaskState::Running).contains(&task.status.state);
                if (is_accepted || is_rejection(task))
                    && has_same_image(&task.spec, spec)
                    && let Some(node) = task.node_id.as_ref().and_then(|id| draft.node(id))
                {
                    verdicts.push((&**task, &**node));
                }
            }
            verdicts.sort_by_key(|(task, _)| (std::cmp::Reverse(task.meta.created_at), &task.id));
        }
        Self {
            listed: ImagePlatform::listed(spec),
            verdicts,
        }
    }

    /// The node's own newest verdict, else the newest of its architecture: a node with an emulator runs more than the others.
    fn verdict_for(&self, node: &Node) -> Option<&'d Task> {
        let architecture = |node: &Node| node.description.platform.normal().1;
        let own = self.verdicts.iter().find(|(_, other)| other.id == node.id);
        let of_architecture = || {
            let mut all = self.verdicts.iter();
            all.find(|(_, other)| architecture(other) == architecture(node))
        };
        own.or_else(of_architecture).map(|(task, _)| *task)
    }

    fn is_rejected_by(&self, node: &Node) -> bool {
        self.verdict_for(node).is_some_and(is_rejection)
    }

    fn may_run_on(&self, node: &Node) -> bool {
        ImagePlatform::any_fits(&self.listed, node) && !self.is_rejected_by(node)
    }

    /// True if a node meets the service's constraints and may run its image, even if that node is down now.
    fn has_candidate(&self, draft: &Draft<'_>, service: &Service) -> bool {
        let (template, labels) = (&service.spec.task_template, &service.spec.labels);
        let mut nodes = draft.nodes();
        nodes.any(|node| self.may_run_on(node) && spec::fits(template, labels, node))
    }
}

/// True if the task's node has found that it can't run the image.
pub(crate) fn is_rejection(task: &Task) -> bool {
    task.status.state == TaskState::Rejected && task.status.reason == Some(Reason::UnsupportedPlatform)
}

/// A name without a digest may mean another image after `docker service update --force`.
fn has_same_image(one: &TaskSpec, other: &TaskSpec) -> bool {
    fn image(spec: &TaskSpec) -> Option<&str> {
        spec.container_spec.as_ref()?.image.as_deref()
    }
    image(one) == image(other) && one.force_update == other.force_update
}

/// False if the node can't run the service's image, and another node may. Where no node can, a global service keeps its tasks, which say why.
pub(crate) fn allow(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    let support = Support::of(draft, &service.id, &service.spec.task_template);
    support.may_run_on(node) || !support.has_candidate(draft, service)
}

/// True if the node has a task with the service's image, and so gives a verdict of its own.
pub(crate) fn is_trying(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    draft.tasks_on(&node.id).any(|task| {
        task.service_id == service.id
            && (TaskState::Assigned..=TaskState::Running).contains(&task.status.state)
            && has_same_image(&task.spec, &service.spec.task_template)
    })
}

/// The nodes that a task must avoid because of rejections.
pub(crate) fn rejecting(draft: &Draft<'_>, task: &Task) -> BTreeSet<NodeId> {
    if !draft.has_rejections(&task.service_id) {
        return BTreeSet::new();
    }
    let support = Support::of(draft, &task.service_id, &task.spec);
    let nodes = draft.nodes().filter(|node| support.is_rejected_by(node));
    let rejecting: BTreeSet<NodeId> = nodes.map(|node| node.id.clone()).collect();
    match draft.service(&task.service_id) {
        Some(service) if !rejecting.is_empty() && support.has_candidate(draft, service) => rejecting,
        _ => BTreeSet::new(),
    }
}

/// True if the task's node can't run its image, and another node may.
pub(crate) fn is_misplaced(draft: &Draft<'_>, task: &Task) -> bool {
    let node = task.node_id.as_ref();
    is_rejection(task) && node.is_some_and(|node| rejecting(draft, task).contains(node))
}

/// True if the task keeps its service's next tasks off its node, and must therefore stay in the history. A node has at most one such task.
pub(crate) fn is_evidence(draft: &Draft<'_>, task: &Task) -> bool {
    let is_newest = || {
        let template = &draft.service(&task.service_id)?.spec.task_template;
        let node = draft.node(task.node_id.as_ref()?)?;
        let newest = Support::of(draft, &task.service_id, template).verdict_for(node)?;
        Some(newest.id == task.id)
    };
    is_misplaced(draft, task) && is_newest() == Some(true)
}

/// A platform that the image has, in Go's words; what is empty fits all.
pub(crate) struct ImagePlatform {
    os: String,
    architecture: String,
    variant: Option<u32>,
}

impl ImagePlatform {
    /// The platforms that a spec's placement lists.
    pub(crate) fn listed(spec: &TaskSpec) -> Vec<Self> {
        let listed = spec
            .placement
            .iter()
            .flat_map(|placement| placement.platforms.iter().flatten());
        listed.map(Self::of).collect()
    }

    /// True if one of the platforms runs on the node, or none is listed.
    pub(crate) fn any_fits(listed: &[Self], node: &Node) -> bool {
        listed.is_empty() || listed.iter().any(|one| one.fits(&node.description.platform))
    }

    fn of(platform: &Platform) -> Self {
        let (os, architecture) = platform.normal();
        Self {
            os,
            architecture,
            variant: variant(platform),
        }
    }

    /// True if the image runs on the board.
    fn fits(&self, node: &Platform) -> bool {
        let (os, architecture) = node.normal();
        let same = |wanted: &str, had: &str| wanted.is_empty() || wanted == had;
        // A newer ARM runs what was built for an older one; not the other way round (a Pi Zero is v6).
        let new_enough = match (self.variant, variant(node)) {
            (Some(wanted), Some(had)) => wanted <= had,
            _ => true,
        };
        let is_compat = node.compat_architecture() == Some(self.architecture.as_str());
        same(&self.os, &os) && (is_compat || same(&self.architecture, &architecture) && new_enough)
    }
}

/// The ARM variant as a number: said outright (`v7`), or by the kernel's name of the machine (`armv7l`).
fn variant(platform: &Platform) -> Option<u32> {
    let variant = platform.variant.as_deref().filter(|variant| !variant.is_empty());
    let text = variant.or_else(|| platform.architecture.as_deref()?.strip_prefix("arm"))?;
    let text = text.strip_prefix('v')?;
    text.chars()
        .take_while(char::is_ascii_digit)
        .collect::<String>()
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn platform(architecture: &str, variant: Option<&str>) -> Platform {
        Platform {
            architecture: Some(architecture.to_owned()),
            os: Some("linux".to_owned()),
            variant: variant.map(str::to_owned),
        }
    }

    #[test]
    fn an_image_needs_a_board_of_its_architecture_and_variant_or_newer() {
        for (image, node, fits) in [
            (platform("arm", Some("v7")), platform("armv6l", None), false),
            (platform("arm", Some("v7")), platform("armv7l", None), true),
            (platform("arm", Some("v6")), platform("armv7l", None), true),
            (platform("arm", None), platform("armv6l", None), true),
            (platform("arm64", Some("v8")), platform("aarch64", None), true),
            (platform("arm", Some("v6")), platform("armv6l", None), true),
            (platform("arm", Some("v7")), platform("aarch64", None), true),
            (platform("armv7", None), platform("armv6l", None), false),
            (platform("armv7", None), platform("armv7l", None), true),
            (platform("arm64", Some("v8")), platform("armv7l", None), false),
            (platform("arm", Some("v7")), platform("x86_64", None), false),
            (platform("amd64", None), platform("aarch64", None), false),
            (platform("amd64", None), platform("x86_64", None), true),
            (platform("386", None), platform("x86_64", None), true),
            (platform("386", None), platform("i686", None), true),
            (platform("amd64", None), platform("i686", None), false),
            (platform("armv7", None), platform("aarch64", None), true),
            (Platform::default(), platform("armv6l", None), true),
        ] {
            assert_eq!(
                ImagePlatform::of(&image).fits(&node),
                fits,
                "{image:?} on {node:?}"
            );
        }
    }
}
