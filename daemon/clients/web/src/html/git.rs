//! Adding an app from a Git repository, and the settings of such an app.

use super::add::ABOVE;
use super::file;
use super::forms::{Target, check_box, input};
use super::parts::{fold, head};
use crate::actions::compose::{KEEP, VARIABLE, keeps_volumes, starts};
use crate::form::Fields;
use crate::view::View;
use apps::{Check, Source};
use management::GitLink;
use maud::{Html, html};

const TO: &str = "/act/git";

pub(super) fn place() -> Html {
    let root = input("Certificate of the server's authority, in PEM", "root").kind("lines");
    let content = html! {
        (input("URL of the repository", "url").kind("url").example("https://git.example.org/ann/shop.git").required())
        (input("Branch", "branch").example("the default branch"))
        (input("Compose file, or its folder", "path").example("the top folder"))
        (input("Token, if the repository is private", "token").kind("password").hint("The right to read is enough."))
        (input("Name", "name").example("automatic"))
        (automatic(false))
        (fold("git-root", "A server with a private certificate …", html! { (root) }))
        div data-result data-own {}
        button.first name="act" value="check" { "Check" }
    };
    html! { (head("From Git", ABOVE, html! {})) (Target(TO, &[]).form("git", "fields", content)) }
}

fn automatic(is_ticked: bool) -> Html {
    html! {
        (check_box("Apply new commits automatically", "automatic", is_ticked))
        p.quiet { "Otherwise the cluster only tells of new commits. A commit with a risk always waits for you." }
    }
}

/// The result of a check. `current`: the source of the app's current version.
pub(crate) fn checked(check: &Check, current: Option<&Source>, warnings: &[String], form: &Fields) -> Html {
    // In a field, a value of the repository's `.env` would become an answer, which later commits can't change.
    let asked = check.variables.iter().filter(|one| {
        let is_missing =
            !one.is_set && (one.required || one.secret || !check.source.variables.contains_key(&one.name));
        is_missing || form.is_set(&format!("{VARIABLE}{}", one.name))
    });
    let asked: Vec<&str> = asked.map(|one| one.name.as_str()).collect();
    html! {
        @if !asked.is_empty() {
            fieldset.grid { legend { "Variables" } @for name in asked { (file::variable(&check.source, Some(check), form, name)) } }
        }
        div data-plan {
            @if starts(form) && check.is_ready() { p.note { "Nothing was applied, as you had not seen this plan. Read it, and apply again." } }
            @if let Some(base) = &check.source.base {
                (fold("git-file", &format!("The file of {}", base.title()), html! { pre.text { (check.source.file) } }))
            }
            @for warning in warnings { p.note { (warning) } }
            (file::findings(check))
            @if check.is_ready() {
                (file::changes(check, current))
                @if keeps_volumes(form) { input type="hidden" name=(KEEP) value="on"; }
                (file::buttons(check, current.is_some()))
            }
        }
    }
}

/// The repository's part of the app's form.
pub(super) fn settings(view: &View<'_>, followed: &GitLink) -> Html {
    html! {
        section.card #git-settings {
            h2 { "Git repository" }
            p { "Follows " (followed.settings.repository.to_string()) }
            p.quiet { "State: " (followed.summary()) }
            @if view.is_admin() {
                div.setting #field-automatic { (automatic(followed.settings.is_automatic)) }
                div.setting #field-token { (input("New token", "token").kind("password").hint("Leave it empty to keep the token.")) }
            }
        }
    }
}

pub(super) fn unfollow(app: &str) -> Html {
    let means = "The app keeps running with its present file. The cluster forgets the repository's token.";
    Target(TO, &[("name", app)]).confirm("unfollow", means, ("unfollow", "Stop following the repository"))
}
