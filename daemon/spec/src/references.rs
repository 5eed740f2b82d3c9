//! The images and volumes that services refer to. They are in use whether or not a task runs.

use crate::template::{TemplateBoard, fields, render};
use model::{Node, Service, ServiceSpec, Task};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Stands for the number of any slot in the name of a volume. No name has this character.
const ANY_SLOT: char = '*';
/// The slot that is filled into a template to find the place of [`ANY_SLOT`].
const MARKER_SLOT: u64 = 918_273_645;
/// Templates may format a slot's number or branch on it, so the first slots are filled in one by one.
const EXACT_SLOTS: u64 = 32;

/// The images and volumes in the specs of services, and in the specs that a rollback would restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct ServiceReferences {
    /// Names of images, as the specs have them.
    pub images: BTreeSet<String>,
    /// Names of volumes with templates filled in; `*` is the number of any slot.
    pub volumes: BTreeSet<String>,
    /// The images of the apps' kept versions, which only go if their room is needed. A leader of the previous
    /// release does not name them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_images: Option<BTreeSet<String>>,
}

impl ServiceReferences {
    /// The references of `services` in a cluster of `nodes`. Standalone containers hold their images and volumes themselves.
    pub fn of<'a>(services: impl IntoIterator<Item = &'a Service>, nodes: &[&Node]) -> Self {
        let mut references = Self::default();
        for service in services {
            if service.standalone.is_some() {
                continue;
            }
            for spec in std::iter::once(&service.spec).chain(&service.previous_spec) {
                let container = spec.task_template.container_spec.as_ref();
                let images = container.into_iter().flat_map(model::ContainerSpec::images);
                references.images.extend(images.map(str::to_owned));
                for source in spec.task_template.volumes() {
                    references.add_volume(service, spec, source, nodes);
                }
            }
        }
        references
    }

    /// Adds every name that a mount's source can have. A name with a task's id is never used again, and matches no volume.
    fn add_volume(&mut self, service: &Service, spec: &ServiceSpec, source: &str, nodes: &[&Node]) {
        if !source.contains("{{") {
            self.volumes.insert(source.to_owned());
            return;
        }
        let mut task = Task {
            service_id: service.id.clone(),
            ..Task::default()
        };
        task.origin.service_name.clone_from(&spec.name);
        task.origin.service_labels.clone_from(&spec.labels);
        let is_global = spec.is_global();
        let slots: Vec<Option<u64>> = match is_global || !source.contains("Task") {
            true => vec![None],
            false => (0..=EXACT_SLOTS).chain([MARKER_SLOT]).map(Some).collect(),
        };
        let depends_on_node = is_global || source.contains("Node");
        for node in nodes.iter().take(if depends_on_node { usize::MAX } else { 1 }) {
            task.node_id = Some(node.id.clone());
            let board = template_board(node);
            for slot in &slots {
                task.slot = *slot;
                // A task whose template fails is rejected, and has no volume.
                if let Ok(name) = render(source, &fields(&task, &board), &|_, _| None) {
                    let pattern = name.replace(&MARKER_SLOT.to_string(), &ANY_SLOT.to_string());
                    self.volumes.insert(pattern);
                }
            }
        }
    }

    /// True if a service refers to the volume of this name.
    pub fn has_volume(&self, name: &str) -> bool {
        self.volumes.contains(name) || self.volumes.iter().any(|pattern| matches(pattern, name))
    }
}

fn template_board(node: &Node) -> TemplateBoard {
    let platform = &node.description.platform;
    TemplateBoard {
        hostname: node.description.hostname.clone(),
        os: platform.os.clone().unwrap_or_default(),
        architecture: platform.architecture.clone().unwrap_or_default(),
    }
}

/// True if the pattern becomes `name` with one number in the place of each [`ANY_SLOT`].
fn matches(pattern: &str, name: &str) -> bool {
    let rest = pattern
        .split_once(ANY_SLOT)
        .and_then(|(prefix, _)| name.strip_prefix(prefix));
    rest.is_some_and(|rest| {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        (1..=digits).any(|length| pattern.replace(ANY_SLOT, &rest[..length]) == name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ContainerSpec, Empty, Mount, Standalone};

    fn spec(image: &str, source: &str) -> ServiceSpec {
        let mut spec = ServiceSpec {
            name: "db".to_owned(),
            labels: [("tier".to_owned(), "back".to_owned())].into(),
            ..ServiceSpec::default()
        };
        spec.task_template.container_spec = Some(ContainerSpec {
            image: Some(image.to_owned()),
            mounts: Some(vec![Mount {
                kind: Some("volume".to_owned()),
                source: Some(source.to_owned()),
                ..Mount::default()
            }]),
            ..ContainerSpec::default()
        });
        spec
    }

    fn references(service: &Service) -> ServiceReferences {
        let nodes = [1, 2].map(|number| {
            let mut node = Node {
                id: format!("n{number}").as_str().into(),
                ..Node::default()
            };
            node.description.hostname = format!("board-{number}");
            node
        });
        ServiceReferences::of([service], &nodes.each_ref())
    }

    #[test]
    fn a_service_refers_to_its_spec_and_to_its_rollback() {
        let mut service = Service {
            spec: spec("db:2", "new"),
            previous_spec: Some(spec("db:1", "old")),
            ..Service::default()
        };
        let found = references(&service);
        assert!(found.images.iter().eq(["db:1", "db:2"]));
        assert!(found.has_volume("new") && found.has_volume("old") && !found.has_volume("older"));
        service.standalone = Some(Standalone::default());
        assert_eq!(references(&service), ServiceReferences::default());
    }

    #[test]
    fn a_template_refers_to_the_volumes_of_all_slots_and_nodes() {
        for (source, used, unused) in [
            (
                "{{.Service.Name}}-{{.Task.Slot}}",
                "db-1 db-700",
                "db- db-1a web-1",
            ),
            ("{{.Task.Slot}}0-{{.Task.Slot}}", "400-40", "400-41"),
            ("d-{{.Node.Hostname}}", "d-board-1 d-board-2", "d-board-3"),
            ("{{.Node.ID}}.{{.Task.Slot}}", "n2.99", "n3.1"),
            ("{{.Service.Labels.tier}}", "back", "front"),
            (r#"d{{printf "%03s" .Task.Slot}}"#, "d007 d100", "e007"),
            (
                r#"{{if eq .Task.Slot "1"}}main{{else}}rest{{end}}"#,
                "main rest",
                "other",
            ),
            ("t-{{.Task.ID}}", "", "t-abc"),
            ("{{.Nonsense}}", "", "db"),
        ] {
            let found = references(&Service {
                spec: spec("db:1", source),
                ..Service::default()
            });
            for name in used.split_whitespace() {
                assert!(found.has_volume(name), "{source}: {name}");
            }
            for name in unused.split_whitespace() {
                assert!(!found.has_volume(name), "{source}: {name}");
            }
        }
    }

    #[test]
    fn the_slots_of_a_global_service_are_its_nodes() {
        let mut spec = spec("db:1", "d-{{.Task.Slot}}");
        spec.mode.global = Some(Empty {});
        let found = references(&Service {
            spec,
            ..Service::default()
        });
        assert!(found.volumes.iter().eq(["d-n1", "d-n2"]));
    }
}
