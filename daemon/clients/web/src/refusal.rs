//! Errors as the page shows them.

use axum::http::StatusCode;
use axum::response::{AppendHeaders, IntoResponse, Response};
use management::diagnosis::readable;
use model::errdefs::{Error, Reason};

/// The response header with the name of the form field at which the script shows the error.
const FIELD_HEADER: &str = "bramble-field";

/// An error response for the page's script: the message as plain text.
#[derive(Debug, PartialEq)]
pub(crate) struct Refusal {
    pub error: Error,
    /// The form field that has the mistake, if it is known.
    pub field: Option<&'static str>,
}

/// Attributes an error to a form field.
pub(crate) fn at(field: &'static str) -> impl Fn(Error) -> Refusal {
    move |error| Refusal {
        error,
        field: Some(field),
    }
}

/// Attributes an error to a form's only field, if the input is invalid or names something that does not exist.
pub(crate) fn mistake(error: Error, field: Option<&'static str>) -> Refusal {
    let field = field.filter(|_| matches!(error.kind(), Error::Invalid(_) | Error::NotFound(_)));
    Refusal { error, field }
}

/// Attributes an error to the field of its reason, or else as [`mistake`] does. A board of the previous release
/// sends no such reasons.
pub(crate) fn by_reason(
    error: Error,
    fields: &[(Reason, &'static str)],
    otherwise: Option<&'static str>,
) -> Refusal {
    match fields.iter().find(|(reason, _)| error.is(*reason)) {
        Some((_, field)) => at(field)(error),
        None => mistake(error, otherwise),
    }
}

/// Attributes an error to the field `name`, if that name is invalid or taken.
pub(crate) fn of_new_name(error: Error) -> Refusal {
    let field = matches!(error.status(), 400 | 409).then_some("name");
    Refusal { error, field }
}

/// The error of a function of [`workflows`].
pub(crate) fn of_workflow(error: anyhow::Error) -> Error {
    let text = format!("{error:#}");
    match client::status(&error) {
        Some(500..) => Error::Unavailable(text),
        _ => Error::Invalid(text),
    }
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self { error, field: None }
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.error.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let field = AppendHeaders(self.field.map(|field| (FIELD_HEADER, field)));
        (
            status,
            field,
            readable(self.error.to_string(), self.error.reason()),
        )
            .into_response()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_chooses_the_field_and_the_message_does_not() {
        let fields = [(Reason::InvalidUrl, "url"), (Reason::UnknownBranch, "branch")];
        let field = |error| by_reason(error, &fields, Some("name")).field;

        assert_eq!(
            field(Error::mistake(Reason::UnknownBranch, "invalid URL")),
            Some("branch")
        );
        assert_eq!(
            field(Error::invalid("the repository has no branch")),
            Some("name")
        );
        assert_eq!(field(Error::Unavailable("no leader".to_owned())), None);
    }

    #[test]
    fn the_response_names_the_field() {
        let response = at("image")(Error::invalid("any words")).into_response();
        assert_eq!(response.headers()[FIELD_HEADER], "image");
    }
}
