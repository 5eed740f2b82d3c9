//! etcd, by its v3 API: an entry is a key with a lease.
//!
//! A client has one connection and never reconnects: the supervisor makes a new client. The watch starts at the current revision and only
//! triggers a new read, so neither compaction nor an emptied server, whose revision went back, needs handling.

use crate::dial::{self, Connection, MAX_ANSWER};
use crate::{Entries, Error, HostPort, MAX_ENTRIES, Source, Store};
use async_trait::async_trait;
use etcd_client::{
    Channel, Client, ConnectOptions, GetOptions, KvClient, LeaseClient, PutOptions, WatchClient,
    WatchOptions, WatchResponse,
};
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;
use tonic::Code;
use tonic::transport::Endpoint;

/// Between HTTP/2 pings, which detect a silent server. etcd disconnects clients that ping more often than every 5 s.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// The number of pending watch events that share one read.
const BATCH: usize = 256;

/// Connects to the first endpoint that has a leader and lets this client read.
pub(crate) async fn connect(store: &Store) -> Result<Box<dyn Source>, Error> {
    let tls = dial::tls_of(store, Some(b"h2")).await?;
    let mut attempts = Vec::new();
    for server in &store.endpoints {
        attempts.push(dial::in_time(server, Etcd::open(store, server, tls.as_ref()).boxed()).boxed());
    }
    Ok(Box::new(dial::first_success(attempts).await?))
}

struct Etcd {
    folder: Folder,
    leases: LeaseClient,
    watches: WatchClient,
    ttl: i64,
    lease: Option<i64>,
}

/// The keys with the entries, on one server.
#[derive(Clone)]
struct Folder {
    kv: KvClient,
    server: HostPort,
    /// Ends with a slash.
    prefix: String,
}

impl Etcd {
    async fn open(store: &Store, server: &HostPort, tls: Option<&Arc<ClientConfig>>) -> Result<Self, Error> {
        let has_tls = tls.is_some();
        let broken = |error: &(dyn std::error::Error + 'static)| {
            let why = dial::handshake_cause(error, has_tls);
            Error(format!("can't talk to etcd at {server}: {why}"))
        };
        let connection = dial::open(server, tls).await?;
        let channel = channel(server, connection, has_tls).await;
        let channel = Channel::Tonic(channel.map_err(|error| broken(&error))?);
        let prefix = format!("{}/", store.path);
        let client = sign_in(channel, store, &prefix)
            .await
            .map_err(|error| match &error {
                etcd_client::Error::GRpcStatus(status) if status.source().is_some() => broken(status),
                _ => failed(server, &format!("read {prefix}"), &error),
            })?;
        Ok(Self {
            folder: Folder {
                kv: client.kv_client().max_decoding_message_size(MAX_ANSWER),
                server: server.clone(),
                prefix,
            },
            leases: client.lease_client(),
            watches: client.watch_client().max_decoding_message_size(MAX_ANSWER),
            ttl: store.ttl.as_secs_f64().ceil() as i64,
            lease: None,
        })
    }

    /// Renews the lease, or takes a new one if it has expired.
    async fn renew_lease(&mut self) -> Result<i64, etcd_client::Error> {
        if let Some(lease) = self.lease {
            match self.leases.keep_alive(lease).await {
                Ok(_) => return Ok(lease),
                Err(etcd_client::Error::LeaseKeepAliveError(_)) => {}
                Err(error) => return Err(error),
            }
        }
        let granted = self.leases.grant(self.ttl, None).await?;
        Ok(*self.lease.insert(granted.id()))
    }

