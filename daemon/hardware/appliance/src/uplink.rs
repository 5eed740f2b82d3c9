//! The board's way into its LAN, by cable or Wi-Fi: finds out why there is none, and reports that as a condition.
//!
//! ```text
//! links: the kernel's interfaces ───────────┐
//! supplicant: its events and scan ──→ wifi ─┴─→ diagnosis ──→ a condition ──→ LED, screen, status file
//! ```
//! `wifi` and `diagnosis` are pure. `wpa_supplicant` is only asked while the card's Wi-Fi network is not connected.

mod diagnosis;
pub(crate) mod links;
mod supplicant;
mod wifi;

use crate::board::Files;
use crate::conditions::{BoardConditions, Source};
use links::{Link, Stalls};
use model::Condition;
use std::time::Duration;
use supplicant::Supplicant;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// A fault counts after this time: links and DHCP need some at boot, and a switch may be restarting.
const GRACE: Duration = Duration::from_secs(30);

/// Keeps the condition up to date until shutdown.
pub async fn follow(files: Files, conditions: BoardConditions, shutdown: CancellationToken) {
    let mut uplink = Uplink {
        files,
        stalls: Stalls::default(),
        supplicant: None,
    };
    let (mut last_kind, mut since) = (None, Instant::now());
    let checks = async {
        loop {
            let found = uplink.check().await;
            let kind = found.as_ref().map(|condition| condition.kind);
            if kind != last_kind {
                (last_kind, since) = (kind, Instant::now());
            }
            let was_offline = conditions
                .first_of(Source::Uplink)
                .is_some_and(|known| known.is_warning());
            // An improvement shows at once.
            if found.is_none() || was_offline || since.elapsed() >= GRACE {
                conditions.set(Source::Uplink, found);
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    shutdown.run_until_cancelled(checks).await;
}

struct Uplink {
    files: Files,
    stalls: Stalls,
    supplicant: Option<Supplicant>,
}

impl Uplink {
    async fn check(&mut self) -> Option<Condition> {
        let files = self.files.clone();
        let read = tokio::task::spawn_blocking(move || {
            let links = links::read(&files, &links::addresses()?);
            let is_joined = links.iter().any(|link| link.is_wireless && link.has_carrier);
            Some((links, (!is_joined).then(|| wanted_network(&files)).flatten()))
        });
        let (mut links, wanted) = read.await.ok()??;
        self.stalls.mark(&mut links, Instant::now());
        let wifi_fault = match wanted {
            Some(wanted) => Some(wifi::diagnose(&wanted, &self.radio(&links).await)),
            None => {
                self.supplicant = None;
                None
            }
        };
        diagnosis::condition(&links, wifi_fault)
    }

    async fn radio(&mut self, links: &[Link]) -> wifi::Radio {
        let Some(link) = links.iter().find(|link| link.is_wireless) else {
            return wifi::Radio::Missing;
        };
        let asked = async {
            let mut supplicant = match self.supplicant.take() {
                Some(supplicant) => supplicant,
                None => Supplicant::attach(&self.files, &link.name).await?,
            };
            let attempts = supplicant.attempts().await?;
            self.supplicant = Some(supplicant);
            std::io::Result::Ok(attempts)
        };
        asked.await.map_or(wifi::Radio::Unmanaged, wifi::Radio::Trying)
    }
}

/// The Wi-Fi network that setup has applied.
fn wanted_network(files: &Files) -> Option<card::Wifi> {
    crate::from_cluster::in_effect(&files.path("")).wifi
}
