//! A backend for tests.

mod app_stores;
mod backups;
mod board;
mod cluster;
mod peers;
pub(crate) mod store;

pub(crate) use cluster::standalone;

use super::mock_runtime::MockRuntime;
use crate::backend::*;
use crate::{Backend, Error, Place, answer, router};
use async_trait::async_trait;
use bytes::Bytes;
use exec::local::LocalRuntime;
use futures::StreamExt as _;
use model::ClientCredentials;
use model::distribution::Distribution;
use model::*;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};
use store::Store;
use tokio::sync::watch;

/// A cluster of one node and one service, with one container on this board.
#[derive(Default)]
pub(crate) struct MockBackend {
    pub store: Store,
    pub runtime: Arc<MockRuntime>,
    pub place: Mutex<Option<Place>>,
    pub forwarded: Mutex<Vec<String>>,
    /// The board that is taken for the leader, for one request.
    pub taken_for_leader: Mutex<Option<Arc<MockBackend>>>,
    /// Requests that the leader will not answer: whether each had no effect.
    pub unanswered: Mutex<Vec<bool>>,
    /// True if this board is elected when the leader does not answer.
    pub leads_next: bool,
    /// True if the leader never answers the next request.
    pub leader_hangs: AtomicBool,
    /// All requests to the leader.
    pub sent: watch::Sender<Vec<http::Request<Bytes>>>,
    /// True of a board that is no manager.
    pub worker: bool,
    /// True if the other board is a worker that is not trusted.
    pub other_untrusted: bool,
    /// True of a board that is in no swarm and has containers.
    pub standalone: bool,
    /// Counts the questions for the other board's images.
    pub images_listed: AtomicUsize,
}

#[async_trait]
impl Swarm for MockBackend {
    async fn init(&self, _: InitRequest) -> Result<String, Error> {
        Err(Error::Unavailable("already".into()))
    }
    async fn join(&self, _: JoinRequest) -> Result<(), Error> {
        Ok(())
    }
    async fn leave(&self, force: bool) -> Result<(), Error> {
        if force {
            Ok(())
        } else {
            Err(Error::Unavailable("a manager".into()))
        }
    }
    async fn unlock(&self, _: Hidden<String>) -> Result<(), Error> {
        Ok(())
    }
    fn in_swarm(&self) -> Result<(), Error> {
        match self.standalone {
            true => Err(Error::Unavailable("not in a swarm".into())),
            false => Ok(()),
        }
    }
    async fn ensure_store(&self) -> Result<(), Error> {
        Ok(())
    }
}

