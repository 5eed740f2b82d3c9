//! Downloads that the browser saves as they arrive. A navigation carries no session, so an action gives out a short-lived ticket.

use crate::place::escape;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use client::ApiClient;
use management::api::Call;
use model::errdefs::Error;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// A ticket works more than once in this time, as the download managers of phones ask a second time.
const LIFETIME: Duration = Duration::from_secs(60);
const MAX_TICKETS: usize = 32;

/// A file, and the request for its bytes.
#[derive(Clone)]
pub(crate) struct Download {
    pub name: String,
    pub call: Call<Value>,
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
        self.0.lock().retain(|(_, issued, _)| issued.elapsed() < LIFETIME);
    }
}

impl Download {
    /// Always an attachment of no particular type: a user's HTML or SVG must not run with the page's origin.
    pub async fn respond(self) -> Result<Response, Error> {
        let (head, body) = self.engine.answer(self.call).await?.into_parts();
        let headers = [
            (header::CONTENT_TYPE, "application/octet-stream".to_owned()),
            (
                header::CONTENT_DISPOSITION,
                format!("attachment; filename*=UTF-8''{}", escape(&self.name)),
            ),
        ];
        let mut response = (headers, body).into_response();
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

    #[tokio::test(start_paused = true)]
    async fn a_ticket_expires() {
        let downloads = Downloads::default();
        let download = Download {
            name: "a".to_owned(),
            call: Call::new("GET", "/"),
            engine: ApiClient::new("none".into()),
        };
        let ticket = downloads.offer(download).replace("/download/", "");
        assert!(downloads.find(&ticket).is_ok() && downloads.find("").is_err());
        tokio::time::advance(LIFETIME).await;
        assert!(downloads.find(&ticket).is_err());
    }
}
