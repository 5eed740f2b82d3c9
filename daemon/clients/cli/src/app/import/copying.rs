//! Brings a project's images and data to the cluster.

use super::Job;
use super::plan::Plan;
use super::probe::Probe;
use crate::terminal::{show_progress, size};
use anyhow::{Context as _, Result, bail, ensure};
use apps::import::{Image, Reused, Transfer};
use client::Upload;
use http::Method;
use management::api::{self, Call};
use model::Node;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;
use workflows::copy::{Copier, Pass, Progress, Source};
use workflows::files::Place;

/// A busy project never lets a pass end without new changes.
const MAX_LIVE_PASSES: usize = 3;
/// After a pass of fewer bytes, the last pass will be short too.
const SMALL_PASS: u64 = 64 << 20;
const REPORT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) fn source_of(from: &str) -> Source {
    if from.starts_with('/') {
        Source::Folder(from.to_owned())
    } else {
        Source::Volume(from.to_owned())
    }
}

impl Job {
    /// The folder in which the copies note their progress for a later run.
    pub(super) fn journals(&self) -> PathBuf {
        let cache = std::env::var_os("XDG_CACHE_HOME")
            .map(PathBuf::from)
            .filter(|path| path.is_absolute());
        let cache = cache.unwrap_or_else(|| std::env::home_dir().unwrap_or_default().join(".cache"));
        cache.join("bramble/import").join(&self.name)
    }

    /// Does all that is possible while the old project runs.
    pub(super) async fn copy_bulk(&self, plan: &mut Plan) -> Result<()> {
        for image in &mut plan.app.images {
            show_progress(&format!(
                "Fetching the image {} ({})",
                image.name,
                size(image.size)
            ));
            Box::pin(self.copy_image(image))
                .await
                .with_context(|| format!("copying the image {}", image.name))?;
            if let Err(error) = Box::pin(self.prefetch(image, &plan.record.board)).await {
                show_progress("");
                eprintln!(
                    "warning: {} will be pulled while the project is down: {error:#}",
                    image.name
                );
            }
        }
        let nodes: Vec<Node> = self.cluster.get("/nodes").await?;
        let path = format!(
            "/volumes/create?node={}",
            crate::volume::board(&nodes, &plan.record.board)?.id
        );
        for Transfer { volume, labels, .. } in &plan.transfers {
            let spec = json!({ "Name": volume, "Driver": "local", "Labels": labels });
            self.cluster.ask(Method::POST, &path, Some(spec)).await?;
        }
        for _ in 0..MAX_LIVE_PASSES {
            if Box::pin(self.copy_data(plan, Pass::Live)).await? < SMALL_PASS {
                break;
            }
        }
        Ok(())
    }

    /// True if the image's reference means that very image on the cluster.
    pub(super) async fn has_image(&self, image: &Image) -> bool {
        let Ok(present) = self
            .cluster
            .get::<Value>(&format!("/images/{}/json", image.reference()))
            .await
        else {
            return false;
        };
        let Some(id) = image.copied_id.as_deref() else {
            return true;
        };
        // Engines derive their IDs from different digests.
        let is_same = |old: &Value| {
            old["RootFS"]["Layers"] == present["RootFS"]["Layers"] && old["Created"] == present["Created"]
        };
        self.old
            .containers
            .iter()
            .any(|container| container.details["Image"] == id && is_same(&container.image))
    }

    async fn copy_image(&self, image: &mut Image) -> Result<()> {
        let Some(id) = &image.copied_id else {
            return Ok(());
        };
        if !self.has_image(image).await {
            // The tag may have moved on since the container was created.
            let archive = self
                .engine
                .api
                .stream(&format!("/images/{id}/get"))
                .await?
                .into_body();
            let (name, total) = (image.name.clone(), size(image.size));
            let show =
                move |sent: u64| show_progress(&format!("Copying {name}: {} of about {total}", size(sent)));
            let mut last = Value::Null;
            let keep = |line: &[u8]| last = serde_json::from_slice(line).unwrap_or_default();
            self.cluster
                .upload(
                    Call::<Value>::new("POST", "/images/load"),
                    Upload::stream(archive).with_progress(show),
                    keep,
                )
                .await?;
            let loaded = last["stream"]
                .as_str()
                .and_then(|line| line.split_whitespace().next_back());
            let loaded = loaded.with_context(|| {
                last["error"]
                    .as_str()
                    .unwrap_or("the archive has no image")
                    .to_owned()
            })?;
            let (repository, tag) = image.name.rsplit_once(':').context("the name has no tag")?;
            self.cluster
                .ask(
                    Method::POST,
                    &format!("/images/{loaded}/tag?repo={repository}&tag={tag}"),
                    None,
                )
                .await?;
        }
        image.pin_copy(&self.cluster).await;
        Ok(())
    }

