//! Large objects delay neither services, nor boards, nor managers that don't lead.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, leader, refused, settled, words};
use lab::{Board, Lab};

/// In kB: the most that a daemon may keep once its work with large objects is done.
const MOST_MEMORY: u64 = 100_000;

/// A file of so many variables with 50 kB each: the docker command reads no line of 64 kB.
fn variables(board: &Board, count: usize) -> Result<String> {
    let text = "x".repeat(50_000);
    let lines: Vec<String> = (0..count).map(|number| format!("TEXT{number}={text}")).collect();
    let path = board.state_dir().join(format!("{count}.env"));
    std::fs::write(&path, lines.join("\n"))?;
    Ok(path.display().to_string())
}

/// Something small is asked of a board, and runs.
fn others_go_on(lab: &Lab, board: &Board) -> Result<()> {
    insist(lab, board, &words("run --rm busybox true")).map(drop)
}

pub fn large_objects_hold_up_nobody(lab: &Lab) -> Result<()> {
    let leads = leader(lab, lab.board(1))?;
    let follower = lab.board(leads % 3 + 1);
    many_containers_go_at_once(lab, follower)?;
    long_lists(lab, follower)?;
    what_is_too_large_is_refused(follower)?;
    a_large_service_outlives_its_leader(lab, leads, follower)?;
    daemons_give_their_memory_back(lab)
}

/// Decisions for them are more than one transaction holds.
fn many_containers_go_at_once(lab: &Lab, board: &Board) -> Result<()> {
    let file = variables(board, 4)?;
    let names: Vec<String> = (0..20).map(|number| format!("heavy-{number}")).collect();
    for name in &names {
        docker(
            board,
            &format!("create --name {name} --env-file {file} busybox true"),
        )?;
    }
    docker(board, &format!("rm -f {}", names.join(" ")))?;
    others_go_on(lab, board)?;
    let left = docker(board, "ps -aq --filter name=heavy")?;
    assert_eq!(left, "");
    Ok(())
}

/// All configs together are more than one message between managers holds.
fn long_lists(lab: &Lab, board: &Board) -> Result<()> {
    let file = board.state_dir().join("long.conf");
    std::fs::write(&file, "x".repeat(990_000))?;
    for number in 1..=5 {
        docker(board, &format!("config create long-{number} {}", file.display()))?;
    }
    for board in lab.boards() {
        let listed = docker(board, "config ls --format {{.Name}}")?;
        assert_eq!(listed.matches("long-").count(), 5, "{listed}");
    }
    docker(board, "config rm long-1 long-2 long-3 long-4 long-5").map(drop)
}

fn what_is_too_large_is_refused(board: &Board) -> Result<()> {
    let file = variables(board, 34)?;
    let said = refused(
        board,
        &format!("service create -d --name huge --env-file {file} busybox true"),
    )?;
    contains(
        &said,
        "huge is too large: its specification has 1701 kB, and may have 1572 kB",
    )
}

/// The next leader tells each board tasks that are more than one message holds, and none of them is touched.
fn a_large_service_outlives_its_leader(lab: &Lab, leads: usize, board: &Board) -> Result<()> {
    let file = variables(board, 18)?;
    let create = format!("service create -d --name big --replicas 15 --env-file {file} busybox sleep 1000");
    docker(board, &create)?;
    others_go_on(lab, board)?;
    let ids = |tasks: Vec<serde_json::Value>| -> Vec<String> {
        let mut ids: Vec<String> = tasks.iter().map(|task| task["ID"].to_string()).collect();
        ids.sort();
        ids
    };
    let before = ids(settled(lab, board, "big", 15)?);
    lab.board(leads).kill()?;
    others_go_on(lab, board)?;
    lab.board(leads).start()?;
    // Scaled, it is kept with the spec before: twice as large.
    insist(lab, board, &words("service scale -d big=16"))?;
    let after = ids(settled(lab, board, "big", 16)?);
    assert!(
        before.iter().all(|task| after.contains(task)),
        "no task was touched"
    );
    docker(board, "service rm big")?;
    others_go_on(lab, board)
}

/// A board has 1 GB for all its containers.
fn daemons_give_their_memory_back(lab: &Lab) -> Result<()> {
    lab.wait_for("daemons to give their memory back", TIMEOUT, || {
        let daemons: Vec<u64> = lab
            .boards()
            .iter()
            .map(Board::daemon_memory)
            .collect::<Result<_>>()?;
        let given_back = daemons.iter().all(|kilobytes| *kilobytes < MOST_MEMORY);
        ensure!(given_back, "they take {daemons:?} kB");
        Ok(Some(()))
    })
}
