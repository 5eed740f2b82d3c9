//! Addresses of servers, as restic writes them.

use serde::{Deserialize, Serialize};

/// A folder of an S3 server: `https://s3.eu-central-1.amazonaws.com/bucket/folder`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Address {
    /// The server's URL, without a path.
    pub server: String,
    /// The bucket.
    pub bucket: String,
    /// The folder in the bucket; empty for the bucket itself.
    pub folder: String,
}

impl S3Address {
    /// Reads what follows `s3:`. Without a scheme it is https, as for restic.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = match text.strip_prefix("http://") {
            Some(rest) => ("http", rest),
            None => {
                let rest = text.strip_prefix("https://").or(text.strip_prefix("//"));
                ("https", rest.unwrap_or(text))
            }
        };
        let (host, rest) = rest.split_once('/')?;
        let (bucket, folder) = rest.split_once('/').unwrap_or((rest, ""));
        // restic reads the address as a URL, where these have a meaning of their own.
        if !is_host(host) || !is_host(bucket) || folder.contains(['?', '#', '%']) {
            return None;
        }
        Some(Self {
            server: format!("{scheme}://{host}"),
            bucket: bucket.to_owned(),
            folder: clean(folder)?,
        })
    }
}

/// A folder of a server that has SFTP: `backup@nas:/srv/backups`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SftpAddress {
    /// The user; none for the one that a board has too.
    pub user: Option<String>,
    /// The server's name or address.
    pub host: String,
    /// The port, if it is not 22.
    pub port: Option<u16>,
    /// The folder. One that does not begin with a slash is in the user's home.
    pub folder: String,
}

impl SftpAddress {
    /// Reads what follows `sftp:`: `USER@HOST:/FOLDER`, or `//USER@HOST:PORT//FOLDER`, where one slash stands before a folder in the user's
    /// home, and two before any other.
    pub fn parse(text: &str) -> Option<Self> {
        let (server, folder) = match text.strip_prefix("//") {
            Some(url) => url.split_once('/')?,
            None => text.split_once(':')?,
        };
        let (user, server) = match server.rsplit_once('@') {
            Some((user, server)) => (Some(user), server),
            None => (None, server),
        };
        let (host, port) = match server.strip_prefix('[') {
            Some(address) => {
                let (host, port) = address.split_once(']')?;
                (host, port.strip_prefix(':'))
            }
            None => match server.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (server, None),
            },
        };
        // ssh would take a word with a dash before it for an option.
        let is_user = |user: &str| {
            !user.is_empty()
                && !user.starts_with('-')
                && !user.contains(|c: char| c.is_whitespace() || c.is_control())
        };
        let folder = match folder.strip_prefix('/') {
            Some(below) => format!("/{}", clean(below)?),
            None => clean(folder)?,
        };
        let is_folder = !folder.is_empty() && folder != "/" && !folder.starts_with('~');
        if !is_host(host) || !user.is_none_or(is_user) || !is_folder {
            return None;
        }
        Some(Self {
            user: user.map(str::to_owned),
            host: host.to_owned(),
            port: port.map(str::parse).transpose().ok()?,
            folder,
        })
    }
}

/// True for a name or an address of a host, with a port perhaps, and for the name of a bucket.
fn is_host(text: &str) -> bool {
    let fits = |c: char| c.is_ascii_alphanumeric() || ".-_:[]".contains(c);
    !text.is_empty() && !text.starts_with('-') && text.chars().all(fits)
}

/// A path without empty parts; none if it leads out of its folder, or can't be written on a line.
fn clean(path: &str) -> Option<String> {
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let is_plain = !parts.contains(&".") && !parts.contains(&"..") && !path.contains(char::is_control);
    is_plain.then(|| parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_of_s3_servers() {
        let read = |text: &str| S3Address::parse(text).map(|read| (read.server, read.bucket, read.folder));
        for (text, server, bucket, folder) in [
            (
                "https://s3.amazonaws.com/b/home//all/",
                "https://s3.amazonaws.com",
                "b",
                "home/all",
            ),
            ("http://nas:9000/b", "http://nas:9000", "b", ""),
            (
                "s3.amazonaws.com/my.b/x y",
                "https://s3.amazonaws.com",
                "my.b",
                "x y",
            ),
            ("//[::1]:9000/b/", "https://[::1]:9000", "b", ""),
        ] {
            let wanted = (server.to_owned(), bucket.to_owned(), folder.to_owned());
            assert_eq!(read(text), Some(wanted), "{text}");
        }
        for wrong in [
            "",
            "nas",
            "https://nas/",
            "https:///b",
            "https://key:secret@nas/b",
            "https://nas/b/../c",
            "https://nas/b/c?x",
            "ftp://nas/b",
        ] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn folders_of_sftp_servers() {
        let address = |user: Option<&str>, host: &str, port, folder: &str| {
            Some(SftpAddress {
                user: user.map(str::to_owned),
                host: host.to_owned(),
                port,
                folder: folder.to_owned(),
            })
        };
        for (text, wanted) in [
            (
                "me@nas:/srv//backups/",
                address(Some("me"), "nas", None, "/srv/backups"),
            ),
            ("nas.local:backups", address(None, "nas.local", None, "backups")),
            ("me@home@nas:/a:b", address(Some("me@home"), "nas", None, "/a:b")),
            (
                "//me@nas:2222//srv",
                address(Some("me"), "nas", Some(2222), "/srv"),
            ),
            ("//nas/backups", address(None, "nas", None, "backups")),
            ("//me@[::1]:22/x", address(Some("me"), "::1", Some(22), "x")),
        ] {
            assert_eq!(SftpAddress::parse(text), wanted, "{text}");
        }
        for wrong in [
            "",
            "nas",
            "nas:",
            "nas:/",
            ":/srv",
            "-oProxyCommand=x:/srv",
            "-l@nas:/srv",
            "nas:~/backups",
            "nas:/srv/../etc",
            "//nas:port/srv",
            "a b@nas:/srv",
        ] {
            assert_eq!(SftpAddress::parse(wrong), None, "{wrong}");
        }
    }
}
