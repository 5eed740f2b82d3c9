//! Two boards of one machine, and the store that says who may write.

use crate::card::Card;
use async_trait::async_trait;
use bramble_drbd::Replicated;
use exec::{Error, Replication as _, VolumeLeader, VolumeMount};
use model::{CopyState, Hidden, NodeId, VolumeAssignment, VolumeId, VolumePeer, volume_port};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::runtime::Runtime;
use verdict::InTime as _;

/// Numbers of the volume: on one machine each board needs its own.
const NUMBERS: [u16; 2] = [1, 2];
/// Processors are played by a program.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The volume's state in the store.
struct Store {
    writer: Option<usize>,
    epoch: u64,
    generation: u64,
    states: [CopyState; 2],
    incarnations: [u64; 2],
    is_new: bool,
    size: u64,
    /// The generation that the boards were last told of, and whether the volume was new then.
    told: (u64, bool),
}

/// The leader as a board hears it.
struct Leader {
    store: Arc<Mutex<Store>>,
    board: usize,
}

#[async_trait]
impl VolumeLeader for Leader {
    async fn outdate_peer(&self, _: &VolumeId, epoch: u64) -> Result<u64, Error> {
        let mut store = self.store.lock().unwrap();
        if store.writer != Some(self.board) || store.epoch != epoch {
            return Err(Error::Fatal("another board is the writer".to_owned()));
        }
        store.states[1 - self.board] = CopyState::Outdated;
        store.generation += 1;
        Ok(store.generation)
    }
}

pub struct Pair {
    /// The first board's. The second has its files on another kind of file system.
    pub card: Card,
    folders: [tempfile::TempDir; 2],
    boards: [Board; 2],
    store: Arc<Mutex<Store>>,
    /// The board that is cut off.
    cut: Option<usize>,
}

/// A board's daemon: what it does ends with it.
struct Board {
    replicated: Replicated,
    runtime: Option<Runtime>,
}

impl Board {
    async fn start(state: &Path) -> Self {
        let (runtime, state) = (Runtime::new().unwrap(), state.to_owned());
        let opened = runtime.spawn(async move { Replicated::open(&state).await });
        Self {
            replicated: opened.await.unwrap().unwrap(),
            runtime: Some(runtime),
        }
    }

    async fn assign(&self, volume: VolumeAssignment) {
        let replicated = self.replicated.clone();
        let assigned = async move { replicated.assign(vec![volume], Vec::new(), true).await };
        self.runtime.as_ref().unwrap().spawn(assigned).await.unwrap();
    }
}

