use super::*;
use model::PortProtocol;

#[test]
fn a_port_is_one_services() {
    let mut all = Transaction::new();
    all.create(service("mesh", &[], &[(8080, PublishMode::Ingress)]))
        .create(service("host", &[], &[(9090, PublishMode::Host)]));
    let view = View::default().apply(1, &all).unwrap();
    let check = |port, mode| ports(&view, None, &service("new", &[], &[(port, mode)]).spec, false);
    let text = |port, mode| check(port, mode).unwrap_err().to_string();
    assert_eq!(
        text(8080, PublishMode::Ingress),
        "port '8080' is already in use by service 'name-mesh' (mesh) as an ingress port"
    );
    assert_eq!(
        text(8080, PublishMode::Host),
        "port '8080' is already in use by service 'name-mesh' (mesh) as an ingress port"
    );
    assert_eq!(
        text(9090, PublishMode::Ingress),
        "port '9090' is already in use by service 'name-host' (host) as a host-published port"
    );
    assert!(check(9090, PublishMode::Host).is_ok() && check(7070, PublishMode::Ingress).is_ok());
    let own = service("mesh", &[], &[(8080, PublishMode::Ingress)]).spec;
    assert!(ports(&view, Some(&"mesh".into()), &own, false).is_ok());
}

#[test]
fn a_port_may_be_several_plain_containers() {
    let mut standalone = service("old", &[], &[(8080, PublishMode::Ingress)]);
    standalone.standalone = Some(model::Standalone::default());
    let new = standalone.spec.clone();
    let mut all = Transaction::new();
    all.create(standalone)
        .create(service("web", &[], &[(9090, PublishMode::Ingress)]));
    let view = View::default().apply(1, &all).unwrap();
    assert!(ports(&view, None, &new, true).is_ok());
    assert!(ports(&view, None, &new, false).is_err());
    let taken = service("new", &[], &[(9090, PublishMode::Ingress)]).spec;
    assert!(ports(&view, None, &taken, true).is_err());
}

#[test]
fn ports_of_the_swarm_itself_are_refused() {
    let mut node = model::Node {
        id: "n".into(),
        ..model::Node::default()
    };
    node.membership.address = Some("10.0.0.7:2377".parse().unwrap());
    let view = View::default().apply(1, Transaction::new().create(node)).unwrap();
    let check = |port, protocol, mode| {
        let mut new = service("new", &[], &[(port, mode)]);
        let asked = new
            .spec
            .endpoint_spec
            .as_mut()
            .and_then(|spec| spec.ports.as_mut());
        asked.unwrap()[0].protocol = Some(protocol);
        ports(&view, None, &new.spec, false)
    };
    for mode in [PublishMode::Ingress, PublishMode::Host] {
        let refused = check(2377, PortProtocol::Tcp, mode).unwrap_err().to_string();
        assert!(
            refused.contains("port '2377' is already in use by the swarm itself"),
            "{refused}"
        );
        for port in [4789, 4790] {
            assert!(check(port, PortProtocol::Udp, mode).is_err(), "{port}");
        }
        assert!(check(2377, PortProtocol::Udp, mode).is_ok());
        assert!(check(4789, PortProtocol::Tcp, mode).is_ok());
    }
}
