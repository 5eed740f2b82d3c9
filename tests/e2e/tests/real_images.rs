//! An image as real ones are (`lab::images::gallery`), through its pull, an update, a restore, a move and a power cut.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, manager_and_worker, running, script, settled, until, words,
};
use lab::{
    Board, Lab, Repository,
    faults::slow_registry,
    images::gallery::{self, BYTES, USER},
};

const PHOTO: &str = "at the sea";
const MEGABYTES_PER_SECOND: u32 = 8;

struct Site<'a> {
    lab: &'a Lab,
    manager: &'a Board,
    worker: &'a Board,
}

#[test]
fn an_app_with_a_user_a_volume_and_a_migration_keeps_its_photos() -> Result<()> {
    let lab = &Lab::up("real-images", 2)?;
    gallery::install(lab)?;
    let (manager, worker) = manager_and_worker(lab);
    let site = Site {
        lab,
        manager: lab.board(manager),
        worker: lab.board(worker),
    };
    lab.part("the first start", || site.user_writes_to_a_new_volume())?;
    lab.part("a plan", || site.plan_names_the_volume_of_the_image())?;
    Repository::init(lab, site.manager)?;
    bramble(site.manager, &["backup"]).ok()?;
    lab.part("an update", || {
        site.update_pulls_first_and_waits_for_the_migration()
    })?;
    lab.part("a rollback", || site.old_release_needs_its_old_data())?;
    lab.part("a move", || {
        bramble(site.manager, &["volume", "move", "photos", &site.manager.name()]).ok()?;
        site.serves("1")
    })?;
    lab.part("a power cut", || {
        lab.power_off_all()?;
        lab.start_all()?;
        lab.ready()?;
        site.serves("1")
    })
}

impl Site<'_> {
    fn user_writes_to_a_new_volume(&self) -> Result<()> {
        let place = format!("node.hostname=={}", self.worker.name());
        // Without the label, the cluster would undo the rollback that fails.
        let create = format!(
            "service create -d --name gallery --publish 8080:8080 --mount source=photos,target=/data --constraint {place} \
             --label bramble.update.backup=none gallery:1"
        );
        slow_registry::begin(self.lab, 1)?;
        docker(self.manager, &create)?;
        let download = self.download_is_no_failure();
        slow_registry::begin(self.lab, MEGABYTES_PER_SECOND)?;
        download?;
        settled(self.lab, self.manager, "gallery", 1)?;
        docker(
            self.manager,
            &format!("service update -d --constraint-rm {place} gallery"),
        )?;
        self.in_task(&format!("printf '{PHOTO}' >/data/photos/sea"))?;
        self.serves("1")
    }

    fn download_is_no_failure(&self) -> Result<()> {
        let errors = "service ps --no-trunc --format {{.Error}} gallery";
        until(self.lab, self.manager, errors, |errors| {
            errors.contains("pulling")
        })?;
        let conditions = self
            .manager
            .api("GET", "/bramble/conditions", None)?
            .ok()?
            .json()?;
        ensure!(!conditions.to_string().contains("tasks-failing"), "{conditions}");
        Ok(())
    }

    /// No board has that release yet.
    fn plan_names_the_volume_of_the_image(&self) -> Result<()> {
        let project = Project::new(self.lab, self.manager)?;
        project.write("compose.yaml", "services: {web: {image: 'gallery:2'}}")?;
        contains(
            &project.app("deploy next --dry-run").ok()?,
            "mount /data: volume next_web-data",
        )
    }

    fn update_pulls_first_and_waits_for_the_migration(&self) -> Result<()> {
        self.in_task("touch /data/hold")?;
        let before = slow_registry::sent(self.lab)?;
        docker(self.manager, "service update -d --image gallery:2 gallery")?;
        self.lab
            .wait_for("half of the download", TIMEOUT, || {
                let answer = self.get("/sea");
                let is_half_done = slow_registry::sent(self.lab)? - before > BYTES / 2;
                Ok((is_half_done || answer.is_err()).then_some(answer.map(drop)))
            })?
            .or_else(|error| {
                // On a busy machine, the download may have ended between two requests.
                ensure!(
                    slow_registry::sent(self.lab)? - before >= BYTES,
                    "no answer during the download: {error:#}"
                );
                Ok(())
            })?;
        until(self.lab, self.manager, "service logs gallery", |log| {
            log.contains("migrating")
        })?;
        let tasks = running(self.manager, "gallery")?;
        ensure!(
            tasks.is_empty(),
            "a task counts as running before it is healthy: {tasks:?}"
        );
        self.in_task("rm /data/hold")?;
        self.serves("2")
    }

    fn old_release_needs_its_old_data(&self) -> Result<()> {
        docker(self.manager, "service rollback -d gallery")?;
        let errors = "service ps --no-trunc --format {{.Error}} gallery";
        until(self.lab, self.manager, errors, |errors| {
            errors.contains("non-zero exit (1)")
        })?;
        let log = script(self.manager, "docker service logs gallery 2>&1")?;
        contains(&log, "which release 1 can't read")?;
        docker(self.manager, "service scale -d gallery=0")?;
        until(self.lab, self.worker, "ps -q", str::is_empty)?;
        bramble(self.manager, &words("restore --volume photos --replace")).ok()?;
        docker(self.manager, "service scale -d gallery=1")?;
        self.serves("1")
    }

    /// Checks the release, the photo, and that all files still belong to the image's user.
    fn serves(&self, release: &str) -> Result<()> {
        self.lab.wait_for(&format!("release {release}"), TIMEOUT, || {
            Ok((self.get("/release")?.trim() == release).then_some(()))
        })?;
        settled(self.lab, self.manager, "gallery", 1)?;
        assert_eq!(self.get("/sea")?, PHOTO);
        let owners = self.in_task("{ id -u; find /data -exec stat -c %u {} +; } | sort -u")?;
        assert_eq!(owners, USER.to_string());
        Ok(())
    }

    fn get(&self, path: &str) -> Result<String> {
        Ok(self
            .lab
            .get((self.manager.address(), 8080).into(), path)?
            .ok()?
            .body)
    }

    /// Runs a line of the shell in the app's container, on whichever board has it.
    fn in_task(&self, line: &str) -> Result<String> {
        for board in self.lab.boards() {
            if let Some(id) = docker(board, "ps -q --filter name=gallery")?.lines().next() {
                return board.docker(&["exec", id, "sh", "-c", line]).ok();
            }
        }
        anyhow::bail!("no board runs the app's container")
    }
}
