//! The button for a condition's remedy: the action itself, or else a link to the place that has it.

use super::forms::Target;
use super::{backups, full, member, storage, whole_app};
use crate::place::link;
use crate::view::View;
use management::api;
use management::places::PlaceStatus;
use maud::{Html, html};
use model::{Condition, Remedy, RemedyAction as Action, Service, SubjectKind};

const LOSS_DISMISSED: &str = "The backups from before the loss expire as all others do. They may have the only copy of the missing files.";
const ROT_DISMISSED: &str = "Backups save these files as they are now. The backups with their earlier content expire as all others do.";

fn service<'a>(view: &View<'a>, condition: &Condition) -> Option<&'a Service> {
    view.state
        .services
        .iter()
        .find(|service| service.id.as_str() == condition.subject.id)
}

/// The app of a condition about a service or an app.
pub(super) fn app_of<'a>(view: &View<'a>, condition: &'a Condition) -> &'a str {
    service(view, condition).map_or(condition.subject.name.as_str(), Service::app)
}

/// True if the place of the condition's subject has this action among its own forms.
fn is_on_subjects_place(action: Action) -> bool {
    match action {
        Action::RemoveBoard
        | Action::ReplaceBoard
        | Action::ContinueApp
        | Action::RollBack
        | Action::InstallImage
        | Action::SettleUpdate
        | Action::RepeatRestore
        | Action::ProtectApp
        | Action::ChooseCopy
        | Action::EnlargeVolume
        | Action::SetUpBackups
        | Action::BackUp
        | Action::RestoreCluster => true,
        Action::TakeOver
        | Action::RepairBoard
        | Action::FreeSpace
        | Action::UseDisk
        | Action::ForgetDisk
        | Action::MoveVolumes
        | Action::AcceptData
        | Action::Balance
        | Action::ReadLog
        | Action::UpgradeApp
        | Action::AddSecondPlace
        | Action::ReleaseBackups
        | Action::SettleLoss
        | Action::RepairFiles
        | Action::InstallRelease
        | Action::SetAddress
        | Action::GetCertificates
        | Action::SetRoutesPassword
        | Action::TestAlerts
        | Action::Unknown => false,
    }
}

/// A place that shows a condition offers its remedy once. `is_at_subject`: the place is that of the condition's subject.
pub(super) fn button(view: &View<'_>, condition: &Condition, is_at_subject: bool) -> Html {
    let remedy = condition
        .remedy
        .as_ref()
        .filter(|remedy| !(is_at_subject && is_on_subjects_place(remedy.action)));
    let form = remedy
        .filter(|_| view.is_admin())
        .and_then(|remedy| form(view, condition, remedy));
    let way = || {
        remedy
            .and_then(|remedy| place_of_remedy(view, condition, remedy))
            .or_else(|| place_of_subject(view, condition).filter(|_| !is_at_subject))
    };
    form.unwrap_or_else(|| html! { @if let Some((link, label)) = way() { a.button href=(link) { (label) } } })
}

/// The ID of the remedy's element.
pub(super) fn id(condition: &Condition) -> String {
    let target = condition
        .remedy
        .as_ref()
        .map_or("", |remedy| remedy.target.as_str());
    format!(
        "remedy-{}-{}-{target}",
        condition.kind.as_str(),
        condition.subject.id
    )
}

fn form(view: &View<'_>, condition: &Condition, Remedy { action, target }: &Remedy) -> Option<Html> {
    let (subject, id) = (&condition.subject, &id(condition));
    let to = |kind: &str| format!("/act/{kind}/{}", subject.id);
    Some(match action {
        Action::Balance => balance(view, id)?,
        Action::FreeSpace | Action::MoveVolumes => full::remedies(view, condition, target, id),
        Action::RepairBoard => {
            let loss = "The board loses what this warning names, and fetches its other images again. All volumes stay.";
            Target(&to("nodes"), &[]).confirm(id, loss, ("repair", "Repair the board"))
        }
        Action::UseDisk => Target(&to("disks"), &[("disk", target)]).buttons(id, &[("use", "Use it again")]),
        Action::ForgetDisk => storage::forgetting(view, id, &subject.id, target),
        Action::ContinueApp => {
            let status = view.call(api::apps(Some(app_of(view, condition)))).ok()?.pop()?;
            (!status.lost_boards.is_empty()).then(|| whole_app::giving_up(view, &status, id))?
        }
        Action::RollBack => Target(&to("services"), &[]).buttons(id, &[("rollback", "Undo the last change")]),
        Action::InstallImage | Action::SettleUpdate => member::update(view, service(view, condition)?),
        Action::RepeatRestore => match view.app_status(target) {
            Ok(status) => whole_app::repeat_restore(view, &status?, id),
            Err(note) => note,
        },
        Action::AcceptData => accept_data(id, &subject.name, target),
        Action::ReleaseBackups => release(view, id, target),
        Action::SettleLoss => html! {
            a.button href=(link(&["backups", "volume", subject.name.as_str(), target.as_str()])) { "See the backup" }
            (Target(backups::TO, &[("volume", subject.name.as_str())]).confirm(id, LOSS_DISMISSED, ("dismiss-loss", "Dismiss")))
        },
        Action::RepairFiles => html! {
            @if !target.is_empty() {
                (Target(backups::TO, &[("volume", target)]).buttons(&format!("{id}-repair"), &[("repair", "Repair")]))
            }
            (Target(backups::TO, &[("volume", subject.name.as_str())]).confirm(id, ROT_DISMISSED, ("dismiss-rotten", "Dismiss")))
        },
        Action::BackUp => Target(backups::TO, &[("volume", target)]).buttons(id, &[("run", "Back up now")]),
        _ => return None,
    })
}

