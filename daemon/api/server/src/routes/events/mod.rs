//! `/events`: those of the cluster, of this board's containers and images, and of the standalone containers of other boards, a line of
//! JSON each.

mod others;

use crate::peers::Forwarded;
use crate::state::ApiState;
use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use httpd::json_lines::lines;
use httpd::{HttpError, Query};
use model::{Event, Timestamp};
use others::RemoteEvents;
use serde::Deserialize;
use serde_json::json;
use spec::Filters;

/// Kinds that Docker's engine tells of, as filters name them.
const KINDS: [&str; 10] = [
    "service",
    "node",
    "secret",
    "config",
    "network",
    "container",
    "image",
    "volume",
    "daemon",
    "plugin",
];

/// `GET /events`. With neither `since` nor `until` no events of the past are shown, as with Docker.
pub(crate) async fn follow(
    State(state): State<ApiState>,
    forwarded: Option<Extension<Forwarded>>,
    query: Query,
) -> Result<Response, HttpError> {
    // As with Docker, one that is not known has no effect.
    let filters = Filters::read_any(query.text("filters"))?;
    let (since, until) = (query.time("since")?, query.time("until")?);
    if let Some((since, until)) = since.zip(until).filter(|(since, until)| since > until) {
        return Err(crate::Error::Invalid(format!(
            "`since` time ({since}) cannot be after `until` time ({until})"
        ))
        .into());
    }
    let since = since.or(until.map(|_| Timestamp::MIN));
    let asked_by_board = forwarded.is_some();
    // A worker asks the leader for what happens in the cluster, and every board for its own containers.
    let of_cluster = asked_by_board && query.flag(others::OF_CLUSTER);
    let (here, coming_here) = state.runtime.events_since(since);
    let mut past: Vec<_> = here.into_iter().map(ScopedEvent::of_board).collect();
    let mut coming = coming_here.map_ok(ScopedEvent::of_board).boxed();
    // Only managers know what happens in the cluster; a board that is none tells of itself, as with Docker.
    if (!asked_by_board || of_cluster)
        && let Ok((there, coming_there)) = state.backend.events(since).await
    {
        past.extend(there.into_iter().map(ScopedEvent::of_cluster));
        let coming_there = coming_there.map_ok(ScopedEvent::of_cluster);
        coming = futures::stream::select(coming, coming_there).boxed();
    }
    past.retain(|one| until.is_none_or(|until| one.event.at <= until));
    let shown = move |one: &ScopedEvent| one.is_for(asked_by_board, of_cluster) && shown(one, &filters);
    let mut past: Vec<_> = past
        .iter()
        .filter(|one| shown(one))
        .map(|one| (one.event.at.as_nanosecond(), render(one)))
        .collect();
    let mut coming = coming
        .try_filter_map(move |one| std::future::ready(Ok(shown(&one).then(|| render(&one)))))
        .boxed();
    if !asked_by_board {
        let (before, others) = RemoteEvents::listen(&state, &query, since, until).await;
        past.extend(
            before
                .iter()
                .filter_map(|line| Some((time_of(line)?, ended(line)))),
        );
        let others = others.coming().map_ok(|line| ended(&line));
        coming = futures::stream::select(coming, others).boxed();
    }
    past.sort_by_key(|(at, _)| *at);
    let now = asked_by_board.then(|| Bytes::from_static(others::NOW));
    let past = past.into_iter().map(|(_, line)| line).chain(now);
    let pieces = futures::stream::iter(past.map(Ok)).chain(coming.take_until(end(until).boxed()));
    Ok(lines(Box::pin(pieces)))
}

/// The time of an event in another board's line, in nanoseconds; none if the line can't be read.
fn time_of(line: &str) -> Option<i128> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Timed {
        time_nano: i64,
    }
    let timed: Timed = serde_json::from_str(line).ok()?;
    Some(timed.time_nano.into())
}

fn ended(line: &str) -> Bytes {
    format!("{line}\n").into()
}

/// Ends at the time after which no event is asked for.
async fn end(until: Option<Timestamp>) {
    match until {
        Some(until) => {
            let wait = std::time::Duration::try_from(until.duration_since(Timestamp::now()));
            tokio::time::sleep(wait.unwrap_or_default()).await;
        }
        None => std::future::pending().await,
    }
}

/// An event, and its scope in Docker's words.
struct ScopedEvent {
    event: Event,
    scope: &'static str,
}

impl ScopedEvent {
    fn of_board(event: Event) -> Self {
        let scope = "local";
        Self { event, scope }
    }

