//! Making and opening repositories.

use crate::cipher::Cipher;
use crate::error::{Error, explain};
use crate::folder::Folder;
use crate::key_file;
use crate::kind::Kind;
use crate::place::{Place, Way};
use crate::progress::Report;
use crate::rest::Rest;
use crate::s3::S3;
use crate::sftp::Sftp;
use crate::storage::{Files, Storage};
use rustic_core::repofile::{ConfigFile, MasterKey};
use rustic_core::{
    ConfigOptions, Credentials, Id, KeyOptions, OpenStatus, Repository, RepositoryBackends,
    RepositoryOptions, RusticResult,
};
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;

/// Size of the files that hold the data, in bytes. About six of them are in memory while a backup is made.
pub(crate) const PACK_SIZE: u32 = 8 << 20;

/// A repository that is open.
pub struct Opened {
    pub(crate) repository: Repository<OpenStatus>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) cipher: Cipher,
    pub(crate) report: Report,
    /// Limits every wait for a lock.
    pub(crate) max_lock_wait: Duration,
}

impl Opened {
    fn new(repository: Repository<OpenStatus>, (storage, report): Prepared) -> Result<Self, Error> {
        let cipher = Cipher::new(&repository.key())?;
        storage.cache.unlock(&cipher);
        // In a repository that restic made, rustic would write packs of 32 MiB and more: too large for a board's memory and for a slow line.
        let config = ConfigFile {
            datapack_size: Some(PACK_SIZE),
            datapack_growfactor: Some(0),
            datapack_size_limit: Some(PACK_SIZE),
            treepack_size_limit: Some(PACK_SIZE),
            ..repository.config().clone()
        };
        storage.overlay.lock().config = Some(cipher.seal_json(&config)?.into());
        Ok(Self {
            repository,
            storage,
            cipher,
            report,
            max_lock_wait: Duration::MAX,
        })
    }

    /// The repository's ID.
    pub fn id(&self) -> String {
        self.repository.config().id.to_hex().to_string()
    }

    /// Keeps the small files of an old repository below `folder`, for later jobs.
    #[must_use]
    pub fn cached_in(self, folder: &std::path::Path) -> Self {
        self.storage.cache.keep_in(folder.join(self.id()));
        self
    }

    /// Another handle, for the calls of `rustic_core` that consume theirs or write packs. It derives no key, so it is cheap.
    pub(crate) fn reopen(&self) -> Result<Repository<OpenStatus>, Error> {
        let key = Credentials::Masterkey(self.repository.key());
        self.checked(unopened(&self.storage, &self.report)?.open(&key))
    }

    /// Converts an error of `rustic_core`.
    pub(crate) fn checked<T>(&self, result: RusticResult<T>) -> Result<T, Error> {
        result.map_err(|error| self.storage.failed(&error))
    }

    /// Writes an index file or a snapshot file.
    pub(crate) fn add_json(&self, kind: Kind, content: &impl Serialize) -> Result<Id, Error> {
        self.storage.add(kind, self.cipher.seal_json(content)?)
    }
}

/// Makes a repository at an empty place, which opens with `key`.
///
/// # Errors
/// [`Error::Exists`] if there is one, or [`Error::Storage`].
pub fn create(place: &Place, key: &str) -> Result<Opened, Error> {
    create_prepared(prepare(place, Report::default())?, key)
}

pub(crate) fn create_prepared((storage, report): Prepared, key: &str) -> Result<Opened, Error> {
    if !storage.list(Kind::Config)?.is_empty() {
        return Err(Error::Exists(storage.name.clone()));
    }
    let mut config = ConfigOptions::default().set_datapack_growfactor(0);
    config.set_datapack_size = PACK_SIZE.to_string().parse().ok();
    // The file `config` comes last, so an interruption leaves no repository that lacks its key.
    storage.create_folders()?;
    let master = MasterKey::new();
    storage.add(Kind::Key, key_file::seal(&master, key)?)?;
    let made =
        unopened(&storage, &report)?.init(&Credentials::Masterkey(master), &KeyOptions::default(), &config);
    Opened::new(made.map_err(|error| storage.failed(&error))?, (storage, report))
}

/// Opens a repository; `report` gets the progress of its work.
///
/// # Errors
/// [`Error::NoRepository`], [`Error::WrongKey`], [`Error::Newer`] or [`Error::Storage`].
pub fn open(place: &Place, key: &str, report: Report) -> Result<Opened, Error> {
    open_prepared(prepare(place, report)?, key)
}

