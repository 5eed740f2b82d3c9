//! The address of the Engine API: a unix socket, TCP with a client certificate, or SSH.

use crate::contexts::{Context, TlsFiles};
use crate::ssh::{Prompts, SshLogin};
use anyhow::{Context as _, anyhow, bail};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use socket2::{SockRef, TcpKeepalive};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The Engine API's default socket.
pub(crate) const SOCKET: &str = "/run/docker.sock";
/// Advice for a command that has found no cluster.
pub(crate) const NAME_A_CLUSTER: &str =
    "name the cluster by --context or DOCKER_HOST, as in ssh://root@home-1.local";

/// A board without power answers nothing, not even with a reset.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Ends a quiet stream, such as a log, 20 s after its board has gone.
const KEEPALIVE: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(5))
    .with_interval(Duration::from_secs(5))
    .with_retries(3);
/// The pause between two probes of a board that has not responded to a request yet, and the timeout of each probe.
const PROBE_TIME: Duration = Duration::from_secs(6);
/// After so many failed probes in a row, the board counts as gone.
const MAX_FAILED_PROBES: usize = 3;
/// Advice to append to the error of a board that does not answer.
pub(crate) const CHECK_THE_BOARD: &str =
    ". Check that board's power and network, or name another manager with --api tcp://BOARD";

/// A connection over any transport.
pub(crate) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

/// The address of the Engine API.
#[derive(Clone)]
pub enum Host {
    /// On this machine.
    Unix(PathBuf),
    /// On another machine.
    Tls {
        /// `host:port`.
        address: String,
        /// The name that the server's certificate must have.
        name: ServerName<'static>,
        /// The CA to trust, and the client certificate.
        config: Arc<rustls::ClientConfig>,
    },
    /// On another machine that has the docker command.
    Ssh(Arc<SshLogin>),
}

impl Host {
    /// True unless the text is a path, or a URL of another scheme.
    pub(crate) fn is_tcp(host: &str) -> bool {
        host.starts_with("tcp://") || !host.contains('/')
    }

    /// Blocks during a login by SSH.
    pub(crate) fn open(Context { host, tls }: Context, prompts: Prompts) -> anyhow::Result<Self> {
        if Self::is_tcp(&host) {
            let files = tls.with_context(|| {
                format!(
                    "{host}: TCP needs a client certificate (see bramble context create): use --context FILE, or put its \
                     files in the folder DOCKER_CERT_PATH. For SSH, begin the address with ssh://"
                )
            })?;
            return Self::tls(&host, &files);
        }
        match host.split_once("://") {
            None => Ok(Self::Unix(host.into())),
            Some(("unix", path)) => Ok(Self::Unix(path.into())),
            Some(("ssh", _)) => {
                let login = SshLogin::open(&host, prompts).with_context(|| host.clone())?;
                Ok(Self::Ssh(Arc::new(login)))
            }
            Some(_) => bail!("{host} is not the address of a Bramble cluster: {NAME_A_CLUSTER}"),
        }
    }

    /// A Docker Engine outside the cluster: `ssh://user@host`, a socket, or `tcp://host` with a folder of certificates. The environment
    /// is ignored, since it describes the cluster.
    ///
    /// # Errors
    /// If the login fails, or the socket or the certificates are unusable.
    pub async fn of_other_engine(host: &str, certificates: Option<&Path>) -> anyhow::Result<Self> {
        let socket = match (host.split_once("://"), certificates) {
            (Some(("ssh", _)), _) => {
                let url = host.to_owned();
                let login = tokio::task::spawn_blocking(move || SshLogin::open(&url, Prompts::Allowed));
                return Ok(Self::Ssh(Arc::new(login.await??)));
            }
            (Some(("tcp", _)), Some(folder)) => return Self::tls(host, &TlsFiles::read(folder)?),
            (Some(("tcp", _)), None) => bail!("TCP needs --certs FOLDER, with ca.pem, cert.pem and key.pem"),
            (Some(("unix", path)), _) => path,
            (None, _) if host.contains('/') => host,
            _ => bail!("expected ssh://USER@HOST, unix://SOCKET or tcp://HOST"),
        };
        connect_unix(socket.as_ref()).await?;
        Ok(Self::Unix(socket.into()))
    }

