//! State that the drivers of all copies share.

use crate::kept;
use crate::known::{self, Known, KnownCopies};
use exec::{VolumeLeader, VolumeMount, VolumeMounts, VolumeReports};
use fsutil::threads::run_blocking;
use model::{CopyState, GoneVolume, VolumeAssignment, VolumeId, VolumePeer, VolumeReport};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, watch};

/// The timeout for closing all copies at shutdown, which flushes pending writes to both cards.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// The message for a volume whose device may belong to another volume.
const UNKNOWN_DEVICES: &str =
    "this board lost its list of replicated volumes while some were open: restart the board";

/// The state of the list of copies on the card.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ListState {
    /// It has all copies.
    Known,
    /// It is lost.
    Lost,
    /// The list is lost, and the kernel has devices of unknown ownership. They are left alone until the board restarts.
    LostWithDevices,
}

pub(crate) struct Shared {
    /// The state folder.
    pub state: PathBuf,
    /// Its folder of copies, which also has their list.
    pub copies: PathBuf,
    /// The folder of volumes, where file systems are mounted.
    pub volumes: PathBuf,
    /// The reason why the board can't hold copies; none before that is known.
    pub missing: watch::Sender<Option<Option<String>>>,
    pub leader: Mutex<Option<Arc<dyn VolumeLeader>>>,
    pub reports: watch::Sender<VolumeReports>,
    pub mounts: watch::Sender<VolumeMounts>,
    pub known: AsyncMutex<KnownCopies>,
    /// True if the card has not taken the newest list of `known` copies yet.
    is_unsaved: AtomicBool,
    list: Mutex<ListState>,
    states: Mutex<BTreeMap<VolumeId, State>>,
    drivers: Mutex<BTreeMap<VolumeId, watch::Sender<DesiredCopy>>>,
}

/// A copy without a driver, and what is wanted of it.
pub(crate) type DriverArguments = (VolumeId, Known, watch::Receiver<DesiredCopy>);

/// The managers' order for a copy.
#[derive(Clone, Debug)]
pub(crate) enum DesiredCopy {
    /// The last list of a leader has it.
    Keep {
        assignment: Arc<VolumeAssignment>,
        /// True if most managers have confirmed that this one leads.
        confirmed: bool,
    },
    /// The last list of a leader does not have it, since it was removed, or is on other boards. None if that leader does not know the volume.
    LeftOut(Option<Arc<GoneVolume>>),
    /// The board is being switched off.
    Off,
}

/// The published state of a copy.
struct State {
    name: String,
    /// Its device's.
    number: u16,
    mount: VolumeMount,
    /// None before its driver has looked at it.
    report: Option<VolumeReport>,
    /// False if the last confirmed list does not have it, nor any since.
    wanted: bool,
}

impl Shared {
    pub fn new(state: &std::path::Path, known: KnownCopies) -> Self {
        Self::with_list(state, known, ListState::Known)
    }

    /// The same for a board that has lost the list of its copies. `has_devices`: the kernel has some of them.
    pub fn without_list(state: &std::path::Path, has_devices: bool) -> Self {
        let list = match has_devices {
            true => ListState::LostWithDevices,
            false => ListState::Lost,
        };
        Self::with_list(state, KnownCopies::new(), list)
    }

    fn with_list(state: &std::path::Path, known: KnownCopies, list: ListState) -> Self {
        let volumes = state.join("volumes");
        let states = known.iter().map(|(id, known)| {
            let mount = match crate::file_system::is_mounted(&volumes.join(&known.name), known.number) {
                Ok(true) => VolumeMount::Mounted,
                _ => waiting(&known.name),
            };
            (id.clone(), State::new(known, mount))
        });
        let shared = Self {
            state: state.to_owned(),
            copies: state.join(crate::place::FOLDER),
            missing: watch::Sender::default(),
            leader: Mutex::default(),
            reports: watch::Sender::default(),
            mounts: watch::Sender::default(),
            states: Mutex::new(states.collect()),
            known: AsyncMutex::new(known),
            is_unsaved: AtomicBool::default(),
            list: Mutex::new(list),
            drivers: Mutex::default(),
            volumes,
        };
        shared.publish_all();
        shared
    }

