//! The packet filters of a board and of its tasks, and the tasks' routes for answers: pure functions of the wanted state.
//!
//! They are values of [`nftables`]: that crate compares them with those in force and changes what differs.

mod between_boards;
mod board;
mod board_ipv6;
mod floating;
mod policy_routes;
mod proxy;
mod ranges;
mod task;
mod vouching;

use nftables::Table;

pub use board::{BOARD_TABLE, board_table};
pub use policy_routes::{MAIN_TABLE, PolicyRoutes, Route, Selector};
pub use task::{TASK_TABLES, TaskRules, task_rules};

/// The mark of segments that prompt somebody to speak; see `kernel::conntrack`.
pub const PROMPT: u32 = 0x6272_6d62;

/// SCTP tells its peer all addresses that it has, and each end tries the other's. Behind translations they are somebody else's, who
/// would abort the association; so nothing but a first packet, which has no tag yet, may begin a connection.
const NO_TRIES: &str = "ct state new sctp vtag != 0 drop";

/// Accepts a packet for which a program of the board has a socket. The test is for `transparent`, which every socket has: `wildcard` matches no
/// socket in `TIME_WAIT`, so a client that reuses its port would be sent elsewhere.
pub(crate) const OF_PROGRAM: &str = "socket transparent { 0, 1 } accept";

/// The chain that keeps segments with the mark [`PROMPT`] from being taken for a connection's own.
fn add_prompting(table: &mut Table) {
    let untracked = format!("meta mark {PROMPT:#x} notrack");
    table.base_chain("prompting", "filter hook output priority raw", [untracked.into()]);
}

#[cfg(test)]
mod tests;
