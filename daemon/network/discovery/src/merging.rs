//! The choice of the cluster that stays, where boards have founded one each before they saw each other: a cable came later, or Wi-Fi.
//!
//! Only a board that is alone in a cluster which nobody has used gives it up, so nothing is lost. Of two such clusters the one whose board has
//! the lower key stays. A cluster of several boards always does. Where the other board does not give way in its turn, as its cluster is in use,
//! this one does.

/// A member of another cluster with the same name. It has proved the join key, and shown the certificate that says the rest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherMember {
    /// Its board's key.
    pub board: String,
    /// The id of its cluster.
    pub cluster: String,
    /// True of a manager: without one, its cluster can let nobody in.
    pub is_manager: bool,
}

/// True if the board `me`, alone in its cluster, gives that up for one of `others`. `had_their_turn`: they had the time to give way first.
pub fn gives_way(me: &str, others: &[OtherMember], had_their_turn: bool) -> bool {
    let mut managers = others.iter().filter(|other| other.is_manager);
    managers.any(|manager| {
        let boards = others.iter().filter(|other| other.cluster == manager.cluster);
        had_their_turn || manager.board.as_str() < me || boards.count() > 1
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(board: &str, cluster: &str, is_manager: bool) -> OtherMember {
        OtherMember {
            board: board.into(),
            cluster: cluster.into(),
            is_manager,
        }
    }

    #[test]
    fn one_of_boards_that_are_alone_stays() {
        let all = ["a", "b", "c"].map(|board| member(board, board, true));
        let others = |me: &str| {
            let others = all.iter().filter(|other| other.board != me);
            others.cloned().collect::<Vec<_>>()
        };
        assert!(!gives_way("a", &others("a"), false));
        assert!(gives_way("b", &others("b"), false));
        assert!(gives_way("c", &others("c"), false));
        // Theirs are in use.
        assert!(gives_way("a", &others("a"), true));
        assert!(!gives_way("a", &[], true));
    }

    #[test]
    fn a_cluster_of_several_boards_stays() {
        let seen = [member("b", "1", false), member("c", "1", true)];
        assert!(gives_way("a", &seen, false));
        // One that has lost its managers lets nobody in.
        assert!(!gives_way(
            "z",
            &[member("b", "1", false), member("c", "1", false)],
            true
        ));
    }
}
