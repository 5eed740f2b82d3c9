//! Every call between nodes, by every kind of caller, to a manager and to a worker. The callers are this test, with certificates that it gets
//! by joining.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::node_call_table::{CALLERS, TABLE};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, until};
use futures::StreamExt as _;
use lab::{Board, Lab, must_become, patience};
use pki::{Clock, Expected, Identity, JoinKey, Side, Trust};
use rpc::api_proxy::Head;
use rpc::proto::door_client::DoorClient;
use rpc::proto::membership_client::MembershipClient;
use rpc::proto::sessions_client::SessionsClient;
use rpc::proto::{FromNode, Hello, JoinCall, from_leader, from_node};
use tokio::runtime::Runtime;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// The protocol version of the callers.
const PROTOCOL: u32 = 5;

/// Calls boards from the lab's switch.
struct Client(Runtime);

impl Client {
    /// The runtime's thread stays in the switch's network namespace.
    fn new(lab: &Lab) -> Result<Self> {
        lab.on_switch(|| {
            let mut runtime = tokio::runtime::Builder::new_multi_thread();
            Ok(Self(runtime.worker_threads(1).enable_all().build()?))
        })
    }

    fn wait<T>(&self, call: impl Future<Output = T>) -> Result<T> {
        let limited = async { tokio::time::timeout(patience(TIMEOUT), call).await };
        self.0.block_on(limited).context("a board did not answer")
    }

    fn dial(&self, board: &Board, identity: Option<&Identity>) -> Result<rpc::Dialed> {
        let clock = Clock::system();
        let config = match identity {
            None => pki::tls::bootstrap_client_config(None, &clock, &[rpc::ALPN])?,
            Some(identity) => {
                let node = Identity::load(&board.state_dir(), None)?.context("the board is no node")?;
                let expected = Expected::Node(node.node_id().to_owned());
                pki::tls::client_config(identity, expected, &Trust::default(), &[rpc::ALPN])?
            }
        };
        let address = (board.address(), 2377).into();
        let dialing = async move { rpc::dial(address, config, &clock, patience(TIMEOUT)).await };
        Ok(self.wait(self.0.spawn(dialing))???)
    }

    /// Joins under a name: with the token of a role, or by the join key.
    fn join(&self, leader: &Board, name: &str, role: Option<&str>, protocol: u32) -> Result<Identity> {
        let (dialed, (key, csr)) = (self.dial(leader, None)?, pki::new_key()?);
        let mut call = JoinCall {
            csr,
            board: name.to_owned(),
            hostname: name.to_owned(),
            listen: "0.0.0.0:2377".to_owned(),
            availability: "pause".to_owned(),
            protocol,
            ..JoinCall::default()
        };
        if let Some(role) = role {
            call.token = docker(leader, &format!("swarm join-token -q {role}"))?
                .trim()
                .to_owned();
        } else {
            let (cluster, join_key) = crate::lost_card::kept_key(leader)?;
            let context = format!("{}:{cluster}:{}:{name}", cluster.len(), name.len());
            let proof = pki::proof(
                &JoinKey::new(&join_key),
                &dialed.exporter,
                Side::Joiner,
                context.as_bytes(),
            );
            (call.cluster, call.proof) = (cluster, proof.to_vec().into());
        }
        let reply = self
            .wait(MembershipClient::new(dialed.channel).join(call))??
            .into_inner();
        Ok(Identity::new(&reply.certificate, &key, &reply.ca)?)
    }

    /// The answer to a call, as [`TABLE`] writes it.
    fn ask(&self, channel: &Channel, call: &str) -> Result<char> {
        let path = format!("/bramble.v1.{call}").parse()?;
        // Raft's verb is checked before the role; a vote without a body changes nothing.
        let message = rpc::proto::RaftCall {
            verb: if call == "Raft/Call" { 2 } else { 0 },
            ..Default::default()
        };
        let answer = self.wait(async {
            let mut grpc = tonic::client::Grpc::new(channel.clone());
            grpc.ready()
                .await
                .map_err(|error| Status::unknown(error.to_string()))?;
            let codec = tonic_prost::ProstCodec::<_, ()>::default();
            let answer = grpc.server_streaming(Request::new(message), path, codec).await?;
            answer.into_inner().message().await
        })?;
        let Err(status) = answer else { return Ok('+') };
        Ok(match status.code() {
            Code::PermissionDenied => 'D',
            Code::Unauthenticated => 'U',
            Code::NotFound if status.message().contains("was removed") => 'R',
            Code::Unavailable if status.message().contains("not a") => '-',
            Code::Unknown | Code::Unimplemented => '?',
            _ => '+',
        })
    }

