//! Joining a cluster: the client side of the membership service.

pub mod containers;

use crate::join_requests::MEMBER;
use crate::statedir::BoardIdentity;
use crate::uplink::Uplink;
use agent::Uplink as _;
use anyhow::{Context as _, anyhow, bail};
use model::{Availability, Protocol};
use pki::{Clock, Digest, Identity, JoinKey, Peer, Side, Token};
use rpc::LEADER_HEADER;
use rpc::proto::membership_client::MembershipClient;
use rpc::proto::{JoinCall, Manager, PromiseCall, RenewCall, StepOutCall};
use std::net::SocketAddr;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

/// The timeout for connecting, including the handshake.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for a reply: a founder may be busy with its first write.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A board's credential for joining.
#[derive(Clone)]
pub enum JoinCredential {
    /// The join key on its card.
    JoinKey {
        /// The cluster's name on the card.
        cluster: String,
        /// The key.
        key: JoinKey,
    },
    /// A join token that a user entered.
    Token(Token),
}

/// A board that requests to join.
#[derive(Clone)]
pub struct Joiner {
    /// The board.
    pub board: BoardIdentity,
    /// Its host name.
    pub hostname: String,
    /// The address that it listens at.
    pub listen: SocketAddr,
    /// Tells the time.
    pub clock: Clock,
}

/// The membership of a board that was let in.
pub struct Joined {
    /// Its identity.
    pub identity: Identity,
    /// The managers' addresses.
    pub managers: Vec<Manager>,
}

/// A permanent rejection, which no retry changes.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct Rejected {
    /// The address of the board that refused.
    pub at: SocketAddr,
    /// Its reason.
    pub why: String,
}

/// A board whose card has another join key.
#[derive(Debug, thiserror::Error)]
#[error("{0} has a different join key")]
pub struct OtherKey(SocketAddr);

/// Tries the managers at `addresses` in turn, and follows redirects to the leader.
///
/// # Errors
/// [`Rejected`] if a manager said no; else why none could be reached.
pub async fn join(
    joiner: &Joiner,
    credential: &JoinCredential,
    availability: Availability,
    addresses: &[SocketAddr],
) -> anyhow::Result<Joined> {
    ask_in_turn(addresses, |at| ask(joiner, credential, availability, at)).await
}

/// Tries one address after the other until this board is admitted. Continues after a rejection, which may come from a neighbouring
/// cluster with the same name.
async fn ask_in_turn<T, F>(addresses: &[SocketAddr], ask: impl Fn(SocketAddr) -> F) -> anyhow::Result<T>
where
    F: Future<Output = Result<T, JoinFailure>>,
{
    let (mut last, mut rejected) = (anyhow!("no manager address is known"), None);
    for address in addresses {
        let mut at = *address;
        for _ in 0..3 {
            match ask(at).await {
                Ok(joined) => return Ok(joined),
                Err(JoinFailure::Elsewhere(leader)) if leader != at => at = leader,
                Err(JoinFailure::Elsewhere(_)) => break,
                Err(JoinFailure::No(why)) => {
                    rejected.get_or_insert(anyhow::Error::from(Rejected { at, why }));
                    break;
                }
                Err(JoinFailure::Incompatible(why)) => {
                    rejected.get_or_insert(anyhow!(why));
                    break;
                }
                Err(JoinFailure::Later(error)) => {
                    last = error;
                    break;
                }
            }
        }
    }
    Err(rejected.unwrap_or(last))
}

enum JoinFailure {
    Elsewhere(SocketAddr),
    No(String),
    /// The manager's protocol is too far from this board's.
    Incompatible(String),
    Later(anyhow::Error),
}

impl From<anyhow::Error> for JoinFailure {
    fn from(error: anyhow::Error) -> Self {
        Self::Later(error)
    }
}

