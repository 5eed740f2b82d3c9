//! Servers that answer as the public services are documented to. `tests/e2e/tests/alerts.rs` has real servers.

use crate::send;
use model::alert::{AlertMessage, AlertTarget, MessageStatus, TargetKind};
use model::errdefs::Reason;
use model::{Hidden, Severity};
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

const PASSWORD: &str = "open sesame";

pub(crate) fn message(text: &str) -> AlertMessage {
    AlertMessage {
        cluster: "home".to_owned(),
        status: MessageStatus::Test,
        severity: Severity::Hint,
        title: "home: test".to_owned(),
        message: text.to_owned(),
        open: Vec::new(),
        resolved: Vec::new(),
    }
}

/// A server with a certificate as `openssl req -x509` makes it, and a target that trusts that certificate.
async fn server(kind: TargetKind, scheme: &str, path: &str) -> (TcpListener, TlsAcceptor, AlertTarget) {
    let mut params = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = rcgen::KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let provider = outgoing::tls(outgoing::Trust::Any)
        .unwrap()
        .crypto_provider()
        .clone();
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            key.serialize_der().try_into().unwrap(),
        );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = AlertTarget {
        kind,
        url: Hidden::new(format!("{scheme}://{}{path}", listener.local_addr().unwrap())),
        user: Some("ann".to_owned()),
        secret: Some(Hidden::new(PASSWORD.to_owned())),
        to: vec!["ann@example.org".to_owned()],
        root: Some(certificate.pem()),
        ..AlertTarget::default()
    };
    (listener, Arc::new(config.unwrap()).into(), target)
}

/// Writes a text, and reads a line.
async fn say(stream: &mut BufReader<impl AsyncRead + AsyncWrite + Unpin>, text: &str) -> String {
    stream.write_all(text.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    let mut line = String::new();
    let _ = stream.read_line(&mut line).await;
    line
}

#[tokio::test]
async fn a_refused_login_shows_the_reply_with_advice_and_without_the_password() {
    let (listener, tls, target) = server(TargetKind::Mail, "smtp", "").await;
    let serve = async {
        let mut plain = BufReader::new(listener.accept().await.unwrap().0);
        assert!(say(&mut plain, "220 mail\r\n").await.ends_with(".local\r\n"));
        assert_eq!(
            say(&mut plain, "250-mail\r\n250 STARTTLS\r\n").await,
            "STARTTLS\r\n"
        );
        plain.write_all(b"220 go on\r\n").await.unwrap();
        let mut stream = BufReader::new(tls.accept(plain.into_inner()).await.unwrap());
        assert!(say(&mut stream, "").await.starts_with("EHLO"));
        let login = say(&mut stream, "250-mail\r\n250 AUTH PLAIN\r\n").await;
        say(
            &mut stream,
            &format!("534 5.7.9 Application-specific password required for {login}"),
        )
        .await;
    };
    let message = message("");
    let error = tokio::join!(send(&target, &message), serve).0.unwrap_err();
    assert_eq!(error.reason(), Some(Reason::LoginRefused));

    let error = error.to_string();
    assert!(error.contains("create an app password"), "{error}");
    assert!(
        error.contains("534 5.7.9 Application-specific password required for AUTH PLAIN (hidden)"),
        "{error}"
    );
}

#[tokio::test]
async fn a_refusal_that_repeats_the_request_shows_no_secret() {
    let (listener, tls, target) = server(TargetKind::Webhook, "https", "/hook/long-secret-token").await;
    let serve = async {
        let mut stream = BufReader::new(tls.accept(listener.accept().await.unwrap().0).await.unwrap());
        let line = say(&mut stream, "").await;
        while say(&mut stream, "").await != "\r\n" {}
        let body = format!("no {} for {PASSWORD}", line.trim());
        let length = body.len();
        say(
            &mut stream,
            &format!("HTTP/1.1 404 Not Found\r\ncontent-length: {length}\r\n\r\n{body}"),
        )
        .await;
    };
    let message = message("");
    let error = tokio::join!(send(&target, &message), serve)
        .0
        .unwrap_err()
        .to_string();
    assert!(
        error.ends_with("It said: no POST (hidden) HTTP/1.1 for (hidden)"),
        "{error}"
    );
}
