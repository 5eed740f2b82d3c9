//! The loop of one task's gate: holds queued packets until [`netstate::gate`] lets them pass.

use std::{
    collections::{BTreeSet, VecDeque},
    future::pending,
    io,
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use exec::{GateState, Traffic};
use model::TaskId;
use netstate::gate::{self, OUTSIDE_QUEUE, Port, Wait};
use nftables::{QueuedPacket, Queues};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, sleep, sleep_until},
};

use crate::{Error, kernel};

/// Beyond this number the oldest packet is dropped, and its client retransmits. The kernel's own limit is 1,024.
const MAX_HELD: usize = 512;
/// The time that a program gets to listen after its gate has opened.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(120);
/// The kernel reports no new listeners, so the gate polls: often while a packet waits for a listener, else seldom.
const FAST_POLL: Duration = Duration::from_millis(100);
const SLOW_POLL: Duration = Duration::from_secs(2);

pub type Reply<T> = oneshot::Sender<Result<T, Error>>;

pub enum Request {
    Measure {
        app: BTreeSet<IpAddr>,
        reply: Reply<Traffic>,
    },
    Set {
        state: GateState,
        reply: Reply<()>,
    },
}

struct Held {
    packet: QueuedPacket,
    since: Instant,
}

pub struct Gate {
    task: TaskId,
    namespace: PathBuf,
    requested: watch::Sender<BTreeSet<TaskId>>,
    /// The app's addresses in the packet filter, if they are known.
    app: Option<BTreeSet<IpAddr>>,
    /// None once the gate is open and the program listens: then no packet is queued.
    state: Option<GateState>,
    state_since: Instant,
    /// Stays bound in an open gate, because packets may be on their way to a queue when its rule is removed.
    queues: Option<Queues>,
    held: VecDeque<Held>,
    listening: BTreeSet<Port>,
    listening_before_sleep: BTreeSet<Port>,
    polled_at: Instant,
}

impl Gate {
    /// Starts the loop, which ends with the last sender and leaves the packet filter as it is.
    pub fn spawn(
        task: TaskId,
        namespace: PathBuf,
        requested: watch::Sender<BTreeSet<TaskId>>,
    ) -> mpsc::Sender<Request> {
        let gate = Self {
            task,
            namespace,
            requested,
            app: None,
            state: None,
            state_since: Instant::now(),
            queues: None,
            held: VecDeque::new(),
            listening: BTreeSet::new(),
            listening_before_sleep: BTreeSet::new(),
            polled_at: Instant::now(),
        };
        let (sender, requests) = mpsc::channel(1);
        tokio::spawn(gate.run(requests));
        sender
    }

