use super::*;
use crate::gate::{BROWSERS, SOCKET_CLIENTS};
use axum::routing::get;
use model::route::{FALLBACK_ADDRESS, Routing, TunnelTask};
use nix::sys::socket::getsockopt;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::watch;

#[tokio::test]
async fn an_address_that_is_not_there_yet_is_listened_at() {
    // It is for documentation, and no machine has it.
    let address = SocketAddr::from(([192, 0, 2, 1], 0));
    let listener = listen(address).unwrap();
    assert_eq!(listener.local_addr().unwrap().ip(), address.ip());
}

#[tokio::test(start_paused = true)]
async fn an_address_that_another_program_leaves_is_listened_at() {
    let other = listen(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    let address = other.local_addr().unwrap();
    let mut listening = std::pin::pin!(listen_when_free(address));
    assert!(futures::poll!(&mut listening).is_pending());
    drop(other);
    assert_eq!(listening.await.local_addr().unwrap(), address);
}

#[tokio::test]
async fn silent_clients_are_asked_whether_they_are_still_there() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    notice_lost_clients(&listener).unwrap();
    let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (accepted, _) = listener.accept().await.unwrap();
    assert!(getsockopt(&accepted, sockopt::KeepAlive).unwrap());
    assert_eq!(getsockopt(&accepted, sockopt::TcpKeepIdle).unwrap(), KEEP_ALIVE.0);
}

/// `/` answers at once; `/stream` and `/signed-in` never end their bodies.
fn routes() -> Router {
    let endless = || axum::body::Body::from_stream(futures::stream::pending::<std::io::Result<String>>());
    let signed_in = move |axum::Extension(admission): axum::Extension<Admission>| async move {
        admission.trust().await.unwrap();
        endless()
    };
    Router::new()
        .route("/", get(async || ()))
        .route("/stream", get(move || std::future::ready(endless())))
        .route("/signed-in", get(signed_in))
}

fn page() -> SocketAddr {
    let listener = listen(([127, 0, 0, 1], 0).into()).unwrap();
    let address = listener.local_addr().unwrap();
    let no_tls = watch::channel(None).1;
    tokio::spawn(crate::serve_both(
        listener,
        Audience::Lan(tokio::sync::watch::channel(Default::default()).1),
        no_tls,
        routes(),
        CancellationToken::new(),
    ));
    address
}

/// Connects from `127.0.0.FROM`.
async fn connect(from: u8, to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, from], 0).into()).unwrap();
    socket.connect(to).await.unwrap()
}

/// Sends a request with a header of `padding` bytes; the first piece of the answer.
async fn ask(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), path: &str, padding: usize) -> String {
    let request = format!(
        "GET {path} HTTP/1.1\r\nhost: x\r\nx: {}\r\n\r\n",
        "x".repeat(padding)
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::with_capacity(1024);
    stream.read_buf(&mut answer).await.unwrap();
    String::from_utf8(answer).unwrap()
}

#[track_caller]
fn assert_status(answer: &str, status: u16) {
    assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
}

#[tokio::test]
async fn a_large_head_gets_431_from_the_page_and_port_80() {
    let listener = listen(([127, 0, 0, 1], 0).into()).unwrap();
    let port_80 = listener.local_addr().unwrap();
    tokio::spawn(serve_tcp(
        listener,
        Audience::Everybody,
        routes(),
        CancellationToken::new(),
    ));
    for address in [page(), port_80] {
        for (padding, status) in [(15 << 10, 200), (32 << 10, 431), (1 << 20, 431)] {
            assert_status(&ask(&mut connect(1, address).await, "/", padding).await, status);
        }
    }
}

#[test]
fn port_80_answers_the_lan_and_the_proxy_but_no_tunnel() {
    let mut routing = Routing::default();
    routing.proxies.tasks.push(TunnelTask {
        is_local: true,
        is_on_host: true,
        ..TunnelTask::default()
    });
    let routing = watch::channel(std::sync::Arc::new(routing)).1;
    let (page, port_80) = (Audience::Lan(routing.clone()), Audience::LanAndProxy(routing));
    let [unvouched, vouched] = [40_000_u16, 61_000].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    assert!(port_80.includes(vouched, vouched.ip()));
    assert!(!port_80.includes(unvouched, unvouched.ip()));
    assert!(port_80.includes(unvouched, FALLBACK_ADDRESS.into()));
    assert!(!page.includes(unvouched, FALLBACK_ADDRESS.into()));
}

#[tokio::test]
async fn the_engine_api_takes_large_registry_headers() {
    for (padding, status) in [(120 << 10, 200), (API_HEAD, 431)] {
        let (mut client, server) = tokio::io::duplex(4096);
        tokio::spawn(connection(server, routes(), CancellationToken::new()));
        assert_status(&ask(&mut client, "/", padding).await, status);
    }
}

#[tokio::test]
async fn a_second_address_is_served_while_the_first_is_at_its_limit() {
    let (address, mut held) = (page(), Vec::new());
    for _ in 0..BROWSERS.per_source {
        held.push(connect(2, address).await);
    }
    let refused = ask(&mut connect(2, address).await, "/", 0).await;
    assert_status(&refused, 429);
    assert!(refused.contains("from 127.0.0.2 (at most 96)"), "{refused}");
    assert_status(&ask(&mut connect(3, address).await, "/", 0).await, 200);
}

#[tokio::test]
async fn a_stranger_is_closed_after_its_lifetime_and_a_signed_in_browser_is_not() {
    let address = page();
    let (mut stranger, mut owner) = (connect(1, address).await, connect(1, address).await);
    assert_status(&ask(&mut stranger, "/stream", 0).await, 200);
    assert_status(&ask(&mut owner, "/signed-in", 0).await, 200);
    tokio::time::pause();
    assert!(stranger.read_u8().await.is_err());
    let still_open = tokio::time::timeout(Duration::from_secs(3600), owner.read_u8()).await;
    assert!(still_open.is_err());
}

#[tokio::test]
async fn the_socket_refuses_clients_beyond_its_limit_with_the_reason() {
    let (gate, shutdown) = (Gate::api_socket(), CancellationToken::new());
    let connect = || {
        let (client, server) = tokio::io::duplex(1024);
        tokio::spawn(admit_local(&gate, server, &routes(), &shutdown).unwrap());
        client
    };
    let mut held: Vec<_> = (0..SOCKET_CLIENTS.total).map(|_| connect()).collect();
    for client in &mut held {
        assert_status(&ask(client, "/stream", 0).await, 200);
    }
    tokio::time::pause();
    let refused = ask(&mut connect(), "/", 0).await;
    assert_status(&refused, 503);
    assert!(
        refused.contains(r#"{"message":"too many connections"#),
        "{refused}"
    );
    held.pop();
    assert_status(&ask(&mut connect(), "/", 0).await, 200);
}
