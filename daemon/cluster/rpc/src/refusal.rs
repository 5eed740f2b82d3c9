//! Errors for users, as messages between nodes.

use crate::proto::Refusal;
use model::errdefs::{Error, Reason};

impl From<&Error> for Refusal {
    fn from(error: &Error) -> Self {
        Self {
            status: error.status().into(),
            message: error.to_string(),
            reason: error
                .reason()
                .map(|reason| reason.to_string())
                .unwrap_or_default(),
        }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        let status = u16::try_from(refusal.status).unwrap_or_default();
        Self::from_status(status, refusal.message).because(Reason::parse(refusal.reason.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message as _;

    #[test]
    fn kind_reason_and_message_survive_two_hops() {
        let hop = |error: &Error| {
            let sent = Refusal::from(error).encode_to_vec();
            Error::from(Refusal::decode(sent.as_slice()).unwrap())
        };
        for error in [
            Error::internal("any words").because(Reason::MissingBindSource),
            Error::not_found("volume db"),
        ] {
            assert_eq!(hop(&hop(&error)), error);
        }
    }
}
