//! The files of a snapshot with their sizes and times, for a comparison with today's files.

use super::Content;
use super::writer::writing;
use crate::error::Error;
use model::{FileEntry, FileKind, Timestamp, file_name_text};
use rustic_core::repofile::Node;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;

fn name_of(node: &Node) -> String {
    file_name_text(node.name().as_encoded_bytes())
}

impl Content {
    /// Writes a [`FileEntry`] on a line for each regular file in or below the named entries of a folder. Each name is a path from that
    /// folder. Missing and damaged folders have no files.
    ///
    /// # Errors
    /// If the repository can't be read, or `out` fails.
    pub fn inventory(
        &self,
        folder: &str,
        names: &BTreeSet<String>,
        out: &mut dyn Write,
    ) -> Result<(), Error> {
        let mut top = self.entries_at(folder)?;
        top.retain(|node| names.contains(&name_of(node)));
        let mut open = vec![(String::new(), top)];
        while let Some((prefix, nodes)) = open.last_mut() {
            let Some(node) = nodes.pop() else {
                open.pop();
                continue;
            };
            let name = format!("{prefix}{}", name_of(&node));
            if node.is_dir() {
                open.push((format!("{name}/"), self.children(&node)?.unwrap_or_default()));
            } else if node.is_file() {
                let modified = node.meta.mtime.map_or(0, |time| time.as_nanosecond());
                let entry = FileEntry {
                    name,
                    kind: FileKind::File,
                    size: node.meta.size,
                    modified: Timestamp::from_nanosecond(modified).unwrap_or_default(),
                    ..FileEntry::default()
                };
                writeln!(out, "{}", serde_json::json!(entry))
                    .map_err(|error| writing(Path::new(folder), &error))?;
            }
        }
        Ok(())
    }

    fn entries_at(&self, folder: &str) -> Result<Vec<Node>, Error> {
        let root = self.blobs().tree(self.snapshot.tree)?;
        let mut nodes = root.map(|tree| tree.nodes).unwrap_or_default();
        for name in folder.split('/').filter(|name| !name.is_empty()) {
            let Some(node) = nodes.into_iter().find(|node| name_of(node) == name) else {
                return Ok(Vec::new());
            };
            nodes = self.children(&node)?.unwrap_or_default();
        }
        Ok(nodes)
    }
}