impl Drop for Board {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Runs a shell's command, which must succeed.
pub fn sh(command: &str) -> String {
    let output = Command::new("sh").args(["-c", command]).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

impl Pair {
    /// None if this machine can't hold copies.
    pub async fn new() -> Option<Self> {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let boards = [
            Board::start(folders[0].path()).await,
            Board::start(folders[1].path()).await,
        ];
        if let Some(reason) = boards[0].replicated.missing().await {
            verdict::skip(&reason);
            return None;
        }
        let store = Arc::new(Mutex::new(Store {
            writer: None,
            epoch: 1,
            generation: 1,
            states: [CopyState::InStep; 2],
            incarnations: [0; 2],
            is_new: true,
            size: 64 << 20,
            told: (0, true),
        }));
        let mut pair = Self {
            card: Card::mount(folders[0].path()),
            folders,
            boards,
            store,
            cut: None,
        };
        pair.heal(0);
        pair.heal(1);
        Some(pair)
    }

    /// Gives both boards what the store has, as a leader does.
    pub async fn assign(&self) {
        {
            let mut store = self.store.lock().unwrap();
            store.told = (store.generation, store.is_new);
        }
        for board in self.heard() {
            self.boards[board].assign(self.assignment(board)).await;
        }
    }

    /// The boards that the leader hears, and that hear it.
    fn heard(&self) -> impl Iterator<Item = usize> {
        let cut = self.cut;
        (0..2).filter(move |board| Some(*board) != cut)
    }

    fn assignment(&self, board: usize) -> VolumeAssignment {
        let (store, other) = (self.store.lock().unwrap(), 1 - board);
        VolumeAssignment {
            id: VolumeId::from("v1"),
            name: "db".to_owned(),
            size: store.size,
            number: NUMBERS[board],
            secret: Hidden::new("secret".to_owned()),
            epoch: store.epoch,
            generation: store.generation,
            forked: None,
            earlier_forks: Vec::new(),
            writer: store.writer == Some(board),
            state: store.states[board],
            incarnation: store.incarnations[board],
            is_new: store.is_new,
            accepted: false,
            disk: None,
            peer: Some(VolumePeer {
                node: NodeId::from("other"),
                address: ([127, 0, 0, 1], volume_port(NUMBERS[other])).into(),
                state: store.states[other],
                incarnation: store.incarnations[other],
            }),
        }
    }

    /// Changes the writer, whose board before has closed the volume.
    pub async fn give(&self, writer: Option<usize>) {
        {
            let mut store = self.store.lock().unwrap();
            store.writer = writer;
            store.epoch += 1;
        }
        self.assign().await;
    }

    /// Makes a board the writer in the place of one that nobody hears.
    pub async fn take_over(&self, board: usize) {
        {
            let mut store = self.store.lock().unwrap();
            assert_eq!(store.states[board], CopyState::InStep);
            (store.writer, store.epoch, store.generation) =
                (Some(board), store.epoch + 1, store.generation + 1);
            store.states[1 - board] = CopyState::Outdated;
        }
        self.assign().await;
    }

    /// Has a board get all from the other one, as when its card was replaced by an older one.
    pub async fn renew(&self, board: usize) {
        {
            let mut store = self.store.lock().unwrap();
            store.generation += 1;
            store.states[board] = CopyState::Outdated;
            store.incarnations[board] = store.generation;
        }
        self.assign().await;
    }

    /// The number of a board's files.
    pub fn incarnation(&self, board: usize) -> u64 {
        let path = self.folders[board].path().join("replicated/v1/incarnation");
        std::fs::read_to_string(path).unwrap().parse().unwrap()
    }

    pub async fn grow(&self, size: u64) {
        self.store.lock().unwrap().size = size;
        self.assign().await;
    }

    /// Cuts a board off from the other one, and from the leader.
    pub fn cut(&mut self, board: usize) {
        self.cut = Some(board);
        self.boards[board].replicated.connect(None);
        let ports = NUMBERS.map(volume_port);
        sh(&format!(
            "nft add table inet cable && nft add chain inet cable in '{{ type filter hook input priority 0; }}' && \
             nft add rule inet cable in tcp dport {{ {0}, {1} }} drop && nft add rule inet cable in tcp sport {{ {0}, {1} }} drop",
            ports[0], ports[1]
        ));
    }

    pub fn heal(&mut self, board: usize) {
        self.cut = None;
        sh("nft delete table inet cable 2>/dev/null || true");
        let store = self.store.clone();
        self.boards[board]
            .replicated
            .connect(Some(Arc::new(Leader { store, board })));
    }

    /// Starts the daemon of a board anew.
    pub async fn restart(&mut self, board: usize) {
        self.boards[board] = Board::start(self.folders[board].path()).await;
        self.heal(board);
    }

    /// Closes both copies, as before a shutdown.
    pub async fn switch_off(&self) {
        for board in &self.boards {
            board.replicated.switch_off().await;
        }
    }

    /// The file with a board's copy.
    pub fn copy(&self, board: usize) -> PathBuf {
        self.folders[board].path().join("replicated/v1/data")
    }

    pub fn data(&self, board: usize) -> PathBuf {
        self.folders[board].path().join("volumes/db/_data")
    }

    pub fn mount(&self, board: usize) -> Option<VolumeMount> {
        self.boards[board].replicated.mounts().borrow().get("db").cloned()
    }

    pub fn is_mounted(&self, board: usize) -> bool {
        self.mount(board) == Some(VolumeMount::Mounted)
    }

    pub fn is_frozen(&self, board: usize) -> bool {
        let text = std::fs::read_to_string("/proc/drbd").unwrap();
        let begin = format!("{}:", NUMBERS[board]);
        let mut lines = text.lines().filter(|line| line.trim_start().starts_with(&begin));
        lines.any(|line| line.trim_end().ends_with("s-----"))
    }

    /// The amount that a board has written to its copy.
    pub fn kilobytes_written(&self, board: usize) -> usize {
        let text = std::fs::read_to_string("/proc/drbd").unwrap();
        let (_, device) = text.split_once(&format!(" {}: cs:", NUMBERS[board])).unwrap();
        let written = device
            .split_whitespace()
            .find_map(|word| word.strip_prefix("dw:"));
        written.unwrap().parse().unwrap()
    }

    pub fn has_restarted(&self, board: usize) -> bool {
        self.boards[board].replicated.reports().borrow().reports[0].restarted
    }

    pub fn state(&self, board: usize) -> CopyState {
        self.store.lock().unwrap().states[board]
    }

    /// True once the board has reported that it has closed the volume in the newest epoch.
    pub fn is_closed(&self, board: usize) -> bool {
        let epoch = self.store.lock().unwrap().epoch;
        let reports = self.boards[board].replicated.reports().borrow().reports.clone();
        reports.iter().any(|report| report.epoch == epoch && !report.open)
    }

    /// Waits until something is so, and takes the boards' reports meanwhile, as a leader does.
    pub async fn until(&self, what: &str, is_so: impl Fn(&Self) -> bool) {
        let wait = async {
            while !is_so(self) {
                if self.take_reports() {
                    self.assign().await;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        if tokio::time::timeout(TIMEOUT, wait).await.is_err() {
            let devices = std::fs::read_to_string("/proc/drbd").unwrap_or_default();
            let mounts = [self.mount(0), self.mount(1)];
            let reports = [0, 1].map(|board| self.boards[board].replicated.reports().borrow().clone());
            Err::<(), _>(format!("{what}\n{devices}\n{mounts:?}\n{reports:?}")).in_time();
        }
    }

    /// Takes the reports into the store; true if the boards don't know yet what it has: a board's question changes it too, and its
    /// answer can be lost.
    fn take_reports(&self) -> bool {
        let mut store = self.store.lock().unwrap();
        for board in self.heard() {
            for report in &self.boards[board].replicated.reports().borrow().reports {
                store.is_new &= !report.open;
                let counts =
                    report.generation == store.generation && store.states[board] == CopyState::InStep;
                if counts && report.peer_in_step && store.states[1 - board] == CopyState::Outdated {
                    store.states[1 - board] = CopyState::InStep;
                    store.generation += 1;
                }
            }
        }
        store.told != (store.generation, store.is_new)
    }
}
