//! `cargo lab`: local test clusters, and the project's commands for building and testing. Each subcommand has one file.

use std::process::ExitCode;

use clap::Parser;

mod arrows_table;
mod ownership;
mod supervisor;
mod verbs;

/// Run a cluster of boards on this machine, and build and test the project.
#[derive(Debug, Parser)]
#[command(
    name = "cargo lab",
    bin_name = "cargo lab",
    max_term_width = 110,
    after_help = "Examples:\n  \
        cargo lab demo                      from a fresh clone to three boards that run services\n  \
        cargo lab up --boards 5             five boards\n  \
        cargo lab sh board-1 -- ip addr     a command on a board\n  \
        cargo lab power-off board-2         cut its power; `cargo lab start board-2` switches it on\n  \
        cargo lab down                      remove the boards\n  \
        cargo lab test                      the tests that CI runs; --all for the rest too"
)]
struct Arguments {
    #[command(subcommand)]
    verb: verbs::Verb,
}

fn main() -> ExitCode {
    let result = match Arguments::parse().verb {
        // A shell handles Ctrl-C itself, and a janitor never gets it.
        verb @ (verbs::Verb::Sh(_) | verbs::Verb::Janitor(_)) => verb.run(),
        verb => supervisor::supervise(|| verb.run()),
    };

    match result {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn every_verb_shows_an_example() {
        let command = Arguments::command();
        command.clone().debug_assert();
        for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set()) {
            let help = verb.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.contains("cargo lab"), "{}", verb.get_name());
        }
    }
}
