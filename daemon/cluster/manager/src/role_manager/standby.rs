//! Steps towards the standby that `controlapi::standby` wants. A standby that is promoted first ends its copy, so its Raft ID never votes.

use super::{RaftStore, Step};
use controlapi::standby::current;
use model::Node;
use state::View;
use store::{Member, MemberInfo};

/// The steps that are due. `wanted`: the node that should be the standby, and the copy that it reports; `learners`: Raft's standbys.
pub(super) fn due(view: &View, wanted: Option<(&Node, RaftStore)>, learners: &[MemberInfo]) -> Vec<Step> {
    let current = current(view);
    // The learner of a copy that ends is removed first: the commit that ends the copy would wait for it.
    let has_copy = wanted
        .as_ref()
        .is_some_and(|(_, copy)| *copy != RaftStore::Damaged);
    let id = current
        .and_then(|node| node.membership.standby_id)
        .filter(|_| has_copy);
    let others = learners.iter().filter(|learner| Some(learner.id) != id);
    let mut steps: Vec<Step> = others.map(|learner| Step::Remove(learner.id)).collect();
    let learner = learners.iter().find(|learner| Some(learner.id) == id);
    steps.extend(match wanted {
        Some((node, copy)) => next(node, copy, learner),
        None => current.map(|node| Step::EndStandby((**node).clone())),
    });
    steps
}

fn next(node: &Node, copy: RaftStore, learner: Option<&MemberInfo>) -> Option<Step> {
    match (node.membership.standby_id, copy, learner) {
        (None, ..) | (_, RaftStore::Damaged, _) => Some(Step::BeginStandby(node.clone())),
        (_, RaftStore::NotOpen, _) => None,
        (Some(id), RaftStore::Open(address), None) => Some(Step::AddLearner(Member {
            id,
            node: node.id.clone(),
            address,
        })),
        (Some(id), RaftStore::Open(address), Some(learner)) if learner.address != address => {
            Some(Step::SetAddress(id, address))
        }
        (_, _, Some(learner)) => {
            let is_news = learner.reachable && learner.caught_up && !node.membership.standby;
            is_news.then(|| Step::RecordStandby(node.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use state::Transaction;

    #[test]
    fn a_standby_is_numbered_then_learns_then_is_recorded_and_ends_in_reverse() {
        let steps = |standby_id, wanted: Option<RaftStore>, learner: Option<bool>| {
            let mut node = Node::default();
            node.membership.standby_id = standby_id;
            let view = View::default()
                .apply(1, Transaction::new().create(node.clone()))
                .unwrap();
            let learner = learner.map(|caught_up| MemberInfo {
                id: 7,
                node: node.id.clone(),
                address: "here".to_owned(),
                voter: false,
                reachable: true,
                caught_up,
            });
            due(&view, wanted.map(|copy| (&node, copy)), learner.as_slice())
        };
        let open = |address: &str| Some(RaftStore::Open(address.to_owned()));
        let (closed, damaged) = (Some(RaftStore::NotOpen), Some(RaftStore::Damaged));
        assert!(matches!(
            *steps(None, closed.clone(), None),
            [Step::BeginStandby(_)]
        ));
        assert_eq!(steps(Some(7), closed, None), []);
        assert!(matches!(
            *steps(Some(7), open("here"), None),
            [Step::AddLearner(_)]
        ));
        assert_eq!(steps(Some(7), open("here"), Some(false)), []);
        assert!(matches!(
            *steps(Some(7), open("here"), Some(true)),
            [Step::RecordStandby(_)]
        ));
        assert!(matches!(
            *steps(Some(7), open("there"), Some(true)),
            [Step::SetAddress(7, _)]
        ));
        assert!(matches!(
            *steps(Some(7), damaged, Some(true)),
            [Step::Remove(7), Step::BeginStandby(_)]
        ));
        assert!(matches!(
            *steps(Some(7), None, Some(true)),
            [Step::Remove(7), Step::EndStandby(_)]
        ));
        assert_eq!(steps(None, None, Some(true)), [Step::Remove(7)]);
        assert_eq!(steps(None, None, None), []);
    }
}
