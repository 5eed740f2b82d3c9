//! Backups of whole apps at one moment, their rehearsals, and their places.

use crate::backup::with_volume;
use crate::data_disks::{command, condition};
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, script, settled, until, words_with};
use lab::{Board, Lab, Postgres, Repository, run};
use std::process::{Child, Stdio};

const BACKUPS: usize = 20;

/// PostgreSQL has its log on a second volume. `sender` notes each number, and waits until `receiver` on the other board has noted it too.
const STACK: &str = r#"
services:
  db:
    image: IMAGE
    command: [sh, -c, '[ -e $$PGDATA ] || initdb --waldir=/log/wal --wal-segsize=1 --no-sync --auth=trust --no-locale; exec start-postgresql']
    ports: ["5432:5432"]
    volumes: ["rows:/data", "log:/log"]
    labels: {bramble.backup.pre: "echo ran >>/log/hooks"}
    deploy: {placement: {constraints: [node.hostname == board-1]}, labels: {bramble.update: "off", bramble.update.healthy_time: 5s}}
  sender:
    image: busybox
    init: true
    command: [sh, -c, 'until nc receiver 9 -e sh -c "for n in \$$(seq 99999); do echo \$$n >>/data/n; echo \$$n; read ok || break; sleep 0.01; done"; do sleep 1; done']
    volumes: ["sent:/data"]
    deploy: {placement: {constraints: [node.hostname == board-1]}}
  receiver:
    image: busybox
    init: true
    command: [nc, -ll, -p, "9", -e, sh, -c, 'while read n; do echo $$n >>/data/n; echo ok; done']
    volumes: ["received:/data"]
    deploy: {placement: {constraints: [node.hostname == board-2]}}
volumes: {rows: {}, log: {external: true, name: bank_log}, sent: {}, received: {}}
"#;
/// pgbench adds each amount to all four tables in one transaction.
const SUMS: &str = "SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), \
                    (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)";

/// pgbench, until it is dropped.
struct Load(Child);

