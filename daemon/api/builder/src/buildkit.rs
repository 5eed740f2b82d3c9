//! The connection to BuildKit, which all builds of this board share.

use crate::container;
use crate::dial::dial;
use crate::grpc::Connection;
use crate::placement::Excluded;
use crate::proto::ListWorkersRequest;
use crate::proto::control_client::ControlClient;
use axum::http::Method;
use client::ApiClient;
use images::Config;
use parking_lot::Mutex;
use server::{Backend, Error};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The timeout for BuildKit to respond once its container runs, which takes a while on a slow card.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// The retry interval.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// The timeout for one reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// BuildKit, wherever it runs.
pub struct BuildKit {
    /// The name of its image.
    image: String,
    registries: Config,
    engine: OnceLock<ApiClient>,
    /// Knows which boards are trusted. Without it, this board is alone.
    cluster: Option<Arc<dyn Backend>>,
    /// One client at a time starts it. The others wait, and have the same connection.
    turn: tokio::sync::Mutex<()>,
    last: Mutex<Last>,
}

#[derive(Default)]
struct Last {
    connection: Weak<Connection>,
    failure: Option<(Instant, Error)>,
    /// Has a strong reference only while BuildKit is being started.
    start: Weak<()>,
}

impl BuildKit {
    pub fn new(image: String, registries: Config) -> Self {
        Self {
            image,
            registries,
            engine: OnceLock::new(),
            cluster: None,
            turn: tokio::sync::Mutex::default(),
            last: Mutex::default(),
        }
    }

    /// Keeps it to the boards that this cluster trusts.
    pub fn in_cluster(self, cluster: Arc<dyn Backend>) -> Self {
        Self {
            cluster: Some(cluster),
            ..self
        }
    }

    /// The name of its image.
    pub fn image(&self) -> &str {
        &self.image
    }

    /// The board's settings of registries.
    pub fn registries(&self) -> &Config {
        &self.registries
    }

    /// Says by whom its container is started.
    pub fn set_engine(&self, engine: ApiClient) {
        // The first one stays.
        let _ = self.engine.set(engine);
    }

    /// A connection to BuildKit, which is started if necessary. BuildKit counts as in use while the connection is held.
    ///
    /// # Errors
    /// With the reason why it can't be started.
    pub async fn connect(&self) -> Result<Arc<Connection>, Error> {
        let asked = Instant::now();
        let _turn = self.turn.lock().await;
        if let Some(connection) = self.connected() {
            return Ok(connection);
        }
        let failure = self.last.lock().failure.clone();
        // A build opens several connections at once, which share one failure. A later client retries, as the cause may be fixed.
        if let Some((_, error)) = failure.filter(|(at, _)| *at >= asked) {
            return Err(error);
        }
        match self.start().await {
            Ok(connection) => {
                let connection = Arc::new(connection);
                self.last.lock().connection = Arc::downgrade(&connection);
                Ok(connection)
            }
            Err(error) => {
                tracing::warn!(%error, "BuildKit is unavailable");
                self.last.lock().failure = Some((Instant::now(), error.clone()));
                Err(error)
            }
        }
    }

    /// The open connection; `None` if no build is running on this board.
    pub fn connected(&self) -> Option<Arc<Connection>> {
        let connection = self.last.lock().connection.upgrade();
        connection.filter(|one| !one.has_ended())
    }

    /// True while it is being started, until it answers.
    pub fn is_starting(&self) -> bool {
        self.last.lock().start.strong_count() > 0
    }

    /// A connection to BuildKit if it runs: for questions that are no reason to start it.
    pub async fn connect_if_running(&self) -> Option<Arc<Connection>> {
        if let Some(connection) = self.connected() {
            return Some(connection);
        }
        match container::is_running(self.engine.get()?, &self.excluded().await.ok()?).await {
            true => self.connect().await.ok(),
            false => None,
        }
    }

    /// True if BuildKit was ever started, and has a cache.
    pub async fn has_cache(&self) -> bool {
        match self.engine.get() {
            Some(engine) => container::has_cache(engine).await,
            None => false,
        }
    }

    /// Stops a container of BuildKit's.
    pub async fn stop(&self, container: &str) -> Result<(), Error> {
        let Some(engine) = self.engine.get() else {
            return Ok(());
        };
        let path = format!("/containers/{container}/stop");
        engine.ask(Method::POST, &path, None).await.map(drop)
    }

