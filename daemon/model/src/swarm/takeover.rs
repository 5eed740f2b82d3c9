//! A takeover by a standby, or by a manager without a quorum: whether it is possible, and what it would cost.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// What a takeover by this board would do now.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct TakeoverStatus {
    /// True if this board has a complete copy of the store.
    pub standby: bool,
    /// The host name of a standby's manager, or the names in `missing` as a phrase.
    pub manager: String,
    /// On a manager without a quorum: the host names of the managers that do not answer.
    pub missing: Vec<String>,
    /// The time of the manager's last message; absent if there was none since this board's daemon started.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub last_contact: Option<Timestamp>,
    /// The reason why a takeover is refused.
    pub refusal: Option<String>,
    /// True if the flag `force` overrides the refusal.
    pub forceable: bool,
    /// Sentences on what is or may be out of date on this board. A takeover needs the flag `accept-outdated` if there are any.
    pub outdated: Vec<String>,
    /// Replicated volumes that continue without the manager.
    pub volumes: Vec<String>,
    /// Volumes and folders that only the manager has. Their services wait for it.
    pub left_behind: Vec<String>,
}

impl TakeoverStatus {
    /// What the user has to confirm, as no board can check it.
    pub fn pledge(&self) -> String {
        if !self.missing.is_empty() {
            return format!(
                "{} must be switched off. Boards that are only cut off from this one keep running their apps, \
                 and the cluster later drops all that they have done meanwhile.",
                self.manager
            );
        }
        format!(
            "{0} must be switched off. If {0} is only cut off from this board, it keeps running, and the cluster drops all that {0} \
             has done since the last contact.",
            self.manager
        )
    }

    /// The reason why a takeover with these flags is refused.
    pub fn obstacle(&self, force: bool, accepts_outdated: bool) -> Option<String> {
        let refusal = self.refusal.clone().filter(|_| !(force && self.forceable));
        let is_unaccepted = !self.outdated.is_empty() && !accepts_outdated;
        let advice = "To take over all the same, set accept-outdated.";
        refusal.or_else(|| is_unaccepted.then(|| format!("{} {advice}", self.outdated.join(" "))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_flag_overrides_only_its_own_obstacle() {
        let mut status = TakeoverStatus {
            refusal: Some("It answers.".to_owned()),
            outdated: vec!["Old.".to_owned()],
            ..TakeoverStatus::default()
        };
        assert_eq!(status.obstacle(true, true).as_deref(), Some("It answers."));
        status.forceable = true;
        assert_eq!(status.obstacle(false, true).as_deref(), Some("It answers."));
        assert!(
            status
                .obstacle(true, false)
                .unwrap()
                .starts_with("Old. To take over")
        );
        assert_eq!(status.obstacle(true, true), None);
    }
}
