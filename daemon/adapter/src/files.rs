//! Streams the files of this board's volumes, piece by piece.

use crate::Adapter;
use crate::file_streams::{STALL_TIMEOUT, reader, unpack_with_progress, written_by};
use async_trait::async_trait;
use bytes::Bytes;
use controllers::Need;
use fsutil::file_tree::{FileTree, pack, unpack_stream, visit_all};
use fsutil::threads::run_blocking;
use futures::StreamExt as _;
use model::errdefs::Reason;
use model::{
    FileChange, FileKind, FileListing, FileUpload, IntendedAction, OperationId, UnpackOptions, Unpacked,
    UploadStatus, VolumeOutlook,
};
use server::Error;
use server::backend::Stream;
use server::backend::files::{Files, ListOptions};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::Arc;
use volumes::{VolumeError, VolumeFiles};

/// The bytes of one read or write. A transfer has about so many in memory.
const PIECE: usize = 512 << 10;

impl Adapter {
    /// A stream can't explain its failure, so the folder is checked first.
    async fn files_with_folder(&self, volume: &str, folder: String) -> Result<VolumeFiles, Error> {
        let files = self.backend.runtime.volumes().files(volume).await?;
        let checked = files.with(
            move |tree| match tree.list_unsorted(&folder, None, "")?.entry.kind {
                FileKind::Folder => Ok(()),
                _ => Err(Error::Invalid(format!("{folder} is not a folder"))),
            },
        );
        checked.await?;
        Ok(files)
    }

    async fn make_room_for(&self, volume: &str, upload: &FileUpload) -> Result<(), Error> {
        let name = volume.to_owned();
        let disk = self
            .backend
            .volumes
            .on_disk(move |volumes| Ok(volumes.disk_of_files(&name)));

        if let Some(disk) = disk.await? {
            let rest = upload
                .size
                .unwrap_or_default()
                .saturating_sub(upload.offset.unwrap_or_default());
            self.backend.room.make(&disk, Need::Bytes(rest)).await;
        }
        Ok(())
    }
}

#[async_trait]
impl Files for Adapter {
    async fn list_files(&self, volume: &str, options: ListOptions) -> Result<FileListing, Error> {
        let files = self.backend.runtime.volumes().files(volume).await?;
        files.with(move |tree| list(tree, &options)).await
    }

    async fn list_partition(&self, partition: &str, options: ListOptions) -> Result<FileListing, Error> {
        let tree = self.backend.disks.read_partition(partition).await?;
        let listed = run_blocking(move || list(&tree, &options));
        listed.await.map_err(Error::internal)?
    }

    async fn change_files(
        &self,
        volume: &str,
        change: FileChange,
        undo: Option<OperationId>,
    ) -> Result<(), Error> {
        let files = self.backend.runtime.volumes().files(volume).await?;
        let Some((id, cause)) = undo.zip(change.as_deletion()) else {
            return files.with(move |tree| tree.change(&change)).await;
        };

        let deleted = files
            .run(move |files| files.keeping(&id, cause, |tree, aside| tree.change_keeping(&change, aside)));
        deleted.await
    }

    async fn outlook(&self, volume: String, action: IntendedAction) -> Result<VolumeOutlook, Error> {
        model::check_data_name(&volume).map_err(Error::Invalid)?;
        let outlook = self
            .backend
            .volumes
            .on_disk(move |volumes| Ok(volumes.outlook(&volume, action)));
        outlook.await
    }

    async fn return_set_aside(
        &self,
        action: OperationId,
        volume: String,
        undo: OperationId,
    ) -> Result<(), Error> {
        let volumes = self.backend.runtime.volumes();
        volumes.return_set_aside(&action, &volume, &undo).await
    }

    async fn delete_set_aside(&self, action: OperationId, volume: String) -> Result<(), Error> {
        let deleted = self.backend.volumes.on_disk(move |volumes| {
            let discarded = volumes.discard_set_aside(&action, &volume);
            discarded
                .map_err(|error| VolumeError::Failed(format!("deleting the files of {volume}: {error}")))?;
            volumes.empty_trash();
            Ok(())
        });
        deleted.await
    }

    async fn walk_files(&self, volume: &str, folder: String) -> Result<Stream<Bytes>, Error> {
        let files = self.files_with_folder(volume, folder.clone()).await?;
        written_by(files, move |files, out| {
            visit_all(files, &folder, |entry| {
                Ok(writeln!(out, "{}", serde_json::json!(entry))?)
            })
        })
        .await
    }

    async fn pack_files(&self, volume: &str, folder: String) -> Result<Stream<Bytes>, Error> {
        let files = self.files_with_folder(volume, folder.clone()).await?;
        written_by(files, move |files, out| pack(files, &folder, out)).await
    }

