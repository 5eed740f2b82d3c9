//! The removal of an app together with its volumes.

use super::forms::Target;
use super::parts::fold;
use super::{discard, volume};
use crate::names::Names;
use crate::view::View;
use ::apps::AppVolumes;
use management::api;
use maud::{Html, html};

/// The form, whose first step only lists the volumes.
pub(super) fn form(view: &View<'_>, app: &str) -> Html {
    let means = html! { p { "Removes the app, and deletes the volumes that only it uses. You see their names first." } (amounts(view, app).unwrap_or_else(|note| note)) };
    let form = Target("/act/apps", &[("name", app)]).question(
        "delete-data-form",
        means,
        ("list-volumes", "List the volumes"),
    );
    fold("delete-data", "Delete the app and its data …", form)
}

/// The size and the last backup of each of the app's volumes.
fn amounts(view: &View<'_>, app: &str) -> Result<Html, Html> {
    let status = view.call(api::apps(Some(app)))?.pop().unwrap_or_default();
    // Measuring reads the boards' disks, and a backup knows its size.
    let listed = match status.volumes.iter().any(|own| own.last_backup.is_none()) {
        true => volume::all(view).unwrap_or_default(),
        false => Vec::new(),
    };
    Ok(html! {
        @for (title, own) in status.titled_volumes().filter(|(_, own)| !own.name.starts_with('/')) {
            @let bytes = listed.iter().find(|one| one.volume.name == own.name).and_then(|one| one.bytes);
            p { b { (view.say(&title)) } ": " (discard::amount(view, bytes, [own.last_backup.as_ref(), own.second_backup.as_ref()])) }
        }
    })
}

/// The second step.
pub(crate) fn question(
    names: &Names,
    app: &str,
    volumes: &AppVolumes,
    outlook: &[management::RestoreNotice],
) -> Html {
    html! {
        div data-plan {
            @for sentence in volumes.consequences() { p.note { (names.say(&sentence)) } }
            (super::undo::outlook(names, outlook))
            input type="hidden" name="volumes" value=(volumes.own.join(" "));
            button.danger name="act" value="remove-with-volumes" { "Delete " (names.title(app)) " and its data" }
        }
    }
}
