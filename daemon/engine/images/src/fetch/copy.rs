//! Copies a layer's archive from a board, which may still be downloading it.

use super::Fetch;
use super::archive::{Archives, Tried};
use crate::content::{self, NewContent};
use crate::neighbours::{
    Choice, ContentStream, Giver, Held, Neighbour, Offers, is_slow, is_worth_leaving, read,
};
use crate::transfers::Part;
use exec::Error;
use futures::StreamExt as _;
use futures::future::{Either, select};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The interval for checking for a better source than a board that is still downloading.
const BETTER_INTERVAL: Duration = Duration::from_secs(5);

impl Fetch<'_> {
    /// Copies an archive from another board.
    pub(super) async fn copy(
        &self,
        board: &Arc<dyn Neighbour>,
        archives: &Archives,
        choice: Choice,
        part: &Part<'_>,
        may_be_slow: bool,
    ) -> Result<Tried, Error> {
        let archive = &archives.refs[choice.archive];
        let digest = &archive.digest;
        let giver = Giver::Board(board.clone());
        let here = content::partial_size(self.client, digest).await?;
        let from = self.sources.origin(digest, |origin| origin.resume(&giver, here));
        let asked = read(&**board, archive, from, choice.route).await;
        if archive.layer.is_empty() && matches!(asked, Err(Error::NotFound(_))) {
            return Ok(Tried::Removed);
        }
        let asked = asked.map_err(|error| Error::Temporary(format!("{}: {error}", board.name())));
        let Some(ContentStream { size, data }) = asked? else {
            return Ok(Tried::Busy);
        };
        self.begin(digest, giver, here, from).await?;
        tracing::info!(
            board = board.name(),
            digest = digest.as_str(),
            from,
            size,
            "copying a layer"
        );
        let (begin, have) = (Instant::now(), AtomicU64::new(from));
        let (mut gave_up, is_left) = (false, AtomicBool::new(false));
        let data = data.map(|piece| {
            let came = piece.as_ref().map_or(0, |piece| piece.len() as u64);
            let now = have.fetch_add(came, Relaxed) + came;
            part.set(now, size);
            // A relayed layer arrives at the registry's speed, so it gets the same time as a turn at the registry.
            let counted = if choice.is_whole { now - from } else { size };
            gave_up = !may_be_slow && is_slow(counted, begin.elapsed());
            match gave_up || is_left.load(Relaxed) {
                true => Err(Error::Temporary("the transfer is too slow".to_owned())),
                false => piece,
            }
        });
        let written = {
            let new = NewContent {
                digest,
                size,
                from,
                ..NewContent::default()
            };
            let written = pin!(self.receive(archives.chain(), new, data));
            let better = pin!(async {
                if choice.is_whole {
                    return std::future::pending().await;
                }
                self.better_source(board, archives, &have, size).await;
                is_left.store(true, Relaxed);
            });
            match select(written, better).await {
                Either::Left((written, _)) => written,
                Either::Right(((), written)) => written.await,
            }
        };
        if gave_up {
            return Ok(Tried::Slow);
        }
        if is_left.load(Relaxed) && written.is_err() {
            return Ok(Tried::LookAgain);
        }
        if !written? {
            self.reject(digest, choice.is_whole).await?;
        }
        Ok(Tried::LookAgain)
    }

    /// Returns when another board has the whole layer and spare capacity, while much is still missing from `board`, which is still
    /// downloading and may be on poor Wi-Fi.
    async fn better_source(
        &self,
        board: &Arc<dyn Neighbour>,
        archives: &Archives,
        have: &AtomicU64,
        size: u64,
    ) {
        loop {
            let (begin, before) = (Instant::now(), have.load(Relaxed));
            sleep(BETTER_INTERVAL).await;
            let now = have.load(Relaxed);
            if !is_worth_leaving(now - before, begin.elapsed(), size.saturating_sub(now)) {
                continue;
            }
            let Offers { boards, held } = self.sources.look(&archives.refs).await;
            let mut offers = boards.iter().zip(&held);
            let has_room = |held: &Held| held.is_whole && !held.is_taken;
            if offers.any(|(other, held)| !Arc::ptr_eq(other, board) && held.iter().any(has_room)) {
                return;
            }
        }
    }
}
