//! The kernel's drivers read the disks of cameras and of Windows. `tests/vm/run foreign-disks` runs this test on the image's kernel.

use anyhow::{Result, anyhow, ensure};
use nix::sys::statfs::{FUSE_SUPER_MAGIC, fstatfs};
use std::path::Path;
use std::process::Command;
use std::{fs, io};

const NAME: &str = "Küste 海.jpg";

/// Each file system, and a script that makes `disk` with the file `files/$0`. No script uses the driver that is tested.
const MAKERS: [(&str, &str); 4] = [
    (
        "exfat",
        r#"mkfs.exfat disk && mount -t exfat-fuse -o loop disk point && cp "files/$0" point && umount point"#,
    ),
    ("ntfs", r#"mkntfs -FQ disk && ntfscp disk "files/$0" "$0""#),
    ("vfat", r#"mkfs.vfat disk && mcopy -i disk "files/$0" ::"#),
    ("ext4", "mkfs.ext4 -d files disk"),
];

#[tokio::test]
#[ignore = "needs root"]
async fn the_kernel_reads_each_file_system_and_writes_nothing() -> Result<()> {
    let known = fs::read_to_string("/proc/filesystems")?;
    if let Some((lacking, _)) = MAKERS.iter().find(|(name, _)| !known.contains(name)) {
        verdict::skip(&format!("this kernel has no driver loaded for {lacking}"));
        return Ok(());
    }
    let programs = [
        ("mkfs.exfat", "exfatprogs"),
        ("mount.exfat-fuse", "exfat-fuse"),
        ("mkntfs", "ntfs-3g"),
    ];
    if verdict::skip_without(&programs) {
        return Ok(());
    }
    for (file_system, script) in MAKERS {
        let folder = tempfile::tempdir()?;
        let read = is_only_read(folder.path(), file_system, script).await;
        read.map_err(|error| error.context(file_system))?;
    }
    Ok(())
}

async fn is_only_read(folder: &Path, file_system: &str, script: &str) -> Result<()> {
    let (disk, point, photo) = (folder.join("disk"), folder.join("point"), "sea\n".repeat(100_000));
    fs::create_dir(&point)?;
    fs::create_dir(folder.join("files"))?;
    fs::write(folder.join("files").join(NAME), &photo)?;
    fs::File::create(&disk)?.set_len(16 << 20)?;
    let mut shell = Command::new("sh");
    shell.args(["-c", script, NAME]).current_dir(folder);
    let made = shell.env("LC_ALL", "C.UTF-8").output()?;
    ensure!(made.status.success(), "{made:?}");
    let before = fs::read(&disk)?;

    let tree = bramble_disks::read_file_system(&disk.to_string_lossy(), file_system, &point).await;
    let tree = tree.map_err(|error| anyhow!(error))?;
    let entries = tree.list("", None, "")?.entries;
    ensure!(entries.iter().any(|entry| entry.name == NAME), "{entries:?}");
    // NTFS keeps its own tables as files, such as `$MFT`.
    ensure!(
        !entries.iter().any(|entry| entry.name.starts_with('$')),
        "{entries:?}"
    );
    let file = tree.open(NAME)?;
    ensure!(
        fstatfs(&file)?.filesystem_type() != FUSE_SUPER_MAGIC,
        "only a FUSE driver reads it, and the image has none"
    );
    ensure!(io::read_to_string(file)? == photo, "the file differs");
    drop(tree);
    ensure!(fs::read(&disk)? == before, "the disk was written to");
    Ok(())
}