    pub fn leader(&self) -> Option<Arc<dyn VolumeLeader>> {
        self.leader.lock().clone()
    }

    /// The other copies that the leader has assigned, but for those that are connected and in step.
    pub fn awaited_peers(&self) -> Vec<VolumePeer> {
        let reports = self.reports.borrow().reports.clone();
        let is_awaited = |id: &VolumeId| {
            reports
                .iter()
                .any(|report| report.id == *id && !report.peer_in_step)
        };
        let peer = |(id, driver): (&VolumeId, &watch::Sender<DesiredCopy>)| match &*driver.borrow() {
            DesiredCopy::Keep { assignment, .. } if is_awaited(id) => assignment.peer.clone(),
            _ => None,
        };
        self.drivers.lock().iter().filter_map(peer).collect()
    }

    /// Applies a leader's list. An unconfirmed list removes nothing, and is ignored where it is older than the current state. `gone`
    /// lists the volumes of which the board no longer holds a copy. Returns the copies without a driver, for which the caller must
    /// start one.
    pub async fn assign(
        &self,
        volumes: Vec<VolumeAssignment>,
        gone: &[GoneVolume],
        confirmed: bool,
    ) -> Vec<DriverArguments> {
        let mut known = self.known.lock().await;
        let before = known.clone();
        for volume in &volumes {
            let (name, number) = (volume.name.clone(), volume.number);
            known.insert(volume.id.clone(), Known { name, number });
        }
        self.update_list(&known, *known != before, confirmed).await;
        {
            let mut states = self.states.lock();
            for (id, known) in known.iter() {
                let state = states
                    .entry(id.clone())
                    .or_insert_with(|| State::new(known, waiting(&known.name)));
                // It is renamed only while no board has it open.
                state.name.clone_from(&known.name);
                state.wanted = volumes.iter().any(|volume| volume.id == *id) || state.wanted && !confirmed;
            }
        }
        self.publish_all();
        if *self.list.lock() == ListState::LostWithDevices {
            for volume in &volumes {
                self.hold_up(&volume.id, UNKNOWN_DEVICES);
            }
            return Vec::new();
        }
        let left_out = known.keys().filter(|_| confirmed);
        let left_out = left_out.map(|id| {
            let gone = gone.iter().find(|gone| gone.id == *id);
            (id.clone(), DesiredCopy::LeftOut(gone.cloned().map(Arc::new)))
        });
        let mut wanted: BTreeMap<VolumeId, DesiredCopy> = left_out.collect();
        for volume in volumes {
            let (id, assignment) = (volume.id.clone(), Arc::new(volume));
            let keep = DesiredCopy::Keep {
                assignment,
                confirmed,
            };
            wanted.insert(id, keep);
        }
        let undriven = wanted.into_iter().filter_map(|(id, wanted)| {
            let known = known.get(&id)?;
            let wanted = self.pass_on(&id, wanted, confirmed)?;
            Some((id, known.clone(), wanted))
        });
        undriven.collect()
    }

    /// Writes the list of copies if that has changed, and a lost one anew.
    async fn update_list(&self, known: &KnownCopies, has_changed: bool, confirmed: bool) {
        let state = *self.list.lock();
        match state {
            ListState::Known if has_changed => {}
            // An unconfirmed list may be incomplete, and would be taken as complete at the next start.
            ListState::Lost if confirmed => {
                let (copies, listed) = (self.copies.clone(), known.clone());
                let is_listed = move |id: &str| listed.keys().any(|known| known.as_str() == id);
                let _ = run_blocking(move || kept::keep_others(&copies, is_listed)).await;
            }
            _ => return,
        }
        self.save(known).await;
        *self.list.lock() = ListState::Known;
    }

    /// Tells a copy's driver what is wanted of it, or the driver to come.
    fn pass_on(
        &self,
        id: &VolumeId,
        new: DesiredCopy,
        confirmed: bool,
    ) -> Option<watch::Receiver<DesiredCopy>> {
        let mut drivers = self.drivers.lock();
        if let Some(sender) = drivers.get(id) {
            sender.send_if_modified(|old| {
                let news = is_news(old, &new, confirmed);
                if news {
                    *old = new;
                }
                news
            });
            return None;
        }
        let (sender, wanted) = watch::channel(new);
        drivers.insert(id.clone(), sender);
        Some(wanted)
    }

