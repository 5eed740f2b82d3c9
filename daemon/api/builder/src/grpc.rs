//! The gRPC proxy: connections, and messages that are modified in transit.

use bytes::{Buf as _, BufMut as _, Bytes};
use http::Uri;
use http::uri::PathAndQuery;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use server::Error;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::io::InspectReader;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::transport::{Channel, Endpoint};
use tonic::{Status, Streaming};
use tower::ServiceExt as _;

pub type Request = http::Request<Body>;
pub type Response = http::Response<Body>;

/// Largest message that is changed on its way, in bytes: BuildKit takes none that is larger.
const MAX_MESSAGE: usize = 16 << 20;
/// Calls at the same time on one connection.
const MAX_CALLS: u32 = 256;
/// Data that may wait for its reader, in bytes: of a call, and of a connection.
const WINDOWS: (u32, u32) = (512 << 10, 4 << 20);
/// The time after which a silent client is asked whether it is still there, and the time that it has to answer.
const KEEP_ALIVE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(30));

/// Answers the calls that come on a connection, until it ends.
pub async fn serve<A: Future<Output = Response> + Send + 'static>(
    io: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    answer: impl Fn(Request) -> A + Send + 'static,
) {
    let service = hyper::service::service_fn(move |request: http::Request<Incoming>| {
        let answered = answer(request.map(Body::new));
        async move { Ok::<_, Infallible>(answered.await) }
    });
    let served = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        .keep_alive_interval(KEEP_ALIVE.0)
        .keep_alive_timeout(KEEP_ALIVE.1)
        .max_concurrent_streams(MAX_CALLS)
        .initial_stream_window_size(WINDOWS.0)
        .initial_connection_window_size(WINDOWS.1)
        .serve_connection(TokioIo::new(io), service);
    if let Err(error) = served.await {
        tracing::debug!(%error, "a connection of a build ended");
    }
}

/// A connection whose other end answers calls.
pub struct Connection {
    pub channel: Channel,
    ended: CancellationToken,
}

impl Connection {
    /// Begins to speak on a connection.
    ///
    /// # Errors
    /// If the other end does not speak HTTP/2.
    pub async fn open(io: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Result<Self, Error> {
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        // The closure owns the guard, so `ended` is cancelled when the transport drops the connection.
        let mut io = Some(TokioIo::new(InspectReader::new(io, move |_: &[u8]| {
            let _ = &guard;
        })));
        let connector = tower::service_fn(move |_: Uri| {
            let io = io.take();
            async move { io.ok_or_else(|| io::Error::other("the connection is closed")) }
        });
        let endpoint = Endpoint::from_static("http://buildkit")
            .initial_stream_window_size(WINDOWS.0)
            .initial_connection_window_size(WINDOWS.1);
        let channel = endpoint.connect_with_connector(connector).await;
        let channel = channel.map_err(|error| Error::Unavailable(innermost(&error)))?;
        Ok(Self { channel, ended })
    }

    /// True if it has ended.
    pub fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    /// Returns when it ends.
    pub async fn ended(&self) {
        self.ended.cancelled().await;
    }

    /// Has the other end answer a call.
    pub async fn forward(&self, request: Request) -> Response {
        match self.channel.clone().oneshot(request).await {
            Ok(response) => response,
            Err(error) => Status::unavailable(innermost(&error)).into_http(),
        }
    }

    /// Makes a call whose messages stay as they are.
    ///
    /// # Errors
    /// Those of the other end.
    pub async fn call(
        &self,
        path: &'static str,
        request: tonic::Request<Bytes>,
    ) -> Result<tonic::Response<Bytes>, Status> {
        let mut client = self.ready().await?.max_encoding_message_size(MAX_MESSAGE);
        client.unary(request, PathAndQuery::from_static(path), Raw).await
    }

    async fn ready(&self) -> Result<tonic::client::Grpc<Channel>, Status> {
        let mut client = tonic::client::Grpc::new(self.channel.clone());
        let ready = client.ready().await;
        ready.map_err(|error| Status::unavailable(innermost(&error)))?;
        Ok(client.max_decoding_message_size(MAX_MESSAGE))
    }

    /// Makes a call that is answered by several messages, which stay as they are.
    ///
    /// # Errors
    /// Those of the other end.
    pub async fn follow(&self, path: &'static str, request: Bytes) -> Result<Streaming<Bytes>, Status> {
        let (request, path) = (tonic::Request::new(request), PathAndQuery::from_static(path));
        let answers = self.ready().await?.server_streaming(request, path, Raw).await?;
        Ok(answers.into_inner())
    }
}

/// Answers a call of one message by another one.
pub async fn unary<A: Future<Output = Result<tonic::Response<Bytes>, Status>> + Send>(
    request: Request,
    answer: impl FnMut(tonic::Request<Bytes>) -> A + Send,
) -> Response {
    let server = tonic::server::Grpc::new(Raw);
    let mut server = server
        .max_decoding_message_size(MAX_MESSAGE)
        .max_encoding_message_size(MAX_MESSAGE);
    server.unary(tower::service_fn(answer), request).await
}

/// The text of the error that caused all others.
fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

/// Messages as they are.
#[derive(Clone, Copy, Debug, Default)]
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}
