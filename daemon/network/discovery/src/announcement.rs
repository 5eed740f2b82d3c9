//! The announcement of a board on the LAN, as texts of a DNS record.

use std::collections::BTreeMap;

/// The role of a board.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// In no cluster yet, and would like to be.
    #[default]
    New,
    /// In no cluster, as its user chose.
    Left,
    /// A member that runs tasks.
    Worker,
    /// A member that holds the store.
    Manager,
}

impl Role {
    /// As it is announced.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Left => "left",
            Self::Worker => "worker",
            Self::Manager => "manager",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        [Self::New, Self::Left, Self::Worker, Self::Manager]
            .into_iter()
            .find(|role| role.as_str() == text)
    }

    /// True of members of a cluster.
    pub fn is_member(self) -> bool {
        matches!(self, Self::Worker | Self::Manager)
    }
}

/// The announcement of a board.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    /// Its own key: names it among boards.
    pub board: String,
    /// Its host name, for people who browse.
    pub hostname: String,
    /// The cluster's name.
    pub cluster: String,
    /// Its role.
    pub role: Role,
    /// Its node id, of members.
    pub node: String,
    /// The TCP port that it listens at.
    pub port: u16,
    /// A mistake on its card or another trouble, for people who browse; empty if there is none.
    pub trouble: String,
    /// The kind of condition that `trouble` describes; empty also from boards of earlier releases.
    pub condition: String,
    /// The proof that a cluster needs to adopt it; empty if it does not ask to be adopted.
    pub adoption: String,
}

/// Version of these texts.
const VERSION: &str = "1";
/// Bytes of a value. DNS allows 255 for `key=value`; ours are cut, and a stranger's longer ones are not read.
const MAX_VALUE: usize = 128;

impl Announcement {
    /// As the texts of a DNS record.
    pub fn texts(&self) -> BTreeMap<String, String> {
        let texts = [
            ("v", VERSION),
            ("board", self.board.as_str()),
            ("name", self.hostname.as_str()),
            ("cluster", self.cluster.as_str()),
            ("role", self.role.as_str()),
            ("node", self.node.as_str()),
            ("trouble", self.trouble.as_str()),
            ("condition", self.condition.as_str()),
            ("adoption", self.adoption.as_str()),
        ];
        texts
            .map(|(key, value)| {
                (
                    key.to_owned(),
                    value[..value.floor_char_boundary(MAX_VALUE)].to_owned(),
                )
            })
            .into()
    }

    /// Without the node id and the trouble, for a receiver that is not known to belong to the cluster.
    #[must_use]
    pub fn brief(&self) -> Self {
        Self {
            node: String::new(),
            trouble: String::new(),
            condition: String::new(),
            ..self.clone()
        }
    }

    /// From the texts of a DNS record; none if this version can't read them.
    pub fn read(port: u16, text: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let text = |key: &str| text(key).filter(|value| value.len() <= MAX_VALUE);
        if text("v")? != VERSION {
            return None;
        }
        Some(Self {
            board: text("board").filter(|board| !board.is_empty())?,
            hostname: text("name").unwrap_or_default(),
            cluster: text("cluster").unwrap_or_default(),
            role: Role::parse(&text("role")?)?,
            node: text("node").unwrap_or_default(),
            port,
            trouble: text("trouble").unwrap_or_default(),
            condition: text("condition").unwrap_or_default(),
            adoption: text("adoption").unwrap_or_default(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_comes_back_as_it_was() {
        for role in [Role::New, Role::Left, Role::Worker, Role::Manager] {
            let announcement = Announcement {
                board: "b1".into(),
                hostname: "kitchen".into(),
                cluster: "home".into(),
                role,
                node: "n".into(),
                port: 2377,
                trouble: "line 3: boards = 0".into(),
                condition: "settings".into(),
                adoption: "code".into(),
            };
            let texts = announcement.texts();
            assert_eq!(
                Announcement::read(2377, |key| texts.get(key).cloned()),
                Some(announcement)
            );
        }
    }

    #[test]
    fn a_long_text_is_cut_between_characters() {
        let announcement = Announcement {
            board: "b1".into(),
            trouble: format!("x{}", "é".repeat(MAX_VALUE)),
            ..Announcement::default()
        };
        let cut = announcement.texts()["trouble"].clone();
        assert_eq!(cut.len(), MAX_VALUE - 1);
        let texts = announcement.texts();
        assert_eq!(
            Announcement::read(1, |key| texts.get(key).cloned())
                .unwrap()
                .trouble,
            cut
        );
    }

    #[test]
    fn strangers_texts_are_no_announcement() {
        assert_eq!(Announcement::read(1, |_| None), None);
        assert_eq!(
            Announcement::read(1, |key| Some(if key == "v" { "2" } else { "new" }.to_owned())),
            None
        );
        assert_eq!(
            Announcement::read(1, |key| Some(if key == "v" { "1" } else { "x" }.to_owned())),
            None
        );
    }
}
