//! A lab's name has one owner on a machine: namespaces and control groups are named by it, so a suite that runs from two
//! checkouts at once would take its own boards away.

use std::{
    fs::{self, File, TryLockError},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};

use crate::{clock::wait_for, paths::Name};

/// The longest suite takes two minutes on a busy machine, and several may be waiting.
const TIMEOUT: Duration = Duration::from_secs(900);

/// The name is ours until this is dropped, or this process ends however it does.
#[derive(Debug)]
pub struct Claim {
    /// Locked.
    _file: File,
    path: PathBuf,
}

impl Claim {
    /// Waits until the name is free, and prints that it waits.
    ///
    /// # Errors
    /// When another run has the name for a quarter of an hour, or its file can't be locked.
    pub fn take(name: &Name) -> Result<Self> {
        Self::take_at(name, &file_of(name))
    }

    fn take_at(name: &Name, path: &Path) -> Result<Self> {
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
        }
        let mut announced = false;
        wait_for(
            &format!("the lab {name} of somebody else to end"),
            TIMEOUT,
            || {
                let file = File::create(path).with_context(|| format!("cannot make {}", path.display()))?;
                match file.try_lock() {
                    Ok(()) => {}
                    Err(TryLockError::WouldBlock) => {
                        if !announced {
                            eprintln!("another run has a lab {name}: waiting for its end");
                            announced = true;
                        }
                        return Ok(None);
                    }
                    Err(TryLockError::Error(error)) => return Err(error.into()),
                }
                Ok(Claim::of(file, path.to_owned()))
            },
        )
    }

    /// The last owner may have removed the file between its being opened and locked: then the lock is on nothing.
    fn of(locked: File, path: PathBuf) -> Option<Self> {
        let ours = locked.metadata().ok()?.ino();
        let there = fs::metadata(&path).ok()?.ino();
        (ours == there).then_some(Claim { _file: locked, path })
    }
}

/// Removes what an owner left that was killed, unless somebody has the name again.
pub(crate) fn tidy(name: &Name) {
    let path = file_of(name);
    let Ok(file) = File::open(&path) else { return };
    if file.try_lock().is_ok() {
        drop(Claim::of(file, path));
    }
}

fn file_of(name: &Name) -> PathBuf {
    PathBuf::from(format!("/run/lock/bramble-lab-{name}"))
}

impl Drop for Claim {
    fn drop(&mut self) {
        // It is still locked, so no other run has the name. A file that stays does no harm.
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_waits_until_the_first_has_ended() {
        let name: Name = "claim-test".parse().unwrap();
        let path = std::env::temp_dir().join(format!("lab-claim-{}", std::process::id()));
        let first = Claim::take_at(&name, &path).unwrap();
        let (tell, announced) = std::sync::mpsc::channel();
        let second = std::thread::spawn({
            let path = path.clone();
            move || {
                let claim = Claim::take_at(&name, &path).unwrap();
                tell.send(()).unwrap();
                claim
            }
        });
        assert!(announced.recv_timeout(Duration::from_millis(200)).is_err());
        drop(first);
        announced.recv_timeout(Duration::from_secs(10)).unwrap();
        let claim = second.join().unwrap();
        assert!(path.exists());
        drop(claim);
        assert!(!path.exists());
    }
}
