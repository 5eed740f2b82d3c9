//! Files that snapshots have lost: those with blobs that the index lacks.
//!
//! Such a snapshot gets the tag `damaged`, and loses it when a later backup has saved the same blobs again. If that did not happen, the
//! files are written off before the next prune, which can't run otherwise: they get [`LOST_SUFFIX`] and keep only the parts that are left.

use crate::blobs::Blobs;
use crate::empty_tree;
use crate::error::Error;
use crate::kind::Kind;
use crate::packs::SealedBlob;
use crate::repository::Opened;
use crate::snapshots::{DAMAGED, is_own};
use rustic_core::repofile::{BlobType, Node, NodeType, SnapshotFile, Tree};
use rustic_core::{Id, IndexedFullStatus, Repository, TreeId};
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

/// Ends the name of a file or folder that was written off.
pub(crate) const LOST_SUFFIX: &str = ".lost-in-backup";
/// Lost files that are named for each snapshot.
const MAX_NAMES: usize = 5;

/// What a tree has lost, with its subtrees.
#[derive(Clone, Debug, Default)]
pub(crate) struct Loss {
    /// Files and folders whose blobs are missing.
    pub missing: usize,
    /// Files and folders that were written off earlier.
    pub written_off: usize,
    /// The paths of the first ones.
    pub names: Vec<String>,
    /// The tree with the missing ones written off, if that was asked for.
    replacement: Option<TreeId>,
}

impl Loss {
    pub fn count(&self) -> usize {
        self.missing + self.written_off
    }

    /// True if the snapshot's tag does not say what is the case.
    pub fn contradicts(&self, snapshot: &SnapshotFile) -> bool {
        is_own(snapshot) && snapshot.tags.contains(DAMAGED) != (self.count() > 0)
    }
}

/// A walk through snapshots, which reads each tree once.
pub(crate) struct Survey<'a> {
    opened: &'a Opened,
    repository: Repository<IndexedFullStatus>,
    /// `None` for trees without a loss.
    seen: HashMap<TreeId, Option<Rc<Loss>>>,
    /// Replacements of trees, if missing files are written off.
    new_trees: Option<Vec<SealedBlob>>,
    /// True if a missing blob is that of [`empty_tree`].
    pub lacks_empty_tree: bool,
    /// The packs with the blobs of the snapshots so far.
    pub packs: HashSet<Id>,
}

impl<'a> Survey<'a> {
    pub fn new(opened: &'a Opened) -> Result<Self, Error> {
        Ok(Self {
            opened,
            repository: opened.checked(opened.reopen()?.to_indexed())?,
            seen: HashMap::new(),
            new_trees: None,
            lacks_empty_tree: false,
            packs: HashSet::new(),
        })
    }

    pub fn loss(&mut self, snapshot: &SnapshotFile) -> Result<Loss, Error> {
        if let Ok(entry) = self.repository.get_index_entry(&snapshot.tree) {
            self.packs.insert(*entry.pack);
            return Ok(self
                .walk(snapshot.tree)?
                .map(Rc::unwrap_or_clone)
                .unwrap_or_default());
        }
        let mut top = Node::new_node("all".as_ref(), NodeType::File, Default::default());
        write_off(&mut top);
        Ok(Loss {
            missing: 1,
            names: vec!["all files".to_owned()],
            replacement: self.replace(&Tree { nodes: vec![top] })?,
            ..Loss::default()
        })
    }

    fn tree(&self, id: TreeId) -> Result<Tree, Error> {
        let blobs = Blobs {
            repository: &self.repository,
            storage: &self.opened.storage,
            cipher: &self.opened.cipher,
        };
        match blobs.tree(id)? {
            Some(tree) => Ok(tree),
            // A second attempt, whose error has the reason.
            None => self.opened.checked(self.repository.get_tree(&id)),
        }
    }

