//! Service labels that describe a program's needs: its size, whether its app needs it, and the hours of its timers.
//!
//! Their prefix is not `bramble.`, because the catalog's files carry them, and earlier releases refuse an unknown label with that prefix.

use crate::{UpdateWindow, bytes};
use model::Labels;

/// The memory that a task is expected to need until it has been measured.
pub const MEMORY_LABEL: &str = "com.bramble.memory";
/// The app works without the service, which is installed without replicas if the boards lack the memory.
pub const OPTIONAL_LABEL: &str = "com.bramble.optional";
/// The hours in which the service's app does not sleep.
pub const AWAKE_LABEL: &str = "com.bramble.awake";

/// The bytes of [`MEMORY_LABEL`].
pub fn estimated_memory(labels: &Labels) -> Option<u64> {
    bytes(labels.get(MEMORY_LABEL)?.trim()).filter(|size| *size > 0)
}

/// The value of [`OPTIONAL_LABEL`].
pub fn is_optional(labels: &Labels) -> bool {
    labels
        .get(OPTIONAL_LABEL)
        .is_some_and(|value| value.trim() == "true")
}

/// The first label with an invalid value, and its problem.
pub(crate) fn invalid(labels: &Labels) -> Option<(&'static str, String)> {
    if let Some(value) = labels.get(MEMORY_LABEL)
        && estimated_memory(labels).is_none()
    {
        return Some((
            MEMORY_LABEL,
            format!("invalid size {value}: expected a size such as 512M"),
        ));
    }
    if let Some(value) = labels.get(OPTIONAL_LABEL)
        && value.trim().parse::<bool>().is_err()
    {
        return Some((OPTIONAL_LABEL, format!("{value} is neither true nor false")));
    }

    let problem = UpdateWindow::parse(labels.get(AWAKE_LABEL)?).err()?;
    Some((AWAKE_LABEL, problem))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_values_are_named() {
        for (label, good, bad) in [
            (MEMORY_LABEL, "1.5G", "much"),
            (MEMORY_LABEL, "64M", "0"),
            (OPTIONAL_LABEL, "false", "yes"),
            (AWAKE_LABEL, "23:50-01:00 Europe/Berlin", "at night"),
        ] {
            let check = |value: &str| invalid(&Labels::from([(label.to_owned(), value.to_owned())]));
            assert_eq!(check(good), None);
            assert_eq!(check(bad).map(|(name, _)| name), Some(label));
        }
    }
}
