//! The encoding on disk and between managers: a version byte followed by JSON.
//!
//! A codec without field names, such as `postcard`, would be smaller, but adjacent releases could not skip each other's new fields.
//! Snapshot chunks are sent as raw bytes (`snapshot::message`).

use serde::Serialize;
use serde::de::DeserializeOwned;
use state::Format;

/// Plain JSON, used for everything except snapshot records.
pub(crate) const JSON: u8 = Format::First as u8;
/// JSON that names a snapshot's file instead of containing the snapshot. Earlier releases refuse to open such a store, with an explanation.
pub(crate) const SNAPSHOT_RECORD: u8 = 2;
/// Another encoding, compressed with zstd, after its length. Only on disk, since the journal. Earlier releases refuse such a store.
const PACKED: u8 = 128;
/// The largest encoding that is unpacked, in bytes: many times the largest transaction.
const MAX_UNPACKED: usize = 64 << 20;

/// Compresses an encoding.
pub(crate) fn pack(encoded: &[u8]) -> Result<Vec<u8>, String> {
    let length = u32::try_from(encoded.len()).map_err(|error| error.to_string())?;
    let packed = zstd::bulk::compress(encoded, 1).map_err(|error| error.to_string())?;
    Ok([&[PACKED][..], &length.to_be_bytes(), &packed].concat())
}

/// Reverses [`pack`]; other bytes stay as they are.
pub(crate) fn unpack(bytes: Vec<u8>) -> Result<Vec<u8>, Unreadable> {
    let Some((&[PACKED, a, b, c, d], packed)) = bytes.split_first_chunk() else {
        return Ok(bytes);
    };
    let length = usize::try_from(u32::from_be_bytes([a, b, c, d])).unwrap_or(MAX_UNPACKED);
    zstd::bulk::decompress(packed, length.min(MAX_UNPACKED))
        .map_err(|error| Unreadable::Malformed(error.to_string()))
}

/// Encodes a value.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    encode_as(JSON, value)
}

/// Encodes a value as JSON after a version byte.
pub(crate) fn encode_as<T: Serialize>(version: u8, value: &T) -> Result<Vec<u8>, String> {
    let mut bytes = vec![version];
    serde_json::to_writer(&mut bytes, value).map_err(|error| error.to_string())?;
    Ok(bytes)
}

/// Decoding failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unreadable {
    /// A later release wrote them.
    #[error("unknown encoding version {0}")]
    Newer(u8),
    /// The bytes are malformed.
    #[error("{0}")]
    Malformed(String),
}

/// Decodes a value.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Unreadable> {
    // Entries with later kinds of objects are JSON too. Releases before their format refuse them, with an explanation.
    let format = bytes.first().copied().and_then(Format::from_byte);
    let version = format.unwrap_or_default() as u8;
    decode_as(version, bytes)
}

/// Decodes what [`encode_as`] encoded with the same version.
pub(crate) fn decode_as<T: DeserializeOwned>(version: u8, bytes: &[u8]) -> Result<T, Unreadable> {
    match bytes.split_first() {
        Some((found, rest)) if *found == version => {
            serde_json::from_slice(rest).map_err(|error| Unreadable::Malformed(error.to_string()))
        }
        Some((found, _)) => Err(Unreadable::Newer(*found)),
        None => Err(Unreadable::Malformed("empty".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Request;
    use crate::types::Entry;
    use crate::types::log_id;
    use openraft::EntryPayload;

    /// Later releases must read all that this one writes.
    #[test]
    fn an_entry_has_these_bytes() {
        let entry = Entry {
            log_id: log_id(2, 1, 7),
            payload: EntryPayload::Normal(Request::new(state::Transaction::new()).unwrap()),
        };
        let bytes = encode(&entry).unwrap();
        let golden = "\u{1}{\"log_id\":{\"leader_id\":{\"term\":2,\"node_id\":1},\"index\":7},\
                      \"payload\":{\"Normal\":{\"changes\":[]}}}";
        assert_eq!(String::from_utf8(bytes.clone()).unwrap(), golden);
        assert_eq!(decode::<Entry>(&bytes).unwrap(), entry);
    }

    #[test]
    fn another_version_is_an_error() {
        assert_eq!(decode::<u8>(&[99, b'1']), Err(Unreadable::Newer(99)));
        assert!(decode::<u8>(&[]).is_err());
    }
}
