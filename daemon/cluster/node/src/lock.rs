//! Autolock: a manager's keys are sealed on its disk, and a user supplies the unlock key after a restart.
//!
//! ```text
//! state/lock ──opened by── the unlock key (in the replicated store, and with the person)
//!    └─ opens state/seal.key (the store's seal) and state/tls/node.key (who this node is)
//! ```

use crate::command::failed;
use crate::credentials::Credentials;
use crate::node::changed;
use crate::statedir::copies;
use anyhow::Context as _;
use manager::Manager;
use model::LastMessage;
use model::errdefs::Error;
use pki::lock::{Lock, UnlockKey, is_locked};
use pki::{Identity, Sealer};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::block_in_place;

/// The delay after a failed write.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The refusal of a locked manager, in Docker's words.
pub const LOCKED: &str = "Swarm is encrypted and needs to be unlocked before it can be used. Please use \"docker swarm unlock\" to \
                          unlock it.";

fn file(state: &Path) -> PathBuf {
    state.join(copies::LOCK)
}

/// The file with the key that seals the store.
pub(crate) fn seal_file(state: &Path) -> PathBuf {
    state.join(copies::SEAL_KEY)
}

/// The key that seals the store, or a new one. One that is damaged is replaced by its copy. The copy is left alone: only the store can
/// tell whether a key without a checksum is whole.
///
/// # Errors
/// If the file can't be used, and there is no copy.
pub(crate) fn sealer(state: &Path, lock: Option<&Lock>) -> anyhow::Result<Sealer> {
    let loaded = copies::load(state, copies::SEAL_KEY, |dir| {
        Ok(Sealer::load(&seal_file(dir), lock)?)
    });
    match loaded? {
        Some(sealer) => Ok(sealer),
        None => Ok(Sealer::load_or_create(&seal_file(state), lock)?),
    }
}

/// The key in the copy of `seal.key`, if the two files differ.
pub(crate) fn other_sealer(state: &Path, lock: Option<&Lock>) -> Option<Sealer> {
    if !copies::differs(state, copies::SEAL_KEY) {
        return None;
    }
    Sealer::load(&seal_file(&copies::folder(state)), lock).ok()?
}

/// Seals the key of the store with another lock, and its copy as well.
fn reseal(state: &Path, from: Option<&Lock>, to: Option<&Lock>) -> anyhow::Result<()> {
    Sealer::rewrite(&seal_file(state), from, to).context("resealing the store's key")?;
    copies::renew(state, copies::SEAL_KEY)
}

/// True if the keys in the state folder are sealed. The copy answers for a file that is missing or can't be read.
pub(crate) fn locked(state: &Path) -> bool {
    [copies::SEAL_KEY, copies::NODE_KEY].iter().any(|name| {
        let path = state.join(name);
        let own = is_locked(&path).ok().filter(|_| path.exists());
        own.unwrap_or_else(|| is_locked(&copies::folder(state).join(name)).unwrap_or(false))
    })
}

/// Unseals the keys in the state folder, and switches to that identity.
///
/// # Errors
/// [`Error::Invalid`] if it is another key, [`Error::Internal`] if the files can't be used.
pub(crate) async fn open(state: &Path, credentials: &Credentials, key: &UnlockKey) -> Result<(), Error> {
    // Not by opening it: a wrong unlock key is no damage, and an earlier one must not open a stale copy.
    let verified = copies::load(state, copies::LOCK, |dir| Ok(atomicfile::read(&file(dir))?));
    verified.context("reading the lock file").map_err(failed)?;

    let lock = match Lock::open(&file(state), key) {
        Ok(Some(lock)) => lock,
        Err(pki::Error::Sealed) => {
            return Err(Error::Invalid(
                "swarm could not be unlocked: invalid key provided".to_owned(),
            ));
        }
        Ok(None) => return Err(Error::internal("the lock file is missing")),
        Err(error) => return Err(Error::internal(error)),
    };
    let identity = copies::load(state, copies::NODE_KEY, |dir| {
        Ok(Identity::load(dir, Some(&lock))?)
    });
    let identity = identity.map_err(failed)?;
    let identity = identity.ok_or_else(|| Error::internal("the node's key is missing"))?;
    credentials.set_lock(Some(lock));
    let shown = credentials.show(identity).await;
    shown.map_err(failed)?;
    tracing::info!("manager unlocked");
    Ok(())
}

