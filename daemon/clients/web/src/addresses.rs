//! The cluster's addresses: changes of the floating address, and routes as a person reads them.

use crate::boards::Level;
use crate::refusal::Refusal;
use client::ApiClient;
use management::api;
use model::Timestamp;
use model::errdefs::Error;
use model::https::{CertificateStatus, RouteStatus, is_within};
use model::remote::{INTERNAL_DOMAIN, VPN_ADDRESS};
use serde::Deserialize;

/// The form of the floating address.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Form {
    act: String,
    address: String,
}

/// Sets or removes the floating address, and returns a message for the user.
///
/// # Errors
/// The API's error: at the field, if the address is invalid or in use.
pub(crate) async fn change(engine: &ApiClient, form: &Form) -> Result<&'static str, Refusal> {
    let (setting, done) = match form.act.as_str() {
        "set" => (form.address.trim(), "The floating address is set."),
        "dhcp" => ("dhcp", "The boards ask your router for an address."),
        "remove" => {
            engine.call(api::remove_floating_address()).await?;
            return Ok("The floating address is removed.");
        }
        other => return Err(Error::Invalid(format!("The action \"{other}\" is not available here.")).into()),
    };
    match engine.call(api::set_floating_address(setting)).await {
        Ok(_) => Ok(done),
        Err(error) => {
            let is_mistake = form.act == "set" && matches!(error.status(), 400 | 409);
            let field = is_mistake.then_some("address");
            Err(Refusal { error, field })
        }
    }
}

/// True if the browser came by the VPN or by a name of the cluster's name server, so that it may not resolve `.local` names.
pub(crate) fn is_away(host: &str) -> bool {
    is_within(host, INTERNAL_DOMAIN) || host.parse() == Ok(VPN_ADDRESS)
}

/// Each route under the one name that works for a browser that came by `host`.
pub(crate) fn for_browser<'a>(
    routes: &'a [RouteStatus],
    host: &str,
) -> impl Iterator<Item = &'a RouteStatus> {
    let is_away = is_away(host);
    // Phone apps ignore the local authority, so the name in the owner's domain comes first, once it has a certificate.
    let rank = |alias: &&RouteStatus| {
        (
            alias.certificate.not_after.is_none(),
            is_within(&alias.name, INTERNAL_DOMAIN),
        )
    };
    let own = routes.iter().filter(|route| route.alias_of.is_none());
    own.map(move |route| {
        let aliases = routes
            .iter()
            .filter(|alias| is_away && alias.alias_of.as_ref() == Some(&route.name));
        aliases.min_by_key(rank).unwrap_or(route)
    })
}

/// A route's URL: by HTTPS once the route has a certificate.
pub(crate) fn url(route: &RouteStatus) -> String {
    let scheme = match route.certificate.not_after {
        Some(_) => "https",
        None => "http",
    };
    format!("{scheme}://{}/", route.name)
}

/// The state of a certificate in a few words, and its colour.
pub(crate) fn certificate_state(certificate: &CertificateStatus, now: Timestamp) -> (Level, String) {
    let Some(end) = certificate.not_after else {
        let (level, text) = match (&certificate.error, certificate.source) {
            (Some(_), _) => (Level::Bad, "no certificate"),
            (None, Some(_)) => (Level::Quiet, "getting a certificate"),
            (None, None) => (Level::Quiet, "HTTP only"),
        };
        return (level, text.to_owned());
    };
    let day = end.strftime("%Y-%m-%d");
    if end <= now {
        return (Level::Bad, format!("certificate expired on {day}"));
    }
    let level = match certificate.is_expiring || certificate.error.is_some() {
        true => Level::Warm,
        false => Level::Well,
    };
    (level, format!("certificate valid until {day}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_have_the_name_that_works_where_the_browser_is() {
        let route = |name: &str, alias_of: Option<&str>| RouteStatus {
            name: name.to_owned(),
            alias_of: alias_of.map(str::to_owned),
            ..RouteStatus::default()
        };
        let routes = [
            route("a.internal", Some("a.local")),
            route("a.local", None),
            route("a.example.org", Some("a.local")),
            route("b.example.org", None),
        ];
        let names = |host| Vec::from_iter(for_browser(&routes, host).map(|route| route.name.as_str()));
        assert_eq!(names("home.local"), ["a.local", "b.example.org"]);
        assert_eq!(names("home.internal"), ["a.example.org", "b.example.org"]);
        assert_eq!(names("172.29.83.1"), names("home.internal"));
    }
    use axum::Router;
    use axum::http::Uri;
    use httpd::HttpError;
    use model::AccessRole;
    use serde_json::json;

    #[tokio::test]
    async fn an_address_that_is_invalid_or_in_use_is_shown_at_its_field() {
        let api = Router::new().fallback(async |uri: Uri| {
            Err::<(), _>(HttpError(match uri.query().unwrap_or_default() {
                "setting=10.0.0.1" => Error::Conflict("in use".to_owned()),
                "setting=a%26b" => Error::invalid("invalid"),
                _ => Error::Unavailable("no leader".to_owned()),
            }))
        });
        let engine = ApiClient::in_process(api, AccessRole::Admin, "a test");
        for (address, field) in [
            (" 10.0.0.1 ", Some("address")),
            ("a&b", Some("address")),
            ("10.0.0.2", None),
        ] {
            let (act, address) = ("set".to_owned(), address.to_owned());
            let refusal = change(&engine, &Form { act, address }).await.unwrap_err();
            assert_eq!(refusal.field, field, "{refusal:?}");
        }
    }

    #[test]
    fn a_certificate_is_green_only_while_nothing_is_wrong() {
        let (now, end) = ("2030-01-01T00:00:00Z", "2030-02-01T00:00:00Z");
        for (certificate, level, text) in [
            (json!({}), Level::Quiet, "HTTP only"),
            (json!({ "Source": "local" }), Level::Quiet, "getting"),
            (
                json!({ "Source": "dns-01", "Error": "refused" }),
                Level::Bad,
                "no certificate",
            ),
            (json!({ "NotAfter": end }), Level::Well, "until 2030-02-01"),
            (
                json!({ "NotAfter": end, "Error": "refused" }),
                Level::Warm,
                "until",
            ),
            (
                json!({ "NotAfter": end, "IsExpiring": true }),
                Level::Warm,
                "until",
            ),
            (json!({ "NotAfter": now }), Level::Bad, "expired"),
        ] {
            let found = certificate_state(
                &serde_json::from_value(certificate).unwrap(),
                now.parse().unwrap(),
            );
            assert!(found.0 == level && found.1.contains(text), "{found:?}");
        }
    }
}
