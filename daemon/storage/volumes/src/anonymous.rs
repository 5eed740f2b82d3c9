//! Names of anonymous volumes.

/// Names what belongs to one container alone: 64 hexadecimal digits, the same for the same place for ever.
pub fn anonymous_id(container: &str, target: &str) -> String {
    model::container_id(&format!("{container} {target}").as_str().into())
}
