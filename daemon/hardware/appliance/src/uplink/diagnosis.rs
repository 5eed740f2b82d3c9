//! What the board's interfaces amount to, as a condition. Pure.

use super::links::{Link, Reach};
use model::{Condition, ConditionKind};

/// A cause for an owner, and its remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub cause: String,
    pub advice: String,
}

impl Fault {
    pub fn new(cause: impl Into<String>, advice: impl Into<String>) -> Self {
        Self {
            cause: cause.into(),
            advice: advice.into(),
        }
    }
}

/// `wifi`: why the card's Wi-Fi network is not joined; none if it is, or if the card names none.
pub(super) fn condition(links: &[Link], wifi: Option<Fault>) -> Option<Condition> {
    let working = links.iter().filter(|link| link.has_carrier && !link.is_stalled);
    let reach = working.map(|link| link.reach).max().unwrap_or_default();
    let stall = links
        .iter()
        .find(|link| link.has_carrier && link.is_stalled)
        .map(stalled);
    if reach == Reach::None {
        let fault = stall.or(wifi).unwrap_or_else(|| offline(links));
        let message = format!("no network: {}", fault.cause);
        return Some(Condition::new(ConditionKind::NoNetwork, message).advise(fault.advice));
    }
    let link_local = (reach == Reach::LinkLocal).then(|| {
        Fault::new(
            "no DHCP server answers: the board has only a link-local address, and no internet",
            "connect the board to your router, or set an address under [network] in bramble.toml",
        )
    });
    let fault = stall.or(wifi).or(link_local)?;
    Some(Condition::new(ConditionKind::NetworkDegraded, fault.cause).advise(fault.advice))
}

fn stalled(link: &Link) -> Fault {
    Fault::new(
        format!("{} has a link, but has stopped sending", link.name),
        "restart the board; if that happens again, update its system",
    )
}

fn offline(links: &[Link]) -> Fault {
    let wifi = "name a Wi-Fi network under [wifi] in bramble.toml";
    if let Some(link) = links.iter().find(|link| link.has_carrier) {
        return Fault::new(
            format!("{} has a link, but no address", link.name),
            "check that the router's DHCP server is on, and the settings under [network] in bramble.toml",
        );
    }
    match links.iter().find(|link| !link.is_wireless) {
        Some(link) => Fault::new(
            format!("{} has no link", link.name),
            format!("check the network cable and that the switch is on, or {wifi}"),
        ),
        None => Fault::new(
            "the board has no Ethernet, and the card names no Wi-Fi network",
            wifi,
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ConditionKind::{NetworkDegraded, NoNetwork};

    fn cable(has_carrier: bool, reach: Reach) -> Link {
        Link {
            name: "eth0".to_owned(),
            has_carrier,
            reach,
            ..Link::default()
        }
    }

    #[test]
    fn the_cause_is_named_and_is_a_warning_only_without_any_network() {
        let good = cable(true, Reach::Routable);
        let radio = Link {
            name: "wlan0".to_owned(),
            is_wireless: true,
            ..Link::default()
        };
        let stalled = Link {
            is_stalled: true,
            ..good.clone()
        };
        let wifi = Some(Fault::new("wrong passphrase", ""));
        assert_eq!(condition(&[good.clone(), radio.clone()], None), None);
        for (links, wifi, kind, words) in [
            (
                vec![cable(false, Reach::None)],
                None,
                NoNetwork,
                "eth0 has no link",
            ),
            // The address outlasts the cable for a while.
            (
                vec![cable(false, Reach::Routable)],
                None,
                NoNetwork,
                "eth0 has no link",
            ),
            (vec![cable(true, Reach::None)], None, NoNetwork, "but no address"),
            (vec![radio.clone()], None, NoNetwork, "names no Wi-Fi network"),
            (vec![stalled], None, NoNetwork, "stopped sending"),
            (
                vec![cable(false, Reach::None), radio.clone()],
                wifi.clone(),
                NoNetwork,
                "wrong passphrase",
            ),
            (vec![good, radio], wifi, NetworkDegraded, "wrong passphrase"),
            (
                vec![cable(true, Reach::LinkLocal)],
                None,
                NetworkDegraded,
                "no DHCP server",
            ),
        ] {
            let found = condition(&links, wifi).unwrap();
            assert!(found.kind == kind && found.message.contains(words), "{found:?}");
        }
    }
}
