//! Checks a source against a cluster, and says what deploying it would do.

mod loading;
mod planning;

use crate::api::{empty_cluster, members};
use crate::cluster::Cluster;
use crate::kept::Kept;
use crate::load::{self, DOT_ENV, Loaded};
use crate::loader::Loader;
use crate::plan::{Action, Kind, Step};
use crate::problem::{Field, Problem, Severity, has_error};
use crate::source::Source;
use crate::translate::Wanted;
use crate::variables::{self, Variable};
use crate::{data, env_files, lines, names, paths, secrets, text};
use client::ApiClient;
use management::{Consequence, ConsequenceKind, Verdict};
use model::errdefs::Error;
use std::collections::BTreeSet;

const LFS_POINTER: &str = "version https://git-lfs.github.com/spec/";

/// The result of a check.
#[derive(Default)]
pub struct Check {
    /// The app's name.
    pub name: String,
    /// The source after cleaning, with `.env` among its variables.
    pub source: Source,
    /// The variables, in the order of the file.
    pub variables: Vec<Variable>,
    /// The files that the compose file names.
    pub files: Vec<NamedFile>,
    /// The file outside the app without which the compose file does not load.
    pub foreign_file: Option<String>,
    /// All profiles of the file.
    pub profiles: Vec<String>,
    /// The folders that become volumes or files of the app.
    pub folders: Vec<Folder>,
    /// The problems, errors first.
    pub problems: Vec<Problem>,
    /// The steps of a deployment; empty if the file could not be loaded.
    pub plan: Vec<Step>,
    /// The variables that services take from the user's shell, and that have no value.
    pub passed_on: BTreeSet<String>,
    /// True if [`Choices::keeps_volumes`] would spare a program an empty volume.
    pub can_keep_volumes: bool,
    /// The volumes and folders with the app's data that it would no longer mount.
    pub(crate) abandoned: Vec<String>,
    /// The leader's review; none for a role that may not deploy.
    pub(crate) consequences: Option<Vec<Consequence>>,
    /// The board that would get most of a new app.
    pub(crate) forecast_board: Option<String>,
    pub(crate) choices: Choices,
    /// Set if the app takes the place of an old project.
    pub(crate) import: Option<crate::import::Context>,
    pub(crate) wanted: Wanted,
    pub(crate) kept: Kept,
    pub(crate) cluster: Cluster,
}

/// A user's choices that are not part of a source.
#[derive(Clone, Copy, Debug, Default)]
pub struct Choices {
    /// The number of the version whose source is checked, if the app goes back to it.
    pub goes_back_to: Option<u32>,
    /// The number of the stored version that the file comes from. Any user with the role deploy can store one. Going back implies this.
    pub based_on: Option<u32>,
    /// True if new images may meet the app's data without a backup.
    pub skips_backup: bool,
    /// True if a volume with files stays in use where the file would put a new one.
    pub keeps_volumes: bool,
    /// True if the app is deployed stopped.
    pub stops_app: bool,
    /// True if the source is a new state of the current version's files, but its client has not seen that version.
    /// The app then keeps its origin, and what was secret stays secret.
    pub continues_current: bool,
}

impl Choices {
    /// The number of the stored version that the source comes from, by either way.
    pub fn base(&self) -> Option<u32> {
        self.goes_back_to.or(self.based_on)
    }
}

/// A file that a compose file names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedFile {
    /// Its relative path.
    pub path: String,
    /// True if the source does not have it.
    pub missing: bool,
    /// True if it is, or would be, kept as a secret.
    pub secret: bool,
    /// True if only its name says that it is a file.
    pub may_be_folder: bool,
    /// Its first line in the compose file.
    pub line: Option<usize>,
}

/// A folder that a service mounts, and that is not on a board.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Folder {
    /// Its path.
    pub path: String,
    /// The volume that it becomes; empty if it has nothing but files of the source.
    pub volume: String,
    /// True if the volume does not exist yet.
    pub is_new: bool,
}

/// Checks a source, and changes nothing. Bad input is a check with problems. An empty `name` stands for the one in the file.
///
/// # Errors
/// If the API or the loader fails.
pub async fn check(api: &ApiClient, loader: &Loader, name: &str, source: Source) -> Result<Check, Error> {
    check_with(api, loader, name, source, Choices::default()).await
}

/// [`check`] with choices.
///
/// # Errors
/// If the API or the loader fails.
pub async fn check_with(
    api: &ApiClient,
    loader: &Loader,
    name: &str,
    source: Source,
    choices: Choices,
) -> Result<Check, Error> {
    let mut check = Box::new(Check {
        source,
        choices,
        ..Check::default()
    });
    Box::pin(check.run(api, loader, name.trim())).await?;
    check
        .problems
        .sort_by_key(|problem| (problem.severity, problem.line));
    Ok(*check)
}