/// Keeps this board's keys sealed as the cluster's settings say, while it is a manager.
pub(crate) async fn keep(
    state: &Path,
    credentials: &Credentials,
    mut managers: watch::Receiver<Option<Manager>>,
) -> Infallible {
    let mut done: Option<Option<UnlockKey>> = None;
    let mut last_error = LastMessage::default();
    loop {
        let store = managers
            .borrow_and_update()
            .as_ref()
            .map(|manager| manager.store().clone());
        let Some(store) = store else {
            changed(&mut managers).await;
            continue;
        };
        let mut views = store.watch();
        loop {
            let wanted = wanted(&views.borrow_and_update());
            let failed = match wanted {
                Some(wanted) if done.as_ref() != Some(&wanted) => {
                    match block_in_place(|| apply(state, credentials, wanted.as_ref())) {
                        Ok(()) => {
                            done = Some(wanted);
                            last_error.clear();
                            false
                        }
                        Err(error) => {
                            let error = format!("{error:#}");
                            if last_error.is_news(&error) {
                                tracing::warn!(
                                    error,
                                    "sealing or unsealing this manager's keys failed, retrying"
                                );
                            }
                            true
                        }
                    }
                }
                _ => false,
            };
            tokio::select! {
                changed = views.changed() => if changed.is_err() { break },
                changed = managers.changed() => if changed.is_ok() { break },
                () = tokio::time::sleep(RETRY_INTERVAL), if failed => {}
            }
        }
        // A store that is closing: the next manager, if any, comes a little later.
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The unlock key of the cluster; none while the store does not know its cluster yet.
fn wanted(view: &state::View) -> Option<Option<UnlockKey>> {
    let keys = view.cluster()?.keys.as_ref()?;
    let text = keys.unlock_key.as_ref();
    Some(text.and_then(|text| text.reveal().parse().ok()))
}

/// Seals or unseals the files as wanted. A power cut at any point leaves keys that are unsealed, or that the unlock key opens.
fn apply(state: &Path, credentials: &Credentials, wanted: Option<&UnlockKey>) -> anyhow::Result<()> {
    let Some(key) = wanted else {
        return off(state, credentials);
    };
    let lock = match credentials.lock() {
        Some(lock) => lock,
        // A lock file may exist from an attempt that a power cut interrupted.
        None => match Lock::open(&file(state), key) {
            Ok(Some(lock)) => lock,
            _ => {
                // A lock that could not be removed may still seal the node's key.
                off(state, credentials)?;
                Lock::generate()?
            }
        },
    };
    lock.save(&file(state), key)?;
    credentials.set_lock(Some(lock.clone()));
    copies::renew(state, copies::LOCK)?;
    reseal(state, Some(&lock), Some(&lock))?;
    credentials.save()?;
    tracing::info!("this manager's keys are sealed with the unlock key");
    Ok(())
}

/// Permanently unseals this board's keys: autolock is off, or the board is no longer a manager.
///
/// # Errors
/// If the disk can't be written.
pub(crate) fn off(state: &Path, credentials: &Credentials) -> anyhow::Result<()> {
    let (lock, saved) = (credentials.lock(), file(state));
    if lock.is_none() && !saved.try_exists().context("the lock")? {
        return Ok(());
    }
    if let Some(lock) = lock {
        reseal(state, Some(&lock), None)?;
        credentials.set_lock(None);
    }
    // Even if only the lock file is left: on the last attempt, a full card may have left the node's key or its copy sealed.
    credentials.save()?;
    atomicfile::remove(&file(&copies::folder(state))).context("removing the copy of the lock")?;
    atomicfile::remove(&saved).context("removing the lock")?;
    tracing::info!("this board's keys are no longer sealed with the unlock key");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connections::Connections;
    use pki::{Clock, Trust};
    use std::fs;
    use std::sync::Arc;

    fn credentials(state: &Path) -> Credentials {
        let identity = Identity::provisional("n1", Clock::system().now()).unwrap();
        let identity = watch::Sender::new(Arc::new(identity));
        let own = watch::Sender::default().subscribe();
        let connections = Connections::new(identity.subscribe(), Trust::default(), Clock::system(), own);
        Credentials::new(state.to_owned(), identity, Trust::default(), connections).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_manager_that_has_lost_its_sealed_files_is_unlocked_from_their_copies() {
        let folder = tempfile::tempdir().unwrap();
        let state = folder.path();
        let key = UnlockKey::generate().unwrap();
        sealer(state, None).unwrap();
        apply(state, &credentials(state), Some(&key)).unwrap();
        for name in [copies::LOCK, copies::SEAL_KEY, copies::NODE_KEY] {
            fs::remove_file(state.join(name)).unwrap();
        }

        assert!(locked(state));
        let restarted = credentials(state);
        open(state, &restarted, &key).await.unwrap();
        sealer(state, restarted.lock().as_ref()).unwrap();
        assert_eq!(crate::statedir::tests::repaired(state).len(), 3);
    }

    /// Without the lock, what is still sealed could never be opened again.
    #[test]
    fn the_lock_stays_until_the_card_has_taken_the_open_keys() {
        let folder = tempfile::tempdir().unwrap();
        let state = folder.path();
        let (credentials, key) = (credentials(state), UnlockKey::generate().unwrap());
        let copies = state.join("copies");
        sealer(state, None).unwrap();
        for keys in [state.join("tls"), copies.join("tls")] {
            apply(state, &credentials, Some(&key)).unwrap();
            assert!(locked(state) && locked(&copies));

            // Nothing can be written below a file, not even by root.
            let aside = state.join("aside");
            fs::rename(&keys, &aside).unwrap();
            fs::write(&keys, "").unwrap();
            for _ in 0..2 {
                assert!(apply(state, &credentials, None).is_err());
                assert!(file(state).exists());
            }
            // Managers are locked again meanwhile.
            let newer = UnlockKey::generate().unwrap();
            assert!(apply(state, &credentials, Some(&newer)).is_err());
            assert!(Lock::open(&file(state), &key).is_ok());
            fs::remove_file(&keys).unwrap();
            fs::rename(&aside, &keys).unwrap();
            apply(state, &credentials, None).unwrap();
            assert!(!locked(state) && !locked(&copies));
            assert!(!file(state).exists());
        }
    }
}
