//! Connects to the system's containerd, or supervises our own.
//!
//! Ours is in a process group of its own, so that it and the containers' shims outlive this daemon; the next daemon finds it by
//! its socket.

use crate::choice::{self, Choice};
use crate::client::{answers, dial_later};
use crate::crashes::{self, Crashes};
use crate::service::{Service, Starter, Supervisor};
use model::Backoff;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::Instant;

/// The timeout for our containerd to respond after starting. The daemon then continues without it, and resumes its tasks later.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// The polling interval for a containerd that another process started.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// Between two starts of one that ends at once; grows to the longest.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(10));
/// A containerd that ran this long counts as stable.
const STABLE: Duration = Duration::from_secs(60);
/// The log of our own, by its folder. Bytes that it may have, and the interval of checks.
const LOG: &str = "containerd.log";
const MAX_LOG: u64 = 1 << 20;
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Variables that keep containerd and its shims small. Containers don't inherit them.
const SMALL_HEAPS: [(&str, &str); 3] = [
    // The growth of the heap, in percent, at which Go collects garbage. The default of 100 takes several MB more.
    ("GOGC", "25"),
    // Nothing reads Go's heap profile.
    ("GODEBUG", "memprofilerate=0"),
    // glibc would make an arena for each of Go's threads, which hardly use it.
    ("MALLOC_ARENA_MAX", "1"),
];

/// The places of containerd on this board.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The socket of a containerd that may be running already.
    pub socket: PathBuf,
    /// The folder where our own lives while it runs, if there is no other: its socket, its log.
    pub own: PathBuf,
    /// The folder where our own keeps images and containers. It exists once our own was started.
    pub root: PathBuf,
    /// The root of the system's containerd, if that is part of Bramble's image. No other system's is ever repaired.
    pub root_on_image: Option<PathBuf>,
    /// The file that says which of the two this board uses.
    pub record: PathBuf,
    /// True if this board has containers already, in either containerd.
    pub has_containers: bool,
    /// The `PATH` with our own containerd, its shim and the runtimes; by default, this process's.
    pub search_path: Option<String>,
}

/// Connects to the system's containerd, or keeps our own running; a board stays with the one that it has used. If ours does not start,
/// on a read-only card for example, a board with images in it retries indefinitely: only a running daemon can report the card's fault.
///
/// # Errors
/// The reason why no containerd is available.
pub async fn connect(config: &Config) -> Result<Service, String> {
    let state_dir = config.record.parent();
    if let Some(client) = choice::machines(config).await? {
        let starter = match config.root_on_image {
            Some(_) => Starter::Image {
                crashes: Crashes::default(),
                counted: tokio::sync::Mutex::default(),
            },
            None => Starter::Foreign,
        };
        return Ok(Service {
            client: client.with_state_dir(state_dir),
            socket: config.socket.clone(),
            root: config.root_on_image.clone().unwrap_or_default(),
            starter,
        });
    }

    let supervisor = Arc::new(Supervisor::default());
    let socket = config.own.join("containerd.sock");
    let was_used = config.root.exists();
    let started = match answers(&socket).await {
        true => Ok(None),
        false => start(config, &socket, &supervisor.crashes).await.map(Some),
    };
    let child = match started {
        Err(error) if was_used => {
            tracing::error!(%error, "starting containerd failed, retrying");
            None
        }
        started => started?,
    };
    choice::save(config, Choice::Own).await;
    tokio::spawn(supervise(
        config.clone(),
        socket.clone(),
        child,
        supervisor.clone(),
    ));
    tokio::spawn(limit_log(config.own.join(LOG)));
    Ok(Service {
        client: dial_later(&socket).with_state_dir(state_dir),
        socket,
        root: config.root.clone(),
        starter: Starter::Daemon(supervisor),
    })
}

