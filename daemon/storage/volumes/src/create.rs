//! Making volumes.

use super::metadata::{self, Metadata};
use super::remove::{UNFINISHED, discard};
use super::{VolumeError, Volumes, anonymous_id, device};
use model::{ANONYMOUS, Labels, Timestamp, Volume};

/// A volume to be made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewVolume {
    /// Its name; made up if empty.
    pub name: String,
    /// Labels of the user's.
    pub labels: Option<Labels>,
    /// Options of the driver.
    pub options: Option<Labels>,
}

impl NewVolume {
    /// True unless the volume belongs to one container, which stays on the card, or has its files elsewhere.
    pub(crate) fn belongs_on_disk(&self) -> bool {
        let is_anonymous =
            self.name.is_empty() || self.labels.iter().any(|labels| labels.contains_key(ANONYMOUS));
        !is_anonymous && self.options.iter().all(Labels::is_empty)
    }
}

impl Volumes {
    /// Creates a volume, or returns the existing one of that name.
    ///
    /// # Errors
    /// [`VolumeError::Invalid`] in Docker's words, or [`VolumeError::Failed`].
    pub fn create(&self, new: NewVolume) -> Result<Volume, VolumeError> {
        if new.belongs_on_disk() {
            self.wait_for_new_home(&new.name);
        }
        let _lock = self.shared.lock.lock();
        self.create_locked(new)
    }

    /// Makes a volume for a caller that has the lock.
    pub(crate) fn create_locked(&self, mut new: NewVolume) -> Result<Volume, VolumeError> {
        if new.name.is_empty() {
            new.name = anonymous_id(&format!("{:?}", std::time::SystemTime::now()), "");
            let labels = new.labels.get_or_insert_default();
            labels.insert(ANONYMOUS.to_owned(), String::new());
        }
        let is_on_card = !new.belongs_on_disk() || self.share(&new.name).is_some();
        let disk = is_on_card.then_some(model::CARD);
        let name = new.name;
        let create = |text: String| VolumeError::Invalid(format!("create {name}: {text}"));
        model::check_volume_name(&name).map_err(create)?;
        if let Some(options) = &new.options {
            model::check_volume_options(options).map_err(create)?;
            device::read(options).map_err(create)?;
        }
        if self.is_replicated(&name) {
            return Err(create(
                "a replicated volume has this name: choose another name".to_owned(),
            ));
        }
        self.check_mark(&name);
        self.check_not_held(&name)?;
        let share = self.clear_for_share(&name)?;
        let failed = |error: std::io::Error| VolumeError::Failed(format!("create {name}: {error}"));
        if disk.is_none() && self.find(&name).is_none() {
            self.link_if_on_disk(&name).map_err(failed)?;
        }
        if let Some(there) = self.find(&name) {
            return Ok(there);
        }
        let mut metadata = Metadata {
            created_at: now(),
            labels: new.labels.filter(|labels| !labels.is_empty()),
            options: new.options.filter(|options| !options.is_empty()),
            ..Metadata::default()
        };
        if let Some(share) = &share {
            metadata = metadata.of_share(share);
        }
        let unfinished = self.home_on(disk)?.join(format!("{UNFINISHED}{name}"));
        let made = || -> std::io::Result<()> {
            std::fs::create_dir_all(&self.shared.volumes)?;
            discard(&unfinished)?;
            // Not the folders above: a disk may just have been unmounted.
            std::fs::create_dir(&unfinished)?;
            std::fs::create_dir(unfinished.join("_data"))?;
            atomicfile::write_json(&unfinished.join(metadata::FILE), &metadata)?;
            self.put_in_place(&unfinished, &name)
        };
        made().map_err(failed)?;
        tracing::info!(volume = %name, "volume created");
        self.publish("create", &name);
        self.shared.changed.notify_one();
        self.find(&name).ok_or(VolumeError::NotFound(name))
    }
}

/// Whole seconds, as Docker has it.
fn now() -> Timestamp {
    let now = Timestamp::now();
    Timestamp::from_second(now.as_second()).unwrap_or(now)
}
