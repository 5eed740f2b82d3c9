//! Reaching a share's server, and the meaning of its refusals.

use crate::Volumes;
use crate::device::{self, Device};
use model::{ShareFault, ShareFaultKind, ShareProtocol, ShareSource};
use nix::errno::Errno;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::TcpStream;

/// The timeout for a connection. It allows for two lost packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
/// The timeout for a server's name. The router with the name server may be away too, and an unmount waits for the lookup.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The most addresses of a server that are tried.
const MAX_ADDRESSES: usize = 3;
/// A mount must not share its state with other mounts, or cutting it off would fail them too.
const NFS_OPTIONS: [&str; 1] = ["nosharecache"];
/// A shared session would let an outdated password pass. The kernel reconnects after three echoes without an answer, which are a minute
/// apart by default.
const SMB_OPTIONS: [&str; 2] = ["nosharesock", "echo_interval=10"];

pub(super) fn fault(kind: ShareFaultKind, text: impl Into<String>) -> ShareFault {
    ShareFault {
        kind,
        text: text.into(),
    }
}

fn server_name(source: &ShareSource) -> String {
    source
        .server()
        .unwrap_or_else(|| format!("the server of {}", source.device))
}

pub(super) fn silence(source: &ShareSource) -> ShareFault {
    fault(
        ShareFaultKind::Away,
        format!("{} does not answer", server_name(source)),
    )
}

/// Checks that the server takes connections at an address. A mount would block its thread for minutes.
pub(super) async fn connect(source: &ShareSource, address: IpAddr) -> Result<(), ShareFault> {
    let Some(port) = source.port() else {
        return Ok(());
    };
    match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect((address, port))).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
            let service = if source.protocol() == ShareProtocol::Nfs {
                "NFS"
            } else {
                "SMB"
            };
            let text = format!(
                "{} does not answer on port {port}: it is starting, or its {service} service is off",
                server_name(source)
            );
            Err(fault(ShareFaultKind::Away, text))
        }
        Ok(Err(_)) | Err(_) => Err(silence(source)),
    }
}

/// The address at which the server answers; none for a share that names no server.
pub(super) async fn locate(source: &ShareSource) -> Result<Option<IpAddr>, ShareFault> {
    let Some(server) = source.server() else {
        return Ok(None);
    };
    let mut addresses = match server.parse() {
        Ok(address) => vec![address],
        Err(_) => match tokio::time::timeout(LOOKUP_TIMEOUT, resolver::addresses(&server)).await {
            Ok(Ok(found)) => found,
            Ok(Err(_)) | Err(_) => Vec::new(),
        },
    };
    addresses.sort_by_key(IpAddr::is_ipv6);

    let mut failure = None;
    for address in addresses.into_iter().take(MAX_ADDRESSES) {
        match connect(source, address).await {
            Ok(()) => return Ok(Some(address)),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    let unknown = || {
        fault(
            ShareFaultKind::Away,
            format!("{server} has no address: it is off, or its name is wrong"),
        )
    };
    Err(failure.unwrap_or_else(unknown))
}

impl Volumes {
    /// The arguments of a share's mount, once its server has answered.
    pub(super) async fn share_device(&self, source: &ShareSource) -> Result<Device, ShareFault> {
        let invalid = |text: String| fault(ShareFaultKind::Other, text);
        let device = device::read(&source.reveal_options()).map_err(invalid)?;
        let Some(address) = locate(source).await? else {
            return device
                .located()
                .await
                .map_err(|error| fault(ShareFaultKind::Away, error.to_string()));
        };
        if source
            .port()
            .is_some_and(|port| self.is_refused((address, port).into()))
        {
            return Err(silence(source));
        }

        let defaults: &[&str] = if source.protocol() == ShareProtocol::Nfs {
            &NFS_OPTIONS
        } else {
            &SMB_OPTIONS
        };
        Ok(device.at_address(address).with_defaults(defaults))
    }
}

/// Explains the error of a mount whose server has just taken a connection.
pub(super) fn refusal(source: &ShareSource, error: Errno) -> ShareFault {
    let (server, address) = (server_name(source), source.address());
    let version = source.version().map(|version| format!("version {version}"));
    let (kind, text) = match (source.protocol(), error) {
        (ShareProtocol::Nfs, Errno::ENOENT | Errno::ENOTDIR) => (
            ShareFaultKind::Path,
            format!("the path {address} is wrong, or {server} does not export it to this board's address"),
        ),
        (ShareProtocol::Nfs, Errno::EACCES | Errno::EPERM) => (
            ShareFaultKind::Access,
            format!(
                "{server} does not export the path {address} to this board's address: check the path and the server's NFS permissions"
            ),
        ),
        (ShareProtocol::Nfs, Errno::EPROTONOSUPPORT | Errno::EOPNOTSUPP | Errno::EPFNOSUPPORT) => (
            ShareFaultKind::Version,
            format!(
                "{server} does not offer NFS {}: choose another with the option vers",
                version.as_deref().unwrap_or("version 3")
            ),
        ),
        (ShareProtocol::Smb, Errno::EACCES | Errno::EPERM | Errno::EKEYEXPIRED | Errno::EKEYREVOKED) => (
            ShareFaultKind::Access,
            match source.user().filter(|user| user != "guest") {
                Some(user) => format!(
                    "{server} refuses the user {user}: the password is wrong, or the user may not use {address}"
                ),
                None => format!("{server} admits no guest to {address}: give a user and a password"),
            },
        ),
        // The kernel does not tell a server that hangs up on a version from one that is silent.
        (ShareProtocol::Smb, Errno::EHOSTDOWN | Errno::ECONNABORTED | Errno::ECONNRESET) => (
            ShareFaultKind::Away,
            format!(
                "{server} does not finish the SMB handshake: it is starting, or it does not offer SMB {}",
                version.as_deref().unwrap_or("version 2.1 or later")
            ),
        ),
        (ShareProtocol::Smb, Errno::EOPNOTSUPP) => (
            ShareFaultKind::Version,
            format!(
                "{server} does not offer SMB {}: choose another with the option vers",
                version.as_deref().unwrap_or("version 2.1 or later")
            ),
        ),
        (_, Errno::ENOENT | Errno::ENOTDIR | Errno::ENXIO) => (
            ShareFaultKind::Path,
            format!("the path {address} is wrong: there is no such share or folder"),
        ),
        (
            _,
            Errno::ETIMEDOUT
            | Errno::EHOSTUNREACH
            | Errno::ENETUNREACH
            | Errno::ECONNREFUSED
            | Errno::EINPROGRESS
            | Errno::EAGAIN,
        ) => return silence(source),
        (_, Errno::ENODEV) => (
            ShareFaultKind::Other,
            format!("this board's kernel can't mount the type {}", source.kind),
        ),
        (_, Errno::EINVAL) => (
            ShareFaultKind::Other,
            format!(
                "the kernel does not accept an option or the version in {:?}",
                source.options
            ),
        ),
        _ => (
            ShareFaultKind::Other,
            format!("mounting {address} failed: {}", error.desc().to_lowercase()),
        ),
    };
    fault(kind, text)
}
