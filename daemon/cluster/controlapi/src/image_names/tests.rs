use super::*;
use model::NodeRole;
use model::Protocol;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn id(image: char) -> String {
    format!("sha256:{}", image.to_string().repeat(64))
}

fn named(name: &str, image: char, given_at: i64) -> ImageName {
    ImageName {
        name: name.to_owned(),
        image: id(image),
        digest: id(image),
        given_at: at(given_at),
        ..ImageName::default()
    }
}

fn give(name: &str, image: char) -> NameChange {
    NameChange::Give(vec![named(name, image, 0)])
}

fn offer(name: &str, image: char, given_at: i64) -> NameChange {
    NameChange::Adopt(vec![named(name, image, given_at)], Vec::new())
}

fn remove(name: &str) -> NameChange {
    NameChange::Remove(vec![name.to_owned()])
}

/// An entry of `removed-images.json`, as protocol 1 wrote it.
fn noted(name: &str, image: char, second: i64) -> ImageRemoval {
    serde_json::from_value(serde_json::json!({ "Name": name, "Id": id(image), "At": at(second) })).unwrap()
}

/// A store with the managers `a` and `b`, and the leader's clock.
struct Store(View, i64);

impl Store {
    fn new() -> Self {
        let mut store = Self(View::default(), 0);
        store.join("a", NodeRole::Manager, Protocol::CURRENT);
        store.join("b", NodeRole::Manager, Protocol::CURRENT);
        store.1 = 1000;
        store
    }

    fn commit(&mut self, transaction: &Transaction) {
        self.0 = self.0.apply(self.0.index() + 1, transaction).unwrap();
    }

    /// There is no cluster object, so no worker is trusted.
    fn join(&mut self, id: &str, role: NodeRole, protocol: Protocol) {
        let mut node = Node {
            id: id.into(),
            meta: Meta::new(at(self.1)),
            ..Node::default()
        };
        (node.membership.role, node.description.protocol) = (role, Some(protocol));
        self.commit(Transaction::new().create(node));
    }

    /// Returns the number of writes.
    fn ask(&mut self, node: &str, asked: &NameChange) -> usize {
        let transaction = change(&self.0, &node.into(), asked, at(self.1)).unwrap();
        self.commit(&transaction);
        transaction.changes.len()
    }

    fn image(&self, name: &str) -> Option<char> {
        self.0.image_name(name)?.image.chars().last()
    }
}

#[test]
fn the_last_change_wins_while_the_clock_goes_back() {
    let mut store = Store::new();
    store.ask("a", &give("mine:1", '1'));
    let first = store.0.image_name("mine:1").unwrap().given_at;
    store.1 = 5;
    store.ask("b", &give("mine:1", '2'));
    assert!(store.0.image_name("mine:1").unwrap().given_at > first);
    assert_eq!(store.ask("b", &give("mine:1", '2')), 0, "a retry");
    assert_eq!(
        store.ask("a", &offer("mine:1", '3', 9999)),
        0,
        "a clock that is ahead"
    );
    assert_eq!(store.image("mine:1"), Some('2'));
    store.ask("a", &remove("mine:1"));
    assert_eq!(store.0.len(), 2, "only the nodes are left");
}

#[test]
fn migration_has_one_result_in_any_order() {
    // Board a removed gone:1 and all names of image 4 while b was off. Both removed again:1, which a's user then gave again; b's clock is ahead.
    let of_a = NameChange::Adopt(
        vec![named("app:1", '2', 20), named("again:1", '5', 31)],
        vec![
            noted("gone:1", '3', 30),
            noted(&id('4'), '4', 30),
            noted("again:1", '5', 30),
        ],
    );
    let names = [("app:1", '1'), ("gone:1", '3'), ("by-id:1", '4'), ("own:1", '3')];
    let of_b = NameChange::Adopt(
        names.map(|(name, image)| named(name, image, 10)).into(),
        vec![noted("again:1", '5', 90)],
    );
    for order in [[("a", &of_a), ("b", &of_b)], [("b", &of_b), ("a", &of_a)]] {
        let mut store = Store::new();
        for (node, offered) in order {
            store.ask(node, offered);
        }
        let images = ["app:1", "again:1", "own:1", "gone:1", "by-id:1"].map(|name| store.image(name));
        assert_eq!(images, [Some('2'), Some('5'), Some('3'), None, None]);
        assert_eq!(order.map(|(node, offered)| store.ask(node, offered)), [0, 0]);
    }
}

#[test]
fn a_board_that_migrates_late_brings_no_removed_name_back() {
    for is_moved_first in [false, true] {
        let mut store = Store::new();
        store.ask("a", &offer("app:1", '2', 5000));
        if is_moved_first {
            store.ask("a", &give("app:1", '3'));
        }
        store.ask("a", &remove("app:1"));
        for image in ['1', '2'] {
            assert_eq!(store.ask("b", &offer("app:1", image, 5000)), 0);
        }
    }
}

#[test]
fn a_joining_board_keeps_its_names_unless_the_cluster_uses_them() {
    let mut store = Store::new();
    store.ask("a", &offer("taken:1", '1', 10));
    store.ask("a", &offer("free:1", '1', 10));
    store.ask("a", &remove("free:1"));
    store.1 = 2000;
    store.join("new", NodeRole::Manager, Protocol::CURRENT);
    for name in ["taken:1", "free:1"] {
        store.ask("new", &offer(name, '2', 20));
    }
    assert_eq!(
        (store.image("taken:1"), store.image("free:1")),
        (Some('1'), Some('2'))
    );
}

#[test]
fn an_untrusted_worker_reads_names_and_changes_none() {
    let mut store = Store::new();
    store.join("w", NodeRole::Worker, Protocol::CURRENT);
    store.ask("a", &give("mine:1", '1'));
    for asked in [give("mine:1", '2'), offer("theirs:1", '2', 1), remove("mine:1")] {
        assert_eq!(store.ask("w", &asked), 0, "{asked:?}");
    }
    let told = for_node(&store.0, &"w".into());
    assert!(told.names.contains_key("mine:1") && !told.is_trusted && !told.adopts);
}

#[test]
fn an_outdated_manager_keeps_names_out_of_the_store() {
    let mut store = Store::new();
    store.join("old", NodeRole::Manager, Protocol::V1);
    assert_eq!(store.ask("a", &give("mine:1", '1')), 0);
    assert_eq!(for_node(&store.0, &"a".into()), ImageNames::default());
}

#[test]
fn names_and_removals_are_bounded() {
    let mut store = Store::new();
    let many = || (0..=MAX_IMAGE_NAMES).map(|tag| format!("mine:{tag}"));
    store.ask(
        "a",
        &NameChange::Adopt(many().map(|name| named(&name, '1', 1)).collect(), Vec::new()),
    );
    assert_eq!(store.0.image_names().count(), MAX_IMAGE_NAMES);
    let status = |name: &str| {
        let changed = change(&store.0, &"a".into(), &give(name, '2'), at(0));
        changed.err().map(|error| error.status())
    };
    assert_eq!((status("mine:0"), status("more:1")), (None, Some(409)));
    let long = format!("{}.lan/a:1", "a".repeat(MAX_NAME));
    for invalid in [&long, "mine", "UPPER:1", &format!("mine@{}", id('1'))] {
        assert_eq!(status(invalid), Some(400), "{invalid}");
    }
    store.ask("a", &NameChange::Remove(many().collect()));
    assert_eq!(store.0.image_removals().count(), MAX_REMOVALS);
}
