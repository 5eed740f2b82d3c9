//! docker-py's own tests: what its makers ask of Docker, asked of a board.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, Result, ensure};
use bramble_clients::{by_hand, expected};
use lab::{Board, clients, run};

const LIST: &str = include_str!("../docker-py/differences.md");
const CONTAINERS: [&str; 10] = [
    "api_container",
    "api_exec",
    "api_healthcheck",
    "api_volume",
    "api_image",
    "errors",
    "models_containers",
    "models_images",
    "models_volumes",
    "regression",
];
const SWARM: [&str; 11] = [
    "api_swarm",
    "api_service",
    "api_secret",
    "api_config",
    "models_swarm",
    "models_services",
    "models_nodes",
    "api_network",
    "api_client",
    "client",
    "models_networks",
];
/// Tests whose end is chance, with any engine.
const CHANCE: [&str; 6] = [
    // It counts warnings, which newer Pythons give of the client's own code.
    "api_client_test.py::UnixconnTest::test_resource_warnings",
    // They expect the output of a program that may not have begun yet.
    "api_container_test.py::AttachContainerTest::test_attach_no_stream",
    "api_container_test.py::CreateContainerTest::test_create_with_device_cgroup_rules",
    // They give a program one second for its output.
    "api_container_test.py::AttachContainerTest::test_attach_stream_and_cancel",
    "api_container_test.py::LogsTest::test_logs_streaming_and_follow_and_cancel",
    "models_containers_test.py::ContainerCollectionTest::test_run_with_streamed_logs_and_cancel",
];

#[test]
fn containers_images_and_volumes_are_as_docker_py_wants_them() -> Result<()> {
    let lab = by_hand("docker-py", 1)?;
    judge(lab.board(1), "containers", &CONTAINERS)
}

#[test]
fn swarms_and_networks_are_as_docker_py_wants_them() -> Result<()> {
    let lab = by_hand("docker-py-swarm", 1)?;
    judge(lab.board(1), "swarm", &SWARM)
}

/// Runs files of tests, and compares what failed with that part of the list.
fn judge(board: &Board, part: &str, files: &[&str]) -> Result<()> {
    let environment = clients::docker_py()?;
    for image in ["busybox", "alpine:3.10", "hello-world"] {
        board.docker(&["pull", "--quiet", image]).ok()?;
    }
    let outcomes = board.state_dir().with_file_name("outcomes");
    let python = environment.join("bin/python").display().to_string();
    let source = environment.join("source").display().to_string();
    let mut pytest = board.command(&[
        "env",
        "--chdir",
        source.as_str(),
        python.as_str(),
        "-m",
        "pytest",
        "-p",
        "no:cacheprovider",
        "-p",
        "outcomes",
    ])?;
    pytest
        .args(["--quiet", "--timeout=60", "--tb=no"])
        .args(CHANCE.map(|test| format!("--deselect=tests/integration/{test}")))
        .args(
            files
                .iter()
                .map(|file| format!("tests/integration/{file}_test.py")),
        )
        .env(
            "PYTHONPATH",
            Path::new(env!("CARGO_MANIFEST_DIR")).join("docker-py"),
        )
        .env("OUTCOMES", &outcomes)
        // The last version of the API that the release knows.
        .env("DOCKER_TEST_API_VERSION", "1.41");
    let ran = run(&mut pytest);
    let log = fs::read_to_string(outcomes).with_context(|| format!("pytest said {ran:?}"))?;
    let outcomes: BTreeMap<_, _> = log.lines().filter_map(outcome).collect();
    ensure!(outcomes.len() > 50, "only {} tests ran: {ran:?}", outcomes.len());
    let heading = format!("## {part}\n");
    let (_, list) = LIST.split_once(&heading).context("the list lacks a part")?;
    let list = list.split("\n## ").next().unwrap_or(list);
    expected::judge(list, &outcomes).ok("tests/clients/docker-py/differences.md")
}

/// A test's name, and what it said if it failed. Those that the suite itself passes by are left out.
fn outcome(line: &str) -> Option<(String, Option<String>)> {
    let mut parts = line.split('\t');
    let (outcome, name, _seconds, said) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    match outcome {
        "passed" => Some((name.to_owned(), None)),
        "failed" | "error" => Some((name.to_owned(), Some(said.to_owned()))),
        _ => None,
    }
}
