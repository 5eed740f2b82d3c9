//! Sending what has changed of a folder.

use super::frames::{self, BLOCK, Content, Entry, Kind};
use super::known::File as KnownFile;
use super::{Known, hash};
use crate::error::Error;
use crate::problems::Problems;
use crate::source::{Source, open, read_at};
use rustic_core::repofile::Node;
use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

/// The hash of a block that has only zeros.
const ZEROS: u64 = 0;

/// Sends what has changed of some entries of a folder since the other side got what is `known`.
///
/// # Errors
/// If something can't be read, which the other side is told, or nobody takes it any more.
pub fn send(folder: &Path, entries: &[String], known: &Known, out: &mut impl Write) -> Result<(), Error> {
    let sent = send_all(folder, entries, known, out);
    if let Err(error) = &sent {
        let text = error.to_string();
        // Nobody may be there to read it.
        let _ = frames::write(out, Kind::Failed, &[text.as_bytes()]).and_then(|()| out.flush());
    }
    sent
}

fn send_all(folder: &Path, entries: &[String], known: &Known, out: &mut impl Write) -> Result<(), Error> {
    let failed = |error: io::Error| Error::Failed(format!("reading {}: {error}", folder.display()));
    let problems = Problems::default();
    let source = Source::new(folder, entries, problems.clone())?;
    let total = source.size();
    frames::write(out, Kind::Total, &[&total.to_le_bytes()]).map_err(failed)?;
    let mut sender = Sender {
        folder: File::open(folder).map_err(failed)?,
        known,
        links: HashMap::new(),
        block: vec![0; BLOCK],
        out,
    };
    for (path, node) in source.entries() {
        let sent = sender.send(&path, node);
        sent.map_err(|error| Error::Failed(format!("reading {}: {error}", folder.join(&path).display())))?;
    }
    let problems = problems.lines();
    if !problems.is_empty() {
        return Err(Error::Failed(problems.join("; ")));
    }
    frames::write(out, Kind::Done, &[]).map_err(failed)?;
    out.flush().map_err(failed)
}

struct Sender<'a, Out> {
    folder: File,
    known: &'a Known,
    /// The first path of each file that has several.
    links: HashMap<(u64, u64), PathBuf>,
    block: Vec<u8>,
    out: &'a mut Out,
}

impl<Out: Write> Sender<'_, Out> {
    fn send(&mut self, path: &Path, mut node: Node) -> io::Result<()> {
        // The other board has other names for its users.
        (node.meta.user, node.meta.group) = (None, None);
        let meta = &node.meta;
        let first = match node.is_file() && meta.links > 1 {
            true => {
                let first = self.links.entry((meta.device_id, meta.inode));
                Some(first.or_insert_with(|| path.to_owned()).clone()).filter(|first| first != path)
            }
            false => None,
        };
        // A file that takes the place of another one is another file, also where it gets the number of a link that was there: the other side
        // would write to where that leads.
        let key = hash(&(path, meta.inode, node.is_file()));
        let stamp = hash(&(meta.ctime, meta.size, meta.links));
        let old = self.known.get(key);
        let content = match old {
            _ if node.is_dir() => Content::None,
            _ if first.is_some() => Content::Link,
            Some(old) if old.stamp == stamp => Content::Unchanged,
            _ if !node.is_file() => Content::None,
            Some(_) => Content::Changed,
            None => Content::New,
        };
        let size = node.meta.size;
        let file = match content {
            Content::New | Content::Changed => match open(&self.folder, path)? {
                // It was removed since its folder was read. Nor has the other side its name for further links.
                None => {
                    self.links.remove(&(node.meta.device_id, node.meta.inode));
                    return Ok(());
                }
                file => file,
            },
            _ => None,
        };
        let entry = Entry {
            node,
            key,
            stamp,
            content,
        };
        frames::write(self.out, Kind::Path, &[path.as_os_str().as_bytes()])?;
        frames::write(self.out, Kind::Entry, &[&serde_json::to_vec(&entry)?])?;
        if let Some(first) = first {
            frames::write(self.out, Kind::Link, &[first.as_os_str().as_bytes()])?;
        }
        match file {
            Some(file) => self.send_content(&file, size, old),
            None => Ok(()),
        }
    }

    /// Sends the blocks of a file that are not as the other side has them. One that grows is sent as long as it was.
    fn send_content(&mut self, file: &File, size: u64, old: Option<KnownFile>) -> io::Result<()> {
        let known = self.known;
        let (mut at, mut old) = (0, old.into_iter().flat_map(|old| known.blocks(old)));
        while at < size {
            let wanted = usize::try_from(size - at).map_or(BLOCK, |left| left.min(BLOCK));
            let block = &mut self.block[..wanted];
            let length = match is_hole(file, at, wanted) {
                true => {
                    block.fill(0);
                    wanted
                }
                false => read_at(file, block, at)?,
            };
            if length == 0 {
                break;
            }
            let block = &block[..length];
            let hash = match block.iter().all(|byte| *byte == 0) {
                true => ZEROS,
                false => hash(block),
            };
            let (kind, body) = match old.next() {
                Some(old) if old == hash => (Kind::Same, &[][..]),
                _ if hash == ZEROS => (Kind::Zeros, &[][..]),
                _ => (Kind::Data, block),
            };
            frames::write(self.out, kind, &[&hash.to_le_bytes(), body])?;
            at += length as u64;
        }
        frames::write(self.out, Kind::End, &[&at.to_le_bytes()])
    }
}

/// True if the file system has nothing there: it need not be read.
fn is_hole(file: &File, at: u64, length: usize) -> bool {
    match seek(file, SeekFrom::Data(at)) {
        Ok(data) => data >= at + length as u64,
        Err(error) => error == Errno::NXIO,
    }
}
