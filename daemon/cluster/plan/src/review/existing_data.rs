//! The data that an app has before a change. It outlasts the app's services, and its versions too.

use super::{Proposal, Written};
use crate::apps::anonymous::mounts;
use management::AppImage;
use model::{Contents, FOLDER_LABEL, LocalCopy, Mount, Service, VolumeUser};
use spec::LabelOptions;
use std::collections::BTreeSet;

/// False of a folder, and of a template.
pub(super) fn is_plain_volume(source: &str) -> bool {
    !source.starts_with('/') && !source.contains("{{")
}

/// The volumes and folders that a service writes to, unless they are caches.
pub(super) fn data_of(service: &Service) -> BTreeSet<String> {
    match LabelOptions::checked(&service.spec.labels).volume_affinity {
        Some(false) => BTreeSet::new(),
        _ => spec::data_places(&service.spec).into_values().collect(),
    }
}

impl<'a> Proposal<'a> {
    /// True if the app is new, or was removed.
    pub(super) fn had_no_services(&self) -> bool {
        self.before
            .members_of(self.app)
            .all(|member| member.standalone.is_some())
    }

    pub(super) fn remembered_images(&self) -> &'a [AppImage] {
        self.before
            .app(self.app)
            .map(|app| app.images.as_slice())
            .unwrap_or_default()
    }

    fn copies(&self, source: &str) -> &'a [LocalCopy] {
        self.before
            .local_volume(source)
            .map(|volume| volume.copies.as_slice())
            .unwrap_or_default()
    }

    /// Whether the boards' lists have a volume; none if the lists can't tell.
    fn is_listed(&self, source: &str) -> Option<bool> {
        let is_away = self
            .copies(source)
            .iter()
            .any(|copy| self.reports.is_down(&copy.node));
        let listed = self.origin.listed_volumes.as_ref()?;
        (is_plain_volume(source) && !is_away).then(|| listed.contains_key(source))
    }

    /// False of a volume that was removed.
    pub(super) fn may_exist(&self, source: &str) -> bool {
        !is_plain_volume(source) || self.is_listed(source).unwrap_or_else(|| self.has_files(source))
    }

    pub(super) fn has_files(&self, source: &str) -> bool {
        if let Some(replicated) = self.before.volume_named(source) {
            return !replicated.is_new;
        }
        let inventories = self.reports.inventories.values();
        let mut reported = inventories.filter_map(|inventory| inventory.volumes.get(source));
        self.is_listed(source) != Some(false)
            && (self.copies(source).iter().any(LocalCopy::has_data)
                || reported.any(|entry| entry.contents == Contents::Files))
    }

    /// The services and containers that write to a volume. Those of a folder are looked for only in the app.
    pub(super) fn writers(&self, source: &str) -> Vec<&'a Service> {
        let mut all: Vec<&Service> = match source.starts_with('/') {
            true => self.before.members_of(self.app).collect(),
            false => self.before.users_of_volume(source).collect(),
        };
        all.retain(|service| data_of(service).contains(source));
        all
    }

    /// True if a volume or folder has files, and no service writes to it.
    pub(super) fn is_idle(&self, source: &str) -> bool {
        self.has_files(source)
            && self
                .writers(source)
                .iter()
                .all(|writer| writer.standalone.is_some())
    }

    /// True if a volume or folder has the files of a service that was removed. Folders that other apps have filled are meant to be shared.
    pub(super) fn is_left_behind(&self, source: &str) -> bool {
        let users = self.copies(source).iter().flat_map(|copy| &copy.users);
        let is_removed = |name: &str| {
            self.before.service_named(name).is_none()
                && (!self.is_shared_folder(source) || self.after.service_named(name).is_some())
        };
        let recorded = self.recorded.values().flat_map(|places| places.values());
        let remembered = self.remembered_images().iter().flat_map(|image| &image.data);
        self.is_idle(source)
            && (users.filter_map(VolumeUser::service).any(is_removed)
                || recorded.chain(remembered).any(|known| known == source))
    }

    /// The service whose data a written service takes over: its earlier state, or the service that had another name.
    pub(super) fn predecessor(&self, written: &Written<'a>) -> Option<&'a Service> {
        written.old.or_else(|| {
            let mut writers = data_of(written.new)
                .into_iter()
                .flat_map(|source| self.writers(&source));
            writers.find(|writer| self.after.service(&writer.id).is_none())
        })
    }

    /// True of a folder of a board, and of a volume that stands in for a folder outside a project. Earlier releases gave those no label.
    pub(super) fn is_shared_folder(&self, source: &str) -> bool {
        let has_label = |mount: &Mount| {
            let labels = mount
                .volume_options
                .as_ref()
                .and_then(|options| options.labels.as_ref());
            mount.source.as_deref() == Some(source)
                && labels.is_some_and(|labels| labels.contains_key(FOLDER_LABEL))
        };
        source.starts_with('/')
            || source.starts_with("folder_")
            || self.after.users_of_volume(source).flat_map(mounts).any(has_label)
    }
}
