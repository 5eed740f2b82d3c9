//! Who can reach an app, and the button that closes a port beside a sign-in.

use super::forms::Target;
use super::parts::{fact, joined};
use crate::view::View;
use management::{AppStatus, Entrance, EntranceKind};
use maud::{Html, html};
use model::Service;

const CLOSING: &str = "The service restarts, and keeps its address. Devices that use the port lose their access. The port stays closed until \
     the app's file gives it another number.";

pub(super) fn card(view: &View<'_>, status: &AppStatus) -> Html {
    let has_several = status.services.len() + status.containers.len() > 1;
    let row = |one: &Entrance| {
        let service = if has_several { one.service.as_str() } else { "" };
        fact(
            &one.title(),
            &joined(&[&view.member_name(service), &one.clients(), &one.proof()]),
        )
    };
    let services = view
        .state
        .services
        .iter()
        .filter(|service| view.may_deploy() && status.services.contains(&service.id));
    html! {
        @if !status.entrances.is_empty() {
            section.card #entrances {
                h2 { "Who can reach it" }
                dl.facts { @for one in &status.entrances { (row(one)) } }
                @for service in services { (close_button(service, &status.entrances)) }
            }
        }
    }
}

fn close_button(service: &Service, entrances: &[Entrance]) -> Html {
    let ports = entrances
        .iter()
        .filter(|one| one.is_bypass && one.kind == EntranceKind::Port && one.service == service.spec.name);
    let ports: Vec<String> = ports.map(Entrance::title).collect();
    if ports.is_empty() {
        return html! {};
    }
    let (to, label) = (
        format!("/act/services/{}", service.id),
        format!("Close {}", model::first_names(&ports)),
    );
    Target(&to, &[]).confirm(
        &format!("close-ports-{}", service.id),
        CLOSING,
        ("close-ports", &label),
    )
}
