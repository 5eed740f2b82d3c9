//! Announces the node's state whenever that changes, by mDNS and to the [`survey`], and reads what other boards announce.

use crate::cluster_name;
use crate::node::{Node, changed, set, subscribe};
use crate::route_names;
use crate::status::LocalNodeState;
use crate::survey::{self, Own};
use discovery::{Announcement, Discovery, Peer, Role};
use model::{Condition, ConditionKind, NodeId};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Between two looks at what is announced, for the inputs that tell of no change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Changes of the store and of the session are gathered for so long.
const BATCH_DELAY: Duration = Duration::from_secs(1);
/// Conditions that are announced: they explain why a board is not in its cluster, or were found when it started. Anybody on the LAN can read them.
const ANNOUNCED: [ConditionKind; 6] = [
    ConditionKind::OtherCluster,
    ConditionKind::Settings,
    ConditionKind::JoinKeyOnCard,
    ConditionKind::JoinKeyMismatch,
    ConditionKind::TwoClusters,
    ConditionKind::UnlistedContainers,
];

/// Announces this board and looks for others, until shutdown. `page`: the address of the web page while it is shown on the LAN.
/// `adoption`: as in [`Announcement::adoption`].
pub async fn follow(
    node: Arc<Node>,
    discovery: Discovery,
    page: watch::Receiver<Option<SocketAddr>>,
    adoption: watch::Receiver<&'static str>,
    shutdown: CancellationToken,
) {
    tokio::join!(
        announce(&node, discovery, page, adoption, &shutdown),
        survey::follow(&node, &shutdown)
    );
}

async fn announce(
    node: &Node,
    discovery: Discovery,
    mut page: watch::Receiver<Option<SocketAddr>>,
    mut adoption: watch::Receiver<&'static str>,
    shutdown: &CancellationToken,
) {
    let (mut state, mut saved, mut managers, mut conditions) = (
        subscribe(&node.state),
        subscribe(&node.membership),
        subscribe(&node.manager),
        node.conditions.subscribe(),
    );
    // A copy of a card would be taken for the board that has the original.
    let mut is_original = node.is_original.clone();
    tokio::select! {
        () = shutdown.cancelled() => {}
        _ = is_original.wait_for(|is_original| *is_original) => {}
    }
    let (mut reached, mut floating) = (node.own.reached.clone(), node.floating.subscribe());
    while !shutdown.is_cancelled() {
        let cluster_changed = cluster_changed(node);
        let (addresses, shown) = (reached.borrow_and_update().clone(), *page.borrow_and_update());
        let announcement = announcement(node, *adoption.borrow_and_update());
        let own = Own {
            announcement: announcement.clone(),
            is_seeking: is_seeking(node),
        };
        set(&node.survey.own, Some(own));
        let of_page = shown
            .map(|page| cluster_name::wanted(node, &announcement, page))
            .unwrap_or_default();
        discovery.answer_to(
            of_page
                .into_iter()
                .chain(route_names::wanted(node, &announcement)),
        );
        if !addresses.is_empty() {
            discovery.announce(announcement, addresses, node.config.listen.ip());
        }
        tokio::select! {
            () = shutdown.cancelled() => break,
            Ok(()) = state.changed() => {}
            Ok(()) = saved.changed() => {}
            Ok(()) = managers.changed() => {}
            Ok(()) = conditions.changed() => {}
            Ok(()) = reached.changed() => {}
            Ok(()) = page.changed() => {}
            Ok(()) = adoption.changed() => {}
            Ok(()) = floating.changed() => {}
            () = cluster_changed => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
    discovery.close().await;
}

/// Ends a moment after the session, or a manager's store or leader, differs from now.
fn cluster_changed(node: &Node) -> impl Future<Output = ()> + use<> {
    let mut session = subscribe(&node.session_state);
    session.mark_unchanged();
    let mut store = node.store().map(|store| (store.watch(), store.status()));
    if let Some((views, status)) = &mut store {
        views.mark_unchanged();
        status.mark_unchanged();
    }

    async move {
        match &mut store {
            Some((views, status)) => tokio::select! {
                () = changed(&mut session) => {}
                () = changed(views) => {}
                () = changed(status) => {}
            },
            None => changed(&mut session).await,
        }
        tokio::time::sleep(BATCH_DELAY).await;
    }
}

fn is_seeking(node: &Node) -> bool {
    let (state, has_session) = (*node.state.borrow(), node.session_state.borrow().connected);
    match state {
        LocalNodeState::Pending => true,
        LocalNodeState::Active => !has_session || node.leader().is_none(),
        LocalNodeState::Locked | LocalNodeState::Inactive | LocalNodeState::Standalone => false,
    }
}

fn announcement(node: &Node, adoption: &str) -> Announcement {
    let (state, saved) = (*node.state.borrow(), node.membership.borrow().clone());
    let role = match state {
        LocalNodeState::Active if node.manager.borrow().is_some() => Role::Manager,
        // A locked one is seen as a member, so that no new board takes the cluster for not being there.
        LocalNodeState::Active | LocalNodeState::Locked => Role::Worker,
        LocalNodeState::Pending => Role::New,
        LocalNodeState::Inactive | LocalNodeState::Standalone => Role::Left,
    };
    let member = role.is_member();
    let mut conditions = node.conditions.list().into_iter();
    let trouble = clock_trouble(node)
        .filter(|_| member)
        .or_else(|| conditions.find(|condition| ANNOUNCED.contains(&condition.kind)));
    Announcement {
        board: node.board.key.clone(),
        hostname: node.config.hostname.clone(),
        cluster: if member {
            saved.cluster
        } else {
            node.config.cluster.clone().unwrap_or_default()
        },
        role,
        node: if state == LocalNodeState::Active {
            node.id()
        } else {
            String::new()
        },
        port: node.config.listen.port(),
        trouble: trouble.as_ref().map(Condition::text).unwrap_or_default(),
        condition: trouble.map_or("", |trouble| trouble.kind.as_str()).to_owned(),
        adoption: adoption.to_owned(),
    }
}

/// The trouble of a board without a session by whose clock other members' certificates have expired.
fn clock_trouble(node: &Node) -> Option<Condition> {
    node.expired.get()?;
    let date = node.clock.now().strftime("%Y-%m-%d");
    Some(Condition::new(
        ConditionKind::Clock,
        format!("this board's clock may be wrong: it says {date}"),
    ))
}

/// Nodes whose boards announce that their clocks may be wrong. They can't tell the leader, whose certificate has expired by those clocks.
/// Anybody could announce it, so it is only shown.
pub fn wrong_clocks(peers: &[Peer]) -> BTreeSet<NodeId> {
    let announced = peers.iter().map(|peer| &peer.announcement);
    announced
        .filter(|one| one.condition == ConditionKind::Clock.as_str())
        .map(|one| one.node.as_str().into())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[test]
    fn wrong_clocks_are_recognised_by_their_kind() {
        let peer = |node: &str, condition: &str, trouble: &str| Peer {
            announcement: Announcement {
                node: node.to_owned(),
                condition: condition.to_owned(),
                trouble: trouble.to_owned(),
                ..Announcement::default()
            },
            addresses: Vec::new(),
            since: Instant::now(),
        };
        let peers = [
            peer("n2", "", "line 3: boards = 0"),
            peer("n3", "clock", "any words"),
            peer("n4", "settings", "this board's clock may be wrong"),
        ];
        assert_eq!(wrong_clocks(&peers), [NodeId::from("n3")].into());
    }
}
