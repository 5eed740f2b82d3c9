//! Messages of which only some fields are known here. All others stay as they came, so that BuildKit and its clients may be newer. Pure.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use prost::encoding::{decode_varint, encode_varint};
use tonic::Status;

/// Most fields of a message. Each takes some 70 bytes here, and may be only two bytes long.
const MAX_FIELDS: usize = 100_000;

/// A field of a message (protobuf's wire format).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    pub number: u64,
    /// The field as it was written, with its number.
    pub whole: Bytes,
    /// Its content, if that is a text, bytes or a message; else nothing.
    pub content: Bytes,
}

/// The fields of a message, in their order.
///
/// # Errors
/// If the message is malformed, or has too many fields.
pub fn fields(message: &Bytes) -> Result<Vec<Field>, Status> {
    let (mut left, mut fields) = (message.clone(), Vec::new());
    while left.has_remaining() {
        let begin = left.clone();
        let key = varint(&mut left)?;
        let mut content = Bytes::new();
        match key & 7 {
            0 => {
                varint(&mut left)?;
            }
            1 => {
                take(&mut left, 8)?;
            }
            2 => {
                let length = varint(&mut left)?;
                content = take(&mut left, length)?;
            }
            5 => {
                take(&mut left, 4)?;
            }
            _ => return Err(broken()),
        }
        if fields.len() == MAX_FIELDS {
            return Err(broken());
        }
        fields.push(Field {
            number: key >> 3,
            whole: begin.slice(..begin.len() - left.len()),
            content,
        });
    }
    Ok(fields)
}

/// Adds a field with a text, bytes or a message.
pub fn put(message: &mut BytesMut, number: u64, content: &[u8]) {
    encode_varint(number << 3 | 2, message);
    encode_varint(content.len() as u64, message);
    message.put_slice(content);
}

fn varint(left: &mut Bytes) -> Result<u64, Status> {
    decode_varint(left).map_err(|_| broken())
}

fn take(left: &mut Bytes, length: u64) -> Result<Bytes, Status> {
    let length = usize::try_from(length)
        .ok()
        .filter(|length| *length <= left.len());
    length.map(|length| left.split_to(length)).ok_or_else(broken)
}

fn broken() -> Status {
    Status::invalid_argument("malformed build message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_stay_as_they_came() {
        let mut message = BytesMut::new();
        put(&mut message, 1, b"text");
        // A number, and two of fixed sizes.
        message.put_slice(&[0x10, 0xac, 0x02, 0x19, 1, 2, 3, 4, 5, 6, 7, 8, 0x25, 1, 2, 3, 4]);
        put(&mut message, 300, &[7; 200]);
        let message = message.freeze();
        let fields = fields(&message).unwrap();
        let numbers: Vec<u64> = fields.iter().map(|field| field.number).collect();
        assert_eq!(numbers, [1, 2, 3, 4, 300]);
        assert_eq!(
            (&fields[0].content[..], fields[4].content.len()),
            (&b"text"[..], 200)
        );
        let whole: Vec<u8> = fields.iter().flat_map(|field| field.whole.to_vec()).collect();
        assert_eq!(whole, message);
    }

    #[test]
    fn what_is_no_message_is_rejected() {
        for wrong in [
            &[0x0a, 5, 1][..],
            &[0x0b],
            &[0x80],
            &[0xff; 20],
            &[0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1],
        ] {
            assert!(fields(&Bytes::copy_from_slice(wrong)).is_err(), "{wrong:?}");
        }
        assert!(fields(&Bytes::new()).unwrap().is_empty());
        assert!(fields(&[0x08_u8, 1].repeat(MAX_FIELDS).into()).is_ok());
        assert!(fields(&[0x08_u8, 1].repeat(MAX_FIELDS + 1).into()).is_err());
    }
}
