//! Moves between two boards with real volumes and the real executor, under restarts and broken connections.

use super::*;
use crate::volume_users::fake::{FakeContainers, writer};
use executor::{BackupSlot, StepContext, Steps};
use futures::StreamExt as _;
use httpd::body::once;
use management::{Action, Operation, StepEvent, StepOutput, StepRequest, Transfer};
use model::LocalState::{Exited, Running};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tempfile::TempDir;
use volumes::{NewVolume, Volumes};

/// The network between the test's boards: the new board reaches the old board.
#[derive(Clone)]
struct Link {
    own_id: &'static str,
    other: Option<Arc<Daemon>>,
    /// Ends each answer before its first byte.
    is_broken: Arc<AtomicBool>,
}

#[async_trait]
impl Boards for Link {
    fn own_id(&self) -> NodeId {
        self.own_id.into()
    }

    async fn changes(&self, _: &NodeId, volume: &str, has: Bytes) -> Result<Stream<Bytes>, Error> {
        if self.is_broken.load(Ordering::SeqCst) {
            return Ok(Box::pin(futures::stream::iter([Err(
                "connection reset".to_owned()
            )])));
        }
        self.other
            .as_ref()
            .unwrap()
            .0
            .send_changes(volume, once(has))
            .await
    }
}

struct Daemon(Transfers);

#[async_trait]
impl executor::Board for Daemon {
    type Kept = Unsettled;

    fn is_settled(kept: &Unsettled) -> bool {
        kept.is_empty()
    }

    async fn act(
        &self,
        context: &StepContext,
        kept: &mut Unsettled,
        request: StepRequest,
    ) -> Result<StepOutput, Error> {
        match request.action {
            Action::Copy(transfer) => self.0.copy_in_use(context, kept, &transfer).await,
            Action::Stop(transfer) => self.0.stop_users(&context.operation, kept, &transfer).await,
            Action::Sync(transfer) => self.0.copy_at_rest(context, kept, &transfer).await,
            Action::Settle { committed } => self.0.settle(&context.operation, kept, committed).await,
            other => panic!("{other:?} is no step of a move"),
        }
    }

    async fn operations_by_leader(&self) -> Option<Vec<Operation>> {
        None
    }
}

struct Board {
    state: TempDir,
    containers: FakeContainers,
    link: Link,
    daemon: Arc<Daemon>,
    steps: Steps<Daemon>,
    step_number: u32,
}

impl Board {
    fn new(own_id: &'static str, other: Option<&Self>) -> Self {
        let link = Link {
            own_id,
            other: other.map(|other| other.daemon.clone()),
            is_broken: Arc::default(),
        };
        Self::start(tempfile::tempdir().unwrap(), FakeContainers::default(), link)
    }

    fn start(state: TempDir, containers: FakeContainers, link: Link) -> Self {
        let volumes = Volumes::open(state.path(), Arc::default());
        let users = containers.users(&volumes, state.path());
        let hostname = link.own_id.to_owned();
        let volumes = VolumeAccess::new(volumes);
        let room = Room::new(volumes.clone(), state.path().to_owned(), None);
        let transfers = Transfers::new(hostname, Box::new(link.clone()), volumes, users, room);

        Self {
            state,
            containers,
            link,
            daemon: Arc::new(Daemon(transfers)),
            steps: Steps::new(BackupSlot::default()),
            step_number: 0,
        }
    }

    /// The same card with a new daemon, which has forgotten its steps.
    fn restarted(self) -> Self {
        Self::start(self.state, self.containers, self.link)
    }

    async fn perform(&mut self, action: Action) -> StepEvent {
        self.step_number += 1;
        let request = StepRequest::new("a".repeat(25).into(), self.step_number, action);
        let events = self.steps.perform(self.daemon.clone(), request).unwrap();
        events.collect::<Vec<_>>().await.pop().unwrap()
    }

    async fn complete(&mut self, action: Action) -> StepOutput {
        match self.perform(action).await {
            StepEvent::Done(output) => output,
            other => panic!("the step ended with {other:?}"),
        }
    }

    fn file(&self) -> PathBuf {
        self.state.path().join("volumes/db/_data/rows")
    }

    fn create(&self, rows: &str) {
        let volume = NewVolume {
            name: "db".to_owned(),
            ..NewVolume::default()
        };
        self.daemon.0.volumes.direct().create(volume).unwrap();
        fs::write(self.file(), rows).unwrap();
    }

    /// What a container would read in the volume.
    fn rows(&self) -> Option<String> {
        fs::read_to_string(self.file()).ok()
    }
}

