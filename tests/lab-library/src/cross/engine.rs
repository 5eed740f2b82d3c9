//! A private Docker engine that leaves the machine's network and packet filters alone: its containers have only a loopback device.

use std::{
    fs::{self, File},
    os::unix::process::CommandExt,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};

use crate::{
    clock::wait_for, command::run, docker::without_user_settings, docker_command, paths::tools, programs,
    setup,
};

/// The API's socket in the engine's own mounts. The repository's path may be too long for a socket's address.
const SOCKET: &str = "/run/docker/api.sock";

/// Mounts and processes are in namespaces that end with the lab's process, however it dies.
const ISOLATED: [&str; 8] = [
    "--pdeathsig=KILL",
    "unshare",
    "--pid",
    "--kill-child",
    "--mount-proc",
    "sh",
    "-ec",
    // The engine neither uses the machine's containerd and settings, nor leaves files among them. tini reaps containerd's shims.
    r#"for folder in /etc/docker /run/containerd /run/docker; do mkdir -p $folder; mount -t tmpfs tmpfs $folder; done
    PATH=$(dirname "$0"):$PATH:/usr/sbin:/sbin exec tini-static -- "$0" "$@""#,
];

const OPTIONS: [&str; 8] = [
    "--bridge=none",
    "--iptables=false",
    "--ip6tables=false",
    "--ip-forward=false",
    "--ip-masq=false",
    "--group=root",
    "--pidfile=/run/docker/docker.pid",
    // systemd doesn't know the process IDs of another namespace.
    "--exec-opt=native.cgroupdriver=cgroupfs",
];

/// The running engine. It stops when this value is dropped.
#[derive(Debug)]
pub(super) struct Engine {
    process: Child,
    /// Keeps a second engine out of the folder with the images.
    _lock: File,
}

impl Engine {
    /// Starts the engine, and waits until it answers.
    pub(super) fn start(mut tell: impl FnMut(&str)) -> Result<Self> {
        // An engine that is started without a bridge deletes this one.
        ensure!(
            !Path::new("/sys/class/net/docker0").exists(),
            "this machine has a Docker engine of its own (docker0): run `cargo install cross --locked`, and then `cross` itself"
        );
        fs::create_dir_all(tools())?;
        let lock = File::create(tools().join("cross-engine.lock"))?;
        if lock.try_lock().is_err() {
            tell("waiting for another `cargo lab cross` to end");
            lock.lock()?;
        }
        let dockerd = setup::engine(&mut tell)?;
        let log_file = tools().join("cross-engine.log");
        let log = File::create(&log_file)?;
        let process = Command::new("setpriv")
            .env("PATH", programs::path())
            .args(ISOLATED)
            .arg(dockerd)
            .args(OPTIONS)
            .args(["--host", &format!("unix://{SOCKET}"), "--data-root"])
            .arg(tools().join("cross-engine"))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .context("cannot start setpriv: install util-linux")?;
        let mut engine = Engine { process, _lock: lock };
        engine
            .wait_until_ready()
            .with_context(|| format!("cannot start Docker's engine (see {})", log_file.display()))?;
        Ok(engine)
    }

    fn wait_until_ready(&mut self) -> Result<()> {
        let ended = wait_for("its first answer", Duration::from_secs(60), || {
            if let Some(status) = self.process.try_wait()? {
                return Ok(Some(Some(status)));
            }
            run(self.docker().arg("version")).ok().map(|_| Some(None))
        })?;
        match ended {
            Some(status) => bail!("{status}"),
            None => Ok(()),
        }
    }

    /// Makes the docker commands that `command` runs talk to this engine.
    pub(super) fn connect(&self, command: &mut Command) {
        let host = format!("unix:///proc/{}/root{SOCKET}", self.process.id());
        without_user_settings(command, &host, &tools().join("cross-docker"));
        // BuildKit would ask a registry about the base image.
        command.env("DOCKER_BUILDKIT", "0");
    }

    /// A docker command for this engine.
    pub(super) fn docker(&self) -> Command {
        let mut command = Command::new(docker_command());
        self.connect(&mut command);
        command
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // `unshare` ignores the signal, and ends when the engine has.
        if let (Ok(None), Ok(group)) = (self.process.try_wait(), self.process.id().try_into()) {
            let _ = killpg(Pid::from_raw(group), Signal::SIGTERM);
        }
        let _ = wait_for("the engine's end", Duration::from_secs(30), || {
            Ok(self.process.try_wait()?)
        });
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
