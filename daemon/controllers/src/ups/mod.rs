//! This board's watch of the cluster's UPS. It polls the NUT server, and stops and starts the board's tasks as `controlapi::ups::Watch`
//! decides. That needs no leader, and only a stop or a start writes to the card.

mod monitor;
mod nut;

use crate::Backend;
use appliance::conditions::Source;
use controlapi::ups::Watch;
use fsutil::threads::run_blocking;
use model::errdefs::{Error, Reason};
use model::settings::{UPS, UPS_RESUMED};
use model::ups::{Dependants, UpsAddress, UpsReading, UpsRequest};
use monitor::Monitor;
use node::loop_inputs::Inputs;
use nut::Connection;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// As NUT's own monitor polls.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// A server's machine waits only 15 seconds for its secondaries, unless it is told otherwise.
const OUTAGE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A disk that hangs must not keep the board from noticing the power's return.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(60);

/// A UPS with the result of this board's last poll.
pub type LastPoll = (UpsAddress, Result<UpsReading, String>);

/// Watches whichever UPS the cluster has. Without one, it waits for its inputs.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let node = &backend.node;
    loop {
        let (address, worker) = (setting(&backend), node.tasks.borrow().clone());
        match (address, worker) {
            (Some(address), Some(_)) => Box::pin(watch_ups(&backend, address, &mut inputs)).await,
            (_, worker) => {
                if let Some(worker) = worker {
                    worker.resume().await;
                }
                node.conditions.set(Source::Ups, None);
                backend.ups.send_replace(None);
                inputs.changed().await;
            }
        }
    }
}

fn setting(backend: &Backend) -> Option<UpsAddress> {
    UPS.get(&backend.node.membership.borrow().settings)
}

/// Returns when the cluster has another UPS or none, or the board has left the cluster.
async fn watch_ups(backend: &Backend, address: UpsAddress, inputs: &mut Inputs) {
    let node = &backend.node;
    let current_worker = || {
        node.tasks
            .borrow()
            .clone()
            .filter(|_| setting(backend).as_ref() == Some(&address))
    };
    let owners_word = || UPS_RESUMED.get(&node.membership.borrow().settings);

    let has_booted = current_worker().and_then(|worker| worker.has_booted_suspended());
    let mut watch = has_booted.map_or_else(Watch::default, Watch::of_stopped_board);
    let (began, mut resumed_at) = (Instant::now(), owners_word());
    let mut monitor = Monitor::new(address.clone());

    while let Some(worker) = current_worker() {
        let order = node.session_state.borrow().ups_order.clone().unwrap_or_default();
        let word = owners_word();
        if std::mem::replace(&mut resumed_at, word) != word {
            watch.resume();
        }

        // The server's machine takes a board that is not logged in for one that is ready to lose its power.
        let login = order.login.as_ref().filter(|_| !watch.stops_apps());
        let polled = monitor.poll(login).await;
        watch.observe(began.elapsed(), polled.as_ref().ok());
        backend.ups.send_replace(Some((address.clone(), polled)));
        node.conditions
            .set(Source::Ups, watch.condition().or_else(|| monitor.condition()));

        if watch.stops_apps() {
            // Only a leader could tell that a task on another board has stopped.
            let (unknown, has_leader) = (Dependants::new(), node.session_state.borrow().connected);
            let dependants = if has_leader { &order.dependants } else { &unknown };
            let stop = async {
                if worker.suspend(address.port, dependants).await {
                    flush(node.config.state_dir.clone()).await;
                    tracing::warn!("the tasks are stopped, and the board is ready to lose its power");
                }
            };
            // The server drops a login that is idle for a minute.
            let stay_logged_in = async {
                loop {
                    sleep(POLL_INTERVAL).await;
                    let _ = monitor.poll(login).await;
                }
            };
            tokio::select! {
                () = stop => {}
                () = stay_logged_in => {}
            }
        } else if worker.resume().await {
            tracing::info!("the power is back: starting the tasks");
        }

        let interval = if watch.is_in_outage() {
            OUTAGE_POLL_INTERVAL
        } else {
            POLL_INTERVAL
        };
        inputs.changed_or(Some(interval)).await;
    }
}

/// Writes out what the card and the other local disks have cached. `sync` would also wait for a NAS that has shut down.
async fn flush(state: PathBuf) {
    let flush_all = move || {
        let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
        let local = mounts.lines().filter(|line| line.starts_with("/dev/"));
        let folders = local.filter_map(|line| line.split(' ').nth(1)).map(Path::new);
        for folder in std::iter::once(state.as_path()).chain(folders) {
            let flushed = std::fs::File::open(folder).and_then(|folder| Ok(nix::unistd::syncfs(folder)?));
            if let Err(error) = flushed {
                tracing::warn!(folder = %folder.display(), %error, "flushing a disk failed");
            }
        }
    };
    if timeout(FLUSH_TIMEOUT, run_blocking(flush_all)).await.is_err() {
        tracing::warn!("flushing the disks timed out");
    }
}

/// Tries what a user has entered, and returns the address with the UPS's name.
///
/// # Errors
/// Names what is wrong: the address, the UPS's name, or the login.
pub async fn try_ups(request: &UpsRequest) -> Result<UpsAddress, Error> {
    let mut address = UpsAddress::parse(request.address.trim()).ok_or_else(|| {
        Error::invalid(
            "invalid address of a UPS: expected [NAME@]HOST[:PORT], such as nas.local or ups@192.168.1.5",
        )
    })?;
    if request.login.as_ref().is_some_and(|login| !login.is_valid()) {
        let message =
            "invalid login: the user and the password must each have 1 to 128 printable ASCII characters";
        return Err(Error::invalid(message).because(Reason::LoginRefused));
    }

    let mut connection = Connection::open(&address).await?;
    address.name = choose_name(&address, &connection.list().await?)?;
    if let Some(login) = &request.login {
        connection.log_in(&address.name, login).await??;
    }
    let reading = connection.read(&address.name).await??;
    connection.close().await;

    let mut watch = Watch::default();
    watch.observe(Duration::ZERO, Some(&reading));
    if watch.stops_apps() {
        return Err(Error::precondition(format!(
            "{address} would stop all apps at once ({reading}): try again when the power is back, or restart its NUT server"
        )));
    }
    Ok(address)
}

/// The server's own spelling of the name, which NUT compares without case.
fn choose_name(address: &UpsAddress, names: &[String]) -> Result<String, Error> {
    let (server, wanted, all) = (address.server(), &address.name, names.join(", "));
    if let Some(name) = names.iter().find(|name| name.eq_ignore_ascii_case(wanted)) {
        return Ok(name.clone());
    }
    Err(Error::invalid(match names {
        [only] if wanted.is_empty() => return Ok(only.clone()),
        [] => format!(
            "{server} is a NUT server without a UPS: check the UPS's cable and that server's settings"
        ),
        [first, ..] if wanted.is_empty() => {
            format!("{server} has several UPSes ({all}): name one, as in {first}@{server}")
        }
        _ => format!("{server} has no UPS named {wanted}: it has {all}"),
    }))
}