    fn walk(&mut self, id: TreeId) -> Result<Option<Rc<Loss>>, Error> {
        if let Some(known) = self.seen.get(&id) {
            return Ok(known.clone());
        }
        let mut tree = self.tree(id)?;
        let mut loss = Loss::default();
        for node in &mut tree.nodes {
            let name = node
                .name()
                .to_string_lossy()
                .trim_end_matches(LOST_SUFFIX)
                .to_owned();
            if self.drop_missing_blobs(node) {
                write_off(node);
                loss.missing += 1;
                loss.names.push(name);
            } else if node.name.ends_with(LOST_SUFFIX) {
                loss.written_off += 1;
                loss.names.push(name);
            } else if let Some(below) = node.subtree.map(|tree| self.walk(tree)).transpose()?.flatten() {
                node.subtree = below.replacement.or(node.subtree);
                loss.missing += below.missing;
                loss.written_off += below.written_off;
                loss.names
                    .extend(below.names.iter().map(|path| format!("{name}/{path}")));
            }
            loss.names.truncate(MAX_NAMES);
        }
        if loss.missing > 0 {
            tree.nodes.sort_by(|one, other| one.name().cmp(&other.name()));
            loss.replacement = self.replace(&tree)?;
        }
        let loss = (loss.count() > 0).then(|| Rc::new(loss));
        self.seen.insert(id, loss.clone());
        Ok(loss)
    }

    /// Returns true if the node had any.
    fn drop_missing_blobs(&mut self, node: &mut Node) -> bool {
        let (repository, packs) = (&self.repository, &mut self.packs);
        let mut is_missing = |pack: Option<Id>| pack.map(|pack| packs.insert(pack)).is_none();
        let tree = node
            .subtree
            .take_if(|tree| is_missing(repository.get_index_entry(tree).ok().map(|entry| *entry.pack)));
        let mut missing = Vec::from_iter(tree.map(|tree| *tree));
        if let Some(content) = &mut node.content {
            missing.extend(
                content
                    .extract_if(.., |blob| {
                        is_missing(repository.get_index_entry(blob).ok().map(|entry| *entry.pack))
                    })
                    .map(|blob| *blob),
            );
        }
        self.lacks_empty_tree |= !missing.is_empty() && missing.contains(&empty_tree::id());
        !missing.is_empty()
    }

    fn replace(&mut self, tree: &Tree) -> Result<Option<TreeId>, Error> {
        let Some(new_trees) = &mut self.new_trees else {
            return Ok(None);
        };
        let (content, id) = tree
            .serialize()
            .map_err(|error| Error::Failed(error.to_string()))?;
        if !new_trees.iter().any(|(blob, _)| *blob.id == *id) {
            new_trees.push(self.opened.seal_blob(BlobType::Tree, &content)?);
        }
        Ok(Some(id))
    }
}

fn write_off(node: &mut Node) {
    if !node.name.ends_with(LOST_SUFFIX) {
        node.name.push_str(LOST_SUFFIX);
    }
    node.node_type = NodeType::File;
    node.content.get_or_insert_default();
}

impl Opened {
    /// Rewrites a snapshot with the tag and the tree that its loss calls for. It gets another id. Needs the exclusive lock.
    pub(crate) fn record_loss(&self, snapshot: &mut SnapshotFile, loss: &Loss) -> Result<(), Error> {
        if !loss.contradicts(snapshot) && loss.replacement.is_none() {
            return Ok(());
        }
        let before = snapshot.id;
        snapshot.original.get_or_insert(before);
        snapshot
            .tags
            .add(model::SnapshotTag::FormerId.with(before.to_hex().as_str()));
        snapshot.tree = loss.replacement.unwrap_or(snapshot.tree);
        match loss.count() {
            0 => snapshot.tags.remove_all(&Vec::from_iter(DAMAGED.parse().ok())),
            _ => snapshot.tags.add(DAMAGED.to_owned()),
        }
        snapshot.id = self.add_snapshot(snapshot.clone())?.into();
        self.storage.discard(Kind::Snapshot, &before)
    }

    /// Writes off what these snapshots still lack, and clears the tags of those that are whole again. Needs the exclusive lock.
    pub(crate) fn settle_losses(&self, snapshots: Vec<SnapshotFile>) -> Result<(), Error> {
        if snapshots.is_empty() {
            return Ok(());
        }
        let mut survey = Survey::new(self)?;
        survey.new_trees = Some(Vec::new());
        for mut snapshot in snapshots {
            let loss = survey.loss(&snapshot)?;
            let new_trees = survey.new_trees.replace(Vec::new()).unwrap_or_default();
            if !new_trees.is_empty() {
                self.add_to_index(vec![self.add_pack(new_trees)?])?;
            }
            self.record_loss(&mut snapshot, &loss)?;
        }
        Ok(())
    }
}
