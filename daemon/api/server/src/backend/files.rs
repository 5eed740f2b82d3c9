//! The files in this board's volumes, and on its other disks.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use model::{
    FileChange, FileListing, FileUpload, IntendedAction, OperationId, UnpackOptions, Unpacked, UploadStatus,
    VolumeOutlook,
};
use std::ops::Range;

/// The part of a folder that is listed.
#[derive(Clone, Debug, Default)]
pub struct ListOptions {
    /// The folder or file.
    pub path: String,
    /// The cursor of the previous page.
    pub after: Option<String>,
    /// A text that all names contain.
    pub search: String,
    /// True if the entries may have any order.
    pub is_unsorted: bool,
}

/// The files in this board's volumes, and on its other disks.
#[async_trait]
pub trait Files: Send + Sync {
    /// Lists a path of a volume.
    async fn list_files(&self, volume: &str, options: ListOptions) -> Result<FileListing, Error>;
    /// Lists a path of a readable partition.
    async fn list_partition(&self, partition: &str, options: ListOptions) -> Result<FileListing, Error>;
    /// Changes a volume's entries. Deleted entries are set aside as the action `undo`.
    async fn change_files(
        &self,
        volume: &str,
        change: FileChange,
        undo: Option<OperationId>,
    ) -> Result<(), Error>;
    /// What an action would take out of a volume.
    async fn outlook(&self, volume: String, action: IntendedAction) -> Result<VolumeOutlook, Error>;
    /// Brings back the files that an action has taken out of a volume, as the action `undo`.
    async fn return_set_aside(
        &self,
        action: OperationId,
        volume: String,
        undo: OperationId,
    ) -> Result<(), Error>;
    /// Deletes those files for good.
    async fn delete_set_aside(&self, action: OperationId, volume: String) -> Result<(), Error>;
    /// The entries below a folder, as lines of JSON.
    async fn walk_files(&self, volume: &str, folder: String) -> Result<Stream<Bytes>, Error>;
    /// A folder as a tar archive.
    async fn pack_files(&self, volume: &str, folder: String) -> Result<Stream<Bytes>, Error>;
    /// Unpacks a tar archive.
    async fn unpack_files(
        &self,
        volume: &str,
        options: UnpackOptions,
        body: Stream<Bytes>,
    ) -> Result<Unpacked, Error>;
    /// Unpacks an archive that is in the volume. Returns lines of progress, and last the result or the error.
    async fn unpack_stored(
        &self,
        volume: &str,
        options: UnpackOptions,
        archive: String,
    ) -> Result<Stream<Bytes>, Error>;
    /// The bytes that a file has within a range, and their number.
    async fn read_file(
        &self,
        volume: &str,
        path: &str,
        range: Range<u64>,
    ) -> Result<(u64, Stream<Bytes>), Error>;
    /// Takes one request of an upload.
    async fn write_file(
        &self,
        volume: &str,
        upload: FileUpload,
        body: Stream<Bytes>,
    ) -> Result<UploadStatus, Error>;
}