/// The choices for a volume that lacks the expected data. `node` is empty if the volume is gone.
fn accept_data(id: &str, volume: &str, node: &str) -> Html {
    let (question, action) = if node.is_empty() {
        (
            "Its apps start without their files. Any backups stay.",
            ("start-empty", "Start without the data"),
        )
    } else {
        (
            "Its apps start with the files that the board has now, which may be old. Any backups stay.",
            ("use", "Use these files"),
        )
    };
    html! {
        a.button href=(link(&["backups", "volume", volume])) { "See the backups" }
        (Target("/act/storage", &[("volume", volume), ("node", node)]).confirm(id, question, action))
    }
}

/// The question before the backups that a restore has passed over may expire.
fn release(view: &View<'_>, id: &str, volume: &str) -> Html {
    let held = match view.secrets() {
        Ok(secrets) => backups::settings(&secrets)
            .map(|labels| PlaceStatus::of_labels(labels).held)
            .unwrap_or_default(),
        Err(note) => return note,
    };
    let own = held
        .0
        .iter()
        .filter(|one| one.is_passed_over() && one.backup.volume == volume);
    let Some(newest) = own.map(|one| one.backup.time).max() else {
        return html! {};
    };
    let loss = format!(
        "The newer backups expire as all others do. Only they have the changes between the restored backup and {}.",
        view.time(newest)
    );
    Target(backups::TO, &[("volume", volume)]).confirm(id, &loss, ("release", "I don't need them"))
}

/// The form has the moves that the user saw.
fn balance(view: &View<'_>, id: &str) -> Option<Html> {
    let proposal = view.call(api::balance()).ok()?;
    let moves = proposal.awaiting_owner();
    let fields = html! {
        @for (at, one) in moves.iter().enumerate() {
            input type="hidden" name=(format!("move:{at:02}:{}", one.app)) value=(one.to_id.as_str());
            p { "Move " (one.to_string()) "." }
        }
        p.quiet { "An app runs while its files are copied, and stops briefly at the end." }
    };
    (!moves.is_empty()).then(|| Target("/act/balance", &[]).fields(id, fields, ("balance", "Move now")))
}

fn place_of_remedy(
    view: &View<'_>,
    condition: &Condition,
    remedy: &Remedy,
) -> Option<(String, &'static str)> {
    let (subject, app) = (&condition.subject, app_of(view, condition));
    let (place, label): (&[&str], _) = match remedy.action {
        Action::ReadLog => (&["apps", app, "log", &subject.id], "Read the log"),
        Action::UpgradeApp if view.may_deploy() => (&["apps", app, "versions"], "See the newer file …"),
        _ if !view.is_admin() => return None,
        Action::TakeOver => (&["boards", "takeover"], "Take over …"),
        Action::InstallRelease => (&["boards", "update"], "Update …"),
        Action::ProtectApp => (&["apps", app], "Protect …"),
        Action::ChooseCopy if !subject.name.starts_with('/') => {
            (&["storage", &subject.name], "Choose a copy …")
        }
        Action::EnlargeVolume => (&["storage", &subject.name], "Enlarge …"),
        Action::SetUpBackups => (&["backups"], "Set up backups"),
        Action::AddSecondPlace => (&["backups", "second"], "Add a second place"),
        Action::RestoreCluster => (&["backups"], "Restore that cluster …"),
        Action::SetAddress | Action::GetCertificates => (&["settings", "addresses"], "See the addresses"),
        Action::SetRoutesPassword => (&["settings", "devices"], "Set the password"),
        Action::TestAlerts => (&["settings", "alerts"], "See the alerts"),
        _ => return None,
    };
    Some((link(place), label))
}

fn place_of_subject(view: &View<'_>, condition: &Condition) -> Option<(String, &'static str)> {
    let subject = &condition.subject;
    Some(match subject.kind {
        SubjectKind::Volume if super::shares::is_about_shares(condition) => {
            (link(&["storage", &subject.name]), "See the share")
        }
        _ if super::shares::is_about_shares(condition) => (link(&["storage"]), "See the shares"),
        SubjectKind::Backups => (link(&["backups"]), "See the backups"),
        SubjectKind::Service | SubjectKind::App => (link(&["apps", app_of(view, condition)]), "See the app"),
        SubjectKind::Volume if !subject.name.starts_with('/') => {
            (link(&["storage", &subject.name]), "See the volume")
        }
        SubjectKind::Board if !subject.id.is_empty() && view.state.silence.is_none() => {
            (link(&["boards", &subject.id]), "See the board")
        }
        _ => return None,
    })
}
