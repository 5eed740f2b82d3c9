//! Images for builds: what BuildKit reads of images that are here, and what it has built.
//!
//! It asks for content by digests, as it would ask containerd, and so it is answered in containerd's words. A base image goes to it with
//! plain layers, which are made again from the unpacked ones. Of a result it sends only the layers that are not here.

mod base;
mod result;

pub use base::base_digest;

use crate::Images;
use base::{Part, Reading};
use containerd::Client;
use containerd::lease::Lease;
use exec::Error;
use parking_lot::Mutex;
use result::KnownLayer;
use std::collections::{BTreeMap, HashMap};
use tokio::sync::OnceCell;

/// The content that the builds of one client read and write here. It is held for as long as this exists.
pub struct BuildContent {
    images: Images,
    lease: OnceCell<Lease>,
    /// Parts of base images that were asked for, by their digests.
    parts: Mutex<BTreeMap<String, Part>>,
    /// Layers that are being read, by their digests.
    readings: Mutex<BTreeMap<String, Reading>>,
    /// The layers that were here at first, by the digests of their archives.
    layers: OnceCell<HashMap<String, KnownLayer>>,
    /// The digest of what was written last.
    last: Mutex<String>,
}

impl BuildContent {
    /// The content of a new client, for which nothing is done yet.
    pub fn new(images: Images) -> Self {
        Self {
            images,
            lease: OnceCell::new(),
            parts: Mutex::default(),
            readings: Mutex::default(),
            layers: OnceCell::new(),
            last: Mutex::default(),
        }
    }

    /// containerd, with the lease that holds this content.
    async fn client(&self) -> Result<&Client, Error> {
        let lease = self.lease.get_or_try_init(|| Lease::new(&self.images.client));
        Ok(lease.await?.client())
    }
}

#[cfg(test)]
mod tests;