    /// Has the board unpack an image now, which shortens the downtime.
    async fn prefetch(&self, image: &Image, board: &str) -> Result<()> {
        if image.copied_id.is_none() && !self.has_image(image).await {
            let pull = Call::<Value>::new("POST", format!("/images/create?fromImage={}", image.reference()));
            self.cluster.work(pull).await?;
        }
        let probe = Probe::new(&self.cluster, &self.old.name, Some(board));
        let created = probe.create(&image.reference(), &[]).await;
        probe.remove().await;
        created
    }

    /// Makes a pass over all volumes and folders. Returns the bytes sent.
    pub(super) async fn copy_data(&self, plan: &Plan, pass: Pass) -> Result<u64> {
        let Some(reader) = self.reader.get() else {
            return Ok(0);
        };
        let (journals, mut sent) = (self.journals(), 0_u64);
        let mut filled = Vec::new();
        for transfer in &plan.transfers {
            let (source, volume) = (source_of(&transfer.from), &transfer.volume);
            show_progress(&format!("Comparing {volume}"));
            let target = Place::find(&self.cluster, volume).await?;
            let copier = Copier {
                reader,
                source: &source,
                cluster: &self.cluster,
                target: &target,
                journals: &journals,
            };
            let show = |now: Progress| {
                show_progress(&format!(
                    "Copying {volume}: {} of {}",
                    size(now.bytes),
                    size(now.total)
                ))
            };
            let copied = Box::pin(copier.pass(pass, &show)).await?;
            sent = sent.saturating_add(copied.bytes);
            filled.extend(copied.has_files.then_some(volume));
        }
        for volume in filled {
            Box::pin(self.wait_for_report(volume)).await?;
        }
        for reused in plan.reused.iter().filter(|_| pass == Pass::Last) {
            Box::pin(self.verify(reused)).await?;
        }
        show_progress("");
        Ok(sent)
    }

    /// A file of the old server that another project's volume lacks, or has in an older version.
    pub(super) async fn first_lacking(&self, reused: &Reused) -> Result<Option<String>> {
        show_progress(&format!("Comparing {}", reused.volume));
        let copier = Copier {
            reader: self.reader.get().context("the old server's files are not open")?,
            source: &source_of(&reused.from),
            cluster: &self.cluster,
            target: &Place::find(&self.cluster, &reused.volume).await?,
            journals: &self.journals(),
        };
        Box::pin(copier.first_lacking(&reused.subpath)).await
    }

    /// Fails unless a copy that another project has brought has all the files of this project's source.
    pub(super) async fn verify(&self, reused: &Reused) -> Result<()> {
        let Reused { from, volume, .. } = reused;
        let Some(path) = Box::pin(self.first_lacking(reused)).await? else {
            return Ok(());
        };
        bail!(
            "{from} is shared with the volume {volume}, which lacks {path:?} or has an older version. Bring the new files over with \
             bramble files upload, or take the volume as it is with --skip {from}"
        )
    }

    /// Until the leader knows that a volume has files, it could start the volume's service on another board, with an empty volume.
    async fn wait_for_report(&self, name: &str) -> Result<()> {
        let begun = tokio::time::Instant::now();
        loop {
            let known = self.cluster.call(api::local_volumes()).await?;
            if known
                .iter()
                .any(|one| one.name == name && one.copies.iter().any(model::LocalCopy::has_data))
            {
                return Ok(());
            }
            ensure!(
                begun.elapsed() < REPORT_TIMEOUT,
                "the board has not reported the volume {name} to the leader"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
