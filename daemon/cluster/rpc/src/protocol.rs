//! Asks another board for its protocol version.

use crate::proto::membership_client::MembershipClient;
use crate::proto::{CompareCall, VersionCall};
use model::Protocol;
use tonic::transport::Channel;
use tonic::{Code, Status};

/// The protocol version of the board at the other end of `channel`. The caller needs no certificate, and sets its own timeout.
///
/// # Errors
/// If the board does not answer.
pub async fn ask_protocol(channel: Channel) -> Result<Protocol, Status> {
    let mut client = MembershipClient::new(channel);
    match client.version(VersionCall {}).await {
        Ok(reply) => return Ok(Protocol(reply.into_inner().protocol)),
        Err(status) if status.code() != Code::Unimplemented => return Err(status),
        Err(_) => {}
    }
    // Versions 0 and 1 lack that call. `Compare` came with version 1, and changes nothing.
    let Err(status) = client.compare(CompareCall {}).await else {
        return Ok(Protocol::V1);
    };
    match status.code() {
        Code::Unimplemented => Ok(Protocol::V0),
        Code::PermissionDenied | Code::Unauthenticated => Ok(Protocol::V1),
        _ => Err(status),
    }
}
