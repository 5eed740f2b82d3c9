//! The leader fetches app stores, and the other managers take its copies, so that a failover needs no store's server.

use crate::Backend;
use catalog::{Copies, Fetch, Fetches};
use containers::Cluster as _;
use controlapi::Request;
use controlapi::app_stores::{self, StoreChange};
use futures::{StreamExt as _, TryStreamExt as _};
use manager::Manager;
use model::{Backoff, Node, NodeRole, NodeState};
use node::loop_inputs::Inputs;
use server::Error;
use server::peers::{Target, calls};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

const TRANSFER_TIMEOUT: Duration = Duration::from_secs(300);
/// Between two looks for fetches that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(3600));

/// A board's part in app stores.
pub struct AppStores {
    /// The copies on its card.
    pub copies: Copies,
    /// Its fetches as a leader.
    pub fetches: Fetches,
    /// Admits one change of the copies at a time.
    turn: Mutex<()>,
    node: Arc<node::Node>,
}

impl AppStores {
    pub(crate) fn new(node: Arc<node::Node>) -> Self {
        Self {
            copies: Copies::new(&node.config.state_dir, &node.config.board_root),
            fetches: Fetches::default(),
            turn: Mutex::default(),
            node,
        }
    }

    /// On the leader, starts to fetch a store.
    pub fn fetch(self: &Arc<Self>, manager: Manager, name: String) {
        let stores = self.clone();
        let fetch = self.fetches.begin(&name);
        let mut managers = self.node.manager.clone();
        managers.mark_unchanged();

        tokio::spawn(async move {
            let error = tokio::select! {
                fetched = Box::pin(fetch_and_note(&stores, &manager, &name, &fetch)) => {
                    fetched.err().map(|error| error.to_string())
                }
                () = fetch.superseded.cancelled() => return,
                // The task must not keep an ended manager's store open.
                _ = managers.changed() => Some("the manager stopped during the fetch".to_owned()),
            };

            if let Some(error) = &error {
                tracing::warn!(store = %name, ?error, "failed to fetch an app store");
            }
            stores.fetches.end(&name, &fetch, error, Instant::now());
        });
    }
}

/// On the leader, starts the fetches that are due.
pub async fn poll(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let stores = &backend.app_stores;
    loop {
        let mut all = app_stores::all(&manager.store().view());
        let pause = (!all.is_empty()).then_some(POLL_INTERVAL);

        all.retain(|store| manager.leads() && stores.fetches.is_due(&store.name, Instant::now()));
        for store in all {
            stores.fetch(manager.clone(), store.name);
        }
        inputs.changed_or(pause).await;
    }
}

async fn fetch_and_note(
    stores: &AppStores,
    manager: &Manager,
    name: &str,
    fetch: &Fetch,
) -> Result<(), Error> {
    let _turn = stores.turn.lock().await;
    let store = app_stores::named(&manager.store().view(), name)?;
    let copy = stores
        .copies
        .fetch(&store, &fetch.received)
        .await
        .map_err(Error::internal)?;
    if store.copy.as_ref() == Some(&copy) {
        return Ok(());
    }
    let change = StoreChange::Fetched(store.spec, Box::new(copy));
    Box::pin(manager.submit(Request::AppStore(store.name, change))).await
}

/// Keeps exactly the copies that the list of stores names.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let mut retries = RETRIES;
    let mut wanted = wanted_revisions(&manager);
    loop {
        if Box::pin(reconcile(&backend, &manager, &mut wanted)).await {
            retries.reset();
            inputs.changed().await;
        } else {
            inputs.changed_or(Some(retries.advance())).await;
        }
    }
}

fn wanted_revisions(manager: &Manager) -> Vec<String> {
    let stores = app_stores::revisions(&manager.store().view());
    stores.into_iter().filter_map(|(_, revision)| revision).collect()
}

/// True if the board has all copies afterwards.
async fn reconcile(backend: &Backend, manager: &Manager, last_wanted: &mut Vec<String>) -> bool {
    let stores = &backend.app_stores;
    stores.fetches.retain(|| app_stores::all(&manager.store().view()));
    let _turn = stores.turn.lock().await;
    let wanted = wanted_revisions(manager);
    let mut has_all = true;
    for revision in &wanted {
        if stores.copies.intact(revision).await.is_none() {
            has_all &= take_from_managers(backend, revision).await;
        }
    }
    // Only after a change: the view at a start may lack the last commits, and so the name of the newest copy.
    if std::mem::replace(last_wanted, wanted.clone()) != wanted
        && let Err(error) = stores.copies.retain(wanted).await
    {
        tracing::warn!(%error, "failed to remove old copies of app stores");
    }
    has_all
}

async fn take_from_managers(backend: &Backend, revision: &str) -> bool {
    let mut others = backend.cluster.members().await.unwrap_or_default();
    others.retain(|node| {
        node.spec.role == NodeRole::Manager
            && node.status.state != NodeState::Down
            && !backend.cluster.is_me(node)
    });
    for node in &others {
        match timeout(TRANSFER_TIMEOUT, Box::pin(take_from(backend, node, revision))).await {
            Ok(Ok(received)) if received == revision => return true,
            outcome => {
                tracing::debug!(?outcome, board = %node.description.hostname, "got no copy of an app store")
            }
        }
    }
    false
}

async fn take_from(backend: &Backend, node: &Node, revision: &str) -> Result<String, Error> {
    let bytes = backend
        .cluster
        .peers()
        .call(Target::Node(node), calls::store_copy(revision))
        .await?;
    let bytes = bytes.map_err(io::Error::other).boxed();
    backend
        .app_stores
        .copies
        .receive(bytes)
        .await
        .map_err(Error::internal)
}
