//! Replicated volumes, as users create, change and remove them.

use super::{ClusterVolume, NewVolume, find, no_such_volume};
use crate::{Containers, Error};
use controlapi::Request;
use model::{ReplicatedVolumeSpec, Volume, VolumeDriver, VolumeId, VolumeUsage};

/// The driver of a new volume: the named one, else that of which its options are, else the cluster's usual one.
///
/// # Errors
/// 404 for an unknown driver.
fn driver(new: &NewVolume, usual: VolumeDriver) -> Result<VolumeDriver, Error> {
    if new.driver.is_empty() {
        // An anonymous volume belongs to the board that generates its name.
        return Ok(
            match new.name.is_empty() || new.options.as_ref().is_some_and(spec::has_local_options) {
                true => VolumeDriver::Local,
                false => usual,
            },
        );
    }
    let driver = &new.driver;
    VolumeDriver::parse(driver).ok_or_else(|| {
        Error::NotFound(format!(
            "error looking up volume plugin {driver}: plugin {driver:?} not found"
        ))
    })
}

/// The specification of a new volume, or of one that is created again.
fn specification(old: Option<&ReplicatedVolumeSpec>, new: &NewVolume) -> Result<ReplicatedVolumeSpec, Error> {
    let options = new.options.clone().unwrap_or_default();
    let labels = new.labels.clone().filter(|labels| !labels.is_empty());
    let read = match old {
        Some(old) => spec::changed_volume(old, labels, &options),
        None => spec::replicated_volume(&new.name, labels.unwrap_or_default(), options),
    };
    read.map_err(|error| Error::Invalid(format!("create {}: {error}", new.name)))
}

impl ClusterVolume {
    /// The room that the copies of a replicated volume take on cards, in bytes: its whole size, however little is in it.
    pub fn room_of_copies(&self) -> i64 {
        let state = self.replicated.as_ref();
        let room = state.map_or(0, |state| {
            let copies = u64::try_from(state.volume.copies.len()).unwrap_or_default();
            state.volume.spec.size.saturating_mul(copies)
        });
        i64::try_from(room).unwrap_or(i64::MAX)
    }

    /// A replicated volume with the room that it takes (`docker system df`).
    pub fn with_usage(mut self) -> Volume {
        let users = self.replicated.as_ref().map_or(0, |state| state.users);
        self.volume.usage_data = Some(VolumeUsage {
            size: self.room_of_copies(),
            ref_count: i64::try_from(users).unwrap_or(i64::MAX),
        });
        self.volume.status = None;
        self.volume
    }
}

impl Containers {
    /// Creates a replicated volume with this id, or changes the one of that name; none if a board's own volume is meant. `all` are the cluster's.
    ///
    /// # Errors
    /// 409 if a volume of another driver has the name, and the managers' reasons.
    pub(super) async fn create_replicated(
        &self,
        all: &[ClusterVolume],
        id: &VolumeId,
        new: &NewVolume,
    ) -> Result<Option<Volume>, Error> {
        let known = find(all, &new.name);
        let driver = match known {
            // Without a driver, the request refers to the existing volume.
            Some(known) if new.driver.is_empty() && known.replicated.is_none() => return Ok(None),
            Some(_) if new.driver.is_empty() => VolumeDriver::Replicated,
            _ => driver(new, self.cluster.usual_volume_driver().await)?,
        };
        match (driver, known) {
            (VolumeDriver::Local, Some(known)) if known.replicated.is_some() => {
                Err(Error::Conflict(format!(
                    "create {}: a replicated volume has this name: choose another name",
                    new.name
                )))
            }
            (VolumeDriver::Local, _) => Ok(None),
            (VolumeDriver::Replicated, Some(known)) => {
                let Some(state) = &known.replicated else {
                    return Err(Error::Conflict(format!(
                        "create {name}: board {} has a local volume of this name: choose another name, or convert that volume \
                         with its files (bramble volume replicate {name})",
                        known.board(),
                        name = new.name
                    )));
                };
                let spec = specification(Some(&state.volume.spec), new)?;
                if spec != state.volume.spec {
                    let update = Request::UpdateVolume(state.volume.id.clone(), spec);
                    self.cluster.submit(update).await?;
                }
                self.replicated_volume(&new.name).await.map(Some)
            }
            (VolumeDriver::Replicated, None) => {
                let create = Request::CreateVolume(id.clone(), specification(None, new)?);
                self.cluster.submit(create).await?;
                self.replicated_volume(&new.name).await.map(Some)
            }
        }
    }

