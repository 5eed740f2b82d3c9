//! The hours in which an app stays awake, so that its timers fire.

use model::Timestamp;
use spec::UpdateWindow;
use std::time::Duration;

/// The longest wait for a window: the clock may be set meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(5 * 60);

/// An app's windows, parsed once.
#[derive(Default)]
pub(super) struct Hours {
    texts: Vec<String>,
    windows: Vec<UpdateWindow>,
}

impl Hours {
    pub fn update(&mut self, texts: Vec<String>) {
        if texts != self.texts {
            self.windows = texts
                .iter()
                .filter_map(|text| UpdateWindow::parse(text).ok())
                .collect();
            self.texts = texts;
        }
    }

    pub fn are_open(&self, now: Timestamp) -> bool {
        self.windows
            .iter()
            .any(|window| window.closed_until(now).is_none())
    }

    /// Returns once a window is open; never without windows.
    pub async fn opening(&self) {
        loop {
            let now = Timestamp::now();
            let next = self.windows.iter().map(|window| window.closed_until(now)).min();
            match next {
                None => std::future::pending().await,
                Some(None) => return,
                Some(Some(opens)) => {
                    tokio::time::sleep(opens.duration_since(now).unsigned_abs().min(MAX_WAIT)).await;
                }
            }
        }
    }
}
