//! The runner with real tests of a lab, which fail in their first run only.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    time::Duration,
};

use anyhow::{Result, ensure};
use lab::{Lab, Load, Options, Style};

use super::{nextest::Suite, pieces::E2E, report::Report, runner::Runner};

/// The variable with a file that exists once the first run has begun.
const MARKER: &str = "LAB_FIRST_RUN_MARKER";

/// Runs one of the child tests below as CI would; returns the final table, and whether CI passes.
fn run_in_ci(name: &str) -> (String, bool) {
    let (report, folder) = (Report::begin(), tempfile::tempdir().unwrap());
    let marker = (MARKER, folder.path().join("marker").display().to_string());
    let suite = Suite::list("e2e", &["--bin=bramble-lab".to_owned()], &[]).unwrap();
    let module = module_path!().split_once("::").unwrap().1;
    let runner = Runner::new(&report);
    let filter = format!("test(={module}::{name})");
    runner
        .suite(&E2E, &suite.with_environment([marker]), &filter)
        .unwrap();
    runner.retry_timeouts();
    (report.table(), report.result().is_ok())
}

#[test]
#[ignore = "needs root"]
fn a_request_lost_in_the_first_run_fails_ci() {
    let (table, passed) = run_in_ci("child_loses_a_request");
    assert!(!passed && !table.contains("flaky"), "{table}");
}

#[test]
#[ignore = "needs root"]
fn a_timeout_does_not_excuse_a_request_lost_before_it() {
    let (table, passed) = run_in_ci("child_loses_a_request_and_times_out");
    assert!(!passed && !table.contains("flaky"), "{table}");
}

#[test]
#[ignore = "needs root"]
fn a_timeout_is_retried_and_listed_as_flaky_with_its_first_output() {
    let (table, passed) = run_in_ci("child_times_out");
    assert!(passed && table.contains("flaky"), "{table}");
    assert!(table.contains("the second run: not within 0 s"), "{table}");
}

/// A lab whose boards stay off, and whether this is the test's first run.
fn begin(lab: &str) -> Result<(Lab, bool)> {
    let options = Options {
        daemon: "/bin/true".into(),
        ..Options::new(1)
    };
    let lab = Lab::owned(lab, options)?;
    Ok((lab, fs::File::create_new(std::env::var(MARKER)?).is_ok()))
}

/// Starts a client and its server, which loses the first request or none.
fn serve(lab: &Lab, loses: bool) -> Result<Load> {
    let listener = lab.listen()?;
    let style = Style {
        clients: 1,
        ..Style::keeping()
    };
    let load = lab.load(&[listener.local_addr()?], style)?;
    if loses {
        drop(listener.accept()?);
    }
    let (stream, _) = listener.accept()?;
    std::thread::spawn(move || {
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        for _ in lines.filter(String::is_empty) {
            let _ = (&stream).write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
        }
    });
    Ok(load)
}

fn wait_for_second_run(lab: &Lab, is_first: bool) -> Result<()> {
    lab.wait_for("the second run", Duration::ZERO, || Ok((!is_first).then_some(())))
}

#[test]
#[ignore = "a part of another test"]
fn child_loses_a_request() -> Result<()> {
    let (lab, is_first) = begin("t-loses")?;
    // A timeout that the test handles is not its failure.
    ensure!(wait_for_second_run(&lab, true).is_err());
    serve(&lab, is_first)?.stop()?.clean().map(drop)
}

#[test]
#[ignore = "a part of another test"]
fn child_loses_a_request_and_times_out() -> Result<()> {
    let (lab, is_first) = begin("t-loses-waits")?;
    let load = serve(&lab, is_first)?;
    wait_for_second_run(&lab, is_first)?;
    load.stop()?.clean().map(drop)
}

#[test]
#[ignore = "a part of another test"]
fn child_times_out() -> Result<()> {
    let (lab, is_first) = begin("t-waits")?;
    let load = serve(&lab, false)?;
    wait_for_second_run(&lab, is_first)?;
    load.stop()?.clean().map(drop)
}