pub(crate) fn open_prepared((storage, report): Prepared, key: &str) -> Result<Opened, Error> {
    let place = storage.name.clone();
    if storage.list(Kind::Config)?.is_empty() {
        return Err(Error::NoRepository(place));
    }
    storage.overlay.lock().has_config = true;
    match unopened(&storage, &report)?.open(&Credentials::password(key)) {
        Ok(repository) => Opened::new(repository, (storage, report)),
        Err(error) if error.is_incorrect_password() => Err(Error::WrongKey(place)),
        Err(error) if explain(&error).contains("Config version") => Err(Error::Newer(place)),
        Err(error) => Err(storage.failed(&error)),
    }
}

/// The files of a repository that is not open yet, and the receiver of its progress.
pub(crate) type Prepared = (Arc<Storage>, Report);

pub(crate) fn prepare(place: &Place, report: Report) -> Result<Prepared, Error> {
    let files = files(place).map_err(|error| Error::Storage {
        place: place.name.clone(),
        reason: error.to_string(),
    })?;
    Ok(prepare_files(files, &place.name, report))
}

/// The files of a place.
///
/// # Errors
/// If its address can't be used, or the cluster has no keys for it.
pub(crate) fn files(place: &Place) -> std::io::Result<Box<dyn Files>> {
    Ok(match &place.way {
        Way::Folder(folder) => Box::new(Folder::new(folder)),
        Way::Rest(url, socket) => Box::new(Rest::new(url, socket.as_deref())?),
        Way::S3(address) => Box::new(S3::new(address, &place.access)?),
        Way::Sftp(address) => Box::new(Sftp::new(address, &place.access)?),
    })
}

pub(crate) fn prepare_files(files: Box<dyn Files>, name: &str, report: Report) -> Prepared {
    (Arc::new(Storage::new(files, name)), report)
}

fn unopened(storage: &Arc<Storage>, report: &Report) -> Result<Repository<()>, Error> {
    let backends = RepositoryBackends::new(storage.clone(), None);
    // rustic's cache has no bound, and takes a block of the card for each small file.
    let options = RepositoryOptions::default().no_cache(true);
    Repository::new_with_progress(&options, &backends, report.clone()).map_err(|error| storage.failed(&error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::place::Access;
    use std::path::Path;

    fn at(folder: &Path) -> Place {
        Place {
            name: "/mnt/usb".to_owned(),
            way: Way::Folder(folder.to_owned()),
            access: Access::default(),
        }
    }

    fn refused(place: &Place, key: &str) -> Option<Error> {
        open(place, key, Report::default()).err()
    }

    #[test]
    fn a_repository_opens_with_its_key_alone() {
        let disk = tempfile::tempdir().unwrap();
        let folder = disk.path().join("backups");
        let (place, name) = (at(&folder), "/mnt/usb".to_owned());
        assert_eq!(refused(&place, "key"), Some(Error::NoRepository(name.clone())));
        create(&place, "key").unwrap();
        assert_eq!(create(&place, "key").err(), Some(Error::Exists(name.clone())));
        assert_eq!(refused(&place, "kay"), Some(Error::WrongKey(name.clone())));
        assert_eq!(refused(&place, "key"), None);
        // The disk is pulled out, and the folder where it was mounted is empty.
        std::fs::rename(&folder, disk.path().join("elsewhere")).unwrap();
        std::fs::create_dir(&folder).unwrap();
        assert_eq!(refused(&place, "key"), Some(Error::NoRepository(name)));
    }

    #[test]
    fn a_newer_format_is_left_alone() {
        let disk = tempfile::tempdir().unwrap();
        let place = at(disk.path());
        let config = ConfigFile {
            version: 3,
            ..ConfigFile::default()
        };
        let (storage, report) = prepare(&place, Report::default()).unwrap();
        storage.create_folders().unwrap();
        let (new, name) = (unopened(&storage, &report).unwrap(), place.name.clone());
        let key = Credentials::password("key");
        // Written, but it can't be used.
        assert!(
            new.init_with_config(&key, &KeyOptions::default(), config)
                .is_err()
        );
        assert_eq!(refused(&place, "key"), Some(Error::Newer(name)));
    }

    #[test]
    fn a_folder_with_other_files_stays_as_it_is() {
        let disk = tempfile::tempdir().unwrap();
        std::fs::write(disk.path().join("photo.jpg"), "x").unwrap();
        let refused = create(&at(disk.path()), "key").err().unwrap().to_string();
        assert!(refused.contains("photo.jpg: use an empty"), "{refused}");
        assert_eq!(std::fs::read_dir(disk.path()).unwrap().count(), 1);
    }
}
