//! Fetching one layer's archive: from a board that has it or is downloading it, or else from its registry.

use super::Fetch;
use super::layers::Layer;
use crate::content::{self, NewContent};
use crate::neighbours::{ContentRef, Giver, Offers, Turn, choices, timeout_for};
use crate::retry;
use crate::transfers::{Part, Progress};
use containerd_client::types;
use exec::Error;
use futures::StreamExt as _;
use model::Backoff;
use oci_spec::image::Descriptor;
use registry::Registry;
use reqwest::StatusCode;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};

/// The delay before retrying busy boards, by when others may have the layer too. The shortest delay is for small layers.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The longest polling interval while another board downloads from the registry.
const MAX_LOOK_INTERVAL: Duration = Duration::from_secs(4);
/// How long a board looks for a source that serves it exclusively, before it shares a source with others.
const RELAY_TIMEOUT: Duration = Duration::from_secs(5);

/// The outcome of one try to get a layer.
pub(super) enum Tried {
    /// The layer has arrived, or arrived corrupt: look for it again.
    LookAgain,
    /// All boards that have it are at their upload limit.
    Busy,
    /// A board sends it so slowly that the registry is worth trying.
    Slow,
    /// The board has removed the archive since it was queried. It may have the layer unpacked, and serve it under another digest.
    Removed,
    /// Neither a board nor a registry has it.
    Nobody,
}

/// The archives of a layer: as its manifest has it, and as boards make it again.
pub(super) struct Archives {
    pub refs: [ContentRef; 2],
    media_types: [String; 2],
}

impl Archives {
    /// The layer's name among unpacked layers.
    pub fn chain(&self) -> &str {
        &self.refs[1].layer
    }
}

/// How slow or busy a source may be.
#[derive(Clone, Copy)]
struct Patience {
    /// True if a slow source is acceptable.
    may_be_slow: bool,
    /// True if all boards have been busy for a while.
    is_urgent: bool,
}

