//! The images of a board: pulled from other boards and registries, loaded from archives, stored by containerd, and sent to other boards.
//!
//! ```text
//!  Images ─┬─ get (for containers) ─┬─ find (what is here), runnable (on this board)
//!          ├─ pull, distribution ───┼─ meaning (of a name, in the cluster)
//!          │                        └─ fetch ── neighbours (other boards), `registry`
//!          ├─ share (what others ask of this board), turns
//!          ├─ push ── registry
//!          ├─ load, save, commit, list (what users ask for) ── names (in the cluster's store)
//!          ├─ builds (what BuildKit reads of images, and what it has built)
//!          ├─ repair (of damaged layers) ── verify, mend; only_copies (what a repair of containerd would lose)
//!          ├─ cleanup (what nobody needs goes) ── room
//!          └─ records (names) ── layers (unpacked by extract), content (manifests, configs) ── containerd
//! ```
//! A registry is only asked for what no board has, and for a name's digest before the manifest, because registries count requests for
//! manifests. Layers are only kept unpacked, to save space on the card. `tar_split` keeps what their archives have beside the files, so that
//! an image has the same id wherever it is sent.
//!
//! This crate must not know containers or tasks. A container keeps its image by a label on its own snapshot; callers of [`Images::untag`]
//! check whether the image is in use.

mod archives;
mod arriving;
mod attempts;
mod builds;
mod cleanup;
mod commit;
mod config;
mod content;
mod distribution;
mod errors;
mod extract;
mod fetch;
mod find;
mod get;
mod layers;
mod layout;
mod list;
mod load;
mod manifest;
mod meaning;
mod mend;
mod metadata;
mod names;
mod neighbours;
mod only_copies;
mod pace;
mod platform;
mod pull;
mod push;
mod records;
mod repair;
mod retry;
mod room;
mod runnable;
mod save;
mod share;
mod tar_split;
mod transfers;
mod turns;
mod verify;

pub use attempts::PullAttempts;
pub use builds::{BuildContent, base_digest};
pub use cleanup::NeededImages;
pub use commit::parse_tag;
pub use config::{Defaults, ImageConfig, RootFs};
pub use distribution::{Resolved, Unconfirmed};
pub use names::NameStore;
pub use neighbours::{ContentRef, ContentStream, Held, Neighbour, Neighbours, Route, SharedImage, Turn};
pub use registry::{Authority, Config, Credentials, Proxy, registry_of};
pub use repair::Verdict;
pub use room::{Space, Surplus};

use bytes::Bytes;
use containerd::Client;
use exec::events::EventLog;
use fsutil::threads::ThreadPool;
use futures::stream::BoxStream;
use list::LayerSizes;
use model::{Event, Labels, Platform, Reference, Timestamp};
use pace::RateLimiter;
use registry::Registry;
use share::Takers;
use std::sync::{Arc, OnceLock};
use transfers::Transfers;
use turns::Turns;

/// An archive streamed from or to a user.
pub type ByteStream = BoxStream<'static, Result<Bytes, String>>;

/// An image that is unpacked.
#[derive(Clone, Debug)]
pub struct Image {
    /// Its name in containerd.
    pub name: String,
    /// Its id: the digest of its config.
    pub id: String,
    /// Its config.
    pub config: ImageConfig,
    /// The snapshot of its topmost layer.
    pub snapshot: String,
}

/// The images of this board. Cheap to clone.
#[derive(Clone)]
pub struct Images {
    client: Client,
    registry: Registry,
    /// The board's own.
    platform: Platform,
    transfers: Arc<Transfers>,
    /// The cluster's other boards, once the daemon knows how to reach them.
    neighbours: Arc<OnceLock<Arc<dyn Neighbours>>>,
    names: Arc<names::Names>,
    turns: Arc<Turns>,
    /// For layers served to other boards.
    layers_given: ThreadPool,
    /// For layers relayed while this board is still downloading them.
    layers_passed_on: ThreadPool,
    takers: Takers,
    pace: Arc<RateLimiter>,
    layer_sizes: Arc<LayerSizes>,
    damage: Arc<repair::Damage>,
    /// For archives, which users may stream arbitrarily slowly.
    threads: ThreadPool,
    events: Arc<EventLog>,
}

impl Images {
    /// The images that containerd has, for a board of this platform.
    pub fn new(
        client: Client,
        platform: Platform,
        config: Config,
        threads: ThreadPool,
        events: Arc<EventLog>,
    ) -> Self {
        Self {
            client,
            registry: Registry::new(config),
            platform,
            transfers: Arc::default(),
            neighbours: Arc::default(),
            names: Arc::default(),
            turns: Arc::default(),
            layers_given: ThreadPool::new("layer uploads", share::LAYERS),
            layers_passed_on: ThreadPool::new("layer relays", share::LAYERS_ON_THEIR_WAY),
            takers: Takers::default(),
            pace: Arc::new(RateLimiter::of_board()),
            layer_sizes: Arc::default(),
            damage: Arc::default(),
            threads,
            events,
        }
    }

    /// The board's client of registries.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// The board's settings of registries.
    pub fn registries(&self) -> &Config {
        self.registry.config()
    }

    /// Says how other boards are reached, which are sources of images from then on.
    pub fn set_neighbours(&self, neighbours: Arc<dyn Neighbours>) {
        // Only the first call takes effect.
        let _ = self.neighbours.set(neighbours);
    }

    fn publish(&self, action: &str, id: &str, name: &str) {
        self.events.publish(Event {
            kind: "image",
            action: action.to_owned(),
            id: id.to_owned(),
            attributes: Labels::from([("name".to_owned(), name.to_owned())]),
            at: Timestamp::now(),
            only_here: true,
        });
    }
}

#[cfg(test)]
mod gc_tests;
