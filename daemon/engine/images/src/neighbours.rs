//! Other boards of the cluster, as sources of images. How they are reached is the daemon's matter.
//!
//! ```text
//!  one board                                   the others
//!  find    what does this name mean?      ──>  share: find_shared
//!  has     who has this content?          ──>         has_content
//!  read    content by its digest          ──>         read_content
//!  turn    who asks the registry for it?  ──>  turns, at the leader
//! ```

mod layer_timeout;
mod offers;
mod origin;
mod sources;

pub use offers::{Held, Route};

pub(crate) use layer_timeout::{is_slow, is_worth_leaving, timeout_for};
pub(crate) use offers::{Choice, choices, is_offered};
pub(crate) use origin::{Giver, Origin, Verdict};
pub(crate) use sources::{Offers, Sources, read};

use async_trait::async_trait;
use bytes::Bytes;
use exec::Error;
use futures::stream::BoxStream;
use model::{NameClaim, Platform, Timestamp};
use std::sync::Arc;

/// The right to ask a registry for some content: other boards wait for as long as this exists.
pub type Turn = Box<dyn Send>;

/// The other boards of the cluster.
#[async_trait]
pub trait Neighbours: Send + Sync {
    /// Those that are up, as far as this board knows.
    async fn boards(&self) -> Vec<Arc<dyn Neighbour>>;

    /// Waits until no other board asks a registry for the content with this digest; none if nobody can say.
    async fn turn(&self, digest: &str) -> Option<Turn>;
}

/// Another board.
#[async_trait]
pub trait Neighbour: Send + Sync {
    /// Its host name, for messages.
    fn name(&self) -> &str;

    /// True of a manager or a trusted worker. Other boards give only content, which is verified by its digest.
    fn is_trusted(&self) -> bool;

    /// True if it keeps an image that both boards have and nobody needs, when this board's card gets full. Of all boards with an image
    /// the first one keeps it, so that they don't all count on each other.
    fn keeps_images(&self) -> bool;

    /// The image that it has by a complete name or by an id.
    async fn find(&self, wanted: &str) -> Result<Option<SharedImage>, Error>;

    /// Tells how much it has of each of these.
    async fn has(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error>;

    /// Content from a byte on; none while it gives as much to others as it can.
    async fn read(
        &self,
        wanted: &ContentRef,
        from: u64,
        route: Route,
    ) -> Result<Option<ContentStream>, Error>;
}

impl PartialEq for dyn Neighbour {
    /// True for one and the same board: two may have the same name.
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

/// Content that a board may have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ContentRef {
    /// The digest of its bytes.
    pub digest: String,
    /// The unpacked layer (its chain id) whose plain archive it is: that can be made again. Empty for other content.
    pub layer: String,
}

impl ContentRef {
    /// Content that is kept as it is.
    pub(crate) fn plain(digest: &str) -> Self {
        Self {
            digest: digest.to_owned(),
            layer: String::new(),
        }
    }
}

/// Content on its way.
pub struct ContentStream {
    /// Size of the whole, in bytes.
    pub size: u64,
    /// The bytes from the one on that was asked for.
    pub data: BoxStream<'static, Result<Bytes, Error>>,
}

/// An image that a board has by some name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedImage {
    /// Its id.
    pub id: String,
    /// The platform that this very image is for.
    pub platform: Platform,
    /// The digest of its manifest, or of the index that it was pulled by.
    pub digest: String,
    /// That one's media type.
    pub media_type: String,
    /// That one's size, in bytes.
    pub size: u64,
    /// Platforms that it runs on.
    pub platforms: Vec<Platform>,
    /// True if a user gave it the name (`docker load`, `tag`, `commit` …), and no registry. Of a name with a digest: if no registry knows
    /// that, as far as its board knows.
    pub is_local: bool,
    /// The time at which it got the name.
    pub tagged: Timestamp,
    /// The mark of the name's record: see [`model::ImageNames`].
    pub mark: Option<String>,
    /// The creation time in its config.
    pub created: Option<Timestamp>,
}

impl SharedImage {
    pub(crate) fn claim(&self) -> NameClaim {
        let given_at = self.is_local.then_some(self.tagged);
        NameClaim::new(&self.id, given_at, self.created, self.mark.is_some())
    }
}
