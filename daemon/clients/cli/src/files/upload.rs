//! `bramble files upload`

use super::{Remote, is_taken, with_advice};
use crate::terminal::{show_progress, size};
use anyhow::{Context as _, ensure};
use client::Upload;
use model::{FileChange, FileUpload, Replace, file_name_text, file_path};
use std::io::SeekFrom;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use tokio::io::AsyncSeekExt as _;

/// Below this size, sending a file again costs less than asking how far it has come.
const SMALL: u64 = 64 << 10;

pub(super) async fn run(
    remote: &Remote<'_>,
    sources: &[PathBuf],
    folder: &str,
    replace: Replace,
) -> anyhow::Result<()> {
    let mut open = Vec::new();
    for source in sources.iter().rev() {
        let real = source
            .canonicalize()
            .with_context(|| source.display().to_string())?;
        let name = source.file_name().or(real.file_name()).unwrap_or_default();
        open.push((file_path(folder, &file_name_text(name.as_bytes())), real));
    }
    let (mut uploaded, mut refused) = (0, 0);
    while let Some((path, source)) = open.pop() {
        let named = || source.display().to_string();
        let kind = source.symlink_metadata().with_context(named)?.file_type();
        if kind.is_dir() {
            remote.change(FileChange::MakeFolder(path.clone())).await?;
            for entry in source.read_dir().with_context(named)? {
                let entry = entry.with_context(named)?;
                open.push((
                    file_path(&path, &file_name_text(entry.file_name().as_bytes())),
                    entry.path(),
                ));
            }
        } else if !kind.is_file() {
            eprintln!("{source:?} is left out: it is neither a file nor a folder");
        } else {
            match send(remote, &source, path, replace).await {
                Ok(()) => uploaded += 1,
                Err(error) if is_taken(&error) => {
                    show_progress("");
                    eprintln!("{}", with_advice(error));
                    refused += 1;
                }
                Err(error) => {
                    return Err(error.context(format!("uploading {} (repeat the command to go on)", named())));
                }
            }
        }
    }
    show_progress("");
    println!("Files uploaded: {uploaded}");
    ensure!(refused == 0, "files left out: {refused}");
    Ok(())
}

async fn send(remote: &Remote<'_>, source: &Path, path: String, replace: Replace) -> anyhow::Result<()> {
    let mut file = tokio::fs::File::open(source).await?;
    let metadata = file.metadata().await?;
    let (whole, name) = (metadata.len(), path.replace(char::is_control, " "));
    let mut upload = FileUpload {
        path,
        size: Some(whole),
        modified: metadata.modified()?.try_into()?,
        offset: None,
        replace,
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
