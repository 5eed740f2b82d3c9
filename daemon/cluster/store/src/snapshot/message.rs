//! The wire format of a snapshot chunk.
//!
//! The bytes follow a JSON head. openraft's own message would have a JSON number for each byte.

use crate::codec::{self, Unreadable};
use crate::types::{SnapshotMeta, Vote};
use bytes::{Buf as _, Bytes};
use serde::{Deserialize, Serialize};

/// A piece's place in its snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    /// The leader's.
    pub vote: Vote,
    pub meta: SnapshotMeta,
    /// Bytes before this piece.
    pub offset: u64,
    /// True for the last piece.
    pub done: bool,
}

/// A piece of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Piece {
    pub head: Head,
    pub data: Bytes,
}

impl Piece {
    /// The length of the head, the head, the data.
    pub fn encode(&self) -> Result<Vec<u8>, String> {
        let head = codec::encode(&self.head)?;
        let length = u32::try_from(head.len()).map_err(|error| error.to_string())?;
        Ok([&length.to_be_bytes(), &*head, &*self.data].concat())
    }

    /// Reads what [`Piece::encode`] wrote.
    pub fn decode(mut body: Bytes) -> Result<Self, Unreadable> {
        let short = |_| Unreadable::Malformed("truncated snapshot chunk".to_owned());
        let length = usize::try_from(body.try_get_u32().map_err(short)?).unwrap_or(usize::MAX);
        if length > body.len() {
            return Err(Unreadable::Malformed(
                "truncated snapshot chunk header".to_owned(),
            ));
        }
        let head = codec::decode(&body.split_to(length))?;
        Ok(Self { head, data: body })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn piece() -> Piece {
        Piece {
            head: Head {
                vote: Vote::new(2, 1),
                meta: SnapshotMeta {
                    snapshot_id: "2-1-7".to_owned(),
                    ..SnapshotMeta::default()
                },
                offset: 3,
                done: true,
            },
            data: Bytes::from_static(&[0, 255, 7]),
        }
    }

    #[test]
    fn a_piece_is_decoded_as_it_was_encoded() {
        let piece = piece();
        assert_eq!(Piece::decode(piece.encode().unwrap().into()), Ok(piece));
    }

    #[test]
    fn a_piece_that_is_cut_short_is_an_error() {
        let whole = piece().encode().unwrap();
        for length in 0..whole.len() - 3 {
            assert!(
                Piece::decode(whole[..length].to_vec().into()).is_err(),
                "{length}"
            );
        }
    }
}
