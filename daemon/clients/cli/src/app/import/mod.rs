//! `bramble app import`: takes over a project of another Docker Engine, or of `docker compose up` on the boards.
//!
//! ```text
//!  plan → images → bulk of the data → stop the project → rest of the data → deploy → wait until healthy
//!                                     └──── a failure or a signal: remove the app, start the project ────┘
//! ```
//! The app is deployed last, so nothing can start it on half of its data. `apps::import` makes the decisions.

mod containers;
mod copying;
mod engine;
mod plan;
mod probe;
mod source;
mod switch;

use super::manage::variable;
use crate::Output;
use crate::platform::Signals;
use crate::question::confirm;
use crate::terminal::{show_progress, table};
use anyhow::{Context as _, Result, anyhow, ensure};
use apps::Loader;
use apps::import::OldProject;
use clap::Args;
use client::ApiClient;
use engine::{Engine, Summary};
use probe::Probe;
use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use workflows::copy::Reader;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app import ssh://me@old-server                  list its projects and containers
  bramble app import ssh://me@old-server shop --dry-run   show what would come along, and what would not
  bramble app import ssh://me@old-server shop             take the project over; repeat this to resume
  bramble app import tcp://old-server shop --certs ~/.docker
  bramble app import here shop                            a project of docker compose up on the boards

The project runs during most of the copy, and starts again if the app does not become healthy.
Nothing is deleted on the old server.";

/// The arguments of `bramble app import`.
#[derive(Args)]
pub struct Import {
    /// The old server: ssh://USER@HOST, unix://SOCKET or tcp://HOST; or "here" for the boards.
    host: String,
    /// The Compose project or single container [default: list them].
    #[arg(conflicts_with = "json")]
    project: Option<String>,
    /// The new app's name [default: the project's].
    #[arg(long, requires = "project")]
    name: Option<String>,
    /// The board for the data [default: a board with room].
    #[arg(long, requires = "project")]
    board: Option<String>,
    /// Use this compose file in place of those on the old server.
    #[arg(long, short, requires = "project")]
    file: Option<PathBuf>,
    /// A variable, which wins over the project's .env.
    #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable, requires = "project")]
    variables: Vec<(String, String)>,
    /// Leave this volume or folder behind; may be repeated.
    #[arg(long = "skip", value_name = "SOURCE", requires = "project")]
    skipped: Vec<String>,
    /// For tcp://, the folder with ca.pem, cert.pem and key.pem.
    #[arg(long, value_name = "FOLDER")]
    certs: Option<PathBuf>,
    /// The time that the app gets to become healthy.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    timeout: u32,
    /// Only show the plan.
    #[arg(long, requires = "project")]
    dry_run: bool,
    /// Agree to the plan and its dangers.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    output: Output,
}

/// The import of one project.
struct Job {
    options: Box<Import>,
    cluster: ApiClient,
    engine: Engine,
    old: OldProject,
    /// The app's name.
    name: String,
    loader: Loader,
    /// Set by the plan, if there is data to copy.
    reader: OnceCell<Reader>,
}

pub(super) async fn run(options: Box<Import>, cluster: &ApiClient) -> Result<()> {
    let engine = Box::pin(Engine::connect(&options, cluster)).await;
    let engine = engine.with_context(|| format!("cannot reach {}", options.host))?;
    let Some(project) = &options.project else {
        return options.output.print(&engine.projects(), |all| list(all));
    };
    let job = Box::new(Job {
        old: Box::pin(engine.inspect(project)).await?,
        name: options
            .name
            .clone()
            .unwrap_or_else(|| apps::suggest_name(project)),
        // A file from another computer must not read this computer's files.
        loader: Box::pin(Loader::confined_if_possible()).await.or_board(cluster),
        cluster: cluster.clone(),
        reader: OnceCell::new(),
        engine,
        options,
    });
    let done = Box::pin(job.run(&mut Signals::catch()?)).await;
    show_progress("");
    if let Some(reader) = job.reader.get() {
        reader.close().await;
    }
    if done.is_err() {
        for api in [&job.engine.api, cluster] {
            Probe::new(api, &job.old.name, None).remove().await;
        }
    }
    done
}

