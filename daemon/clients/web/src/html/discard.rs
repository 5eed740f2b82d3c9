//! Buttons that discard data. Each is behind a question that says how much is lost, and none is the filled button.

use super::forms::Target;
use super::parts::fold;
use crate::boards::size;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::{LocalCopy, VolumeBackup};

impl Target<'_> {
    /// A closed question. `loss` says how much is lost: a size, or the time since which changes are. `fields` are the owner's choices.
    pub fn discard(self, id: &str, loss: &str, fields: Html, (act, label): (&str, &str)) -> Html {
        let form = self.question(
            &format!("{id}-form"),
            html! { p { (loss) } (fields) },
            (act, label),
        );
        fold(id, &format!("{label} …"), form)
    }

    /// The open question, for a fold or a place that the owner has chosen for this purpose.
    pub fn question(self, id: &str, content: Html, (act, label): (&str, &str)) -> Html {
        self.form(
            id,
            "fields",
            html! { (content) button.danger name="act" value=(act) { (label) } div data-result data-own {} },
        )
    }
}

/// The loss of a volume's files. `bytes`: their size, if a board has measured it. `backups`: the last backup at each place.
pub(super) fn amount(view: &View<'_>, bytes: Option<u64>, backups: [Option<&VolumeBackup>; 2]) -> String {
    let newest = backups.into_iter().flatten().max_by_key(|backup| backup.time);
    let saved = newest.map(|backup| backup.bytes).filter(|bytes| *bytes > 0);
    let files = bytes.or(saved).map_or_else(|| "all files".to_owned(), size);
    match newest {
        Some(backup) => format!(
            "{files}. No backup has the changes since {}.",
            view.time(backup.time)
        ),
        None => format!("{files}, without any backup."),
    }
}

/// A line for each local volume whose valid copy passes the filter.
pub(super) fn lost_volumes(view: &View<'_>, is_lost: &dyn Fn(&LocalCopy) -> bool) -> Html {
    let mut all = match view.call(api::local_volumes()) {
        Ok(all) => all,
        Err(note) => return note,
    };
    all.retain(|one| one.primary().is_some_and(|copy| copy.has_data() && is_lost(copy)));
    html! {
        @for one in &all {
            p { b { (view.volume_name(&one.name)) } ": " (amount(view, None, [one.last_backup.as_ref(), one.second_backup.as_ref()])) }
        }
    }
}
