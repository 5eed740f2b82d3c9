//! Connections to the stores' servers: failover between endpoints, name resolution, TLS, and the wording of transport errors.
//!
//! The client libraries don't connect by themselves. They would resolve names with libc, which a static binary can't.

use crate::{Error, HostPort, Store, tls};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

/// The limit for a request, and for an endpoint's handshake. Below the supervisor's limit, whose message can't name the server.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(8);
/// The limit for the size of an answer.
pub(crate) const MAX_ANSWER: usize = 4 << 20;
/// The head start of an attempt over the next.
const STAGGER: Duration = Duration::from_millis(250);
/// All attempts have begun after this time.
const LAST_START: Duration = Duration::from_millis(1500);

/// A connection, with or without TLS.
pub(crate) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// Races attempts with staggered starts, so that a silent server doesn't hold up the others. If all fail, the error has every
/// reason, in the order of the attempts.
pub(crate) async fn first_success<T>(attempts: Vec<BoxFuture<'_, Result<T, Error>>>) -> Result<T, Error> {
    let mut racing = FuturesUnordered::new();
    for (place, attempt) in (0u32..).zip(attempts) {
        racing.push(async move {
            sleep(LAST_START.min(STAGGER * place)).await;
            (place, attempt.await)
        });
    }
    let mut failures = BTreeMap::new();
    while let Some((place, outcome)) = racing.next().await {
        match outcome {
            Ok(winner) => return Ok(winner),
            Err(Error(why)) => failures.insert(place, why),
        };
    }
    let reasons: Vec<String> = failures.into_values().collect();
    Err(Error(reasons.join("; ")))
}

/// Gives up on `work` after [`TIMEOUT`].
pub(crate) async fn in_time<T>(server: &HostPort, work: BoxFuture<'_, Result<T, Error>>) -> Result<T, Error> {
    timeout(TIMEOUT, work).await.map_err(|_| no_answer(server))?
}

pub(crate) fn no_answer(server: &HostPort) -> Error {
    Error(format!(
        "{server} doesn't answer; check that the server runs and that no firewall blocks the port"
    ))
}

/// The TLS configuration for [`open`], if the store uses TLS.
pub(crate) async fn tls_of(
    store: &Store,
    alpn: Option<&'static [u8]>,
) -> Result<Option<Arc<ClientConfig>>, Error> {
    match &store.tls {
        Some(options) => Ok(Some(Arc::new(tls::config(Some(options), alpn).await?))),
        None => Ok(None),
    }
}

/// Connects to one of the server's addresses. With `tls` there is no fallback to plain text.
pub(crate) async fn open(
    server: &HostPort,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Connection>, Error> {
    let failed = |why: String| Error(format!("can't connect to {server}: {why}"));
    let addresses = match server.host.parse::<IpAddr>() {
        Ok(address) => vec![address],
        Err(_) => resolver::first_few(resolver::addresses(&server.host).await.map_err(failed)?),
    };
    let mut attempts = Vec::new();
    for address in addresses {
        let connecting = TcpStream::connect(SocketAddr::new(address, server.port));
        attempts.push(connecting.map(|tcp| tcp.map_err(Error::new)).boxed());
    }
    let tcp = first_success(attempts).await.map_err(|error| failed(error.0))?;
    // Only latency depends on it.
    let _ = tcp.set_nodelay(true);
    let Some(config) = tls else {
        return Ok(Box::new(tcp));
    };
    let name = ServerName::try_from(server.host.clone()).map_err(|error| failed(error.to_string()))?;
    match TlsConnector::from(config.clone()).connect(name, tcp).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) => Err(failed(handshake_cause(&error, true))),
    }
}

type Cause<'a> = &'a (dyn std::error::Error + 'static);

/// The error at the bottom of a chain. The layers above it only say "transport error".
fn innermost(mut error: Cause<'_>) -> Cause<'_> {
    loop {
        // `source` of an I/O error skips the error that it wraps.
        let wrapped = error.downcast_ref().and_then(std::io::Error::get_ref);
        match wrapped.map(|wrapped| wrapped as Cause<'_>).or(error.source()) {
            Some(inner) => error = inner,
            None => return error,
        }
    }
}

/// Why a connection failed.
pub(crate) fn cause(error: Cause<'_>) -> String {
    let error = innermost(error);
    let text = error
        .downcast_ref()
        .map_or_else(|| error.to_string(), tls::explain);
    // rustls adds a link to its manual, which is for programmers.
    text.split(": https://").next().unwrap_or_default().to_owned()
}

/// Why a server that accepted a connection didn't answer the first request. A mismatch of TLS options often looks like a reset.
pub(crate) fn handshake_cause(error: Cause<'_>, has_tls: bool) -> String {
    match innermost(error).is::<rustls::Error>() {
        true => cause(error),
        false => format!("{}; {}", cause(error), tls::mismatch_advice(has_tls)),
    }
}

/// The beginning of a server's own error message, as one printable line.
pub(crate) fn excerpt(message: &str) -> String {
    let line = message.trim().lines().next().unwrap_or_default();
    let printable = line.chars().filter(|c| matches!(c, ' '..='~'));
    printable.take(200).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::{pending, ready};

    #[tokio::test]
    async fn silent_and_failing_servers_do_not_hide_one_that_works() {
        let failing = ready(Err(Error::new("refused"))).boxed();
        let winner = first_success(vec![pending().boxed(), failing, ready(Ok(3)).boxed()]).await;
        assert_eq!(winner.unwrap(), 3);
    }

    #[tokio::test]
    async fn failures_are_reported_in_the_order_of_the_servers() {
        let late = sleep(2 * STAGGER).map(|()| Err(Error::new("first"))).boxed();
        let failed = first_success::<()>(vec![late, ready(Err(Error::new("second"))).boxed()]).await;
        assert_eq!(failed.unwrap_err().0, "first; second");
    }

    #[test]
    fn a_wrapped_tls_error_is_explained() {
        let error = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        let wrapped = std::io::Error::other(std::io::Error::other(error));
        assert!(handshake_cause(&wrapped, true).ends_with("check kv.cacertfile"));
    }

    #[test]
    fn a_servers_message_is_cut_to_a_printable_line() {
        assert_eq!(excerpt("\n no\x1b[2J leader\nmore"), "no[2J leader");
        assert_eq!(excerpt(&"x".repeat(999)).len(), 200);
    }
}
