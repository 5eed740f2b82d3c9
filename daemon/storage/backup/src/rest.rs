//! A client of restic's REST protocol: other boards serve it ([`crate::server`]), and so do `rest-server` and `rclone serve restic`.

use crate::kind::Kind;
use crate::requests::{Requests, body, kind, status_with};
use crate::storage::Files;
use crate::tries::Failure;
use bytes::Bytes;
use reqwest::header::ACCEPT;
use reqwest::{Client, Method, StatusCode, Url};
use rustic_core::{BytesList, Id};
use serde::Deserialize;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;

/// Lists have sizes in this version of the protocol.
const VERSION: &str = "application/vnd.x.restic.rest.v2";

/// A repository's files on a server.
#[derive(Debug)]
pub(crate) struct Rest {
    requests: Requests,
    base: Url,
}

#[derive(Deserialize)]
struct Listed {
    name: String,
    size: u32,
}

impl Rest {
    /// The one at `url`, which ends with a slash; reached by `socket` if it is given.
    ///
    /// # Errors
    /// If the URL can't be read.
    pub fn new(url: &str, socket: Option<&Path>) -> Result<Self> {
        let base = Url::parse(url).map_err(|error| Error::new(ErrorKind::InvalidInput, error))?;
        let requests = Requests::new(socket)?;
        Ok(Self { requests, base })
    }

    /// Asks for a path below the repository.
    fn ask(
        &self,
        method: &Method,
        path: &str,
        part: Option<(u32, u32)>,
        body: Option<Bytes>,
    ) -> Result<Bytes> {
        let url = self.base.join(path);
        let url = url.map_err(|error| Error::new(ErrorKind::InvalidInput, error))?;
        let request = |client: &Client| {
            client
                .request(method.clone(), url.clone())
                .header(ACCEPT, VERSION)
        };
        self.requests.ask(part, body.as_ref(), request, refused)
    }
}

fn refused(status: StatusCode, text: &str) -> Failure {
    // Boards explain themselves in the words of the Engine API.
    let said: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let text = said["message"].as_str().unwrap_or(text.trim());
    let again = matches!(
        status,
        StatusCode::REQUEST_TIMEOUT
            | StatusCode::TOO_MANY_REQUESTS
            | StatusCode::BAD_GATEWAY
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT
    );
    let advice = match status {
        StatusCode::UNAUTHORIZED => "; check the name and password in rest:https://NAME:PASSWORD@HOST/",
        StatusCode::PAYLOAD_TOO_LARGE => "; raise the limit for uploads at the server or its proxy",
        _ => "",
    };
    Failure(
        Error::new(kind(status), status_with(status, text) + advice),
        again,
    )
}

fn path(kind: Kind, id: &Id) -> String {
    match kind {
        Kind::Config => "config".to_owned(),
        _ => format!("{}/{}", kind.dirname(), &*id.to_hex()),
    }
}

impl Files for Rest {
    fn create(&self) -> Result<()> {
        self.ask(&Method::POST, "?create=true", None, None).map(drop)
    }

    fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>> {
        if kind == Kind::Config {
            // The file is tiny, and a refusal of HEAD would have no text.
            return match self.ask(&Method::GET, "config", None, None) {
                Ok(config) => Ok(vec![(
                    Id::default(),
                    u32::try_from(config.len()).map_err(Error::other)?,
                )]),
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                Err(error) => Err(error),
            };
        }
        let body = self.ask(&Method::GET, &format!("{}/", kind.dirname()), None, None)?;
        // Go encodes an empty list as null.
        let listed: Option<Vec<Listed>> = serde_json::from_slice(&body)?;
        let known = listed
            .into_iter()
            .flatten()
            .filter_map(|file| Some((file.name.parse().ok()?, file.size)));
        Ok(known.collect())
    }

    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        self.ask(&Method::GET, &path(kind, id), part, None)
    }

    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> Result<()> {
        let content = body(&content);
        let written = self.ask(&Method::POST, &path(kind, id), None, Some(content.clone()));
        match written {
            // `rest-server` refuses a file that it has: the answer to the try before was lost, or another board was faster.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => match self.read(kind, id, None) {
                Ok(there) if there == content => Ok(()),
                _ => Err(error),
            },
            written => written.map(drop),
        }
    }

    fn remove(&self, kind: Kind, id: &Id) -> Result<()> {
        match self.ask(&Method::DELETE, &path(kind, id), None, None) {
            // The answer to the try before was lost.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map(drop),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::with_server;
    use axum::extract::Request;

    /// A server that has done all before: it has a file, and none of those that are to be removed.
    async fn answer(request: Request) -> (StatusCode, &'static str) {
        match *request.method() {
            Method::GET => (StatusCode::OK, "data"),
            Method::DELETE => (StatusCode::NOT_FOUND, ""),
            _ => (StatusCode::FORBIDDEN, ""),
        }
    }

    #[test]
    fn the_first_request_shows_the_servers_reason() {
        let router = axum::Router::new().fallback(async || (StatusCode::FORBIDDEN, "account suspended"));
        with_server(router, |url| {
            let files = Rest::new(&format!("{url}/"), None).unwrap();
            let refusal = files.list(Kind::Config).unwrap_err();
            assert_eq!(refusal.to_string(), "403 Forbidden: account suspended");
        });
    }

    #[test]
    fn work_whose_answer_was_lost_is_done() {
        with_server(axum::Router::new().fallback(answer), |url| {
            let (files, id) = (Rest::new(&format!("{url}/"), None).unwrap(), Id::default());
            let write = |content: &'static str| {
                let content = BytesList::from(Bytes::from(content));
                files.write(Kind::Config, &id, content)
            };
            write("data").unwrap();
            // Of a repository that another board has made at the same moment.
            assert!(write("date").is_err());
            files.remove(Kind::Key, &id).unwrap();
        });
    }
}
