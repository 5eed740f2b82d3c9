//! What a board does in place of a leader of the previous release, 5eaef471.

use crate::Error;
use crate::peers::{Target, calls};
use crate::routes::restores::Knowledge;
use crate::state::ApiState;
use controlapi::restores::{ReportedVolume, RestoreInput};
use management::places::PlaceStatus;
use model::{BackupPlace, Cluster, ClusterMark};
use std::collections::BTreeMap;
use std::sync::Arc;

/// That leader has no chooser of backups, so this board reads the chooser's input from the leader's lists.
pub(crate) async fn knowledge_for_restore(state: &ApiState) -> Result<Knowledge, Error> {
    let peers = state.peers();

    let mut secrets = BTreeMap::new();
    for place in BackupPlace::ALL {
        match peers.call(Target::Leader, calls::backup_place(place)).await {
            Ok(secret) => drop(secrets.insert(place, secret)),
            Err(error) if error.status() == 404 => {}
            Err(error) => return Err(error),
        }
    }
    let first = secrets.get(&BackupPlace::First);

    let replicated = peers.call(Target::Leader, calls::replicated_volumes()).await?;
    let replicated = replicated.into_iter().map(|state| ReportedVolume {
        volume: state.volume,
        reports: state.reports,
    });

    let input = RestoreInput {
        set_aside: Vec::new(),
        installed: std::collections::BTreeMap::new(),
        nodes: peers.call(Target::Leader, calls::nodes()).await?,
        apps: peers.call(Target::Leader, calls::apps()).await?,
        services: shared(peers.call(Target::Leader, calls::services()).await?),
        tasks: shared(peers.call(Target::Leader, calls::tasks()).await?),
        local_volumes: shared(peers.call(Target::Leader, calls::local_volumes()).await?),
        replicated_volumes: replicated.collect(),
        operations: shared(peers.call(Target::Leader, calls::operations()).await?),
        places: secrets.keys().copied().collect(),
        held: first
            .map(|secret| PlaceStatus::of_labels(&secret.spec).held)
            .unwrap_or_default(),
        accepts_facts: false,
    };

    let cluster: Cluster = peers.call(Target::Leader, calls::cluster()).await?;
    Ok(Knowledge {
        input,
        secrets,
        cluster: Some(ClusterMark::of(&cluster)),
    })
}

fn shared<T>(objects: Vec<T>) -> Vec<Arc<T>> {
    objects.into_iter().map(Arc::new).collect()
}
