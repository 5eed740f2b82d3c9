//! The notes for lookups that are still loading or have failed. Pure.
//!
//! A place shows such a note where the content belongs. If the place renders on without the answer, [`with_notes`] adds the note, so that
//! "not yet" never looks like "none".

use crate::lookups::Query;
use crate::view::{View, unavailable};
use management::diagnosis::readable;
use maud::{Html, html};
use model::errdefs::Error;
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Parts of the API's paths, with their content in the owner's words. The first match counts.
const SUBJECTS: [(&str, &str); 16] = [
    ("/files/", "the files"),
    ("/partitions/", "the files"),
    ("/bramble/alerts", "the alerts"),
    ("/bramble/applications", "the apps' data and backups"),
    ("/bramble/balance", "the proposed moves"),
    ("/bramble/devices", "the devices"),
    ("/bramble/disks", "the disks"),
    ("/bramble/history", "the history"),
    ("/bramble/shares", "the shares"),
    ("/bramble/stores", "the stores"),
    ("/bramble/ups", "the UPS"),
    ("/bramble/usage", "the usage"),
    ("/secrets", "the settings"),
    ("/swarm", "the settings"),
    ("/system/df", "the sizes"),
    ("/volumes", "the volumes"),
];

fn subject(query: &Query) -> &'static str {
    match query {
        Query::Api(path) | Query::Slow(path) => SUBJECTS
            .iter()
            .find(|(part, _)| path.contains(part))
            .map_or("the details", |(_, subject)| *subject),
        Query::Versions(_) => "the app's file",
        Query::Removed => "the removed apps",
        Query::Catalog(..) | Query::Ready(_) => "the catalog",
        Query::BackupSheet => "the key",
        Query::Snapshots(..) | Query::Folder(..) => "the backups",
        Query::Text(..) => "the file",
    }
}

/// The note for a lookup that has failed with this error, or else is loading.
pub(crate) fn note(query: &Query, error: Option<&Error>) -> Html {
    let subject = subject(query);
    match error.map(|error| readable(error.to_string(), error.reason())) {
        Some(cause) => unavailable(&format!("Could not load {subject}: {cause}")),
        None => html! { p.quiet.loading data-missing { "Loading " (subject) " …" } },
    }
}

/// True if an error means "none": the thing is gone, or this role or the leader's release does not have it.
pub(crate) fn is_absence(error: &Error) -> bool {
    matches!(error.status(), 403 | 404 | 501)
}

/// Renders a place, and begins its `main` with the notes that the place has left out.
pub(crate) fn with_notes(view: &View<'_>, render: impl FnOnce(&View<'_>) -> Html) -> Html {
    let notes = RefCell::new(BTreeSet::new());
    let ask = |query: Query| {
        let answer = (view.ask)(query.clone());
        let missing = match &answer {
            None => Some(note(&query, None)),
            Some(Err(error)) if !is_absence(error) => Some(note(&query, Some(error))),
            Some(_) => None,
        };
        notes.borrow_mut().extend(missing.map(Html::into_string));
        answer
    };
    let mut page = render(&View { ask: &ask, ..*view }).into_string();
    let mut notes = notes.take();
    // Without a leader all lookups fail, for the reason that the header gives.
    notes.retain(|note| view.state.silence.is_none() && !page.contains(note.as_str()));
    let start = page
        .find("<main")
        .and_then(|tag| Some(tag + page[tag..].find('>')? + 1));
    if let Some(start) = start.filter(|_| !notes.is_empty()) {
        let block =
            html! { div #pending { @for note in &notes { (Html::from_already_escaped(note.clone())) } } };
        page.insert_str(start, &block.into_string());
    }
    Html::from_already_escaped(page)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::ClusterState;
    use crate::lookups::Answer;
    use model::{AccessRole, Timestamp};

    /// A place that asks twice for the secrets.
    fn place(answer: Answer, shows_note: bool) -> String {
        let view = View {
            state: &ClusterState::default(),
            role: AccessRole::Admin,
            host: "home.local",
            port: 2378,
            zone: "UTC",
            now: Timestamp::UNIX_EPOCH,
            ask: &|_| answer.clone(),
        };
        let page = with_notes(&view, |view| {
            let count = view.secrets().unwrap_or_default().len();
            let note = view.secrets().err().filter(|_| shows_note);
            html! { main { (count) (note.unwrap_or_default()) } }
        });
        page.into_string()
    }

    #[test]
    fn a_missing_answer_is_noted_once_even_if_the_place_ignores_it() {
        let failure = Some(Err(Error::Unavailable("<busy>".to_owned())));
        for (answer, text) in [
            (None, "Loading the settings …"),
            (failure, "Could not load the settings: &lt;busy&gt;"),
        ] {
            for shows_note in [false, true] {
                let page = place(answer.clone(), shows_note);
                assert_eq!(page.matches(text).count(), 1, "{page}");
            }
        }
    }

    #[test]
    fn an_empty_answer_or_an_unknown_route_needs_no_note() {
        for answer in [Ok("[]".into()), Err(Error::NotFound("page not found".to_owned()))] {
            assert_eq!(place(Some(answer), false), "<main>0</main>");
        }
    }
}