    fn tls(host: &str, files: &TlsFiles) -> anyhow::Result<Self> {
        let (address, name) = parts(host)?;
        let mut roots = rustls::RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(&files.root) {
            roots.add(root?).context("invalid root certificate")?;
        }
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&files.certificate).collect();
        let key = PrivateKeyDer::from_pem_slice(&files.key).context("invalid client key")?;
        #[expect(
            deprecated,
            reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
        )]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain.context("invalid client certificate")?, key)
            .context("the client's key and certificate can't be used together: take key.pem and cert.pem from one context")?;
        Ok(Self::Tls {
            address,
            name,
            config: Arc::new(config),
        })
    }

    /// A new connection.
    ///
    /// # Errors
    /// If the connection fails, or the server's certificate does not match.
    pub(crate) async fn connect(&self) -> anyhow::Result<Box<dyn Connection>> {
        match self {
            Self::Unix(socket) => {
                let connected = connect_unix(socket).await;
                Ok(Box::new(connected.map_err(|error| socket_error(socket, &error))?))
            }
            Self::Ssh(login) => login.connect(),
            Self::Tls {
                address,
                name,
                config,
            } => {
                let connecting = async {
                    let stream = TcpStream::connect(address).await?;
                    SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE)?;
                    TlsConnector::from(config.clone())
                        .connect(name.clone(), stream)
                        .await
                };
                let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
                let connected = connected.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
                Ok(Box::new(connected.map_err(|error| tls_error(address, &error))?))
            }
        }
    }

    /// Ends once a board that is reached by TLS has gone. SSH has its own keepalive.
    ///
    /// TCP's keepalive is off while an upload has unsent data, and `TCP_USER_TIMEOUT` would also end an upload to a slow card.
    pub(crate) async fn until_gone(&self) {
        let Self::Tls { address, .. } = self else {
            return std::future::pending().await;
        };

        let mut failed = 0;
        while failed < MAX_FAILED_PROBES {
            tokio::time::sleep(PROBE_TIME).await;
            let is_there = match tokio::time::timeout(PROBE_TIME, TcpStream::connect(address)).await {
                Ok(Ok(_)) => true,
                Ok(Err(error)) => error.kind() == ErrorKind::ConnectionRefused,
                Err(_) => false,
            };
            failed = if is_there { 0 } else { failed + 1 };
        }
    }
}

#[cfg(unix)]
async fn connect_unix(socket: &Path) -> std::io::Result<tokio::net::UnixStream> {
    tokio::net::UnixStream::connect(socket).await
}

/// No daemon runs on Windows.
#[cfg(windows)]
async fn connect_unix(_: &Path) -> std::io::Result<TcpStream> {
    Err(ErrorKind::NotFound.into())
}

fn socket_error(socket: &Path, error: &std::io::Error) -> anyhow::Error {
    let advice = match error.kind() {
        ErrorKind::PermissionDenied => "run this command as root (sudo)",
        _ if socket == Path::new(SOCKET) && !is_board() => {
            return anyhow!("no Bramble runs on this computer: {NAME_A_CLUSTER}");
        }
        _ => "is bramble running here?",
    };
    anyhow!("{}: {advice}: {error}", socket.display())
}

fn tls_error(address: &str, error: &std::io::Error) -> anyhow::Error {
    let advice = match error.kind() {
        // A board that is no manager closes the connection during the handshake.
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset => {
            ". Only managers accept certificates: name a manager with --api tcp://BOARD, or use ssh://"
        }
        ErrorKind::TimedOut | ErrorKind::HostUnreachable => CHECK_THE_BOARD,
        _ => certificate_advice(error),
    };
    anyhow!("connecting to {address}: {error}{advice}")
}

