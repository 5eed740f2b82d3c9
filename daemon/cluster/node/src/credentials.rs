//! The node's identity: its certificate and keys, in memory and in the state folder.

use crate::connections::Connections;
use crate::statedir::copies;
use model::{Timestamp, TlsInfo};
use parking_lot::Mutex;
use pki::lock::Lock;
use pki::{Identity, Trust};
use rustls::ServerConfig;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;

/// The node's identity and what follows from it; their only writer.
pub(crate) struct Credentials {
    state: PathBuf,
    identity: watch::Sender<Arc<Identity>>,
    tls_info: watch::Sender<TlsInfo>,
    tls: watch::Sender<Arc<ServerConfig>>,
    /// Seals the keys on the disk; absent while managers are not locked, or this one still is.
    lock: Mutex<Option<Lock>>,
    trust: Trust,
    connections: Connections,
}

impl Credentials {
    /// Begins with an identity. `connections`: those to other members.
    ///
    /// # Errors
    /// If the identity can't be used.
    pub fn new(
        state: PathBuf,
        identity: watch::Sender<Arc<Identity>>,
        trust: Trust,
        connections: Connections,
    ) -> anyhow::Result<Self> {
        let tls = pki::tls::server_config(&identity.borrow(), &trust, &[rpc::ALPN])?;
        let tls_info = tls_info(&identity.borrow());
        Ok(Self {
            state,
            connections,
            identity,
            tls_info: watch::Sender::new(tls_info),
            tls: watch::Sender::new(tls),
            lock: Mutex::default(),
            trust,
        })
    }

    pub fn subscribe(&self) -> watch::Receiver<Arc<Identity>> {
        self.identity.subscribe()
    }

    pub fn tls_info(&self) -> watch::Receiver<TlsInfo> {
        self.tls_info.subscribe()
    }

    pub fn tls(&self) -> watch::Receiver<Arc<ServerConfig>> {
        self.tls.subscribe()
    }

    pub fn connections(&self) -> &Connections {
        &self.connections
    }

    pub fn identity(&self) -> Arc<Identity> {
        self.identity.borrow().clone()
    }

    pub fn lock(&self) -> Option<Lock> {
        self.lock.lock().clone()
    }

    pub fn set_lock(&self, lock: Option<Lock>) {
        *self.lock.lock() = lock;
    }

    /// Writes the identity to the disk, sealed if there is a lock. Its copy is written as well: it must not stay open when the lock is new.
    ///
    /// # Errors
    /// If the disk can't be written.
    pub fn save(&self) -> anyhow::Result<()> {
        let (identity, lock) = (self.identity(), self.lock());
        tokio::task::block_in_place(|| {
            identity.save(&self.state, lock.as_ref())?;
            copies::renew(&self.state, copies::NODE_KEY)
        })
    }

    /// Takes on the identity of a member, on disk first.
    ///
    /// # Errors
    /// If the identity can't be used or saved. Then the one before stays.
    pub async fn take_on(&self, identity: Identity) -> anyhow::Result<()> {
        let lock = self.lock();
        // A card may take seconds for it, and there are two threads for all that is async.
        tokio::task::block_in_place(|| {
            identity.save(&self.state, lock.as_ref())?;
            copies::try_renew(&self.state, copies::NODE_KEY);
            anyhow::Ok(())
        })?;
        self.show(identity).await
    }

    /// Takes on an identity that the disk has already.
    ///
    /// # Errors
    /// If the identity can't be used.
    pub async fn show(&self, identity: Identity) -> anyhow::Result<()> {
        let tls = pki::tls::server_config(&identity, &self.trust, &[rpc::ALPN])?;
        self.tls_info.send_replace(tls_info(&identity));
        self.identity.send_replace(Arc::new(identity));
        self.tls.send_replace(tls);
        self.connections.clear().await;
        Ok(())
    }

    /// Takes on an identity that nobody vouches for: that of a board outside of clusters.
    ///
    /// # Errors
    /// If no key can be made.
    pub async fn drop_membership(&self, board: &str, now: Timestamp) -> anyhow::Result<()> {
        self.set_lock(None);
        self.show(Identity::provisional(board, now)?).await
    }
}

/// The root that an identity trusts, and the one that has signed its certificate.
fn tls_info(identity: &Identity) -> TlsInfo {
    let (subject, key) = identity.issuer().unwrap_or_default();
    TlsInfo {
        trust_root: identity.ca_pem().to_owned(),
        cert_issuer_subject: subject,
        cert_issuer_public_key: key,
    }
}
