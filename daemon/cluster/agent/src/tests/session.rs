//! A session with a leader that is only a server.

use super::{assign, comes_to, container, open_new, task};
use crate::Worker;
use crate::node_info::{LoopCounter, NodeInfo, RaftNumbers};
use crate::session::session;
use crate::session_state::SessionState;
use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::{Stream, StreamExt as _};
use model::network_map::NetworkMap;
use model::{Condition, Task, TaskState, TaskStatus, TlsInfo};
use rpc::proto::sessions_server::{Sessions, SessionsServer};
use rpc::proto::{
    AdoptCall, AdoptReply, Assign, CardHistory, FromLeader, FromNode, NetworkUpdate, OutdatePeerCall,
    OutdatePeerReply, VolumeNames, Welcome, from_leader, from_node,
};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status, Streaming};
use verdict::InTime as _;

/// Sends some messages, adopts nothing, and passes on what the node says and offers.
struct Leader {
    messages: Vec<from_leader::Message>,
    said: mpsc::Sender<FromNode>,
    offered: mpsc::Sender<AdoptCall>,
}

/// The list of all tasks of a node.
fn all_tasks(tasks: Vec<Bytes>) -> from_leader::Message {
    from_leader::Message::Assign(Assign {
        whole: true,
        number: 1,
        tasks,
        ..Assign::default()
    })
}

impl Leader {
    /// A leader that sends these messages, and discards what the node says and offers.
    fn sending(messages: Vec<from_leader::Message>) -> Self {
        Self {
            messages,
            said: mpsc::channel(1).0,
            offered: mpsc::channel(1).0,
        }
    }

    /// Serves it, and connects to it.
    async fn serve(self) -> (Channel, JoinHandle<Result<(), tonic::transport::Error>>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = Server::builder().add_service(SessionsServer::new(self));
        let serving = tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap();
        (endpoint.connect().await.unwrap(), serving)
    }
}

#[async_trait]
impl Sessions for Leader {
    type OpenStream = Pin<Box<dyn Stream<Item = Result<FromLeader, Status>> + Send>>;

    async fn open(
        &self,
        request: Request<Streaming<FromNode>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        let (mut incoming, said) = (request.into_inner(), self.said.clone());
        tokio::spawn(async move {
            while let Ok(Some(message)) = incoming.message().await {
                let _ = said.send(message).await;
            }
        });
        let messages = self.messages.clone().into_iter().map(|message| {
            Ok(FromLeader {
                message: Some(message),
            })
        });
        let stream = futures::stream::iter(messages).chain(futures::stream::pending());
        Ok(Response::new(Box::pin(stream)))
    }

    async fn adopt(&self, request: Request<Streaming<AdoptCall>>) -> Result<Response<AdoptReply>, Status> {
        let mut incoming = request.into_inner();
        while let Some(call) = incoming.message().await? {
            let _ = self.offered.send(call).await;
        }
        Err(Status::failed_precondition("its port is taken"))
    }

    async fn outdate_peer(&self, _: Request<OutdatePeerCall>) -> Result<Response<OutdatePeerReply>, Status> {
        Err(Status::unimplemented("a test"))
    }
}

/// The reports of a node.
#[derive(Default)]
struct Reported {
    raft_numbers: watch::Sender<RaftNumbers>,
    tls: watch::Sender<TlsInfo>,
    conditions: watch::Sender<Vec<Condition>>,
}

impl Reported {
    fn node_info(&self) -> NodeInfo {
        NodeInfo {
            board: "b1".to_owned(),
            board_public: String::new(),
            card_history: CardHistory::default(),
            listen: watch::channel(([127, 0, 0, 1], 2377).into()).1,
            address: watch::channel(([127, 0, 0, 1], 2377).into()).1,
            wired_subnet: watch::channel(None).1,
            raft_numbers: self.raft_numbers.subscribe(),
            tls: self.tls.subscribe(),
            join_key_id: watch::channel(None).1,
            settings: watch::channel(None).1,
            conditions: self.conditions.subscribe(),
            clock_ahead: watch::Sender::default(),
            clock_sync: crate::ClockSync::default(),
            turns: Arc::new(LoopCounter::default()),
        }
    }
}

/// Runs a session with a leader until `event` has come. The session must not end before that.
async fn in_session<T>(worker: &Worker, leader: Leader, event: impl Future<Output = T>) -> T {
    let (channel, serving) = leader.serve().await;
    let (reported, session_state) = (Reported::default(), watch::Sender::default());
    let me = reported.node_info();
    let output = tokio::select! {
        ended = session(worker, &me, channel, &session_state) => panic!("{ended}"),
        output = tokio::time::timeout(Duration::from_secs(60), event) => output.in_time(),
    };
    serving.abort();
    output
}

/// The leader would give the board's tasks to others.
#[tokio::test(flavor = "multi_thread")]
async fn a_board_whose_card_is_slow_sends_heartbeats() {
    let (_dir, _, worker) = open_new().await;
    let (said, mut heard) = mpsc::channel(64);
    let leader = Leader {
        said,
        ..Leader::sending(vec![all_tasks(Vec::new())])
    };

    // Assignments wait for it.
    let writing = worker.state.begin_write().await;
    let beats = async {
        for _ in 0..5 {
            while !matches!(
                heard.recv().await.unwrap().message,
                Some(from_node::Message::Heartbeat(_))
            ) {}
        }
    };
    in_session(&worker, leader, beats).await;
    drop(writing);
}

