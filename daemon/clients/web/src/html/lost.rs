//! A lost board or disk as one card: the gentle remedy first, and all that gives up data behind "It is gone for good".

use super::forms::Target;
use super::parts::fold;
use super::{departure, discard, storage, whole_app};
use crate::view::View;
use management::{AppStatus, api};
use maud::{Html, html};
use model::{Condition, ConditionKind, RemedyAction};

pub(super) const GONE: &str = "It is gone for good …";
const FORGOTTEN: &str = "The cluster forgets the board, and all containers and volumes that only it has. If the board returns, it does not \
     rejoin until you run docker swarm join on it.";
/// The most apps that a heading names.
const MAX_NAMED: usize = 4;

/// A lost board or disk, with the apps that wait for it.
pub(super) struct Lost<'a> {
    pub condition: &'a Condition,
    /// The disk's ID; none if the board is lost.
    disk: Option<&'a str>,
    /// The apps, or the note to show in their place.
    waiting: Result<Vec<AppStatus>, Html>,
}

impl<'a> Lost<'a> {
    /// None for other conditions, such as a restart for an update, or a disk that the owner has ejected.
    pub fn of(view: &View<'_>, condition: &'a Condition) -> Option<Self> {
        let remedy = condition.remedy.as_ref().filter(|_| condition.is_warning())?;
        let disk = match remedy.action {
            RemedyAction::RemoveBoard | RemedyAction::ReplaceBoard => None,
            RemedyAction::ForgetDisk => Some(remedy.target.as_str()),
            _ => return None,
        };
        let waiting = view.call(api::apps(None)).map(|mut all| {
            all.retain(|status| status.lost_boards.contains(&condition.subject.name));
            all
        });
        Some(Self {
            condition,
            disk,
            waiting,
        })
    }

    fn apps(&self) -> &[AppStatus] {
        self.waiting.as_deref().unwrap_or_default()
    }

    /// True if the other condition only says that one of these apps does not run.
    pub fn explains(&self, other: &Condition) -> bool {
        let mut services = self.apps().iter().flat_map(|status| &status.services);
        matches!(
            other.kind,
            ConditionKind::WaitsForData | ConditionKind::TasksFailing
        ) && services.any(|id| id.as_str() == other.subject.id)
    }

    /// The node that may be this board with a new card.
    fn successor(&self) -> Option<&str> {
        let remedy = self.condition.remedy.as_ref()?;
        (remedy.action == RemedyAction::ReplaceBoard).then_some(remedy.target.as_str())
    }

    pub fn heading(&self, view: &View<'_>) -> String {
        let board = &self.condition.subject.name;
        if self.successor().is_some() {
            return format!("{board} has a new card. Bring its apps back?");
        }

        let step = match self.disk {
            None => format!("Switch {board} on"),
            Some(_) => format!("Plug {board}'s disk back in"),
        };
        let titles: Vec<&str> = self
            .apps()
            .iter()
            .map(|status| view.title(&status.app.name))
            .collect();
        heading(&step, &titles)
    }

