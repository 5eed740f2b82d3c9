//! The parts of a spec that a board of the previous release would run wrongly, or not at all.

use model::{Labels, Node, Protocol, TaskSpec};
use std::fmt;

/// A part of a spec that needs a recent release on the task's board.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// The previous release would give the task a network of its own, past the other service's VPN.
    SharedNetwork,
    /// The previous release would reject the task.
    ImageMounts,
}

impl Feature {
    /// The first feature that tasks of this spec need. `labels`: those of the service.
    pub fn of(spec: &TaskSpec, labels: &Labels) -> Option<Self> {
        if labels.contains_key("bramble.network_of") {
            return Some(Self::SharedNetwork);
        }
        let mut containers = spec.container_spec.iter();
        let mounts_image = containers.any(|container| container.image_mounts().next().is_some());
        mounts_image.then_some(Self::ImageMounts)
    }

    /// True if the node's release has it.
    pub fn is_known_to(self, node: &Node) -> bool {
        node.protocol() >= Protocol::V3
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::SharedNetwork => "the network of another service",
            Self::ImageMounts => "mounts of images",
        })
    }
}
