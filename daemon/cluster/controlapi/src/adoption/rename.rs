//! Containers and networks of a board under names that are free in the cluster, and as those of its node.

use model::{NetworkId, NodeId, Placement, Service, Task};
use std::collections::BTreeMap;

/// So many bytes of a name stay if the board's name is appended: the longest has 255.
pub(super) const NAME: usize = 160;

/// A container as one of the node `me`. What it had of the routing mesh was another one's.
pub(super) fn moved(
    service: &Service,
    task: &Task,
    me: &NodeId,
    own: &BTreeMap<NetworkId, String>,
) -> (Service, Task) {
    let (mut service, mut task) = (service.clone(), task.clone());
    stay(&mut service.spec.task_template.placement, me);
    stay(&mut task.spec.placement, me);
    task.node_id = Some(me.clone());
    if let Some(given) = &mut service.endpoint.virtual_ips {
        given.retain(|given| given.network_id.as_ref().is_some_and(|id| own.contains_key(id)));
    }
    if let Some(held) = &mut task.networks_attachments {
        held.retain_mut(|held| match own.get(&held.network.id) {
            Some(name) => {
                held.network.spec.name.clone_from(name);
                true
            }
            None => false,
        });
    }
    (service, task)
}

fn stay(placement: &mut Option<Placement>, me: &NodeId) {
    let constraints = placement
        .get_or_insert_default()
        .constraints
        .get_or_insert_default();
    constraints.retain(|constraint| !constraint.starts_with("node.id=="));
    constraints.push(format!("node.id=={me}"));
}

/// Gives a container another name, as `other` has its own. In its networks it is found by the old one as well, where `other` isn't.
pub(super) fn rename(service: &mut Service, name: String, other: Option<&Service>) {
    let old = std::mem::replace(&mut service.spec.name, name);
    let taken = other.map(|other| other.spec.networks()).unwrap_or_default();
    let is_taken = |network: &str| taken.iter().any(|config| config.target() == network);
    let configs = service.spec.task_template.networks.iter_mut().flatten();
    for config in configs.filter(|config| !config.is_local() && !is_taken(config.target())) {
        let aliases = config.aliases.get_or_insert_default();
        if !aliases.contains(&old) {
            aliases.push(old.clone());
        }
    }
    if let Some(standalone) = &mut service.standalone {
        standalone.edition += 1;
    }
}

/// A name that is free: the wanted one, else with the board's name appended, and a number if need be.
pub(super) fn free_name(wanted: &str, board: &str, is_taken: impl Fn(&str) -> bool) -> String {
    if !is_taken(wanted) {
        return wanted.to_owned();
    }
    let mut name = wanted.to_owned();
    while name.len() > NAME {
        name.pop();
    }
    let fits = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    name.push('-');
    name.extend(board.chars().take(63).map(fits));
    let numbered = (2u64..).map(|number| format!("{name}-{number}"));
    let mut all = std::iter::once(name.clone()).chain(numbered);
    all.find(|name| !is_taken(name)).unwrap_or_default()
}
