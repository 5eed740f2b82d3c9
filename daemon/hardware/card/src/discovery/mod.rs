//! The grammar of the key `discovery`: where a board looks for the addresses of other boards. The forms are those of classic Swarm.
//!
//! ```text
//! mdns
//! etcd://[USER:PASSWORD@]HOST[:PORT],…[/PREFIX][?OPTIONS]     zk:// likewise
//! consul://HOST[:PORT][/PREFIX][?OPTIONS]
//! file://PATH[?OPTIONS]
//! [nodes://]ENTRY,…[?OPTIONS]                                 dns:// likewise
//! ```
//!
//! Mistakes on a card are announced on the LAN. So no message quotes a part of a URL that may be a password or a token.

mod address;
mod options;
mod store;

pub use address::{HostPort, MAX_ENTRIES, expand};
pub use options::parse_duration;
pub use store::{Identity, Login, Store, Tls};

use crate::problem::{likeliest, plain, shown};
use model::Hidden;
use options::{Options, decoded};
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;
use store::Server;

/// The most sources on one card.
const MAX_SOURCES: usize = 8;
/// The longest name of a source in messages, in characters.
const MAX_NAME: usize = 120;
/// The schemes of URLs.
const SCHEMES: [&str; 7] = ["mdns", "etcd", "consul", "zk", "file", "nodes", "dns"];

/// One valid source. It displays without credentials and options, and serializes with them.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(transparent)]
pub struct SourceUrl {
    /// Where the addresses come from.
    #[serde(skip)]
    pub kind: Kind,
    /// The interval at which a board renews its entry, reads a file again and resolves names again.
    #[serde(skip)]
    pub heartbeat: Duration,
    #[serde(skip)]
    name: String,
    text: Hidden<String>,
}

/// Where addresses come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Multicast on the LAN.
    Mdns,
    /// `etcd://`
    Etcd(Store),
    /// `consul://`
    Consul(Store),
    /// `zk://`
    ZooKeeper(Store),
    /// A file with one entry a line.
    File(PathBuf),
    /// A fixed list of addresses and DNS names, with its ranges expanded.
    Nodes(Vec<HostPort>),
}

impl Kind {
    /// True of the sources that boards write their own address to.
    pub fn is_store(&self) -> bool {
        matches!(self, Self::Etcd(_) | Self::Consul(_) | Self::ZooKeeper(_))
    }
}

impl SourceUrl {
    /// The default source.
    pub fn mdns() -> Self {
        Self {
            kind: Kind::Mdns,
            heartbeat: options::HEARTBEAT,
            name: "mdns".to_owned(),
            text: Hidden::new("mdns".to_owned()),
        }
    }

    /// True of `mdns`.
    pub fn is_mdns(&self) -> bool {
        self.kind == Kind::Mdns
    }

    /// Parses a URL. The invalid entries of a list are left out, and described in `skipped`.
    ///
    /// # Errors
    /// The reason why the source can't be used at all.
    pub fn parse(text: &str, skipped: &mut Vec<String>) -> Result<Self, String> {
        let text = text.trim();
        if text.contains(char::is_control) {
            return Err("the URL contains a control character".to_owned());
        }
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (scheme.to_ascii_lowercase(), rest),
            None if text.eq_ignore_ascii_case("mdns") => return Ok(Self::mdns()),
            None => ("nodes".to_owned(), text),
        };
        let parsed = match scheme.as_str() {
            "mdns" if rest.is_empty() => Ok(Self::mdns()),
            "mdns" => Err("takes no address and no options".to_owned()),
            "etcd" => store::parse(Server::Etcd, rest),
            "consul" => store::parse(Server::Consul, rest),
            "zk" => store::parse(Server::ZooKeeper, rest),
            "file" => file(rest),
            "nodes" | "dns" => list(&scheme, rest, skipped),
            _ => return Err(unknown_scheme(&scheme)),
        };
        parsed.map_err(|mistake| format!("{scheme}: {mistake}"))
    }

    /// Makes the paths of files relative to `folder`, that of the settings file. Absolute paths stay.
    pub fn locate_files(&mut self, folder: &Path) {
        let locate = |path: &mut PathBuf| *path = folder.join(&*path);
        match &mut self.kind {
            Kind::File(path) => locate(path),
            Kind::Etcd(store) | Kind::Consul(store) | Kind::ZooKeeper(store) => {
                store.tls.iter_mut().flat_map(Tls::files).for_each(locate);
            }
            Kind::Mdns | Kind::Nodes(_) => {}
        }
    }

    /// `public`: the part after the scheme without credentials and options. `whole`: with them.
    fn new(kind: Kind, heartbeat: Duration, scheme: &str, public: &str, whole: &str) -> Self {
        Self {
            kind,
            heartbeat,
            name: plain(&format!("{scheme}://{public}"), MAX_NAME),
            text: Hidden::new(format!("{scheme}://{whole}")),
        }
    }
}

