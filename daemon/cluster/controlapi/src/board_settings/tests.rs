use super::*;
use crate::ClusterView;
use model::board_settings::{SettingsReport, WifiChoice, WifiNetwork};
use model::{Cluster, Hidden};

const ANNA: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA anna";
const BERT: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB bert";

/// The manager `a` and the untrusted worker `b`, whose cards have one key each, and the PC `pc`.
fn cluster() -> View {
    let mut all = Transaction::new();
    all.create(Cluster::default());
    for (name, key) in [("a", Some(ANNA)), ("b", Some(BERT)), ("pc", None)] {
        let mut node = Node {
            id: name.into(),
            ..Node::default()
        };
        node.description.hostname = name.to_owned();
        node.description.protocol = Some(model::Protocol::CURRENT);
        node.description.settings = key.map(|key| {
            Box::new(SettingsReport {
                own_keys: vec![key.to_owned()],
                ..SettingsReport::default()
            })
        });
        node.membership.by_join_key = Some(false);
        node.membership.role = if name == "a" {
            NodeRole::Manager
        } else {
            NodeRole::Worker
        };
        all.create(node);
    }
    View::default().apply(1, &all).unwrap()
}

fn changed(view: &View, id: &OperationId, edit: impl FnOnce(&mut SettingsChange)) -> Result<View, String> {
    let mut wanted = SettingsChange::default();
    edit(&mut wanted);
    let now = Timestamp::from_second(1_800_000_000).unwrap();
    let transaction = change(view, &Reports::default(), (id, wanted), now, &mut rand::rng());
    Ok(view
        .apply(view.index() + 1, &transaction.map_err(|error| error.to_string())?)
        .unwrap())
}

fn new_id() -> OperationId {
    OperationId::generate(&mut rand::rng())
}

fn wifi() -> Option<WifiChoice> {
    Some(WifiChoice::Join(WifiNetwork {
        ssid: "home".to_owned(),
        passphrase: Some(Hidden::new("correct horse".to_owned())),
        ..WifiNetwork::default()
    }))
}

#[test]
fn only_the_managers_keys_are_inherited() {
    assert_eq!(shared_keys(&cluster()), [ANNA]);
}

#[test]
fn a_revocation_for_all_boards_ends_a_boards_own_permission() {
    let view = changed(&cluster(), &new_id(), |change| {
        change.node = Some("b".into());
        change.add_keys = vec![ANNA.to_owned()];
    });
    let revoke = |name: &str| {
        changed(view.as_ref().unwrap(), &new_id(), |change| {
            change.revoke_keys = vec![name.to_owned()]
        })
    };

    let fingerprint = ssh_fingerprint(ANNA).unwrap();
    for name in ["anna", ANNA, &fingerprint] {
        let keys = stored(&revoke(name).unwrap())
            .unwrap()
            .live_for(&"b".into())
            .ssh_keys;
        assert_eq!(keys[&fingerprint].value, None, "{name}");
    }
    assert!(revoke("carl").unwrap_err().contains("no SSH key"));
}

#[test]
fn the_passphrase_reaches_only_trusted_boards() {
    let id = new_id();
    let view = changed(&cluster(), &id, |change| change.wifi = wifi()).unwrap();
    let has_passphrase = |text: serde_json::Result<String>| text.unwrap().contains("horse");
    let order = |node: &str| serde_json::to_string(&trial_order(&view, &node.into(), &id).unwrap());
    assert!(has_passphrase(order("a")) && !has_passphrase(order("b")));

    let seen = ClusterView {
        view: view.clone(),
        ..ClusterView::default()
    };
    assert!(!has_passphrase(serde_json::to_string(&(
        listing(&seen),
        view.operation(&id).unwrap()
    ))));

    let refusal = changed(&cluster(), &new_id(), |change| {
        (change.node, change.wifi) = (Some("b".into()), wifi())
    });
    assert!(refusal.unwrap_err().contains("does not trust"));
}

#[test]
fn a_repeated_request_changes_nothing_and_a_second_trial_has_to_wait() {
    let id = new_id();
    let view = changed(&cluster(), &id, |change| change.wifi = wifi()).unwrap();
    let again = changed(&view, &id, |change| change.wifi = wifi()).unwrap();
    assert_eq!(stored(&again), stored(&view));

    changed(&view, &new_id(), |change| change.serial_console = Some(false)).unwrap_err();
    changed(&view, &new_id(), |change| {
        change.revoke_keys = vec!["bert".to_owned()]
    })
    .unwrap();
}

#[test]
fn a_machine_without_the_image_is_left_alone() {
    let refusal = changed(&cluster(), &new_id(), |change| {
        (change.node, change.serial_console) = (Some("pc".into()), Some(false));
    });
    assert!(refusal.unwrap_err().contains("pc does not run Bramble's image"));
}
