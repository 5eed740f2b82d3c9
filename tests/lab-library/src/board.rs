//! One board: its power switch, its cable, its daemon, and the ways to talk to it.

use std::{
    ffi::OsStr,
    fs,
    net::SocketAddr,
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use nix::{
    errno::Errno,
    sys::signal::{Signal, kill},
    unistd::Pid,
};

use crate::{
    Options, Timeout,
    cgroups::Group,
    clock::{patience, wait_for},
    command::{CommandOutput, run},
    docker::{self, Running},
    docker_releases, down,
    faketime::{NO_SHARED_MEMORY, preload},
    faults::disk,
    http::{Request, Response},
    load::inside,
    net,
    paths::{Name, netns},
    sandbox::{Sandbox, runs},
    silence,
};

/// The time that an answer of the API or of a published port may take.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a daemon may take to end: longer than a container's usual grace of 10 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(90);

/// A board of a [`Lab`](crate::Lab).
#[derive(Debug)]
pub struct Board {
    lab: Name,
    number: usize,
    daemon: PathBuf,
    routed: bool,
    sandbox: Sandbox,
}

impl Board {
    /// A new board's memory in MiB: what the firmware and the kernel leave of a Pi's 4 GB.
    pub const MEMORY: u64 = 3793;

    pub(crate) fn new(lab: &Name, number: usize, options: &Options) -> Result<Self> {
        let name = format!("board-{number}");
        let sandbox = Sandbox {
            netns: lab.board(number),
            group: Group::new(lab, &name)?,
            keeper: lab.board_dir(number).join("keeper.pid"),
            log: lab.logs().join(format!("{name}.log")),
            hostname: Some(name),
            card: Some((
                lab.board_dir(number).join(disk::FILE),
                lab.board_dir(number).join("state"),
            )),
        };
        Ok(Board {
            lab: lab.clone(),
            number,
            daemon: options.daemon.clone(),
            routed: options.routed,
            sandbox,
        })
    }

    /// `board-1` and so on: its host name.
    pub fn name(&self) -> String {
        format!("board-{}", self.number)
    }

    /// Its address on the switch.
    pub fn address(&self) -> std::net::Ipv4Addr {
        let given = fs::read_to_string(self.lab.address_file(self.number)).ok();
        let given = given.and_then(|text| text.parse().ok());
        given.unwrap_or_else(|| net::address(self.number, self.routed))
    }

    pub(crate) fn is_routed(&self) -> bool {
        self.routed
    }

    pub(crate) fn lab(&self) -> &Name {
        &self.lab
    }

    pub(crate) fn number(&self) -> usize {
        self.number
    }

    /// The name of its network namespace.
    pub fn netns(&self) -> &str {
        &self.sandbox.netns
    }

    /// Runs work on a thread in the board's network. Sockets that it makes stay there.
    ///
    /// # Errors
    /// Those of the work.
    pub fn in_network<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        inside(&netns(self.netns()), work)
    }

    /// The unix socket of its Engine API.
    pub fn socket(&self) -> PathBuf {
        self.lab.real_socket(self.number)
    }

    /// The value of `DOCKER_HOST` for it.
    pub fn docker_host(&self) -> String {
        format!("unix://{}", self.socket().display())
    }

    /// Its configuration file, which may be edited while the daemon is not running.
    pub fn config(&self) -> PathBuf {
        self.lab.board_dir(self.number).join("bramble.toml")
    }

    /// Appends lines to its configuration file.
    ///
    /// # Errors
    /// When the file can't be read or written.
    pub fn add_to_card(&self, lines: &str) -> Result<()> {
        let card = fs::read_to_string(self.config())?;
        Ok(fs::write(self.config(), format!("{card}{}\n", lines.trim_end()))?)
    }

    /// The daemon's state directory.
    pub fn state_dir(&self) -> PathBuf {
        self.lab.board_dir(self.number).join("state")
    }

    /// The folder that the board takes for the kernel's files about its hardware (`sys/class/thermal/…`). It has only
    /// the image's files until a test adds others.
    pub fn hardware(&self) -> PathBuf {
        self.lab.hardware(self.number)
    }

    /// Its file system as the board sees it, with a `/run` of its own. `None` when the board is off.
    pub fn root(&self) -> Option<PathBuf> {
        self.sandbox
            .keeper_pid()
            .map(|pid| PathBuf::from(format!("/proc/{pid}/root")))
    }

    /// The file with all that its daemon wrote.
    pub fn log(&self) -> PathBuf {
        self.sandbox.log.clone()
    }

    /// The daemon's process id, if it runs.
    pub fn daemon_pid(&self) -> Option<i32> {
        self.sandbox.alive(&self.pid_file())
    }

    /// Memory of its daemon in kB. The pages of its program's file are not counted: they are three times as many in a debug build,
    /// and the kernel takes them back when others need room.
    ///
    /// # Errors
    /// If its daemon does not run.
    pub fn daemon_memory(&self) -> Result<u64> {
        let pid = self.daemon_pid();
        let pid = pid.with_context(|| format!("the daemon of {} does not run", self.name()))?;
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
        let kilobytes = line.and_then(|line| line.split_whitespace().next());
        Ok(kilobytes.context("a process without RssAnon")?.parse()?)
    }

    /// CPU time of all that ever ran on the board, in seconds: the daemon, containerd and containers.
    ///
    /// # Errors
    /// When the machine does not count it.
    pub fn cpu_seconds(&self) -> Result<f64> {
        self.sandbox.group.cpu_seconds()
    }

    /// Caps the memory of all that runs on the board. Call it before the start: memory that is taken already may not be counted.
    ///
    /// # Errors
    /// When the machine can't limit memory.
    pub fn cap_memory(&self, megabytes: u64) -> Result<()> {
        self.sandbox.group.cap_memory(megabytes << 20)
    }

    pub(crate) fn group(&self) -> &Group {
        &self.sandbox.group
    }

    /// The name of the switch's network namespace, and there the board's end of the cable.
    pub(crate) fn port(&self) -> (String, String) {
        (self.lab.switch(), net::port(self.number))
    }

    /// Every process on the board.
    pub fn processes(&self) -> Vec<i32> {
        self.sandbox.group.processes().into_iter().collect()
    }

    /// The daemon that the board runs from its next start on.
    pub fn daemon(&self) -> PathBuf {
        fs::read_link(self.own_daemon()).unwrap_or_else(|_| self.daemon.clone())
    }

    /// Gives the board a daemon of its own from its next start on, as an update would.
    ///
    /// # Errors
    /// When there is no such file, or that cannot be noted.
    pub fn install(&self, daemon: &Path) -> Result<()> {
        let daemon = fs::canonicalize(daemon).with_context(|| format!("no daemon {}", daemon.display()))?;
        let (link, new) = (self.own_daemon(), self.own_daemon().with_extension("new"));
        std::os::unix::fs::symlink(daemon, &new)
            .and_then(|()| fs::rename(&new, link))
            .with_context(|| format!("cannot note {}'s daemon", self.name()))
    }

    /// Switches the board on if it is off, and starts its daemon. Does not wait until it answers.
    ///
    /// # Errors
    /// When the daemon runs already, or cannot be started.
    pub fn start(&self) -> Result<()> {
        if let Some(pid) = self.daemon_pid() {
            bail!("{}'s daemon is running already (process {pid})", self.name());
        }
        self.power_on()?;
        let config = self.config();
        // As a board reads its card: leniently, and it takes the join key off.
        let args = ["daemon".as_ref(), "--card".as_ref(), config.as_os_str()];
        let (clock, daemon) = (preload(&self.clock_file())?, self.daemon());
        if !clock.is_empty() {
            self.sh(&NO_SHARED_MEMORY).ok()?;
        }
        // Bramble's image has Docker Compose, which reads the compose files of the web page.
        let plugins = format!("DOCKER_CONFIG={}", self.docker_config().display());
        let mut words = vec![OsStr::new(&plugins)];
        words.extend(clock.iter().map(OsStr::new));
        words.push(daemon.as_os_str());
        words.extend(args);
        let pid = self.sandbox.start(Path::new("env"), &words)?;
        fs::write(self.pid_file(), pid.to_string()).context("cannot note the daemon's process")
    }

    /// Kills the daemon, and nothing else, with SIGKILL. Returns when it is gone.
    ///
    /// # Errors
    /// When it does not run.
    pub fn kill(&self) -> Result<()> {
        self.end(Signal::SIGKILL)
    }

    /// Asks the daemon to end (SIGTERM) and waits for it.
    ///
    /// # Errors
    /// When it does not run, or is still there after 40 s.
    pub fn stop(&self) -> Result<()> {
        self.end(Signal::SIGTERM)
    }

    /// Cuts the power: the daemon, containerd and all containers end in one moment, and `/run` and all mounts are lost. The board is silent
    /// on the network until its next start.
    ///
    /// # Errors
    /// When something would not die.
    pub fn power_off(&self) -> Result<()> {
        down::power_off(&self.lab, &[self.number])
    }

    /// Pulls the network cable, at the switch.
    ///
    /// # Errors
    /// When there is no such cable.
    pub fn cut(&self) -> Result<()> {
        net::plug(&self.lab, self.number, false)
    }

    /// Plugs the network cable in again.
    ///
    /// # Errors
    /// When there is no such cable.
    pub fn heal(&self) -> Result<()> {
        net::plug(&self.lab, self.number, true)
    }

    /// Runs the docker command against this board, for at most two minutes.
    pub fn docker(&self, args: &[&str]) -> CommandOutput {
        docker::limited(&self.docker_host(), &self.docker_config(), args)
    }

    /// Starts a docker command that goes on by itself, such as `service logs -f`.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn docker_spawn(&self, args: &[&str]) -> Result<Running> {
        docker::spawn(&self.docker_host(), &self.docker_config(), args)
    }

    /// Asks the Engine API. `path` begins with a slash and may name an API version; a body is sent as JSON.
    ///
    /// # Errors
    /// When there is no answer, or none in HTTP. Every status is an answer.
    pub fn api(&self, method: &str, path: &str, body: Option<&str>) -> Result<Response> {
        let socket = self.socket();
        let stream = UnixStream::connect(&socket)
            .with_context(|| format!("cannot connect to {}", socket.display()))?;
        stream.set_read_timeout(Some(patience(ANSWER_TIMEOUT)))?;
        stream.set_write_timeout(Some(patience(ANSWER_TIMEOUT)))?;
        let request = Request::new(method, "docker", path);
        let answer = match body {
            Some(body) => request.with("application/json", body.as_bytes()).send(stream),
            None => request.send(stream),
        };
        answer.map_err(Timeout::of_socket)
    }

    /// Asks a web server from this board.
    ///
    /// # Errors
    /// When there is no answer within two seconds.
    pub fn get(&self, to: SocketAddr, path: &str) -> Result<Response> {
        get(&self.sandbox.netns, to, path)
    }

    /// Runs a command on the board.
    pub fn sh(&self, command: &[&str]) -> CommandOutput {
        match self.command(command) {
            Ok(mut command) => run(&mut command),
            Err(error) => CommandOutput {
                command: command.join(" "),
                code: None,
                stdout: String::new(),
                stderr: format!("{error:#}"),
            },
        }
    }

    /// Starts a command on the board that goes on by itself, such as a server.
    ///
    /// # Errors
    /// When the board is off, or it can't be started.
    pub fn spawn(&self, command: &[&str]) -> Result<Running> {
        Running::start(self.command(command)?, command.join(" "))
    }

    /// A command to run on the board, in this process's folder; `docker` in it talks to this board.
    ///
    /// # Errors
    /// When the board is off.
    pub fn command(&self, command: &[&str]) -> Result<Command> {
        let here = std::env::current_dir().context("no current folder")?;
        let mut whole = self.sandbox.command(&here)?;
        whole.args(command).env("DOCKER_HOST", self.docker_host());
        whole.env("DOCKER_CONFIG", self.docker_config());
        whole.env("PATH", docker::path_with(docker_releases::folder())?);
        Ok(whole)
    }

    /// Switches the board on without starting its daemon: its kernel answers, and commands run on it.
    ///
    /// # Errors
    /// When they cannot be made.
    pub fn power_on(&self) -> Result<()> {
        if self.root().is_none() {
            self.sandbox.open()?;
            silence::end(&self.lab, self.number)?;
        }
        Ok(())
    }

    /// Names the daemon of a board that has another one than the rest of the lab.
    fn own_daemon(&self) -> PathBuf {
        self.lab.board_dir(self.number).join("daemon")
    }

    /// The file that is the board's card, if it has one of its own.
    pub(crate) fn card(&self) -> PathBuf {
        self.lab.board_dir(self.number).join(disk::FILE)
    }

    /// The file with its clock's offset, if it has a clock of its own.
    pub(crate) fn clock_file(&self) -> PathBuf {
        self.lab.board_dir(self.number).join("clock")
    }

    fn pid_file(&self) -> PathBuf {
        self.lab.board_dir(self.number).join("daemon.pid")
    }

    fn docker_config(&self) -> PathBuf {
        self.lab.dir().join("docker-config")
    }

    fn end(&self, signal: Signal) -> Result<()> {
        let name = self.name();
        let pid = self
            .daemon_pid()
            .with_context(|| format!("{name}'s daemon does not run"))?;
        match kill(Pid::from_raw(pid), signal) {
            // It ended by itself in this moment.
            Ok(()) | Err(Errno::ESRCH) => {}
            Err(error) => {
                return Err(error).with_context(|| format!("cannot send {signal} to {name}'s daemon"));
            }
        }
        wait_for(
            &format!("{name}'s daemon to end on {signal}"),
            STOP_TIMEOUT,
            || Ok((!runs(pid)).then_some(())),
        )
    }
}

/// Asks a web server from inside of a namespace.
pub(crate) fn get(netns: &str, to: SocketAddr, path: &str) -> Result<Response> {
    get_by_name(netns, to, &to.to_string(), path)
}

/// The same with a host name in the request.
pub(crate) fn get_by_name(netns: &str, to: SocketAddr, host: &str, path: &str) -> Result<Response> {
    let stream = net::connect(netns, to, CALL_TIMEOUT)?;
    Request::new("GET", host, path).send(stream)
}
