//! Puts a file or folder back from a backup, while the volume's apps keep running.
//!
//! A file passes through the client as an upload, unless it replaces a file: only an operation sets that file
//! aside. Anything else is an operation too.

use crate::backup::{Settings, snapshots};
use crate::files::Place;
use anyhow::bail;
use client::{ApiClient, Upload};
use management::{PutBack, api};
use model::errdefs::Error;
use model::{BackupPlace, FileUpload, Replace, Timestamp, file_path};

/// The names that are tried for a copy beside today's files.
const MAX_COPIES: usize = 100;

/// What happens if the volume has the path today.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfPresent {
    /// The request is refused.
    Refuse,
    /// The backup's files get a new name beside it.
    Beside,
    /// The backup's files replace those of the same names. Other files stay.
    Over,
}

/// A user's request.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    /// The place that has the snapshot.
    pub place: BackupPlace,
    /// The snapshot's ID.
    pub snapshot: &'a str,
    /// The path in the volume.
    pub path: &'a str,
    /// What happens if the volume has that path.
    pub if_present: IfPresent,
}

/// The result of [`begin`].
pub enum Begun {
    /// A file is back at this path.
    File(String),
    /// The caller has to start this operation.
    Operation(PutBack),
}

/// Puts a file back, or plans the operation for a folder or link.
///
/// # Errors
/// If the snapshot lacks the path. With [`model::errdefs::Reason::AlreadyExists`] if the user has to choose between beside and over.
pub async fn begin(api_client: &ApiClient, volume: &Place, wanted: Wanted<'_>) -> anyhow::Result<Begun> {
    let from = format!("/{}", wanted.path.trim_matches('/'));
    let to = target(api_client, volume, &from, wanted.if_present).await?;
    let settings = Settings::of(api_client, wanted.place).await?;
    let saved = (wanted.snapshot, volume.volume.as_str());
    let Some(listing) = snapshots::folder(api_client, &settings, saved, &from).await? else {
        bail!("this backup does not contain {from}: check the name, or choose an earlier backup");
    };
    let replace = wanted.if_present == IfPresent::Over;
    if listing["Kind"] == "file" && !(replace && is_trusted(api_client, volume).await?) {
        let request = snapshots::read_request(&settings, "file", saved, &from);
        upload(api_client, volume, &request, &to, replace).await?;
        return Ok(Begun::File(to));
    }
    Ok(Begun::Operation(PutBack {
        snapshot: wanted.snapshot.to_owned(),
        place: wanted.place,
        volume: volume.volume.clone(),
        node: volume.node.as_str().into(),
        from,
        to,
        replace,
        is_repair: false,
    }))
}

/// True if the volume's board may read the backups, which an operation needs.
async fn is_trusted(api_client: &ApiClient, volume: &Place) -> Result<bool, Error> {
    let node: model::Node = api_client.get(&format!("/nodes/{}", volume.node)).await?;
    Ok(node.is_trusted())
}

/// The path that the backup's entry gets.
async fn target(
    api_client: &ApiClient,
    volume: &Place,
    path: &str,
    if_present: IfPresent,
) -> Result<String, Error> {
    if if_present == IfPresent::Over || !exists(api_client, volume, path).await? {
        return Ok(path.to_owned());
    }
    if if_present == IfPresent::Beside {
        for number in 1..=MAX_COPIES {
            let copy = path_of_copy(path, number);
            if !exists(api_client, volume, &copy).await? {
                return Ok(copy);
            }
        }
    }
    Err(Error::exists(format!("{path} exists already")))
}

async fn exists(api_client: &ApiClient, volume: &Place, path: &str) -> Result<bool, Error> {
    let call = api::list_files(&volume.node, &volume.volume, path, None, None, true);
    match api_client.call(call).await {
        Err(error) if client::is_missing(&error) => Ok(false),
        listed => listed.map(|_| true),
    }
}

/// `/album-restored`, `/a-restored-2.jpg`. The copy of a volume's top folder is inside it.
fn path_of_copy(path: &str, number: usize) -> String {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    let mark = match number {
        1 => "restored".to_owned(),
        _ => format!("restored-{number}"),
    };
    let name = match name.rsplit_once('.') {
        _ if name.is_empty() => mark,
        Some((stem, ending))
            if !stem.is_empty() && ending.starts_with(|letter: char| letter.is_ascii_alphabetic()) =>
        {
            format!("{stem}-{mark}.{ending}")
        }
        _ => format!("{name}-{mark}"),
    };
    file_path(folder, &name)
}

async fn upload(
    api_client: &ApiClient,
    volume: &Place,
    read_request: &serde_json::Value,
    path: &str,
    replace: bool,
) -> anyhow::Result<()> {
    let upload = FileUpload {
        path: path.to_owned(),
        size: None,
        modified: Timestamp::now(),
        offset: Some(0),
        replace: if replace { Replace::Any } else { Replace::Nothing },
        ..FileUpload::default()
    };
    // A refusal comes before the file is read.
    let probe = FileUpload {
        offset: None,
        ..upload.clone()
    };
    let call = |upload| api::upload_file(&volume.node, &volume.volume, upload);
    api_client.call(call(&probe)).await?;
    let content = Upload::stream(api_client.open(api::backup_work(read_request)).await?);
    api_client.put(call(&upload), content).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_its_files_ending() {
        for (path, number, copy) in [
            ("/2026/album", 1, "/2026/album-restored"),
            ("/a.jpg", 2, "/a-restored-2.jpg"),
            ("/2026.05", 1, "/2026.05-restored"),
            ("/.config", 1, "/.config-restored"),
            ("/", 1, "/restored"),
        ] {
            assert_eq!(path_of_copy(path, number), copy);
        }
    }
}
