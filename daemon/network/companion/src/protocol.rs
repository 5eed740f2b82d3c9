//! Messages between the daemon and a companion: over a Unix socket, one request and one answer at a time.
//!
//! ```text
//!   daemon                                   companion
//!     length, request (JSON)     ──────────→   applies it
//!                                ←──────────   length, answer (JSON)
//!                                ←──────────   length 0, at any time: "ask me, I have news"
//!     length 0                   ──────────→   finishes its work, and closes the connection
//! ```
//! Only processes of the same executable exchange requests. The last line must never change: a new release replaces an older one with it.

use std::io::{self, ErrorKind};

use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::UnixStream,
};

/// The longest message, in bytes: enough for a hundred thousand endpoints.
const MAX_MESSAGE: u32 = 32 << 20;

/// Sends a message.
///
/// # Errors
/// If the other end is gone, or the message is longer than any may be.
pub async fn send<T: Serialize>(stream: &mut UnixStream, message: &T) -> io::Result<()> {
    let text = serde_json::to_vec(message)?;
    let length = u32::try_from(text.len())
        .ok()
        .filter(|length| *length <= MAX_MESSAGE);
    let length = length.ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "the message is too long"))?;
    stream.write_u32(length).await?;
    stream.write_all(&text).await
}

/// Asks the process to end.
///
/// # Errors
/// If it is gone.
pub async fn send_shutdown(stream: &mut UnixStream) -> io::Result<()> {
    stream.write_u32(0).await
}

/// Tells the daemon that the next answer will have news.
///
/// # Errors
/// If the daemon is gone.
pub async fn ring(daemon: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    daemon.write_u32(0).await
}

/// The next message; none if it is empty.
///
/// # Errors
/// If the other end is gone, or what it says is nonsense.
pub async fn receive<T: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<T>> {
    let length = stream.read_u32().await?;
    if length == 0 {
        return Ok(None);
    }
    if length > MAX_MESSAGE {
        return Err(io::Error::new(ErrorKind::InvalidData, "the message is too long"));
    }
    let mut text = Vec::new();
    // Room is made for what comes, not for what is announced.
    stream.take(length.into()).read_to_end(&mut text).await?;
    Ok(Some(serde_json::from_slice(&text)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    type Answer = Vec<String>;

    #[tokio::test]
    async fn messages_arrive_and_malformed_ones_are_refused() {
        let (mut one, mut other) = UnixStream::pair().unwrap();
        send(&mut one, &["no such file"]).await.unwrap();
        send_shutdown(&mut one).await.unwrap();
        let received: Answer = receive(&mut other).await.unwrap().unwrap();
        assert_eq!(received, ["no such file"]);
        assert!(receive::<Answer>(&mut other).await.unwrap().is_none());

        for nonsense in [&u32::MAX.to_be_bytes()[..], &[0, 0, 0, 2, b'{', b'{']] {
            one.write_all(nonsense).await.unwrap();
            assert!(receive::<Answer>(&mut other).await.is_err());
        }
        // Cut off in the middle.
        one.write_all(&[0, 0, 1, 0, b'{']).await.unwrap();
        drop(one);
        assert!(receive::<Answer>(&mut other).await.is_err());
    }
}
