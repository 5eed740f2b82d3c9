//! The creation of a container, which goes on when another manager is elected.
//!
//! ```text
//!  the leader is asked, and answers once the container is ready
//!    │ it goes away, or another manager leads
//!  the next leader is asked: it removes what the one before may have begun, and begins anew
//! ```
//! It begins anew as an earlier leader may still be about to remove what it began. Boards keep what they have pulled. What is to be removed
//! is known by ids that each request chooses: the name may be another container's by then.

use crate::Error;
use crate::backend::{Place, RegistryAuth};
use crate::forward::until_answered;
use crate::state::ApiState;
use containers::{ContainerCreateConfig, CreatedContainer};
use model::ServiceId;
use std::time::Duration;
use tokio::sync::oneshot;

/// At most so many leaders are asked: the container may be what brings them down.
const MOST_LEADERS: usize = 5;
/// Tries to clean up, and the time between them. After a power cut, a cluster is there again within these ten minutes.
const CLEANUP_TRIES: u32 = 600;
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// Has whoever leads create a container, which is ready to start then.
///
/// # Errors
/// Those of [`containers::Containers::create`], and 503 while nobody leads. Nothing is left then, nor if the client has gone: at once, or as
/// soon as somebody leads.
pub(super) async fn create(
    state: &ApiState,
    mut create: ContainerCreateConfig,
    auth: Option<RegistryAuth>,
) -> Result<CreatedContainer, Error> {
    let (mut reply, created) = oneshot::channel();
    let state = state.clone();
    tokio::spawn(async move {
        let answer = tokio::select! {
            answer = ask_leaders(&state, &mut create, auth.as_ref()) => Some(answer),
            () = reply.closed() => None,
        };
        let is_in_doubt = matches!(answer, None | Some(Err(Error::Unavailable(_))));
        if answer.is_some_and(|answer| reply.send(answer).is_ok()) && !is_in_doubt {
            // The client has the last container, or its leader refused it and has left nothing.
            create.services.pop();
        }
        // A leader that only this board lost sight of may have gone on with an earlier one.
        if !create.services.is_empty() {
            discard(&state, &create.services).await;
        }
    });
    let stopping = || Error::Unavailable("this board's daemon is stopping".to_owned());
    created.await.unwrap_or_else(|_| Err(stopping()))
}

/// Asks one leader after the other, until one answers that still leads.
async fn ask_leaders(
    state: &ApiState,
    create: &mut ContainerCreateConfig,
    auth: Option<&RegistryAuth>,
) -> Result<CreatedContainer, Error> {
    loop {
        let place = state.backend.place().await;
        if let Place::Nobody(error) = place {
            return Err(error);
        }
        create.services.push(ServiceId::generate(&mut rand::rng()));
        let (answer, is_replaced) = match place {
            Place::Here => ask_here(state, create, auth).await,
            _ => ask_elsewhere(state, create, auth).await,
        };
        if !is_replaced || create.services.len() == MOST_LEADERS {
            return answer;
        }
    }
}

/// The answer of this board, and true if another manager leads by now.
async fn ask_here(
    state: &ApiState,
    create: &ContainerCreateConfig,
    auth: Option<&RegistryAuth>,
) -> (Result<CreatedContainer, Error>, bool) {
    let answer = Box::pin(state.containers.create(create.clone(), auth.cloned())).await;
    let is_unavailable = matches!(answer, Err(Error::Unavailable(_)));
    let is_replaced = is_unavailable && state.backend.place().await == Place::Elsewhere;
    (answer, is_replaced)
}

/// The answer of the board that leads, and true if it had the request and went away, or if this board leads by now.
async fn ask_elsewhere(
    state: &ApiState,
    create: &ContainerCreateConfig,
    auth: Option<&RegistryAuth>,
) -> (Result<CreatedContainer, Error>, bool) {
    let ask = || state.backend.create_at_leader(create, auth);
    match until_answered(state, false, ask).await {
        (Ok(Some(answer)), _) => {
            if let Ok(created) = &answer {
                state.containers.wait_for(&created.id).await;
            }
            (answer, false)
        }
        (Ok(None), _) => (Err(Error::Unavailable("this board leads now".to_owned())), true),
        (Err(error), went_away) => (Err(error), went_away),
    }
}

/// Has whoever leads remove what is left of a creation.
async fn discard(state: &ApiState, services: &[ServiceId]) {
    for _ in 0..CLEANUP_TRIES {
        let discarded = match state.backend.place().await {
            Place::Here => state.backend.discard_containers(services).await,
            Place::Elsewhere => state.backend.discard_at_leader(services).await,
            Place::Nobody(error) => Err(error),
        };
        match discarded {
            Err(Error::Unavailable(_)) => tokio::time::sleep(CLEANUP_INTERVAL).await,
            // A leader of an earlier release knows no such call, nor these ids.
            _ => return,
        }
    }
    tracing::warn!("a container that nobody waits for may be left: docker ps -a shows it");
}
