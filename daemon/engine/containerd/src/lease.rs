//! Leases: containerd's garbage collector leaves alone what they hold.
//!
//! containerd could end them itself, but at a time of day: the clock of a board without a battery may jump by months in the midst of a pull. So
//! [`limit_ages`] deletes those that are left.

use crate::{Client, ignore_exists, ignore_not_found, status_error};
use containerd_client::services::v1::{CreateRequest, DeleteRequest, ListRequest};
use exec::Error;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::Status;

/// The time after which a lease is deleted, whoever may still need it.
pub(crate) const MAX_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// Between checks for leases that are too old.
const CHECK_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// When this daemon last created or found each of its leases, by their ids. Locked while one is created, or an old one deleted.
static CREATED: Mutex<BTreeMap<String, Instant>> = Mutex::const_new(BTreeMap::new());

/// Creates a lease, or finds it: then its age begins anew.
///
/// # Errors
/// If containerd can't be asked.
pub async fn create(client: &Client, id: &str) -> Result<(), Error> {
    let mut created = CREATED.lock().await;
    let request = CreateRequest {
        id: id.to_owned(),
        ..CreateRequest::default()
    };
    ignore_exists(client.leases().create(request).await).map_err(status_error("lease"))?;
    created.insert(id.to_owned(), Instant::now());
    Ok(())
}

/// Deletes old leases for as long as the daemon runs. Those of a daemon before this one are deleted by the first check: work that is tried again
/// has begun by then, and holds what it found.
pub async fn limit_ages(client: Client) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        if let Err(status) = delete_old(&client, Instant::now()).await {
            tracing::warn!(error = status.message(), "deleting old leases failed, retrying");
        }
    }
}

/// Deletes the leases that are too old, and those that this daemon has not created.
pub(crate) async fn delete_old(client: &Client, now: Instant) -> Result<(), Status> {
    let listed = client.leases().list(ListRequest::default()).await?;
    for lease in listed.into_inner().leases {
        let mut created = CREATED.lock().await;
        let since = created.get(&lease.id);
        if since.is_some_and(|since| now.duration_since(*since) < MAX_AGE) {
            continue;
        }
        created.remove(&lease.id);
        let request = DeleteRequest {
            id: lease.id,
            sync: false,
        };
        ignore_not_found(client.leases().delete(request).await)?;
    }
    Ok(())
}

/// Deletes a lease, if it is there. What nothing else holds is collected later. A lease that can't be deleted now is deleted by [`limit_ages`].
pub async fn delete(client: &Client, id: String) {
    CREATED.lock().await.remove(&id);
    let request = DeleteRequest { id, sync: false };
    if let Err(status) = ignore_not_found(client.leases().delete(request).await) {
        tracing::warn!(error = status.message(), "deleting a lease failed");
    }
}

/// A lease that is deleted with this, also if the work under it is broken off: whoever sends an archive may hang up in the midst of it, and
/// what has come by then would stay on the card for a day.
pub struct Lease {
    /// Empty once it is deleted.
    id: String,
    client: Client,
}

impl Lease {
    /// Creates one.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn new(client: &Client) -> Result<Self, Error> {
        let id = format!("bramble-{}", jiff::Timestamp::now().as_nanosecond());
        create(client, &id).await?;
        let client = client.with_lease(&id);
        Ok(Self { id, client })
    }

    /// containerd, with this lease.
    pub fn client(&self) -> &Client {
        &self.client
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let (client, id) = (self.client.clone(), std::mem::take(&mut self.id));
        // Without a runtime the daemon is ending, and the next one deletes the lease.
        if let Ok(runtime) = Handle::try_current()
            && !id.is_empty()
        {
            runtime.spawn(async move { delete(&client, id).await });
        }
    }
}

/// Does some work under a lease of its own, which holds all that the work makes until it is done.
///
/// # Errors
/// As the work; or if containerd can't be asked.
pub async fn with<T, E: From<Error>>(
    client: &Client,
    work: impl AsyncFnOnce(&Client) -> Result<T, E>,
) -> Result<T, E> {
    let mut lease = Lease::new(client).await?;
    let done = work(lease.client()).await;
    delete(client, lease.id.clone()).await;
    lease.id.clear();
    done
}
