//! The requests to a repository's server.

use crate::protocol::{self, Head};
use crate::{Commit, Error, Result, TOO_LARGE};
use outgoing::Trust;
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::redirect::{Attempt, Policy};
use reqwest::{Client, RequestBuilder, Response};
use std::time::Duration;
use tokio::task::spawn_blocking;

const REFERENCES: &str = "/info/refs?service=git-upload-pack";
const MAX_REFERENCES: usize = 16 << 20;
const MAX_PACK: usize = 32 << 20;
const MAX_REDIRECTS: usize = 5;
const HEAD_TIMEOUT: Duration = Duration::from_secs(20);
const FETCH_TIMEOUT: Duration = Duration::from_secs(120);

/// A repository on a server.
pub struct Remote {
    client: Client,
    url: String,
    token: Option<String>,
}

/// Servers redirect to a renamed repository, or add `.git`. Another server must not get the token.
fn within_server(attempt: Attempt<'_>) -> reqwest::redirect::Action {
    let is_same = attempt
        .previous()
        .iter()
        .all(|earlier| earlier.origin() == attempt.url().origin());
    match is_same && attempt.previous().len() <= MAX_REDIRECTS {
        true => attempt.follow(),
        false => attempt.stop(),
    }
}

impl Remote {
    /// `token`: a token, or `USER:TOKEN`. `root`: certificates to trust beside the system's, in PEM.
    ///
    /// # Errors
    /// If TLS can't be set up.
    pub async fn new(url: &str, token: Option<String>, root: &str) -> Result<Self, Error> {
        let trust = Trust::SystemAnd(outgoing::certificates(root.as_bytes()));
        let builder = spawn_blocking(move || outgoing::http(trust)).await;
        let builder = builder
            .map_err(|error| error.to_string())?
            .map_err(|error| error.to_string())?;
        // Some servers answer other agents with their web page.
        let agent = concat!("git/2.0 (bramble/", env!("CARGO_PKG_VERSION"), ")");
        let client = builder
            .user_agent(agent)
            .redirect(Policy::custom(within_server))
            .build();
        Ok(Self {
            client: client.map_err(|error| outgoing::cause(&error))?,
            url: url.trim_end_matches('/').to_owned(),
            token,
        })
    }

    /// The newest commit of a branch. An empty name stands for the default branch.
    ///
    /// # Errors
    /// If the server fails or refuses, or lacks the branch.
    pub async fn head(&mut self, branch: &str) -> Result<Head, Error> {
        let request = self.client.get(format!("{}{REFERENCES}", self.url));
        let response = self.send(request.timeout(HEAD_TIMEOUT)).await?;
        if let Some(moved) = response.url().as_str().strip_suffix(REFERENCES) {
            moved.clone_into(&mut self.url);
        }
        let (list, branch) = (body(response, MAX_REFERENCES).await?, branch.to_owned());
        spawn_blocking(move || Head::find(&list, &branch))
            .await
            .map_err(|error| error.to_string())?
    }

    /// Fetches a commit with its files.
    ///
    /// # Errors
    /// If the server fails, or the commit is too large.
    pub async fn fetch(&self, head: &Head) -> Result<Commit, Error> {
        let request = self
            .client
            .post(format!("{}/git-upload-pack", self.url))
            .header(CONTENT_TYPE, "application/x-git-upload-pack-request")
            .header(ACCEPT, "application/x-git-upload-pack-result")
            .timeout(FETCH_TIMEOUT)
            .body(head.request());
        let response = self.send(request).await?;
        let (answer, id) = (body(response, MAX_PACK).await?, head.commit.clone());
        let unpack = move || {
            let pack = protocol::pack_in(&answer)?;
            drop(answer);
            Commit::unpack(&pack, &id)
        };
        let unpacked = spawn_blocking(unpack).await;
        Ok(unpacked.map_err(|error| error.to_string())??)
    }

    async fn send(&self, mut request: RequestBuilder) -> Result<Response, Error> {
        if let Some(token) = &self.token {
            let (user, password) = token.split_once(':').unwrap_or(("git", token));
            request = request.basic_auth(user, Some(password));
        }
        let response = request.send().await.map_err(|error| outgoing::cause(&error))?;
        let reason = match (response.status().as_u16(), self.token.is_some()) {
            (200, _) => return Ok(response),
            (300..=399, _) => "the server redirects elsewhere: use the repository's new URL",
            (401 | 403 | 404, false) => "the repository does not exist, or needs a token",
            (401 | 403, true) => return Err(Error::TokenRefused),
            (404, true) => "the repository does not exist, or the token may not read it",
            _ => return Err(format!("the server answers {}", response.status()).into()),
        };
        Err(reason.into())
    }
}

async fn body(mut response: Response, limit: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(|error| outgoing::cause(&error))? {
        if bytes.len() + piece.len() > limit {
            return Err(TOO_LARGE.to_owned());
        }
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes)
}
