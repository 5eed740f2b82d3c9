//! Small pieces of a repository's files, in one file on the card.
//!
//! A record has the file's ID in hexadecimal digits, the piece's offset and length in four bytes each, and its content, which is encrypted
//! as in the repository. Records are appended once and never synced: readers verify each piece, so every failure is only a miss.

use bytes::Bytes;
use parking_lot::Mutex;
use rustic_core::Id;
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::Duration;

const ID_LENGTH: usize = 64;
const HEADER_LENGTH: u64 = ID_LENGTH as u64 + 8;
/// For larger pieces, the bytes matter more than the request.
const MAX_PIECE: u32 = super::SMALL_PACK;
const MAX_SIZE: u64 = 64 << 20;
/// Fewer bytes of removed files are not worth a rewrite.
const MIN_GARBAGE: u64 = 1 << 20;
/// A shelf that is full starts anew after so long, as its oldest pieces may no longer be read.
const MAX_AGE: Duration = Duration::from_secs(30 * 86_400);

/// A file, and an offset in it.
type Key = (Id, u32);

pub(super) struct Shelf {
    /// The number of pieces that earlier jobs have left.
    pub inherited: usize,
    file: File,
    records: Mutex<Records>,
}

#[derive(Default)]
struct Records {
    /// The position and the length of each piece.
    places: HashMap<Key, (u64, u32)>,
    /// The end of the last whole record.
    end: u64,
}

impl Records {
    /// Reads the headers after `end`, up to the first record that is cut short or makes no sense.
    fn scan(&mut self, file: &File) -> io::Result<()> {
        let size = file.metadata()?.len().min(MAX_SIZE);
        let mut reader = BufReader::new(file);
        reader.seek(SeekFrom::Start(self.end))?;

        let (mut id, mut numbers) = ([0; ID_LENGTH], [[0; 4]; 2]);
        while self.end + HEADER_LENGTH <= size {
            reader.read_exact(&mut id)?;
            reader.read_exact(numbers.as_flattened_mut())?;
            let (start, [offset, length]) = (self.end + HEADER_LENGTH, numbers.map(u32::from_be_bytes));
            let is_whole = (1..=MAX_PIECE).contains(&length) && start + u64::from(length) <= size;
            let id = str::from_utf8(&id).ok().and_then(|id| id.parse().ok());
            let Some(id) = id.filter(|_| is_whole) else { break };

            reader.seek_relative(length.into())?;
            self.places.insert((id, offset), (start, length));
            self.end = start + u64::from(length);
        }
        Ok(())
    }

    fn has_room(&self, length: u32) -> bool {
        (1..=MAX_PIECE).contains(&length) && self.end + HEADER_LENGTH + u64::from(length) <= MAX_SIZE
    }
}

impl Shelf {
    /// Opens a shelf. It is rewritten if most of it is of files that no longer exist in the repository.
    pub fn open(path: &Path, exists: impl Fn(&Id) -> bool) -> io::Result<Self> {
        let shelf = Self::read(path)?;
        let (used, end) = {
            let records = shelf.records.lock();
            let used = records.places.iter().filter(|((id, _), _)| exists(id));
            let used: u64 = used
                .map(|(_, (_, length))| HEADER_LENGTH + u64::from(*length))
                .sum();
            (used, records.end)
        };

        let age = shelf
            .file
            .metadata()?
            .created()
            .ok()
            .and_then(|at| at.elapsed().ok());
        if !shelf.has_room(MAX_PIECE) && age.is_some_and(|age| age > MAX_AGE) {
            fs::remove_file(path)?;
        } else if end - used > used.max(MIN_GARBAGE) {
            shelf.rewrite(path, exists)?;
        } else {
            return Ok(shelf);
        }
        Self::read(path)
    }

    /// Removes the pieces of some files from a shelf.
    pub fn evict(path: &Path, ids: &[Id]) -> io::Result<()> {
        let shelf = Self::read(path)?;
        let has_any = shelf.records.lock().places.keys().any(|(id, _)| ids.contains(id));
        match has_any {
            true => shelf.rewrite(path, |id| !ids.contains(id)),
            false => Ok(()),
        }
    }

    fn read(path: &Path) -> io::Result<Self> {
        let file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .mode(0o600)
            .open(path)?;
        let mut records = Records::default();
        records.scan(&file)?;

        Ok(Self {
            inherited: records.places.len(),
            file,
            records: Mutex::new(records),
        })
    }

