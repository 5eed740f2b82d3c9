//! The web page's password, for whoever stands before the board: who can read its screen can also take its card.

use super::ANSWER_TIMEOUT;
use crate::password::{JoinKeys, cluster, first};
use client::ApiClient;
use model::Hidden;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// The page's usual port.
pub(crate) const PORT: u16 = model::route::PAGE_PORT;
/// The age up to which nothing is asked again.
const MAX_AGE: Duration = Duration::from_secs(30);

/// The page's password, as far as this board can tell.
#[derive(Clone, Debug)]
pub(crate) enum PagePassword {
    /// The first one.
    First(Hidden<String>),
    /// Somebody has changed it: then those who may know it do.
    Changed,
    /// The board is in no cluster or can't ask its cluster, or that has no password yet.
    Unknown,
}

/// The console shows the password until it is changed.
async fn for_screen(api_client: &ApiClient, keys: JoinKeys) -> PagePassword {
    let Ok(cluster) = cluster(api_client).await else {
        return PagePassword::Unknown;
    };
    let labels = cluster.spec.labels.unwrap_or_default();
    if model::settings::ADMIN_PASSWORD.is_set(&labels) {
        return PagePassword::Changed;
    }
    match first(api_client, keys).await {
        Ok(Some(first)) => PagePassword::First(first),
        Ok(None) | Err(_) => PagePassword::Unknown,
    }
}

/// Asks for the page from time to time.
pub(crate) struct PageWatch {
    keys: JoinKeys,
    last: Option<(Instant, Option<PagePassword>)>,
}

impl PageWatch {
    pub fn new(keys: JoinKeys) -> Self {
        Self { keys, last: None }
    }

    /// The page's password; none if this board does not show it.
    pub async fn look(&mut self, api_client: &ApiClient) -> Option<PagePassword> {
        if let Some((at, page)) = &self.last
            && at.elapsed() < MAX_AGE
        {
            return page.clone();
        }
        let is_shown = timeout(ANSWER_TIMEOUT, TcpStream::connect((Ipv4Addr::LOCALHOST, PORT))).await;
        let page = match is_shown {
            Ok(Ok(_)) => {
                let asked = timeout(ANSWER_TIMEOUT, Box::pin(for_screen(api_client, self.keys))).await;
                Some(asked.unwrap_or(PagePassword::Unknown))
            }
            _ => None,
        };
        self.last = Some((Instant::now(), page.clone()));
        page
    }
}
