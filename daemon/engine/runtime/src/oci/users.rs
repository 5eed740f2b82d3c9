//! Users and groups by name, from the files of the container's own root.

use exec::Error;
use fsutil::root::{Root, follow, split};
use model::LocalLayers;
use nix::fcntl::OFlag;
use std::fs::OpenOptions;
use std::io::Read as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The user and groups of a container's first process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// Its number.
    pub uid: u32,
    /// The number of its group.
    pub gid: u32,
    /// All its groups.
    pub groups: Vec<u32>,
    /// Its home folder.
    pub home: Option<String>,
}

/// The largest file that is read: a root file system is a stranger's.
const MAX_FILE: u64 = 1 << 20;

/// Resolves `user` (`name[:group]`, numbers or names) by the files of a root file system; root if empty.
///
/// # Errors
/// [`Error::Fatal`] if there is no such user or group.
pub fn resolve_user(user: &str, extra: &[String], layers: &LocalLayers) -> Result<User, Error> {
    let (passwd, group) = (read(layers, "/etc/passwd"), read(layers, "/etc/group"));
    lookup(user, extra, &passwd, &group)
}

fn lookup(user: &str, extra: &[String], passwd: &str, group: &str) -> Result<User, Error> {
    let (name, group_name) = match user.split_once(':') {
        Some((name, group)) => (name, Some(group).filter(|group| !group.is_empty())),
        None => (user, None),
    };
    let name = if name.is_empty() { "0" } else { name };
    let number: Option<u32> = name.parse().ok();
    let entry = passwd
        .lines()
        .map(|line| line.split(':').collect::<Vec<_>>())
        .find(|fields| {
            fields.len() >= 6 && (fields[0] == name || number.is_some_and(|uid| fields[2].parse() == Ok(uid)))
        });
    let mut found = match (&entry, number) {
        (Some(fields), _) => User {
            uid: fields[2].parse().unwrap_or(0),
            gid: fields[3].parse().unwrap_or(0),
            groups: Vec::new(),
            home: Some(fields[5].to_owned()).filter(|home| !home.is_empty()),
        },
        (None, Some(uid)) => User {
            uid,
            home: Some("/".to_owned()),
            ..User::default()
        },
        (None, None) => {
            return Err(Error::Fatal(format!(
                "unable to find user {name}: no matching entries in passwd file"
            )));
        }
    };
    if let Some(group_name) = group_name {
        found.gid = group_number(group_name, group)?;
    } else if let Some(fields) = &entry {
        found.groups = groups_of(fields[0], group);
    }
    for name in extra {
        found.groups.push(group_number(name, group)?);
    }
    // A file that its group may not read stays closed to it: a user without named groups could be in none at all (CVE-2022-36109).
    found.groups.push(found.gid);
    found.groups.sort_unstable();
    found.groups.dedup();
    Ok(found)
}

fn group_number(name: &str, group: &str) -> Result<u32, Error> {
    if let Ok(number) = name.parse() {
        return Ok(number);
    }
    let found = group.lines().find_map(|line| {
        let fields: Vec<_> = line.split(':').collect();
        if fields.len() >= 3 && fields[0] == name {
            fields[2].parse().ok()
        } else {
            None
        }
    });
    found.ok_or_else(|| {
        Error::Fatal(format!(
            "unable to find group {name}: no matching entries in group file"
        ))
    })
}

fn groups_of(user: &str, group: &str) -> Vec<u32> {
    let member = |line: &str| {
        let fields: Vec<_> = line.split(':').collect();
        let is = fields.len() >= 4 && fields[3].split(',').any(|name| name == user);
        if is { fields[2].parse().ok() } else { None }
    };
    group.lines().filter_map(member).collect()
}