async fn ask(
    joiner: &Joiner,
    credential: &JoinCredential,
    availability: Availability,
    at: SocketAddr,
) -> Result<Joined, JoinFailure> {
    let pin = match credential {
        JoinCredential::Token(token) => Some(token.digest()),
        JoinCredential::JoinKey { .. } => None,
    };
    let dialed = dial(joiner, pin, at).await?;
    // Asked first, because leaders before version 2 would admit any board.
    let cluster = ask_protocol(&dialed.channel).await;
    let cluster = cluster.map_err(|status| anyhow!("{at}: {}", status.message()))?;
    if let Some(mismatch) = Protocol::CURRENT.mismatch(cluster) {
        return Err(JoinFailure::Incompatible(mismatch.text()));
    }
    let (key, csr) = pki::new_key().context("generating a key")?;
    let mut call = JoinCall {
        csr,
        board: joiner.board.key.clone(),
        hostname: joiner.hostname.clone(),
        listen: joiner.listen.to_string(),
        availability: serde_json::to_value(availability)
            .ok()
            .and_then(|v| Some(v.as_str()?.to_owned()))
            .unwrap_or_default(),
        board_public: joiner.board.proof.public(),
        board_proof: joiner
            .board
            .proof
            .prove(&dialed.exporter, &joiner.board.key)
            .into(),
        protocol: Protocol::CURRENT.0,
        ..JoinCall::default()
    };
    match credential {
        JoinCredential::Token(token) => call.token = token.reveal(),
        JoinCredential::JoinKey { cluster, key } => {
            let context = manager::context(cluster, &joiner.board.key);
            call.cluster.clone_from(cluster);
            call.proof = pki::proof(key, &dialed.exporter, Side::Joiner, &context)
                .to_vec()
                .into();
        }
    }
    let mut client = MembershipClient::new(dialed.channel);
    let answered = tokio::time::timeout(ANSWER_TIMEOUT, client.join(call))
        .await
        .map_err(|_| anyhow!("the request to {at} timed out"))?;
    let reply = answered.map_err(read_refusal)?.into_inner();
    if let JoinCredential::JoinKey { cluster, key } = credential {
        let context = manager::context(cluster, &joiner.board.key);
        if !pki::verify(key, &dialed.exporter, Side::Member, &context, &reply.proof) {
            return Err(JoinFailure::No(format!(
                "{at} failed to prove that it has the join key, and is not trusted"
            )));
        }
    }
    if let JoinCredential::Token(token) = credential
        && !token.is_for(&reply.ca)
    {
        return Err(JoinFailure::No(
            "the certificate authority does not match the join token".to_owned(),
        ));
    }
    let identity =
        Identity::new(&reply.certificate, &key, &reply.ca).context("checking the issued certificate")?;
    Ok(Joined {
        identity,
        managers: reply.managers,
    })
}

async fn ask_protocol(channel: &Channel) -> Result<Protocol, Status> {
    let asked = tokio::time::timeout(ANSWER_TIMEOUT, rpc::ask_protocol(channel.clone())).await;
    asked.map_err(|_| Status::unavailable("the request timed out"))?
}

/// The leader's address, as a manager that does not lead says it.
fn leader(status: &Status) -> Option<SocketAddr> {
    let said = status.metadata().get(LEADER_HEADER)?;
    said.to_str().ok()?.parse().ok()
}

fn read_refusal(status: Status) -> JoinFailure {
    match (leader(&status), status.code()) {
        (Some(leader), _) => JoinFailure::Elsewhere(leader),
        (None, Code::PermissionDenied | Code::InvalidArgument | Code::Unauthenticated) => {
            JoinFailure::No(status.message().to_owned())
        }
        (None, _) => JoinFailure::Later(anyhow!("{}", status.message())),
    }
}

async fn dial(joiner: &Joiner, pin: Option<Digest>, at: SocketAddr) -> anyhow::Result<rpc::Dialed> {
    let config =
        pki::tls::bootstrap_client_config(pin, &joiner.clock, &[rpc::ALPN]).context("TLS settings")?;
    Ok(rpc::dial(at, config, &joiner.clock, DIAL_TIMEOUT).await?)
}

