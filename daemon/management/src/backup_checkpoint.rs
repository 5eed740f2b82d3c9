//! The groups of volumes that a step has saved so far. After a restart the board repeats the step, and reports these groups without
//! running their apps' hooks or pausing them again. Pure.

use model::OperationId;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The volumes that were saved at one moment, each with the line that reports its snapshot.
pub type SavedGroup = BTreeMap<String, Value>;

/// The groups of one step whose snapshots are complete.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SavedGroups {
    operation: OperationId,
    step: u32,
    groups: Vec<SavedGroup>,
}

impl SavedGroups {
    /// Keeps the stored groups only for the same step: the leader numbers a step anew if volumes may have moved or been restored.
    pub fn resume(stored: Option<Self>, operation: &OperationId, step: u32) -> Self {
        let own = stored.filter(|stored| stored.operation == *operation && stored.step == step);
        Self {
            operation: operation.clone(),
            step,
            groups: own.map(|own| own.groups).unwrap_or_default(),
        }
    }

    /// Records a group.
    pub fn push(&mut self, group: SavedGroup) {
        self.groups.push(group);
    }

    /// The lines of these volumes, if all of them were saved at one moment.
    pub fn lines_of(&self, names: &[String]) -> Option<Vec<Value>> {
        let mut groups = self.groups.iter().rev();
        groups.find_map(|group| names.iter().map(|name| group.get(name).cloned()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_same_step_skips_volumes_that_were_saved_together() {
        let names = ["db", "photos", "wiki", "notes"].map(str::to_owned);
        let mut saved = SavedGroups::resume(None, &OperationId::from("tonight"), 1);
        for group in [&names[..2], &names[2..3]] {
            saved.push(group.iter().map(|name| (name.clone(), json!(name))).collect());
        }
        let lines = |operation: &str, step: u32, names: &[String]| {
            SavedGroups::resume(Some(saved.clone()), &OperationId::from(operation), step).lines_of(names)
        };
        assert_eq!(
            lines("tonight", 1, &names[..2]),
            Some(vec![json!("db"), json!("photos")])
        );
        assert_eq!(lines("tonight", 1, &names[..3]), None, "two moments");
        assert_eq!(lines("tonight", 1, &names[3..]), None, "not saved yet");
        assert_eq!(lines("tonight", 2, &names[..2]), None);
        assert_eq!(lines("tomorrow", 1, &names[..2]), None);
    }
}
