//! Docker's log drivers, and what boards do instead of those that they don't have.

/// Docker's drivers that send the output elsewhere, and the plugin that public compose files name.
const ELSEWHERE: [&str; 9] = [
    "awslogs", "etwlogs", "fluentd", "gcplogs", "gelf", "journald", "loki", "splunk", "syslog",
];

/// A log driver, by what a board does with the output of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogDriver {
    /// It is kept in files, as the driver's options say.
    Files,
    /// It isn't kept.
    Nothing,
    /// It is kept in files, as boards can't send it elsewhere. The driver's options have no effect.
    Elsewhere,
}

impl LogDriver {
    /// The driver of this name, if Docker has it, itself or by a plugin; files if the name is empty.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "" | "json-file" | "local" => Some(Self::Files),
            "none" => Some(Self::Nothing),
            other => ELSEWHERE.contains(&other).then_some(Self::Elsewhere),
        }
    }
}
