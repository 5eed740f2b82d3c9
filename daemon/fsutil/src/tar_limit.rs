//! A limit on the headers of tar archives that strangers send: the library reads the name of an entry into memory whole, however
//! long it says it is.

use std::cell::Cell;
use std::io::{ErrorKind, Read, Result};
use std::rc::Rc;

/// Most bytes between the contents of two entries: a header, and names and attributes that have no room in it.
const MAX_HEADER: u64 = 4 << 20;

/// An archive whose headers are limited.
pub struct HeaderLimited<R> {
    archive: R,
    left: Rc<Cell<u64>>,
}

/// Raises the limit of a [`HeaderLimited`] archive by the content of each entry.
pub struct HeaderLimit(Rc<Cell<u64>>);

/// Limits the headers of an archive. Its reader reports each entry.
pub fn limit_headers<R: Read>(archive: R) -> (HeaderLimited<R>, HeaderLimit) {
    let left = Rc::new(Cell::new(MAX_HEADER));
    let limit = HeaderLimit(left.clone());
    (HeaderLimited { archive, left }, limit)
}

impl HeaderLimit {
    /// Reports an entry with so many bytes of content.
    pub fn add_entry(&self, content: u64) {
        self.0.set(content.saturating_add(MAX_HEADER));
    }

    /// Reports that there are no more entries: what follows is not kept in memory.
    pub fn end(&self) {
        self.0.set(u64::MAX);
    }
}

impl<R: Read> Read for HeaderLimited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        let count = self.archive.read(buffer)?;
        match self.left.get().checked_sub(count as u64) {
            Some(left) => self.left.set(left),
            None => return Err(ErrorKind::FileTooLarge.into()),
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(kind: tar::EntryType, size: u64) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        archive.append(&header, std::io::repeat(b'a').take(size)).unwrap();
        archive.into_inner().unwrap()
    }

    fn walk(bytes: &[u8]) -> Result<u64> {
        let (archive, limit) = limit_headers(bytes);
        let mut sizes = 0;
        for entry in tar::Archive::new(archive).entries()? {
            let size = entry?.size();
            limit.add_entry(size);
            sizes += size;
        }
        Ok(sizes)
    }

    #[test]
    fn content_has_any_length_and_a_name_has_not() {
        let large = MAX_HEADER * 2;
        assert_eq!(walk(&archive(tar::EntryType::Regular, large)).unwrap(), large);
        for kind in [tar::EntryType::GNULongName, tar::EntryType::XHeader] {
            let refused = walk(&archive(kind, large)).unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::FileTooLarge, "{refused}");
        }
    }
}