    /// The names of the volumes whose only up-to-date copy is on this board.
    pub fn only_copies(&self) -> Vec<String> {
        let drivers = self.drivers.lock();
        let only = drivers.values().filter_map(|wanted| match &*wanted.borrow() {
            DesiredCopy::Keep { assignment, .. } if is_only(assignment) => Some(assignment.name.clone()),
            _ => None,
        });
        only.collect()
    }

    /// Has all drivers close their copies for good, and waits for them.
    pub async fn switch_off(&self) {
        let drivers = std::mem::take(&mut *self.drivers.lock());
        for wanted in drivers.values() {
            wanted.send_replace(DesiredCopy::Off);
        }
        let closed = async {
            for wanted in drivers.values() {
                wanted.closed().await;
            }
        };
        if tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
            tracing::warn!("some replicated volumes could not be closed");
        }
    }

    async fn save(&self, known: &KnownCopies) {
        let (folder, known) = (self.copies.clone(), known.clone());
        let saved = run_blocking(move || known::write(&folder, &known)).await;
        let is_unsaved = !matches!(saved, Ok(Ok(())));
        let was_unsaved = self.is_unsaved.swap(is_unsaved, Ordering::Relaxed);
        if let Ok(Err(error)) = saved
            && !was_unsaved
        {
            tracing::error!(%error, "saving the list of replicated volumes failed, retrying");
        }
    }

    /// Retries saving the list of copies, for example after the card was full. Otherwise, after a power cut, containers would get empty
    /// local volumes in place of the unlisted copies.
    pub async fn save_again(&self) {
        let known = self.known.lock().await;
        if self.is_unsaved.load(Ordering::Relaxed) {
            self.save(&known).await;
        }
    }

    /// Forgets a copy whose files are gone; false if it is wanted again.
    pub async fn forget(&self, id: &VolumeId, wanted: &watch::Receiver<DesiredCopy>) -> bool {
        let mut known = self.known.lock().await;
        if matches!(*wanted.borrow(), DesiredCopy::Keep { .. }) {
            return false;
        }
        self.drivers.lock().remove(id);
        self.states.lock().remove(id);
        known.remove(id);
        self.save(&known).await;
        self.publish_all();
        true
    }

    /// True if a removed volume had the device of this number, and may have it still.
    pub fn is_device_left(&self, id: &VolumeId, number: u16) -> bool {
        let states = self.states.lock();
        let mut others = states.iter().filter(|(other, _)| *other != id);
        others.any(|(_, other)| other.number == number && !other.wanted)
    }

    /// Has containers wait for a volume of the last list, for this reason.
    pub fn hold_up(&self, id: &VolumeId, reason: &str) {
        if let Some(state) = self.states.lock().get_mut(id).filter(|state| state.wanted) {
            state.mount = VolumeMount::Waiting(format!("waiting for volume {}: {reason}", state.name));
        }
        self.publish_all();
    }

    pub fn publish(&self, id: &VolumeId, mount: VolumeMount, report: VolumeReport) {
        if let Some(state) = self.states.lock().get_mut(id) {
            state.mount = mount;
            state.report = Some(report);
        }
        self.publish_all();
    }

    fn publish_all(&self) {
        let is_partial = *self.list.lock() != ListState::Known;
        let states = self.states.lock();
        let reports: Vec<VolumeReport> = states
            .values()
            .filter(|state| state.wanted)
            .filter_map(|state| state.report.clone())
            .collect();
        // A removed volume's name is free as soon as it is unmounted. A new volume of that name takes precedence.
        let left = states
            .values()
            .filter(|state| !state.wanted && state.mount == VolumeMount::Mounted);
        let known = left
            .chain(states.values().filter(|state| state.wanted))
            .map(|state| (state.name.clone(), state.mount.clone()));
        let ids = states
            .iter()
            .filter(|(_, state)| state.wanted && state.mount == VolumeMount::Mounted)
            .map(|(id, state)| (state.name.clone(), id.clone()));
        let mounts = VolumeMounts {
            ids: ids.collect(),
            is_partial,
            ..known.collect()
        };
        self.mounts.send_if_modified(|old| replace(old, mounts));
        self.reports
            .send_if_modified(|old| replace(&mut old.reports, reports));
    }
}

