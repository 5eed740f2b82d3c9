//! Steps of operations that the leader performs itself, by requests to its store.

use crate::review::{Origin, Way};
use crate::services::ServiceRequest;
use crate::{ClusterView, Request};
use management::{Action, Operation, rehearsal_name};
use model::NetworkId;
use model::errdefs::Error;

/// The requests that are still to be made: an earlier leader may have made some.
///
/// # Errors
/// If the step is one for a board.
pub fn requests(
    cluster: &ClusterView,
    operation: &Operation,
    action: &Action,
) -> Result<Vec<Request>, Error> {
    let (view, rehearsal) = (&cluster.view, rehearsal_name(&operation.id));
    let network = view.networks().find(|network| network.spec.name == rehearsal);
    Ok(match action {
        Action::CreateReplicated(id, spec) => vec![Request::CreateVolume(id.clone(), spec.clone())],
        Action::RemoveReplicated(id) => vec![Request::RemoveVolume(id.clone())],
        Action::RemoveApp(spec) => crate::app_removal::requests(view, spec),
        Action::RemoveNodes(ids) => {
            let down = ids
                .iter()
                .filter(|id| view.node(id).is_some() && cluster.reports.is_down(id));
            down.map(|id| Request::RemoveNode {
                id: id.clone(),
                force: true,
            })
            .collect()
        }
        Action::StartRehearsal => {
            let copy = cluster
                .rehearsal_copy(operation)
                .ok_or_else(|| Error::invalid("the operation is no rehearsal"))?;
            let create =
                Request::CreateNetwork(NetworkId::from(operation.id.as_str()), Box::new(copy.network));
            let services = copy
                .services
                .into_iter()
                .filter(|(spec, _)| view.service_named(&spec.name).is_none());
            let services = services.map(|(spec, registry_auth)| {
                Request::CreateService(Box::new(ServiceRequest {
                    spec,
                    registry_auth,
                    standalone: None,
                    node: None,
                    id: None,
                    origin: Origin::admin(Way::Cluster),
                }))
            });
            network
                .is_none()
                .then_some(create)
                .into_iter()
                .chain(services)
                .collect()
        }
        Action::EndRehearsal => {
            let services = view.services().filter(|service| service.app() == rehearsal);
            let services = services
                .map(|service| Request::RemoveService(service.id.clone(), Origin::admin(Way::Cluster)));
            services
                .chain(network.map(|network| Request::RemoveNetwork(network.id.clone())))
                .collect()
        }
        other => {
            return Err(Error::Invalid(format!(
                "step {other:?} must run on a board, not on the leader"
            )));
        }
    })
}
