//! The command tree: its help, its conventions, its completion, and the commands of the last release.

use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::process::Output;

/// The longest line, in characters.
const MAX_WIDTH: usize = 110;
/// Commands that a board runs by itself. The help only names them.
const INTERNAL: [&str; 5] = ["daemon", "setup", "console", "slot", "confirm"];

/// Runs the program in an empty folder, with a socket that does not exist.
fn run(words: &[&str], variables: &[(&str, &str)]) -> Result<Output> {
    let folder = tempfile::tempdir()?;
    let mut command = verdict::target_command(env!("CARGO_BIN_EXE_bramble"));
    // With RUST_BACKTRACE set, each failing command would capture a backtrace, which takes seconds under QEMU.
    command.env("RUST_LIB_BACKTRACE", "0");
    command.env(
        "DOCKER_HOST",
        format!("unix://{}/absent.sock", folder.path().display()),
    );
    Ok(command
        .current_dir(folder.path())
        .envs(variables.iter().copied())
        .args(words)
        .output()?)
}

fn help(command: &[&str]) -> Result<String> {
    let output = run(&[command, &["--help"]].concat(), &[])?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

/// The subcommands that a help lists.
fn listed(help: &str) -> BTreeSet<&str> {
    let sections = help.split("\n\n").filter_map(|section| section.split_once('\n'));
    let lists = sections.filter(|(title, _)| *title == "Commands:" || title.ends_with(" commands:"));
    let names = lists
        .flat_map(|(_, lines)| lines.lines())
        .filter_map(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help").collect()
}

/// The candidates for the last word, without options.
fn complete(words: &[&str]) -> Result<BTreeSet<String>> {
    let output = run(
        &[&["--", "bramble"], words].concat(),
        &[("BRAMBLE_COMPLETE", "fish")],
    )?;
    ensure!(
        output.status.success() && output.stderr.is_empty(),
        "{words:?}: {output:?}"
    );
    let text = String::from_utf8(output.stdout)?;
    let names = text.lines().filter_map(|line| line.split('\t').next());
    Ok(names
        .filter(|name| !name.starts_with('-') && *name != "help")
        .map(str::to_owned)
        .collect())
}

/// The broken conventions of a command and its subcommands.
fn faults(command: &[&str]) -> Result<Vec<String>> {
    let (text, name) = (help(command)?, format!("bramble {}", command.join(" ")));
    let subcommands = listed(&text);
    let examples = text.split_once("\nExample").unwrap_or_default().1;
    let shows = text.starts_with("List") || text.starts_with("Show") || command.ends_with(&["ls"]);
    let has_json = text.lines().any(|line| line.trim_start().starts_with("--json"));
    let rules = [
        (examples.contains(&name), "has no example"),
        (has_json || !shows || !subcommands.is_empty(), "lacks --json"),
        (
            text.lines().all(|line| line.chars().count() <= MAX_WIDTH),
            "has a line that is too long",
        ),
    ];
    let broken = rules.iter().filter(|(holds, _)| !holds);
    let mut found: Vec<String> = broken.map(|(_, fault)| format!("{name} {fault}")).collect();
    for (verb, alias) in [("ls", "list"), ("rm", "remove")] {
        let help_of = |word: &str| help(&[command, &[word]].concat()).ok();
        if subcommands.contains(alias) || (subcommands.contains(verb) && help_of(verb) != help_of(alias)) {
            found.push(format!("{name} {alias} must be an alias of {verb}"));
        }
    }
    for subcommand in subcommands {
        found.extend(faults(&[command, &[subcommand]].concat())?);
    }
    Ok(found)
}

#[test]
fn each_command_has_an_example_and_each_list_has_json() -> Result<()> {
    let mut found = faults(&[])?;
    for name in INTERNAL {
        found.extend(faults(&[name])?);
    }
    ensure!(found.is_empty(), "{found:#?}");
    Ok(())
}

/// The lines of a help, except those on the options that every command has.
fn without_common_options(lines: Vec<&str>) -> Vec<&str> {
    const COMMON: [&str; 4] = ["-h, --help", "help  ", "--api <HOST>", "--context <NAME>"];
    let (mut kept, mut lines) = (Vec::new(), lines.into_iter());
    while let Some(line) = lines.next() {
        let option = line.trim_start();
        if COMMON.contains(&option) {
            // A long help describes the option below its name, up to an empty line.
            lines.find(|line| line.is_empty());
        } else if !COMMON.iter().any(|common| option.starts_with(common)) {
            kept.push(line);
        }
    }
    kept
}

/// The reference's sections on a command and its subcommands. Examples that a subcommand shares with its parent stand once.
fn reference(command: &[&str], parents_help: &str) -> Result<String> {
    let text = help(command)?;
    let own = match text.split_once("\nExample") {
        Some((own, examples)) if parents_help.ends_with(examples) => own,
        _ => &text,
    };
    let mut lines: Vec<&str> = own.lines().map(str::trim_end).collect();
    if !command.is_empty() {
        lines = without_common_options(lines);
    }
    let shown = (lines.join("\n") + "\n\n").replace("\nOptions:\n\n", "\n");

    let (level, name) = (
        "#".repeat(command.len().clamp(1, 2) + 1),
        [&["bramble"], command].concat().join(" "),
    );
    let mut sections = format!("\n{level} {name}\n\n```text\n{}\n```\n", shown.trim_end());
    let mut subcommands = listed(&text);
    subcommands.extend(INTERNAL.iter().filter(|_| command.is_empty()));
    for subcommand in subcommands {
        sections += &reference(&[command, &[subcommand]].concat(), &text)?;
    }
    Ok(sections)
}

#[test]
fn the_manual_has_the_help_of_each_command() -> Result<()> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../", "docs/reference/commands.md");
    let page = std::fs::read_to_string(file)?;
    let introduction = page.split("\n## ").next().unwrap_or_default();
    verdict::check_generated(file, &(introduction.to_owned() + &reference(&[], "")?));
    Ok(())
}

/// Completion reads the tree itself, so it also knows a command that no group names.
#[test]
fn each_command_is_in_a_group_of_the_help() -> Result<()> {
    for command in [&[] as &[&str], &["app"]] {
        let (text, all) = (help(command)?, complete(&[command, &[""]].concat())?);
        assert_eq!(listed(&text), BTreeSet::from_iter(all.iter().map(String::as_str)));
        assert!(!all.is_empty() && INTERNAL.iter().all(|name| !all.contains(*name)));
    }
    Ok(())
}

#[test]
fn a_subcommand_of_app_shows_only_its_own_examples() -> Result<()> {
    let (all, own) = (help(&["app"])?, help(&["app", "stop"])?);
    assert!(all.contains("bramble app deploy") && own.contains("bramble app stop shop"));
    assert!(!own.contains("bramble app deploy"), "{own}");
    Ok(())
}

#[test]
fn completion_needs_no_cluster() -> Result<()> {
    assert!(complete(&["app", "install", "imm"])?.contains("immich"));
    assert!(complete(&["app", "show", ""])?.is_empty());
    for shell in ["bash", "zsh", "fish"] {
        let script = String::from_utf8(run(&["completion", shell], &[])?.stdout)?;
        assert!(script.contains("BRAMBLE_COMPLETE"), "{shell}: {script}");
    }
    Ok(())
}

#[test]
fn json_before_a_subcommand_is_refused() -> Result<()> {
    let output = run(&["app", "--json", "stop", "shop"], &[])?;
    assert!(String::from_utf8(output.stderr)?.contains("--json belongs after"));
    Ok(())
}

/// Each command runs until it misses the cluster or a file, and exits with 1. Wrong arguments would exit with 2.
#[test]
fn commands_of_the_last_release_are_accepted() -> Result<()> {
    for line in include_str!("released_commands.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let words = shell_words::split(line)?;
        let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
        // These would act on this machine or its network. Clap reports an unknown word before it reaches --help.
        let is_local =
            INTERNAL.contains(&words[0]) || ["backup-job", "discovery", "update"].contains(&words[0]);
        let waits_for_daemon = line.starts_with("operation follow");
        if is_local || waits_for_daemon || line == "restore" {
            words.push("--help");
        }
        let output = run(&words, &[])?;
        ensure!(
            matches!(output.status.code(), Some(0 | 1)),
            "bramble {line}: {output:?}"
        );
    }
    Ok(())
}

#[test]
fn the_version_names_the_protocol_and_then_the_commit() -> Result<()> {
    let line = String::from_utf8(run(&["--version"], &[])?.stdout)?;
    let (version, protocol) = (env!("CARGO_PKG_VERSION"), model::Protocol::CURRENT);
    let commit = env!("BUILT_COMMIT");
    assert_eq!(
        line,
        format!("bramble {version} (node protocol {protocol}), commit {commit}\n")
    );
    Ok(())
}
