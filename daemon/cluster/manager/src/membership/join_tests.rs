use super::*;

fn node(id: &str, board: &str, public: Option<&str>, role: NodeRole) -> Node {
    let mut node = Node {
        id: id.into(),
        ..Node::default()
    };
    (node.spec.role, node.membership.role) = (role, role);
    node.membership.board = board.into();
    node.membership.board_public = public.map(str::to_owned);
    node
}

#[test]
fn a_name_alone_takes_no_living_nodes_place() {
    let rows = [
        (
            "it signed with the key that is known",
            Some("k"),
            Some("k"),
            true,
            true,
        ),
        ("it has another key", Some("k"), Some("x"), false, false),
        (
            "it shows none, and the node is gone",
            Some("k"),
            None,
            false,
            false,
        ),
        (
            "nothing is known, and the node is there",
            None,
            Some("k"),
            true,
            false,
        ),
        (
            "nothing is known, and the node is gone",
            None,
            Some("k"),
            false,
            true,
        ),
        (
            "both are of an older release, and the node is gone",
            None,
            None,
            false,
            true,
        ),
        (
            "both are of an older release, and the node is there",
            None,
            None,
            true,
            false,
        ),
    ];
    for (what, known, shown, is_there, expected) in rows {
        let old = node("old", "board", known, NodeRole::Manager);
        let joiner = node("new", "board", shown, NodeRole::Worker);
        assert_eq!(replaces(&joiner, &old, is_there), expected, "{what}");
        assert!(!replaces(
            &node("new", "other", shown, NodeRole::Worker),
            &old,
            is_there
        ));
    }
}

#[test]
fn a_board_that_joins_again_is_one_node() {
    let (worker, manager) = (NodeRole::Worker, NodeRole::Manager);
    let mut all = Transaction::new();
    all.create(node("w", "a", Some("ka"), worker))
        .create(node("m", "b", Some("kb"), manager));
    let view = View::default().apply(1, &all).unwrap();
    let joined = |joiner: Node| {
        let change = enter(&view, joiner, &|_| true, Timestamp::default());
        let after = view.apply(2, &change).unwrap();
        let nodes = after.nodes().map(|node| (node.id.to_string(), node.spec.role));
        nodes.collect::<Vec<_>>()
    };
    let expect = |nodes: &[(&str, NodeRole)]| {
        nodes
            .iter()
            .map(|(id, role)| ((*id).to_owned(), *role))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        joined(node("n", "a", Some("ka"), worker)),
        expect(&[("m", manager), ("n", worker)])
    );
    assert_eq!(
        joined(node("n", "b", Some("kb"), worker)),
        expect(&[("m", worker), ("n", worker), ("w", worker)])
    );
    assert_eq!(
        joined(node("n", "b", Some("stranger"), worker)),
        expect(&[("m", manager), ("n", worker), ("w", worker)])
    );
}

#[test]
fn the_certificate_of_a_replaced_node_is_barred() {
    let mut cluster = model::Cluster::default();
    cluster.keys.get_or_insert_default();
    let mut all = Transaction::new();
    all.create(cluster)
        .create(node("w", "a", Some("ka"), NodeRole::Worker));
    let view = View::default().apply(1, &all).unwrap();
    let joiner = node("n", "a", Some("ka"), NodeRole::Worker);
    let change = enter(&view, joiner, &|_| true, Timestamp::default());
    assert_eq!(crate::standing(&view.apply(2, &change).unwrap()).removed, ["w"]);
}
