//! Keeps a container's secrets out of what the board reports: errors quote its command line, and commands print what they like.

use super::Container;
use crate::probe::{self, Answer};
use crate::secrets;
use exec::Error;
use model::Redactor;
use std::time::Duration;

impl Container {
    pub async fn redactor(&self) -> Redactor {
        match self.spec() {
            Some(spec) => secrets::redactor(&self.engine.secrets, &self.files_folder(), spec).await,
            None => Redactor::default(),
        }
    }

    /// The error with placeholders in place of the secrets' values.
    pub(super) async fn redacted(&self, mut error: Error) -> Error {
        if let Error::Temporary(text) | Error::Fatal(text) | Error::Because(_, text) = &mut error {
            *text = self.redactor().await.redact(text);
        }
        error
    }

    /// Runs a short command in the container. Neither its output nor an error has a secret's value.
    ///
    /// # Errors
    /// Those of [`probe::run`].
    pub async fn probe(&self, args: &[String], limit: Duration) -> Result<Answer, Error> {
        let (client, watch, folder) = (&self.engine.client, self.hang_watch(), self.run_folder());
        match Box::pin(probe::run(client, watch, self.oom_score(), &folder, args, limit)).await {
            Ok(answer) if answer.output.is_empty() => Ok(answer),
            Ok(Answer { code, output }) => Ok(Answer {
                code,
                output: self.redactor().await.redact(&output),
            }),
            Err(error) => Err(self.redacted(error).await),
        }
    }
}
