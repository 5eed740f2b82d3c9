//! Health checks of containers: Docker's rules, which are pure, and the file in a container's folder that has its check.

use crate::container_files;
use crate::probe::Answer;
use exec::Error;
use fsutil::threads::run_blocking;
use model::HealthConfig;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;

/// Docker's defaults.
const INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(30);
const START_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES: u32 = 3;

/// A health check: the command that is run in a container, again and again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Check {
    pub command: Vec<String>,
    pub interval: Duration,
    pub timeout: Duration,
    pub start_period: Duration,
    pub start_interval: Duration,
    pub retries: u32,
}

const NAME: &str = "health.json";

impl Check {
    /// The service's check, with unset fields taken from the image; `None` if there is no check.
    ///
    /// # Errors
    /// Explains what is wrong with the check.
    pub fn of(
        service: Option<&HealthConfig>,
        image: Option<&HealthConfig>,
        shell: Option<&[String]>,
    ) -> Result<Option<Self>, String> {
        let none = HealthConfig::default();
        let (service, image) = (service.unwrap_or(&none), image.unwrap_or(&none));
        let test = [service, image]
            .into_iter()
            .find_map(|config| config.test.as_deref().filter(|test| !test.is_empty()));
        let command = match test {
            None => return Ok(None),
            Some([kind, ..]) if kind == "NONE" => return Ok(None),
            Some([kind, args @ ..]) if kind == "CMD" && !args.is_empty() => args.to_vec(),
            Some([kind, line @ ..]) if kind == "CMD-SHELL" && !line.is_empty() => {
                let default = ["/bin/sh".to_owned(), "-c".to_owned()];
                let mut all = shell
                    .filter(|shell| !shell.is_empty())
                    .unwrap_or(&default)
                    .to_vec();
                // As Docker does, which takes words after the line for the line's arguments.
                all.extend_from_slice(line);
                all
            }
            Some(_) => {
                return Err(
                    "invalid health check: expected NONE, CMD with arguments, or CMD-SHELL with a command line".to_owned(),
                );
            }
        };
        let time = |of: fn(&HealthConfig) -> Option<i64>, default: Duration| {
            let given = [of(service), of(image)]
                .into_iter()
                .flatten()
                .find(|nanos| *nanos > 0);
            given
                .and_then(|nanos| u64::try_from(nanos).ok())
                .map_or(default, Duration::from_nanos)
        };
        let retries = [service.retries, image.retries]
            .into_iter()
            .flatten()
            .find(|retries| *retries > 0);
        Ok(Some(Self {
            command,
            interval: time(|config| config.interval, INTERVAL),
            timeout: time(|config| config.timeout, TIMEOUT),
            start_period: time(|config| config.start_period, Duration::ZERO),
            start_interval: time(|config| config.start_interval, START_INTERVAL),
            retries: retries
                .and_then(|retries| u32::try_from(retries).ok())
                .unwrap_or(RETRIES),
        }))
    }

    /// Reads the check of a container's folder; none also if it can't be read.
    pub fn load(folder: &Path) -> Option<Self> {
        container_files::read(&folder.join(NAME)).ok().flatten()
    }

    /// The same, but reports read errors: a transient card failure must not disable a container's check.
    ///
    /// # Errors
    /// [`Error::Temporary`]
    pub async fn find(folder: PathBuf) -> Result<Option<Self>, Error> {
        run_blocking(move || container_files::read(&folder.join(NAME)))
            .await?
            .map_err(|error| Error::Temporary(format!("reading a health check: {error}")))
    }

    /// Writes it to a container's folder.
    pub fn save(check: Option<&Self>, folder: &Path) -> std::io::Result<()> {
        match check {
            // Its command may have the value of a secret.
            Some(check) => atomicfile::write_unsynced(
                &folder.join(NAME),
                &serde_json::to_vec(check)?,
                atomicfile::PRIVATE,
            ),
            None => atomicfile::remove(&folder.join(NAME)),
        }
    }
}

