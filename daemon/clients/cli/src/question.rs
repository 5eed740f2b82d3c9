//! Prompts for the user. All prompts behave alike:
//!
//! - Prompts go to standard error, because standard output may be redirected.
//! - Answers are read without a terminal too: scripts write them to standard input, and `ssh` does so without `-t`.
//! - An empty answer, the end of the input and Ctrl-C abort the command, so commands prompt before they change anything.
//! - Input is echoed, because users copy keys from paper. Only the password of another server is hidden.

use crate::platform::InputMode;
use anyhow::{Context as _, bail};
use model::Hidden;
use std::io::{BufRead, IsTerminal as _};

/// Longest answer, in bytes.
const MAX_ANSWER: u64 = 4096;

/// Prompts for a text, and returns it trimmed.
///
/// # Errors
/// If there is no answer.
pub(crate) fn ask(question: &str) -> anyhow::Result<String> {
    match read_answer(question)? {
        Some(answer) if !answer.is_empty() => Ok(answer),
        _ => bail!("no answer given; nothing was changed"),
    }
}

/// Prompts for a password, which a terminal does not show.
///
/// # Errors
/// If there is no answer.
pub(crate) fn ask_password(question: &str) -> anyhow::Result<Hidden<String>> {
    // After Ctrl-C, the shell restores the terminal.
    let hiding = std::io::stdin().is_terminal().then(InputMode::hidden);
    let _mode = hiding.transpose().context("hiding the password")?;

    eprint!("{question}");
    let password = read_password();
    eprintln!();
    password
}

/// Reads a password from the first line of standard input.
///
/// # Errors
/// If there is no such line.
pub(crate) fn read_password() -> anyhow::Result<Hidden<String>> {
    first_line(std::io::stdin().lock()).map(Hidden::new)
}

/// Spaces may be part of a password.
fn first_line(input: impl BufRead) -> anyhow::Result<String> {
    let line = input.take(MAX_ANSWER).lines().next().transpose();
    line.context("reading the password")?
        .context("no password given; nothing was changed")
}

/// Asks for confirmation.
///
/// # Errors
/// Unless the answer is yes.
pub(crate) fn confirm(question: &str) -> anyhow::Result<()> {
    match is_yes(&ask(&format!("{question} [y/N] "))?) {
        true => Ok(()),
        false => bail!("nothing was changed"),
    }
}

/// Waits for Enter. Returns true if the user can be prompted again.
///
/// # Errors
/// If the input cannot be read.
pub(crate) fn wait_for_enter(question: &str) -> anyhow::Result<bool> {
    let answer = read_answer(question)?;
    Ok(can_press_again(answer.as_deref(), std::io::stdin().is_terminal()))
}

/// False at the end of the input, and for a pipe that sends text: `yes` would cause an endless loop.
fn can_press_again(answer: Option<&str>, is_terminal: bool) -> bool {
    answer.is_some_and(|answer| is_terminal || answer.is_empty())
}

/// Shows a question, and reads the answer; none at the end of the input.
fn read_answer(question: &str) -> anyhow::Result<Option<String>> {
    eprint!("{question}");
    let input = std::io::stdin();
    let answer = read_line(input.lock());
    if !input.is_terminal() {
        // Without a terminal, the newline is not echoed.
        eprintln!();
    }
    answer
}

fn read_line(input: impl BufRead) -> anyhow::Result<Option<String>> {
    let mut line = String::new();
    let read = input.take(MAX_ANSWER).read_line(&mut line);
    let read = read.context("reading the answer")?;
    Ok((read > 0).then(|| line.trim().to_owned()))
}

pub(crate) fn is_yes(answer: &str) -> bool {
    ["y", "yes"].contains(&answer.to_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_one_line_and_the_end_of_the_input_is_none() {
        let mut input = &b" a key \r\n\nrest"[..];
        let mut next = || read_line(&mut input).unwrap();
        assert_eq!(next().as_deref(), Some("a key"));
        assert_eq!(next().as_deref(), Some(""));
        assert_eq!(next().as_deref(), Some("rest"));
        assert_eq!(next(), None);
        let endless = "x".repeat(10_000);
        let read = read_line(endless.as_bytes()).unwrap();
        assert_eq!(read.map(|line| line.len()), Some(4096));
    }

    #[test]
    fn a_password_keeps_its_spaces() {
        assert_eq!(first_line(&b" a,b \r\nrest"[..]).unwrap(), " a,b ");
        assert_eq!(first_line(&b"pw"[..]).unwrap(), "pw");
        assert!(first_line(&b""[..]).is_err());
    }

    #[test]
    fn a_pipe_that_never_ends_is_nobody() {
        for (answer, is_terminal, expected) in [
            (Some(""), true, true),
            (Some("done"), true, true),
            (None, true, false),
            (Some(""), false, true),
            (Some("yes"), false, false),
            (None, false, false),
        ] {
            assert_eq!(can_press_again(answer, is_terminal), expected, "{answer:?}");
        }
    }

    #[test]
    fn only_yes_is_yes() {
        for (answer, expected) in [("y", true), ("YES", true), ("n", false), ("yess", false)] {
            assert_eq!(is_yes(answer), expected, "{answer}");
        }
    }
}