impl Fetch<'_> {
    /// Fetches a layer's archive, resuming after every interruption. `None` if the layer has been unpacked in the meantime.
    pub(super) async fn archive(
        &self,
        layer: &Layer<'_>,
        places: &Semaphore,
        progress: &Progress,
    ) -> Result<Option<types::Descriptor>, Error> {
        let _place = places.acquire().await;
        let transfer = self.transfers.of(layer.descriptor.digest().as_ref());
        let _alone = transfer.lock.lock().await;
        let part = Part::of(progress, layer.descriptor.size());
        let [(own, own_type), (again, again_type)] = layer.archives();
        let archives = Archives {
            refs: [own, again],
            media_types: [own_type, again_type],
        };
        let mut pauses = retry::pauses();
        let (begin, most) = (Instant::now(), timeout_for(layer.descriptor.size()));
        // Without a registry a slow board is better than none.
        let mut may_be_slow = self.registry.is_none();
        let mut busy_since: Option<Instant> = None;
        loop {
            if self.has_layer(layer.chain).await? {
                part.set(1, 1);
                return Ok(None);
            }
            if let Some(archive) = self.held(&archives).await? {
                part.set(1, 1);
                return Ok(Some(archive));
            }
            let before: u64 = self.partial(&archives).await?.iter().sum();
            let patience = Patience {
                may_be_slow,
                is_urgent: busy_since.is_some_and(|since| since.elapsed() >= RELAY_TIMEOUT),
            };
            let error = match self.try_archive(layer, &archives, &part, patience).await {
                Ok(Tried::LookAgain | Tried::Removed) => {
                    busy_since = None;
                    continue;
                }
                Ok(Tried::Busy) if may_be_slow || begin.elapsed() < most => {
                    let waited = busy_since.get_or_insert_with(Instant::now).elapsed();
                    sleep((waited / 2).clamp(MIN_RETRY_DELAY, RETRY_DELAY)).await;
                    continue;
                }
                Ok(Tried::Busy | Tried::Slow) => {
                    may_be_slow = !self.was_downloaded(layer, &part).await;
                    continue;
                }
                Ok(Tried::Nobody) => {
                    return Err(self.nobody_has(layer.descriptor.digest().as_ref()));
                }
                Err(error @ Error::Temporary(_)) => error,
                Err(error) => return Err(error),
            };
            let now: u64 = self.partial(&archives).await?.iter().sum();
            if now > before {
                // There was progress: reset the backoff.
                pauses = retry::pauses();
            }
            let Some(pause) = pauses.next() else {
                return Err(error);
            };
            tracing::info!(image = %self.reference, %error, have = now, of = layer.descriptor.size(), "resuming a layer download");
            sleep(pause).await;
        }
    }

    /// The archive that is here, held by the lease.
    async fn held(&self, archives: &Archives) -> Result<Option<types::Descriptor>, Error> {
        for (archive, media_type) in archives.refs.iter().zip(&archives.media_types) {
            if !content::hold(self.client, &archive.digest).await? {
                continue;
            }
            let size = content::size(self.client, &archive.digest).await?;
            if let Some(size) = size.and_then(|size| i64::try_from(size).ok()) {
                return Ok(Some(types::Descriptor {
                    media_type: media_type.clone(),
                    digest: archive.digest.clone(),
                    size,
                    ..types::Descriptor::default()
                }));
            }
        }
        Ok(None)
    }

    /// The bytes that are here of each archive.
    async fn partial(&self, archives: &Archives) -> Result<[u64; 2], Error> {
        let [own, again] = &archives.refs;
        Ok([
            content::partial_size(self.client, &own.digest).await?,
            content::partial_size(self.client, &again.digest).await?,
        ])
    }

    /// Tries once to get a layer's archive from somewhere.
    async fn try_archive(
        &self,
        layer: &Layer<'_>,
        archives: &Archives,
        part: &Part<'_>,
        patience: Patience,
    ) -> Result<Tried, Error> {
        let have = self.partial(archives).await?;
        let mut offers = self.sources.offers(&archives.refs).await;
        if !offers.is_any(&have) {
            let Some(registry) = self.registry else {
                return Ok(Tried::Nobody);
            };
            let (turn, now) = self.turn(layer.descriptor, archives, &have).await;
            if !now.is_any(&have) {
                self.download(registry, layer, part).await?;
                // Boards waiting for their turn will find the archive or the layer here.
                drop(turn);
                return Ok(Tried::LookAgain);
            }
            offers = now;
        }
        let mut failure = None;
        for choice in choices(&offers.held, &have, patience.is_urgent) {
            let board = &offers.boards[choice.board];
            let before = self.partial(archives).await?;
            let copied = Box::pin(self.copy(board, archives, choice, part, patience.may_be_slow));
            match copied.await {
                Ok(Tried::Busy) => {}
                Ok(Tried::Removed) => {
                    let removed = format!("{} has just unpacked the layer", board.name());
                    failure = Some(Error::Temporary(removed));
                }
                Ok(tried) => return Ok(tried),
                // The board's own source may have failed: other boards have as much of the layer.
                Err(Error::Temporary(error)) if !choice.is_whole => {
                    tracing::info!(image = %self.reference, error, "a peer aborted a layer that it was still downloading");
                    return Ok(Tried::Busy);
                }
                Err(error @ Error::Temporary(_)) => {
                    // A board that has a layer, and can't read it, must not keep others from the registry.
                    if self.registry.is_some() && self.partial(archives).await? == before {
                        self.sources.leave_out(board);
                    }
                    failure = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        failure.map_or(Ok(Tried::Busy), Err)
    }

    /// Waits for this board's turn to ask a registry for a layer, or until another board has some of it that is missing here.
    async fn turn(&self, layer: &Descriptor, archives: &Archives, have: &[u64]) -> (Option<Turn>, Offers) {
        let mut turn = pin!(self.sources.turn(layer.digest().as_ref(), layer.size()));
        let mut backoff = Backoff::new(RETRY_DELAY, MAX_LOOK_INTERVAL);
        loop {
            let turn = timeout(backoff.advance(), turn.as_mut()).await;
            // The previous holder of the turn may have the layer now.
            let offers = self.sources.look(&archives.refs).await;
            match turn {
                Ok(turn) => return (turn, offers),
                Err(_) if offers.is_any(have) => return (None, offers),
                Err(_) => {}
            }
        }
    }

    /// Fetches a layer's archive from its registry, as boards give it slowly; false if that can't be asked either.
    async fn was_downloaded(&self, layer: &Layer<'_>, part: &Part<'_>) -> bool {
        let Some(registry) = self.registry else {
            return false;
        };
        let digest: &str = layer.descriptor.digest().as_ref();
        tracing::info!(digest, "peers send the layer too slowly, trying its registry");
        let downloaded = self.download(registry, layer, part).await;
        if let Err(error) = &downloaded {
            tracing::info!(digest, %error, "downloading the layer from the registry failed, accepting slow peers");
        }
        downloaded.is_ok()
    }

    /// Fetches a layer's archive from its registry.
    async fn download(&self, registry: &Registry, layer: &Layer<'_>, part: &Part<'_>) -> Result<(), Error> {
        let (digest, size): (&str, u64) = (layer.descriptor.digest().as_ref(), layer.descriptor.size());
        let here = content::partial_size(self.client, digest).await?;
        let from = self
            .sources
            .origin(digest, |origin| origin.resume(&Giver::Registry, here));
        let from = if from < size { from } else { 0 };
        let response = registry.blob(self.reference, digest, from).await?;
        // A registry without range support starts from byte 0.
        let from = match response.status() {
            StatusCode::PARTIAL_CONTENT => from,
            _ => 0,
        };
        self.begin(digest, Giver::Registry, here, from).await?;
        let mut have = from;
        let data = response.bytes_stream().map(|piece| {
            let piece = piece.map_err(|error| Error::Temporary(format!("registry: {error}")))?;
            have += piece.len() as u64;
            part.set(have, size);
            Ok(piece)
        });
        let data = Box::pin(data);
        let new = NewContent {
            digest,
            size,
            from,
            ..NewContent::default()
        };
        match Box::pin(self.receive(layer.chain, new, data)).await? {
            true => Ok(()),
            false if from == 0 => Err(content::corrupt(digest)),
            // What was here before may have come from a board.
            false => self.reject(digest, true).await,
        }
    }
}
