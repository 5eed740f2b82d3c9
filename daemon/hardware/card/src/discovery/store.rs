//! The URLs of etcd, Consul and ZooKeeper.

use super::options::{self, Options, decoded};
use super::{HostPort, Kind, SourceUrl};
use model::Hidden;
use std::path::PathBuf;
use std::time::Duration;

/// The default of `kv.path`.
const PATH: &str = "docker/swarm/nodes";
/// The default of `ttl`.
const TTL: Duration = Duration::from_secs(180);
/// The most servers in one URL.
const MAX_ENDPOINTS: usize = 9;
/// The options of all stores.
const OPTIONS: [&str; 7] = [
    "heartbeat",
    "ttl",
    "kv.path",
    "kv.tls",
    "kv.cacertfile",
    "kv.certfile",
    "kv.keyfile",
];

/// A key-value store in which boards keep their addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    /// The servers: at least one, and exactly one of Consul.
    pub endpoints: Vec<HostPort>,
    /// The folder of the keys, without a `/` at either end. A board's key is `PATH/host:port`.
    pub path: String,
    /// The time after which an entry that is not renewed expires; longer than the heartbeat.
    pub ttl: Duration,
    /// None for plain text.
    pub tls: Option<Tls>,
    /// etcd's user, or ZooKeeper's digest.
    pub login: Option<Login>,
    /// Consul's ACL token.
    pub token: Option<Hidden<String>>,
}

/// The files of a TLS connection, in PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// The authorities of the server's certificate; none for the system's.
    pub ca_file: Option<PathBuf>,
    /// The client's certificate.
    pub identity: Option<Identity>,
}

/// A client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The certificate and its chain.
    pub cert_file: PathBuf,
    /// The private key.
    pub key_file: PathBuf,
}

/// A user of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The user's name.
    pub user: String,
    /// The user's password.
    pub password: Hidden<String>,
}

impl Tls {
    pub(super) fn files(&mut self) -> impl Iterator<Item = &mut PathBuf> {
        let identity = self.identity.iter_mut();
        let of_identity = identity.flat_map(|identity| [&mut identity.cert_file, &mut identity.key_file]);
        self.ca_file.iter_mut().chain(of_identity)
    }
}

/// The kind of a store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Server {
    Etcd,
    Consul,
    ZooKeeper,
}

/// Parses the part of a URL after its scheme.
pub(super) fn parse(server: Server, rest: &str) -> Result<SourceUrl, String> {
    let (scheme, port, kind): (_, _, fn(Store) -> Kind) = match server {
        Server::Etcd => ("etcd", 2379, Kind::Etcd),
        Server::Consul => ("consul", 8500, Kind::Consul),
        Server::ZooKeeper => ("zk", 2181, Kind::ZooKeeper),
    };
    let is_consul = server == Server::Consul;
    let (login, location) = match rest.rsplit_once('@') {
        Some(_) if is_consul => {
            return Err("takes no user name: sign in with ?token=TOKEN, and write %40 for an @".to_owned());
        }
        Some((credentials, location)) => (Some(login(credentials)?), location),
        None => (None, rest),
    };
    let (public, query) = options::split(location);
    let known: Vec<_> = OPTIONS.into_iter().chain(is_consul.then_some("token")).collect();
    let options = Options::parse(query, &known)?;
    let (servers, prefix) = public.split_once('/').unwrap_or((public, ""));
    let store = Store {
        endpoints: endpoints(servers, port)?,
        path: path(prefix, options.get("kv.path").unwrap_or(PATH))?,
        ttl: options.duration("ttl", TTL)?,
        tls: tls(&options)?,
        login,
        token: options.get("token").map(|token| Hidden::new(token.to_owned())),
    };
    if is_consul && store.endpoints.len() > 1 {
        return Err("takes one address: that of an agent, or of one server".to_owned());
    }
    let heartbeat = options.heartbeat()?;
    if store.ttl <= heartbeat {
        let ttl = store.ttl;
        return Err(format!(
            "ttl ({ttl:?}) must be longer than heartbeat ({heartbeat:?})"
        ));
    }
    Ok(SourceUrl::new(kind(store), heartbeat, scheme, public, rest))
}

fn login(credentials: &str) -> Result<Login, String> {
    // Either the password has these characters, or the @ belongs to an option. A guess could drop the TLS options.
    if credentials.contains(['/', '?']) {
        return Err(
            "write %2F for a / and %3F for a ? in a password, and %40 for an @ in an option".to_owned(),
        );
    }
    match credentials.split_once(':') {
        Some((user, password)) if !user.is_empty() && !password.is_empty() => Ok(Login {
            user: decoded(user)?,
            password: Hidden::new(decoded(password)?),
        }),
        _ => Err("credentials must be USER:PASSWORD@".to_owned()),
    }
}

fn endpoints(servers: &str, port: u16) -> Result<Vec<HostPort>, String> {
    if servers.split(',').count() > MAX_ENDPOINTS {
        return Err(format!("takes at most {MAX_ENDPOINTS} servers"));
    }
    let parse = |(text, number): (&str, usize)| {
        HostPort::parse(text.trim(), Some(port)).map_err(|mistake| format!("server {number}: {mistake}"))
    };
    servers.split(',').zip(1..).map(parse).collect()
}

/// Only characters that need no escaping in any of the three stores.
fn path(prefix: &str, below: &str) -> Result<String, String> {
    let parts = prefix.split('/').chain(below.split('/'));
    let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
    let is_plain = |part: &&str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        part.bytes().all(is_allowed) && ![".", ".."].contains(part)
    };
    match !parts.is_empty() && parts.iter().all(is_plain) {
        true => Ok(parts.join("/")),
        false => Err(
            "the prefix and kv.path must be names of letters, digits, '-', '_' and '.', joined by '/'"
                .to_owned(),
        ),
    }
}

/// Any TLS option turns TLS on. Classic Swarm used plain text unless all three files were given.
fn tls(options: &Options) -> Result<Option<Tls>, String> {
    let file = |name| options.get(name).map(PathBuf::from);
    let identity = match (file("kv.certfile"), file("kv.keyfile")) {
        (Some(cert_file), Some(key_file)) => Some(Identity { cert_file, key_file }),
        (Some(_), None) => {
            return Err("kv.certfile needs kv.keyfile, the certificate's private key".to_owned());
        }
        (None, Some(_)) => return Err("kv.keyfile needs kv.certfile, the key's certificate".to_owned()),
        (None, None) => None,
    };
    let ca_file = file("kv.cacertfile");
    let is_on = match options.get("kv.tls") {
        Some("true") => true,
        Some(_) => return Err("kv.tls must be true; for plain text, leave out all TLS options".to_owned()),
        None => ca_file.is_some() || identity.is_some(),
    };
    Ok(is_on.then_some(Tls { ca_file, identity }))
}
