use super::*;
use model::Cluster;

fn node(id: &str, wanted: NodeRole, raft_id: Option<u64>, role: NodeRole) -> Node {
    let mut node = Node {
        id: id.into(),
        ..Node::default()
    };
    node.spec.role = wanted;
    node.membership.raft_id = raft_id;
    node.membership.role = role;
    node
}

fn view(nodes: Vec<Node>) -> View {
    let mut all = Transaction::new();
    all.create(Cluster::default());
    for node in nodes {
        all.create(node);
    }
    View::default().apply(1, &all).unwrap()
}

fn info(id: u64, node: &str, voter: bool) -> MemberInfo {
    MemberInfo {
        id,
        node: node.into(),
        address: "10.0.0.1:2377".into(),
        voter,
        reachable: true,
        caught_up: true,
    }
}

/// The step that is taken first.
fn decide(
    view: &View,
    members: &[MemberInfo],
    me: &model::NodeId,
    raft_store: &dyn Fn(&Node) -> RaftStore,
) -> Option<Step> {
    due(view, members, me, raft_store).into_iter().next()
}

fn at_home(_: &Node) -> RaftStore {
    RaftStore::Open("10.0.0.1:2377".into())
}

const WORKER: NodeRole = NodeRole::Worker;
const MANAGER: NodeRole = NodeRole::Manager;

#[test]
fn a_promoted_node_is_numbered_then_learns_then_votes_then_is_recorded() {
    let me = "a".into();
    let a = || node("a", MANAGER, Some(1), MANAGER);
    let step = |b: Node, members: &[MemberInfo]| decide(&view(vec![a(), b]), members, &me, &at_home);
    let one = [info(1, "a", true)];
    let learner = [info(1, "a", true), info(2, "b", false)];
    let both = [info(1, "a", true), info(2, "b", true)];
    assert!(matches!(
        step(node("b", MANAGER, None, WORKER), &one),
        Some(Step::AssignId(_))
    ));
    assert!(matches!(
        step(node("b", MANAGER, Some(2), WORKER), &one),
        Some(Step::AddLearner(_))
    ));
    assert_eq!(
        step(node("b", MANAGER, Some(2), WORKER), &learner),
        Some(Step::AddVoter(2))
    );
    assert!(matches!(
        step(node("b", MANAGER, Some(2), WORKER), &both),
        Some(Step::RecordRole(_, MANAGER))
    ));
    assert_eq!(step(node("b", MANAGER, Some(2), MANAGER), &both), None);
}

#[test]
fn a_node_whose_store_is_not_open_waits() {
    let nodes = view(vec![
        node("a", MANAGER, Some(1), MANAGER),
        node("b", MANAGER, Some(2), WORKER),
    ]);
    assert_eq!(
        decide(
            &nodes,
            &[info(1, "a", true)],
            &"a".into(),
            &|node| match node.id.as_str() {
                "a" => at_home(node),
                _ => RaftStore::NotOpen,
            }
        ),
        None
    );
}

#[test]
fn a_manager_that_accepts_no_commits_gets_no_vote_that_the_others_would_need() {
    let silent = |id, node| MemberInfo {
        reachable: false,
        ..info(id, node, false)
    };
    let lagging = MemberInfo {
        caught_up: false,
        ..info(3, "c", false)
    };
    let steps = |members: &[MemberInfo]| {
        let nodes = members.iter().map(|member| {
            let role = if member.voter { MANAGER } else { WORKER };
            node(member.node.as_str(), MANAGER, Some(member.id), role)
        });
        due(&view(nodes.collect()), members, &"a".into(), &at_home)
    };
    let (a, b) = (info(1, "a", true), info(2, "b", true));
    assert_eq!(steps(&[a.clone(), silent(3, "c")]), []);
    assert_eq!(steps(&[a.clone(), lagging]), []);
    assert_eq!(steps(&[a.clone(), info(3, "c", false)]), [Step::AddVoter(3)]);
    // The others are enough. A change that was begun before it went away is so completed.
    assert_eq!(steps(&[a, b, silent(3, "c")]), [Step::AddVoter(3)]);
}

