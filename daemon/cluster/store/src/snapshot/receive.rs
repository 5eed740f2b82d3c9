//! Taking a snapshot from the leader, piece by piece.

use super::SnapshotData;
use super::file::{Files, SYNCED_SIZE, Writer};
use super::message::{Head, Piece};
use crate::error::HandleError;
use crate::reply::{PieceError, PieceReply, Position, Refusal, Reply};
use crate::types::{Raft, Snapshot};
use openraft::LogIdOptionExt as _;
use std::io::{ErrorKind, Write as _};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// After a snapshot that failed once it was on the card in part. No longer: a card that has room again is to be of use within seconds.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// A snapshot of which some pieces are here.
struct Transfer {
    id: String,
    writer: Writer,
}

/// The snapshot that is on its way here.
#[derive(Default)]
struct Incoming {
    transfer: Option<Transfer>,
    /// The time of the last failure that cost the card writes, and its kind.
    failed: Option<(Instant, ErrorKind)>,
}

/// Takes snapshots, one at a time. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Receiver {
    files: Files,
    incoming: Arc<Mutex<Incoming>>,
}

/// The outcome of receiving a piece.
enum Taken {
    /// More are to come.
    Piece,
    /// It was the last one.
    Whole(Snapshot),
    /// It does not follow those that are here.
    Mismatch,
}

impl Receiver {
    /// Writes what it gets to `files`.
    pub fn new(files: Files) -> Self {
        Self {
            files,
            incoming: Arc::default(),
        }
    }

    /// Removes the pieces of a snapshot that is not sent any more: the leader sends entries again.
    pub fn abandon(&self) {
        if let Ok(mut incoming) = self.incoming.clone().try_lock_owned()
            && incoming.transfer.is_some()
        {
            // Removing a large file takes its time.
            tokio::task::spawn_blocking(move || incoming.transfer = None);
        }
    }

    /// Takes a piece; the last one is answered once the snapshot is installed. The leader may give up waiting and send a piece again,
    /// so what was begun is also ended if nobody waits for the answer.
    pub async fn receive(&self, raft: &Raft, piece: Piece) -> Result<Reply<PieceReply>, HandleError> {
        let mut incoming = self.incoming.clone().lock_owned().await;
        let known = raft
            .with_raft_state(|state| (*state.vote_ref(), state.local_committed().copied()))
            .await;
        let (vote, committed) = known.map_err(|_| HandleError::Stopped)?;
        let received = Ok(PieceReply { vote });
        // An old leader learns of the new one by the answer, and what is applied here already needs no snapshot.
        if piece.head.vote < vote || piece.head.meta.last_log_id <= committed {
            return Ok(received);
        }
        // A standby counts its whole log as committed, also entries that the leader's card has lost. openraft panics over a snapshot
        // that ends among them; the leader's next snapshot will end later.
        if piece.head.meta.last_log_id.index() <= committed.index() {
            return Ok(Err(Refusal::Piece(mismatch(&piece.head))));
        }

        let (files, head) = (self.files.clone(), piece.head.clone());
        let writing = tokio::task::spawn_blocking(move || {
            let taken = incoming.take(&files, piece, Instant::now());
            (incoming, taken)
        });
        let (incoming, taken) = writing.await.map_err(|_| HandleError::Stopped)?;
        match taken.map_err(|error| HandleError::Disk((&error).into()))? {
            Taken::Piece => Ok(received),
            Taken::Mismatch => Ok(Err(Refusal::Piece(mismatch(&head)))),
            Taken::Whole(snapshot) => {
                let raft = raft.clone();
                let installing = tokio::spawn(async move {
                    let installed = raft.install_full_snapshot(head.vote, snapshot).await;
                    drop(incoming);
                    installed
                });
                let installed = installing.await.map_err(|_| HandleError::Stopped)?;
                let installed = installed.map_err(|_| HandleError::Stopped)?;
                tracing::info!("received the leader's snapshot");
                Ok(Ok(PieceReply { vote: installed.vote }))
            }
        }
    }
}

impl Incoming {
    /// Takes a piece. After a failure that cost the card writes, no snapshot is begun for a while: the leader sends the same one again within a
    /// second. Blocks.
    fn take(&mut self, files: &Files, piece: Piece, now: Instant) -> std::io::Result<Taken> {
        let offset = piece.head.offset;
        if let Some((at, kind)) = self.failed
            && offset == 0
            && now.duration_since(at) < RETRY_INTERVAL
        {
            return Err(kind.into());
        }
        self.write(files, piece).inspect_err(|error| {
            if offset >= SYNCED_SIZE {
                self.failed = Some((now, error.kind()));
            }
        })
    }

