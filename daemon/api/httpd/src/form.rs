//! Options in a form: `curl --data signal=HUP …/kill` sends them as the request's body. Docker's engine takes them from there and from the
//! query alike.

use crate::{HttpError, body, parse_uri};
use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, header};

/// Largest form, in bytes: it has room in a query.
const MAX_FORM: u64 = 8 << 10;

/// Puts the options of a form into the query, before those that are there: the first of a name counts.
///
/// The body stays as it is. curl calls all that it sends a form, JSON too.
///
/// # Errors
/// 413 if the body does not come whole.
pub async fn into_query(request: Request) -> Result<Request, HttpError> {
    if !is_form(&request) {
        return Ok(request);
    }
    let (mut parts, content) = request.into_parts();
    let content = body::read(&parts.headers, content).await?;
    if !content.trim_ascii_start().starts_with(b"{") {
        let query = parts.uri.query().unwrap_or_default();
        let options = form_urlencoded::parse(&content).chain(form_urlencoded::parse(query.as_bytes()));
        let query = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(options)
            .finish();
        parts.uri = parse_uri(&format!("{}?{query}", parts.uri.path()))?;
    }
    Ok(Request::from_parts(parts, Body::from(content)))
}

fn is_form(request: &Request) -> bool {
    let kind = request.headers().get(header::CONTENT_TYPE);
    let kind = kind.and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    request.method() == Method::POST
        && kind.eq_ignore_ascii_case("application/x-www-form-urlencoded")
        && body::announced(request.headers()).is_some_and(|length| length <= MAX_FORM)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query;

    #[tokio::test]
    async fn options_of_a_form_come_before_those_of_the_query() {
        for (content, signal) in [
            ("signal=HUP", Some("HUP")),
            ("t=5&signal=SIG%48UP", Some("SIGHUP")),
            ("", Some("TERM")),
            // Sent without a word of its type.
            (r#" {"a":"b&signal=HUP"}"#, Some("TERM")),
        ] {
            let request = Request::post("/containers/web/kill?signal=TERM&a=1")
                .header(
                    header::CONTENT_TYPE,
                    "application/x-www-form-urlencoded; charset=utf-8",
                )
                .header(header::CONTENT_LENGTH, content.len())
                .body(Body::from(content))
                .unwrap();
            let request = into_query(request).await.unwrap();
            let query = query(request.uri());
            assert_eq!((query.text("signal"), query.text("a")), (signal, Some("1")));
            let body = axum::body::to_bytes(request.into_body(), usize::MAX).await;
            assert_eq!(body.unwrap(), content);
        }
    }
}
