//! A service's networks, names and published ports.

use super::keys::{put, take};
use super::{Draft, Translator};
use crate::api::{items, members, text};
use crate::problem::Severity;
use model::STACK_LABEL;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::net::IpAddr;

impl Translator<'_> {
    pub(super) fn networks(&mut self, draft: &mut Draft) {
        let (names, mut joined) = (self.names(draft), draft.take("networks"));
        let mut attachments = Vec::new();
        match text(&draft.take("network_mode")) {
            "" => {}
            "host" => attachments.push(json!({ "Target": "host" })),
            "bridge" | "default" => attachments.push(json!({ "Target": model::BRIDGE })),
            // Services can't be without a network, but alone in one that leads nowhere.
            "none" => {
                let name = format!("{}_{}-none", self.app, draft.key);
                let spec = json!({ "Name": name, "Driver": "overlay", "Internal": true, "Labels": { STACK_LABEL: self.app } });
                attachments.push(json!({ "Target": name }));
                self.wanted.networks.insert(name, Some(spec));
            }
            other if other.starts_with("service:") => {
                draft.label("bramble.network_of", other.trim_start_matches("service:"))
            }
            other if other.contains(':') => self.refuse_sharing(draft, "network_mode", other),
            other => {
                attachments.push(json!({ "Target": other }));
                self.wanted.networks.entry(other.to_owned()).or_insert(None);
            }
        }
        for (key, settings) in joined.as_object_mut().into_iter().flatten() {
            let name = self.network(key);
            let mut aliases = names.clone();
            aliases.extend(
                items(&take(settings, "aliases"))
                    .iter()
                    .map(|alias| text(alias).to_owned()),
            );
            for family in ["ipv4_address", "ipv6_address"] {
                self.fixed_address(draft, text(&take(settings, family)));
            }
            self.report_rest(&["services", &draft.key, "networks", key], settings);
            attachments.push(match model::PREDEFINED.contains(&name.as_str()) {
                true => json!({ "Target": name }),
                false => json!({ "Target": name, "Aliases": aliases }),
            });
        }
        put(&mut draft.spec, "TaskTemplate.Networks", attachments.into());
    }

    /// The names by which other services find a service under Compose.
    fn names(&self, draft: &mut Draft) -> BTreeSet<String> {
        draft.take("links");
        let (container, host) = (
            draft.take("container_name"),
            &self.project["services"][&draft.key]["hostname"],
        );
        let links = members(&self.project["services"]).flat_map(|(_, other)| items(&other["links"]));
        let linked = links.filter_map(|link| text(link).strip_prefix(draft.key.as_str())?.strip_prefix(':'));
        // A host name with dots may be that of a server on the internet too.
        let host = Some(text(host)).filter(|host| !host.contains(['.', '{']));
        let names = [draft.key.as_str(), text(&container)]
            .into_iter()
            .chain(host)
            .chain(linked);
        names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    fn fixed_address(&mut self, draft: &Draft, address: &str) {
        if address.is_empty() {
            return;
        }
        let services = self.project["services"].to_string();
        let is_whole = |(at, _): &(usize, &str)| {
            !services[at + address.len()..].starts_with(|next: char| next.is_ascii_hexdigit())
        };
        let (severity, advice) = match services.match_indices(address).filter(is_whole).count() {
            ..=1 => (Severity::Warning, "Other services find it by its name"),
            _ => (
                Severity::Error,
                "The file uses this address elsewhere: write the service's name there",
            ),
        };
        let text = format!("a service can't have the fixed address {address}. {advice}.");
        self.report(severity, draft, ("networks", address), &text);
    }

    /// Adds a network of the project to the wanted ones, and returns its name.
    fn network(&mut self, key: &str) -> String {
        let mut network = self.project["networks"][key].clone();
        let name = take(&mut network, "name")
            .as_str()
            .map_or_else(|| format!("{}_{key}", self.app), str::to_owned);
        if model::PREDEFINED.contains(&name.as_str()) || self.wanted.networks.contains_key(&name) {
            return name;
        }
        if take(&mut network, "external") == true {
            self.wanted.networks.insert(name.clone(), None);
            return name;
        }
        let driver = take(&mut network, "driver");
        if !["", "bridge", "overlay"].contains(&text(&driver)) {
            let text = format!(
                "{key}: services can't join a network with the driver {}. Use network_mode: host, or run the file with docker compose up.",
                text(&driver)
            );
            self.report_at(Severity::Error, &["networks", key, "driver"], "", text);
        }
        let subnets = take(&mut network, "ipam.config");
        let subnets = items(&subnets).iter().map(|one| {
            json!({ "Subnet": one["subnet"], "IPRange": one["ip_range"], "Gateway": one["gateway"], "AuxiliaryAddresses": one["aux_addresses"] })
        });
        let mut spec = json!({ "Name": name, "Driver": "overlay", "Attachable": true, "Labels": self.stack_labels(&take(&mut network, "labels")) });
        put(&mut spec, "IPAM.Config", subnets.collect());
        put(&mut spec, "Internal", take(&mut network, "internal"));
        put(&mut spec, "EnableIPv6", take(&mut network, "enable_ipv6"));
        for option in [model::ENCRYPTED_OPTION, model::MTU_OPTION] {
            if let Some(value) = network
                .get_mut("driver_opts")
                .and_then(|options| options.get_mut(option))
            {
                spec["Options"][option] = value.take();
            }
        }
        take(&mut network, "attachable");
        if network["ipam"]["driver"] == "default" {
            take(&mut network, "ipam.driver");
        }
        if take(&mut network, "enable_ipv4") == false {
            self.report_at(
                Severity::Warning,
                &["networks", key, "enable_ipv4"],
                "",
                format!("{key}: every network has IPv4."),
            );
        }
        self.report_rest(&["networks", key], &network);
        self.wanted.networks.insert(name.clone(), Some(spec));
        name
    }

    /// An object's own labels, and that of the stack.
    pub(super) fn stack_labels(&self, own: &Json) -> Json {
        let mut labels = own.as_object().cloned().unwrap_or_default();
        labels.insert(STACK_LABEL.to_owned(), self.app.into());
        labels.into()
    }

    /// Says which services reach a service that publishes no port.
    fn reach_of(&self, draft: &Draft) -> String {
        let on_host =
            members(&self.project["services"]).filter(|(_, service)| service["network_mode"] == "host");
        let on_host: Vec<String> = on_host.map(|(key, _)| key.clone()).collect();
        match on_host.is_empty() {
            true => format!("The app's services reach it by the name {}.", draft.key),
            false => format!(
                "From the host's network, {} can't reach it at all.",
                model::first_names(&on_host)
            ),
        }
    }

    pub(super) fn ports(&mut self, draft: &mut Draft) {
        let mut ports = draft.take("ports");
        let is_on_host = items(&draft.spec["TaskTemplate"]["Networks"])
            .iter()
            .any(|network| network["Target"] == "host");
        if is_on_host && !items(&ports).is_empty() {
            return self.report(
                Severity::Note,
                draft,
                ("ports", ""),
                "ports has no effect on the host's network, where all ports are open.",
            );
        }
        let has_route = draft.spec["Labels"][spec::ROUTE_LABEL].is_string();
        let (mut published, mut seen, mut private) = (Vec::new(), BTreeSet::new(), Vec::new());
        for port in ports.as_array_mut().into_iter().flatten() {
            let [target, numbers, address, protocol, mode, name, _] = [
                "target",
                "published",
                "host_ip",
                "protocol",
                "mode",
                "name",
                "app_protocol",
            ]
            .map(|key| take(port, key));
            self.report_rest(&["services", &draft.key, "ports"], port);
            // Of a range, Docker takes any free port.
            let number = numbers
                .as_u64()
                .or_else(|| text(&numbers).split('-').next()?.parse().ok());
            let address = text(&address).trim_matches(['[', ']']);
            let this = (number, target.as_u64(), protocol.to_string());
            let is_other_target = |other: &(Option<u64>, Option<u64>, String)| {
                number.is_some() && (other.0, &other.2) == (number, &this.2) && *other != this
            };
            match address.parse::<IpAddr>() {
                // The way to write an optional port, `${PORT:-127.0.0.1:}:80`. No client can miss a port that has no number.
                Ok(ip) if ip.is_loopback() && number.is_none() && has_route => {}
                Ok(ip) if ip.is_loopback() => private.push((address.to_owned(), target)),
                Ok(ip) if !ip.is_unspecified() => {
                    let text = format!(
                        "a service's port answers on every board, and not only at {address}. Remove the address to accept that."
                    );
                    self.report(Severity::Error, draft, ("ports", address), &text);
                }
                _ if seen.iter().any(is_other_target) => {
                    let number = number.unwrap_or_default().to_string();
                    self.report(
                        Severity::Error,
                        draft,
                        ("ports", &number),
                        &format!("port {number} is published twice."),
                    );
                }
                _ if seen.insert(this.clone()) => {
                    let port = json!({ "TargetPort": target, "PublishedPort": number, "Protocol": protocol, "PublishMode": mode, "Name": name });
                    published.push(port);
                }
                _ => {}
            }
        }
        if let Some((address, _)) = private.first() {
            let targets: Vec<String> = private.iter().map(|(_, target)| target.to_string()).collect();
            let text = format!(
                "port {} is not published, since the file limits it to {address}. {} To open it to the LAN, remove {address}:, or add the \
                 label bramble.route.",
                model::first_names(&targets),
                self.reach_of(draft)
            );
            self.report(Severity::Warning, draft, ("ports", address), &text);
        }
        put(&mut draft.spec, "EndpointSpec.Ports", published.into());
    }
}
