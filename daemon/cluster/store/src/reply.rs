//! The replies between managers. They are types of our own, so that a new release of openraft changes no byte on the wire.

use crate::types::{LogId, Types, Vote};
use openraft::raft::{AppendError, AppendResult};
use serde::{Deserialize, Serialize};

/// The reply to any message.
pub(crate) type Reply<T> = Result<T, Refusal>;

/// The reason for refusing a message.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[serde(rename = "APIError")]
    #[error(transparent)]
    Piece(PieceError),
}

/// The reason for refusing a piece of a snapshot.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum PieceError {
    /// The receiver lacks earlier pieces, or needs a later snapshot. Release 0.4.0 can read no other reason.
    #[error("the manager refused the snapshot at byte {}", got.offset)]
    SnapshotMismatch { expect: Position, got: Position },
}

/// A byte of a snapshot.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub id: String,
    pub offset: u64,
}

/// The reply to a piece of a snapshot.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PieceReply {
    /// The receiver's.
    pub vote: Vote,
}

/// The reply to entries or a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendReply {
    /// The follower has the leader's log up to the message's end.
    Success,
    /// The follower has the leader's log up to this entry.
    PartialSuccess(Option<LogId>),
    /// The follower lacks the entry before the message's first.
    Conflict,
    /// The follower knows a newer leader or candidate.
    HigherVote(Vote),
}

impl AppendReply {
    /// The reply for openraft's result of a message that ends at `last`.
    pub fn of(result: AppendResult<Types>, last: Option<LogId>) -> Self {
        match result {
            Ok(accepted) if accepted >= last => Self::Success,
            Ok(accepted) => Self::PartialSuccess(accepted),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// openraft's result of a message with the entries after `previous` up to `last`. None if the reply does not fit that message.
    pub fn result(self, previous: Option<LogId>, last: Option<LogId>) -> Option<AppendResult<Types>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(accepted) => (previous..=last).contains(&accepted).then_some(Ok(accepted)),
            Self::Conflict => previous.map(|log_id| Err(AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;
    use openraft::raft::{VoteRequest, VoteResponse};
    use serde::de::DeserializeOwned;
    use std::fmt::Debug;

    const VOTE: &str = r#"{"leader_id":{"term":2,"node_id":1},"committed":false}"#;

    fn id(index: u64) -> Option<LogId> {
        Some(log_id(2, 1, index))
    }

    fn is_encoded_as<T: Debug + PartialEq + Serialize + DeserializeOwned>(reply: Reply<T>, json: &str) {
        let json = json.replace("VOTE", VOTE);
        assert_eq!(serde_json::to_string(&reply).unwrap(), json);
        assert_eq!(serde_json::from_str::<Reply<T>>(&json).unwrap(), reply);
    }

    /// Managers of release 0.4.0 send and expect these bytes.
    #[test]
    fn messages_have_the_bytes_of_the_last_release() {
        let vote = Vote::new(2, 1);
        is_encoded_as(Ok(AppendReply::Success), r#"{"Ok":"Success"}"#);
        is_encoded_as(Ok(AppendReply::Conflict), r#"{"Ok":"Conflict"}"#);
        is_encoded_as(Ok(AppendReply::HigherVote(vote)), r#"{"Ok":{"HigherVote":VOTE}}"#);
        is_encoded_as(Ok(PieceReply { vote }), r#"{"Ok":{"vote":VOTE}}"#);
        is_encoded_as(
            Ok(VoteResponse::<Types>::new(vote, None, true)),
            r#"{"Ok":{"vote":VOTE,"vote_granted":true,"last_log_id":null}}"#,
        );

        let at = |offset| Position {
            id: "s".to_owned(),
            offset,
        };
        let mismatch = PieceError::SnapshotMismatch {
            expect: at(0),
            got: at(9),
        };
        is_encoded_as::<PieceReply>(
            Err(Refusal::Piece(mismatch)),
            r#"{"Err":{"APIError":{"SnapshotMismatch":{"expect":{"id":"s","offset":0},"got":{"id":"s","offset":9}}}}}"#,
        );

        let request = serde_json::from_str(&format!(r#"{{"vote":{VOTE},"last_log_id":null}}"#));
        assert_eq!(request.ok(), Some(VoteRequest::<Types>::new(vote, None)));
    }

    #[test]
    fn a_reply_outside_its_message_is_no_result() {
        let partly = |index| AppendReply::PartialSuccess(id(index)).result(id(5), id(8));
        assert_eq!([partly(4), partly(6), partly(9)], [None, Some(Ok(id(6))), None]);
        assert_eq!(AppendReply::Conflict.result(None, id(8)), None);
    }
}
