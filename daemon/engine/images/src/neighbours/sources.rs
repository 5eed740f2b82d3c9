//! The boards queried concurrently while one image is fetched. A board that times out or sends corrupt content is not queried again.

use super::{
    ContentRef, ContentStream, Held, Neighbour, Neighbours, Origin, Route, SharedImage, Turn, is_offered,
    timeout_for,
};
use crate::records;
use containerd_client::services::v1::Image as Record;
use exec::Error;
use futures::StreamExt as _;
use futures::future::join_all;
use parking_lot::Mutex;
use registry::{MAX_MANIFEST, digest::digest_of};
use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::time::timeout;

/// The timeout for a board to answer a short query.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The same where boards are the only source. A board that is short of memory, or whose card stalls, takes far longer than an idle one.
const LAST_RESORT_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for the next bytes of content.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The boards that have answered how much they have of some content.
pub(crate) struct Offers {
    pub boards: Vec<Arc<dyn Neighbour>>,
    /// Their answers, in the same order.
    pub held: Vec<Vec<Held>>,
}

impl Offers {
    /// True if one of them has something that is missing here.
    pub fn is_any(&self, have: &[u64]) -> bool {
        is_offered(&self.held, have)
    }
}

/// The boards that may have what one image needs.
pub(crate) struct Sources {
    neighbours: Option<Arc<dyn Neighbours>>,
    boards: Mutex<Vec<Arc<dyn Neighbour>>>,
    answer_timeout: Duration,
    /// True once a board has not answered a search in time.
    has_timed_out: AtomicBool,
    /// False once coordinating turns has failed: retrying would only cost time.
    has_turns: AtomicBool,
    /// Origins of layers that still come, by their archives' digests.
    origins: Mutex<HashMap<String, Origin<Arc<dyn Neighbour>>>>,
}

impl Sources {
    /// All boards that are up.
    pub async fn new(neighbours: Option<Arc<dyn Neighbours>>) -> Self {
        let boards = match &neighbours {
            Some(neighbours) => neighbours.boards().await,
            None => Vec::new(),
        };
        Self {
            has_turns: AtomicBool::new(!boards.is_empty()),
            boards: Mutex::new(boards),
            answer_timeout: ANSWER_TIMEOUT,
            has_timed_out: AtomicBool::new(false),
            neighbours,
            origins: Mutex::default(),
        }
    }

    fn boards(&self) -> Vec<Arc<dyn Neighbour>> {
        let boards = self.boards.lock();
        boards.clone()
    }

    /// Excludes a board from further queries.
    pub fn leave_out(&self, board: &Arc<dyn Neighbour>) {
        let mut boards = self.boards.lock();
        boards.retain(|other| !Arc::ptr_eq(other, board));
    }

    /// Leaves out a board whose content has another digest than it should.
    pub fn damaged(&self, board: &Arc<dyn Neighbour>, digest: &str) {
        tracing::warn!(
            board = board.name(),
            digest,
            "a board has a damaged copy of an image, trying another source"
        );
        self.leave_out(board);
    }

    /// Reads or changes what is known of who gave some content.
    pub fn origin<T>(&self, digest: &str, ask: impl FnOnce(&mut Origin<Arc<dyn Neighbour>>) -> T) -> T {
        let mut origins = self.origins.lock();
        ask(origins.entry(digest.to_owned()).or_default())
    }

    /// Waits for this board's turn to download content of this size from a registry; `None` if no coordinator is available, or the
    /// current holder takes too long.
    pub async fn turn(&self, digest: &str, size: u64) -> Option<Turn> {
        let neighbours = self
            .neighbours
            .as_ref()
            .filter(|_| self.has_turns.load(Relaxed))?;
        let turn = timeout(timeout_for(size), neighbours.turn(digest)).await;
        if turn.is_err() {
            tracing::info!(
                digest,
                "timed out waiting for another board to fetch this content, fetching it from the registry too"
            );
        }
        let turn = turn.ok().flatten();
        self.has_turns.store(turn.is_some(), Relaxed);
        turn
    }

    /// The images that trusted boards have by a name or an id.
    pub async fn find(&self, wanted: &str) -> Vec<SharedImage> {
        self.find_on(true, wanted).await
    }

