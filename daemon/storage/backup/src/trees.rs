//! Parses trees. The nodes of `rustic_core` have flattened fields, for which serde buffers every value. Trees of plain files and folders
//! are parsed directly.

use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{Metadata, Node, NodeType, Tree};
use rustic_core::{DataId, TreeId};
use serde::Deserialize;

/// Returns `None` if the JSON is not a tree.
pub(crate) fn parse(json: &[u8]) -> Option<Tree> {
    parse_plain(json).or_else(|| serde_json::from_slice(json).ok())
}

fn parse_plain(json: &[u8]) -> Option<Tree> {
    let tree: PlainTree = serde_json::from_str(std::str::from_utf8(json).ok()?).ok()?;
    Some(Tree {
        nodes: tree.nodes.into_iter().map(|node| node.0).collect(),
    })
}

#[derive(Deserialize)]
struct PlainTree {
    nodes: Vec<PlainNode>,
}

/// Converted while parsing, so that a large folder is in memory once.
#[derive(Deserialize)]
#[serde(from = "Fields")]
struct PlainNode(Node);

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum PlainType {
    File,
    Dir,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    name: String,
    #[serde(rename = "type")]
    kind: PlainType,
    mode: Option<u32>,
    mtime: Option<Timestamp>,
    atime: Option<Timestamp>,
    ctime: Option<Timestamp>,
    uid: Option<u32>,
    gid: Option<u32>,
    user: Option<String>,
    group: Option<String>,
    inode: Option<u64>,
    device_id: Option<u64>,
    size: Option<u64>,
    links: Option<u64>,
    content: Option<Vec<DataId>>,
    subtree: Option<TreeId>,
}

impl From<Fields> for PlainNode {
    fn from(fields: Fields) -> Self {
        Self(Node {
            name: fields.name,
            node_type: match fields.kind {
                PlainType::File => NodeType::File,
                PlainType::Dir => NodeType::Dir,
            },
            meta: Metadata {
                mode: fields.mode,
                mtime: fields.mtime,
                atime: fields.atime,
                ctime: fields.ctime,
                uid: fields.uid,
                gid: fields.gid,
                user: fields.user,
                group: fields.group,
                inode: fields.inode.unwrap_or_default(),
                device_id: fields.device_id.unwrap_or_default(),
                size: fields.size.unwrap_or_default(),
                links: fields.links.unwrap_or_default(),
                extended_attributes: Vec::new(),
            },
            content: fields.content,
            subtree: fields.subtree,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_node_is_parsed_as_rustic_parses_it() {
        let folder = tempfile::tempdir().unwrap();
        crate::tests::fill(folder.path());
        for entry in std::fs::read_dir(folder.path()).unwrap() {
            let node = crate::metadata::read(&entry.unwrap().path()).unwrap();
            let is_plain = (node.is_file() || node.is_dir()) && node.meta.extended_attributes.is_empty();
            let json = serde_json::to_vec(&Tree { nodes: vec![node] }).unwrap();
            let expected: Tree = serde_json::from_slice(&json).unwrap();
            assert_eq!(parse(&json).unwrap().nodes, expected.nodes);
            assert_eq!(parse_plain(&json).is_some(), is_plain);
        }
    }
}
