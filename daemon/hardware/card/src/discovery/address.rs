//! Entries of lists, files and stores: `host:port`, and ranges such as `10.0.0.[10:200]`.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

/// The most addresses that are taken from one source.
pub const MAX_ENTRIES: usize = 1024;
/// The port of an entry that has none.
const DEFAULT_PORT: u16 = 2377;
/// The longest DNS name, in bytes.
const MAX_NAME: usize = 253;

/// A host and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    /// A DNS name, or an IP address without brackets.
    pub host: String,
    /// Never 0.
    pub port: u16,
}

impl HostPort {
    /// Parses `host:port` or `[IPv6]:port`. With a `default_port`, the port is optional.
    ///
    /// # Errors
    /// What is wrong. The message does not quote `text`.
    pub fn parse(text: &str, default_port: Option<u16>) -> Result<Self, String> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !text.ends_with(']') && text.parse::<Ipv6Addr>().is_err() => {
                (host, Some(port))
            }
            _ => (text, None),
        };
        let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let host = match in_brackets.unwrap_or(host).parse::<IpAddr>() {
            Ok(address) if is_unicast(address) => address.to_string(),
            Ok(_) => return Err("not the address of a single machine".to_owned()),
            Err(_) if is_name(host) => host.to_ascii_lowercase(),
            Err(_) => return Err("not an IP address or a host name".to_owned()),
        };
        let port = match port {
            Some(port) => number(port).and_then(|port| u16::try_from(port).ok()),
            None => Some(default_port.ok_or("the port is missing")?),
        };
        match port {
            Some(port @ 1..) => Ok(Self { host, port }),
            _ => Err("the port must be a number from 1 to 65535".to_owned()),
        }
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "[{}]:{}", self.host, self.port),
            false => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

/// The addresses of an entry in a list or a file: `host[:port]`, with at most one range anywhere. A range includes both ends, and
/// `[01:12]` keeps its leading zero. `room`: how many of [`MAX_ENTRIES`] are left.
///
/// # Errors
/// What is wrong. The message does not quote `text`.
pub fn expand(text: &str, room: usize) -> Result<Vec<HostPort>, String> {
    let parse = |text: &str| HostPort::parse(text, Some(DEFAULT_PORT));
    let limit = format!("a source has at most {MAX_ENTRIES} addresses");
    let Some(range) = Range::find(text) else {
        let address = parse(text)?;
        return (room > 0).then(|| vec![address]).ok_or(limit);
    };
    if Range::find(range.after).is_some() {
        return Err("an entry has at most one range".to_owned());
    }
    let span = range.last.checked_sub(range.first);
    let count = span.ok_or("the range ends before it begins")?.saturating_add(1);
    if count > room as u64 {
        return Err(format!("the range has {count} addresses, and {limit}"));
    }
    let (before, after, width) = (range.before, range.after, range.width);
    (range.first..=range.last)
        .map(|number| parse(&format!("{before}{number:0width$}{after}")))
        .collect()
}

/// `before[first:last]after`
struct Range<'t> {
    before: &'t str,
    first: u64,
    last: u64,
    /// The number of digits of `first`.
    width: usize,
    after: &'t str,
}

impl<'t> Range<'t> {
    /// The first range in `text`. The brackets of an IPv6 address hold more than one colon.
    fn find(text: &'t str) -> Option<Self> {
        text.match_indices('[').find_map(|(at, _)| {
            let (inside, after) = text[at + 1..].split_once(']')?;
            let (first, last) = inside.split_once(':')?;
            Some(Self {
                before: &text[..at],
                first: number(first)?,
                last: number(last)?,
                width: first.len(),
                after,
            })
        })
    }
}

/// Up to 20 digits, without the sign that `parse` would accept.
fn number(text: &str) -> Option<u64> {
    let is_digits = text.len() <= 20 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_digits)
}

fn is_unicast(address: IpAddr) -> bool {
    let is_broadcast = matches!(address, IpAddr::V4(address) if address.is_broadcast());
    !address.is_unspecified() && !address.is_multicast() && !is_broadcast
}

/// A name that ends in a number, such as `10.0.0.256`, is a mistyped address.
fn is_name(text: &str) -> bool {
    let name = text.strip_suffix('.').unwrap_or(text);
    let is_label = |label: &str| {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        (1..=63).contains(&label.len()) && label.bytes().all(is_plain)
    };
    let last = name.rsplit('.').next().unwrap_or_default();
    name.len() <= MAX_NAME && name.split('.').all(is_label) && !last.bytes().all(|byte| byte.is_ascii_digit())
}