#[async_trait]
impl Backend for MockBackend {
    fn runtime(&self) -> Arc<dyn LocalRuntime> {
        self.runtime.clone()
    }
    fn volumes(&self) -> &dyn crate::backend::volumes::Volumes {
        self
    }
    async fn facts(&self) -> Facts {
        Facts {
            state: "active".into(),
            manager: !self.worker,
            control: !self.worker,
            node_id: "n1234".into(),
            registry_mirror: Some("http://ann:pa55@mirror".into()),
            managers: vec![("m1234".into(), "192.0.2.2:2377".into())],
            ..Facts::default()
        }
    }
    async fn board(&self) -> BoardReport {
        BoardReport {
            name: "board-1".into(),
            state: BoardState::Leader,
            ..BoardReport::default()
        }
    }
    async fn device_contacts(&self) -> model::remote::Contacts {
        Default::default()
    }
    fn floating_address(&self) -> model::FloatingStatus {
        model::FloatingStatus::default()
    }
    async fn check_floating_address(&self, _: std::net::Ipv4Addr) -> Result<(), Error> {
        Ok(())
    }
    async fn takeover_status(&self) -> model::TakeoverStatus {
        controlapi::takeover::status(None, &"n1".into(), controlapi::takeover::Contact::default())
    }
    async fn take_over(&self) -> Result<(), Error> {
        Ok(())
    }
    fn discovery(&self) -> Vec<model::DiscoverySource> {
        Vec::new()
    }
    async fn conditions(&self) -> Vec<model::Condition> {
        Vec::new()
    }
    async fn metrics(&self) -> Result<String, Error> {
        Ok("# EOF\n".into())
    }
    fn accepts_certificate(&self, certificate: &str) -> Option<bool> {
        (certificate != "early").then_some(certificate != "revoked")
    }
    async fn create_context(&self, _: ContextRequest) -> Result<ClientCredentials, Error> {
        Err(Error::Unavailable("not here".into()))
    }
    async fn resolve_image(&self, name: &str, _: Option<RegistryAuth>) -> Result<Distribution, Error> {
        Ok(Distribution {
            digest: format!("sha256:{name}"),
            ..Distribution::default()
        })
    }
    async fn image_volumes(&self, _: &str, _: Option<RegistryAuth>) -> Result<Vec<String>, Error> {
        Ok(Vec::new())
    }
    async fn fetch_commit(
        &self,
        _: &str,
        _: management::GitSettings,
    ) -> Result<management::GitCommit, Error> {
        Ok(management::GitCommit::default())
    }
    async fn check_image(&self, _: &model::ServiceId) -> Result<(), Error> {
        Ok(())
    }
    async fn try_ups(&self, request: &model::ups::UpsRequest) -> Result<model::ups::UpsAddress, Error> {
        model::ups::UpsAddress::parse(&request.address).ok_or_else(|| Error::invalid("invalid address"))
    }
    fn last_ups_poll(&self, _: &str) -> Option<Result<model::ups::UpsReading, String>> {
        None
    }
    async fn test_alerts(&self, _: Option<&str>) -> Result<Vec<model::alert::TestResult>, Error> {
        Ok(Vec::new())
    }
    async fn service_references(&self) -> Result<spec::ServiceReferences, Error> {
        Ok(spec::ServiceReferences::default())
    }
    async fn logs(&self, _: LogSelector, _: LogOptions) -> Result<Stream<LogLine>, Error> {
        let line = LogLine {
            node: "n1234".into(),
            service: "s1234".into(),
            task: "t1234".into(),
            source: log::Source::Stdout,
            at: Timestamp::UNIX_EPOCH,
            data: Bytes::from_static(b"hi\n"),
        };
        Ok(Box::pin(futures::stream::iter([
            Ok(line),
            Err("a node is gone".to_owned()),
        ])))
    }
    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error> {
        let event = |kind, second| Event {
            kind,
            action: "update".to_owned(),
            id: format!("{kind}1"),
            attributes: [("name".to_owned(), "web".to_owned())].into(),
            at: Timestamp::from_second(second).unwrap(),
            only_here: false,
        };
        let all = [event("service", 100), event("node", 200), event("service", 300)];
        let past = all
            .into_iter()
            .filter(|event| since.is_some_and(|since| event.at >= since));
        Ok((past.collect(), Box::pin(futures::stream::empty())))
    }
}

/// A request whose body comes in one piece.
pub(super) fn streamed(request: http::Request<Bytes>) -> http::Request<Stream<Bytes>> {
    request.map(|body| -> Stream<Bytes> { Box::pin(futures::stream::once(async { Ok(body) })) })
}

/// Status, headers and body of the answer to a client with a role.
pub(super) async fn ask_as(
    role: &str,
    mock_backend: Arc<MockBackend>,
    method: &str,
    path: &str,
    body: &str,
) -> (u16, http::HeaderMap, String) {
    let request = http::Request::builder()
        .method(method)
        .uri(path)
        .header("bramble-role", role)
        .body(Bytes::from(body.to_owned()))
        .unwrap();
    let (parts, body) = answer(&router(mock_backend), streamed(request))
        .await
        .into_parts();
    let pieces: Vec<_> = body.map(|piece| piece.unwrap_or_default()).collect().await;
    (
        parts.status.as_u16(),
        parts.headers,
        String::from_utf8_lossy(&pieces.concat()).into_owned(),
    )
}

/// Status and body of the answer to an administrator.
pub(super) async fn ask_backend(
    mock_backend: Arc<MockBackend>,
    method: &str,
    path: &str,
    body: &str,
) -> (u16, String) {
    let (status, _, body) = ask_as("admin", mock_backend, method, path, body).await;
    (status, body)
}

pub(crate) async fn ask(method: &str, path: &str, body: &str) -> (u16, String) {
    ask_backend(Arc::default(), method, path, body).await
}