    fn write(&mut self, files: &Files, piece: Piece) -> std::io::Result<Taken> {
        let Head {
            meta, offset, done, ..
        } = piece.head;
        if offset == 0 {
            self.transfer = None;
            self.transfer = Some(Transfer {
                id: meta.snapshot_id.clone(),
                writer: files.create()?,
            });
        }
        let Some(Transfer { writer, .. }) = self
            .transfer
            .as_mut()
            .filter(|transfer| transfer.id == meta.snapshot_id)
        else {
            return Ok(Taken::Mismatch);
        };
        if offset == writer.size() {
            if let Err(error) = writer.write_all(&piece.data) {
                // It may be there in part: the snapshot has to come anew.
                self.transfer = None;
                return Err(error);
            }
        } else if offset + piece.data.len() as u64 != writer.size() {
            return Ok(Taken::Mismatch);
        }
        // Else it was sent twice.
        match self.transfer.take_if(|_| done) {
            Some(Transfer { writer, .. }) => {
                let snapshot = SnapshotData::Received(writer.finish()?);
                Ok(Taken::Whole(Snapshot {
                    meta: meta.into(),
                    snapshot,
                }))
            }
            None => Ok(Taken::Piece),
        }
    }
}

fn mismatch(head: &Head) -> PieceError {
    let segment = |offset| Position {
        id: head.meta.snapshot_id.clone(),
        offset,
    };
    PieceError::SnapshotMismatch {
        expect: segment(0),
        got: segment(head.offset),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reserve::Reserve;
    use crate::snapshot::file::PIECE_SIZE;
    use crate::tests::{TestCluster, create_service, wait_for_service};
    use crate::types::log_id;
    use crate::types::{SnapshotMeta, Vote};
    use crate::{Seal, Verb};
    use std::path::Path;

    fn files(dir: &Path) -> usize {
        let names = std::fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        names
            .filter(|name| name.to_string_lossy().starts_with("snapshot-"))
            .count()
    }

    /// Has room for eight pieces of a snapshot.
    struct FullSeal;

    impl Seal for FullSeal {
        fn seal(&self, place: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
            place
                .last()
                .is_some_and(|piece| *piece < 8)
                .then(|| plain.to_vec())
        }

        fn open(&self, _: &[u8], _: &[u8]) -> Option<Vec<u8>> {
            None
        }
    }

    /// The leader sends it again within a second, and the card would take four megabytes each time.
    #[test]
    fn a_snapshot_that_a_card_had_no_room_for_is_not_written_again_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let reserve = Arc::new(Reserve::new(dir.path().join("reserve")));
        let card = Files::new(dir.path().to_owned(), Arc::new(FullSeal), reserve);
        let (mut incoming, start) = (Incoming::default(), Instant::now());
        let mut takes = |number: usize, now| {
            let head = Head {
                vote: Vote::new(0, 0),
                meta: SnapshotMeta::default(),
                offset: (number * PIECE_SIZE) as u64,
                done: false,
            };
            let data = vec![0_u8; PIECE_SIZE].into();
            incoming.take(&card, Piece { head, data }, now).is_ok()
        };
        assert!((0..8).all(|number| takes(number, start)));
        assert!(!takes(8, start));
        assert!(!takes(0, start), "it is begun again");
        assert_eq!(files(dir.path()), 0);
        assert!(takes(0, start + RETRY_INTERVAL));
    }

    /// A leader that loses its power while it sends a snapshot leaves half of one.
    #[tokio::test(flavor = "multi_thread")]
    async fn half_a_snapshot_goes_once_entries_come() {
        let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
        let [first, second, _] = cluster.three(dir.path()).await;
        let place = dir.path().join("2");
        let status = first.status().borrow().clone();
        let later = log_id(status.term, 1, 1_000_000);
        let piece = Piece {
            head: Head {
                vote: openraft::Vote::new_committed(status.term, 1),
                meta: SnapshotMeta {
                    last_log_id: Some(later),
                    snapshot_id: "half".to_owned(),
                    ..SnapshotMeta::default()
                },
                offset: 0,
                done: false,
            },
            data: "half".into(),
        };
        let body = piece.encode().unwrap().into();
        second.handle(Verb::Piece, body).await.unwrap();
        assert_eq!(files(&place), 1);
        first.commit(create_service("web")).await.unwrap();
        wait_for_service(&second, "web").await;
        tokio::time::timeout(std::time::Duration::from_secs(30), async {
            while files(&place) > 0 {
                tokio::task::yield_now().await;
            }
        })
        .await
        .expect("in time");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_later_terms_snapshot_that_ends_among_committed_entries_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let store = TestCluster::default().open(dir.path(), 1).await;
        let committed = store.initialize(create_service("web")).await.unwrap();
        let head = Head {
            vote: Vote::new_committed(9, 2),
            meta: SnapshotMeta {
                last_log_id: Some(log_id(9, 2, committed.version.index)),
                ..SnapshotMeta::default()
            },
            offset: 0,
            done: true,
        };

        let piece = Piece {
            head,
            data: bytes::Bytes::new(),
        };
        let reply = store.snapshots.receive(&store.raft, piece).await;
        assert!(matches!(reply, Ok(Err(Refusal::Piece(_)))), "{reply:?}");
    }
}
