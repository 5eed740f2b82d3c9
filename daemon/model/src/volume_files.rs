//! The files in a volume, as users browse and change them. A path is relative to the volume, with `/` between its names.

use crate::Timestamp;
use crate::errdefs::Error;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A byte from 0x80 that is not UTF-8 stands in a name as the private-use character at this offset.
const RAW_BYTES: u32 = 0x10_FE00;

/// A file or folder.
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<u32>,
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
