//! The address options of `docker swarm init` and `join`. A board listens where its settings say, and managers and tunnels use its
//! source address. Any other request is rejected rather than ignored, except for an additional listen address.

use crate::addresses::of_interface;
use model::errdefs::Error;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The docker command's default listen address.
const DEFAULT_LISTEN: &str = "0.0.0.0:2377";

/// The addresses of this board.
pub struct NodeAddresses {
    /// The address that it listens at.
    pub listen: SocketAddr,
    /// The address that others know it by; none if it is not known yet.
    pub address: Option<IpAddr>,
}

impl NodeAddresses {
    /// The additional address to listen at by the option `--listen-addr`.
    ///
    /// # Errors
    /// [`Error::Unimplemented`] if managers will know this board by another address than `--advertise-addr` or `--data-path-addr` says;
    /// [`Error::Invalid`] if one of the three is no address.
    pub fn check(&self, listen: &str, advertise: &str, data_path: &str) -> Result<Option<SocketAddr>, Error> {
        let port = self.listen.port();
        let also = match listen {
            DEFAULT_LISTEN => None,
            _ => read("listen", listen, port)?.filter(|asked| !self.listens_at(*asked)),
        };
        let reached_at = |asked: u16| asked == port || also.is_some_and(|also| also.port() == asked);
        let elsewhere = |asked: SocketAddr| self.address.is_some_and(|known| known != asked.ip());
        let known = |asked: SocketAddr| self.address.unwrap_or(asked.ip());
        if let Some(asked) = read("advertise", advertise, port)?
            && (elsewhere(asked) || !reached_at(asked.port()))
        {
            return Err(Error::Unimplemented(format!(
                "--advertise-addr {asked}: managers will know this board by {}, the address that it listens on and connects \
                 from: omit the option",
                SocketAddr::new(known(asked), port)
            )));
        }
        match read("data path", data_path, port)? {
            Some(asked) if elsewhere(asked) => Err(Error::Unimplemented(format!(
                "--data-path-addr {}: overlay networks use the address that managers know a board by, here {}: omit the option",
                asked.ip(),
                known(asked)
            ))),
            _ => Ok(also),
        }
    }

    fn listens_at(&self, asked: SocketAddr) -> bool {
        // A board always listens at loopback, for its own calls.
        let everywhere = self.listen.ip().is_unspecified() || asked.ip() == Ipv4Addr::LOCALHOST;
        asked.port() == self.listen.port() && (everywhere || asked.ip() == self.listen.ip())
    }
}

/// Checks `--data-path-port`.
///
/// # Errors
/// For any port other than the fixed tunnel port.
pub fn check_data_path_port(asked: u32) -> Result<(), Error> {
    let usual = model::network_map::TUNNEL_PORT;
    if asked == 0 || asked == u32::from(usual) {
        return Ok(());
    }
    Err(Error::Unimplemented(format!(
        "--data-path-port {asked}: overlay networks use UDP port {usual}, which can't be changed: omit the option"
    )))
}

/// Parses an address or interface name with an optional port; `None` if the text is empty.
///
/// # Errors
/// If the board has no such interface, or it is no address.
pub fn read(what: &str, text: &str, port: u16) -> Result<Option<SocketAddr>, Error> {
    if text.is_empty() {
        return Ok(None);
    }
    if let Ok(address) = text.parse::<SocketAddr>() {
        return Ok(Some(address));
    }
    let (address, port) = match text.parse::<IpAddr>() {
        Ok(address) => (Some(address).filter(|address| !address.is_unspecified()), port),
        Err(_) => {
            let with_port = text.rsplit_once(':');
            let with_port = with_port.and_then(|(name, port)| Some((name, port.parse().ok()?)));
            let (name, port) = with_port.unwrap_or((text, port));
            (of_interface(name).into_iter().next(), port)
        }
    };
    let address = address.ok_or_else(|| {
        Error::Invalid(format!(
            "{what} address must be a non-zero IP address or network interface (with optional port number)"
        ))
    })?;
    Ok(Some(SocketAddr::new(address, port)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn board(listen: &str, address: Option<[u8; 4]>) -> NodeAddresses {
        NodeAddresses {
            listen: listen.parse().unwrap(),
            address: address.map(IpAddr::from),
        }
    }

    #[test]
    fn only_addresses_that_the_board_has_anyway_may_be_given() {
        let board = board("0.0.0.0:2377", Some([10, 0, 0, 7]));
        let refused = |listen: &str, advertise: &str, data_path: &str| {
            let refused = board.check(listen, advertise, data_path).unwrap_err();
            refused.to_string()
        };
        assert_eq!(board.check("", "", ""), Ok(None));
        assert_eq!(board.check("10.0.0.7:2377", "10.0.0.7", "10.0.0.7"), Ok(None));
        let also = board.check("0.0.0.0:99", "10.0.0.7:99", "").unwrap();
        assert_eq!(also, "0.0.0.0:99".parse().ok());
        assert!(refused("", "10.0.0.7:99", "").contains("by 10.0.0.7:2377"));
        assert!(refused("", "192.168.0.7", "").contains("by 10.0.0.7:2377"));
        assert!(refused("", "", "192.168.0.7").contains("here 10.0.0.7"));
        assert!(refused("", "nosuch", "").contains("advertise address must be"));
    }

    #[test]
    fn the_docker_command_s_default_asks_for_nothing() {
        let board = board("10.0.0.7:99", None);
        assert_eq!(
            board.check(DEFAULT_LISTEN, "192.168.0.7", "192.168.0.7"),
            Ok(None)
        );
        assert_eq!(board.check("127.0.0.1:99", "", ""), Ok(None));
        let also = board.check("0.0.0.0:98", "", "").unwrap();
        assert_eq!(also, "0.0.0.0:98".parse().ok());
    }

    #[test]
    fn the_end_of_an_ipv6_address_is_no_port() {
        let address = read("listen", "fd00::7", 2377).unwrap();
        assert_eq!(address, "[fd00::7]:2377".parse().ok());
    }

    #[test]
    fn tunnels_have_one_port() {
        check_data_path_port(0).unwrap();
        check_data_path_port(4789).unwrap();
        let refused = check_data_path_port(7789).unwrap_err();
        assert!(refused.to_string().contains("UDP port 4789"));
    }
}
