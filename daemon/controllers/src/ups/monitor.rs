//! A board's lasting connection to the NUT server, which is opened anew after an error or with another login.

use super::nut::Connection;
use model::errdefs::Error;
use model::ups::{UpsAddress, UpsLogin, UpsReading};
use model::{Condition, ConditionKind};
use std::time::Duration;
use tokio::time::Instant;

/// A server that restarts is no problem.
const PATIENCE: Duration = Duration::from_secs(30);
/// The interval at which a refused login is tried again.
const LOGIN_RETRY: Duration = Duration::from_secs(5 * 60);

pub(super) struct Monitor {
    address: UpsAddress,
    /// With the login that was tried on it.
    connection: Option<(Connection, Option<UpsLogin>)>,
    /// Since when the polls have failed, and why the first did.
    silence: Option<(Instant, String)>,
    /// When the connection's login was refused, and why.
    refusal: Option<(Instant, String)>,
}

impl Monitor {
    pub fn new(address: UpsAddress) -> Self {
        Self {
            address,
            connection: None,
            silence: None,
            refusal: None,
        }
    }

    /// Reads the UPS, and stays logged in with `login`. A refused login does not keep the board from reading. Cancel safe.
    pub async fn poll(&mut self, login: Option<&UpsLogin>) -> Result<UpsReading, String> {
        let polled = self.read(login).await.map_err(|error| error.to_string());
        match &polled {
            Ok(_) => self.silence = None,
            Err(error) => drop(
                self.silence
                    .get_or_insert_with(|| (Instant::now(), error.clone())),
            ),
        }
        polled
    }

    async fn read(&mut self, login: Option<&UpsLogin>) -> Result<UpsReading, Error> {
        let is_retry_due = self
            .refusal
            .as_ref()
            .is_some_and(|(at, _)| at.elapsed() >= LOGIN_RETRY);
        let mut connection = match self.connection.take() {
            Some((connection, tried)) if tried.as_ref() == login && !is_retry_due => connection,
            outdated => {
                if let Some((connection, _)) = outdated {
                    connection.close().await;
                }
                self.connect(login).await?
            }
        };

        let reading = connection.read(&self.address.name).await?;
        self.connection = Some((connection, login.cloned()));
        reading
    }

    async fn connect(&mut self, login: Option<&UpsLogin>) -> Result<Connection, Error> {
        self.refusal = None;
        let mut connection = Connection::open(&self.address).await?;
        if let Some(login) = login
            && let Err(refusal) = connection.log_in(&self.address.name, login).await?
        {
            self.refusal = Some((Instant::now(), refusal.to_string()));
        }
        Ok(connection)
    }

    /// The condition of a board that can't read the UPS, or can't log in.
    pub fn condition(&self) -> Option<Condition> {
        let message = match (&self.silence, &self.refusal) {
            (Some((since, error)), _) if since.elapsed() >= PATIENCE => {
                format!("the UPS can't be read, so a low battery would stop no app: {error}")
            }
            (_, Some((_, error))) => format!("the UPS's server would not wait for the apps to stop: {error}"),
            _ => return None,
        };
        let advice = "check that server, or set the UPS again with bramble ups set";
        Some(Condition::new(ConditionKind::UpsUnwatched, message).advise(advice))
    }
}
