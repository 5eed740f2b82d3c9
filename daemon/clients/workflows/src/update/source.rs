//! The place of the bundle: in a file of this computer, which sends it to each board, or at a URL, from which boards stream it.

use super::manifest::{self, Manifest};
use anyhow::Context as _;
use client::{ApiClient, Upload};
use management::api;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The place of the bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// On this computer.
    File(PathBuf),
    /// The URL at which boards reach it.
    Url(String),
    /// The URL of a release on the way to the latest one, with which the managers then continue.
    OnTheWay(String),
}

impl Source {
    /// The bundle's manifest. One at a URL is looked at by the manager that is asked: boards must reach it, not we, and
    /// it checks the signature before any board is drained.
    ///
    /// # Errors
    /// Tells why it is none, or none for these boards.
    pub(super) async fn manifest(&self, api_client: &ApiClient) -> anyhow::Result<Manifest> {
        let url = match self {
            Self::File(path) => return manifest::read(path),
            Self::Url(url) | Self::OnTheWay(url) => url,
        };
        let found = api_client.call(api::bundle_manifest(url)).await?;
        let version = found.version.filter(|version| !version.is_empty());
        Ok(Manifest {
            compatible: found.compatible,
            version: version.with_context(|| format!("{url}: the bundle has no version"))?,
            protocol: found.protocol,
        })
    }

    /// Asks a board, and sends it the bundle if that is here; `sent` is called with how many percent of that went out.
    ///
    /// # Errors
    /// If the file can't be read.
    pub(super) async fn request(
        &self,
        board: &str,
        version: &str,
        sent: impl Fn(u64) + Send + Sync + 'static,
    ) -> anyhow::Result<(api::Call<serde_json::Value>, Upload)> {
        let call = match self {
            Self::File(_) => api::install_bundle(board, None, None),
            Self::Url(url) | Self::OnTheWay(url) => api::install_bundle(board, Some(url), Some(version)),
        };
        Ok((call, self.upload(sent).await?))
    }

    /// The file as a request's body; `sent` as for [`Self::request`].
    pub(super) async fn upload(&self, sent: impl Fn(u64) + Send + Sync + 'static) -> anyhow::Result<Upload> {
        let Self::File(file) = self else {
            return Ok(Upload::default());
        };
        let reading = || format!("reading {}", file.display());
        let file = tokio::fs::File::open(file).await.with_context(reading)?;
        let size = file.metadata().await.with_context(reading)?.len();
        let percent = move |total: u64| sent(total.saturating_mul(100) / size.max(1));
        Ok(Upload::file(file, size, percent))
    }
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Url(url) | Self::OnTheWay(url) => f.write_str(url),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_url_is_passed_on_and_a_file_sent() {
        let url = Source::Url("https://a/b?c=1&d".to_owned());
        let (call, _) = url.request("n1", "2+x", |_| {}).await.unwrap();
        assert_eq!(
            call.uri,
            "/bramble/nodes/n1/update?remote=https%3A%2F%2Fa%2Fb%3Fc%3D1%26d&bundle-version=2%2Bx"
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        let (call, _) = Source::File(file.path().to_owned())
            .request("n1", "2", |_| {})
            .await
            .unwrap();
        assert_eq!(call.uri, "/bramble/nodes/n1/update");
        let gone = Source::File("/nonexistent".into());
        assert!(gone.request("n1", "2", |_| {}).await.is_err());
    }
}
