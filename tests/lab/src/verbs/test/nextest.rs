//! Runs compiled tests with cargo-nextest (`.config/nextest.toml`), and reads their results from its JUnit report.

use std::{fs, path::PathBuf, process::Command, sync::Arc};

use anyhow::{Context, Result, ensure};
use lab::{
    CommandOutput,
    cargo::{building, cargo},
    packages, run, typed,
};
use serde::{Deserialize, de::IgnoredAny};
use tempfile::TempDir;

/// The path of cargo-nextest, which is fetched if it is missing.
pub fn install() -> Result<PathBuf> {
    packages::program("cargo-nextest", "cargo install --locked cargo-nextest")
}

/// Programs with tests. Once they are listed, running them needs no cargo, which may be compiling other things.
#[derive(Debug, Clone)]
pub struct Suite {
    nextest: PathBuf,
    profile: &'static str,
    /// Has the list of programs, and the report.
    folder: Arc<TempDir>,
    environment: Vec<(&'static str, String)>,
    partition: Option<&'static str>,
}

/// One run of one test.
#[derive(Debug)]
pub struct TestRun {
    /// The program's id and the test's name, as nextest shows them.
    pub title: String,
    /// A filter that selects this test alone.
    pub filter: String,
    pub output: CommandOutput,
}

impl Suite {
    /// Lists the programs that these options of cargo select. `build` has the variables that they were compiled with.
    pub fn list(profile: &'static str, targets: &[String], build: &[(&str, &str)]) -> Result<Self> {
        let (nextest, folder) = (install()?, Arc::new(TempDir::new()?));
        let mut list = building(&nextest);
        list.args([
            "nextest",
            "list",
            "--workspace",
            "--list-type=binaries-only",
            "--message-format=json",
        ]);
        let programs = run(list.args(targets).envs(build.iter().copied())).ok()?;
        fs::write(folder.path().join("programs.json"), programs)?;
        let packages = run(&mut cargo(&["metadata", "--format-version", "1"])).ok()?;
        fs::write(folder.path().join("packages.json"), packages)?;
        // Tests say in their output that they were skipped.
        let settings = format!(
            "[profile.{profile}.junit]\npath = {:?}\nstore-success-output = true\n",
            folder.path().join("junit.xml").to_string_lossy()
        );
        fs::write(folder.path().join("settings.toml"), settings)?;
        Ok(Suite {
            nextest,
            profile,
            folder,
            environment: Vec::new(),
            partition: None,
        })
    }

    /// The same suite, whose tests get these variables.
    pub fn with_environment(mut self, variables: impl IntoIterator<Item = (&'static str, String)>) -> Self {
        self.environment.extend(variables);
        self
    }

    /// Only this partition of the suite. With a partition by hash, a retry finds its test again.
    pub fn with_partition(mut self, partition: &'static str) -> Self {
        self.partition = Some(partition);
        self
    }

    /// Runs the tests that a filter of nextest selects, ignored ones too. Nextest shows the progress and the failures.
    pub fn run(&self, filter: &str) -> Result<Vec<TestRun>> {
        let report = self.folder.path().join("junit.xml");
        fs::write(&report, "")?;
        let mut command = self.command();
        let status = command.args(["--filterset", filter]).status();
        let status = status.with_context(|| format!("cannot start {}", self.nextest.display()))?;
        let runs = read_report(&fs::read_to_string(&report)?);
        let explained = |runs: &Vec<TestRun>| runs.iter().any(|run| !run.output.success());
        ensure!(
            status.success() || runs.as_ref().is_ok_and(explained),
            "`{}` failed: {status}",
            typed(&command)
        );
        runs
    }

    fn command(&self) -> Command {
        let file = |name| self.folder.path().join(name).display().to_string();
        let mut command = building(&self.nextest);
        // The caller's filter replaces the default filter, so that the runner's own tests can select child tests.
        command
            .args([
                "nextest",
                "run",
                "--run-ignored=all",
                "--ignore-default-filter",
                "--profile",
                self.profile,
            ])
            .args(self.partition.map(|partition| format!("--partition={partition}")))
            .args(["--binaries-metadata", &file("programs.json")])
            .args(["--cargo-metadata", &file("packages.json")])
            .args(["--tool-config-file", &format!("lab:{}", file("settings.toml"))])
            // Other pieces print in between.
            .env("NEXTEST_HIDE_PROGRESS_BAR", "1")
            // This variable would override the settings, and give wrong values a second chance.
            .env_remove("NEXTEST_RETRIES")
            .envs(self.environment.iter().cloned());
        command
    }
}

#[derive(Deserialize)]
struct JunitReport {
    #[serde(default)]
    testsuite: Vec<JunitSuite>,
}

#[derive(Deserialize)]
struct JunitSuite {
    #[serde(default)]
    testcase: Vec<JunitCase>,
}

#[derive(Deserialize)]
struct JunitCase {
    #[serde(rename = "@classname")]
    program: String,
    #[serde(rename = "@name")]
    name: String,
    failure: Option<IgnoredAny>,
    error: Option<IgnoredAny>,
    skipped: Option<IgnoredAny>,
    #[serde(rename = "system-out", default)]
    stdout: String,
    #[serde(rename = "system-err", default)]
    stderr: String,
}

fn read_report(xml: &str) -> Result<Vec<TestRun>> {
    let report: JunitReport = quick_xml::de::from_str(xml).context("cannot read nextest's JUnit report")?;
    let cases = report.testsuite.into_iter().flat_map(|suite| suite.testcase);
    // Nextest calls a test skipped that the filter has left out.
    let runs = cases.filter(|case| case.skipped.is_none()).map(|case| {
        let title = format!("{} {}", case.program, case.name);
        TestRun {
            filter: format!("binary_id(={}) and test(={})", case.program, case.name),
            output: CommandOutput {
                command: title.clone(),
                code: Some(i32::from(case.failure.is_some() || case.error.is_some())),
                stdout: case.stdout,
                stderr: case.stderr,
            },
            title,
        }
    });
    Ok(runs.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_and_output_are_read_from_a_report() {
        let xml = r#"<testsuites name="nextest-run"><testsuite name="bramble-e2e::clusters">
            <testcase name="mesh::turns" classname="bramble-e2e::clusters" time="1.5"/>
            <testcase name="child_owner" classname="bramble-e2e::clusters"><skipped/></testcase>
            <testcase name="names::own" classname="bramble-e2e::clusters">
                <failure type="test failure">Error: 1 &lt; 2</failure>
                <system-out>failures:</system-out><system-err>Error: 1 &lt; 2</system-err>
            </testcase>
            <testcase name="names::other" classname="bramble-e2e::clusters"><error type="execution failure"/></testcase>
        </testsuite></testsuites>"#;
        let runs = read_report(xml).unwrap();
        let passed: Vec<bool> = runs.iter().map(|run| run.output.success()).collect();
        assert_eq!(passed, [true, false, false]);
        assert_eq!(runs[1].title, "bramble-e2e::clusters names::own");
        assert_eq!(
            runs[1].filter,
            "binary_id(=bramble-e2e::clusters) and test(=names::own)"
        );
        assert_eq!(runs[1].output.stderr, "Error: 1 < 2");
        assert!(read_report("").is_err());
    }
}
