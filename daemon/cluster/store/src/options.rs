//! Settings of a store.

use crate::disk::NewestFormat;
use crate::elections::LONGEST_ELECTION;
use crate::seal::Seal;
use crate::transport::Transport;
use crate::types::Member;
use openraft::{Config, SnapshotPolicy, StepDownPolicy};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const CENTURY_MILLIS: u64 = 100 * 365 * 24 * 3600 * 1000;

/// After the loss of a leader, managers and workers expect the next leader for this long: the slowest election, and a session's backoff.
pub const FAILOVER_TIMEOUT: Duration = LONGEST_ELECTION.saturating_add(Duration::from_secs(2));

/// Raft's clock and patience.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Between two heartbeats.
    pub heartbeat: Duration,
    /// A follower stands for election some time in this range after the leader's lease ran out, unless the leader answers (`elections`). The
    /// lease is as long as the range's end, and begins anew whenever the leader is heard. Until it ends, the follower grants no vote.
    pub election: (Duration, Duration),
    /// The time that a commit or a read waits for a majority.
    pub commit_timeout: Duration,
    /// Until there has been no leader for this long, a request waits for the election.
    pub failover_timeout: Duration,
    /// Entries between two snapshots, unless the cluster's settings say otherwise.
    pub snapshot_every: u64,
    /// Entries that stay in the log after a snapshot, for followers that lag.
    pub keep_entries: u64,
    /// A log that has grown by so many bytes is cut short at once, to a snapshot; where snapshots are large, by up to four times as many.
    pub log_bytes: u64,
}

impl Default for Timing {
    /// A follower stands 1.3 to 1.6 s after it last heard the leader: a new leader answers within two seconds, and boards may
    /// be busy for one.
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(250),
            election: (Duration::from_millis(500), Duration::from_millis(800)),
            commit_timeout: Duration::from_secs(4),
            failover_timeout: FAILOVER_TIMEOUT,
            snapshot_every: 10_000,
            keep_entries: 500,
            log_bytes: 16 << 20,
        }
    }
}

/// Settings that a store is opened with.
#[derive(Clone)]
pub struct Options {
    /// The folder for its files.
    pub dir: PathBuf,
    /// Seals what is written.
    pub seal: Arc<dyn Seal>,
    /// This manager.
    pub me: Member,
    /// The way to other managers.
    pub transport: Arc<dyn Transport>,
    /// Raft's clock and patience.
    pub timing: Timing,
    /// Says whether a format that the release before can't read may be written.
    pub newest_format: NewestFormat,
}

impl Options {
    /// Options with the default timing, for the newest format.
    pub fn new(dir: PathBuf, seal: Arc<dyn Seal>, me: Member, transport: Arc<dyn Transport>) -> Self {
        Self {
            dir,
            seal,
            me,
            transport,
            timing: Timing::default(),
            newest_format: Arc::new(|_| true),
        }
    }
}

/// openraft's settings.
pub(crate) fn raft_config(timing: &Timing) -> Result<Config, String> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: "bramble".to_owned(),
        heartbeat_interval: millis(timing.heartbeat),
        election_timeout_min: millis(timing.election.0),
        election_timeout_max: millis(timing.election.1),
        // `elections` has a timer of its own.
        enable_elect: false,
        max_payload_entries: 128,
        // `snapshot::take_when_due` takes them: how often is a setting of the cluster, which can change.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: timing.keep_entries,
        // A card that loses power may lose entries that it had acknowledged (see `log`).
        allow_log_reversion: Some(true),
        // Otherwise followers get an entry only after the leader has written all later ones too, which takes a slow card seconds.
        broadcast_submitted_on_append: Some(true),
        removed_leader_step_down: StepDownPolicy::After(0),
        ..Config::default()
    };

    // Without openraft's timer, this is only its lease, after which a leader with slow followers would refuse commits. So that lease
    // never ends, and `elections::vote` keeps the real one.
    Ok(Config {
        election_timeout_max: CENTURY_MILLIS,
        ..config.validate().map_err(|error| error.to_string())?
    })
}
