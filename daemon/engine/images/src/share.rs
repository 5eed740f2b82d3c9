//! The images of this board as others may have them: what its names mean, and content by its digest.
//!
//! Layers are kept unpacked only: their archives are made again on the way, in a few threads and at a bounded rate. An archive that is
//! still coming is given as it comes. Whoever finds no place asks another board, which may have the layer by now, or is getting it.

mod takers;

pub(crate) use takers::Takers;

use crate::arriving;
use crate::find::NamedImage;
use crate::list::{created, platforms_of};
use crate::neighbours::{ContentRef, ContentStream, Held, Route, SharedImage, Turn};
use crate::records::{self, DIGEST_LABEL};
use crate::transfers::Arrival;
use crate::{Images, Reference, archives, content, manifest, tar_split};
use bytes::Bytes;
use containerd::lease;
use containerd_client::services::v1::Image as Record;
use exec::Error;
use fsutil::threads::{Permit, run_blocking};
use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use model::is_digest;
use registry::MAX_MANIFEST;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

/// Layers that are given to others at the same time.
pub(crate) const LAYERS: usize = 3;
/// The same of layers that still come to this board. Each takes as long as its registry does, and must not keep others from what is here.
pub(crate) const LAYERS_ON_THEIR_WAY: usize = 8;
/// For one of these places to come free.
const PLACE_TIMEOUT: Duration = Duration::from_secs(5);
/// A board that takes nothing for so long has lost interest.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

