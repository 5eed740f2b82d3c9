//! Starts and follows operations, through elections and restarts of the daemon that is asked.

use crate::{ApiClient, is_missing};
use management::{Operation, OperationState, api};
use model::Backoff;
use model::errdefs::{Error, Reason};
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the cluster may be unavailable: longer than an operation waits for a board.
const PATIENCE: Duration = Duration::from_secs(15 * 60);
/// The pauses between requests. The first are short, as some operations take only a few commits.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(30), Duration::from_millis(250));

fn is_transient(error: &Error) -> bool {
    error.status() == 503 && !error.is(Reason::NoClusterAccess)
}

/// Repeats an idempotent request while the cluster is unavailable. The start of an operation is idempotent, as the client chooses the ID.
///
/// # Errors
/// The API's refusal, or its last error after 15 minutes.
pub async fn retry<T, F: Future<Output = Result<T, Error>>>(
    mut request: impl FnMut() -> F,
    mut on_outage: impl FnMut(Error),
) -> Result<T, Error> {
    let (begun, mut pauses) = (Instant::now(), PAUSES);
    loop {
        match Box::pin(request()).await {
            Err(error) if is_transient(&error) && begun.elapsed() < PATIENCE => on_outage(error),
            answer => return answer,
        }
        sleep(pauses.advance()).await;
    }
}

/// Polls one operation.
pub struct Watch {
    api_client: ApiClient,
    id: String,
    patience: Duration,
    pauses: Backoff,
    answered: Instant,
    was_found: bool,
}

/// The result of one poll.
pub enum Polled {
    /// The operation as it is now.
    Current(Box<Operation>),
    /// The cluster is unavailable, and may return.
    Outage(Error),
}

impl Watch {
    /// Watches the operation that has this ID, or this prefix of an ID.
    pub fn new(api_client: &ApiClient, id: &str) -> Self {
        Self {
            api_client: api_client.clone(),
            id: id.to_owned(),
            patience: PATIENCE,
            pauses: PAUSES,
            answered: Instant::now(),
            was_found: false,
        }
    }

    /// Sets the time for which the cluster may be unavailable.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Asks for the operation, after a pause.
    ///
    /// # Errors
    /// If there is no such operation, or the cluster has been unavailable for too long.
    pub async fn poll(&mut self) -> Result<Polled, Error> {
        sleep(self.pauses.advance()).await;
        let error = match Box::pin(self.api_client.call(api::operation(&self.id))).await {
            Ok(operation) => {
                (self.answered, self.was_found) = (Instant::now(), true);
                return Ok(Polled::Current(Box::new(operation)));
            }
            Err(error) => error,
        };
        // A daemon that restarts may refuse requests until it has rejoined its cluster.
        let may_pass = match self.was_found {
            true => !is_missing(&error),
            false => error.status() >= 500 && !error.is(Reason::NoClusterAccess),
        };
        if !may_pass {
            return Err(error);
        }
        if self.answered.elapsed() > self.patience {
            return Err(Error::Unavailable(format!(
                "{error}; the operation resumes when the cluster is available: see bramble operation follow {}",
                self.id
            )));
        }
        Ok(Polled::Outage(error))
    }

    /// Waits for the operation's end.
    ///
    /// # Errors
    /// As [`Self::poll`].
    pub async fn ended(mut self) -> Result<Box<Operation>, Error> {
        loop {
            if let Polled::Current(operation) = self.poll().await?
                && operation.status.state.has_ended()
            {
                return Ok(operation);
            }
        }
    }
}

/// The error of an operation that has ended in another state than done.
#[derive(Debug)]
pub struct NotDone {
    /// Incomplete, failed or cancelled.
    pub state: OperationState,
    /// The text for the user.
    pub message: String,
}

/// Checks that an operation that has ended is done.
///
/// # Errors
/// Its state, with its title and its error.
pub fn check_done(operation: &Operation) -> Result<(), NotDone> {
    let (title, state) = (&operation.title, operation.status.reported_state());
    let ending = match state {
        OperationState::Done => return Ok(()),
        OperationState::Incomplete => "is incomplete",
        OperationState::Cancelled => "was cancelled",
        _ => "failed",
    };
    let message = match &operation.status.error {
        Some(error) => format!("{title} {ending}: {error}"),
        None => format!("{title} {ending}"),
    };
    Err(NotDone { state, message })
}

impl fmt::Display for NotDone {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}

impl std::error::Error for NotDone {}

#[cfg(test)]
mod tests {
    use super::*;
    use http::StatusCode;
    use management::OperationSpec;
    use model::{AccessRole, Timestamp};
    use std::future::ready;

    /// A cluster that answers with one of these statuses in each minute. Afterwards its operation is done.
    fn cluster(statuses: &'static [u16]) -> ApiClient {
        let begun = Instant::now();
        let answer = move || {
            let status = statuses.get(usize::try_from(begun.elapsed().as_secs() / 60).unwrap());
            let spec = OperationSpec::CheckBackups;
            let mut operation = Operation::new("a".into(), spec, String::new(), Timestamp::UNIX_EPOCH);
            if status.is_none() {
                operation.status.state = OperationState::Done;
            }
            let status = StatusCode::from_u16(status.copied().unwrap_or(200)).unwrap();
            ready((status, serde_json::to_string(&operation).unwrap()))
        };
        ApiClient::in_process(axum::Router::new().fallback(answer), AccessRole::View, "a test")
    }

    #[tokio::test(start_paused = true)]
    async fn a_watch_outlasts_minutes_without_a_leader_but_is_bounded() {
        let cases: [(&[u16], _); 4] = [
            (&[503, 200, 503, 503, 503, 500, 403], None),
            (&[503; 16], Some(503)),
            (&[200, 404], Some(404)),
            (&[403], Some(403)),
        ];
        for (statuses, expected) in cases {
            let ended = Watch::new(&cluster(statuses), "a").ended().await;
            assert_eq!(ended.err().map(|error| error.status()), expected, "{statuses:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_is_repeated_only_during_an_outage() {
        let cases: [(&[u16], _); 3] = [
            (&[503; 3], None),
            (&[503, 409], Some(409)),
            (&[503; 16], Some(503)),
        ];
        for (statuses, expected) in cases {
            let api_client = cluster(statuses);
            let answer = retry(|| api_client.call(api::operation("a")), drop).await;
            assert_eq!(answer.err().map(|error| error.status()), expected, "{statuses:?}");
        }
    }
}
