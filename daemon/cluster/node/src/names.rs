//! Resolution of user-supplied addresses: `10.0.0.7`, `[fd00::7]:2377`, `home-1.local:2377`.
//!
//! Names are resolved in this process: glibc's getaddrinfo would load the board's own glibc libraries into a static program.

use std::net::{IpAddr, SocketAddr};

/// The managers' default port.
const PORT: u16 = 2377;

/// All addresses of a remote.
///
/// # Errors
/// An explanation of what is wrong with it.
pub async fn resolve(remote: &str) -> Result<Vec<SocketAddr>, String> {
    let (host, port) = match split(remote)? {
        Remote::Address(address) => return Ok(vec![address]),
        Remote::Name(host, port) => (host, port),
    };
    let mut found = resolver::addresses(host)
        .await
        .map_err(|error| format!("{host}: {error}"))?;
    // IPv4 first, as overlay networks use a node's source address.
    found.sort_by_key(IpAddr::is_ipv6);
    Ok(found.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
}

#[derive(Debug, PartialEq, Eq)]
enum Remote<'a> {
    Address(SocketAddr),
    Name(&'a str, u16),
}

fn split(remote: &str) -> Result<Remote<'_>, String> {
    if let Ok(address) = remote.parse() {
        return Ok(Remote::Address(address));
    }
    let bare = remote
        .strip_prefix('[')
        .and_then(|inner| inner.strip_suffix(']'))
        .unwrap_or(remote);
    if let Ok(ip) = bare.parse::<IpAddr>() {
        return Ok(Remote::Address(SocketAddr::new(ip, PORT)));
    }
    let (host, port) = match remote.rsplit_once(':') {
        Some((host, port)) => (
            host,
            port.parse()
                .map_err(|_| format!("{remote}: invalid port {port:?}"))?,
        ),
        None => (remote, PORT),
    };
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if host.is_empty() || !host.chars().all(allowed) {
        return Err(format!("{remote:?} is not a valid address or host name"));
    }
    Ok(Remote::Name(host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_are_read_as_people_write_them() {
        let address = |text: &str| Ok(Remote::Address(text.parse().unwrap()));
        assert_eq!(split("10.0.0.7"), address("10.0.0.7:2377"));
        assert_eq!(split("10.0.0.7:99"), address("10.0.0.7:99"));
        assert_eq!(split("fd00::7"), address("[fd00::7]:2377"));
        assert_eq!(split("[fd00::7]"), address("[fd00::7]:2377"));
        assert_eq!(split("[fd00::7]:99"), address("[fd00::7]:99"));
        assert_eq!(split("pi.example"), Ok(Remote::Name("pi.example", 2377)));
        assert_eq!(split("pi.example:99"), Ok(Remote::Name("pi.example", 99)));
        for nonsense in [
            "",
            ":2377",
            "pi:port",
            "pi:70000",
            "a b",
            "fd00::7:x",
            "http://pi",
        ] {
            assert!(split(nonsense).is_err(), "{nonsense}");
        }
    }

    #[tokio::test]
    async fn a_name_of_the_hosts_file_is_found() {
        let found = resolve("localhost:99").await.unwrap();
        assert!(
            found.iter().all(|address| address.ip().is_loopback()),
            "{found:?}"
        );
        assert!(found.contains(&"127.0.0.1:99".parse().unwrap()), "{found:?}");
    }
}
