//! The volumes of folders that were deployed before the folder around them.

use super::known::SharedFolder;
use super::{Sharing, is_of, mounts_mut, target};
use crate::cluster::mounts;
use crate::paths;
use crate::problem::Severity;
use model::{Mount, VolumeOptions};
use std::path::Path;

impl Sharing<'_> {
    /// Mounts the existing volumes that lie inside a folder.
    pub(super) fn mount_inner(&mut self, index: usize, outer: &Mount, folder: &SharedFolder) {
        let top = target(outer);
        let inside = mounts(&self.services[index].spec)
            .map(target)
            .filter(|at| paths::below(top, at).is_some());
        let covered: Vec<String> = inside.map(str::to_owned).collect();
        let mut found: Vec<(String, bool, SharedFolder)> = Vec::new();
        for inner in &self.known {
            if let Some(rest) = folder.path_to(inner).filter(|rest| !rest.is_empty()) {
                let at = format!("{top}/{rest}");
                let is_new = self
                    .current(index, &at)
                    .is_none_or(|old| !is_of(old, &inner.volume));
                found.push((at, is_new, inner.clone()));
            }
        }
        found.retain(|(at, ..)| !covered.iter().any(|other| Path::new(at).starts_with(other)));
        found.sort_by_key(|(at, is_new, _)| (at.clone(), *is_new));
        found.dedup_by_key(|(at, ..)| at.clone());
        for (at, is_new, inner) in found {
            let (key, title) = (&self.services[index].key, self.title(&inner.volume));
            let obstacle = self.obstacle(index, &inner.volume).or_else(|| {
                self.is_of_earlier_release(index, outer).then(|| {
                    format!(
                        "that would hide its own files at {at}. Add the mount {}:{at}",
                        inner.path
                    )
                })
            });
            if let Some(obstacle) = obstacle.filter(|_| is_new && !self.written.contains(&inner.volume)) {
                let text = format!(
                    "{key}: {} lacks {}, {title}: {obstacle}, and deploy again.",
                    folder.path, inner.path
                );
                self.report(Severity::Warning, folder, text);
                continue;
            }
            self.report_shared(
                folder,
                &inner,
                format!("{} contains {}, {title}.", folder.path, inner.path),
            );
            mounts_mut(&mut self.services[index].spec).push(Mount {
                volume_options: Some(VolumeOptions {
                    no_copy: Some(true),
                    labels: Some(inner.labels()),
                    ..VolumeOptions::default()
                }),
                source: Some(inner.volume),
                target: Some(at),
                ..outer.clone()
            });
        }
    }
}
