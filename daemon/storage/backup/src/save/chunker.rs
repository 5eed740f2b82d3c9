//! Content-defined chunking, with the same boundaries as `rustic_core`, whose chunker is private and builds its tables for each file.

use crate::error::Error;
use crate::repository::Opened;
use rustic_cdc::Rabin64;

/// The bytes that the rolling hash covers.
const WINDOW: usize = 64;
/// restic's limits for a chunk.
const MIN_SIZE: usize = 512 << 10;
const MAX_SIZE: usize = 8 << 20;
/// A chunk ends where these bits of the hash are zero.
const MASK: u64 = (1 << 20) - 1;
/// Leaves the hash's highest byte: restic's polynomials have the degree 53.
const SHIFT: u32 = 53 - 8;

/// The tables for a repository's polynomial.
pub(crate) struct Chunker {
    leaving: [u64; 256],
    reducing: [u64; 256],
}

impl Chunker {
    pub fn new(opened: &Opened) -> Result<Self, Error> {
        let polynomial = opened.checked(opened.repository.config().poly())?;
        if polynomial >> (SHIFT + 8) != 1 {
            return Err(opened
                .storage
                .error("its configuration has an invalid chunker polynomial"));
        }
        Ok(Self {
            leaving: Rabin64::calculate_out_table(WINDOW, &polynomial),
            reducing: Rabin64::calculate_mod_table(&polynomial),
        })
    }

    /// The length of the chunk at the start of `buffer`, which is filled from `read` as needed. An empty read ends the content.
    pub fn cut<E>(
        &self,
        buffer: &mut Vec<u8>,
        mut read: impl FnMut() -> Result<Vec<u8>, E>,
    ) -> Result<usize, E> {
        let mut fill = |buffer: &mut Vec<u8>| -> Result<bool, E> {
            let more = read()?;
            buffer.extend_from_slice(&more);
            Ok(!more.is_empty())
        };
        while buffer.len() < MIN_SIZE {
            if !fill(buffer)? {
                return Ok(buffer.len());
            }
        }
        // `rustic_core` skips the last byte of the first window.
        let mut window = [0_u8; WINDOW];
        window[1..].copy_from_slice(&buffer[MIN_SIZE - WINDOW..MIN_SIZE - 1]);
        let mut hash = window.iter().fold(0, |hash, byte| self.append(hash, *byte));
        let mut at = MIN_SIZE;
        loop {
            let (bytes, end) = (buffer.as_slice(), buffer.len().min(MAX_SIZE));
            while at < end && hash & MASK != 0 {
                hash = self.append(hash ^ self.leaving[window[at % WINDOW] as usize], bytes[at]);
                window[at % WINDOW] = bytes[at];
                at += 1;
            }
            if hash & MASK == 0 || at == MAX_SIZE || !fill(buffer)? {
                return Ok(at);
            }
        }
    }

    #[inline(always)]
    fn append(&self, hash: u64, byte: u8) -> u64 {
        ((hash << 8) | byte as u64) ^ self.reducing[((hash >> SHIFT) & 255) as usize]
    }
}
