//! The form with the settings of all of an app's services.

use super::forms::{Target, check_box, input, select};
use super::parts::fold;
use crate::app::{App, Object};
use crate::app_settings::{Setting, variables};
use crate::port_notes::reach_label;
use crate::view::View;
use management::GitLink;
use maud::{Html, ToHtml as _, html};
use model::{Service, ServiceSpec};

const SIGN_IN: [(&str, &str); 3] = [
    ("", "Never"),
    ("internet", "Only from the internet"),
    ("true", "Always"),
];
const UPDATES: [(&str, &str); 3] = [
    ("", "Do nothing"),
    ("notify", "Tell me"),
    ("auto", "Back up, install, and roll back on failure"),
];

/// Empty for an app that has only containers.
pub(super) fn form(view: &View<'_>, app: &App<'_>, followed: Option<&GitLink>) -> Html {
    let services = app.members.iter().filter_map(|member| match member.object {
        Object::Service(service) => Some(service),
        Object::Container(_) => None,
    });
    let mut services: Vec<&Service> = services.collect();
    if services.is_empty() {
        return html! {};
    }
    // The service that people open comes before its database.
    services
        .sort_by_key(|one| !one.spec.labels.contains_key(spec::ROUTE_LABEL) && one.spec.ports().is_empty());
    let content = html! {
        @for service in services { (card(view, service)) }
        @if let Some(followed) = followed { (super::git::settings(view, followed)) }
        div #settings-result data-result data-own {}
        div #save-bar {
            p #unsaved role="status" data-own {}
            button.first name="act" value="save-settings" { "Save" }
            button type="reset" { "Discard" }
        }
    };
    Target("/act/app", &[("name", app.name)]).form("app-settings", "tracked", content)
}

fn card(view: &View<'_>, service: &Service) -> Html {
    let spec = &service.spec;
    let is_shown = |setting: &Setting| match setting {
        Setting::Reach => view.is_admin(),
        // A second replica would write to the same files. Such an app is protected instead.
        Setting::Replicas => spec
            .replicas()
            .is_some_and(|replicas| replicas != 1 || spec::data_places(spec).is_empty()),
        // One line cannot hold a value with line breaks.
        Setting::Environment => !variables(spec).iter().any(|line| line.contains(['\n', '\r'])),
        Setting::Include | Setting::Exclude => false,
        Setting::Route | Setting::SignIn | Setting::Image | Setting::Updates => true,
    };
    html! {
        section.card id={ "settings-" (spec.name) } {
            h2 { (view.member_name(&spec.name)) }
            @for setting in Setting::ALL.into_iter().filter(is_shown) { (field(spec, setting)) }
            @if view.is_admin() && !Object::Service(service).mounts().is_empty() {
                @let paths = html! { (field(spec, Setting::Include)) (field(spec, Setting::Exclude)) };
                (fold(&format!("scope-{}", spec.name), "Choose what is backed up …", paths))
            }
        }
    }
}

fn field(spec: &ServiceSpec, setting: Setting) -> Html {
    let (name, value) = (setting.field(&spec.name), setting.value(spec));
    let text = |label: &'static str| input(label, &name).value(&value);
    let control = match setting {
        Setting::Route => text("Address")
            .example("photos.local")
            .hint(
                "A name for the app's web page, with HTTPS. Add the port if it is not 80: photos.local:2283",
            )
            .to_html(),
        Setting::SignIn => choice(
            "Ask for the password for apps at this address",
            &name,
            &SIGN_IN,
            &value,
        ),
        Setting::Reach => check_box(&reach_label(spec), &name, !value.is_empty()),
        Setting::Image => text("Image").required().to_html(),
        Setting::Updates => choice("When there is a newer image", &name, &UPDATES, &value),
        Setting::Replicas => text("Replicas").kind("number").required().to_html(),
        Setting::Environment => text("Environment variables, one per line")
            .kind("lines")
            .example("TZ=Europe/London")
            .hint("The program restarts if they change.")
            .to_html(),
        Setting::Include => text("Shares and folders of the board to include")
            .example("/photos, /scans")
            .hint("Their paths in the app. A restore of the app replaces a folder's files too, but never a share's.")
            .to_html(),
        Setting::Exclude => text("Paths to leave out")
            .example("/data/cache/*")
            .hint("A restore leaves these files as they are. They are lost with their disk.")
            .to_html(),
    };
    let needs_route = matches!(setting, Setting::SignIn | Setting::Reach) && value.is_empty();
    // With an ID, a redraw never gives typed text to another field.
    html! { div.setting id={ "field-" (name) } data-needs-route[needs_route] { (control) } }
}

/// A choice that also offers the present value, which a file may have set.
fn choice(label: &str, name: &str, usual: &[(&str, &str)], value: &str) -> Html {
    let mut options: Vec<(&str, &str)> = usual.to_vec();
    if usual.iter().all(|(known, _)| *known != value) {
        options.push((value, value));
    }
    select(label, name, &options, value)
}

/// The reply to a refused form: the names of fields, each with its mistake.
pub(crate) fn mistakes(all: &[(String, String)]) -> Html {
    html! {
        @for (field, text) in all { p.note.bad data-field=(field) data-said { (text) } }
        p.note data-plan { "Nothing was saved." }
    }
}