/// A refusal comes from a kernel whose daemon was killed.
#[tokio::test(flavor = "multi_thread")]
async fn a_witness_confirms_only_silence() {
    let (_dir, _, worker) = open_new().await;
    let closed = TcpListener::bind("127.0.0.1:0")
        .await
        .unwrap()
        .local_addr()
        .unwrap();
    // TCP has no broadcast: the kernel sends nothing.
    let addresses = [
        "no address".to_owned(),
        closed.to_string(),
        "255.255.255.255:9".to_owned(),
    ];
    let request =
        |(number, address)| from_leader::Message::ProbeRequest(rpc::proto::ProbeRequest { number, address });
    let (said, mut heard) = mpsc::channel(64);
    let leader = Leader {
        said,
        ..Leader::sending((0..).zip(addresses).map(request).collect())
    };
    let results = async {
        let mut results = std::collections::BTreeSet::new();
        while results.len() < 2 {
            if let Some(from_node::Message::ProbeResult(result)) = heard.recv().await.unwrap().message {
                results.insert((result.number, result.silent));
            }
        }
        results
    };
    assert_eq!(
        in_session(&worker, leader, results).await,
        [(1, false), (2, true)].into()
    );
}

/// The session would end again and again, and the board would get no tasks at all.
#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_can_not_be_read_holds_up_no_other() {
    let (_dir, _, worker) = open_new().await;
    let (said, mut heard) = mpsc::channel(64);
    let newer = r#"{"ID":"x","Spec":{"RestartPolicy":{"Condition":"on-sundays"}}}"#;
    let leader = Leader {
        messages: vec![all_tasks(vec![
            Bytes::from(newer),
            rpc::encode(&task("t", TaskState::Running)),
        ])],
        said,
        offered: mpsc::channel(1).0,
    };
    let reports = async {
        let (mut is_rejected, mut runs) = (false, false);
        while !(is_rejected && runs) {
            let Some(from_node::Message::Statuses(statuses)) = heard.recv().await.unwrap().message else {
                continue;
            };
            for one in statuses.statuses {
                let status: TaskStatus = serde_json::from_slice(&one.status).unwrap();
                is_rejected |= (one.task.as_str(), status.state) == ("x", TaskState::Rejected);
                runs |= (one.task.as_str(), status.state) == ("t", TaskState::Running);
            }
        }
    };
    in_session(&worker, leader, reports).await;
}

/// The cluster may not trust it, and answers it no questions.
#[tokio::test(flavor = "multi_thread")]
async fn a_worker_knows_the_names_of_all_replicated_volumes() {
    let (_dir, _, worker) = open_new().await;
    let told = VolumeNames {
        names: vec!["db".to_owned()],
    };
    let leader = Leader::sending(vec![from_leader::Message::VolumeNames(told)]);
    let (channel, serving) = leader.serve().await;
    let (reported, session_state) = (Reported::default(), watch::Sender::<SessionState>::default());
    let me = reported.node_info();
    let mut state = session_state.subscribe();
    let told = state.wait_for(|state| state.volume_names.contains("db"));
    tokio::select! {
        ended = session(&worker, &me, channel, &session_state) => panic!("{ended}"),
        told = tokio::time::timeout(Duration::from_secs(60), told) => drop(told.in_time().unwrap()),
    }
    serving.abort();
}

