//! Splitting and reassembly of session messages that are too large to send whole, such as a large network map.

use crate::proto::{FromLeader, Part, from_leader};
use bytes::{Buf as _, Bytes, BytesMut};
use prost::Message as _;

/// Longer messages go in parts of this length, in bytes. A part fits into tonic's buffer of 8 KiB, which would otherwise keep the size of the
/// largest message for as long as its session lasts.
const PART: usize = 8_000;
/// The maximum size of a reassembled message; no working cluster comes close to it.
const MAX_SIZE: usize = 256 << 20;

/// The message, or its parts if it is long.
pub fn split(message: FromLeader) -> impl Iterator<Item = FromLeader> {
    let long = message.encoded_len() > PART;
    let mut left = if long {
        message.encode_to_vec().into()
    } else {
        Bytes::new()
    };
    let whole = (!long).then_some(message);
    let parts = std::iter::from_fn(move || {
        let data = left.split_to(left.len().min(PART));
        let last = !left.has_remaining();
        (!data.is_empty()).then_some(FromLeader {
            message: Some(from_leader::Message::Part(Part { data, last })),
        })
    });
    whole.into_iter().chain(parts)
}

/// Parts that came so far.
#[derive(Debug, Default)]
pub struct PartialMessage(BytesMut);

/// Reassembly failed.
#[derive(Debug, thiserror::Error)]
pub enum ReassemblyError {
    /// The parts exceed the size limit.
    #[error("the message exceeds {MAX_SIZE} bytes")]
    TooLong,
    /// The parts do not decode to a message.
    #[error("malformed multipart message: {0}")]
    Malformed(#[from] prost::DecodeError),
}

impl PartialMessage {
    /// Adds a part; returns the message after its last part.
    ///
    /// # Errors
    /// [`ReassemblyError`]
    pub fn push(&mut self, part: &Part) -> Result<Option<FromLeader>, ReassemblyError> {
        if self.0.len() + part.data.len() > MAX_SIZE {
            return Err(ReassemblyError::TooLong);
        }
        self.0.extend_from_slice(&part.data);
        if !part.last {
            return Ok(None);
        }
        Ok(Some(FromLeader::decode(std::mem::take(&mut self.0).freeze())?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::NetworkUpdate;

    fn update(length: usize) -> FromLeader {
        let network_map = (0..length).map(|at| at as u8).collect::<Vec<_>>().into();
        FromLeader {
            message: Some(from_leader::Message::NetworkUpdate(NetworkUpdate {
                number: 7,
                network_map,
                ..NetworkUpdate::default()
            })),
        }
    }

    #[test]
    fn a_long_message_comes_out_as_it_went_in() {
        let long = update(5 * PART / 2);
        let mut joined = PartialMessage::default();
        let parts: Vec<FromLeader> = split(long.clone()).collect();
        assert_eq!(parts.len(), 3);
        for (at, part) in parts.into_iter().enumerate() {
            let Some(from_leader::Message::Part(part)) = part.message else {
                panic!("{part:?}")
            };
            let whole = joined.push(&part).unwrap();
            assert_eq!(whole, (at == 2).then(|| long.clone()));
        }
        assert_eq!(split(update(10)).collect::<Vec<_>>(), [update(10)]);
    }

    #[test]
    fn malformed_parts_are_errors() {
        let part = |data: &'static [u8]| Part {
            data: data.into(),
            last: true,
        };
        assert!(PartialMessage::default().push(&part(b"\xff\xff\xff")).is_err());
    }
}
