//! Progress of long work.

use rustic_core::{Progress, ProgressBars, ProgressType, RusticProgress};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// So many bytes are worth a report, if they are no hundredth of all.
const STEP: u64 = 64 << 20;

type OnProgress = dyn Fn(u64, u64) + Send + Sync;
type OnText = dyn Fn(&str) + Send + Sync;

/// Takes the number of bytes that are done, and of all: 0 while that is not known.
#[derive(Clone, Default)]
pub struct Report {
    progress: Option<Arc<OnProgress>>,
    waiting: Option<Arc<OnText>>,
    subject: Option<Arc<OnText>>,
}

impl Report {
    /// Reports to a function, which threads may call at the same time.
    pub fn new(hear: impl Fn(u64, u64) + Send + Sync + 'static) -> Self {
        Self {
            progress: Some(Arc::new(hear)),
            ..Self::default()
        }
    }

    /// Also reports what the work is waiting for.
    #[must_use]
    pub fn on_waiting(mut self, hear: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.waiting = Some(Arc::new(hear));
        self
    }

    /// Also reports the path that the following progress is about.
    #[must_use]
    pub fn on_begin(mut self, hear: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.subject = Some(Arc::new(hear));
        self
    }

    pub(crate) fn begin(&self, path: &str) {
        if let Some(hear) = &self.subject {
            hear(path);
        }
    }

    pub(crate) fn waiting(&self, reason: &str) {
        if let Some(hear) = &self.waiting {
            hear(reason);
        }
    }

    /// A count from zero on.
    pub(crate) fn counter(&self) -> Counter {
        Counter {
            hear: self.progress.clone(),
            ..Counter::default()
        }
    }
}

impl fmt::Debug for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Report")
    }
}

impl ProgressBars for Report {
    fn progress(&self, kind: ProgressType, _: &str) -> Progress {
        match kind {
            ProgressType::Bytes => Progress::new(self.counter()),
            ProgressType::Spinner | ProgressType::Counter => Progress::hidden(),
        }
    }
}

/// Counts bytes, and reports them now and then.
#[derive(Default)]
pub(crate) struct Counter {
    hear: Option<Arc<OnProgress>>,
    done: AtomicU64,
    all: AtomicU64,
    reported: AtomicU64,
}

impl fmt::Debug for Counter {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Counter")
    }
}

impl RusticProgress for Counter {
    fn is_hidden(&self) -> bool {
        self.hear.is_none()
    }

    fn set_length(&self, all: u64) {
        self.all.store(all, Ordering::Relaxed);
    }

    fn set_title(&self, _: &str) {}

    fn inc(&self, more: u64) {
        let done = self.done.fetch_add(more, Ordering::Relaxed).saturating_add(more);
        let (all, reported) = (
            self.all.load(Ordering::Relaxed),
            self.reported.load(Ordering::Relaxed),
        );
        let step = if all == 0 {
            STEP
        } else {
            STEP.min(all.div_ceil(100))
        };
        let is_new = done.saturating_sub(reported) >= step
            && self
                .reported
                .compare_exchange(reported, done, Ordering::Relaxed, Ordering::Relaxed)
                .is_ok();
        if let Some(hear) = self.hear.as_ref().filter(|_| is_new) {
            hear(done, all);
        }
    }

    fn finish(&self) {}
}
