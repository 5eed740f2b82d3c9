use super::log_file::{Disk, next};
use super::*;
use crate::logs::limits::LogLimits;
use crate::logs::records::HEAD;
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::sync::mpsc as std_mpsc;

/// A card whose room and patience tests have in hand.
#[derive(Default)]
struct Card {
    data: Vec<u8>,
    /// Bytes that it has room for.
    room: usize,
    /// Set: nothing can be done with it, not even cutting a file off.
    broken: bool,
    /// Set: each write waits for a message.
    slow: Option<std_mpsc::Receiver<()>>,
}

#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Card>>);

impl Shared {
    fn with_room(room: usize) -> Self {
        let shared = Self::default();
        shared.card().room = room;
        shared
    }

    fn card(&self) -> parking_lot::MutexGuard<'_, Card> {
        self.0.lock()
    }

    fn log(&self, folder: &Path) -> LogFile {
        let mut log = LogFile::new(folder, folder.join("mark"), LogLimits::default());
        let card = self.clone();
        log.open = Box::new(move |_| {
            let length = card.card().data.len() as u64;
            let disk: Box<dyn Disk> = Box::new(card.clone());
            Ok((disk, length))
        });
        log
    }

    /// The lines that can be read.
    fn lines(&self) -> Vec<String> {
        let card = self.card();
        let (mut lines, mut at) = (Vec::new(), 0);
        while let Some(end) = next(&card.data, at).filter(|end| *end <= card.data.len()) {
            lines.push(String::from_utf8_lossy(&card.data[at + HEAD..end]).into_owned());
            at = end;
        }
        lines
    }
}

impl Write for Shared {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let slow = self.card().slow.take();
        if let Some(slow) = slow {
            let _ = slow.recv();
            self.card().slow = Some(slow);
        }
        let mut card = self.card();
        let count = bytes.len().min(card.room);
        if count == 0 || card.broken {
            return Err(ErrorKind::StorageFull.into());
        }
        card.room -= count;
        card.data.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Disk for Shared {
    fn cut(&mut self, length: u64) -> io::Result<()> {
        let mut card = self.card();
        if card.broken {
            return Err(ErrorKind::ReadOnlyFilesystem.into());
        }
        let length = usize::try_from(length).unwrap();
        card.room += card.data.len().saturating_sub(length);
        card.data.truncate(length);
        Ok(())
    }
}

fn records(lines: &[&str]) -> Vec<u8> {
    let mut all = Vec::new();
    for line in lines {
        encode(&mut all, Source::Stdout, line.as_bytes());
    }
    all
}

#[test]
fn a_full_card_leaves_no_half_record_and_later_lines_are_read() {
    let dir = tempfile::tempdir().unwrap();
    // Room for one record and half of the next.
    let card = Shared::with_room(HEAD + 3 + HEAD / 2);
    let mut log = card.log(dir.path());
    log.write(&records(&["one", "two"]));
    log.write(&records(&["three"]));
    assert_eq!(card.lines(), ["one"]);
    assert_eq!(card.card().data.len(), HEAD + 3);
    card.card().room = 1000;
    log.write(&records(&["four"]));
    assert_eq!(card.lines(), ["one", "four"]);
}

#[test]
fn a_card_that_was_broken_for_a_while_is_written_again() {
    let dir = tempfile::tempdir().unwrap();
    let card = Shared::with_room(1000);
    let mut log = card.log(dir.path());
    log.write(&records(&["one"]));
    // Half a record, which can't be cut off now.
    card.card().data.extend_from_slice(&records(&["half"])[..HEAD]);
    card.card().broken = true;
    log.write(&records(&["two"]));
    card.card().broken = false;
    log.write(&records(&["three"]));
    assert_eq!(card.lines(), ["one", "three"]);
}

#[test]
fn an_unfinished_record_is_cut_off() {
    let dir = tempfile::tempdir().unwrap();
    let open = || LogFile::new(dir.path(), dir.path().join("mark"), LogLimits::default());
    let mut killed = open();
    killed.write(&records(&["one"]));
    let path = dir.path().join("log");
    let whole = std::fs::read(&path).unwrap();
    std::fs::write(&path, [&whole[..], &whole[..HEAD]].concat()).unwrap();
    std::mem::forget(killed);
    open().write(&records(&["two"]));
    assert_eq!(std::fs::read(&path).unwrap().len(), 2 * whole.len());
    assert!(!dir.path().join("mark").exists());
}

/// The card takes nothing: its queue is bounded, and everything else goes on.
#[tokio::test]
async fn a_slow_card_holds_up_writers_alone() {
    let dir = tempfile::tempdir().unwrap();
    let card = Shared::with_room(usize::MAX >> 1);
    let (go_on, slow) = std_mpsc::channel();
    card.card().slow = Some(slow);
    let (writer, log) = (Writer::start(), Arc::new(OpenLog::new(card.log(dir.path()))));
    let (given, mut counted) = watch::channel(0);
    let writing = tokio::spawn({
        let writer = writer.clone();
        async move {
            for number in 1..=QUEUE * 2 {
                writer.reserve().await.unwrap().write(&log, records(&["line"]));
                given.send_replace(number);
            }
        }
    });
    // This runs on the only async thread that there is. One piece is with the card, and so many wait.
    counted.wait_for(|count| *count == QUEUE + 1).await.unwrap();
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
    assert_eq!(*counted.borrow(), QUEUE + 1);
    drop(go_on);
    writing.await.unwrap();
    writer.flush().await;
    assert_eq!(card.lines().len(), QUEUE * 2);
}
