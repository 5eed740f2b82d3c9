use super::attachments::attachment;
use super::*;
use crate::subnets::pools;
use model::errdefs::Reason;
use model::{
    Driver, EndpointSpec, IpamConfig, IpamOptions, MTU_OPTION, Node, PortConfig, PublishMode, Service,
};
use rand::SeedableRng as _;

mod driver;
mod ports;

fn named(name: &str) -> NetworkSpec {
    NetworkSpec {
        name: name.into(),
        ..NetworkSpec::default()
    }
}

fn with_config(name: &str, subnet: &str, range: &str, gateway: &str) -> NetworkSpec {
    let some = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    NetworkSpec {
        ipam_options: Some(IpamOptions {
            configs: Some(vec![IpamConfig {
                subnet: some(subnet),
                range: some(range),
                gateway: some(gateway),
                ..IpamConfig::default()
            }]),
            ..IpamOptions::default()
        }),
        ..named(name)
    }
}

fn make(view: &View, spec: NetworkSpec) -> Result<View, Error> {
    let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
    let transaction = create(view, &NetworkId::generate(&mut rng), spec, Timestamp::UNIX_EPOCH)?;
    Ok(view.apply(view.index() + 1, &transaction).unwrap())
}

fn founded() -> View {
    let mut first = Transaction::new();
    first.create(Cluster::default());
    let mut ingress = Network {
        id: "ing".into(),
        spec: named("ingress"),
        ..Network::default()
    };
    ingress.spec.ingress = Some(true);
    first.create(ingress);
    View::default().apply(1, &first).unwrap()
}

fn id(view: &View, name: &str) -> NetworkId {
    let mut networks = view.networks();
    networks.find(|one| one.spec.name == name).unwrap().id.clone()
}

#[test]
fn a_network_that_an_earlier_leader_made_is_not_made_again() {
    let view = make(&founded(), named("net")).unwrap();
    let again = create(&view, &id(&view, "net"), named("net"), Timestamp::UNIX_EPOCH).unwrap();
    assert!(again.is_empty());
}

fn service(id: &str, networks: &[&str], ports: &[(u16, PublishMode)]) -> Service {
    let mut service = Service {
        id: id.into(),
        ..Service::default()
    };
    service.spec.name = format!("name-{id}");
    let config = |target: &&str| NetworkAttachmentConfig {
        target: Some((*target).to_owned()),
        ..NetworkAttachmentConfig::default()
    };
    service.spec.task_template.networks = Some(networks.iter().map(config).collect());
    let port = |(published, mode): &(u16, PublishMode)| PortConfig {
        target_port: 80,
        published_port: Some(*published),
        publish_mode: Some(*mode),
        ..PortConfig::default()
    };
    service.spec.endpoint_spec = Some(EndpointSpec {
        ports: Some(ports.iter().map(port).collect()),
        ..EndpointSpec::default()
    });
    service
}

#[test]
fn names_and_subnets_are_their_networks_own() {
    let view = make(
        &founded(),
        with_config("one", "192.168.7.0/24", "192.168.7.128/25", "192.168.7.1"),
    )
    .unwrap();
    let text = |spec| make(&view, spec).unwrap_err().to_string();
    assert_eq!(text(named("one")), "network one already exists");
    assert!(text(with_config("two", "192.168.0.0/16", "", "")).contains("Pool overlaps with other one"));
    assert!(text(with_config("two", "172.30.4.0/24", "", "")).contains("Pool overlaps"));
    for bad in [
        with_config("two", "10.9.0.0/30", "", ""),
        with_config("two", "10.9.0.0", "", ""),
        with_config("two", "fd00::/64", "", ""),
        with_config("two", "127.1.0.0/16", "", ""),
        with_config("two", "10.9.0.0/24", "10.8.0.0/25", ""),
        with_config("two", "10.9.0.0/24", "", "10.9.0.255"),
        with_config("two", "", "10.9.0.0/25", ""),
        named("not a name"),
        named(""),
    ] {
        assert!(
            matches!(make(&view, bad.clone()), Err(Error::Invalid(_))),
            "{bad:?}"
        );
    }
    make(&view, with_config("two", "10.9.0.0/24", "", "")).unwrap();
}

#[test]
fn networks_of_a_boards_own_drivers_have_nearly_any_name() {
    let bridge = |name: &str| NetworkSpec {
        driver_configuration: Some(Driver {
            name: Some("bridge".into()),
            options: None,
        }),
        ..named(name)
    };
    for good in ["test 01", "home_", &"long".repeat(20)] {
        make(&founded(), bridge(good)).unwrap();
    }
    for bad in ["", "  ", "two\nlines", &"long".repeat(64)] {
        assert!(make(&founded(), bridge(bad)).is_err(), "{bad:?}");
    }
}

