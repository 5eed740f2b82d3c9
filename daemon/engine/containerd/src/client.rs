//! Clients of containerd's services, all in Bramble's own namespace.

use containerd_client::events::TaskOom;
use containerd_client::services::v1::containers_client::ContainersClient;
use containerd_client::services::v1::content_client::ContentClient;
use containerd_client::services::v1::diff_client::DiffClient;
use containerd_client::services::v1::events_client::EventsClient;
use containerd_client::services::v1::images_client::ImagesClient;
use containerd_client::services::v1::introspection_client::IntrospectionClient;
use containerd_client::services::v1::leases_client::LeasesClient;
use containerd_client::services::v1::snapshots::snapshots_client::SnapshotsClient;
use containerd_client::services::v1::tasks_client::TasksClient;
use containerd_client::services::v1::version_client::VersionClient;
use containerd_client::services::v1::{
    AddResourceRequest, Container as Record, GetContainerRequest, ListContainersRequest, Resource,
    SubscribeRequest,
};
use exec::Error;
use futures::{Stream, StreamExt as _};
use hyper_util::rt::TokioIo;
use prost::Message as _;
use std::future::ready;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::timeout;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Code, Request, Status};

/// Keeps our containers apart from others' on the same containerd.
const NAMESPACE: &str = "bramble";
/// The snapshotter that has the unpacked layers.
pub const SNAPSHOTTER: &str = "overlayfs";
/// The kernel's words for a full disk. containerd passes them on after a path.
const NO_SPACE: &str = "no space left on device";
/// The same error with advice.
pub const CARD_IS_FULL: &str =
    "no space left on device: the board's card is full (docker system df shows the disk usage)";
/// containerd's words for a shim that has ended during a call. The error has no code.
const SHIM_IS_GONE: &str = "ttrpc: closed";
/// Largest answer that is taken: containerd sends none that is larger.
const MAX_MESSAGE: usize = 16 << 20;
/// The HTTP/2 flow-control window of a connection, in bytes: larger than any backlog of unread data. Unpacking and saving images read
/// more slowly than containerd sends, and with a smaller window they would block the replies to all other calls.
const CONNECTION_WINDOW: u32 = 1 << 30;
/// The timeout for the cheapest request.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval of liveness checks during a long request.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// containerd, as one caller sees it. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    channel: Channel,
    headers: Headers,
    socket: Option<Arc<Path>>,
    state_dir: Option<Arc<Path>>,
}

/// A client of the containerd at a socket.
///
/// # Errors
/// If nothing listens there.
pub async fn dial(socket: &Path) -> Result<Client, String> {
    let connected = UnixStream::connect(socket).await;
    connected.map_err(|error| format!("containerd at {}: {error}", socket.display()))?;
    Ok(dial_later(socket))
}

/// A lazy client for a containerd that is not listening yet. Until it is, all calls fail with a temporary error.
pub(crate) fn dial_later(socket: &Path) -> Client {
    let (path, socket) = (Arc::from(socket), socket.to_owned());
    let connector = tower::service_fn(move |_: Uri| {
        let connected = UnixStream::connect(socket.clone());
        async move { connected.await.map(TokioIo::new) }
    });
    let endpoint = Endpoint::from_static("http://containerd");
    let endpoint = endpoint.initial_connection_window_size(CONNECTION_WINDOW);
    Client {
        socket: Some(path),
        ..Client::new(endpoint.connect_with_connector_lazy(connector))
    }
}

/// True if something listens at a socket.
pub(crate) async fn answers(socket: &Path) -> bool {
    UnixStream::connect(socket).await.is_ok()
}

/// Puts namespace and lease on every request.
#[derive(Clone, Default)]
pub struct Headers {
    lease: Option<MetadataValue<Ascii>>,
}

impl Interceptor for Headers {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let metadata = request.metadata_mut();
        metadata.insert("containerd-namespace", MetadataValue::from_static(NAMESPACE));
        if let Some(lease) = &self.lease {
            metadata.insert("containerd-lease", lease.clone());
        }
        Ok(request)
    }
}

type Service = InterceptedService<Channel, Headers>;

