//! `bramble files download`

use super::{CopyOptions, Remote, local_links};
use crate::platform;
use crate::terminal::{show_progress, size};
use anyhow::{Context as _, ensure};
use management::api;
use model::{FileEntry, FileKind, Timestamp, file_path};
use std::collections::HashMap;
use std::fs;
use std::io::{self, ErrorKind, IsTerminal as _};
use std::path::{Path, PathBuf};

const TAKEN: &str = "another file has this name: add --replace to replace it";
const NO_SUCH_NAMES: &str =
    "this computer allows no such name; rename the file, or download an archive with -";

/// What is left to do for a place of this computer.
enum Step {
    /// With the entry's path in the volume.
    Fetch(String),
    /// Gives a folder this mode, its time and its owner, once its entries are there.
    Close(u32),
}

pub(super) async fn run(
    remote: &Remote<'_>,
    path: &str,
    folder: &Path,
    options: CopyOptions,
) -> anyhow::Result<()> {
    options.check()?;
    let top = remote.page(path, None).await?.entry;
    if folder == Path::new("-") {
        return print(remote, path, top.kind).await;
    }
    let name = if top.name.is_empty() {
        &remote.place.volume
    } else {
        &top.name
    };
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    let target = below(folder, name)?.with_context(|| format!("{name:?}: {NO_SUCH_NAMES}"))?;
    let (mut open, mut left_out) = (vec![(Step::Fetch(path.to_owned()), target, top)], 0_u64);
    let (mut downloaded, mut twins) = (0, HashMap::<(u64, u64, Timestamp), PathBuf>::new());
    while let Some((step, target, entry)) = open.pop() {
        let named = || format!("{target:?}");
        match (step, entry.kind, &entry.target) {
            (Step::Close(mode), ..) => close_folder(&target, &entry, mode, options).with_context(named)?,
            (Step::Fetch(path), FileKind::Folder, _) => {
                let target = local_links::own_folder(&target).unwrap_or_else(|| target.clone());
                let mode = open_folder(&target, &entry, options).with_context(named)?;
                open.push((Step::Close(mode), target.clone(), entry.clone()));
                for inner in remote.entries(&path).await?.1.into_iter().rev() {
                    let path = file_path(&path, &inner.name);
                    match below(&target, &inner.name)? {
                        Some(target) => open.push((Step::Fetch(path), target, inner)),
                        None => {
                            eprintln!("{path:?} is left out: {NO_SUCH_NAMES}");
                            left_out += 1;
                        }
                    }
                }
            }
            (Step::Fetch(path), FileKind::File, _) => {
                show_progress(&format!("{}: {path:?}", size(entry.size)));
                let identity = entry.inode.map(|inode| (inode, entry.size, entry.modified));
                let twin = identity.and_then(|identity| twins.insert(identity, target.clone()));
                save(remote, (&path, &entry), (&target, twin), options)
                    .await
                    .with_context(named)?;
                downloaded += 1;
            }
            (Step::Fetch(path), FileKind::Link, Some(to)) => {
                if !save_link(&target, &entry, to, options).with_context(named)? {
                    eprintln!("{path:?} is left out: no link can be made in this folder");
                }
            }
            (Step::Fetch(path), ..) => eprintln!("{path:?} is left out: it is neither a file nor a folder"),
        }
    }
    show_progress("");
    println!("Files downloaded: {downloaded}");
    ensure!(left_out == 0, "entries left out: {left_out}");
    Ok(())
}

async fn print(remote: &Remote<'_>, path: &str, kind: FileKind) -> anyhow::Result<()> {
    if kind != FileKind::Folder {
        return fetch(remote, path, io::stdout()).await;
    }
    ensure!(
        !io::stdout().is_terminal(),
        "{path} is a folder, and comes as a tar archive: redirect the output to a file"
    );
    let call = api::pack_files(&remote.place.node, &remote.place.volume, path);
    remote
        .api_client
        .download(call, io::stdout())
        .await
        .context("the archive is incomplete; if an app changes these files, stop the app first")
}

/// A board must not choose where this computer writes. None if this computer has no such names.
fn below(folder: &Path, name: &str) -> anyhow::Result<Option<PathBuf>> {
    ensure!(
        !["", ".", ".."].contains(&name) && !name.contains('/'),
        "the board lists the invalid name {name:?}"
    );
    Ok(platform::local_name(name).map(|name| folder.join(name)))
}

