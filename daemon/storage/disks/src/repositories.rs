//! Finds a backup repository on an ext4 partition without mounting it: the kernel must not parse a stranger's disk unasked.

use fsutil::program;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

/// The inode of a file system's top folder.
const TOP: u32 = 2;
/// The folders at the top that are searched.
const MAX_FOLDERS: usize = 100;
/// The bytes of debugfs's output that are read.
const MAX_OUTPUT: u64 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(30);

/// The same test as [`fsutil::data_disks::has_backups`]. False if the file system can't be read.
pub(crate) async fn has_repository(node: &str) -> bool {
    let search = async {
        let listing = debugfs(node, &format!("ls -p <{TOP}>\n")).await?;
        // Folders are named by their inodes, so no name from the disk becomes a command.
        let commands = folders(&listing).map(|inode| format!("cd <{inode}>\nstat config\nstat snapshots\n"));
        let commands: String = commands.collect();
        let found = debugfs(node, &commands).await?;
        let is_repository = |said: &str| said.contains("Type: regular") && said.contains("Type: directory");
        Some(found.split("debugfs: cd").any(is_repository))
    };
    tokio::time::timeout(TIMEOUT, search).await == Ok(Some(true))
}

/// The inodes of the folders in a listing, the listed folder included. Each line is `/INODE/MODE/UID/GID/NAME/SIZE/`.
fn folders(listing: &str) -> impl Iterator<Item = u32> {
    let inodes = listing.lines().filter_map(|line| {
        let mut fields = line.split('/').skip(1);
        let inode = fields.next()?.parse().ok()?;
        fields.next()?.starts_with("04").then_some(inode)
    });
    inodes.take(MAX_FOLDERS)
}

/// With `-c`, debugfs opens the device read-only, and skips the bitmaps, which are large.
async fn debugfs(node: &str, commands: &str) -> Option<String> {
    let mut child = Command::new(program::find("debugfs")?)
        .args(["-c", "-f", "-", node])
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .ok()?;
    child.stdin.take()?.write_all(commands.as_bytes()).await.ok()?;
    let (mut stdout, mut output) = (child.stdout.take()?.take(MAX_OUTPUT), Vec::new());
    stdout.read_to_end(&mut output).await.ok()?;
    // The device must be closed before it is formatted.
    child.kill().await.ok()?;
    Some(String::from_utf8_lossy(&output).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_repository_is_found_at_the_top_or_in_a_folder() {
        for (config, snapshots, is_found) in [
            ("config", "snapshots", true),
            ("my backups/config", "my backups/snapshots", true),
            ("app/config", "camera/snapshots", false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let (files, image) = (folder.path().join("files"), folder.path().join("image"));
            std::fs::create_dir_all(files.join(snapshots)).unwrap();
            std::fs::create_dir_all(files.join(config).parent().unwrap()).unwrap();
            std::fs::write(files.join(config), "").unwrap();
            let (files, image) = (files.to_str().unwrap(), image.to_str().unwrap());
            let words = ["-q", "-d", files, image, "4M"];
            program::run("mkfs.ext4", &words, "", TIMEOUT).await.unwrap();
            assert_eq!(has_repository(image).await, is_found, "{config}");
        }
    }
}
