//! What an owner may expect of every change of the app:
//!
//! - no task of a new image runs on data that was not saved first, unless the owner was told;
//! - a change that fails before its rollout leaves the previous services and images;
//! - after a failed update, the offered restore has the data from just before that update;
//! - the app is never more exposed than an administrator has agreed to, and what was closed stays closed.
//!
//! The oracle reads labels, running tasks and the repository. It shares no rule with the review.

use super::{APP, Home, VOLUMES, image_of};
use management::{OperationSpec, OperationState, Phase};
use model::*;
use state::View;
use std::collections::{BTreeMap, BTreeSet};

pub const REACH: &str = "bramble.reach";
pub const SIGN_IN: &str = "bramble.sign_in";

/// The people who get through the app's route.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exposure {
    #[default]
    Lan,
    InternetWithSignIn,
    Internet,
}

impl Exposure {
    pub fn of(view: &View) -> Self {
        let all = view.members_of(APP).map(|service| {
            match [REACH, SIGN_IN].map(|label| service.spec.labels.contains_key(label)) {
                [false, _] => Self::Lan,
                [true, true] => Self::InternetWithSignIn,
                [true, false] => Self::Internet,
            }
        });
        all.max().unwrap_or_default()
    }
}

/// The user's side of a request that the leader has accepted.
pub struct Consent {
    pub skips_backup: bool,
    /// The services of which the user was warned that their images get no backup.
    pub unsaved: Vec<String>,
    /// True if an administrator was told of an opening, and has gone on.
    pub to_opening: bool,
}

/// An update that began while no other update was open.
struct FirstUpdate {
    id: OperationId,
    has_rolled_out: bool,
    /// True if the update had all the data to save, and no earlier release had damaged that data.
    has_sound_data: bool,
}

/// Times are numbers of snapshots in the repository.
#[derive(Default)]
pub struct Oracle {
    /// All images that a spec has named.
    known: BTreeSet<String>,
    /// The images that need a backup, each with that backup's earliest time.
    due: BTreeMap<String, usize>,
    /// The last time without an open update. A change that joins an update shares its backup.
    calm_at: usize,
    /// The services' images at that time.
    calm_images: BTreeMap<String, String>,
    open: BTreeMap<OperationId, Phase>,
    first: Option<FirstUpdate>,
    /// The earliest time of the snapshots that the cluster has to offer.
    owed_since: Option<usize>,
    restored: usize,
    agreed: Exposure,
}

fn images(view: &View) -> BTreeMap<String, String> {
    let all = view.members_of(APP);
    all.map(|one| (one.spec.name.clone(), one.spec.image().to_owned()))
        .collect()
}

fn mounts_all_data(view: &View) -> bool {
    VOLUMES
        .iter()
        .all(|name| view.users_of_volume(name).next().is_some())
}

impl Home {
    /// From now on, the oracle judges each second.
    pub fn start_oracle(&mut self) {
        self.oracle = Some(Oracle {
            known: images(&self.simulated.view).into_values().collect(),
            ..Oracle::default()
        });
        self.judge(None);
    }

    /// `request`: the store before a request that has just been committed, and the user's consent.
    pub fn judge(&mut self, request: Option<(&View, Consent)>) {
        let Some(mut oracle) = self.oracle.take() else {
            return;
        };
        let view = &self.simulated.view;
        for image in images(view).into_values() {
            if oracle.known.insert(image.clone()) {
                oracle.due.insert(image, oracle.calm_at);
            }
        }
        if let Some((before, consent)) = request {
            oracle.note_request(before, view, &consent);
        }
        let (exposure, agreed) = (Exposure::of(view), oracle.agreed);
        assert!(
            exposure <= agreed,
            "the app is open to {exposure:?}, but an administrator has only agreed to {agreed:?}"
        );
        oracle.agreed = exposure;
        oracle.check_backups(self);
        oracle.follow_updates(self);
        if oracle.open.is_empty() {
            oracle.check_offer(self);
            (oracle.calm_at, oracle.calm_images) = (self.snapshots.len(), images(view));
        }
        self.oracle = Some(oracle);
    }

    pub fn is_updating(&self) -> bool {
        self.oracle.as_ref().is_some_and(|oracle| !oracle.open.is_empty())
    }

    /// Carries out the restore that a failed update owes, if there is one.
    pub fn check_owed_restore(&mut self) {
        if self
            .oracle
            .as_ref()
            .is_some_and(|oracle| oracle.owed_since.is_some())
            && !self.migrated.is_empty()
            && self.simulated.view.members_of(APP).next().is_some()
        {
            println!("  the owner takes the offered restore");
            self.restored.clear();
            self.carry_out(&self.offered_restore()).unwrap();
            assert!(
                self.restored.iter().all(|one| !one.is_migrated),
                "the restore has brought migrated data back"
            );
            self.check_one_moment();
        }
    }
}

