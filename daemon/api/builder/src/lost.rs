//! Errors for clients whose build has lost its connection to BuildKit.

use crate::grpc::Response;
use bytes::Bytes;
use http::HeaderMap;
use hyper::body::{Body as HttpBody, Frame};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tonic::Status;
use tonic::body::Body;

/// The reason why a build breaks off.
const LOST: &str = "the connection to BuildKit was lost: its board may be off, or ran out of memory during the build. Build again";

/// The error of a call to BuildKit. If the connection broke, it says what to do.
pub fn explained(status: Status) -> Status {
    match std::error::Error::source(&status) {
        // The status did not come from BuildKit: the connection broke during the call.
        Some(_) => Status::unavailable(LOST),
        None => status,
    }
}

/// The same answer, which ends with such an error if the connection breaks first.
pub fn with_explained_end(answer: Response) -> Response {
    answer.map(|body| Body::new(Explained(Some(body))))
}

/// The body of an answer; none once the connection has broken.
struct Explained(Option<Body>);

impl HttpBody for Explained {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Some(body) = &mut self.0 else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(body).poll_frame(context));
        if !matches!(frame, Some(Err(_))) {
            return Poll::Ready(frame);
        }
        self.0 = None;
        let mut trailers = HeaderMap::new();
        let added = Status::unavailable(LOST).add_header(&mut trailers);
        Poll::Ready(Some(added.map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(HttpBody::is_end_stream)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::io;

    #[test]
    fn only_errors_that_are_no_answers_are_explained() {
        let broken = Status::from_error(Box::new(io::Error::other("stream closed")));
        assert_eq!(explained(broken).message(), LOST);
        assert_eq!(
            explained(Status::unknown("exit code: 7")).message(),
            "exit code: 7"
        );
    }

    #[tokio::test]
    async fn an_answer_that_breaks_off_ends_with_the_reason() {
        let pieces = [Ok("step"), Err(io::Error::other("stream closed"))];
        let body = axum::body::Body::from_stream(futures::stream::iter(pieces));
        let mut body = with_explained_end(http::Response::new(Body::new(body))).into_body();
        let mut frames = Vec::new();
        while let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            frames.push(frame.unwrap());
        }
        let [step, end] = &frames[..] else {
            panic!("{frames:?}");
        };
        assert_eq!(step.data_ref().unwrap(), "step");
        assert_eq!(end.trailers_ref().unwrap()["grpc-status"], "14");
        assert!(
            with_explained_end(Status::unknown("x").into_http())
                .body()
                .is_end_stream()
        );
    }
}
