//! Takes an order through its steps at the ACME server, and records its progress in the store.

use crate::ManagerContext;
use acme::{Client, Error};
use controlapi::certificates::orders::{self, Progress};
use controlapi::certificates::{self, Order};
use futures::FutureExt as _;
use model::https::{AcmeSettings, Challenge, KeyedCertificate, Source};
use model::{Hidden, Timestamp};
use state::View;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

/// The longest wait for boards to apply a challenge. A board that takes longer is probably not the one that the router forwards to.
const BOARDS_TIMEOUT: Duration = Duration::from_secs(15);
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// What the orders with one set of settings share.
pub(super) struct Session {
    manager: Arc<ManagerContext>,
    pub settings: AcmeSettings,
    /// Held during a registration, so that concurrent orders get one account.
    registration: Mutex<()>,
}

impl Session {
    pub fn new(manager: Arc<ManagerContext>, settings: AcmeSettings) -> Self {
        Self {
            manager,
            settings,
            registration: Mutex::default(),
        }
    }

    /// Registers an account, unless the store has one.
    pub async fn register(&self) {
        let registered = async { self.account(&Client::new(&self.settings).await?).await };
        if let Err(error) = registered.await {
            tracing::warn!(%error, "registering an ACME account failed");
            self.record(Progress::NotRegistered(error.message)).await;
        }
    }

    /// Places an order, and records its outcome.
    pub async fn place(&self, order: &Order) {
        let name = order.name.clone();
        tracing::info!(name, "ordering a certificate");
        let outcome = match self.obtain(order).boxed().await {
            Ok(issued) => {
                tracing::info!(name, until = %issued.not_after, "obtained a certificate");
                Progress::Issued(name, Box::new(issued))
            }
            Err(error) => {
                tracing::warn!(name, %error, "ordering a certificate failed");
                Progress::Failed {
                    name,
                    error: error.message,
                    retry_after: error.retry_after,
                }
            }
        };
        self.record(outcome).await;
    }

    /// Asks the server when it wants each of its certificates renewed, and records the answers.
    pub async fn check_renewal_times(&self) {
        let all: Vec<_> = self.manager.store.view().certificates().cloned().collect();
        for certificate in all {
            let Some(issued) = &certificate.issued else {
                continue;
            };
            match self.renewal_time(issued).boxed().await {
                Ok(Some(from)) => {
                    let (name, chain) = (certificate.name.clone(), issued.chain.clone());
                    self.record(Progress::RenewalTime { name, chain, from }).await;
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::info!(name = certificate.name, %error, "asking for a renewal time failed")
                }
            }
        }
    }

    async fn renewal_time(&self, issued: &KeyedCertificate) -> Result<Option<Timestamp>, Error> {
        let is_current = issued.directory.as_ref() == Some(&self.settings.directory)
            && issued.not_after > self.manager.clock.now();
        let Some((issuer, serial)) = pki::routes::issuer_and_serial(&issued.chain).filter(|_| is_current)
        else {
            return Ok(None);
        };
        let client = Client::new(&self.settings).await?;
        client.renewal_time(&issuer, &serial).await
    }

    async fn obtain(&self, wanted: &Order) -> Result<KeyedCertificate, Error> {
        let (name, client) = (wanted.name.as_str(), Client::new(&self.settings).await?);
        if let Some(Challenge::Dns { value }) = &wanted.leftover {
            client.withdraw(name, value).boxed().await;
        }
        let mut order = self.open(&client, name).boxed().await?;
        if let Some(challenge) = order.challenge(wanted.source).await? {
            self.record(Progress::Challenged(name.to_owned(), challenge.clone()))
                .await;
            match &challenge {
                Challenge::Http { token, .. } => {
                    let _ = timeout(
                        BOARDS_TIMEOUT,
                        self.manager.network_states.answer_challenge(token),
                    )
                    .await;
                    order.validate(Source::Http01).await?;
                }
                Challenge::Dns { value } => {
                    let validated = async {
                        client.publish(name, value).await?;
                        order.validate(Source::Dns01).await
                    };
                    let validated = validated.boxed().await;
                    client.withdraw(name, value).boxed().await;
                    validated?;
                }
            }
        }
        let request = pki::routes::Request::new(name).map_err(Error::new)?;
        let chain = order.finish(request.der()).await?;
        request
            .complete(chain, self.manager.clock.now())
            .map_err(Error::new)
    }

    /// A new order; with a new account if the server has forgotten the stored one.
    async fn open(&self, client: &Client, name: &str) -> Result<acme::Order, Error> {
        let mut may_retry = true;
        loop {
            let account = self.account(client).await?;
            match client.order(&account, name).await {
                Err(error) if error.is_account_lost && may_retry => may_retry = false,
                opened => return opened,
            }
            self.record(Progress::AccountLost(account)).await;
        }
    }

    async fn account(&self, client: &Client) -> Result<Hidden<String>, Error> {
        let _turn = self.registration.lock().await;
        let stored = certificates::settings(&self.manager.store.view()).and_then(|it| it.account.clone());
        if let Some(account) = stored {
            return Ok(account);
        }
        let account = client.register().await?;
        self.record(Progress::Registered(account.clone())).await;
        Ok(account)
    }

    /// Retries for as long as this node leads: a certificate that is lost still counts against the server's limits.
    async fn record(&self, progress: Progress) {
        let manager = &self.manager;
        let decide = |view: &View| {
            Ok((
                orders::record(view, &self.settings, &progress, manager.clock.now()),
                (),
            ))
        };
        while let Err(error) = manager
            .commit_decided(manager.store.view(), None, decide)
            .boxed()
            .await
        {
            tracing::debug!(%error, "recording the progress of an order failed, retrying");
            sleep(COMMIT_INTERVAL).await;
        }
    }
}
