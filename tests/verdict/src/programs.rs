//! Programs that a test starts.

use std::{env, path::Path, process::Command};

/// Reports the current test as skipped, and returns true, if one of the programs is missing. Each is given as its name in `PATH` or its
/// absolute path, and its Debian package.
#[must_use = "a skipped test must return"]
pub fn skip_without(programs: &[(&str, &str)]) -> bool {
    let advice = advice(programs);
    advice.inspect(|advice| crate::skip(advice)).is_some()
}

/// What to install; `None` if no program is missing.
fn advice(programs: &[(&str, &str)]) -> Option<String> {
    let path = env::var_os("PATH").unwrap_or_default();
    let exists = |program: &str| env::split_paths(&path).any(|folder| folder.join(program).is_file());
    let missing = programs.iter().filter(|(program, _)| !exists(program));
    let (programs, packages): (Vec<&str>, Vec<&str>) = missing.copied().unzip();
    let advice = format!(
        "needs {}: apt-get install {}",
        programs.join(", "),
        packages.join(" ")
    );
    (!programs.is_empty()).then_some(advice)
}

/// A command for a program that was compiled with the test, such as the test's own.
///
/// Under `cross test` the kernel may be unable to run that program, so the command starts with the emulator that cargo was given.
pub fn target_command(program: impl AsRef<Path>) -> Command {
    let variable = format!(
        "CARGO_TARGET_{}_UNKNOWN_LINUX_GNU_RUNNER",
        env::consts::ARCH.to_uppercase()
    );
    let runner = env::var(variable).unwrap_or_default();
    let mut words = runner.split_whitespace();
    let Some(emulator) = words.next() else {
        return Command::new(program.as_ref());
    };
    let mut command = Command::new(emulator);
    command.args(words).arg(program.as_ref());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_programs_are_named_with_their_packages() {
        let (shell, by_path) = (("sh", "dash"), ("/bin/sh", "dash"));
        assert_eq!(advice(&[shell, by_path]), None);
        assert_eq!(
            advice(&[("no-such-program", "one"), shell, ("/no/such/program", "two")]).unwrap(),
            "needs no-such-program, /no/such/program: apt-get install one two"
        );
    }
}
