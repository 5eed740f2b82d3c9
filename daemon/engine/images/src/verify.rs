//! Verifies an unpacked layer against its diff ID.

use crate::{archives, content, tar_split};
use containerd::Client;
use containerd_client::services::v1::DeleteContentRequest;
use exec::Error;
use fsutil::root::Root;
use registry::digest::text_of;
use ring::digest::{Context, SHA256};
use std::io::{self, Read as _};
use std::path::Path;

/// False if the layer has to be unpacked again. Reads all its files, on a thread.
///
/// # Errors
/// If the layer is gone, or containerd can't be asked.
pub(crate) async fn is_whole(client: &Client, chain: &str, diff: &str) -> Result<bool, Error> {
    if let Some(description) = archives::description(client, chain).await? {
        let hashed = archives::with_folder(client, chain, async |folder| {
            let thread = archives::thread().await?;
            thread.run(move || digest_of_layer(&description, &folder)).await
        });
        return Ok(hashed.await?.is_ok_and(|found| found == diff));
    }

    // A layer whose archive is not reproducible can only be compared with that archive.
    if let Some(archive) = archives::kept_digest(client, chain).await? {
        drop_if_damaged(client, archive).await?;
        return Ok(false);
    }

    // Either its description is damaged, or an early release has unpacked it without one.
    Ok(!archives::is_described(client, chain).await?)
}

fn digest_of_layer(description: &[u8], folder: &Path) -> io::Result<String> {
    let files = Root::at(folder)?;
    tar_split::check_entries(description, &files)?;

    let mut hash = Context::new(&SHA256);
    tar_split::assemble(description, &files, 0, |piece| {
        hash.update(&piece);
        true
    })?;
    Ok(text_of(&hash.finish()))
}

/// Removes a damaged archive from the content store, so that it is fetched again.
async fn drop_if_damaged(client: &Client, digest: String) -> Result<(), Error> {
    if !content::has(client, &digest).await? {
        return Ok(());
    }
    let hashed = match containerd::ingest::open_committed(client, &digest).await {
        Ok(None) => return Ok(()),
        Ok(Some(file)) => archives::thread()
            .await?
            .run(move || digest_of_file(file))
            .await?
            .ok(),
        Err(_) => None,
    };
    if hashed.as_ref() == Some(&digest) {
        return Ok(());
    }

    containerd::ingest::delete_committed(client, &digest).await?;
    let deleted = client.content().delete(DeleteContentRequest { digest }).await;
    deleted.map(drop).map_err(containerd::status_error("content"))
}

fn digest_of_file(mut file: std::fs::File) -> io::Result<String> {
    let mut hash = Context::new(&SHA256);
    let mut piece = vec![0; fsutil::PIECE];
    loop {
        match file.read(&mut piece)? {
            0 => return Ok(text_of(&hash.finish())),
            count => hash.update(&piece[..count]),
        }
    }
}
