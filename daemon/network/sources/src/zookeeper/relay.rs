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
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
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
async fn forward(library: &mut TcpStream, mut server: Box<dyn Connection>) -> io::Result<()> {
    timeout(TIMEOUT, handshake(library, &mut server)).await??;
    let (mut from_library, mut to_library) = library.split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    let answers = async {
        loop {
            let answer = read_answer(&mut from_server).await?;
            to_library.write_all(&answer).await?;
        }
    };
    tokio::select! {
        failed = answers => failed,
        copied = tokio::io::copy(&mut from_library, &mut to_server) => copied.map(drop),
    }
}

/// Forwards the connect request and its answer, and nothing else. The library sends its credentials right behind that request.
/// ZooKeeper's Netty server often acknowledges them first, which the library takes for an invalid answer to the connect request.
async fn handshake(library: &mut TcpStream, server: &mut Box<dyn Connection>) -> io::Result<()> {
    let request = read_frame(library).await?;
    server.write_all(&request).await?;
    server.flush().await?;
    let answer = read_frame(server).await?;
    library.write_all(&answer).await
}

/// One message with its length prefix.
async fn read_frame(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = from.read_u32().await.map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("the server closed the connection"),
        _ => error,
    })?;
    if length as usize > MAX_ANSWER {
        return Err(invalid());
    }
    let mut frame = length.to_be_bytes().to_vec();
    frame.resize(4 + length as usize, 0);
    from.read_exact(&mut frame[4..]).await?;
    Ok(frame)
}

/// One message of the server in an open session.
async fn read_answer(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let frame = read_frame(from).await?;
    // The library reserves memory for the count of children before it reads them, and a failed allocation aborts the daemon. Other answers
    // have a small number here too: a length, an event type or an epoch.
    let count = frame.get(4 + HEADER..).and_then(<[u8]>::first_chunk::<4>);
    match count.is_some_and(|count| i32::from_be_bytes(*count) > (MAX_ANSWER / 4) as i32) {
        true => Err(invalid()),
        false => Ok(frame),
    }
}

fn invalid() -> io::Error {
    io::Error::other("the answer is too large, or not in ZooKeeper's protocol")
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
    use std::time::Duration;
    use zookeeper_client::{Client, SessionState};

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
    async fn credentials_wait_for_the_session_which_expires_with_the_connection() {
        let (near, mut server) = tokio::io::duplex(4096);
        let relay = Relay::start(Box::new(near)).await.unwrap();
        let address = relay.address.to_string();
        let connector = Client::connector()
            .with_session_timeout(Duration::from_secs(600))
            .with_auth("digest", b"user:password");
        let connecting = tokio::spawn(async move { connector.connect(&address).await });

        let mut first = [0; 4096];
        let length = server.read(&mut first).await.unwrap();
        assert_eq!(length, 4 + usize::from(first[3]), "more than the connect request");
        // Session 1, with a timeout of 655 s.
        let mut granted = [0; 41];
        (granted[3], granted[9], granted[19], granted[23]) = (37, 10, 1, 16);
        server.write_all(&granted).await.unwrap();
        // The credentials, and a ping. A reply begins with its request's number.
        for _ in 0..2 {
            let request = read_frame(&mut server).await.unwrap();
            let reply = [&[0, 0, 0, 16][..], &request[4..8], &[0; 12]].concat();
            server.write_all(&reply).await.unwrap();
        }
        let client = connecting.await.unwrap().unwrap();

        let mut states = client.state_watcher();
        drop(server);
        let ended = async { while states.changed().await != SessionState::Expired {} };
        timeout(Duration::from_secs(120), ended).await.unwrap();
        assert_eq!(
            relay.failure().unwrap().to_string(),
            "the server closed the connection"
        );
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
