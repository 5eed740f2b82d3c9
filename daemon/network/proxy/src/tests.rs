//! The proxy between real sockets: raw HTTP/1.1 on both sides, and hyper's client for HTTP/2.

use crate::backends::{BUFFER, LAN_REQUESTS};
use crate::listener::Listeners;
use crate::table::{Guard, Host, Update};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper_util::rt::{TokioExecutor, TokioIo};
use model::Hidden;
use model::route::{Https, Reach, ServedCertificate};
use model::sign_in::{SignedOut, Token, Tokens};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;
use verdict::InTime as _;

const PATIENCE: Duration = Duration::from_secs(60);
const OK: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\nok";

fn update(hosts: &[(&str, &[SocketAddr])], https: Https) -> Update {
    let host = |(name, backends): &(&str, &[SocketAddr])| {
        let (reach, backends) = (Reach::Lan, backends.iter().copied().collect());
        (
            (*name).to_owned(),
            Host {
                reach,
                backends,
                sign_in: None,
                may_sleep: false,
                app: None,
            },
        )
    };
    Update {
        hosts: hosts.iter().map(host).collect(),
        fallback: None,
        https: Some(https),
        proxies: Default::default(),
        password: None,
        tokens: Tokens::default(),
        signed_out: SignedOut::default(),
    }
}

fn proxy(hosts: &[(&str, &[SocketAddr])]) -> Listeners {
    let proxy = Listeners::open().unwrap();
    proxy.update(update(hosts, Https::default()));
    proxy
}

async fn backend() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

/// A port that refuses connections while the socket lives.
fn closed_port() -> (TcpSocket, SocketAddr) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    let address = socket.local_addr().unwrap();
    (socket, address)
}

async fn ask(proxy: &Listeners, request: &str) -> TcpStream {
    let address = (Ipv4Addr::LOCALHOST, proxy.ports.http);
    let mut client = TcpStream::connect(address).await.unwrap();
    write(&mut client, request).await;
    client
}

