//! Other boards: sound ones, and some whose cards and lines are bad.

use crate::Images;
use crate::neighbours::{ContentRef, ContentStream, Held, Neighbour, Neighbours, Route, SharedImage, Turn};
use crate::turns::Turns;
use async_trait::async_trait;
use bytes::Bytes;
use exec::Error;
use futures::StreamExt as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

/// The others, as one board sees them.
pub(super) struct Others {
    pub boards: Vec<Arc<dyn Neighbour>>,
    pub turns: Arc<Turns>,
}

#[async_trait]
impl Neighbours for Others {
    async fn boards(&self) -> Vec<Arc<dyn Neighbour>> {
        self.boards.clone()
    }
    async fn turn(&self, digest: &str) -> Option<Turn> {
        Some(self.turns.take(digest).await)
    }
}

/// A board of a test: a sound one but for what it says and gives by itself.
pub(super) trait MockBoard: Send + Sync {
    /// Its images, if it has any.
    fn images(&self) -> Option<&Images>;

    /// See [`Neighbour::is_trusted`].
    fn trusted(&self) -> bool {
        true
    }

    /// Returns the name by which it looks for the image that is wanted.
    fn look_for<'a>(&'a self, wanted: &'a str) -> &'a str {
        wanted
    }

    /// See [`Neighbour::keeps_images`].
    fn keeps(&self) -> bool {
        false
    }

    /// Returns what it says to have; none if it tells the truth.
    fn claim(&self, _wanted: &[ContentRef]) -> Option<Vec<Held>> {
        None
    }

    /// Changes the content that it gives.
    fn give(&self, content: Option<ContentStream>, _: Route) -> Result<Option<ContentStream>, Error> {
        Ok(content)
    }
}

#[async_trait]
impl<T: MockBoard> Neighbour for T {
    fn name(&self) -> &str {
        "board"
    }
    fn is_trusted(&self) -> bool {
        self.trusted()
    }
    fn keeps_images(&self) -> bool {
        self.keeps()
    }
    async fn find(&self, wanted: &str) -> Result<Option<SharedImage>, Error> {
        match self.images() {
            Some(images) => images.find_shared(self.look_for(wanted)).await,
            None => Ok(None),
        }
    }
    async fn has(&self, wanted: &[ContentRef]) -> Result<Vec<Held>, Error> {
        match (self.claim(wanted), self.images()) {
            (None, Some(images)) => images.has_content(wanted).await,
            (claimed, _) => Ok(claimed.unwrap_or_default()),
        }
    }
    async fn read(
        &self,
        wanted: &ContentRef,
        from: u64,
        route: Route,
    ) -> Result<Option<ContentStream>, Error> {
        let content = match self.images() {
            Some(images) => images.read_content(wanted, from, route).await?,
            None => None,
        };
        self.give(content, route)
    }
}

/// A board that may give damaged layers.
pub(super) struct Board {
    pub images: Images,
    /// The layers that boards have given damaged, and whether this one is such a board. One that isn't has none before that.
    pub damaged: Option<(Arc<AtomicUsize>, bool)>,
}

impl MockBoard for Board {
    fn images(&self) -> Option<&Images> {
        Some(&self.images)
    }
    fn keeps(&self) -> bool {
        true
    }
    fn claim(&self, wanted: &[ContentRef]) -> Option<Vec<Held>> {
        let (given, damages) = self.damaged.as_ref()?;
        let is_hidden = !damages && wanted.len() > 1 && given.load(Relaxed) == 0;
        is_hidden.then(|| all_or_nothing(wanted, false))
    }
    fn give(&self, content: Option<ContentStream>, _: Route) -> Result<Option<ContentStream>, Error> {
        let damaged = self.damaged.as_ref().filter(|(_, damages)| *damages);
        let (Some(ContentStream { size, .. }), Some((given, _))) = (&content, damaged) else {
            return Ok(content);
        };
        given.fetch_add(1, Relaxed);
        let data = Bytes::from(vec![b'x'; usize::try_from(*size).unwrap()]);
        Ok(Some(ContentStream {
            size: *size,
            data: futures::stream::iter([Ok(data)]).boxed(),
        }))
    }
}

/// The answer of a board that has all of what is wanted, or nothing.
fn all_or_nothing(wanted: &[ContentRef], is_whole: bool) -> Vec<Held> {
    let held = Held {
        is_whole,
        ..Held::default()
    };
    vec![held; wanted.len()]
}

/// A worker that is not trusted. With a name, it answers every question with the image of that name.
pub(super) struct Untrusted(pub Images, pub Option<&'static str>);

impl MockBoard for Untrusted {
    fn images(&self) -> Option<&Images> {
        Some(&self.0)
    }
    fn trusted(&self) -> bool {
        false
    }
    fn look_for<'a>(&'a self, wanted: &'a str) -> &'a str {
        self.1.unwrap_or(wanted)
    }
}

/// A board that has all layers, as it says, and can't read them.
pub(super) struct Unreadable;

impl MockBoard for Unreadable {
    fn images(&self) -> Option<&Images> {
        None
    }
    fn claim(&self, wanted: &[ContentRef]) -> Option<Vec<Held>> {
        Some(all_or_nothing(wanted, wanted.len() > 1))
    }
    fn give(&self, _: Option<ContentStream>, _: Route) -> Result<Option<ContentStream>, Error> {
        Err(Error::Temporary("its card can't be read".to_owned()))
    }
}

/// A board that removes a layer's archive, as it has unpacked it, while another asks for it.
pub(super) struct Unpacking {
    pub images: Images,
    /// True once it was asked.
    pub was_asked: AtomicBool,
}

impl MockBoard for Unpacking {
    fn images(&self) -> Option<&Images> {
        Some(&self.images)
    }
    fn claim(&self, wanted: &[ContentRef]) -> Option<Vec<Held>> {
        let is_first = wanted.len() > 1 && !self.was_asked.swap(true, Relaxed);
        is_first.then(|| all_or_nothing(wanted, true))
    }
}

/// A board that takes 21 s for each piece of a layer.
pub(super) struct Slow(pub Images);

async fn slowly<T>(piece: T) -> T {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(21)).await;
    tokio::time::resume();
    piece
}

impl MockBoard for Slow {
    fn images(&self) -> Option<&Images> {
        Some(&self.0)
    }
    fn give(&self, content: Option<ContentStream>, _: Route) -> Result<Option<ContentStream>, Error> {
        Ok(content.map(|ContentStream { size, data }| ContentStream {
            size,
            data: match size > 1000 {
                true => data.then(slowly).boxed(),
                false => data,
            },
        }))
    }
}
