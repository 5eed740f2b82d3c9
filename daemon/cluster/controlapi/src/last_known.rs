//! What a manager can tell from its own store while the cluster has no quorum.

use model::{KnownApp, LastKnown, NodeId, PortProtocol, Timestamp};
use state::View;
use std::collections::BTreeMap;

/// `voters`: the managers of the quorum, each with true if it answers.
pub fn of(view: &View, voters: &[(NodeId, bool)], now: Timestamp) -> LastKnown {
    let name = |id: &NodeId| {
        view.node(id)
            .map_or_else(|| id.to_string(), |node| node.description.hostname.clone())
    };
    let routes = crate::certificates::status(view, now).routes;
    let mut apps: BTreeMap<&str, KnownApp> = BTreeMap::new();
    for service in view
        .services()
        .filter(|service| !management::is_of_rehearsal(service.app()))
    {
        let app = apps.entry(service.app()).or_default();
        let tasks = view.tasks_of_service(&service.id).filter(|task| task.is_wanted());
        app.boards
            .extend(tasks.filter_map(|task| task.node_id.as_ref()).map(name));
        app.boards.sort();
        app.boards.dedup();
        app.routes.extend(
            routes
                .iter()
                .filter(|route| route.service_id == service.id)
                .cloned(),
        );
        let ports = service.endpoint.ports.iter().flatten();
        let ports = ports
            .filter(|port| port.is_of_mesh() && port.protocol.is_none_or(|one| one == PortProtocol::Tcp));
        app.ports
            .extend(ports.filter_map(|port| Some((port.published_port?, port.target_port))));
    }
    let named = |(name, app): (&str, KnownApp)| KnownApp {
        name: name.to_owned(),
        ..app
    };
    LastKnown {
        apps: apps.into_iter().map(named).collect(),
        ..LastKnown::of_managers(voters.iter().map(|(id, answers)| (name(id), *answers)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_needs_more_than_half_of_the_managers() {
        for (all, answering, needed) in [(3, 1, 1), (5, 1, 2), (2, 1, 1), (3, 2, 0)] {
            let voters: Vec<_> = (0..all)
                .map(|at| (format!("n{at}").into(), at < answering))
                .collect();
            let known = of(&View::default(), &voters, Timestamp::UNIX_EPOCH);
            assert_eq!((known.missing.len(), known.needed), (all - answering, needed));
        }
    }
}
