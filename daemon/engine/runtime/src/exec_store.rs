//! Commands that users run in containers (`docker exec`), kept from their creation until some time after their exit.

use model::errdefs::Error;
use model::{LocalContainer, LocalExec};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of commands kept.
const MAX_EXECS: usize = 512;
/// How long a finished or never started command is kept.
const RETENTION: Duration = Duration::from_secs(300);

/// Commands in this board's containers, by their ids.
#[derive(Default)]
pub(crate) struct ExecStore(Mutex<HashMap<String, Arc<Exec>>>);

/// One command.
pub(crate) struct Exec {
    pub id: String,
    pub container: LocalContainer,
    pub wanted: LocalExec,
    state: Mutex<ExecState>,
}

/// The state of a command.
#[derive(Clone, Copy)]
pub(crate) struct ExecState {
    started: bool,
    pub pid: u32,
    pub exit_code: Option<i64>,
    /// The time of its creation, or of its end.
    touched: Instant,
}

impl ExecState {
    pub fn running(&self) -> bool {
        self.started && self.exit_code.is_none()
    }
}

impl ExecStore {
    /// Lists the ids of those that run in a container now.
    pub fn running(&self, container: &str) -> Vec<String> {
        let all = self.0.lock();
        let runs = |exec: &&Arc<Exec>| exec.container.id == container && exec.state().running();
        let mut ids: Vec<String> = all.values().filter(runs).map(|exec| exec.id.clone()).collect();
        ids.sort();
        ids
    }

    /// Removes those of a container that is gone.
    pub fn forget(&self, container: &str) {
        self.0.lock().retain(|_, exec| exec.container.id != container);
    }

    /// Finds one.
    ///
    /// # Errors
    /// [`Error::NotFound`]
    pub fn find(&self, id: &str) -> Result<Arc<Exec>, Error> {
        let found = self.0.lock().get(id).cloned();
        found.ok_or_else(|| Error::NotFound(format!("No such exec instance: {id}")))
    }

    /// Adds a command. At the limit, evicts the oldest one that is not running.
    ///
    /// # Errors
    /// [`Error::Conflict`] if all of them run.
    pub fn add(&self, exec: Exec) -> Result<(), Error> {
        let mut all = self.0.lock();
        all.retain(|_, exec| exec.state().running() || exec.state.lock().touched.elapsed() < RETENTION);
        if all.len() >= MAX_EXECS {
            let oldest = all
                .values()
                .filter(|exec| !exec.state().running())
                .min_by_key(|exec| exec.state.lock().touched);
            let oldest = oldest.map(|exec| exec.id.clone());
            let full = || {
                Error::Conflict(format!(
                    "this board has reached its limit of {MAX_EXECS} running exec commands"
                ))
            };
            all.remove(&oldest.ok_or_else(full)?);
        }
        all.insert(exec.id.clone(), Arc::new(exec));
        Ok(())
    }
}

impl Exec {
    pub fn new(id: String, container: LocalContainer, wanted: LocalExec) -> Self {
        let state = Mutex::new(ExecState {
            started: false,
            pid: 0,
            exit_code: None,
            touched: Instant::now(),
        });
        Self {
            id,
            container,
            wanted,
            state,
        }
    }

    pub fn state(&self) -> ExecState {
        *self.state.lock()
    }

    /// Marks it as started, which happens once.
    ///
    /// # Errors
    /// [`Error::Conflict`] if it was started before.
    pub fn start(&self) -> Result<(), Error> {
        let mut state = self.state.lock();
        let id = &self.id;
        match (state.started, state.exit_code) {
            (_, Some(_)) => Err(Error::Conflict(format!("exec command {id} has already run"))),
            (true, None) => Err(Error::Conflict(format!("exec command {id} is already running"))),
            (false, None) => {
                state.started = true;
                Ok(())
            }
        }
    }

    /// Notes its process.
    pub fn set_pid(&self, pid: u32) {
        self.state.lock().pid = pid;
    }

    /// Notes its end.
    pub fn end(&self, exit_code: i64) {
        let mut state = self.state.lock();
        state.exit_code = Some(exit_code);
        state.touched = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exec(number: usize) -> Exec {
        Exec::new(
            number.to_string(),
            LocalContainer::default(),
            LocalExec::default(),
        )
    }

    #[tokio::test(start_paused = true)]
    async fn commands_are_bounded_and_forgotten() {
        let execs = ExecStore::default();
        for number in 0..MAX_EXECS + 5 {
            tokio::time::advance(Duration::from_millis(1)).await;
            execs.add(exec(number)).unwrap();
        }
        assert_eq!(execs.0.lock().len(), MAX_EXECS);
        assert!(execs.find("0").is_err());
        let first = execs.find("5").unwrap();
        first.start().unwrap();
        assert!(matches!(first.start(), Err(Error::Conflict(_))));
        tokio::time::advance(RETENTION).await;
        execs.add(exec(9999)).unwrap();
        // Only the one that runs and the new one.
        assert_eq!(execs.0.lock().len(), 2);
        first.end(3);
        assert!(matches!(first.start(), Err(Error::Conflict(_))));
        assert!(!first.state().running());
    }
}
