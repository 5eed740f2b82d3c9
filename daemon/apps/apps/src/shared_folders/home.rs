//! The volume that has a folder's files: the folder's own, or that of a surrounding folder.

use super::known::SharedFolder;
use super::{Sharing, Uses, is_of, mounts_mut, target};
use crate::cluster::{mounts, subpath};
use crate::paths;
use crate::problem::Severity;
use model::Mount;

impl Sharing<'_> {
    /// The folder whose volume has the files of `folder`: an existing one around it, or else the folder itself.
    pub(super) fn choose_home(&mut self, folder: &SharedFolder, uses: &Uses) -> SharedFolder {
        let is_mounted = |home: &SharedFolder| {
            let mut current = self
                .cluster
                .services_of(self.app)
                .flat_map(|service| mounts(&service.spec));
            current.any(|mount| is_of(mount, &home.volume) && Some(subpath(mount)) == home.path_to(folder))
        };
        let sources = self
            .cluster
            .current_version()
            .into_iter()
            .map(|version| &version.source);
        let substitute = sources
            .chain([self.source])
            .find_map(|source| source.volumes.get(&folder.volume));
        let own = substitute.unwrap_or(&folder.volume);
        let around = self
            .known
            .iter()
            .filter(|outer| outer.volume != *own && outer.path_to(folder).is_some());
        let rank = |outer: &&SharedFolder| {
            (
                !is_mounted(outer),
                outer.path_to(folder).map(str::len),
                !self.written.contains(&outer.volume),
                outer.is_at_unknown_place(),
            )
        };
        let Some(outer) = around.min_by_key(rank).cloned() else {
            return folder.clone();
        };
        if is_mounted(&outer) && !is_mounted(folder) && substitute.is_none() && !uses.is_empty() {
            return outer;
        }
        let (path, title) = (&folder.path, self.title(&outer.volume));
        let remedy = match outer.path_to(folder) {
            Some("") => format!("mount {} here as an external volume", outer.volume),
            _ => format!("mount {path} in the other app too"),
        };
        let why = if uses.is_empty()
            || self
                .source
                .files
                .keys()
                .any(|file| paths::below(path, file).is_some())
        {
            format!(
                "the app brings its own contents for that folder. To share it, mount {} as an external volume",
                outer.volume
            )
        } else if self.cluster.volumes.contains(own) || self.written.contains(own) {
            if self
                .users(&outer.volume)
                .iter()
                .all(|user| user.spec.task_template.mounts_volume(own))
            {
                return folder.clone();
            }
            format!("its files are in the volume {own} already. To share the folder, {remedy}")
        } else {
            let obstacle = uses
                .iter()
                .find_map(|(index, _)| self.obstacle(*index, &outer.volume));
            match obstacle.filter(|_| !self.written.contains(&outer.volume)) {
                Some(obstacle) => {
                    format!("{obstacle}. If this version is deployed before that, also {remedy}")
                }
                None => return outer,
            }
        };
        self.report(
            Severity::Warning,
            folder,
            format!("{path} is not shared with {}, {title}: {why}.", outer.path),
        );
        folder.clone()
    }

    /// Points a folder's mount at its home.
    pub(super) fn mount_home(
        &mut self,
        index: usize,
        translated: &Mount,
        folder: &SharedFolder,
        home: &SharedFolder,
    ) {
        let (at, part) = (target(translated), home.path_to(folder).unwrap_or_default());
        let current = self.current(index, at);
        // The review leaves the subpaths of shared folders to this translation.
        if current.is_some_and(|old| {
            is_of(old, &home.volume) && subpath(old) != part && old.read_only != Some(true)
        }) {
            let text = format!(
                "{}: the program no longer finds its files at {at}: it gets another folder of the volume {}.",
                self.services[index].key, home.volume
            );
            self.report(Severity::Question, folder, text);
        }
        // A label would restart a service of an earlier release.
        if home.volume == folder.volume && self.is_of_earlier_release(index, translated) {
            return;
        }
        for mount in mounts_mut(&mut self.services[index].spec)
            .iter_mut()
            .filter(|mount| target(mount) == at)
        {
            mount.source = Some(home.volume.clone());
            let options = mount.volume_options.get_or_insert_default();
            options.subpath = (!part.is_empty()).then(|| part.to_owned());
            options.labels.get_or_insert_default().extend(home.labels());
        }
    }

    /// Says where a folder's files are.
    pub(super) fn describe(&mut self, folder: &SharedFolder, home: &SharedFolder, uses: &Uses) {
        let path = &folder.path;
        if uses.is_empty() {
            return;
        }
        if home.volume != folder.volume || !self.users(&home.volume).is_empty() {
            let text = format!("{path} is shared: its files are in {}.", self.title(&home.volume));
            return self.report_shared(folder, home, text);
        }
        if path.starts_with('/') {
            let text = format!(
                "Boards can't keep files at {path}, so the volume {} takes its place, for all apps.",
                home.volume
            );
            self.report(Severity::Note, folder, text);
        }
        let is_written = self
            .services
            .iter()
            .flat_map(|service| mounts(&service.spec))
            .any(|mount| is_of(mount, &home.volume) && mount.read_only != Some(true));
        if !is_written && self.known.iter().all(|inner| folder.path_to(inner).is_none()) {
            let text = format!(
                "{path} is empty, and no service writes to it. Upload files to the volume {}, or deploy an app that writes there.",
                home.volume
            );
            self.report(Severity::Warning, folder, text);
        }
    }
}
