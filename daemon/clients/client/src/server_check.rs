//! The check before a command's first request: the server must be Bramble, of a release that the command can use.

use crate::connections::Connections;
use crate::{in_time, read, release, request};
use http::StatusCode;
use model::errdefs::Error;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Mutex;

/// The reason why a command must not use the server of this name and release.
pub(crate) type Refusal = fn(&str) -> Option<String>;

pub(crate) struct ServerCheck {
    refusal: Refusal,
    /// Set once the check has passed.
    server: OnceLock<Option<String>>,
    /// Locked during a check.
    last_error: Mutex<Option<Error>>,
    /// Tells a request whether a check failed while the request waited for the lock.
    failures: AtomicUsize,
}

impl ServerCheck {
    pub fn new(refusal: Refusal) -> Self {
        Self {
            refusal,
            server: OnceLock::new(),
            last_error: Mutex::default(),
            failures: AtomicUsize::default(),
        }
    }

    /// The server's name and release, once the check has passed.
    pub fn server(&self) -> Option<&str> {
        self.server.get()?.as_deref()
    }

    /// Concurrent requests share the result of one check, so a board that is off costs one timeout. A later request checks again.
    pub async fn require(&self, connections: &Connections) -> Result<(), Error> {
        let earlier_failures = self.failures.load(Ordering::Relaxed);
        let mut last_error = self.last_error.lock().await;
        if self.server.get().is_some() {
            return Ok(());
        }
        if let Some(error) = &*last_error
            && self.failures.load(Ordering::Relaxed) != earlier_failures
        {
            return Err(error.clone());
        }

        let server = check_server(connections, self.refusal)
            .await
            .inspect_err(|error| {
                *last_error = Some(error.clone());
                self.failures.fetch_add(1, Ordering::Relaxed);
            })?;
        self.server.get_or_init(|| server);
        Ok(())
    }
}

/// Returns the server's name and release, unless a command must not use that server.
async fn check_server(connections: &Connections, refusal: Refusal) -> Result<Option<String>, Error> {
    let ping = async {
        let (head, body) = connections
            .exchange(request("GET", "/_ping", None)?)
            .await?
            .into_parts();
        read(body).await?;
        if head.status == StatusCode::NOT_FOUND {
            return Err(Error::Invalid(format!(
                "{} does not serve the Engine API: check the address and its port, which is usually 2376",
                connections.host
            )));
        }
        Ok::<_, Error>(release::server(&head.headers).map(str::to_owned))
    };
    let server = in_time(&connections.host, ping).await??;
    match server.as_deref().and_then(refusal) {
        Some(reason) => Err(Error::Invalid(format!("{} {reason}", connections.host))),
        None => Ok(server),
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use crate::connections::tests::answering;
    use crate::{ApiClient, Host};
    use futures::future::join_all;
    use http::Method;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::net::UnixListener;

    #[tokio::test]
    async fn an_update_reaches_every_release_but_no_other_product() {
        let ask = async |server: &str, client: fn(Host) -> ApiClient| {
            let folder = tempfile::tempdir().unwrap();
            let response =
                format!("HTTP/1.1 200 OK\r\nserver: {server} (linux)\r\ncontent-length: 0\r\n\r\n");
            client(answering(&folder, response))
                .ask(Method::GET, "/swarm", None)
                .await
        };

        ask("Bramble/0.1.0", ApiClient::of_any_release).await.unwrap();
        ask("Bramble/0.1.0", ApiClient::of_cluster).await.unwrap_err();

        let refused = ask("Docker/28.2.2", ApiClient::of_any_release).await.unwrap_err();
        assert!(refused.to_string().contains("not a Bramble cluster"), "{refused}");
    }

    #[tokio::test]
    async fn concurrent_requests_share_a_failed_check_and_a_later_request_repeats_it() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("api.sock");
        let listener = UnixListener::bind(&socket).unwrap();
        let connections = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&connections);
        tokio::spawn(async move {
            while let Ok(_unanswered) = listener.accept().await {
                counter.fetch_add(1, Ordering::Relaxed);
            }
        });
        let client = ApiClient::of_cluster(Host::Unix(socket));
        let ask = || client.ask(Method::GET, "/nodes", None);

        let answers = join_all([ask(), ask(), ask()]).await;
        assert!(answers.iter().all(Result::is_err));
        assert_eq!(connections.load(Ordering::Relaxed), 1);

        ask().await.unwrap_err();
        assert_eq!(connections.load(Ordering::Relaxed), 2);
    }
}
