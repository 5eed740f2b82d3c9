//! Networks and services come and go by the thousand: nobody's address is another's, and nothing is left behind.
//!
//! `PROPTEST_CASES=n PROPTEST_RNG_SEED=$RANDOM cargo test -p bramble-plan networks::` tries n new cases.

mod asked;
mod laws;
mod lifetimes;
mod mesh;
mod simulated;

use crate::simulated::effort;
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop, prop_assert_eq, prop_oneof, proptest};
use simulated::{BOARDS, Event, SimulatedNetworks};

fn events() -> impl Strategy<Value = Vec<Event>> {
    let networks = prop::collection::vec(0..8usize, 0..3);
    let one = prop_oneof![
        3 => Just(Event::MakeNetwork),
        2 => (0..8usize).prop_map(Event::RemoveNetwork),
        4 => (0..7u64, networks, any::<bool>(), any::<bool>())
            .prop_map(|(tasks, networks, publishes, vip)| Event::MakeService(tasks, networks, publishes, vip)),
        3 => (0..8usize).prop_map(Event::RemoveService),
        2 => (0..8usize, 0..7u64).prop_map(|(at, tasks)| Event::Scale(at, tasks)),
        1 => (0..8usize, 0..8usize).prop_map(|(at, network)| Event::Move(at, network)),
        1 => (0..BOARDS, any::<bool>()).prop_map(|(board, drain)| Event::Drain(board, drain)),
        1 => (0..BOARDS, 0..3u8).prop_map(|(board, lan)| Event::Carry(board, lan)),
    ];
    prop::collection::vec(one, 0..60)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(effort(12, 128)))]

    #[test]
    #[ignore = "long simulation"]
    fn nobody_has_anothers_address_and_nothing_leaks(events in events(), size in 27..=29u32, short_lived in any::<bool>()) {
        let mut simulated = SimulatedNetworks::new(size);
        simulated.short_lived = short_lived;
        for event in &events {
            simulated.happen(event);
        }
        for _ in 0..simulated.view.services().count() {
            simulated.happen(&Event::RemoveService(0));
        }
        for _ in 0..simulated.overlays().len() {
            simulated.happen(&Event::RemoveNetwork(0));
        }
        simulated.tick();
        prop_assert_eq!(simulated.view.tasks().count(), 0);
        prop_assert_eq!(simulated.view.networks().count(), 1);
        for node in simulated.view.nodes() {
            prop_assert_eq!(node.places.len(), 1, "only the routing mesh's: {:?}", node.places);
        }
    }
}