    /// The image with this id, for which there is no registry. An untrusted board's answer is not verified. If no board has the image
    /// but one was too slow to say so, all boards get more time, also for the later queries.
    pub async fn find_by_id(&mut self, id: &str) -> Option<SharedImage> {
        let all = self.boards();
        let found = self.find_on_any(id).await;
        if found.is_some() || !self.has_timed_out.load(Relaxed) {
            return found;
        }
        (self.boards, self.answer_timeout) = (Mutex::new(all), LAST_RESORT_TIMEOUT);
        self.find_on_any(id).await
    }

    async fn find_on_any(&self, id: &str) -> Option<SharedImage> {
        match self.find_on(true, id).await.pop() {
            None => self.find_on(false, id).await.pop(),
            found => found,
        }
    }

    async fn find_on(&self, trusted: bool, wanted: &str) -> Vec<SharedImage> {
        let boards = self
            .boards()
            .into_iter()
            .filter(|board| board.is_trusted() == trusted);
        let asked = boards.map(|board| async move {
            let found = timeout(self.answer_timeout, board.find(wanted)).await;
            (board, found)
        });
        let mut all = Vec::new();
        for (board, found) in join_all(asked).await {
            self.has_timed_out.fetch_or(found.is_err(), Relaxed);
            match found {
                Ok(Ok(found)) => all.extend(found),
                _ => self.leave_out(&board),
            }
        }
        all
    }

    /// True if a trusted board has the image of a record by the same name, and keeps it.
    pub async fn keep(&self, record: &Record) -> bool {
        let boards = self
            .boards()
            .into_iter()
            .filter(|board| board.is_trusted() && board.keeps_images());
        let asked =
            boards.map(|board| async move { timeout(self.answer_timeout, board.find(&record.name)).await });
        let found = join_all(asked).await.into_iter();
        let mut found = found.filter_map(|answer| answer.ok()?.ok()?);
        found.any(|image| records::has_digest(record, &image.digest))
    }

    /// Asks all boards how much they have of these.
    pub async fn offers(&self, wanted: &[ContentRef]) -> Offers {
        let offers = self.look(wanted).await;
        let mut boards = self.boards.lock();
        boards.retain(|board| offers.boards.contains(board));
        offers
    }

    /// The same for a caller that polls: a briefly busy board is not excluded. The answers come in a random order, to spread the load
    /// of boards that want the same content.
    pub async fn look(&self, wanted: &[ContentRef]) -> Offers {
        let asked = self.boards().into_iter().map(|board| async move {
            let has = timeout(self.answer_timeout, board.has(wanted)).await;
            Some((board, has.ok()?.ok()?))
        });
        let mut answered: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
        begin_anywhere(&mut answered, RandomState::new().hash_one(0));
        let (boards, held) = answered.into_iter().unzip();
        Offers { boards, held }
    }

    /// Small content, such as a manifest, of the first board that has it undamaged.
    pub async fn small(&self, digest: &str) -> Option<Vec<u8>> {
        let wanted = ContentRef::plain(digest);
        let Offers { boards, held } = self.offers(std::slice::from_ref(&wanted)).await;
        let is_whole = |held: &Vec<Held>| held.first().is_some_and(|held| held.is_whole);
        let answered = boards.into_iter().zip(held);
        let holders: Vec<_> = answered.filter(|(_, held)| is_whole(held)).collect();
        for (board, _) in holders {
            match timeout(timeout_for(0), read_whole(&*board, &wanted)).await {
                Ok(Ok(Some(bytes))) if digest_of(&bytes) == digest => return Some(bytes),
                Ok(Ok(Some(_))) => self.damaged(&board, digest),
                Ok(Ok(None)) => {}
                Ok(Err(error)) => tracing::debug!(board = board.name(), digest, %error, "a board broke off"),
                Err(_) => self.leave_out(&board),
            }
        }
        None
    }
}

/// Rotates a list by a random offset.
fn begin_anywhere<T>(list: &mut [T], random: u64) {
    if let Some(begin) = random.checked_rem(list.len() as u64) {
        list.rotate_left(usize::try_from(begin).unwrap_or(0));
    }
}

async fn read_whole(board: &dyn Neighbour, wanted: &ContentRef) -> Result<Option<Vec<u8>>, Error> {
    let Some(mut content) = read(board, wanted, 0, Route::Direct).await? else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    while let Some(piece) = content.data.next().await {
        bytes.extend_from_slice(&piece?);
        if bytes.len() > MAX_MANIFEST {
            return Err(Error::Fatal("the manifest exceeds the size limit".to_owned()));
        }
    }
    Ok(Some(bytes))
}

