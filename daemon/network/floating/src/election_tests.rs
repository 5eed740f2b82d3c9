//! Elections on a simulated LAN.

use super::*;

const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 50);
const STRANGER: Mac = Mac([9; 6]);
const STEP: Duration = Duration::from_millis(10);
const WIRED: Rank = Rank {
    healthy: true,
    wired: true,
    manager: true,
};
const WIRELESS: Rank = Rank {
    wired: false,
    ..WIRED
};
const AILING: Rank = Rank {
    healthy: false,
    ..WIRED
};
const WORKER: Rank = Rank {
    manager: false,
    ..WIRED
};

/// Packets take one step.
struct Lan {
    now: Instant,
    boards: Vec<Election>,
    /// Only boards of the same side hear each other.
    sides: Vec<u64>,
    /// Sender, receiver and packet.
    in_flight: Vec<(usize, usize, Action)>,
    has_stranger: bool,
    /// The percentage of lost claims.
    loss: u64,
    seed: u64,
    /// The board whose announcement came last.
    announced: Option<usize>,
}

fn board(number: usize, rank: Rank, now: Instant) -> Election {
    let mut board = Election::new(format!("n{number}"), String::new(), Some(ADDRESS), now);
    board.set_rank(Some(rank), now);
    board
}

impl Lan {
    fn new(ranks: &[Rank]) -> Self {
        let now = Instant::now();
        Self {
            now,
            boards: (0..)
                .zip(ranks)
                .map(|(number, rank)| board(number, *rank, now))
                .collect(),
            sides: vec![0; ranks.len()],
            in_flight: Vec::new(),
            has_stranger: false,
            loss: 0,
            seed: 1,
            announced: None,
        }
    }

    fn random(&mut self, below: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.seed >> 33) % below
    }

    fn deliver(&mut self, from: usize, to: usize, packet: Action) {
        let (now, is_lost) = (self.now, self.random(100) < self.loss);
        match packet {
            _ if self.sides[from] != self.sides[to] => {}
            Action::Broadcast(_) | Action::Reply(_) if is_lost => {}
            Action::Broadcast(claim) | Action::Reply(claim) => {
                let reply = self.boards[to].hear(claim, now);
                self.in_flight.extend(reply.map(|reply| (to, from, reply)));
            }
            Action::Probe(address) if self.boards[to].holds() => {
                self.in_flight.push((to, from, Action::Announce(address)))
            }
            Action::Probe(_) => {}
            Action::Announce(address) => self.boards[to].hear_arp(Mac([1; 6]), address, now),
        }
    }

    fn step(&mut self) {
        self.now += STEP;
        for (from, to, packet) in std::mem::take(&mut self.in_flight) {
            self.deliver(from, to, packet);
        }
        for from in 0..self.boards.len() {
            for action in self.boards[from].tick(self.now) {
                match action {
                    Action::Probe(ADDRESS) if self.has_stranger => {
                        self.boards[from].hear_arp(STRANGER, ADDRESS, self.now)
                    }
                    Action::Announce(_) => self.announced = Some(from),
                    _ => {}
                }
                let others = (0..self.boards.len()).filter(|to| *to != from);
                self.in_flight.extend(others.map(|to| (from, to, action.clone())));
            }
        }
    }

    fn holders(&self) -> Vec<usize> {
        (0..self.boards.len())
            .filter(|board| self.boards[*board].holds())
            .collect()
    }

    /// Runs for so many milliseconds, and lists each set of holders that there was.
    fn run(&mut self, millis: u64) -> Vec<Vec<usize>> {
        let mut seen = Vec::new();
        for _ in 0..millis / 10 {
            self.step();
            seen.push(self.holders());
        }
        seen.dedup();
        seen
    }

    /// Takes a board off the LAN, without its state.
    fn power_off(&mut self, number: usize) {
        self.sides[number] = 99;
        self.boards[number] = Election::new(String::new(), String::new(), None, self.now);
    }

    fn power_on(&mut self, number: usize, rank: Rank) {
        (self.sides[number], self.boards[number]) = (0, board(number, rank, self.now));
    }
}

#[test]
fn best_rank_wins_the_first_election() {
    for (ranks, winner) in [
        (&[WIRELESS][..], 0),
        (&[WIRED, WIRELESS], 0),
        (&[WIRELESS, AILING], 0),
        (&[WIRED, WORKER, WIRELESS], 0),
        (&[WORKER, WIRELESS], 0),
        (&[WIRED, WIRED, WIRED], 2),
    ] {
        assert_eq!(Lan::new(ranks).run(20_000), [vec![], vec![winner]], "{ranks:?}");
    }
}

