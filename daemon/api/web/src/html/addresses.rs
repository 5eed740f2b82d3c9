//! The panel of the cluster's addresses: the floating address, the routes, and the local authority.

use super::{head, with_commands};
use crate::addresses::{certificate_state, url};
use crate::boards::Level;
use crate::cluster::ClusterState;
use axum::http::Method;
use maud::{Markup, html};
use model::https::{AUTHORITY_PATH, AuthorityStatus, HttpsStatus, RouteStatus};
use model::{AccessRole, FLOATING_ROUTE, FloatingStatus, Timestamp};

pub(super) fn panel(state: &ClusterState, role: AccessRole, now: Timestamp) -> Markup {
    let may_change = role >= server::roles::least(&Method::PUT, FLOATING_ROUTE);
    html! {
        (head("Addresses", Level::Quiet, ""))
        // The overview does not change with the holder, so the panel polls by itself.
        h3 data-live { "Floating address" }
        @match &state.floating {
            Some(status) => { (floating(status)) @if may_change { (forms(status)) } }
            None => p.note { "This board does not report the floating address." },
        }
        h3 #routes { "Routes" }
        @match &state.https {
            Some(https) => (routes(https, now)),
            None => p.note { "The cluster does not report its routes." },
        }
    }
}

fn floating(status: &FloatingStatus) -> Markup {
    html! {
        div #floating {
            @if status.setting.is_none() {
                p.quiet {
                    "None yet. A floating address stays reachable when a board fails, so your router can forward ports to it, or hand it \
                     out as the name server."
                }
            } @else {
                dl.facts {
                    div { dt { "Address" } dd { @match status.address { Some(address) => (address), None => "waiting for DHCP" } } }
                    div { dt { "Held by" } dd { (status.holder.as_ref().map_or("no board", |holder| &holder.hostname)) } }
                    @if let Some(mac) = &status.mac { div { dt { "Leased by DHCP to" } dd { (mac) } } }
                }
            }
            @if let Some(problem) = &status.problem { p.note.bad { (with_commands(problem)) } }
        }
    }
}

fn forms(status: &FloatingStatus) -> Markup {
    let is_leased = status.setting.as_deref() == Some("dhcp");
    let fixed = status.setting.as_deref().filter(|_| !is_leased);
    html! {
        form.line #set-address method="post" action="/address" {
            label {
                "An unused address of the boards' subnet"
                input name="address" value=[fixed] placeholder="192.168.1.50" autocomplete="off" required;
            }
            button name="act" value="set" { "Set" }
        }
        @if !is_leased {
            form.buttons #lease-address method="post" action="/address" {
                button name="act" value="dhcp" { "Get an address by DHCP" }
            }
        }
        @if status.setting.is_some() {
            details #remove-address {
                summary { "Remove the floating address …" }
                form method="post" action="/address" {
                    p { "Devices that use the address lose their connection. So does this page, if you opened it there." }
                    button.danger name="act" value="remove" { "Remove the floating address" }
                }
            }
        }
    }
}

fn routes(https: &HttpsStatus, now: Timestamp) -> Markup {
    html! {
        @for problem in https.paused.iter().chain(&https.account_error) { p.note { (with_commands(problem)) } }
        @if https.routes.is_empty() {
            p.quiet { "None yet. The label " code { "bramble.route=photos" } " gives a service the name photos.local, with HTTPS." }
        }
        @for one in &https.routes { (route(one, now)) }
        @if let Some(local) = &https.authority { (authority(local)) }
    }
}

fn route(route: &RouteStatus, now: Timestamp) -> Markup {
    let certificate = &route.certificate;
    let (level, text) = certificate_state(certificate, now);
    html! {
        div id={ "route-" (route.name) } {
            a href=(url(route)) target="_blank" rel="noreferrer" { (route.name) }
            p.quiet {
                (route.service) ", port " (route.port)
                @if !route.reach.is_lan() { " · open to the internet" }
                @if let Some(issuer) = &certificate.issuer { " · certified by " (issuer) }
            }
            p class={ "state " (level.class()) } { (text) }
            @if let Some(error) = &certificate.error { p.note.bad { (with_commands(error)) } }
        }
    }
}

fn authority(authority: &AuthorityStatus) -> Markup {
    html! {
        h3 #authority { "Trust local names on this device" }
        p {
            a href=(AUTHORITY_PATH) { "Install the local authority" }
            ", and browsers open local names without a warning. It can't vouch for names of the internet."
        }
        details #phones {
            summary { "Steps on a phone …" }
            p {
                b { "iPhone: " }
                "open the link in Safari, and install the profile in Settings. Then turn the authority on in General > About > \
                 Certificate Trust Settings."
            }
            p { b { "Android: " } "open the link. Then search Settings for \"CA certificate\", and choose the downloaded file." }
            p.quiet { "The phone shows the name " (authority.name) " and the SHA-256 fingerprint " code { (authority.fingerprint) } "." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn state() -> ClusterState {
        let floating =
            json!({ "Setting": "10.0.0.50", "Address": "10.0.0.50", "Holder": { "Hostname": "<b>attic" } });
        let certificate =
            json!({ "Issuer": "<i>R3", "NotAfter": "2030-02-01T00:00:00Z", "Error": "<u>refused" });
        let routes = json!([
            { "Name": "photos.local", "Service": "photos", "ServiceID": "s1", "Certificate": certificate },
            { "Name": "tv.example.org", "Service": "tv", "ServiceID": "s2" },
        ]);
        ClusterState {
            floating: serde_json::from_value(floating).unwrap(),
            https: serde_json::from_value(json!({ "Routes": routes, "Authority": {} })).unwrap(),
            services: serde_json::from_value(json!([{ "ID": "s1", "Spec": { "Name": "photos" } }])).unwrap(),
            containers: serde_json::from_value(json!([{ "Id": "c1", "Names": ["/tv"] }])).unwrap(),
            ..ClusterState::default()
        }
    }

    #[test]
    fn everybody_sees_the_addresses_and_only_administrators_have_forms() {
        for role in [AccessRole::Admin, AccessRole::Deploy, AccessRole::View] {
            let shown = panel(&state(), role, Timestamp::UNIX_EPOCH).into_string();
            assert_eq!(shown.contains("<form"), role == AccessRole::Admin, "{shown}");
            for part in [
                "10.0.0.50",
                "&lt;b&gt;attic",
                "&lt;i&gt;R3",
                "&lt;u&gt;refused",
                "2030-02-01",
                AUTHORITY_PATH,
            ] {
                assert!(shown.contains(part), "{part} in {shown}");
            }
        }
    }

    #[test]
    fn rows_link_to_their_routes_by_https_once_there_is_a_certificate() {
        let shown =
            super::super::overview(&state(), AccessRole::View, "", Timestamp::UNIX_EPOCH).into_string();
        for link in [
            "href=\"https://photos.local/\"",
            "href=\"http://tv.example.org/\"",
        ] {
            assert_eq!(shown.matches(link).count(), 1, "{link} in {shown}");
        }
    }

    #[test]
    fn a_cluster_that_does_not_answer_is_not_said_to_have_none() {
        let shown = panel(&ClusterState::default(), AccessRole::Admin, Timestamp::UNIX_EPOCH).into_string();
        assert!(!shown.contains("None yet"), "{shown}");
    }
}