macro_rules! services {
    ($($name:ident: $client:ident),*) => {$(
        #[doc = concat!("containerd's service `", stringify!($name), "`.")]
        pub fn $name(&self) -> $client<Service> {
            $client::with_interceptor(self.channel.clone(), self.headers.clone()).max_decoding_message_size(MAX_MESSAGE)
        }
    )*};
}

impl Client {
    /// A client whose requests go through this connection.
    pub fn new(channel: Channel) -> Self {
        Self {
            channel,
            headers: Headers::default(),
            socket: None,
            state_dir: None,
        }
    }

    pub(crate) fn with_state_dir(self, state_dir: Option<&Path>) -> Self {
        let state_dir = state_dir.map(Arc::from);
        Self { state_dir, ..self }
    }

    /// The board's state folder, for what must outlast containerd's own state.
    pub fn state_dir(&self) -> Option<&Path> {
        self.state_dir.as_deref()
    }

    /// Counts a repair of containerd's files against the card.
    pub async fn record_repair(&self, what: String) {
        if let Some(state_dir) = self.state_dir.clone() {
            // This fails only while the daemon shuts down.
            let _ = fsutil::threads::run_blocking(move || fsutil::repairs::record(&state_dir, &what)).await;
        }
    }

    /// containerd's process id; none if it does not listen, or its process can't be seen from here.
    pub async fn pid(&self) -> Option<i32> {
        let stream = UnixStream::connect(self.socket.as_deref()?).await.ok()?;
        stream.peer_cred().ok()?.pid().filter(|pid| *pid > 0)
    }

    /// The same, with everything that it makes held by a lease.
    pub fn with_lease(&self, lease: &str) -> Self {
        Self {
            headers: Headers {
                lease: lease.parse().ok(),
            },
            ..self.clone()
        }
    }

    /// Checks that containerd responds.
    ///
    /// # Errors
    /// [`Error::Temporary`] if it does not answer.
    pub async fn check(&self) -> Result<(), Error> {
        match timeout(ANSWER_TIMEOUT, self.version().version(())).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(Error::Temporary(
                "containerd does not answer, and this board's containers are waiting for it: see journalctl -u containerd -u bramble"
                    .to_owned(),
            )),
        }
    }

    /// Waits for a long request, but fails if containerd stops responding altogether.
    ///
    /// # Errors
    /// Those of the question, and [`Error::Temporary`] if containerd does not answer.
    pub async fn unless_silent<T, E: From<Error>>(
        &self,
        asked: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let silent = async {
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                if let Err(error) = self.check().await {
                    return error;
                }
            }
        };
        tokio::select! {
            answer = asked => answer,
            error = silent => Err(error.into()),
        }
    }

    /// Adds a resource to this client's lease. Look it up again afterwards: it is then either protected or gone.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn hold(&self, kind: &str, id: &str) -> Result<(), Error> {
        let Some(lease) = self.headers.lease.as_ref().and_then(|lease| lease.to_str().ok()) else {
            return Ok(());
        };
        let request = AddResourceRequest {
            id: lease.to_owned(),
            resource: Some(Resource {
                id: id.to_owned(),
                r#type: kind.to_owned(),
            }),
        };
        self.leases()
            .add_resource(request)
            .await
            .map(drop)
            .map_err(status_error("lease"))
    }

    services!(
        containers: ContainersClient,
        content: ContentClient,
        diff: DiffClient,
        events: EventsClient,
        images: ImagesClient,
        introspection: IntrospectionClient,
        leases: LeasesClient,
        snapshots: SnapshotsClient,
        tasks: TasksClient,
        version: VersionClient
    );

    /// The ids of containers, each time that one runs out of memory. Their shims are notified by the kernel, with either version of control groups.
    /// The stream ends when containerd does.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn out_of_memory(&self) -> Result<impl Stream<Item = String> + use<>, Error> {
        let filters = vec![format!(r#"topic=="/tasks/oom",namespace=="{NAMESPACE}""#)];
        let events = self.events().subscribe(SubscribeRequest { filters }).await;
        let events = events
            .map_err(status_error("subscribing to events"))?
            .into_inner();
        Ok(events
            .take_while(|event| ready(event.is_ok()))
            .filter_map(|event| {
                let event = event.ok().and_then(|envelope| envelope.event);
                let oom = event.and_then(|event| TaskOom::decode(event.value.as_slice()).ok());
                ready(oom.map(|oom| oom.container_id))
            }))
    }

    /// The record of a container; none if there is no such container.
    ///
    /// # Errors
    /// If containerd can't be asked.
    pub async fn record(&self, id: &str) -> Result<Option<Record>, Error> {
        let request = GetContainerRequest { id: id.to_owned() };
        let found = ignore_not_found(self.containers().get(request).await);
        let found = found.map_err(status_error("container"))?;
        Ok(found.and_then(|answer| answer.into_inner().container))
    }

    /// The records of all containers, one by one: together they may be larger than any answer.
    ///
    /// # Errors
    /// If containerd can't be asked; also in the middle.
    pub async fn records(&self) -> Result<impl Stream<Item = Result<Record, Error>> + Unpin, Error> {
        let request = ListContainersRequest { filters: Vec::new() };
        let answer = self.containers().list_stream(request).await;
        let records = answer.map_err(status_error("containers"))?.into_inner();
        Ok(records.filter_map(|message| {
            let record = message.map(|message| message.container).transpose();
            std::future::ready(record.map(|record| record.map_err(status_error("containers"))))
        }))
    }
}