    /// A replicated volume as clients see it.
    async fn replicated_volume(&self, name: &str) -> Result<Volume, Error> {
        let all = self.replicated_volumes().await;
        let found = all.into_iter().find(|one| one.name == name);
        Ok(found.ok_or_else(|| no_such_volume(name))?.shown())
    }

    /// All replicated volumes.
    pub async fn replicated_volumes(&self) -> Vec<ClusterVolume> {
        let all = self.cluster.replicated_volumes().await;
        if all.is_empty() {
            return Vec::new();
        }
        let members = self.cluster.members().await.unwrap_or_default();
        all.into_iter().map(|one| one.in_cluster(&members)).collect()
    }

    /// Goes on with the outdated copy of a replicated volume on a board, since the other one is lost. Only the leader does.
    ///
    /// # Errors
    /// 404 if there is no such copy, and the managers' reasons.
    pub async fn accept_outdated_copy(&self, name: &str, board: &str) -> Result<(), Error> {
        let id = self.replicated_id(name).await?;
        let request = Request::AcceptOutdatedCopy(id, board.to_owned());
        self.cluster.submit(request).await
    }

    /// Has a replicated volume go to a board, and the tasks that use it; without a board it stays where it is. Only the leader does.
    ///
    /// # Errors
    /// 404 if there is no such volume or board, and the managers' reasons.
    pub async fn move_replicated_volume(&self, name: &str, board: &str) -> Result<(), Error> {
        let id = self.replicated_id(name).await?;
        let request = Request::MoveVolume(id, board.to_owned());
        self.cluster.submit(request).await
    }

    async fn replicated_id(&self, name: &str) -> Result<VolumeId, Error> {
        let mut all = self.cluster.replicated_volumes().await.into_iter();
        let found = all.find(|one| one.volume.spec.name == name);
        Ok(found.ok_or_else(|| no_such_volume(name))?.volume.id)
    }

    /// Gives a replicated volume another name, while nobody uses it. Only the leader does.
    ///
    /// # Errors
    /// 404 if there is none, 409 if something mounts it, or the name is taken.
    pub async fn rename_replicated_volume(&self, old: &str, name: &str) -> Result<(), Error> {
        let all = self.volumes().await?;
        let found = find(&all, old).and_then(|one| one.replicated.as_ref());
        let found = found.ok_or_else(|| no_such_volume(old))?;
        // The managers refuse the name of another replicated one.
        if let Some(other) = find(&all, name).filter(|other| other.replicated.is_none()) {
            return Err(Error::Conflict(format!(
                "rename {old}: board {} has a local volume {name}",
                other.board()
            )));
        }
        let spec = ReplicatedVolumeSpec {
            name: name.to_owned(),
            ..found.volume.spec.clone()
        };
        let rename = Request::UpdateVolume(found.volume.id.clone(), spec);
        self.cluster.submit(rename).await
    }

    /// Removes a replicated volume. Only the leader does.
    ///
    /// # Errors
    /// 404 if there is none, 409 if something mounts it.
    pub async fn remove_replicated_volume(&self, name: &str) -> Result<(), Error> {
        let id = self.replicated_id(name).await?;
        self.cluster.submit(Request::RemoveVolume(id)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    #[test]
    fn options_tell_the_driver_where_none_is_named() {
        let found = |name: &str, option: &str| {
            let new = NewVolume {
                name: "db".to_owned(),
                driver: name.to_owned(),
                options: Some(Labels::from([(option.to_owned(), "x".to_owned())])),
                ..NewVolume::default()
            };
            driver(&new, VolumeDriver::Replicated).map_err(|error| error.to_string())
        };
        assert_eq!(found("", "size"), Ok(VolumeDriver::Replicated));
        assert_eq!(found("", "device"), Ok(VolumeDriver::Local));
        assert_eq!(found("local", "size"), Ok(VolumeDriver::Local));
        let unnamed = driver(&NewVolume::default(), VolumeDriver::Replicated);
        assert_eq!(unnamed, Ok(VolumeDriver::Local));
        assert!(
            found("rexray", "size")
                .unwrap_err()
                .contains("plugin \"rexray\" not found")
        );
    }
}