async fn get(proxy: &Listeners, host: &str, path: &str) -> TcpStream {
    ask(proxy, &format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n\r\n")).await
}

async fn write(stream: &mut TcpStream, text: &str) {
    stream.write_all(text.as_bytes()).await.unwrap();
}

async fn read_until(stream: &mut (impl AsyncRead + Unpin), end: &str) -> String {
    let mut text = String::new();
    while !text.ends_with(end) {
        let byte = timeout(PATIENCE, stream.read_u8()).await.in_time();
        text.push(
            byte.unwrap_or_else(|error| panic!("{error} after {text:?}"))
                .into(),
        );
    }
    text
}

async fn status(client: &mut TcpStream) -> String {
    read_until(client, "\r\n\r\n").await[9..12].to_owned()
}

/// The next connection of a backend, and the head of its request.
async fn next(backend: &TcpListener) -> (TcpStream, String) {
    let (mut stream, _) = timeout(PATIENCE, backend.accept()).await.in_time().unwrap();
    let head = read_until(&mut stream, "\r\n\r\n").await;
    (stream, head)
}

#[tokio::test]
async fn bodies_are_streamed_in_both_directions() {
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let request = "PUT /x?y HTTP/1.1\r\nhost: A.local.\r\ntransfer-encoding: chunked\r\n\r\n3\r\none\r\n";
    let mut client = ask(&proxy, request).await;
    let (mut task, head) = next(&listener).await;
    assert!(head.starts_with("PUT /x?y HTTP/1.1\r\n"), "{head}");
    assert!(head.contains("x-forwarded-for: 127.0.0.1\r\n"), "{head}");
    read_until(&mut task, "one\r\n").await;
    write(
        &mut task,
        "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\ntwo\r\n",
    )
    .await;
    read_until(&mut client, "two\r\n").await;
    write(&mut client, "0\r\n\r\n").await;
    read_until(&mut task, "0\r\n\r\n").await;
}

#[tokio::test]
async fn a_websocket_outlives_updates_and_delays_the_drain() {
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let upgrade = "connection: Upgrade\r\nupgrade: websocket\r\n\r\n";
    let mut client = ask(&proxy, &format!("GET / HTTP/1.1\r\nhost: a.local\r\n{upgrade}")).await;
    let (mut task, head) = next(&listener).await;
    assert!(head.contains("upgrade: websocket"), "{head}");
    write(
        &mut task,
        &format!("HTTP/1.1 101 Switching Protocols\r\n{upgrade}"),
    )
    .await;
    assert_eq!(status(&mut client).await, "101");
    proxy.update(update(&[], Https::default()));
    let mut idle = get(&proxy, "a.local", "/").await;
    assert_eq!(status(&mut idle).await, "404");

    let drained = tokio::spawn(proxy.drain());
    let closed = timeout(PATIENCE, idle.read_to_end(&mut Vec::new()))
        .await
        .in_time();
    closed.unwrap();
    write(&mut client, "ping").await;
    read_until(&mut task, "ping").await;
    write(&mut task, "pong").await;
    read_until(&mut client, "pong").await;
    assert!(!drained.is_finished());
    drop((client, task));
    timeout(PATIENCE, drained).await.in_time().unwrap();
}

#[tokio::test]
async fn a_request_is_retried_only_if_that_is_safe() {
    let ((listener, address), (_socket, closed)) = (backend().await, closed_port());
    let proxy = proxy(&[("a.local", &[address, closed])]);
    let post = "POST / HTTP/1.1\r\nhost: a.local\r\ncontent-length: 4\r\n\r\ndata";
    // One of the two begins with the closed port.
    for _ in 0..2 {
        let mut client = ask(&proxy, post).await;
        let (mut task, _) = next(&listener).await;
        read_until(&mut task, "data").await;
        write(&mut task, OK).await;
        assert_eq!(status(&mut client).await, "200");
    }
    proxy.update(update(&[("a.local", &[address])], Https::default()));
    let mut client = get(&proxy, "a.local", "/").await;
    drop(next(&listener).await);
    write(&mut next(&listener).await.0, OK).await;
    assert_eq!(status(&mut client).await, "200");
    let mut client = ask(&proxy, post).await;
    drop(next(&listener).await);
    assert_eq!(status(&mut client).await, "502");
}

#[tokio::test]
async fn errors_say_what_is_wrong() {
    let (_socket, closed) = closed_port();
    let proxy = proxy(&[("down.local", &[]), ("port.local", &[closed])]);
    for (host, code, text) in [
        ("other.local", "404", "No service has the route other.local."),
        ("down.local", "503", "down.local is not available"),
        ("port.local", "502", "bramble.route=port.local:PORT"),
        ("a b", "400", "one host"),
    ] {
        let mut client = get(&proxy, host, "/").await;
        assert_eq!(status(&mut client).await, code);
        read_until(&mut client, text).await;
    }
    let head = "GET / HTTP/1.1\r\nhost: down.local\r\nlarge: ";
    let mut client = ask(&proxy, &format!("{head}{}", "x".repeat(BUFFER - head.len()))).await;
    assert_eq!(status(&mut client).await, "431");
}

#[tokio::test(start_paused = true)]
async fn a_slow_head_loses_its_connection() {
    let proxy = proxy(&[]);
    let mut client = ask(&proxy, "GET / HTTP/1.1\r\n").await;
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.unwrap();
    assert_eq!(answer, "");
}

/// An HTTP/2 client that has verified the certificate of `a.example.org`, and a proxy that has a broken certificate too.
async fn http2(hosts: &[(&str, &[SocketAddr])]) -> (Listeners, Connector) {
    let names = vec!["*.example.org".to_owned()];
    let made = rcgen::generate_simple_self_signed(names.clone()).unwrap();
    let certificate = |key: String| ServedCertificate {
        names: names.clone(),
        chain: made.cert.pem(),
        key: Hidden::new(key),
    };
    let https = Https {
        certificates: vec![
            certificate(String::new()),
            certificate(made.signing_key.serialize_pem()),
        ],
        challenges: [("token".to_owned(), "proof".to_owned())].into(),
    };
    let proxy = Listeners::open().unwrap();
    assert_eq!(proxy.update(update(hosts, https)).len(), 1);
    let mut roots = rustls::RootCertStore::empty();
    roots.add(made.cert.der().clone()).unwrap();
    let mut config = rustls::ClientConfig::builder_with_provider(crate::certificates::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let connector = Connector(Arc::new(config).into(), proxy.ports.https);
    (proxy, connector)
}

struct Connector(tokio_rustls::TlsConnector, u16);

impl Connector {
    async fn tls(&self) -> tokio_rustls::client::TlsStream<TcpStream> {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.1)).await.unwrap();
        self.0
            .connect("a.example.org".try_into().unwrap(), stream)
            .await
            .unwrap()
    }

    async fn sender(&self) -> Sender {
        let stream = TokioIo::new(self.tls().await);
        let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream);
        let (sender, connection) = handshake.await.unwrap();
        tokio::spawn(connection);
        sender
    }
}

