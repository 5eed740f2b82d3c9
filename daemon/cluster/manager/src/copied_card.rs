//! Two machines that are one node: whose card is the copy.
//!
//! A copied card holds all that makes its board a node: certificate, key, and a manager's store under the same number in Raft. Only
//! one of the two may go on as that node. Which one is decided from facts that both sides tell, so that everybody who looks
//! comes to the same answer:
//!
//! | seen | decided |
//! |---|---|
//! | one machine, started again | it goes on |
//! | one machine, where the card was not before | the card was moved: it goes on as that node |
//! | two machines, one takes part with a manager's store | the other is the copy: what the first voted is known only there |
//! | two machines, one of which has a card that was in the other | that one is the copy |
//! | two machines, nothing tells which is older | the one that came later is the copy |
//!
//! The copy's board sets the identity aside and joins as a node of its own.

use rpc::proto::CardHistory;

/// So many starts are remembered on a card. One that was started more often without reaching a leader counts as set back: a manager gets a new
/// copy of the store, and the board's copies of replicated volumes count as outdated.
pub const STARTS: usize = 32;

/// The one of two machines that has the copied card.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopiedCard {
    /// The one that was there first.
    First,
    /// The one that came later.
    Newcomer,
}

/// True if these are two starts of machines, perhaps of two machines. A history without a boot id differs from none.
pub fn differ(one: &CardHistory, other: &CardHistory) -> bool {
    !one.boot.is_empty() && !other.boot.is_empty() && one.boot != other.boot
}

/// The short form of [`CardHistory::boot`].
pub fn start_of(card: &CardHistory) -> &str {
    let end = card.boot.char_indices().rev().nth(7).map_or(0, |(at, _)| at);
    card.boot.get(end..).unwrap_or_default()
}

/// True if the card has missed the start in which its node was last seen: it was set back from a copy, or is one that was taken
/// before. A card without starts was last written by a release before protocol 1.
pub fn has_missed(card: &CardHistory, last: &str) -> bool {
    !card.starts.is_empty() && last != start_of(card) && !card.starts.iter().any(|start| start == last)
}

/// True if the card was in the machine that the other card is in.
fn was_in(card: &CardHistory, other: &CardHistory) -> bool {
    !other.machine.is_empty() && card.machine != other.machine && card.before.contains(&other.machine)
}

/// Decides between two machines that are both on and show the same node's certificate. `votes`: the first takes part in a quorum of
/// several managers as this node.
pub fn copied_card(first: &CardHistory, votes: bool, newcomer: &CardHistory) -> CopiedCard {
    match (was_in(first, newcomer), was_in(newcomer, first)) {
        (true, false) if !votes => CopiedCard::First,
        _ => CopiedCard::Newcomer,
    }
}

/// True if `mine` is the copy where both machines took part before they saw each other: they ask each other, and must decide alike.
pub fn mine_is_the_copy(mine: &CardHistory, theirs: &CardHistory) -> bool {
    match (was_in(mine, theirs), was_in(theirs, mine)) {
        (true, false) => true,
        (false, true) => false,
        _ => mine.boot > theirs.boot,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn card_history(boot: &str, machine: &str, before: &[&str]) -> CardHistory {
        CardHistory {
            boot: boot.into(),
            machine: machine.into(),
            before: before.iter().map(ToString::to_string).collect(),
            starts: Vec::new(),
        }
    }

    #[test]
    fn two_that_ask_each_other_decide_alike() {
        let rows = [
            (card_history("2", "A", &[]), card_history("1", "B", &["A"])),
            (card_history("1", "", &[]), card_history("2", "", &[])),
            (card_history("1", "B", &["A"]), card_history("2", "C", &["A"])),
        ];
        for (stays, goes) in rows {
            assert!(
                mine_is_the_copy(&goes, &stays) && !mine_is_the_copy(&stays, &goes),
                "{stays:?} {goes:?}"
            );
        }
    }

    #[test]
    fn a_card_that_was_set_back_lacks_the_last_start() {
        let card = |boot: &str, starts: &[&str]| CardHistory {
            boot: boot.into(),
            starts: starts.iter().map(ToString::to_string).collect(),
            ..CardHistory::default()
        };
        assert_eq!(start_of(&card("b-12345678", &[])), "12345678");
        assert_eq!(start_of(&card("é1", &[])), "é1");
        let rows = [
            ("the usual", card("3", &["1", "2"]), "2", false),
            ("the daemon was restarted", card("3", &["1", "2"]), "3", false),
            (
                "a few starts without a leader",
                card("5", &["2", "3", "4"]),
                "2",
                false,
            ),
            ("a backup", card("5", &["1"]), "4", true),
            ("an older release in between", card("5", &[]), "4", false),
        ];
        for (what, card_history, last, expected) in rows {
            assert_eq!(has_missed(&card_history, last), expected, "{what}");
        }
    }

    #[test]
    fn a_machine_differs_from_itself_only_by_its_boot() {
        let one = card_history("1", "A", &[]);
        assert!(!differ(&one, &one));
        assert!(differ(&one, &card_history("2", "A", &[])));
        assert!(!differ(&one, &CardHistory::default()));
        assert!(!differ(&CardHistory::default(), &one));
    }

    #[test]
    fn the_copy_is_the_card_that_left_else_the_one_that_came_later() {
        let home = || card_history("1", "A", &[]);
        let rows = [
            (
                "a clone comes to its original",
                home(),
                false,
                card_history("2", "B", &["A"]),
                CopiedCard::Newcomer,
            ),
            (
                "the original comes back to its clone",
                card_history("2", "B", &["A"]),
                false,
                home(),
                CopiedCard::First,
            ),
            // The original's store has missed what the clone voted.
            (
                "the same, and the clone votes",
                card_history("2", "B", &["A"]),
                true,
                home(),
                CopiedCard::Newcomer,
            ),
            (
                "two clones",
                card_history("1", "B", &["A"]),
                false,
                card_history("2", "C", &["A"]),
                CopiedCard::Newcomer,
            ),
            (
                "a clone of a moved card",
                card_history("2", "C", &["A", "B"]),
                false,
                card_history("1", "B", &["A"]),
                CopiedCard::First,
            ),
            (
                "no serial numbers",
                card_history("1", "", &[]),
                false,
                card_history("2", "", &[]),
                CopiedCard::Newcomer,
            ),
            (
                "swapped and cloned: nothing tells",
                card_history("1", "A", &["B"]),
                false,
                card_history("2", "B", &["A"]),
                CopiedCard::Newcomer,
            ),
        ];
        for (what, first, votes, newcomer, expected) in rows {
            assert_eq!(copied_card(&first, votes, &newcomer), expected, "{what}");
        }
    }
}
