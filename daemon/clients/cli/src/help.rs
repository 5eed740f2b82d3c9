//! The help's lists of commands, grouped by what an owner wants to do. Clap itself has only one list for each command.

use clap::Command;

const EXAMPLES: &str = "\
Examples:
  bramble status                         is all well, and if not, what to do
  bramble app install immich             install a ready app
  bramble app deploy                     run this folder's compose.yaml
  bramble app logs immich                read an app's logs
  bramble backup init /mnt/usb/backups   start nightly backups
  bramble password                       on a board: show the first password of http://CLUSTER.local:2378

Run bramble COMMAND --help for examples and details. Commands that list or show something take --json.";
const EXIT_CODES: &str =
    "Exit codes: 0 done, 1 failed, 2 wrong arguments, 3 an operation is incomplete, 4 it was cancelled.";

/// The end of a program's help, around the lines that are that program's own.
pub fn footer(own: &str) -> String {
    format!("{EXAMPLES}\n{own}\n{EXIT_CODES}")
}

/// A title, and the names of its commands.
type Group = (&'static str, &'static [&'static str]);

const TOP: &[Group] = &[
    ("Everyday", &["status", "app", "store", "files", "top"]),
    ("Data", &["backup", "restore", "undo", "volume", "disk", "share"]),
    (
        "Access",
        &["password", "address", "https", "device", "token", "context"],
    ),
    (
        "Upkeep",
        &[
            "board",
            "update",
            "alert",
            "ups",
            "balance",
            "swarm",
            "shutdown",
            "completion",
        ],
    ),
    (
        "Troubleshooting",
        &[
            "doctor",
            "history",
            "operation",
            "discovery",
            "takeover",
            "membership",
        ],
    ),
];

const APP: &[Group] = &[
    (
        "Everyday",
        &["ls", "show", "logs", "exec", "run", "restart", "stop", "start"],
    ),
    ("Installation", &["catalog", "install", "deploy", "import", "rm"]),
    (
        "Update",
        &["check", "update", "upgrade", "versions", "rollback", "dismiss"],
    ),
    ("Git", &["follow", "unfollow"]),
    ("Placement", &["sleep", "move", "protect", "continue"]),
];

/// Groups the two long lists of the tree, and shortens the examples of the subcommands of `bramble app`.
pub(crate) fn grouped(tree: Command) -> Command {
    with_groups(
        tree.mut_subcommand("app", |app| with_groups(with_own_examples(app), APP)),
        TOP,
    )
}

/// A subcommand that shares the examples of `bramble app` keeps only the lines that use it, if there are any.
fn with_own_examples(app: Command) -> Command {
    let examples = |command: &Command| {
        command
            .get_after_help()
            .map(ToString::to_string)
            .unwrap_or_default()
    };
    let all = examples(&app);
    app.mut_subcommands(|command| match examples_of(&all, command.get_name()) {
        Some(own) if examples(&command) == all => command.after_help(own),
        _ => command,
    })
}

fn examples_of(all: &str, subcommand: &str) -> Option<String> {
    let usage = format!("bramble app {subcommand} ");
    let lines: Vec<&str> = all.lines().filter(|line| line.contains(&usage)).collect();
    (!lines.is_empty()).then(|| format!("Examples:\n{}", lines.join("\n")))
}

fn with_groups(command: Command, groups: &[Group]) -> Command {
    let styles = command.get_styles();
    let (header, literal) = (*styles.get_header(), *styles.get_literal());
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (title, names) in groups {
        template += &format!("{header}{title} commands:{header:#}\n");
        let found = names.iter().filter_map(|name| command.find_subcommand(name));
        for listed in found.filter(|listed| !listed.is_hide_set()) {
            let about = listed.get_about().map(ToString::to_string).unwrap_or_default();
            template += &format!("  {literal}{:10}{literal:#}  {about}\n", listed.get_name());
        }
        template.push('\n');
    }
    template += &format!("{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template)
}
