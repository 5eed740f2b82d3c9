//! The state that the daemon brings the names process to, sent as the change from what it sent before on the same connection. Pure.
//!
//! The law: a change from one state to another, applied to the one, gives the other. A new connection begins with the empty state, so
//! its first message is whole, whatever the process did before.

use std::{collections::BTreeMap, net::Ipv4Addr, path::PathBuf, sync::Arc};

use model::TaskId;
use model::network_map::{NetworkMap, NetworkMapChange};
use model::route::RouteNames;
use serde::{Deserialize, Serialize};

use crate::zone::TaskDns;

/// All that the process is to know.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct State {
    /// The board's networks; none as long as the daemon has not received them: what the process knows then stays.
    pub network_map: Option<Arc<NetworkMap>>,
    /// The routes' names; none until the daemon has some.
    pub routes: Option<Arc<RouteNames>>,
    /// The tasks to answer; nobody else.
    pub tasks: BTreeMap<TaskId, Arc<Task>>,
}

/// A task that is to be answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Task {
    /// The namespace that it asks in.
    pub namespace: TaskNamespace,
    /// Its own part of the answers.
    pub dns: TaskDns,
}

/// The namespace that a task asks in, and the board's servers for names of the world. Another one means other sockets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskNamespace {
    /// Its place.
    pub path: PathBuf,
    /// The namespace's own number: a task that was detached and attached again has another one at the same place.
    pub inode: u64,
    /// The board's address on the namespace's bridge.
    pub gateway: Ipv4Addr,
    /// The board's `resolv.conf`.
    pub resolv_conf: PathBuf,
}

/// The change between two states.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct StateChange {
    /// None if the networks are the same, or not known.
    network_map: Option<NetworkMapChange>,
    /// None if the routes' names are the same, or not known.
    routes: Option<Arc<RouteNames>>,
    /// Tasks that are new, or other than before.
    tasks: BTreeMap<TaskId, Arc<Task>>,
    /// Tasks that are no more.
    gone: Vec<TaskId>,
}

/// The outcome of a change, once all is done that can be: no socket is left of a task that is not wanted any more.
#[derive(Debug, Serialize, Deserialize)]
pub struct Answer {
    /// Tasks that are not served, and the reasons.
    pub failed: BTreeMap<TaskId, String>,
}

impl StateChange {
    /// The change from one state to another.
    pub fn between(before: &State, after: &State) -> Self {
        let known = |network_map: &Arc<NetworkMap>| {
            let same = |before: &Arc<NetworkMap>| Arc::ptr_eq(before, network_map) || before == network_map;
            before.network_map.as_ref().is_some_and(same)
        };
        let map = after
            .network_map
            .as_ref()
            .filter(|network_map| !known(network_map));
        let other = |(id, task): &(&TaskId, &Arc<Task>)| before.tasks.get(*id) != Some(*task);
        let tasks = after.tasks.iter().filter(other);
        let gone = before.tasks.keys().filter(|id| !after.tasks.contains_key(*id));
        StateChange {
            network_map: map.map(|network_map| {
                let nothing = NetworkMap::default();
                NetworkMapChange::between(before.network_map.as_deref().unwrap_or(&nothing), network_map)
            }),
            tasks: tasks.map(|(id, task)| (id.clone(), task.clone())).collect(),
            routes: after.routes.clone().filter(|_| after.routes != before.routes),
            gone: gone.cloned().collect(),
        }
    }

    /// The state that it makes of the one before.
    pub fn apply(self, mut before: State) -> State {
        if let Some(change) = self.network_map {
            let known = before.network_map.unwrap_or_default();
            before.network_map = Some(Arc::new(change.apply(&known)));
        }
        before.routes = self.routes.or(before.routes);
        before.tasks.retain(|id, _| !self.gone.contains(id));
        before.tasks.extend(self.tasks);
        before
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn task(number: u8) -> Arc<Task> {
        Arc::new(Task {
            namespace: TaskNamespace {
                path: "/run/t".into(),
                inode: u64::from(number % 2),
                gateway: Ipv4Addr::new(172, 30, 0, 1),
                resolv_conf: "/etc/resolv.conf".into(),
            },
            dns: TaskDns {
                hostname: format!("h{number}"),
                address: Ipv4Addr::new(172, 30, 0, number),
                places: Vec::new(),
                in_bridge: false,
                on_lan: None,
                resolvers: Vec::new(),
                links: Vec::new(),
            },
        })
    }

    fn any_state() -> impl Strategy<Value = State> {
        let tasks = proptest::collection::btree_map(0..6_u8, 0..4_u8, 0..6);
        (proptest::option::of(0..3_u64), tasks).prop_map(|(number, tasks)| State {
            routes: Some(Arc::new(RouteNames {
                names: number.iter().map(u64::to_string).collect(),
                floating: None,
            })),
            network_map: number.map(|number| {
                Arc::new(NetworkMap {
                    number,
                    ..NetworkMap::default()
                })
            }),
            tasks: tasks
                .into_iter()
                .map(|(id, number)| (format!("t{id}").as_str().into(), task(number)))
                .collect(),
        })
    }

    proptest! {
        #[test]
        fn a_change_applied_to_the_one_gives_the_other(before in any_state(), after in any_state()) {
            let sent = serde_json::to_vec(&StateChange::between(&before, &after)).unwrap();
            let received: StateChange = serde_json::from_slice(&sent).unwrap();
            let expected = State { network_map: after.network_map.clone().or(before.network_map.clone()), ..after };
            prop_assert_eq!(received.apply(before), expected);
        }
    }

    #[test]
    fn a_change_of_one_task_is_sent_alone() {
        let all = |odd: u8| State {
            routes: None,
            network_map: Some(Arc::default()),
            tasks: (0..200)
                .map(|n| {
                    (
                        format!("t{n}").as_str().into(),
                        task(if n == 7 { odd } else { 0 }),
                    )
                })
                .collect(),
        };
        let change = StateChange::between(&all(0), &all(1));
        assert!(change.network_map.is_none() && change.gone.is_empty());
        assert_eq!(change.tasks.len(), 1);
    }
}
