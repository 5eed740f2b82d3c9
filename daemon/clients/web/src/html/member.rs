//! A service or container of an app: its state, and its buttons.

use super::forms::{Target, input};
use super::parts::{self, fact, fold, joined, note_class};
use super::usage::summary;
use crate::app::{App, Member, Object};
use crate::cluster::Container;
use crate::place::link;
use crate::rows::{Port, Row};
use crate::tasks;
use crate::view::View;
use management::ClusterUsage;
use management::diagnosis::TaskRemedy;
use maud::{Html, html};
use model::Service;

/// Explains what changing a container's image does.
const ANOTHER_IMAGE: &str = "Data that the container has written outside its volumes is lost. The container keeps running until its \
     board has the new image, and rolls back if the update fails.";

/// Updates in progress, and the cause of a failure with the next step.
pub(super) fn notes(view: &View<'_>, app: &App<'_>, member: &Member<'_>) -> Html {
    let row = &member.row;
    let edit = link(&["apps", app.name, if app.is_stack() { "file" } else { "settings" }]);
    let steps = match row.remedy {
        None => vec![],
        Some(TaskRemedy::Boards) => vec![(link(&["boards"]), "See the boards")],
        Some(TaskRemedy::Storage | TaskRemedy::Share) => vec![(link(&["apps", app.name]), "See its data")],
        Some(TaskRemedy::Image) if view.may_deploy() => vec![(edit, "Change the image")],
        Some(TaskRemedy::Login) if view.may_deploy() => vec![
            (edit, "Change the image"),
            (link(&["settings", "secrets"]), "Log in"),
        ],
        Some(TaskRemedy::Settings) if view.may_deploy() => vec![(edit, "Edit the app")],
        Some(_) => vec![(link(&["apps", app.name, "log", &row.id]), "Read the log")],
    };
    html! {
        @if !row.notes.is_empty() {
            div class=(note_class(row.level)) {
                @for note in row.notes.iter().rev() { p { (note) } }
                @if let Some(download) = row.download {
                    meter aria-hidden="true" min="0" max=(download.total) value=(download.current) data-pull=(row.id) {}
                    p data-own {}
                }
                @if !steps.is_empty() { div.buttons { @for (link, label) in steps { a.button href=(link) { (label) } } } }
                @if let Some(remedy) = row.remedy { (super::conditions::manual_link(remedy.condition())) }
            }
        }
    }
}

pub(super) fn overview(view: &View<'_>, app: &App<'_>, member: &Member<'_>, usage: &ClusterUsage) -> Html {
    let row = &member.row;
    let (used, mounts) = (
        summary(usage, std::slice::from_ref(member)),
        member.object.mounts(),
    );
    html! {
        section.card id={ "row-" (row.id) } {
            div.title { h2 { (title(view, member)) } (super::sleep::state_in(view, app.name, row.level, &row.state)) }
            (notes(view, app, member))
            dl.facts {
                (fact("Image", &row.image))
                @if !row.routes.is_empty() || !row.ports.is_empty() { div { dt { "Addresses" } dd.ports { (ports(row)) } } }
                @if !used.is_empty() { (fact("Uses", &used)) }
                @if !mounts.is_empty() {
                    div { dt { "Data" } dd { @for (source, target) in mounts { p {
                        @if source.starts_with('/') { (source) } @else { a href=(link(&["storage", source])) { (view.volume_name(source)) } }
                        span.quiet { " at " (target) }
                    } } } }
                }
            }
            @match member.object {
                Object::Service(service) => {
                    (task_list(view, app, &row.id))
                    @if view.may_deploy() { (service_buttons(service, true)) }
                    (details(view, service))
                }
                Object::Container(container) => {
                    p.quiet { (joined(&[&row.place, &row.since])) }
                    @if view.is_admin() { (container_buttons(app, container)) }
                }
            }
        }
    }
}

/// A member's name in the owner's words.
pub(super) fn title(view: &View<'_>, member: &Member<'_>) -> String {
    match member.object {
        Object::Service(service) => view.member_name(&service.spec.name),
        Object::Container(container) => view.member_name(container.name()),
    }
}

/// The names that the docker command uses.
fn details(view: &View<'_>, service: &Service) -> Html {
    let (to, image) = (format!("/act/services/{}", service.id), service.spec.image());
    let hidden = [("value", image.split('@').next().unwrap_or(image))];
    let content = html! {
        dl.facts {
            (fact("Service", &service.spec.name))
            (fact("Exact image", image))
            @for (source, target) in Object::Service(service).mounts() { (fact(&format!("Mounted at {target}"), source)) }
        }
        @if view.may_deploy() { (Target(&to, &hidden).buttons(&format!("pull-{}", service.id), &[("image", "Update to the tag's newest image")])) }
    };
    fold(&format!("details-{}", service.id), "Details", content)
}

/// Links to routes and pages, and the other ports.
fn ports(row: &Row) -> Html {
    html! {
        @for (name, url) in &row.routes { a href=(url) target="_blank" rel="noreferrer" { (name) } }
        @for Port { url, text } in &row.ports {
            @match url {
                Some(url) => { a href=(url) target="_blank" rel="noreferrer" { "port " (text) } }
                None => { span { "port " (text) } }
            }
        }
    }
}

fn task_list(view: &View<'_>, app: &App<'_>, service: &str) -> Html {
    let (tasks, more) = tasks::of_service(view.state, service, view.now);
    html! {
        ul.tasks {
            @for task in &tasks {
                li {
                    div { (super::sleep::state_in(view, app.name, task.level, &task.state)) p.quiet { (joined(&[&task.place, &task.since])) } }
                    @if let Some(container) = task.container.as_ref().filter(|_| view.is_admin()) {
                        a.button href=(link(&["apps", app.name, "shell", container])) aria-label={ "Shell on " (task.place) } { "Shell" }
                    }
                }
            }
            @if more > 0 { li { span.quiet { "and " (more) " more" } } }
        }
    }
}

