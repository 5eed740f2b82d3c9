//! Files become an archive, with the names that Docker gives them: `docker cp` puts them in their places by these.

use super::path;
use fsutil::capabilities;
use fsutil::root::{Root, split};
use std::collections::HashMap;
use std::fs::Metadata;
use std::io::{Read as _, Result, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use tar::{EntryType, Header};

/// The longest name that fits into the head of an entry.
const SHORT: usize = 100;

/// Packs what is at `from`, which is called `name` in the archive; with no name, what is in it.
pub(super) fn pack(root: &Root, from: &str, name: &str, out: &mut dyn Write) -> Result<()> {
    let from = path::absolute(from);
    let mut archive = tar::Builder::new(out);
    let first = match path::means_folder(&from) {
        // A link may lead there.
        true => root.follow(Path::new(&from))?,
        false => PathBuf::from(&from),
    };
    let nameless = name.is_empty();
    // The root's name is a slash, and what is in it begins with one.
    let top = name.strip_suffix('/').unwrap_or(name).as_bytes().to_vec();
    let (mut waiting, mut linked) = (vec![(first, top.clone())], HashMap::new());
    while let Some((path, name)) = waiting.pop() {
        let (meta, link) = match root.look(&path) {
            // Gone since its folder was read.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound && name != top => continue,
            found => found?,
        };
        if meta.is_dir() {
            let inside = match nameless && name.is_empty() {
                true => name,
                false => [name.as_slice(), b"/"].concat(),
            };
            if !inside.is_empty() {
                entry(&mut archive, &meta, &inside, None)?;
            }
            waiting.extend(below(root, &path, &inside)?);
            continue;
        }
        let known = (meta.nlink() > 1 && meta.is_file())
            .then(|| linked.insert((meta.dev(), meta.ino()), name.clone()))
            .flatten();
        if let Some(known) = known {
            linked.insert((meta.dev(), meta.ino()), known.clone());
            entry(
                &mut archive,
                &meta,
                &name,
                Some((EntryType::Link, known.as_slice())),
            )?;
        } else if let Some(link) = link {
            let link = link.as_os_str().as_bytes();
            entry(&mut archive, &meta, &name, Some((EntryType::Symlink, link)))?;
        } else if meta.is_file() {
            file(&mut archive, root, &path, &meta, &name)?;
        } else if !meta.file_type().is_socket() {
            entry(&mut archive, &meta, &name, None)?;
        }
    }
    archive.finish()
}

/// Lists what is in a folder, the first at the end, with names that begin with `inside`; nothing of the kernel's own file systems.
fn below(root: &Root, path: &Path, inside: &[u8]) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let folder = root.folder(path)?;
    if folder.is_kernels() {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    for entry in std::fs::read_dir(folder.path())? {
        let entry = entry?.file_name();
        all.push((path.join(&entry), [inside, entry.as_bytes()].concat()));
    }
    all.sort_unstable_by(|one, other| other.cmp(one));
    Ok(all)
}

fn file(
    archive: &mut tar::Builder<&mut dyn Write>,
    root: &Root,
    path: &Path,
    meta: &Metadata,
    name: &[u8],
) -> Result<()> {
    let (parent, leaf) = split(path);
    let flags = nix::fcntl::OFlag::O_NOFOLLOW | nix::fcntl::OFlag::O_NONBLOCK;
    let file = std::fs::File::options()
        .read(true)
        .custom_flags(flags.bits())
        .open(root.folder(&parent)?.at(&leaf.unwrap_or_default()))?;
    capabilities::pack(archive, &file)?;
    // It may shrink or grow meanwhile: the archive holds as much as its head says.
    let exact = file.chain(std::io::repeat(0)).take(meta.len());
    let mut header = header(archive, meta, name)?;
    header.set_size(meta.len());
    header.set_cksum();
    archive.append(&header, exact)
}

/// Something without content, and where it leads if it is a link.
fn entry(
    archive: &mut tar::Builder<&mut dyn Write>,
    meta: &Metadata,
    name: &[u8],
    link: Option<(EntryType, &[u8])>,
) -> Result<()> {
    if let Some((_, to)) = link.filter(|(_, to)| to.len() > SHORT) {
        long(archive, b'K', to)?;
    }
    let mut header = header(archive, meta, name)?;
    header.set_size(0);
    if let Some((kind, to)) = link {
        header.set_entry_type(kind);
        let short = &to[..to.len().min(SHORT)];
        header.as_old_mut().linkname[..short.len()].copy_from_slice(short);
    }
    header.set_cksum();
    archive.append(&header, std::io::empty())
}

/// The head of an entry. Its name is written as it is: the library would take away what Docker's clients go by, such as `./`.
fn header(archive: &mut tar::Builder<&mut dyn Write>, meta: &Metadata, name: &[u8]) -> Result<Header> {
    if name.len() > SHORT {
        long(archive, b'L', name)?;
    }
    let mut header = Header::new_gnu();
    header.set_metadata_in_mode(meta, tar::HeaderMode::Complete);
    let short = &name[..name.len().min(SHORT)];
    header.as_old_mut().name[..short.len()].copy_from_slice(short);
    Ok(header)
}

/// A name that is too long for the head of its entry goes before it, as GNU's tar has it.
fn long(archive: &mut tar::Builder<&mut dyn Write>, kind: u8, name: &[u8]) -> Result<()> {
    const CALLED: &[u8] = b"././@LongLink";
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..CALLED.len()].copy_from_slice(CALLED);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header.set_size(name.len() as u64 + 1);
    header.set_entry_type(EntryType::new(kind));
    header.set_cksum();
    archive.append(&header, name.chain(&b"\0"[..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(root: &Root, from: &str, name: &str) -> Vec<String> {
        let mut bytes = Vec::new();
        pack(root, from, name, &mut bytes).unwrap();
        let mut archive = tar::Archive::new(&bytes[..]);
        let entries = archive.entries().unwrap().map(|entry| {
            let entry = entry.unwrap();
            String::from_utf8(entry.path_bytes().into_owned()).unwrap()
        });
        entries.collect()
    }

    #[test]
    fn names_are_those_that_clients_go_by() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("app/sub")).unwrap();
        std::fs::write(dir.path().join("app/a.json"), "1").unwrap();
        std::fs::hard_link(dir.path().join("app/a.json"), dir.path().join("app/b.json")).unwrap();
        std::os::unix::fs::symlink("app", dir.path().join("link")).unwrap();
        let root = Root::at(dir.path()).unwrap();
        let all = |top: &str| ["", "a.json", "b.json", "sub/"].map(|name| format!("{top}{name}"));
        assert_eq!(names(&root, "/app", "app"), all("app/"));
        assert_eq!(names(&root, "app/.", "."), all("./"));
        assert_eq!(names(&root, "/link/", "link"), all("link/"));
        assert_eq!(names(&root, "/link", "link"), ["link"]);
        assert_eq!(names(&root, "/", "/")[..3], ["/", "/app/", "/app/a.json"]);
        assert_eq!(names(&root, "/", "")[..2], ["app/", "app/a.json"]);
        let long = "n".repeat(150);
        std::fs::write(dir.path().join(&long), "long").unwrap();
        assert_eq!(names(&root, &long, &long), [long.as_str()]);
    }
}