type Sender = hyper::client::conn::http2::SendRequest<Full<Bytes>>;

fn request(url: &str, body: &'static str) -> http::Request<Full<Bytes>> {
    http::Request::post(url).body(body.into()).unwrap()
}

#[tokio::test]
async fn http2_is_passed_on_as_http1_and_challenges_are_answered() {
    let (listener, address) = backend().await;
    let (proxy, connect) = http2(&[("a.example.org", &[address])]).await;
    let mut sender = connect.sender().await;
    let response = tokio::spawn(sender.send_request(request("https://a.example.org/x", "data")));
    let (mut task, head) = next(&listener).await;
    for line in [
        "host: a.example.org",
        "x-forwarded-proto: https",
        "content-length: 4",
    ] {
        assert!(head.contains(line), "{head}");
    }
    read_until(&mut task, "data").await;
    write(&mut task, OK).await;
    let body = response.await.unwrap().unwrap().into_body();
    assert_eq!(body.collect().await.unwrap().to_bytes(), "ok");

    let mut client = get(&proxy, "a.example.org", "/.well-known/acme-challenge/token").await;
    read_until(&mut client, "\r\n\r\nproof").await;
}

#[tokio::test]
async fn a_connection_ends_when_its_peer_becomes_a_proxy() {
    let proxy = proxy(&[("a.local", &[])]);
    let mut client = get(&proxy, "a.local", "/").await;
    assert_eq!(status(&mut client).await, "503");
    let mut named = update(&[("a.local", &[])], Https::default());
    named.proxies.named = "127.0.0.1".parse().unwrap();
    proxy.update(named);
    // Shorter than the timeout of an idle connection.
    timeout(PATIENCE / 3, client.read_to_end(&mut Vec::new()))
        .await
        .in_time()
        .unwrap();
    assert_eq!(status(&mut get(&proxy, "a.local", "/").await).await, "404");
}

#[tokio::test]
async fn a_hanging_service_does_not_stop_other_routes() {
    // Each request holds two sockets.
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, most, most).unwrap();
    let ((hanging, first), (listener, second)) = (backend().await, backend().await);
    let (proxy, connect) = http2(&[("a.example.org", &[first]), ("b.local", &[second])]).await;
    let (mut waiting, mut sender) = (Vec::new(), connect.sender().await);
    for count in 1..=LAN_REQUESTS.per_source {
        let response = sender.send_request(request("https://a.example.org/", ""));
        waiting.push((response, next(&hanging).await.0));
        if count % 64 == 0 {
            sender = connect.sender().await;
        }
    }
    assert_eq!(status(&mut get(&proxy, "a.example.org", "/").await).await, "503");
    let mut client = get(&proxy, "b.local", "/").await;
    write(&mut next(&listener).await.0, OK).await;
    assert_eq!(status(&mut client).await, "200");
}

#[tokio::test]
async fn a_newcomer_to_a_full_route_displaces_a_client_that_hogs_it() {
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, most, most).unwrap();
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let get_from = async |last: u8| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((Ipv4Addr::new(127, 0, 0, last), 0).into()).unwrap();
        let client = socket.connect((Ipv4Addr::LOCALHOST, proxy.ports.http).into());
        let mut client = client.await.unwrap();
        write(&mut client, "GET / HTTP/1.1\r\nhost: a.local\r\n\r\n").await;
        (client, next(&listener).await.0)
    };
    let (mut oldest, mut its_task) = get_from(2).await;
    let mut hogs = Vec::new();
    for number in 1..LAN_REQUESTS.total {
        hogs.push(get_from(10 + u8::try_from(number % 8).unwrap()).await);
    }
    let (mut newcomer, mut task) = get_from(3).await;
    for (client, task) in [(&mut newcomer, &mut task), (&mut oldest, &mut its_task)] {
        write(task, OK).await;
        assert_eq!(status(client).await, "200");
    }
    let closed = timeout(PATIENCE, hogs[0].0.read(&mut [0])).await.in_time();
    assert_eq!(closed.unwrap(), 0);
}