    async fn excluded(&self) -> Result<Excluded, Error> {
        match &self.cluster {
            Some(cluster) => Excluded::read(&**cluster).await,
            None => Ok(Excluded::default()),
        }
    }

    async fn start(&self) -> Result<Connection, Error> {
        let engine = self.engine.get().cloned();
        let engine = engine.ok_or_else(|| Error::Unavailable("this board is starting".to_owned()))?;
        let (image, registries) = (self.image.clone(), self.registries.clone());
        let excluded = self.excluded().await?;
        let under_way = Arc::new(());
        self.last.lock().start = Arc::downgrade(&under_way);
        // The start continues if the client gives up, so that the next client benefits from the download.
        let started = tokio::spawn(async move {
            let _under_way = under_way;
            start(&engine, &image, &registries, &excluded).await
        });
        started
            .await
            .unwrap_or_else(|error| Err(Error::Internal(format!("starting BuildKit: {error}"))))
    }
}

async fn start(
    engine: &ApiClient,
    image: &str,
    registries: &Config,
    excluded: &Excluded,
) -> Result<Connection, Error> {
    let container = container::start(engine, image, registries, excluded).await?;
    let until = Instant::now() + START_TIMEOUT;
    loop {
        let error = match open(engine, &container).await {
            Ok(connection) => {
                let (engine, kept) = (engine.clone(), excluded.of_other_architectures.clone());
                // No build waits for that.
                tokio::spawn(async move { container::remove_substitutes(&engine, &container, &kept).await });
                return Ok(connection);
            }
            Err(error) => error,
        };
        if Instant::now() >= until {
            return Err(Error::Unavailable(format!(
                "BuildKit does not answer: {error} (see docker logs {container})"
            )));
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Opens a connection, and sees that BuildKit answers on it.
async fn open(engine: &ApiClient, container: &str) -> Result<Connection, Error> {
    let connection = Connection::open(dial(engine, container).await?).await?;
    let mut client = ControlClient::new(connection.channel.clone());
    let answer = timeout(ANSWER_TIMEOUT, client.list_workers(ListWorkersRequest::default())).await;
    let answer = answer.map_err(|_| Error::Unavailable("the request timed out".to_owned()))?;
    answer.map_err(|status| Error::Unavailable(status.message().to_owned()))?;
    Ok(connection)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::routing::get;
    use model::AccessRole;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

    #[tokio::test]
    async fn it_is_starting_only_while_somebody_starts_it() {
        let buildkit = Arc::new(BuildKit::new("image".to_owned(), Config::default()));
        let (asked, seen) = (buildkit.clone(), Arc::new(AtomicBool::new(false)));
        let noted = seen.clone();
        let inspect = get(async move || {
            noted.store(asked.is_starting(), Ordering::Relaxed);
            axum::http::StatusCode::INTERNAL_SERVER_ERROR
        });
        let engine_api = Router::new().route("/containers/{name}/json", inspect);
        buildkit.set_engine(ApiClient::in_process(engine_api, AccessRole::Admin, "a test"));
        assert!(buildkit.connect().await.is_err());
        assert!(seen.load(Ordering::Relaxed));
        assert!(!buildkit.is_starting() && buildkit.connected().is_none());
    }

    #[tokio::test]
    async fn a_failure_holds_for_those_who_waited_and_for_nobody_later() {
        let buildkit = BuildKit::new("image".to_owned(), Config::default());
        let tries = Arc::new(AtomicUsize::new(0));
        let counted = tries.clone();
        let inspect = get(async move || {
            counted.fetch_add(1, Ordering::Relaxed);
            axum::http::StatusCode::INTERNAL_SERVER_ERROR
        });
        let engine_api = Router::new().route("/containers/{name}/json", inspect);
        buildkit.set_engine(ApiClient::in_process(engine_api, AccessRole::Admin, "a test"));
        let (first, second) = tokio::join!(buildkit.connect(), buildkit.connect());
        assert!(first.is_err() && second.is_err());
        assert_eq!(tries.load(Ordering::Relaxed), 1);
        assert!(buildkit.connect().await.is_err());
        assert_eq!(tries.load(Ordering::Relaxed), 2);
    }
}
