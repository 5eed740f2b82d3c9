//! `bramble files download`

use super::Remote;
use crate::terminal::{show_progress, size};
use anyhow::{Context as _, ensure};
use management::api;
use model::{FileEntry, FileKind, file_name_bytes, file_path};
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

pub(super) async fn run(remote: &Remote<'_>, path: &str, folder: &Path, replace: bool) -> anyhow::Result<()> {
    if folder == Path::new("-") {
        return fetch(remote, path, std::io::stdout()).await;
    }
    let top = remote.page(path, None).await?.entry;
    let name = if top.name.is_empty() {
        &remote.place.volume
    } else {
        &top.name
    };
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    let mut open = vec![(path.to_owned(), below(folder, name)?, top)];
    let mut downloaded = 0;
    while let Some((path, target, entry)) = open.pop() {
        match entry.kind {
            FileKind::Folder => {
                DirBuilder::new()
                    .recursive(true)
                    .mode(mode_of(&entry))
                    .create(&target)
                    .with_context(|| format!("{target:?}"))?;
                for entry in remote.entries(&path).await?.1.into_iter().rev() {
                    open.push((file_path(&path, &entry.name), below(&target, &entry.name)?, entry));
                }
            }
            FileKind::File => {
                show_progress(&format!("{}: {path:?}", size(entry.size)));
                save(remote, (&path, &entry), &target, replace)
                    .await
                    .with_context(|| format!("{target:?}"))?;
                downloaded += 1;
            }
            FileKind::Link | FileKind::Other => {
                eprintln!("{path:?} is left out: it is neither a file nor a folder")
            }
        }
    }
    show_progress("");
    println!("Files downloaded: {downloaded}");
    Ok(())
}

/// A board must not choose where this computer writes.
fn below(folder: &Path, name: &str) -> anyhow::Result<PathBuf> {
    ensure!(
        !["", ".", ".."].contains(&name) && !name.contains('/'),
        "the board lists the invalid name {name:?}"
    );
    Ok(folder.join(OsString::from_vec(file_name_bytes(name))))
}

/// The permissions of a copy, before the umask. The user can always read and write the copy. It is private if the board names no permissions.
fn mode_of(entry: &FileEntry) -> u32 {
    let own = if entry.kind == FileKind::Folder {
        0o700
    } else {
        0o600
    };
    (entry.mode.unwrap_or_default() & 0o777) | own
}

async fn fetch(remote: &Remote<'_>, path: &str, to: impl std::io::Write) -> anyhow::Result<()> {
    remote
        .api_client
        .download(api::read_file(&remote.place.node, &remote.place.volume, path), to)
        .await
}

/// The file gets its name only when it is whole.
async fn save(
    remote: &Remote<'_>,
    (path, entry): (&str, &FileEntry),
    target: &Path,
    replace: bool,
) -> anyhow::Result<()> {
    let mut mode = mode_of(entry);
    if let Ok(old) = target.symlink_metadata() {
        if (old.len(), old.modified()?) == (entry.size, entry.modified.try_into()?) {
            return Ok(());
        }
        ensure!(replace, "another file has this name: add --replace to replace it");
        // A file that the user has made private stays private.
        mode &= old.mode() | 0o700;
    }
    let part = target.with_file_name(format!(".bramble-download-{}", std::process::id()));
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(&part)?;
    let saved = async {
        fetch(remote, path, &file).await?;
        file.set_modified(entry.modified.try_into()?)?;
        Ok(fs::rename(&part, target)?)
    };
    saved
        .await
        .inspect_err(|_: &anyhow::Error| drop(fs::remove_file(&part)))
}