#[tokio::test]
async fn an_upgrade_to_another_protocol_passes() {
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let upgrade = "connection: upgrade\r\nupgrade: DERP\r\n\r\n";
    let mut client = ask(&proxy, &format!("POST / HTTP/1.1\r\nhost: a.local\r\n{upgrade}")).await;
    let (mut task, head) = next(&listener).await;
    assert!(head.contains("upgrade: DERP"), "{head}");
    write(
        &mut task,
        &format!("HTTP/1.1 101 Switching Protocols\r\n{upgrade}hello"),
    )
    .await;
    assert!(read_until(&mut client, "hello").await.contains("upgrade: DERP"));
    client.shutdown().await.unwrap();
    assert_eq!(timeout(PATIENCE, task.read(&mut [0])).await.in_time().unwrap(), 0);
    write(&mut task, "late").await;
    read_until(&mut client, "late").await;
}

const REFUSAL: &str = "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";

#[tokio::test]
async fn the_task_decides_whether_an_announced_upload_is_sent() {
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let put = "PUT / HTTP/1.1\r\nhost: a.local\r\nexpect: 100-continue\r\ncontent-length: 4\r\n\r\n";
    for (answer, expected) in [
        (REFUSAL, "401"),
        ("HTTP/1.1 100 Continue\r\n\r\n", "100"),
        ("", "100"),
    ] {
        let mut client = ask(&proxy, put).await;
        let (mut task, head) = next(&listener).await;
        assert!(head.contains("expect: 100-continue"), "{head}");
        write(&mut task, answer).await;
        assert_eq!(status(&mut client).await, expected);
        if expected == "100" {
            write(&mut client, "data").await;
            read_until(&mut task, "data").await;
        }
    }
}

#[tokio::test]
async fn a_refusal_reaches_a_client_that_only_reads_after_its_upload() {
    let (listener, address) = backend().await;
    let proxy = proxy(&[("a.local", &[address])]);
    let film = vec![0; 20 << 20];
    let put = format!(
        "PUT / HTTP/1.1\r\nhost: a.local\r\ncontent-length: {}\r\n\r\n",
        film.len()
    );
    for _ in 0..20 {
        let mut client = ask(&proxy, &put).await;
        let refuse = async { write(&mut next(&listener).await.0, REFUSAL).await };
        let (sent, ()) = tokio::join!(client.write_all(&film), refuse);
        sent.unwrap();
        assert_eq!(status(&mut client).await, "401");
    }
}

#[tokio::test]
async fn screens_of_cancelled_requests_leave_a_download_alone() {
    let (listener, address) = backend().await;
    let (_proxy, connect) = http2(&[("a.example.org", &[address])]).await;
    let mut stream = connect.tls().await;
    let frame = |kind: u8, flags: u8, stream: u32, body: &[u8]| {
        let length = u32::try_from(body.len()).unwrap().to_be_bytes();
        [&length[1..], &[kind, flags], &stream.to_be_bytes(), body].concat()
    };
    let get = |stream| frame(1, 5, stream, b"\x82\x87\x84\x01\x0da.example.org");
    let preface = [
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        frame(4, 0, 0, &[]),
        get(1),
    ];
    stream.write_all(&preface.concat()).await.unwrap();
    let (mut task, _) = next(&listener).await;
    let cancelled = |number: u32| [get(2 * number + 1), frame(3, 0, 2 * number + 1, &[0, 0, 0, 8])].concat();
    let screens: Vec<u8> = (1..=300)
        .flat_map(cancelled)
        .chain(frame(6, 0, 0, b"is it on"))
        .collect();
    stream.write_all(&screens).await.unwrap();
    read_until(&mut stream, "is it on").await;
    write(&mut task, "HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nthe film").await;
    read_until(&mut stream, "the film").await;
}