fn list(projects: &[Summary]) -> String {
    if projects.is_empty() {
        return "No projects or containers were found.".to_owned();
    }
    let row = |one: &Summary| {
        [
            one.name.clone(),
            one.kind.to_owned(),
            format!("{}/{}", one.running, one.containers),
            model::first_names(&one.images),
        ]
    };
    table(
        ["NAME", "KIND", "RUNNING", "IMAGES"],
        projects.iter().map(row).collect(),
    )
    .join("\n")
}

impl Job {
    async fn run(&self, signals: &mut Signals) -> Result<()> {
        let mut plan = signals.guard(Box::pin(self.plan())).await?;
        if self.options.dry_run {
            return Ok(());
        }
        if !self.options.yes {
            signals.guard(Box::pin(self.agree())).await?;
        }
        apps::import::record::store(&self.cluster, &plan.record).await?;
        if let Err(error) = signals.guard(Box::pin(self.copy_bulk(&mut plan))).await {
            return Err(anyhow!(
                "{error:#}. {} was not stopped. {}",
                self.old.name,
                plan.record.advice()
            ));
        }
        Box::pin(self.switch(&plan, signals)).await?;
        // Journals only save time, and are of no use now.
        let _ = tokio::fs::remove_dir_all(self.journals()).await;

        // The app runs meanwhile: these comparisons only decide the advice.
        for covered in &plan.covered {
            let lacking = signals.guard(Box::pin(self.first_lacking(covered))).await;
            if !matches!(lacking, Ok(None)) {
                plan.left_behind.insert(covered.from.clone());
            }
        }
        show_progress("");
        self.advise(&plan);
        Ok(())
    }

    /// Says which of the old files can go. Other projects may still need a shared folder.
    fn advise(&self, plan: &plan::Plan) {
        println!(
            "The old files of {} stay on {}.",
            self.old.name, self.engine.title
        );

        let is_whole = |from: &&str| {
            !plan
                .left_behind
                .iter()
                .any(|inner| Path::new(inner).starts_with(from))
        };
        let copied = plan
            .transfers
            .iter()
            .map(|transfer| transfer.from.as_str())
            .filter(is_whole);
        let (shared, own): (Vec<&str>, Vec<&str>) =
            copied.partition(|from| self.engine.has_other_users(&self.old.name, from));
        if !own.is_empty() {
            println!(
                "Copied and compared: {}. You can delete these once {} has a backup.",
                own.join(", "),
                self.name
            );
        }

        let shared = shared
            .into_iter()
            .chain(plan.reused.iter().map(|reused| reused.from.as_str()));
        let shared: Vec<&str> = shared.collect();
        if !shared.is_empty() {
            println!(
                "Keep these until all their projects have moved in: {}.",
                shared.join(", ")
            );
        }
        if !plan.left_behind.is_empty() {
            let names: Vec<&str> = plan.left_behind.iter().map(String::as_str).collect();
            println!("Not copied, so keep them: {}.", names.join(", "));
        }
    }

    async fn agree(&self) -> Result<()> {
        let question = format!(
            "Copy {}, and then stop it on {}?",
            self.old.name, self.engine.title
        );
        let (sender, answer) = tokio::sync::oneshot::channel();
        // After Ctrl-C, the runtime would wait for a blocking task until the user presses Enter.
        std::thread::spawn(move || sender.send(confirm(&question)));
        answer
            .await?
            .map_err(|error| anyhow!("{error}. To agree, answer yes or add --yes"))
    }

    /// An import overwrites its volumes, and removes its app after a failure, so neither may be older than the import.
    async fn ensure_app_is_new(&self) -> Result<()> {
        let (api, name) = (&self.cluster, &self.name);
        let has_services = apps::status(api, name)
            .await?
            .is_some_and(|status| !status.services.is_empty());
        ensure!(
            !has_services && apps::versions(api, name).await?.is_empty(),
            "the cluster has an app {name} already: choose another --name, or see bramble app show {name}"
        );
        Ok(())
    }
}
