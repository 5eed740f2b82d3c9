//! Compiling for CI: every crate once, by clippy's compiler, so that its lints come along with the programs.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use lab::{cargo::cargo, run};
use serde_json::Value;

use super::aside::{Aside, ONCE};

/// The folders, below `tests`, of the packages that test whole clusters.
const CLUSTERS: [&str; 3] = ["e2e", "compat", "clients"];

/// The setting of cargo that has clippy compile. A build without it would compile the workspace again.
pub const WITH_LINTS: [(&str, &str); 1] = [("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")];

/// Lints and errors, as cargo shows them.
type Problems = BTreeSet<String>;

/// A program with tests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Program {
    pub path: PathBuf,
    /// Its package's.
    pub folder: PathBuf,
    /// True if its tests are of whole clusters.
    pub clusters: bool,
}

/// Compiles the daemon, the lab's own program, which tidies up after labs, and the programs that test whole clusters.
pub fn clusters() -> Result<Vec<Program>> {
    let text = run(&mut cargo(&["metadata", "--no-deps", "--format-version", "1"])).ok()?;
    let metadata = serde_json::from_str(&text).context("cargo metadata is no JSON")?;
    let mut targets = ["--bin", "bramble", "--bin", "bramble-lab"]
        .map(str::to_owned)
        .to_vec();
    for name in tests_of_clusters(&metadata) {
        targets.extend(["--test".to_owned(), name]);
    }
    let mut programs = Vec::new();
    compile(&targets, Aside::Alone, |program| programs.push(program))?;
    Ok(programs)
}

fn tests_of_clusters(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"].as_array().into_iter().flatten();
    let targets = packages
        .filter(|package| folder_of(package).is_some_and(has_clusters))
        .filter_map(|package| package["targets"].as_array())
        .flatten();
    targets
        .filter(|target| target["kind"][0] == "test")
        .filter_map(|target| target["name"].as_str().map(str::to_owned))
        .collect()
}

/// The folder of the package that one of cargo's messages is about.
fn folder_of(message: &Value) -> Option<&Path> {
    Path::new(message["manifest_path"].as_str()?).parent()
}

fn has_clusters(folder: &Path) -> bool {
    let mut names = CLUSTERS.iter();
    names.any(|name| folder.ends_with(Path::new("tests").join(name)))
}

/// Compiles all that there is. `found` gets each program with tests once it is there.
pub fn everything(aside: Aside, found: impl FnMut(Program)) -> Result<Problems> {
    compile(&["--all-targets".to_owned()], aside, found)
}

/// It is always asked for the whole workspace, whatever it is to build of that: for fewer packages cargo would choose other features of
/// the libraries that they share, and build those twice.
fn compile(targets: &[String], aside: Aside, mut found: impl FnMut(Program)) -> Result<Problems> {
    let mut command = cargo(&["build", "--workspace", "--message-format=json"]);
    command.args(targets).envs(WITH_LINTS).envs(ONCE);
    let mut problems = Problems::new();
    let ran = aside.lines(&mut command, |line| {
        let Ok(message) = serde_json::from_str::<Value>(line) else {
            return;
        };
        problems.extend(problem(&message));
        if let Some(program) = program(&message) {
            found(program);
        }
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

/// The program with tests that one of cargo's messages is about.
fn program(message: &Value) -> Option<Program> {
    message["profile"]["test"].as_bool().filter(|test| *test)?;
    let folder = folder_of(message)?;
    Some(Program {
        path: message["executable"].as_str()?.into(),
        folder: folder.to_owned(),
        clusters: has_clusters(folder) && message["target"]["kind"][0] == "test",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn programs_and_lints_are_found_in_cargos_messages() {
        let message = |text: &str| serde_json::from_str::<Value>(text).unwrap();
        let built = |kind: &str, test: bool, executable: &str| {
            message(&format!(
                r#"{{"reason":"compiler-artifact","manifest_path":"/r/tests/e2e/Cargo.toml","target":{{"kind":["{kind}"]}},"profile":{{"test":{test}}},"executable":{executable}}}"#
            ))
        };
        let expected = |path: &str, clusters| {
            Some(Program {
                path: path.into(),
                folder: "/r/tests/e2e".into(),
                clusters,
            })
        };
        assert_eq!(
            program(&built("test", true, r#""/t/mesh-1a""#)),
            expected("/t/mesh-1a", true)
        );
        assert_eq!(
            program(&built("lib", true, r#""/t/e2e-1a""#)),
            expected("/t/e2e-1a", false)
        );
        assert_eq!(program(&built("lib", false, "null")), None);

        let useless = r#"{"reason":"compiler-message","message":{"level":"warning","spans":[{}],"rendered":"warning: useless"}}"#;
        assert_eq!(problem(&message(useless)).unwrap(), "warning: useless");
        let count = r#"{"reason":"compiler-message","message":{"level":"warning","spans":[],"rendered":"warning: 1 warning emitted"}}"#;
        assert_eq!(problem(&message(count)), None);
        assert_eq!(problem(&built("lib", false, "null")), None);
    }

    #[test]
    fn tests_of_clusters_are_found_in_the_metadata() {
        let metadata = serde_json::json!({ "packages": [
            { "manifest_path": "/r/tests/e2e/Cargo.toml", "targets": [
                { "name": "bramble_e2e", "kind": ["lib"] }, { "name": "mesh", "kind": ["test"] },
            ] },
            { "manifest_path": "/r/daemon/network/dataplane/Cargo.toml", "targets": [{ "name": "names", "kind": ["test"] }] },
        ] });
        assert_eq!(tests_of_clusters(&metadata), ["mesh"]);
    }

    #[test]
    fn lints_come_with_the_programs_also_when_nothing_is_compiled_anew() {
        let folder = std::env::temp_dir().join(format!("lab-compile-{}", std::process::id()));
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
            let mut programs = Vec::new();
            let problems = compile(&words, Aside::Alone, |program| programs.push(program)).unwrap();
            let lint = problems.iter().find(|text| text.contains("clippy::len_zero"));
            assert!(lint.is_some(), "{problems:?}");
            let mut programs = programs.iter();
            let passes = programs.find(|program| program.path.to_string_lossy().contains("/passes-"));
            let ran = run(&mut std::process::Command::new(&passes.unwrap().path));
            assert!(ran.ok().unwrap().contains("1 passed"));
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
