//! Volume options that give a name other files than it has.

use super::{Proposal, Written};
use crate::shares::{declared_by, other_user};
use management::{Consequence, ConsequenceKind, Verdict};

pub(super) fn consequences(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let of_mount = |(name, source, _)| {
        let mut had = change.before.members_of(change.app).flat_map(declared_by);
        if had.any(|(other, before, _)| other == name && before == source) {
            return None;
        }
        let without_login = || {
            let text = format!(
                "boards read no file of credentials, so volume {name} is mounted as a guest. Add it as a share instead (bramble share add \
                 {name} ADDRESS --user USER), and make the volume external"
            );
            model::ShareSource::has_credentials_file(&source).then_some((Verdict::Caution, text))
        };
        let (verdict, text) =
            judge(change, name, &model::ShareSource::address(&source)).or_else(without_login)?;
        Some(one.consequence(ConsequenceKind::ShareOptions, verdict, name, text))
    };
    declared_by(one.new).filter_map(of_mount).collect()
}

fn judge(change: &Proposal<'_>, name: &str, address: &str) -> Option<(Verdict, String)> {
    let Some(share) = change.before.share(name) else {
        let board = &change.before.local_volume(name)?.primary()?.board;
        let text = format!(
            "the options put volume {name} on {address}, but {board} has a volume of that name with files. Give the volume another name, \
             or copy the files to the server and remove them (docker volume rm {name})"
        );
        return Some((Verdict::Refusal, text));
    };

    let before = share.source.address();
    if before == address {
        return None;
    }
    Some(match other_user(change.before, name, change.app) {
        Some(other) => (
            Verdict::Refusal,
            format!(
                "the options put volume {name} on {address}, but {other} uses that share at {before}. Give the volume another name, or \
                 change the share for all: bramble share set {name} --address ADDRESS"
            ),
        ),
        None => (
            Verdict::Caution,
            format!("the share {name} changes from {before} to {address}. No files are copied"),
        ),
    })
}
