//! The paths of watched folders, stored as a tree: a photo library has about as many folders as files.

use super::{FolderId, FolderKey};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

const MAX_FOLDERS: usize = 1_000_000;
const MAX_NAME_BYTES: usize = 32 << 20;

#[derive(Default)]
pub(super) struct Folders {
    ids: BTreeMap<FolderKey, FolderId>,
    /// By ID. A renamed folder gets a new node.
    nodes: Vec<Node>,
    names: Vec<u8>,
    /// The last added folder, after those above it.
    recent: Vec<(PathBuf, FolderId)>,
}

struct Node {
    ancestor: Option<FolderId>,
    /// The place in `names` of the path below the ancestor.
    name: Range<u32>,
}

impl Folders {
    /// None once a limit is reached.
    pub fn add(&mut self, key: FolderKey, path: &Path) -> Option<FolderId> {
        self.recent
            .retain(|(above, _)| path.starts_with(above) && above != path);
        let id = match self.id(key).filter(|id| self.path(*id) == path) {
            Some(id) => id,
            None => self.add_node(path)?,
        };
        self.ids.insert(key, id);
        self.recent.push((path.to_owned(), id));
        Some(id)
    }

    fn add_node(&mut self, path: &Path) -> Option<FolderId> {
        if self.nodes.len() >= MAX_FOLDERS || self.names.len() >= MAX_NAME_BYTES {
            return None;
        }
        let (ancestor, name) = match self.recent.last() {
            Some((above, id)) => (Some(*id), path.strip_prefix(above).ok()?),
            None => (None, path),
        };
        let start = u32::try_from(self.names.len()).ok()?;
        self.names.extend_from_slice(name.as_os_str().as_bytes());
        let name = start..u32::try_from(self.names.len()).ok()?;
        self.nodes.push(Node { ancestor, name });
        FolderId::try_from(self.nodes.len() - 1).ok()
    }

    pub fn id(&self, key: FolderKey) -> Option<FolderId> {
        self.ids.get(&key).copied()
    }

    /// The folder's path when it was added.
    pub fn path(&self, id: FolderId) -> PathBuf {
        let nodes = std::iter::successors(self.nodes.get(id as usize), |node| {
            self.nodes.get(node.ancestor? as usize)
        });
        let names: Vec<&[u8]> = nodes
            .filter_map(|node| self.names.get(node.name.start as usize..node.name.end as usize))
            .collect();
        names.into_iter().rev().map(OsStr::from_bytes).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_kept_in_any_order_and_each_name_of_a_walk_once() {
        let mut folders = Folders::default();
        let mut add = |key: FolderKey, path: &str| {
            let id = folders.add(key, Path::new(path)).unwrap();
            assert_eq!(
                (folders.id(key), folders.path(id)),
                (Some(id), PathBuf::from(path))
            );
            folders.names.len()
        };
        for (key, path) in [(0, ""), (1, "a"), (2, "a/b"), (3, "a/b/c"), (4, "d"), (1, "a")] {
            assert!(add(key, path) <= 4);
        }
        add(5, "d/out/of/order");
        add(2, "renamed");
    }
}
