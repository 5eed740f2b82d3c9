//! The address of a service's own page. It has no host: any board may answer for the service.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// The address of a service's own page, such as `https://:8443/admin/`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServicePage {
    encrypted: bool,
    /// The port at which boards answer.
    pub port: u16,
    path: String,
}

impl ServicePage {
    /// Container ports that serve no web page: file sharing, mail, DNS, message brokers, databases.
    const NO_PAGE: [u16; 18] = [
        21, 22, 25, 53, 110, 139, 143, 445, 465, 554, 587, 993, 1883, 3306, 5432, 6379, 8883, 27017,
    ];

    /// The page that is likely to be behind a published TCP port.
    pub fn guess(published: u16, target: u16) -> Option<Self> {
        (!Self::NO_PAGE.contains(&target)).then(|| Self {
            encrypted: [443, 8443, 9443].contains(&target),
            port: published,
            path: "/".to_owned(),
        })
    }

    /// Its URL at this host; an IPv6 address must be in brackets.
    pub fn at(&self, host: impl Display) -> String {
        let scheme = if self.encrypted { "https" } else { "http" };
        format!("{scheme}://{host}:{}{}", self.port, self.path)
    }
}

impl Display for ServicePage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.at(""))
    }
}

impl FromStr for ServicePage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once("://:").and_then(|(scheme, rest)| {
            let (port, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            let encrypted = match scheme {
                "http" => false,
                "https" => true,
                _ => return None,
            };
            let plain = path.bytes().all(|byte| byte.is_ascii_graphic());
            Some(Self {
                encrypted,
                port: port.parse().ok().filter(|port| *port > 0 && plain)?,
                path: if path.is_empty() { "/" } else { path }.to_owned(),
            })
        });
        parts.ok_or_else(|| {
            format!("invalid address {text}: expected a URL without a host, such as http://:8080/")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_everything_but_the_host() {
        for (text, url) in [
            ("http://:8123", "http://home.local:8123/"),
            (
                "https://:8443/admin/?a=b#c",
                "https://home.local:8443/admin/?a=b#c",
            ),
        ] {
            let page: ServicePage = text.parse().unwrap();
            assert_eq!(page.at("home.local"), url);
            assert_eq!(page.to_string().parse(), Ok(page));
        }
        for wrong in [
            "",
            "8080",
            "http://home:80/",
            "http://:0/",
            "http://:80 /",
            "javascript://:1/%0aalert(1)",
            "http://:99999/",
        ] {
            assert!(wrong.parse::<ServicePage>().is_err(), "{wrong}");
        }
    }
}