    async fn write(&mut self, key: &str, value: &str) -> Result<(), etcd_client::Error> {
        let lease = self.renew_lease().await?;
        // A put at each heartbeat would wake every watcher, and etcd keeps all revisions until it is compacted.
        let stored = self.folder.kv.get(key, None).await?;
        let stored = stored.kvs().first();
        if !stored.is_some_and(|kv| kv.lease() == lease && kv.value() == value.as_bytes()) {
            let options = PutOptions::new().with_lease(lease);
            self.folder.kv.put(key, value, Some(options)).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl Source for Etcd {
    async fn announce(&mut self, entry: &str) -> Result<(), Error> {
        let key = format!("{}{entry}", self.folder.prefix);
        let written = self.write(&key, entry).await;
        written.map_err(|error| failed(&self.folder.server, &format!("write {key}"), &error))
    }

    async fn withdraw(&mut self, entry: &str) -> Result<(), Error> {
        let key = format!("{}{entry}", self.folder.prefix);
        let deleted = self.folder.kv.delete(key.as_str(), None).await.map(drop);
        deleted.map_err(|error| failed(&self.folder.server, &format!("delete {key}"), &error))
    }

    async fn watch(&mut self) -> Result<Entries, Error> {
        let folder = self.folder.clone();
        let options = WatchOptions::new().with_prefix();
        let events = self.watches.watch(folder.prefix.as_str(), Some(options)).await;
        let events = events.map_err(|error| folder.watch_failed(&error))?;
        // The first event confirms the watch, so no change falls between the first read and the watch.
        let lists = events.ready_chunks(BATCH).map(Ok::<_, Error>);
        Ok(lists
            .and_then(move |batch| folder.clone().read_after(batch))
            .boxed())
    }
}

impl Folder {
    async fn read_after(
        mut self,
        events: Vec<Result<WatchResponse, etcd_client::Error>>,
    ) -> Result<Vec<String>, Error> {
        for event in events {
            let event = event.map_err(|error| self.watch_failed(&error))?;
            if event.canceled() {
                let (server, why) = (&self.server, dial::excerpt(event.cancel_reason()));
                return Err(Error(format!("etcd at {server} cancelled the watch: {why}")));
            }
        }
        let options = GetOptions::new().with_prefix().with_limit(MAX_ENTRIES as i64 + 1);
        let found = self.kv.get(self.prefix.as_str(), Some(options)).await;
        let found = found.map_err(|error| failed(&self.server, &format!("read {}", self.prefix), &error))?;
        let values = found
            .kvs()
            .iter()
            .map(|kv| String::from_utf8_lossy(kv.value()).into_owned());
        Ok(values.collect())
    }

    fn watch_failed(&self, error: &etcd_client::Error) -> Error {
        failed(&self.server, &format!("watch {}", self.prefix), error)
    }
}

/// HTTP/2 over this one connection.
async fn channel(
    server: &HostPort,
    connection: Box<dyn Connection>,
    has_tls: bool,
) -> Result<tonic::transport::Channel, tonic::transport::Error> {
    let mut unused = Some(TokioIo::new(connection));
    let connector = tower::service_fn(move |_| {
        std::future::ready(
            unused
                .take()
                .ok_or_else(|| std::io::Error::other("connection lost")),
        )
    });
    // etcd looks at a client certificate's name only in requests with the scheme https.
    let scheme = if has_tls { "https" } else { "http" };
    let origin = Endpoint::from_shared(format!("{scheme}://{server}"))?;
    Endpoint::from_static("http://etcd")
        .origin(origin.uri().clone())
        .timeout(dial::TIMEOUT)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(dial::TIMEOUT)
        .connect_with_connector(connector)
        .await
}

/// A client that has signed in, and has read from a member with a leader.
async fn sign_in(channel: Channel, store: &Store, prefix: &str) -> Result<Client, etcd_client::Error> {
    // A member that loses its leader ends our watch, which causes a failover.
    let anonymous = ConnectOptions::new().with_require_leader(true);
    let mut options = anonymous.clone().with_auto_token_refresh(true);
    if let Some(login) = &store.login {
        options = options.with_user(login.user.as_str(), login.password.reveal().as_str());
    }
    let mut client = match Client::from_channel(channel.clone(), Some(options)).await {
        // The server has authentication disabled. etcd's own client goes on, too.
        Err(etcd_client::Error::GRpcStatus(status)) if status.code() == Code::FailedPrecondition => {
            Client::from_channel(channel, Some(anonymous)).await?
        }
        signed_in => signed_in?,
    };
    client.get(prefix, None).await?;
    Ok(client)
}

fn failed(server: &HostPort, action: &str, error: &etcd_client::Error) -> Error {
    let why = match error {
        etcd_client::Error::GRpcStatus(status) if status.source().is_some() => dial::cause(status),
        etcd_client::Error::GRpcStatus(status) => {
            let advice = match status.code() {
                Code::InvalidArgument | Code::Unauthenticated => "; check the user and the password",
                Code::PermissionDenied => "; the user needs a role with readwrite on this prefix",
                Code::Unimplemented => "; the server must offer etcd's v3 API",
                Code::OutOfRange => "; remove large values from this prefix",
                _ => "",
            };
            format!("{}{advice}", dial::excerpt(status.message()))
        }
        other => dial::excerpt(&other.to_string()),
    };
    Error(format!("can't {action} on {server}: {why}"))
}
