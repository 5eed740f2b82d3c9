//! A client of restic's REST protocol: other boards serve it ([`crate::server`]), and so do `rest-server` and `rclone serve restic`.

use crate::kind::Kind;
use crate::requests::{Requests, body, kind};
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

    /// Asks for a path below the repository: the answer's length as the server tells it, and its body.
    fn ask(
        &self,
        method: &Method,
        path: &str,
        part: Option<(u32, u32)>,
        body: Option<Bytes>,
    ) -> Result<(Option<u64>, Bytes)> {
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
    let again = status == StatusCode::SERVICE_UNAVAILABLE || status == StatusCode::BAD_GATEWAY;
    Failure(Error::new(kind(status), format!("{status}: {text}")), again)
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
            return match self.ask(&Method::HEAD, "config", None, None) {
                Ok((length, _)) => {
                    let length = u32::try_from(length.unwrap_or_default()).unwrap_or_default();
                    Ok(vec![(Id::default(), length)])
                }
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                Err(error) => Err(error),
            };
        }
        let (_, body) = self.ask(&Method::GET, &format!("{}/", kind.dirname()), None, None)?;
        let listed: Vec<Listed> = serde_json::from_slice(&body)?;
        let known = listed
            .into_iter()
            .filter_map(|file| Some((file.name.parse().ok()?, file.size)));
        Ok(known.collect())
    }

    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        let (_, content) = self.ask(&Method::GET, &path(kind, id), part, None)?;
        Ok(content)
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
