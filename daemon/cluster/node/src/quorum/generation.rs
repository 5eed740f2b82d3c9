//! The quorum's generation, as other managers report it: a higher one than that of the store here says that they have gone on without it.

use store::Member;

/// The highest generation that was reported to a manager here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportedGeneration {
    /// The manager. The next one may be of another cluster, which counts anew.
    to: Option<Member>,
    highest: u64,
}

impl ReportedGeneration {
    /// Notes a generation that was reported to the manager `me`. True if it is higher than before.
    pub fn note(&mut self, me: &Member, generation: u64) -> bool {
        let is_higher = generation > self.of(me);
        if is_higher {
            *self = Self {
                to: Some(me.clone()),
                highest: generation,
            };
        }
        is_higher
    }

    /// The highest that was reported to the manager `me`; 0 if there was none.
    pub fn of(&self, me: &Member) -> u64 {
        match self.to.as_ref() == Some(me) {
            true => self.highest,
            false => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// It would set the new cluster's store aside.
    #[test]
    fn a_report_in_one_cluster_says_nothing_of_the_next() {
        let manager = |node: &str| Member {
            id: 1,
            node: node.into(),
            address: "10.0.0.1:2377".to_owned(),
        };
        let (first, next) = (manager("a"), manager("b"));
        let mut reported = ReportedGeneration::default();
        let news = [2, 1, 2, 3].map(|generation| reported.note(&first, generation));
        assert_eq!(news, [true, false, false, true]);
        assert_eq!((reported.of(&first), reported.of(&next)), (3, 0));
        assert!(reported.note(&next, 1));
        assert_eq!(reported.of(&next), 1);
    }
}
