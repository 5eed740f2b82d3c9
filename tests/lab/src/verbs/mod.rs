//! The verbs of `cargo lab`, each in its own file.

mod address;
mod arrows;
mod bench;
mod build;
mod card;
mod chaos;
mod cross;
mod cut;
mod demo;
mod down;
mod failover;
mod fix;
mod heal;
mod image;
mod images;
mod install;
mod instructions;
mod janitor;
mod kill;
mod power_off;
mod random;
mod release;
mod session;
mod setup;
mod sh;
mod shell_settings;
mod start;
mod stop;
mod story;
mod test;
mod up;
mod upgrade;
mod verify;

use std::{
    os::unix::process::ExitStatusExt,
    process::{Command, ExitCode, ExitStatus},
};

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, Subcommand};
use lab::{Board, Lab, Name};

/// The commands of `cargo lab`.
#[derive(Debug, Subcommand)]
pub enum Verb {
    Setup(setup::Setup),
    Build(build::Build),
    Images(images::Images),
    Up(up::Up),
    Sh(sh::Sh),
    Kill(kill::Kill),
    Stop(stop::Stop),
    Start(start::Start),
    Cut(cut::Cut),
    Heal(heal::Heal),
    Address(address::Address),
    PowerOff(power_off::PowerOff),
    Card(card::Card),
    Down(down::Down),
    Demo(demo::Demo),
    Test(test::Test),
    Cross(cross::Cross),
    Instructions(instructions::Instructions),
    Upgrade(upgrade::Upgrade),
    Install(install::Install),
    Chaos(chaos::Chaos),
    Failover(failover::Failover),
    Verify(verify::Verify),
    Fix(fix::Fix),
    Arrows(arrows::Arrows),
    Bench(bench::Bench),
    Image(image::Image),
    Release(release::Release),
    Janitor(janitor::Janitor),
}

impl Verb {
    /// Runs the command.
    pub fn run(self) -> Result<ExitCode> {
        match self {
            Verb::Setup(verb) => verb.run()?,
            Verb::Build(verb) => verb.run()?,
            Verb::Images(verb) => verb.run()?,
            Verb::Up(verb) => verb.run()?,
            Verb::Sh(verb) => return verb.run(),
            Verb::Kill(verb) => verb.run()?,
            Verb::Stop(verb) => verb.run()?,
            Verb::Start(verb) => verb.run()?,
            Verb::Cut(verb) => verb.run()?,
            Verb::Heal(verb) => verb.run()?,
            Verb::Address(verb) => verb.run()?,
            Verb::PowerOff(verb) => verb.run()?,
            Verb::Card(verb) => verb.run()?,
            Verb::Down(verb) => verb.run()?,
            Verb::Demo(verb) => verb.run()?,
            Verb::Test(verb) => verb.run()?,
            Verb::Cross(verb) => return verb.run(),
            Verb::Instructions(verb) => verb.run()?,
            Verb::Upgrade(verb) => verb.run()?,
            Verb::Install(verb) => verb.run()?,
            Verb::Chaos(verb) => verb.run()?,
            Verb::Failover(verb) => verb.run()?,
            Verb::Verify(verb) => verb.run()?,
            Verb::Fix(verb) => verb.run()?,
            Verb::Arrows(verb) => verb.run()?,
            Verb::Bench(verb) => verb.run()?,
            Verb::Image(verb) => verb.run()?,
            Verb::Release(verb) => verb.run()?,
            Verb::Janitor(verb) => verb.run()?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The choice of a lab.
#[derive(Debug, Clone, Args)]
pub struct Which {
    /// The lab's name; labs with different names can run side by side
    #[arg(long, default_value = "lab", global = true)]
    name: Name,
}

impl Which {
    /// Opens the running lab, whose boards only root can reach.
    fn open(&self) -> Result<Lab> {
        let lab = Lab::open(self.name.clone())?;
        lab::setup::require_root()?;
        Ok(lab)
    }
}

/// The choice of boards of a lab.
#[derive(Debug, Args)]
pub struct Boards {
    /// The boards: board-1, or just 1
    #[arg(required = true, value_name = "BOARD")]
    boards: Vec<String>,
    #[command(flatten)]
    which: Which,
}

impl Boards {
    /// Does something with each of them, and prints their names.
    fn each(&self, done: &str, act: impl Fn(&Board) -> Result<()>) -> Result<()> {
        let lab = self.lab()?;
        for number in self.numbers(&lab)? {
            let board = lab.board(number);
            act(board)?;
            println!("{} {done}", board.name());
        }
        Ok(())
    }

    fn lab(&self) -> Result<Lab> {
        self.which.open()
    }

    fn numbers(&self, lab: &Lab) -> Result<Vec<usize>> {
        self.boards.iter().map(|name| number(lab, name)).collect()
    }
}

/// The number of a board that a person named.
fn number(lab: &Lab, name: &str) -> Result<usize> {
    let number = name.strip_prefix("board-").unwrap_or(name).parse::<usize>();
    match number {
        Ok(number) if (1..=lab.boards().len()).contains(&number) => Ok(number),
        _ => bail!(
            "no board {name:?}: the lab {} has board-1 to board-{}",
            lab.name(),
            lab.boards().len()
        ),
    }
}

/// A command's exit code; after a signal, the code that a shell would give.
fn exit_code(status: ExitStatus) -> ExitCode {
    let code = status.code().or_else(|| Some(128 + status.signal()?));
    ExitCode::from(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX))
}

/// Fails with the errors of all checks that have failed.
fn all_of(results: impl IntoIterator<Item = Result<()>>) -> Result<()> {
    let errors = results.into_iter().filter_map(Result::err);
    let errors: Vec<String> = errors.map(|error| format!("{error:#}")).collect();
    ensure!(errors.is_empty(), errors.join("\n"));
    Ok(())
}

/// Runs a command whose output the person sees.
fn show(command: &mut Command) -> Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    let status = command
        .status()
        .with_context(|| format!("cannot start {program}"))?;
    if !status.success() {
        let words: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
        bail!("`{program} {}` failed: {status}", words.join(" "));
    }
    Ok(())
}
