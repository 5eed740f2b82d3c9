//! The state folder: files that make this board a node.
//!
//! | file or folder | content | written by |
//! |---|---|---|
//! | `board.json` | the board's own key, and the machines that its card was in | [`board`] |
//! | `node.json` | the membership: one write decides whether the board is a member | [`membership`] |
//! | `tls/`, `lock`, `seal.key` | the node's certificate and keys, which autolock seals | [`crate::lock`], `credentials` |
//! | `raft/` | a manager's store | the crate `store` |
//! | `agent/` | the node's tasks | the crate `agent` |
//! | `containers/`, `volumes/` | containers' own files; local volumes | the crates `runtime` and `volumes` |
//! | `wireguard.key` | the board's key for encrypted networks | the crate `dataplane` |
//! | `replicated/` | copies of replicated volumes, and their names | the crate `drbd` |
//! | `disks/` | the data disks that the board knows | the crate `disks` |
//! | `disk-id.json`, `transfers/` | the id by which managers tell this card from a new one; journals of moves of volumes | the crate `volumes` |
//! | `containerd.json` | whether the board uses the machine's containerd or its own | the crate `containerd` |
//! | `alerts.json` | the targets of alerts, for the time without a leader, and what this board has sent to them | the crate `controllers` |
//! | `removed-images.json` | written by 1af505fb; removed once the store has its entries | the crate `controllers` |
//! | `app-stores/` | a manager's copies of app stores; fetched again if damaged | the crate `catalog` |
//! | `backup-checkpoint.json` | the volumes that a running backup has saved; ignored if unreadable | the crate `controllers` |
//! | `history/` | events, conditions, usage figures, and the last log lines | the crate `history` |
//! | `joining/` | a membership that is to take the place of another | [`replacement`] |
//! | `set-aside/` | memberships that were given up | [`set_aside`] |
//! | `join-key.json` | the join key that was taken off the card, or that replaced it | [`join_key`] |
//! | `formats.json` | formats of all of these | [`formats`] |
//! | `copies/` | copies of files without which the board would not know its node | [`copies`] |
//!
//! Power can go between any two writes. Each change is a list of steps, every one of which is done whole or not at all, and
//! [`BoardIdentity::open`] finishes what was begun before anything else is read. This module must not know the states of a node, or other boards.

pub mod board;
pub mod copies;
pub mod formats;
pub mod join_key;
pub mod membership;
pub mod replacement;
pub mod set_aside;
mod steps;

pub use self::board::BoardIdentity;
pub use formats::check_copied;
pub use membership::SavedMembership;
