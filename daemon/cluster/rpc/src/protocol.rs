//! Asks another board for its protocol version.

use crate::proto::VersionCall;
use crate::proto::membership_client::MembershipClient;
use model::Protocol;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// The protocol version of the board at the other end of `channel`. The caller needs no certificate, and sets its own timeout.
///
/// # Errors
/// If the board does not answer.
pub async fn ask_protocol(channel: Channel) -> Result<Protocol, Status> {
    match MembershipClient::new(channel).version(VersionCall {}).await {
        Ok(reply) => Ok(Protocol(reply.into_inner().protocol)),
        Err(status) if status.code() == Code::Unimplemented => Ok(Protocol::V1),
        Err(status) => Err(status),
    }
}