/// The board would get no tasks either.
#[tokio::test(flavor = "multi_thread")]
async fn networks_that_can_not_be_read_end_no_session() {
    let (_dir, _, worker) = open_new().await;
    let networks = |number, network_map| {
        from_leader::Message::NetworkUpdate(NetworkUpdate {
            number,
            network_map,
            ..NetworkUpdate::default()
        })
    };
    let readable = NetworkMap {
        number: 7,
        ..NetworkMap::default()
    };
    let (said, mut heard) = mpsc::channel(64);
    let leader = Leader {
        messages: vec![
            networks(7, rpc::encode(&readable)),
            networks(8, Bytes::from(r#"{"ports":[{"protocol":"pigeon"}]}"#)),
            all_tasks(vec![rpc::encode(&task("t", TaskState::Running))]),
        ],
        said,
        offered: mpsc::channel(1).0,
    };
    let (channel, serving) = leader.serve().await;
    let (reported, session_state) = (Reported::default(), watch::Sender::default());
    let me = reported.node_info();
    // In the next session, the leader is to send whole maps: one of them may be readable.
    for takes_changes in [true, false] {
        let hello = async {
            loop {
                if let Some(from_node::Message::Hello(hello)) = heard.recv().await.unwrap().message {
                    return hello;
                }
            }
        };
        let runs = async { tokio::join!(hello, comes_to(&worker, "t", TaskState::Running)).0 };
        tokio::select! {
            ended = session(&worker, &me, channel.clone(), &session_state) => panic!("{ended}"),
            hello = runs => assert_eq!(hello.takes_changes, takes_changes),
        }
    }
    let received = worker.state.networks.target().borrow().received().cloned();
    assert_eq!(received.unwrap().number, 7);
    serving.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn assignments_of_a_leader_whose_protocol_is_too_far_away_are_not_taken() {
    let (_dir, _, worker) = open_new().await;
    assign(&worker, task("t", TaskState::Running), true).await;
    let model::Protocol(own) = model::Protocol::CURRENT;
    for (protocol, says) in [
        (own - 2, "too new for the cluster"),
        (own + 2, "too old for the cluster"),
    ] {
        let welcome = from_leader::Message::Welcome(Welcome {
            heartbeat_ms: 1_000,
            protocol,
            ..Welcome::default()
        });
        let leader = Leader::sending(vec![welcome, all_tasks(Vec::new())]);
        let (channel, serving) = leader.serve().await;
        let (reported, session_state) = (Reported::default(), watch::Sender::default());
        let ended = session(&worker, &reported.node_info(), channel, &session_state).await;
        assert_eq!(ended.code(), tonic::Code::Unavailable);
        assert!(ended.message().contains(says), "{ended}");
        assert_eq!(worker.tasks()[0].desired_state, TaskState::Running);
        serving.abort();
    }
}

/// The managers go on from a backup that is older than the container.
#[tokio::test(flavor = "multi_thread")]
async fn a_container_that_is_not_listed_is_offered_to_the_leader() {
    let (_dir, _, worker) = open_new().await;
    assign(&worker, container("c", TaskState::Running), true).await;
    comes_to(&worker, "c", TaskState::Running).await;

    let (offered, mut offers) = mpsc::channel(64);
    let leader = Leader {
        offered,
        ..Leader::sending(vec![all_tasks(Vec::new())])
    };
    let mut unlisted = worker.unlisted();
    let refused = async {
        let call = offers.recv().await.unwrap();
        let task: Task = serde_json::from_slice(&call.task).unwrap();
        assert_eq!((task.id.as_str(), task.status.state), ("c", TaskState::Running));
        let explained = unlisted.wait_for(|all| all.values().any(Option::is_some)).await;
        explained.unwrap().values().flatten().cloned().collect::<Vec<_>>()
    };
    let reasons = in_session(&worker, leader, refused).await;
    assert_eq!(reasons, ["db: its port is taken"]);
}

/// The way to one leader.
struct Way {
    channel: Channel,
    taken: mpsc::Sender<()>,
}

#[async_trait]
impl crate::Uplink for Way {
    async fn connect(&self, _: Option<std::net::SocketAddr>, _: rpc::Pace) -> Result<Channel, String> {
        let _ = self.taken.send(()).await;
        Ok(self.channel.clone())
    }
    async fn led_anew(&self) {
        std::future::pending().await
    }
    async fn news(&self) {
        std::future::pending().await
    }
}

/// A cable that is plugged in beside Wi-Fi ends no connection.
#[tokio::test(flavor = "multi_thread")]
async fn a_board_that_calls_from_another_address_begins_a_new_session() {
    let (_dir, _, worker) = open_new().await;
    let leader = Leader::sending(vec![all_tasks(Vec::new())]);
    let (channel, serving) = leader.serve().await;
    let (reported, session_state) = (Reported::default(), watch::Sender::default());
    let at = |last: u8| std::net::SocketAddr::from(([10, 0, 0, last], 2377));
    let (address, own) = watch::channel(at(7));
    let me = NodeInfo {
        address: own,
        ..reported.node_info()
    };
    let (taken, mut sessions) = mpsc::channel(1);
    let way = Way { channel, taken };
    let begins_anew = async {
        sessions.recv().await.unwrap();
        address.send_replace(at(9));
        sessions.recv().await.unwrap();
    };
    tokio::select! {
        ended = crate::run(worker, me, &way, &session_state) => panic!("{ended:?}"),
        () = super::soon(begins_anew) => {}
    }
    serving.abort();
}

#[tokio::test]
async fn a_node_reconnects_once_when_its_cluster_changes_its_pace() {
    let (_dir, _, worker) = open_new().await;
    let welcome = |is_slow| {
        from_leader::Message::Welcome(Welcome {
            heartbeat_ms: 5_000,
            protocol: model::Protocol::CURRENT.0,
            is_slow,
            is_own: false,
        })
    };
    let (reported, session_state) = (Reported::default(), watch::Sender::<SessionState>::default());
    // The second leader's first word is the pace that the node has by then.
    for (says, is_slow) in [(vec![true], true), (vec![true, false], false)] {
        let (channel, serving) = Leader::sending(says.into_iter().map(welcome).collect())
            .serve()
            .await;
        let ended = session(&worker, &reported.node_info(), channel, &session_state).await;
        assert!(ended.message().starts_with("reconnecting"), "{ended}");
        assert_eq!(session_state.borrow().pace, rpc::Pace { is_slow });
        assert_eq!(session_state.borrow().connected, !is_slow);
        serving.abort();
    }
}
