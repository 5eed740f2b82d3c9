//! The loop that owns a board's network: takes requests in batches and answers them.

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use exec::Sandbox;
use model::{Backoff, TaskId};
use tokio::{
    sync::{mpsc, watch},
    time::sleep,
};

use super::{
    RoutedPeer, WAITING,
    batch::{self, Request},
    board_network::BoardNetwork,
    start,
};
use crate::Error;

/// Between attempts to remove the remains of a network that was given up.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(300));

impl BoardNetwork {
    /// Serves requests until the last handle is gone or the network is closed.
    pub(super) async fn run(
        mut self,
        mut requests: mpsc::Receiver<Request>,
        tell: watch::Sender<Arc<BTreeMap<TaskId, Sandbox>>>,
        routed: watch::Sender<Vec<RoutedPeer>>,
    ) {
        while let Some(first) = requests.recv().await {
            let mut waiting = VecDeque::from([first]);
            while waiting.len() < WAITING
                && let Ok(request) = requests.try_recv()
            {
                waiting.push_back(request);
            }
            while !waiting.is_empty() {
                if let Err(error) = self.links.reopen_if_ended() {
                    tracing::warn!(%error, "reconnecting to netlink failed, retrying at the next network change");
                }
                let mut work = batch::next(&mut waiting);
                match work.pop() {
                    Some(request @ (Request::Close { .. } | Request::Vacate { .. })) => {
                        waiting.push_front(request);
                        routed.send_replace(Vec::new());
                        match self.give_up(&mut waiting, &mut requests, &tell).await {
                            Some(board) => self = board,
                            None => return,
                        }
                    }
                    Some(Request::Apply { network_map, reply }) => {
                        let result = self.apply(&network_map).await;
                        tell.send_replace(Arc::new(self.attached()));
                        let _ = reply.send(result);
                    }
                    Some(Request::ReconcileLan { unreached, reply }) => {
                        let result = self.reconcile_lan(unreached).await;
                        let _ = reply.send(result);
                    }
                    Some(Request::SetProxy { ports, reply }) => {
                        let _ = reply.send(self.set_proxy(ports).await);
                    }
                    Some(Request::SetFloating { address, reply }) => {
                        let _ = reply.send(self.set_floating(address).await);
                    }
                    Some(Request::SetPathMtu { to, mtu, reply }) => {
                        let result = self.set_path_mtu(to, mtu).await;
                        // Before the reply: the caller's next measurement starts from the new MTU.
                        self.publish_routed(&routed);
                        let _ = reply.send(result);
                    }
                    Some(Request::Retain { keep, reply }) => {
                        let result = self.retain(&keep, &tell).await;
                        let _ = reply.send(result);
                    }
                    Some(last) => {
                        work.push(last);
                        self.run_batch(work, &tell).await;
                    }
                    None => {}
                }
                self.publish_routed(&routed);
            }
        }
    }

    fn publish_routed(&self, routed: &watch::Sender<Vec<RoutedPeer>>) {
        let is_new = *routed.borrow() != self.paths.routed;
        if is_new {
            routed.send_replace(self.paths.routed.clone());
        }
    }

    async fn retain(
        &mut self,
        keep: &HashSet<TaskId>,
        tell: &watch::Sender<Arc<BTreeMap<TaskId, Sandbox>>>,
    ) -> Result<(), Error> {
        let result = self.leave(|id| !keep.contains(id)).await;
        tell.send_replace(Arc::new(self.attached()));
        result
    }

    /// Removes the board's network, as the first request that waits asks for it. Waits until a request needs it again, and makes it ready
    /// for that one, which is then the first that waits. While something is left, removing it is tried again. None if the network was
    /// closed, or the last handle is gone.
    async fn give_up(
        &mut self,
        waiting: &mut VecDeque<Request>,
        requests: &mut mpsc::Receiver<Request>,
        tell: &watch::Sender<Arc<BTreeMap<TaskId, Sandbox>>>,
    ) -> Option<BoardNetwork> {
        let (mut is_removed, mut backoff) = (false, BACKOFF);
        loop {
            let request = match waiting.pop_front() {
                Some(request) => request,
                None => tokio::select! {
                    request = requests.recv() => request?,
                    () = sleep(backoff.delay()), if !is_removed => {
                        is_removed = self.close().await.is_ok();
                        backoff.advance();
                        continue;
                    }
                },
            };
            if request.needs_board() {
                match start::open(self.config.clone()).await {
                    Ok(board) => {
                        waiting.push_front(request);
                        return Some(board);
                    }
                    Err(error) => request.answer(Err(error)),
                }
                continue;
            }
            let closes = matches!(request, Request::Close { .. });
            let mut result = Ok(());
            if !is_removed && (closes || matches!(request, Request::Vacate { .. })) {
                result = self.close().await;
                is_removed = result.is_ok();
                tell.send_replace(Arc::default());
            }
            request.answer(result);
            if closes {
                return None;
            }
        }
    }
}
