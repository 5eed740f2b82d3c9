//! Placement constraints: `node.labels.ssd==true`, `node.hostname!=board-1`.
//!
//! A `~` after the operator makes a constraint soft: `node.labels.ssd ==~ true` prefers boards with an SSD and excludes none (as in
//! classic Swarm).

use ipnet::IpNet;
use model::{Node, NodeRole};
use std::net::IpAddr;

/// One condition on a board. Label keys are case-sensitive, values are not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Constraint {
    key: Key,
    equal: bool,
    soft: bool,
    value: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Key {
    Id,
    Hostname,
    Ip,
    Role,
    Os,
    Architecture,
    NodeLabel(String),
    EngineLabel(String),
}

/// An error in a constraint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConstraintError {
    /// No `==` or `!=`, or nothing on one side.
    #[error("constraint expected one operator from ==, != (or ==~, !=~ to prefer boards): '{0}'")]
    Operator(String),
    /// An unknown key.
    #[error(
        "unknown constraint key '{0}': use node.id, node.hostname, node.ip, node.role, node.platform.os, node.platform.arch, \
         node.labels.NAME or engine.labels.NAME"
    )]
    Key(String),
    /// A value with invalid characters.
    #[error("value '{0}' is invalid: only letters, digits and -_.:/*()?+[]\\^$| are allowed")]
    Value(String),
}

impl Constraint {
    /// Reads a constraint.
    pub fn parse(text: &str) -> Result<Self, ConstraintError> {
        let (key, equal, value) = match (text.find("=="), text.find("!=")) {
            (Some(at), None) => (&text[..at], true, &text[at + 2..]),
            (None, Some(at)) => (&text[..at], false, &text[at + 2..]),
            _ => return Err(ConstraintError::Operator(text.to_owned())),
        };
        let (value, soft) = match value.strip_prefix('~') {
            Some(value) => (value, true),
            None => (value, false),
        };
        let (key, value) = (key.trim(), value.trim());
        if key.is_empty() || value.is_empty() {
            return Err(ConstraintError::Operator(text.to_owned()));
        }
        if value.contains(|c: char| !(c.is_ascii_alphanumeric() || " -_.:/*()?+[]\\^$|".contains(c))) {
            return Err(ConstraintError::Value(value.to_owned()));
        }
        let key = Key::parse(key).ok_or_else(|| ConstraintError::Key(key.to_owned()))?;
        Ok(Self {
            key,
            equal,
            soft,
            value: value.to_owned(),
        })
    }

    /// True if the constraint is only a preference.
    pub fn is_soft(&self) -> bool {
        self.soft
    }

    /// True if the board satisfies it.
    pub fn holds(&self, node: &Node) -> bool {
        self.matches(node) == self.equal
    }

    fn matches(&self, node: &Node) -> bool {
        let same = |text: &str| text.eq_ignore_ascii_case(&self.value);
        let (os, architecture) = node.description.platform.normal();
        match &self.key {
            Key::Id => same(node.id.as_str()),
            Key::Hostname => node.is_called(&self.value),
            Key::Ip => node
                .status
                .addr
                .as_deref()
                .is_some_and(|addr| within(addr, &self.value)),
            Key::Role => same(match node.membership.role {
                NodeRole::Worker => "worker",
                NodeRole::Manager => "manager",
            }),
            Key::Os => same(&os),
            Key::Architecture => {
                same(&architecture)
                    || node
                        .description
                        .platform
                        .architecture
                        .as_deref()
                        .is_some_and(same)
            }
            Key::NodeLabel(name) => same(node.spec.labels.get(name).map_or("", String::as_str)),
            Key::EngineLabel(name) => same(node.description.engine.label(name).unwrap_or_default()),
        }
    }
}

impl Key {
    fn parse(key: &str) -> Option<Self> {
        let lower = key.to_ascii_lowercase();
        Some(match lower.as_str() {
            "node.id" => Self::Id,
            "node.hostname" => Self::Hostname,
            "node.ip" => Self::Ip,
            "node.role" => Self::Role,
            "node.platform.os" => Self::Os,
            "node.platform.arch" => Self::Architecture,
            _ => {
                let label = |prefix: &str| lower.starts_with(prefix).then(|| key[prefix.len()..].to_owned());
                let named = |name: &String| !name.is_empty();
                match label("node.labels.").filter(named) {
                    Some(name) => Self::NodeLabel(name),
                    None => Self::EngineLabel(label("engine.labels.").filter(named)?),
                }
            }
        })
    }
}

/// True if `address` is `wanted` or lies in it (`10.0.0.0/24`).
fn within(address: &str, wanted: &str) -> bool {
    let Ok(address) = address.parse::<IpAddr>() else {
        return false;
    };
    match wanted.parse::<IpNet>() {
        Ok(network) => network.contains(&address),
        Err(_) => wanted.parse::<IpAddr>() == Ok(address),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn board() -> Node {
        let mut node = Node {
            id: "abc".into(),
            ..Node::default()
        };
        node.spec.labels.insert("SSD".into(), "true".into());
        node.description.hostname = "board-1".into();
        node.description.platform.architecture = Some("aarch64".into());
        node.description.platform.os = Some("linux".into());
        node.description.engine.labels = Some([("zone".to_owned(), "a".to_owned())].into());
        node.membership.role = NodeRole::Manager;
        node.status.addr = Some("10.0.0.7".into());
        node
    }

    #[test]
    fn each_key_is_compared() {
        for (text, expected) in [
            ("node.id==ABC", true),
            ("node.hostname != board-1", false),
            ("node.role==manager", true),
            ("node.ip==10.0.0.0/24", true),
            ("node.ip==10.0.1.0/24", false),
            ("node.ip==10.0.0.7", true),
            ("node.ip==0.0.0.0/0", true),
            ("node.platform.arch==arm64", true),
            ("node.platform.arch==aarch64", true),
            ("node.platform.os!=linux", false),
            ("node.labels.SSD==True", true),
            ("node.labels.none!=x", true),
            ("engine.labels.zone==a", true),
        ] {
            assert_eq!(
                Constraint::parse(text).unwrap().holds(&board()),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn a_soft_constraint_is_known_as_such() {
        for (text, soft, holds) in [
            ("node.labels.SSD ==~ true", true, true),
            ("node.labels.SSD!=~true", true, false),
            ("node.labels.SSD==true", false, true),
        ] {
            let constraint = Constraint::parse(text).unwrap();
            assert_eq!(
                (constraint.is_soft(), constraint.holds(&board())),
                (soft, holds),
                "{text}"
            );
        }
        assert!(Constraint::parse("node.labels.SSD==~").is_err());
        assert!(Constraint::parse("node.labels.SSD==~~true").is_err());
    }

    #[test]
    fn nonsense_is_refused() {
        for text in [
            "",
            "node.id",
            "==",
            "node.id==",
            "node.id==a!=b",
            "nod.id==a",
            "node.labels.==a",
            "node.id==a\nb",
        ] {
            assert!(Constraint::parse(text).is_err(), "{text}");
        }
    }
}
