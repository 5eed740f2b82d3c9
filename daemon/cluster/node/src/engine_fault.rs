//! The fault of an unresponsive containerd, which can neither start nor stop containers. The board gets no new tasks meanwhile; its own
//! tasks wait, and continue once containerd responds.

use appliance::conditions::{BoardConditions, Source};
use exec::{Error, Executor};
use model::{Condition, ConditionKind};
use std::convert::Infallible;
use std::time::Duration;

/// Between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Reports the fault for as long as the executor is not ready.
pub async fn follow(executor: &dyn Executor, conditions: &BoardConditions) -> Infallible {
    let mut failed_before = false;
    loop {
        let answer = executor.ready().await;
        conditions.set(Source::Containerd, fault(&answer, failed_before));
        failed_before = answer.is_err();
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// The fault to report. A single failed check does not count, as containerd may be restarting.
fn fault(answer: &Result<(), Error>, failed_before: bool) -> Option<Condition> {
    let error = answer.as_ref().err().filter(|_| failed_before);
    error.map(|error| {
        Condition::new(ConditionKind::Containerd, error.to_string())
            .advise("restart the board if this persists")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_containerd_that_is_restarting_is_no_fault_and_one_that_hangs_is() {
        let silent = Err(Error::Temporary("containerd does not answer".to_owned()));
        assert_eq!(fault(&silent, false), None);
        let text = fault(&silent, true).map(|fault| fault.message);
        assert_eq!(text.as_deref(), Some("containerd does not answer"));
        assert_eq!(fault(&Ok(()), true), None);
    }
}
