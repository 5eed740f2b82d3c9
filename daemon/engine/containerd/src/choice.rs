//! The choice between the system's containerd and our own, recorded in the state folder. A board stays with the containerd that has its
//! images and containers, and waits for it indefinitely. The other one would recreate the containers without their data, possibly while
//! the old ones still run.

use crate::client::{answers, dial, dial_later};
use crate::{Client, Config};
use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;

/// The timeout for a starting containerd that has this board's containers. The daemon then starts without it, and resumes its tasks later.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The retry interval for connecting.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The timeout for listing a containerd's containers.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// The containerd that has this board's images and containers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Choice {
    /// The system's containerd, started externally.
    Machine,
    /// Ours.
    Own,
}

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Record {
    containerd: Choice,
}

/// Evidence of which containerd a board has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Traces {
    noted: Option<Choice>,
    /// True if our own was started here before.
    has_own: bool,
    /// True if the board has containers, in either of the two.
    has_containers: bool,
}

/// The state of the machine's containerd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Machines {
    /// It does not answer.
    Silent,
    /// It answers, and has no containers of ours.
    Empty,
    /// It has containers of ours.
    Used,
    /// It answers, but was not asked for containers, or does not list them.
    Unclear,
}

/// A board's use of the machine's containerd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Decision {
    /// Use it from now on.
    Use,
    /// Use it for now, and decide again at the next start.
    Try,
    /// Wait until it answers.
    Await,
    /// Use our own containerd.
    Refuse,
}

impl Traces {
    /// True if the machine's containerd has this board's images, as far as the traces tell. Earlier releases noted nothing.
    fn are_of_machines(self) -> bool {
        match self.noted {
            Some(noted) => noted == Choice::Machine,
            None => self.has_containers && !self.has_own,
        }
    }

    fn decide(self, machines: Machines) -> Decision {
        if self.noted == Some(Choice::Own) {
            return Decision::Refuse;
        }
        match machines {
            Machines::Silent if self.are_of_machines() => Decision::Await,
            Machines::Silent => Decision::Refuse,
            _ if self.are_of_machines() || !self.has_own => Decision::Use,
            Machines::Empty => Decision::Refuse,
            Machines::Used => Decision::Use,
            Machines::Unclear => Decision::Try,
        }
    }
}

/// The machine's containerd, if this board uses it. It may not answer yet.
///
/// # Errors
/// If containerd exits at this very moment.
pub(crate) async fn machines(config: &Config) -> Result<Option<Client>, String> {
    let traces = Traces {
        noted: load(config).await,
        has_own: config.root.exists(),
        has_containers: config.has_containers,
    };
    let client = match traces.noted == Some(Choice::Own) || !is_running(config, traces).await {
        true => None,
        false => Some(dial(&config.socket).await?),
    };
    let machines = match &client {
        None => Machines::Silent,
        Some(client) if traces.noted.is_none() && traces.has_own => match has_containers(client).await {
            Some(true) => Machines::Used,
            Some(false) => Machines::Empty,
            None => Machines::Unclear,
        },
        Some(_) => Machines::Unclear,
    };
    let socket = config.socket.display();
    match traces.decide(machines) {
        Decision::Use => save(config, Choice::Machine).await,
        Decision::Try => {}
        Decision::Await => {
            tracing::error!(
                %socket,
                record = %config.record.display(),
                "the containerd that holds this board's containers is not running, so they can't start: see journalctl -u \
                 containerd. To abandon its images and containers, write {{\"containerd\":\"own\"}} to the record file and \
                 restart the daemon"
            );
            return Ok(Some(dial_later(&config.socket)));
        }
        Decision::Refuse => {
            if client.is_some() {
                tracing::info!(
                    "not using the system's containerd: this board's containers are in the daemon's own instance"
                );
            }
            return Ok(None);
        }
    }
    tracing::info!(%socket, "using the system's containerd");
    Ok(client)
}

/// True if the machine's answers. It is waited for if it has this board's containers.
async fn is_running(config: &Config, traces: Traces) -> bool {
    let socket: &Path = &config.socket;
    if answers(socket).await {
        return true;
    }
    if !traces.are_of_machines() {
        return false;
    }
    tracing::info!(socket = %socket.display(), "waiting for the containerd that holds this board's containers");
    let answered = async {
        while !answers(socket).await {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    };
    tokio::time::timeout(START_TIMEOUT, answered).await.is_ok()
}

/// True if a containerd has containers of ours; none if it does not say.
pub(crate) async fn has_containers(client: &Client) -> Option<bool> {
    let first = async { client.records().await?.try_next().await };
    let listed = tokio::time::timeout(LIST_TIMEOUT, first).await;
    Some(listed.ok()?.ok()?.is_some())
}

/// An unreadable record counts as missing.
async fn load(config: &Config) -> Option<Choice> {
    let path = config.record.clone();
    let read = tokio::task::spawn_blocking(move || atomicfile::read_json_unverified::<Record>(&path)).await;
    match read.unwrap_or_else(|error| Err(error.into())) {
        Ok(record) => record.map(|record| record.containerd),
        Err(error) => {
            tracing::warn!(%error, "reading which containerd this board used failed");
            None
        }
    }
}

/// Notes the choice, if it is not noted yet.
pub(crate) async fn save(config: &Config, choice: Choice) {
    if load(config).await == Some(choice) {
        return;
    }
    let path = config.record.clone();
    let write = move || atomicfile::write_json(&path, &Record { containerd: choice });
    let written = tokio::task::spawn_blocking(write).await;
    if let Err(error) = written.unwrap_or_else(|error| Err(error.into())) {
        tracing::warn!(%error, "recording which containerd this board uses failed, retrying at the next start");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEW: Traces = Traces {
        noted: None,
        has_own: false,
        has_containers: false,
    };

    fn noted(choice: Choice) -> Traces {
        Traces {
            noted: Some(choice),
            ..NEW
        }
    }

    #[test]
    fn a_board_waits_for_the_containerd_that_it_has_used() {
        let earlier_release = Traces {
            has_containers: true,
            ..NEW
        };
        let both_were_started = Traces {
            has_own: true,
            ..noted(Choice::Machine)
        };
        for traces in [noted(Choice::Machine), both_were_started, earlier_release] {
            assert_eq!(traces.decide(Machines::Silent), Decision::Await, "{traces:?}");
            assert_eq!(traces.decide(Machines::Unclear), Decision::Use, "{traces:?}");
        }
        for machines in [Machines::Silent, Machines::Used] {
            assert_eq!(noted(Choice::Own).decide(machines), Decision::Refuse);
        }
    }

    #[test]
    fn a_new_board_takes_the_one_that_runs_or_else_its_own() {
        assert_eq!(NEW.decide(Machines::Unclear), Decision::Use);
        assert_eq!(NEW.decide(Machines::Silent), Decision::Refuse);
    }

    #[test]
    fn of_an_earlier_releases_two_the_one_with_containers_counts() {
        let earlier_release = Traces {
            has_own: true,
            has_containers: true,
            ..NEW
        };
        for (machines, decision) in [
            (Machines::Used, Decision::Use),
            (Machines::Empty, Decision::Refuse),
            (Machines::Unclear, Decision::Try),
            (Machines::Silent, Decision::Refuse),
        ] {
            assert_eq!(earlier_release.decide(machines), decision);
        }
    }
}