/// The mode of a copy. It is private if the board names none. No file becomes set-user-ID: any app could have left such a program.
fn mode_of(entry: &FileEntry) -> u32 {
    match entry.kind {
        FileKind::Folder => (entry.mode.unwrap_or(0o700) | entry.special_mode.unwrap_or_default()) & 0o3777,
        _ => entry.mode.unwrap_or(0o600) & 0o777,
    }
}

/// Returns false if the change is refused: FAT has neither modes nor links, and an existing folder may be another user's.
fn if_possible(change: io::Result<()>) -> io::Result<bool> {
    match change {
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {
            Ok(false)
        }
        done => done.map(|()| true),
    }
}

fn set_mode(at: &Path, mode: u32) -> io::Result<()> {
    if_possible(platform::set_mode(at, mode)).map(drop)
}

fn set_owner(at: &Path, entry: &FileEntry, options: CopyOptions) -> anyhow::Result<()> {
    match entry.owner.filter(|_| options.owners) {
        Some(owner) => platform::set_owner(at, owner).context("setting the owner, which only root may"),
        None => Ok(()),
    }
}

/// Provides a folder that the user can write to, and returns its final mode. An existing folder keeps its mode.
fn open_folder(target: &Path, entry: &FileEntry, options: CopyOptions) -> anyhow::Result<u32> {
    let mode = match target.symlink_metadata().ok() {
        Some(old) if old.is_dir() => platform::mode(&old).unwrap_or_else(|| mode_of(entry)),
        old => {
            if old.is_some() {
                ensure!(
                    options.replace,
                    "a file, or a downloaded or broken link, has this folder's name: add --replace to replace it"
                );
                fs::remove_file(target)?;
            }
            platform::create_private_folder(target)?;
            mode_of(entry)
        }
    };
    set_mode(target, mode | 0o700)?;
    Ok(mode)
}

fn close_folder(target: &Path, entry: &FileEntry, mode: u32, options: CopyOptions) -> anyhow::Result<()> {
    if_possible(platform::set_folder_time(target, entry.modified.try_into()?))?;
    set_mode(target, mode)?;
    set_owner(target, entry, options)
}

/// Returns false if the file system refuses the link.
fn save_link(target: &Path, entry: &FileEntry, to: &str, options: CopyOptions) -> anyhow::Result<bool> {
    let to = PathBuf::from(platform::local_path(to));
    if target.read_link().ok().as_ref() != Some(&to) {
        if target.symlink_metadata().is_ok() {
            ensure!(options.replace, TAKEN);
            fs::remove_file(target)?;
        }
        if !if_possible(local_links::create(&to, &draft_of(target), target))? {
            return Ok(false);
        }
    }
    set_owner(target, entry, options).map(|()| true)
}

/// The name of a file or link until it is complete.
fn draft_of(target: &Path) -> PathBuf {
    target.with_file_name(format!(".bramble-download-{}", std::process::id()))
}

async fn fetch(remote: &Remote<'_>, path: &str, to: impl io::Write) -> anyhow::Result<()> {
    remote
        .api_client
        .download(
            api::read_file(&remote.place.node, &remote.place.volume, path, None, None),
            to,
        )
        .await
}

/// The file gets its name only when it is whole. `twin` is another name of the same file, which was saved earlier.
async fn save(
    remote: &Remote<'_>,
    (path, entry): (&str, &FileEntry),
    (target, twin): (&Path, Option<PathBuf>),
    options: CopyOptions,
) -> anyhow::Result<()> {
    let mut mode = mode_of(entry);
    if let Ok(old) = target.symlink_metadata() {
        if old.is_file() && (old.len(), old.modified()?) == (entry.size, entry.modified.try_into()?) {
            return set_owner(target, entry, options);
        }
        ensure!(options.replace, TAKEN);
        // A file that the user has made private stays private.
        mode &= platform::mode(&old).unwrap_or(mode) | 0o700;
    }
    let part = draft_of(target);
    if twin.is_some_and(|twin| fs::hard_link(twin, &part).is_ok()) {
        return Ok(fs::rename(&part, target).inspect_err(|_| drop(fs::remove_file(&part)))?);
    }
    let file = platform::create_private(&part)?;
    let saved = async {
        fetch(remote, path, &file).await?;
        file.set_modified(entry.modified.try_into()?)?;
        set_mode(&part, mode)?;
        set_owner(&part, entry, options)?;
        Ok(fs::rename(&part, target)?)
    };
    saved
        .await
        .inspect_err(|_: &anyhow::Error| drop(fs::remove_file(&part)))
}
