//! Requests, and those that are carried out together: the longest run of waiting requests in which no task is named twice.

use std::{
    collections::{BTreeSet, HashSet, VecDeque},
    net::Ipv4Addr,
    sync::Arc,
};

use exec::{NetworkFailure, Sandbox, SandboxOptions};
use model::network_map::NetworkMap;
use model::route::ProxyPorts;
use model::{Subnet, TaskId};
use tokio::sync::oneshot;

use crate::Error;

/// The sender of an answer without content.
pub type Done = oneshot::Sender<Result<(), Error>>;

/// One call of the handle.
pub enum Request {
    /// Attach a task.
    Attach {
        /// The network that it is to have.
        options: SandboxOptions,
        /// The network that it got.
        reply: oneshot::Sender<Result<Sandbox, Error>>,
    },
    /// Detach a task.
    Detach {
        /// The task.
        task: TaskId,
        /// The result.
        reply: Done,
    },
    /// Apply a network map to this board.
    Apply {
        /// The managers' map.
        network_map: Arc<NetworkMap>,
        /// The parts of it that the board can't have.
        reply: oneshot::Sender<Result<Vec<NetworkFailure>, Error>>,
    },
    /// Look at the board's LAN, which may be another than before.
    ReconcileLan {
        /// Addresses at which other boards were looked for in vain.
        unreached: BTreeSet<Ipv4Addr>,
        /// The networks whose addresses it has.
        reply: oneshot::Sender<Result<Vec<(String, Subnet)>, Error>>,
    },
    /// Redirect ports 80 and 443 to the routes' proxy, or stop that.
    SetProxy {
        /// The proxy's ports.
        ports: Option<ProxyPorts>,
        /// The result.
        reply: Done,
    },
    /// Pass calls to the floating address on.
    SetFloating {
        /// The address.
        address: Option<Ipv4Addr>,
        /// The result.
        reply: Done,
    },
    /// Limit the size of packets to another board.
    SetPathMtu {
        /// The board's address.
        to: Ipv4Addr,
        /// In bytes.
        mtu: u32,
        /// The result.
        reply: Done,
    },
    /// Detach all but some.
    Retain {
        /// Tasks that may stay.
        keep: HashSet<TaskId>,
        /// The result.
        reply: Done,
    },
    /// Remove everything until somebody needs it again.
    Vacate {
        /// The result.
        reply: Done,
    },
    /// Remove everything.
    Close {
        /// The result.
        reply: Done,
    },
}

impl Request {
    /// The task that it is about; none if it is about all.
    fn task(&self) -> Option<&TaskId> {
        match self {
            Request::Attach { options, .. } => Some(&options.task),
            Request::Detach { task, .. } => Some(task),
            Request::Apply { .. }
            | Request::ReconcileLan { .. }
            | Request::SetProxy { .. }
            | Request::SetFloating { .. }
            | Request::SetPathMtu { .. }
            | Request::Retain { .. }
            | Request::Vacate { .. }
            | Request::Close { .. } => None,
        }
    }

    /// True if a board that has nothing must be made ready for it.
    pub fn needs_board(&self) -> bool {
        match self {
            Request::Attach { .. } => true,
            Request::Apply { network_map, .. } => {
                !network_map.networks.is_empty() || !network_map.ports.is_empty()
            }
            _ => false,
        }
    }

    /// Says that it is done, or why not.
    pub fn answer(self, result: Result<(), Error>) {
        // Who asked may have gone away.
        match self {
            Request::Attach { reply, .. } => drop(reply.send(Err(result.err().unwrap_or(Error::Closed)))),
            Request::ReconcileLan { reply, .. } => drop(reply.send(result.map(|()| Vec::new()))),
            Request::Apply { reply, .. } => drop(reply.send(result.map(|()| Vec::new()))),
            Request::Detach { reply, .. }
            | Request::SetProxy { reply, .. }
            | Request::SetFloating { reply, .. }
            | Request::SetPathMtu { reply, .. }
            | Request::Retain { reply, .. }
            | Request::Vacate { reply }
            | Request::Close { reply } => drop(reply.send(result)),
        }
    }
}

/// Takes the next batch from the front. What is about all tasks is a batch of its own. Order is kept.
pub fn next(waiting: &mut VecDeque<Request>) -> Vec<Request> {
    let mut batch: Vec<Request> = Vec::new();
    let mut named = HashSet::new();
    while let Some(request) = waiting.front() {
        let fits = match request.task() {
            Some(task) => named.insert(task.clone()),
            None => batch.is_empty(),
        };
        if !fits {
            break;
        }
        let alone = request.task().is_none();
        batch.extend(waiting.pop_front());
        if alone {
            break;
        }
    }
    batch
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(text: &str) -> Request {
        match text.split_at(1) {
            ("+", task) => Request::Attach {
                options: SandboxOptions {
                    task: task.into(),
                    host_ports: Vec::new(),
                    ..SandboxOptions::default()
                },
                reply: oneshot::channel().0,
            },
            ("-", task) => Request::Detach {
                task: task.into(),
                reply: oneshot::channel().0,
            },
            _ => Request::Close {
                reply: oneshot::channel().0,
            },
        }
    }

    #[test]
    fn no_task_is_twice_in_a_batch_and_order_is_kept() {
        let mut waiting: VecDeque<Request> = ["+a", "+b", "-c", "-a", "+a", "*", "+d"]
            .into_iter()
            .map(request)
            .collect();
        let mut sizes = Vec::new();
        while !waiting.is_empty() {
            sizes.push(next(&mut waiting).len());
        }
        assert_eq!(sizes, [3, 1, 1, 1, 1]);
    }
}
