//! Files in local volumes: on each board a task of a service and a standalone container write lines, and no fault may take away one that
//! they have synced.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use lab::{
    Lab,
    ask::{TIMEOUT, docker, settled},
};

/// The name of the service and of its volumes. Those of containers and their volumes have a port behind it.
const NAME: &str = "notes";
/// Each board's task answers there, on its own board. The containers have the ports behind it, which all boards answer.
const PORT: u16 = 8090;

/// Starts the programs that write.
pub fn begin(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let service = format!(
        "service create -d --name {NAME} --mode global --publish mode=host,published={PORT},target=80 \
         --mount type=volume,source={NAME},target=/data whoami"
    );
    docker(board, &service)?;
    for (place, port) in lab.boards().iter().zip(PORT + 1..) {
        let container = format!(
            "run -d --restart always --name {NAME}-{port} -p {port}:80 -v {NAME}-{port}:/data \
             -e constraint:node=={} whoami",
            place.name()
        );
        docker(board, &container)?;
    }
    settled(lab, board, NAME, lab.boards().len()).map(drop)
}

/// Has both programs of a board (1-based) write a line; gives those that they have synced.
pub fn write(lab: &Lab, number: usize, round: u64) -> Vec<String> {
    let address = lab.board(number).address();
    let write = |port: u16| {
        let line = format!("{port}-{number}-{round}");
        let answer = lab.get((address, port).into(), &format!("/notes/{line}"));
        answer.is_ok_and(|answer| answer.status == 200).then_some(line)
    };
    ports(number).filter_map(write).collect()
}

/// The ports of a board's two programs.
fn ports(number: usize) -> impl Iterator<Item = u16> {
    [PORT].into_iter().chain((PORT + 1..).nth(number - 1))
}

/// Fails if a line that was synced is in none of the volumes. Boards may have changed their cards: which one has it does not count.
pub fn check(lab: &Lab, synced: &[String]) -> Result<()> {
    lab::must_become("all lines in volumes", TIMEOUT, || {
        let mut found = BTreeSet::new();
        for (number, board) in (1..).zip(lab.boards()) {
            for port in ports(number) {
                let file = lab.get((board.address(), port).into(), "/notes")?.ok()?.body;
                found.extend(file.lines().map(str::to_owned));
            }
        }
        let lost: Vec<&str> = synced
            .iter()
            .filter(|line| !found.contains(*line))
            .map(String::as_str)
            .collect();
        ensure!(lost.is_empty(), "lost, though synced: {}", lost.join(", "));
        Ok(())
    })
}

/// Removes the programs. What was removed before does no harm.
pub fn end(lab: &Lab) {
    let containers = lab.boards().iter().zip(PORT + 1..);
    let containers: String = containers.map(|(_, port)| format!(" {NAME}-{port}")).collect();
    let _ = docker(lab.board(1), &format!("service rm {NAME}"));
    let _ = docker(lab.board(1), &format!("rm --force{containers}"));
}
