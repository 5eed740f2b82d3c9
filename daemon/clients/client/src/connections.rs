//! The connections to one host. Those to another computer are reused, as each costs a TLS handshake, or a process on both sides.

use crate::host::{CHECK_THE_BOARD, certificate_advice};
use crate::{Host, in_time, unavailable};
use anyhow::anyhow;
use axum::body::Body;
use futures::TryStreamExt as _;
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use model::errdefs::Error;
use parking_lot::Mutex;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A connection is reused for this long after its last response began. Boards close idle connections much later, so no request races with that.
const MAX_IDLE: Duration = Duration::from_secs(5);
/// The most idle connections. An SSH server allows ten sessions for each login.
const MAX_KEPT: usize = 3;

/// An idle connection, and the time of its last response.
type Idle = (SendRequest<Body>, Instant);

#[derive(Clone)]
pub(crate) struct Connections {
    idle: Arc<Mutex<Vec<Idle>>>,
    pub host: Host,
}

impl Connections {
    pub fn new(host: Host) -> Self {
        Self {
            idle: Arc::default(),
            host,
        }
    }

    pub fn is_local(&self) -> bool {
        matches!(self.host, Host::Unix(_))
    }

    /// Sends a request, and returns once the response's head has arrived.
    pub async fn exchange(&self, request: Request<Body>) -> Result<Response<Body>, Error> {
        tokio::select! {
            response = self.send(request) => response,
            () = Box::pin(self.host.until_gone()) => {
                Err(Error::Unavailable(format!("{} no longer answers{CHECK_THE_BOARD}", self.host)))
            }
        }
    }

    async fn send(&self, mut request: Request<Body>) -> Result<Response<Body>, Error> {
        while let Some(mut sender) = self.take_idle() {
            match sender.try_send_request(request).await {
                Ok(response) => {
                    self.keep(sender);
                    return Ok(self.with_host_in_errors(response));
                }
                Err(mut error) => match error.take_message() {
                    Some(unsent) => request = unsent,
                    None => return Err(self.lost(error.into_error())),
                },
            }
        }

        let stream = in_time(&self.host, self.host.connect())
            .await?
            .map_err(unavailable)?;
        let (mut sender, connection) = handshake(TokioIo::new(stream)).await.map_err(unavailable)?;
        // The task ends once the sender and the response's body are gone.
        tokio::spawn(connection.with_upgrades());
        let response = sender
            .send_request(request)
            .await
            .map_err(|error| self.lost(error))?;
        self.keep(sender);
        Ok(self.with_host_in_errors(response))
    }

    fn with_host_in_errors(&self, response: Response<Incoming>) -> Response<Body> {
        let host = self.host.clone();
        let broken = move |error| broken_response(&host, &anyhow::Error::new(error));
        response.map(|body| Body::from_stream(Body::new(body).into_data_stream().map_err(broken)))
    }

    fn take_idle(&self) -> Option<SendRequest<Body>> {
        let mut idle = self.idle.lock();
        idle.retain(|(_, since)| since.elapsed() < MAX_IDLE);
        idle.pop().map(|(sender, _)| sender)
    }

    /// Offers a connection to later requests, once its response has been read.
    fn keep(&self, mut sender: SendRequest<Body>) {
        if self.is_local() {
            return;
        }
        let (idle, answered) = (Arc::downgrade(&self.idle), Instant::now());
        tokio::spawn(async move {
            if sender.ready().await.is_ok()
                && let Some(idle) = idle.upgrade()
            {
                let mut idle = idle.lock();
                if idle.len() < MAX_KEPT {
                    idle.push((sender, answered));
                }
            }
        });
    }

    fn lost(&self, error: hyper::Error) -> Error {
        if self.is_local() {
            return unavailable(error);
        }

        // With TLS 1.3, a server refuses a client's certificate after the handshake.
        let error = anyhow::Error::new(error);
        let cause = error.chain().find_map(|cause| cause.downcast_ref());
        let advice = cause.map_or("", certificate_advice);
        unavailable(anyhow!(
            "the connection to {} failed: {error:#}{advice}",
            self.host
        ))
    }
}

/// Names the host, and the system's reason, such as a timeout. The libraries' own errors name only their buffers and chunks.
fn broken_response(host: &Host, error: &anyhow::Error) -> Error {
    let reason = error
        .chain()
        .filter_map(|cause| cause.downcast_ref::<std::io::Error>())
        .find(|cause| cause.raw_os_error().is_some())
        .map(|cause| match cause.kind() {
            ErrorKind::TimedOut | ErrorKind::HostUnreachable => format!(": {cause}{CHECK_THE_BOARD}"),
            _ => format!(": {cause}"),
        })
        .unwrap_or_default();
    Error::Unavailable(format!("the response from {host} has broken off{reason}"))
}

#[cfg(test)]
#[cfg(unix)]
pub(crate) mod tests {
    use crate::{ApiClient, Host};
    use management::api::Call;
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::UnixListener;

    /// A server that answers each request with these bytes, and closes the connection.
    pub fn answering(folder: &tempfile::TempDir, response: String) -> Host {
        let socket = folder.path().join("api.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut head = BufReader::new(&mut stream).lines();
                while !head.next_line().await.unwrap().unwrap().is_empty() {}
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Host::Unix(socket)
    }

    #[tokio::test]
    async fn a_response_that_breaks_off_names_the_host_once() {
        let folder = tempfile::tempdir().unwrap();
        let host = answering(
            &folder,
            "HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nhalf".to_owned(),
        );
        let expected = format!("the response from {host} has broken off");
        let client = ApiClient::at(host);

        let whole = client.get::<()>("/nodes").await.unwrap_err();
        assert_eq!(whole.to_string(), expected);

        let download = client.download(Call::<()>::new("GET", "/file"), std::io::sink());
        assert_eq!(format!("{:#}", download.await.unwrap_err()), expected);
    }

    #[tokio::test]
    async fn a_response_whose_connection_is_reset_says_so() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("api.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        tokio::spawn(async move {
            // A socket that is closed with a request unread resets the connection.
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            let half = b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nhalf";
            stream.write_all(half).await.unwrap();
        });

        let client = ApiClient::at(Host::Unix(socket));
        let error = client.get::<()>("/nodes").await.unwrap_err().to_string();
        assert!(error.contains("has broken off: Connection reset"), "{error}");
    }
}
