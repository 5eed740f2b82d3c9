//! The web page of a lab's cluster, as whoever knows its password has it.

use crate::TIMEOUT;
use crate::browser::Browser;
use anyhow::{Context as _, Result};
use lab::{Board, CommandOutput, Lab};

/// The command that shows or changes the password, on a board.
///
/// # Errors
/// If it fails.
pub fn password(board: &Board, arguments: &[&str]) -> Result<String> {
    let program = lab::cargo::daemon_binary();
    let program = program.to_str().context("the path is not UTF-8")?;
    board.sh(&[&[program, "password"], arguments].concat()).ok()
}

/// Chooses a role's password by the command.
pub fn choose_password(board: &Board, role: &str, password: &str) -> CommandOutput {
    let program = lab::cargo::daemon_binary();
    let script = "echo \"$1\" | \"$0\" password --role \"$2\" --stdin";
    board.sh(&["sh", "-c", script, &program.to_string_lossy(), password, role])
}

/// Signs in with a password, and waits for the answer.
///
/// # Errors
/// If there is no form for that, or no answer.
pub fn sign_in(browser: &mut Browser, password: &str) -> Result<()> {
    browser.fill("#entrance [type=password]", password)?;
    browser.enter()?;
    browser.until("!document.querySelector('#entrance button').disabled")
}

/// A browser that shows a board's page, signed in as administrator.
///
/// # Errors
/// If the page is not shown.
pub fn open(lab: &Lab, board: &Board) -> Result<Browser> {
    open_with(lab, board, &password(board, &[])?)
}

/// A browser that shows a board's page, signed in with this password.
///
/// # Errors
/// If the page is not shown.
pub fn open_with(lab: &Lab, board: &Board, password: &str) -> Result<Browser> {
    let mut browser = Browser::open(lab)?;
    browser.go(&format!("http://{}:2378/", board.address()))?;
    enter(lab, &mut browser, password)?;
    Ok(browser)
}

/// Signs in, and waits for the overview.
///
/// # Errors
/// If the page does not take the password in time.
pub fn enter(lab: &Lab, browser: &mut Browser, password: &str) -> Result<()> {
    // A worker that has just started does not know yet who may come in, and a new password takes a moment.
    lab.wait_for("signing in", TIMEOUT, || {
        sign_in(browser, password)?;
        Ok((browser.value("localStorage.getItem('session') !== null")? == true).then_some(()))
    })?;
    browser.sees("Services")
}
