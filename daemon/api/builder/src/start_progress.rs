//! The progress of BuildKit's start as lines for the client of a build. Pure.

use crate::progress::trace;
use crate::proto::{StatusResponse, Time, Vertex, VertexLog};
use bytes::Bytes;
use httpd::json_lines::line;
use prost::Message as _;
use serde_json::json;

/// The progress that a client was sent.
pub struct StartProgress {
    /// The start as a step of the build: clients with a session show it so. None for those that show text.
    step: Option<Vertex>,
    /// The newest text that was sent; empty before the first.
    sent: String,
}

impl StartProgress {
    /// Nothing was sent yet.
    pub fn new(has_session: bool, started: Time) -> Self {
        let step = Vertex {
            digest: "start".to_owned(),
            name: "starting BuildKit".to_owned(),
            started: Some(started),
            ..Vertex::default()
        };
        Self {
            step: has_session.then_some(step),
            sent: String::new(),
        }
    }

    /// The line to send for this progress; none if the client has it already.
    pub fn update(&mut self, text: &str) -> Option<Bytes> {
        if self.sent == text {
            return None;
        }
        text.clone_into(&mut self.sent);
        let text = format!("{text}\n");
        Some(match &self.step {
            Some(step) => step_line(step, &text),
            None => line(&json!({ "stream": text })),
        })
    }

    /// The line that ends the step; none if the client was shown no step, as BuildKit ran already.
    pub fn end(&self, completed: Time) -> Option<Bytes> {
        let step = self.step.clone().filter(|_| !self.sent.is_empty())?;
        let completed = Some(completed);
        Some(step_line(&Vertex { completed, ..step }, ""))
    }
}

/// BuildKit's status message for one step, with the new lines of its log.
fn step_line(step: &Vertex, text: &str) -> Bytes {
    let log = VertexLog {
        vertex: step.digest.clone(),
        msg: text.as_bytes().to_vec(),
    };
    let status = StatusResponse {
        vertexes: vec![step.clone()],
        logs: Some(log).filter(|log| !log.msg.is_empty()).into_iter().collect(),
    };
    trace(&status.encode_to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine as _;
    use base64::prelude::BASE64_STANDARD;
    use serde_json::Value;

    #[test]
    fn text_is_sent_once_and_has_no_end() {
        let mut progress = StartProgress::new(false, Time::default());
        let pulling = line(&json!({ "stream": "pulling\n" }));
        assert_eq!(progress.update("pulling"), Some(pulling));
        assert_eq!(progress.update("pulling"), None);
        assert!(progress.update("starting").is_some());
        assert_eq!(progress.end(Time::default()), None);
    }

    #[test]
    fn a_step_that_was_shown_is_ended() {
        let unseen = StartProgress::new(true, Time::default());
        assert_eq!(unseen.end(Time::default()), None, "BuildKit ran already");
        let mut progress = StartProgress::new(true, Time::default());
        let status = |line: Bytes| {
            let line: Value = serde_json::from_slice(&line).unwrap();
            let status = BASE64_STANDARD.decode(line["aux"].as_str().unwrap()).unwrap();
            StatusResponse::decode(&status[..]).unwrap()
        };
        let begun = status(progress.update("pulling").unwrap());
        assert_eq!(begun.vertexes[0].completed, None);
        assert_eq!(begun.logs[0].msg, b"pulling\n");
        let ended = status(progress.end(Time::default()).unwrap());
        assert_eq!(ended.vertexes[0].digest, begun.vertexes[0].digest);
        assert!(ended.vertexes[0].completed.is_some());
        assert!(ended.logs.is_empty());
    }
}
