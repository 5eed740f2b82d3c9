//! Sends probes to the members that ask for them.

use async_trait::async_trait;
use dataplane::probes::{self, Probe};
use rpc::Caller;
use rpc::proto::paths_server::Paths;
use rpc::proto::{SendProbesCall, SendProbesReply};
use std::net::IpAddr;
use tonic::{Request, Response, Status};

/// The most probes of one call.
pub(super) const MAX_PROBES: usize = 64;

/// The gRPC service `Paths`.
pub struct ProbeService;

#[async_trait]
impl Paths for ProbeService {
    async fn send_probes(
        &self,
        request: Request<SendProbesCall>,
    ) -> Result<Response<SendProbesReply>, Status> {
        Caller::member(&request)?;
        // Only to the caller's own address: a member must not aim datagrams at other hosts.
        let IpAddr::V4(to) = Caller::of(&request)?.address.ip().to_canonical() else {
            return Err(Status::invalid_argument("probes need a connection over IPv4"));
        };
        let call = request.into_inner();
        let wanted = call
            .probes
            .iter()
            .map(|probe| Probe::checked(probe.port, probe.size));
        let wanted: Option<Vec<Probe>> = wanted.collect();
        let Some(wanted) = wanted.filter(|wanted| wanted.len() <= MAX_PROBES) else {
            return Err(Status::invalid_argument(
                "too many probes, or an invalid port or size",
            ));
        };
        let sent = probes::send(to, call.nonce, &wanted).await;
        sent.map_err(|error| Status::unavailable(format!("sending probes to {to}: {error}")))?;
        Ok(Response::new(SendProbesReply {}))
    }
}
