//! `/bramble/restores`: the plan for a restore. Docker has no such routes.
//!
//! The chooser is pure. This module answers its inquiries, and asks it again.

use crate::backend::backups::{BackupAction, BackupRequest};
use crate::peers::calls;
use crate::peers::proxy::forward_to_leader;
use crate::routes::ensure_store;
use crate::state::ApiState;
use crate::{Error, previous_release};
use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::routing::{post, put};
use axum::{Json, Router};
use controlapi::restores::{ContainerMounts, Findings, Inquiry, RestoreInput, Unplanned, choose, outlook};
use httpd::HttpError;
use httpd::body::{ExactJson, whole};
use management::{AppRecall, BackupListing, RestorePlan, RestoreSubject, RestoreWish};
use model::errdefs::Reason;
use model::settings::backup::{REPOSITORY, key_and_access};
use model::{BackupPlace, ClusterMark, Hidden, Secret, Snapshot};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The path by which boards ask the leader for a plan.
pub(crate) const CHOOSE_BACKUPS: &str = "/bramble/restores/choose";

/// The longest list of a repository's snapshots, in bytes.
const MAX_LISTING: usize = 256 << 20;
/// The inquiries of one choice. Each standalone container of an app may need one.
const MAX_INQUIRIES: usize = 256;

pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route(CHOOSE_BACKUPS, put(answer_board))
        .route("/bramble/restores/recall", post(recall))
        .layer(from_fn_with_state(state.clone(), forward_to_leader))
        .route("/bramble/restores/plan", put(answer_client))
        .layer(from_fn_with_state(state.clone(), ensure_store))
}

/// What the leader knows before a repository is listed.
pub(crate) struct Knowledge {
    pub input: RestoreInput,
    /// The secret of each place that is set up.
    pub secrets: BTreeMap<BackupPlace, Secret>,
    pub cluster: Option<ClusterMark>,
}

/// The leader that has the [`Knowledge`].
#[derive(Clone, Copy)]
enum Leader {
    ThisBoard,
    OfPreviousRelease,
}

async fn answer_client(
    State(state): State<ApiState>,
    ExactJson(mut wish): ExactJson<RestoreWish>,
) -> Result<Json<RestorePlan>, HttpError> {
    if let RestoreSubject::Volume(volume) = &mut wish.subject {
        let here = state.backend.facts().await.description.hostname;
        volume.fallback_board.get_or_insert(here);
    }

    let mut call = calls::plan_restore(&wish);
    let here = |_| Box::pin(plan(&state, Leader::ThisBoard, &wish));
    match state.peers().call_leader_or(&mut call, here).await {
        Err(error) if error.is(Reason::UnknownRoute) => Ok(Json(
            Box::pin(plan(&state, Leader::OfPreviousRelease, &wish)).await?,
        )),
        planned => Ok(Json(planned?)),
    }
}

async fn answer_board(
    State(state): State<ApiState>,
    ExactJson(wish): ExactJson<RestoreWish>,
) -> Result<Json<RestorePlan>, HttpError> {
    Ok(Json(plan_here(&state, &wish).await?))
}

async fn recall(
    State(state): State<ApiState>,
    ExactJson(wish): ExactJson<AppRecall>,
) -> Result<(), HttpError> {
    Ok(state.backend.recall_app(wish).await?)
}

/// The plan of this board, which leads.
pub(super) async fn plan_here(state: &ApiState, wish: &RestoreWish) -> Result<RestorePlan, Error> {
    Box::pin(plan(state, Leader::ThisBoard, wish)).await
}

async fn plan(state: &ApiState, leader: Leader, wish: &RestoreWish) -> Result<RestorePlan, Error> {
    let mut known = knowledge(state, leader).await?;
    let mut findings = Findings::default();

    for _ in 0..MAX_INQUIRIES {
        let inquiry = match choose(&known.input, &findings, wish) {
            Ok(mut plan) => {
                let questions = outlook::questions(&known.input, &plan);
                plan.notices
                    .extend(Box::pin(super::outlook::notices(state, questions)).await);
                return Ok(plan);
            }
            Err(Unplanned::Refused(error)) => return Err(error),
            Err(Unplanned::Needs(inquiry)) => inquiry,
        };

        match inquiry {
            Inquiry::Listing(place) => {
                findings.listings.insert(place, list(state, &known, place).await);
                // A listing may take minutes.
                known = knowledge(state, leader).await?;
            }
            Inquiry::Volume(name) => {
                let all = Box::pin(state.containers.volumes()).await?;
                let exists = containers::volumes::find(&all, &name).is_some();
                findings.volumes.insert(name, exists);
            }
            Inquiry::Mounts(name) => {
                let mounts = mounts_of(state, &name).await?;
                findings.mounts.insert(name, mounts);
            }
        }
    }

    Err(Error::Conflict(format!(
        "the app has more than {MAX_INQUIRIES} containers: restore its volumes with bramble restore --volume"
    )))
}

async fn knowledge(state: &ApiState, leader: Leader) -> Result<Knowledge, Error> {
    let view = match leader {
        Leader::ThisBoard => state.backend.view().await?,
        Leader::OfPreviousRelease => return Box::pin(previous_release::knowledge_for_restore(state)).await,
    };

    let secret = |place| Some((place, view.reveal_backup_secret(place)?));
    Ok(Knowledge {
        input: view.reveal_restore_input(),
        secrets: BackupPlace::ALL.into_iter().filter_map(secret).collect(),
        cluster: view.cluster().as_ref().map(ClusterMark::of),
    })
}

/// The last line of a job that lists a repository.
#[derive(Deserialize)]
struct Listed {
    aux: Vec<Snapshot>,
}

async fn list(state: &ApiState, known: &Knowledge, place: BackupPlace) -> Result<BackupListing, Error> {
    let secret = known.secrets.get(&place);
    let secret = secret.ok_or_else(|| Error::NotFound(place.missing().to_owned()))?;
    let (key, access) =
        key_and_access(&secret.spec).ok_or_else(|| Error::invalid("the backup secret contains no key"))?;
    let request = BackupRequest {
        repository: REPOSITORY.get(&secret.spec).unwrap_or_default(),
        key: Hidden::new(key),
        access: Hidden::new(access),
        action: BackupAction::List,
        ..BackupRequest::default()
    };

    let job = async { whole(state.backend.work_on_backups(request).await?, MAX_LISTING).await };
    let output = tokio::time::timeout(BackupListing::TIMEOUT, job).await;
    let output = output.map_err(|_| Error::Unavailable(BackupListing::TIMED_OUT.to_owned()))??;

    // Years of backups make megabytes of JSON.
    let parsed = tokio::task::spawn_blocking(move || {
        let last_line = output.trim_ascii_end().rsplit(|byte| *byte == b'\n').next();
        serde_json::from_slice::<Listed>(last_line.unwrap_or_default())
    });
    let listed = parsed.await.map_err(Error::internal)?;
    let listed = listed.map_err(|error| Error::Internal(format!("parsing the list of backups: {error}")))?;

    Ok(BackupListing::new(listed.aux, known.cluster.clone()))
}

async fn mounts_of(state: &ApiState, name: &str) -> Result<ContainerMounts, Error> {
    let container = state.containers.find(name).await?;
    let container = container.ok_or_else(|| Error::not_found(format!("container {name}")))?;

    let node = container.node.id.clone();
    let other_node = (!container.here).then_some(node.as_str());
    let status = state.containers.status(other_node, &container.id, 0).await?;

    Ok(ContainerMounts {
        node,
        mounts: status.mounts,
    })
}
