//! Downloads that the browser saves as they arrive. A navigation carries no session, so an action gives out a short-lived ticket.

use crate::files::selection::Selection;
use crate::files::zip;
use crate::place::escape;
use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use client::ApiClient;
use management::api::{self, Call};
use model::errdefs::Error;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;
use workflows::files::Place;

/// A ticket works more than once in this time, as the download managers of phones ask a second time.
const LIFETIME: Duration = Duration::from_secs(60);
/// A player asks again whenever it seeks. After this time, `assets/viewer.js` gets a new ticket.
const VIDEO_LIFETIME: Duration = Duration::from_secs(900);
const MAX_TICKETS: usize = 32;
/// The media type that no browser renders.
pub(crate) const OPAQUE: &str = "application/octet-stream";

#[derive(Clone)]
pub(crate) enum Content {
    /// The reply to a call.
    File(Call<Value>),
    Archive(Selection),
    Video(Video),
}

/// A file of a volume that is served in ranges.
#[derive(Clone)]
pub(crate) struct Video {
    pub place: Place,
    pub path: String,
    pub size: u64,
    pub media_type: &'static str,
}

/// A file's name, and the source of its bytes.
#[derive(Clone)]
pub(crate) struct Download {
    pub name: String,
    pub content: Content,
    /// The API with the user's role.
    pub engine: ApiClient,
}

/// The tickets, the oldest first.
#[derive(Default)]
pub(crate) struct Downloads(Mutex<VecDeque<(String, Instant, Download)>>);

impl Downloads {
    /// Returns the path at which the browser gets the file.
    pub fn offer(&self, download: Download) -> String {
        let (ticket, mut all) = (format!("{:032x}", rand::random::<u128>()), self.0.lock());
        if all.len() >= MAX_TICKETS {
            all.pop_front();
        }
        let path = format!("/download/{ticket}");
        all.push_back((ticket, Instant::now(), download));
        path
    }

    pub fn find(&self, ticket: &str) -> Result<Download, Error> {
        self.drop_expired();
        let all = self.0.lock();
        let found = all
            .iter()
            .find(|(own, ..)| own == ticket)
            .map(|(.., download)| download.clone());
        found.ok_or_else(|| Error::NotFound("This link has expired. Press Download again.".to_owned()))
    }

    pub fn drop_expired(&self) {
        self.0
            .lock()
            .retain(|(_, issued, download)| issued.elapsed() < download.lifetime());
    }
}

/// Users' files are always attachments: their HTML or SVG must not run with the page's origin.
pub(crate) fn attachment(name: &str, media_type: &'static str, body: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, media_type.to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename*=UTF-8''{}", escape(name)),
        ),
    ];
    (headers, body).into_response()
}

/// The byte range of a `Range` header: empty if it is unsatisfiable, and `None` if the header is to be ignored.
fn requested(header: &str, size: u64) -> Option<Range<u64>> {
    Some(match header.strip_prefix("bytes=")?.split_once('-')? {
        ("", count) => size.saturating_sub(count.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => first.parse().ok()?..size.min(last.parse::<u64>().ok()?.saturating_add(1)),
    })
}

impl Download {
    fn lifetime(&self) -> Duration {
        match self.content {
            Content::Video(_) => VIDEO_LIFETIME,
            _ => LIFETIME,
        }
    }

    /// `range`: the request's header.
    pub async fn respond(self, range: Option<HeaderValue>) -> Result<Response, Error> {
        match &self.content {
            Content::File(call) => self.relay(call.clone(), OPAQUE).await,
            Content::Archive(selection) => {
                let body = zip::body(self.engine.clone(), selection.clone());
                Ok(attachment(&self.name, "application/zip", body))
            }
            Content::Video(video) => {
                let range = range.and_then(|range| requested(range.to_str().ok()?, video.size));
                self.play(video, range).await
            }
        }
    }

    async fn play(&self, video: &Video, range: Option<Range<u64>>) -> Result<Response, Error> {
        let Video {
            place,
            path,
            size,
            media_type,
        } = video;
        let read = |offset, length| api::read_file(&place.node, &place.volume, path, offset, length);
        let Some(Range { start, end }) = range else {
            return self.relay(read(None, None), media_type).await;
        };
        if start >= end {
            let headers = [(header::CONTENT_RANGE, format!("bytes */{size}"))];
            return Ok((StatusCode::RANGE_NOT_SATISFIABLE, headers).into_response());
        }
        let response = self
            .relay(read(Some(start), Some(end - start)), media_type)
            .await?;
        let headers = [
            (header::ACCEPT_RANGES, "bytes".to_owned()),
            (header::CONTENT_RANGE, format!("bytes {start}-{}/{size}", end - 1)),
        ];
        Ok((StatusCode::PARTIAL_CONTENT, headers, response).into_response())
    }

    async fn relay(&self, call: Call<Value>, media_type: &'static str) -> Result<Response, Error> {
        let (head, body) = self.engine.answer(call).await?.into_parts();
        let mut response = attachment(&self.name, media_type, body);
        let length = head.headers.get(header::CONTENT_LENGTH).cloned();
        response
            .headers_mut()
            .extend(length.map(|length| (header::CONTENT_LENGTH, length)));
        Ok(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_stays_within_its_file() {
        for (header, expected) in [
            ("bytes=0-1", Some(0..2)),
            ("bytes=4-", Some(4..10)),
            ("bytes=-3", Some(7..10)),
            ("bytes=-30", Some(0..10)),
            ("bytes=4-18446744073709551615", Some(4..10)),
            ("bytes=0-1,4-5", None),
            ("bytes=-", None),
        ] {
            assert_eq!(requested(header, 10), expected, "{header}");
        }
        assert!(requested("bytes=20-", 10).unwrap().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_ticket_expires() {
        let downloads = Downloads::default();
        let download = Download {
            name: "a".to_owned(),
            content: Content::File(Call::new("GET", "/")),
            engine: ApiClient::new("none".into()),
        };
        let ticket = downloads.offer(download).replace("/download/", "");
        assert!(downloads.find(&ticket).is_ok() && downloads.find("").is_err());
        tokio::time::advance(LIFETIME).await;
        assert!(downloads.find(&ticket).is_err());
    }
}
