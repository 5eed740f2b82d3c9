//! Repository locations, as users write them.

mod address;

pub use address::{S3Address, SftpAddress};

use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::{Component, PathBuf};

/// A location as a user wrote it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Location {
    /// `/mnt/usb/backups` or `home-2:/mnt/usb/backups`.
    Board {
        /// The board's name; none for the one that is asked.
        board: Option<String>,
        /// The folder there.
        folder: PathBuf,
    },
    /// `share:nas/backups`, which every board mounts.
    Share {
        /// The share's name.
        share: String,
        /// The folder below the share's top.
        folder: PathBuf,
    },
    /// `rest:https://nas.local:8000/home/`, `s3:https://nas.local/bucket` or `sftp:me@nas.local:/home`: the way there from every board.
    Server(Way),
}

impl Location {
    /// Parses a user's location.
    ///
    /// # Errors
    /// A description of the valid forms.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let expected = |what: &str| format!("{}: expected {what}", without_password(text));
        if let Some(url) = text.strip_prefix("rest:") {
            let known = url.starts_with("http://") || url.starts_with("https://");
            return match known && !url.contains(['?', '#']) {
                true => Ok(Self::Server(Way::Rest(
                    format!("{}/", url.trim_end_matches('/')),
                    None,
                ))),
                false => Err(expected("rest:http://HOST:PORT/PATH or rest:https://…")),
            };
        }
        if let Some(address) = text.strip_prefix("s3:") {
            let read = S3Address::parse(address).map(|address| Self::Server(Way::S3(address)));
            return read.ok_or_else(|| {
                expected("s3:https://HOST/BUCKET/FOLDER, without keys: bramble backup init asks for them")
            });
        }
        if let Some(address) = text.strip_prefix("sftp:") {
            let read = SftpAddress::parse(address).map(|address| Self::Server(Way::Sftp(address)));
            return read.ok_or_else(|| expected("sftp:USER@HOST:/FOLDER, or sftp://USER@HOST:PORT//FOLDER"));
        }
        if text.starts_with("share:") && !text.starts_with("share:/") {
            let location = model::ShareLocation::parse(text);
            let location =
                location.ok_or_else(|| expected("share:NAME or share:NAME/FOLDER: see bramble share ls"))?;
            return Ok(Self::Share {
                share: location.share.to_owned(),
                folder: location.folder.into(),
            });
        }
        let (board, folder) = match text.split_once(":/") {
            Some((board, folder)) if !board.contains('/') => (Some(board), format!("/{folder}")),
            _ => (None, text.to_owned()),
        };
        let folder: PathBuf = PathBuf::from(folder).components().collect();
        let parts_fit = folder
            .components()
            .all(|part| matches!(part, Component::RootDir | Component::Normal(_)));
        let is_other = board.is_some_and(|board| ["", "http", "https", "b2", "rclone"].contains(&board));
        if is_other || !folder.is_absolute() || !parts_fit || folder.parent().is_none() {
            return Err(expected(
                "a folder such as /mnt/usb/backups, a folder on another board such as home-2:/mnt/usb/backups, share:NAME/FOLDER, or a server: \
                 sftp:USER@HOST:/FOLDER, s3:https://HOST/BUCKET/FOLDER, or rest:http://HOST:PORT/ for restic's REST protocol. \
                 rclone serve restic provides that protocol for many other kinds of storage",
            ));
        }
        Ok(Self::Board {
            board: board.map(str::to_owned),
            folder,
        })
    }
}

/// A place for messages and logs: without the password that an address may have, also one where it has no use.
pub fn without_password(text: &str) -> String {
    let begin = match text.find("://") {
        Some(end) => Some(end + 3),
        None => text.find(':').map(|end| end + 1),
    };
    let parts = begin.and_then(|begin| {
        let (scheme, rest) = text.split_at(begin);
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (login, host) = authority.rsplit_once('@')?;
        let (name, _) = login.split_once(':')?;
        Some(format!("{scheme}{name}@{host}{path}"))
    });
    parts.unwrap_or_else(|| text.to_owned())
}

/// How this board reaches a repository. It can't be logged, as a server's URL may contain a password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// Its location, for messages.
    pub name: String,
    /// The way there.
    pub way: Way,
    /// The credentials for it, if it is a server.
    #[serde(default)]
    pub access: Access,
}

