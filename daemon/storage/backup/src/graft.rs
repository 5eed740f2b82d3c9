//! Puts the entries that a later pass has read into the tree of the passes before it.

use crate::empty_tree;
use crate::error::Error;
use crate::repository::Opened;
use crate::selection::Selection;
use rustic_core::repofile::{Node, SnapshotFile, Tree};
use rustic_core::{IndexedIdsStatus, Repository, TreeId};
use std::collections::HashMap;
use std::path::Path;

/// The trees that grafts have made, and those of the repository.
pub(crate) struct Graft<'a> {
    opened: &'a Opened,
    repository: &'a Repository<IndexedIdsStatus>,
    /// Each new tree, compressed, with its plain length.
    new: HashMap<TreeId, (Vec<u8>, usize)>,
    /// The number and the size of the files that the current graft has replaced or removed.
    dropped: (u64, u64),
}

fn failed(error: impl std::fmt::Display) -> Error {
    Error::Failed(format!("merging the passes of a backup: {error}"))
}

impl<'a> Graft<'a> {
    /// `repository` must have indexed all passes.
    pub fn new(opened: &'a Opened, repository: &'a Repository<IndexedIdsStatus>) -> Self {
        Self {
            opened,
            repository,
            new: HashMap::new(),
            dropped: (0, 0),
        }
    }

    /// Changes a snapshot of `path` by a pass that has read the `selection` below that path.
    pub fn add(
        &mut self,
        base: &mut SnapshotFile,
        path: &str,
        (pass, selection): (SnapshotFile, Selection),
    ) -> Result<(), Error> {
        let above = Path::new(path.trim_start_matches('/')).iter().rev();
        let selection = above.fold(selection, |below, name| Selection {
            is_whole: false,
            entries: [(name.to_owned(), below)].into(),
        });
        (base.tree, base.time) = (self.merge(base.tree, Some(pass.tree), &selection)?, pass.time);
        let (files, bytes) = std::mem::take(&mut self.dropped);
        if let Some((all, read)) = base.summary.as_mut().zip(pass.summary) {
            all.total_files_processed =
                (all.total_files_processed + read.total_files_processed).saturating_sub(files);
            all.total_bytes_processed =
                (all.total_bytes_processed + read.total_bytes_processed).saturating_sub(bytes);
        }
        Ok(())
    }

    fn nodes(&self, id: Option<TreeId>) -> Result<Vec<Node>, Error> {
        let Some(id) = id.filter(|id| **id != empty_tree::id()) else {
            return Ok(Vec::new());
        };
        let tree: Tree = match self.new.get(&id) {
            Some((packed, _)) => {
                serde_json::from_slice(&zstd::decode_all(&**packed).map_err(failed)?).map_err(failed)?
            }
            None => self.opened.checked(self.repository.get_tree(&id))?,
        };
        Ok(tree.nodes)
    }

    /// The recursion is no deeper than a path is long.
    fn merge(&mut self, base: TreeId, pass: Option<TreeId>, selection: &Selection) -> Result<TreeId, Error> {
        let (mut nodes, mut read) = (self.nodes(Some(base))?, self.nodes(pass)?);
        let selected: Vec<Node> = nodes
            .extract_if(.., |node| selection.entries.contains_key(&*node.name()))
            .collect();
        for old in selected {
            let new = read.binary_search_by(|node| node.name().cmp(&old.name())).ok();
            let below = selection
                .entries
                .get(&*old.name())
                .filter(|below| !below.is_whole);
            match (old.subtree.zip(below), new.and_then(|at| read.get_mut(at))) {
                (Some((tree, below)), Some(new)) if new.is_dir() => {
                    new.subtree = Some(self.merge(tree, new.subtree, below)?)
                }
                _ => self.count_dropped(old)?,
            }
        }
        nodes.append(&mut read);
        nodes.sort_unstable_by(|one, other| one.name().cmp(&other.name()));
        let (content, id) = Tree { nodes }.serialize().map_err(failed)?;
        if id != base {
            self.new.insert(
                id,
                (zstd::encode_all(&*content, 0).map_err(failed)?, content.len()),
            );
        }
        Ok(id)
    }

    fn count_dropped(&mut self, node: Node) -> Result<(), Error> {
        let mut nodes = vec![node];
        while let Some(node) = nodes.pop() {
            self.dropped.0 += u64::from(!node.is_dir());
            self.dropped.1 += if node.is_file() { node.meta.size } else { 0 };
            nodes.extend(self.nodes(node.subtree)?);
        }
        Ok(())
    }

    /// Writes the new trees to the repository.
    pub fn store(self) -> Result<(), Error> {
        let (mut packs, mut blobs, mut size) = (Vec::new(), Vec::new(), 0);
        let mut trees = self.new.into_iter().peekable();
        while let Some((id, (packed, length))) = trees.next() {
            blobs.push(self.opened.seal_packed_tree(*id, &packed, length)?);
            size += packed.len();
            if size >= crate::repository::PACK_SIZE as usize || trees.peek().is_none() {
                packs.push(self.opened.add_pack(std::mem::take(&mut blobs))?);
                size = 0;
            }
        }
        self.opened.add_to_index(packs)
    }
}
