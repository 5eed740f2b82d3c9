//! Stores a layer's archive as it arrives, where a later try can resume it and others can follow it.

use super::Fetch;
use crate::content::{self, NewContent};
use crate::layers::not_written;
use bytes::Bytes;
use exec::Error;
use futures::{Stream, StreamExt as _};
use std::io::SeekFrom;
use tokio::fs::File;
use tokio::io::{AsyncSeekExt as _, AsyncWriteExt as _};

impl Fetch<'_> {
    /// Receives an archive of the layer `chain`. Afterwards the archive is in the content store, or the layer is unpacked. False if the
    /// archive is corrupt.
    pub(super) async fn receive(
        &self,
        chain: &str,
        new: NewContent<'_>,
        data: impl Stream<Item = Result<Bytes, Error>> + Unpin + Send,
    ) -> Result<bool, Error> {
        let transfer = self.transfers.of(new.digest);
        // From here on the layer is unpacked, and relayed to other boards, as it arrives.
        let _arrival = transfer.begin_writing(new.size);
        let Some(file) = content::open_to_write(self.client, &new).await? else {
            return content::write_checked(self.client, new, data).await;
        };
        let mut file = File::from_std(file);
        let appended = append(&mut file, &new, data).await;
        // Also after an error: the next try goes on at the file's end.
        file.flush().await.map_err(|error| not_written(&error))?;
        if appended? != new.size {
            content::discard(self.client, new.digest).await?;
            return Ok(false);
        }
        drop(self.unpacking(chain).lock.lock().await);
        if self.has_layer(chain).await? {
            // The plain archive had the digest that the image's config names, so containerd need not hash and sync this one.
            return content::discard(self.client, new.digest).await.map(|()| true);
        }
        let rest = NewContent {
            from: new.size,
            ..new
        };
        content::write_checked(self.client, rest, futures::stream::empty()).await
    }
}

/// Writes the data from the content's offset on, but nothing beyond its size. Returns the offset at which the data end, or first exceed that.
async fn append(
    file: &mut File,
    new: &NewContent<'_>,
    mut data: impl Stream<Item = Result<Bytes, Error>> + Unpin,
) -> Result<u64, Error> {
    let failed = |error| not_written(&error);
    let mut end = file.seek(SeekFrom::Start(new.from)).await.map_err(failed)?;
    while let Some(piece) = data.next().await.transpose()? {
        end += piece.len() as u64;
        if end > new.size {
            break;
        }
        file.write_all(&piece).await.map_err(failed)?;
    }
    Ok(end)
}