    /// Other jobs go on with the file that they have open.
    fn rewrite(&self, path: &Path, keep: impl Fn(&Id) -> bool) -> io::Result<()> {
        let temporary = path.with_extension("new");
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&temporary)?;
        let mut file = BufWriter::new(file);

        let keys: Vec<Key> = self.records.lock().places.keys().copied().collect();
        for key in keys.into_iter().filter(|(id, _)| keep(id)) {
            if let Some(content) = self.get(&key, |_| true) {
                file.write_all(&record(key, &content)?)?;
            }
        }
        file.flush()?;
        fs::rename(temporary, path)
    }

    pub fn has(&self, key: &Key) -> bool {
        self.records.lock().places.contains_key(key)
    }

    pub fn has_room(&self, length: u32) -> bool {
        self.records.lock().has_room(length)
    }

    pub fn get(&self, key: &Key, is_intact: impl Fn(&[u8]) -> bool) -> Option<Bytes> {
        let (position, length) = *self.records.lock().places.get(key)?;
        let mut content = vec![0; length as usize];
        if self.file.read_exact_at(&mut content, position).is_ok() && is_intact(&content) {
            return Some(content.into());
        }

        self.records.lock().places.remove(key);
        None
    }

    /// Adds a piece that the caller has verified, if there is room.
    pub fn add(&self, key: Key, content: &[u8]) {
        let mut records = self.records.lock();
        let fits = u32::try_from(content.len()).is_ok_and(|length| records.has_room(length));
        // Another job may be appending, or be frozen while it does.
        if fits && self.file.try_lock().is_ok() {
            let _ = self.append(&mut records, key, content);
            let _ = self.file.unlock();
        }
    }

    fn append(&self, records: &mut Records, key: Key, content: &[u8]) -> io::Result<()> {
        records.scan(&self.file)?;
        if records.places.contains_key(&key) {
            return Ok(());
        }

        // What a power cut or a full card has left of a record would hide all later records.
        if self.file.metadata()?.len() != records.end {
            self.file.set_len(records.end)?;
        }
        (&self.file).write_all(&record(key, content)?)?;
        records.scan(&self.file)
    }
}

fn record((id, offset): Key, content: &[u8]) -> io::Result<Vec<u8>> {
    let length = u32::try_from(content.len()).map_err(io::Error::other)?;
    Ok([
        id.to_hex().as_bytes(),
        &offset.to_be_bytes(),
        &length.to_be_bytes(),
        content,
    ]
    .concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cipher::id_of;

    fn add(shelf: &Shelf, content: &[u8]) -> Id {
        shelf.add((id_of(content), 7), content);
        id_of(content)
    }

    fn has(shelf: &Shelf, id: Id) -> bool {
        shelf.get(&(id, 7), |content| id_of(content) == id).is_some()
    }

    #[test]
    fn a_damaged_or_torn_record_is_a_miss_and_hides_no_later_record() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("shelf");
        let open = || Shelf::open(&path, |_| true).unwrap();
        let contents = [b"rots", b"good", b"torn"];
        let ids = contents.map(|content| add(&open(), content));

        let mut bytes = fs::read(&path).unwrap();
        bytes[ID_LENGTH + 8] ^= 1;
        bytes.pop();
        fs::write(&path, bytes).unwrap();
        let (shelf, other_job) = (open(), open());
        assert_eq!(ids.map(|id| has(&shelf, id)), [false, true, false]);

        add(&shelf, contents[0]);
        add(&other_job, contents[2]);
        assert_eq!(ids.map(|id| has(&open(), id)), [true; 3]);
    }

    #[test]
    fn a_shelf_is_rewritten_only_once_most_of_it_is_garbage() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("shelf");
        let shelf = Shelf::open(&path, |_| true).unwrap();
        let ids: Vec<Id> = (0..5).map(|byte| add(&shelf, &vec![byte; 1 << 20])).collect();

        for (existing, expected) in [(3, 5), (2, 2)] {
            let shelf = Shelf::open(&path, |id| ids[..existing].contains(id)).unwrap();
            assert_eq!(shelf.inherited, expected);
            assert!(has(&shelf, ids[1]));
        }
    }
}
