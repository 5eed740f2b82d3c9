//! The steps of a build as its client is to get them: as text if it knows nothing of BuildKit. Pure.

use crate::proto::{StatusResponse, Vertex};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use httpd::json_lines::line;
use serde_json::json;
use std::collections::BTreeMap;

/// A line with BuildKit's own status, for clients that know BuildKit.
pub fn trace(status: &[u8]) -> Bytes {
    line(&json!({ "id": "moby.buildkit.trace", "aux": BASE64_STANDARD.encode(status) }))
}

/// The steps so far.
#[derive(Default)]
pub struct Progress(BTreeMap<String, Step>);

struct Step {
    number: usize,
    is_over: bool,
}

impl Progress {
    /// Lines that tell what is new.
    pub fn lines(&mut self, status: &StatusResponse) -> Vec<String> {
        let mut lines = Vec::new();
        for vertex in status.vertexes.iter().filter(|vertex| vertex.started.is_some()) {
            self.tell(vertex, &mut lines);
        }
        for log in &status.logs {
            let number = self.0.get(&log.vertex).map_or(0, |step| step.number);
            let text = String::from_utf8_lossy(&log.msg);
            lines.extend(text.lines().map(|line| format!("#{number} {line}\n")));
        }
        lines
    }

    fn tell(&mut self, vertex: &Vertex, lines: &mut Vec<String>) {
        let next = self.0.len() + 1;
        let step = self.0.entry(vertex.digest.clone()).or_insert_with(|| {
            lines.push(format!("#{next} {}\n", vertex.name));
            Step {
                number: next,
                is_over: false,
            }
        });
        if vertex.completed.is_none() || std::mem::replace(&mut step.is_over, true) {
            return;
        }
        let number = step.number;
        lines.push(match vertex.error.as_str() {
            "" if vertex.cached => format!("#{number} CACHED\n"),
            "" => format!("#{number} DONE\n"),
            error => format!("#{number} ERROR: {error}\n"),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{Time, VertexLog};

    fn step(digest: &str, is_over: bool, error: &str) -> Vertex {
        Vertex {
            digest: digest.to_owned(),
            name: format!("RUN {digest}"),
            started: Some(Time::default()),
            completed: is_over.then(Time::default),
            error: error.to_owned(),
            ..Vertex::default()
        }
    }

    #[test]
    fn each_step_is_told_once() {
        let mut progress = Progress::default();
        let mut told = |vertexes: Vec<Vertex>, log: &[u8]| {
            let log = VertexLog {
                vertex: "b".to_owned(),
                msg: log.to_vec(),
            };
            let logs = Some(log).filter(|log| !log.msg.is_empty()).into_iter().collect();
            progress.lines(&StatusResponse { vertexes, logs }).concat()
        };
        let waits = Vertex {
            started: None,
            ..step("c", false, "")
        };
        let said = told(vec![step("a", true, ""), step("b", false, ""), waits], b"x\ny");
        assert_eq!(said, "#1 RUN a\n#1 DONE\n#2 RUN b\n#2 x\n#2 y\n");
        let said = told(vec![step("a", true, ""), step("b", true, "exit code: 1")], b"");
        assert_eq!(said, "#2 ERROR: exit code: 1\n");
    }
}
