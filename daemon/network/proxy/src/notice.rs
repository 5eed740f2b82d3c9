//! The notices that stand in for an app: a page for a browser, and a line of text for other clients. Pure.

use crate::backends::Failure;
use crate::body::Reply;
use crate::handler::text;
use crate::sign_in::pages::{page, with};
use guestpages::{Face, POLICY};
use http::header::CONTENT_SECURITY_POLICY;
use http::{Response, StatusCode};
use maud::{Html, html};
use model::household::Availability;

/// The response header with a notice's predicate.
const HEADER: &str = "bramble-notice";
/// Reloads when the notice has changed. A blind reload would end on the browser's error page while no board answers.
const WATCH: &str = "
    const shown = document.currentScript.dataset.notice;
    const look = () => fetch('/', { method: 'HEAD', cache: 'no-store', redirect: 'manual' })
        .then(({ headers }) => headers.get('bramble-notice') === shown ? wait() : location.reload(), wait);
    const wait = () => setTimeout(look, 3000);
    wait();";
/// The next request is held too, so the app appears as soon as it answers.
const RELOAD: &str = "setTimeout(() => location.reload(), 300)";

/// Why an app does not answer, in its users' words.
pub struct Notice {
    status: StatusCode,
    /// Follows the app's title.
    predicate: &'static str,
    advice: &'static str,
    /// For the administrator.
    detail: Option<String>,
    /// True if the wait ends without anybody's help.
    is_brief: bool,
    script: Option<&'static str>,
}

impl Notice {
    fn new(predicate: &'static str, advice: &'static str) -> Self {
        Self {
            status: StatusCode::SERVICE_UNAVAILABLE,
            predicate,
            advice,
            detail: None,
            is_brief: false,
            script: Some(WATCH),
        }
    }

    /// The notice for a request to the route `name`. Only the LAN learns of boards, ports and the owner's decisions.
    pub fn of(failure: &Failure, name: &str, availability: Availability, is_on_lan: bool) -> Self {
        let mut notice = match (failure, availability) {
            (Failure::NoTask, Availability::Starting) => Self {
                is_brief: true,
                ..Self::new("is starting", "That can take a few minutes.")
            },
            (Failure::NoTask, Availability::Stopped) if is_on_lan => Self::new(
                "is stopped",
                "Ask the person who looks after it to start it again.",
            ),
            (Failure::NoTask, Availability::BoardOff) if is_on_lan => Self::new(
                "is offline",
                "Its board is off. Check that the board has power and is connected.",
            ),
            (Failure::NoTask, _) => Self::new(
                "is not available",
                "If this lasts, tell the person who looks after it.",
            ),
            (Failure::Overloaded(refusal), _) => Self {
                detail: Some(format!("Refused: {refusal}.")),
                script: None,
                ..Self::new("is busy", "Try again in a moment.")
            },
            (Failure::Unreachable(port), _) => Self {
                status: StatusCode::BAD_GATEWAY,
                detail: Some(format!(
                    "If it listens at another port than {port}, set its label bramble.route={name}:PORT."
                )),
                ..Self::new("does not answer yet", "It may still be starting.")
            },
            (Failure::Broken, _) => Self {
                status: StatusCode::BAD_GATEWAY,
                detail: Some("The request broke off, or the app does not speak plain HTTP.".to_owned()),
                script: None,
                ..Self::new("did not answer", "Try again in a moment.")
            },
            (Failure::Asleep, _) => Self {
                status: StatusCode::OK,
                script: None,
                ..Self::new("is asleep", "Bramble answers uptime monitors in its place.")
            },
            (Failure::Waking, _) => Self {
                is_brief: true,
                script: Some(RELOAD),
                ..Self::new("is waking up", "It was asleep to save memory.")
            },
        };
        if !is_on_lan {
            notice.detail = None;
        }
        notice
    }

    /// `is_navigation`: true if a browser loads a page, and can safely load it again.
    pub fn respond(&self, face: &Face, is_navigation: bool) -> Response<Reply> {
        let response = match is_navigation {
            true => self.page(face),
            false => text(self.status, self.line(&face.title)),
        };
        with(response, HEADER, self.predicate)
    }

    fn line(&self, title: &str) -> String {
        let detail = self.detail.as_deref().unwrap_or(self.advice);
        format!("{title} {}. {detail}\n", self.predicate)
    }

    fn page(&self, face: &Face) -> Response<Reply> {
        let content = html! {
            p role="status" { (self.advice) }
            @if self.is_brief { div.busy {} }
            @if let Some(code) = self.script {
                small { "It opens here as soon as it is ready." }
                script data-notice=(self.predicate) { (Html::from_already_escaped_const(code)) }
                noscript { meta http-equiv="refresh" content="10"; }
            }
            @if let Some(detail) = &self.detail { details { summary { "Details" } small { (detail) } } }
        };
        let heading = format!("{} {}", face.title, self.predicate);
        let policy = format!("{POLICY}; script-src 'unsafe-inline'; connect-src 'self'");
        with(
            page(self.status, face, &heading, content),
            CONTENT_SECURITY_POLICY,
            &policy,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lan_learns_the_cause() {
        for (failure, availability, status, cause) in [
            (Failure::NoTask, Availability::BoardOff, 503, "board"),
            (Failure::NoTask, Availability::Stopped, 503, "stopped"),
            (Failure::Unreachable(2283), Availability::Ready, 502, "2283"),
        ] {
            for is_on_lan in [true, false] {
                let notice = Notice::of(&failure, "photos.local", availability, is_on_lan);
                assert_eq!(notice.line("Immich").contains(cause), is_on_lan, "{cause}");
                for (is_navigation, kind) in [(true, "text/html"), (false, "text/plain")] {
                    let response = notice.respond(&Face::plain("Immich"), is_navigation);
                    assert_eq!(response.status().as_u16(), status);
                    assert!(
                        response.headers()["content-type"]
                            .to_str()
                            .unwrap()
                            .starts_with(kind)
                    );
                }
            }
        }
    }
}
