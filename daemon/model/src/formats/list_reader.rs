//! Parses a JSON list as it arrives, so that the list of a cluster with thousands of tasks is not held in memory twice.

use crate::errdefs::Error;
use serde::de::DeserializeOwned;

/// A list that is being read.
pub struct ListReader<T> {
    items: Vec<T>,
    /// The text of the item that is not complete yet.
    item: Vec<u8>,
    place: Place,
    /// The bytes that may still come.
    room: usize,
}

impl<T: DeserializeOwned> ListReader<T> {
    /// A reader of at most so many bytes.
    pub fn new(room: usize) -> Self {
        Self {
            items: Vec::new(),
            item: Vec::new(),
            place: Place::default(),
            room,
        }
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// 503 if the list is too long; 500 if an item is invalid.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), Error> {
        let room = self.room.checked_sub(piece.len());
        self.room = room.ok_or_else(|| Error::Unavailable("the response is too large".to_owned()))?;
        for &byte in piece {
            if !self.place.divides(byte) {
                self.item.push(byte);
                continue;
            }
            if !self.item.trim_ascii().is_empty() {
                self.items
                    .push(serde_json::from_slice(&self.item).map_err(Error::internal)?);
            }
            self.item.clear();
        }
        Ok(())
    }

    /// The items.
    ///
    /// # Errors
    /// 503 if the list has broken off.
    pub fn finish(self) -> Result<Vec<T>, Error> {
        match self.place.ended {
            true => Ok(self.items),
            false => Err(Error::Unavailable(
                "the response is not a complete JSON array".to_owned(),
            )),
        }
    }
}

/// A place in a list's text.
#[derive(Default)]
struct Place {
    /// The number of brackets around it.
    depth: usize,
    quoted: bool,
    escaped: bool,
    ended: bool,
}

impl Place {
    /// Goes on by a byte. True for the list's own brackets and commas.
    fn divides(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.escaped => self.escaped = false,
            b'\\' if self.quoted => self.escaped = true,
            b'"' => self.quoted = !self.quoted,
            _ if self.quoted => {}
            b'[' | b'{' => {
                self.depth += 1;
                return self.depth == 1;
            }
            b']' | b'}' => {
                self.depth = self.depth.saturating_sub(1);
                self.ended = self.depth == 0;
                return self.ended;
            }
            b',' => return self.depth == 1,
            _ => {}
        }
        false
    }
}
