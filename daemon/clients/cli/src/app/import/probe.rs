//! A temporary container that never starts. The Engine API has no other way to read a host's file, or to bring an image to a chosen board.

use anyhow::{Result, ensure};
use apps::{Content, File, MAX_SOURCE};
use client::ApiClient;
use futures::StreamExt as _;
use http::Method;
use management::api::Call;
use serde_json::{Value, json};
use std::io::Read as _;
use std::time::Duration;
use workflows::copy::READER_LABEL;

const MOUNT_POINT: &str = "/bramble-probe";
/// The bytes of an archive that hold the largest file with its headers.
const MAX_ARCHIVE: usize = MAX_SOURCE + (64 << 10);
const READ_TIMEOUT: Duration = Duration::from_secs(120);

/// What a host has at a path.
pub(super) enum Found {
    Nothing,
    Folder,
    File(File),
}

pub(super) struct Probe<'a> {
    api: &'a ApiClient,
    name: String,
    board: Option<&'a str>,
}

impl<'a> Probe<'a> {
    /// `board`: the container's place, if the engine is the cluster.
    pub fn new(api: &'a ApiClient, project: &str, board: Option<&'a str>) -> Self {
        Self {
            api,
            name: format!("bramble-probe-{}", apps::suggest_name(project)),
            board,
        }
    }

    /// Creates the container, in place of one that a killed command has left.
    pub async fn create(&self, image: &str, mounts: &[Value]) -> Result<()> {
        self.remove().await;
        let constraint = self.board.map(|board| format!("constraint:node=={board}"));
        let config = json!({
            "Image": image,
            "Entrypoint": ["true"],
            "Env": constraint.as_slice(),
            "Labels": { READER_LABEL: "probe" },
            "HostConfig": { "Mounts": mounts, "NetworkMode": "none" },
        });
        let call = Call::<Value>::new("POST", format!("/containers/create?name={}", self.name));
        self.api.work(call.with(&config)).await.map(drop)
    }

    /// A failure is ignored: the container uses no resources, and the next attempt replaces it.
    pub async fn remove(&self) {
        let _ = self
            .api
            .ask(Method::DELETE, &format!("/containers/{}?v=1", self.name), None)
            .await;
    }

    /// Reads a path of the host, which resolves the links in that path. `image`: any image of the host.
    pub async fn read(&self, image: &str, path: &str) -> Result<Found> {
        let mounts = [json!({ "Type": "bind", "Source": path, "Target": MOUNT_POINT, "ReadOnly": true })];
        let reading = Box::pin(async {
            self.create(image, &mounts).await?;
            self.start_of_archive().await
        });
        let archive = tokio::time::timeout(READ_TIMEOUT, reading).await;
        self.remove().await;
        match archive? {
            // Docker has no status of its own for this.
            Err(error) if error.to_string().contains("source path does not exist") => Ok(Found::Nothing),
            archive => first_entry(&archive?),
        }
    }

    async fn start_of_archive(&self) -> Result<Vec<u8>> {
        let response = self
            .api
            .stream(&format!("/containers/{}/archive?path={MOUNT_POINT}", self.name))
            .await?;
        let (mut pieces, mut bytes) = (response.into_body().into_data_stream(), Vec::<u8>::new());
        while bytes.len() < MAX_ARCHIVE {
            match pieces.next().await {
                Some(Ok(piece)) => bytes.extend_from_slice(&piece),
                // A folder's files may change while they are packed. A truncated file is noticed by its size.
                Some(Err(error)) if bytes.is_empty() => return Err(error.into()),
                _ => break,
            }
        }
        Ok(bytes)
    }
}

fn first_entry(archive: &[u8]) -> Result<Found> {
    let mut archive = tar::Archive::new(archive);
    let Some(mut entry) = archive.entries()?.next().transpose()? else {
        return Ok(Found::Nothing);
    };
    let (kind, size) = (entry.header().entry_type(), entry.size());
    if kind.is_dir() {
        return Ok(Found::Folder);
    }
    ensure!(
        kind.is_file() && size <= MAX_SOURCE as u64,
        "an app can only have regular files of up to {} KiB: mount this file's folder instead, or leave the file behind with --skip",
        MAX_SOURCE >> 10
    );
    let mut bytes = Vec::new();
    ensure!(
        entry.read_to_end(&mut bytes)? as u64 == size,
        "the connection was lost"
    );

    let (header, id) = (entry.header(), |number: std::io::Result<u64>| {
        u32::try_from(number.ok()?).ok()
    });
    let mode = header.mode()?;
    Ok(Found::File(File {
        content: Content::Plain(bytes),
        executable: mode & 0o100 != 0,
        private_to: id(header.uid())
            .zip(id(header.gid()))
            .filter(|_| mode & 0o007 == 0),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_whole_or_not_at_all() {
        let (mut builder, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
        header.set_size(9);
        header.set_mode(0o755);
        builder
            .append_data(&mut header, "run", &b"#!/bin/sh"[..])
            .unwrap();
        let archive = builder.into_inner().unwrap();
        assert!(matches!(first_entry(&archive), Ok(Found::File(file)) if file == File::new("#!/bin/sh")));
        assert!(first_entry(&archive[..516]).is_err());
    }
}
