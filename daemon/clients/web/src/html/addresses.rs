//! The cluster's addresses: the floating address, the apps' names, and their certificates.

use super::forms::{Target, input, select};
use super::parts::{self, fact, fold, section, with_commands};
use crate::addresses::{certificate_state, url};
use crate::view::{View, unavailable};
use maud::{Html, html};
use model::FloatingStatus;
use model::https::{HttpsStatus, RouteStatus};

const HTTPS: Target<'_> = Target("/act/https", &[]);

pub(super) fn tab(view: &View<'_>) -> Html {
    let address = match &view.state.floating {
        Some(status) => html! { div.card { (floating(status)) @if view.is_admin() { (forms(status)) } } },
        None => unavailable("This board does not report the floating address."),
    };
    html! {
        (section("address", "Floating address", address))
        @match &view.state.https {
            Some(https) => {
                (section("routes", "Names of apps", routes(view, https)))
                @if https.authority.is_some() { p { a href="#/trust" { "Trust the cluster on this device" } ", and local names open without a warning." } }
                @if view.is_admin() { (section("acme", "Certificates for your own domain", acme(https))) }
            }
            None => (unavailable("The cluster does not report its routes.")),
        }
    }
}

fn floating(status: &FloatingStatus) -> Html {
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
                    (fact("Held by", status.holder.as_ref().map_or("no board", |holder| &holder.hostname)))
                    @if let Some(mac) = &status.mac { div { dt { "MAC address" } dd { (mac) } } }
                }
            }
            @if let Some(problem) = &status.problem { p.note.bad { (with_commands(problem)) } }
        }
    }
}

fn forms(status: &FloatingStatus) -> Html {
    let is_leased = status.setting.as_deref() == Some("dhcp");
    let fixed = status
        .setting
        .as_deref()
        .filter(|_| !is_leased)
        .unwrap_or_default();
    let field = input("An unused address of the boards' subnet", "address")
        .value(fixed)
        .example("192.168.1.50");
    let target = Target("/address", &[]);
    let means =
        "Devices that use the address lose their connection. So does this page, if you opened it there.";
    html! {
        (target.line("set-address", &field.required(), ("set", "Set")))
        @if !is_leased { (target.buttons("lease-address", &[("dhcp", "Get an address by DHCP")])) }
        @if status.setting.is_some() { (target.confirm("remove-address", means, ("remove", "Remove the floating address"))) }
    }
}

fn routes(view: &View<'_>, https: &HttpsStatus) -> Html {
    html! {
        @for problem in https.paused.iter().chain(&https.account_error) { p.note { (with_commands(problem)) } }
        @if https.routes.is_empty() {
            p.none { "None yet. In an app's settings, give it an address such as photos.local. It gets HTTPS by itself." }
        } @else {
            ul.rows { @for one in &https.routes { (route(view, one)) } }
        }
    }
}

fn route(view: &View<'_>, route: &RouteStatus) -> Html {
    let certificate = &route.certificate;
    let (level, text) = certificate_state(certificate, view.now);
    html! {
        li.row id={ "route-" (route.name) } {
            div {
                h3 { a href=(url(route)) target="_blank" rel="noreferrer" { (route.name) } }
                p.quiet {
                    (view.member_name(&route.service)) ", port " (route.port)
                    @if !route.reach.is_lan() { " · open to the internet" }
                    @if route.sign_in { " · asks for a sign-in" }
                    @if let Some(issuer) = &certificate.issuer { " · certified by " (issuer) }
                }
                (parts::state(level, &text))
                @if let Some(error) = &certificate.error { p.note.bad { (with_commands(error)) } }
            }
            @if view.is_admin() && certificate.error.is_some() {
                (Target(HTTPS.0, &[("name", &certificate.name)]).buttons(&format!("renew-{}", route.name), &[("renew", "Try again")]))
            }
        }
    }
}

fn acme(https: &HttpsStatus) -> Html {
    let email = input("Your mail address, if you like", "email").kind("email");
    let terms =
        html! { p.quiet { "This accepts the terms of Let's Encrypt, and replaces earlier settings." } };
    let by_dns = html! {
        (input("Domain", "domain").example("myhome.duckdns.org").required())
        (select("Its DNS provider", "provider", &[("duckdns", "Duck DNS"), ("cloudflare", "Cloudflare")], ""))
        (input("API token", "token").kind("password").required())
        (email)
        (terms)
    };
    let by_http = html! { p { "Your router must forward port 80 to the floating address." } (email) (terms) };
    let button = ("acme", "Get certificates");
    html! {
        @if let Some(acme) = &https.acme {
            p { "Certificates come from " (acme.directory) @if let Some(dns) = &acme.dns { ", for " (dns.domain) " by " (dns.provider.to_string()) } "." }
            (HTTPS.confirm("acme-off", "Certificates of public names are not renewed any more.", ("off", "Stop getting certificates")))
        }
        (fold("by-dns", "From Let's Encrypt, without an open port …", HTTPS.fields("by-dns-form", by_dns, button)))
        (fold("by-http", "From Let's Encrypt, through port 80 …", HTTPS.fields("by-http-form", by_http, button)))
    }
}
