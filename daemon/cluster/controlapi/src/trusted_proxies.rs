//! Refuses entries of `trusted_proxies` that name a whole network of clients.

use ipnet::IpNet;
use model::ClusterSpec;
use model::errdefs::Error;
use model::remote::VPN_ADDRESS;
use model::settings::TRUSTED_PROXIES;
use std::net::IpAddr;

/// Checks the entries that `spec` adds to `old`. A stored entry passes, so that it blocks no change of another setting.
///
/// # Errors
/// If a subnet has a large part of the internet, one of the `boards`, or the VPN's devices.
pub fn check_proxies(
    spec: &ClusterSpec,
    old: Option<&ClusterSpec>,
    boards: impl IntoIterator<Item = IpAddr>,
) -> Result<(), Error> {
    let stored = old.and_then(|old| TRUSTED_PROXIES.get(old)).unwrap_or_default();
    let (wanted, boards) = (
        TRUSTED_PROXIES.get(spec).unwrap_or_default(),
        Vec::from_iter(boards),
    );
    for entry in wanted.0.iter().filter(|entry| !stored.0.contains(entry)) {
        if let Some(clients) = covered_clients(entry, &boards) {
            return Err(Error::invalid(format!(
                "label {}: {entry} covers {clients}, whose clients could claim any address and would reach no private route: \
                 name only the proxies' own addresses",
                TRUSTED_PROXIES.label
            )));
        }
    }
    Ok(())
}

fn covered_clients(entry: &IpNet, boards: &[IpAddr]) -> Option<&'static str> {
    // The networks of CDNs are smaller.
    let shortest_prefix = if entry.addr().is_ipv4() { 8 } else { 16 };
    if entry.prefix_len() == entry.max_prefix_len() {
        None
    } else if entry.prefix_len() < shortest_prefix {
        Some("whole networks")
    } else if boards.iter().any(|board| entry.contains(board)) {
        Some("the boards' LAN")
    } else {
        entry
            .contains(&IpAddr::V4(VPN_ADDRESS))
            .then_some("the devices' VPN")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_of_clients_is_refused_as_a_proxy_unless_it_is_stored() {
        let boards: [IpAddr; 1] = ["192.168.1.11".parse().unwrap()];
        for (list, is_allowed) in [
            ("192.168.1.5,192.168.1.11,127.0.0.1", true),
            ("10.8.0.0/24,104.16.0.0/13,2a06:98c0::/29", true),
            ("0.0.0.0/0", false),
            ("192.168.1.5,0.0.0.0/1", false),
            ("::/0", false),
            ("fd00::/8", false),
            ("192.168.1.5/24", false),
            ("172.16.0.0/12", false),
        ] {
            let mut spec = ClusterSpec::default();
            TRUSTED_PROXIES.set(&mut spec, Some(list.parse().unwrap()));
            assert_eq!(check_proxies(&spec, None, boards).is_ok(), is_allowed, "{list}");
            assert_eq!(check_proxies(&spec, Some(&spec), boards), Ok(()));
        }
    }
}
