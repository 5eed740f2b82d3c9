use super::*;
use crate::create::new_container::NewContainer;
use serde_json::{Value, json};

fn read(body: Value) -> Result<NewContainer, Error> {
    NewContainer::read(serde_json::from_value(body).unwrap(), "c1")
}

#[test]
fn the_network_that_is_named_first_comes_first() {
    let names = |body: Value| -> Vec<String> {
        let networks = read(body)
            .unwrap()
            .spec
            .task_template
            .networks
            .unwrap_or_default();
        networks
            .iter()
            .map(|network| network.target().to_owned())
            .collect()
    };
    let both = json!({ "a": { "Aliases": ["x"] }, "b": null });
    let config =
        json!({ "HostConfig": { "NetworkMode": "b" }, "NetworkingConfig": { "EndpointsConfig": both } });
    assert_eq!(names(config), ["b", "a"]);
    let default = json!({ "HostConfig": { "NetworkMode": "default" },
            "NetworkingConfig": { "EndpointsConfig": { "default": { "IPAMConfig": null } } } });
    assert!(names(default).is_empty());
    for (mode, endpoints, found) in [
        ("default", json!({ "a": null }), &["a"][..]),
        ("bridge", json!({ "a": null, "bridge": null }), &["bridge", "a"]),
        ("a", json!({ "a": null, "bridge": null }), &["a", "bridge"]),
        ("a", json!({ "b": null }), &["b"]),
    ] {
        let config = json!({ "HostConfig": { "NetworkMode": mode }, "NetworkingConfig": { "EndpointsConfig": endpoints } });
        assert_eq!(names(config), found, "{mode}");
    }
    for mode in ["host", "none", "container:x"] {
        assert_eq!(names(json!({ "HostConfig": { "NetworkMode": mode } })), [mode]);
    }
}

#[test]
fn settings_of_an_endpoint_are_kept_and_said_if_they_have_no_effect() {
    let endpoint = json!({ "IPAMConfig": { "IPv4Address": "10.5.0.9" }, "Links": ["p-db-1:db"], "MacAddress": "02-42-ac-00-00-01" });
    let body = json!({ "HostConfig": { "NetworkMode": "a", "Links": ["p-db-1:db", "cache"] },
            "NetworkingConfig": { "EndpointsConfig": { "a": endpoint } } });
    let new = read(body).unwrap();
    let network = new.spec.task_template.networks.unwrap().remove(0);
    assert_eq!(network.ipv4_address(), Some([10, 5, 0, 9].into()));
    let settings = network.endpoint.unwrap();
    assert_eq!(settings.links.unwrap(), ["p-db-1:db", "cache:cache"]);
    assert_eq!(settings.mac_address, "02:42:ac:00:00:01");
    assert!(new.warnings.is_empty(), "{:?}", new.warnings);
}

#[test]
fn conflicting_options_are_refused_in_dockers_words() {
    let refused = |body: Value| read(body).unwrap_err();
    let bindings = json!({ "80/tcp": [{ "HostPort": "80" }] });
    for (body, says) in [
        (
            json!({ "HostConfig": { "NetworkMode": "container:" } }),
            "invalid container format container:<name|id>",
        ),
        (
            json!({ "HostConfig": { "NetworkMode": "container:x", "PortBindings": bindings } }),
            "port publishing and the container type",
        ),
        (
            json!({ "HostConfig": { "NetworkMode": "container:x", "Dns": ["1.1.1.1"] } }),
            "conflicting options: dns and the network mode",
        ),
        (
            json!({ "HostConfig": { "NetworkMode": "container:x", "ExtraHosts": ["a:1.1.1.1"] } }),
            "custom host-to-IP mapping",
        ),
        (
            json!({ "Hostname": "h", "HostConfig": { "NetworkMode": "container:x" } }),
            "hostname and the network mode",
        ),
        (
            json!({ "HostConfig": { "NetworkMode": "host", "Links": ["x"] } }),
            "host type networking can't be used with links",
        ),
        (
            json!({ "HostConfig": { "NetworkMode": "a" }, "MacAddress": "02:42:ac:00:00:+1" }),
            "invalid MAC address",
        ),
        (
            json!({ "HostConfig": { "ExtraHosts": ["a:b"] } }),
            "invalid IP address in add-host",
        ),
        (
            json!({ "NetworkingConfig": { "EndpointsConfig": { "default": { "IPAMConfig": { "IPv4Address": "10.0.0.9" } } } },
                    "HostConfig": { "NetworkMode": "default" } }),
            "user specified IP address is supported on user defined networks only",
        ),
    ] {
        let error = refused(body);
        assert!(
            matches!(&error, Error::Invalid(text) if text.contains(says)),
            "{error}"
        );
    }
}
