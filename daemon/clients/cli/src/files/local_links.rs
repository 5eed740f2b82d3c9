//! Tells the user's own symbolic links from downloaded ones, whose targets any app may have chosen.

use crate::platform;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// The modification time that marks a downloaded link: 2000-01-01 12:00 UTC. Linux allows no user attributes on links, and a time also
/// survives `mv`, `cp -a` and `tar`.
const MARK: Duration = Duration::from_secs(946_728_000);
/// The most links on the way to one folder, as in Linux.
const MAX_LINKS: usize = 40;

fn is_marked(link: &Metadata) -> bool {
    link.modified().is_ok_and(|time| time == UNIX_EPOCH + MARK)
}

/// Makes a link at `draft`, and gives it its name only once it has the mark.
pub(super) fn create(to: &Path, draft: &Path, name: &Path) -> io::Result<()> {
    platform::create_link(to, draft, MARK)
        .and_then(|()| check_mark(draft))
        .and_then(|()| fs::rename(draft, name))
        .inspect_err(|_| drop(fs::remove_file(draft)))
}

fn check_mark(link: &Path) -> io::Result<()> {
    match is_marked(&link.symlink_metadata()?) {
        true => Ok(()),
        false => Err(ErrorKind::Unsupported.into()),
    }
}

/// The folder that a link leads to, if no link on the way was downloaded. The result has no links, as a download may replace them.
pub(super) fn own_folder(link: &Path) -> Option<PathBuf> {
    if !link.is_symlink() {
        return None;
    }
    let start = link.parent()?.join(".").canonicalize().ok()?;
    resolve(start, Path::new(link.file_name()?), &mut 0).filter(|end| end.is_dir())
}

fn resolve(mut folder: PathBuf, path: &Path, links: &mut usize) -> Option<PathBuf> {
    for name in path {
        let next = folder.join(name);
        let found = next.symlink_metadata().ok()?;
        *links += usize::from(found.is_symlink());
        folder = match found.is_symlink() {
            true if is_marked(&found) || *links > MAX_LINKS => return None,
            true => resolve(folder, &next.read_link().ok()?, links)?,
            false => next,
        };
    }
    Some(folder)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn only_the_users_own_links_lead_to_folders() {
        let temporary = tempfile::tempdir().unwrap();
        let top = temporary.path().canonicalize().unwrap();
        let photos = top.join("disk/photos");
        fs::create_dir_all(&photos).unwrap();
        fs::write(top.join("file"), "").unwrap();
        create(Path::new("disk"), &top.join("draft"), &top.join("downloaded")).unwrap();
        assert!(top.join("downloaded").is_dir());
        assert_eq!(own_folder(&top.join("downloaded")), None);
        for (name, to, is_followed) in [
            ("relative", "disk/photos", true),
            ("absolute", photos.to_str().unwrap(), true),
            ("chain", "relative", true),
            ("indirect", "downloaded/photos", false),
            ("loop", "loop", false),
            ("dangling", "missing", false),
            ("to-file", "file", false),
        ] {
            symlink(to, top.join(name)).unwrap();
            let expected = is_followed.then(|| photos.clone());
            assert_eq!(own_folder(&top.join(name)), expected, "{name}");
        }
    }
}