/// The health of a container, as its checks show it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    /// True once a check has passed.
    pub well: bool,
    /// Consecutive failed checks, not counting the start period.
    streak: u32,
    /// Until the first check has passed.
    haste: Option<Haste>,
    /// The age at which the next check of Docker's schedule is due, while extra checks come before it.
    regular_at: Option<Duration>,
}

/// The pace of extra checks for a program that was healthy before. Only their success counts.
///
/// A program's first start gets none: a database may pass its check while it still sets itself up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Haste {
    /// The pause is the time since the start, divided by this.
    divisor: u32,
    shortest: Duration,
    longest: Duration,
}

impl Haste {
    /// A client waits for the program.
    pub const WAKE: Self = Self {
        divisor: 10,
        shortest: Duration::from_millis(50),
        longest: Duration::from_millis(500),
    };
    /// After a power cut, when all programs of the board compete for its processors.
    pub const BOOT: Self = Self {
        divisor: 2,
        shortest: Duration::from_millis(100),
        longest: Duration::from_secs(5),
    };
}

impl Health {
    /// The state of a container that was healthy at its last check.
    pub fn well() -> Self {
        Self {
            well: true,
            ..Self::default()
        }
    }

    /// The state of a container that starts again, and gets extra checks.
    pub fn hasty(haste: Haste) -> Self {
        Self {
            haste: Some(haste),
            ..Self::default()
        }
    }

    /// Consecutive failed checks, not counting the start period.
    pub fn streak(&self) -> u32 {
        self.streak
    }

    /// The time before the next check, `age` after the start.
    pub fn pause(&mut self, check: &Check, age: Duration) -> Duration {
        let regular = match !self.well && age < check.start_period {
            true => check.start_interval,
            false => check.interval,
        };
        let Some(haste) = self.haste else { return regular };

        let extra = (age / haste.divisor).clamp(haste.shortest, haste.longest);
        match self
            .regular_at
            .get_or_insert(age.saturating_add(regular))
            .checked_sub(age)
        {
            Some(left) => extra.min(left),
            None => extra,
        }
    }

    /// Records the result of a check that began `age` after the start; returns the reason if the container is now unhealthy.
    pub fn take(&mut self, check: &Check, answer: &Answer, age: Duration) -> Result<(), String> {
        if answer.code == Some(0) {
            *self = Self::well();
            return Ok(());
        }
        if self.regular_at.is_some_and(|regular_at| age < regular_at) {
            return Ok(());
        }

        self.regular_at = None;
        if !self.well && age < check.start_period {
            return Ok(());
        }
        self.streak += 1;
        if self.streak < check.retries {
            return Ok(());
        }
        Err(match answer.code {
            None => format!(
                "unhealthy container: health check exceeded timeout ({:?})",
                check.timeout
            ),
            Some(_) if answer.output.is_empty() => "unhealthy container".to_owned(),
            Some(_) => format!("unhealthy container: {}", answer.output),
        })
    }
}