/// A newer image of the service's tag, or the choice after a failed update.
pub(super) fn update(view: &View<'_>, service: &Service) -> Html {
    let (Some(updates), to) = (&service.updates, format!("/act/updates/{}", service.id)) else {
        return html! {};
    };
    html! {
        @if let Some(failure) = &updates.failure {
            @let hidden = [("digest", failure.digest.as_str())];
            @if let Some(time) = failure.snapshots.iter().map(|one| one.time).min() {
                @let others = failure.sharing_note(service.app(), &view.state.services);
                @let volumes = Vec::from_iter(failure.volumes().iter().map(|name| view.volume_name(name))).join(", ");
                @let means = format!("All changes to {volumes} since {} are lost. The services stop meanwhile.{others}", view.time(time));
                (Target(&to, &hidden).confirm(&format!("restore-{}", service.id), &means, ("restore", "Restore the data from before the update")))
            }
            (Target(&to, &hidden).buttons(&format!("dismiss-{}", service.id), &[("dismiss", "Keep the data, and clear the warning")]))
        } @else if let Some(newer) = updates.newer.as_ref().filter(|newer| newer.replaces == service.spec.image()) {
            (Target(&to, &[("digest", &newer.digest)]).buttons(&format!("install-{}", service.id), &[("install", "Install the newer image")]))
        }
    }
}

/// `has_all`: also those that neither stop nor start it.
fn service_buttons(service: &Service, has_all: bool) -> Html {
    // Its app is stopped, and only the app's button starts it.
    let desired = service.service_status.map(|status| status.desired_tasks);
    if desired == Some(0) && service.spec.replicas().is_some_and(|replicas| replicas > 0) {
        return html! {};
    }
    // Start as many replicas as ran before the service was stopped.
    let before = service.previous_spec.as_ref().and_then(|spec| spec.replicas());
    let (replicas, mut buttons) = match service.spec.replicas() {
        Some(0) => (before.unwrap_or_default().max(1), vec![("scale", "Start")]),
        Some(_) => (0, vec![("restart", "Restart"), ("scale", "Stop")]),
        None => (0, vec![("restart", "Restart")]),
    };
    if service.previous_spec.is_some() {
        buttons.push(("rollback", "Undo the last change"));
    }
    buttons.retain(|(act, _)| has_all || *act == "scale");
    let (to, replicas) = (format!("/act/services/{}", service.id), replicas.to_string());
    Target(&to, &[("value", &replicas)]).buttons(&format!("run-{}", service.id), &buttons)
}

fn container_buttons(app: &App<'_>, container: &Container) -> Html {
    let buttons: &[(&str, &str)] = match container.state.as_str() {
        "running" | "restarting" => &[("restart", "Restart"), ("stop", "Stop")],
        "paused" => &[("unpause", "Resume"), ("stop", "Stop")],
        // Its board does not answer.
        "dead" => &[],
        _ => &[("start", "Start")],
    };
    html! {
        div.buttons {
            (Target(&format!("/act/containers/{}", container.id), &[]).buttons(&format!("run-{}", container.id), buttons))
            @if container.state == "running" { a.button href=(link(&["apps", app.name, "shell", &container.id])) { "Shell" } }
        }
    }
}

/// The services and containers that mount a volume, with the buttons that stop and start them.
pub(super) fn users(view: &View<'_>, volume: &str) -> Html {
    html! {
        @for app in &crate::app::all(view.state, view.host, view.now) {
            @for member in app.members.iter().filter(|member| member.object.uses(volume)) {
                div.title id={ "user-" (member.row.id) } {
                    div { b { (title(view, member)) } (parts::state(member.row.level, &member.row.state)) }
                    @match member.object {
                        Object::Service(service) => (service_buttons(service, false)),
                        Object::Container(container) => (container_buttons(app, container)),
                    }
                }
            }
        }
    }
}

/// The changes that are no part of the app's form: a member's removal, and a container's image.
pub(super) fn changes(view: &View<'_>, app: &App<'_>, member: &Member<'_>) -> Html {
    let (name, to) = (title(view, member), format!("/act{}", member.object.path()));
    let (target, id) = (Target(&to, &[]), |form: &str| format!("{form}-{}", member.row.id));
    let label = match app.members.len() {
        1 => format!("Remove {name}"),
        _ if name == view.title(app.name) => format!("Remove only {name}'s main service"),
        _ => format!("Remove only {name}"),
    };
    let remove = |means: &str| target.confirm(&id("remove"), means, ("remove", &label));
    let Object::Container(container) = member.object else {
        // A stack's last service goes with the stack.
        return html! { @if !app.is_stack() || app.members.len() > 1 { (remove("The service's containers stop now. Its volumes stay.")) } };
    };
    let field = input("Image", "value").value(container.image.split('@').next().unwrap_or_default());
    let image = target.line(&id("image"), &field.required(), ("image", "Update"));
    html! {
        section.card id=(id("settings")) {
            h2 { (name) }
            @if view.is_admin() {
                @if container.state != "dead" { (fold(&id("another"), "Change the image …", html! { p { (ANOTHER_IMAGE) } (image) })) }
                (remove("Data that the container has written outside its volumes is lost."))
            } @else {
                p.quiet { "Only an administrator can change a container." }
            }
        }
    }
}
