//! What is on a disk, found without mounting it or writing to it.

use crate::blocking;
use crate::device::{Device, Partition, printable};
use crate::repositories::has_repository;
use fsutil::program;
use model::{ReadablePartition, size_in_words};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::Read as _;
use std::time::Duration;

/// Begins the name of a data disk's partition. The cluster's id follows.
pub(crate) const PARTITION_PREFIX: &str = "bramble-";
/// So much of the disk and of each partition goes into the digest: partition tables, and superblocks with their times and counters.
const HEAD: u64 = 256 << 10;
/// Long enough for a hard disk to spin up.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Content {
    pub partitions: Vec<Partition>,
    /// For the user.
    pub lines: Vec<String>,
    pub readable: Vec<ReadablePartition>,
    pub identity: Option<Identity>,
    pub has_backups: bool,
    /// Differs for another disk, after the disk was plugged in again, and after a file system on it was mounted for writing.
    pub digest: String,
}

/// The marks of a data disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Identity {
    pub name: String,
    pub cluster: String,
    /// The node of its partition.
    pub partition: String,
}

/// The output of `blkid --probe --output export`.
struct Signature(String);

impl Signature {
    fn get(&self, key: &str) -> Option<String> {
        let value = self
            .0
            .lines()
            .find_map(|line| line.strip_prefix(key)?.strip_prefix('='))?;
        Some(printable(&value.replace('\\', "")))
    }

    fn identity(&self, partition: String) -> Option<Identity> {
        self.get("TYPE").filter(|kind| kind == "ext4")?;
        Some(Identity {
            name: model::disk_name(&self.get("UUID")?)?,
            cluster: self
                .get("PART_ENTRY_NAME")?
                .strip_prefix(PARTITION_PREFIX)?
                .to_owned(),
            partition,
        })
    }

    fn readable(&self, device: &str, size: u64) -> Option<ReadablePartition> {
        Some(ReadablePartition {
            id: self.get("UUID")?,
            device: device.to_owned(),
            file_system: self.get("TYPE").filter(|kind| crate::reading::has_driver(kind))?,
            label: self.get("LABEL").unwrap_or_default(),
            size,
        })
    }

    async fn has_backups(&self, node: &str) -> bool {
        self.get("TYPE").is_some_and(|kind| kind.starts_with("ext")) && has_repository(node).await
    }

    /// `vfat "PHOTOS"`
    fn file_system(&self) -> Option<String> {
        let label = self.get("LABEL").map(|label| format!(" \"{label}\""));
        Some(self.get("TYPE")? + &label.unwrap_or_default())
    }
}

/// Reads the signature of a disk or partition, and adds its head to the digest. The flag is true if the head has only zeros.
async fn probe(node: &str, digest: &mut DefaultHasher) -> Result<(Signature, bool), String> {
    let path = node.to_owned();
    let head = blocking(move || {
        let mut head = Vec::new();
        std::fs::File::open(path)?.take(HEAD).read_to_end(&mut head)?;
        Ok(head)
    });
    let head = head
        .await
        .map_err(|error| format!("reading {node} failed: {error}"))?;
    // Its exit status only says whether it has found a signature.
    let found = program::output("blkid", &["--probe", "--output", "export", node], "", TIMEOUT).await;
    let found = found.map_err(|error| error.to_string())?.stdout;
    (&head, &found).hash(digest);
    Ok((
        Signature(String::from_utf8_lossy(&found).into_owned()),
        head.iter().all(|byte| *byte == 0),
    ))
}

pub(crate) async fn read(device: &Device) -> Result<Content, String> {
    let own = device.clone();
    let (partitions, whole, plug) = blocking(move || {
        let partitions = own.partitions().into_iter().map(|one| (own.node(&one.name), one));
        Ok((partitions.collect::<Vec<_>>(), own.path(), own.plug()))
    })
    .await?;
    let (mut content, mut digest) = (Content::default(), DefaultHasher::new());
    (plug, device.size).hash(&mut digest);
    let (signature, is_blank) = probe(&whole, &mut digest).await?;
    if partitions.is_empty() && (!is_blank || signature.get("TYPE").is_some()) {
        content
            .readable
            .extend(signature.readable(&device.name, device.size));
        let table = signature
            .get("PTTYPE")
            .map(|table| format!("a partition table ({table})"));
        content.lines.push(
            signature
                .file_system()
                .or(table)
                .unwrap_or_else(|| "unknown data".to_owned()),
        );
    }
    content.has_backups = signature.has_backups(&whole).await;
    let is_single = partitions.len() == 1;
    for (node, partition) in partitions {
        let (signature, is_blank) = probe(&node, &mut digest).await?;
        content.has_backups |= signature.has_backups(&node).await;
        content.identity = signature.identity(node).filter(|_| is_single);
        if content.identity.is_none() {
            content
                .readable
                .extend(signature.readable(&partition.name, partition.size));
        }
        let unknown = || {
            if is_blank {
                "no file system"
            } else {
                "unknown data"
            }
            .to_owned()
        };
        let what = match &content.identity {
            Some(identity) => format!("Bramble's data disk {}", identity.name),
            None => signature.file_system().unwrap_or_else(unknown),
        };
        content.lines.push(format!(
            "partition {}: {what}, {}",
            partition.number,
            size_in_words(partition.size)
        ));
        content.partitions.push(partition);
    }
    Ok(content.with_digest(digest.finish()))
}

impl Content {
    /// Every question before erasing shows the lines, and every request has the digest. So both name the backups.
    fn with_digest(mut self, digest: u64) -> Self {
        let prefix = if self.has_backups { "backups-" } else { "" };
        self.digest = format!("{prefix}{digest:016x}");
        self.lines.extend(
            self.has_backups
                .then(|| "backups (a restic repository)".to_owned()),
        );
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ext4_in_a_partition_with_our_name_is_a_data_disk() {
        let ours = "UUID=3f2a9c1b-1111\nSEC_TYPE=ext2\nTYPE=ext4\nPART_ENTRY_NAME=bramble-c1\nPART_ENTRY_UUID=0000\n";
        let identity = |text: &str| Signature(text.to_owned()).identity(String::new());
        let found = identity(ours).unwrap();
        assert_eq!((&*found.name, &*found.cluster), ("disk-3f2a9c1b", "c1"));
        for (old, new) in [
            ("=ext4", "=xfs"),
            ("=bramble-c1", "=photos"),
            ("=3f2a9c1b", "=../../.."),
        ] {
            assert_eq!(identity(&ours.replace(old, new)), None, "{new}");
        }
        let photos = Signature("LABEL=MY\\ PHOTOS\nTYPE=vfat\n".to_owned());
        assert_eq!(photos.file_system().unwrap(), "vfat \"MY PHOTOS\"");
    }
}