impl Images {
    /// The image that this board has by a complete name or by an id.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn find_shared(&self, wanted: &str) -> Result<Option<SharedImage>, Error> {
        let digest = Reference::parse(wanted).ok().and_then(|name| name.digest);
        // It is to be had by the very digest that is wanted: another one would prove nothing.
        if let Some(digest) = &digest
            && !content::has(&self.client, digest).await?
        {
            return Ok(None);
        }
        for record in self.records_of(wanted, digest.as_deref()).await? {
            if let Some(found) = self.open(record).await? {
                return self.describe_shared(&found, digest).await.map(Some);
            }
        }
        Ok(None)
    }

    async fn records_of(&self, wanted: &str, digest: Option<&str>) -> Result<Vec<Record>, Error> {
        match digest {
            Some(digest) => {
                let mut found = records::list(&self.client).await?;
                found.retain(|record| records::has_digest(record, digest));
                // A pulled record proves that a registry has the digest.
                found.sort_by_key(records::is_users);
                Ok(found)
            }
            None if is_digest(wanted) => records::of_image(&self.client, wanted).await,
            None => Ok(records::get(&self.client, wanted).await?.into_iter().collect()),
        }
    }

    async fn describe_shared(
        &self,
        found: &NamedImage,
        digest: Option<String>,
    ) -> Result<SharedImage, Error> {
        let record = &found.record;
        let was_pushed = digest
            .as_deref()
            .is_some_and(|digest| records::was_pushed_as(record, digest));
        let own = record.target.clone().unwrap_or_default().digest;
        let pulled = match record.labels.get(DIGEST_LABEL) {
            // Earlier releases did not keep indexes.
            Some(pulled) => content::has(&self.client, pulled).await?.then(|| pulled.clone()),
            None => None,
        };
        let digest = digest.or(pulled).unwrap_or(own);
        let body = content::read(&self.client, &digest).await?;
        let (media_type, is_index) = manifest::media_type_of(&body)?;
        let mut platforms = platforms_of(record);
        if !is_index || platforms.is_empty() {
            platforms = vec![found.image.config.platform()];
        }
        Ok(SharedImage {
            id: found.image.id.clone(),
            platform: found.image.config.platform(),
            digest,
            media_type,
            size: body.len() as u64,
            platforms,
            is_local: records::is_users(record) && !was_pushed,
            tagged: records::tagged(record).unwrap_or_default(),
            mark: self.names.mark_of(record),
            created: created(&manifest::parse(&self.config(&found.image.id).await?)?),
        })
    }

    /// Tells how much is here of each of these.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn has_content(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error> {
        let mut all = Vec::new();
        for one in wanted {
            let is_whole = content::has(&self.client, &one.digest).await?
                || (!one.layer.is_empty() && archives::is_described(&self.client, &one.layer).await?);
            let arrived = match !is_whole && self.transfers.arrival(&one.digest).is_some() {
                true => content::partial_size(&self.client, &one.digest).await?,
                false => 0,
            };
            all.push(Held {
                is_whole,
                arrived,
                is_taken: self.takers.has(&one.digest) && !self.pace.has_room(),
            });
        }
        Ok(all)
    }

    /// Content for another board, from a byte on; none while others take as much as this board gives.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it is not here; others if containerd can't be asked.
    pub async fn read_content(
        &self,
        wanted: &ContentRef,
        from: u64,
        route: Route,
    ) -> Result<Option<ContentStream>, Error> {
        let whole = content::size(&self.client, &wanted.digest).await?;
        if let Some(size) = whole.filter(|size| *size <= MAX_MANIFEST as u64) {
            let data = self.stored(&wanted.digest, from, size).await?;
            return Ok(Some(self.paced(ContentStream { size, data }, ())));
        }
        let is_relay = route == Route::Relay;
        let arrival = self.transfers.arrival(&wanted.digest).filter(|_| is_relay);
        if whole.is_none() && arrival.is_none() && wanted.layer.is_empty() {
            return Err(Error::NotFound(wanted.digest.clone()));
        }
        let places = match whole.is_none() && arrival.is_some() {
            true => &self.layers_passed_on,
            false => &self.layers_given,
        };
        let patience = if is_relay { Duration::ZERO } else { PLACE_TIMEOUT };
        let Ok(permit) = places.acquire(patience).await else {
            return Ok(None);
        };
        let may_share = !is_relay || self.pace.has_room();
        let Some(taker) = self.takers.add(&wanted.digest, may_share) else {
            return Ok(None);
        };
        self.pace.begin_stream();
        if let Some(size) = whole {
            let data = self.stored(&wanted.digest, from, size).await?;
            return Ok(Some(self.paced(ContentStream { size, data }, (permit, taker))));
        }
        if let Some(arrival) = arrival {
            let content = self.arriving(&wanted.digest, from, &arrival).await?;
            return Ok(content.map(|content| self.paced(content, (permit, taker))));
        }
        // The thread that makes it has the permit.
        let content = self.archive_of(&wanted.layer, from, permit).await?;
        Ok(Some(self.paced(content, taker)))
    }

    /// Content that is stored here, whole, from a byte on.
    async fn stored(
        &self,
        digest: &str,
        from: u64,
        size: u64,
    ) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
        match from < size {
            true => content::stream_from(&self.client, digest, from).await,
            false => Ok(stream::empty().boxed()),
        }
    }

    /// Content that is still coming to this board, from a byte on; none if it has just become whole, or was given up.
    async fn arriving(
        &self,
        digest: &str,
        from: u64,
        arrival: &Arc<Arrival>,
    ) -> Result<Option<ContentStream>, Error> {
        let file = content::open_partial(&self.client, digest).await?;
        Ok(file.map(|file| ContentStream {
            size: arrival.size,
            data: arriving::follow(file, from, arrival),
        }))
    }

    /// The archive of an unpacked layer from a byte on, which is made again while somebody takes it.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it can't be made again; others if containerd can't be asked.
    pub(crate) async fn archive_of(
        &self,
        layer: &str,
        from: u64,
        permit: Permit,
    ) -> Result<ContentStream, Error> {
        let (size, data) = self
            .reassemble(layer, permit, move |description, folder, out| {
                archives::assemble(description, folder, from, out);
            })
            .await?;
        Ok(ContentStream { size, data })
    }

    /// Runs `write` on a thread with the files of a layer. Returns the size of the layer's plain archive, and what `write` sends.
    ///
    /// # Errors
    /// [`Error::NotFound`] if the archive can't be made again; others if containerd can't be asked.
    pub(crate) async fn reassemble<T: Send + 'static>(
        &self,
        layer: &str,
        permit: Permit,
        write: impl FnOnce(&[u8], &Path, &mpsc::Sender<Result<T, Error>>) + Send + 'static,
    ) -> Result<(u64, BoxStream<'static, Result<T, Error>>), Error> {
        let description = archives::description(&self.client, layer).await?;
        let description = description.ok_or_else(|| Error::NotFound(layer.to_owned()))?;
        let measured = run_blocking(move || tar_split::size(&description).map(|size| (size, description)));
        let (size, description) = measured
            .await?
            .map_err(|error| Error::Fatal(format!("a layer's description: {error}")))?;
        let (out, pieces) = mpsc::channel(4);
        let (client, layer) = (self.client.clone(), layer.to_owned());
        tokio::spawn(async move {
            let pieces = out.clone();
            let sent = lease::with(&client, async |client| {
                let work = move |folder: &Path| write(&description, folder, &pieces);
                archives::read_files(client, &layer, permit, work).await
            });
            if let Err(error) = sent.await {
                // Nobody may read any more.
                let _ = out.send(Err(error)).await;
            }
        });
        Ok((size, ReceiverStream::new(pieces).boxed()))
    }

    /// Sends content on at this board's rate, for as long as somebody takes it. `held` is dropped then.
    fn paced(&self, content: ContentStream, held: impl Send + 'static) -> ContentStream {
        let ContentStream { size, mut data } = content;
        let (out, pieces) = mpsc::channel(1);
        let pace = self.pace.clone();
        tokio::spawn(async move {
            loop {
                let piece = tokio::select! {
                    piece = data.next() => piece,
                    // What still comes to this board may come slowly.
                    () = out.closed() => break,
                };
                let Some(piece) = piece else { break };
                if let Ok(piece) = &piece {
                    pace.wait(piece.len()).await;
                }
                if !matches!(timeout(STALL_TIMEOUT, out.send(piece)).await, Ok(Ok(()))) {
                    break;
                }
            }
            drop(held);
        });
        ContentStream {
            size,
            data: ReceiverStream::new(pieces).boxed(),
        }
    }

    /// Waits until no other board asks a registry for the content with this digest. The leader's board is asked for that.
    pub async fn turn(&self, digest: &str) -> Turn {
        self.turns.take(digest).await
    }
}
