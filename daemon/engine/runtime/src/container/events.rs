//! Events of a container, and of its networks and volumes as its process comes and goes. They are Docker's.

use super::Container;
use exec::Error;
use fsutil::threads::run_blocking;
use model::{BRIDGE, Event, Labels, Task, Timestamp};
use volumes::Use;

/// A network in events: its id, its name, its driver.
pub(crate) type Named = (String, String, String);

/// The networks that a container is in, as its user sees them.
pub(crate) fn networks(task: &Task) -> Vec<Named> {
    let attached = task.networks_attachments.iter().flatten();
    let own = attached.filter(|place| !place.network.is_ingress());
    let mut all: Vec<Named> = own
        .map(|place| {
            let network = &place.network;
            let driver = network.driver().to_owned();
            (network.id.to_string(), network.spec.name.clone(), driver)
        })
        .collect();
    let mut targets = task.spec.networks.iter().flatten().map(|config| config.target());
    let alone = targets.find(|name| matches!(*name, "host" | "none"));
    if let Some(name) = alone.or_else(|| task.is_in_bridge().then_some(BRIDGE)) {
        let driver = if name == "none" { "null" } else { name };
        all.push((name.to_owned(), name.to_owned(), driver.to_owned()));
    }
    all
}

/// Makes an event of a container.
pub(crate) fn container_event(id: &str, task: &Task, action: &str, more: &[(&str, String)]) -> Event {
    let mut attributes: Labels = model::container_labels(task);
    let spec = task.spec.container_spec.as_ref();
    let image = spec.and_then(|spec| spec.image.clone()).unwrap_or_default();
    attributes.insert("image".to_owned(), image);
    attributes.insert("name".to_owned(), task.name());
    attributes.extend(
        more.iter()
            .map(|(name, value)| ((*name).to_owned(), value.clone())),
    );
    Event {
        kind: "container",
        action: action.to_owned(),
        id: id.to_owned(),
        attributes,
        at: Timestamp::now(),
        only_here: !task.is_standalone(),
    }
}

impl Container {
    /// It comes into a network, or leaves it.
    pub(crate) fn publish_network(&self, action: &str, network: &Named) {
        self.engine.events.publish(self.of_network(action, network));
    }

    fn of_network(&self, action: &str, (id, name, driver): &Named) -> Event {
        let attributes = [
            ("container", self.id.as_str()),
            ("name", name.as_str()),
            ("type", driver.as_str()),
        ];
        self.of("network", action, id, &attributes)
    }

    fn of_volume(&self, action: &str, volume: &str, more: &[(&str, &str)]) -> Event {
        let own = [("container", self.id.as_str()), ("driver", "local")];
        let attributes: Vec<_> = own.iter().chain(more).copied().collect();
        self.of("volume", action, volume, &attributes)
    }

    /// Its process is about to begin.
    pub(super) async fn publish_start(&self) -> Result<(), Error> {
        for network in networks(&self.task) {
            self.publish_network("connect", &network);
        }
        for used in self.used().await? {
            let mut mounts = self
                .spec()
                .into_iter()
                .flat_map(|spec| spec.mounts.iter().flatten());
            let mount = mounts.find(|mount| mount.target.as_deref() == Some(used.target.as_str()));
            let read_only = mount.and_then(|mount| mount.read_only).unwrap_or(false);
            let more = [
                ("destination", used.target.as_str()),
                ("propagation", ""),
                ("read/write", if read_only { "false" } else { "true" }),
            ];
            self.engine
                .events
                .publish(self.of_volume("mount", &used.name, &more));
        }
        self.defer_end().await
    }

    /// Defers the events that follow the end of its process.
    pub(crate) async fn defer_end(&self) -> Result<(), Error> {
        let networks = networks(&self.task);
        let networks = networks
            .iter()
            .map(|network| self.of_network("disconnect", network));
        let used = self.used().await?;
        let volumes = used.iter().map(|used| self.of_volume("unmount", &used.name, &[]));
        let events = networks.chain(volumes).collect();
        self.engine.events.defer(&self.id, events);
        Ok(())
    }

    async fn used(&self) -> Result<Vec<Use>, Error> {
        let (volumes, id) = (self.engine.volumes.clone(), self.id.clone());
        run_blocking(move || volumes.used_by(&id)).await
    }

    fn of(&self, kind: &'static str, action: &str, id: &str, attributes: &[(&str, &str)]) -> Event {
        let attributes = attributes.iter();
        Event {
            kind,
            action: action.to_owned(),
            id: id.to_owned(),
            attributes: attributes
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            at: Timestamp::now(),
            only_here: !self.task.is_standalone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn networks_are_named_as_their_user_sees_them() {
        let named = |task: serde_json::Value| -> Vec<String> {
            let all = networks(&serde_json::from_value(task).unwrap());
            all.into_iter()
                .map(|(id, name, driver)| format!("{id} {name} {driver}"))
                .collect()
        };
        assert_eq!(named(json!({})), ["bridge bridge bridge"]);
        assert_eq!(
            named(json!({ "Spec": { "Networks": [{ "Target": "none" }] } })),
            ["none none null"]
        );
        let place = |id: &str, ingress| json!({ "Network": { "ID": id, "Spec": { "Name": "front", "Ingress": ingress } } });
        assert_eq!(
            named(json!({ "NetworksAttachments": [place("i", true), place("n", false)] })),
            ["n front overlay"]
        );
        let both = json!({
            "Spec": { "Networks": [{ "Target": "bridge" }, { "Target": "n" }] },
            "NetworksAttachments": [place("n", false)], "BrambleOrigin": { "Plain": {} },
        });
        assert_eq!(named(both), ["n front overlay", "bridge bridge bridge"]);
    }
}
