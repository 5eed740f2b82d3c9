//! Subnets and addresses that users ask for.

use super::simulated::{Event, SimulatedNetworks};
use model::*;
use state::Transaction;

#[test]
fn a_network_with_ipv6_is_given_what_was_asked_for() {
    let mut simulated = SimulatedNetworks::new(24);
    let asked = |subnet: &str, gateway: &str| IpamConfig {
        subnet: Some(subnet.into()),
        gateway: Some(gateway.into()),
        ..IpamConfig::default()
    };
    let network = |id: &str, configs: Vec<IpamConfig>| {
        let mut network = Network {
            id: id.into(),
            ..Network::default()
        };
        network.spec.name = id.to_owned();
        network.spec.ipv6_enabled = Some(true);
        network.spec.ipam_options = Some(IpamOptions {
            configs: Some(configs),
            ..IpamOptions::default()
        });
        network
    };
    // Two that asked for one subnet in the same moment: the first has it.
    let both = vec![
        asked("fd00:7::/64", "fd00:7::2"),
        asked("10.7.0.0/24", "10.7.0.9"),
    ];
    let first = network("a", both);
    let second = network("b", vec![asked("fd00:7::/64", "fd00:7::1")]);
    let mut transaction = Transaction::new();
    transaction.create(first).create(second);
    simulated.commit(&transaction);
    simulated.happen(&Event::MakeService(2, vec![0], false, true));
    let given = simulated
        .view
        .network(&"a".into())
        .unwrap()
        .ipam_options
        .clone()
        .unwrap();
    let given: Vec<_> = given.configs.unwrap();
    assert_eq!(
        given,
        [
            asked("10.7.0.0/24", "10.7.0.9"),
            asked("fd00:7::/64", "fd00:7::2")
        ]
    );
    assert_eq!(simulated.view.network(&"b".into()).unwrap().subnet(), None);
    let task = simulated.view.tasks().next().unwrap();
    // The service has one of the upper half: the lower ones are what people ask for.
    assert_eq!(
        task.held()[0].addresses.as_deref().unwrap(),
        ["10.7.0.1/24", "fd00:7::1/64"]
    );
}

/// A standalone container that asks for an address.
fn standalone(id: &str, network: &str, address: &str) -> Service {
    let mut service = Service {
        id: id.into(),
        spec_version: Some(Version { index: 1 }),
        standalone: Some(Standalone::default()),
        ..Service::default()
    };
    service.spec.name = id.to_owned();
    service.spec.mode.replicated = Some(Replicated { replicas: Some(1) });
    service.spec.endpoint_spec = Some(EndpointSpec {
        mode: Some(EndpointMode::Dnsrr),
        ports: None,
    });
    let ipam_config = EndpointIpamConfig {
        ipv4_address: address.to_owned(),
        ..EndpointIpamConfig::default()
    };
    service.spec.task_template.networks = Some(vec![NetworkAttachmentConfig {
        target: Some(network.to_owned()),
        endpoint: Some(EndpointSettings {
            ipam_config: Some(ipam_config),
            ..EndpointSettings::default()
        }),
        ..NetworkAttachmentConfig::default()
    }]);
    service
}

#[test]
fn an_address_that_is_asked_for_is_given_once_nobody_has_it() {
    let mut simulated = SimulatedNetworks::new(24);
    let network = |id: &str, subnet: &str, range: Option<&str>, driver: &str| {
        let mut network = Network {
            id: id.into(),
            ..Network::default()
        };
        network.spec.name = id.to_owned();
        network.spec.driver_configuration = Some(Driver {
            name: Some(driver.to_owned()),
            options: Some([("parent".to_owned(), "eth0".to_owned())].into()),
        });
        let config = IpamConfig {
            subnet: Some(subnet.to_owned()),
            range: range.map(str::to_owned),
            ..IpamConfig::default()
        };
        network.spec.ipam_options = Some(IpamOptions {
            configs: Some(vec![config]),
            ..IpamOptions::default()
        });
        network
    };
    let mut made = Transaction::new();
    made.create(network("fixed", "10.7.0.0/24", None, "bridge"));
    made.create(network(
        "lan",
        "192.168.1.0/24",
        Some("192.168.1.240/32"),
        "macvlan",
    ));
    made.create(standalone("first", "fixed", "10.7.0.2"));
    simulated.commit(&made);
    simulated.tick();
    let mut more = Transaction::new();
    more.create(standalone("second", "fixed", "10.7.0.2"));
    more.create(standalone("blocker", "lan", "192.168.1.250"));
    more.create(standalone("other", "lan", ""));
    simulated.commit(&more);
    simulated.tick();
    let address = |simulated: &SimulatedNetworks, id: &str| {
        let task = simulated.view.tasks_of_service(&id.into()).next().cloned();
        task.and_then(|task| task.held().first()?.address())
            .map(|address| address.to_string())
    };
    assert_eq!(address(&simulated, "first").as_deref(), Some("10.7.0.2"));
    assert!(address(&simulated, "second").is_some(), "it can be made");
    assert_eq!(address(&simulated, "blocker").as_deref(), Some("192.168.1.250"));
    assert_eq!(address(&simulated, "other").as_deref(), Some("192.168.1.240"));
    let on_lan = |node: &std::sync::Arc<Node>| node.places.contains_key(&NetworkId::from("lan"));
    assert!(!simulated.view.nodes().any(on_lan));
    let mut gone = Transaction::new();
    gone.remove((**simulated.view.service(&"first".into()).unwrap()).clone());
    simulated.commit(&gone);
    simulated.tick();
    simulated.tick();
    assert_eq!(address(&simulated, "second").as_deref(), Some("10.7.0.2"));
}

#[test]
fn a_configuration_for_other_networks_is_given_nothing() {
    let mut simulated = SimulatedNetworks::new(24);
    let mut made = Transaction::new();
    made.create(Network {
        id: "lan".into(),
        spec: NetworkSpec {
            name: "lan".into(),
            config_only: Some(true),
            ..NetworkSpec::default()
        },
        ..Network::default()
    });
    simulated.commit(&made);
    simulated.tick();
    let lan = simulated.view.network(&"lan".into()).unwrap();
    assert_eq!((lan.vni(), lan.subnet()), (None, None));
}
