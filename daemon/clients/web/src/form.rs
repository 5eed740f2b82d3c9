//! A submitted form, and the reply to it. All forms of the page use these two; `assets/forms.js` is their other end.

use crate::place::escape;
use crate::refusal::{Refusal, at};
use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use maud::Html;
use model::errdefs::Error;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The response header with the place to which the browser goes.
const GO_HEADER: &str = "bramble-go";
/// The response header with the name under which the browser saves the body.
const FILE_HEADER: &str = "bramble-file";

/// The response header with the path from which the browser downloads a file.
const DOWNLOAD_HEADER: &str = "bramble-download";

/// The response header with the token by which the user agrees to the question in the body.
const QUESTION_HEADER: &str = "bramble-question";

/// The fields of a form. It has no `Debug`, because fields may be passwords.
#[derive(Clone, Default)]
pub(crate) struct Fields(BTreeMap<String, String>);

impl Fields {
    /// Parses a URL-encoded body or query.
    pub fn parse(body: &[u8]) -> Self {
        Self(form_urlencoded::parse(body).into_owned().collect())
    }

    /// The action that the submit button names.
    pub fn act(&self) -> &str {
        self.text("act")
    }

    /// The token of the question that the user has agreed to; none from a script that has not agreed.
    pub fn agreed(&self) -> Option<&str> {
        self.0.get(crate::consent::AGREED).map(String::as_str)
    }

    /// A field exactly as it was typed; empty if it is missing.
    pub fn raw(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// True if the form has this field, even if it is empty.
    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// A field without surrounding white space.
    pub fn text(&self, name: &str) -> &str {
        self.raw(name).trim()
    }

    /// A field, unless it is empty.
    pub fn optional(&self, name: &str) -> Option<String> {
        Some(self.text(name).to_owned()).filter(|text| !text.is_empty())
    }

    /// True of a check box that is ticked.
    pub fn is_set(&self, name: &str) -> bool {
        !self.text(name).is_empty()
    }

    /// A field that must be filled in.
    pub fn required(&self, name: &'static str) -> Result<&str, Refusal> {
        match self.text(name) {
            "" => Err(at(name)(Error::invalid("Fill in this field."))),
            text => Ok(text),
        }
    }

    /// A whole number within a range.
    pub fn number(&self, name: &'static str, range: RangeInclusive<u16>) -> Result<u16, Refusal> {
        let number = self.text(name).parse().ok();
        number.filter(|number| range.contains(number)).ok_or_else(|| {
            let (low, high) = range.into_inner();
            at(name)(Error::Invalid(format!("Enter a number from {low} to {high}.")))
        })
    }

    /// The fields whose names begin with a prefix, without that prefix.
    pub fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        let all = self.0.iter();
        all.filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
    }

    /// The error for an action that the form's target does not have.
    pub fn unknown(&self) -> Error {
        Error::Invalid(format!("The action \"{}\" is not available here.", self.act()))
    }
}

/// The result of an action.
pub(crate) enum Reply {
    /// A message; the form is reset.
    Said(String),
    /// A message, and the link to the place that shows the result.
    Go(String, String),
    /// Markup for the form's result area; the form keeps its values.
    Shown(Html),
    /// The risks of a change that was not made, one on each line, and the token that agrees to them.
    Question(String, String),
    /// A small download, with its file name.
    File(String, Body),
    /// The path of a download of any size.
    Download(String),
}

impl From<String> for Reply {
    fn from(message: String) -> Self {
        Self::Said(message)
    }
}

impl From<&str> for Reply {
    fn from(message: &str) -> Self {
        Self::Said(message.to_owned())
    }
}

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        match self {
            Self::Said(message) => message.into_response(),
            Self::Go(message, link) => ([(GO_HEADER, link)], message).into_response(),
            Self::Question(text, token) => {
                (StatusCode::BAD_REQUEST, [(QUESTION_HEADER, token)], text).into_response()
            }
            Self::Download(path) => ([(DOWNLOAD_HEADER, path)], "").into_response(),
            Self::Shown(markup) => axum::response::Html(markup.into_string()).into_response(),
            Self::File(name, body) => {
                let kind = (
                    header::CONTENT_TYPE.as_str(),
                    "application/octet-stream".to_owned(),
                );
                ([kind, (FILE_HEADER, escape(&name))], body).into_response()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_names_its_field() {
        let form = Fields::parse(b"name=+&days=0&port=+80+");
        assert_eq!(form.required("name").unwrap_err().field, Some("name"));
        assert_eq!(form.number("days", 1..=9).unwrap_err().field, Some("days"));
        assert_eq!(form.number("port", 1..=99), Ok(80));
    }
}
