//! The records of one file of a log.

use bytes::Bytes;
use model::log::Source;
use model::{LogLine, LogOptions, NodeId, ServiceId, TaskId, Timestamp};
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

/// Longest record; longer lines come in pieces (Docker's size).
pub(crate) const MAX_LINE: usize = 16 << 10;
/// A record's time, stream and length, in bytes.
pub(crate) const HEAD: usize = 13;

/// Read at once, in bytes: then others get their turn.
const CHUNK_SIZE: u64 = 64 << 10;
const LONG: u64 = 4 << 20;
/// Lines between two marks.
const STRIDE: u64 = 1024;

/// Some lines. `end` is set at the end of a file: true if later ones are wanted.
pub(crate) struct Piece {
    pub lines: Vec<LogLine>,
    pub end: Option<bool>,
}

/// The number of lines that are wanted of a file, and where some of them begin.
#[derive(Debug, Default)]
pub(crate) struct LinePositions {
    pub lines: u64,
    at: Vec<u64>,
}

/// One file of a log, from some record on.
pub(crate) struct Records {
    file: BufReader<File>,
    /// The offset of the next record.
    at: u64,
    /// Lines that are wanted, and left out all the same.
    skip: u64,
}

/// True if a line is asked for; none if no later one can be.
fn includes(options: &LogOptions, line: &LogLine) -> Option<bool> {
    if options.until.is_some_and(|until| line.at > until) {
        return None;
    }
    let source = match line.source {
        Source::Stdout => options.stdout,
        Source::Stderr => options.stderr,
    };
    Some(source && options.since.is_none_or(|since| line.at >= since))
}

impl Records {
    pub fn new(file: File) -> Self {
        Self {
            file: BufReader::new(file),
            at: 0,
            skip: 0,
        }
    }

    /// The next lines that are wanted; there may be more.
    pub fn piece(&mut self, task: &TaskId, options: &LogOptions) -> io::Result<Piece> {
        let (begin, mut lines, mut bytes) = (self.at, Vec::new(), 0);
        while bytes < CHUNK_SIZE && self.at - begin < LONG {
            let at = self.at;
            let Some(line) = self.next(task)? else {
                return Ok(Piece {
                    lines,
                    end: Some(true),
                });
            };
            match includes(options, &line) {
                None => {
                    self.go_to(at)?;
                    return Ok(Piece {
                        lines,
                        end: Some(false),
                    });
                }
                Some(false) => {}
                Some(true) if self.skip > 0 => self.skip -= 1,
                Some(true) => {
                    bytes += (HEAD + line.data.len()) as u64;
                    lines.push(line);
                }
            }
        }
        Ok(Piece { lines, end: None })
    }

    /// Counts the next lines that are wanted; false if there are no more.
    pub fn count(&mut self, options: &LogOptions, marks: &mut LinePositions) -> io::Result<bool> {
        let begin = self.at;
        while self.at - begin < LONG {
            let at = self.at;
            let Some(line) = self.next(&TaskId::default())? else {
                return Ok(false);
            };
            match includes(options, &line) {
                None => {
                    self.go_to(at)?;
                    return Ok(false);
                }
                Some(false) => {}
                Some(true) => {
                    if marks.lines.is_multiple_of(STRIDE) {
                        marks.at.push(at);
                    }
                    marks.lines += 1;
                }
            }
        }
        Ok(true)
    }

    /// Goes on behind so many of the lines that were counted.
    pub fn skip_to(&mut self, marks: &LinePositions, lines: u64) -> io::Result<()> {
        let mark = usize::try_from(lines / STRIDE).ok();
        match mark.and_then(|mark| marks.at.get(mark)) {
            Some(at) => {
                self.skip = lines % STRIDE;
                self.go_to(*at)
            }
            // Behind all of them it is already.
            None => Ok(()),
        }
    }

    fn go_to(&mut self, at: u64) -> io::Result<()> {
        self.at = at;
        self.file.seek(SeekFrom::Start(at)).map(drop)
    }

    /// The next record; `None` at the end. A partly written record is re-read from its start, as it may have been completed or replaced.
    fn next(&mut self, task: &TaskId) -> io::Result<Option<LogLine>> {
        let Some(record) = self.record()? else {
            self.go_to(self.at)?;
            return Ok(None);
        };
        self.at += record.len() as u64;
        let mut nanos = [0; 8];
        nanos.copy_from_slice(&record[..8]);
        Ok(Some(LogLine {
            node: NodeId::default(),
            service: ServiceId::default(),
            task: task.clone(),
            source: if record[8] == 2 {
                Source::Stderr
            } else {
                Source::Stdout
            },
            at: Timestamp::from_nanosecond(i64::from_le_bytes(nanos).into()).unwrap_or_default(),
            data: Bytes::from(record).slice(HEAD..),
        }))
    }

    fn record(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut head = [0; HEAD];
        match self.file.read_exact(&mut head) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(None),
            read => read?,
        }
        let Some(length) = length(&head) else {
            return Ok(None);
        };
        let mut record = Vec::with_capacity(HEAD + length);
        record.extend_from_slice(&head);
        (&mut self.file).take(length as u64).read_to_end(&mut record)?;
        Ok(Some(record).filter(|record| record.len() == HEAD + length))
    }

    /// True if it is the same file.
    pub fn is(&self, other: &File) -> io::Result<bool> {
        use std::os::unix::fs::MetadataExt as _;
        let (mine, theirs) = (self.file.get_ref().metadata()?, other.metadata()?);
        Ok((mine.dev(), mine.ino()) == (theirs.dev(), theirs.ino()))
    }
}

/// The length of a record's data; none if this is the head of none.
pub(crate) fn length(head: &[u8; HEAD]) -> Option<usize> {
    let [.., stream, a, b, c, d] = *head;
    let length = u32::from_le_bytes([a, b, c, d]) as usize;
    (matches!(stream, 1 | 2) && length <= MAX_LINE).then_some(length)
}

/// Truncates a container's log after its last complete record. Records written after a partial record, or after the zeros that a power
/// cut may leave, would be unreadable.
///
/// # Errors
/// If the card can't be read or written.
pub fn repair(folder: &Path) -> io::Result<()> {
    let file = match File::options().read(true).write(true).open(folder.join("log")) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    let size = file.metadata()?.len();
    let (mut records, mut whole) = (BufReader::new(&file), 0);
    let mut head = [0; HEAD];
    while whole + HEAD as u64 <= size {
        records.read_exact(&mut head)?;
        let Some(length) = length(&head) else { break };
        let end = whole + (HEAD + length) as u64;
        if end > size {
            break;
        }
        records.seek_relative(length as i64)?;
        whole = end;
    }
    if whole < size {
        tracing::info!(bytes = size - whole, "truncating the damaged end of a log");
        file.set_len(whole)?;
    }
    Ok(())
}

/// The path of a log's file that was put aside, the newest with number 1.
pub(crate) fn numbered(path: &Path, number: usize) -> PathBuf {
    path.with_extension(number.to_string())
}
