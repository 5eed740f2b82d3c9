//! Completion for shells. For each Tab the shell runs the program, which answers from its command tree and from the cluster.

use clap::{Args, Command, ValueEnum};
use clap_complete::env::{Bash, EnvCompleter, Fish, Shells, Zsh};
use clap_complete::{ArgValueCandidates, CompleteEnv, CompletionCandidate};
use client::{ApiClient, Choice, Prompts};
use model::Node;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// The variable by which a shell asks for completions.
const VARIABLE: &str = "BRAMBLE_COMPLETE";
/// A cluster without a leader must not freeze the shell.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Examples for `--help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  source <(bramble completion bash)    in ~/.bashrc
  source <(bramble completion zsh)     in ~/.zshrc, after compinit
  bramble completion fish | source     in ~/.config/fish/config.fish

The image and the Debian package set this up. Tab completes commands, options, and the names of apps,
services, stores, volumes, shares and boards.";

/// `bramble completion`
#[derive(Args)]
pub struct Arguments {
    /// The shell.
    shell: Shell,
}

#[derive(Clone, Copy, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// Prints the script that sets up a shell.
///
/// # Errors
/// If the output is closed.
pub(crate) fn print_script(arguments: &Arguments) -> anyhow::Result<()> {
    let shell: &dyn EnvCompleter = match arguments.shell {
        Shell::Bash => &Bash,
        Shell::Zsh => &Zsh,
        Shell::Fish => &Fish,
    };
    Ok(shell.write_registration(VARIABLE, "bramble", "bramble", "bramble", &mut std::io::stdout())?)
}

/// If a shell asks for completions, prints them and exits. This changes the environment, so call it before any thread starts.
pub(crate) fn answer_shell(tree: fn() -> Command) {
    CompleteEnv::with_factory(|| with_names(tree()))
        .var(VARIABLE)
        .shells(Shells(&[&Bash, &Zsh, &Fish]))
        .complete();
}

/// The names that an argument takes.
#[derive(Clone, Copy)]
enum Names {
    Apps,
    ReadyApps,
    Stores,
    Services,
    Shares,
    Volumes,
    VolumePaths,
    Boards,
}

/// Gives each argument its candidates, by the placeholder in its help.
fn with_names(command: Command) -> Command {
    let installs = command.get_name() == "install";
    command.mut_subcommands(with_names).mut_args(|argument| {
        let placeholder = argument.get_value_names().and_then(|names| names.first());
        let kinds: &'static [Names] = match placeholder.map(|name| name.as_str()) {
            Some("APP") if installs => &[Names::ReadyApps],
            Some("APP") => &[Names::Apps],
            Some("APP|VOLUME") => &[Names::Apps, Names::Volumes],
            Some("STORE") => &[Names::Stores],
            Some("SERVICE") => &[Names::Services],
            Some("SHARE") => &[Names::Shares],
            Some("VOLUME") => &[Names::Volumes],
            Some("VOLUME:PATH") => &[Names::VolumePaths],
            Some("BOARD") => &[Names::Boards],
            _ => return argument,
        };
        // An error message would garble the line that the user is typing.
        argument.add(ArgValueCandidates::new(move || {
            candidates(kinds).unwrap_or_default()
        }))
    })
}

fn candidates(kinds: &[Names]) -> anyhow::Result<Vec<CompletionCandidate>> {
    let words = std::env::args_os().filter_map(|word| word.into_string().ok());
    let typed: Vec<String> = words.collect();
    let choice = Choice {
        host: typed_value(&typed, "--api"),
        context: typed_value(&typed, "--context").map(PathBuf::from),
    };
    let api = ApiClient::at(choice.open(Prompts::Never)?);
    let runtime = client::runtime()?;
    let mut names = BTreeSet::new();
    for kind in kinds {
        let fetching = Box::pin(fetch(&api, *kind, &typed));
        names.extend(runtime.block_on(async { tokio::time::timeout(TIMEOUT, fetching).await })??);
    }
    Ok(names
        .into_iter()
        .filter(|name| is_plain(name))
        .map(CompletionCandidate::new)
        .collect())
}

/// The value of an option on the line. Bash makes three words of `--api=SOCKET`.
fn typed_value(typed: &[String], option: &str) -> Option<String> {
    let words = typed
        .iter()
        .flat_map(|word| word.splitn(2, '='))
        .filter(|word| !word.is_empty());
    words.skip_while(|word| *word != option).nth(1).map(str::to_owned)
}

/// Bash inserts candidates without quotes, and an app's name may come from any container's label.
fn is_plain(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "_-./:".contains(letter))
}

async fn fetch(api: &ApiClient, kind: Names, typed: &[String]) -> anyhow::Result<Vec<String>> {
    Ok(match kind {
        Names::Apps => apps::list(api).await?.into_iter().map(|app| app.name).collect(),
        Names::ReadyApps => match apps::ready::browse(api, "", None, 0, usize::MAX).await {
            Ok(found) => found.apps.iter().map(|app| app.id()).collect(),
            Err(_) => apps::ready::all().into_iter().map(|app| app.name).collect(),
        },
        Names::Stores => {
            let stores = api.call(management::api::stores()).await?;
            stores.into_iter().map(|store| store.name).collect()
        }
        Names::Services => {
            let mut names = Vec::new();
            for app in apps::list(api)
                .await?
                .iter()
                .filter(|app| typed.contains(&app.name))
            {
                names.extend(
                    app.members
                        .iter()
                        .map(|member| compose_name(app, &member.name).to_owned()),
                );
            }
            names
        }
        Names::Shares => {
            let all = api.call(management::api::shares()).await?;
            all.into_iter().map(|share| share.name).collect()
        }
        Names::Volumes => crate::volume::all(api)
            .await?
            .into_iter()
            .map(|volume| volume.name)
            .collect(),
        Names::VolumePaths => crate::volume::all(api)
            .await?
            .into_iter()
            .map(|volume| volume.name + ":")
            .collect(),
        Names::Boards => {
            let nodes: Vec<Node> = api.get("/nodes").await?;
            nodes.into_iter().map(|node| node.description.hostname).collect()
        }
    })
}

/// `db` for the service `shop_db`, and for Compose's container `shop-db-1`.
fn compose_name<'a>(app: &apps::App, member: &'a str) -> &'a str {
    let rest = member.strip_prefix(app.name.as_str()).unwrap_or_default();
    let of_container = || Some(rest.strip_prefix('-')?.rsplit_once('-')?.0);
    rest.strip_prefix('_').or_else(of_container).unwrap_or(member)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_shell_syntax_are_not_offered() {
        assert!(is_plain("home-2/shop_db:"));
        for name in ["", "a b", "a;b", "$(id)", "--yes", "a\nb"] {
            assert!(!is_plain(name), "{name}");
        }
    }

    #[test]
    fn the_typed_socket_is_asked() {
        for line in [
            "app --api /a.sock show",
            "app --api=/a.sock",
            "app --api = /a.sock",
        ] {
            let typed: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(typed_value(&typed, "--api").as_deref(), Some("/a.sock"), "{line}");
        }
    }
}
