//! Requests to apps that may sleep. Pure.
//!
//! The proxy does not know whether an app sleeps. A connection wakes the app, and the task's gate holds the connection until then.

use http::Method;
use http::header::{self, AsHeaderName};
use http::request::Parts;

/// Parts of the `User-Agent` of uptime monitors, in lower case.
const MONITORS: [&str; 9] = [
    model::route::ICON_AGENT,
    "better uptime bot",
    "blackbox exporter/",
    "blackbox-exporter/",
    "gatus/",
    "pingdom.com_bot",
    "statuscake",
    "uptime-kuma/",
    "uptimerobot/",
];

fn value(head: &Parts, name: impl AsHeaderName) -> Option<&str> {
    head.headers.get(name)?.to_str().ok()
}

/// True for the check of an uptime monitor, which would keep an app awake for ever.
pub fn is_monitor(head: &Parts) -> bool {
    let agent = value(head, header::USER_AGENT)
        .unwrap_or_default()
        .to_ascii_lowercase();
    (head.method == Method::GET || head.method == Method::HEAD)
        && MONITORS.iter().any(|name| agent.contains(name))
}

/// True if a browser loads a page, and can safely load it again.
pub fn is_navigation(head: &Parts) -> bool {
    let is_page = match value(head, "sec-fetch-mode") {
        Some(mode) => mode == "navigate",
        // Browsers send `Sec-Fetch-Mode` only over HTTPS.
        None => {
            head.headers.contains_key(header::UPGRADE_INSECURE_REQUESTS)
                && value(head, header::ACCEPT).is_some_and(|types| types.contains("text/html"))
        }
    };
    is_page && head.method == Method::GET
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_page_that_can_be_loaded_again_is_a_navigation() {
        let (html, plain) = (("accept", "text/html,*/*"), ("upgrade-insecure-requests", "1"));
        for (method, headers, expected) in [
            ("GET", vec![("sec-fetch-mode", "navigate")], true),
            ("GET", vec![html, plain], true),
            ("GET", vec![html], false),
            ("GET", vec![html, plain, ("sec-fetch-mode", "cors")], false),
            ("POST", vec![("sec-fetch-mode", "navigate")], false),
        ] {
            let mut request = http::Request::builder().method(method);
            for (name, value) in headers {
                request = request.header(name, value);
            }
            let (head, ()) = request.body(()).unwrap().into_parts();
            assert_eq!(is_navigation(&head), expected, "{head:?}");
        }
    }
}