/// Streams content from a board, with an idle timeout.
pub(crate) async fn read(
    board: &dyn Neighbour,
    wanted: &ContentRef,
    from: u64,
    route: Route,
) -> Result<Option<ContentStream>, Error> {
    let silent = |name: &str| Error::Temporary(format!("{name} does not answer"));
    let name = board.name().to_owned();
    let content = timeout(READ_TIMEOUT, board.read(wanted, from, route)).await;
    let Some(ContentStream { size, data }) = content.map_err(|_| silent(&name))?? else {
        return Ok(None);
    };
    let data = futures::stream::unfold(Some((data, name)), async |open| {
        let (mut data, name) = open?;
        match timeout(READ_TIMEOUT, data.next()).await {
            Ok(piece) => Some((piece?, Some((data, name)))),
            Err(_) => Some((Err(Error::Temporary(format!("{name} does not answer"))), None)),
        }
    });
    Ok(Some(ContentStream {
        size,
        data: data.boxed(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;
    use std::future::pending;
    use tokio::time::Instant;

    const SLOW_SEARCH: Duration = Duration::from_secs(8);

    /// A board whose turn it is, and which does not come on.
    #[derive(Clone, Copy)]
    struct Stuck {
        /// True if it still tells what it has, though it takes [`SLOW_SEARCH`] for a search.
        tells: bool,
    }

    #[async_trait]
    impl Neighbours for Stuck {
        async fn boards(&self) -> Vec<Arc<dyn Neighbour>> {
            vec![Arc::new(*self)]
        }
        async fn turn(&self, _: &str) -> Option<Turn> {
            pending().await
        }
    }

    #[async_trait]
    impl Neighbour for Stuck {
        fn name(&self) -> &str {
            "stuck"
        }
        fn is_trusted(&self) -> bool {
            true
        }
        fn keeps_images(&self) -> bool {
            false
        }
        async fn find(&self, _: &str) -> Result<Option<SharedImage>, Error> {
            if !self.tells {
                return pending().await;
            }
            tokio::time::sleep(SLOW_SEARCH).await;
            Ok(Some(SharedImage::default()))
        }
        async fn has(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error> {
            if !self.tells {
                return pending().await;
            }
            let whole = Held {
                is_whole: true,
                ..Held::default()
            };
            Ok(vec![whole; wanted.len()])
        }
        async fn read(&self, _: &ContentRef, _: u64, _: Route) -> Result<Option<ContentStream>, Error> {
            pending().await
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_board_that_does_not_come_on_holds_up_no_other() {
        let sources = Sources::new(Some(Arc::new(Stuck { tells: true }))).await;
        let begin = Instant::now();
        assert!(sources.turn("a", 100 << 20).await.is_none());
        let (took, most) = (begin.elapsed(), timeout_for(100 << 20));
        assert!(took >= most && took < most + ANSWER_TIMEOUT, "{took:?}");
        // The rest of the image does not wait for it again.
        assert!(sources.turn("b", 100 << 20).await.is_none());
        assert!(begin.elapsed() < most + ANSWER_TIMEOUT);
        // Nor for what it has and can't read.
        for digest in ["b", "c"] {
            assert!(sources.small(digest).await.is_none());
        }
        assert!(begin.elapsed() < most + ANSWER_TIMEOUT + timeout_for(0));
    }

    #[tokio::test(start_paused = true)]
    async fn only_whoever_waits_anyway_asks_a_silent_board_again() {
        let sources = Sources::new(Some(Arc::new(Stuck { tells: false }))).await;
        let wanted = [ContentRef::plain("a")];
        assert!(sources.look(&wanted).await.boards.is_empty());
        assert_eq!(sources.boards().len(), 1);
        assert!(sources.offers(&wanted).await.boards.is_empty());
        assert!(sources.boards().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_board_is_waited_for_if_it_is_the_only_source() {
        let sources = |tells| Sources::new(Some(Arc::new(Stuck { tells })));
        assert!(sources(true).await.find("a name").await.is_empty());
        assert!(sources(true).await.find_by_id("an id").await.is_some());
        assert!(sources(false).await.find_by_id("an id").await.is_none());
    }

    #[test]
    fn boards_that_want_the_same_begin_at_different_ones() {
        let begin = |random| {
            let mut list = ["a", "b", "c"];
            begin_anywhere(&mut list, random);
            list.concat()
        };
        assert_eq!([0, 1, 2, 3].map(begin), ["abc", "bca", "cab", "abc"]);
        begin_anywhere(&mut [0; 0], 7);
    }
}
