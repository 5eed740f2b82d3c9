//! The first half of a check: from a source to its translated project, with the secrets sorted out.

use super::Check;
use crate::lift;
use crate::load::{self, Loaded};
use crate::loader::Loader;
use crate::problem::{Field, Problem, Severity};
use crate::source::{Content, Value};
use crate::stored_project::{self, StoredProject};
use crate::translate::translate;
use model::Hidden;
use model::errdefs::Error;

/// Loading again after values have changed between plain and secret may show further such values, but not for ever.
const MAX_ROUNDS: usize = 5;

impl Check {
    /// Turns `.env` into variables. Those of an upstream's file are noted, so that a later revision can change them.
    pub(super) async fn read_dot_env(&mut self, loader: &Loader) -> Result<(), Error> {
        let given = self.source.variables.clone();
        self.problems
            .extend(load::read_dot_env(loader, &mut self.source).await?);
        if let Some(base) = self.source.base.as_mut().filter(|base| base.is_fresh) {
            let read = self
                .source
                .variables
                .iter()
                .filter(|(name, value)| given.get(*name) != Some(*value));
            base.variables.extend(read.map(|(name, _)| name.clone()));
        }
        Ok(())
    }

    /// Loads and translates the source, until each of its values is as secret as it can be.
    pub(super) async fn load(&mut self, loader: &Loader, app: &str) -> Result<Loaded, Error> {
        let (mut rounds, mut is_lifted) = (1..MAX_ROUNDS, false);
        loop {
            self.source.demote_empty_secrets();
            let mut loaded = Box::pin(self.load_once(loader, app)).await?;
            self.wanted = loaded
                .project
                .as_ref()
                .map(|project| translate(app, &self.source, project, &self.cluster))
                .unwrap_or_default();
            loaded.needed.append(&mut self.wanted.needed);
            let before = self.source.clone();
            // Only once, or a password that a label needs would change between secret and plain in each round.
            if loaded.project.is_some() && !is_lifted {
                is_lifted = true;
                loaded
                    .env_files
                    .retain(|path, _| !self.wanted.secret_files.contains(path));
                let warnings = lift::lift(
                    &mut self.source,
                    &loaded.env_files,
                    &self.wanted.mounted,
                    &loaded.unset,
                );
                self.problems.extend(warnings);
                let problem = (self.source != before)
                    .then(|| self.source.problems().pop())
                    .flatten();
                if problem.is_some() {
                    return Ok(Loaded {
                        problem,
                        ..Loaded::default()
                    });
                }
            }
            if rounds.next().is_some() {
                self.sort_secrets(&loaded);
            }
            if self.source == before {
                return Ok(loaded);
            }
        }
    }

    /// A rollback takes its version's project. Any other check asks Compose first: a stored project need not be what its file says.
    async fn load_once(&mut self, loader: &Loader, app: &str) -> Result<Loaded, Error> {
        let (versions, source) = (&self.cluster.versions, &self.source);
        let earlier = versions
            .iter()
            .find(|version| Some(version.number) == self.choices.goes_back_to);
        let earlier = earlier.and_then(|version| version.record.project.as_ref());
        if let Some(loaded) = earlier
            .filter(|project| !project.is_moved)
            .and_then(|project| project.loaded(app))
        {
            return Ok(loaded);
        }
        let loaded = load::load(loader, app, source).await?;
        let Some(problem) = &loaded.problem else {
            return Ok(loaded);
        };
        if self.choices.goes_back_to.is_some() {
            return Ok(earlier.and_then(|project| project.loaded(app)).unwrap_or(loaded));
        }
        let same = versions
            .iter()
            .find_map(|version| Some((version.number, stored_project::of(version, source)?.loaded(app)?)));
        if let Some((number, stored)) = same {
            // The leader then reviews the deployment as that of a stored version.
            self.choices.based_on = Some(number);
            let text = format!(
                "The Docker Compose here can't read this file, so the plan is that of version {number}, which has the same file. To change \
                 the app, run bramble app deploy on a computer with a newer Compose, or correct this: {}",
                problem.text
            );
            self.problems
                .push(Problem::new(Severity::Note, problem.line, text));
            return Ok(stored);
        }
        let current = self.cluster.current_version().filter(|_| loaded.is_unknown);
        self.problems
            .extend(current.and_then(|version| stored_project::advice(version, source, problem)));
        Ok(loaded)
    }

    /// Keeps the loaded project for the new version.
    pub(super) fn keep_project(&mut self, project: serde_json::Value) {
        match StoredProject::new(&self.kept.source, project, &self.profiles) {
            Ok(stored) => self.kept.project = Some(stored),
            Err(warning) => self.problems.push(warning),
        }
    }

    /// Makes secret what the file uses as a secret, and plain what can't be secret.
    fn sort_secrets(&mut self, loaded: &Loaded) {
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
    }
}
