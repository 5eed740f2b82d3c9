//! Conditions for a board whose card settings and membership disagree.
//!
//! | the card says | the board is in | seen | what is decided |
//! |---|---|---|---|
//! | `shop` | `home` | | it stays in home, and says how to rename home, or to come to shop |
//! | `home` | `home`, which does not answer | managers of another cluster named home | it stays what it is, and says how it comes to them |
//! | anything | a cluster that was joined by hand | | a person chose it: nothing to say |
//! | another join key than `home` has | `home`, as a manager | | it stays, and says how boards come into home |

use crate::node::Node;
use crate::statedir::SavedMembership;
use crate::status::LocalNodeState;
use discovery::{Announcement, Role};
use model::{Condition, ConditionKind};

/// The condition, if this board's card or its neighbours contradict its membership.
pub(crate) fn condition(node: &Node) -> Option<Condition> {
    if *node.state.borrow() == LocalNodeState::Standalone {
        let card = node
            .config
            .cluster
            .as_ref()
            .filter(|_| card_names_other_cluster(node))?;
        return mismatch(
            format!(
                "the card says cluster = \"{card}\", but this board has its own containers or networks, which can't move to that \
                 cluster"
            ),
            format!("remove them (docker rm, docker network rm), and the board joins {card}"),
        );
    }
    if *node.state.borrow() != LocalNodeState::Active {
        return None;
    }
    let leads = node
        .store()
        .is_some_and(|store| store.status().borrow().leader.is_some());
    let session_state = node.session_state.borrow();
    let alone = !leads && !session_state.connected && session_state.trouble.is_some();
    let peers = node.peers.borrow().clone();
    let seen = peers.iter().map(|peer| &peer.announcement);
    explain(
        (node.config.cluster.as_deref(), card_has_other_join_key(node)),
        &node.membership.borrow(),
        alone,
        seen,
    )
}

fn mismatch(message: String, advice: impl Into<String>) -> Option<Condition> {
    Some(Condition::new(ConditionKind::OtherCluster, message).advise(advice))
}

/// True if the card's join key differs from that of the cluster that this board manages: a user has changed it.
pub(crate) fn card_has_other_join_key(node: &Node) -> bool {
    let (view, own) = (
        node.store().map(|store| store.view()),
        node.join_key_text.borrow().clone(),
    );
    let Some((keys, own)) = view.as_ref().and_then(|view| view.cluster_keys()).zip(own) else {
        return false;
    };
    // A replaced key is about to be updated to the cluster's key.
    let was_replaced = keys.replaced_join_keys.iter().any(|old| old.key == own);
    !was_replaced && keys.join_key.as_ref().is_some_and(|known| *known != own)
}

/// True if the card of a board that is in no cluster has come to name one that it is to form.
pub fn card_names_other_cluster(node: &Node) -> bool {
    let saved = node.membership.borrow();
    saved.standalone && !saved.left && node.config.forms()
}

/// `card`: the cluster that the card names, and whether its join key differs from the current cluster's. `alone`: no known manager answers.
fn explain<'a>(
    (card, has_other_key): (Option<&str>, bool),
    saved: &SavedMembership,
    alone: bool,
    mut seen: impl Iterator<Item = &'a Announcement>,
) -> Option<Condition> {
    let (card, cluster) = (card?, saved.cluster.as_str());
    if !saved.by_card() {
        return None;
    }
    if !card.eq_ignore_ascii_case(cluster) {
        return mismatch(
            format!(
                "the card says cluster = \"{card}\", but this board is in the cluster {cluster} and stays there"
            ),
            format!(
                "put cluster = \"{cluster}\" back on the card. To rename the cluster, run bramble swarm rename {card}. \
                 Only to make this board join {card}, a different cluster, run docker swarm leave --force: it loses its \
                 apps, and with the last manager the cluster's services, secrets and settings are lost"
            ),
        );
    }
    if has_other_key {
        return mismatch(
            format!(
                "the card's join-key differs from that of this board's cluster {cluster}, which keeps its key"
            ),
            "boards without the cluster's key can join with the command that docker swarm join-token worker prints",
        );
    }
    let known = |node: &str| saved.managers.iter().any(|(manager, _)| manager == node);
    let stranger = alone.then(|| {
        seen.find(|one| one.cluster == cluster && one.role == Role::Manager && !known(&one.node))
    })??;
    mismatch(
        format!(
            "no manager of this board's cluster answers, and {} is in another cluster that is also named {cluster}",
            stranger.hostname
        ),
        "if this board's cluster is gone for good, run docker swarm leave --force, then docker swarm join to join the other cluster",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explained<'a>(
        card: (Option<&str>, bool),
        saved: &SavedMembership,
        alone: bool,
        seen: impl Iterator<Item = &'a Announcement>,
    ) -> Option<String> {
        super::explain(card, saved, alone, seen)
            .as_ref()
            .map(Condition::text)
    }

    #[test]
    fn a_person_reads_why_a_board_is_not_where_its_card_says() {
        let saved = |cluster: &str| SavedMembership {
            member: true,
            cluster: cluster.into(),
            managers: vec![("m1".into(), "10.0.0.1:2377".parse().unwrap())],
            ..SavedMembership::default()
        };
        let manager = |cluster: &str, node: &str| Announcement {
            hostname: "kitchen".into(),
            cluster: cluster.into(),
            node: node.into(),
            role: Role::Manager,
            ..Announcement::default()
        };
        let rows = [
            (
                "all is well",
                Some("home"),
                "home",
                false,
                manager("home", "m9"),
                None,
            ),
            (
                "the card was changed",
                Some("shop"),
                "home",
                false,
                manager("home", "m1"),
                Some("join shop"),
            ),
            (
                "joined by hand",
                Some("shop"),
                "",
                false,
                manager("home", "m1"),
                None,
            ),
            (
                "founded by hand",
                Some("shop"),
                "default",
                false,
                manager("home", "m1"),
                None,
            ),
            (
                "the card says nothing",
                None,
                "home",
                true,
                manager("home", "m9"),
                None,
            ),
            (
                "a dead cluster's card",
                Some("home"),
                "home",
                true,
                manager("home", "m9"),
                Some("kitchen is in another"),
            ),
            (
                "its managers are only slow",
                Some("home"),
                "home",
                true,
                manager("home", "m1"),
                None,
            ),
            (
                "others are none of its business",
                Some("home"),
                "home",
                true,
                manager("shop", "m9"),
                None,
            ),
        ];
        for (what, card, cluster, alone, seen, expected) in rows {
            let said = explained((card, false), &saved(cluster), alone, [&seen].into_iter());
            match expected {
                None => assert_eq!(said, None, "{what}"),
                Some(part) => assert!(
                    said.clone().unwrap_or_default().contains(part),
                    "{what}: {said:?}"
                ),
            }
        }
    }

    #[test]
    fn a_join_key_that_was_changed_on_the_card_is_not_the_cluster_s() {
        let said = |cluster: &str| {
            let saved = SavedMembership {
                member: true,
                cluster: cluster.into(),
                ..SavedMembership::default()
            };
            explained((Some("home"), true), &saved, false, std::iter::empty())
        };
        assert!(said("home").is_some_and(|text| text.contains("docker swarm join-token")));
        // By hand: the card's key is of another cluster.
        assert_eq!(said(""), None);
    }
}