impl fmt::Display for SourceUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

/// Parses strictly: an invalid entry of a list is an error.
impl FromStr for SourceUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut skipped = Vec::new();
        let parsed = Self::parse(text, &mut skipped);
        skipped.into_iter().next().map_or(parsed, Err)
    }
}

/// Adds a source to those of a card, and returns the mistakes in its URL.
pub(crate) fn add(sources: &mut Vec<SourceUrl>, text: &str) -> Vec<String> {
    let mut mistakes = Vec::new();
    match SourceUrl::parse(text, &mut mistakes) {
        Ok(source) if sources.contains(&source) => {}
        Ok(source) if sources.len() < MAX_SOURCES => sources.push(source),
        Ok(source) => mistakes.push(format!(
            "{source} is not used: a card has at most {MAX_SOURCES} sources"
        )),
        Err(mistake) => mistakes.push(format!("{mistake} (this source is not used)")),
    }
    mistakes
}

fn file(rest: &str) -> Result<SourceUrl, String> {
    let (path, query) = options::split(rest);
    let heartbeat = Options::parse(query, &["heartbeat"])?.heartbeat()?;
    if path.is_empty() {
        return Err("the path is missing, as in file://nodes.txt or file:///etc/bramble/nodes".to_owned());
    }
    let kind = Kind::File(decoded(path)?.into());
    Ok(SourceUrl::new(kind, heartbeat, "file", path, rest))
}

fn list(scheme: &str, rest: &str, skipped: &mut Vec<String>) -> Result<SourceUrl, String> {
    // Most likely the URL of a store with a mistyped scheme, which must not be quoted.
    if rest.contains('@') {
        return Err(
            "a list takes no user name or password; a store's URL begins with etcd:// or zk://".to_owned(),
        );
    }
    let (entries, query) = options::split(rest);
    let heartbeat = Options::parse(query, &["heartbeat"])?.heartbeat()?;
    let (mut valid, mut all) = (Vec::new(), Vec::new());
    let texts = entries.trim_end_matches('/').split(',').map(str::trim);
    for text in texts.filter(|text| !text.is_empty()) {
        match expand(text, MAX_ENTRIES - all.len()) {
            Ok(addresses) => {
                valid.push(text);
                all.extend(addresses);
            }
            Err(mistake) => skipped.push(format!("\"{}\" is skipped: {mistake}", shown(text))),
        }
    }
    if all.is_empty() {
        return Err("the list has no valid address, such as 10.0.0.5 or board.example.com:2377".to_owned());
    }
    let valid = valid.join(",");
    let whole = format!("{valid}{}", &rest[entries.len()..]);
    Ok(SourceUrl::new(
        Kind::Nodes(all),
        heartbeat,
        scheme,
        &valid,
        &whole,
    ))
}

fn unknown_scheme(scheme: &str) -> String {
    let near = match scheme {
        "token" => {
            return "token:// was Docker's hosted service, which is shut down: list the boards with nodes://"
                .to_owned();
        }
        "zookeeper" => Some("zk"),
        _ => likeliest(scheme, SCHEMES.into_iter()),
    };
    let name = match scheme.chars().all(|letter| letter.is_ascii_alphanumeric()) {
        true => format!(" {}://", shown(scheme)),
        false => String::new(),
    };
    match near {
        Some(near) => format!("unknown scheme{name}, did you mean {near}://?"),
        None => format!("unknown scheme{name}: use one of {}", SCHEMES.join(", ")),
    }
}

#[cfg(test)]
mod tests;
