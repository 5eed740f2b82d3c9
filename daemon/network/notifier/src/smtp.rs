//! The connection to a mail server: `smtp://` requires STARTTLS, `smtps://` begins with TLS, and `smtp+plain://` has neither.
//!
//! lettre's own TLS takes no verifier, and would refuse a server that has signed its certificate itself.

use crate::with_trust;
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream};
use lettre::transport::smtp::commands::Starttls;
use lettre::transport::smtp::extension::{ClientId, Extension};
use lettre::transport::smtp::{Error, SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT};
use model::alert::AlertTarget;
use outgoing::cause;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsFd as _;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use url::Url;

/// For each of the server's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn connect(target: &AlertTarget, url: &Url) -> Result<AsyncSmtpConnection, String> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let usual_port = match url.scheme() {
        "smtp+plain" => SMTP_PORT,
        "smtps" => SUBMISSIONS_PORT,
        _ => SUBMISSION_PORT,
    };
    let socket = dial(host, url.port().unwrap_or(usual_port)).await?;
    let greeting: &[u8] = match url.scheme() {
        "smtp+plain" => return greet(Box::new(socket)).await,
        "smtps" => b"",
        _ => {
            ask_for_tls(&socket).await?;
            b"220 ready\r\n"
        }
    };
    let config = with_trust(target.root.as_deref(), |trust| {
        Ok(outgoing::tls(trust)?.with_no_client_auth())
    });
    let name = host.to_owned().try_into().map_err(|error| cause(&error))?;
    let stream = TlsConnector::from(Arc::new(config.await?)).connect(name, socket);
    let stream = stream.await.map_err(|error| cause(&error))?;
    greet(Box::new(Encrypted { greeting, stream })).await
}

async fn dial(host: &str, port: u16) -> Result<TcpStream, String> {
    let mut found = match host.parse() {
        Ok(address) => vec![address],
        Err(_) => resolver::first_few(resolver::addresses(host).await?),
    };
    // They are tried in turn, and a broken route for IPv6 would use up the time.
    found.sort_by_key(IpAddr::is_ipv6);
    let mut failure = "it has no address".to_owned();
    for address in found {
        failure = match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect((address, port))).await {
            Ok(Ok(socket)) => return Ok(socket),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "connection timed out".to_owned(),
        };
    }
    Err(failure)
}

/// Reads the greeting, and answers with the board's name. Google's relay refuses `localhost` and its address.
async fn greet(stream: Box<dyn AsyncTokioStream>) -> Result<AsyncSmtpConnection, String> {
    let hostname = nix::unistd::gethostname().unwrap_or_default();
    let mut label = hostname
        .to_string_lossy()
        .split('.')
        .next()
        .unwrap_or_default()
        .to_owned();
    label.retain(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    let label = Some(label.as_str()).filter(|label| !["", "localhost"].contains(label));
    let name = ClientId::Domain(format!("{}.local", label.unwrap_or("bramble")));
    AsyncSmtpConnection::connect_with_transport(stream, &name)
        .await
        .map_err(explain)
}

/// Speaks in the clear up to STARTTLS. Whatever the server has sent beyond its reply is dropped.
async fn ask_for_tls(socket: &TcpStream) -> Result<(), String> {
    let copy = socket.as_fd().try_clone_to_owned();
    let copy = copy.and_then(|copy| TcpStream::from_std(copy.into()));
    let mut plain = greet(Box::new(copy.map_err(|error| error.to_string())?)).await?;
    if !plain.server_info().supports_feature(Extension::StartTls) {
        return Err("the server does not offer STARTTLS; a relay without TLS needs smtp+plain://".to_owned());
    }
    plain.command(Starttls).await.map(drop).map_err(explain)
}

pub(crate) fn explain(error: Error) -> String {
    match error.status() {
        Some(code) => format!("the server answered {code} {}", cause(&error)),
        None => cause(&error),
    }
}

#[derive(Debug)]
struct Encrypted {
    /// Is read first. lettre expects a greeting, and a server sends none after STARTTLS.
    greeting: &'static [u8],
    stream: TlsStream<TcpStream>,
}

impl AsyncTokioStream for Encrypted {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.stream.get_ref().0.peer_addr()
    }
}

impl AsyncRead for Encrypted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.greeting {
            [] => Pin::new(&mut self.stream).poll_read(cx, buf),
            _ => Pin::new(&mut self.greeting).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Encrypted {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
