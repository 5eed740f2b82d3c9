//! The list of the board's loops, each with what wakes it. Each loop is a task of its own, so one that hangs or spins stalls no other.
//!
//! The loops of the node's life are not here: they begin and end with a membership.

use crate::free_memory;
use appliance::board::Files;
use appliance::sensors::Sensors;
use appliance::{led, status_file, uplink, watchdog};
use client::ApiClient;
use controllers::adoption;
use controllers::image_sharing::boards_that_are_up;
use controllers::loops::{Input, Loops};
use controllers::upkeep::{
    alert_addresses, alerts, app_stores, board_settings, cluster_events, conditions, data_disks,
    engine_faults, hangs, held_containers, held_volumes, image_checks, image_names, images_of_copies,
    leaderless_alerts, leftover_volumes, memory_pressure, moved_volumes, name_servers, operations, records,
    releases, remote, room, route_names, sign_in, time_zone, usage_history,
};
use controllers::upkeep::{clock, reset_devices, shares};
use dataplane::Network;
use deployer::{commits, newer_files};
use discovery::Discovery;
use drbd::Replicated;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use model::BoardState;
use model::route::Routing;
use node::addresses::Watcher;
use node::settings::Config;
use node::{floating, gateway, neighbours, paths, report, routes};
use std::sync::Arc;
use tokio::sync::watch;

/// The parts of a board that only its loops use.
pub struct Parts {
    pub engine_api: axum::Router,
    pub sensors: Sensors,
    pub addresses: Watcher,
    pub network: Network,
    pub routing: watch::Receiver<Arc<Routing>>,
    pub sign_in: proxy::Reports,
    pub replicated: Replicated,
    pub discovery: Discovery,
    /// Follows the discovery sources, if the card names any.
    pub sources: Option<BoxFuture<'static, ()>>,
    /// Where the web page listens, which mDNS announces.
    pub page_port: watch::Receiver<Option<std::net::SocketAddr>>,
}

/// Starts all loops.
pub fn start(loops: &mut Loops<'_>, config: &Config, parts: Parts) {
    start_controllers(loops);
    let reader = ApiClient::new(config.api.clone());
    loops.on_manager(
        "newer files of apps",
        &[Input::CatalogApps, Input::AppStores, Input::Leadership],
        move |_, manager, inputs| newer_files::follow(manager, inputs, reader.clone()),
    );
    let api = ApiClient::in_process(parts.engine_api.clone(), model::AccessRole::Admin, "Git");
    let run_dir = config.node.run_dir.clone();
    loops.on_manager("commits of apps", &[Input::Store], move |_, manager, inputs| {
        commits::follow(manager, inputs, api.clone(), run_dir.clone())
    });
    if let Some(asked) = config.new_password.clone() {
        loops.on_board("new password", &[], |backend, _| {
            super::new_password::apply(backend, config.api.clone(), asked)
        });
    }
    start_followers(loops, config, parts);
    start_hardware(loops, config);
}

/// Loops that make a pass whenever one of their inputs has changed.
#[rustfmt::skip]
fn start_controllers(loops: &mut Loops<'_>) {
    use Input::*;
    loops.on_manager("events of the cluster",     &[Store, Reports],            cluster_events::follow);
    loops.on_manager("operations",                &[Store, Reports],            operations::follow);
    loops.on_manager("checks of tags",            &[Store, Reports],            image_checks::follow);
    loops.on_manager("checks of releases",        &[Seconds(5)],                releases::follow);
    loops.on_manager("fetches of app stores",     &[AppStores, Leadership],     app_stores::poll);
    loops.on_manager("copies of app stores",      &[AppStores],                 app_stores::follow);
    loops.on_manager("alerts",                    &[AlertSettings],             alerts::follow);
    loops.on_manager("contacts of devices",       &[Devices],                   remote::note_contacts);
    loops.on_manager("public address",            &[DynamicDns],                remote::follow_address);
    loops.on_board("alerts without a leader",     &[AlertFallback, Membership], leaderless_alerts::follow);
    loops.on_board("addresses of alert targets",  &[AlertFallback, Seconds(3600)], alert_addresses::follow);

    loops.on_board("history of conditions",       &[Seconds(3)],                records::note_conditions);
    loops.on_board("history of the leader",       &[Seconds(3)],                records::copy_from_leader);
    loops.on_board("history of the watchdog",     &[Watchdog],                  records::note_watchdog);
    loops.on_board("history of usage",            &[Seconds(15)],               usage_history::follow);
    loops.on_board("conditions in files",         &[Seconds(15)],               conditions::check_files);
    loops.on_board("memory pressure",             &[Seconds(10)],               memory_pressure::follow);
    loops.on_board("hangs",                       &[HungContainers],            hangs::follow);
    loops.on_board("faults of the engine",        &[EngineFaults],              engine_faults::follow);
    loops.on_board("name servers",                &[Seconds(10)],               name_servers::follow);
    loops.on_board("wish to be adopted",          &[NodeState, Seconds(5)],     adoption::follow);
    loops.on_board("settings of the board",       &[BoardSettings],             board_settings::follow);
    loops.on_board("UPS",                         &[Membership, Worker],        controllers::ups::follow);
    loops.on_board("time zone",                   &[Membership],                time_zone::follow);
    loops.on_board("clock",                       &[ClockAdvice],               clock::follow);
    loops.on_board("devices that were reset",     &[GivenDevices],              reset_devices::follow);

    loops.on_board("the disks' cluster",          &[NodeState, Identity],       data_disks::follow_cluster);
    loops.on_board("volumes on disks",            &[Disks],                     data_disks::link_volumes);
    loops.on_board("conditions of disks",         &[Disks, DiskLinks],          data_disks::report);
    loops.on_board("containers without data",     &[Disks, DiskLinks, UnexpectedVolumes], held_containers::follow);
    loops.on_board("unknown disks",               &[Disks],                     data_disks::recognize);
    loops.on_board("moved disks",                 &[Disks],                     data_disks::forget_moved);
    loops.on_board("folders of shares",           &[Shares],                    shares::update_copies);
    loops.on_board("shares in use",               &[Shares],                    shares::watch);
    loops.on_board("volumes that wait",           &[Session, NodeState],        held_volumes::release);
    loops.on_board("volumes of removed tasks",    &[LeftVolumes],               leftover_volumes::follow);
    loops.on_board("files that are set aside",    &[SetAside],                  room::follow_set_aside);
    loops.graceful("moved volumes",               &[Seconds(60)],               moved_volumes::follow);

    loops.on_board("image names",                 &[Session],                   image_names::follow);
    loops.on_board("images of standby copies",    &[Seconds(30)],               images_of_copies::follow);
    loops.graceful("unused images",               &[Seconds(30)],               room::follow_images);
}

