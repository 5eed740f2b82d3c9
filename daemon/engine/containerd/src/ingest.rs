//! Reading content that is still being written. containerd's API only serves complete content, so this reads its files: each write has
//! a folder with its name (`ref`) and the data so far (`data`). An open file stays readable after containerd moves or removes it.

use crate::{Client, status_error};
use containerd_client::services::v1::PluginsRequest;
use exec::Error;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// The type of the plugin that has the content.
const PLUGIN: &str = "io.containerd.content.v1";

/// Opens the partial content of the write with this `ref`; `None` if there is no such write, or containerd does not report its folder.
///
/// # Errors
/// If containerd can't be asked, or its files can't be read.
pub async fn open(client: &Client, reference: &str) -> Result<Option<File>, Error> {
    let Some(root) = root(client).await? else {
        return Ok(None);
    };
    let (folder, reference) = (root.join("ingest"), reference.to_owned());
    let opened = tokio::task::spawn_blocking(move || find(&folder, &reference)).await;
    let opened = opened.map_err(io::Error::from).flatten();
    opened.map_err(|error| Error::Temporary(format!("opening partially downloaded content: {error}")))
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
fn find(folder: &Path, reference: &str) -> io::Result<Option<File>> {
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
            return File::open(write.join("data")).map(Some).or_else(ignore_gone);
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
            let file = find(folder.path(), reference).unwrap();
            file.map(|mut file| file.read_to_string(&mut text).map(|_| text))
        };
        assert_eq!(read("mine").unwrap().unwrap(), "2");
        assert!(read("other").is_none() && read("none").is_none());
        assert!(find(&folder.path().join("none"), "mine").unwrap().is_none());
    }
}
