//! The id of a task's container. It follows from the task, so all nodes know it by themselves.

use crate::TaskId;

/// Digits of the short form, which Docker's users know containers by.
const SHORT: usize = 12;

/// A container's id: 64 hexadecimal digits as Docker's, the same for the same task for ever.
pub fn container_id(task: &TaskId) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, task.as_str().as_bytes());
    let digits = digest.as_ref().iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

/// The name of the anonymous volume that a container has at a path.
pub fn anonymous_volume_name(container: &str, target: &str) -> String {
    container_id(&format!("{container} {target}").as_str().into())
}

/// True if a name is the short form of some container's id: 12 hexadecimal digits.
pub fn is_short_id(name: &str) -> bool {
    name.len() == SHORT && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_64_hexadecimal_digits_for_ever() {
        let id = container_id(&"t".into());
        assert_eq!(
            id,
            "e3b98a4da31a127d4bde6e43033f66ba274cab0eb7eb1c70ec41402bf6273dd8"
        );
        assert!(is_short_id(&id[..12]) && !is_short_id(&id) && !is_short_id("kafka-1.home"));
    }
}
