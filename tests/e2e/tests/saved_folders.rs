//! The owner chooses what is saved: folders of a board come back with their app, and excluded files survive a restore.

use crate::compose_apps::Project;
use crate::data_disks::command;
use anyhow::Result;
use bramble_e2e::{TIMEOUT, contains};
use lab::{Lab, Repository};

/// `disk` is a mount point.
const ALBUM: &str = r#"
name: album
services:
  web:
    image: busybox
    stop_signal: SIGKILL
    command: sleep 100000
    volumes: ["db:/db", "TOP/photos:/photos", "TOP/disk:/disk", "scans:/scans", "TOP/films:/films"]
    labels:
      bramble.backup.include: /photos, /disk, /scans
      bramble.backup.exclude: /db/cache, /photos/*.tmp
volumes:
  db: {}
  scans: {driver_opts: {type: none, o: bind, device: "TOP/scans"}}
"#;
const FILES: &str = "/db/1 /photos/1 /disk/1 /scans/1 /films/1 /db/cache/1 /photos/1.tmp";

#[test]
fn included_folders_come_back_and_the_rest_is_named() -> Result<()> {
    let lab = &Lab::prepare("saved-folders", 1)?;
    // With the image's rules, the app's folders would become volumes.
    lab.board(1).use_own_system()?;
    lab.start_all()?;
    lab.ready()?;

    let (board, top) = (lab.board(1), lab.name().dir().join("srv").display().to_string());
    let on_board = |script: &str| {
        board
            .sh(&["sh", "-ec", &format!("mkdir -p {top}; cd {top}; {script}")])
            .ok()
    };
    on_board("mkdir photos disk scans films usb; mount --bind usb disk")?;
    let (repository, project) = (Repository::init(lab, board)?, Project::new(lab, board)?);
    project.write("compose.yaml", &ALBUM.replace("TOP", &top))?;
    project.app("deploy --yes").ok()?;
    let in_web =
        |script: &str| lab.wait_for("web", TIMEOUT, || project.inside("album_web", script).map(Some));
    in_web(&format!("mkdir -p /db/cache; echo old | tee {FILES}"))?;
    lab.wait_for("the volume's options to reach the leader", TIMEOUT, || {
        let known = board.api("GET", "/bramble/local-volumes", None)?.json()?;
        Ok(known.to_string().contains(r#""device""#).then_some(()))
    })?;
    command(board, "backup").ok()?;
    in_web(&format!("echo new | tee {FILES} /disk/2"))?;
    lab.part("what is not saved", || {
        for line in ["backup ls", "app show album"] {
            let said = command(board, line).ok()?;
            contains(&said, &format!("the folder {top}/films"))?;
            contains(&said, "cache in album_db (excluded)")?;
        }
        contains(
            &board.api("GET", "/bramble/conditions", None)?.json()?.to_string(),
            "data-not-saved",
        )
    })?;
    lab.part("single files", || {
        let read = |file: &str| command(board, &format!("restore --volume {top}/photos --file {file}"));
        contains(&read("1").ok()?, "old")?;
        read("1.tmp").fails().map(drop)
    })?;
    lab.part("the app", || {
        command(board, "restore --app album --yes").ok()?;
        assert_eq!(
            in_web(&format!("echo $(cat {FILES}; ls /disk)"))?,
            "old old old old new new new 1"
        );
        Ok(())
    })?;
    lab.part("a repository in the folder", || {
        on_board("mkdir -p photos/r/keys photos/r/snapshots; touch photos/r/config")?;
        contains(&command(board, "backup").fails()?, "is a backup repository")
    })?;
    lab.part("an unplugged disk", || {
        on_board("rm -r photos/r; umount -l disk")?;
        for line in ["backup", "restore --app album --yes"] {
            contains(&command(board, line).fails()?, "no disk is mounted")?;
        }
        Ok(())
    })?;
    lab.part("a disk that is lost for good", || {
        let accept = format!("volume start-empty {top}/disk");
        lab.wait_for("the question", TIMEOUT, || command(board, &accept).ok().map(Some))?;
        lab.wait_for("a backup", TIMEOUT, || command(board, "backup").ok().map(Some))?;
        Ok(())
    })?;
    repository.check()
}
