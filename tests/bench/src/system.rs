//! The system that is measured: Bramble, Docker Swarm, or containerd alone, on the same boards with the same images.

use anyhow::Result;
use lab::{Board, Lab, Options};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum System {
    Bramble,
    Swarm,
    Containerd,
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            System::Bramble => "Bramble",
            System::Swarm => "Docker Swarm",
            System::Containerd => "bare containerd",
        })
    }
}

impl System {
    /// Boards that all see each other. With Docker Swarm each is a manager; Bramble has three managers on three to six boards.
    pub fn up(self, boards: usize) -> Result<Lab> {
        self.up_as("bench", boards)
    }

    /// The same beside other labs.
    pub fn up_as(self, name: &str, boards: usize) -> Result<Lab> {
        match self {
            System::Bramble | System::Containerd => Lab::up(name, boards),
            System::Swarm => {
                let options = Options {
                    daemon: lab::engine(|what| println!("{what}"))?,
                    by_hand: true,
                    ..Options::new(boards)
                };
                let lab = Lab::owned(&format!("{name}-swarm"), options)?;
                lab.start_all()?;
                form(&lab)?;
                lab.ready()?;
                Ok(lab)
            }
        }
    }
}

/// Makes a swarm as its users do.
fn form(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        lab.wait_for(&format!("{}'s engine", board.name()), super::TIMEOUT, || {
            Ok(board.api("GET", "/_ping", None).ok().map(drop))
        })?;
    }
    let [first, others @ ..] = lab.boards() else {
        return Ok(());
    };
    let at = |board: &Board| board.address().to_string();
    first
        .docker(&["swarm", "init", "--advertise-addr", &at(first)])
        .ok()?;
    let token = first
        .docker(&["swarm", "join-token", "--quiet", "manager"])
        .ok()?;
    for other in others {
        let to = format!("{}:2377", at(first));
        other
            .docker(&[
                "swarm",
                "join",
                "--advertise-addr",
                &at(other),
                "--token",
                token.trim(),
                &to,
            ])
            .ok()?;
    }
    Ok(())
}

/// Waits until all boards are ready and so many managers are in reach, whoever leads.
pub fn whole(lab: &Lab, managers: usize) -> Result<()> {
    lab.wait_for("the cluster to be whole", super::TIMEOUT, || {
        let nodes = lab.boards().iter().find_map(|board| {
            let answer = board.api("GET", "/nodes", None).ok()?.ok().ok()?;
            answer.json().ok()
        });
        let count = |pointer: &str, value: &str| {
            let all = nodes.as_ref().and_then(|nodes| nodes.as_array());
            all.into_iter()
                .flatten()
                .filter(|node| node.pointer(pointer).is_some_and(|one| one == value))
                .count()
        };
        let there = count("/Status/State", "ready") == lab.boards().len()
            && count("/ManagerStatus/Reachability", "reachable") == managers;
        Ok(there.then_some(()))
    })
}