impl State {
    fn new(known: &Known, mount: VolumeMount) -> Self {
        Self {
            name: known.name.clone(),
            number: known.number,
            mount,
            report: None,
            wanted: true,
        }
    }
}

fn is_only(want: &VolumeAssignment) -> bool {
    let peer = want.peer.as_ref().map(|peer| peer.state);
    want.state == CopyState::InStep && !want.is_new && peer != Some(CopyState::InStep)
}

fn waiting(name: &str) -> VolumeMount {
    VolumeMount::Waiting(format!(
        "waiting for volume {name}: no manager has confirmed yet that this board may open it"
    ))
}

fn replace<T: PartialEq>(old: &mut T, new: T) -> bool {
    let news = *old != new;
    *old = new;
    news
}

/// True if a list changes a copy's desired state. An unconfirmed leader may have been deposed. A confirmed one counts even with lower
/// numbers, as its managers were restored to an earlier state.
fn is_news(old: &DesiredCopy, new: &DesiredCopy, confirmed: bool) -> bool {
    match (old, new) {
        (
            DesiredCopy::Keep {
                assignment: old,
                confirmed: was_confirmed,
            },
            DesiredCopy::Keep { assignment: new, .. },
        ) => {
            let is_later = (new.epoch, new.generation) >= (old.epoch, old.generation);
            (confirmed || is_later) && old != new || confirmed && !was_confirmed
        }
        (DesiredCopy::LeftOut(old), DesiredCopy::LeftOut(new)) => old != new,
        (DesiredCopy::Off, _) => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumePeer;

    #[test]
    fn an_earlier_state_of_the_managers_counts_once_it_is_confirmed() {
        let keep = |epoch, generation, confirmed| {
            let assignment = VolumeAssignment {
                epoch,
                generation,
                ..VolumeAssignment::default()
            };
            DesiredCopy::Keep {
                assignment: Arc::new(assignment),
                confirmed,
            }
        };
        let before = keep(7, 3, true);
        assert!(is_news(&before, &keep(7, 4, false), false));
        assert!(!is_news(&before, &keep(6, 9, false), false));
        assert!(is_news(&before, &keep(6, 9, true), true));
        assert!(!is_news(&before, &before, true));
        // The next session begins.
        assert!(!is_news(&before, &keep(7, 3, false), false));
        assert!(is_news(&keep(7, 3, false), &before, true));
    }

    #[tokio::test]
    async fn a_list_that_is_not_confirmed_takes_no_copy_away() {
        let (id, state) = (VolumeId::from("v"), tempfile::tempdir().unwrap());
        let known = Known {
            name: "db".to_owned(),
            number: 1,
        };
        let shared = Shared::new(state.path(), [(id.clone(), known)].into());
        shared.assign(Vec::new(), &[], false).await;
        assert!(shared.states.lock()[&id].wanted && shared.drivers.lock().is_empty());
        shared.assign(Vec::new(), &[], true).await;
        assert!(!shared.states.lock()[&id].wanted);
        let is_gone = || match &*shared.drivers.lock()[&id].borrow() {
            DesiredCopy::LeftOut(gone) => gone.is_some(),
            _ => panic!("it is not in the list"),
        };
        assert!(!is_gone(), "its managers may be those of an earlier day");
        let gone = GoneVolume {
            id: id.clone(),
            ..GoneVolume::default()
        };
        shared.assign(Vec::new(), &[gone], true).await;
        assert!(is_gone());
    }

    #[tokio::test]
    async fn a_lost_list_is_written_again_when_it_is_confirmed_and_no_device_is_left_from_before() {
        let state = tempfile::tempdir().unwrap();
        let volume = || VolumeAssignment {
            id: "v".into(),
            name: "db".to_owned(),
            number: 1,
            ..VolumeAssignment::default()
        };
        let file = state.path().join("replicated/volumes.json");
        let shared = Shared::without_list(state.path(), true);
        assert!(shared.assign(vec![volume()], &[], true).await.is_empty());
        let told = shared.mounts.borrow().known["db"].clone();
        assert!(matches!(told, VolumeMount::Waiting(reason) if reason.ends_with("restart the board")));
        assert!(!file.exists());

        // Another board has got this copy meanwhile.
        let other = file.with_file_name("o".repeat(25));
        std::fs::create_dir_all(&other).unwrap();
        let shared = Shared::without_list(state.path(), false);
        assert_eq!(shared.assign(vec![volume()], &[], false).await.len(), 1);
        assert!(!file.exists() && other.exists() && shared.mounts.borrow().is_partial);
        shared.assign(vec![volume()], &[], true).await;
        assert!(file.exists() && !other.exists() && !shared.mounts.borrow().is_partial);
        assert_eq!(kept::list(&shared.copies).len(), 1);
    }

    #[tokio::test]
    async fn a_list_that_the_card_did_not_take_is_written_later() {
        let state = tempfile::tempdir().unwrap();
        let shared = Shared::new(state.path(), KnownCopies::new());
        // Nothing can be written below a file, not even by root.
        std::fs::write(&shared.copies, "").unwrap();
        let volume = VolumeAssignment {
            id: "v".into(),
            name: "db".to_owned(),
            ..VolumeAssignment::default()
        };
        shared.assign(vec![volume], &[], true).await;
        shared.save_again().await;
        std::fs::remove_file(&shared.copies).unwrap();
        shared.save_again().await;
        let written = known::read(&shared.copies).unwrap();
        assert_eq!(written[&VolumeId::from("v")].name, "db");
        // Once is enough.
        std::fs::remove_dir_all(&shared.copies).unwrap();
        shared.save_again().await;
        assert!(!shared.copies.exists());
    }

    #[test]
    fn no_container_starts_with_a_volume_that_is_being_closed() {
        let (id, state) = (VolumeId::from("v"), tempfile::tempdir().unwrap());
        let known = Known {
            name: "db".to_owned(),
            number: 1,
        };
        let shared = Shared::new(state.path(), [(id.clone(), known)].into());
        shared.publish(&id, VolumeMount::Mounted, VolumeReport::default());
        assert_eq!(shared.mounts.borrow().known["db"], VolumeMount::Mounted);
        shared.hold_up(&id, "it is being closed");
        let waiting = VolumeMount::Waiting("waiting for volume db: it is being closed".to_owned());
        assert_eq!(shared.mounts.borrow().known["db"], waiting);
    }

    #[test]
    fn a_copy_is_the_only_one_unless_another_has_everything() {
        let is_only = |state, peer: Option<CopyState>| {
            let peer = peer.map(|state| VolumePeer {
                node: "b".into(),
                address: "10.0.0.2:61001".parse().unwrap(),
                state,
                incarnation: 0,
            });
            is_only(&VolumeAssignment {
                state,
                peer,
                ..VolumeAssignment::default()
            })
        };
        assert!(is_only(CopyState::InStep, None));
        assert!(is_only(CopyState::InStep, Some(CopyState::Outdated)));
        assert!(!is_only(CopyState::InStep, Some(CopyState::InStep)));
        assert!(!is_only(CopyState::Outdated, Some(CopyState::InStep)));
    }

    #[test]
    fn a_new_volume_waits_for_a_removed_one_of_its_name_or_number() {
        let known = |number| Known {
            name: "db".to_owned(),
            number,
        };
        let state = tempfile::tempdir().unwrap();
        let shared = Shared::new(state.path(), KnownCopies::new());
        let mut states = shared.states.lock();
        // In the order of their ids, the removed one comes last.
        states.insert("a".into(), State::new(&known(1), waiting("db")));
        let mut removed = State::new(&known(2), VolumeMount::Mounted);
        removed.wanted = false;
        states.insert("b".into(), removed);
        drop(states);
        shared.publish_all();
        assert_eq!(shared.mounts.borrow().known["db"], waiting("db"));
        assert!(shared.is_device_left(&"a".into(), 2));
        assert!(!shared.is_device_left(&"a".into(), 1));
        assert!(!shared.is_device_left(&"b".into(), 2));
    }
}
