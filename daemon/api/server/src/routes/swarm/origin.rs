//! What the leader's review needs to know of a client's request.

use crate::Error;
use crate::roles::Client;
use crate::state::ApiState;
use controlapi::review::Origin;
use model::{AccessRole, ServiceSpec};
use spec::ReservedVolume;
use std::collections::BTreeMap;

/// The origin of a request for one service. Only a lesser role's volumes are worth a call to each board.
pub(super) async fn of_service(
    state: &ApiState,
    client: &Client,
    spec: Option<&ServiceSpec>,
) -> Result<Origin, Error> {
    let has_volumes = spec.is_some_and(|spec| spec.task_template.volumes().next().is_some());
    match has_volumes && client.role < AccessRole::Admin {
        true => with_volumes(state, client).await,
        false => Ok(Origin {
            role: client.role,
            ..Origin::default()
        }),
    }
}

/// An origin with the volumes that the boards have at this moment.
pub(super) async fn with_volumes(state: &ApiState, client: &Client) -> Result<Origin, Error> {
    let mut listed: BTreeMap<String, Option<ReservedVolume>> = BTreeMap::new();
    for one in Box::pin(state.containers.volumes()).await? {
        let reserved = ReservedVolume::of(&one.volume.name, one.volume.options.as_ref(), None);
        let known = listed.entry(one.volume.name).or_default();
        *known = known.take().or(reserved);
    }
    Ok(Origin {
        role: client.role,
        listed_volumes: Some(listed),
        ..Origin::default()
    })
}
