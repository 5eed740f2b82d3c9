//! On the leader, compares installed apps with the catalog and the stores' copies on the card. Contacts no server, and stores nothing.

use client::ApiClient;
use management::App;
use manager::Manager;
use node::loop_inputs::Inputs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The pause after a failed comparison, as when a new leader lacks its copy of a store.
const RETRY_PAUSE: Duration = Duration::from_secs(20);

/// Compares an app again only when the app or a store has changed.
pub async fn follow(manager: Manager, mut inputs: Inputs, api: ApiClient) {
    let mut known: BTreeMap<String, (Arc<App>, Option<String>)> = BTreeMap::new();
    let mut stores = Vec::new();
    loop {
        if !manager.leads() {
            known.clear();
            inputs.changed().await;
            continue;
        }
        let view = manager.store().view();
        let mut previous = std::mem::take(&mut known);
        let revisions = controlapi::app_stores::revisions(&view);
        if revisions != stores {
            stores = revisions;
            previous.clear();
        }
        let installed: Vec<Arc<App>> = view.apps().cloned().collect();
        drop(view);
        let (mut newer, mut has_failed) = (BTreeMap::new(), false);
        for app in installed {
            let Some(management::AppVersion {
                number,
                origin: Some(origin),
                ..
            }) = &app.deployed
            else {
                continue;
            };
            let found = match previous
                .remove(&app.name)
                .filter(|(compared, _)| *compared == app)
            {
                Some((_, revision)) => Ok(revision),
                None => Box::pin(apps::upstream::newer_revision(&api, &app.name, origin)).await,
            };
            has_failed |= found.is_err();
            if let Ok(revision) = found {
                newer.extend(
                    revision
                        .clone()
                        .map(|revision| (app.name.clone(), (*number, revision))),
                );
                known.insert(app.name.clone(), (app, revision));
            }
        }
        manager.report_newer_files(newer);
        inputs.changed_or(has_failed.then_some(RETRY_PAUSE)).await;
    }
}