#[test]
fn failover_takes_little_more_than_a_second_and_the_address_does_not_move_back() {
    for phase in 0..25 {
        let mut lan = Lan::new(&[WIRED; 3]);
        lan.run(3000 + phase * 10);
        lan.power_off(2);
        assert_eq!(lan.run(1200), [vec![], vec![1]]);
        assert_eq!(lan.announced, Some(1));
        lan.power_on(2, WIRED);
        assert_eq!(lan.run(10_000), [[1]]);
        assert_eq!(lan.boards[2].holder(lan.now).unwrap().node, "n1");
    }
}

#[test]
fn wired_board_preempts_after_a_delay_and_without_a_gap() {
    let mut lan = Lan::new(&[WIRED, WIRELESS]);
    lan.power_off(0);
    lan.run(2000);
    lan.power_on(0, WIRED);
    assert_eq!(lan.run(3000), [[1]]);
    assert_eq!(lan.run(2000), [vec![1], vec![0, 1], vec![0]]);
}

#[test]
fn stopping_holder_hands_over_without_a_gap() {
    let mut lan = Lan::new(&[WIRELESS, WIRELESS, WIRED]);
    lan.run(2000);
    lan.boards[2].set_rank(None, lan.now);
    assert_eq!(lan.run(400), [vec![2], vec![1, 2], vec![1]]);
    assert_eq!(lan.run(5000), [[1]]);
}

#[test]
fn lost_claims_cause_no_second_holder() {
    for loss in [50, 100] {
        let mut lan = Lan::new(&[WIRED; 3]);
        lan.run(2000);
        lan.loss = loss;
        assert_eq!(lan.run(60_000), [[2]]);
    }
}

#[test]
fn winner_announces_itself_after_a_partition_whichever_holder_is_heard_first() {
    for phase in 0..25 {
        let mut lan = Lan::new(&[WIRED; 2]);
        lan.run(3000);
        lan.sides[0] = 1;
        lan.run(3000 + phase * 10);
        assert_eq!((lan.holders(), lan.announced), (vec![0, 1], Some(0)));
        lan.sides[0] = 0;
        lan.run(600);
        assert_eq!((lan.holders(), lan.announced), (vec![1], Some(1)));
    }
}

#[test]
fn any_history_of_partitions_ends_with_one_announced_holder_of_the_best_rank() {
    for seed in 0..200 {
        let ranks = [WIRED, WIRELESS, WIRED, AILING, WORKER];
        let mut lan = Lan::new(&ranks);
        lan.seed = seed;
        for _ in 0..8 {
            lan.sides = (0..ranks.len()).map(|_| lan.random(3)).collect();
            lan.loss = lan.random(60);
            let millis = lan.random(3000);
            lan.run(millis);
        }
        (lan.sides, lan.loss) = (vec![0; ranks.len()], 0);
        lan.run(5000);
        let holders = lan.holders();
        assert!(holders == [0] || holders == [2], "{seed}: {holders:?}");
        assert!(
            lan.boards.iter().all(|board| board.conflict(lan.now).is_none()),
            "{seed}"
        );
        assert_eq!(lan.run(10_000), [[holders[0]]], "{seed}");
        assert_eq!(lan.announced, Some(holders[0]), "{seed}");
    }
}

#[test]
fn address_in_use_is_reported_and_taken_once_it_is_free() {
    let mut lan = Lan::new(&[WIRED; 2]);
    lan.has_stranger = true;
    assert_eq!(lan.run(5000), [[0_usize; 0]]);
    assert_eq!(lan.boards[0].conflict(lan.now), None);
    assert_eq!(lan.run(5000), [[0_usize; 0]]);
    assert_eq!(lan.boards[0].conflict(lan.now), Some(STRANGER));
    lan.has_stranger = false;
    lan.run(5000);
    assert_eq!(lan.holders().len(), 1);
    assert!(lan.boards.iter().all(|board| board.conflict(lan.now).is_none()));
}

#[test]
fn holder_keeps_the_address_and_reports_a_later_conflict() {
    let mut lan = Lan::new(&[WIRED]);
    lan.run(2000);
    for has_stranger in [true, false] {
        lan.has_stranger = has_stranger;
        assert_eq!(lan.run(30_000), [[0]]);
        assert_eq!(lan.boards[0].conflict(lan.now).is_some(), has_stranger);
    }
}

#[test]
fn leased_address_is_probed_and_passed_on() {
    let mut lan = Lan::new(&[WIRED; 2]);
    lan.run(2000);
    let leased = Ipv4Addr::new(10, 0, 0, 77);
    lan.boards[1].set_address(Some(leased), lan.now);
    assert!(lan.boards[1].tick(lan.now).contains(&Action::Probe(leased)));
    assert_eq!(lan.run(2000), [vec![], vec![1]]);
    assert_eq!(lan.boards[0].address(), Some(leased));
}
