//! Compiling for CI: every crate once, by clippy's compiler, so that its lints come along with the programs.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use lab::cargo::cargo;
use serde_json::Value;

use super::aside::{Aside, ONCE};

/// The variables of CI's builds of the workspace. A build with others would compile the workspace again.
pub const SETTINGS: [(&str, &str); 3] = [("RUSTC_WORKSPACE_WRAPPER", "clippy-driver"), ONCE[0], ONCE[1]];

/// Lints and errors, as cargo shows them.
pub type Problems = BTreeSet<String>;

/// Compiles the targets that these options of cargo select, and returns their lints.
///
/// Cargo is always asked for the whole workspace: for fewer packages it would choose other features of the libraries that they share, and
/// build those twice.
pub fn compile(targets: &[String], aside: Aside) -> Result<Problems> {
    let mut command = cargo(&["build", "--workspace", "--message-format=json"]);
    command.args(targets).envs(SETTINGS);
    let mut problems = Problems::new();
    let ran = aside.lines(&mut command, |line| {
        problems.extend(serde_json::from_str(line).ok().as_ref().and_then(problem));
    })?;
    let listed: String = problems.iter().map(String::as_str).collect();
    ensure!(ran.success(), "not compiled:\n{listed}{}", ran.stderr);
    Ok(problems)
}

/// The lint or error in one of cargo's messages. A warning that is of no place in the code only counts the others.
fn problem(message: &Value) -> Option<String> {
    let problem = &message["message"];
    let of_a_place = problem["spans"].as_array().is_some_and(|spans| !spans.is_empty());
    let counts = of_a_place || problem["level"] == "error";
    problem["rendered"].as_str().filter(|_| counts).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn lints_are_found_in_cargos_messages() {
        let message = |text: &str| serde_json::from_str::<Value>(text).unwrap();
        let useless = r#"{"reason":"compiler-message","message":{"level":"warning","spans":[{}],"rendered":"warning: useless"}}"#;
        assert_eq!(problem(&message(useless)).unwrap(), "warning: useless");
        let count = r#"{"reason":"compiler-message","message":{"level":"warning","spans":[],"rendered":"warning: 1 warning emitted"}}"#;
        assert_eq!(problem(&message(count)), None);
        assert_eq!(problem(&message(r#"{"reason":"compiler-artifact"}"#)), None);
    }

    #[test]
    #[ignore = "needs clippy"]
    fn lints_come_with_the_programs_also_when_nothing_is_compiled_anew() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        for (file, text) in [
            (
                "Cargo.toml",
                "[package]\nname = \"small\"\nedition = \"2024\"\n[workspace]\n",
            ),
            (
                "src/main.rs",
                "fn main() {\n    let name = \"small\";\n    println!(\"{}\", name.len() == 0);\n}\n",
            ),
            ("tests/passes.rs", "#[test]\nfn passes() {}\n"),
        ] {
            let path = folder.join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let manifest = folder.join("Cargo.toml").display().to_string();
        let target = folder.join("target").display().to_string();
        let common = ["--manifest-path", &manifest, "--target-dir", &target];
        for chosen in [&["--bin", "small", "--test", "passes"][..], &["--all-targets"]] {
            let words: Vec<String> = common.iter().chain(chosen).map(|&word| word.to_owned()).collect();
            let problems = compile(&words, Aside::Alone).unwrap();
            let lint = problems.iter().find(|text| text.contains("clippy::len_zero"));
            assert!(lint.is_some(), "{problems:?}");
            assert!(folder.join("target/debug/small").is_file());
        }
    }
}
