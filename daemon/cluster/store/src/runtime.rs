//! openraft's view of tokio, in which Raft can have threads of its own.
//!
//! The daemon's other threads plan, and render what users ask for. A list of thousands of tasks takes a slow board a good part of a second:
//! with several at once, the other managers would miss their leader.

use openraft::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::TokioRuntime;
use std::future::Future;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// The runtime of Raft's tasks; that of whoever opens a store, if there is none.
static OWN: OnceLock<Handle> = OnceLock::new();

/// Gives the tasks of all stores that are opened from now on a runtime of their own. The first one stays.
pub fn set_runtime(runtime: Handle) {
    let _ = OWN.set(runtime);
}

/// Spawns a task of Raft's. Connections are served where they are made: those that other managers hear their leader by are made here.
pub(crate) fn spawn<T>(task: T) -> JoinHandle<T::Output>
where
    T: Future + Send + 'static,
    T::Output: Send + 'static,
{
    match OWN.get() {
        Some(runtime) => runtime.spawn(task),
        None => tokio::spawn(task),
    }
}

/// Largest message, in bytes: below what the wire carries.
pub(crate) const MAX_MESSAGE: usize = 3 << 20;
/// The time that another manager has for an answer to a heartbeat. openraft's 250 ms are too short: a follower answers once its card has the
/// entries, and a card that is being written to takes seconds for that.
const MIN_RPC_TIMEOUT: Duration = Duration::from_secs(2);
/// A message of so many bytes may take a second longer: over Wi-Fi, or to a board that is busy. If large entries had no more time than small
/// ones, a slow follower would never get past them.
const BYTES_PER_SECOND: usize = 256 << 10;

/// The time that another manager has for the answer to a message of `bytes`.
pub(crate) fn answer_timeout(bytes: usize) -> Duration {
    let seconds = u64::try_from(bytes / BYTES_PER_SECOND).unwrap_or(u64::MAX);
    MIN_RPC_TIMEOUT.saturating_add(Duration::from_secs(seconds))
}

/// tokio, with Raft's own threads.
#[derive(Debug)]
pub(crate) struct Runtime(Tokio);

type Tokio = TokioRuntime;

impl AsyncRuntime for Runtime {
    type JoinError = <Tokio as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <Tokio as AsyncRuntime>::Sleep;
    type Instant = <Tokio as AsyncRuntime>::Instant;
    type TimeoutError = <Tokio as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <Tokio as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <Tokio as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn new(threads: usize) -> Self {
        Self(Tokio::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout(duration, future)
    }

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Tokio::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        Tokio::sleep_until(deadline)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout_at(deadline, future)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        Tokio::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        Tokio::thread_rng()
    }
}
