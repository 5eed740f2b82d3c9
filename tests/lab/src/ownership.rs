//! Gives cargo's files back to the user who ran the lab by `sudo`.
//!
//! Otherwise that user's own `cargo test` could no longer write to `target`. Labs and unpacked programs stay
//! root's, as the owners of containers' files matter.

use std::{
    env, fs,
    os::unix::fs::{MetadataExt, lchown},
    path::Path,
    process::Command,
};

use nix::unistd::geteuid;

/// The entries of `target` that a user's cargo and cargo-nextest write to.
const BUILD_OUTPUT: [&str; 5] = [".rustc_info.json", "CACHEDIR.TAG", "debug", "nextest", "tmp"];

/// Does nothing unless the repository's owner has become root by `sudo`.
pub fn restore() {
    let user = env::var("SUDO_UID").ok().and_then(|uid| uid.parse().ok());
    if let Some(user) = user.filter(|_| geteuid().is_root()) {
        give_back(&lab::repository(), user);
    }
}

/// Ignores failures: entries may be missing, and another build may remove files meanwhile.
fn give_back(repository: &Path, user: u32) {
    let folder = fs::metadata(repository).ok();
    let Some(folder) = folder.filter(|folder| folder.uid() == user) else {
        return;
    };

    let target = repository.join("target");
    let _ = lchown(&target, Some(user), Some(folder.gid()));
    let _ = Command::new("chown")
        .args(["--recursive", "--no-dereference", "--quiet", "--from=0"])
        .arg(format!("+{user}:+{}", folder.gid()))
        .args(BUILD_OUTPUT.map(|entry| target.join(entry)))
        .status();
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    #[ignore = "needs root"]
    fn only_the_repositorys_owner_gets_only_cargos_files() {
        let repository = tempfile::tempdir().unwrap();
        let path = |name: &str| repository.path().join(name);
        let owner = |name: &str| fs::metadata(path(name)).unwrap().uid();

        fs::create_dir_all(path("target/debug/deps")).unwrap();
        fs::create_dir_all(path("target/lab/board-1")).unwrap();
        symlink("../lab", path("target/debug/link")).unwrap();
        lchown(repository.path(), Some(1000), Some(1000)).unwrap();

        give_back(repository.path(), 1001);
        assert_eq!(owner("target"), 0);

        give_back(repository.path(), 1000);
        assert_eq!(["target", "target/debug/deps"].map(owner), [1000, 1000]);
        assert_eq!(["target/lab", "target/lab/board-1"].map(owner), [0, 0]);
    }
}