#[test]
fn a_node_that_cannot_read_replicated_volumes_does_not_become_a_learner() {
    let steps = |reads_volumes: bool, volumes: bool| {
        let mut newcomer = node("b", MANAGER, Some(2), WORKER);
        newcomer.description.protocol = reads_volumes.then_some(model::Protocol::V2);
        let mut view = view(vec![node("a", MANAGER, Some(1), MANAGER), newcomer]);
        if volumes {
            let mut transaction = Transaction::new();
            transaction.create(model::ReplicatedVolume::default());
            view = view.apply(2, &transaction).unwrap();
        }
        due(&view, &[info(1, "a", true)], &"a".into(), &at_home).len()
    };
    assert_eq!((steps(false, false), steps(true, true)), (1, 1));
    assert_eq!(steps(false, true), 0);
}

#[test]
fn a_node_whose_store_is_damaged_goes_out_and_comes_back_under_a_new_number() {
    let nodes = view(vec![
        node("a", MANAGER, Some(1), MANAGER),
        node("b", MANAGER, Some(2), MANAGER),
    ]);
    let ruined = |node: &Node| match node.membership.raft_id {
        Some(2) => RaftStore::Damaged,
        _ => at_home(node),
    };
    let members = [info(1, "a", true), info(2, "b", true)];
    let step = |members: &[MemberInfo]| decide(&nodes, members, &"a".into(), &ruined);
    assert_eq!(step(&members), Some(Step::Remove(2)));
    assert!(matches!(step(&members[..1]), Some(Step::AssignId(b)) if b.id.as_str() == "b"));
}

#[test]
fn a_demoted_leader_hands_over_and_a_demoted_other_goes_out() {
    let nodes = || {
        view(vec![
            node("a", WORKER, Some(1), MANAGER),
            node("b", MANAGER, Some(2), MANAGER),
        ])
    };
    let members = [info(1, "a", true), info(2, "b", true)];
    assert_eq!(
        decide(&nodes(), &members, &"a".into(), &at_home),
        Some(Step::TransferLeadership)
    );
    assert_eq!(
        decide(&nodes(), &members, &"b".into(), &at_home),
        Some(Step::Remove(1))
    );
    assert!(matches!(
        decide(&nodes(), &members[1..], &"b".into(), &at_home),
        Some(Step::RecordRole(_, WORKER))
    ));
}

#[test]
fn a_member_that_is_no_node_goes_out_and_one_that_moved_is_found() {
    let nodes = view(vec![node("a", MANAGER, Some(1), MANAGER)]);
    assert_eq!(
        decide(
            &nodes,
            &[info(1, "a", true), info(9, "x", true)],
            &"a".into(),
            &at_home
        ),
        Some(Step::Remove(9))
    );
    let moved = |_: &Node| RaftStore::Open("10.0.0.2:2377".to_owned());
    assert_eq!(
        decide(&nodes, &[info(1, "a", true)], &"a".into(), &moved),
        Some(Step::SetAddress(1, "10.0.0.2:2377".into()))
    );
}

#[test]
fn a_node_whose_step_fails_again_and_again_keeps_no_other_waiting() {
    let nodes = view(vec![
        node("a", MANAGER, Some(1), MANAGER),
        node("b", MANAGER, Some(2), WORKER),
        node("c", MANAGER, Some(3), WORKER),
        node("d", WORKER, Some(4), MANAGER),
    ]);
    let members = [info(1, "a", true), info(3, "c", false), info(4, "d", true)];
    let steps = due(&nodes, &members, &"a".into(), &at_home);
    assert!(
        matches!(&*steps, [Step::AddLearner(b), Step::AddVoter(3), Step::Remove(4)] if b.id == 2),
        "{steps:?}"
    );
}