/// A network that carries IPv6, with the subnets that are asked for: each its subnet, range and gateway.
fn with_ipv6(name: &str, configs: &[[&str; 3]]) -> NetworkSpec {
    let config = |[subnet, range, gateway]: &[&str; 3]| {
        let spec = with_config(name, subnet, range, gateway);
        spec.ipam_options.unwrap().configs.unwrap().remove(0)
    };
    NetworkSpec {
        ipv6_enabled: Some(true),
        ipam_options: Some(IpamOptions {
            configs: Some(configs.iter().map(config).collect()),
            ..IpamOptions::default()
        }),
        ..named(name)
    }
}

#[test]
fn ipv6_subnets_are_checked_like_others() {
    let v4 = ["10.9.0.0/24", "", "10.9.0.1"];
    let view = make(
        &founded(),
        with_ipv6("one", &[["fd00:7::/64", "fd00:7::a00/120", "fd00:7::1"], v4]),
    )
    .unwrap();
    let text = |spec| make(&view, spec).unwrap_err().to_string();
    for (config, says) in [
        (
            ["fd00::/16", "", ""],
            "Pool overlaps with other one on this address space: fd00::/16",
        ),
        (["fd00:8::/125", "", ""], "fewer addresses than 10.0.0.0/24"),
        (
            ["fd00:8::/64", "fd00:8::/121", ""],
            "fd00:8::/121 has fewer addresses",
        ),
        (["fd00:8::/64", "fd00:9::/120", ""], "not in subnet"),
        (["fd00:8::/64", "", "fd00:9::1"], "not a host address in subnet"),
        (["fd00:8::/64", "", "fd00:8::"], "not a host address in subnet"),
        (["", "", "fd00:8::1"], "is not in any subnet"),
        (["fd00:8::", "", ""], "an IPv6 network such as"),
        (["fe80:1::/64", "", ""], "is reserved"),
        (["8000::/1", "", ""], "is reserved"),
        (["::/0", "", ""], "is reserved"),
    ] {
        let said = text(with_ipv6("two", &[config]));
        assert!(said.contains(says), "{said}");
    }
    let said = text(with_config("two", "fd00:8::/64", "", ""));
    assert!(said.contains("fd00:8::/64: an IPv6 subnet requires"), "{said}");
    let said = text(with_ipv6(
        "two",
        &[["fd00:8::/64", "", ""], ["fd00:9::/64", "", ""]],
    ));
    assert!(said.contains("one IPv4 subnet and one IPv6 subnet"), "{said}");
    for good in [
        &[][..],
        &[["fd00:8::/64", "", ""]],
        &[["2001:db8::/120", "", "2001:db8::ff"]],
    ] {
        make(&view, with_ipv6("two", good)).unwrap();
    }
    let mut small = with_ipv6("two", &[]);
    small.driver_configuration = Some(Driver {
        name: None,
        options: Some([(MTU_OPTION.to_owned(), "1279".to_owned())].into()),
    });
    assert!(text(small).contains("IPv6 requires at least 1280 bytes"));
}

#[test]
fn pools_that_are_used_up_are_told_before_anything_is_made() {
    let mut view = View::default();
    let mut first = Transaction::new();
    first.create(Cluster {
        default_addr_pool: Some(vec!["10.3.0.0/24".into()]),
        subnet_size: 25,
        ..Cluster::default()
    });
    view = view.apply(1, &first).unwrap();
    for (name, subnet) in [("a", "10.3.0.0/25"), ("b", "10.3.0.128/25")] {
        view = make(&view, with_config(name, subnet, "", "")).unwrap();
    }
    assert!(matches!(
        make(&view, named("c")),
        Err(Error::Because(Reason::FailedPrecondition, _))
    ));
    assert!(pools(&["10.0.0.0/8".into()], 24).is_ok() && pools(&[], 0).is_ok());
    for (bad, size) in [("10.0.0.0/16", 8), ("ten", 24), ("10.0.0.0/8", 31)] {
        assert!(pools(&[bad.into()], size).is_err(), "{bad} {size}");
    }
}

#[test]
fn a_network_in_use_stays() {
    let view = make(&founded(), named("net")).unwrap();
    let id = id(&view, "net");
    let mut user = service("web", &[id.as_str()], &[]);
    let used = view.apply(3, Transaction::new().create(user.clone())).unwrap();
    assert_eq!(
        remove(&used, &id).unwrap_err().to_string(),
        format!("network {id} is in use by service web")
    );
    user.meta.version.index = 3;
    let free = used.apply(4, Transaction::new().remove(user)).unwrap();
    assert!(
        free.apply(5, &remove(&free, &id).unwrap())
            .unwrap()
            .network(&id)
            .is_none()
    );
    assert!(matches!(remove(&free, &"none".into()), Err(Error::NotFound(_))));
}

