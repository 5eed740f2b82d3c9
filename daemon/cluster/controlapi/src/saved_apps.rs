//! An app's version and secrets, which come from a saved store into the running one.

use crate::versions;
use management::VersionContents;
use model::errdefs::Error;
use model::{Config, ConfigId, Meta, Secret, SecretId, Timestamp};
use rand::Rng;
use state::{Transaction, View};
use std::time::Duration;

/// A snapshot's time has whole seconds only.
const PRECISION: Duration = Duration::from_secs(1);

/// One version of an app, with the secrets that it needs.
#[derive(Clone, Debug)]
pub struct SavedApp {
    app: String,
    version: Config,
    secrets: Vec<Secret>,
}

impl SavedApp {
    /// The version that an app had at a time; none if the store lacks it. A later version may be of another
    /// installation, whose passwords don't fit the data of that time.
    ///
    /// The objects get new IDs, as the store refuses the ID of an object that was removed a short while ago.
    pub fn of(saved: &View, app: &str, time: Timestamp, rng: &mut impl Rng) -> Option<Self> {
        let is_undone = |number: u32| {
            let mut outcomes = versions::outcomes(saved, app).iter();
            outcomes.any(|one| one.number == number && one.is_undone)
        };
        let fitting = saved.configs().filter_map(|config| {
            let (name, number) = versions::identity(&config.spec)?;
            let is_earlier = config.meta.created_at <= time + PRECISION;
            (name == app && is_earlier).then(|| ((!is_undone(number), number), config))
        });
        let (_, version) = fitting.max_by_key(|(rank, _)| *rank)?;

        let contents = VersionContents::of_config(&version.spec)?;
        let secrets = contents.secrets().map(|name| saved.secret_named(name).cloned());
        let mut secrets: Vec<Secret> = secrets.collect::<Option<_>>()?;
        secrets.sort_by(|one, other| one.id.cmp(&other.id));
        secrets.dedup_by(|one, other| one.id == other.id);
        for secret in &mut secrets {
            secret.id = SecretId::generate(rng);
        }

        let mut version = Config::clone(version);
        version.id = ConfigId::generate(rng);
        Some(Self {
            app: app.to_owned(),
            version,
            secrets,
        })
    }

    /// Creates the objects. The app is then a removed app, which a deployment brings back.
    pub(crate) fn recall(self, view: &View, now: Timestamp) -> Result<Transaction, Error> {
        let taken = |name: &str| {
            Error::Conflict(format!(
                "{name} exists again: run bramble app rm {} --forget, and repeat the restore",
                self.app
            ))
        };
        let has_name = view
            .configs()
            .any(|config| config.spec.name == self.version.spec.name);
        if has_name || !versions::all(view, &self.app).is_empty() {
            return Err(taken(&format!("a version of {}", self.app)));
        }

        let mut changes = Transaction::new();
        for secret in &self.secrets {
            match view.secret_named(&secret.spec.name) {
                Some(present) if present.spec.data == secret.spec.data => {}
                Some(_) => return Err(taken(&format!("the secret {}", secret.spec.name))),
                None => {
                    let meta = Meta::new(now);
                    changes.create(Secret {
                        meta,
                        ..secret.clone()
                    });
                }
            }
        }

        // The version keeps its age, by which later restores know that its secrets fit their backups.
        let meta = Meta::new(self.version.meta.created_at);
        changes.create(Config { meta, ..self.version });
        Ok(changes)
    }
}
