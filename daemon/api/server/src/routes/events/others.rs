//! Events of other boards' standalone containers, in the lines that those boards write. A worker also reads the cluster's events from
//! the leader.

use crate::Error;
use crate::backend::Stream;
use crate::peers::{Call, Target, calls};
use crate::state::ApiState;
use futures::future::join_all;
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _};
use httpd::Query;
use model::{Node, Timestamp};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_stream::StreamMap;

/// The timeout for a board to send its past events.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The polling interval for new or returning boards.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Most lines of the past that one board may tell: more than any keeps.
const MAX_LINES: usize = 10_000;

/// The line between events of the past and new ones, in a board's answer to another: an empty one.
pub(super) const NOW: &[u8] = b"\n";

/// The parameter by which a worker asks the leader for the cluster's events.
pub(super) const OF_CLUSTER: &str = "of-cluster";

/// A source of events.
#[derive(Clone)]
enum Source {
    /// A board, for events of its standalone containers.
    Board(Box<Node>),
    /// The leader, for events of the cluster.
    Leader,
}

impl Source {
    fn key(&self) -> String {
        match self {
            Self::Board(node) => node.id.to_string(),
            Self::Leader => String::new(),
        }
    }
}

/// The event streams of other boards.
pub(super) struct RemoteEvents {
    state: ApiState,
    filters: Option<String>,
    boards: StreamMap<String, Stream<String>>,
    looks: Interval,
}

impl RemoteEvents {
    /// Subscribes to all boards that answer; their events of the time that is asked for. A board that does not answer for the cluster
    /// subscribes to none.
    pub async fn listen(
        state: &ApiState,
        query: &Query,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> (Vec<String>, Self) {
        let mut looks =
            tokio::time::interval_at(tokio::time::Instant::now() + CHECK_INTERVAL, CHECK_INTERVAL);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut all = Self {
            state: state.clone(),
            filters: query.text("filters").map(str::to_owned),
            boards: StreamMap::new(),
            looks,
        };
        let asked = others(state).await.into_iter().map(|source| {
            let key = source.key();
            let call = all.call(&source, since, until);
            let events = events_of(state.clone(), source, call);
            async move { (key, events.await) }
        });
        let mut before = Vec::new();
        for (id, events) in join_all(asked).await {
            if let Ok((past, coming)) = events {
                before.extend(past);
                all.boards.insert(id, coming);
            }
        }
        (before, all)
    }

    /// New events. The stream has no end.
    pub fn coming(self) -> Stream<String> {
        Box::pin(futures::stream::unfold(self, |mut all| async {
            let line = all.next().await;
            Some((Ok(line), all))
        }))
    }

    async fn next(&mut self) -> String {
        loop {
            tokio::select! {
                Some((_, line)) = self.boards.next() => if let Ok(line) = line { return line },
                _ = self.looks.tick() => self.look().await,
            }
        }
    }

    /// Subscribes to boards that came, and to those whose connection broke.
    async fn look(&mut self) {
        for source in others(&self.state).await {
            let id = source.key();
            if !self.boards.contains_key(&id) {
                let call = self.call(&source, None, None);
                let events = events_of(self.state.clone(), source, call)
                    .map_ok(|(_, coming)| coming)
                    .map_err(|error| error.to_string())
                    .try_flatten_stream();
                self.boards.insert(id, Box::pin(events));
            }
        }
    }

    fn call(
        &self,
        source: &Source,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> Call<Stream<String>> {
        let of_cluster = matches!(source, Source::Leader);
        calls::events(self.filters.as_deref(), since, until, of_cluster)
    }
}

/// All sources of events for this board.
async fn others(state: &ApiState) -> Vec<Source> {
    let backend = &state.backend;
    let Ok(nodes) = backend.members().await else {
        return Vec::new();
    };
    let others = nodes.into_iter().filter(|node| !backend.is_me(node));
    let boards = others.map(|node| Source::Board(Box::new(node)));
    let leader = backend.asks_leader().then_some(Source::Leader);
    boards.chain(leader).collect()
}

/// Events of the past and new ones of one source.
async fn events_of(
    state: ApiState,
    source: Source,
    call: Call<Stream<String>>,
) -> Result<(Vec<String>, Stream<String>), Error> {
    let (target, who) = match &source {
        Source::Board(node) => (Target::Node(node), node.description.hostname.as_str()),
        Source::Leader => (Target::Leader, "the leader"),
    };
    let asked = async {
        let mut lines = state.peers().call(target, call).await?;
        let mut past = Vec::new();
        while let Some(line) = lines.try_next().await.map_err(Error::Unavailable)? {
            if line.is_empty() || past.len() == MAX_LINES {
                break;
            }
            past.push(line);
        }
        Ok((past, lines))
    };
    let late = || Error::Unavailable(format!("{who} does not answer"));
    tokio::time::timeout(TIMEOUT, asked)
        .await
        .unwrap_or_else(|_| Err(late()))
}
