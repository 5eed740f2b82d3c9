//! Sends the containers and networks of a joining board to the cluster's leader.

use super::{DIAL_TIMEOUT, Joined, Joiner, leader};
use anyhow::bail;
use pki::{Expected, Trust};
use rpc::proto::AdoptCall;
use rpc::proto::sessions_client::SessionsClient;
use std::net::SocketAddr;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// For the leader to store everything: a thousand containers take a while on a slow card.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends a board's containers and networks to the managers at `addresses` in turn, following redirects to the leader. Idempotent.
///
/// # Errors
/// If the leader refuses or can't be reached. Nothing has changed on this board then.
pub async fn hand_over(
    joiner: &Joiner,
    joined: &Joined,
    trust: &Trust,
    offer: &[AdoptCall],
    addresses: &[SocketAddr],
) -> anyhow::Result<()> {
    let config = pki::tls::client_config(&joined.identity, Expected::AnyManager, trust, &[rpc::ALPN])?;
    let mut last = Status::unavailable("no manager address is known");
    for address in addresses {
        let mut at = *address;
        for _ in 0..3 {
            let sent = match rpc::dial(at, config.clone(), &joiner.clock, DIAL_TIMEOUT).await {
                Ok(dialed) => send(dialed.channel, offer).await,
                Err(error) => Err(Status::unavailable(error.to_string())),
            };
            let Err(status) = sent else { return Ok(()) };
            last = status;
            match leader(&last) {
                Some(leader) if leader != at => at = leader,
                None if last.code() != Code::Unavailable => bail!("{}", last.message()),
                _ => break,
            }
        }
    }
    bail!("{}", last.message())
}

async fn send(channel: Channel, offer: &[AdoptCall]) -> Result<(), Status> {
    let mut client = SessionsClient::new(channel);
    let sent = client.adopt(tokio_stream::iter(offer.to_vec()));
    let answer = tokio::time::timeout(ADOPTION_TIMEOUT, sent).await;
    answer
        .map_err(|_| Status::unavailable("the leader did not adopt the containers in time"))?
        .map(drop)
}
