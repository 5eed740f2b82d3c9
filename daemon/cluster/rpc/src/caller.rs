//! The identity of a request's caller.

use futures::{Stream, StreamExt as _};
use model::Timestamp;
use pki::{Peer, PeerCertificate, Role, Trust};
use std::net::SocketAddr;
use tonic::{Request, Status};

/// The caller, which is in every request's extensions.
#[derive(Clone)]
pub struct Caller {
    /// The client certificate; `None` for an unauthenticated caller.
    pub(crate) certificate: Option<PeerCertificate>,
    /// The channel's exporter, for proofs bound to it.
    pub exporter: [u8; 32],
    /// The address that it calls from.
    pub address: SocketAddr,
    /// Provides the current list of removed nodes and the current time, not those of the handshake.
    pub(crate) trust: Trust,
}

impl std::fmt::Debug for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Caller")
            .field("certificate", &self.certificate)
            .field("address", &self.address)
            .finish_non_exhaustive()
    }
}

impl Caller {
    /// The caller that makes this request.
    ///
    /// # Errors
    /// Not found for a node that was removed, so that it learns of it; an internal status if the request did not come through [`crate::serve`].
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        let mut caller = request
            .extensions()
            .get::<Self>()
            .cloned()
            .ok_or_else(|| Status::internal("the request has no connection information"))?;
        // This node may have left the cluster since the connection was made: that cluster's members are then unauthenticated.
        let is_stranger =
            |certificate: &PeerCertificate| !(caller.trust.in_cluster)(&certificate.peer.cluster_id);
        if caller.certificate.as_ref().is_some_and(is_stranger) {
            caller.certificate = None;
        }
        caller.ensure_not_removed()?;
        Ok(caller)
    }

    /// Wraps a stream so that it fails at its next message once the caller is removed: streams outlive the check of their request.
    pub fn until_removed<T, S>(&self, stream: S) -> impl Stream<Item = Result<T, Status>> + use<T, S>
    where
        S: Stream<Item = Result<T, Status>>,
    {
        let caller = self.clone();
        stream.map(move |message| caller.ensure_not_removed().and(message))
    }

    fn ensure_not_removed(&self) -> Result<(), Status> {
        match self.member_or_expired() {
            Some(peer) if (self.trust.barred)(&peer.node_id) => Err(Status::not_found(
                "this node was removed from the cluster: leave it (docker swarm leave) to join again",
            )),
            _ => Ok(()),
        }
    }

    /// The member that calls as its certificate names it, even if that has expired or the node was demoted since.
    pub fn member_or_expired(&self) -> Option<&Peer> {
        self.certificate.as_ref().map(|certificate| &certificate.peer)
    }

    /// The time at which the member's certificate was signed, if that is known.
    pub fn certified_at(&self) -> Option<Timestamp> {
        self.certificate.as_ref()?.issued
    }

    /// The member that calls. A demoted manager is a worker, whatever its certificate says.
    ///
    /// # Errors
    /// Unauthenticated, for a stranger, and for a member whose certificate has expired by our clock.
    pub fn member<T>(request: &Request<T>) -> Result<Peer, Status> {
        let caller = Self::of(request)?;
        let clock = &caller.trust.clock;
        match caller.certificate {
            None => Err(Status::unauthenticated(
                "this request requires a cluster certificate: join the cluster first",
            )),
            Some(certificate) if certificate.expired(clock) => {
                let node = &certificate.peer.node_id;
                let why = pki::tls::expired_text(node, certificate.not_after, clock.now());
                (caller.trust.on_expired)(why.clone());
                Err(Status::unauthenticated(why))
            }
            Some(PeerCertificate { mut peer, .. }) => {
                if !(caller.trust.is_manager)(&peer.node_id) {
                    peer.role = Role::Worker;
                }
                Ok(peer)
            }
        }
    }

    /// The manager that calls.
    ///
    /// # Errors
    /// Unauthenticated for a stranger, permission denied for a worker.
    pub fn manager<T>(request: &Request<T>) -> Result<Peer, Status> {
        let peer = Self::member(request)?;
        match peer.role {
            Role::Manager => Ok(peer),
            Role::Worker => Err(Status::permission_denied("only managers may make this request")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pki::Clock;
    use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
    use std::sync::{Arc, Mutex};

    /// A request of a manager of the cluster `c`, whose certificate ends then.
    fn request(not_after: jiff::Timestamp, trust: Trust) -> (Request<()>, Peer) {
        let mut request = Request::new(());
        let peer = Peer {
            node_id: "n1".to_owned(),
            role: Role::Manager,
            cluster_id: "c".to_owned(),
        };
        request.extensions_mut().insert(Caller {
            certificate: Some(PeerCertificate {
                peer: peer.clone(),
                issued: None,
                not_after,
            }),
            exporter: [0; 32],
            address: ([10, 0, 0, 1], 1).into(),
            trust,
        });
        (request, peer)
    }

    /// Its connection was made while this node was in that cluster, and goes on.
    #[test]
    fn a_manager_of_a_cluster_that_this_node_has_left_is_a_stranger() {
        let own = Arc::new(Mutex::new("c"));
        let now = own.clone();
        let trust = Trust {
            in_cluster: Arc::new(move |cluster| *now.lock().unwrap() == cluster),
            ..Trust::default()
        };
        let (request, peer) = request(jiff::Timestamp::MAX, trust);
        assert_eq!(Caller::manager(&request).unwrap(), peer);
        *own.lock().unwrap() = "d";
        let refused = Caller::manager(&request).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
        assert_eq!(Caller::of(&request).unwrap().member_or_expired(), None);
    }

    #[tokio::test]
    async fn an_open_stream_fails_once_its_caller_is_removed() {
        let removed = Arc::new(Mutex::new(false));
        let now = removed.clone();
        let trust = Trust {
            barred: Arc::new(move |_| *now.lock().unwrap()),
            ..Trust::default()
        };
        let caller = Caller::of(&request(jiff::Timestamp::MAX, trust).0).unwrap();
        let mut stream = caller.until_removed(futures::stream::iter([Ok(1), Ok(2)]));
        assert_eq!(stream.next().await.unwrap().unwrap(), 1);
        *removed.lock().unwrap() = true;
        let refused = stream.next().await.unwrap().unwrap_err();
        assert_eq!(refused.code(), tonic::Code::NotFound);
    }

    #[test]
    fn a_demoted_manager_is_a_worker() {
        let trust = Trust {
            is_manager: Arc::new(|_| false),
            ..Trust::default()
        };
        let (request, _) = request(jiff::Timestamp::MAX, trust);
        assert_eq!(Caller::member(&request).unwrap().role, Role::Worker);
        let refused = Caller::manager(&request).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::PermissionDenied);
    }

    /// Connections outlive wrong clocks: one that was made while the clock was ahead serves once it is right.
    #[test]
    fn a_certificate_is_judged_by_the_time_of_each_request() {
        let not_after = pki::build_time() + jiff::SignedDuration::from_hours(24);
        let second = Arc::new(AtomicI64::new(not_after.as_second() + 1));
        let now = second.clone();
        let clock = Clock::new(move || jiff::Timestamp::from_second(now.load(Relaxed)).unwrap());
        let trust = Trust {
            clock,
            ..Trust::default()
        };
        let (request, peer) = request(not_after, trust);
        let refused = Caller::manager(&request).unwrap_err();
        assert_eq!(refused.code(), tonic::Code::Unauthenticated);
        assert!(refused.message().contains("this board's clock says"), "{refused}");
        assert_eq!(Caller::of(&request).unwrap().member_or_expired(), Some(&peer));
        second.fetch_sub(1, Relaxed);
        assert_eq!(Caller::manager(&request).unwrap(), peer);
    }
}