fn guard() -> Guard {
    Guard {
        open_paths: vec!["/api".to_owned()],
        lan_is_exempt: false,
        app: Some("b".to_owned()),
    }
}

/// A proxy whose route `a.local` is private, and whose route `b.local` is public and has a sign-in, except below `/api`.
fn guarded(backend: SocketAddr, named: &str) -> Listeners {
    let mut update = update(
        &[("a.local", &[backend]), ("b.local", &[backend])],
        Https::default(),
    );
    let public = update.hosts.get_mut("b.local").unwrap();
    (public.reach, public.sign_in) = (Reach::Internet, Some(guard()));
    update.password = Some(Hidden::new(
        model::password::record(&Hidden::new("open sesame".to_owned())).unwrap(),
    ));
    update.proxies.named = named.parse().unwrap();
    let proxy = Listeners::open().unwrap();
    proxy.update(update);
    proxy
}

async fn post_password(proxy: &Listeners, path: &str, password: &str) -> String {
    let (form, head) = (
        format!("password={password}"),
        format!("POST /.bramble/sign-in{path} HTTP/1.1\r\nhost: b.local"),
    );
    let mut client = ask(
        proxy,
        &format!("{head}\r\ncontent-length: {}\r\n\r\n{form}", form.len()),
    )
    .await;
    read_until(&mut client, "\r\n\r\n").await
}

#[tokio::test]
async fn a_guarded_route_passes_only_sessions_and_open_paths() {
    let (listener, address) = backend().await;
    let proxy = guarded(address, "");
    let mut client = ask_guarded(&proxy, "GET /setup?a='b'&c", "accept: text/html\r\n").await;
    assert_eq!(status(&mut client).await, "401");
    read_until(&mut client, "action=\"/.bramble/sign-in/setup?a='b'&amp;c\"").await;
    assert!(
        post_password(&proxy, "/", "guess")
            .await
            .starts_with("HTTP/1.1 401")
    );
    let welcome = post_password(&proxy, "//evil.example/x", "open+sesame").await;
    assert!(welcome.contains("location: /evil.example/x\r\n"), "{welcome}");
    let cookie = welcome
        .split("set-cookie: ")
        .nth(1)
        .unwrap()
        .split(';')
        .next()
        .unwrap();

    let mut client = ask(
        &proxy,
        &format!("GET /setup HTTP/1.1\r\nhost: b.local\r\ncookie: own=1; {cookie}\r\n\r\n"),
    )
    .await;
    let (mut task, head) = next(&listener).await;
    assert!(
        head.starts_with("GET /setup ") && head.contains("cookie: own=1\r\n"),
        "{head}"
    );
    write(&mut task, OK).await;
    read_until(&mut client, "cache-control: private").await;
    let _client = get(&proxy, "b.local", "/api/ping").await;
    // The proxy would retry the request if this connection were dropped.
    let (_unanswered, head) = next(&listener).await;
    assert!(head.starts_with("GET /api/ping "));

    let cookie = format!("cookie: {cookie}\r\n");
    let upgrade = "connection: Upgrade\r\nupgrade: websocket\r\n";
    let mut socket = ask_guarded(&proxy, "GET /", &format!("{cookie}{upgrade}")).await;
    let (mut task, _) = next(&listener).await;
    write(
        &mut task,
        &format!("HTTP/1.1 101 Switching Protocols\r\n{upgrade}\r\n"),
    )
    .await;
    assert_eq!(status(&mut socket).await, "101");
    for (line, code) in [
        ("POST /.bramble/sign-out", "200"),
        ("GET /", "401"),
        ("GET /api/%2e./x", "400"),
    ] {
        assert_eq!(
            status(&mut ask_guarded(&proxy, line, &cookie).await).await,
            code,
            "{line}"
        );
    }
    assert!(timeout(PATIENCE, socket.read_u8()).await.in_time().is_err());
    assert_eq!(
        proxy.sign_in().take_report().0,
        ["127.0.0.1 gave a wrong password at b.local"]
    );
}

async fn ask_guarded(proxy: &Listeners, line: &str, headers: &str) -> TcpStream {
    ask(
        proxy,
        &format!("{line} HTTP/1.1\r\nhost: b.local\r\n{headers}\r\n"),
    )
    .await
}

