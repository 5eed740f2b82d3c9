//! A real ACME server (Pebble) and a real name server (Knot) on the switch.
//!
//! Knot serves [`ZONE`], and takes updates that are signed with [`KEY`]. Pebble resolves names only there.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{
    CommandOutput, Lab, ask::TIMEOUT, call, cgroups::Group, net::SWITCH, run, sandbox::Sandbox, setup, tail,
    wait_for, with_time_limit,
};

/// The name server's zone.
pub const ZONE: &str = "example.test";
/// The name of the TSIG key that may update the zone.
pub const KEY_NAME: &str = "boards";
/// That key, for HMAC-SHA256.
pub const KEY: &str = "c2VjcmV0IG9mIHRoZSBsYWIncyBuYW1lIHNlcnZlciE=";
const PORT: u16 = 14000;
const MANAGEMENT_PORT: u16 = 15000;
const CERTIFICATES: &str = include_str!("../programs/certificates.sh");

/// Both servers. They end with the lab.
#[derive(Debug)]
pub struct Servers {
    folder: PathBuf,
    switch: PathBuf,
    log: PathBuf,
}

impl Servers {
    /// Starts the servers, and makes Knot the name server of the boards, which must be on. The names `hosts` in the zone get the switch's
    /// address. Certificates are valid for `lifetime` seconds.
    ///
    /// # Errors
    /// When a server can't be installed, or doesn't answer; with the end of the log.
    pub fn start(lab: &Lab, hosts: &[&str], lifetime: u32) -> Result<Self> {
        setup::acme()?;
        let name = lab.name();
        let servers = Self {
            folder: name.dir().join("acme"),
            switch: lab.switch(),
            log: name.logs().join("acme.log"),
        };
        servers.configure(hosts, lifetime)?;
        let sandbox = Sandbox {
            netns: name.switch(),
            hostname: None,
            group: Group::new(name, "acme")?,
            keeper: PathBuf::new(),
            log: servers.log.clone(),
            card: None,
        };
        sandbox.group.create()?;
        let folder = servers.folder.display();
        sandbox.start(
            Path::new("env"),
            &[
                format!("--chdir={folder}").as_str(),
                "knotd",
                "--config=knot.conf",
            ],
        )?;
        // Every order gets a challenge at once, and no nonce is refused by chance.
        let settings = [
            "PEBBLE_VA_NOSLEEP=1",
            "PEBBLE_AUTHZREUSE=0",
            "PEBBLE_WFE_NONCEREJECT=0",
        ];
        let (config, resolver) = (
            format!("-config={folder}/pebble.json"),
            format!("-dnsserver={SWITCH}:53"),
        );
        sandbox.start(
            Path::new("env"),
            &[&settings[..], &["pebble", &config, &resolver]].concat(),
        )?;
        let ready = wait_for("Pebble and Knot", TIMEOUT, || servers.probe().map(Some));
        ready.with_context(|| servers.log_end())?;
        let resolver = format!(
            "echo nameserver {SWITCH} >/run/resolv.conf && mount --bind /run/resolv.conf /etc/resolv.conf"
        );
        for board in lab.boards() {
            board.sh(&["sh", "-c", &resolver]).ok()?;
        }
        Ok(servers)
    }

    fn configure(&self, hosts: &[&str], lifetime: u32) -> Result<()> {
        fs::create_dir(&self.folder)?;
        let folder = self.folder.to_string_lossy();
        call(
            "sh",
            &["-c", CERTIFICATES, "certificates", &folder, &SWITCH.to_string()],
        )?;
        let mut zone = "$TTL 1\n@ SOA ns admin 1 60 60 600 1\n@ NS ns\n".to_owned();
        zone.extend(
            ["ns"]
                .iter()
                .chain(hosts)
                .map(|host| format!("{host} A {SWITCH}\n")),
        );
        fs::write(self.file("zone"), zone)?;
        // The folder's own path may be too long for a socket.
        let knot = format!(
            "server:\n  listen: {SWITCH}@53\n  rundir: \"{folder}\"\n  udp-workers: 1\n  tcp-workers: 1\n\
             control:\n  listen: \"/proc/self/cwd/knot.sock\"\n\
             log:\n  - target: stderr\n    any: info\n\
             database:\n  storage: \"{folder}\"\n\
             key:\n  - id: {KEY_NAME}\n    algorithm: hmac-sha256\n    secret: {KEY}\n\
             acl:\n  - id: update\n    key: {KEY_NAME}\n    action: update\n\
             zone:\n  - domain: {ZONE}\n    file: \"{folder}/zone\"\n    acl: update\n"
        );
        fs::write(self.file("knot.conf"), knot)?;
        let pebble = serde_json::json!({ "pebble": {
            "listenAddress": format!("{SWITCH}:{PORT}"),
            "managementListenAddress": format!("{SWITCH}:{MANAGEMENT_PORT}"),
            "certificate": self.file("server.pem"),
            "privateKey": self.file("server.key"),
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": lifetime,
        }});
        Ok(fs::write(self.file("pebble.json"), pebble.to_string())?)
    }

    fn probe(&self) -> Result<()> {
        ensure!(!self.records("SOA", ZONE)?.is_empty(), "the zone is not loaded");
        self.curl(&self.server_authority(), &[&self.directory()]).ok()?;
        let root = format!("https://{SWITCH}:{MANAGEMENT_PORT}/roots/0");
        Ok(fs::write(
            self.issuing_root(),
            self.curl(&self.server_authority(), &[&root]).ok()?,
        )?)
    }

    /// A file in a folder that is removed with the lab.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The URL of Pebble's directory.
    pub fn directory(&self) -> String {
        format!("https://{SWITCH}:{PORT}/dir")
    }

    /// The authority of Pebble's own TLS certificate.
    pub fn server_authority(&self) -> PathBuf {
        self.file("ca.pem")
    }

    /// The root of the certificates that Pebble issues.
    pub fn issuing_root(&self) -> PathBuf {
        self.file("pebble-root.pem")
    }

    /// The end of both servers' log.
    pub fn log_end(&self) -> String {
        tail(&self.log, 25)
    }

    /// Knot's records of a type, one on each line.
    ///
    /// # Errors
    /// When Knot doesn't answer.
    pub fn records(&self, kind: &str, name: &str) -> Result<String> {
        let said = run(self
            .command("kdig")
            .args([&format!("@{SWITCH}"), "+short", "+tcp", kind, name]))
        .ok()?;
        Ok(said.trim().to_owned())
    }

    /// Runs curl on the switch. It trusts only `authority`.
    pub fn curl(&self, authority: &Path, arguments: &[&str]) -> CommandOutput {
        let mut curl = self.command("curl");
        curl.args([
            "--silent",
            "--show-error",
            "--fail",
            "--noproxy",
            "*",
            "--max-time",
            "10",
        ]);
        run(curl.arg("--cacert").arg(authority).args(arguments))
    }

    fn command(&self, program: &str) -> Command {
        let mut command = with_time_limit();
        command.args(["nsenter", &format!("--net={}", self.switch.display()), program]);
        command
    }
}
