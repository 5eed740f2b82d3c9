//! Compares files with the last backup at each place. A file counts as saved if a backup has its path, size and time.

use super::selection::{Entries, Selection};
use client::ApiClient;
use futures::TryStreamExt as _;
use management::api;
use model::{BackupPlace, FileEntry, FileKind};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::io::AsyncBufReadExt as _;
use tokio_util::io::StreamReader;
use workflows::backup::{Settings, snapshots};

/// How long the user waits for one place. Its disk may have to spin up.
const TIMEOUT: Duration = Duration::from_secs(45);

/// What the backups have of some files.
#[derive(Debug, Default)]
pub(crate) struct Coverage {
    pub files: usize,
    pub bytes: u64,
    /// The files that no backup has as they are now.
    pub unsaved: Entries,
    /// The unsaved files of which a backup has another version.
    pub changed: BTreeSet<String>,
    /// Why a place could not be read.
    pub failure: Option<String>,
}

impl Coverage {
    /// The coverage without any backup.
    pub fn new(mut tree: Entries) -> Self {
        tree.retain(|_, facts| facts.kind == FileKind::File);
        Self {
            files: tree.len(),
            bytes: tree.values().map(|facts| facts.size).fold(0, u64::saturating_add),
            unsaved: tree,
            ..Self::default()
        }
    }

    /// Takes account of a file in a backup.
    pub fn record(&mut self, saved: FileEntry) {
        let Some(today) = self.unsaved.get(&saved.name) else {
            return;
        };
        if (today.size, today.modified) == (saved.size, saved.modified) {
            self.unsaved.remove(&saved.name);
            self.changed.remove(&saved.name);
        } else {
            self.changed.insert(saved.name);
        }
    }

    /// Reads the places in turn, until all files are found.
    pub async fn of(engine: &ApiClient, selection: &Selection, tree: Entries) -> Self {
        let mut coverage = Self::new(tree);
        for place in BackupPlace::ALL {
            if coverage.unsaved.is_empty() {
                break;
            }
            let outcome =
                tokio::time::timeout(TIMEOUT, Box::pin(coverage.read(engine, selection, place))).await;
            match outcome {
                Ok(Ok(())) => {}
                Ok(Err(error)) => coverage.failure = Some(format!("{error:#}")),
                Err(_) => coverage.failure = Some("their disk or server did not answer in time".to_owned()),
            }
        }
        coverage
    }

    /// The selected entries that have unsaved files.
    fn open_names(&self) -> BTreeSet<&str> {
        self.unsaved
            .keys()
            .filter_map(|path| path.split('/').next())
            .collect()
    }

    async fn read(
        &mut self,
        engine: &ApiClient,
        selection: &Selection,
        place: BackupPlace,
    ) -> anyhow::Result<()> {
        let settings = match Settings::of(engine, place).await {
            // The place is not set up.
            Err(error) if client::status(&error) == Some(404) => return Ok(()),
            settings => settings?,
        };
        let volume = selection.place.volume.as_str();
        let mut usable = snapshots::list(engine, &settings).await?.candidates();
        usable.retain(|one| one.volume() == Some(volume) && !one.twin);
        let Some(last) = usable.pop() else {
            return Ok(());
        };
        anyhow::ensure!(!last.damaged, "the last backup is damaged");
        let mut request = snapshots::read_request(
            &settings,
            "inventory",
            (last.id.as_str(), volume),
            &selection.folder,
        );
        request["Names"] = serde_json::json!(self.open_names());
        let body = engine.answer(api::backup_work(&request)).await?.into_body();
        let mut lines = StreamReader::new(body.into_data_stream().map_err(std::io::Error::other)).lines();
        while let Some(line) = lines.next_line().await? {
            self.record(serde_json::from_str(&line)?);
        }
        Ok(())
    }
}
