//! Placement constraints.

use model::{Node, NodeRole};
use regex::Regex;
use spec::Constraint;
use std::sync::LazyLock;

/// Key, operator, the mark of a preference, and value.
static GRAMMAR: LazyLock<Regex> = LazyLock::new(|| {
    let key = r"(?i-u:node\.(?:id|hostname|ip|role|platform\.os|platform\.arch))|(?i-u:(?:node|engine)\.labels\.)(?s:.*?)\S";
    let letter = r"[-A-Za-z0-9_.:/*()?+\[\]\\^$|]";
    let whole = format!(r"^\s*({key})\s*(==|!=)(~?)\s*({letter}(?:(?: |{letter})*{letter})?)\s*$");
    Regex::new(&whole).expect("a valid pattern")
});

/// Checks the text of a constraint.
pub fn check(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let ours = Constraint::parse(&text);
    // The grammar allows an operator in a label's name, which the parser does not.
    let operators = text
        .as_bytes()
        .windows(2)
        .filter(|pair| matches!(pair, [b'=' | b'!', b'=']));
    let parts = GRAMMAR.captures(&text).filter(|_| operators.count() == 1);
    assert_eq!(ours.is_ok(), parts.is_some(), "{ours:?}");
    let (Ok(constraint), Some(parts)) = (ours, parts) else {
        return false;
    };
    let (_, [key, operator, soft, value]) = parts.extract();
    assert_eq!(constraint.is_soft(), !soft.is_empty());
    let with = |operator: &str| {
        Constraint::parse(&format!(" {key} {operator}{soft} {value} ")).expect("spaces are allowed")
    };
    assert_eq!(with(operator), constraint);
    let mut node = node();
    assert_ne!(with("==").holds(&node), with("!=").holds(&node));
    if let Some(name) = key.strip_prefix("node.labels.") {
        assert!(with("!=").holds(&node));
        node.spec
            .labels
            .insert(name.to_owned(), value.to_ascii_uppercase());
        assert!(with("==").holds(&node));
    }
    true
}

fn node() -> Node {
    let mut node = Node::default();
    node.description.hostname = "board-1".to_owned();
    node.description.platform.architecture = Some("aarch64".to_owned());
    node.membership.role = NodeRole::Manager;
    node.status.addr = Some("10.0.0.7".to_owned());
    node
}
