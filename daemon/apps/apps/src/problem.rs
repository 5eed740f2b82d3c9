//! What a check has to say about a source.

pub use management::compose::{Field, Problem, Severity};

pub(crate) fn has_error(problems: &[Problem]) -> bool {
    problems.iter().any(|problem| problem.severity == Severity::Error)
}