fn transfer() -> Transfer {
    Transfer {
        volumes: vec!["db".to_owned()],
        from: "old".into(),
        ..Transfer::default()
    }
}

/// A board on which a container writes to the volume, and an empty board.
fn boards() -> (Board, Board) {
    let old = Board::new("old", None);
    old.create("monday");
    old.containers.add(writer("postgres", "db", &[]));

    let new = Board::new("new", Some(&old));
    (old, new)
}

/// The same after the first copy, a late write, and the container's stop.
async fn stopped_boards() -> (Board, Board) {
    let (mut old, mut new) = boards();
    new.complete(Action::Copy(transfer())).await;
    fs::write(old.file(), "monday, tuesday").unwrap();
    old.complete(Action::Stop(transfer())).await;
    (old, new)
}

async fn settle(boards: [&mut Board; 2], committed: bool) {
    for board in boards {
        board.complete(Action::Settle { committed }).await;
        assert_eq!(board.steps.unsettled().len(), 0);
    }
}

#[tokio::test]
async fn a_committed_move_has_the_last_write_and_keeps_the_old_container_stopped() {
    let (mut old, mut new) = stopped_boards().await;
    new.complete(Action::Sync(transfer())).await;
    settle([&mut old, &mut new], true).await;

    assert_eq!(new.rows().as_deref(), Some("monday, tuesday"));
    assert_eq!(old.rows(), None);
    assert_eq!(old.containers.states(), [Exited]);
}

#[tokio::test]
async fn an_undone_move_restarts_the_container_on_its_files_and_leaves_no_twin() {
    let (mut old, mut new) = stopped_boards().await;
    new.complete(Action::Sync(transfer())).await;
    settle([&mut old, &mut new], false).await;

    assert_eq!(old.rows().as_deref(), Some("monday, tuesday"));
    assert_eq!(new.rows(), None);
    assert_eq!(old.containers.states(), [Running]);
}

#[tokio::test]
async fn a_repeated_stop_still_names_the_containers_that_ran() {
    let (old, _new) = stopped_boards().await;

    let output = old.restarted().complete(Action::Stop(transfer())).await;
    assert_eq!(output.stopped, [model::ServiceId::from("postgres")]);
}

#[tokio::test]
async fn a_container_that_does_not_stop_keeps_its_files() {
    let (mut old, _new) = boards();
    old.containers.break_down("postgres");

    let ended = old.perform(Action::Stop(transfer())).await;
    assert!(matches!(ended, StepEvent::Failed(_)), "{ended:?}");
    assert_eq!(old.rows().as_deref(), Some("monday"));
}

#[tokio::test]
async fn a_broken_connection_interrupts_the_copy_and_the_retry_completes_it() {
    let (_old, mut new) = stopped_boards().await;

    new.link.is_broken.store(true, Ordering::SeqCst);
    let ended = new.perform(Action::Sync(transfer())).await;
    assert!(matches!(ended, StepEvent::Interrupted(_)), "{ended:?}");
    assert_eq!(new.rows(), None);

    new.link.is_broken.store(false, Ordering::SeqCst);
    new.complete(Action::Sync(transfer())).await;
    assert_eq!(new.rows().as_deref(), Some("monday, tuesday"));
}

#[tokio::test]
async fn a_restarted_board_copies_again_only_if_the_volumes_are_small() {
    let (_old, new) = stopped_boards().await;
    let mut new = new.restarted();

    let large = Transfer {
        bytes: receive::MAX_COPY_AT_REST + 1,
        ..transfer()
    };
    let ended = new.perform(Action::Sync(large)).await;
    assert!(matches!(ended, StepEvent::Failed(_)), "{ended:?}");

    new.complete(Action::Sync(transfer())).await;
    assert_eq!(new.rows().as_deref(), Some("monday, tuesday"));
}

#[tokio::test]
async fn a_complete_copy_needs_no_old_board_after_a_restart() {
    let (_old, mut new) = stopped_boards().await;
    new.complete(Action::Sync(transfer())).await;

    let mut new = new.restarted();
    new.link.is_broken.store(true, Ordering::SeqCst);
    new.complete(Action::Sync(transfer())).await;
    new.complete(Action::Settle { committed: true }).await;
    assert_eq!(new.rows().as_deref(), Some("monday, tuesday"));
}

#[tokio::test]
async fn a_move_never_replaces_another_volume_of_that_name() {
    let (mut old, mut new) = boards();
    new.create("another app's rows");

    let ended = new.perform(Action::Copy(transfer())).await;
    assert!(matches!(ended, StepEvent::Failed(_)), "{ended:?}");

    settle([&mut old, &mut new], false).await;
    assert_eq!(new.rows().as_deref(), Some("another app's rows"));
}
