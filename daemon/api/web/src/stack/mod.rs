//! Stack files: checked by the docker command, explained, and started.
//!
//! ```text
//!  form ──→ Stacks ──→ command (docker stack deploy) ──→ dry_run ──→ plan      to check
//!                                                  └──→ the Engine API          to start
//! ```

mod command;
mod dry_run;
mod folders;
mod plan;
mod ready;
mod variables;

pub(crate) use plan::Plan;
pub(crate) use ready::{Ready, all, find};

use axum::{Router, middleware};
use command::{Stack, deploy};
use dry_run::DryRun;
use model::{AccessRole, Timestamp};
use server::roles::Client;
use server::{Engine, Error};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The page's form: a file, or the name of a ready service with the answers to its questions, whose names are in capitals.
pub(crate) type Form = BTreeMap<String, String>;

/// Checks and starts stacks, one at a time.
#[derive(Clone)]
pub(crate) struct Stacks {
    engine_api: Router,
    folder: PathBuf,
    turn: Arc<Semaphore>,
}

impl Stacks {
    /// `run_dir`: a folder on tmpfs in which the docker command gets one of its own.
    pub fn new(engine_api: Router, run_dir: &std::path::Path) -> Self {
        Self {
            engine_api,
            folder: run_dir.join("stack"),
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// The plan for a form's stack. Changes nothing.
    ///
    /// # Errors
    /// The docker command's error, or if the file has relative paths.
    pub async fn check(&self, role: AccessRole, mut form: Form) -> Result<Plan, Error> {
        let dry_run = DryRun::new(Engine::new(self.engine_api.clone(), role));
        let answer = middleware::from_fn_with_state(dry_run.clone(), DryRun::answer);
        let without_value = form.get("file").and_then(|file| variables::warning(file));
        if let Some(file) = form.get_mut("file") {
            if let Some(path) = folders::too_far_up(file) {
                return Err(Error::Invalid(format!(
                    "{path} is a relative path. Use a volume name, or the full path of a folder on a board."
                )));
            }
            *file = variables::mark_empty_folders(file);
        }
        let said = self.run(self.engine_api.clone().layer(answer), role, form).await;
        if let Some(refusal) = dry_run.refused_folders() {
            return Err(Error::Invalid(refusal));
        }
        let said = said.map_err(|error| match (error, &without_value) {
            // For `${FOLDER}:/data`, the docker command only reports that `:/data` is invalid.
            (Error::Invalid(text), Some(warning)) => Error::Invalid(format!("{text}\n{warning}")),
            (error, _) => error,
        })?;
        let mut warnings = dry_run.missing_images();
        // The docker command's own warnings about these images say less.
        let is_known =
            |line: &String| !warnings.is_empty() && line.contains("could not be accessed on a registry");
        let others: Vec<String> = said.into_iter().filter(|line| !is_known(line)).collect();
        warnings.extend(others);
        warnings.extend(without_value);
        Ok(Plan {
            steps: dry_run.steps(),
            warnings,
        })
    }

    /// Checks a form's stack and starts it. The browser may have skipped the check.
    ///
    /// # Errors
    /// Those of [`Self::check`].
    pub async fn start(&self, role: AccessRole, form: Form) -> Result<(), Error> {
        self.check(role, form.clone()).await?;
        self.run(self.engine_api.clone(), role, form).await.map(drop)
    }

    async fn run(&self, engine_api: Router, role: AccessRole, form: Form) -> Result<Vec<String>, Error> {
        if role < AccessRole::Deploy {
            return Err(Error::Forbidden(
                "This needs the role deploy; your access is read-only.".to_owned(),
            ));
        }
        let place = self.turn.clone().try_acquire_owned();
        let place = place.map_err(|_| {
            Error::Unavailable("Another stack file is being processed: try again in a moment.".to_owned())
        })?;
        let client = Client {
            role,
            certificate: None,
        };
        let (engine_api, folder) = (server::for_client(engine_api, client), self.folder.clone());
        // Spawned, so that a disconnecting browser does not leave half a stack.
        let running = tokio::spawn(async move {
            let (name, file) = chosen(&form)?;
            let answers = answers(&form)?;
            let stack = Stack {
                name,
                file,
                answers: &answers,
            };
            let said = deploy(&folder, engine_api, &stack).await;
            drop(place);
            said
        });
        running.await.map_err(Error::internal)?
    }
}

/// The stack's name and file.
fn chosen(form: &Form) -> Result<(&str, &str), Error> {
    let field = |name: &str| form.get(name).map_or("", |text| text.trim());
    if let Some(ready) = find(field("ready")) {
        return Ok((ready.id, ready.file));
    }
    let missing = |what: &str| Err(Error::Invalid(what.to_owned()));
    match (
        field("name"),
        form.get("file").filter(|file| !file.trim().is_empty()),
    ) {
        (_, None) => missing("Drop a stack file here, choose one, or paste its text."),
        ("", _) => missing("The stack needs a name."),
        (name, Some(file)) => Ok((name, file)),
    }
}

/// The variables of a ready service's file. Other fields must not become variables, because the docker command and the dynamic loader read
/// the environment too.
///
/// # Errors
/// If the time zone is unknown: programs would silently fall back to UTC.
fn answers(form: &Form) -> Result<BTreeMap<String, String>, Error> {
    let ready = form.get("ready").and_then(|id| find(id.trim()));
    let mut answers = BTreeMap::new();
    for question in ready.into_iter().flat_map(|ready| ready.questions) {
        let Some(answer) = form.get(question.name) else {
            continue;
        };
        let answer = match question.name {
            "PASSWORD" => answer.as_str(),
            _ => answer.trim(),
        };
        if question.name == "TZ" && !is_time_zone(answer) {
            return Err(Error::Invalid(format!(
                "'{answer}' is not a time zone such as Europe/London"
            )));
        }
        answers.insert(question.name.to_owned(), answer.to_owned());
    }
    Ok(answers)
}

/// True if this is a time zone's name. Case-sensitive, because programs look it up as a file.
fn is_time_zone(name: &str) -> bool {
    let found = Timestamp::UNIX_EPOCH.in_tz(name);
    found.is_ok_and(|time| time.time_zone().iana_name() == Some(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answers_to_questions_become_variables() {
        let variables = |ready: &str| {
            let fields = [
                ("ready", ready),
                ("PASSWORD", "x"),
                ("LD_PRELOAD", "/tmp/library.so"),
            ];
            let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
            answers(&fields.into())
        };
        let password = ("PASSWORD".to_owned(), "x".to_owned());
        assert_eq!(variables("postgres"), Ok([password].into()));
        assert_eq!(variables(""), Ok(BTreeMap::new()));
    }

    #[test]
    fn a_time_zone_has_to_be_known() {
        let zone = |zone: &str| {
            let fields = [("ready", "heimdall"), ("TZ", zone)];
            let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
            answers(&fields.into()).map(|answers| answers["TZ"].clone())
        };
        // Phones add a space to each word.
        assert_eq!(zone("Europe/London "), Ok("Europe/London".to_owned()));
        assert_eq!(zone("UTC"), Ok("UTC".to_owned()));
        for wrong in ["Europe/Lodnon", "europe/london", "../etc/passwd", ""] {
            let refused = zone(wrong).unwrap_err().to_string();
            assert!(
                refused.starts_with(&format!("'{wrong}' is not a time zone")),
                "{refused}"
            );
        }
    }

    #[test]
    fn a_form_names_a_file_or_a_ready_service() {
        let form = |fields: &[(&str, &str)]| -> Form {
            let fields = fields
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            fields.collect()
        };
        let ready = form(&[("ready", "postgres"), ("file", "x")]);
        assert_eq!(chosen(&ready).unwrap().0, "postgres");
        let own = form(&[("name", " shop "), ("file", "services: {}")]);
        assert_eq!(chosen(&own), Ok(("shop", "services: {}")));
        for wrong in [
            form(&[]),
            form(&[("name", "shop"), ("file", " ")]),
            form(&[("file", "x")]),
        ] {
            assert!(chosen(&wrong).is_err(), "{wrong:?}");
        }
    }
}
