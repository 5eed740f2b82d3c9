//! `bramble discovery` with URLs, which needs no daemon.

use anyhow::Result;
use std::net::TcpListener;

/// Runs the command, and returns whether it succeeded, its output and its error output.
fn discovery(arguments: &[&str]) -> Result<(bool, String, String)> {
    let mut command = verdict::target_command(env!("CARGO_BIN_EXE_bramble"));
    let output = command.arg("discovery").args(arguments).output()?;
    let (out, errors) = (
        String::from_utf8(output.stdout)?,
        String::from_utf8(output.stderr)?,
    );
    Ok((output.status.success(), out, errors))
}

#[test]
fn addresses_are_printed_one_a_line_and_bad_entries_are_named() -> Result<()> {
    let (is_done, out, errors) = discovery(&["nodes://10.0.0.[1:2],pi[1:1000000]", "[fd00::1]:1,10.0.0.1"])?;
    assert!(is_done, "{errors}");
    assert_eq!(out, "10.0.0.1:2377\n10.0.0.2:2377\n[fd00::1]:1\n");
    assert!(errors.contains("1000000 addresses"), "{errors}");
    Ok(())
}

#[test]
fn a_silent_store_fails_the_command_without_showing_its_password() -> Result<()> {
    let silent = TcpListener::bind("127.0.0.1:0")?;
    let address = silent.local_addr()?;
    let url = format!("etcd://ann:sesame@{address}");
    let (is_done, out, errors) = discovery(&["--timeout", "1s", &url, "10.0.0.1"])?;
    assert_eq!((is_done, out.as_str()), (false, "10.0.0.1:2377\n"));
    assert_eq!(
        errors,
        format!("bramble: etcd://{address}: no answer within 1s\n")
    );
    Ok(())
}
