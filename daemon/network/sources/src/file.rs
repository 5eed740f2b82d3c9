//! `file://`: one entry a line, with `#` comments, in any encoding that a card's settings may have.

use crate::{Entries, Error, Source};
use async_trait::async_trait;
use futures::{StreamExt as _, stream};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::AsyncReadExt as _;

#[derive(Clone)]
pub(crate) struct File {
    pub path: PathBuf,
    /// The time between two reads.
    pub interval: Duration,
}

#[async_trait]
impl Source for File {
    async fn watch(&mut self) -> Result<Entries, Error> {
        let reads = stream::unfold((self.clone(), Duration::ZERO), |(file, delay)| async move {
            tokio::time::sleep(delay).await;
            let failed = |error| Error(format!("can't read {}: {error}", file.path.display()));
            let entries = read(&file.path).await.map_err(failed);
            let delay = file.interval;
            Some((entries, (file, delay)))
        });
        Ok(reads.boxed())
    }
}

async fn read(path: &Path) -> io::Result<Vec<String>> {
    // Opening a named pipe would block a thread for ever.
    if !tokio::fs::metadata(path).await?.is_file() {
        return Err(io::Error::other("not a regular file"));
    }
    let mut bytes = Vec::new();
    let mut file = tokio::fs::File::open(path).await?.take(card::MAX_SIZE as u64 + 1);
    file.read_to_end(&mut bytes).await?;
    let too_large = || io::Error::other(format!("the file is larger than {} bytes", card::MAX_SIZE));
    Ok(entries(&card::text_of(&bytes).ok_or_else(too_large)?))
}

fn entries(text: &str) -> Vec<String> {
    let lines = text.trim_start_matches('\u{feff}').split(['\n', '\r']);
    let entries = lines.map(|line| line.split('#').next().unwrap_or_default().trim());
    entries
        .filter(|entry| !entry.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_file_is_read_as_editors_save_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("nodes.txt");
        let text = "\u{feff}10.0.0.1 # attic\r\n\r\n# 10.0.0.2\r\n\t10.0.0.[3:4]:2377";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16, text.replace("\r\n", "\r").as_bytes()] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read(&path).await.unwrap(), ["10.0.0.1", "10.0.0.[3:4]:2377"]);
        }
    }

    #[tokio::test]
    async fn a_folder_or_a_huge_file_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("nodes.txt");
        std::fs::write(&path, "#".repeat(card::MAX_SIZE + 1)).unwrap();
        assert!(read(&path).await.unwrap_err().to_string().contains("larger"));
        assert!(
            read(dir.path())
                .await
                .unwrap_err()
                .to_string()
                .contains("regular")
        );
    }
}
