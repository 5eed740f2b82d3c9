//! A service, with one form for each key that Compose accepts in several.

use super::yaml::{items, members, text};
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

#[derive(Clone)]
pub(super) struct Service {
    pub name: String,
    pub environment: BTreeMap<String, String>,
    pub labels: BTreeMap<String, String>,
    pub ports: Vec<Port>,
    /// The other keys. Always an object, so assigning to a key can't panic.
    pub rest: Json,
}

/// A port, or a range of ports. All but the target may be empty.
#[derive(Clone, PartialEq)]
pub(super) struct Port {
    pub address: String,
    pub published: String,
    pub target: String,
    /// Empty for TCP.
    pub protocol: String,
}

impl Port {
    fn read(port: &Json) -> Self {
        let short = text(port);
        let (numbers, protocol) = short.split_once('/').unwrap_or((&short, ""));
        let mut parts = numbers.rsplitn(3, ':');
        let [target, published, address] =
            ["target", "published", "host_ip"].map(|key| text(&port[key]) + parts.next().unwrap_or_default());
        let protocol = (text(&port["protocol"]) + protocol)
            .to_lowercase()
            .replace("tcp", "");
        Self {
            address,
            published,
            target,
            protocol,
        }
    }

    pub fn publishes_tcp(&self, number: &str) -> bool {
        self.protocol.is_empty() && self.published == number
    }

    fn short_form(&self) -> String {
        let whole = format!(
            "{}:{}:{}/{}",
            self.address, self.published, self.target, self.protocol
        );
        let start = if self.address.is_empty() {
            whole.trim_start_matches(':')
        } else {
            &whole
        };
        start.trim_end_matches('/').to_owned()
    }
}

/// A mapping, or a list of `NAME=VALUE`. A name without a value is left to the image.
fn pairs(value: &Json) -> BTreeMap<String, String> {
    let listed = items(value)
        .iter()
        .filter_map(|item| item.as_str()?.split_once('='));
    let mapped = members(value).filter(|(_, value)| !value.is_null());
    listed
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .chain(mapped.map(|(name, value)| (name.clone(), text(value))))
        .collect()
}

/// CasaOS exports keys without a value, such as `command: []`, and means the image's default by them.
fn is_unset(value: &Json) -> bool {
    value.is_null()
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(Map::is_empty)
}

impl Service {
    pub fn read(name: &str, service: &Json) -> Result<Self, String> {
        if text(&service["image"]).is_empty() {
            return Err(format!("its service {name} has no image"));
        }
        let mut ports: Vec<Port> = items(&service["ports"]).iter().map(Port::read).collect();
        ports.dedup();
        let mut labels = pairs(&service["labels"]);
        labels.remove("icon");
        let is_kept =
            |key: &str| !key.starts_with("x-") && !["environment", "labels", "ports"].contains(&key);
        let rest = members(service).filter(|(key, value)| is_kept(key) && !is_unset(value));
        let mut rest: Map<String, Json> = rest.map(|(key, value)| (key.clone(), value.clone())).collect();
        // CasaOS avoids a network for each app. Here that network keeps other apps away from unpublished ports.
        if ["bridge", "default"].contains(&text(&service["network_mode"]).as_str()) {
            rest.remove("network_mode");
        }
        Ok(Self {
            name: name.to_owned(),
            environment: pairs(&service["environment"]),
            labels,
            ports,
            rest: rest.into(),
        })
    }

    pub fn is_on_host_network(&self) -> bool {
        self.rest["network_mode"] == "host"
    }

    /// Sets a label, unless the store has set it.
    pub fn label(&mut self, name: &str, value: &str) {
        self.labels
            .entry(name.to_owned())
            .or_insert_with(|| value.to_owned());
    }

    /// CasaOS shows a reservation as the app's size, and no scheduler enforces it there.
    pub fn turn_reservation_into_estimate(&mut self) {
        let Some(size) = super::reserved_mb(self).filter(|size| *size > 0) else {
            return;
        };
        let deploy = &mut self.rest["deploy"];
        if !deploy["labels"].is_null() && !deploy["labels"].is_object() {
            return;
        }

        deploy["labels"]["com.bramble.memory"] = format!("{size}M").into();
        if let Some(reservations) = deploy["resources"]["reservations"].as_object_mut() {
            reservations.remove("memory");
        }
    }

    pub fn into_json(mut self) -> Json {
        self.rest["environment"] = Json::from_iter(self.environment);
        self.rest["labels"] = Json::from_iter(self.labels);
        self.rest["ports"] = self.ports.iter().map(Port::short_form).collect();
        if let Some(keys) = self.rest.as_object_mut() {
            keys.retain(|_, value| !is_unset(value));
        }
        self.rest
    }
}
