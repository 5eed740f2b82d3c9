//! Bodies of requests and responses. Both are streamed, unless the proxy itself reads them.

use crate::progress::{Exchange, Progress};
use crate::sign_in::Revocation;
use bytes::{Buf, BufMut as _, Bytes};
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep, timeout, timeout_at};

/// The longest pause in a request's body.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The wait for `100 Continue`, which a server may never send.
const CONTINUE_TIMEOUT: Duration = Duration::from_secs(2);
/// For a body that the proxy reads itself.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// Reads a whole body. None if it breaks off, is late, or has more than `limit` bytes.
pub async fn read_small<B: Body + Unpin>(mut body: B, limit: usize) -> Option<Vec<u8>> {
    let (mut all, deadline) = (Vec::<u8>::new(), Instant::now() + READ_TIMEOUT);
    while let Some(frame) = timeout_at(deadline, body.frame()).await.ok()? {
        if let Ok(data) = frame.ok()?.into_data() {
            if all.len() + data.remaining() > limit {
                return None;
            }
            all.put(data);
        }
    }
    Some(all)
}

/// A client's request body, which can be offered to several backends until one of them begins to read it.
pub struct Offer {
    body: Option<Arc<Mutex<Option<Incoming>>>>,
    progress: Arc<Progress>,
}

impl Offer {
    pub fn new(body: Incoming, progress: Arc<Progress>) -> Self {
        let body = (!body.is_end_stream()).then(|| Arc::new(Mutex::new(Some(body))));
        Self { body, progress }
    }

    pub fn is_empty(&self) -> bool {
        self.body.is_none()
    }

    /// True if nothing of the body has been read.
    pub fn is_intact(&self) -> bool {
        self.body.as_ref().is_none_or(|body| body.lock().is_some())
    }

    /// The body for one attempt.
    pub fn upload(&self) -> Upload {
        Upload {
            offered: self.body.clone(),
            progress: self.progress.clone(),
            invitation: None,
            body: None,
            stall: None,
        }
    }
}

/// The body of a request to a backend. Its length is in the request's headers.
pub struct Upload {
    offered: Option<Arc<Mutex<Option<Incoming>>>>,
    progress: Arc<Progress>,
    invitation: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
    body: Option<Incoming>,
    stall: Option<Pin<Box<Sleep>>>,
}

/// Holds a request's body back until the task asks for it. Reading the body is what invites the client to send it.
pub fn wait_for_continue(request: &mut http::Request<Upload>) {
    let invited = Arc::new(Notify::new());
    let invite = invited.clone();
    hyper::ext::on_informational(request, move |_| invite.notify_one());
    request.body_mut().invitation = Some(Box::pin(async move {
        let _ = timeout(CONTINUE_TIMEOUT, invited.notified()).await;
    }));
}

impl Body for Upload {
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        if let Some(invitation) = &mut self.invitation {
            ready!(invitation.as_mut().poll(cx));
            self.invitation = None;
        }
        if let Some(offered) = self.offered.take() {
            self.body = offered.lock().take();
        }
        let Some(body) = &mut self.body else {
            return Poll::Ready(None);
        };
        if let Poll::Ready(frame) = Pin::new(body).poll_frame(cx) {
            self.stall = None;
            self.progress.step();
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
    /// A backend's.
    Relayed {
        body: Incoming,
        exchange: Arc<Exchange>,
        revocation: Option<Revocation>,
    },
    /// The proxy's own.
    Text(Option<Bytes>),
}

/// A part of a response. HTTP/2 keeps the last part after the body is dropped, and its request must count until then.
pub struct Chunk(Bytes, Option<Arc<Exchange>>);

impl Buf for Chunk {
    fn remaining(&self) -> usize {
        self.0.remaining()
    }

    fn chunk(&self) -> &[u8] {
        self.0.chunk()
    }

    fn advance(&mut self, count: usize) {
        self.0.advance(count);
        if let Some(exchange) = &self.1 {
            exchange.progress.step();
        }
    }
}

impl Body for Reply {
    type Data = Chunk;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Chunk>, Self::Error>>> {
        match self.get_mut() {
            Self::Relayed {
                body,
                exchange,
                revocation,
            } => {
                if revocation
                    .take_if(|revoked| revoked.as_mut().poll(cx).is_ready())
                    .is_some()
                {
                    return Poll::Ready(Some(Err(io::ErrorKind::PermissionDenied.into())));
                }
                let frame = Pin::new(body).poll_frame(cx).map_err(io::Error::other);
                exchange.set_awaits_client(frame.is_ready());
                frame.map_ok(|frame| frame.map_data(|bytes| Chunk(bytes, Some(exchange.clone()))))
            }
            Self::Text(text) => Poll::Ready(text.take().map(|text| Ok(Frame::data(Chunk(text, None))))),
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