    /// The advice, and the fold. `has_removal` is false on the board's own place, which has that button.
    pub fn remedies(&self, view: &View<'_>, has_removal: bool) -> Html {
        let subject = &self.condition.subject;
        let id = format!("gone-{}{}", subject.id, self.disk.unwrap_or_default());
        if let Some(successor) = self.successor() {
            return html! {
                p.gentle { "If the old " (subject.name) " is only switched off, switch it on instead." }
                @if view.is_admin() { div.succession { (departure::for_new_card(view, &subject.id, &subject.name, successor)) } }
            };
        }

        let last_id = format!("give-up-{id}");
        let has_choices = has_removal || self.disk.is_some() || !self.apps().is_empty();
        let choices = || {
            html! {
                @if self.disk.is_none() && has_removal {
                    p { "Write a new card with the same name, and plug the board in: the cluster then offers to bring its apps back." }
                    div.buttons { a.button href=(departure::address(&subject.id)) { "Replace it by another board …" } }
                }
                @if let Err(note) = &self.waiting { (note) }
                @for status in self.apps() {
                    @let name = status.app.name.as_str();
                    div.stranded id=(format!("{name}-{id}")) {
                        h4 { (super::icon::app(view, name)) (view.title(name)) }
                        (whole_app::recovery(view, status, &format!("continue-{name}-{id}")))
                    }
                }
                @if let Some(disk) = self.disk { (storage::forgetting(view, &last_id, &subject.id, disk)) }
                @else if has_removal { (removal(view, &last_id, &subject.id, &subject.name)) }
            }
        };
        html! {
            p.gentle {
                @if self.disk.is_some() { "Check its cable and its power. Any board will do." } @else { "Check its power and its network cable." }
                @if !self.apps().is_empty() { " Once it is back, its apps start by themselves, with their data." }
            }
            @if view.is_admin() && has_choices && view.state.silence.is_none() { (fold(&id, GONE, choices())) }
        }
    }
}

fn heading(step: &str, apps: &[&str]) -> String {
    match apps {
        [] => step.to_owned(),
        [only] => format!("{step}: {only} waits for it"),
        [others @ .., last] if others.len() < MAX_NAMED => {
            format!("{step}: {} and {last} wait for it", others.join(", "))
        }
        _ => format!("{step}: {} apps wait for it", apps.len()),
    }
}

/// The question before a lost board is removed.
pub(super) fn removal(view: &View<'_>, id: &str, node: &str, board: &str) -> Html {
    let volumes = discard::lost_volumes(view, &|copy| copy.node.as_str() == node);
    Target(&format!("/act/nodes/{node}"), &[]).discard(
        id,
        FORGOTTEN,
        volumes,
        ("remove", &format!("Remove {board}")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::ClusterState;
    use crate::lookups::Query;
    use crate::view::tests::shown;
    use model::{AccessRole, Subject, SubjectKind};
    use serde_json::{Value, json};

    fn answer(query: &Query) -> Option<Value> {
        let volume = json!({ "Name": "rows", "IsLost": true, "LastBackup": model::VolumeBackup::default() });
        let app = |name: &str| json!({ "Name": name, "Services": [name], "LostBoards": ["home-1"], "Volumes": [volume] });
        (*query == Query::Api(api::apps(None).uri)).then(|| json!([app("family"), app("shop")]))
    }

    #[test]
    fn a_lost_board_is_one_card_with_continue_behind_a_question() {
        let of =
            |kind, subject, name: &str| Condition::new(kind, "").about(Subject::new(subject, name, name));
        let state = ClusterState {
            conditions: vec![
                of(ConditionKind::BoardDown, SubjectKind::Board, "home-1"),
                of(ConditionKind::WaitsForData, SubjectKind::Service, "family"),
                of(ConditionKind::TasksFailing, SubjectKind::Service, "shop"),
            ],
            ..ClusterState::default()
        };
        let page = shown(&state, AccessRole::Admin, "/apps", answer);
        assert_eq!(page.matches("row entry").count(), 1, "{page}");
        let (before, behind) = page.split_once(GONE).unwrap();
        assert!(
            before.contains("Switch home-1 on: family and shop wait for it"),
            "{page}"
        );
        assert_eq!(
            behind
                .matches(r#"class="danger" name="act" value="continue""#)
                .count(),
            2,
            "{page}"
        );
        assert!(!shown(&state, AccessRole::Deploy, "/apps", answer).contains(GONE));
    }

    #[test]
    fn a_heading_names_a_few_apps_and_counts_many() {
        assert_eq!(heading("On", &[]), "On");
        assert_eq!(heading("On", &["a"]), "On: a waits for it");
        assert_eq!(heading("On", &["a"; 5]), "On: 5 apps wait for it");
    }
}