/// Tries a board's addresses until one answers. A join key mismatch only counts if no other address answers, as an address may belong
/// to another board by now.
///
/// # Errors
/// [`OtherKey`], or why it can't be reached.
pub async fn ask_at_any<T, F>(addresses: &[SocketAddr], ask: impl Fn(SocketAddr) -> F) -> anyhow::Result<T>
where
    F: Future<Output = anyhow::Result<T>>,
{
    let (mut last, mut other_key) = (anyhow!("the board's address is unknown"), None);
    for address in addresses {
        match ask(*address).await {
            Ok(answer) => return Ok(answer),
            Err(error) if error.is::<OtherKey>() => other_key = Some(error),
            Err(error) => last = error,
        }
    }
    Err(other_key.unwrap_or(last))
}

/// Asks another board whether it holds the same join key; it promises nothing.
///
/// # Errors
/// [`OtherKey`], or if it can't be reached.
pub async fn compare_join_keys(joiner: &Joiner, key: &JoinKey, at: SocketAddr) -> anyhow::Result<()> {
    // A board promises itself only for the cluster on its card, which has a name.
    prove_join_key(joiner, "", key, at).await.map(drop)
}

/// Asks another board for its promise; `Ok(Err(board))` if it has promised itself to another.
///
/// # Errors
/// [`OtherKey`], or if it can't be reached or is in a cluster already.
pub async fn ask_promise(
    joiner: &Joiner,
    cluster: &str,
    key: &JoinKey,
    at: SocketAddr,
) -> anyhow::Result<Result<(), String>> {
    Ok(prove_join_key(joiner, cluster, key, at).await?.0)
}

/// Asks who is at `at`; none if that is no member of a cluster of this name.
///
/// # Errors
/// If it can't be reached, or does not hold the join key.
pub async fn ask_member(
    joiner: &Joiner,
    cluster: &str,
    key: &JoinKey,
    at: SocketAddr,
) -> anyhow::Result<Option<Peer>> {
    let (promise, peer) = prove_join_key(joiner, cluster, key, at).await?;
    let is_member = promise.is_err_and(|reason| reason == MEMBER);
    Ok(peer.filter(|_| is_member))
}

/// The reply to a promise request, and the responder's certificate. Both sides have proved the join key to each other.
async fn prove_join_key(
    joiner: &Joiner,
    cluster: &str,
    key: &JoinKey,
    at: SocketAddr,
) -> anyhow::Result<(Result<(), String>, Option<Peer>)> {
    let dialed = dial(joiner, None, at).await?;
    let promise = prove_join_key_on(&dialed, &joiner.board.key, cluster, key, at).await?;
    Ok((promise, dialed.peer().cloned()))
}

/// Asks for a promise to `board` on an open connection to `at`; `Ok(Err(reason))` if the other board refuses.
///
/// # Errors
/// [`OtherKey`], or if the call fails.
pub async fn prove_join_key_on(
    dialed: &rpc::Dialed,
    board: &str,
    cluster: &str,
    key: &JoinKey,
    at: SocketAddr,
) -> anyhow::Result<Result<(), String>> {
    let context = manager::context(cluster, board);
    let proof = pki::proof(key, &dialed.exporter, Side::Joiner, &context)
        .to_vec()
        .into();
    let call = PromiseCall {
        cluster: cluster.to_owned(),
        board: board.to_owned(),
        proof,
    };
    let mut client = MembershipClient::new(dialed.channel.clone());
    let answered = tokio::time::timeout(DIAL_TIMEOUT, client.promise(call))
        .await
        .context("no answer")?;
    let reply = match answered {
        Err(status) if status.code() == Code::PermissionDenied => return Err(OtherKey(at).into()),
        answered => answered?.into_inner(),
    };
    if !pki::verify(key, &dialed.exporter, Side::Member, &context, &reply.proof) {
        return Err(OtherKey(at).into());
    }
    Ok(match reply.granted {
        true => Ok(()),
        false => Err(reply.promised),
    })
}

