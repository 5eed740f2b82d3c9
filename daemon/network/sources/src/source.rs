//! The seam between the supervisor and each kind of source.

use crate::file::File;
use crate::nodes::Nodes;
use async_trait::async_trait;
use card::discovery::{Kind, SourceUrl};
use futures::stream::BoxStream;
use model::Hidden;

/// Why a source is away: a sentence without secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(pub String);

impl Error {
    /// An error with this message.
    pub fn new(message: impl std::fmt::Display) -> Self {
        Self(message.to_string())
    }
}

/// All entries of a source, as unchecked text: first at once, then after each change. More than [`crate::MAX_ENTRIES`] mean a cut list.
pub type Entries = BoxStream<'static, Result<Vec<String>, Error>>;

/// A connection to a source. It never retries: after any error, the supervisor drops it and connects again.
#[async_trait]
pub trait Source: Send + Sync {
    /// Writes this board's entry, and renews its lease or session. Files and lists have nothing to write.
    async fn announce(&mut self, _entry: &str) -> Result<(), Error> {
        Ok(())
    }

    /// Deletes an entry of this board, even one that an earlier connection wrote.
    async fn withdraw(&mut self, _entry: &str) -> Result<(), Error> {
        Ok(())
    }

    /// Follows the entries, and writes nothing. The stream fails when the source goes away, and must not outlive this connection.
    async fn watch(&mut self) -> Result<Entries, Error>;
}

/// Connects to a source.
pub(crate) async fn open(url: &SourceUrl) -> Result<Box<dyn Source>, Error> {
    match &url.kind {
        Kind::Mdns => Err(Error::new("only a running daemon listens to mDNS")),
        Kind::Etcd(store) => Box::pin(crate::etcd::connect(store)).await,
        Kind::Consul(store) => {
            let mut store = store.clone();
            store.token = store.token.or_else(consul_token);
            Box::pin(crate::consul::connect(&store)).await
        }
        Kind::ZooKeeper(store) => Box::pin(crate::zookeeper::connect(store)).await,
        Kind::File(path) => Ok(Box::new(File {
            path: path.clone(),
            interval: url.heartbeat,
        })),
        Kind::Nodes(all) => Ok(Box::new(Nodes(all.clone()))),
    }
}

/// The token that Consul's own clients use.
fn consul_token() -> Option<Hidden<String>> {
    let token = std::env::var("CONSUL_HTTP_TOKEN").ok()?;
    (!token.is_empty()).then(|| Hidden::new(token))
}
