//! A new image on old data. A service without data counts too, as a web app or a job migrates the database beside it.

use super::existing_data::data_of;
use super::{Proposal, Review, Written};
use management::{ConsequenceKind, Verdict};
use model::{BackupPlace, Notice, Reference, Service, Timestamp, UpdateState, first_names, notice};
use rand::Rng;
use spec::{LabelOptions, UpdateBackup};
use std::collections::BTreeSet;

const SET_UP: &str = "set backups up with bramble backup init";

/// An image that the data has not met, or may not have met.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Novelty {
    Certain,
    /// Nothing records the image that has written the data.
    Possible,
}

/// Adds a consequence for each new image. Those with the verdict `Update` await [`add_protection`].
pub(super) fn add<'a>(change: &Proposal<'a>, written: &[Written<'a>], review: &mut Review) {
    let data = old_data(change, written);
    if data.is_empty() {
        return;
    }
    for one in written
        .iter()
        .filter(|one| one.old.is_some() || !is_single_command(one.new))
    {
        let Some(novelty) = novelty(change, one) else {
            continue;
        };
        let image = one.new.spec.image();
        let tag = image.split_once('@').map_or(image, |(tag, _)| tag);
        let risk = match novelty {
            Novelty::Certain => notice![
                format!("the new image {tag} may migrate the data in "),
                Notice::volumes(&data)
            ],
            Novelty::Possible => notice![
                "the data in ",
                Notice::volumes(&data),
                " may be of another image than ",
                tag
            ],
        };
        let (verdict, text) = match obstacle(change, one, novelty) {
            None => (Verdict::Update, risk),
            Some(reason) => (
                Verdict::Caution,
                risk.and(format!(", and no backup is made first: {reason}")),
            ),
        };
        review.is_update |= verdict == Verdict::Update;
        review
            .consequences
            .push(one.consequence(ConsequenceKind::NewImage, verdict, tag, text));
    }
}

/// True of a container that runs a command once, in place of its image's program.
fn is_single_command(member: &Service) -> bool {
    let container = member.spec.task_template.container_spec.iter();
    let mut words = container.flat_map(|container| container.command.iter().chain(&container.args).flatten());
    member.standalone.is_some() && !super::data::keeps_running(member) && words.next().is_some()
}

/// True of `docker service rollback`, unless it undoes a rollback. As an update, it would make the migrated data the last backup, and return
/// to the unwanted image before the user could restore the earlier data.
fn undoes_update(one: &Written<'_>) -> bool {
    let is_rolled_back = |service: &Service| {
        matches!(
            service.update_status.as_ref().map(|status| status.state),
            Some(UpdateState::RollbackStarted | UpdateState::RollbackPaused | UpdateState::RollbackCompleted)
        )
    };
    is_rolled_back(one.new) && !one.old.is_some_and(is_rolled_back)
}

/// The reason why a change by Docker's routes keeps Swarm's behaviour.
fn obstacle(change: &Proposal<'_>, one: &Written<'_>, novelty: Novelty) -> Option<&'static str> {
    let new = one.new;
    if change.provenance().is_some() {
        None
    } else if new.standalone.is_some() {
        Some("containers get none, unlike the services of bramble app deploy")
    } else if LabelOptions::checked(&new.spec.labels).update.backup == UpdateBackup::Nothing {
        Some("the service has the label bramble.update.backup=none")
    } else if change.before.backup_place(BackupPlace::First).is_none() {
        Some(SET_UP)
    } else if undoes_update(one) {
        Some(
            "a rollback starts at once. If that image can't read the data, restore the backup from before the update",
        )
    } else {
        (novelty == Novelty::Possible).then_some("the image of the removed service was not recorded")
    }
}

/// Says what the update saves. Data without a backup makes it a caution, unless the user has waived the backup.
pub(super) fn add_protection(change: &Proposal<'_>, review: &mut Review, now: Timestamp, rng: &mut impl Rng) {
    if !review.is_update {
        return;
    }
    let found = crate::protection(change.before, change.after, change.reports, change.app, now, rng);
    let is_waived = found.saved.is_empty() && found.unsaved.is_empty() && !found.waived.is_empty();
    let (verdict, ending) = if let Some(reason) = &found.obstacle {
        (Verdict::Caution, format!("and no backup is made first: {reason}"))
    } else if change.skips_backup || is_waived {
        (
            Verdict::Update,
            "so the change runs as an update, without a backup as asked".to_owned(),
        )
    } else if !found.has_backups {
        (Verdict::Caution, format!("and no backup is made first: {SET_UP}"))
    } else if !found.unsaved.is_empty() {
        (
            Verdict::Caution,
            format!(
                "and the backup before the update leaves out {}",
                first_names(&found.unsaved)
            ),
        )
    } else {
        (
            Verdict::Update,
            "so the change runs as an update: pull, back up, watch, and go back on failure".to_owned(),
        )
    };
    for one in review
        .consequences
        .iter_mut()
        .filter(|one| one.verdict == Verdict::Update)
    {
        (one.verdict, one.text) = (verdict, format!("{}, {ending}", one.text));
    }
}

