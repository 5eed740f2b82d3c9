//! Archives that may be compressed by gzip or zstd.

use std::io::{BufReader, Cursor, Read, Result};

/// The longest beginning by which one of them is recognized, in bytes.
const MAX_BEGIN: u64 = 4;

/// The program that has compressed an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// It is plain, or not known here.
    None,
    /// gzip.
    Gzip,
    /// zstd.
    Zstd,
}

impl Compression {
    /// Recognizes it by the first bytes of an archive.
    pub fn of(begin: &[u8]) -> Self {
        match begin {
            [0x1f, 0x8b, ..] => Self::Gzip,
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self::Zstd,
            _ => Self::None,
        }
    }
}

/// Reads an archive, and decompresses it on the way. zstd takes 128 MiB of memory at most for that: an archive that asks for more (`--long=28`)
/// can't be read.
///
/// # Errors
/// If the first bytes can't be read.
pub fn decompressed<'a>(mut archive: impl Read + 'a) -> Result<Box<dyn Read + 'a>> {
    let mut begin = Vec::new();
    archive.by_ref().take(MAX_BEGIN).read_to_end(&mut begin)?;
    let compression = Compression::of(&begin);
    let whole = BufReader::with_capacity(crate::PIECE, Cursor::new(begin).chain(archive));
    let plain: Box<dyn Read + 'a> = match compression {
        Compression::None => Box::new(whole),
        Compression::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(whole)),
        Compression::Zstd => Box::new(zstd::Decoder::with_buffer(whole)?),
    };
    Ok(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archives_are_read_compressed_or_not() {
        let plain = b"an archive".repeat(10_000);
        let mut gzip = Vec::new();
        let mut packing = flate2::read::GzEncoder::new(&plain[..], flate2::Compression::fast());
        packing.read_to_end(&mut gzip).unwrap();
        let zstd = zstd::encode_all(&plain[..], 0).unwrap();
        let read = |archive: &[u8]| {
            let mut read = Vec::new();
            let mut archive = decompressed(archive).unwrap();
            archive.read_to_end(&mut read).unwrap();
            read
        };
        for archive in [&plain, &gzip, &zstd] {
            assert!(read(archive) == plain, "{:?}", Compression::of(archive));
        }
        // Shorter than any beginning.
        assert_eq!(read(&[0x1f]), [0x1f]);
    }
}
