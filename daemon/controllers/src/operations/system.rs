//! A board's steps in a system update.

use crate::ClusterAccess;
use crate::access::updates::refused;
use appliance::slots::{self, Received};
use bytes::Bytes;
use containers::Cluster as _;
use executor::StepContext;
use fsutil::threads::run_blocking;
use futures::{StreamExt as _, TryStreamExt as _};
use images::Images;
use management::{BundlePlaces, Progress, StepOutput, SystemStep};
use model::{NodeId, size_in_words, url_without_secrets};
use server::Error;
use server::backend::Stream;
use server::peers::{Target, calls};
use std::time::Duration;

/// For the next bytes of a bundle.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// A board that is busy with another installation, or with a trial, is asked again.
pub(super) fn failure(error: slots::Error) -> Error {
    match error {
        slots::Error::Busy(reason) => Error::Unavailable(reason),
        other => refused(other),
    }
}

/// Gets a bundle, and has the board's installer write and try it.
pub(super) struct SystemUpdate<'a> {
    pub cluster: &'a ClusterAccess,
    /// Its registry client downloads the bundle.
    pub images: &'a Images,
}

impl SystemUpdate<'_> {
    pub async fn perform(&self, context: &StepContext, step: SystemStep) -> Result<StepOutput, Error> {
        let installer = self.cluster.node.installer.clone();
        match step {
            SystemStep::Write(bundle) => {
                let written = self.write_slot(context, &bundle).await;
                // Every role may read an operation's error.
                return written.map_err(|error| match (&bundle.url, error) {
                    (Some(url), Error::Unavailable(text)) => Error::Unavailable(without_secrets(&text, url)),
                    (Some(url), error) => Error::Invalid(without_secrets(&error.to_string(), url)),
                    (None, error) => error,
                });
            }
            SystemStep::Restart(version) => installer.try_written(&version, true).await.map_err(failure)?,
            SystemStep::Discard => run_blocking(move || installer.discard())
                .await
                .map_err(Error::internal)?,
        }
        Ok(StepOutput::default())
    }

    async fn write_slot(&self, context: &StepContext, bundle: &BundlePlaces) -> Result<StepOutput, Error> {
        let received = context
            .cancellable(Box::pin(self.obtain(context, bundle)))
            .await?;
        let received = received.of_version(&bundle.version);
        let tell = |progress| {
            context.report(Progress::message(match progress {
                slots::Progress::Writing { percent, .. } => format!("writing: {percent} %"),
                _ => "checking the bundle".to_owned(),
            }));
        };
        received.write(tell).await.map_err(failure)?;
        Ok(StepOutput {
            bytes: received.keep().into(),
            ..StepOutput::default()
        })
    }

    /// Gets the bundle from the first place that has it.
    async fn obtain(&self, context: &StepContext, bundle: &BundlePlaces) -> Result<Received, Error> {
        let (installer, me) = (&self.cluster.node.installer, NodeId::from(self.cluster.node.id()));
        if bundle.holders.contains(&me)
            && let Some(kept) = installer.kept().await.map_err(failure)?
        {
            return Ok(kept);
        }
        let mut error =
            Error::NotFound("no board has the bundle any more: start the update again".to_owned());
        for holder in bundle.holders.iter().filter(|holder| **holder != me) {
            match self.copy_bundle(context, holder).await {
                Ok(received) => return Ok(received),
                Err(Error::NotFound(_)) => {}
                Err(other) => error = other,
            }
        }
        match &bundle.url {
            Some(url) => self.download_bundle(context, url).await,
            None => Err(error),
        }
    }

    async fn copy_bundle(&self, context: &StepContext, holder: &NodeId) -> Result<Received, Error> {
        let node = self
            .cluster
            .members()
            .await?
            .into_iter()
            .find(|node| node.id == *holder);
        let node = node.ok_or_else(|| Error::not_found(format!("node {holder}")))?;
        let pieces = self
            .cluster
            .peers()
            .call(Target::Node(&node), calls::kept_bundle())
            .await?;
        self.receive_bundle(context, &node.description.hostname, None, pieces)
            .await
    }

    /// A board without room for the file has RAUC stream the bundle into the slot.
    async fn download_bundle(&self, context: &StepContext, url: &str) -> Result<Received, Error> {
        slots::Source::url(url).map_err(refused)?;
        let (installer, shown) = (self.cluster.node.installer.clone(), url_without_secrets(url));
        let response = self.images.registry().download(url).await;
        let response = response
            .map_err(|error| Error::Unavailable(error.to_string().replacen("registry", &shown, 1)))?;
        let (status, size) = (response.status(), response.content_length());
        if !status.is_success() {
            let text = format!("{shown}: the server answered {status}");
            return Err(if status.is_server_error() {
                Error::Unavailable(text)
            } else {
                Error::Invalid(text)
            });
        }
        if !run_blocking(move || installer.has_room(size.unwrap_or(0)))
            .await
            .map_err(Error::internal)?
        {
            return self
                .cluster
                .node
                .installer
                .stream(url, None)
                .await
                .map_err(failure);
        }
        let pieces = response
            .bytes_stream()
            .map_err(|error| error.without_url().to_string());
        self.receive_bundle(context, &shown, size, Box::pin(pieces)).await
    }

    async fn receive_bundle(
        &self,
        context: &StepContext,
        from: &str,
        size: Option<u64>,
        pieces: Stream<Bytes>,
    ) -> Result<Received, Error> {
        let (mut bytes, mut is_interrupted) = (0, false);
        let pieces = tokio_stream::StreamExt::timeout(pieces, STALL_TIMEOUT).map(|piece| {
            let piece = piece.unwrap_or_else(|_| Err(format!("{from} has stopped sending")));
            is_interrupted |= piece.is_err();
            bytes += piece.as_ref().map_or(0, |piece| piece.len() as u64);
            context.report(Progress::message(format!(
                "fetching: {} from {from}",
                size_in_words(bytes)
            )));
            piece
        });
        let received = self.cluster.node.installer.receive(size, Box::pin(pieces)).await;
        received.map_err(|error| {
            if is_interrupted {
                Error::Unavailable(error.to_string())
            } else {
                failure(error)
            }
        })
    }
}

/// The HTTP client names a URL without its login, and RAUC names all of it.
fn without_secrets(text: &str, url: &str) -> String {
    let text = text.replace(url, &url_without_secrets(url));
    url.split_once('?')
        .map_or(text.clone(), |(_, query)| text.replace(&format!("?{query}"), ""))
}