/// Converts containerd's status into a task's error; transient failures (such as a restart of containerd) are temporary. `what` names
/// the operation.
pub fn status_error(what: &str) -> impl Fn(Status) -> Error + '_ {
    move |status| match status.code() {
        _ if status.message().contains(NO_SPACE) => Error::Fatal(format!("{what}: {CARD_IS_FULL}")),
        Code::NotFound => Error::NotFound(format!("{what}: {}", status.message())),
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Aborted => {
            Error::Temporary(format!("{what}: containerd: {}", status.message()))
        }
        // containerd is about to clean up after the shim, and then knows no such process.
        _ if status.message().contains(SHIM_IS_GONE) => {
            Error::Temporary(format!("{what}: the container's shim has ended"))
        }
        // The status did not come from containerd: the connection broke during the call.
        _ if std::error::Error::source(&status).is_some() => Error::Temporary(format!(
            "{what}: containerd does not answer: {}",
            status.message()
        )),
        _ => Error::Fatal(format!("{what}: {}", status.message())),
    }
}

/// The same status, with advice if it is about a full card.
pub fn explained(status: Status) -> Status {
    match status.message().contains(NO_SPACE) {
        true => Status::new(status.code(), CARD_IS_FULL),
        false => status,
    }
}

/// Takes "already exists" as success, without a value.
pub fn ignore_exists<T>(outcome: Result<T, Status>) -> Result<Option<T>, Status> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(status) if status.code() == Code::AlreadyExists => Ok(None),
        Err(status) => Err(status),
    }
}

/// Takes "not found" as success, without a value.
pub fn ignore_not_found<T>(outcome: Result<T, Status>) -> Result<Option<T>, Status> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(status) if status.code() == Code::NotFound => Ok(None),
        Err(status) => Err(status),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `docker ps` would hang, too.
    #[tokio::test(start_paused = true)]
    async fn a_question_ends_if_containerd_hangs() {
        let client = crate::testing::hanging();
        let asked = client.unless_silent(std::future::pending::<Result<(), Error>>());
        let answer = timeout(Duration::from_secs(60), asked).await;
        assert!(matches!(answer, Ok(Err(Error::Temporary(_)))));
    }

    #[test]
    fn a_full_card_is_told_in_words_for_people() {
        let status = || Status::unknown("write /var/lib/x/data: no space left on device");
        let error = status_error("content")(status());
        assert!(
            matches!(&error, Error::Fatal(text) if text.contains("card is full") && !text.contains("/var"))
        );
        assert_eq!(explained(status()).message(), CARD_IS_FULL);
        assert_eq!(explained(Status::not_found("x")).message(), "x");
    }
}
