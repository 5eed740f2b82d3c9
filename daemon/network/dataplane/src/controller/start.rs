//! Startup of a board's network: reconciles whatever exists with the desired state.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    path::Path,
    time::Duration,
};

use futures::future::join_all;
use model::TaskId;
use netstate::{
    desired::{DesiredState, UdpPorts, address_of_bridge_link, bridge_link_name},
    recover::{self, Found, SavedState},
};
use tokio::time::Instant;

use super::{
    board_network::{BoardNetwork, UnconfirmedTables},
    paths::Paths,
    saved_state::{read_network_map, read_saved_state},
};
use crate::{
    Config, Error,
    kernel::{
        Links,
        attachment::{self, Leftovers},
        bridge, conntrack, ipv6,
        wireguard::Wireguard,
    },
    keys::Keys,
    lan::Lan,
};

/// Time in which an `nft` of a killed daemon may still be at work.
const STALE_NFT: Duration = Duration::from_secs(3);

/// systemd's control groups for services and logins, as far as they exist: nft rejects a table that names a missing group.
async fn system_groups() -> Vec<&'static str> {
    let mut groups = Vec::new();
    for group in ["system.slice", "user.slice"] {
        if tokio::fs::metadata(format!("/sys/fs/cgroup/{group}"))
            .await
            .is_ok()
        {
            groups.push(group);
        }
    }
    groups
}

/// Prepares the board, and takes over the attached tasks.
pub async fn open(config: Config) -> Result<BoardNetwork, Error> {
    config.check()?;
    prepare_places(&config).await?;
    let saved_state = read_saved_state(&config.state_file).await?;
    let mut desired = DesiredState::new(config.bridge.clone(), config.subnet);
    desired.port_80 = config.port_80;
    desired.proxy = saved_state.proxy;
    desired.system_groups = system_groups().await;
    let links = Links::open()?;
    let wireguard = Wireguard::open().await?;
    if wireguard.is_none() {
        tracing::info!("the kernel has no WireGuard: this board can't join encrypted networks");
    }
    let seen = look(&links, &config.netns_dir, &saved_state).await?;
    let leftovers = recover::recover(&mut desired, &saved_state, &seen);

    let uncertain = UnconfirmedTables {
        until: Instant::now() + STALE_NFT,
        board: true,
        tasks: desired.attachments().keys().cloned().collect(),
    };
    let forwarding_was_off = saved_state.forwarding_was_off || !bridge::forwarding().await?;
    let mut board = BoardNetwork {
        keys: Keys::at(config.wireguard_key.clone()),
        lan: Lan {
            bridge: config.bridge.clone(),
            resolv_conf: config.resolv_conf.clone(),
        },
        unreached: BTreeSet::new(),
        paths: Paths::recover(&links).await?,
        config,
        links,
        wireguard,
        bridge: 0,
        desired,
        forwarding_was_off,
        has_mesh_ipv6: ipv6::is_enabled().await,
        applied: None,
        udp_ports: UdpPorts::new(),
        saved: Some(saved_state),
        overlays_on_board: BTreeMap::new(),
        neighbours: None,
        reconciled: None,
        applied_task_rules: BTreeMap::new(),
        readdressed: BTreeSet::new(),
        routes_failed: None,
        uncertain,
    };
    board.remove_unfinished().await;
    // Before the first packet filter, which must not lack the rules for IPv6 that are in force.
    board.read_ipv6().await;
    // Save before enabling forwarding, so that our setting is never mistaken for the owner's.
    board.save_attachments().await;
    bridge::set_forwarding(true).await?;
    board.bridge = bridge::ensure(&board.links, &board.config.bridge, board.config.subnet).await?;

    for id in leftovers {
        let leftovers = Leftovers {
            netns: board.netns(&id),
            ports: Vec::new(),
        };
        board.clear(&id, leftovers).await;
    }
    let attached = board.desired.attachments().keys().cloned().collect();
    for (task, error) in board.mend_attachments(&attached).await {
        tracing::warn!(%task, %error, "taking over a task's network failed");
    }
    remove_stray_ports(&board).await?;
    if let Some(network_map) = read_network_map(&board.network_map_file()).await
        && let Err(error) = board.apply(&network_map).await
    {
        tracing::warn!(%error, "restoring the cluster's networks failed");
    }
    board.filter().await?;
    if let Err(error) = board.follow_ipv6().await {
        tracing::warn!(%error, "enabling IPv6 for published ports failed, retrying");
    }
    if let Err(error) = conntrack::raise_limits().await {
        tracing::debug!(%error, "the kernel's limits of connections stay as they are");
    }
    board.save_attachments().await;
    tracing::info!(
        bridge = board.config.bridge,
        tasks = board.desired.attachments().len(),
        "network is ready"
    );
    Ok(board)
}

async fn prepare_places(config: &Config) -> Result<(), Error> {
    for dir in [config.netns_dir.as_path(), config.run_dir()] {
        tokio::fs::create_dir_all(dir)
            .await
            .map_err(Error::kernel("creating directory", dir.display()))?;
    }
    Ok(())
}

/// Every entry of the directory of namespaces. The kernel is asked about those that are not in the saved state.
async fn look(
    links: &Links,
    dir: &Path,
    saved_state: &SavedState,
) -> Result<BTreeMap<TaskId, Option<Option<Found>>>, Error> {
    let listing = Error::kernel("listing", dir.display());
    let mut names = Vec::new();
    let listed = async {
        let mut entries = tokio::fs::read_dir(dir).await?;
        while let Some(entry) = entries.next_entry().await? {
            names.extend(entry.file_name().into_string().ok());
        }
        Ok::<(), std::io::Error>(())
    };
    listed.await.map_err(listing)?;
    let looked = names.into_iter().map(|name| async move {
        let (path, id) = (dir.join(&name), TaskId::from(name));
        if !nftables::netns::exists(&path) {
            return (id, None);
        }
        if saved_state.contains(&id) {
            return (id, Some(None));
        }
        let found = attachment::found(links, &path).await.unwrap_or_else(|error| {
            tracing::warn!(task = %id, %error, "reading a task's network failed");
            None
        });
        (id, Some(found))
    });
    Ok(join_all(looked).await.into_iter().collect())
}

/// Removes orphaned veth pairs, whose addresses would otherwise be assigned twice.
async fn remove_stray_ports(board: &BoardNetwork) -> Result<(), Error> {
    let desired: HashSet<String> = board
        .desired
        .attachments()
        .values()
        .map(|attachment| bridge_link_name(attachment.address))
        .collect();
    let ours =
        |name: &str| address_of_bridge_link(name).is_some_and(|a| board.config.subnet.number(a).is_some());
    let names = board.links.all().await?.into_iter().map(|link| link.name);
    board
        .links
        .remove_all(
            &names
                .filter(|name| ours(name) && !desired.contains(name))
                .collect(),
        )
        .await
}
