//! The real servers of etcd, Consul and ZooKeeper on the switch, as discovery sources.
//!
//! Each server has a plain port, and a TLS port that demands a client certificate. The lab itself uses the plain port, with the server's
//! own client or API.

mod consul;
mod etcd;
mod zookeeper;

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fmt::Debug,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{
    Lab, Name,
    ask::TIMEOUT,
    call,
    cgroups::{Group, kill_all},
    net::SWITCH,
    paths::netns,
    sandbox::Sandbox,
    setup, tail, wait_for, with_time_limit,
};

/// The keys that a protected server lets the boards read and write begin with this and a slash.
pub const PREFIX: &str = "home";
/// The boards' user on a protected etcd or ZooKeeper.
pub const USER: &str = "boards";
/// That user's password, and the boards' token on a protected Consul, which takes only UUIDs.
pub const SECRET: &str = "5e1f0c52-7a34-4b86-9d10-3c6f2a8b7e41";
/// The administrator's password or token.
const ADMIN_SECRET: &str = "0b7d2e94-61c8-4f35-a2d7-98e4c1f06a53";
const CERTIFICATES: &str = include_str!("../programs/certificates.sh");

/// A kind of server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Debian's etcd.
    Etcd,
    /// Consul from conda-forge. The lab only runs it: no release may contain it.
    Consul,
    /// Debian's ZooKeeper.
    ZooKeeper,
}

/// Who may use a server. In ZooKeeper the creator of a node decides that, so both are the same there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Everybody.
    Open,
    /// Clients with [`SECRET`].
    Protected,
}

/// What differs between the servers.
trait Product: Debug {
    /// The plain port and the TLS port.
    fn ports(&self) -> (u16, u16);
    /// Writes the configuration; the program and its arguments.
    fn configure(&self, site: &Site, access: Access) -> Result<(PathBuf, Vec<OsString>)>;
    /// Fails until the server works.
    fn probe(&self, site: &Site) -> Result<()>;
    /// Creates the boards' account on a server that works.
    fn protect(&self, site: &Site) -> Result<()>;
    fn keys(&self, site: &Site) -> Result<BTreeSet<String>>;
    fn put(&self, site: &Site, folder: &str, entries: &[&str]) -> Result<()>;
}

/// Where a server runs.
#[derive(Debug)]
struct Site {
    lab: Name,
    /// Has the certificates, the configuration and the data.
    folder: PathBuf,
}

impl Site {
    fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// A command on the switch, with a time limit.
    fn command(&self, program: &Path) -> Command {
        let mut net = OsString::from("--net=");
        net.push(netns(&self.lab.switch()));
        let mut command = with_time_limit();
        command.arg("nsenter").arg(net).arg(program);
        command
    }
}

/// A server on a lab's switch. It ends with the lab.
#[derive(Debug)]
pub struct Server {
    product: Box<dyn Product>,
    site: Site,
    sandbox: Sandbox,
}

impl Server {
    /// Fetches the server and makes its certificates, but doesn't start it. A lab has at most one.
    ///
    /// # Errors
    /// When its packages can't be had.
    pub fn prepare(lab: &Lab, kind: Kind) -> Result<Self> {
        setup::stores()?;
        let product: Box<dyn Product> = match kind {
            Kind::Etcd => Box::new(etcd::Etcd::fetch()?),
            Kind::Consul => Box::new(consul::Consul::fetch()?),
            Kind::ZooKeeper => Box::new(zookeeper::ZooKeeper::fetch()?),
        };
        let lab = lab.name().clone();
        let folder = lab.dir().join("store");
        fs::create_dir(&folder)?;
        let (at, address) = (folder.to_string_lossy().into_owned(), SWITCH.to_string());
        call("sh", &["-c", CERTIFICATES, "certificates", &at, &address])?;
        let sandbox = Sandbox {
            netns: lab.switch(),
            hostname: None,
            group: Group::new(&lab, "store")?,
            keeper: PathBuf::new(),
            log: lab.logs().join("store.log"),
            card: None,
        };
        sandbox.group.create()?;
        Ok(Self {
            product,
            site: Site { lab, folder },
            sandbox,
        })
    }

    /// The address without TLS.
    pub fn plain(&self) -> SocketAddr {
        (SWITCH, self.product.ports().0).into()
    }

    /// The address with TLS.
    pub fn tls(&self) -> SocketAddr {
        (SWITCH, self.product.ports().1).into()
    }

    /// The folder with the server's authority `ca.pem`, an unrelated `other-ca.pem`, and the certificates and keys of two clients:
    /// `board.pem`, `board.key`, `owner.pem` and `owner.key`.
    pub fn certificates(&self) -> &Path {
        &self.site.folder
    }

    /// Starts the server without any data, and returns when it works.
    ///
    /// # Errors
    /// When it doesn't; with the end of its log.
    pub fn start_empty(&self, access: Access) -> Result<()> {
        let data = self.site.file("data");
        if data.exists() {
            fs::remove_dir_all(data)?;
        }
        let (program, arguments) = self.product.configure(&self.site, access)?;
        self.sandbox.start(&program, &arguments)?;
        wait_for("the store's server", TIMEOUT, || {
            self.product.probe(&self.site).map(Some)
        })
        .with_context(|| tail(&self.sandbox.log, 15))?;
        match access {
            Access::Open => Ok(()),
            Access::Protected => self.product.protect(&self.site),
        }
    }

    /// Kills the server, and returns when it is gone.
    ///
    /// # Errors
    /// When it stays.
    pub fn kill(&self) -> Result<()> {
        kill_all(std::slice::from_ref(&self.sandbox.group))
    }

    /// All keys, without a leading slash. Of ZooKeeper's, only the ephemeral nodes.
    ///
    /// # Errors
    /// When the server doesn't answer.
    pub fn keys(&self) -> Result<BTreeSet<String>> {
        self.product.keys(&self.site)
    }

    /// Writes permanent keys `folder/ENTRY`, each with the entry as its value. The boards must have created the folder.
    ///
    /// # Errors
    /// When the server refuses.
    pub fn put(&self, folder: &str, entries: &[&str]) -> Result<()> {
        self.product.put(&self.site, folder, entries)
    }
}
