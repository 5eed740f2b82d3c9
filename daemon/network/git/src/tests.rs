//! The protocol and packs against the real `git upload-pack`. `tests/e2e/tests/git_apps.rs` has HTTP, with Gitea.

use crate::protocol::pack_in;
use crate::{Commit, Head, Result, TOO_LARGE};
use std::process::Command;
use tempfile::TempDir;

struct Repository(TempDir);

impl Repository {
    /// None without git.
    fn new(hash: &str) -> Option<Self> {
        if verdict::skip_without(&[("git", "git")]) {
            return None;
        }
        let repository = Self(tempfile::tempdir().unwrap());
        repository.run(&format!("git init -qb main --object-format={hash}; git config user.name A; git config user.email a@home.local"));
        Some(repository)
    }

    fn run(&self, script: &str) -> Vec<u8> {
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", std::env::var_os("PATH").unwrap());
        let output = shell
            .args(["-ec", script])
            .current_dir(self.0.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        output.stdout
    }

    fn pack(&self, branch: &str) -> Result<(Vec<u8>, String)> {
        let head = Head::find(
            &self.run("git upload-pack --stateless-rpc --advertise-refs ."),
            branch,
        )
        .map_err(|error| error.to_string())?;
        let answer = self.run(&format!(
            "printf '{}' | git upload-pack --stateless-rpc .",
            head.request()
        ));
        Ok((pack_in(&answer)?, head.commit))
    }

    fn fetch(&self, branch: &str) -> Result<Commit> {
        self.pack(branch)
            .and_then(|(pack, id)| Commit::unpack(&pack, &id))
    }
}

#[test]
fn a_branch_has_the_files_of_its_newest_commit() {
    for (hash, has_filter) in [("sha1", false), ("sha256", true)] {
        let Some(repository) = Repository::new(hash) else {
            return;
        };
        // Similar files become deltas.
        repository.run(&format!(
            "git config uploadpack.allowFilter {has_filter}; touch empty; git add .; git commit -qm First; git branch old
             mkdir -p a/b; seq 40000 >a/one; seq 7 40009 >a/b/two; seq 40000 | sed 999d >run; chmod +x run
             ln -s run link; head -c 2000000 /dev/zero >large; git add .; git commit -qm Second -m Body; git gc -q"
        ));
        let commit = repository.fetch("").unwrap();
        assert_eq!((commit.subject.as_str(), commit.files.len()), ("Second", 6));
        for (path, file) in &commit.files {
            let expected =
                (path != "link" && path != "large").then(|| repository.run(&format!("cat {path}")));
            assert!(file.bytes.as_deref() == expected.as_deref(), "{path}");
            assert_eq!(file.is_executable, path == "run");
        }
        assert_eq!(repository.fetch("old").unwrap().files.len(), 1);
        assert!(repository.fetch("new").unwrap_err().contains("no branch new"));
    }
}

#[test]
fn a_damaged_pack_never_yields_other_files() {
    let Some(repository) = Repository::new("sha1") else {
        return;
    };
    let expected = repository.run("seq 60 >a; seq 61 >b; git add .; git commit -qm First; cat a");
    let (pack, id) = repository.pack("main").unwrap();
    for at in 0..pack.len() {
        let mut changed = pack.clone();
        changed[at] ^= 0x91;
        for commit in [&changed[..], &pack[..at]]
            .iter()
            .flat_map(|pack| Commit::unpack(pack, &id))
        {
            assert!(
                commit.files["a"]
                    .bytes
                    .as_deref()
                    .is_none_or(|bytes| bytes == expected)
            );
        }
    }
}

#[test]
fn trees_neither_leave_the_repository_nor_multiply_without_end() {
    let Some(repository) = Repository::new("sha1") else {
        return;
    };
    repository.run(
        r"touch file; git add .; tree=$(git write-tree)
          git branch up $(git commit-tree -m Up $(printf '040000 tree %s\t%s\n' $tree .. $tree ok | git mktree))
          for level in $(seq 20); do tree=$(printf '040000 tree %s\t%s\n' $tree a $tree b | git mktree); done
          git branch many $(git commit-tree -m Many $tree)",
    );
    assert_eq!(
        Vec::from_iter(repository.fetch("up").unwrap().files.into_keys()),
        ["ok/file"]
    );
    assert_eq!(repository.fetch("many").unwrap_err(), TOO_LARGE);
}

#[test]
fn other_answers_are_explained() {
    assert!(
        Head::find(b"<html>", "")
            .unwrap_err()
            .to_string()
            .contains("not a Git repository")
    );
    assert_eq!(
        Head::find(b"0000", "").unwrap_err(),
        crate::Error::NoDefaultBranch
    );
    assert_eq!(pack_in(b"000dERR \x1bbusy").unwrap_err(), "the server says: busy");
    let huge = b"PACK\0\0\0\x02\0\0\0\x01\xbf\xff\xff\xff\x7f";
    assert_eq!(Commit::unpack(huge, &"0".repeat(40)).unwrap_err(), TOO_LARGE);
}
