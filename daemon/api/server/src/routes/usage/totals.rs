//! The totals of `GET /system/df`, which clients compute themselves before API 1.52. Pure.

use serde_json::{Value, json};

/// What one object counts for.
struct Usage {
    is_active: bool,
    bytes: u64,
    /// The bytes that the object's removal would free.
    own_bytes: u64,
}

type Measure = fn(&Value) -> Usage;

/// The list of each kind, the field of its totals, and the measure of an object.
const KINDS: [(&str, &str, Measure); 4] = [
    ("Images", "ImageUsage", image),
    ("Containers", "ContainerUsage", container),
    ("Volumes", "VolumeUsage", volume),
    ("BuildCache", "BuildCacheUsage", cache_record),
];

/// An unknown size is -1, and counts as nothing.
fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or(0)
}

fn unshared(is_active: bool, bytes: u64) -> Usage {
    Usage {
        is_active,
        bytes,
        own_bytes: bytes,
    }
}

fn image(line: &Value) -> Usage {
    let bytes = number(&line["Size"]);
    Usage {
        is_active: number(&line["Containers"]) > 0,
        bytes,
        own_bytes: bytes.saturating_sub(number(&line["SharedSize"])),
    }
}

fn container(line: &Value) -> Usage {
    let is_active = matches!(line["State"].as_str(), Some("running" | "paused" | "restarting"));
    unshared(is_active, number(&line["SizeRw"]))
}

fn volume(line: &Value) -> Usage {
    unshared(
        line["UsageData"]["RefCount"] != 0,
        number(&line["UsageData"]["Size"]),
    )
}

fn cache_record(line: &Value) -> Usage {
    let bytes = number(&line["Size"]);
    Usage {
        is_active: line["InUse"] == true,
        bytes,
        own_bytes: if line["Shared"] == true { 0 } else { bytes },
    }
}

/// Adds the totals of each list in an answer. With `verbose` a list moves into its totals.
pub(super) fn add(shown: &mut Value, verbose: bool) {
    for (list, field, measure) in KINDS {
        let Some(lines) = shown[list].as_array() else {
            continue;
        };
        let all: Vec<Usage> = lines.iter().map(measure).collect();
        let unused = all.iter().filter(|one| !one.is_active);
        let total = match list {
            "Images" => number(&shown["LayersSize"]),
            _ => all.iter().map(|one| one.bytes).fold(0, u64::saturating_add),
        };
        shown[field] = json!({
            "TotalCount": all.len(),
            "ActiveCount": all.len() - unused.clone().count(),
            "TotalSize": total,
            "Reclaimable": unused.map(|one| one.own_bytes).fold(0, u64::saturating_add),
        });
        if verbose {
            shown[field]["Items"] = shown[list].take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_bytes_of_unused_objects_can_be_reclaimed() {
        let mut shown = json!({
            "LayersSize": 100,
            "Images": [{ "Size": 70, "SharedSize": 20, "Containers": 1 }, { "Size": 50, "SharedSize": 20, "Containers": 0 }],
            "Volumes": [{ "UsageData": { "Size": 9, "RefCount": 0 } }, { "UsageData": { "Size": -1, "RefCount": -1 } }],
            "Containers": null,
        });
        add(&mut shown, false);
        let totals =
            |size, free| json!({ "TotalCount": 2, "ActiveCount": 1, "TotalSize": size, "Reclaimable": free });
        assert_eq!(
            (&shown["ImageUsage"], &shown["VolumeUsage"]),
            (&totals(100, 30), &totals(9, 9))
        );
        assert!(shown["ContainerUsage"].is_null() && shown["Images"].is_array());
        add(&mut shown, true);
        assert!(shown["ImageUsage"]["Items"].is_array() && shown["Images"].is_null());
    }
}