    fn of_cluster(event: Event) -> Self {
        let scope = "swarm";
        Self { event, scope }
    }

    /// True if it is for a client, for a board that asks for standalone containers, or for a worker that asks for the cluster.
    fn is_for(&self, board: bool, of_cluster: bool) -> bool {
        match (board, of_cluster) {
            (false, _) => true,
            (true, true) => self.scope == "swarm",
            (true, false) => self.scope == "local" && !self.event.only_here,
        }
    }
}

fn shown(ScopedEvent { event, scope }: &ScopedEvent, filters: &Filters) -> bool {
    let name = event.attributes.get("name");
    let named =
        |wanted: &str| event.id.starts_with(wanted) || name.is_some_and(|name| name.starts_with(wanted));
    filters.any("type", |kind| kind == event.kind)
        && filters.any("event", |action| {
            // `exec_create: sh` is found by its first word.
            event.action.split(':').next() == Some(action) || event.action == action
        })
        && filters.any("scope", |wanted| wanted == *scope)
        && filters.labels("label", &event.attributes)
        && filters.any("image", |wanted| is_of_image(event, wanted))
        && KINDS
            .iter()
            .filter(|kind| **kind != "image")
            .all(|kind| filters.any(kind, |wanted| *kind == event.kind && named(wanted)))
}

/// True of what happens to an image and to containers made from it. Its name may come without the tag, and without the digest
/// that managers add.
fn is_of_image(event: &Event, wanted: &str) -> bool {
    let attribute = if event.kind == "image" { "name" } else { "image" };
    let name = event.attributes.get(attribute).map_or("", String::as_str);
    let tagged = name.split('@').next().unwrap_or_default();
    let repository = model::Reference::lenient(name).familiar_name();
    [event.id.as_str(), name, tagged, repository.as_str()].contains(&wanted)
}

fn render(ScopedEvent { event, scope }: &ScopedEvent) -> Bytes {
    let nanos = event.at.as_nanosecond();
    let mut line = json!({
        "Type": event.kind,
        "Action": event.action,
        "Actor": { "ID": event.id, "Attributes": event.attributes },
        "scope": scope,
        "time": event.at.as_second(),
        "timeNano": i64::try_from(nanos).unwrap_or(i64::MAX),
    });
    if matches!(event.kind, "container" | "image") {
        // As Docker has had it since before there were other kinds: who reads these takes the id for a container's.
        line["status"] = json!(event.action);
        line["id"] = json!(event.id);
        if let Some(image) = event.attributes.get("image") {
            line["from"] = json!(image);
        }
    }
    format!("{line}\n").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_containers_and_images_have_the_fields_of_old() {
        for (kind, status) in [("container", json!("create")), ("volume", json!(null))] {
            let event = Event {
                kind,
                action: "create".to_owned(),
                id: "db".to_owned(),
                attributes: Default::default(),
                at: Timestamp::UNIX_EPOCH,
                only_here: false,
            };
            let line = render(&ScopedEvent::of_board(event));
            let line: serde_json::Value = serde_json::from_slice(&line).unwrap();
            assert_eq!((&line["status"], &line["Action"]), (&status, &json!("create")));
        }
    }

    #[test]
    fn an_image_is_in_its_own_events_and_in_those_of_its_containers() {
        let event_of = |kind, attributes: &[(&str, &str)]| Event {
            kind,
            action: "start".to_owned(),
            id: "sha256:ab".to_owned(),
            attributes: attributes
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            at: Timestamp::UNIX_EPOCH,
            only_here: false,
        };
        let image = event_of("image", &[("name", "nginx:1.10")]);
        let pinned = event_of(
            "container",
            &[("name", "web.1.x"), ("image", "nginx:1.10@sha256:cd")],
        );
        for (event, wanted, fits) in [
            (&image, "nginx", true),
            (&image, "nginx:1.10", true),
            (&image, "sha256:ab", true),
            (&image, "ngin", false),
            (&pinned, "nginx", true),
            (&pinned, "nginx:1.10", true),
            (&pinned, "nginx:1.10@sha256:cd", true),
            (&pinned, "nginx:1.11", false),
            (&pinned, "web.1.x", false),
            (
                &event_of("container", &[("image", "docker.io/library/nginx:1")]),
                "nginx",
                true,
            ),
            (&event_of("service", &[("name", "nginx")]), "nginx", false),
        ] {
            assert_eq!(is_of_image(event, wanted), fits, "{} {wanted}", event.kind);
        }
    }
}
