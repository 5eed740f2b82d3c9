use super::*;
use crate::proto::RaftCall;
use crate::proto::raft_client::RaftClient;
use pki::{Clock, Expected, Identity, Role, Trust};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio_rustls::TlsConnector;
use tonic::Code;

type Client = Arc<rustls::ClientConfig>;

/// A board without services: a call that is admitted gets UNIMPLEMENTED.
struct Board {
    address: SocketAddr,
    member: Client,
    other_member: Client,
    removed: Client,
    stranger: Client,
}

async fn board(limits: Limits) -> Board {
    let clock = Clock::system();
    let ca = pki::Ca::found("home", clock.now()).unwrap();
    let issue = |node: &str| Identity::issue(&ca, node, Role::Manager, pki::DEFAULT_VALIDITY, clock.now());
    let trust = Trust {
        barred: Arc::new(|node| node == "removed"),
        ..Trust::default()
    };
    let tls = pki::tls::server_config(&issue("board").unwrap(), &trust, &[crate::ALPN]).unwrap();
    let client = |node: &str| {
        let identity = issue(node).unwrap();
        pki::tls::client_config(&identity, Expected::AnyManager, &trust, &[crate::ALPN]).unwrap()
    };
    let listeners = Listeners {
        first: TcpListener::bind("127.0.0.1:0").await.unwrap(),
        loopback: None,
        second: watch::channel(None).1,
    };
    let board = Board {
        address: listeners.first.local_addr().unwrap(),
        member: client("member"),
        other_member: client("other"),
        removed: client("removed"),
        stranger: pki::tls::bootstrap_client_config(None, &clock, &[crate::ALPN]).unwrap(),
    };
    let (tls, never) = (watch::channel(tls).1, std::future::pending());
    tokio::spawn(serve(listeners, tls, trust, Routes::default(), limits, never));
    board
}

impl Board {
    /// Connects from `127.0.0.FROM`.
    async fn connect(&self, from: u8) -> TcpStream {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, from], 0).into()).unwrap();
        socket.connect(self.address).await.unwrap()
    }

    /// A connection that has got the first byte of its HTTP/2 server, and so a seat.
    async fn idle(&self, from: u8, client: &Client) -> Box<tokio_rustls::client::TlsStream<TcpStream>> {
        let connector = TlsConnector::from(client.clone());
        let connecting = connector.connect(pki::tls::server_name(), self.connect(from).await);
        let mut stream = Box::new(connecting.await.unwrap());
        stream
            .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            .await
            .unwrap();
        stream.read_u8().await.unwrap();
        stream
    }

    /// The outcome of a call from 127.0.0.1.
    async fn call(&self, client: &Client) -> Code {
        let (clock, timeout) = (Clock::system(), Duration::from_secs(60));
        let dialed = crate::dial(self.address, client.clone(), &clock, timeout).await;
        let mut raft = RaftClient::new(dialed.unwrap().channel);
        raft.call(RaftCall::default()).await.unwrap_err().code()
    }
}

/// Reads until the board closes the connection.
async fn closed(mut stream: impl AsyncRead + Unpin) {
    let _ = stream.read_to_end(&mut Vec::new()).await;
}

#[tokio::test]
async fn a_board_is_called_at_each_of_its_listeners() {
    let bind = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (first, loopback, second) = (bind().await, bind().await, bind().await);
    let addresses = [&first, &loopback, &second].map(|listener| listener.local_addr().unwrap());
    let mut listeners = Listeners {
        first,
        loopback: Some(loopback),
        second: watch::channel(Some(Arc::new(second))).1,
    };
    for address in addresses {
        let (accepted, called) = tokio::join!(listeners.accept(), TcpStream::connect(address));
        assert_eq!(accepted.unwrap().0.local_addr().unwrap(), address);
        assert!(called.is_ok());
    }
}

#[tokio::test]
async fn strangers_at_their_limit_are_refused_and_members_are_served() {
    let mut limits = Limits::default();
    limits.strangers.per_source = 1;
    let board = board(limits).await;
    let _stranger = board.idle(1, &board.stranger).await;
    assert_eq!(board.call(&board.stranger).await, Code::ResourceExhausted);
    assert_eq!(board.call(&board.removed).await, Code::ResourceExhausted);
    assert_eq!(board.call(&board.member).await, Code::Unimplemented);
}

#[tokio::test]
async fn a_member_at_the_limit_of_all_members_locks_out_no_other() {
    let mut limits = Limits::default();
    limits.members.total = 1;
    let board = board(limits).await;
    let mut held = Vec::new();
    for from in 2..5 {
        held.push(board.idle(from, &board.member).await);
    }
    assert_eq!(board.call(&board.member).await, Code::ResourceExhausted);
    assert_eq!(board.call(&board.other_member).await, Code::Unimplemented);
}

#[tokio::test]
async fn a_joiner_evicts_an_idle_stranger() {
    let mut limits = Limits::default();
    (limits.strangers.total, limits.strangers.lifetime) = (1, Some(Duration::from_secs(3600)));
    let board = board(limits).await;
    let idle = board.idle(2, &board.stranger).await;
    assert_eq!(board.call(&board.stranger).await, Code::Unimplemented);
    closed(idle).await;
}

#[tokio::test]
async fn stalled_handshakes_from_a_members_address_do_not_lock_it_out() {
    let mut limits = Limits::default();
    (limits.handshakes.per_source, limits.handshakes.lifetime) = (1, Some(Duration::from_secs(3600)));
    let board = board(limits).await;
    let stalled = board.connect(1).await;
    assert_eq!(board.call(&board.member).await, Code::Unimplemented);
    closed(stalled).await;
}

#[tokio::test]
async fn an_idle_stranger_and_a_stalled_handshake_are_closed() {
    let board = board(Limits::default()).await;
    let (stalled, idle) = (board.connect(1).await, board.idle(1, &board.stranger).await);
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(31)).await;
    tokio::time::resume();
    let both = async { tokio::join!(closed(stalled), closed(idle)) };
    assert!(tokio::time::timeout(Duration::from_secs(60), both).await.is_ok());
}

#[tokio::test]
async fn a_stranger_that_sends_too_much_is_closed() {
    let mut limits = Limits::default();
    limits.strangers.lifetime = Some(Duration::from_secs(3600));
    let board = board(limits).await;
    let mut stranger = board.idle(1, &board.stranger).await;
    // HTTP/2 ignores frames of an unknown type.
    let frame = [&[0, 4, 0, 0xEE, 0, 0, 0, 0, 0][..], &[0; 1024]].concat();
    let _ = stranger.write_all(&frame.repeat(STRANGER_BYTES / 1024)).await;
    let _ = stranger.flush().await;
    assert!(
        tokio::time::timeout(Duration::from_secs(60), closed(stranger))
            .await
            .is_ok()
    );
}