    async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        loop {
            let poll_at = self.next_poll();
            tokio::select! {
                request = requests.recv() => match request {
                    Some(request) => self.answer(request).await,
                    None => break,
                },
                packet = next_packet(self.queues.as_mut()) => match packet {
                    Ok(packet) => self.held.push_back(Held { packet, since: Instant::now() }),
                    Err(error) => {
                        tracing::warn!(task = %self.task, %error, "reading a sleeping task's packets failed, retrying");
                        sleep(SLOW_POLL).await;
                    }
                },
                () = sleep_until(poll_at.unwrap_or_else(Instant::now)), if poll_at.is_some() => {
                    if let Err(error) = self.poll().await {
                        tracing::warn!(task = %self.task, %error, "opening a waking task's gate failed, retrying");
                        self.polled_at += SLOW_POLL;
                    }
                }
            }
            self.release();
        }
        self.announce(false);
        if let Some(queues) = self.queues {
            queues.close();
        }
    }

    async fn answer(&mut self, request: Request) {
        match request {
            Request::Measure { app, reply } => drop(reply.send(self.measure(app).await)),
            Request::Set { state, reply } => {
                let result = self.set(state).await;
                // Before the reply: the caller may ask for waiting clients immediately.
                self.release();
                drop(reply.send(result));
            }
        }
    }

    /// None if the namespace has no gate.
    async fn counter(&self) -> Result<Option<u64>, Error> {
        Ok(nftables::counted_packets(&self.namespace, gate::TABLE, gate::COUNTER).await?)
    }

    /// Returns the counter. An earlier daemon's table is kept, because its gate may be closed.
    async fn ensure_table(&mut self) -> Result<u64, Error> {
        if let Some(packets) = self.counter().await? {
            return Ok(packets);
        }
        (self.app, self.state) = (None, None);
        nftables::apply(Some(&self.namespace), None, &gate::table()).await?;
        Ok(0)
    }

    async fn measure(&mut self, app: BTreeSet<IpAddr>) -> Result<Traffic, Error> {
        let packets = self.ensure_table().await?;
        if self.app.as_ref() != Some(&app) {
            nftables::by_nft(Some(&self.namespace), &gate::address_script(&app)).await?;
            self.app = Some(app.clone());
        }

        let sockets = kernel::gate::sockets(&self.namespace, app).await?;
        Ok(Traffic {
            packets,
            own_packets: own_packets(&self.namespace).await?,
            servers: sockets.servers,
            connections: sockets.connections,
        })
    }

    async fn set(&mut self, state: GateState) -> Result<(), Error> {
        if self.state == Some(state) {
            return Ok(());
        }
        if self.state.is_none() && state == GateState::Open {
            return self.stop_queueing().await;
        }
        self.ensure_table().await?;
        if self.queues.is_none() {
            self.queues = Some(kernel::gate::bind(&self.namespace).await?);
        }
        if state == GateState::Closed {
            self.listening_before_sleep = self.listeners().await?;
        }
        kernel::gate::set_queueing(&self.namespace, Some(state)).await?;
        self.listening.clear();
        (self.state, self.state_since) = (Some(state), Instant::now());
        Ok(())
    }

    async fn stop_queueing(&mut self) -> Result<(), Error> {
        if self.counter().await?.is_some() {
            kernel::gate::set_queueing(&self.namespace, None).await?;
        }
        self.state = None;
        Ok(())
    }

    async fn listeners(&self) -> Result<BTreeSet<Port>, Error> {
        Ok(kernel::gate::sockets(&self.namespace, BTreeSet::new())
            .await?
            .listening)
    }

    fn next_poll(&self) -> Option<Instant> {
        if self
            .held
            .iter()
            .any(|held| self.waits_for(held) == Wait::Listener)
        {
            return Some(self.polled_at + FAST_POLL);
        }
        (self.state == Some(GateState::Open)).then(|| self.polled_at + SLOW_POLL)
    }

    async fn poll(&mut self) -> Result<(), Error> {
        self.polled_at = Instant::now();
        self.listening = self.listeners().await?;
        self.release();
        let is_ready =
            self.held.is_empty() && gate::listens_again(&self.listening_before_sleep, &self.listening);
        if self.state == Some(GateState::Open) && (is_ready || self.state_since.elapsed() >= LISTEN_TIMEOUT) {
            self.stop_queueing().await?;
        }
        Ok(())
    }

    fn waits_for(&self, Held { packet, since }: &Held) -> Wait {
        match self.state {
            // A packet for an unused port would cancel every attempt to sleep, and each attempt restarts the gate's own timeout.
            Some(GateState::Open) if since.elapsed() >= LISTEN_TIMEOUT => Wait::Nothing,
            Some(state) => gate::waits_for(state, &self.listening, packet.queue, &packet.head),
            None => Wait::Nothing,
        }
    }

    /// Accepts the packets that may pass, in the order of their arrival.
    fn release(&mut self) {
        let Some(queues) = &self.queues else {
            return;
        };
        for held in std::mem::take(&mut self.held) {
            match self.waits_for(&held) {
                Wait::Nothing => queues.accept(&held.packet),
                Wait::Listener | Wait::State => self.held.push_back(held),
            }
        }
        let excess = self.held.len().saturating_sub(MAX_HELD);
        for held in self.held.drain(..excess) {
            queues.discard(&held.packet);
        }
        let has_client = self.held.iter().any(|held| held.packet.queue == OUTSIDE_QUEUE);
        self.announce(has_client && self.state != Some(GateState::Open));
    }

    fn announce(&self, is_requested: bool) {
        self.requested.send_if_modified(|all| match is_requested {
            true => all.insert(self.task.clone()),
            false => all.remove(&self.task),
        });
    }
}

/// The table of the previous release has no such counter, and counts these packets as clients'.
pub async fn own_packets(namespace: &Path) -> Result<u64, Error> {
    let counted = nftables::counted_packets(namespace, gate::TABLE, gate::OWN_COUNTER).await?;
    Ok(counted.unwrap_or_default())
}

async fn next_packet(queues: Option<&mut Queues>) -> io::Result<QueuedPacket> {
    match queues {
        Some(queues) => queues.receive().await,
        None => pending().await,
    }
}
