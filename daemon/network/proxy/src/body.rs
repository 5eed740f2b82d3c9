//! Bodies of requests and responses. Both are streamed, and never buffered.

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Sleep;

/// The longest pause in a request's body.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// A client's request body, which can be offered to several backends until one of them begins to read it.
pub struct Offer(Option<Arc<Mutex<Option<Incoming>>>>);

impl Offer {
    pub fn new(body: Incoming) -> Self {
        Self((!body.is_end_stream()).then(|| Arc::new(Mutex::new(Some(body)))))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// True if nothing of the body has been read.
    pub fn is_intact(&self) -> bool {
        self.0.as_ref().is_none_or(|body| body.lock().is_some())
    }

    /// The body for one attempt.
    pub fn upload(&self) -> Upload {
        Upload {
            offered: self.0.clone(),
            body: None,
            stall: None,
        }
    }
}

/// The body of a request to a backend. Its length is in the request's headers.
pub struct Upload {
    offered: Option<Arc<Mutex<Option<Incoming>>>>,
    body: Option<Incoming>,
    stall: Option<Pin<Box<Sleep>>>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if let Some(offered) = self.offered.take() {
            self.body = offered.lock().take();
        }
        let Some(body) = &mut self.body else {
            return Poll::Ready(None);
        };
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) {
            self.stall = None;
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        let stall = self
            .stall
            .get_or_insert_with(|| Box::pin(tokio::time::sleep(STALL_TIMEOUT)));
        ready!(stall.as_mut().poll(cx));
        Poll::Ready(Some(Err(io::Error::from(io::ErrorKind::TimedOut).into())))
    }

    fn is_end_stream(&self) -> bool {
        self.offered.is_none() && self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}

/// The body of a response to a client.
pub enum Reply {
    /// A backend's. The request counts against its route's limit until the body has been sent.
    Relayed {
        body: Incoming,
        _permit: OwnedSemaphorePermit,
    },
    /// The proxy's own.
    Text(Option<Bytes>),
}

impl Body for Reply {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        match self.get_mut() {
            Self::Relayed { body, .. } => Pin::new(body).poll_frame(cx),
            Self::Text(text) => Poll::Ready(text.take().map(|text| Ok(Frame::data(text)))),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Relayed { body, .. } => body.is_end_stream(),
            Self::Text(text) => text.is_none(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Relayed { body, .. } => body.size_hint(),
            Self::Text(text) => SizeHint::with_exact(text.as_ref().map_or(0, |text| text.len() as u64)),
        }
    }
}
