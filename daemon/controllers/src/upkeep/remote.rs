//! On the leader, records the devices' contacts, and keeps the public name's address current at the DNS provider.

use crate::Backend;
use crate::access::remote::contacts_of_holder;
use controlapi::Request;
use controlapi::remote::{self, DynamicDns, RemoteChange};
use manager::Manager;
use model::remote::AddressRecord;
use model::{Backoff, Timestamp};
use node::loop_inputs::Inputs;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

/// Between two questions for the devices' contacts, which a holder loses with its power.
const CONTACTS_INTERVAL: Duration = Duration::from_secs(60);
/// Between two questions for the home's address.
const ADDRESS_INTERVAL: Duration = Duration::from_secs(120);
/// Between two checks whether this manager has become the leader.
const FOLLOWER_INTERVAL: Duration = Duration::from_secs(5);
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(600));

/// Stores the contacts that the holder of the floating address reports.
pub async fn note_contacts(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    loop {
        let has_devices = !remote::devices(&manager.store().view()).is_empty();
        inputs.changed_or(has_devices.then_some(CONTACTS_INTERVAL)).await;
        if has_devices && manager.leads() {
            let contacts = Box::pin(contacts_of_holder(&backend.cluster))
                .await
                .unwrap_or_default();
            record(&manager, RemoteChange::Contacts(contacts)).await;
        }
    }
}

/// Updates the record whenever the home's address or the settings have changed.
pub async fn follow_address(_: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let (mut published, mut backoff) = (None, BACKOFF);
    loop {
        let pause = match remote::dynamic_dns(&manager.store().view()) {
            Some(job) if manager.leads() => {
                let known = published
                    .take()
                    .filter(|(known, _)| *known == job)
                    .map(|(_, address)| address);
                let outcome = Box::pin(publish(&job, known)).await;
                let (name, address) = (job.name.clone(), outcome.as_ref().ok().copied());
                let error = outcome.err().map(|error| error.message);
                record(
                    &manager,
                    RemoteChange::Record(AddressRecord { name, address, error }),
                )
                .await;
                published = address.map(|address| (job, address));
                if published.is_some() {
                    backoff.reset();
                }
                Some(address.map_or_else(|| backoff.advance(), |_| ADDRESS_INTERVAL))
            }
            job => {
                published = None;
                job.map(|_| FOLLOWER_INTERVAL)
            }
        };
        inputs.changed_or(pause).await;
    }
}

/// Gives the provider the home's address, unless that is the `known` one. Returns the address.
async fn publish(job: &DynamicDns, known: Option<Ipv4Addr>) -> Result<Ipv4Addr, acme::Error> {
    let client = acme::Client::new(&job.acme).await?;
    let address = client.public_address(&job.address_url).await?;
    if known != Some(address) {
        client.set_address(&job.name, address).await?;
        tracing::info!(name = job.name, %address, "updated the public name's address");
    }
    Ok(address)
}

/// Commits a change, unless it changes nothing. A failure is harmless: the next pass has the same change.
async fn record(manager: &Manager, change: RemoteChange) {
    let decided = change
        .clone()
        .decide(&manager.store().view(), Timestamp::now(), &mut rand::rng());
    if decided.is_ok_and(|transaction| !transaction.is_empty())
        && let Err(error) = Box::pin(manager.submit(Request::Remote(change))).await
    {
        tracing::debug!(%error, "recording contacts or the public address failed");
    }
}