impl Oracle {
    fn note_request(&mut self, before: &View, after: &View, consent: &Consent) {
        for (service, image) in images(after) {
            let was_in_use = before.members_of(APP).any(|one| one.spec.image() == image)
                || before
                    .tasks()
                    .any(|task| !task.status.state.is_final() && image_of(task) == image);
            if consent.skips_backup || consent.unsaved.contains(&service) {
                self.due.remove(&image);
            } else if !was_in_use && self.open.is_empty() && mounts_all_data(before) {
                // An earlier release is new to the data of its successor.
                self.due.insert(image, self.calm_at);
            }
        }
        if consent.to_opening {
            self.agreed = Exposure::of(after);
        }
    }

    fn check_backups(&self, home: &Home) {
        let is_own = |task: &&Task| task.origin.service_name.starts_with(APP);
        for task in home.running_tasks().filter(is_own) {
            let Some(&since) = self.due.get(image_of(task)) else {
                continue;
            };
            // Every program reaches the database.
            for volume in VOLUMES
                .into_iter()
                .filter(|name| *name == "rows" || task.spec.mounts_volume(name))
            {
                let last = home
                    .listing
                    .iter()
                    .rfind(|one| one.path.ends_with(volume) && !one.incomplete);
                assert!(
                    last.is_some_and(|one| one.id.parse::<usize>().unwrap() >= since),
                    "{} runs {}, but {volume} was not saved first, and the owner was not told: {:#?}",
                    task.name(),
                    image_of(task),
                    home.last_reasons()
                );
            }
        }
    }

    fn follow_updates(&mut self, home: &Home) {
        let (view, was_open) = (&home.simulated.view, std::mem::take(&mut self.open));
        for update in view
            .operations()
            .filter(|one| matches!(one.spec, OperationSpec::UpdateApp(_)))
        {
            let (id, status) = (&update.id, &update.status);
            let tell = |news: String| {
                println!(
                    "  {}s: {} ({:.4}): {news}",
                    home.seconds(),
                    update.title,
                    id.as_str()
                )
            };
            if !status.state.has_ended() {
                self.open.insert(id.clone(), status.phase);
                if was_open.get(id) != Some(&status.phase) {
                    tell(format!("{:?}", status.phase));
                }
            } else if was_open.contains_key(id) {
                tell(format!(
                    "{} {}",
                    status.state,
                    status.error.as_deref().unwrap_or_default()
                ));
                if status.state == OperationState::Done {
                    self.owed_since = None;
                }
            }
        }
        if was_open.is_empty() {
            self.first = self.open.keys().next().map(|id| FirstUpdate {
                id: id.clone(),
                has_rolled_out: false,
                has_sound_data: true,
            });
        }
        // The owner has chosen other data, or has removed the data.
        let is_gone = |name: &&str| view.local_volume(name).is_none() && view.volume_named(name).is_none();
        self.first.take_if(|_| view.members_of(APP).next().is_none());
        if self.restored != home.restored.len() || VOLUMES.iter().any(is_gone) {
            (self.first, self.owed_since, self.restored) = (None, None, home.restored.len());
        }
        if let Some(first) = self.first.take() {
            self.first = self.follow_first(home, first);
        }
    }

    /// None once the update has ended.
    fn follow_first(&mut self, home: &Home, mut first: FirstUpdate) -> Option<FirstUpdate> {
        let view = &home.simulated.view;
        let update = view.operation(&first.id)?;
        if !first.has_rolled_out {
            first.has_sound_data &= home.migrated.is_empty()
                && home.offer().is_none()
                && mounts_all_data(view)
                && matches!(&update.spec, OperationSpec::UpdateApp(spec) if !spec.skips_backup);
            first.has_rolled_out = matches!(update.status.phase, Phase::Watching | Phase::RollingBack);
        }
        if update.status.state == OperationState::Failed {
            if first.has_rolled_out && first.has_sound_data {
                self.owed_since = Some(self.calm_at);
            } else if !first.has_rolled_out && update.is_of_change() {
                assert_eq!(
                    images(view),
                    self.calm_images,
                    "a change that has failed before its rollout is not undone"
                );
            }
        }
        (!update.status.state.has_ended()).then_some(first)
    }

    fn check_offer(&self, home: &Home) {
        let Some(since) = self.owed_since.filter(|_| !home.migrated.is_empty()) else {
            return;
        };
        let view = &home.simulated.view;
        let kept = view.app(APP).and_then(|app| app.offer.as_ref());
        let kept = kept.filter(|offer| view.service(&offer.service).is_none());
        let failure = home
            .offer()
            .map(|(_, failure)| failure)
            .or(kept.map(|offer| &offer.failure))
            .expect("a failed update has migrated the data, and no restore is offered");
        assert_eq!(failure.volumes(), VOLUMES, "the offered restore lacks a volume");
        for offered in &failure.snapshots {
            let number: usize = offered.snapshot.parse().unwrap();
            assert!(
                number >= since && !home.snapshots[number].is_migrated,
                "the update began at snapshot {since}, but the offer for {} is snapshot {number}: {:?}",
                offered.volume,
                home.snapshots[number]
            );
        }
    }
}
