//! A copy of the store for a backup: a folder that [`crate::force_new_cluster`] can go on with.

use crate::disk::Disk;
use crate::error::OpenError;
use crate::seal::Seal;
use crate::snapshot;
use crate::types::SnapshotMeta;
use crate::types::log_id;
use state::View;
use std::path::Path;
use std::sync::Arc;

/// Writes a store that has a view, and no quorum yet, into a folder that is not there. Blocks.
///
/// # Errors
/// [`OpenError`]
pub fn write_copy(dir: &Path, seal: Arc<dyn Seal>, view: &View) -> Result<(), OpenError> {
    let disk = Disk::open(dir, seal, Arc::new(|_| true))?;
    let last = log_id(1, 0, view.index());
    let meta = SnapshotMeta {
        last_log_id: Some(last),
        last_membership: Default::default(),
        snapshot_id: format!("copy-{}", view.index()),
    };
    disk.install_snapshot(&meta, snapshot::write(disk.files(), view)?)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestSeal;
    use crate::{Member, force_new_cluster};
    use model::{Cluster, Secret};
    use state::Transaction;

    #[test]
    fn a_manager_can_go_on_with_a_copy() {
        let mut first = Transaction::new();
        first.create(Cluster {
            id: "c".into(),
            ..Cluster::default()
        });
        let view = View::default().apply(7, &first).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("raft");
        write_copy(&dir, Arc::new(TestSeal), &view).unwrap();
        let me = Member {
            id: 5,
            node: "n".into(),
            address: "10.0.0.1:1".to_owned(),
        };
        let goes_on = force_new_cluster(&dir, Arc::new(TestSeal), |found| {
            assert_eq!(found.cluster(), view.cluster());
            let mut transaction = Transaction::new();
            transaction.create(Secret {
                id: "s".into(),
                ..Secret::default()
            });
            Some((me.clone(), transaction))
        });
        assert_eq!(goes_on.unwrap(), me);
        let disk = Disk::open(&dir, Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        assert_eq!(disk.some_entries(8.., 1 << 20).unwrap().len(), 2);
    }
}
