//! The steps of a push: an image on its way to a registry.

use serde::Serialize;

/// A step of a push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PushStep {
    /// The state of a layer, by the digest of its archive, unpacked.
    Layer(String, LayerPush),
    /// The image is in the registry.
    Done(PushedImage),
}

/// The state of a layer that is pushed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LayerPush {
    /// Its turn is yet to come.
    Waiting,
    /// So many bytes of it have been read, of all.
    Sending(u64, u64),
    /// It was sent.
    Sent,
    /// The repository had it already.
    Exists,
    /// The registry has it from another of its repositories.
    Mounted(String),
}

/// An image that a registry has taken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushedImage {
    /// Its manifest, or the index with it and those for other platforms.
    pub manifest: ManifestRef,
    /// The index that it was pulled by, if only this image of it was pushed.
    pub instead_of: Option<ManifestRef>,
}

/// A manifest or an index, as the OCI's descriptors name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ManifestRef {
    /// Its media type.
    pub media_type: String,
    /// Its digest.
    pub digest: String,
    /// Its size in bytes.
    pub size: u64,
}
