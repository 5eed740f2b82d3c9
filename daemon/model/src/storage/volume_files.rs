//! The files in a volume, as users browse and change them. A path is relative to the volume, with `/` between its names.

use crate::Timestamp;
use crate::errdefs::Error;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A byte from 0x80 that is not UTF-8 stands in a name as the private-use character at this offset.
const RAW_BYTES: u32 = 0x10_FE00;

/// A file or folder.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FileEntry {
    /// Its name, as [`file_name_text`] writes it.
    pub name: String,
    /// Its kind.
    pub kind: FileKind,
    /// A file's size in bytes.
    pub size: u64,
    /// The time of its last change.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub modified: Timestamp,
    /// Its permission bits, up to 0o777. Boards of earlier releases leave them out.
    pub mode: Option<u32>,
    /// Its set-user-ID, set-group-ID and sticky bits, if it has any.
    pub special_mode: Option<u32>,
    /// Its owner. Boards of earlier releases leave it out.
    pub owner: Option<FileOwner>,
    /// The target of a symbolic link, written as a name is.
    pub target: Option<String>,
    /// The inode number of a file that has several names.
    pub inode: Option<u64>,
}

/// The numeric owner of an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FileOwner {
    /// The user's ID.
    pub user: u32,
    /// The group's ID.
    pub group: u32,
}

impl std::str::FromStr for FileOwner {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (user, group) = text.split_once(':').unwrap_or_default();
        match (user.parse(), group.parse()) {
            (Ok(user), Ok(group)) => Ok(Self { user, group }),
            _ => Err("expected the numbers of a user and a group, such as 1000:1000".to_owned()),
        }
    }
}

impl std::fmt::Display for FileOwner {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}:{}", self.user, self.group)
    }
}

/// New attributes of an entry. Those that are absent stay as they are.
#[skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FileAttributes {
    /// The mode, up to 0o7777. A symbolic link has none.
    pub mode: Option<u32>,
    /// The owner.
    pub owner: Option<FileOwner>,
    /// The time of the last change.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub modified: Option<Timestamp>,
}

/// Where and how an archive is unpacked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnpackOptions {
    /// The folder that gets the entries. It is made if it is missing.
    pub folder: String,
    /// True if entries get the archive's owners and set-user-ID bits. Otherwise they get the owner of their folder.
    pub keeps_owners: bool,
    /// True if entries replace others of the same names, except folders that are not empty.
    pub replaces: bool,
    /// The code page of the names in a zip archive that are not in UTF-8.
    pub code_page: Option<u16>,
}

/// What has become of an archive's entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Unpacked {
    /// The number of entries that are in place.
    pub entries: u64,
    /// The bytes that were written.
    pub bytes: u64,
    /// The number of entries that were left out.
    pub left_out: u64,
    /// The first of those, each as its path with the reason.
    pub reasons: Vec<String>,
    /// The first name that was read in code page 437, as the archive does not name its encoding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guessed_name: Option<String>,
}

/// The kind of an entry. Only files and folders can be opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum FileKind {
    /// A regular file.
    File,
    /// A folder.
    Folder,
    /// A symbolic link.
    Link,
    /// A socket, a pipe or a device.
    #[default]
    #[serde(other)]
    Other,
}

/// The entry at a path, and one page of a folder's entries.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FileListing {
    /// The entry at the path.
    pub entry: FileEntry,
    /// Folders first, and by name. An unsorted listing has any order, and may repeat entries of earlier pages.
    pub entries: Vec<FileEntry>,
    /// The number of entries on later pages. An unsorted listing need not count them.
    pub more: u64,
    /// The value of `after` for the next page.
    pub next: Option<String>,
}

/// A change that needs no content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum FileChange {
    /// Makes a folder, and those above it.
    MakeFolder(String),
    /// Moves an entry from the first path to the second, which must be free.
    Rename(String, String),
    /// Deletes an entry, with all that is in it.
    Remove(String),
    /// Deletes several entries, as far as they exist.
    RemoveAll(Vec<String>),
    /// Changes an entry's mode, owner or time.
    SetAttributes(String, FileAttributes),
}