#[test]
fn the_mesh_s_network_goes_and_comes_by_hand() {
    let apply = |view: &View, transaction: &Transaction| view.apply(view.index() + 1, transaction).unwrap();
    let mesh = |name: &str| NetworkSpec {
        ingress: Some(true),
        ..with_config(name, "10.11.0.0/16", "", "10.11.0.2")
    };
    let publishing = service("web", &[], &[(8080, PublishMode::Ingress)]);
    let used = apply(&founded(), Transaction::new().create(publishing.clone()));
    let said = |refused: Error| refused.to_string();
    assert!(
        said(remove(&used, &"ing".into()).unwrap_err())
            .ends_with("ingress network cannot be removed because service web depends on it")
    );
    let local = service("local", &[], &[(8080, PublishMode::Host)]);
    let unused = apply(&founded(), Transaction::new().create(local.clone()));
    assert!(
        said(make(&unused, mesh("mine")).unwrap_err()).contains("ingress network (ing) is already present")
    );

    let without = apply(&unused, &remove(&unused, &"ing".into()).unwrap());
    assert!(without.cluster().unwrap().mesh_by_hand);
    let resolved = |view: &View, service: &Service| resolve(view, &mut service.spec.clone());
    let refused = resolved(&without, &publishing).unwrap_err();
    assert!(said(refused).contains("service needs ingress network, but no ingress network is present"));
    resolved(&without, &local).unwrap();
    let attachable = NetworkSpec {
        attachable: Some(true),
        ..mesh("mine")
    };
    assert!(said(make(&without, attachable).unwrap_err()).contains("cannot be attachable"));
    let with_ipv6 = NetworkSpec {
        ipv6_enabled: Some(true),
        ..mesh("mine")
    };
    assert!(said(make(&without, with_ipv6).unwrap_err()).contains("does not support --ipv6"));

    let again = make(&without, mesh("mine")).unwrap();
    resolved(&again, &publishing).unwrap();
    assert!(said(make(&again, mesh("other")).unwrap_err()).contains("is already present"));
}

#[test]
fn a_configuration_takes_no_addresses_and_stays_while_networks_are_made_from_it() {
    let configuration = NetworkSpec {
        config_only: Some(true),
        ..with_config("lan", "192.168.7.0/24", "", "")
    };
    let view = make(&founded(), configuration).unwrap();
    let made = NetworkSpec {
        config_from: Some("lan".into()),
        ..with_config("net", "192.168.7.0/24", "", "")
    };
    let view = make(&view, made).unwrap();
    let id = |name| id(&view, name);
    assert_eq!(
        remove(&view, &id("lan")).unwrap_err(),
        Error::Forbidden("configuration network \"lan\" is in use".into())
    );
    let mut config = NetworkAttachmentConfig {
        target: Some("lan".into()),
        ..NetworkAttachmentConfig::default()
    };
    assert!(matches!(attachment(&view, &mut config), Err(Error::Forbidden(_))));
    let without = view
        .apply(view.index() + 1, &remove(&view, &id("net")).unwrap())
        .unwrap();
    remove(&without, &id("lan")).unwrap();
}

#[test]
fn names_in_specs_become_ids() {
    let view = make(&founded(), named("net")).unwrap();
    let id = id(&view, "net").to_string();
    for named in ["net", id.as_str(), &id[..9]] {
        let mut spec = service("web", &[named, "bridge"], &[]).spec;
        resolve(&view, &mut spec).unwrap();
        assert_eq!(spec.networks()[0].target(), id);
    }
    let refused = |networks: &[&str], ports: &[(u16, PublishMode)]| {
        resolve(&view, &mut service("web", networks, ports).spec)
            .unwrap_err()
            .to_string()
    };
    assert_eq!(refused(&["nosuch"], &[]), "network nosuch not found");
    assert!(refused(&["none"], &[]).contains("network none cannot be used with services."));
    assert!(refused(&["ingress"], &[]).contains("explicitly attached to the ingress network \"ingress\""));
    assert!(refused(&["net", &id], &[]).contains("specified twice"));
    assert!(refused(&["host", "net"], &[]).contains("host"));
    assert!(refused(&["host"], &[(80, PublishMode::Ingress)]).contains("use mode=host"));
    assert!(
        resolve(
            &view,
            &mut service("web", &["host"], &[(80, PublishMode::Host)]).spec
        )
        .is_ok()
    );
}
