//! Write failures of the data partition, classified by what the user can do about them.

use crate::{Condition, ConditionKind, Notice};
use std::io::ErrorKind;

/// The reason why the data partition can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskFault {
    /// No space is left.
    #[error("the data partition is full: free some space, for example with docker system prune")]
    Full,
    /// The file system is read-only: ext4 remounts it that way after an error.
    #[error("the data partition is read-only: restart the board, and replace the card if that does not help")]
    ReadOnly,
    /// Any other failure.
    #[error("the data partition can't be used ({0}): the card may be failing")]
    Failing(String),
}

impl DiskFault {
    /// As a condition of the board.
    pub fn condition(&self) -> Condition {
        let card = Notice::term("the data partition", "the card");
        match self {
            Self::Full => Condition::new(ConditionKind::Full, card.and(" is full"))
                .advise("free some space, for example with docker system prune"),
            Self::ReadOnly => Condition::new(ConditionKind::ReadOnly, card.and(" is read-only"))
                .advise("restart the board, and replace its card if that does not help"),
            Self::Failing(why) => Condition::new(
                ConditionKind::Failing,
                card.and(format!(" can't be used ({why})")),
            )
            .advise("the card may be failing: restart the board, and replace the card if that does not help"),
        }
    }
}

impl From<&std::io::Error> for DiskFault {
    fn from(error: &std::io::Error) -> Self {
        match error.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Self::Full,
            ErrorKind::ReadOnlyFilesystem => Self::ReadOnly,
            _ => Self::Failing(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_errors_say_what_a_person_can_do() {
        let fault = |code| DiskFault::from(&std::io::Error::from_raw_os_error(code));
        let [full, quota, read_only, io] = [28, 122, 30, 5].map(fault);
        assert_eq!([&full, &quota], [&DiskFault::Full; 2]);
        assert_eq!(read_only, DiskFault::ReadOnly);
        assert_eq!(io.condition().kind, ConditionKind::Failing);
        assert!(io.to_string().contains("os error 5"), "{io}");
    }
}
