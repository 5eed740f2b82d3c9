//! Simulated plans are made twice: with the cache of the plans before it, and by a look at the whole cluster. Both must decide the same.

use super::effort::is_thorough;
use bramble_plan::{Plan, PlanCache, Reports};
use model::Timestamp;
use rand::rngs::StdRng;
use rand::{Rng as _, TryRng};
use state::View;
use std::convert::Infallible;

/// A thorough run compares so many first plans of a life. Of all other plans only a sample is compared, unless `BRAMBLE_DAYS` is set.
const ALL_COMPARED: u64 = 5_000;
/// One plan in so many. A decision that the cache misses stays missing until its subject changes again.
const SAMPLE: u64 = 7;

/// The plans of one life.
#[derive(Default)]
pub struct Plans {
    /// It outlasts changes of the leader, so that it has more to follow than a real leader's.
    cache: PlanCache,
    count: u64,
}

impl Plans {
    /// The plan that is made with the cache.
    pub fn next(&mut self, view: &View, reports: &Reports, now: Timestamp, rng: &mut StdRng) -> Plan {
        self.count += 1;
        let is_early = self.count <= ALL_COMPARED;
        if is_early && is_thorough()
            || self.count.is_multiple_of(SAMPLE)
            || std::env::var_os("BRAMBLE_DAYS").is_some()
        {
            return compared(&mut self.cache, view, reports, now, rng);
        }
        if is_early {
            // A tape draws numbers in its own way, and a seed must give the same life as in a thorough run.
            return self.cache.plan(view, reports, now, &mut Tape::new(rng));
        }
        self.cache.plan(view, reports, now, rng)
    }
}

fn compared(cache: &mut PlanCache, view: &View, reports: &Reports, now: Timestamp, rng: &mut StdRng) -> Plan {
    let mut tape = Tape::new(rng);
    let whole = bramble_plan::plan(view, reports, now, &mut tape);
    tape.position = 0;
    let cached = cache.plan(view, reports, now, &mut tape);
    assert_eq!(cached.because, whole.because, "at {now}");
    assert_eq!(cached.changes, whole.changes, "at {now}");
    // A timer may outlive its reason, and then costs one idle plan. One that is missing would delay a decision.
    let wakes = |plan: &Plan| plan.wake_at.unwrap_or(Timestamp::MAX);
    assert!(
        wakes(&cached) <= wakes(&whole),
        "at {now}: {:?} is after {:?}",
        cached.wake_at,
        whole.wake_at
    );
    if cached.changes.is_empty() && wakes(&whole) > now {
        assert!(wakes(&cached) > now, "an idle leader would spin at {now}");
    }
    cached
}

/// Random numbers that can be drawn again.
struct Tape<'a> {
    rng: &'a mut StdRng,
    numbers: Vec<u64>,
    position: usize,
}

impl<'a> Tape<'a> {
    fn new(rng: &'a mut StdRng) -> Self {
        Tape {
            rng,
            numbers: Vec::new(),
            position: 0,
        }
    }
}

impl TryRng for Tape<'_> {
    type Error = Infallible;

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        if self.position == self.numbers.len() {
            self.numbers.push(self.rng.next_u64());
        }
        self.position += 1;
        Ok(self.numbers[self.position - 1])
    }

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(self.next_u64() as u32)
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        bytes.fill_with(|| self.next_u64() as u8);
        Ok(())
    }
}
