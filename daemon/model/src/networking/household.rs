//! Apps as their users see them: on the household's page, and on the pages that stand in for an app.
//!
//! The leader sends these facts with the routes, so that a board answers a visitor without a request to the cluster.

use crate::ServiceId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::Ipv4Addr;

const MAX_APPS: usize = 48;
/// In bytes.
const MAX_NAME: usize = 128;

/// The names of the apps on the household's page, in the order of their tiles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChosenApps(pub Vec<String>);

impl ChosenApps {
    pub(crate) const ALLOWED: &'static str = "at most 48 names of apps, each once, such as immich,jellyfin";

    pub(crate) fn from_label(text: &str) -> Option<Self> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let mut names: Vec<String> = Vec::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let is_valid = name.len() <= MAX_NAME && name.bytes().all(is_allowed);
            if !is_valid || names.len() == MAX_APPS || names.iter().any(|known| known == name) {
                return None;
            }
            names.push(name.to_owned());
        }
        Some(Self(names))
    }

    /// True if the app is chosen.
    pub fn contains(&self, app: &str) -> bool {
        self.0.iter().any(|name| name == app)
    }
}

impl fmt::Display for ChosenApps {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.join(","))
    }
}

/// An app that has a route, or is on the household's page.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServedApp {
    /// Its name.
    pub name: String,
    /// The catalog's entry from which it was installed.
    pub origin: Option<String>,
    /// Its services that have routes.
    pub services: Vec<ServiceId>,
    /// Whether it can be opened.
    pub availability: Availability,
    /// The name of its main route.
    pub route: Option<String>,
    /// Without a route, its page at a port, as a URL without a host: `http://:8080/`.
    pub page: Option<String>,
    /// The address of that port, unless every board has the port.
    pub address: Option<Ipv4Addr>,
}

/// Whether an app can be opened, and otherwise why not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Availability {
    /// It runs, or sleeps until its next request.
    #[default]
    Ready,
    /// It will run without anybody's help.
    Starting,
    /// Its owner has stopped it.
    Stopped,
    /// It waits for a board that does not answer.
    BoardOff,
    /// It keeps failing, or can't be placed. Also any state of a later release.
    #[serde(other)]
    Failing,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_apps_keep_their_order_and_are_bounded() {
        let chosen = ChosenApps::from_label("wiki, pi-hole,").unwrap();
        assert_eq!(chosen.to_string(), "wiki,pi-hole");
        let many = Vec::from_iter((0..=MAX_APPS).map(|number| format!("app{number}"))).join(",");
        for text in ["a,a", "a b", "a/b", "<b>", many.as_str()] {
            assert_eq!(ChosenApps::from_label(text), None, "{text}");
        }
    }
}