/// Loops that read events from the kernel, the LAN or containerd. Their other inputs are their arguments.
fn start_followers(loops: &mut Loops<'_>, config: &Config, parts: Parts) {
    loops.on_board("history of containers", &[], |backend, _| {
        records::note_containers(backend)
    });
    loops.on_board("names of routes", &[], |backend, _| {
        route_names::follow(backend, parts.network.clone(), parts.routing.clone())
    });
    let (backend, tasks) = (loops.backend.clone(), &mut *loops.tasks);
    let (node, stop) = (|| loops.backend.node.clone(), || loops.shutdown.clone());
    tasks.spawn("sensors", parts.sensors.follow(stop()));
    tasks.spawn("addresses", parts.addresses.follow(node().others(), stop()));
    tasks.spawn("floating address", floating::follow(node(), stop()));
    tasks.spawn(
        "VPN and names",
        gateway::follow(node(), parts.routing, parts.page_port.clone(), stop()),
    );
    tasks.spawn("routes", routes::follow(node(), parts.network.clone(), stop()));
    tasks.spawn(
        "discovery",
        neighbours::follow(
            node(),
            parts.discovery,
            parts.page_port,
            backend.newcomer.announced(),
            stop(),
        ),
    );
    if let Some(sources) = parts.sources {
        tasks.spawn_optional("discovery sources", sources);
    }
    let api_client = ApiClient::new(config.api.clone());
    tasks.spawn_optional(
        "reports of the sign-in",
        sign_in::follow(parts.sign_in, backend.clone(), api_client, stop()),
    );
    tasks.spawn_optional("mDNS rate limit", dataplane::limit_mdns(stop()));
    tasks.spawn_optional("free memory", free_memory::give_back(stop()));
    let (node, stop) = (node(), stop());
    tasks.spawn("paths", async move {
        let (boards, copies) = (
            || boards_that_are_up(&backend.node),
            || parts.replicated.awaited_peers(),
        );
        paths::follow(node, parts.network, boards, copies, stop).await;
    });
}

/// The LED and the hardware watchdog, as far as the settings want them, and on the image the card's status file.
fn start_hardware(loops: &mut Loops<'_>, config: &Config) {
    let (backend, shutdown) = (loops.backend.clone(), loops.shutdown.clone());
    let (node, files) = (backend.node.clone(), Files::below(&config.node.board_root));
    let (state, followed) = watch::channel(BoardState::default());
    loops
        .tasks
        .spawn("state", report::follow(node.clone(), state, shutdown.clone()));
    if let Some(writer) = status_file::Writer::of_image(&files) {
        let (conditions, stop) = (node.conditions.clone(), shutdown.clone());
        let noting = status_file::follow(writer, followed.clone(), conditions.subscribe(), stop.clone());
        loops.tasks.spawn("status file", noting);
        loops
            .tasks
            .spawn("uplink", uplink::follow(files.clone(), conditions, stop));
    }
    if config.led {
        let (warnings, elsewhere) = watch::channel(false);
        loops.on_board(
            "warnings for the LED",
            &[Input::Seconds(15)],
            |backend, inputs| conditions::follow_warnings(backend, inputs, warnings),
        );
        let inputs = led::Inputs {
            state: followed,
            conditions: node.conditions.subscribe(),
            elsewhere,
            blinking: backend.blinking.subscribe(),
            code: backend.newcomer.blinked_code(),
        };
        let (files, before, stop) = (files.clone(), config.node.run_dir.join("led"), shutdown.clone());
        loops.tasks.spawn_optional(
            "LED",
            async move { led::show(files, &before, inputs, stop).await },
        );
    }
    if config.watchdog {
        let look = move || {
            let node = node.clone();
            async move { node.liveness().await }.boxed()
        };
        let feeding = watchdog::feed(
            files.path(watchdog::DEVICE),
            look,
            backend.watchdog.clone(),
            shutdown,
        );
        loops.tasks.spawn_optional("hardware watchdog", feeding);
    }
}