/// Waits for a check of a container that was started at `begun`. Also returns the container's age when the check began: by that Docker
/// tells whether a failure counts, and a check may take longer than the start period.
pub(crate) async fn with_age<T>(begun: Instant, check: impl Future<Output = T>) -> (Duration, T) {
    let age = begun.elapsed();
    (age, check.await)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(test: &[&str], retries: i64) -> HealthConfig {
        HealthConfig {
            test: Some(test.iter().map(|word| (*word).to_owned()).collect()),
            retries: Some(retries),
            start_period: Some(10_000_000_000),
            ..HealthConfig::default()
        }
    }

    fn answer(code: u32) -> Answer {
        Answer {
            code: Some(code),
            output: "said".to_owned(),
        }
    }

    #[test]
    fn the_service_goes_before_the_image() {
        let image = config(&["CMD", "true"], 7);
        let check = |service| Check::of(service, Some(&image), None).unwrap();
        assert_eq!(check(None).unwrap().command, ["true"]);
        let own = HealthConfig {
            test: Some(vec!["CMD-SHELL".to_owned(), "a b".to_owned()]),
            ..HealthConfig::default()
        };
        let merged = check(Some(&own)).unwrap();
        assert_eq!(merged.command, ["/bin/sh", "-c", "a b"]);
        assert_eq!((merged.retries, merged.interval), (7, INTERVAL));
        assert_eq!(check(Some(&config(&["NONE"], 0))), None);
        assert_eq!(Check::of(None, None, None), Ok(None));
        for nothing in ["CMD", "CMD-SHELL"] {
            assert!(Check::of(Some(&config(&[nothing], 1)), None, None).is_err());
        }
    }

    /// Many compose files have such a check.
    #[test]
    fn a_line_for_the_shell_may_have_words_after_it() {
        let check = Check::of(
            Some(&config(&["CMD-SHELL", "pg_isready", "-U", "app"], 1)),
            None,
            None,
        );
        let command = check.unwrap().unwrap().command;
        assert_eq!(command, ["/bin/sh", "-c", "pg_isready", "-U", "app"]);
    }

    #[tokio::test]
    async fn a_check_that_can_not_be_read_is_not_none() {
        let folder = tempfile::tempdir().unwrap();
        let find = || Check::find(folder.path().to_owned());
        assert_eq!(find().await, Ok(None));
        let check = Check::of(Some(&config(&["CMD", "x"], 2)), None, None).unwrap();
        Check::save(check.as_ref(), folder.path()).unwrap();
        assert_eq!(find().await, Ok(check));
        // No file that could be read.
        std::fs::remove_file(folder.path().join(NAME)).unwrap();
        std::fs::create_dir(folder.path().join(NAME)).unwrap();
        assert!(find().await.is_err_and(|error| error.is_temporary()));
    }

    #[test]
    fn extra_checks_find_a_healthy_program_sooner_and_fail_none_sooner() {
        let check = Check::of(Some(&config(&["CMD", "x"], 3)), None, None)
            .unwrap()
            .unwrap();
        let verdict_at = |mut health: Health, is_ready: fn(Duration) -> bool| {
            let mut age = Duration::ZERO;
            loop {
                age += health.pause(&check, age);
                if health
                    .take(&check, &answer((!is_ready(age)).into()), age)
                    .is_err()
                    || health.well
                {
                    return age;
                }
            }
        };

        let unhealthy_at = verdict_at(Health::default(), |_| false);
        for haste in [Haste::BOOT, Haste::WAKE] {
            assert!(verdict_at(Health::hasty(haste), |age| age.as_secs() >= 1) < Duration::from_secs(2));
            assert_eq!(verdict_at(Health::hasty(haste), |_| false), unhealthy_at);
        }
    }

    /// A database that is slow to start would be ended by its first check.
    #[tokio::test(start_paused = true)]
    async fn a_check_that_begins_while_it_starts_may_fail_later() {
        let check = Check::of(Some(&config(&["CMD", "x"], 1)), None, None)
            .unwrap()
            .unwrap();
        let slow = async {
            tokio::time::sleep(check.start_period * 2).await;
            answer(1)
        };
        let (age, failed) = with_age(Instant::now(), slow).await;
        assert_eq!(Health::default().take(&check, &failed, age), Ok(()));
    }

    #[test]
    fn failures_count_in_a_row_and_not_while_it_starts() {
        let check = Check::of(Some(&config(&["CMD", "x"], 2)), None, None)
            .unwrap()
            .unwrap();
        let (early, late) = (Duration::from_secs(1), Duration::from_secs(11));
        let mut health = Health::default();
        for _ in 0..5 {
            assert_eq!(health.take(&check, &answer(1), early), Ok(()));
        }
        assert_eq!(health.pause(&check, early), START_INTERVAL);
        assert_eq!(health.pause(&check, late), INTERVAL);
        assert_eq!(health.take(&check, &answer(1), late), Ok(()));
        assert_eq!(health.take(&check, &answer(0), late), Ok(()));
        assert!(health.well);
        assert_eq!(health.take(&check, &answer(1), early), Ok(()));
        let reason = health.take(&check, &answer(1), early).unwrap_err();
        assert_eq!(reason, "unhealthy container: said");
    }
}