/// [`check`] against an empty cluster.
///
/// # Errors
/// If the loader fails.
pub async fn preview(loader: &Loader, name: &str, source: Source) -> Result<Check, Error> {
    check(&empty_cluster(), loader, name, source).await
}

/// The value of a file's top-level `name`, if it is no variable.
pub fn name_in(file: &str) -> Option<String> {
    let file = text::clean(file);
    let value = file
        .lines()
        .find_map(|line| line.strip_prefix("name:"))?
        .split(" #")
        .next()?;
    let value = variables::uses_in(value)
        .first()
        .map_or(Some(value), |variable| variable.default)?;
    Some(names::suggest_name(value))
}

impl Check {
    /// True if the source can be deployed.
    pub fn is_ready(&self) -> bool {
        !has_error(&self.problems) && !self.plan.is_empty()
    }

    /// True if the owner has stopped the app.
    pub fn is_stopped(&self) -> bool {
        self.cluster
            .status
            .as_ref()
            .is_some_and(|status| status.app.spec.is_stopped)
    }

    /// The names of the objects of a kind to which the plan does this.
    pub fn steps(&self, kind: Kind, action: Action) -> impl Iterator<Item = &String> {
        let chosen = self
            .plan
            .iter()
            .filter(move |step| (step.kind, step.action) == (kind, action));
        chosen.map(|step| &step.name)
    }

    /// The problems that even a script has to agree to.
    pub fn questions(&self) -> impl Iterator<Item = &Problem> {
        self.problems
            .iter()
            .filter(|problem| problem.severity == Severity::Question)
    }

