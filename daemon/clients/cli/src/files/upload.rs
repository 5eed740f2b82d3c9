//! `bramble files upload`
//!
//! Each file is an upload that can resume. Folders and links have no content, and travel together in small archives.

use super::archive::name_left_out;
use super::{CopyOptions, Remote, is_taken, with_advice};
use crate::platform;
use crate::terminal::{show_progress, size};
use anyhow::{anyhow, ensure};
use client::{ApiClient, Upload};
use model::{FileChange, FileKind, FileUpload, Replace, file_name_text, file_path};
use std::collections::{HashMap, HashSet};
use std::fs::FileType;
use std::io::{self, SeekFrom};
use std::path::{Path, PathBuf};
use tar::EntryType;
use tokio::io::AsyncSeekExt as _;
use workflows::files::Place;

/// Below this size, sending a file again costs less than asking how far it has come.
const SMALL: u64 = 64 << 10;
/// The folders and links of one request.
const BATCH: usize = 1000;

/// An entry of this computer.
struct Item {
    /// Its path in the volume.
    path: String,
    source: PathBuf,
    kind: FileType,
    /// The device and inode of a file with several names.
    identity: Option<(u64, u64)>,
}

/// A folder or a symbolic link; or a hard link, with the path of its file.
type Bare<'a> = (&'a Item, Option<&'a str>);

pub(super) async fn run(
    remote: &Remote<'_>,
    sources: &[PathBuf],
    folder: &str,
    options: CopyOptions,
) -> anyhow::Result<()> {
    options.check()?;
    let mut tops = Vec::new();
    for source in sources.iter().rev() {
        let real = source.canonicalize().map_err(unreadable(source))?;
        let name = source.file_name().or(real.file_name()).unwrap_or_default();
        tops.push((file_path(folder, &file_name_text(name.as_encoded_bytes())), real));
    }
    send_all(remote, &scan(tops)?, options).await
}

/// Makes a volume equal to a folder of this computer, with owners. Of the volume's other entries, only `marker` stays.
pub(crate) async fn copy_into_volume(
    api_client: &ApiClient,
    place: Place,
    folder: &Path,
    marker: &str,
) -> anyhow::Result<()> {
    let remote = Remote { api_client, place };
    let items = scan(vec![(
        "/".to_owned(),
        folder.canonicalize().map_err(unreadable(folder))?,
    )])?;
    send_all(
        &remote,
        &items,
        CopyOptions {
            replace: true,
            owners: true,
        },
    )
    .await?;
    // An interrupted copy may have brought files that were deleted since, such as a database's journal.
    let wanted: HashSet<&str> = items
        .iter()
        .map(|item| item.path.as_str())
        .chain([marker])
        .collect();
    let mut open = vec!["/".to_owned()];
    while let Some(parent) = open.pop() {
        for entry in remote.entries(&parent).await?.1 {
            let path = file_path(&parent, &entry.name);
            if !wanted.contains(path.as_str()) {
                remote.change(FileChange::Remove(path)).await?;
            } else if entry.kind == FileKind::Folder {
                open.push(path);
            }
        }
    }
    Ok(())
}

fn unreadable(source: &Path) -> impl Fn(io::Error) -> anyhow::Error {
    move |error| match error.kind() {
        io::ErrorKind::PermissionDenied => anyhow!(
            "{}: {error}. To read other users' files, run the command as root",
            source.display()
        ),
        _ => anyhow!("{}: {error}", source.display()),
    }
}

/// All entries at and below these, parents first.
fn scan(mut open: Vec<(String, PathBuf)>) -> anyhow::Result<Vec<Item>> {
    let mut items = Vec::new();
    while let Some((path, source)) = open.pop() {
        let metadata = source.symlink_metadata().map_err(unreadable(&source))?;
        if metadata.is_dir() {
            for entry in source.read_dir().map_err(unreadable(&source))? {
                let entry = entry.map_err(unreadable(&source))?;
                open.push((
                    file_path(&path, &file_name_text(entry.file_name().as_encoded_bytes())),
                    entry.path(),
                ));
            }
        }
        let identity = platform::shared_identity(&metadata);
        items.push(Item {
            path,
            source,
            kind: metadata.file_type(),
            identity,
        });
    }
    Ok(items)
}

