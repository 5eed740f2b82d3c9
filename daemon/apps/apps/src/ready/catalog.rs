//! The copy of Bramble's catalog that is built in, and serves without a network.

use management::catalog::{AppDescription, CatalogEntry};
use std::sync::OnceLock;

/// The files of a ready app.
pub(super) struct Entry {
    pub name: &'static str,
    pub file: &'static str,
    pub icon: &'static str,
    description: &'static str,
    title: OnceLock<String>,
}

impl Entry {
    pub fn read(&self) -> CatalogEntry {
        // A test reads all descriptions.
        let description: AppDescription = toml::from_str(self.description).unwrap_or_default();
        let mut entry = description.entry(self.name, self.file);
        entry.listing.has_icon = true;
        entry
    }

    pub fn title(&self) -> &str {
        self.title.get_or_init(|| self.read().listing.title)
    }
}

macro_rules! catalog {
    ($($name:literal,)*) => {
        /// The ready apps, by category.
        pub(super) static CATALOG: [Entry; [$($name),*].len()] = [$(Entry {
            name: $name,
            file: include_str!(concat!("../../ready/", $name, ".yaml")),
            icon: include_str!(concat!("../../ready/", $name, ".svg")),
            description: include_str!(concat!("../../ready/", $name, ".toml")),
            title: OnceLock::new(),
        }),*];
    };
}

catalog! {
    "immich",
    "photoprism",
    "jellyfin",
    "navidrome",
    "audiobookshelf",
    "nextcloud",
    "samba",
    "syncthing",
    "paperless-ngx",
    "radicale",
    "home-assistant",
    "mosquitto",
    "zigbee2mqtt",
    "mealie",
    "pi-hole",
    "pi-hole-everywhere",
    "adguard-home",
    "tailscale",
    "cloudflare-tunnel",
    "uptime-kuma",
    "ntfy",
    "vaultwarden",
    "gitea",
    "miniflux",
    "linkding",
    "heimdall",
    "grafana",
    "postgres",
    "mariadb",
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_app_is_described() {
        for entry in &CATALOG {
            toml::from_str::<AppDescription>(entry.description).unwrap();
            let app = entry.read();
            let texts = [
                &app.listing.summary,
                &app.listing.category,
                &app.docs,
                &app.steps[0],
            ];
            assert!(texts.iter().all(|text| !text.is_empty()), "{}", entry.name);
        }
    }
}
