//! Seeded households install apps one by one, until a board is overfull. `--nocapture` shows the figures, and `BRAMBLE_HOUSEHOLDS` sets their number.

use super::{Household, MIB, empty_board};
use crate::simulated::effort;
use bramble_plan::usage::{Load, UsageReports};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

/// Two to four boards of 1 to 8 GB, and more apps of 50 MB to 2 GB than could fit. Small apps are the most frequent.
fn seeded(seed: u64) -> (Vec<u64>, Vec<u64>) {
    let mut rng = StdRng::seed_from_u64(seed);
    let boards = (0..2 + seed % 3)
        .map(|_| 1000_u64 << rng.random_range(0..4_u32))
        .collect();
    let apps = (0..600).map(|_| (5.0 * 40_f64.powf(rng.random_range(0.0..1.0))) as u64 * 10);
    (boards, apps.collect())
}

/// A board is overfull beyond this load, by every rule.
fn capacity(memory: u64) -> u64 {
    Load::empty(&empty_board(memory)).capacity / MIB
}

/// An exhaustive search for a packing of `sizes`, which are in rising order.
fn can_pack(sizes: &[u64], rooms: &mut [u64]) -> bool {
    let Some((&largest, rest)) = sizes.split_last() else {
        return true;
    };
    let usable: u64 = rooms.iter().filter(|room| **room >= sizes[0]).sum();
    usable >= sizes.iter().sum::<u64>()
        && (0..rooms.len()).any(|at| {
            if rooms[at] < largest || rooms[..at].contains(&rooms[at]) {
                return false;
            }
            rooms[at] -= largest;
            let is_packed = can_pack(rest, rooms);
            rooms[at] += largest;
            is_packed
        })
}

fn at_best(boards: &[u64], apps: &[u64]) -> usize {
    let mut rooms: Vec<u64> = boards.iter().copied().map(capacity).collect();
    let fits = |count: &usize| {
        let mut sizes = apps[..*count].to_vec();
        sizes.sort_unstable();
        can_pack(&sizes, &mut rooms)
    };
    (1..apps.len()).take_while(fits).count()
}

/// Installs apps, and returns how many fit. Three apps in four have a volume.
fn fill(home: &mut Household, boards: &[u64], apps: &[u64]) -> usize {
    for (count, size) in apps.iter().enumerate() {
        let mount = format!("mount=data-{count}");
        let word = if count % 4 == 3 {
            "image=ok"
        } else {
            mount.as_str()
        };
        home.install(&format!("app-{count}"), *size, &[word]);
        home.balance();
        let mut running = 0;
        for (number, memory) in (1..).zip(boards) {
            let services = home.services_on(number);
            if services.iter().map(|name| home.sizes[name].1).sum::<u64>() > capacity(*memory) {
                return count;
            }
            running += services.len();
        }
        assert_eq!(running, count + 1, "every app runs once");
    }
    apps.len()
}

#[test]
fn nine_tenths_of_the_best_packing_fit() {
    let households =
        std::env::var("BRAMBLE_HOUSEHOLDS").map_or(effort(3, 12), |text| text.parse::<u64>().unwrap());
    let (mut counting, mut measuring, mut best) = (0, 0, 0);
    for seed in 0..households {
        let (boards, apps) = seeded(seed);
        // Without figures the scheduler counts tasks.
        let mut blind = Household::new(&boards);
        blind.boards.clear();
        blind.simulated.reports.usage = UsageReports::default();
        counting += fill(&mut blind, &boards, &apps);
        measuring += fill(&mut Household::new(&boards), &boards, &apps);
        best += at_best(&boards, &apps);
    }
    println!(
        "apps in {households} households: {counting} by counting tasks, {measuring} by use and with moves, {best} at best"
    );
    assert!(counting < measuring && measuring <= best);
    assert!(measuring * 10 >= best * 9);
}

#[test]
fn nothing_moves_in_a_steady_week() {
    for seed in 0..effort(1, 3) {
        let (boards, apps) = seeded(seed);
        let mut home = Household::new(&boards);
        let apps = &apps[..at_best(&boards, &apps) * 3 / 4];
        fill(&mut home, &boards, apps);
        home.allow_moves("00:00-24:00");
        let (before, mut rng) = (home.task_ids(), StdRng::seed_from_u64(seed));
        for _ in 0..7 * 24 {
            // Each app swings between half of its peak and a spike above the peak.
            for (size, peak) in home.sizes.values_mut() {
                *size = *peak * rng.random_range(50..=130_u64) / 100;
            }
            home.pass(3600);
        }
        assert_eq!(home.task_ids(), before, "household {seed}");
    }
}
