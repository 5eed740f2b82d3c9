//! The power fails, and the boards run on a UPS until its battery is low.

use super::home::Home;
use crate::simulated::{SimulatedCluster, node_id};
use crate::system_updates::{publish, running_update};
use bramble_plan::Power;
use controlapi::ups::Watch;
use management::{Backup, OperationSpec};
use model::ups::{UpsAddress, UpsReading};
use rand::RngExt as _;
use rand::rngs::StdRng;
use std::time::Duration;

fn store_ups(simulated: &mut SimulatedCluster, address: Option<UpsAddress>) {
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    model::settings::UPS.set(&mut cluster.spec, address);
    simulated.commit(state::Transaction::new().update(cluster));
}

pub fn set_ups(simulated: &mut SimulatedCluster) {
    store_ups(simulated, UpsAddress::parse("ups@nas.local"));
}

/// Lets every board report this power.
pub fn report(simulated: &mut SimulatedCluster, power: Power) {
    let boards = simulated.boards().into_iter().filter(|_| power != Power::Mains);
    simulated.reports.outages = boards.map(|board| (node_id(board), power)).collect();
    simulated.settle();
}

/// Lets time pass while the UPS has this status; none while its server is silent.
fn pass(home: &mut Home, watch: &mut Watch, status: Option<&str>, seconds: u32) {
    let reading = status.map(|status| UpsReading {
        status: status.to_owned(),
        ..UpsReading::default()
    });
    for _ in 0..seconds {
        watch.observe(
            Duration::from_secs(home.seconds().unsigned_abs()),
            reading.as_ref(),
        );
        report(&mut home.simulated, Power::of(watch.condition().as_slice()));
        home.pass(1);
    }
}

/// No work begins or goes on while the apps are stopped, no task is replaced, and the work is done afterwards.
pub fn run_low(home: &mut Home, rng: &mut StdRng) {
    let watch = &mut Watch::default();
    let tasks = |home: &Home| super::home::SERVICES.map(|name| home.running(name)[0].id.clone());
    set_ups(&mut home.simulated);
    let before = tasks(home);

    pass(home, watch, Some("OB"), rng.random_range(1..5));
    let version = format!("2.{}", home.simulated.now.as_second());
    publish(&mut home.simulated, &version, "00:00-24:00");
    pass(home, watch, Some("OB"), 40);
    pass(home, watch, rng.random_bool(0.5).then_some("OB LB"), 35);
    assert!(watch.stops_apps());

    let backup = home.start(&OperationSpec::Backup(Backup::default())).unwrap();
    if rng.random() {
        home.simulated.new_leader();
    }
    // The power flaps, and is never steady.
    for status in ["OL LB", "OB LB", "OL", "OB"] {
        pass(home, watch, Some(status), rng.random_range(1..20));
    }
    let status = &home.operation(&backup).status;
    assert!(
        !status.state.has_ended() && status.admitted_step().is_none(),
        "{status:?}"
    );
    assert_eq!((running_update(&home.simulated), tasks(home)), (None, before));

    pass(home, watch, Some("OL"), 31);
    home.until("the update", |home| running_update(&home.simulated).is_some());
    let update = running_update(&home.simulated).unwrap();
    home.cancel(&update).unwrap();
    home.follow(&update).unwrap_err();
    home.follow(&backup).unwrap();
    store_ups(&mut home.simulated, None);
}

#[test]
fn work_waits_for_mains_power() {
    for seed in 0..4 {
        let home = &mut Home::new(seed, Some(2));
        run_low(home, &mut rand::SeedableRng::seed_from_u64(seed));
        home.until_running();
    }
}
