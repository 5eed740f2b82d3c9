//! A client's session: on it BuildKit asks the client for files, credentials and secrets, and this board for images.
//!
//! ```text
//!  docker command ←── calls ── this board ←── HTTP/2 in pieces (Control/Session) ── BuildKit
//!                                   └── content: images of the cluster, and what was built
//! ```

use crate::Inner;
use crate::grpc::{self, Connection};
use crate::proto::BytesMessage;
use crate::proto::control_client::ControlClient;
use axum::http::HeaderMap;
use server::Error;
use std::sync::Arc;
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, ReadHalf, WriteHalf,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::{AsciiMetadataKey, AsciiMetadataValue};
use tonic::{Status, Streaming};

/// Headers with these beginnings describe a session, for BuildKit.
const HEADERS: [&str; 2] = ["x-docker-expose-session-", "x-buildkit-session-"];
/// The header with its id.
pub const ID: &str = "x-docker-expose-session-uuid";
/// The call by which BuildKit offers that the client fetches registries' tokens. If that is not implemented, BuildKit fetches them itself.
const TOKEN_AUTHORITY: &str = "/moby.filesync.v1.Auth/GetTokenAuthority";
/// Bytes that wait in each direction, and those of one piece.
const BUFFER: usize = 256 << 10;
const CHUNK_SIZE: usize = 32 << 10;

/// Brings a client and BuildKit together, until one of them ends the session.
///
/// # Errors
/// If BuildKit can't be started, or does not take the session.
pub async fn serve(
    builder: &Arc<Inner>,
    headers: &HeaderMap,
    client: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> Result<(), Error> {
    let id = headers
        .get(ID)
        .and_then(|id| id.to_str().ok())
        .unwrap_or_default();
    let content = builder.session(id);
    let client = Arc::new(Connection::open(client).await?);
    let buildkit = builder.buildkit.connect().await?;
    let calls = open(&buildkit, headers).await?;
    content.set_client(&client);
    content.set_open();
    let to_client = client.clone();
    // The client has neither the board's proxy nor its trust in certificates.
    let registries = builder.buildkit.registries();
    let needs_own_way = !(registries.proxy_variables().is_empty()
        && registries.authorities.is_empty()
        && registries.insecure.is_empty());
    let answer = move |request: grpc::Request| {
        let (client, content) = (to_client.clone(), content.clone());
        async move {
            if needs_own_way && request.uri().path() == TOKEN_AUTHORITY {
                return Status::unimplemented("BuildKit fetches tokens itself").into_http();
            }
            match content.is_for_images(&request) {
                true => content.answer(request).await,
                false => client.forward(request).await,
            }
        }
    };
    tokio::select! {
        () = grpc::serve(calls, answer) => {}
        () = client.ended() => {}
    }
    Ok(())
}

/// Opens a session: the connection on which BuildKit makes its calls.
///
/// # Errors
/// If BuildKit does not take it.
pub async fn open(buildkit: &Connection, headers: &HeaderMap) -> Result<DuplexStream, Error> {
    let (out, sent) = mpsc::channel(4);
    let mut request = tonic::Request::new(ReceiverStream::new(sent));
    for (name, value) in headers {
        if HEADERS.iter().any(|begin| name.as_str().starts_with(begin))
            && let Ok(name) = AsciiMetadataKey::from_bytes(name.as_str().as_bytes())
            && let Ok(value) = AsciiMetadataValue::try_from(value.as_bytes())
        {
            request.metadata_mut().append(name, value);
        }
    }
    let mut control = ControlClient::new(buildkit.channel.clone()).max_decoding_message_size(BUFFER);
    let received = control.session(request).await;
    let received =
        received.map_err(|status| Error::Unavailable(format!("BuildKit: {}", status.message())))?;
    Ok(joined(out, received.into_inner()))
}

/// One connection of the pieces that are sent and received.
fn joined(out: mpsc::Sender<BytesMessage>, received: Streaming<BytesMessage>) -> DuplexStream {
    let (own, theirs) = tokio::io::duplex(BUFFER);
    let (reader, writer) = tokio::io::split(theirs);
    tokio::spawn(send(reader, out));
    tokio::spawn(receive(received, writer));
    own
}

async fn send(mut reader: ReadHalf<DuplexStream>, out: mpsc::Sender<BytesMessage>) {
    let mut piece = vec![0; CHUNK_SIZE];
    while let Ok(length @ 1..) = reader.read(&mut piece).await {
        let data = piece[..length].to_vec();
        if out.send(BytesMessage { data }).await.is_err() {
            break;
        }
    }
}

async fn receive(mut received: Streaming<BytesMessage>, mut writer: WriteHalf<DuplexStream>) {
    while let Ok(Some(piece)) = received.message().await {
        if writer.write_all(&piece.data).await.is_err() {
            return;
        }
    }
    let _ = writer.shutdown().await;
}
