//! Rewrites headers between a client's connection and a backend's. Pure.

use crate::sign_in::token;
use crate::visitor::Visitor;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::request::Parts;
use http::uri::Authority;

pub const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
pub const X_FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const X_REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");

/// The host and port that a request asks for; `None` if that is missing, invalid or ambiguous.
pub fn authority(head: &Parts) -> Option<Authority> {
    let mut hosts = head.headers.get_all(header::HOST).iter();
    let named = match (head.uri.authority(), hosts.next(), hosts.next()) {
        (Some(authority), ..) => authority.clone(),
        (None, Some(host), None) => Authority::try_from(host.as_bytes()).ok()?,
        _ => return None,
    };
    (!named.as_str().contains('@')).then_some(named)
}

/// Makes a client's headers those for the backend. Returns true if it asks for an upgrade that may pass.
pub fn for_backend(headers: &mut HeaderMap, authority: &Authority, visitor: Visitor) -> bool {
    let protocol = upgrade(headers);
    let is_chunked = headers.contains_key(header::TRANSFER_ENCODING);
    remove_hop_by_hop(headers);
    remove_where(headers, is_reserved);
    if is_chunked {
        headers.insert(header::TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    }
    if let Some(protocol) = &protocol {
        set_upgrade(headers, protocol.clone());
    }
    join_cookies(headers);
    if let Ok(host) = HeaderValue::from_str(authority.as_str()) {
        headers.insert(header::HOST, host.clone());
        headers.insert(X_FORWARDED_HOST, host);
    }
    headers.insert(X_FORWARDED_PROTO, HeaderValue::from_static(visitor.scheme()));
    if let Ok(address) = HeaderValue::try_from(visitor.address.to_string()) {
        headers.insert(X_FORWARDED_FOR, address.clone());
        headers.insert(X_REAL_IP, address);
    }
    protocol.is_some()
}

/// The protocols that a request or response upgrades to; `None` if one of them carries further requests, such as h2c. A client could give
/// those requests any headers.
pub fn upgrade(headers: &HeaderMap) -> Option<HeaderValue> {
    let protocols = headers.get(header::UPGRADE)?;
    let carries_requests = |protocol: &str| {
        let name = protocol
            .split('/')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase();
        name.starts_with("h2") || matches!(name.as_str(), "http" | "tls")
    };
    let mut all = protocols.to_str().ok()?.split([',', ' ', '\t', ';']);
    (!all.any(carries_requests)).then(|| protocols.clone())
}

/// Marks a request or response as an upgrade.
pub fn set_upgrade(headers: &mut HeaderMap, protocol: HeaderValue) {
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(header::UPGRADE, protocol);
}

/// Removes the headers that concern one connection only (RFC 9110, section 7.6.1).
pub fn remove_hop_by_hop(headers: &mut HeaderMap) {
    if headers.contains_key(header::TRANSFER_ENCODING) {
        headers.remove(header::CONTENT_LENGTH);
    }
    let listed: Vec<HeaderValue> = headers.get_all(header::CONNECTION).iter().cloned().collect();
    let options = listed.iter().filter_map(|value| value.to_str().ok());
    for name in options.flat_map(|options| options.split(',')) {
        headers.remove(name.trim());
    }
    remove_where(headers, |name| {
        matches!(
            name,
            "connection" | "keep-alive" | "proxy-connection" | "te" | "transfer-encoding" | "upgrade"
        )
    });
}

/// True for headers that backends trust to come from the proxy, or that are meant for the proxy. CGI-style servers read `_` as `-`, and `Proxy` as `HTTP_PROXY`.
fn is_reserved(name: &str) -> bool {
    if name.contains('_') {
        return is_reserved(&name.replace('_', "-"));
    }
    name.starts_with("x-forwarded-") || matches!(name, "forwarded" | "x-real-ip" | "proxy" | token::HEADER)
}

pub fn remove_where(headers: &mut HeaderMap, unwanted: impl Fn(&str) -> bool) {
    let names = headers.keys().filter(|name| unwanted(name.as_str()));
    for name in names.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
}

/// HTTP/2 may split the header, and HTTP/1.1 may not (RFC 9113, section 8.2.3).
fn join_cookies(headers: &mut HeaderMap) {
    let cookies = headers.get_all(header::COOKIE);
    if cookies.iter().nth(1).is_some() {
        let parts: Vec<&[u8]> = cookies.iter().map(HeaderValue::as_bytes).collect();
        if let Ok(joined) = HeaderValue::from_bytes(&parts.join(&b"; "[..])) {
            headers.insert(header::COOKIE, joined);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(uri: &str, headers: &[(&str, &str)]) -> Parts {
        let request = http::Request::get(uri);
        let request = headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value));
        request.body(()).unwrap().into_parts().0
    }

    #[test]
    fn a_request_names_exactly_one_host() {
        let named = |uri, headers| authority(&head(uri, headers)).map(|named| named.to_string());
        assert_eq!(named("/", &[("host", "a.local:80")]).unwrap(), "a.local:80");
        assert_eq!(
            named("http://b.local/", &[("host", "a.local")]).unwrap(),
            "b.local"
        );
        assert_eq!(named("/", &[]), None);
        assert_eq!(named("/", &[("host", "a.local"), ("host", "b.local")]), None);
        assert_eq!(named("/", &[("host", "b.local@a.local")]), None);
    }

    #[test]
    fn an_upgrade_passes_unless_it_carries_requests() {
        let passes = |protocols| upgrade(&head("/", &[("upgrade", protocols)]).headers).is_some();
        assert!(
            ["websocket", "DERP", "tailscale-control-protocol", "SPDY/3.1"]
                .into_iter()
                .all(passes)
        );
        assert!(
            !["h2c", "websocket, H2C", "h2c-14", "HTTP/2.0", "TLS/1.2"]
                .into_iter()
                .any(passes)
        );
    }

    #[test]
    fn a_client_cannot_forge_or_remove_forwarded_headers() {
        let sent = [
            ("connection", "x-real-ip, host, x-private"),
            ("x-private", "1"),
            ("upgrade", "h2c"),
            ("x-forwarded-for", "127.0.0.1"),
            ("x_forwarded_for", "127.0.0.1"),
            ("x-forwarded-port", "1"),
            ("forwarded", "for=127.0.0.1"),
            ("cookie", "a=1"),
            ("cookie", "b=2"),
            ("transfer-encoding", "chunked"),
            ("content-length", "3"),
        ];
        let mut headers = head("/", &sent).headers;
        let (host, client) = (
            Authority::from_static("a.local"),
            Visitor {
                address: [10, 0, 0, 7].into(),
                is_on_lan: true,
                is_tls: true,
            },
        );
        assert!(!for_backend(&mut headers, &host, client));
        let expected = [
            ("cookie", "a=1; b=2"),
            ("host", "a.local"),
            ("transfer-encoding", "chunked"),
            ("x-forwarded-for", "10.0.0.7"),
            ("x-forwarded-host", "a.local"),
            ("x-forwarded-proto", "https"),
            ("x-real-ip", "10.0.0.7"),
        ];
        assert_eq!(headers, head("/", &expected).headers);
    }
}
