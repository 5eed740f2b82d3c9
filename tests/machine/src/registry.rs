//! A registry on the LAN that requires a login: Debian's docker-registry on this machine's loopback, which the LAN forwards to.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result};
use lab::{Name, wait_for};

/// [`Registry::USER`] with [`Registry::PASSWORD`], hashed by bcrypt.
const HTPASSWD: &str = "owner:$2b$04$rEwahl3RK0bPVi8TWyYBoOWbuon6tUWblEoDLy52HTnOAHMO/F0Zy\n";

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A registry without TLS that ends with the value.
#[derive(Debug)]
pub struct Registry {
    process: Child,
}

impl Registry {
    /// The registry's address on the machines' LAN.
    pub const ADDRESS: &str = "10.0.2.101:5000";
    /// The only user.
    pub const USER: &str = "owner";
    /// That user's password.
    pub const PASSWORD: &str = "in-qemu-everybody-may-know";

    /// Starts an empty registry, and returns when it listens.
    pub(super) fn start(site: &Name, listen: SocketAddr) -> Result<Self> {
        let dir = site.dir().join("registry");
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("htpasswd"), HTPASSWD)?;
        let config = serde_json::json!({
            "version": 0.1,
            "storage": { "filesystem": { "rootdirectory": dir } },
            "auth": { "htpasswd": { "realm": "lab", "path": dir.join("htpasswd") } },
            "http": { "addr": listen.to_string(), "secret": "lab" },
        });
        fs::write(dir.join("config.yml"), config.to_string())?;
        let log = fs::File::create(site.logs().join("registry.log"))?;
        let process = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", "docker-registry", "serve"])
            .env("PATH", lab::programs::path())
            .arg(dir.join("config.yml"))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("cannot start docker-registry by setpriv")?;
        let registry = Registry { process };
        wait_for("the registry's port", START_TIMEOUT, || {
            Ok(Some(TcpStream::connect(listen)?))
        })?;
        Ok(registry)
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
