//! Plans and deploys the compose files that clients send to the API.

use apps::{Action, Check, Choices, File, Kind, Loader, Severity, Source, Value};
use async_trait::async_trait;
use axum::Router;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use management::compose::{ComposeInput, ComposeOutput, ComposePlan, ComposeProject};
use model::errdefs::Error;
use server::Deployer;
use server::roles::Client;
use std::path::Path;
use std::sync::OnceLock;
use tokio::sync::{Semaphore, SemaphorePermit};

/// The most projects in work at once. More are refused and not queued: each makes requests of its own, which
/// would starve if waiting projects took all of the API's slots.
const MAX_CONCURRENT: usize = 8;

/// The API's [`Deployer`].
pub struct Uploads {
    loader: Loader,
    engine_api: OnceLock<Router>,
    slots: Semaphore,
}

impl Uploads {
    /// `run_dir` is a folder on tmpfs, in which Compose is confined: a client's file must reach none of the
    /// board's files.
    pub fn new(run_dir: &Path) -> Self {
        Self {
            loader: Loader::confined(run_dir),
            engine_api: OnceLock::new(),
            slots: Semaphore::new(MAX_CONCURRENT),
        }
    }

    /// Sets the Engine API that these routes are a part of. Must be called before that API is served.
    pub fn set_engine_api(&self, engine_api: &Router) {
        self.engine_api.get_or_init(|| engine_api.clone());
    }

    fn take_slot(&self) -> Result<SemaphorePermit<'_>, Error> {
        self.slots.try_acquire().map_err(|_| {
            Error::Unavailable("this board is reading other compose files: try again in a moment".to_owned())
        })
    }

    /// The Engine API with a client's role, and in the client's name.
    fn api_for(&self, client: Client) -> Result<ApiClient, Error> {
        let starting = || Error::Unavailable("this board's daemon is starting".to_owned());
        let router = self.engine_api.get().ok_or_else(starting)?.clone();

        let role = client.role;
        Ok(ApiClient::in_process(
            server::for_client(router, client),
            role,
            "the API",
        ))
    }

    async fn check(&self, api: &ApiClient, app: &str, project: &ComposeProject) -> Result<Box<Check>, Error> {
        let choices = Choices {
            keeps_volumes: project.keeps_volumes,
            skips_backup: project.skips_backup,
            continues_current: true,
            ..Choices::default()
        };
        let check = apps::check_with(api, &self.loader, app, source_of(project)?, choices);
        Ok(Box::new(Box::pin(check).await?))
    }
}

#[async_trait]
impl Deployer for Uploads {
    async fn plan(&self, client: Client, app: &str, project: ComposeProject) -> Result<ComposePlan, Error> {
        let _slot = self.take_slot()?;
        let api = self.api_for(client)?;
        let check = self.check(&api, app, &project).await?;
        Ok(plan_of(&check))
    }

    async fn deploy(&self, client: Client, app: &str, project: ComposeProject) -> Result<ComposePlan, Error> {
        let _slot = self.take_slot()?;
        let api = self.api_for(client)?;
        let check = self.check(&api, app, &project).await?;
        refuse_unless_agreed(&check, project.agreed.as_deref())?;

        let version = Box::pin(apps::apply(&api, &check)).await?;
        Ok(ComposePlan {
            version: Some(version),
            ..plan_of(&check)
        })
    }

    async fn load(&self, input: ComposeInput) -> Result<ComposeOutput, Error> {
        let _slot = self.take_slot()?;
        self.loader.run_for_client(&input).await
    }
}

fn source_of(project: &ComposeProject) -> Result<Source, Error> {
    let mut source = Source {
        file: project.file.clone(),
        folders: project.folders.clone(),
        profiles: project.profiles.clone(),
        ..Source::default()
    };

    for (name, value) in &project.variables {
        let value = Value::guess(name, value.reveal().clone());
        source.variables.insert(name.clone(), value);
    }
    for (name, value) in &project.secrets {
        source
            .variables
            .insert(name.clone(), Value::Secret(value.clone()));
    }

    for (path, text) in &project.files {
        source
            .files
            .insert(path.clone(), File::new(text.reveal().as_str()));
    }

    for (path, encoded) in &project.binary_files {
        // The `base64` command wraps its lines.
        let encoded: String = encoded.reveal().split_ascii_whitespace().collect();
        let bytes = BASE64_STANDARD.decode(encoded);
        let bytes =
            bytes.map_err(|_| Error::Invalid(format!("{path:?} in BinaryFiles is not in base 64")))?;
        if source.files.insert(path.clone(), File::new(bytes)).is_some() {
            return Err(Error::Invalid(format!(
                "{path:?} is in both Files and BinaryFiles"
            )));
        }
    }
    Ok(source)
}

fn plan_of(check: &Check) -> ComposePlan {
    ComposePlan {
        is_ready: check.is_ready(),
        changes_anything: check.is_ready() && check.changes_anything(),
        needs_agreement: check.needs_agreement(),
        fingerprint: check.fingerprint(),
        steps: check.plan.clone(),
        problems: check.problems.clone(),
        version: None,
    }
}

fn refuse_unless_agreed(check: &Check, agreed: Option<&str>) -> Result<(), Error> {
    let app = &check.name;
    if !check.is_ready() {
        let errors = check
            .problems
            .iter()
            .filter(|problem| problem.severity == Severity::Error);
        let errors: Vec<String> = errors.map(ToString::to_string).collect();
        return Err(Error::Invalid(format!(
            "{app} was not deployed: {}",
            errors.join(" ")
        )));
    }
    if check.is_agreed(agreed) {
        return Ok(());
    }
    if agreed.is_some() {
        return Err(Error::Conflict(format!(
            "{app} was not deployed: its plan differs from the agreed plan. Ask for the plan again"
        )));
    }

    let removed = check.steps(Kind::Service, Action::Remove);
    let removals = removed.map(|service| format!("This removes the service {service}."));
    let questions = check.questions().map(|question| question.text.clone());
    let reasons: Vec<String> = removals.chain(questions).collect();
    Err(Error::Conflict(format!(
        "{app} was not deployed. {} To agree, ask for the plan, and send its Fingerprint as Agreed",
        reasons.join(" ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Hidden;

    fn with_binary_file(encoded: &str) -> ComposeProject {
        ComposeProject {
            binary_files: [("logo.png".to_owned(), Hidden::new(encoded.to_owned()))].into(),
            ..ComposeProject::default()
        }
    }

    #[test]
    fn a_binary_file_may_be_wrapped_into_lines() {
        let source = source_of(&with_binary_file("AAEC\n/w==\n")).unwrap();
        assert_eq!(source.files["logo.png"], File::new([0, 1, 2, 255]));
    }

    #[test]
    fn a_file_that_is_damaged_or_given_twice_is_refused() {
        assert_eq!(
            source_of(&with_binary_file("not base 64!")).unwrap_err().status(),
            400
        );

        let mut twice = with_binary_file("AAEC");
        twice.files.insert("logo.png".to_owned(), Hidden::default());
        assert_eq!(source_of(&twice).unwrap_err().status(), 400);
    }
}