/// A sentence to append to an error if one side has refused the other's certificate.
pub(crate) fn certificate_advice(error: &std::io::Error) -> &'static str {
    use rustls::AlertDescription::{
        BadCertificate, CertificateExpired, CertificateUnknown, DecryptError, UnknownCA,
    };
    use rustls::CertificateError::{BadSignature, NotValidForName, NotValidForNameContext, UnknownIssuer};

    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)) => {
            ". The context is of another cluster, or the cards were written again: download a new certificate from the web page"
        }
        Some(rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {
            ". Name the board by its own IP address, or as BOARD.local"
        }
        Some(rustls::Error::AlertReceived(
            BadCertificate | CertificateExpired | CertificateUnknown | DecryptError | UnknownCA,
        )) => ". The cluster does not accept this certificate: download a new certificate from the web page",
        _ => "",
    }
}

/// True on a machine with Bramble's image or package.
pub(crate) fn is_board() -> bool {
    Path::new("/etc/bramble").exists()
}

/// The address to connect to, `host:port`, and the name that the server's certificate must have.
fn parts(host: &str) -> anyhow::Result<(String, ServerName<'static>)> {
    let bare = host.strip_prefix("tcp://").unwrap_or(host).trim_end_matches('/');
    let address = match bare.rsplit_once(':') {
        // Colons inside brackets belong to an IPv6 address.
        Some((name, port)) if port.parse::<u16>().is_ok() && !name.is_empty() => bare.to_owned(),
        _ => format!("{bare}:2376"),
    };
    let name = address.rsplit_once(':').map_or("", |(name, _)| name);
    let name = ServerName::try_from(name.trim_matches(['[', ']']).to_owned())
        .map_err(|_| anyhow!("{host}: expected a host name or an address"))?;
    Ok((address, name))
}

impl std::fmt::Display for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unix(socket) => write!(f, "{}", socket.display()),
            Self::Tls { address, .. } => write!(f, "{address}"),
            Self::Ssh(login) => f.write_str(login.url()),
        }
    }
}

/// The Engine API's socket on this board: the unix socket in DOCKER_HOST, else the default.
pub fn socket() -> PathBuf {
    let host = std::env::var("DOCKER_HOST").unwrap_or_default();
    host.strip_prefix("unix://")
        .map_or_else(|| SOCKET.into(), PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_socket_or_takes_a_certificate() {
        let open = |host: &str| {
            let host = host.to_owned();
            Host::open(Context { host, tls: None }, Prompts::Never)
        };
        for path in ["/run/x.sock", "unix:///run/x.sock"] {
            assert!(matches!(open(path), Ok(Host::Unix(socket)) if socket == Path::new("/run/x.sock")));
        }
        for (host, expected) in [
            ("tcp://10.0.0.1:2376", "needs a client certificate"),
            ("home-1.local", "needs a client certificate"),
            ("root@home-1.local", "begin the address with ssh://"),
            ("ssh://root@home-1.local/run/docker.sock", "has a path"),
            ("npipe:////./pipe/docker_engine", "--context"),
        ] {
            let error = format!("{:#}", open(host).err().unwrap());
            assert!(error.contains(expected), "{host}: {error}");
        }
    }

    #[test]
    fn who_may_not_use_the_socket_is_not_asked_if_bramble_runs() {
        let advice = |kind: ErrorKind| socket_error("/run/x.sock".as_ref(), &kind.into()).to_string();
        assert!(advice(ErrorKind::PermissionDenied).contains("sudo"));
        for missing in [ErrorKind::NotFound, ErrorKind::ConnectionRefused] {
            assert!(advice(missing).contains("running"));
        }
    }

    #[test]
    fn an_address_has_docker_s_port_unless_it_says_another() {
        for (host, address) in [
            ("tcp://10.0.0.1", "10.0.0.1:2376"),
            ("tcp://kitchen:99", "kitchen:99"),
            ("tcp://kitchen/", "kitchen:2376"),
            ("[fd00::1]:99", "[fd00::1]:99"),
            ("[fd00::1]", "[fd00::1]:2376"),
        ] {
            assert_eq!(parts(host).unwrap().0, address, "{host}");
        }
        assert!(parts("tcp://a b").is_err());
    }
}
