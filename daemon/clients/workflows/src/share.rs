//! Shares in the words that the command and the page have in common.

use client::ApiClient;
use management::{ShareReport, ShareStatus, api};
use model::errdefs::Error;
use model::{ShareFaultKind, ShareProtocol, ShareTrial, size_in_words};
use std::collections::BTreeMap;

/// The shares that an app mounts.
///
/// # Errors
/// The API's error.
pub async fn of_app(api_client: &ApiClient, app: &str) -> Result<Vec<ShareStatus>, Error> {
    let mut all = match api_client.call(api::shares()).await {
        // A release without shares answers administrators with 404, and the other roles with 403.
        Err(error) if matches!(error.status(), 403 | 404) => Vec::new(),
        all => all?,
    };
    all.retain(|share| share.users.iter().any(|user| user == app));
    Ok(all)
}

/// `NFS` or `SMB`.
pub fn protocol(share: &ShareStatus) -> &'static str {
    match share.protocol {
        ShareProtocol::Nfs => "NFS",
        ShareProtocol::Smb => "SMB",
        ShareProtocol::Other => "other",
    }
}

/// A share's state in a few words. Boards watch only the shares that they need.
pub fn state(share: &ShareStatus) -> &'static str {
    match share.faults.values().map(|fault| fault.kind).min() {
        Some(ShareFaultKind::Away) => "server offline",
        Some(ShareFaultKind::Path) => "path not found",
        Some(ShareFaultKind::Access) => "access refused",
        Some(ShareFaultKind::Version | ShareFaultKind::Other) => "can't be mounted",
        None if share.has_backups => "has backups",
        None if share.users.is_empty() => "not in use",
        None => "in use",
    }
}

/// Each of a share's faults once, with its boards.
pub fn faults(share: &ShareStatus) -> Vec<String> {
    let mut boards: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (board, fault) in &share.faults {
        boards.entry(&fault.text).or_default().push(board);
    }
    let line = |(text, boards): (&str, Vec<&str>)| format!("On {}: {text}", boards.join(" and "));
    boards.into_iter().map(line).collect()
}

/// What one board has found.
pub fn outcome(trial: &ShareTrial) -> String {
    if let Some(fault) = &trial.fault {
        return format!("failed: {}", fault.text);
    }
    if let Some(reason) = &trial.skipped {
        return format!("not tried: {reason}");
    }
    let access = if trial.is_writable {
        "can read and write"
    } else {
        "can only read"
    };
    format!("{access}, {} free", size_in_words(trial.free_bytes))
}

/// What the owner should know of a share that boards can mount, as sentences.
pub fn hints(report: &ShareReport) -> Vec<String> {
    let is_mounted = |trial: &&ShareTrial| trial.fault.is_none() && trial.skipped.is_none();
    let mut mounted = report.trials.iter().filter(is_mounted);
    let is_meant = report.share.options.split(',').any(|option| option == "ro");
    let mut hints = Vec::new();

    if !is_meant && mounted.clone().any(|trial| !trial.is_writable) {
        let remedy = match report.share.protocol {
            ShareProtocol::Nfs => {
                "allow writing in the server's export. If the server replaces root (root_squash), its substitute must be allowed to \
                 write to the folder too"
            }
            ShareProtocol::Smb => "give the user write access on the server",
            ShareProtocol::Other => "allow writing on the server",
        };
        hints.push(format!(
            "Root can't write to the share. That is enough to play films and music. For apps that save files there, {remedy}."
        ));
    }

    if let Some(user) = mounted.find_map(|trial| trial.squashed_to) {
        hints.push(format!(
            "The server replaces root by the user {user} (root_squash), so apps can't change the owners of files. If an app fails at \
             chown, run it as the user that owns the folder, or export the folder with no_root_squash."
        ));
    }
    hints
}

/// The lines of a compose file that mount a share.
pub fn compose_example(name: &str) -> String {
    format!("services:\n  app:\n    volumes:\n      - {name}:/data\nvolumes:\n  {name}:\n    external: true")
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ShareFault;

    fn fault(kind: ShareFaultKind, text: &str) -> ShareFault {
        ShareFault {
            kind,
            text: text.to_owned(),
        }
    }

    #[test]
    fn hints_come_only_from_boards_that_have_mounted_the_share() {
        let hints_of = |options: &str, trial: ShareTrial| {
            let share = ShareStatus {
                options: options.to_owned(),
                ..ShareStatus::default()
            };
            hints(&ShareReport {
                share,
                trials: vec![trial],
            })
            .join(" ")
        };
        let read_only = ShareTrial::default;

        assert!(hints_of("", read_only()).starts_with("Root can't write"));
        assert_eq!(hints_of("vers=3,ro", read_only()), "");
        assert_eq!(
            hints_of(
                "",
                ShareTrial {
                    skipped: Some("offline".to_owned()),
                    ..read_only()
                }
            ),
            ""
        );
        assert_eq!(
            hints_of(
                "",
                ShareTrial {
                    fault: Some(ShareFault::default()),
                    ..read_only()
                }
            ),
            ""
        );
        assert_eq!(
            hints_of(
                "",
                ShareTrial {
                    is_writable: true,
                    ..read_only()
                }
            ),
            ""
        );

        let squashed = ShareTrial {
            is_writable: true,
            squashed_to: Some(65534),
            ..read_only()
        };
        assert!(hints_of("", squashed).starts_with("The server replaces root by the user 65534"));
    }

    #[test]
    fn a_fault_of_several_boards_is_told_once() {
        let away = fault(ShareFaultKind::Away, "nas does not answer");
        let all = [
            ("a", fault(ShareFaultKind::Access, "nas refuses")),
            ("b", away.clone()),
            ("c", away),
        ];
        let share = ShareStatus {
            faults: all.map(|(board, fault)| (board.to_owned(), fault)).into(),
            ..ShareStatus::default()
        };

        assert_eq!(
            faults(&share),
            ["On b and c: nas does not answer", "On a: nas refuses"]
        );
        assert_eq!(state(&share), "server offline");
    }
}