/// The transport to a repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Way {
    /// A folder of this board.
    Folder(PathBuf),
    /// A server of restic's REST protocol: its URL, and the socket that it is reached by, if not by TCP.
    Rest(String, Option<PathBuf>),
    /// An S3 server.
    S3(S3Address),
    /// A server that has SFTP.
    Sftp(SftpAddress),
}

/// Credentials for a server. The cluster keeps them with the repository's key.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Access {
    /// Id of the key for an S3 server.
    pub access_key: String,
    /// That key itself.
    pub secret_key: String,
    /// Region of the S3 server; empty for the one that its name or its answers tell.
    pub region: String,
    /// Place of the bucket's name in the S3 server's URLs; none for what is usual there.
    pub bucket_lookup: Option<BucketLookup>,
    /// The cluster's private key for SSH.
    pub private_key: String,
    /// Its public part, as it stands in `authorized_keys`.
    pub public_key: String,
    /// The SSH server's own key, as ssh keeps it in `known_hosts`.
    pub host_key: String,
}

/// Places of a bucket's name in URLs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BucketLookup {
    /// `https://bucket.host/`
    Dns,
    /// `https://host/bucket/`
    Path,
}

impl Access {
    /// Reads it from a request, where it is null if there is none.
    ///
    /// # Errors
    /// If it is malformed. The message quotes none of its content.
    pub fn read(request: &serde_json::Value) -> Result<Self, String> {
        let read = Option::<Self>::deserialize(request);
        let read = read.map_err(|_| "invalid Access: expected an object with string values".to_owned());
        read.map(Option::unwrap_or_default)
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Access")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_have_no_password() {
        for (written, shown) in [
            (
                "rest:https://me:p:a@ss@nas:8000/home/",
                "rest:https://me@nas:8000/home/",
            ),
            ("rest:http://nas/a:b@c/", "rest:http://nas/a:b@c/"),
            ("home-2:/mnt/usb", "home-2:/mnt/usb"),
            ("home-2:/mnt/a:b@c", "home-2:/mnt/a:b@c"),
            ("s3:id:pa55@nas/bucket", "s3:id@nas/bucket"),
            ("sftp:me:pa55@nas:/home", "sftp:me@nas:/home"),
            ("sftp:me@nas:/home", "sftp:me@nas:/home"),
        ] {
            assert_eq!(without_password(written), shown);
        }
        let refused = Location::parse("s3:https://id:pa55@nas/bucket").unwrap_err();
        assert!(!refused.contains("pa55"), "{refused}");
        let access = serde_json::json!({ "AccessKey": "id", "SecretKey": "pa55" });
        let access = Access::read(&access).unwrap();
        assert_eq!(
            (access.secret_key.as_str(), format!("{access:?}")),
            ("pa55", "Access".to_owned())
        );
        assert_eq!(Access::read(&serde_json::Value::Null), Ok(Access::default()));
        assert!(!Access::read(&"pa55".into()).unwrap_err().contains("pa55"));
    }

    #[test]
    fn a_place_is_a_folder_or_a_server() {
        let board = |board: Option<&str>, folder: &str| {
            Ok(Location::Board {
                board: board.map(str::to_owned),
                folder: folder.into(),
            })
        };
        assert_eq!(Location::parse("/mnt/usb/"), board(None, "/mnt/usb"));
        assert_eq!(
            Location::parse("home-2:/mnt/a:/b"),
            board(Some("home-2"), "/mnt/a:/b")
        );
        assert_eq!(Location::parse("/mnt/a:/b"), board(None, "/mnt/a:/b"));
        assert_eq!(
            Location::parse("rest:http://u:p@nas:8000/home"),
            Ok(Location::Server(Way::Rest(
                "http://u:p@nas:8000/home/".to_owned(),
                None
            )))
        );
        for (text, is_right) in [
            ("s3:https://nas/bucket", true),
            ("sftp:me@nas:/home", true),
            ("s3:nas", false),
            ("sftp:nas", false),
        ] {
            let read = Location::parse(text);
            assert_eq!(
                matches!(read, Ok(Location::Server(_))),
                is_right,
                "{text}: {read:?}"
            );
        }
        for wrong in [
            "",
            "/",
            "usb",
            "/mnt/../etc",
            "sftp:/x",
            "s3:/bucket",
            "http://nas/",
            "rest:nas",
            ":/mnt",
        ] {
            assert!(Location::parse(wrong).is_err(), "{wrong}");
        }
    }
}
