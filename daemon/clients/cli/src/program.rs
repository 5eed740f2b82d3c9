//! Argument parsing and error reporting, shared by the daemon's program and `bramble-cli`.

use crate::operation::exit_code;
use crate::platform::{PIPE_CLOSED, prepare_terminal};
use crate::{completion, help};
use clap::Parser;
use std::process::ExitCode;

/// The part of `println!`'s panic message that names a closed pipe. Windows translates its errors, so only the number is stable there.
const BROKEN_PIPE: &str = if cfg!(windows) {
    "(os error 232)"
} else {
    "Broken pipe"
};

/// Returns the program's arguments. Exits after a mistake in them, the help, or a shell's request for completions. Call it before any
/// thread starts.
pub fn start<Arguments: Parser>() -> Arguments {
    end_quietly_on_closed_output();
    prepare_terminal();
    completion::answer_shell(Arguments::command);

    let matches = help::grouped(Arguments::command()).get_matches();
    Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

/// `println!` panics once the reader of the output has gone, as `head` does. Other programs end quietly then, by SIGPIPE.
fn end_quietly_on_closed_output() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let text = panic
            .payload()
            .downcast_ref::<String>()
            .map_or("", String::as_str);
        match text.starts_with("failed printing to stdout") && text.contains(BROKEN_PIPE) {
            true => std::process::exit(PIPE_CLOSED.into()),
            false => usual(panic),
        }
    }));
}

/// Prints a command's error, and returns its exit code.
pub fn done(result: anyhow::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Errors quote programs and servers, which must not control the terminal.
            let is_control = |letter: char| letter.is_control() && !matches!(letter, '\n' | '\t');
            let text = model::errdefs::without_grpc_prefixes(format!("{error:#}"));
            eprintln!("bramble: {}", text.replace(is_control, " "));
            ExitCode::from(exit_code(&error))
        }
    }
}
