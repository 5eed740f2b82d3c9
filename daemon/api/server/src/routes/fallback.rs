//! Answers of routes that Docker's engine has and Bramble has not, and of those that nobody has.

use crate::Error;
use crate::http::HttpError;
use axum::extract::Request;

/// The answer for a part of Docker's API that is not implemented.
pub(crate) async fn not_implemented(request: Request) -> HttpError {
    let path = request.uri().path();
    let what = path.split('/').nth(1).unwrap_or_default();
    Error::Unimplemented(format!("{what} is not implemented")).into()
}

/// The answer where there is no route.
pub(crate) async fn no_such_page() -> HttpError {
    Error::unknown_route().into()
}
