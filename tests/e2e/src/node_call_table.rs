//! Who may make which call between nodes. `tests/node_calls.rs` compares a cluster's answers with this table.

/// The columns of [`TABLE`]. The demoted manager had joined by token, and the removed node as a manager; both show a manager's certificate.
pub const CALLERS: [&str; 6] = [
    "manager",
    "trusted worker",
    "other worker",
    "demoted manager",
    "removed node",
    "stranger",
];

/// The answers to an empty message, of the leader and of a worker, which is its standby.
///
/// `+` past the guard, `D` permission denied, `U` unauthenticated, `R` removed, `-` this node is no manager
pub const TABLE: [(&str, &str, &str); 24] = [
    ("Raft/Call", "+DDDRU", "+DDDRU"),
    ("Sessions/Open", "++++RU", "----RU"),
    ("Sessions/Adopt", "++++RU", "------"),
    ("Sessions/OutdatePeer", "++++RU", "----RU"),
    ("Membership/Join", "DDDDRD", "----R-"),
    ("Membership/Promise", "DDDDRD", "DDDDRD"),
    ("Membership/Renew", "++++RU", "----RU"),
    ("Membership/Compare", "DDDDRU", "DDDDRU"),
    ("Membership/Version", "++++++", "++++++"),
    ("Discovery/Introduce", "++++R+", "++++R+"),
    // Any caller may ask, and a member answers that it is in use.
    ("Adoption/Greet", "++++++", "++++++"),
    ("Adoption/ShowCode", "++++++", "++++++"),
    ("Adoption/Pair", "++++++", "++++++"),
    ("Adoption/Adopt", "DDDDRD", "DDDDRD"),
    ("Door/Pass", "++DDRU", "+---RU"),
    ("Door/Ready", "++DDRU", "----RU"),
    ("Images/Find", "++++RU", "++++RU"),
    ("Images/Has", "++++RU", "++++RU"),
    ("Images/Read", "++++RU", "++++RU"),
    ("Images/Turn", "++++RU", "++++RU"),
    ("Images/Boards", "++++RU", "----RU"),
    ("Images/Needed", "++++RU", "----RU"),
    ("Paths/SendProbes", "++++RU", "++++RU"),
    // Last: it demotes its caller.
    ("Membership/StepOut", "++++RU", "----RU"),
];

#[test]
fn every_call_between_nodes_has_a_row() {
    let (mut service, mut calls) = ("", Vec::new());
    for line in include_str!("../../../daemon/cluster/rpc/proto/bramble.proto").lines() {
        match line.trim().split([' ', '(']).collect::<Vec<_>>()[..] {
            ["service", name, ..] => service = name,
            ["rpc", name, ..] => calls.push(format!("{service}/{name}")),
            _ => {}
        }
    }
    let mut rows = TABLE.map(|(call, ..)| call.to_owned());
    rows.sort();
    calls.sort();
    assert_eq!(calls, rows);
}
