//! Renewal of a member's certificate: before it expires, after a change of role, and after it has expired.
//!
//! Existing sessions and connections keep their certificate; new ones use the renewed certificate.

use crate::credentials::Credentials;
use crate::joining;
use crate::node::{Node, changed, subscribe};
use crate::uplink::Uplink;
use anyhow::Context as _;
use model::{Backoff, LastMessage, Timestamp};
use pki::{Clock, Identity, Role};
use rpc::proto;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// The longest delay between attempts to renew a certificate.
const MAX_PAUSE: Duration = Duration::from_secs(1800);
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), MAX_PAUSE);
/// The longest delay once the certificate has expired, as the node is out of the cluster until the renewal.
const EXPIRED_PAUSE: Duration = Duration::from_secs(10);
/// The polling interval: when clocks are corrected, certificates may expire on all boards at once.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The delay after an attempt to renew a certificate that is `valid_for` some more time.
///
/// Successful attempts back off too: a certificate from a leader whose clock is months behind may be due again at once, and each renewal writes
/// to the card. The next attempt comes before the expiry, or a node that was offline for weeks would stay out for up to half an hour.
fn next_pause(backoff: &mut Backoff, valid_for: Duration) -> Duration {
    backoff.advance().min(EXPIRED_PAUSE.max(valid_for / 2))
}

/// Sleeps, but wakes when a certificate that was valid at the last check expires. That can happen abruptly: a board without a battery
/// that was off for months only gets the right time once its network is back.
async fn wait(pause: Duration, identity: &Identity, last_look: Timestamp, clock: &Clock) {
    let expired = async {
        while !identity.expired(clock.now()) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        () = tokio::time::sleep(pause) => {}
        () = expired, if !identity.expired(last_look) => {}
    }
}

/// Rejects a certificate that has already expired, signed by a leader whose clock is far behind. With it, this board would be locked
/// out as soon as any clock is correct.
fn check_valid(renewed: &Identity, now: Timestamp) -> anyhow::Result<()> {
    anyhow::ensure!(
        !renewed.expired(now),
        "the leader signs certificates that expire on {}, and this board's clock says {}: one of the two clocks is wrong",
        renewed.not_after().strftime("%Y-%m-%d"),
        now.strftime("%Y-%m-%d")
    );
    Ok(())
}

/// Renews a member's certificate.
pub(crate) struct Renewal {
    pub node: Arc<Node>,
    pub credentials: Arc<Credentials>,
    pub uplink: Arc<Uplink>,
}

impl Renewal {
    /// Repeatedly renews the certificate at a random point between 50 and 80 % of its lifetime.
    pub async fn in_time(&self) -> Infallible {
        let (mut identities, mut last_error) = (self.credentials.subscribe(), LastMessage::default());
        let mut backoff = BACKOFF;
        loop {
            let identity = identities.borrow_and_update().clone();
            // Drawn once per certificate, so that the nodes don't all renew at once.
            let fraction = rand::random();
            loop {
                let now = self.node.clock.now();
                let pause = if identity.is_due(now, fraction) {
                    let renewed = self.renew().await;
                    let valid_for = Duration::try_from(identity.not_after().duration_since(now));
                    let pause = next_pause(&mut backoff, valid_for.unwrap_or_default());
                    match renewed {
                        Ok(_) => {
                            last_error.clear();
                            // The leader's clock may have been as far behind as this board's: the new certificate then expires when
                            // they are corrected.
                            wait(pause, &self.credentials.identity(), now, &self.node.clock).await;
                            break;
                        }
                        Err(error) => {
                            let error = format!("{error:#}");
                            if last_error.is_news(&error) {
                                tracing::warn!(error, "renewing the certificate failed, retrying");
                            }
                        }
                    }
                    pause
                } else {
                    backoff.reset();
                    let left = identity.renew_at(now, fraction).duration_since(now);
                    Duration::try_from(left).unwrap_or_default().min(CHECK_INTERVAL)
                };
                tokio::select! {
                    () = wait(pause, &identity, now, &self.node.clock) => {}
                    _ = identities.changed() => break,
                }
            }
        }
    }

