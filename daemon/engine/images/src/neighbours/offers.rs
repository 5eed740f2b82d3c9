//! Decides which board content is taken from. Pure.
//!
//! Each board gives it on while it still comes, so that all have it at nearly the same time, and none sends it more often than its line
//! has room for:
//! ```text
//!  registry ──> one board ──> the next ──> the next …
//! ```

use std::cmp::Reverse;

/// The state of some content on a board.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Held {
    /// True if all of it is there.
    pub is_whole: bool,
    /// Bytes that are there of content that is still coming; 0 for other content.
    pub arrived: u64,
    /// True if another board takes it from there, and there is no room for one more.
    pub is_taken: bool,
}

impl Held {
    /// Joins the parallel lists of a board's reply.
    pub fn of_lists(is_whole: &[bool], arrived: &[u64], is_taken: &[bool]) -> Vec<Self> {
        let all = is_whole.iter().zip(arrived).zip(is_taken);
        let all = all.map(|((&is_whole, &arrived), &is_taken)| Self {
            is_whole,
            arrived,
            is_taken,
        });
        all.collect()
    }
}

/// The way in which a board takes content that others may want as well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Only while there is room: others give it on. It may still be coming.
    Relay,
    /// From a board that has all of it, however many others take it there.
    Direct,
}

/// A way to have one of several archives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Choice {
    /// The number of the board in the list of those that answered.
    pub board: usize,
    /// The number of the archive.
    pub archive: usize,
    pub route: Route,
    /// True if the board has all of it.
    pub is_whole: bool,
}

/// The ways to have one of several archives from boards that tell how much they have of each, best first. `have` says how much of them is
/// here: two boards must not wait for each other. `is_urgent`: none gave it for a while. Then it is taken from one that has all of it, which
/// lets boards wait in a queue and share.
pub(crate) fn choices(boards: &[Vec<Held>], have: &[u64], is_urgent: bool) -> Vec<Choice> {
    let mut all = Vec::new();
    for (board, held) in boards.iter().enumerate() {
        let mut archives = held.iter().zip(have).enumerate();
        let relayed = archives.find(|(_, (held, have))| !held.is_taken && has_more(held, **have));
        let whole = held.iter().take(have.len()).position(|held| held.is_whole);
        let chosen = match whole.filter(|_| is_urgent) {
            Some(archive) => Some((archive, Route::Direct)),
            None => relayed.map(|(archive, _)| (archive, Route::Relay)),
        };
        all.extend(chosen.map(|(archive, route)| Choice {
            board,
            archive,
            route,
            is_whole: held[archive].is_whole,
        }));
    }
    all.sort_by_key(|choice| {
        let held = &boards[choice.board][choice.archive];
        (
            choice.route == Route::Direct,
            !held.is_whole,
            Reverse(held.arrived),
        )
    });
    all
}

/// True if a board has something of the archives that is missing here, whoever else takes it.
pub(crate) fn is_offered(boards: &[Vec<Held>], have: &[u64]) -> bool {
    let mut all = boards.iter().flat_map(|held| held.iter().zip(have));
    all.any(|(held, have)| has_more(held, *have))
}

fn has_more(held: &Held, have: u64) -> bool {
    held.is_whole || held.arrived > have
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: Held = Held {
        is_whole: false,
        arrived: 0,
        is_taken: false,
    };
    const WHOLE: Held = Held {
        is_whole: true,
        ..NONE
    };

    fn arriving(arrived: u64) -> Held {
        Held { arrived, ..NONE }
    }

    fn taken(held: Held) -> Held {
        Held {
            is_taken: true,
            ..held
        }
    }

    /// The boards that are asked, in this order, and whether directly.
    fn order(boards: &[Held], have: u64, is_urgent: bool) -> Vec<(usize, bool)> {
        let boards: Vec<Vec<Held>> = boards.iter().map(|held| vec![NONE, *held]).collect();
        let choices = choices(&boards, &[0, have], is_urgent);
        assert!(choices.iter().all(|choice| choice.archive == 1));
        let choices = choices.iter();
        choices
            .map(|choice| (choice.board, choice.route == Route::Direct))
            .collect()
    }

    #[test]
    fn content_is_taken_from_the_last_board_of_a_chain() {
        let boards = [taken(WHOLE), NONE, taken(arriving(7)), arriving(5)];
        assert_eq!(order(&boards, 0, false), [(3, false)]);
        // It was broken off: nobody has more of it who could give it now.
        assert!(order(&boards, 5, false).is_empty());
        assert_eq!(order(&boards, 5, true), [(0, true)]);
        assert_eq!(order(&boards, 0, true), [(3, false), (0, true)]);
    }

    /// It may give other layers all the time to boards that ask sooner.
    #[test]
    fn whoever_has_waited_long_stands_in_the_queue() {
        assert_eq!(order(&[WHOLE], 0, false), [(0, false)]);
        assert_eq!(order(&[WHOLE], 0, true), [(0, true)]);
    }

    #[test]
    fn a_board_that_has_all_comes_first_and_then_the_one_that_has_most() {
        let boards = [arriving(3), arriving(9), WHOLE, arriving(1)];
        let order = order(&boards, 1, false);
        assert_eq!(order, [(2, false), (1, false), (0, false)]);
    }

    #[test]
    fn boards_do_not_wait_for_each_other() {
        let offered = |held: Held, have| is_offered(&[vec![held]], &[have]);
        for (one, other) in [(0, 0), (3, 3), (3, 4)] {
            assert!(!(offered(arriving(one), other) && offered(arriving(other), one)));
        }
        assert!(offered(taken(WHOLE), 3) && offered(arriving(4), 3) && !offered(NONE, 0));
    }

    #[test]
    fn a_reply_may_be_shorter_than_the_request() {
        assert_eq!(choices(&[vec![], vec![NONE, WHOLE]], &[0, 0], true).len(), 1);
        let held = Held::of_lists(&[false, true], &[7, 0], &[false, true]);
        assert_eq!(held, [arriving(7), taken(WHOLE)]);
    }
}
