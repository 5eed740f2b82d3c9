//! A registry on the LAN: Debian's docker-registry on this machine's loopback, which the LAN forwards to.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::Path,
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
    listen: SocketAddr,
}

impl Registry {
    /// The registry's address on the machines' LAN.
    pub const ADDRESS: &str = "10.0.2.101:5000";
    /// The only user.
    pub const USER: &str = "owner";
    /// That user's password.
    pub const PASSWORD: &str = "in-qemu-everybody-may-know";

    /// Starts an empty registry, and returns when it listens.
    pub(super) fn start(site: &Name, listen: SocketAddr, needs_login: bool) -> Result<Self> {
        let dir = site.dir().join("registry");
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("htpasswd"), HTPASSWD)?;
        let mut config = serde_json::json!({
            "version": 0.1,
            "storage": { "filesystem": { "rootdirectory": dir } },
            "http": { "addr": listen.to_string(), "secret": "lab" },
        });
        if needs_login {
            config["auth"] =
                serde_json::json!({ "htpasswd": { "realm": "lab", "path": dir.join("htpasswd") } });
        }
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
        let registry = Registry { process, listen };
        wait_for("the registry's port", START_TIMEOUT, || {
            Ok(Some(TcpStream::connect(listen)?))
        })?;
        Ok(registry)
    }

    /// Adds an image of the boards' busybox that runs a shell script, to a registry without a login.
    ///
    /// # Errors
    /// When Debian's package can't be had, or the registry refuses.
    pub fn add_busybox(&self, repository: &str, tag: &str, script: &str) -> Result<()> {
        let files = lab::packages::debian_for_boards("busybox", &["busybox-static"])?;
        let folder = tempfile::tempdir()?;
        let (layer, config) = (folder.path().join("layer"), folder.path().join("config"));
        lab::run(
            Command::new("tar")
                .arg("-cf")
                .arg(&layer)
                .arg("-C")
                .arg(files)
                .arg("usr/bin"),
        )
        .ok()?;
        let layer = self.add_blob(repository, &layer, "application/vnd.oci.image.layer.v1.tar")?;

        let content = serde_json::json!({
            "architecture": "arm64",
            "os": "linux",
            "config": { "Cmd": ["/usr/bin/busybox", "sh", "-c", script], "ExposedPorts": { "80/tcp": {} } },
            "rootfs": { "type": "layers", "diff_ids": [layer["digest"]] },
        });
        fs::write(&config, content.to_string())?;
        let config = self.add_blob(repository, &config, "application/vnd.oci.image.config.v1+json")?;

        let kind = "application/vnd.oci.image.manifest.v1+json";
        let manifest =
            serde_json::json!({ "schemaVersion": 2, "mediaType": kind, "config": config, "layers": [layer] });
        let url = format!("http://{}/v2/{repository}/manifests/{tag}", self.listen);
        put(&url, kind, &manifest.to_string())
    }

    /// Uploads a file, and returns its descriptor.
    fn add_blob(&self, repository: &str, file: &Path, kind: &str) -> Result<serde_json::Value> {
        let sum = lab::run(Command::new("sha256sum").arg(file)).ok()?;
        let digest = format!("sha256:{}", sum.split(' ').next().unwrap_or_default());

        let uploads = format!("http://{}/v2/{repository}/blobs/uploads/", self.listen);
        let location = lab::run(curl("POST").args(["--write-out", "%header{location}", &uploads])).ok()?;
        let data = format!("@{}", file.display());
        put(
            &format!("{location}&digest={digest}"),
            "application/octet-stream",
            &data,
        )?;

        Ok(serde_json::json!({ "mediaType": kind, "digest": digest, "size": fs::metadata(file)?.len() }))
    }
}

fn curl(method: &str) -> Command {
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--show-error",
        "--fail",
        "--noproxy",
        "*",
        "--request",
        method,
    ]);
    curl
}

fn put(url: &str, kind: &str, data: &str) -> Result<()> {
    let header = format!("Content-Type: {kind}");
    lab::run(curl("PUT").args(["--header", &header, "--data-binary", data, url]))
        .ok()
        .map(drop)
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
