//! The body of `POST /containers/create`, as the Engine API has it. A standalone container keeps it: `inspect` shows it, and
//! clients make the container anew from that.

use crate::{HealthConfig, HostConfig, Labels};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The body of `POST /containers/create`: `Config` of the Engine API, with what belongs to its board and its networks.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CreateRequest {
    /// Host name.
    pub hostname: String,
    /// Domain name.
    pub domainname: String,
    /// `user[:group]`, names or numbers.
    pub user: String,
    /// True if the client that made it attached to its input.
    pub attach_stdin: bool,
    /// The same for its output.
    pub attach_stdout: bool,
    /// The same for its standard error.
    pub attach_stderr: bool,
    /// Ports that it serves at: `80/tcp`.
    pub exposed_ports: Option<BTreeMap<String, EmptyObject>>,
    /// True if it has a terminal.
    pub tty: bool,
    /// True if its standard input stays open.
    pub open_stdin: bool,
    /// True if its input ends when the first client that attached is done.
    pub stdin_once: bool,
    /// `NAME=value`, or `NAME` alone to unset what the image sets.
    pub env: Option<Vec<String>>,
    /// Takes the place of the image's arguments.
    pub cmd: Option<Words>,
    /// Its health check.
    pub healthcheck: Option<HealthConfig>,
    /// Only of Windows.
    pub args_escaped: bool,
    /// The image's reference.
    pub image: String,
    /// Paths that get a volume of their own.
    pub volumes: Option<BTreeMap<String, EmptyObject>>,
    /// Working directory.
    pub working_dir: String,
    /// Takes the place of the image's entry point.
    pub entrypoint: Option<Words>,
    /// True if it has no network.
    pub network_disabled: bool,
    /// The hardware address of its first network, as older clients tell it.
    pub mac_address: String,
    /// Only of images.
    pub on_build: Option<Vec<String>>,
    /// Labels.
    pub labels: Option<Labels>,
    /// Signal that asks it to end.
    pub stop_signal: String,
    /// The seconds that it may take to end before it is killed.
    pub stop_timeout: Option<i64>,
    /// The shell that runs a health check's line.
    pub shell: Option<Words>,
    /// Options that concern its board.
    pub host_config: Box<HostConfig>,
    /// Its networks.
    pub networking_config: NetworkingConfig,
}

impl CreateRequest {
    /// The container's whole configuration: what is not said is as its image has it, by Docker's rules.
    #[must_use]
    pub fn over_image(mut self, image: &Self) -> Self {
        let or = |own: String, other: &str| if own.is_empty() { other.to_owned() } else { own };
        self.user = or(self.user, &image.user);
        self.working_dir = or(self.working_dir, &image.working_dir);
        self.stop_signal = or(self.stop_signal, &image.stop_signal);
        let name = |line: &str| line.split('=').next().unwrap_or_default().to_owned();
        let mut env = self.env.unwrap_or_default();
        let own: Vec<String> = env.iter().map(|line| name(line)).collect();
        let images = image.env.iter().flatten();
        env.extend(images.filter(|line| !own.contains(&name(line))).cloned());
        self.env = Some(env).filter(|env| !env.is_empty());
        for (own, images) in [
            (&mut self.exposed_ports, &image.exposed_ports),
            (&mut self.volumes, &image.volumes),
        ] {
            if let Some(images) = images.as_ref().filter(|images| !images.is_empty()) {
                let own = own.get_or_insert_default();
                own.extend(images.iter().map(|(name, nothing)| (name.clone(), *nothing)));
            }
        }
        // As Docker shows what the docker command sends where nobody asks for any.
        self.volumes = self.volumes.filter(|volumes| !volumes.is_empty());
        let labels = self.labels.get_or_insert_default();
        for (label, value) in image.labels.iter().flatten() {
            labels.entry(label.clone()).or_insert_with(|| value.clone());
        }
        let says = |words: &Option<Words>| words.as_ref().is_some_and(|words| !words.0.is_empty());
        if !says(&self.entrypoint) {
            if !says(&self.cmd) {
                self.cmd.clone_from(&image.cmd);
            }
            // An empty list does without the image's.
            self.entrypoint = self.entrypoint.or_else(|| image.entrypoint.clone());
        }
        self.healthcheck = match (self.healthcheck, &image.healthcheck) {
            (Some(own), Some(images)) => Some(HealthConfig {
                test: own
                    .test
                    .filter(|test| !test.is_empty())
                    .or_else(|| images.test.clone()),
                interval: own.interval.filter(|time| *time != 0).or(images.interval),
                timeout: own.timeout.filter(|time| *time != 0).or(images.timeout),
                start_period: own.start_period.filter(|time| *time != 0).or(images.start_period),
                start_interval: own
                    .start_interval
                    .filter(|time| *time != 0)
                    .or(images.start_interval),
                retries: own.retries.filter(|count| *count != 0).or(images.retries),
            }),
            (own, images) => own.or_else(|| images.clone()),
        };
        self
    }
}

/// `{}`, whatever a client writes into it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct EmptyObject {}

impl<'de> Deserialize<'de> for EmptyObject {
    fn deserialize<D: Deserializer<'de>>(value: D) -> Result<Self, D::Error> {
        serde::de::IgnoredAny::deserialize(value).map(|_| Self {})
    }
}

/// A list of words, or one word for a list of one, as Docker takes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Words(pub Vec<String>);

