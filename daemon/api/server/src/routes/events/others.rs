//! Events of other boards' standalone containers, in the lines that those boards write. A worker also reads the cluster's events from
//! the leader.

use crate::Error;
use crate::backend::Stream;
use crate::engine_client::{ask, ask_leader};
use crate::http::Query;
use crate::state::ApiState;
use axum::http::Response;
use bytes::Bytes;
use futures::future::join_all;
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _};
use model::{Node, Timestamp};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_stream::StreamMap;
use tokio_util::codec::{FramedRead, LinesCodec};
use tokio_util::io::StreamReader;

/// For a board to say what happened.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Between two looks for boards that came, or that are back.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Longest line, in bytes.
const MAX_LINE: usize = 1 << 20;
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
        let path = all.path(since, until);
        let asked = others(state).await.into_iter().map(|source| {
            let key = source.key();
            let events = events_of(state.clone(), source, path.clone());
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
        let path = self.path(None, None);
        for source in others(&self.state).await {
            let id = source.key();
            if !self.boards.contains_key(&id) {
                let events = events_of(self.state.clone(), source, path.clone())
                    .map_ok(|(_, coming)| coming)
                    .map_err(|error| error.to_string())
                    .try_flatten_stream();
                self.boards.insert(id, Box::pin(events));
            }
        }
    }

    fn path(&self, since: Option<Timestamp>, until: Option<Timestamp>) -> String {
        let mut path = form_urlencoded::Serializer::new("/events?".to_owned());
        path.extend_pairs(self.filters.as_ref().map(|filters| ("filters", filters)));
        for (key, at) in [("since", since), ("until", until)] {
            path.extend_pairs(at.map(|at| {
                let (seconds, rest) = (at.as_second(), at.subsec_nanosecond());
                (key, format!("{seconds}.{rest:09}"))
            }));
        }
        path.finish()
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
    path: String,
) -> Result<(Vec<String>, Stream<String>), Error> {
    let asked = async {
        let answer = match &source {
            Source::Board(node) => ask(&*state.backend, node, "GET", &path, Bytes::new()).await?,
            Source::Leader => {
                let path = format!("{path}&{OF_CLUSTER}=1");
                let answer = ask_leader(&*state.backend, "GET", &path, Bytes::new()).await?;
                answer.ok_or_else(|| Error::Unavailable("this board is now the leader".to_owned()))?
            }
        };
        let mut lines = lines(answer);
        let mut past = Vec::new();
        while let Some(line) = lines.try_next().await.map_err(Error::Unavailable)? {
            if line.is_empty() || past.len() == MAX_LINES {
                break;
            }
            past.push(line);
        }
        Ok((past, lines))
    };
    let who = match &source {
        Source::Board(node) => &node.description.hostname,
        Source::Leader => "the leader",
    };
    let late = || Error::Unavailable(format!("{who} does not answer"));
    tokio::time::timeout(TIMEOUT, asked)
        .await
        .unwrap_or_else(|_| Err(late()))
}

fn lines(answer: Response<Stream<Bytes>>) -> Stream<String> {
    let pieces = answer.into_body().map_err(std::io::Error::other);
    let lines = FramedRead::new(
        StreamReader::new(pieces),
        LinesCodec::new_with_max_length(MAX_LINE),
    );
    Box::pin(lines.map_err(|error| error.to_string()))
}