impl Drop for Load {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn ask(lab: &Lab, clients: &Postgres, statement: &str) -> Result<String> {
    lab.wait_for("PostgreSQL", TIMEOUT, || {
        run(clients.client("psql")?.args([
            "--no-psqlrc",
            "--tuples-only",
            "--no-align",
            "--command",
            statement,
        ]))
        .ok()
        .map(Some)
    })
}

/// The IDs of a volume's backups, the oldest first.
fn backups_of(board: &Board, volume: &str) -> Result<Vec<String>> {
    let listed = command(board, "backup ls").ok()?;
    let lines = listed
        .lines()
        .filter(|line| line.split_whitespace().nth(2) == Some(volume));
    Ok(lines
        .filter_map(|line| line.split(' ').next())
        .map(str::to_owned)
        .collect())
}

#[test]
fn every_backup_of_a_busy_app_on_two_boards_is_of_one_moment() -> Result<()> {
    let lab = &Lab::up("moments", 2)?;
    let (board, clients) = (lab.board(1), Postgres::install(lab)?);
    with_volume(
        board,
        "bank_log",
        "chmod 1777 /data; touch /data/hooks; chmod 666 /data/hooks",
    )?;
    let file = board.state_dir().with_file_name("stack.yml");
    std::fs::write(&file, STACK.replace("IMAGE", Postgres::IMAGE))?;
    docker(
        board,
        &format!("stack deploy --compose-file {} bank", file.display()),
    )?;
    let repository = Repository::init(lab, board)?;
    ask(lab, &clients, "SELECT 1")?;
    run(clients.client("pgbench")?.args(["--initialize", "--quiet"])).ok()?;
    let received = lab.board(2).state_dir().join("volumes/bank_received/_data/n");
    lab.wait_for("the first numbers", TIMEOUT, || {
        Ok(received.exists().then_some(()))
    })?;

    let load = Load(
        clients
            .client("pgbench")?
            .args(["--time=1800", "--rate=30"])
            .stdout(Stdio::null())
            .spawn()?,
    );
    for _ in 0..BACKUPS {
        contains(
            &command(board, "backup bank_rows").ok()?,
            "board-2: bank_received saved",
        )?;
    }
    drop(load);
    assert_eq!(
        with_volume(board, "bank_log", "wc -l </data/hooks")?,
        BACKUPS.to_string()
    );
    repository.check()?;
    contains(
        &repository.restic(&["snapshots", "--json", "--tag", "app:bank"])?,
        "runs:bank_db=postgresql:17@sha256:",
    )?;
    lab.part("a rehearsal", || {
        contains(
            &command(board, "backup rehearse bank").ok()?,
            "bank became healthy",
        )
    })?;

    // Only PostgreSQL is to run on the restored files.
    docker(board, "service scale -d bank_sender=0 bank_receiver=0")?;
    let (all, mut last_count) = (backups_of(board, "bank_log")?, 0);
    assert_eq!(all.len(), BACKUPS);
    for id in all {
        command(board, &format!("restore --app bank --snapshot {id} --yes")).ok()?;
        let sums = ask(lab, &clients, SUMS)?;
        let first = sums.split('|').next().context("no sums")?;
        ensure!(
            !first.is_empty() && sums.split('|').all(|sum| sum == first),
            "backup {id} has the sums {sums}"
        );
        let count = |number: usize, volume: &str| -> Result<usize> {
            Ok(std::fs::read_to_string(
                lab.board(number)
                    .state_dir()
                    .join(format!("volumes/bank_{volume}/_data/n")),
            )?
            .lines()
            .count())
        };
        let (sent, received) = (count(1, "sent")?, count(2, "received")?);
        ensure!(
            [received, received + 1].contains(&sent) && sent > last_count,
            "backup {id} has {sent} sent and {received} received"
        );
        last_count = sent;
    }
    Ok(())
}

#[test]
fn backups_say_what_they_are_worth() -> Result<()> {
    let lab = &Lab::up("worth", 1)?;
    let board = lab.board(1);
    let repository = Repository::init(lab, board)?;
    // The copy of a rehearsal finds the file `seen`.
    let program = format!(
        "[ -e /data/broken ] && echo the index is broken && exit 3; [ -e /data/seen ] && wget -T 2 -O- {}:2378 && exit 4; touch /data/seen; sleep 1000",
        board.address()
    );
    let create = "service create -d --init --name notes --mount source=notes,target=/data --label bramble.update=off --label bramble.update.healthy_time=4s \
                  --label bramble.start_limit=20s --container-label bramble.backup.pause=false --container-label";
    let mut create = words_with(
        create,
        "bramble.backup.pre=echo half >/data/dump; [ ! -e /data/fail ] && echo whole >/data/dump",
    );
    create.extend(["busybox", "sh", "-c", &program]);
    insist(lab, board, &create)?;
    settled(lab, board, "notes", 1)?;
    command(board, "backup").ok()?;
    lab.part("a failed dump", || failed_dump_is_marked(board, &repository))?;
    lab.part("rehearsals", || rehearsals_tell_the_truth(lab, board))?;
    lab.part("what a copy gets", || {
        copy_gets_anonymous_volumes_and_no_privileges(lab, board)
    })?;
    lab.part("what a copy lacks", || {
        missing_folder_is_no_fault_of_the_backup(lab, board)
    })?;
    lab.part("a second place", || second_place_has_all_too(lab, board))?;
    lab.part("forgetting", || {
        removed_volume_is_forgotten(lab, board, &repository)
    })?;
    lab.part("a closed pipe", || {
        let said = script(
            board,
            &format!("{{ {} backup ls | :; }} 2>&1", board.daemon().display()),
        )?;
        ensure!(said.is_empty(), "{said}");
        Ok(())
    })?;
    command(
        board,
        &format!("backup init {}", lab.name().dir().join("empty").display()),
    )
    .ok()?;
    condition(lab, board, "no-backup", true)
}

#[test]
fn only_a_named_volume_is_missed_when_it_goes_during_a_backup() -> Result<()> {
    let lab = &Lab::up("vanishing", 1)?;
    let board = lab.board(1);
    Repository::init(lab, board)?;

    // Its volume is saved first, and its hook holds the backup.
    let hook = "bramble.backup.pre=touch /waits; until [ -e /go ]; do sleep 0.1; done; rm /waits /go";
    let mut gate = words_with("run -d --init --name gate -v 00-gate:/data --label", hook);
    gate.extend(["busybox", "sleep", "1000"]);
    insist(lab, board, &gate)?;
    let back_up_while = |removal: &str| {
        std::thread::scope(|scope| {
            let backup = scope.spawn(|| command(board, "backup"));
            until(lab, board, "exec gate ls /waits", |_| true)?;
            docker(board, removal)?;
            docker(board, "exec gate touch /go")?;
            backup.join().ok().context("the backup's thread has panicked")
        })
    };

    docker(board, "run --name brief -v /scratch busybox touch /scratch/file")?;
    let backup = back_up_while("rm --volumes brief")?;
    let said = format!("{}{}", backup.stdout, backup.stderr);
    backup.ok()?;
    contains(&said, "was removed during the backup")?;

    with_volume(board, "notes", "touch /data/file")?;
    contains(&back_up_while("volume rm notes")?.fails()?, "notes")
}

fn failed_dump_is_marked(board: &Board, repository: &Repository) -> Result<()> {
    with_volume(board, "notes", "touch /data/fail")?;
    contains(&command(board, "backup notes").fails()?, "bramble.backup.pre")?;
    with_volume(board, "notes", "rm /data/fail")?;
    contains(
        &repository.restic(&["snapshots", "--tag", "incomplete"])?,
        "1 snapshots",
    )?;
    assert_eq!(
        command(board, "restore --volume notes --file dump").ok()?,
        "whole"
    );
    Ok(())
}

fn rehearsals_tell_the_truth(lab: &Lab, board: &Board) -> Result<()> {
    let rehearse = || command(board, "backup rehearse notes");
    with_volume(board, "notes", "touch /data/broken")?;
    command(board, "backup notes").ok()?;
    let said = rehearse();
    contains(&said.stdout, "notes | the index is broken")?;
    let error = said.fails()?;
    contains(&error, "notes did not become healthy")?;
    contains(&error, "non-zero exit (3)")?;
    condition(lab, board, "rehearsal-failed", true)?;
    with_volume(board, "notes", "rm /data/broken")?;
    command(board, "backup notes").ok()?;
    rehearse().ok()?;
    condition(lab, board, "rehearsal-failed", false)?;
    contains(
        &command(board, "app show notes").ok()?,
        "A rehearsal proved its backup",
    )?;
    for list in ["service ls", "volume ls", "network ls"] {
        until(lab, board, list, |said| !said.contains("rehearsal"))?;
    }
    Ok(())
}

/// Runs a service with short times for its rehearsals.
fn create_rehearsed(lab: &Lab, board: &Board, name: &str, rest: &str, program: &str) -> Result<()> {
    let create = format!(
        "service create -d --init --name {name} --label bramble.update=off --label bramble.update.healthy_time=4s \
         --label bramble.start_limit=15s {rest} sh -c"
    );
    insist(lab, board, &words_with(&create, program))?;
    settled(lab, board, name, 1).map(drop)
}

/// Only the original has `CAP_SYS_ADMIN`, bit 21, and writes the rows. Any other program ends unless it finds them.
fn copy_gets_anonymous_volumes_and_no_privileges(lab: &Lab, board: &Board) -> Result<()> {
    script(
        board,
        "set -e; id=$(docker create busybox true); docker export $id | docker import -c 'VOLUME /db' - ledger:1; docker rm $id",
    )?;
    let program = "if [ $((0x$(awk '/CapEff/ {print $2}' /proc/self/status) >> 21 & 1)) = 1 ]; then [ ! -e /db/rows ] && echo precious >/db/rows; \
                   else grep precious /db/rows; fi && exec sleep 1000";
    create_rehearsed(lab, board, "ledger", "--cap-add SYS_ADMIN ledger:1", program)?;
    command(board, "backup ledger").ok()?;
    contains(&command(board, "app show ledger").ok()?, "/db of ledger")?;
    contains(
        &command(board, "backup rehearse ledger").ok()?,
        "without the capability SYS_ADMIN",
    )?;
    docker(board, "service rm ledger").map(drop)
}

fn missing_folder_is_no_fault_of_the_backup(lab: &Lab, board: &Board) -> Result<()> {
    let folder = lab.name().dir().join("pictures");
    std::fs::create_dir_all(&folder)?;
    std::fs::write(folder.join("marker"), "")?;
    let mounts = format!(
        "--mount source=album,target=/db --mount type=bind,source={},target=/pictures busybox",
        folder.display()
    );
    let program = "touch /db/index; cat /pictures/marker && exec sleep 1000";
    create_rehearsed(lab, board, "album", &mounts, program)?;
    command(board, "backup album").ok()?;
    let said = command(board, "backup rehearse album");
    contains(&said.stdout, "album | cat: can't open")?;
    let error = said.fails()?;
    contains(&error, &format!("without the folder {}", folder.display()))?;
    contains(&error, "bramble.backup.rehearse")?;
    condition(lab, board, "rehearsal-failed", false)?;
    docker(board, "service rm album").map(drop)
}

fn second_place_has_all_too(lab: &Lab, board: &Board) -> Result<()> {
    let second = lab.name().dir().join("second");
    command(board, &format!("backup init --second {}", second.display())).ok()?;
    condition(lab, board, "no-backup", true)?;
    command(board, "backup").ok()?;
    condition(lab, board, "no-backup", false)?;
    contains(
        &command(board, "backup sheet").ok()?,
        &second.display().to_string(),
    )?;
    assert_eq!(
        command(board, "restore --second --volume notes --file dump").ok()?,
        "whole"
    );
    std::fs::remove_dir_all(&second)?;
    let said = command(board, "backup notes");
    contains(&said.stdout, "notes saved")?;
    contains(&said.fails()?, "is its disk mounted there?")?;
    command(board, "backup init --second off").ok().map(drop)
}

fn removed_volume_is_forgotten(lab: &Lab, board: &Board, repository: &Repository) -> Result<()> {
    with_volume(board, "old", "touch /data/file")?;
    command(board, "backup old").ok()?;
    contains(
        &command(board, "backup forget --yes old").fails()?,
        "old still exists",
    )?;
    until(lab, board, "volume rm old", |said| said.contains("old"))?;
    lab.wait_for("the backups are forgotten", TIMEOUT, || {
        command(board, "backup forget --yes old").ok().map(Some)
    })?;
    ensure!(backups_of(board, "old")?.is_empty() && !backups_of(board, "notes")?.is_empty());
    repository.check()
}
