//! The requests that browsers send without cookies, even with a session.
//!
//! Anybody can send these, and many programs answer all methods or all paths alike. So the program gets only the part of the request that it
//! needs, and the visitor only the part of the response that a browser needs.

use super::{Visit, pages, paths};
use crate::body::{Reply, read_small};
use crate::handler::text;
use crate::headers::remove_where;
use http::header::{ACCESS_CONTROL_REQUEST_METHOD, CONTENT_TYPE, ORIGIN};
use http::request::Parts;
use http::{Method, Response, StatusCode, Uri};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;

/// In bytes.
const MAX_MANIFEST: usize = 64 << 10;

#[derive(Clone, Copy)]
pub enum Anonymous {
    /// A CORS preflight of a page at one of the cluster's routes.
    Preflight,
    /// The request for a web app's manifest.
    Manifest,
}

impl Anonymous {
    pub fn of(visit: Visit<'_>, head: &Parts) -> Option<Self> {
        if head.method == Method::OPTIONS && head.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD) {
            let origin = Uri::try_from(head.headers.get(ORIGIN)?.as_bytes()).ok()?;
            return visit
                .site
                .backends(origin.host()?, visit.visitor.is_on_lan)
                .map(|_| Self::Preflight);
        }
        (head.method == Method::GET && paths::is_manifest(head.uri.path())).then_some(Self::Manifest)
    }

    /// Removes the query and the headers that could make the program act, such as `X-HTTP-Method-Override`.
    pub fn filter_request(head: &mut Parts) {
        head.uri = head.uri.path().parse().unwrap_or_default();
        remove_where(&mut head.headers, |name| {
            name != "origin" && !name.starts_with("access-control-request-")
        });
    }

    pub async fn filter_response(self, response: Response<Reply>) -> Response<Reply> {
        let (mut head, body) = response.into_parts();
        let filtered = match self {
            _ if !head.status.is_success() => None,
            Self::Preflight => {
                remove_where(&mut head.headers, |name| !name.starts_with("access-control-"));
                let mut response = text(StatusCode::OK, "");
                response.headers_mut().extend(head.headers);
                Some(response)
            }
            Self::Manifest => {
                let json = read_small(body, MAX_MANIFEST)
                    .await
                    .filter(|json| is_web_app_manifest(json));
                json.map(|json| {
                    pages::with(
                        text(StatusCode::OK, json),
                        CONTENT_TYPE,
                        "application/manifest+json",
                    )
                })
            }
        };
        filtered.unwrap_or_else(|| text(StatusCode::UNAUTHORIZED, "Sign in first.\n"))
    }
}

/// Backups, builds and images have files named `manifest.json` too.
fn is_web_app_manifest(json: &[u8]) -> bool {
    let members: BTreeMap<String, IgnoredAny> = serde_json::from_slice(json).unwrap_or_default();
    let has = |name: &str| members.contains_key(name);
    (has("name") || has("short_name")) && (has("start_url") || has("display"))
}
