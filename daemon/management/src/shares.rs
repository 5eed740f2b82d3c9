//! Shares as users see them.

use model::errdefs::Reason;
use model::{ShareFault, ShareFaultKind, ShareProtocol, ShareTrial};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A share, without its password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareStatus {
    /// Its name, which is that of a volume.
    pub name: String,
    /// Its protocol.
    pub protocol: ShareProtocol,
    /// Its server and path.
    pub address: String,
    /// The user of an SMB share.
    pub user: Option<String>,
    /// True if the cluster keeps a password for it.
    pub has_password: bool,
    /// Its mount options.
    pub options: String,
    /// The apps and containers that mount it.
    pub users: Vec<String>,
    /// True if it has a place of backups.
    pub has_backups: bool,
    /// The boards that need it and can't use it, by their names.
    pub faults: BTreeMap<String, ShareFault>,
}

/// The outcome of trying a share from every board.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ShareReport {
    /// The share as it was tried.
    pub share: ShareStatus,
    /// One trial for each board, by name.
    pub trials: Vec<ShareTrial>,
}

impl ShareReport {
    /// The part of the owner's wish that the first fault points at, for the error of a refusal.
    pub fn reason(&self) -> Option<Reason> {
        let fault = self.trials.iter().find_map(|trial| trial.fault.as_ref())?;
        Some(match fault.kind {
            ShareFaultKind::Away => Reason::InvalidUrl,
            ShareFaultKind::Path => Reason::InvalidPath,
            ShareFaultKind::Access => Reason::LoginRefused,
            ShareFaultKind::Version | ShareFaultKind::Other => Reason::InvalidMount,
        })
    }

    /// The reason against the share: each fault with its boards. None if some board has mounted it, and none has failed.
    pub fn refusal(&self) -> Option<String> {
        let mut boards: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for trial in &self.trials {
            if let Some(fault) = &trial.fault {
                boards.entry(&fault.text).or_default().push(&trial.board);
            }
        }
        if boards.is_empty() {
            let is_untried = self.trials.iter().all(|trial| trial.skipped.is_some());
            return is_untried.then(|| "no board could try it".to_owned());
        }

        let line = |(text, boards): (&str, Vec<&str>)| {
            if boards.len() == self.trials.len() {
                text.to_owned()
            } else {
                format!("on {}, {text}", boards.join(" and "))
            }
        };
        Some(boards.into_iter().map(line).collect::<Vec<_>>().join("; "))
    }
}