/// Requests a new certificate for a member's assigned role. Works with an expired certificate and no session, as any manager redirects
/// to the leader.
///
/// # Errors
/// If the leader can't be reached or says no.
pub async fn renew(uplink: &Uplink) -> anyhow::Result<Identity> {
    let (key, csr) = pki::new_key().context("generating a key")?;
    let ask = |mut client: MembershipClient<Channel>| {
        let call = RenewCall { csr: csr.clone() };
        async move { client.renew(call).await }
    };
    let reply = ask_leader(uplink, ask).await?;
    Identity::new(&reply.certificate, &key, &reply.ca).context("checking the issued certificate")
}

/// Asks the leader, which may be this node, to remove this manager from the quorum.
///
/// # Errors
/// If the leader can't be reached or refuses.
pub async fn step_out(uplink: &Uplink) -> anyhow::Result<()> {
    let ask = |mut client: MembershipClient<Channel>| async move { client.step_out(StepOutCall {}).await };
    ask_leader(uplink, ask).await?;
    Ok(())
}

/// Sends a request to the leader, following a redirect from any manager.
async fn ask_leader<T, F>(uplink: &Uplink, ask: impl Fn(MembershipClient<Channel>) -> F) -> anyhow::Result<T>
where
    F: Future<Output = Result<Response<T>, Status>>,
{
    let mut hint = None;
    for _ in 0..4 {
        let channel = uplink
            .connect(hint, rpc::Pace::default())
            .await
            .map_err(|error| anyhow!(error))?;
        let answered = tokio::time::timeout(ANSWER_TIMEOUT, ask(MembershipClient::new(channel)))
            .await
            .context("no answer")?;
        match answered.map_err(read_refusal) {
            Ok(reply) => return Ok(reply.into_inner()),
            Err(JoinFailure::Elsewhere(leader)) => hint = Some(leader),
            Err(JoinFailure::No(why) | JoinFailure::Incompatible(why)) => bail!(why),
            Err(JoinFailure::Later(error)) => return Err(error),
        }
    }
    bail!("the managers disagree about which one is the leader")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_neighbours_cluster_of_the_same_name_keeps_nobody_out() {
        let at = |port| SocketAddr::from(([10, 0, 0, 1], port));
        let ask = |address: SocketAddr| async move {
            match address.port() {
                1 => Err(JoinFailure::No("another key".to_owned())),
                2 => Err(JoinFailure::Elsewhere(at(3))),
                4 => Err(JoinFailure::Later(anyhow!("no answer"))),
                5 => Err(JoinFailure::Incompatible("too new".to_owned())),
                port => Ok(port),
            }
        };
        assert_eq!(ask_in_turn(&[at(1), at(2)], ask).await.unwrap(), 3);
        let refused = ask_in_turn(&[at(4), at(1)], ask).await.unwrap_err();
        assert_eq!(refused.downcast::<Rejected>().unwrap().at, at(1));
        let refused = ask_in_turn(&[at(5), at(4)], ask).await.unwrap_err();
        assert_eq!(refused.to_string(), "too new");
    }

    #[tokio::test]
    async fn a_board_has_another_join_key_only_if_none_of_its_addresses_has_the_same() {
        let at = |port| SocketAddr::from(([10, 0, 0, 1], port));
        let ask = |address: SocketAddr| async move {
            match address.port() {
                1 => Err(OtherKey(address).into()),
                2 => Err(anyhow!("no answer")),
                port => Ok(port),
            }
        };
        assert_eq!(ask_at_any(&[at(1), at(2), at(3)], ask).await.unwrap(), 3);
        let refused = ask_at_any(&[at(1), at(2)], ask).await.unwrap_err();
        assert!(refused.is::<OtherKey>());
    }
}
