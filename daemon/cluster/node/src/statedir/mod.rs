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
//! | `expected-marks.json` | the marks that the leader expects of this board's volumes | the crate `volumes` |
//! | `containerd.json` | whether the board uses the machine's containerd or its own | the crate `containerd` |
//! | `alerts.json` | the targets of alerts, for the time without a leader, and what this board has sent to them | the crate `controllers` |
//! | `removed-images.json` | written by 1af505fb; removed once the store has its entries | the crate `controllers` |
//! | `app-stores/` | a manager's copies of app stores; fetched again if damaged | the crate `catalog` |
//! | `backup-cache/` | small files of old backup repositories, still encrypted; fetched again if damaged | the crate `backup` |
//! | `backup-checkpoint.json` | the volumes that a running backup has saved; ignored if unreadable | the crate `controllers` |
//! | `history/` | events, conditions, usage figures, and the last log lines | the crate `history` |
//! | `reset` | the marker of a reset that the next start carries out | [`erase`] |
//! | `joining/` | a membership that is to take the place of another | [`replacement`] |
//! | `set-aside/` | memberships that were given up | [`set_aside`] |
//! | `join-key.json` | the join key that was taken off the card, or that replaced it | [`join_key`] |
//! | `formats.json` | formats of all of these | [`formats`] |
//! | `copies/` | copies of files without which the board would not know its node | [`copies`] |
//! | `repairs.json` | the number of repairs to this card's files, and the latest ones | the crate `fsutil` |
//!
//! Small files have checksums (the crate `atomicfile`). A damaged one is restored from [`copies`], or made anew (`renewable`).
//!
//! Power can go between any two writes. Each change is a list of steps, every one of which is done whole or not at all, and
//! [`BoardIdentity::open`] finishes what was begun before anything else is read. This module must not know the states of a node, or other boards.

pub mod board;
pub mod copies;
pub mod erase;
pub mod formats;
pub mod join_key;
pub mod membership;
mod renewable;
pub mod replacement;
pub mod set_aside;
mod steps;

pub use self::board::BoardIdentity;
pub use formats::check_copied;
pub use membership::SavedMembership;

#[cfg(test)]
pub(crate) mod tests {
    use std::path::Path;

    /// The texts in the ledger of repairs.
    pub fn repaired(state: &Path) -> Vec<String> {
        let ledger = fsutil::repairs::read(state).unwrap();
        ledger.last.into_iter().map(|repair| repair.what).collect()
    }

    /// Writes a new file without a checksum, as an earlier release or an editor does.
    pub fn replace(path: &Path, content: impl AsRef<[u8]>) {
        atomicfile::remove(path).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// False on a file system without extended attributes.
    pub fn keeps_checksums(folder: &Path) -> bool {
        let probe = tempfile::NamedTempFile::new_in(folder).unwrap();
        atomicfile::add_checksum(probe.path());
        atomicfile::read(probe.path()).unwrap().unwrap().is_verified
    }
}
