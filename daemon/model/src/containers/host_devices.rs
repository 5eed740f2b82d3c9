//! Devices and processors of the board, as Docker's `HostConfig` names them.

use crate::Labels;
use serde::{Deserialize, Serialize};

/// A device of the board in a container.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DeviceMapping {
    /// Its path on the board.
    pub path_on_host: String,
    /// Its path in the container.
    pub path_in_container: String,
    /// Of `r`, `w` and `m` (make).
    pub cgroup_permissions: String,
}

/// Devices that a driver finds.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DeviceRequest {
    /// Such as `nvidia` or `cdi`.
    pub driver: String,
    /// The number of devices; -1: all.
    pub count: i64,
    /// Their ids.
    #[serde(rename = "DeviceIDs")]
    pub device_ids: Option<Vec<String>>,
    /// Capabilities that they need: one of these lists.
    pub capabilities: Option<Vec<Vec<String>>>,
    /// For the driver.
    pub options: Option<Labels>,
}

/// A disk's share.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct WeightDevice {
    /// Its path.
    pub path: String,
    /// 10 to 1000.
    pub weight: u16,
}

/// A disk's limit.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ThrottleDevice {
    /// Its path.
    pub path: String,
    /// Bytes, or operations, a second.
    pub rate: u64,
}

/// Devices that a container may use once it has made them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceRule {
    /// `a`, `b` or `c`.
    pub kind: char,
    /// All if absent.
    pub major: Option<i64>,
    /// All if absent.
    pub minor: Option<i64>,
    /// Of `r`, `w` and `m` (make).
    pub access: String,
}

/// Reads a device rule: `c 13:* rwm`. None if it is none.
pub fn device_rule(text: &str) -> Option<DeviceRule> {
    let mut words = text.split(' ');
    let (kind, numbers, access) = (words.next()?, words.next()?, words.next()?);
    let (major, minor) = numbers.split_once(':')?;
    let number = |text: &str| match text {
        "*" => Some(None),
        digits => digits.parse::<u32>().ok().map(|number| Some(number.into())),
    };
    let known = matches!(kind, "a" | "b" | "c")
        && (1..=3).contains(&access.len())
        && access.chars().all(|c| "rwm".contains(c))
        && words.next().is_none();
    known.then_some(DeviceRule {
        kind: kind.chars().next()?,
        major: number(major)?,
        minor: number(minor)?,
        access: access.to_owned(),
    })
}

/// Reads a list of processors, or of memory nodes: `0-2,4`. None if it is none.
pub fn cpu_list(text: &str) -> Option<std::collections::BTreeSet<u32>> {
    /// More than any board has.
    const MAX_PROCESSORS: u32 = 8192;
    let mut all = std::collections::BTreeSet::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let (first, last): (u32, u32) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
        if first > last || last >= MAX_PROCESSORS {
            return None;
        }
        all.extend(first..=last);
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_and_lists_are_read_as_docker_does() {
        let rule = device_rule("c 13:* rw").unwrap();
        assert_eq!((rule.kind, rule.major, rule.minor), ('c', Some(13), None));
        for wrong in ["c 13 rw", "x 1:1 r", "c 1:1 rx", "c 1:1", "c 1:1 r ", "c a:1 r"] {
            assert_eq!(device_rule(wrong), None, "{wrong}");
        }
        assert_eq!(
            cpu_list("0-2,4").unwrap().into_iter().collect::<Vec<_>>(),
            [0, 1, 2, 4]
        );
        for wrong in ["", "a", "3-1", "0-", "0-4000000000"] {
            assert_eq!(cpu_list(wrong), None, "{wrong}");
        }
    }
}
