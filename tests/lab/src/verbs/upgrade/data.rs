//! The data of the cluster that is updated: twins (volumes of one name on several boards), and backups with a schedule.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab, Repository,
    ask::{TIMEOUT, bramble, contains, docker, running, until, words, words_with},
};
use serde_json::Value;

/// The service and its volume.
const TWIN: &str = "twin";
/// Each board's volume gets a file of its own.
const SEED: &str = "cat /proc/sys/kernel/random/uuid >/data/page";
const READ: &str = "exec plain wget -q -O - http://twin/page";
/// The volumes that are saved, and a file of each.
const FILES: [(&str, &str); 3] = [(TWIN, "page"), ("data", "page"), ("things", "file")];

pub struct Data {
    /// The file in the twin that is in use.
    page: String,
    /// The service's node.
    node: Value,
    backups: Backups,
}

struct Backups {
    repository: Repository,
    /// The time of the schedule.
    at: String,
    /// The old daemon's backups of volumes.
    saved: Vec<Saved>,
}

struct Saved {
    snapshot: String,
    volume: &'static str,
    file: &'static str,
}

impl Data {
    /// Leaves an older twin on board-1 while the service uses that of board-3, and has the old daemon save all volumes.
    pub fn make(lab: &Lab) -> Result<Self> {
        let board = lab.board(1);
        let mount = format!("--mount type=volume,source={TWIN},target=/data");
        // A global job has a volume of its own on each board.
        for home in ["board-1", "board-3"] {
            let job = format!(
                "service create --name seed --mode global-job --restart-condition none --constraint node.hostname=={home} {mount} alpine sh -c"
            );
            board.docker(&words_with(&job, SEED)).ok()?;
            docker(board, "service rm seed")?;
        }
        if super::found::has_protocol_2(board) {
            lab.wait_for("the choice of a twin", TIMEOUT, || {
                bramble(board, &["volume", "use", TWIN, "board-3"]).ok().map(Some)
            })?;
        }
        let create = format!(
            "service create -d --name {TWIN} --network back --stop-grace-period 1s --constraint node.hostname==board-3 {mount} \
             alpine httpd -f -p 80 -h /data"
        );
        docker(board, &create)?;
        let page = until(lab, board, READ, |page| !page.is_empty())?;
        let node = task(lab, None)?["NodeID"].clone();
        // Daemons up to 97078229 refuse this command of docker 29.
        let older_docker = lab::docker_releases::of_image()?;
        let update = format!("service update -d --constraint-rm node.hostname==board-3 {TWIN}");
        board
            .sh(&[&[&*older_docker.to_string_lossy()], &words(&update)[..]].concat())
            .ok()?;
        let backups = Backups::make(lab)?;
        Ok(Data { page, node, backups })
    }

    /// Checks that the service runs on its board, with its file.
    pub fn is_in_place(&self, lab: &Lab) -> Result<()> {
        let page = until(lab, lab.board(1), READ, |page| !page.is_empty())?;
        ensure!(page == self.page, "the service runs with another volume's file");
        let task = task(lab, None)?;
        ensure!(task["NodeID"] == self.node, "the task has moved: {task}");
        Ok(())
    }

    /// Checks that the service keeps its board and its file through an update, and that every backup restores.
    pub fn check(&self, lab: &Lab) -> Result<()> {
        let board = lab.board(1);
        let before = task(lab, None)?;
        // Were it placed like a service without a volume, it would leave.
        let ballast = "service create -d --name ballast --replicas 6 --stop-grace-period 1s --constraint node.hostname==board-3 whoami";
        docker(board, ballast)?;
        docker(board, &format!("service update -d --force {TWIN}"))?;
        task(lab, Some(&before))?;
        docker(board, "service rm ballast")?;
        self.is_in_place(lab)?;
        self.backups.check(lab.board(2), &self.page)
    }
}

/// Waits for a running task of the service that is not `old`.
fn task(lab: &Lab, old: Option<&Value>) -> Result<Value> {
    lab.wait_for("the task of twin", TIMEOUT, || {
        let mut tasks = running(lab.board(1), TWIN)?.into_iter();
        Ok(tasks.find(|task| old.is_none_or(|old| old["ID"] != task["ID"])))
    })
}

impl Backups {
    fn make(lab: &Lab) -> Result<Self> {
        let board = lab.board(2);
        let repository = Repository::init(lab, board)?;
        bramble(board, &["backup"]).ok()?;
        // Half a day away: a scheduled backup would remove the earlier ones of today.
        let hour: u32 = board.sh(&["date", "+%H"]).ok()?.parse()?;
        let at = format!("{:02}:00", (hour + 12) % 24);
        bramble(board, &["backup", "--schedule", &at, "--keep", "7"]).ok()?;
        let listed: Vec<Value> = serde_json::from_str(&repository.restic(&["snapshots", "--json"])?)?;
        let saved = listed.iter().filter_map(|snapshot| {
            let name = snapshot["paths"][0].as_str()?.strip_prefix("/volumes/")?;
            let (volume, file) = FILES.into_iter().find(|(volume, _)| *volume == name)?;
            let snapshot = snapshot["short_id"].as_str()?.to_owned();
            Some(Saved {
                snapshot,
                volume,
                file,
            })
        });
        let saved: Vec<Saved> = saved.collect();
        ensure!(
            saved.len() == FILES.len() + 1,
            "not all volumes and twins are saved: {listed:?}"
        );
        Ok(Backups {
            repository,
            at,
            saved,
        })
    }

    fn check(&self, board: &Board, page: &str) -> Result<()> {
        contains(&bramble(board, &["backup", "ls"]).ok()?, &self.at)?;
        let mut contents = BTreeSet::new();
        for Saved {
            snapshot,
            volume,
            file,
        } in &self.saved
        {
            let path = format!("/volumes/{volume}/_data/{file}");
            let expected = self.repository.restic(&["dump", snapshot, &path])?;
            let restore = format!("restore --volume {volume} --snapshot {snapshot} --as from-{snapshot}");
            bramble(board, &words(&restore)).ok()?;
            let found = docker(
                board,
                &format!("run --rm -v from-{snapshot}:/data alpine cat /data/{file}"),
            )?;
            ensure!(
                found == expected,
                "backup {snapshot} of {volume} restores {found:?}, not {expected:?}"
            );
            contents.insert(found);
        }
        ensure!(contents.contains(page), "no backup has the twin that is in use");
        bramble(board, &["backup"])
            .ok()
            .context("a backup by today's daemon")?;
        let newest = bramble(board, &["restore", "--volume", TWIN, "--file", "page"]).ok()?;
        ensure!(
            newest == page,
            "the last backup of {TWIN} is not of the twin that is in use"
        );
        self.repository.check()
    }
}
