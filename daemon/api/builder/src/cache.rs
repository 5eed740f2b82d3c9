//! The build cache, as `docker system df` shows it and `docker builder prune` empties it for clients without buildx.

use crate::Inner;
use crate::proto::control_client::ControlClient;
use crate::proto::{DiskUsageRequest, PruneRequest, Time, UsageRecord};
use axum::Json;
use axum::extract::State;
use httpd::{HttpError, Query};
use jiff::ZonedDateTime;
use model::Timestamp;
use serde_json::{Value, json};
use server::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The timeout for listing BuildKit's cache.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Filters that take effect.
const FILTERS: [&str; 7] = ["until", "unused-for", "id", "type", "inuse", "shared", "private"];
/// `docker system prune` sends these to all that it prunes. The cache has no labels, and goes as if nothing were said of them, as with Docker.
const OF_OTHERS: [&str; 2] = ["label", "label!"];

/// The records of the cache, while BuildKit runs.
pub async fn records(builder: &Inner) -> Vec<Value> {
    let asked = async {
        let buildkit = builder.buildkit.connect_if_running().await?;
        let mut control = ControlClient::new(buildkit.channel.clone());
        control.disk_usage(DiskUsageRequest::default()).await.ok()
    };
    let answer = timeout(TIMEOUT, asked).await.ok().flatten();
    let records = answer
        .map(|answer| answer.into_inner().record)
        .unwrap_or_default();
    records.iter().map(record).collect()
}

fn record(record: &UsageRecord) -> Value {
    let time = |at: &Option<Time>| {
        let at = at.as_ref()?;
        Some(Timestamp::new(at.seconds, at.nanos).ok()?.to_string())
    };
    json!({
        "ID": record.id,
        "Parents": record.parents,
        "Type": record.record_type,
        "Description": record.description,
        "InUse": record.in_use,
        "Shared": record.shared,
        "Size": record.size,
        "CreatedAt": time(&record.created_at).unwrap_or_else(|| Timestamp::UNIX_EPOCH.to_string()),
        "LastUsedAt": time(&record.last_used_at),
        "UsageCount": record.usage_count,
    })
}

/// `POST /build/prune`
pub async fn prune(State(builder): State<Arc<Inner>>, query: Query) -> Result<Json<Value>, HttpError> {
    let request = read(&query, &ZonedDateTime::now())?;
    let (mut removed, mut bytes) = (Vec::new(), 0);
    if builder.buildkit.has_cache().await {
        let buildkit = builder.buildkit.connect().await?;
        let pruned = ControlClient::new(buildkit.channel.clone()).prune(request).await;
        let failed = |status: tonic::Status| Error::Internal(format!("BuildKit: {}", status.message()));
        let mut pruned = pruned.map_err(failed)?.into_inner();
        while let Some(record) = pruned.message().await.map_err(failed)? {
            bytes += record.size;
            removed.push(record.id);
        }
    }
    Ok(Json(json!({ "CachesDeleted": removed, "SpaceReclaimed": bytes })))
}

/// Reads what is to be removed.
fn read(query: &Query, now: &ZonedDateTime) -> Result<PruneRequest, Error> {
    let filters = query.filters(&[&FILTERS[..], &OF_OTHERS].concat())?;
    let bytes = |keys: &[&str]| {
        let text = keys.iter().find_map(|key| query.text(key));
        let number = text.map_or(Ok(0), str::parse::<i64>);
        number.map_err(|_| Error::Invalid(format!("{}: expected a number of bytes", keys[0])))
    };
    let mut wanted = Vec::new();
    // The beginning of an id is enough.
    for (key, operator) in [("id", "~="), ("type", "==")] {
        wanted.extend(filters.values(key).map(|value| format!("{key}{operator}{value}")));
    }
    for key in ["inuse", "shared", "private"] {
        wanted.extend(filters.values(key).map(|_| key.to_owned()));
    }
    let until = match filters.time("until", now)? {
        None => filters.time("unused-for", now)?,
        until => until,
    };
    // BuildKit goes by how long ago something was used, in nanoseconds.
    let unused_for = until.map_or(0, |until| now.timestamp().duration_since(until).as_nanos());
    Ok(PruneRequest {
        filter: Some(wanted.join(","))
            .filter(|wanted| !wanted.is_empty())
            .into_iter()
            .collect(),
        all: query.flag("all"),
        keep_duration: i64::try_from(unused_for.max(0)).unwrap_or(i64::MAX),
        reserved_space: bytes(&["reserved-space", "keep-storage"])?,
        max_used_space: bytes(&["max-used-space"])?,
        min_free_space: bytes(&["min-free-space"])?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(filters: &str, option: &str) -> Result<PruneRequest, Error> {
        let query = form_urlencoded::Serializer::new(option.to_owned())
            .append_pair("filters", filters)
            .finish();
        let now = "2026-01-02T12:00:00+00:00[UTC]".parse().unwrap();
        super::read(&Query::read(Some(&query)), &now)
    }

    #[test]
    fn options_of_prune_are_read() {
        let filters = r#"{"until":{"24h":true},"type":{"regular":true},"id":["ab"]}"#;
        let request = read(filters, "all=1&keep-storage=7").unwrap();
        assert_eq!((request.all, request.reserved_space), (true, 7));
        assert_eq!(request.filter, ["id~=ab,type==regular"]);
        assert!(read("{}", "keep-storage=x").is_err());
    }

    #[test]
    fn what_was_used_since_a_time_stays() {
        const HOUR: i64 = 3600 * 1_000_000_000;
        for (until, hours) in [
            ("24h", 24),
            ("1h60m", 2),
            ("2026-01-02T09:00:00Z", 3),
            ("2027-01-01", 0),
        ] {
            let request = read(&format!("{{\"until\":[\"{until}\"]}}"), "").unwrap();
            assert_eq!(request.keep_duration, hours * HOUR, "{until}");
        }
        assert!(read(r#"{"until":["1d"]}"#, "").is_err());
    }

    /// `docker system prune --filter label=a` would fail after it has pruned everything else.
    #[test]
    fn labels_are_for_other_objects() {
        let request = read(r#"{"label":["a"],"label!":["b=c"]}"#, "").unwrap();
        assert_eq!(request, PruneRequest::default());
        assert!(read(r#"{"colour":["red"]}"#, "").is_err());
    }
}
