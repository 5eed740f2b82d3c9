//! The memory that a board offers, and the memory settings of its programs, with either version of control groups.

use crate::compose_apps::Project;
use anyhow::Result;
use bramble_e2e::{TIMEOUT, contains, docker, settled};
use lab::{Board, Lab};

/// What the image keeps for its system, in MiB.
const RESERVE: u64 = 224;

const GAME: &str = "
services:
  server:
    image: busybox
    command: sleep 100000
    stop_signal: SIGKILL
    mem_limit: 64m
    mem_swappiness: 10
";

#[test]
fn a_board_offers_a_pis_memory_and_limits_its_programs() -> Result<()> {
    let lab = &Lab::up("board-memory", 1)?;
    let board = lab.board(1);

    lab.part("the image", || offers(board, Board::MEMORY - RESERVE))?;
    lab.part("statistics", || {
        a_container_without_a_limit_has_the_boards_memory(board)
    })?;
    lab.part("an app's swappiness", || an_app_runs_without_its_swappiness(lab))?;
    lab.part("a service's swappiness", || a_service_with_a_swappiness_runs(lab))?;
    lab.part("the owner's system", || {
        board.power_off()?;
        board.use_own_system()?;
        board.start()?;
        offers(board, Board::MEMORY)
    })
}

fn offers(board: &Board, mebibytes: u64) -> Result<()> {
    lab::must_become("the node's memory", TIMEOUT, || {
        let bytes = docker(
            board,
            "node inspect -f {{.Description.Resources.MemoryBytes}} self",
        )?;
        contains(&bytes, &(mebibytes << 20).to_string())
    })
}

fn a_container_without_a_limit_has_the_boards_memory(board: &Board) -> Result<()> {
    docker(board, "run -d --name free busybox sleep 100000")?;
    let usage = docker(board, "stats --no-stream --format {{.MemUsage}} free")?;
    contains(&usage, "/ 3.704GiB")
}

fn an_app_runs_without_its_swappiness(lab: &Lab) -> Result<()> {
    let project = Project::new(lab, lab.board(1))?;
    project.write("compose.yaml", GAME)?;

    let deployed = project.app("deploy game --yes 2>&1").ok()?;
    contains(&deployed, "mem_swappiness has no effect here")?;

    let read_limit = "cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes";
    contains(
        &project.inside("game_server", read_limit)?,
        &(64 << 20).to_string(),
    )
}

fn a_service_with_a_swappiness_runs(lab: &Lab) -> Result<()> {
    let spec = r#"{ "Name": "swappy", "TaskTemplate": {
        "ContainerSpec": { "Image": "busybox", "Command": ["sleep", "100000"] },
        "Resources": { "MemorySwappiness": 10 }
    } }"#;
    lab.board(1).api("POST", "/services/create", Some(spec))?.ok()?;
    settled(lab, lab.board(1), "swappy", 1).map(drop)
}