/// The volumes and folders that the app writes to afterwards, and that have been written before.
fn old_data(change: &Proposal<'_>, written: &[Written<'_>]) -> Vec<String> {
    let mut known: BTreeSet<String> = change.before.members_of(change.app).flat_map(data_of).collect();
    known.extend(written.iter().filter_map(|one| one.old).flat_map(data_of));
    let used: BTreeSet<String> = change.after.members_of(change.app).flat_map(data_of).collect();
    used.into_iter()
        .filter(|source| known.contains(source) || change.has_files(source))
        .collect()
}

fn novelty<'a>(change: &Proposal<'a>, one: &Written<'a>) -> Option<Novelty> {
    let predecessor = change.predecessor(one);
    if predecessor.is_some_and(|old| !has_same_image(old, one.new)) {
        return Some(Novelty::Certain);
    }
    let image = Reference::lenient(one.new.spec.image());
    if predecessor.is_none() && is_new_to_app(change, one.new, &image) {
        return Some(Novelty::Certain);
    }
    let had = predecessor.map(data_of).unwrap_or_default();
    let mut found = None;
    for source in data_of(one.new)
        .difference(&had)
        .filter(|source| change.has_files(source))
    {
        let known = images_of(change, source);
        if known.iter().any(|other| is_same_release(other, &image)) {
            continue;
        }
        // Programs share volumes, and containers come to look at them. Only the removal of the writer makes any image its successor.
        let succeeds = one.new.standalone.is_none() && change.is_left_behind(source);
        if known
            .iter()
            .any(|other| succeeds || is_same_program(other, &image))
        {
            return Some(Novelty::Certain);
        }
        found = found.or(succeeds.then_some(Novelty::Possible));
    }
    found
}

/// True if an added service brings another release of one of the app's programs, or a program that may change the app's data.
fn is_new_to_app(change: &Proposal<'_>, new: &Service, image: &Reference) -> bool {
    let members: Vec<&Service> = change.before.members_of(change.app).collect();
    let mut known: Vec<Reference> = members
        .iter()
        .map(|member| Reference::lenient(member.spec.image()))
        .collect();
    if !known.iter().any(|other| is_same_program(other, image)) {
        known.extend(
            change
                .remembered_images()
                .iter()
                .map(|kept| Reference::lenient(&kept.image)),
        );
    }
    if known.iter().any(|other| is_same_release(other, image)) {
        return false;
    }
    let own = data_of(new);
    // A second database has files of its own.
    if !new.spec.is_job() && !own.is_empty() && !own.iter().any(|source| change.has_files(source)) {
        return false;
    }
    let is_affected = |member: &&Service| {
        new.spec.is_job() || change.after.service(&member.id).is_none() || !data_of(member).is_disjoint(&own)
    };
    // The docker command creates a new stack one service at a time, which would look the same.
    known.iter().any(|other| is_same_program(other, image))
        || change.provenance().is_some() && members.iter().any(is_affected)
}

/// The images that write to a volume or folder, or else those that have written to it.
fn images_of(change: &Proposal<'_>, source: &str) -> Vec<Reference> {
    let mut writers = change.writers(source);
    writers.retain(|writer| writer.app() == change.app || !change.is_shared_folder(source));
    let is_idle = writers.iter().all(|writer| writer.standalone.is_some());
    let remembered = change.remembered_images().iter();
    let remembered = remembered.filter(|kept| is_idle && kept.data.iter().any(|data| data == source));
    let current = writers.iter().map(|writer| writer.spec.image());
    current
        .chain(remembered.map(|kept| kept.image.as_str()))
        .map(Reference::lenient)
        .collect()
}

fn is_same_program(one: &Reference, other: &Reference) -> bool {
    one.registry == other.registry && one.repository == other.repository
}

/// Compares the digests, or the tags if a digest is missing.
fn is_same_release(one: &Reference, other: &Reference) -> bool {
    match (&one.digest, &other.digest) {
        (Some(first), Some(second)) => first == second,
        _ => {
            is_same_program(one, other)
                && one.tag.as_deref().unwrap_or("latest") == other.tag.as_deref().unwrap_or("latest")
        }
    }
}

/// A tag that gains or loses its digest may name another image. A container has its image's ID instead.
fn has_same_image(old: &Service, new: &Service) -> bool {
    let ids = [old, new].map(|member| Some(&member.standalone.as_ref()?.image.as_ref()?.id));
    let [one, other] = [old, new].map(|member| Reference::lenient(member.spec.image()));
    match ids {
        [Some(first), Some(second)] if !first.is_empty() && !second.is_empty() => first == second,
        _ => one.digest.is_some() == other.digest.is_some() && is_same_release(&one, &other),
    }
}
