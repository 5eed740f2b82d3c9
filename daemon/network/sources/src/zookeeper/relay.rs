//! A relay on the loopback interface between `zookeeper-client` and one connection to a server.
//!
//! The library takes no connection from its caller, its own TLS needs a second library of ciphers, and it allocates whatever a server
//! announces. The relay gives it our connection, checks the sizes in the server's answers, and ends the session with the connection.

use crate::dial::{Connection, MAX_ANSWER, TIMEOUT};
use nix::sys::socket::{SockaddrIn, getpeername, getsockname};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::RawFd;
use std::sync::{Arc, OnceLock};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

/// The length of a reply's header. The count of a list of children follows it.
const HEADER: usize = 16;

/// A handle of the relay's task, which ends by itself after the library's session.
#[derive(Clone)]
pub(super) struct Relay {
    /// Where the library connects to.
    pub address: SocketAddr,
    failure: Arc<OnceLock<io::Error>>,
}

impl Relay {
    pub async fn start(server: Box<dyn Connection>) -> io::Result<Self> {
        let listener = TcpListener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await?;
        let relay = Self {
            address: listener.local_addr()?,
            failure: Arc::default(),
        };
        tokio::spawn(relay.clone().run(listener, server));
        Ok(relay)
    }

    /// Why the connection to the server ended. The library only sees its own connection close.
    pub fn failure(&self) -> Option<&io::Error> {
        self.failure.get()
    }

    async fn run(self, listener: TcpListener, server: Box<dyn Connection>) {
        let Ok(Ok(mut library)) = timeout(TIMEOUT, accept_own(&listener)).await else {
            return;
        };
        if let Err(error) = forward(&mut library, server).await {
            self.failure.get_or_init(|| error);
        }
        drop(library);
        // Unless it has closed the session, the library reconnects at once. If refused, it would go on offering its credentials to this
        // port, which another process may have by then.
        let _ = timeout(TIMEOUT, expire_session(&listener)).await;
    }
}

/// Accepts only a connection of this process: another program must not get to use the client certificate.
async fn accept_own(listener: &TcpListener) -> io::Result<TcpStream> {
    loop {
        let (stream, from) = listener.accept().await?;
        let to = stream.local_addr()?;
        if tokio::task::spawn_blocking(move || has_socket(from, to)).await?? {
            stream.set_nodelay(true)?;
            return Ok(stream);
        }
    }
}

/// Whether this process has the socket that is connected from one address to the other.
fn has_socket(from: SocketAddr, to: SocketAddr) -> io::Result<bool> {
    let is = |end: nix::Result<SockaddrIn>, address: SocketAddr| {
        end.is_ok_and(|end| SocketAddr::from((end.ip(), end.port())) == address)
    };
    let open = std::fs::read_dir("/proc/self/fd")?.flatten();
    let mut open = open.filter_map(|entry| entry.file_name().to_str()?.parse::<RawFd>().ok());
    Ok(open.any(|fd| is(getsockname(fd), from) && is(getpeername(fd), to)))
}

/// Forwards until the library hangs up, or fails with the server's connection.
async fn forward(library: &mut TcpStream, server: Box<dyn Connection>) -> io::Result<()> {
    let (mut from_library, mut to_library) = library.split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    tokio::select! {
        // The server's TLS alert says more than the failed write that follows it.
        biased;
        error = forward_answers(&mut from_server, &mut to_library) => Err(error),
        copied = tokio::io::copy(&mut from_library, &mut to_server) => copied.map(drop),
    }
}

async fn forward_answers(
    server: &mut (impl AsyncRead + Unpin),
    library: &mut (impl AsyncWrite + Unpin),
) -> io::Error {
    loop {
        let forwarded = match read_answer(server).await {
            Ok(answer) => library.write_all(&answer).await,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(io::Error::other("the server closed the connection"))
            }
            Err(error) => Err(error),
        };
        if let Err(error) = forwarded {
            return error;
        }
    }
}

/// One answer with its length prefix.
async fn read_answer(server: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let invalid = || io::Error::other("the answer is too large, or not in ZooKeeper's protocol");
    let length = server.read_u32().await?;
    if length as usize > MAX_ANSWER {
        return Err(invalid());
    }
    let mut answer = length.to_be_bytes().to_vec();
    answer.resize(4 + length as usize, 0);
    server.read_exact(&mut answer[4..]).await?;
    // The library reserves memory for the count of children before it reads them, and a failed allocation aborts the daemon. Other answers
    // have a small number here too: a length, an event type or an epoch.
    let count = answer.get(4 + HEADER..).and_then(<[u8]>::first_chunk::<4>);
    match count.is_some_and(|count| i32::from_be_bytes(*count) > (MAX_ANSWER / 4) as i32) {
        true => Err(invalid()),
        false => Ok(answer),
    }
}

async fn expire_session(listener: &TcpListener) -> io::Result<()> {
    let mut library = accept_own(listener).await?;
    // A server's answer for an expired session: all is zero but the length prefix and the length of the session's password.
    let mut expired = [0; 41];
    (expired[3], expired[23]) = (37, 16);
    library.write_all(&expired).await?;
    // Closing with the request unread would reset the connection, and the answer could be lost.
    tokio::io::copy(&mut library, &mut tokio::io::sink())
        .await
        .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_is_own_only_while_this_process_has_its_socket() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let to = listener.local_addr().unwrap();
        let own = TcpStream::connect(to).await.unwrap();
        let from = own.local_addr().unwrap();
        // The accepted end has the same two addresses the other way round.
        let _accepted = accept_own(&listener).await.unwrap();
        assert!(has_socket(from, to).unwrap());
        drop(own);
        assert!(!has_socket(from, to).unwrap());
    }

    #[tokio::test]
    async fn absurd_sizes_do_not_reach_the_library() {
        let children = |count: i32| [&[0, 0, 0, 20][..], &[0; HEADER], &count.to_be_bytes()].concat();
        assert_eq!(read_answer(&mut &children(0)[..]).await.unwrap(), children(0));
        for answer in [children(i32::MAX), b"HTTP/1.1 400 Bad Request\r\n".to_vec()] {
            let error = read_answer(&mut &answer[..]).await.unwrap_err();
            assert!(error.to_string().contains("too large"), "{error}");
        }
    }
}
