//! `/services/{id}/logs` and `/tasks/{id}/logs`: Docker's framed streams.

use crate::Error;
use crate::routes::swarm::{services, tasks};
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::StreamExt as _;
use httpd::body::stream;
use httpd::hijack::{Framing, frame};
use httpd::{HttpError, Query};
use model::{LogLine, LogOptions, LogSelector, TaskSpec};

/// `GET /services/{id}/logs`
pub(crate) async fn of_service(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let options = options(&query)?;
    let service = services::one(&state.backend.view().await?, &id)?;
    let format = Format::read(&query, &service.spec.task_template);
    let selector = LogSelector::Service(service.id);
    Ok(answer(&state, selector, options, format).await?)
}

/// `GET /tasks/{id}/logs`
pub(crate) async fn of_task(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let options = options(&query)?;
    let task = tasks::one(&state.backend.view().await?, &id)?;
    let format = Format::read(&query, &task.spec);
    let selector = LogSelector::Task(task.id.clone());
    Ok(answer(&state, selector, options, format).await?)
}

/// Reads which lines are asked for.
pub fn options(query: &Query) -> Result<LogOptions, Error> {
    let (stdout, stderr) = (query.flag("stdout"), query.flag("stderr"));
    if !stdout && !stderr {
        return Err(Error::Invalid(
            "Bad parameters: you must choose at least one stream".to_owned(),
        ));
    }
    let tail = match query.text("tail") {
        None | Some("all") => None,
        // As with Docker: `docker logs --tail -1`.
        Some(text) if text.parse().is_ok_and(|lines: i64| lines < 0) => None,
        Some(text) => Some(
            text.parse()
                .map_err(|_| Error::Invalid(format!("invalid tail '{text}': expected a number or all")))?,
        ),
    };
    Ok(LogOptions {
        stdout,
        stderr,
        follow: query.flag("follow"),
        tail,
        since: query.time("since")?,
        until: query.time("until")?,
    })
}

/// The format of lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Format {
    timestamps: bool,
    details: bool,
    /// A terminal's stream is raw; others carry a header of 8 bytes a line.
    raw: bool,
}

impl Format {
    fn read(query: &Query, task: &TaskSpec) -> Self {
        let tty = task.container_spec.as_ref().and_then(|spec| spec.tty);
        Self {
            timestamps: query.flag("timestamps"),
            details: query.flag("details"),
            raw: tty == Some(true),
        }
    }

    fn write(self, line: &LogLine) -> Bytes {
        let mut text = String::new();
        if self.timestamps {
            text.push_str(&format!("{:.9} ", line.at));
        }
        if self.details {
            text.push_str(&format!(
                "com.docker.swarm.node.id={},com.docker.swarm.service.id={},com.docker.swarm.task.id={} ",
                line.node, line.service, line.task
            ));
        }
        let data = [text.as_bytes(), &line.data].concat();
        Framing::of(self.raw).write(&(line.source, data.into()))
    }
}

async fn answer(
    state: &ApiState,
    selector: LogSelector,
    options: LogOptions,
    format: Format,
) -> Result<Response, Error> {
    let lines = state.backend.logs(selector, options).await?;
    let pieces = lines.map(move |line| {
        Ok(line.map_or_else(|error| error_piece(&error, format), |line| format.write(&line)))
    });
    let kind = Framing::of(format.raw).media_type();
    Ok(([(header::CONTENT_TYPE, kind)], stream(Box::pin(pieces))).into_response())
}

/// An error at the end of a stream: Docker's stream type 3, at which the docker command stops, with its own words before ours. A
/// terminal's stream has no such thing.
fn error_piece(error: &str, format: Format) -> Bytes {
    if format.raw {
        return format!("error from daemon in stream: {error}\n").into();
    }
    frame(3, error.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::log::Source;

    fn line() -> LogLine {
        LogLine {
            node: "n".into(),
            service: "s".into(),
            task: "t".into(),
            source: Source::Stderr,
            at: "2024-01-01T00:00:00.5Z".parse().unwrap(),
            data: Bytes::from_static(b"hello\n"),
        }
    }

    #[test]
    fn a_line_is_framed_as_docker_does() {
        let plain = Format {
            timestamps: false,
            details: false,
            raw: false,
        };
        assert_eq!(&plain.write(&line())[..], b"\x02\0\0\0\0\0\0\x06hello\n");
        let all = Format {
            timestamps: true,
            details: true,
            raw: true,
        };
        let text = String::from_utf8(all.write(&line()).to_vec()).unwrap();
        assert_eq!(
            text,
            "2024-01-01T00:00:00.500000000Z com.docker.swarm.node.id=n,com.docker.swarm.service.id=s,\
             com.docker.swarm.task.id=t hello\n"
        );
        // The docker command says "error from daemon in stream: " itself, where it can tell an error from a line.
        assert_eq!(&error_piece("gone", plain)[..], b"\x03\0\0\0\0\0\0\x04gone");
        assert_eq!(error_piece("gone", all), "error from daemon in stream: gone\n");
    }
}