impl<'de> Deserialize<'de> for Words {
    fn deserialize<D: Deserializer<'de>>(value: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Either {
            One(String),
            All(Vec<String>),
        }
        Ok(Self(match Either::deserialize(value)? {
            Either::One(word) => vec![word],
            Either::All(words) => words,
        }))
    }
}

/// Networks that a new container is to be in.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NetworkingConfig {
    /// Networks by name or id.
    pub endpoints_config: BTreeMap<String, Option<EndpointSettings>>,
}

/// A container's place in a network, as its user wants it. What `inspect` adds to it (its addresses there) is left out.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct EndpointSettings {
    /// Addresses of its own choice.
    #[serde(rename = "IPAMConfig")]
    pub ipam_config: Option<EndpointIpamConfig>,
    /// Containers that it finds by other names: `container:alias`.
    pub links: Option<Vec<String>>,
    /// Names that it is found by.
    pub aliases: Option<Vec<String>>,
    /// Its hardware address.
    pub mac_address: String,
    /// Options of the network's driver.
    pub driver_opts: Option<Labels>,
    /// Of all networks the one with the highest has its default route.
    pub gw_priority: i64,
    /// The address of another container there, if a client has copied these settings from `inspect`.
    #[serde(rename = "IPAddress", skip_serializing)]
    pub ip_address: String,
}

impl EndpointSettings {
    /// Clears a MAC address that nobody has chosen: clients that recreate a container copy the old one's, which follows from its IPv4 address.
    /// The new container gets another address.
    pub fn forget_usual_mac(&mut self) {
        let address = std::mem::take(&mut self.ip_address).parse::<Ipv4Addr>();
        if address.is_ok_and(|address| self.mac_address.eq_ignore_ascii_case(&usual_mac(address))) {
            self.mac_address.clear();
        }
    }
}

/// The hardware address that comes with an IPv4 address: `02:42:0a:00:01:09`.
pub fn usual_mac(address: Ipv4Addr) -> String {
    let [a, b, c, d] = address.octets();
    format!("02:42:{a:02x}:{b:02x}:{c:02x}:{d:02x}")
}

/// Addresses of a container's own choice.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct EndpointIpamConfig {
    /// IPv4.
    #[serde(rename = "IPv4Address")]
    pub ipv4_address: String,
    /// IPv6.
    #[serde(rename = "IPv6Address")]
    pub ipv6_address: String,
    /// Addresses of its link only.
    #[serde(rename = "LinkLocalIPs")]
    pub link_local_ips: Option<Vec<String>>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn read(value: Value) -> CreateRequest {
        serde_json::from_value(value).unwrap()
    }

    #[test]
    fn missing_fields_mean_the_images_values() {
        let image = read(json!({
            "User": "app", "Env": ["PATH=/bin", "A=image"], "Entrypoint": ["/entry"], "Cmd": ["serve"], "WorkingDir": "/srv",
            "Labels": { "a": "image", "b": "image" }, "ExposedPorts": { "80/tcp": {} }, "Volumes": { "/data": {} },
            "Healthcheck": { "Test": ["CMD", "true"], "Retries": 2 },
        }));
        assert_eq!(CreateRequest::default().over_image(&image), image);
        let own = read(json!({
            "Env": ["A=own"], "Cmd": "work", "Labels": { "a": "own" }, "ExposedPorts": { "81/tcp": {} },
            "Healthcheck": { "Interval": 5 },
        }));
        let all = own.over_image(&image);
        assert_eq!(all.env.unwrap(), ["A=own", "PATH=/bin"]);
        assert_eq!(all.entrypoint.unwrap().0, ["/entry"]);
        assert_eq!(all.cmd.unwrap().0, ["work"]);
        assert_eq!(
            serde_json::to_value(all.labels).unwrap(),
            json!({ "a": "own", "b": "image" })
        );
        assert_eq!(all.exposed_ports.unwrap().len(), 2);
        let check = all.healthcheck.unwrap();
        assert_eq!((check.interval, check.retries), (Some(5), Some(2)));
    }

    #[test]
    fn a_hardware_address_that_comes_with_another_is_no_choice() {
        for (sent, kept) in [
            (
                json!({ "MacAddress": "02:42:AC:1e:00:05", "IPAddress": "172.30.0.5" }),
                "",
            ),
            (
                json!({ "MacAddress": "02:42:ac:1e:00:05", "IPAddress": "172.30.0.6" }),
                "02:42:ac:1e:00:05",
            ),
            (json!({ "MacAddress": "02:42:ac:1e:00:05" }), "02:42:ac:1e:00:05"),
        ] {
            let mut endpoint: EndpointSettings = serde_json::from_value(sent).unwrap();
            endpoint.forget_usual_mac();
            assert_eq!(
                (endpoint.mac_address.as_str(), endpoint.ip_address.as_str()),
                (kept, "")
            );
        }
    }

    #[test]
    fn an_entry_point_of_its_own_does_without_the_images_arguments() {
        let image = read(json!({ "Entrypoint": ["/entry"], "Cmd": ["serve"] }));
        let words = |value: Value| {
            let all = read(value).over_image(&image);
            (all.entrypoint.map(|words| words.0), all.cmd.map(|words| words.0))
        };
        let list = |word: &str| Some(vec![word.to_owned()]);
        assert_eq!(words(json!({ "Entrypoint": ["e"] })), (list("e"), None));
        assert_eq!(
            words(json!({ "Entrypoint": [], "Cmd": ["c"] })),
            (Some(Vec::new()), list("c"))
        );
        assert_eq!(words(json!({ "Cmd": [] })), (list("/entry"), list("serve")));
    }
}
