//! The parts of a spec that a board of an earlier release would run wrongly, or not at all.

use crate::{HostOptions, LabelOptions, template};
use model::{Labels, Node, Protocol, TaskSpec};
use std::fmt;

/// The option labels that boards of [`Protocol::V1`] know, without their prefix.
const V1_LABELS: [&str; 12] = [
    "depends_on",
    "devices",
    "ipc",
    "page",
    "pid",
    "privileged",
    "rebalance",
    "schedule",
    "shm_size",
    "start_limit",
    "strategy",
    "volume_affinity",
];

/// A part of a spec that needs a recent release on the task's board.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// An earlier release would publish only the first port of a range.
    PortRanges,
    /// An earlier release drops all option labels, such as devices, if one is unknown to it.
    NewerLabels,
    /// An earlier release would take the placeholder of a secret for its value.
    SecretPlaceholders,
    /// An earlier release would give the task a network of its own, past the other service's VPN.
    SharedNetwork,
    /// An earlier release would reject the task.
    ImageMounts,
}

impl Feature {
    /// The first feature that tasks of this spec need, apart from their ports. `labels`: those of the service.
    pub fn of(spec: &TaskSpec, labels: &Labels) -> Option<Self> {
        if labels.contains_key("bramble.network_of") {
            return Some(Self::SharedNetwork);
        }
        if spec
            .container_spec
            .iter()
            .any(|container| container.image_mounts().next().is_some())
        {
            return Some(Self::ImageMounts);
        }
        let mut options = labels.keys().filter_map(|label| label.strip_prefix("bramble."));
        if options.any(|name| !V1_LABELS.contains(&name))
            && LabelOptions::checked(labels).host != HostOptions::default()
        {
            return Some(Self::NewerLabels);
        }
        let placed = template::placed_secrets(spec.container_spec.as_ref()?).next();
        placed.map(|_| Self::SecretPlaceholders)
    }

    /// True if the node's release has it.
    pub fn is_known_to(self, node: &Node) -> bool {
        node.protocol()
            >= if matches!(self, Self::SharedNetwork | Self::ImageMounts) {
                Protocol::V3
            } else {
                Protocol::V2
            }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::PortRanges => "port ranges",
            Self::NewerLabels => "this combination of bramble labels",
            Self::SecretPlaceholders => "secrets in variables",
            Self::SharedNetwork => "the network of another service",
            Self::ImageMounts => "mounts of images",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_an_earlier_release_would_get_wrong_needs_a_later_one() {
        let of = |labels: &[(&str, &str)], variable: &str| {
            let container =
                serde_json::json!({ "Env": [variable], "Secrets": [{ "File": { "Name": "a" } }] });
            let spec = TaskSpec {
                container_spec: serde_json::from_value(container).ok(),
                ..TaskSpec::default()
            };
            Feature::of(
                &spec,
                &labels
                    .iter()
                    .map(|(name, value)| (format!("bramble.{name}"), (*value).to_owned()))
                    .collect(),
            )
        };
        let (route, device) = (("route", "shop:80"), ("devices", "/dev/ttyUSB0"));
        assert_eq!(of(&[route], "A=1"), None);
        assert_eq!(of(&[device, ("depends_on", "db")], "A=1"), None);
        assert_eq!(of(&[route, device], "A=1"), Some(Feature::NewerLabels));
        assert_eq!(of(&[], "A={{secret \"a\"}}"), Some(Feature::SecretPlaceholders));
    }
}
