//! The help of each command.

use anyhow::{Result, ensure};

/// The longest line, in characters.
const MAX_WIDTH: usize = 110;

/// Checks the help of a command, and of those that it lists.
fn check(command: &[&str]) -> Result<()> {
    let mut ask = verdict::target_command(env!("CARGO_BIN_EXE_bramble"));
    let output = ask.args(command).arg("--help").output()?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    let help = String::from_utf8(output.stdout)?;
    ensure!(help.contains("Example"), "{command:?} has no example");
    for line in help.lines() {
        ensure!(line.chars().count() <= MAX_WIDTH, "{command:?}: {line}");
    }
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let listed = listed.take_while(|line| !line.is_empty());
    let names = listed.filter_map(|line| line.split_whitespace().next());
    for name in names.filter(|name| *name != "help") {
        check(&[command, &[name]].concat())?;
    }
    Ok(())
}

#[test]
fn each_command_has_examples_and_fits_a_terminal() -> Result<()> {
    check(&[])
}
