//! Reads the Git repositories of apps.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use git::{Commit, Head, Remote};
use management::{GitCommit, GitFile, GitSettings};
use model::Hidden;
use model::errdefs::{Error, Reason};
use std::cmp::Reverse;
use tokio::sync::Semaphore;

/// The most bytes of files in an answer: several times the size of an app.
const MAX_FILES: usize = 4 << 20;
/// A commit is unpacked in memory, so fetches take turns.
static TURN: Semaphore = Semaphore::const_new(1);

/// Not [`Error::Unavailable`], which would make the asking board try another leader.
fn failure(settings: &GitSettings, error: &git::Error) -> Error {
    let reason = match error {
        git::Error::TokenRefused => Some(Reason::LoginRefused),
        git::Error::NoDefaultBranch | git::Error::NoBranch(_) => Some(Reason::UnknownBranch),
        git::Error::Failed(_) => None,
    };
    Error::Invalid(format!("reading {} failed: {error}", settings.repository.url)).because(reason)
}

async fn connect(settings: &GitSettings) -> Result<(Remote, Head), git::Error> {
    let (repository, token) = (&settings.repository, settings.token.as_ref());
    let mut remote = Remote::new(
        &repository.url,
        token.map(Hidden::reveal).cloned(),
        &repository.root,
    )
    .await?;
    let head = remote.head(&repository.branch).await?;
    Ok((remote, head))
}

/// The ID of the branch's newest commit.
///
/// # Errors
/// If the server fails or refuses.
pub async fn newest_commit(settings: &GitSettings) -> Result<String, Error> {
    let (_, head) = connect(settings)
        .await
        .map_err(|error| failure(settings, &error))?;
    Ok(head.commit)
}

/// That commit with its files.
///
/// # Errors
/// The same, or if the repository is too large.
pub async fn fetch(settings: &GitSettings) -> Result<GitCommit, Error> {
    let _turn = TURN.acquire().await.map_err(Error::internal)?;
    let (remote, head) = connect(settings)
        .await
        .map_err(|error| failure(settings, &error))?;
    let commit = remote
        .fetch(&head)
        .await
        .map_err(|error| failure(settings, &error))?;
    let path = settings.repository.path.clone();
    let chosen = tokio::task::spawn_blocking(move || answer(head.commit, commit, &path));
    chosen.await.map_err(Error::internal)
}

/// Only Compose knows which files an app needs. The files closest to `place` get the room first, and of those the smallest.
fn answer(id: String, commit: Commit, place: &str) -> GitCommit {
    let (mut files, mut room) = (Vec::from_iter(commit.files), MAX_FILES);
    files.sort_by_cached_key(|(path, file)| {
        let pairs = place
            .split('/')
            .filter(|part| !["", "."].contains(part))
            .zip(path.split('/'));
        let shared = pairs.take_while(|(one, other)| one == other).count();
        (
            Reverse(shared),
            path.split('/').count() > shared + 1,
            file.bytes.as_ref().map(|bytes| bytes.len()),
        )
    });
    let files = files.into_iter().map(|(path, file)| {
        let data = file.bytes.and_then(|bytes| {
            room = room.checked_sub(bytes.len())?;
            Some(Hidden::new(BASE64_STANDARD.encode(bytes)))
        });
        (
            path,
            GitFile {
                data,
                is_executable: file.is_executable,
            },
        )
    });
    GitCommit {
        id,
        subject: commit.subject,
        files: files.collect(),
    }
}
