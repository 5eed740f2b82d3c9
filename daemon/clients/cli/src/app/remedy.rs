//! A program's failure as the command tells it: the diagnosis that the page shows too, and the command to try next.

use management::diagnosis::TaskRemedy;
use std::fmt;

/// A program that does not run.
#[derive(Debug)]
pub(super) struct ProgramFailure {
    /// What has happened, without a final period.
    pub cause: String,
    /// The next steps.
    pub advice: String,
}

impl ProgramFailure {
    /// `program` is the name by which `bramble app logs` finds the program.
    pub fn new(cause: &str, remedy: TaskRemedy, app: &str, program: &str) -> Self {
        let advice = match remedy {
            TaskRemedy::Image => "Correct the image in the compose file".to_owned(),
            TaskRemedy::Login => "Logins are on the web page, under Settings, Secrets".to_owned(),
            TaskRemedy::Settings => "Correct the compose file".to_owned(),
            TaskRemedy::Boards | TaskRemedy::Storage | TaskRemedy::Share => "See bramble status".to_owned(),
            TaskRemedy::Log => format!("See bramble app logs {app} {program}"),
        };

        // The program's output may be a part of the cause.
        let cause = cause.trim_end_matches('.').replace(char::is_control, " ");
        Self { cause, advice }
    }
}

impl fmt::Display for ProgramFailure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}. {}", self.cause, self.advice)
    }
}

impl std::error::Error for ProgramFailure {}
