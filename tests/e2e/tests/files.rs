//! `bramble files`, for a volume on another board than the one that is asked.

use anyhow::{Result, ensure};
use bramble_e2e::{bramble, contains, docker, script, words};
use lab::{Board, CommandOutput, Lab, Repository};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// Makes the volume `photos` on a board, with the owner 1000. Returns the folder of its files.
pub fn photos_on(board: &Board) -> Result<PathBuf> {
    let run = format!(
        "docker run --rm -e constraint:node=={} -v photos:/data busybox chown 1000:1000 /data",
        board.name()
    );
    script(board, &run)?;
    Ok(board.state_dir().join("volumes/photos/_data"))
}

fn files(lab: &Lab, line: &str) -> CommandOutput {
    bramble(lab.board(1), &words(&format!("files {line}")))
}

pub fn files_go_into_a_volume_and_come_back(lab: &Lab) -> Result<()> {
    let volume = &photos_on(lab.board(2))?;
    let folder = tempfile::tempdir_in(lab.name().dir())?;
    a_folder_goes_there_and_back(lab, folder.path(), volume)?;
    an_upload_resumes(lab, folder.path(), volume)?;
    no_path_leads_out(lab, folder.path(), volume)?;
    a_file_is_put_back(lab, volume)
}

fn a_folder_goes_there_and_back(lab: &Lab, folder: &Path, volume: &Path) -> Result<()> {
    const ODD: &str = "<b> 100% & a#?\n.jpg";
    let (trip, here) = (folder.join("trip"), folder.display());
    fs::create_dir_all(trip.join("empty"))?;
    fs::write(trip.join(ODD), "odd".repeat(400_000))?;
    fs::write(trip.join("a.jpg"), "first")?;
    let upload = format!("upload {here}/trip photos:/2026");
    contains(&files(lab, &upload).ok()?, "Files uploaded: 2")?;
    for path in ["2026", "2026/trip/empty", "2026/trip/a.jpg"] {
        ensure!(
            volume.join(path).metadata()?.uid() == 1000,
            "{path} lacks its folder's owner"
        );
    }
    fs::write(trip.join("a.jpg"), "second")?;
    contains(&files(lab, &upload).fails()?, "add --replace")?;
    files(lab, &format!("{upload} --replace")).ok()?;
    let private = [("trip/a.jpg", 0o600), ("trip/empty", 0o700)];
    for (path, mode) in private {
        fs::set_permissions(volume.join("2026").join(path), fs::Permissions::from_mode(mode))?;
    }
    files(lab, &format!("download photos:/2026/trip {here}/back")).ok()?;
    for (path, mode) in private {
        let copied = folder.join("back").join(path).metadata()?.mode() & 0o777;
        ensure!(copied == mode, "the download of {path} has the mode {copied:o}");
    }
    script(lab.board(1), &format!("diff -r {here}/trip {here}/back/trip"))?;
    contains(&files(lab, "rm photos:/2026").fails()?, "--recursive")?;
    files(lab, "mv photos:/2026/trip/a.jpg /a.jpg").ok()?;
    contains(&files(lab, "ls photos").ok()?, "a.jpg")
}

/// The first half has other bytes than the file, which shows that the command does not send it again.
fn an_upload_resumes(lab: &Lab, folder: &Path, volume: &Path) -> Result<()> {
    let (film, [early, late]) = (
        folder.join("film"),
        ["x", "y"].map(|letter| letter.repeat(100_000)),
    );
    fs::write(&film, late.repeat(2))?;
    fs::File::open(&film)?.set_modified(UNIX_EPOCH)?;
    let node = docker(lab.board(1), "node inspect --format {{.ID}} board-2")?;
    let path = format!(
        "/bramble/nodes/{node}/files/photos/content?path=/film&size=200000&modified=1970-01-01T00:00:00Z&offset=0"
    );
    lab.board(1).api("PUT", &path, Some(&early))?.ok()?;
    ensure!(!volume.join("film").exists(), "apps see half a file");
    files(lab, &format!("upload {} photos", film.display())).ok()?;
    ensure!(
        fs::read_to_string(volume.join("film"))? == early + &late,
        "the upload did not resume"
    );
    Ok(())
}

fn no_path_leads_out(lab: &Lab, folder: &Path, volume: &Path) -> Result<()> {
    let outside = folder.join("outside");
    fs::create_dir(&outside)?;
    fs::write(outside.join("secret"), "key")?;
    symlink(&outside, volume.join("link"))?;
    let upload = format!("upload {}/film photos:/link", folder.display());
    for line in [
        "download photos:/link/secret -",
        "rm photos:/link/secret",
        "ls photos:/..",
        "mv photos:/film /../film",
        &upload,
    ] {
        files(lab, line).fails()?;
    }
    ensure!(fs::read_dir(&outside)?.count() == 1, "a link was followed");
    Ok(())
}

fn a_file_is_put_back(lab: &Lab, volume: &Path) -> Result<()> {
    Repository::init(lab, lab.board(1))?;
    bramble(lab.board(1), &["backup", "photos"]).ok()?;
    fs::write(volume.join("a.jpg"), "spoilt")?;
    contains(&files(lab, "put-back photos:/a.jpg").fails()?, "add --replace")?;
    files(lab, "put-back photos:/a.jpg --replace").ok()?;
    contains(&files(lab, "download photos:/a.jpg -").ok()?, "second")?;
    files(lab, "put-back photos:/never.jpg").fails()?;
    ensure!(!volume.join("never.jpg").exists(), "a failure left an empty file");
    Ok(())
}
