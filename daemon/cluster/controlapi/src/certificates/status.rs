//! What users see of routes and certificates. It has no secrets.

use super::{by_preference, schedule, wanted};
use crate::remote::{NamedRoute, all_routes};
use model::Timestamp;
use model::https::{AuthorityStatus, CertificateStatus, HttpsStatus, KeyedCertificate, RouteStatus, Source};
use model::route::covers;
use state::View;

pub(crate) fn status(view: &View, now: Timestamp) -> HttpsStatus {
    let (settings, acme) = (super::settings(view), wanted::acme(view));
    let served = by_preference(view);
    let of_name = |name: &str| {
        let presented = served.iter().find(|(one, _)| covers(&one.name, name));
        let presented = presented.map(|(_, issued)| *issued);
        let (name, source) = match wanted::for_route(name, acme) {
            Some((name, source)) => (name, Some(source)),
            None => (name.to_owned(), None),
        };
        certificate(view, name, source, presented, now)
    };
    let of_route = |NamedRoute { route, alias_of }| RouteStatus {
        certificate: of_name(&route.name),
        name: route.name,
        service: view
            .service(&route.service)
            .map(|service| service.spec.name.clone())
            .unwrap_or_default(),
        service_id: route.service,
        port: route.port,
        reach: route.reach,
        sign_in: route.sign_in.is_some(),
        alias_of,
    };
    let routes: Vec<RouteStatus> = all_routes(view).into_iter().map(of_route).collect();
    let is_used = acme.is_some() || routes.iter().any(|route| route.certificate.source.is_some());
    let mut shown = acme.cloned();
    if let Some(dns) = shown.as_mut().and_then(|acme| acme.dns.as_mut()) {
        dns.secret = None;
    }
    HttpsStatus {
        routes,
        wildcard: wanted::wildcard(acme).map(|name| of_name(&name)),
        authority: settings.and_then(|it| it.authority.as_ref()).map(authority),
        acme: shown,
        has_account: settings.is_some_and(|it| it.account.is_some()),
        account_error: settings.and_then(|it| it.account_error.clone()),
        paused: is_used.then(|| schedule::pause(view, now)).flatten(),
    }
}

fn certificate(
    view: &View,
    name: String,
    source: Option<Source>,
    presented: Option<&KeyedCertificate>,
    now: Timestamp,
) -> CertificateStatus {
    let stored = view.certificate(&name).map(|stored| &**stored);
    let is_due = source.is_some_and(|source| schedule::due_at(view, stored, source, now) <= now);
    let failed = stored.filter(|stored| is_due && stored.error.is_some());
    CertificateStatus {
        name,
        source,
        issuer: presented.map(|issued| issued.issuer.clone()),
        not_after: presented.map(|issued| issued.not_after),
        is_expiring: presented.is_some_and(|issued| schedule::is_expiring(issued, now)),
        is_pending: is_due && failed.is_none(),
        error: failed.and_then(|stored| stored.error.clone()),
        retry_at: failed.and_then(|stored| stored.retry_at),
    }
}

fn authority(authority: &KeyedCertificate) -> AuthorityStatus {
    AuthorityStatus {
        name: authority.issuer.clone(),
        certificate: authority.chain.clone(),
        fingerprint: pki::routes::fingerprint(&authority.chain).unwrap_or_default(),
        not_after: authority.not_after,
    }
}
