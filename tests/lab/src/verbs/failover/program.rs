//! The programs that write numbered records to the volume.

use anyhow::Result;
use clap::ValueEnum;
use lab::{Lab, Postgres, ask::insist};

use super::{counter::Counter, database::Database, order::value_name};

/// The name of the volume, and of the service that writes to it.
pub const NAME: &str = "records";
const SCRIPT: &str = include_str!("writer.sh");
const OVERWRITE: &str = include_str!("../../../programs/overwrite.rs");

/// A program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Program {
    /// A script that appends to a file and syncs each record
    Script,
    /// A program that overwrites a file in place and calls fdatasync after each record, as databases do
    Overwrite,
    /// Debian's PostgreSQL, with a client that commits rows and pgbench beside it; at the end pg_amcheck and checksums
    Postgres,
}

impl Program {
    /// Its name on the command line.
    pub fn name(self) -> String {
        value_name(self)
    }

    /// Starts it as a service that has the volume at `/data`, and whatever tells the counter of its records.
    pub fn start(self, lab: &Lab, counter: &Counter, constraints: &[String]) -> Result<Option<Database>> {
        let command: &[&str] = match self {
            Program::Script => &["busybox:latest", "sh", "-c", SCRIPT],
            Program::Overwrite => {
                lab.add_program("overwrite", OVERWRITE)?;
                &["overwrite:1"]
            }
            Program::Postgres => {
                let clients = Postgres::install(lab)?;
                let own = ["--publish", "5432:5432", "--stop-grace-period", "1m"];
                create_service(lab, constraints, &own, &[Postgres::IMAGE])?;
                return Database::begin(clients, counter.clone()).map(Some);
            }
        };
        let listener = lab.listen()?;
        let at = listener.local_addr()?;
        counter.listen(listener);
        let at = format!("COUNTER={} {}", at.ip(), at.port());
        create_service(
            lab,
            constraints,
            &["--env", &at, "--stop-grace-period", "1s"],
            command,
        )?;
        Ok(None)
    }
}

fn create_service(lab: &Lab, constraints: &[String], own: &[&str], command: &[&str]) -> Result<()> {
    let mount = format!("type=volume,source={NAME},target=/data");
    let mut service = vec!["service", "create", "--detach", "--name", NAME, "--mount", &mount];
    for variable in ["BOARD={{.Node.Hostname}}", "TASK={{.Task.ID}}"] {
        service.extend(["--env", variable]);
    }
    for constraint in constraints {
        service.extend(["--constraint", constraint]);
    }
    insist(lab, lab.board(1), &[&service[..], own, command].concat()).map(drop)
}
