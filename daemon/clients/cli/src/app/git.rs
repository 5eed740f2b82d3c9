//! `bramble app follow` and `unfollow`: apps from Git.

use super::deploy::{self, Author, How};
use super::manage::variable;
use crate::terminal::show_progress;
use anyhow::{Context as _, ensure};
use apps::{Loader, Source, Value};
use clap::{Args, Subcommand};
use client::ApiClient;
use management::{GitLink, GitSettings, api};
use model::Hidden;
use std::path::{Path, PathBuf};

const EXAMPLES: &str = "\
Examples:
  bramble app follow https://git.example.org/ann/shop.git    deploy its compose.yaml, and tell of new commits
  bramble app follow https://git.example.org/ann/home.git --path blog --branch live --token-file token.txt
  bramble app follow https://git.example.org/ann/home/tree/main/shop --add-file secrets.env
  bramble app follow --name shop --auto    apply new commits, with a backup and a way back
  bramble app upgrade shop                 show the newest commit's difference, and apply it now
  bramble app unfollow shop                keep the app as it is, and forget the token";

/// The subcommands for apps from Git.
#[derive(Subcommand)]
pub enum Command {
    /// Deploy a compose file from a Git repository, and follow its branch.
    #[command(after_help = EXAMPLES)]
    Follow(Box<Follow>),
    /// Stop following a Git repository. The app keeps running.
    #[command(after_help = EXAMPLES)]
    Unfollow {
        /// The app.
        #[arg(value_parser = super::name, value_name = "APP")]
        app: String,
    },
}

/// The options of `bramble app follow`.
#[derive(Args)]
pub struct Follow {
    /// The repository. Without a URL, only the settings of the named app change.
    #[arg(required_unless_present = "name")]
    url: Option<String>,
    /// The app's name [default: that of the file or its folder].
    #[arg(long, value_parser = super::name, value_name = "APP")]
    name: Option<String>,
    /// The branch or tag [default: the repository's main branch].
    #[arg(long, requires = "url")]
    branch: Option<String>,
    /// The compose file in the repository, or its folder.
    #[arg(long, requires = "url")]
    path: Option<String>,
    /// A file with a token or USER:TOKEN, or - for standard input.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// The certificate of a private server or its authority, in PEM.
    #[arg(long, value_name = "FILE")]
    root: Option<PathBuf>,
    /// Apply new commits, unless they raise a question.
    #[arg(long)]
    auto: bool,
    /// Only tell of new commits, as a new app does.
    #[arg(long, conflicts_with = "auto")]
    notify: bool,
    /// The time between two checks [default: 5m].
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    interval: Option<u32>,
    /// A variable. Without =VALUE, the value is that of the environment.
    #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable, requires = "url")]
    variables: Vec<(String, String)>,
    /// A file that is not in Git: its path in the app, and on this computer.
    #[arg(long = "add-file", value_name = "PATH[=FILE]", requires = "url")]
    files: Vec<String>,
    /// Also run the services of this profile.
    #[arg(long = "profile", value_name = "NAME", requires = "url")]
    profiles: Vec<String>,
    #[command(flatten)]
    how: How,
}

fn seconds(text: &str) -> Result<u32, String> {
    let seconds = model::duration::parse(text).and_then(|time| u32::try_from(time.as_secs()).ok());
    seconds.ok_or_else(|| "expected a time such as 1m or 6h".to_owned())
}

fn read_text(path: &Path) -> anyhow::Result<String> {
    Ok(String::from_utf8_lossy(&super::folder::read(path)?)
        .trim()
        .to_owned())
}

async fn link_of(api: &ApiClient, app: &str) -> anyhow::Result<Option<Box<GitLink>>> {
    Ok(apps::status(api, app).await?.and_then(|status| status.app.git))
}

/// An app's settings as a sentence.
pub(super) fn describe(app: &str, settings: &GitSettings) -> String {
    let verb = if settings.is_automatic {
        "applies"
    } else {
        "tells of"
    };
    format!(
        "{app} follows {}. The cluster {verb} new commits.",
        settings.repository
    )
}