async fn send_all(remote: &Remote<'_>, items: &[Item], options: CopyOptions) -> anyhow::Result<()> {
    let folders: Vec<Bare<'_>> = items
        .iter()
        .filter(|item| item.kind.is_dir())
        .map(|item| (item, None))
        .collect();
    let refused = send_bare(remote, &folders, options).await?;
    ensure!(refused == 0, "folders left out: {refused}");

    let (mut links, mut first_paths) = (Vec::<Bare<'_>>::new(), HashMap::<(u64, u64), &str>::new());
    let (mut uploaded, mut refused) = (0_u64, 0_u64);
    for item in items {
        let first = item
            .identity
            .and_then(|identity| first_paths.get(&identity).copied());
        if item.kind.is_symlink() || first.is_some() {
            links.push((item, first));
            uploaded += u64::from(first.is_some());
        } else if item.kind.is_file() {
            match send(remote, &item.source, item.path.clone(), options).await {
                Ok(()) => {
                    first_paths.extend(item.identity.zip(Some(item.path.as_str())));
                    uploaded += 1;
                }
                Err(error) if is_taken(&error) => {
                    show_progress("");
                    eprintln!("{}", with_advice(error));
                    refused += 1;
                }
                Err(error) if client::status(&error) == Some(403) => return Err(error),
                Err(error) => {
                    return Err(error.context(format!(
                        "uploading {} (repeat the command to go on)",
                        item.source.display()
                    )));
                }
            }
        } else if !item.kind.is_dir() {
            eprintln!("{:?} is left out: it is neither a file nor a folder", item.source);
        }
    }
    show_progress("");

    // The new entries have changed their folders' times.
    refused += send_bare(remote, &[links, folders].concat(), options).await?;
    println!("Files uploaded: {uploaded}");
    ensure!(refused == 0, "files left out: {refused}");
    Ok(())
}

/// Returns the number of entries that the board has left out.
async fn send_bare(remote: &Remote<'_>, all: &[Bare<'_>], options: CopyOptions) -> anyhow::Result<u64> {
    let mut refused = 0;
    for batch in all.chunks(BATCH) {
        let mut archive = tar::Builder::new(Vec::new());
        for &(item, first) in batch {
            append(&mut archive, item, first).map_err(unreadable(&item.source))?;
        }
        let call = management::api::unpack_files(
            &remote.place.node,
            &remote.place.volume,
            "/",
            options.owners,
            options.replace,
        );
        let unpacked = remote
            .api_client
            .put(call, Upload::bytes(archive.into_inner()?))
            .await?;
        name_left_out(&unpacked, options.replace);
        refused += unpacked.left_out;
    }
    Ok(refused)
}

fn append(archive: &mut tar::Builder<Vec<u8>>, item: &Item, first: Option<&str>) -> io::Result<()> {
    let member = |path: &str| platform::local_path(&format!(".{path}"));
    let (mut header, name) = (tar::Header::new_gnu(), member(&item.path));
    header.set_metadata(&item.source.symlink_metadata()?);
    header.set_size(0);
    if let Some(first) = first {
        header.set_entry_type(EntryType::Link);
        archive.append_link(&mut header, name, member(first))
    } else if item.kind.is_symlink() {
        archive.append_link(&mut header, name, item.source.read_link()?)
    } else {
        header.set_entry_type(EntryType::Directory);
        archive.append_data(&mut header, name, io::empty())
    }
}

async fn send(remote: &Remote<'_>, source: &Path, path: String, options: CopyOptions) -> anyhow::Result<()> {
    let mut file = tokio::fs::File::open(source).await.map_err(unreadable(source))?;
    let metadata = file.metadata().await?;
    let (whole, name) = (metadata.len(), path.replace(char::is_control, " "));
    let mut upload = FileUpload {
        path,
        size: Some(whole),
        modified: metadata.modified()?.try_into()?,
        offset: None,
        replace: if options.replace {
            Replace::Any
        } else {
            Replace::Nothing
        },
        mode: platform::mode(&metadata),
        owner: platform::owner(&metadata).filter(|_| options.owners),
    };
    let call =
        |upload: &FileUpload| management::api::upload_file(&remote.place.node, &remote.place.volume, upload);
    let status = match whole > SMALL {
        true => remote.api_client.call(call(&upload)).await?,
        false => model::UploadStatus::default(),
    };
    if status.is_done {
        return Ok(());
    }
    let offset = file.seek(SeekFrom::Start(status.received)).await?;
    upload.offset = Some(offset);
    let report = move |sent| show_progress(&format!("{} of {}: {name}", size(offset + sent), size(whole)));
    let status = remote
        .api_client
        .put(
            call(&upload),
            Upload::file(file, whole.saturating_sub(offset), report),
        )
        .await?;
    ensure!(status.is_done, "the file has changed meanwhile");
    Ok(())
}