/// The route `b.local` with a sign-in and no password.
fn with_tokens(backend: SocketAddr, tokens: Vec<Token>) -> Update {
    let mut update = update(&[("b.local", &[backend])], Https::default());
    update.hosts.get_mut("b.local").unwrap().sign_in = Some(guard());
    Update {
        tokens: Tokens(tokens),
        ..update
    }
}

#[tokio::test]
async fn a_token_opens_its_app_until_it_is_revoked() {
    let ((listener, address), proxy) = (backend().await, proxy(&[]));
    let [(own, secret), (other, foreign)] = ["b", "c"]
        .map(|app| Token::generate(app, Some(app.to_owned()), model::Timestamp::UNIX_EPOCH).unwrap());
    proxy.update(with_tokens(address, vec![own, other]));
    let header = |secret: &Hidden<String>| {
        format!(
            "x-bramble-token: {}\r\nauthorization: Bearer own\r\n",
            secret.reveal()
        )
    };
    let mut refused = ask_guarded(&proxy, "GET /", &header(&foreign)).await;
    read_until(&mut refused, "www-authenticate: Basic").await;

    let basic = BASE64_STANDARD.encode(format!("ann:{}", secret.reveal()));
    let _client = ask_guarded(&proxy, "GET /", &format!("authorization: Basic {basic}\r\n")).await;
    let (_task, head) = next(&listener).await;
    assert!(!head.contains("authorization"), "{head}");

    let mut client = ask_guarded(&proxy, "GET /events", &header(&secret)).await;
    let (mut task, head) = next(&listener).await;
    assert!(
        head.contains("authorization: Bearer own") && !head.contains("bramble"),
        "{head}"
    );
    write(&mut task, "HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\nfirst").await;
    read_until(&mut client, "first").await;
    proxy.update(with_tokens(address, Vec::new()));
    assert!(timeout(PATIENCE, client.read_u8()).await.in_time().is_err());
}

#[tokio::test]
async fn preflights_and_manifests_reveal_nothing_else() {
    let ((listener, address), proxy) = (backend().await, proxy(&[]));
    proxy.update(with_tokens(address, Vec::new()));
    let headers = "origin: http://b.local\r\naccess-control-request-method: PUT\r\nx-method: delete\r\nconnection: close\r\n";
    for (line, body, expected) in [
        ("OPTIONS /items?delete", "secret", "access-control-max-age: 5"),
        (
            "GET /manifest.json?delete",
            r#"{"name":"secret"}"#,
            "401 Unauthorized",
        ),
        (
            "GET /manifest.json",
            r#"{"name":"B","start_url":"/"}"#,
            "start_url",
        ),
    ] {
        let mut client = ask_guarded(&proxy, line, headers).await;
        let (mut task, head) = next(&listener).await;
        assert!(!head.contains("delete"), "{head}");
        write(
            &mut task,
            &format!("HTTP/1.0 200 OK\r\nset-cookie: secret\r\naccess-control-max-age: 5\r\n\r\n{body}"),
        )
        .await;
        drop(task);
        let mut response = String::new();
        timeout(PATIENCE, client.read_to_string(&mut response))
            .await
            .in_time()
            .unwrap();
        assert!(
            response.contains(expected) && !response.contains("secret"),
            "{response}"
        );
    }
    let mut foreign = ask_guarded(&proxy, "OPTIONS /", &headers.replace("b.local", "example.org")).await;
    assert_eq!(status(&mut foreign).await, "403");
}

#[tokio::test]
async fn a_trusted_proxys_clients_are_the_internet() {
    let (listener, address) = backend().await;
    let proxy = guarded(address, "127.0.0.1");
    let request = |target: &str, scheme: &str| {
        let (host, path) = target.split_at("a.local".len());
        format!(
            "GET {path} HTTP/1.1\r\nhost: {host}\r\nx-forwarded-for: 10.0.0.1, 203.0.113.9\r\nx-forwarded-proto: {scheme}\r\n\r\n"
        )
    };
    for (target, scheme, code) in [
        ("a.local/", "https", "404"),
        ("b.local/", "https", "401"),
        ("b.local/", "http", "403"),
    ] {
        assert_eq!(
            status(&mut ask(&proxy, &request(target, scheme)).await).await,
            code,
            "{scheme}://{target}"
        );
    }
    let _client = ask(&proxy, &request("b.local/api", "https")).await;
    let head = next(&listener).await.1;
    assert!(
        head.contains("x-forwarded-for: 203.0.113.9\r\n") && head.contains("x-forwarded-proto: https\r\n"),
        "{head}"
    );
}