/// Starts our own, and waits until it answers, if that does not take too long.
pub(crate) async fn start(config: &Config, socket: &Path, crashes: &Crashes) -> Result<Child, String> {
    let path = config.own.join("config.toml");
    let failed = |error: std::io::Error| format!("{}: {error}", config.own.display());
    tokio::fs::create_dir_all(&config.own).await.map_err(failed)?;
    tokio::fs::write(&path, settings(config, socket))
        .await
        .map_err(failed)?;
    // Appending keeps the previous process's last lines, and lets `limit_log` truncate the file.
    let mut log = tokio::fs::OpenOptions::new();
    let log = log.create(true).append(true).open(config.own.join(LOG)).await;
    let log = log.map_err(failed)?.into_std().await;
    let errors = log.try_clone().map_err(failed)?;
    let mut child = Command::new("containerd")
        .arg("--config")
        .arg(&path)
        .envs(config.search_path.iter().map(|folders| ("PATH", folders)))
        .envs(SMALL_HEAPS)
        // Shims write a file there for each health check. By default that is /tmp, which may be on the card.
        .env("XDG_RUNTIME_DIR", &config.own)
        // Only the daemon may talk to systemd for its unit.
        .env_remove("NOTIFY_SOCKET")
        .process_group(0)
        .stdin(std::process::Stdio::null())
        .stdout(log)
        .stderr(errors)
        .spawn()
        .map_err(|error| format!("starting containerd: {error} (is it installed?)"))?;
    let ready = async {
        while !answers(socket).await {
            if let Ok(Some(status)) = child.try_wait() {
                let why = note_exit(config, status, crashes).await;
                return Err(format!(
                    "containerd exited immediately ({status}): {why} (see {})",
                    config.own.join(LOG).display()
                ));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    };
    match tokio::time::timeout(START_TIMEOUT, ready).await {
        Ok(ready) => {
            ready?;
            tracing::info!("containerd started");
        }
        // A second containerd would block on this one's database.
        Err(_) => tracing::warn!("containerd does not answer yet"),
    }
    Ok(child)
}

async fn supervise(config: Config, socket: PathBuf, mut child: Option<Child>, supervisor: Arc<Supervisor>) {
    let mut backoff = BACKOFF;
    loop {
        let begun = Instant::now();
        match &mut child {
            Some(running) => {
                let ended = running.wait().await;
                tracing::warn!(?ended, "containerd exited");
                if let Ok(status) = ended {
                    note_exit(&config, status, &supervisor.crashes).await;
                }
            }
            None => {
                while answers(&socket).await {
                    tokio::time::sleep(CHECK_INTERVAL).await;
                }
            }
        }

        let delay = restart_delay(&mut backoff, begun.elapsed());
        if tokio::time::timeout(delay, supervisor.hurry.notified())
            .await
            .is_ok()
        {
            backoff.reset();
        }

        let _starting = supervisor.starting.lock().await;
        child = match start(&config, &socket, &supervisor.crashes).await {
            Ok(child) => Some(child),
            Err(error) => {
                tracing::error!(%error, "starting containerd failed, retrying");
                None
            }
        };
    }
}

/// Counts an exit if it is a crash. Returns the reason that the log gives.
async fn note_exit(config: &Config, status: ExitStatus, crashes: &Crashes) -> String {
    let log = tokio::fs::read(config.own.join(LOG)).await;
    let reason = crashes::reason(&log.unwrap_or_default());
    if crashes::is_crash(status) {
        crashes.note(reason.clone());
    }
    reason
}

/// Keeps the log short for as long as the daemon runs: its folder is in memory.
async fn limit_log(log: PathBuf) {
    loop {
        empty_long(&log).await;
        tokio::time::sleep(LOG_INTERVAL).await;
    }
}

async fn empty_long(log: &Path) {
    let is_long = tokio::fs::metadata(log)
        .await
        .is_ok_and(|log| log.len() > MAX_LOG);
    if is_long && let Err(error) = tokio::fs::File::create(log).await {
        tracing::warn!(%error, "truncating containerd's log failed, retrying");
    }
}

/// The delay before the next start. A process that `ran` long enough resets the backoff.
fn restart_delay(backoff: &mut Backoff, ran: Duration) -> Duration {
    backoff.advance();
    if ran >= STABLE {
        backoff.reset();
    }
    backoff.delay()
}

/// Only what we use: no Kubernetes, no snapshotters but one, and no monitor that polls for containers to restart.
fn settings(config: &Config, socket: &Path) -> String {
    format!(
        r#"# Written by bramble at each start.
version = 2
root = "{root}"
state = "{state}"
disabled_plugins = [
  "io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.internal.v1.tracing",
  "io.containerd.tracing.processor.v1.otlp", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs", "io.containerd.snapshotter.v1.native",
  "io.containerd.nri.v1.nri", "io.containerd.internal.v1.restart",
]

[grpc]
  address = "{socket}"

[debug]
  level = "warn"

# At the default of 0.02, the garbage collector wakes four times a second.
[plugins."io.containerd.gc.v1.scheduler"]
  pause_threshold = 0.002
"#,
        root = config.root.display(),
        state = config.own.join("state").display(),
        socket = socket.display(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_images_containerd_has_the_same_small_heaps() {
        let unit = include_str!("../../../../image/files/usr/lib/systemd/system/containerd.service");
        let variables = SMALL_HEAPS.map(|(name, value)| format!("{name}={value}"));
        assert!(unit.contains(&format!("\nEnvironment={}\n", variables.join(" "))));
    }

    #[test]
    fn an_engine_that_ran_for_long_is_started_again_at_once() {
        let at_once = Duration::from_secs(1);
        let mut backoff = BACKOFF;
        let millis = [at_once, at_once, STABLE].map(|ran| restart_delay(&mut backoff, ran).as_millis());
        assert_eq!(millis, [400, 800, 200]);
    }

    #[tokio::test]
    async fn a_log_is_emptied_once_it_is_long() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join(LOG);
        for (before, after) in [(MAX_LOG, MAX_LOG), (MAX_LOG + 1, 0)] {
            std::fs::write(&log, vec![b'x'; before as usize]).unwrap();
            empty_long(&log).await;
            assert_eq!(log.metadata().unwrap().len(), after);
        }
    }
}
