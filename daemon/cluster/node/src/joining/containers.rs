//! The containers and networks of a board that joins, on their way to the cluster's leader.

use super::{DIAL_TIMEOUT, Joined, Joiner, leader};
use anyhow::anyhow;
use pki::{Expected, Token, Trust};
use rpc::proto::AdoptCall;
use rpc::proto::sessions_client::SessionsClient;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Code, Status};

/// For all that a board brings to be taken in: a thousand containers take a slow card a while.
const ADOPTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Asks if the leader adopts containers and networks of boards that join; one of an earlier release does not. Changes nothing.
///
/// # Errors
/// If no manager answers.
pub async fn adopts(joiner: &Joiner, token: &Token, addresses: &[SocketAddr]) -> anyhow::Result<bool> {
    let config = pki::tls::bootstrap_client_config(Some(token.digest()), &joiner.clock, &[rpc::ALPN])?;
    match offer(joiner, config, &[], addresses).await {
        Ok(()) => Ok(true),
        Err(status) => match status.code() {
            // It is for members only.
            Code::Unauthenticated => Ok(true),
            Code::Unimplemented => Ok(false),
            _ => Err(anyhow!("{}", status.message())),
        },
    }
}

/// Gives the leader what this board has, as the node that it is to be. It may be given again.
///
/// # Errors
/// If the leader does not take it, or could not be reached. Here nothing has changed.
pub async fn hand_over(
    joiner: &Joiner,
    joined: &Joined,
    trust: &Trust,
    brought: &[AdoptCall],
    addresses: &[SocketAddr],
) -> anyhow::Result<()> {
    let config = pki::tls::client_config(&joined.identity, Expected::AnyManager, trust, &[rpc::ALPN])?;
    let offered = offer(joiner, config, brought, addresses).await;
    offered.map_err(|status| anyhow!("{}", status.message()))
}

/// Offers them to the managers at `addresses` in turn; follows one that says who leads.
async fn offer(
    joiner: &Joiner,
    config: Arc<rustls::ClientConfig>,
    brought: &[AdoptCall],
    addresses: &[SocketAddr],
) -> Result<(), Status> {
    let mut last = Status::unavailable("no manager's address is known");
    for address in addresses {
        let mut at = *address;
        for _ in 0..3 {
            let dialed = match rpc::dial(at, config.clone(), &joiner.clock, DIAL_TIMEOUT).await {
                Ok(dialed) => dialed,
                Err(error) => {
                    last = Status::unavailable(error.to_string());
                    break;
                }
            };
            let mut client = SessionsClient::new(dialed.channel);
            let offered = client.adopt(tokio_stream::iter(brought.to_vec()));
            last = match tokio::time::timeout(ADOPTION_TIMEOUT, offered).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(status)) => status,
                Err(_) => Status::unavailable(format!("{at} took too long")),
            };
            match leader(&last) {
                Some(leader) if leader != at => at = leader,
                None if last.code() != Code::Unavailable => return Err(last),
                _ => break,
            }
        }
    }
    Err(last)
}
