//! Reads a zip archive by its local headers.
//!
//! A server that packs while it sends writes a file's size after the file. The crate `zip` reads such archives only from the index at their
//! end, so hundreds of megabytes of screenshots would have to go to the card first.

use super::{Budget, Visitor, skip};
use flate2::CrcReader;
use flate2::bufread::DeflateDecoder;
use std::io::{self, BufRead, Read};

const LOCAL_HEADER: u64 = 0x0403_4b50;
const DESCRIPTOR: u64 = 0x0807_4b50;
const INDEX: u64 = 0x0201_4b50;
const END_OF_INDEX: u64 = 0x0605_4b50;
const IS_ENCRYPTED: u64 = 1;
const HAS_DESCRIPTOR: u64 = 1 << 3;
const STORED: u64 = 0;
const DEFLATED: u64 = 8;
const ZIP64_FIELD: u64 = 1;

struct Header {
    flags: u64,
    method: u64,
    checksum: u64,
    size: u64,
    zip64_size: Option<u64>,
    path: String,
}

/// Visits each entry. A link appears as a file that contains its target's path.
pub(super) fn read(mut source: impl BufRead, unpacked: &Budget, visit: &mut Visitor<'_>) -> io::Result<()> {
    let damaged = || io::Error::other("the zip archive is damaged");
    loop {
        let mut header = match number(&mut source, 4)? {
            LOCAL_HEADER => read_header(&mut source)?,
            INDEX | END_OF_INDEX => return Ok(()),
            _ => return Err(damaged()),
        };
        let content: Box<dyn Read + '_> = match (header.flags & IS_ENCRYPTED, header.method) {
            (0, STORED) => Box::new(source.by_ref().take(header.zip64_size.unwrap_or(header.size))),
            (0, DEFLATED) => Box::new(DeflateDecoder::new(&mut source)),
            _ => {
                return Err(io::Error::other(
                    "the zip archive is encrypted, or its compression is not Deflate",
                ));
            }
        };
        let mut content = CrcReader::new(unpacked.limit(content));
        visit(&header.path, &mut content)?;
        skip(&mut content)?;
        let checksum = u64::from(content.crc().sum());
        drop(content);
        if header.flags & HAS_DESCRIPTOR != 0 {
            // The descriptor's signature is optional.
            header.checksum = match number(&mut source, 4)? {
                DESCRIPTOR => number(&mut source, 4)?,
                first => first,
            };
            let _sizes = bytes(&mut source, if header.zip64_size.is_some() { 16 } else { 8 })?;
        }
        if checksum != header.checksum {
            return Err(damaged());
        }
    }
}

fn read_header(source: &mut dyn Read) -> io::Result<Header> {
    let _version = number(source, 2)?;
    let (flags, method) = (number(source, 2)?, number(source, 2)?);
    let (_modified, checksum) = (number(source, 4)?, number(source, 4)?);
    let (_packed_size, size) = (number(source, 4)?, number(source, 4)?);
    let (path_length, extra_length) = (number(source, 2)?, number(source, 2)?);
    let path = String::from_utf8_lossy(&bytes(source, path_length)?).into_owned();
    let zip64_size = zip64_size(&bytes(source, extra_length)?).ok();
    Ok(Header {
        flags,
        method,
        checksum,
        size,
        zip64_size,
        path,
    })
}

fn zip64_size(mut extra: &[u8]) -> io::Result<u64> {
    loop {
        let (field, length) = (number(&mut extra, 2)?, number(&mut extra, 2)?);
        if field == ZIP64_FIELD {
            return number(&mut extra, 8);
        }
        bytes(&mut extra, length)?;
    }
}

/// A little-endian number of up to 8 bytes.
fn number(source: &mut dyn Read, length: usize) -> io::Result<u64> {
    let mut bytes = [0; 8];
    source.read_exact(&mut bytes[..length])?;
    Ok(u64::from_le_bytes(bytes))
}

/// Lengths in a header have 16 bits.
fn bytes(source: &mut dyn Read, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length as usize];
    source.read_exact(&mut bytes)?;
    Ok(bytes)
}
