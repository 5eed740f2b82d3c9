//! The note of the images that were built or loaded, and that no registry has. It is kept outside of containerd, and tells what a repair
//! of containerd's damaged state would lose.

use crate::records::{self, PUSHED_LABEL};
use crate::{Images, Reference};
use containerd_client::services::v1::Image as Record;
use exec::Error;
use fsutil::threads::run_blocking;
use model::is_digest;
use std::collections::BTreeMap;
use tokio::sync::Mutex;

const FILE: &str = "own-images.json";

/// A name for each image, by the digest of its manifest.
type Note = BTreeMap<String, String>;

impl Images {
    /// Brings the note up to date. Writes only if it has changed.
    pub async fn note_only_copies(&self) {
        if let Err(error) = self.write_note().await {
            tracing::debug!(%error, "noting the images that no registry has failed");
        }
    }

    async fn write_note(&self) -> Result<(), Error> {
        /// An older list must not overwrite a newer one.
        static WRITING: Mutex<()> = Mutex::const_new(());

        let Some(path) = self.client.state_dir().map(|folder| folder.join(FILE)) else {
            return Ok(());
        };
        let _writing = WRITING.lock().await;
        let note = own_images(&records::list(&self.client).await?);
        let write = move || match atomicfile::read_json::<Note>(&path).map(Option::unwrap_or_default) {
            Ok(saved) if saved == note => Ok(()),
            _ => atomicfile::write_json(&path, &note),
        };
        run_blocking(write)
            .await?
            .map_err(|error| Error::Temporary(error.to_string()))
    }

    /// The names of the noted images that no running board has either. Needs no containerd.
    ///
    /// # Errors
    /// If the note can't be read.
    pub async fn only_copies(&self) -> Result<Vec<String>, Error> {
        let Some(path) = self.client.state_dir().map(|folder| folder.join(FILE)) else {
            return Ok(Vec::new());
        };
        let note = run_blocking(move || atomicfile::read_json::<Note>(&path)).await?;
        let Some(note) = note.map_err(|error| Error::Fatal(error.to_string()))? else {
            return Ok(Vec::new());
        };

        let sources = self.sources().await;
        let mut names = Vec::new();
        for (manifest, name) in note {
            if sources.small(&manifest).await.is_none() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }
}

fn own_images(all: &[Record]) -> Note {
    let manifest = |record: &Record| record.target.clone().unwrap_or_default().digest;
    let (pulled, mut own): (Vec<&Record>, Vec<&Record>) = all
        .iter()
        .partition(|record| !records::is_users(record) || record.labels.contains_key(PUSHED_LABEL));

    // The last name of an image is noted, and tags are the best names.
    own.sort_by_key(|record| (!record.name.contains("sha256:"), &record.name));
    let mut note: Note = own
        .into_iter()
        .map(|record| (manifest(record), shown(&record.name)))
        .collect();
    for record in pulled {
        note.remove(&manifest(record));
    }
    note
}

fn shown(name: &str) -> String {
    match Reference::parse(name) {
        Ok(reference) if !is_digest(name) => reference.familiar(),
        _ => format!("{name:.19}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::content::descriptor;
    use crate::records::LOCAL_LABEL;

    fn record(name: &str, manifest: &str, labels: &[&str]) -> Record {
        Record {
            name: format!("docker.io/library/{name}:1"),
            target: Some(descriptor("", manifest.to_owned(), 0)),
            labels: labels
                .iter()
                .map(|label| ((*label).to_owned(), String::new()))
                .collect(),
            ..Record::default()
        }
    }

    #[test]
    fn pulled_and_pushed_images_are_not_noted_under_any_name() {
        let note = own_images(&[
            record("nginx", "a", &[]),
            record("tag-of-nginx", "a", &[LOCAL_LABEL]),
            record("pushed", "b", &[LOCAL_LABEL, PUSHED_LABEL]),
            record("built", "c", &[LOCAL_LABEL]),
        ]);
        assert_eq!(note, Note::from([("c".to_owned(), "built:1".to_owned())]));
    }
}
