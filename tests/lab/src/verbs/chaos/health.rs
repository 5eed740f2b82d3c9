//! The faults that are in effect, for the threads that send requests.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use lab::Stopwatch;

use super::kinds::{Event, Kind};

/// A fault stays in effect for so long after its end.
const RECOVERY: Duration = Duration::from_secs(10);

/// The faults that are in effect, each with the time since its end.
#[derive(Debug, Clone, Default)]
pub struct Health(Arc<Mutex<Vec<Fault>>>);

#[derive(Debug)]
struct Fault {
    event: Event,
    ended: Option<Stopwatch>,
}

impl Health {
    pub fn begin(&self, event: &Event) {
        let event = event.clone();
        self.in_effect().push(Fault { event, ended: None });
    }

    pub fn end(&self, event: &Event) {
        for fault in self.in_effect().iter_mut().filter(|fault| fault.event == *event) {
            fault.ended = Some(Stopwatch::now());
        }
    }

    /// The kinds of the other boards' faults; `None` if this board has a fault itself.
    pub fn faults_around(&self, board: usize) -> Option<BTreeSet<Kind>> {
        let kind = |Fault { event, .. }: &Fault| (!event.hits(board)).then_some(event.kind);
        self.in_effect().iter().map(kind).collect()
    }

    /// True if one of these boards has a fault that no connection outlives.
    pub fn ends_connections(&self, boards: [usize; 2]) -> bool {
        let ends =
            |event: &Event| event.kind.ends_connections() && boards.iter().any(|board| event.hits(*board));
        self.in_effect().iter().any(|fault| ends(&fault.event))
    }

    fn in_effect(&self) -> MutexGuard<'_, Vec<Fault>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|fault| fault.ended.is_none_or(|ended| ended.elapsed() <= RECOVERY));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(kind: Kind, board: usize) -> Event {
        Event {
            kind,
            board,
            lasts: Duration::ZERO,
            random: 0,
            next: Duration::ZERO,
        }
    }

    #[test]
    fn a_board_without_a_fault_sees_the_kinds_of_the_others() {
        let health = Health::default();
        assert_eq!(health.faults_around(1), Some(BTreeSet::new()));
        health.begin(&event(Kind::Cut, 2));
        health.begin(&event(Kind::Kill, 3));
        assert_eq!(health.faults_around(1), Some([Kind::Kill, Kind::Cut].into()));
        assert_eq!(health.faults_around(2), None);
        health.begin(&event(Kind::PowerAll, 2));
        assert_eq!(health.faults_around(1), None);
    }
}
