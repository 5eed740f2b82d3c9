use super::*;
use crate::Ailment;
use serde_json::json;

fn node(id: &str) -> Node {
    let mut node = Node {
        id: id.into(),
        ..Node::default()
    };
    node.description.hostname = format!("board-{id}");
    node.description.engine.engine_version = Some("1.0".to_owned());
    node
}

fn hot() -> Condition {
    Condition::new(ConditionKind::Hot, "hot: 82 °C").advise("give it a fan")
}

#[test]
fn the_manual_explains_every_kind() {
    let manual = include_str!("../../../../docs/reference/monitoring.md");
    for kind in ConditionKind::ALL {
        assert_eq!(json!(kind), kind.as_str());
        assert!(manual.contains(&format!("| `{}` |", kind.as_str())), "{kind:?}");
    }
}

#[test]
fn a_condition_of_a_newer_release_is_read_as_a_warning() {
    let newer = json!({
        "Kind": "haunted", "Severity": "dire", "Subject": { "Kind": "route" }, "Message": "boo", "More": 1,
    });
    let read: Condition = serde_json::from_value(newer).unwrap();
    assert_eq!(
        read,
        Condition::new(ConditionKind::Other, "boo").about(Subject::cluster())
    );
    assert!(read.is_warning());
}

#[test]
fn a_line_names_its_subject_unless_that_is_the_own_board() {
    let condition = hot().about(Subject::board(&node("1")));
    assert_eq!(condition.line("1"), "hot: 82 °C; give it a fan");
    assert_eq!(
        condition.since(Timestamp::UNIX_EPOCH).line("2"),
        "board-1: hot: 82 °C; give it a fan (since 1970-01-01 00:00 UTC)"
    );
}

#[test]
fn a_line_has_no_control_characters() {
    let condition = Condition::new(ConditionKind::BackupFailed, "a\n\x1b[2Jb").about(Subject::backups());
    assert_eq!(condition.line(""), "backups: a  [2Jb");
}

#[test]
fn only_ailments_make_a_board_unfit_and_the_worst_is_named() {
    let worn = Condition::new(ConditionKind::CardWorn, "worn");
    assert_eq!(Unfit::of(std::slice::from_ref(&worn)), None);
    let unfit = Unfit::of(&[hot(), worn, Condition::new(ConditionKind::Full, "full")]).unwrap();
    assert_eq!(unfit.ailment, Ailment::Full);
    assert_eq!(unfit.text, "full, hot: 82 °C; no new tasks");
}

#[test]
fn a_node_shows_each_kind_of_its_own_warnings_once() {
    let (mut shown, other) = (node("1"), node("2"));
    let own = |kind| Condition::new(kind, "line 3").about(Subject::board(&node("1")));
    shown.show_conditions(&[
        own(ConditionKind::Settings),
        own(ConditionKind::Settings),
        own(ConditionKind::CardWorn),
        own(ConditionKind::SetAside),
        hot().about(Subject::board(&other)),
    ]);
    let version = shown.description.engine.engine_version;
    assert_eq!(version.as_deref(), Some("1.0 (settings) (card-worn)"));
    assert_eq!(shown.status.message.as_deref(), Some("line 3"));
}

#[test]
fn a_long_list_of_names_is_cut() {
    let names: Vec<String> = (1..=7).map(|name: u32| name.to_string()).collect();
    assert_eq!(first_names(&names[..2]), "1, 2");
    assert_eq!(first_names(&names), "1, 2, 3, 4, 5 and 2 more");
}
