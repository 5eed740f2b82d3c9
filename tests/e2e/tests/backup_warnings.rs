//! Warnings of backups, on a board with a clock of its own: an emptied volume, a rotten file, and backups that grow old.

use crate::data_disks::{command, condition};
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{contains, docker, page, script};
use lab::{Board, Lab, Repository};

#[test]
fn an_emptied_volume_and_an_old_backup_are_warnings() -> Result<()> {
    let lab = &Lab::prepare("backup-warnings", 1)?;
    let board = lab.board(1);
    board.set_clock("+0d")?;
    lab.start_all()?;
    lab.ready()?;
    docker(
        board,
        "run -d --name album --label com.docker.compose.project=album -v photos:/data -v index:/index busybox sleep 9999",
    )?;
    script(
        board,
        "docker exec album sh -c 'for i in $(seq 200); do seq $i >/data/$i.jpg; done; echo all >/index/list'",
    )?;
    Repository::init(lab, board)?;
    lab.part("the default schedule", || {
        let listed = command(board, "backup ls").ok()?;
        contains(&listed, "daily at 03:00")?;
        contains(&listed, "kept for 14 days, 8 weeks and 12 months")
    })?;
    command(board, "backup --schedule off").ok()?;
    command(board, "backup").ok()?;
    lab.part("an old backup", || {
        board.set_clock("+10d")?;
        condition(lab, board, "backup-old", true)?;
        contains(&command(board, "backup ls").ok()?, "no recent backup")?;
        contains(&command(board, "app show album").ok()?, "no recent backup")
    })?;
    lab.part("an emptied volume", || {
        moment_before_loss_survives_prune(lab, board)
    })?;
    lab.part("a restore of the emptied backup", || {
        let restored = command(board, "restore --volume photos --as photos-last");
        contains(&restored.stderr, "had lost much of its files")?;
        restored.ok().map(drop)
    })?;
    lab.part("dismissing", || {
        contains(&command(board, "backup release photos").fails()?, "passed over")?;
        contains(&command(board, "backup dismiss photos").ok()?, "expires")?;
        condition(lab, board, "volume-shrunk", false)?;
        contains(&command(board, "backup dismiss photos").fails()?, "no loss")
    })?;
    lab.part("the page", || page_marks_and_dismisses(lab, board))?;
    lab.part("a rotten file", || {
        rotten_file_is_repaired_or_dismissed(lab, board)
    })?;
    lab.part("a repository that comes back", || {
        let init = format!(
            "backup init --second {}",
            lab.name().dir().join("drawer").display()
        );
        for line in [init.as_str(), "backup album", "backup init --second off"] {
            command(board, line).ok()?;
        }
        contains(&command(board, &init).ok()?, "all backups are kept")
    })
}

fn rotten_file_is_repaired_or_dismissed(lab: &Lab, board: &Board) -> Result<()> {
    let inside = |line: &str| script(board, &format!("docker exec album sh -c '{line}'"));
    let write_and_save = |content: &str| {
        inside(&format!(
            "echo {content} >/index/list; touch -t 202001010000 /index/list"
        ))?;
        command(board, "backup album").ok()
    };
    write_and_save("good")?;

    inside("chown 7 /index/list")?;
    contains(&write_and_save("evil")?, "index has rotten files: /list")?;
    condition(lab, board, "files-rotten", true)?;
    contains(&command(board, "backup ls").ok()?, "bramble backup repair index")?;
    contains(&command(board, "backup repair index").ok()?, "/list is repaired")?;
    contains(&inside("cat /index/list; stat -c %u /index/list")?, "good\n7")?;
    command(board, "backup album").ok()?;
    condition(lab, board, "files-rotten", false)?;

    write_and_save("ugly")?;
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/backups")?;
    browser.click("main [value=repair]")?;
    condition(lab, board, "files-rotten", false)?;
    contains(&inside("cat /index/list")?, "good")?;
    command(board, "backup album").ok()?;

    write_and_save("tags")?;
    contains(&command(board, "backup dismiss --rotten index").ok()?, "expires")?;
    write_and_save("more")?;
    contains(&command(board, "backup repair index").fails()?, "no rotten file")
}

fn page_marks_and_dismisses(lab: &Lab, board: &Board) -> Result<()> {
    for change in [
        "for i in $(seq 200); do seq $i >/data/$i.jpg; done",
        "rm /data/*.jpg",
    ] {
        script(board, &format!("docker exec album sh -c '{change}'"))?;
        command(board, "backup album").ok()?;
    }
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/apps")?;
    browser.sees("Has lost files")?;
    page::go(browser, "/backups/volume/photos")?;
    browser.sees("had lost much of its files before this backup")?;
    page::go(browser, "/backups")?;
    browser.sees("See the backup")?;
    browser.click("main details:has([value=dismiss-loss]) > summary")?;
    browser.click("main [value=dismiss-loss]")?;
    condition(lab, board, "volume-shrunk", false)?;
    Ok(())
}

fn moment_before_loss_survives_prune(lab: &Lab, board: &Board) -> Result<()> {
    script(board, "docker exec album sh -c 'rm /data/*.jpg'")?;
    // Half a day away: the test starts the nightly backup itself.
    let time = board.sh(&["date", "-d", "+12 hours", "+%H:%M"]).ok()?;
    command(board, &format!("backup --schedule {} --keep 1", time.trim())).ok()?;
    command(board, "backup --scheduled").ok()?;
    condition(lab, board, "volume-shrunk", true)?;
    condition(lab, board, "backup-old", false)?;
    let listed = command(board, "backup ls").ok()?;
    let counts = [" index ", " (cluster) "].map(|name| listed.matches(name).count());
    ensure!(counts == [2, 1], "{listed}");
    let advised = listed
        .split('"')
        .find_map(|quoted| quoted.strip_prefix("bramble restore "));
    let advised = advised.with_context(|| format!("no restore is advised: {listed}"))?;
    command(board, &format!("restore {advised}")).ok()?;
    contains(
        &docker(board, "run --rm -v photos-before:/data busybox ls /data")?,
        "200.jpg",
    )
}
