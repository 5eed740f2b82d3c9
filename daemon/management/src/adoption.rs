//! Boards that ask to join, and their adoption.

use model::Hidden;
use serde::{Deserialize, Serialize};

/// The digits of a board's code.
pub const CODE_LENGTH: usize = 5;

/// The highest digit of a code. More flashes are hard to count.
pub const HIGHEST_CODE_DIGIT: u32 = 6;

/// How a person reads the code from a board.
pub const READING_THE_CODE: &str = "The green light stays on for four seconds, and then flashes five groups: count the flashes of each \
    group. It repeats that for three minutes. A screen on the board shows the code too.";

/// What shows the owner which board it is, and the board that the owner is its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Proof {
    /// The password that was typed into Raspberry Pi Imager for the board's card.
    Password,
    /// The code that the board shows on its LED and its screen.
    Code,
}

impl Proof {
    /// As a board announces it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::Code => "code",
        }
    }

    /// From an announcement.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Password, Self::Code]
            .into_iter()
            .find(|proof| proof.as_str() == text)
    }
}

/// The boards on the network of the board that is asked. Nothing in it is authenticated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Arrivals {
    /// The boards that ask to join, the earliest first.
    pub boards: Vec<Arrival>,
    /// If the board that is asked waits for a cluster itself: the name of a manager of each other cluster.
    pub adopters: Vec<String>,
}

/// A board that asks to join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Arrival {
    /// The board's key.
    #[serde(rename = "ID")]
    pub id: String,
    /// Its host name.
    pub name: String,
    /// Its address.
    pub address: String,
    /// What its adoption needs.
    pub proof: Proof,
}

impl Arrival {
    /// The name to propose: the board's own if its owner has chosen it, else the next of the cluster's series.
    pub fn proposed_name(&self, members: &[&str]) -> String {
        match self.name.starts_with("bramble-") {
            true => next_board_name(members),
            false => self.name.clone(),
        }
    }
}

/// The name after the highest of a series such as `home-1`, `home-2`.
pub fn next_board_name(members: &[&str]) -> String {
    let (stem, number) = next_in_series(members);
    format!("{stem}-{number}")
}

/// The two parts of that name.
pub fn next_in_series<'a>(members: &[&'a str]) -> (&'a str, usize) {
    // A PC's host name can be any text, and the page puts the stem into a shell command.
    let valid = members.iter().filter(|name| model::is_board_name(name));
    let numbered = valid.filter_map(|name| {
        let (stem, number) = name.rsplit_once('-').filter(|(stem, _)| *stem != "bramble")?;
        Some((number.parse::<usize>().ok()?, stem))
    });
    let (highest, stem) = numbered.max().unwrap_or((0, "board"));
    (stem, highest.max(members.len()).saturating_add(1))
}

/// Checks the name for a board that is to be adopted.
///
/// # Errors
/// If the name is invalid or taken.
pub fn check_name(name: &str, nodes: &[model::Node]) -> Result<(), model::errdefs::Error> {
    let mistake = if !model::is_board_name(name) {
        "a board's name has 1 to 63 letters, digits and hyphens, and no hyphen at its ends".to_owned()
    } else if is_name_taken(name, nodes) {
        format!("the cluster has a board {name} already: choose another name")
    } else {
        return Ok(());
    };
    Err(model::errdefs::Error::Invalid(mistake).because(model::errdefs::Reason::InvalidName))
}

/// True if a working board has this name. The name of a board that is down is right for its new card.
pub fn is_name_taken(name: &str, nodes: &[model::Node]) -> bool {
    let mut working = nodes
        .iter()
        .filter(|node| node.status.state != model::NodeState::Down);
    working.any(|node| node.description.hostname.eq_ignore_ascii_case(name))
}

/// The owner's confirmation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Adoption {
    /// The board's name in the cluster.
    pub name: String,
    /// The password or the code.
    #[cfg_attr(test, schemars(with = "String"))]
    pub secret: Hidden<String>,
}

/// The reply to an adoption. The board joins within a minute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Adopted {
    /// What becomes of the board's system, if its release is not the cluster's.
    pub release_note: Option<String>,
}

/// A code without the spaces and hyphens that a person may type; none if it can't be a board's code.
pub fn read_code(typed: &str) -> Option<String> {
    let digits: String = typed.chars().filter(|letter| !" -,.".contains(*letter)).collect();
    let is_digit = |digit: char| (1..=HIGHEST_CODE_DIGIT).contains(&digit.to_digit(10).unwrap_or(0));
    (digits.len() == CODE_LENGTH && digits.chars().all(is_digit)).then_some(digits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_name_continues_the_series() {
        assert_eq!(next_board_name(&["home-1", "home-7", "nas"]), "home-8");
        assert_eq!(next_board_name(&["home-1", "cellar", "nas"]), "home-4");
        assert_eq!(next_board_name(&["kitchen", "bramble-104233"]), "board-3");
        assert_eq!(next_board_name(&["home-1", "ann's pc-9"]), "home-3");
    }

    #[test]
    fn a_code_may_be_typed_in_groups() {
        assert_eq!(read_code(" 3 1-6 12").as_deref(), Some("31612"));
        for typed in ["", "3161", "316120", "31617", "3161٢"] {
            assert_eq!(read_code(typed), None, "{typed}");
        }
    }
}
