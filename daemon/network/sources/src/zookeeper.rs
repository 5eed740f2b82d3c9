//! ZooKeeper: an entry is an ephemeral node. Entries are read from the nodes' names, as classic Swarm fills in the values later.
//!
//! A session ends with its connection, and the supervisor makes a new client. An emptied server would refuse the old session forever,
//! because the session has seen a later transaction than the server.

mod relay;

use crate::{Entries, Error, HostPort, Source, Store, dial};
use async_trait::async_trait;
use futures::{FutureExt as _, StreamExt as _};
use relay::Relay;
use rustls::ClientConfig;
use std::sync::Arc;
use std::time::Duration;
use zookeeper_client::{self as zk, Acls, Client, CreateMode, OneshotWatcher};

/// The library drops a connection that is silent for two fifths of the session timeout, so a shorter timeout would not survive a hiccup.
const MIN_SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens a session with the first endpoint that grants one. A member without a quorum doesn't.
pub(crate) async fn connect(store: &Store) -> Result<Box<dyn Source>, Error> {
    let tls = dial::tls_of(store, None).await?;
    let mut attempts = Vec::new();
    for server in &store.endpoints {
        attempts.push(dial::in_time(server, ZooKeeper::open(store, server, tls.as_ref()).boxed()).boxed());
    }
    Ok(Box::new(dial::first_success(attempts).await?))
}

/// The session is closed when the last clone is dropped.
#[derive(Clone)]
struct ZooKeeper {
    client: Client,
    relay: Relay,
    server: HostPort,
    /// The parent of the entries.
    folder: String,
    has_login: bool,
}

impl ZooKeeper {
    async fn open(store: &Store, server: &HostPort, tls: Option<&Arc<ClientConfig>>) -> Result<Self, Error> {
        let relay = Relay::start(dial::open(server, tls).await?).await;
        let relay =
            relay.map_err(|error| Error(format!("can't listen on the loopback interface: {error}")))?;
        let mut connector = Client::connector()
            // Newer requests have nothing that is needed here.
            .with_server_version(3, 4, 0)
            .with_session_timeout(store.ttl.max(MIN_SESSION_TIMEOUT))
            .with_fail_eagerly();
        if let Some(login) = &store.login {
            let credentials = format!("{}:{}", login.user, login.password.reveal());
            connector = connector.with_auth("digest", credentials.as_bytes());
        }
        let address = relay.address.to_string();
        let client = connector.connect(&address).await.map_err(|error| {
            let why = match (&error, relay.failure()) {
                (zk::Error::AuthFailed, _) => {
                    "authentication failed; only the digest scheme is supported".into()
                }
                (_, Some(failure)) => dial::handshake_cause(failure, tls.is_some()),
                (zk::Error::NoHosts | zk::Error::Timeout, None) => "no valid answer".into(),
                (_, None) => dial::excerpt(&error.to_string()),
            };
            Error(format!("can't open a ZooKeeper session on {server}: {why}"))
        })?;
        Ok(Self {
            client,
            relay,
            server: server.clone(),
            folder: format!("/{}", store.path),
            has_login: store.login.is_some(),
        })
    }

    async fn write(&self, path: &str, value: &str) -> Result<(), zk::Error> {
        match self.client.check_stat(path).await? {
            Some(stat) if stat.ephemeral_owner == self.client.session_id().0 => return Ok(()),
            // The node of an earlier session of this board would vanish with that session.
            Some(_) => self.delete(path).await?,
            None => {}
        }
        let acls = match self.has_login {
            true => Acls::creator_all(),
            false => Acls::anyone_all(),
        };
        if self.client.check_stat(&self.folder).await?.is_none() {
            let persistent = CreateMode::Persistent.with_acls(acls);
            self.client.mkdir(&self.folder, &persistent).await?;
        }
        let ephemeral = CreateMode::Ephemeral.with_acls(acls);
        self.client.create(path, value.as_bytes(), &ephemeral).await?;
        Ok(())
    }

    async fn delete(&self, path: &str) -> Result<(), zk::Error> {
        match self.client.delete(path, None).await {
            Err(zk::Error::NoNode) => Ok(()),
            deleted => deleted,
        }
    }

    /// The entries, and a watcher that fires at their next change or at the end of the session.
    async fn list(&self) -> Result<(Vec<String>, OneshotWatcher), zk::Error> {
        loop {
            match self.client.list_and_watch_children(&self.folder).await {
                Err(zk::Error::NoNode) => {}
                listed => return listed,
            }
            // Another board may have created the folder since.
            if let (None, created) = self.client.check_and_watch_stat(&self.folder).await? {
                return Ok((Vec::new(), created));
            }
        }
    }

    async fn list_after(
        &self,
        change: Option<OneshotWatcher>,
    ) -> Result<(Vec<String>, OneshotWatcher), Error> {
        if let Some(change) = change {
            change.changed().await;
        }
        let listing = async {
            let listed = self.list().await;
            listed.map_err(|error| self.failed("read", &self.folder, &error))
        };
        dial::in_time(&self.server, listing.boxed()).await
    }

    fn failed(&self, verb: &str, path: &str, error: &zk::Error) -> Error {
        let why = match (error, self.relay.failure()) {
            (zk::Error::NoAuth, _) => {
                "not authorized; check the user and the password, and the path's ACL".into()
            }
            (_, Some(failure)) => dial::cause(failure),
            (_, None) => dial::excerpt(&error.to_string()),
        };
        Error(format!("can't {verb} {path} on {}: {why}", self.server))
    }
}

#[async_trait]
impl Source for ZooKeeper {
    async fn announce(&mut self, entry: &str) -> Result<(), Error> {
        // The library's pings renew the session.
        let path = format!("{}/{entry}", self.folder);
        let written = self.write(&path, entry).await;
        written.map_err(|error| self.failed("write", &path, &error))
    }

    async fn withdraw(&mut self, entry: &str) -> Result<(), Error> {
        let path = format!("{}/{entry}", self.folder);
        let deleted = self.delete(&path).await;
        deleted.map_err(|error| self.failed("delete", &path, &error))
    }

    async fn watch(&mut self) -> Result<Entries, Error> {
        let lists = futures::stream::try_unfold((self.clone(), None), |(session, change)| async move {
            let (names, change) = session.list_after(change).await?;
            Ok::<_, Error>(Some((names, (session, Some(change)))))
        });
        Ok(lists.boxed())
    }
}
