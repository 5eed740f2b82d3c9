//! Checks a source against a cluster, and says what deploying it would do.

use crate::api::{Api, EmptyCluster};
use crate::cluster::{self, Cluster};
use crate::kept::{self, Kept};
use crate::load::{self, DOT_ENV, Loaded};
use crate::loader::Loader;
use crate::plan::{self, Action, Step};
use crate::problem::{Field, Problem, Severity, has_error};
use crate::source::{Content, Source, Value};
use crate::translate::{Wanted, translate};
use crate::variables::{self, Variable};
use crate::{conflicts, images, lines, names, paths, secrets, text};
use model::Hidden;
use model::errdefs::Error;
use std::collections::BTreeSet;

/// Loading again after values have changed between plain and secret may show further such values, but not for ever.
const MAX_ROUNDS: usize = 5;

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
    /// All profiles of the file.
    pub profiles: Vec<String>,
    /// The folders that become volumes or files of the app.
    pub folders: Vec<Folder>,
    /// The problems, errors first.
    pub problems: Vec<Problem>,
    /// The steps of a deployment; empty if the file could not be loaded.
    pub plan: Vec<Step>,
    /// The volumes and folders with the app's data that it would no longer mount.
    abandoned: Vec<String>,
    pub(crate) wanted: Wanted,
    pub(crate) kept: Kept,
    pub(crate) cluster: Cluster,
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
pub async fn check(api: &dyn Api, loader: &Loader, name: &str, source: Source) -> Result<Check, Error> {
    let mut check = Box::new(Check {
        source,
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
    check(&EmptyCluster, loader, name, source).await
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

    /// True if a deployment would change an object, or store another source than the newest.
    pub fn changes_anything(&self) -> bool {
        let newest = self.cluster.versions.first();
        self.plan.iter().any(|step| step.action != Action::Keep)
            || newest.is_none_or(|newest| newest.source != self.kept.source)
    }

    async fn run(&mut self, api: &dyn Api, loader: &Loader, name: &str) -> Result<(), Error> {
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
        let api = if refusal.is_some() { &EmptyCluster } else { api };
        self.problems
            .extend(refusal.map(|text| Problem::error(None, text).of(Field::Name)));
        self.cluster = Cluster::read(api, &app).await?;
        let is_complete = self.source.files.contains_key(DOT_ENV);
        self.problems
            .extend(load::read_dot_env(loader, &mut self.source).await?);
        if let Some(newest) = self.cluster.versions.first() {
            secrets::inherit(&mut self.source, &newest.source, is_complete);
        }
        let loaded = self.load(loader, &app).await?;
        self.describe(&loaded);
        if loaded.project.is_none() {
            return Ok(());
        }
        self.profiles = load::profiles(loader, &app, &self.source).await?;
        self.make_plan(api, &app).await
    }

    /// Loads and translates the source, until each of its values is as secret as it can be.
    async fn load(&mut self, loader: &Loader, app: &str) -> Result<Loaded, Error> {
        let mut rounds = 1..MAX_ROUNDS;
        loop {
            self.source.demote_empty_secrets();
            let mut loaded = load::load(loader, app, &self.source).await?;
            self.wanted = loaded
                .project
                .as_ref()
                .map(|project| translate(app, &self.source, project, &self.cluster))
                .unwrap_or_default();
            loaded.needed.append(&mut self.wanted.needed);
            if rounds.next().is_none() || !self.sort_secrets(&loaded) {
                return Ok(loaded);
            }
        }
    }

    /// Makes secret what the file uses as a secret, and plain what can't be secret. Returns true if the source has changed.
    fn sort_secrets(&mut self, loaded: &Loaded) -> bool {
        let before = self.source.clone();
        for (name, value) in &mut self.source.variables {
            match (&*value, self.wanted.secret_variables.contains(name)) {
                (Value::Plain(text), true) if !text.is_empty() => {
                    *value = Value::Secret(Hidden::new(text.clone()))
                }
                (Value::Secret(text), false) if loaded.needed.contains(name) => {
                    *value = Value::Plain(text.reveal().clone());
                    let text = format!(
                        "{name} is not kept as a secret, since the file uses it in a label or another setting that every role can read."
                    );
                    self.problems
                        .push(Problem::new(Severity::Warning, None, text).of(Field::Variable(name.clone())));
                }
                _ => {}
            }
        }
        for (path, file) in &mut self.source.files {
            match &file.content {
                Content::Plain(bytes) if self.wanted.secret_files.contains(path) && !bytes.is_empty() => {
                    file.content = Content::Secret(Hidden::new(bytes.clone()));
                }
                _ => {}
            }
        }
        if let Some(project) = &loaded.project {
            secrets::lift(&mut self.source, project, &self.wanted.mounted);
        }
        self.source != before
    }

    /// Lists the inputs, and the problems of loading.
    fn describe(&mut self, loaded: &Loaded) {
        let problems;
        (self.variables, problems) =
            variables::list(&self.source, &loaded.unset, &self.wanted.secret_variables);
        self.problems.extend(problems);
        for name in &loaded.needed {
            let text = format!(
                "{name} is a secret, but the file uses it in a setting that every role can read. Give its value again to accept that."
            );
            self.problems
                .push(Problem::error(None, text).of(Field::Variable(name.clone())));
        }
        let optional = load::optional_files(&self.source.file);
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
        self.problems.append(&mut self.wanted.problems);
    }

    async fn make_plan(&mut self, api: &dyn Api, app: &str) -> Result<(), Error> {
        self.cluster.add_external_configs(api, &self.wanted).await?;
        self.kept = kept::keep(api, app, &self.source, &self.cluster).await?;
        self.problems.append(&mut self.kept.problems);
        for service in &mut self.wanted.services {
            plan::complete(&mut service.spec, &self.kept, &self.cluster);
        }
        self.problems.extend(conflicts::conflicts(
            app,
            &self.source.file,
            &self.wanted,
            &self.cluster,
        ));
        let is_whole = !has_error(&self.problems);
        let registries = if is_whole { api } else { &EmptyCluster };
        self.problems.extend(
            images::pin(
                registries,
                &self.cluster,
                &self.source.file,
                &mut self.wanted.services,
            )
            .await,
        );
        self.plan = plan::plan(app, &self.wanted, &self.kept, &self.cluster);
        for (path, volume) in &self.wanted.folders {
            let is_new = !volume.is_empty() && !self.cluster.volumes.contains(volume);
            self.folders.push(Folder {
                path: path.clone(),
                volume: volume.clone(),
                is_new,
            });
        }
        if !is_whole {
            // A service with an error is not among the wanted ones.
            self.plan.retain(|step| step.action != Action::Remove);
            return Ok(());
        }
        self.find_abandoned(app);
        Ok(())
    }

    fn find_abandoned(&mut self, app: &str) {
        let wanted = self.wanted.services.iter();
        let wanted = wanted.flat_map(|service| cluster::data(&service.spec));
        let wanted: BTreeSet<String> = wanted.map(|data| data.name).collect();
        let current = self.cluster.services_of(app);
        let current = current.flat_map(|service| cluster::data(&service.spec));
        let current: BTreeSet<String> = current
            .filter(|data| data.is_writable)
            .map(|data| data.name)
            .collect();
        self.abandoned = current.difference(&wanted).cloned().collect();
        for name in &self.abandoned {
            let kind = if name.starts_with('/') { "folder" } else { "volume" };
            let text = format!(
                "The app no longer uses the {kind} {name}. Its files stay until you remove the {kind}."
            );
            self.problems.push(Problem::new(Severity::Warning, None, text));
        }
    }
}