    /// The problems that a person has to agree to.
    pub fn risks(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.is_risk())
    }

    /// True if the leader saves the app's data before new images start.
    pub fn is_update(&self) -> bool {
        self.consequences
            .iter()
            .flatten()
            .any(|one| one.verdict == Verdict::Update)
    }

    /// Lets the update go without its backup.
    pub fn skip_backup(&mut self) {
        self.choices.skips_backup = true;
    }

    /// A text that two checks share only if they follow the same version, and have the same plan and questions.
    pub fn fingerprint(&self) -> String {
        let questions: Vec<&str> = self.risks().map(|question| question.text.as_str()).collect();
        names::short_hash(format!("{:?}", (self.cluster.next_version(), &self.plan, questions)).as_bytes())
    }

    /// True if even a script must have seen the plan: it has a question, or removes a service.
    pub fn needs_agreement(&self) -> bool {
        self.questions().next().is_some() || self.steps(Kind::Service, Action::Remove).next().is_some()
    }

    /// True if the plan may be applied. `seen` is the fingerprint of the plan that the user has agreed to.
    pub fn is_agreed(&self, seen: Option<&str>) -> bool {
        match seen {
            Some(seen) => seen == self.fingerprint(),
            None => !self.needs_agreement(),
        }
    }

    /// The volumes that the app writes to, if new images may meet them without the leader's backup, as while a manager is on trial. The
    /// upgrade of a ready app promises a backup, so its client saves these volumes.
    pub fn unprotected_volumes(&self) -> BTreeSet<String> {
        let is_covered =
            |one: &Consequence| one.kind != ConsequenceKind::NewImage || one.verdict == Verdict::Update;
        if !self.changes_anything()
            || self
                .consequences
                .as_ref()
                .is_some_and(|all| all.iter().all(is_covered))
        {
            return BTreeSet::new();
        }
        let places = data::places(&self.name, &self.cluster).into_values();
        places
            .flat_map(|places| places.into_values())
            .filter(|source| data::is_plain_volume(source))
            .collect()
    }

    /// Those of [`Self::unprotected_volumes`] that have no backup from this time or later.
    pub fn volumes_unsaved_since(&self, since: model::Timestamp) -> Vec<String> {
        let known = self.cluster.status.iter().flat_map(|status| &status.volumes);
        let is_saved = |name: &String| {
            known.clone().any(|volume| {
                volume.name == *name
                    && volume
                        .last_backup
                        .as_ref()
                        .is_some_and(|backup| backup.time >= since)
            })
        };
        // The status leaves out caches.
        let matters =
            |name: &String| self.cluster.status.is_none() || known.clone().any(|volume| volume.name == *name);
        self.unprotected_volumes()
            .into_iter()
            .filter(|name| matters(name) && !is_saved(name))
            .collect()
    }

    /// Refuses a ready app in place of an app with other data. Its user has seen neither the file nor a plan, and expects the old files.
    pub fn refuse_abandoning_data(&mut self) {
        if self.abandoned.is_empty() {
            return;
        }
        let (app, data) = (&self.name, model::first_names(&self.abandoned));
        let text = format!(
            "{app} has its data in {data}, and the ready app would start without that data. Edit the file of {app} instead, or remove \
             {app} first."
        );
        self.problems.insert(0, Problem::error(None, text));
    }

    /// True if a deployment would change an object, or store another source than the current one.
    pub fn changes_anything(&self) -> bool {
        let current = self.cluster.current_version();
        self.plan.iter().any(|step| step.action != Action::Keep)
            || current.is_none_or(|current| current.source != self.kept.source)
    }

    pub(crate) async fn run(&mut self, api: &ApiClient, loader: &Loader, name: &str) -> Result<(), Error> {
        self.name = if name.is_empty() {
            name_in(&self.source.file).unwrap_or_default()
        } else {
            name.to_owned()
        };
        self.problems = self.source.problems();
        if has_error(&self.problems) {
            return Ok(());
        }
        self.source.file = text::clean(&self.source.file);
        self.problems.extend(text::curly_quotes(&self.source.file));
        let refusal = names::refusal(&self.name);
        // The file's problems are worth knowing without a name too.
        let app = if refusal.is_some() {
            "my-app".to_owned()
        } else {
            self.name.clone()
        };
        let empty = empty_cluster();
        let api = if refusal.is_some() { &empty } else { api };
        self.problems
            .extend(refusal.map(|text| Problem::error(None, text).of(Field::Name)));
        self.cluster = Cluster::read(api, &app).await?;
        let is_complete = self.source.files.contains_key(DOT_ENV);
        self.read_dot_env(loader).await?;
        if let Some(current) = self.cluster.current_version() {
            secrets::inherit(&mut self.source, &current.source, is_complete);
            if self.choices.continues_current {
                self.source.origin.clone_from(&current.source.origin);
                secrets::keep_secret(&mut self.source, &current.source);
            }
        }
        self.problems.extend(load::obey_settings(&mut self.source));
        let loaded = self.load(loader, &app).await?;
        self.describe(&loaded);
        let Some(project) = loaded.project else {
            return Ok(());
        };
        self.profiles = match loaded.profiles {
            Some(stored) => stored,
            None => load::profiles(loader, &app, &self.source).await?,
        };
        Box::pin(self.make_plan(api, &app, project)).await
    }

    /// Lists the inputs, and the problems of loading.
    fn describe(&mut self, loaded: &Loaded) {
        let problems;
        (self.variables, problems) =
            variables::list(&self.source, &loaded.unset, &self.wanted.secret_variables);
        self.problems.extend(problems);
        let services = loaded
            .project
            .iter()
            .flat_map(|project| members(&project["services"]));
        let environment = services.flat_map(|(_, service)| members(&service["environment"]));
        self.passed_on = environment
            .filter(|(_, value)| value.is_null())
            .map(|(name, _)| name.clone())
            .collect();
        for name in &loaded.needed {
            let text = format!(
                "{name} is a secret, but the file uses it in a setting that every role can read. Give its value again to accept that."
            );
            self.problems
                .push(Problem::error(None, text).of(Field::Variable(name.clone())));
        }
        let optional = env_files::optional(&self.source);
        let named: BTreeSet<&String> = loaded
            .missing
            .iter()
            .chain(&self.wanted.mounted)
            .chain(self.source.files.keys())
            .chain(&optional)
            .collect();
        for path in named {
            let (file, line) = (self.source.files.get(path), lines::with(&self.source.file, path));
            let may_be_folder = file.is_none() && self.wanted.bound.contains(path);
            let is_needed = loaded.missing.contains(path) || self.wanted.mounted.contains(path);
            if file.is_none() && is_needed {
                let other = if may_be_folder {
                    " Add it, or say that it is a folder."
                } else {
                    " Add it to the app."
                };
                let text = format!("The file {} is missing.{other}", paths::shown(path));
                self.problems
                    .push(Problem::error(line, text).of(Field::NamedFile(path.clone())));
            }
            if file.is_some() && loaded.missing.contains(path) {
                let text = format!(
                    "{} is kept as a secret file, so no service gets variables from it. Put the variables into an env_file of their own.",
                    paths::shown(path)
                );
                self.problems.push(Problem::new(Severity::Warning, line, text));
            }
            if file
                .and_then(|file| file.text())
                .is_some_and(|text| text.starts_with(LFS_POINTER))
            {
                let text = format!(
                    "{} is only a pointer of Git LFS, without the file's content. Put the file into a volume or an image.",
                    paths::shown(path)
                );
                self.problems.push(Problem::new(Severity::Warning, line, text));
            }
            let secret = file.is_some_and(|file| file.is_secret()) || self.wanted.secret_files.contains(path);
            self.files.push(NamedFile {
                path: path.clone(),
                missing: file.is_none(),
                secret,
                may_be_folder,
                line,
            });
        }
        self.problems.extend(loaded.problem.clone());
        self.foreign_file.clone_from(&loaded.foreign_file);
        self.problems.append(&mut self.wanted.problems);
    }
}
