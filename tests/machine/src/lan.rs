//! The virtual LAN: a switch that machines are plugged into, and the one computer on it that isn't a board.
//!
//! Every machine has one network card, as a Pi has. A further QEMU, without a processor (`-machine none`), plugs its user network
//! in: that is the LAN's DHCP server and the way in for the test, by ports of 127.0.0.1. `restrict=on` lets nothing out. A web server
//! is there too, a process for each request, and a forwarded port for a registry.

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result};
use lab::{CommandOutput, Name, join_lab, run, run_with, typed};

use super::{
    qemu::QEMU,
    registry::Registry,
    switch::{Mac, Switch},
};

/// Its DHCP server gives 10.0.2.15, .16 and so on.
const FIRST: u8 = 15;
/// As many addresses can be reached from outside.
const ADDRESSES: u8 = 6;

/// The web server's address.
const WEB: Ipv4Addr = Ipv4Addr::new(10, 0, 2, 100);

/// A service of a board that can be reached from outside: its port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    /// A shell.
    Ssh = 22,
    /// The Engine API over TCP.
    Api = 2376,
    /// The web page.
    Page = 2378,
}

/// A LAN that ends with the value.
#[derive(Debug)]
pub struct Lan {
    uplink: Child,
    switch: Switch,
    /// Ports of 127.0.0.1 that lead to a service of an address.
    forwarded: BTreeMap<(Service, u8), u16>,
    key: PathBuf,
    /// The folder of the web server.
    web: PathBuf,
    /// The address on this machine that [`Registry::ADDRESS`] leads to.
    pub(super) registry: SocketAddr,
}

impl Lan {
    /// The LAN of a site.
    ///
    /// # Errors
    /// When QEMU or ssh-keygen can't be started.
    pub fn start(site: &Name) -> Result<Self> {
        let dir = site.dir().join("lan");
        let web = dir.join("web");
        fs::create_dir_all(&web)?;
        let key = dir.join("key");
        run(Command::new("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(&key))
        .ok()?;
        let switch = Switch::start()?;
        let mut user = format!(
            "user,id=user,restrict=on,guestfwd=tcp:{WEB}:80-cmd:busybox httpd -i -h {}",
            web.display()
        );
        let mut forwarded = BTreeMap::new();
        // All are held until all are chosen, so that no two are the same.
        let mut held = Vec::new();
        for number in FIRST..FIRST + ADDRESSES {
            for service in [Service::Ssh, Service::Api, Service::Page] {
                let listener = TcpListener::bind("127.0.0.1:0")?;
                let (port, inner) = (listener.local_addr()?.port(), service as u16);
                user.push_str(&format!(",hostfwd=tcp:127.0.0.1:{port}-10.0.2.{number}:{inner}"));
                forwarded.insert((service, number), port);
                held.push(listener);
            }
        }
        let registry = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let (guest, port) = (Registry::ADDRESS, registry.port());
        user.push_str(&format!(",guestfwd=tcp:{guest}-cmd:busybox nc 127.0.0.1 {port}"));
        drop(held);
        let log = fs::File::create(dir.join("lan.log"))?;
        let uplink = Command::new("setpriv")
            .args(["--pdeathsig", "KILL", QEMU])
            .args(["-machine", "none", "-nodefaults", "-display", "none"])
            .args(["-netdev", &user, "-netdev", &format!("{},id=lan", switch.plug()?)])
            .args(["-netdev", "hubport,id=a,hubid=0,netdev=user"])
            .args(["-netdev", "hubport,id=b,hubid=0,netdev=lan"])
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("cannot start QEMU by setpriv")?;
        // Without control groups it is only slower.
        let _ = join_lab(site, "lan", uplink.id());
        Ok(Lan {
            uplink,
            switch,
            forwarded,
            key,
            web,
            registry,
        })
    }

    /// Lets the LAN's web server have a file. Returns its URL there.
    ///
    /// # Errors
    /// When it can't be linked to.
    pub fn serve(&self, file: &Path) -> Result<String> {
        let name = file.file_name().context("the path has no file name")?;
        symlink(file, self.web.join(name)).with_context(|| format!("cannot serve {}", file.display()))?;
        Ok(format!("http://{WEB}/{}", name.display()))
    }

    /// The network device of a new port, as QEMU's `-netdev` wants it.
    ///
    /// # Errors
    /// When there is no port of the loopback interface left.
    pub(super) fn plug(&self) -> Result<String> {
        self.switch.plug()
    }

    /// The public half of the key that opens the boards.
    ///
    /// # Errors
    /// When its file is gone.
    pub fn public_key(&self) -> Result<String> {
        Ok(fs::read_to_string(self.key.with_extension("pub"))?
            .trim()
            .to_owned())
    }

    /// The address by which the board with that network card was last heard, if that address came from the LAN.
    pub(super) fn address(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.switch.address(mac)
    }

    /// The port of this machine that leads to a service of an address.
    pub(super) fn forwarded_port(&self, address: Ipv4Addr, service: Service) -> Result<u16> {
        let port = self.forwarded.get(&(service, address.octets()[3])).copied();
        port.with_context(|| format!("no port of this machine leads to {address}: the LAN forwards those of its first {ADDRESSES} addresses"))
    }

    /// Runs a command on the board that a port leads to, as root, with `input` on its standard input.
    pub(super) fn ssh(&self, port: u16, command: &str, input: Stdio) -> CommandOutput {
        let mut ssh = self.ssh_command(port);
        ssh.arg(command);
        run_with(&mut ssh, input)
    }

    /// The ssh command for people.
    pub fn ssh_line(&self, port: u16) -> String {
        typed(&self.ssh_command(port))
    }

    fn ssh_command(&self, port: u16) -> Command {
        let mut ssh = Command::new("ssh");
        ssh.args(["-F", "none", "-i"]).arg(&self.key);
        for option in [
            "BatchMode=yes",
            "IdentitiesOnly=yes",
            // Boards make their keys themselves, and one port leads to different boards in turn.
            "StrictHostKeyChecking=no",
            "UserKnownHostsFile=/dev/null",
            "LogLevel=ERROR",
            // An emulated processor needs seconds for its half of the handshake.
            "ConnectTimeout=60",
            "ServerAliveInterval=10",
            "ServerAliveCountMax=6",
        ] {
            ssh.args(["-o", option]);
        }
        ssh.args(["-p", &port.to_string(), "root@127.0.0.1"]);
        ssh
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        let _ = self.uplink.kill();
        let _ = self.uplink.wait();
    }
}
