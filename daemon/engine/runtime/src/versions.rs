//! Versions of containerd and the OCI runtimes, for `docker version` and `docker info`.

use crate::executor::Runtime;
use containerd::Client;
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use tokio::process::Command;

/// A program that says nothing in this time has no version to show. Each request for the facts of a board waits for that, and the docker
/// command gives its first one two seconds.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Versions, empty where they are unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    /// containerd's version and commit.
    pub containerd: (String, String),
    /// runc's version.
    pub runc: String,
    /// crun's version, if containers are started with crun.
    pub crun: String,
}

impl Runtime {
    /// Asks containerd and runc for their versions.
    pub async fn versions(&self) -> Versions {
        Versions {
            crun: self.engine.oci_runtime.crun.clone().unwrap_or_default(),
            ..ask(&self.engine.client, &self.engine.oci_runtime.runc).await
        }
    }
}

/// A program's version, kept until the program's file changes.
///
/// The console asks for `docker info` twice a minute, and a board that is short of memory would read runc from its card each time.
#[derive(Default)]
pub(crate) struct CachedVersion(Mutex<Option<(SystemTime, String)>>);

impl CachedVersion {
    async fn get(&self, program: &Path, timeout: Duration) -> Option<String> {
        let modified = tokio::fs::metadata(program).await.ok()?.modified().ok()?;
        let cached = self.0.lock().clone();
        if let Some((_, version)) = cached.filter(|(time, _)| *time == modified) {
            return Some(version);
        }
        let version = of_program(program.to_str()?, timeout).await?;
        *self.0.lock() = Some((modified, version.clone()));
        Some(version)
    }
}

async fn find_runc() -> Option<PathBuf> {
    for folder in std::env::split_paths(&std::env::var_os("PATH")?) {
        let program = folder.join("runc");
        if tokio::fs::try_exists(&program).await.unwrap_or(false) {
            return Some(program);
        }
    }
    None
}

async fn ask(client: &Client, runc: &CachedVersion) -> Versions {
    let runc = tokio::time::timeout(TIMEOUT, async { runc.get(&find_runc().await?, TIMEOUT).await });
    let (containerd, runc) = tokio::join!(containerd_version(client), runc);
    Versions {
        containerd: containerd.unwrap_or_default(),
        runc: runc.ok().flatten().unwrap_or_default(),
        ..Versions::default()
    }
}

async fn containerd_version(client: &Client) -> Option<(String, String)> {
    let mut client = client.version();
    let answer = tokio::time::timeout(TIMEOUT, client.version(())).await;
    let said = answer.ok()?.ok()?.into_inner();
    Some((said.version, said.revision))
}

/// Asks runc or crun for its version.
pub(crate) async fn of_program(program: &str, timeout: Duration) -> Option<String> {
    let said = Command::new(program).arg("--version").kill_on_drop(true).output();
    let output = tokio::time::timeout(timeout, said).await.ok()?.ok()?;
    first_version(&String::from_utf8_lossy(&output.stdout))
}

/// `runc version 1.1.5+ds1` and more lines.
fn first_version(said: &str) -> Option<String> {
    said.lines()
        .next()?
        .split_once(" version ")
        .map(|(_, version)| version.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::CachedVersion;
    use std::time::{Duration, SystemTime};

    #[tokio::test]
    async fn a_program_is_asked_again_only_when_its_file_has_changed() {
        let (program, timeout) = (std::path::Path::new("/bin/bash"), Duration::from_secs(60));
        let cache = CachedVersion::default();
        let version = cache.get(program, timeout).await.unwrap();
        cache.0.lock().as_mut().unwrap().1 = "cached".to_owned();
        assert_eq!(cache.get(program, timeout).await.unwrap(), "cached");
        cache.0.lock().as_mut().unwrap().0 = SystemTime::now();
        assert_eq!(cache.get(program, timeout).await.unwrap(), version);
    }

    /// It would take the board for one that is not there.
    #[tokio::test(start_paused = true)]
    async fn the_docker_command_has_its_answer_though_containerd_hangs() {
        let (client, runc) = (containerd::testing::hanging(), CachedVersion::default());
        let asked = tokio::time::timeout(Duration::from_millis(1500), super::ask(&client, &runc));
        assert_eq!(
            asked.await.unwrap().containerd,
            super::Versions::default().containerd
        );
    }

    #[test]
    fn runcs_first_line_tells() {
        assert_eq!(
            super::first_version("runc version 1.1.5+ds1\nspec: 1.0\n").as_deref(),
            Some("1.1.5+ds1")
        );
        assert_eq!(super::first_version("runc: not found"), None);
    }
}