    /// Follows a rotation of the root: renews the certificate, and later drops the old root.
    pub async fn follow_trust(&self) -> Infallible {
        let mut session_state = subscribe(&self.node.session_state);
        let (mut backoff, mut last_error) = (BACKOFF, LastMessage::default());
        loop {
            let wanted = session_state.borrow_and_update().trust.clone();
            let done = match wanted {
                Some(wanted) => self.trust(&wanted).await,
                None => Ok(()),
            };
            let again = match done {
                Ok(()) => {
                    backoff.reset();
                    last_error.clear();
                    None
                }
                Err(error) => {
                    let error = format!("{error:#}");
                    if last_error.is_news(&error) {
                        tracing::warn!(
                            error,
                            "switching to the new certificate authority failed, retrying"
                        );
                    }
                    Some(backoff.advance())
                }
            };
            tokio::select! {
                () = changed(&mut session_state) => {}
                () = tokio::time::sleep(again.unwrap_or_default()), if again.is_some() => {}
            }
        }
    }

    async fn trust(&self, wanted: &proto::Trust) -> anyhow::Result<()> {
        if self.node.tls_info.borrow().cert_issuer_public_key != wanted.issuer {
            self.renew().await?;
        }
        let identity = self.credentials.identity();
        if identity.ca_pem() != wanted.root {
            self.credentials.take_on(identity.under(&wanted.root)?).await?;
            tracing::info!("trusting the new certificate authority");
        }
        Ok(())
    }

    /// Asks the leader for a new certificate and takes it on.
    ///
    /// # Errors
    /// If the leader can't be reached or says no, or the disk can't be written.
    pub async fn renew(&self) -> anyhow::Result<Role> {
        let renewed = match self.by_myself()? {
            Some(renewed) => renewed,
            None => joining::renew(&self.uplink).await?,
        };
        check_valid(&renewed, self.node.clock.now())?;
        let role = renewed.role();
        let until = renewed.not_after();
        self.credentials.take_on(renewed).await?;
        tracing::info!(role = role.as_str(), %until, "certificate renewed");
        Ok(role)
    }

    /// A manager with an expired certificate signs its own with the root's key. After the cluster was off for a long time, no other
    /// manager could, as they would all reject each other.
    fn by_myself(&self) -> anyhow::Result<Option<Identity>> {
        let Some(manager) = self.node.manager.borrow().clone() else {
            return Ok(None);
        };
        if !self.credentials.identity().expired(self.node.clock.now()) {
            return Ok(None);
        }
        manager
            .sign_own()
            .context("signing this manager's own certificate")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[test]
    fn a_certificate_of_a_leader_whose_clock_is_far_behind_is_not_taken() {
        let leaders = pki::build_time();
        let renewed = Identity::provisional("n1", leaders).unwrap();
        assert!(check_valid(&renewed, leaders + pki::DEFAULT_VALIDITY / 2).is_ok());
        assert!(check_valid(&renewed, leaders + pki::DEFAULT_VALIDITY * 2).is_err());
    }

    #[test]
    fn certificates_that_are_due_at_once_are_renewed_ever_more_seldom() {
        let mut backoff = BACKOFF;
        let seconds =
            [pki::DEFAULT_VALIDITY; 12].map(|valid_for| next_pause(&mut backoff, valid_for).as_secs());
        assert_eq!(seconds[..4], [5, 10, 20, 40]);
        assert_eq!(seconds[11], MAX_PAUSE.as_secs());
        // Its board will be out of the cluster, and then is.
        let soon = Duration::from_secs(60);
        assert!(next_pause(&mut backoff, soon) < soon);
        assert_eq!(next_pause(&mut backoff, Duration::ZERO), EXPIRED_PAUSE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_certificate_that_expires_as_the_clock_is_set_is_renewed_soon() {
        let (before, begin) = (pki::build_time(), Instant::now());
        let identity = Identity::provisional("n1", before).unwrap();
        let clock = Clock::new(move || match begin.elapsed() < EXPIRED_PAUSE {
            true => before,
            false => before + pki::DEFAULT_VALIDITY * 2,
        });
        let waited = wait(MAX_PAUSE, &identity, before, &clock);
        let in_time = tokio::time::timeout(EXPIRED_PAUSE * 2, waited).await;
        assert!(in_time.is_ok());
        // The pauses between further tries are short anyway.
        let again = wait(EXPIRED_PAUSE, &identity, clock.now(), &clock);
        let at_once = tokio::time::timeout(CHECK_INTERVAL, again).await;
        assert!(at_once.is_err());
    }
}
