//! Collects a file system's events for its tracked files, within a limit of memory.

use super::device::Device;
use super::events::{self, Event};
use super::instance::Instance;
use super::layout::Layout;
use super::ranges::normalize;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;
use std::time::Duration;

/// Each event is looked up in each file.
const MAX_FILES: usize = 512;
/// The extents and changed ranges of all files, of at most 24 bytes each. Beyond that, the largest file's changes become unknown.
const MAX_ENTRIES: usize = 400_000;
const DRAIN_INTERVAL: Duration = Duration::from_millis(50);

/// Tracing ends when the last clone and the last subscription are dropped.
#[derive(Clone)]
pub(super) struct Tracer(Arc<Mutex<State>>);

struct State {
    device: Device,
    instance: Instance,
    files: BTreeMap<usize, Record>,
}

/// What is known of a file since its last take.
struct Record {
    inode: u64,
    layout: Layout,
    /// None if unknown.
    changed: Option<Vec<Range<u64>>>,
}

/// A file's place in a tracer.
pub(super) struct Subscription {
    tracer: Tracer,
    id: usize,
}

impl Tracer {
    pub fn start(device: Device) -> io::Result<Self> {
        let state = Arc::new(Mutex::new(State {
            instance: Instance::start(&events::tracepoints(&device))?,
            device,
            files: BTreeMap::new(),
        }));
        let weak = Arc::downgrade(&state);
        std::thread::Builder::new().spawn(move || {
            // The job's other threads must not starve this thread.
            let _ = rustix::process::setpriority_process(None, 0);
            while weak.upgrade().map(|state| state.lock().drain()).is_some() {
                std::thread::park_timeout(DRAIN_INTERVAL);
            }
        })?;
        Ok(Self(state))
    }

    pub fn subscribe(&self, file: &File) -> Option<Subscription> {
        let facts = file.metadata().ok()?;
        let record = Record {
            inode: facts.ino(),
            layout: Layout::read(file, facts.len())?,
            changed: Some(Vec::new()),
        };
        let mut state = self.0.lock();
        let id = (0..MAX_FILES).find(|id| !state.files.contains_key(id))?;
        state.drain();
        state.files.insert(id, record);
        Some(Subscription {
            tracer: self.clone(),
            id,
        })
    }
}

impl Subscription {
    /// The ranges that events have reported since the last take, and those in which the new layout differs.
    pub fn take(&self, layout: Layout) -> Option<Vec<Range<u64>>> {
        let mut state = self.tracer.0.lock();
        state.drain();
        let record = state.files.get_mut(&self.id)?;
        let earlier = std::mem::replace(&mut record.layout, layout);
        let mut changed = record.changed.replace(Vec::new())?;
        changed.extend(record.layout.changes_since(&earlier));
        Some(changed)
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.tracer.0.lock().files.remove(&self.id);
    }
}

impl State {
    fn drain(&mut self) {
        let mut is_understood = true;
        let read = self
            .instance
            .read(|line| match events::parse(line, &self.device) {
                Some(event) => self.files.values_mut().for_each(|record| record.note(&event)),
                None => is_understood = false,
            });
        if read.is_none() || !is_understood {
            self.files.values_mut().for_each(Record::forget);
        }
        while self.files.values().map(Record::entries).sum::<usize>() > MAX_ENTRIES
            && let Some(largest) = self.files.values_mut().max_by_key(|record| record.entries())
        {
            largest.forget();
        }
    }
}

impl Record {
    fn note(&mut self, event: &Event) {
        let Some(changed) = &mut self.changed else { return };
        let mut add = |range: Range<u64>| {
            if changed.len() == changed.capacity() {
                normalize(changed, u64::MAX);
                changed.reserve_exact(changed.len());
            }
            changed.push(range);
        };
        match event {
            Event::Disk(range) => self.layout.stored_in(range.clone()).for_each(add),
            Event::File(inode, range) if *inode == self.inode => add(range.clone()),
            Event::File(..) => {}
        }
    }

    fn entries(&self) -> usize {
        self.layout.extents() + self.changed.as_ref().map_or(0, Vec::capacity)
    }

    fn forget(&mut self) {
        (self.layout, self.changed) = (Layout::default(), None);
    }
}