    /// All that the leader sends in a session before the list of managers, which comes after the keys.
    fn session(&self, leader: &Board, name: &str, identity: &Identity, protocol: u32) -> Result<String> {
        let hello = Hello {
            description: format!(r#"{{"Hostname":"{name}","BrambleProtocol":{protocol}}}"#).into(),
            board: name.to_owned(),
            listen: "0.0.0.0:2377".to_owned(),
            ..Hello::default()
        };
        let message = Some(from_node::Message::Hello(hello));
        let messages = futures::stream::iter([FromNode { message }]).chain(futures::stream::pending());
        let mut client = SessionsClient::new(self.dial(leader, Some(identity))?.channel);
        let (mut incoming, mut sent) = (self.wait(client.open(messages))??.into_inner(), String::new());
        loop {
            match self
                .wait(incoming.message())??
                .context("the session ended")?
                .message
            {
                Some(from_leader::Message::Managers(_)) => return Ok(sent),
                message => sent += &format!("{message:?}"),
            }
        }
    }
}

/// The cluster has one manager and one worker.
pub fn calls_are_answered_as_the_table_says(lab: &Lab, leader: &Board, worker: &Board) -> Result<()> {
    // No standby is chosen while further managers are joining.
    lab.wait_for("the worker to be the standby", TIMEOUT, || {
        let status = worker.api("GET", "/bramble/takeover", None)?.json()?;
        Ok((status["Standby"] == true).then_some(()))
    })?;
    // It stays a worker, however many nodes join.
    docker(
        leader,
        &format!("node update --availability pause {}", worker.name()),
    )?;
    let client = &Client::new(lab)?;
    let roles = [
        Some("manager"),
        None,
        Some("worker"),
        Some("manager"),
        Some("manager"),
    ];
    let mut nodes = Vec::new();
    for (name, role) in CALLERS.iter().zip(roles) {
        nodes.push(client.join(leader, name, role, PROTOCOL)?);
    }
    // Made before the demotion and the removal.
    let mut channels = Vec::new();
    for board in [leader, worker] {
        let members = nodes.iter().map(|node| client.dial(board, Some(node)));
        channels.push(members.collect::<Result<Vec<_>>>()?);
    }
    let (demoted, removed) = (nodes[3].node_id(), nodes[4].node_id());
    for node in [demoted, removed] {
        until(lab, leader, &format!("node demote {node}"), |_| true)?;
    }
    docker(leader, &format!("node rm --force {removed}"))?;
    let is_refused = |channel: &Channel| {
        ensure!(
            client.ask(channel, "Images/Has")? == 'R',
            "the removed node is answered"
        );
        Ok(())
    };
    must_become("the worker's refusal", TIMEOUT, || {
        is_refused(&channels[1][4].channel)
    })?;
    check_table(client, [leader, worker], &channels)?;
    untrusted_workers_reach_only_the_requests_for_members(client, &channels[0])?;

    let key = bramble(leader, &["swarm", "join-key", "-q"]).ok()?;
    leader.api("POST", "/bramble/keys/rotate", None)?.ok()?;
    let new = bramble(leader, &["swarm", "join-key", "-q"]).ok()?;
    ensure!(new != key, "the key stays");
    for (index, gets_key) in [(1, true), (2, false), (3, false)] {
        let sent = client.session(leader, CALLERS[index], &nodes[index], PROTOCOL)?;
        ensure!(
            sent.contains(new.trim()) == gets_key,
            "{}: {sent}",
            CALLERS[index]
        );
        ensure!(
            !sent.contains("PRIVATE KEY") && !sent.contains("SWMTKN"),
            "{sent}"
        );
    }

    distant_releases_get_an_explanation(client, leader, &nodes[2])?;

    // A worker that restarts has only its disk to go by.
    leader.cut()?;
    worker.kill()?;
    worker.start()?;
    let [demoted, removed] = [3, 4].map(|index| &nodes[index]);
    let removed = lab.wait_for("the worker's listener", TIMEOUT, || {
        client.dial(worker, Some(removed)).map(Some)
    })?;
    is_refused(&removed.channel)?;
    ensure!(client.ask(&client.dial(worker, Some(demoted))?.channel, "Door/Pass")? == '-');
    leader.heal()?;
    for node in &nodes[..4] {
        until(
            lab,
            leader,
            &format!("node rm --force {}", node.node_id()),
            |_| true,
        )?;
    }
    docker(
        leader,
        &format!("node update --availability active {}", worker.name()),
    )
    .map(drop)
}

fn distant_releases_get_an_explanation(client: &Client, leader: &Board, member: &Identity) -> Result<()> {
    let status = |error: Option<anyhow::Error>| error.context("it was admitted")?.downcast::<Status>();
    for (protocol, says) in [
        (PROTOCOL - 2, "too old for the cluster"),
        (PROTOCOL + 2, "too new for the cluster"),
    ] {
        let refusal = status(client.join(leader, "distant", Some("worker"), protocol).err())?;
        contains(refusal.message(), says)?;
        let refusal = status(client.session(leader, CALLERS[2], member, protocol).err())?;
        contains(refusal.message(), says)?;
        // With `not_found` or `failed_precondition` the node would give up its containers.
        ensure!(refusal.code() == Code::Unavailable, "{refusal}");
        contains(&leader.api("GET", "/bramble/conditions", None)?.ok()?.body, says)?;
    }
    let nodes = docker(leader, "node ls")?;
    let is_marked = |line: &str| line.contains("Ready") && line.contains("incompatible");
    ensure!(
        nodes.lines().any(is_marked) && !nodes.contains("distant"),
        "{nodes}"
    );
    Ok(())
}

/// `members` are connections to the leader, in the order of [`CALLERS`].
fn untrusted_workers_reach_only_the_requests_for_members(
    client: &Client,
    members: &[rpc::Dialed],
) -> Result<()> {
    let (trusted, untrusted, removed) = (1, 2, 4);
    for (caller, uri, for_members, expected) in [
        (untrusted, "/members/references", true, Ok(200)),
        (
            untrusted,
            "/members/references",
            false,
            Err(Code::PermissionDenied),
        ),
        (untrusted, "/nodes", true, Ok(403)),
        (untrusted, "/nodes", false, Err(Code::PermissionDenied)),
        (trusted, "/nodes", false, Ok(200)),
        (removed, "/members/references", true, Err(Code::NotFound)),
    ] {
        let head = Head {
            method: Some("GET".to_owned()),
            uri: Some(uri.to_owned()),
            for_members,
            ..Head::default()
        };
        let mut door = DoorClient::new(members[caller].channel.clone());
        let first = client.wait(async {
            let answer = door.pass(futures::stream::iter([head.into_piece()])).await?;
            answer.into_inner().message().await
        })?;
        let status = |first| {
            Head::from_piece(first)
                .ok()
                .and_then(|head| head.status)
                .unwrap_or_default()
        };
        let found = first.map(status).map_err(|status| status.code());
        ensure!(
            found == expected,
            "{} asks for {uri}, for members: {for_members}: {found:?}",
            CALLERS[caller]
        );
    }
    Ok(())
}

fn check_table(client: &Client, boards: [&Board; 2], members: &[Vec<rpc::Dialed>]) -> Result<()> {
    let mut wrong = Vec::new();
    for (call, of_leader, of_worker) in TABLE {
        for (index, expected) in [(1, of_worker), (0, of_leader)] {
            // A stranger's connection has a short life.
            let stranger = client.dial(boards[index], None)?;
            let callers = members[index].iter().chain([&stranger]);
            let answers = callers.map(|caller| client.ask(&caller.channel, call));
            let answers = answers.collect::<Result<String>>()?;
            if answers != expected {
                wrong.push(format!(
                    "{call} on the {}: {answers}, not {expected}",
                    ["leader", "worker"][index]
                ));
            }
        }
    }
    ensure!(wrong.is_empty(), "answers to {CALLERS:?}:\n{}", wrong.join("\n"));
    Ok(())
}
