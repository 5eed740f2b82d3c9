//! Decides what follows from damaged content, by who gave it. Pure.
//!
//! Content that breaks off goes on from any source that has the rest. If it is damaged then, nobody knows by whom. So from then on all of it
//! comes from one source: one that gives it damaged is known, and asked no more. That ends once no such source is left.

/// A source of content.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Giver<B> {
    Board(B),
    Registry,
    /// An earlier pull, which broke off: nobody knows any more who gave it that.
    Earlier,
}

/// The consequence of damaged content.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict<B> {
    /// All of it came from this board.
    LeaveOut(B),
    /// All of it came from the registry, and not for the first time: there is nobody better to ask.
    GiveUp,
    /// It came in parts, some of them from these boards.
    Unsure(Vec<B>),
}

/// The origin of the bytes that are here of some content.
#[derive(Debug)]
pub(crate) struct Origin<B> {
    givers: Vec<Giver<B>>,
    /// True once it came damaged.
    was_damaged: bool,
}

impl<B> Default for Origin<B> {
    fn default() -> Self {
        Self {
            givers: vec![Giver::Earlier],
            was_damaged: false,
        }
    }
}

impl<B: Clone + PartialEq> Origin<B> {
    /// The byte from which on this source is asked for the content, of which so many are here.
    pub fn resume(&self, giver: &Giver<B>, have: u64) -> u64 {
        let is_alone = self.givers.iter().all(|other| other == giver);
        match is_alone || !self.was_damaged {
            true => have,
            false => 0,
        }
    }

    /// Notes who gives the content from this byte on.
    pub fn note(&mut self, giver: Giver<B>, from: u64) {
        if from == 0 {
            self.givers.clear();
        }
        if !self.givers.contains(&giver) {
            self.givers.push(giver);
        }
    }

    /// Judges content that came damaged, and is discarded.
    pub fn judge(&mut self) -> Verdict<B> {
        let verdict = verdict(&self.givers, self.was_damaged);
        self.givers = vec![Giver::Earlier];
        self.was_damaged = true;
        verdict
    }
}

fn verdict<B: Clone>(givers: &[Giver<B>], was_damaged: bool) -> Verdict<B> {
    match givers {
        [Giver::Board(board)] => Verdict::LeaveOut(board.clone()),
        [Giver::Registry] if was_damaged => Verdict::GiveUp,
        several => {
            let boards = several.iter().filter_map(|giver| match giver {
                Giver::Board(board) => Some(board.clone()),
                Giver::Registry | Giver::Earlier => None,
            });
            Verdict::Unsure(boards.collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Giver<char> = Giver::Board('a');
    const B: Giver<char> = Giver::Board('b');

    /// Content that came from these, each from its byte on.
    fn origin<const N: usize>(givers: [(Giver<char>, u64); N]) -> Origin<char> {
        let mut origin = Origin::default();
        for (giver, from) in givers {
            origin.note(giver, from);
        }
        origin
    }

    #[test]
    fn a_board_that_gave_all_of_it_is_left_out() {
        assert_eq!(origin([(A, 0)]).judge(), Verdict::LeaveOut('a'));
        // Its line broke in between.
        assert_eq!(origin([(A, 0), (A, 5)]).judge(), Verdict::LeaveOut('a'));
        // Nothing is left of what others gave before.
        assert_eq!(origin([(B, 0), (A, 0)]).judge(), Verdict::LeaveOut('a'));
    }

    #[test]
    fn a_registry_that_gave_all_of_it_is_not_asked_for_ever() {
        let mut origin = origin([]);
        // Its line broke: the parts may not fit together.
        for verdict in [Verdict::Unsure(vec![]), Verdict::GiveUp] {
            origin.note(Giver::Registry, 0);
            origin.note(Giver::Registry, 5);
            assert_eq!(origin.judge(), verdict);
        }
    }

    #[test]
    fn nobody_is_left_out_for_what_another_may_have_done() {
        assert_eq!(origin([(A, 0), (B, 5)]).judge(), Verdict::Unsure(vec!['a', 'b']));
        let with_registry = origin([(A, 0), (Giver::Registry, 5)]).judge();
        assert_eq!(with_registry, Verdict::Unsure(vec!['a']));
        // An earlier pull has left the beginning.
        assert_eq!(origin([(A, 5)]).judge(), Verdict::Unsure(vec!['a']));
    }

    #[test]
    fn any_source_goes_on_with_content_that_was_not_damaged() {
        assert_eq!(origin([]).resume(&A, 5), 5);
        assert_eq!(origin([(A, 0)]).resume(&B, 5), 5);
    }

    #[test]
    fn after_damage_all_of_it_comes_from_one_source() {
        let mut origin = origin([(A, 0), (B, 5)]);
        origin.judge();
        // Another pull may have left something.
        assert_eq!(origin.resume(&A, 5), 0);
        origin.note(A, 0);
        assert_eq!(origin.resume(&A, 5), 5);
        for other in [B, Giver::Registry] {
            assert_eq!(origin.resume(&other, 5), 0);
        }
        origin.note(B, 0);
        assert_eq!(origin.judge(), Verdict::LeaveOut('b'));
    }
}
