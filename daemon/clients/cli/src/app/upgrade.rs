//! `bramble app upgrade`

use super::deploy::{self, Author, How};
use super::manage::variable;
use super::{install, report};
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::anyhow;
use apps::upstream::{self, Conflict, Edits};
use apps::{File, Loader, Source};
use clap::{Args, ValueEnum};
use client::ApiClient;
use similar::TextDiff;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app upgrade immich --dry-run         show the difference and the plan
  bramble app upgrade immich                   take the newer file, and keep your answers and edits
  bramble app upgrade immich --conflicts mine  where both sides have changed a line, keep yours

For a newer image of the same tag, see bramble app update.";

/// After this time, the difference of a large file is coarser.
const DIFF_TIME: Duration = Duration::from_secs(1);

/// The arguments.
#[derive(Args)]
pub struct Upgrade {
    /// The app.
    app: String,
    /// A setting that the newer file asks for.
    #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable)]
    variables: Vec<(String, String)>,
    /// The side that wins a conflict.
    #[arg(long, value_name = "SIDE")]
    conflicts: Option<Side>,
    /// Take the files as they are, and keep only your answers.
    #[arg(long, conflicts_with = "conflicts")]
    discard_edits: bool,
    #[command(flatten)]
    how: How,
}

#[derive(Clone, Copy, ValueEnum)]
enum Side {
    Mine,
    Theirs,
}

impl Upgrade {
    pub(super) async fn run(&self, api: &ApiClient) -> anyhow::Result<()> {
        Box::pin(run(api, &self.app, &self.variables, self.edits(), &self.how)).await
    }

    fn edits(&self) -> Edits {
        match self.conflicts {
            Some(Side::Mine) => Edits::Mine,
            Some(Side::Theirs) => Edits::Theirs,
            None if self.discard_edits => Edits::Discard,
            None => Edits::Merge,
        }
    }
}

/// Gives an installed app the newest files of its upstream.
pub(super) async fn run(
    api: &ApiClient,
    name: &str,
    variables: &[(String, String)],
    edits: Edits,
    how: &How,
) -> anyhow::Result<()> {
    let loader = Loader::confined_if_possible().await.or_board(api);
    let answers: BTreeMap<String, String> = variables.iter().cloned().collect();
    show_progress("Reading the newest file");
    let newest = Box::pin(upstream::newest(api, &loader, name, &answers)).await;
    show_progress("");
    let upstream::Newest {
        installed,
        source,
        passwords,
    } = newest?;
    let merged = upstream::merge(&installed.source, source, edits).map_err(|conflicts| {
        report::print(conflicts.iter().flat_map(conflict).collect());
        anyhow!("{name} was not upgraded, as your edits conflict with the newer file: run bramble app upgrade {name} with --conflicts mine or --conflicts theirs")
    })?;
    let author = if merged.has_edits() {
        Author::Cluster(installed.number)
    } else {
        Author::Stranger
    };
    let mut check = deploy::check(api, name, (merged.source, author), how).await?;
    check.problems.extend(merged.warnings);
    if check.is_ready() && !check.changes_anything() {
        println!("{name} has the newest file.");
        return Ok(());
    }
    report::print(difference(&installed.source, &check.source));
    if check.source.origin.is_some() {
        check.refuse_abandoning_data();
    }
    if !deploy::agree(&check, how)? {
        return Ok(());
    }
    if !how.yes && deploy::has_terminal() && check.risks().next().is_none() {
        confirm(&format!("Upgrade {name}?"))?;
    }
    if !how.no_backup {
        install::back_up(api, &check).await?;
    }
    let deployed = install::apply(api, &check, Some(installed.number), &passwords).await?;
    deploy::wait(api, &check, deployed, how).await
}

fn conflict(conflict: &Conflict) -> Vec<String> {
    let mut lines = vec![format!("Conflict at {}:", conflict.place())];
    for (side, text) in [("mine", &conflict.mine), ("theirs", &conflict.theirs)] {
        let text = if text.is_empty() {
            "(removed)"
        } else {
            text.as_str()
        };
        lines.extend(text.lines().map(|line| format!("  {side:6} | {line}")));
    }
    lines
}

/// The changes of all files that are neither secret nor binary, as a unified diff.
fn difference(old: &Source, new: &Source) -> Vec<String> {
    let paths: BTreeSet<&String> = old.files.keys().chain(new.files.keys()).collect();
    let others = paths.into_iter().filter_map(|path| {
        let [old, new] = [old, new].map(|source| source.files.get(path).map_or(Some(""), File::text));
        Some((path.as_str(), old?, new?))
    });
    let mut lines = Vec::new();
    for (path, old, new) in [("compose.yaml", old.file.as_str(), new.file.as_str())]
        .into_iter()
        .chain(others)
    {
        let diff = TextDiff::configure().timeout(DIFF_TIME).diff_lines(old, new);
        let text = diff.unified_diff().header(path, path).to_string();
        lines.extend(text.lines().map(str::to_owned));
    }
    lines
}