impl FileChange {
    /// The change as an action whose files can be set aside; none unless it deletes.
    pub fn as_deletion(&self) -> Option<crate::AsideCause> {
        let path = match self {
            Self::Remove(path) => path.clone(),
            Self::RemoveAll(paths) if paths.len() == 1 => paths.first()?.clone(),
            Self::RemoveAll(paths) => format!("{} and more", paths.first()?),
            Self::MakeFolder(_) | Self::Rename(..) | Self::SetAttributes(..) => return None,
        };
        Some(crate::AsideCause::Deletion { path })
    }
}

/// One request of an upload. The path, the size and the time identify the upload, so a client resumes by asking with the same three.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileUpload {
    /// The file's path. Missing folders are made.
    pub path: String,
    /// The size of the whole file. Without it, the file ends with the request's body.
    pub size: Option<u64>,
    /// The time of the file's last change.
    pub modified: Timestamp,
    /// The position of the body in the file. Without it, the request only asks for the status.
    pub offset: Option<u64>,
    /// The file that the upload may replace.
    pub replace: Replace,
    /// The file's mode. Without it, the file gets that of the file that it replaces, or else of its folder.
    pub mode: Option<u32>,
    /// The file's owner, with the same default. Set-user-ID and set-group-ID are only kept together with an owner.
    pub owner: Option<FileOwner>,
}

/// The existing file that an upload may replace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Replace {
    /// No file.
    #[default]
    Nothing,
    /// Any file.
    Any,
    /// Only a file that was last changed at this time.
    Version(Timestamp),
}

/// How far an upload has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UploadStatus {
    /// The offset at which the upload continues.
    pub received: u64,
    /// True if the whole file is in place.
    pub is_done: bool,
}

impl FileUpload {
    /// Reads the parameters of a request.
    ///
    /// # Errors
    /// The parameter that is invalid.
    pub fn parse<'a>(parameter: impl Fn(&str) -> Option<&'a str>) -> Result<Self, Error> {
        fn parsed<T: std::str::FromStr>(name: &str, text: &str) -> Result<T, Error> {
            text.parse()
                .map_err(|_| Error::Invalid(format!("invalid {name} {text:?} of an upload")))
        }
        let number = |name: &str| parameter(name).map(|text| parsed(name, text)).transpose();
        Ok(Self {
            path: parameter("path").unwrap_or_default().to_owned(),
            size: number("size")?,
            modified: parsed("modified", parameter("modified").unwrap_or_default())?,
            offset: number("offset")?,
            mode: parameter("mode").map(|text| parsed("mode", text)).transpose()?,
            owner: parameter("owner").map(|text| parsed("owner", text)).transpose()?,
            replace: match parameter("replace") {
                None => Replace::Nothing,
                Some("any") => Replace::Any,
                Some(time) => Replace::Version(parsed("replace", time)?),
            },
        })
    }
}

/// The path of a name in a folder.
pub fn file_path(folder: &str, name: &str) -> String {
    format!("{}/{name}", folder.trim_end_matches('/'))
}

fn raw_byte(letter: char) -> Option<u8> {
    u8::try_from(u32::from(letter).checked_sub(RAW_BYTES)?)
        .ok()
        .filter(|byte| !byte.is_ascii())
}

/// A name as text, from which [`file_name_bytes`] gets the same bytes back.
pub fn file_name_text(name: &[u8]) -> String {
    let escaped = |byte: &u8| char::from_u32(RAW_BYTES + u32::from(*byte));
    let mut text = String::new();
    for chunk in name.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match raw_byte(letter) {
                Some(_) => text.extend(letter.to_string().as_bytes().iter().filter_map(escaped)),
                None => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(escaped));
    }
    text
}

/// The bytes of a name.
pub fn file_name_bytes(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    for letter in text.chars() {
        match raw_byte(letter) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_comes_back_from_its_text() {
        for name in [
            &b"caf\xe9.jpg"[..],
            "café".as_bytes(),
            "\u{10FEE9}".as_bytes(),
            b"\xf4\x8f\xbb",
        ] {
            assert_eq!(file_name_bytes(&file_name_text(name)), name);
        }
        assert_eq!(file_name_text("café".as_bytes()), "café");
    }

    #[test]
    fn no_character_stands_for_a_slash_or_a_dot() {
        assert!(
            !file_name_bytes("\u{10FE2E}\u{10FE2F}\u{10FE00}")
                .iter()
                .any(u8::is_ascii)
        );
    }
}