/// A proxy whose routes may sleep. `b.local` has a sign-in, and `down.local` has no task.
fn sleeping(backend: SocketAddr) -> Listeners {
    let mut update = update(
        &[
            ("a.local", &[backend]),
            ("b.local", &[backend]),
            ("down.local", &[]),
        ],
        Https::default(),
    );
    for (name, host) in &mut update.hosts {
        host.may_sleep = true;
        host.sign_in = (name == "b.local").then(guard);
    }
    let password = model::password::record(&Hidden::new("open sesame".to_owned()));
    update.password = Some(Hidden::new(password.unwrap()));
    let proxy = Listeners::open().unwrap();
    proxy.update(update);
    proxy
}

#[tokio::test]
async fn a_request_waits_for_a_sleeping_app_and_a_browser_gets_a_page() {
    // Like a closed gate, a full backlog leaves connections unanswered.
    let (socket, address) = closed_port();
    let listener = socket.listen(0).unwrap();
    let _filler = TcpStream::connect(address).await.unwrap();
    let proxy = sleeping(address);
    let navigation = "GET / HTTP/1.1\r\nhost: a.local\r\nsec-fetch-mode: navigate\r\n\r\n";
    let mut client = ask(
        &proxy,
        "POST / HTTP/1.1\r\nhost: a.local\r\ncontent-length: 4\r\n\r\ndata",
    )
    .await;
    // Four pages outlast all attempts of an ordinary route.
    for _ in 0..4 {
        let mut browser = ask(&proxy, navigation).await;
        assert_eq!(status(&mut browser).await, "503");
        read_until(&mut browser, "a.local is waking up").await;
    }
    listener.accept().await.unwrap();
    let (mut task, _) = next(&listener).await;
    read_until(&mut task, "data").await;
    write(&mut task, OK).await;
    assert_eq!(status(&mut client).await, "200");

    // An app that is only slow keeps its request, while a later browser gets the page.
    let mut browser = ask(&proxy, navigation).await;
    let (mut task, _) = next(&listener).await;
    let _filler = TcpStream::connect(address).await.unwrap();
    assert_eq!(status(&mut ask(&proxy, navigation).await).await, "503");
    write(&mut task, OK).await;
    assert_eq!(status(&mut browser).await, "200");
}

#[tokio::test]
async fn monitors_and_strangers_do_not_wake_an_app() {
    let (socket, address) = closed_port();
    let proxy = sleeping(address);
    for (host, code) in [("a.local", "200"), ("b.local", "401"), ("down.local", "503")] {
        let check = format!("GET / HTTP/1.1\r\nhost: {host}\r\nuser-agent: Uptime-Kuma/1.23\r\n\r\n");
        assert_eq!(status(&mut ask(&proxy, &check).await).await, code, "{host}");
    }
    assert_eq!(
        status(&mut get(&proxy, "b.local", "/manifest.json").await).await,
        "401"
    );

    // An app that is awake answers for itself.
    let listener = socket.listen(8).unwrap();
    let mut monitor = ask(
        &proxy,
        "GET / HTTP/1.1\r\nhost: a.local\r\nuser-agent: Gatus/1.0\r\n\r\n",
    )
    .await;
    let (mut task, _) = next(&listener).await;
    write(&mut task, "HTTP/1.1 500 Broken\r\ncontent-length: 0\r\n\r\n").await;
    assert_eq!(status(&mut monitor).await, "500");

    let _user = get(&proxy, "b.local", "/api/first").await;
    let (_task, head) = next(&listener).await;
    assert!(head.starts_with("GET /api/first "), "{head}");
    let _browser = get(&proxy, "b.local", "/manifest.json").await;
    assert!(next(&listener).await.1.starts_with("GET /manifest.json "));
}
