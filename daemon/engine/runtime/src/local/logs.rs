//! One container's log.

use super::Local;
use exec::LogStream;
use model::errdefs;
use model::{LocalContainer, LogOptions};

impl Local {
    /// Lines of one container.
    ///
    /// # Errors
    /// If its lines are not kept.
    pub fn logs(&self, container: &LocalContainer, options: LogOptions) -> Result<LogStream, errdefs::Error> {
        let driver = container
            .task
            .spec
            .log_driver
            .as_ref()
            .and_then(|driver| driver.name.as_deref());
        if driver == Some("none") {
            return Err(errdefs::Error::Unimplemented(
                "configured logging driver does not support reading".to_owned(),
            ));
        }
        let place = (
            container.task.id.clone(),
            container.id.clone(),
            container.folders.0.clone(),
        );
        Ok(self.engine.logs.read_running(options, place))
    }
}
