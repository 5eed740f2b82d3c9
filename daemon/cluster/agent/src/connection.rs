//! The connection to the leader: reopens the session with backoff whenever it ends.

use crate::node_info::NodeInfo;
use crate::reachability;
use crate::session::session;
use crate::session_state::SessionState;
use crate::worker::Worker;
use async_trait::async_trait;
use model::Backoff;
use rand::RngExt as _;
use rpc::Pace;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// Between attempts to reach the leader. Swarm's grows to 8 s, which delays recovery from a network outage.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(3));
/// A session that lasts this long resets the backoff.
const STABLE: Duration = Duration::from_secs(8);

/// Connects the node to its managers.
#[async_trait]
pub trait Uplink: Send + Sync + 'static {
    /// A connection to a manager; to the one at `hint` if another manager said that it leads.
    async fn connect(&self, hint: Option<SocketAddr>, pace: Pace) -> Result<Channel, String>;

    /// Ends once this node knows that another manager leads than when it was asked: sooner than a leader that was cut
    /// off shows by its silence.
    async fn led_anew(&self);

    /// Ends when there are other addresses to look for managers at than those where it was done last.
    async fn news(&self);

    /// Tells that a session, or an attempt at one, has ended.
    fn lost(&self) {}
}

/// The reason why the agent came to an end by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The managers do not know this node any more.
    Removed(String),
    /// Another machine that is on is this node: the card here is a copy.
    Cloned(String),
}

/// Keeps a session up until the node is removed. Drop it to stop.
pub async fn run(
    worker: Worker,
    me: NodeInfo,
    uplink: &dyn Uplink,
    session_state: &watch::Sender<SessionState>,
) -> Ended {
    tokio::select! {
        ended = reconnect(&worker, &me, uplink, session_state) => ended,
        never = reachability::watch_peers(&worker.state.networks, &me.listen) => match never {},
    }
}

async fn reconnect(
    worker: &Worker,
    me: &NodeInfo,
    uplink: &dyn Uplink,
    session_state: &watch::Sender<SessionState>,
) -> Ended {
    let (mut backoff, mut hint, mut followed) = (BACKOFF, None, None);
    loop {
        me.turns.one_more();
        let begun = Instant::now();
        let mut address = me.address.clone();
        let called_from = *address.borrow_and_update();
        let pace = session_state.borrow().pace;
        let ended = match uplink.connect(hint.take(), pace).await {
            Ok(channel) => tokio::select! {
                ended = session(worker, me, channel, session_state) => ended,
                () = uplink.led_anew() => Status::unavailable("the leader has changed"),
                // The session would continue from the old address, such as Wi-Fi after a cable is plugged in. But other boards only
                // accept overlay packets from the address at which the leader sees this board.
                Ok(()) = address.changed() => Status::unavailable("this board's address has changed"),
            },
            Err(error) => Status::unavailable(error),
        };
        uplink.lost();
        worker.state.networks.lose_leader();
        let trouble = Some(ended.message().to_owned());
        session_state.send_if_modified(|state| {
            let news = state.connected || state.trouble != trouble;
            if state.connected || state.lost_at.is_none() {
                state.lost_at = Some(Instant::now());
            }
            state.connected = false;
            state.trouble = trouble;
            state.volume_names.clear();
            // The next leader may be of a release that sends none.
            if let Some(standing) = &mut state.standing {
                standing.managers.clear();
            }
            news
        });
        match ended.code() {
            Code::NotFound => return Ended::Removed(ended.message().to_owned()),
            Code::FailedPrecondition => return Ended::Cloned(ended.message().to_owned()),
            _ => tracing::info!(why = ended.message(), "no session"),
        }
        let leader = ended.metadata().get(rpc::LEADER_HEADER);
        let leader: Option<SocketAddr> = leader.and_then(|at| at.to_str().ok()?.parse().ok());
        // Where we have just been sent, and found no leader: it may have moved, and others know better.
        hint = leader.filter(|_| leader != followed);
        followed = hint;
        if hint.is_some() {
            continue_soon().await;
            continue;
        }
        // The old address is silent now, and the leader takes the board for lost unless it calls soon.
        if begun.elapsed() > STABLE || *address.borrow() != called_from {
            backoff.reset();
        }
        // Jitter: all nodes lose their session at once when the leader goes.
        let delay = backoff.advance().mul_f64(rand::rng().random_range(0.5..1.0));
        let spread = match *address.borrow() == called_from {
            true => spread(&session_state.borrow()).mul_f64(rand::rng().random()),
            false => Duration::ZERO,
        };
        let waiting = tokio::time::sleep(delay + spread);
        tokio::select! {
            () = waiting => {}
            Ok(()) = address.changed() => backoff.reset(),
            ((), ()) = async { tokio::join!(continue_soon(), uplink.news()) } => {}
        }
    }
}

/// The window of the reconnect jitter. Managers have none: a leader that their nodes don't reach steps down.
fn spread(state: &SessionState) -> Duration {
    match state.role.is_some_and(|role| role.manager) {
        true => Duration::ZERO,
        false => state.pace.spread(),
    }
}

/// Two managers that take each other for the leader must not keep us spinning.
async fn continue_soon() {
    tokio::time::sleep(BACKOFF.delay()).await;
}
