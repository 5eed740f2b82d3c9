//! Replicated volumes that a task mounts: it runs where they can be opened.

use crate::draft::Draft;
use crate::orchestrator::handover;
use crate::volumes::{is_placed, last_writer, users};
use model::{NodeId, Task};

/// A replicated volume that tasks of one spec mount.
pub(crate) struct MountedVolume {
    pub(crate) name: String,
    /// False while, for example, no board has room for the volume.
    has_copies: bool,
    /// The board on which other tasks use it, and its name.
    in_use: Option<(NodeId, String)>,
    /// The boards with up-to-date copies, and their names.
    in_step: Vec<(NodeId, String)>,
    /// The names of a board whose copy may lack the last writes, and of the board that has them.
    waiting: Option<(String, String)>,
    /// The board that has it open.
    open: Option<NodeId>,
    /// The board that a user has chosen for the volume, once its copy is up to date.
    target: Option<NodeId>,
}

/// The replicated volumes of a task.
pub(crate) fn mounted(draft: &Draft<'_>, task: &Task) -> Vec<MountedVolume> {
    let guests = crate::shared_networks::guests_of(draft, &task.service_id);
    let names = [task]
        .into_iter()
        .chain(&guests)
        .flat_map(|task| task.spec.volumes());
    let volumes = names.filter_map(|name| draft.volume_named(name));
    // Tasks that an update replaces close their volumes before its new tasks open them.
    let makes_way = |other: &Task| {
        (task.origin.handover.is_some() || other.service_id == task.service_id)
            && handover::has_successor(draft, other)
    };
    volumes
        .map(|volume| {
            let mut others = users(draft, volume)
                .filter(|other| other.id != task.id && is_placed(draft, other) && !makes_way(other));
            let on = others.find_map(|other| other.node_id.clone());
            let wait = last_writer::wait(draft, volume);
            let in_step = volume
                .copies
                .iter()
                .filter(|copy| volume.is_in_step_on(&copy.node))
                .filter(|copy| wait.as_ref().is_none_or(|wait| wait.copy != copy.node));
            MountedVolume {
                name: volume.spec.name.clone(),
                has_copies: !volume.copies.is_empty(),
                in_use: on.map(|node| (node.clone(), draft.node_name(&node))),
                in_step: in_step
                    .map(|copy| (copy.node.clone(), draft.node_name(&copy.node)))
                    .collect(),
                waiting: wait.map(|wait| (draft.node_name(&wait.copy), draft.node_name(&wait.writer))),
                open: volume.writer.clone().or_else(|| volume.closing.clone()),
                target: volume
                    .move_to
                    .clone()
                    .filter(|target| volume.is_in_step_on(target)),
            }
        })
        .collect()
}

/// The reason why a volume is unavailable on a board.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unavailable {
    InUse,
    Outdated,
}

impl MountedVolume {
    /// The name of the board on which other tasks use it.
    pub(crate) fn user(&self) -> &str {
        self.in_use
            .as_ref()
            .map_or("another node", |(_, name)| name.as_str())
    }

    /// Explains where the up-to-date copies are, for a task that can't run there.
    pub(crate) fn explain_copies(&self) -> String {
        if let Some((copy, writer)) = &self.waiting {
            return format!(
                "volume {} waits a few minutes for {writer}: the copy on {copy} may be missing the latest writes after a power cut",
                self.name
            );
        }
        let names: Vec<&str> = self.in_step.iter().map(|(_, name)| name.as_str()).collect();
        match names.is_empty() {
            false => format!("volume {} is in step only on {}", self.name, names.join(" and ")),
            true if self.has_copies => format!(
                "no copy of volume {0} is in step: see docker volume inspect {0}",
                self.name
            ),
            true => format!(
                "no board can hold volume {0}: see docker volume inspect {0}",
                self.name
            ),
        }
    }

    /// The reason why the volume is unavailable on a board; `None` if it is available.
    pub(crate) fn unavailable_on(&self, node: &NodeId) -> Option<Unavailable> {
        match &self.in_use {
            Some((other, _)) if other != node => Some(Unavailable::InUse),
            Some(_) => None,
            None => {
                let mut in_step = self.in_step.iter();
                (!in_step.any(|(other, _)| other == node)).then_some(Unavailable::Outdated)
            }
        }
    }
}

/// Notes that a task was placed on a board: others of its spec must follow it.
pub(crate) fn open(draft: &Draft<'_>, volumes: &mut [MountedVolume], node: &NodeId) {
    for volume in volumes {
        volume.in_use = Some((node.clone(), draft.node_name(node)));
    }
}

/// The board to which a volume is being moved: its tasks go there if they can.
pub(crate) fn target(volumes: &[MountedVolume]) -> Option<NodeId> {
    volumes.iter().find_map(|volume| volume.target.clone())
}

/// The board on which a volume is open: to open it elsewhere takes time.
pub(crate) fn home(volumes: &[MountedVolume]) -> Option<NodeId> {
    volumes.iter().find_map(|volume| volume.open.clone())
}
