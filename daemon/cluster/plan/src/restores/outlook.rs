//! What a question has to say before files go: how many, and whether the action can be undone.

use super::RestoreInput;
use management::{OperationSpec, RestoreNotice, RestoreNoticeKind, RestorePlan};
use model::errdefs::{Error, Reason};
use model::{Contents, IntendedAction, LocalVolume, NodeId, Notice, SET_ASIDE_DAYS, VolumeOutlook, notice};

/// A question to the board that has a volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The volume.
    pub volume: String,
    /// The board; none for a replicated volume that is closed, and for a volume on a server.
    pub node: Option<NodeId>,
    /// True of a volume on a server.
    pub is_remote: bool,
    /// The action.
    pub action: IntendedAction,
}

/// The question about a volume; none if no board has the volume.
pub fn question(input: &RestoreInput, volume: &str, action: IntendedAction) -> Option<Question> {
    let local = input.local_volume(volume);
    let home = local.and_then(LocalVolume::home);
    let mut copies = local.into_iter().flat_map(|local| &local.copies);
    let is_remote = action == IntendedAction::FileChange
        && home.is_none()
        && copies.any(|copy| copy.contents == Contents::Remote);

    let node = match input.replicated_volume(volume) {
        Some(replicated) => replicated.writer.clone(),
        None if is_remote => None,
        None => Some(home?.node.clone()),
    };
    Some(Question {
        volume: volume.to_owned(),
        node,
        is_remote,
        action,
    })
}

/// The questions about the volumes whose files a plan replaces.
pub fn questions(input: &RestoreInput, plan: &RestorePlan) -> Vec<Question> {
    let mut replaced = Vec::new();
    for operation in plan.operations.iter().filter(|one| one.undoes().is_none()) {
        match operation {
            OperationSpec::Restore(spec) if spec.replace => {
                let saved = plan.snapshots.iter().find(|one| one.id == spec.snapshot);
                replaced.extend(saved.map(|saved| (&spec.volume, &spec.node, saved.timestamp())));
            }
            OperationSpec::RestoreApp(spec) => {
                replaced.extend(
                    spec.snapshots
                        .iter()
                        .map(|one| (&one.volume, &one.node, one.time)),
                );
            }
            _ => {}
        }
    }

    let ask = |(volume, node, time): (&String, &NodeId, _)| {
        let action = IntendedAction::Restore(time);
        let replicated = input.replicated_volume(volume);
        Question {
            volume: volume.clone(),
            node: replicated.map_or_else(|| Some(node.clone()), |replicated| replicated.writer.clone()),
            is_remote: false,
            action,
        }
    };
    replaced.into_iter().map(ask).collect()
}

/// The sentences for the boards' answers. A question without a board has no answer.
pub fn notices(answers: &[(Question, Option<Result<VolumeOutlook, Error>>)]) -> Vec<RestoreNotice> {
    let mut notices = Vec::new();
    let mut kept = Vec::new();

    for (question, answer) in answers {
        let name = &question.volume;
        if let Some(Ok(outlook)) = answer {
            notices.extend(count_notice(question, outlook));
        }

        let obstacle = match answer {
            Some(Ok(outlook)) => outlook.obstacle.as_deref(),
            Some(Err(error)) if error.is(Reason::UnknownRoute) => Some("its board runs an older release"),
            Some(Err(_)) => Some("its board does not answer"),
            None if question.is_remote => Some("its files are on a server"),
            None => Some("it is a replicated volume"),
        };
        match obstacle {
            Some(reason) => {
                let text = notice![
                    "No undo is possible for ",
                    Notice::volume(name),
                    ", as ",
                    reason,
                    "."
                ];
                notices.push(RestoreNotice::about(name, RestoreNoticeKind::NoUndo, text));
            }
            None => kept.push(name.clone()),
        }
    }

    if !kept.is_empty() {
        let subject = if kept.len() == answers.len() {
            "You can undo this".into()
        } else {
            notice!["For ", Notice::volumes(&kept), ", you can undo this"]
        };
        let text = subject.and(format!(" for {SET_ASIDE_DAYS} days, unless the room is needed."));
        notices.push(RestoreNotice::new(RestoreNoticeKind::SetAside, text));
    }
    notices
}

fn count_notice(question: &Question, outlook: &VolumeOutlook) -> Option<RestoreNotice> {
    let (count, verb) = match (outlook.files, outlook.has_more) {
        (0, false) => return None,
        (0, true) => ("An unknown number of files".to_owned(), "are"),
        (files, true) => (format!("More than {files} files"), "are"),
        (1, false) => ("1 file".to_owned(), "is"),
        (files, false) => (format!("{files} files"), "are"),
    };

    let fate = match question.action {
        IntendedAction::Restore(_) => format!(" {verb} newer than this backup, and will go."),
        IntendedAction::Removal | IntendedAction::FileChange => " will go.".to_owned(),
    };
    let text = notice![count, " in ", Notice::volume(&question.volume), fate];
    Some(RestoreNotice::about(
        &question.volume,
        RestoreNoticeKind::FilesGo,
        text,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_question_counts_the_files_and_names_each_volume_without_an_undo() {
        let answer = |volume: &str, answer| {
            let question = Question {
                is_remote: false,
                volume: volume.to_owned(),
                node: None,
                action: IntendedAction::Removal,
            };
            (question, answer)
        };
        let photos = VolumeOutlook {
            files: 3,
            ..VolumeOutlook::default()
        };

        let all = notices(&[
            answer("photos", Some(Ok(photos))),
            answer("db", None),
            answer("old", Some(Err(Error::unknown_route()))),
        ]);
        let texts: Vec<&str> = all.iter().map(|notice| notice.text.as_str()).collect();
        assert_eq!(
            texts,
            [
                "3 files in photos will go.",
                "No undo is possible for db, as it is a replicated volume.",
                "No undo is possible for old, as its board runs an older release.",
                "For photos, you can undo this for 7 days, unless the room is needed.",
            ]
        );
    }
}
