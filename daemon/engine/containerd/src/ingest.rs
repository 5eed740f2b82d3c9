//! The files of containerd's content. Its API serves only complete content, and takes about as much processor time for a layer as hashing that
//! does. Each write has a folder with its name (`ref`) and the data so far (`data`). containerd resumes a write at the end of that file, and
//! hashes all of it before a commit. An open file stays readable after containerd moves or removes it.

use crate::{Client, status_error};
use containerd_client::services::v1::PluginsRequest;
use exec::Error;
use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

/// The type of the plugin that has the content.
const PLUGIN: &str = "io.containerd.content.v1";

/// Opens the partial content of the write with this `ref`; `None` if there is no such write, or containerd does not report its folder.
///
/// # Errors
/// If containerd can't be asked, or its files can't be read.
pub async fn open(client: &Client, reference: &str) -> Result<Option<File>, Error> {
    let reference = reference.to_owned();
    in_root(client, move |root| {
        find(&root.join("ingest"), &reference, File::options().read(true))
    })
    .await
}

/// The same to add to it, while no call writes there.
///
/// # Errors
/// As for [`open`].
pub async fn open_to_write(client: &Client, reference: &str) -> Result<Option<File>, Error> {
    let reference = reference.to_owned();
    in_root(client, move |root| {
        find(&root.join("ingest"), &reference, File::options().write(true))
    })
    .await
}

/// Opens committed content; `None` if containerd does not report its folder.
///
/// # Errors
/// As for [`open`].
pub async fn open_committed(client: &Client, digest: &str) -> Result<Option<File>, Error> {
    let path = path_of(digest);
    in_root(client, move |root| File::open(root.join(path)).map(Some)).await
}

/// Replaces the damaged file of committed content. Its record and labels stay, and with them all that these keep.
///
/// # Errors
/// If containerd can't be asked, or the file can't be written.
pub async fn replace_committed(client: &Client, digest: &str, bytes: Vec<u8>) -> Result<(), Error> {
    let path = path_of(digest);
    let replace = move |root: &Path| atomicfile::write(&root.join(path), &bytes, 0o444).map(|()| None);
    in_root(client, replace).await.map(drop)
}

/// Deletes the damaged file of committed content. containerd never overwrites a file, but writes a missing one when the content comes again.
///
/// # Errors
/// As for [`replace_committed`].
pub async fn delete_committed(client: &Client, digest: &str) -> Result<(), Error> {
    let path = path_of(digest);
    let delete = move |root: &Path| atomicfile::remove(&root.join(path)).map(|()| None);
    in_root(client, delete).await.map(drop)
}

fn path_of(digest: &str) -> PathBuf {
    Path::new("blobs").join(digest.replace('/', "").replacen(':', "/", 1))
}

async fn in_root(
    client: &Client,
    open: impl FnOnce(&Path) -> io::Result<Option<File>> + Send + 'static,
) -> Result<Option<File>, Error> {
    let Some(root) = root(client).await? else {
        return Ok(None);
    };
    let opened = tokio::task::spawn_blocking(move || open(&root)).await;
    let opened = opened.map_err(io::Error::from).flatten();
    opened.map_err(|error| Error::Temporary(format!("opening a file of containerd's content: {error}")))
}

/// The folder with containerd's content.
async fn root(client: &Client) -> Result<Option<PathBuf>, Error> {
    let request = PluginsRequest { filters: Vec::new() };
    let plugins = client.introspection().plugins(request).await;
    let plugins = plugins.map_err(status_error("plugins"))?.into_inner().plugins;
    let content = plugins.into_iter().find(|plugin| plugin.r#type == PLUGIN);
    Ok(content.and_then(|plugin| plugin.exports.get("root").map(PathBuf::from)))
}

/// Scans the few active writes. containerd prefixes their names with its namespace and a number.
fn find(folder: &Path, reference: &str, options: &OpenOptions) -> io::Result<Option<File>> {
    let ending = format!("/{reference}");
    let ignore_gone = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => Ok(None),
        _ => Err(error),
    };
    let writes = match std::fs::read_dir(folder) {
        Ok(writes) => writes,
        Err(error) => return ignore_gone(error),
    };
    for write in writes {
        let write = write?.path();
        // A write that finishes concurrently removes its folder.
        if std::fs::read_to_string(write.join("ref")).is_ok_and(|name| name.ends_with(&ending)) {
            return options.open(write.join("data")).map(Some).or_else(ignore_gone);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    #[test]
    fn a_write_is_found_by_its_name() {
        let folder = tempfile::tempdir().unwrap();
        for (name, reference) in [("1", "bramble/1/other"), ("2", "bramble/1/mine"), ("3", "half")] {
            std::fs::create_dir(folder.path().join(name)).unwrap();
            std::fs::write(folder.path().join(name).join("ref"), reference).unwrap();
            std::fs::write(folder.path().join(name).join("data"), name).unwrap();
        }
        std::fs::remove_file(folder.path().join("1/data")).unwrap();
        let read = |reference: &str| {
            let mut text = String::new();
            let file = find(folder.path(), reference, File::options().read(true)).unwrap();
            file.map(|mut file| file.read_to_string(&mut text).map(|_| text))
        };
        assert_eq!(read("mine").unwrap().unwrap(), "2");
        assert!(read("other").is_none() && read("none").is_none());
        assert!(
            find(&folder.path().join("none"), "mine", File::options().read(true))
                .unwrap()
                .is_none()
        );
    }
}
