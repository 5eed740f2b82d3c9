//! The addresses that a name is announced with: only those at which something answers. Pure.

use std::net::IpAddr;

/// The addresses of a host name. Not all published ports answer by IPv6, so IPv6 addresses are left out, unless the board has no other way in.
pub(crate) fn of_host(own: &[IpAddr]) -> Vec<IpAddr> {
    let is_routable_ipv4 = |address: &IpAddr| matches!(address, IpAddr::V4(v4) if !v4.is_link_local());
    let has_ipv4 = own.iter().any(is_routable_ipv4);
    let own = own.iter().copied();
    own.filter(|address| address.is_ipv4() || !has_ipv4).collect()
}

/// The addresses at which other boards look for this one, which listens for them at `listen`.
pub(crate) fn of_board(own: &[IpAddr], listen: IpAddr) -> Vec<IpAddr> {
    match listen {
        IpAddr::V4(_) => of_host(own),
        IpAddr::V6(_) => own.to_vec(),
    }
}

/// The addresses of the cluster's name, which leads to the web page at `listen`.
pub(crate) fn of_page(own: &[IpAddr], listen: IpAddr) -> Vec<IpAddr> {
    if listen.is_ipv6() && listen.is_unspecified() {
        return of_host(own);
    }
    let own = own.iter().copied();
    own.filter(|address| address.is_ipv4() == listen.is_ipv4())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<IpAddr> {
        text.split_whitespace()
            .map(|word| word.parse().unwrap())
            .collect()
    }

    #[test]
    fn names_have_ipv6_addresses_only_where_those_are_served() {
        let (both, v4, v6) = ("10.0.0.2 fd00::2", "10.0.0.2", "fd00::2");
        let without_dhcp = "169.254.1.2 fd00::2";
        for (own, listen, host, board, page) in [
            (both, "0.0.0.0", v4, v4, v4),
            (both, "::", v4, both, v4),
            (both, v6, v4, both, v6),
            (v6, "0.0.0.0", v6, v6, ""),
            (v6, "::", v6, v6, v6),
            (without_dhcp, "0.0.0.0", without_dhcp, without_dhcp, "169.254.1.2"),
        ] {
            let (own, listen) = (list(own), listen.parse().unwrap());
            let found = [of_host(&own), of_board(&own, listen), of_page(&own, listen)];
            assert_eq!(found, [host, board, page].map(list), "{own:?} at {listen}");
        }
    }
}