    async fn unpack_files(
        &self,
        volume: &str,
        options: UnpackOptions,
        body: Stream<Bytes>,
    ) -> Result<Unpacked, Error> {
        let files = self.backend.runtime.volumes().files(volume).await?;
        let thread = files.transfer_thread().await?;
        let mut archive = reader(body);
        let unpacked = thread.run(move || unpack_stream(&files, &options, &mut archive));
        unpacked.await.map_err(Error::internal)?
    }

    async fn unpack_stored(
        &self,
        volume: &str,
        options: UnpackOptions,
        archive: String,
    ) -> Result<Stream<Bytes>, Error> {
        let files = self.backend.runtime.volumes().files(volume).await?;
        written_by(files, move |files, out| {
            unpack_with_progress(files, &options, &archive, out)
        })
        .await
    }

    async fn read_file(
        &self,
        volume: &str,
        path: &str,
        range: Range<u64>,
    ) -> Result<(u64, Stream<Bytes>), Error> {
        let (files, path) = (
            self.backend.runtime.volumes().files(volume).await?,
            Arc::<str>::from(path),
        );
        let own = path.clone();
        let metadata = files.with(move |tree| Ok(tree.open(&own)?.metadata()?)).await?;
        let (end, inode) = (metadata.len().min(range.end), metadata.ino());
        let pieces = futures::stream::iter((range.start..end).step_by(PIECE)).then(move |offset| {
            let length = usize::try_from(end - offset).map_or(PIECE, |rest| rest.min(PIECE));
            read_piece(files.clone(), (path.clone(), inode), offset, length)
        });
        Ok((end.saturating_sub(range.start), Box::pin(pieces)))
    }

    async fn write_file(
        &self,
        volume: &str,
        upload: FileUpload,
        mut body: Stream<Bytes>,
    ) -> Result<UploadStatus, Error> {
        let (files, upload) = (
            self.backend.runtime.volumes().files(volume).await?,
            Arc::new(upload),
        );
        let begin = async || {
            let own = upload.clone();
            files.with(move |tree| tree.begin_upload(&own)).await
        };
        let status = match begin().await {
            Err(error) if error.status() == 409 && !error.is(Reason::AlreadyExists) => {
                self.make_room_for(volume, &upload).await?;
                begin().await?
            }
            begun => begun?,
        };
        let Some(mut offset) = upload.offset.filter(|_| !status.is_done) else {
            return Ok(status);
        };
        let mut piece = Vec::new();
        loop {
            let is_last = fill(&mut piece, &mut body).await?;
            let (upload, start) = (upload.clone(), offset);
            offset += piece.len() as u64;
            let written = files.with(move |tree| {
                tree.write_upload(&upload, start, &piece)?;
                Ok((
                    piece,
                    is_last.then(|| tree.end_upload(&upload, offset)).transpose()?,
                ))
            });
            match written.await? {
                (_, Some(status)) => return Ok(status),
                (buffer, None) => piece = buffer,
            }
        }
    }
}

fn list(tree: &FileTree, options: &ListOptions) -> Result<FileListing, Error> {
    let after = options.after.as_deref();
    match options.is_unsorted {
        true => tree.list_unsorted(&options.path, after, &options.search),
        false => tree.list(&options.path, after, &options.search),
    }
}

async fn read_piece(
    files: VolumeFiles,
    (path, inode): (Arc<str>, u64),
    offset: u64,
    length: usize,
) -> Result<Bytes, String> {
    let read = files.with(move |tree| {
        let (file, mut piece) = (tree.open(&path)?, vec![0; length]);
        if file.metadata()?.ino() != inode {
            return Err(Error::Conflict(format!(
                "{path} was replaced during its download"
            )));
        }
        file.read_exact_at(&mut piece, offset)?;
        Ok(piece.into())
    });
    read.await.map_err(|error| error.to_string())
}

/// Replaces the piece with the next bytes of the body. Returns true at the body's end.
async fn fill(piece: &mut Vec<u8>, body: &mut Stream<Bytes>) -> Result<bool, Error> {
    let broken = |why: &str| Error::Unavailable(format!("the upload broke off: {why}"));
    piece.clear();
    while piece.len() < PIECE {
        match tokio::time::timeout(STALL_TIMEOUT, body.next())
            .await
            .map_err(|_| broken("no more bytes arrived"))?
        {
            Some(bytes) => piece.extend_from_slice(&bytes.map_err(|why| broken(&why))?),
            None => return Ok(true),
        }
    }
    Ok(false)
}
