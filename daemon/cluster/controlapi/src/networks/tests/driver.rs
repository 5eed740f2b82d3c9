use super::*;
use model::{Labels, WireguardKey};

#[test]
fn a_driver_has_modes_of_its_own() {
    let check = |driver: &str, mode: &str| {
        let options = [("parent", "eth0"), (&format!("{driver}_mode"), mode)];
        let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let spec = NetworkSpec {
            driver_configuration: Some(Driver {
                name: Some(driver.to_owned()),
                options: Some(Labels::from(options)),
            }),
            ..with_config("lan", "192.168.7.0/24", "", "")
        };
        make(&founded(), spec)
            .map(drop)
            .map_err(|error| error.to_string())
    };
    for (driver, mode) in [("macvlan", "vepa"), ("macvlan", ""), ("ipvlan", "l3s")] {
        assert_eq!(check(driver, mode), Ok(()), "{driver} {mode}");
    }
    let refused = check("macvlan", "l2").unwrap_err();
    assert!(
        refused.contains("requested macvlan mode 'l2' is not valid, 'bridge' mode"),
        "{refused}"
    );
    assert!(check("ipvlan", "bridge").is_err());
}

#[test]
fn what_is_not_implemented_is_rejected_with_an_explanation() {
    let options = |key: &str, value: &str| {
        let options: Labels = [(key.to_owned(), value.to_owned())].into();
        NetworkSpec {
            driver_configuration: Some(Driver {
                name: Some("overlay".into()),
                options: Some(options),
            }),
            ..named("net")
        }
    };
    assert!(make(&founded(), options("com.docker.network.bridge.name", "x")).is_ok());
    assert!(make(&founded(), options(MTU_OPTION, "1400")).is_ok());
    assert!(make(&founded(), options("encrypted", "false")).is_ok());
    assert!(matches!(
        make(&founded(), options(MTU_OPTION, "9999")),
        Err(Error::Invalid(_))
    ));
    assert!(matches!(
        make(&founded(), options("encrypted", "perhaps")),
        Err(Error::Invalid(_))
    ));
    let ingress = NetworkSpec {
        ingress: Some(true),
        ..named("mine")
    };
    assert_eq!(
        make(&founded(), ingress).unwrap_err().to_string(),
        "ingress network (ing) is already present"
    );
}

#[test]
fn an_encrypted_network_needs_a_board_that_can_encrypt() {
    let spec = |value: &str| NetworkSpec {
        driver_configuration: Some(Driver {
            name: Some("overlay".into()),
            options: Some([("encrypted".to_owned(), value.to_owned())].into()),
        }),
        ..named("secret")
    };
    let boards = |view: &View, can: Option<WireguardKey>| {
        let mut joined = Transaction::new();
        for n in [2, 1] {
            let mut node = Node {
                id: format!("{n}-{}", can.is_some()).into(),
                ..Node::default()
            };
            node.description.hostname = format!("board-{n}");
            node.description.wireguard = can.filter(|_| n == 2);
            joined.create(node);
        }
        view.apply(view.index() + 1, &joined).unwrap()
    };
    let without = boards(&founded(), None);
    for value in ["", "true", "1"] {
        let refused = make(&without, spec(value)).unwrap_err().to_string();
        assert!(
            refused.contains(
                "network secret can't be encrypted: the kernels of all boards (board-1, board-2) are"
            ),
            "{refused}"
        );
    }
    make(&boards(&without, Some(WireguardKey([1; 32]))), spec("")).unwrap();
}
