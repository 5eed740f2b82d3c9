//! The board's containers and networks.

use super::web_page::WebPage;
use anyhow::Context as _;
use appliance::conditions::{BoardConditions, Source};
use dataplane::{Network, PagesNetworking, RoutedNetworking};
use drbd::Replicated;
use exec::{Engine, Networking, Replication as _};
use model::route::Routing;
use model::{Condition, ConditionKind, Labels};
use node::settings::Config;
use runtime::Runtime;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch;

/// The socket and the root of the containerd on Bramble's image.
const IMAGES_CONTAINERD: &str = "/run/containerd/containerd.sock";
const IMAGES_CONTAINERD_ROOT: &str = "/var/lib/containerd";

/// The parts that [`open`] has recovered.
pub struct Opened {
    pub network: Network,
    /// The routing of the board's newest network map.
    pub routing: watch::Receiver<Arc<Routing>>,
    pub sign_in: proxy::Reports,
    pub engine: Engine,
    pub runtime: Runtime,
    pub replicated: Replicated,
}

/// Recovers the existing containers, networks and volume replicas, and reports their problems to `conditions`. `labels` are the board's.
///
/// # Errors
/// If the kernel or containerd cannot be used.
pub async fn open(
    config: &Config,
    labels: watch::Receiver<Labels>,
    page: &WebPage,
    conditions: &BoardConditions,
) -> anyhow::Result<Opened> {
    let network = Network::open(networking(config, page.port_80()))
        .await
        .context("setting up the board's network")?;
    let paths = appliance::slots::Paths::below(&config.node.board_root);
    let (routed, sign_in) = RoutedNetworking::open(
        network.clone(),
        &config.node.run_dir,
        page.port_80(),
        page.faces.subscribe(),
    )
    .await
    .context("looking for the routes' proxy")?;
    let routing = routed.routing();
    let networking: Arc<dyn Networking> = Arc::new(PagesNetworking {
        networking: Arc::new(routed),
        port: page.port.clone(),
    });
    let replicated = Replicated::open(&config.node.state_dir)
        .await
        .context("opening the volume replicas")?;
    let mounts = replicated.mounts();
    let runtime = Runtime::open(containers(config, paths, labels), networking.clone(), mounts)
        .await
        .context("starting the container runtime")?;
    let damage = replicated.problem();
    conditions.set(
        Source::Copies,
        damage.map(|text| Condition::new(ConditionKind::StateDamaged, text)),
    );
    let engine = Engine {
        executor: Arc::new(runtime.clone()),
        networking,
        replication: Arc::new(replicated.clone()),
    };
    Ok(Opened {
        network,
        routing,
        sign_in,
        engine,
        runtime,
        replicated,
    })
}

fn networking(config: &Config, port_80: Option<u16>) -> dataplane::Config {
    dataplane::Config {
        // Persistent, so that boards can reconnect without a manager after all of them lost power.
        wireguard_key: config.node.state_dir.join("wireguard.key"),
        port_80,
        ..dataplane::Config::in_run_dir(&config.node.run_dir)
    }
}

fn containers(
    config: &Config,
    paths: appliance::slots::Paths,
    of_board: watch::Receiver<Labels>,
) -> runtime::Config {
    let has_image = paths.release().exists();
    let is_images_containerd = has_image
        && config.node.board_root == Path::new("/")
        && config.containerd == Path::new(IMAGES_CONTAINERD);
    // The labels change when a slot is confirmed or rolled back, and when a cable is plugged in.
    let labels = move || {
        let mut all = of_board.borrow().clone();
        all.extend(appliance::slots::facts(&paths).map_or_else(BTreeMap::new, |facts| facts.labels()));
        all
    };
    runtime::Config {
        containerd: config.containerd.clone(),
        containerd_root: is_images_containerd.then(|| IMAGES_CONTAINERD_ROOT.into()),
        own: config.node.run_dir.join("containerd"),
        state_dir: config.node.state_dir.clone(),
        run_dir: config.node.run_dir.clone(),
        hostname: config.node.hostname.clone(),
        registries: registries(config),
        generic_resources: config.generic_resources.clone(),
        reserved_memory: config
            .reserved_memory
            .or_else(|| has_image.then(runtime::memory::default_reserve))
            .unwrap_or(0),
        chosen_ports: config.chosen_ports(),
        witness: config.node.witness,
        labels: config.labels.clone(),
        changing_labels: runtime::ChangingLabels(Some(Arc::new(labels))),
    }
}

fn registries(config: &Config) -> images::Config {
    let authorities = config.registry_authorities.iter().map(|one| images::Authority {
        registry: one.registry.clone(),
        pem: one.pem.clone(),
    });
    images::Config {
        mirror: config.registry_mirror.clone(),
        insecure: config.insecure_registries.clone(),
        authorities: authorities.collect(),
        proxy: match &config.proxy {
            Some(url) => images::Proxy::new(url.reveal(), config.no_proxy.as_deref()),
            None => images::Proxy::from_environment(|name| std::env::var(name).ok()),
        },
    }
}