pub(super) async fn run(command: Command, api: &ApiClient) -> anyhow::Result<()> {
    match command {
        Command::Follow(follow) => Box::pin(follow.run(api)).await,
        Command::Unfollow { app } => {
            ensure!(link_of(api, &app).await?.is_some(), "{app} follows no repository");
            api.call(api::unfollow_git(&app)).await?;
            println!("{app} no longer follows its repository.");
            Ok(())
        }
    }
}

impl Follow {
    /// The app's settings so far, with those that the options change.
    fn settings(&self, link: Option<Box<GitLink>>) -> anyhow::Result<GitSettings> {
        let mut settings = link.map(|link| link.settings).unwrap_or_default();
        let root = self.root.as_deref().map(read_text).transpose()?;
        let place = &mut settings.repository;
        for (value, given) in [
            (&mut place.url, &self.url),
            (&mut place.branch, &self.branch),
            (&mut place.path, &self.path),
            (&mut place.root, &root),
        ] {
            if let Some(given) = given {
                value.clone_from(given);
            }
        }
        place.split_browser_url();
        settings.token = self
            .token_file
            .as_deref()
            .map(read_text)
            .transpose()?
            .map(Hidden::new);
        settings.is_automatic = self.auto || (settings.is_automatic && !self.notify);
        settings.interval_seconds = self.interval.or(settings.interval_seconds);
        Ok(settings)
    }

    async fn run(&self, api: &ApiClient) -> anyhow::Result<()> {
        let name = self.name.as_deref().unwrap_or_default();
        let link = if name.is_empty() {
            None
        } else {
            link_of(api, name).await?
        };
        ensure!(
            link.is_some() || self.url.is_some(),
            "{name} follows no repository: give the repository's URL"
        );
        let settings = self.settings(link)?;
        if self.url.is_some() {
            return Box::pin(self.deploy(api, name, &settings)).await;
        }
        settings.validate()?;
        if self.token_file.is_some() || self.root.is_some() {
            api.call(api::fetch_commit(name, &settings)).await?;
        }
        if !self.how.dry_run {
            api.call(api::follow_git(name, &settings)).await?;
            println!("{}", describe(name, &settings));
        }
        Ok(())
    }

    async fn deploy(&self, api: &ApiClient, name: &str, settings: &GitSettings) -> anyhow::Result<()> {
        let read = |given: &String| {
            let (path, local) = given.split_once('=').unwrap_or((given, given));
            let file = super::folder::read_file(Path::new(local))?;
            anyhow::Ok((path.trim_start_matches("./").to_owned(), file))
        };
        let answers = Source {
            files: self.files.iter().map(read).collect::<Result<_, _>>()?,
            variables: self
                .variables
                .iter()
                .map(|(name, text)| (name.clone(), Value::guess(name, text.clone())))
                .collect(),
            profiles: self.profiles.iter().cloned().collect(),
            ..Source::default()
        };
        let loader = Loader::confined_if_possible().await.or_board(api);
        show_progress("Fetching the newest commit");
        let fetched = Box::pin(apps::git::fetch_with(api, &loader, name, settings, answers)).await;
        show_progress("");
        let fetched = fetched?;
        println!("Fetched commit {:.8}.", fetched.commit);
        for warning in &fetched.warnings {
            eprintln!("warning: {warning}");
        }
        let (name, author) = (
            &fetched.name,
            fetched.based_on.map_or(Author::Stranger, Author::Cluster),
        );
        let check = deploy::check(api, name, (fetched.source, author), &self.how).await?;
        if deploy::agree(&check, &self.how)? {
            let deployed = deploy::apply(api, &check).await?;
            let linked = api.call(api::follow_git(name, settings)).await;
            linked
                .with_context(|| format!("{name} does not follow its repository yet: repeat the command"))?;
            println!("{}", describe(name, settings));
            deploy::wait(api, &check, deployed, &self.how).await?;
        }
        Ok(())
    }
}