/// A file of a container's root, without mounting it: from the topmost layer that has it. A link may lead to a file of another layer, as in
/// images that Nix makes. Nothing of what is no plain file of bearable size.
fn read(layers: &LocalLayers, path: &str) -> String {
    let look = |at: &Path| {
        let all = [&layers.upper].into_iter().chain(&layers.lower);
        all.filter(|layer| !layer.is_empty()).find_map(|layer| {
            let root = Root::at(Path::new(layer)).ok()?;
            let (meta, link) = root.look(at).ok()?;
            Some((root, meta, link))
        })
    };
    let path = follow(Path::new(path), |at| look(at)?.2).unwrap_or_default();
    match look(&path) {
        Some((layer, meta, _)) if meta.is_file() && meta.len() <= MAX_FILE => {
            read_changing(&layer, &path).unwrap_or_default()
        }
        _ => String::new(),
    }
}

/// Reads a file of a layer. A running container may replace it meanwhile by a pipe that nobody writes to, and the file or its folder by a link
/// out of its layer. Comments on users may be in any encoding.
fn read_changing(layer: &Root, path: &Path) -> std::io::Result<String> {
    let (folder, name) = split(path);
    let flags = OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK;
    let file = OpenOptions::new()
        .read(true)
        .custom_flags(flags.bits())
        .open(layer.folder(&folder)?.at(&name.unwrap_or_default()))?;
    let mut text = Vec::new();
    file.take(MAX_FILE).read_to_end(&mut text)?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWD: &str = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34:www:/var/www:/bin/false\n";
    const GROUP: &str = "root:x:0:\ndialout:x:20:web\nwww:x:34:\n";

    fn who(user: &str) -> Result<User, Error> {
        lookup(user, &[], PASSWD, GROUP)
    }

    #[test]
    fn names_and_numbers() {
        assert_eq!(who("").unwrap().home.as_deref(), Some("/root"));
        let web = who("web").unwrap();
        assert_eq!((web.uid, web.gid, web.groups), (33, 34, vec![20, 34]));
        assert_eq!(who("33").unwrap().gid, 34);
        let stranger = who("1000").unwrap();
        assert_eq!((stranger.uid, stranger.gid), (1000, 0));
        assert_eq!(who("web:dialout").unwrap().gid, 20);
        assert_eq!(who("7:8").unwrap().gid, 8);
        assert!(who("nobody").is_err());
        assert!(who("web:none").is_err());
        assert_eq!(
            lookup("web", &["www".into(), "5".into()], PASSWD, GROUP)
                .unwrap()
                .groups,
            [5, 20, 34]
        );
    }

    #[test]
    fn a_comment_in_another_encoding_hides_no_user() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("etc")).unwrap();
        let passwd = b"j:x:7:7:J\xfcrgen:/:/bin/sh\nweb:x:33:34::/var/www:/bin/false\n";
        std::fs::write(folder.path().join("etc/passwd"), passwd).unwrap();
        let layers = LocalLayers {
            upper: folder.path().display().to_string(),
            ..LocalLayers::default()
        };
        assert_eq!(resolve_user("web", &[], &layers).unwrap().uid, 33);
    }

    #[test]
    fn links_lead_to_files_of_other_layers_and_not_out_of_them() {
        let folder = tempfile::tempdir().unwrap();
        let at = |path: &str| folder.path().join(path);
        for made in ["upper/etc", "top/etc", "base/nix/store/users", "base/etc"] {
            std::fs::create_dir_all(at(made)).unwrap();
        }
        let link = |to: &str, from: &str| std::os::unix::fs::symlink(to, at(from)).unwrap();
        link("/nix/store/users/passwd", "top/etc/passwd");
        link("../../boards", "top/etc/group");
        link("loop", "top/etc/loop");
        for (path, text) in [
            ("base/nix/store/users/passwd", PASSWD),
            ("base/etc/passwd", "hidden"),
            ("boards", GROUP),
        ] {
            std::fs::write(at(path), text).unwrap();
        }
        let text = |name: &str| at(name).display().to_string();
        let layers = LocalLayers {
            upper: text("upper"),
            lower: vec![text("top"), text("base")],
            ..LocalLayers::default()
        };
        assert_eq!(resolve_user("web", &[], &layers).unwrap().uid, 33);
        assert!(resolve_user("web:www", &[], &layers).is_err());
        assert_eq!(read(&layers, "/etc/loop"), "");
    }
}
