//! A server of restic's REST protocol for a repository in a folder of this board: other boards write their backups through it.

use crate::folder::{Folder, NewFile};
use crate::kind::Kind;
use crate::storage::is_damage;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use http::{HeaderMap, Method, Request, Response, StatusCode, header};
use rustic_core::Id;
use serde_json::json;
use std::io::{Error, ErrorKind, Result, Write as _};
use tokio::sync::Semaphore;

/// The maximum number of threads blocked on the disk. A hung disk must leave threads for the rest of the daemon, which would otherwise
/// restart the board.
const MAX_THREADS: usize = 4;

/// A body as it comes.
pub type Body = BoxStream<'static, std::result::Result<Bytes, String>>;

/// Answers one request; `file` is its path below the repository.
pub async fn answer(folder: Folder, file: &str, request: Request<Body>) -> Response<Body> {
    let answered = match target(file) {
        Some(target) => Box::pin(carry_out(folder, target, request)).await,
        None => Err(Error::new(
            ErrorKind::NotFound,
            format!("{file} is not a repository file"),
        )),
    };
    let (status, length, body) = answered.unwrap_or_else(|error| {
        let status = match error.kind() {
            ErrorKind::NotFound => StatusCode::NOT_FOUND,
            ErrorKind::AlreadyExists => StatusCode::CONFLICT,
            ErrorKind::InvalidInput => StatusCode::BAD_REQUEST,
            ErrorKind::StorageFull => StatusCode::INSUFFICIENT_STORAGE,
            // The client tells a damaged file from a failure of the server by this.
            _ if is_damage(&error) => StatusCode::UNPROCESSABLE_ENTITY,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let text = json!({ "message": error.to_string() }).to_string();
        (status, text.len(), Bytes::from(text))
    });
    let body: Body = futures::stream::once(async move { Ok(body) }).boxed();
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_LENGTH, length.into());
    response
}

/// The meaning of a path below a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Repository,
    All(Kind),
    One(Kind, Id),
}

fn target(path: &str) -> Option<Target> {
    match path.split_once('/') {
        None if path.is_empty() => Some(Target::Repository),
        None if path == "config" => Some(Target::One(Kind::Config, Id::default())),
        None => None,
        Some((name, file)) => {
            let kind = Kind::named(name).filter(|kind| *kind != Kind::Config)?;
            match file {
                "" => Some(Target::All(kind)),
                _ => Some(Target::One(kind, file.parse().ok()?)),
            }
        }
    }
}

type Answer = (StatusCode, usize, Bytes);

async fn carry_out(folder: Folder, target: Target, request: Request<Body>) -> Result<Answer> {
    let (parts, body) = request.into_parts();
    let done = |()| (StatusCode::OK, 0, Bytes::new());
    let all = |content: Bytes| (StatusCode::OK, content.len(), content);
    match (parts.method, target) {
        (Method::POST, Target::Repository) => on_disk(move || folder.create()).await.map(done),
        (Method::GET, Target::All(kind)) => {
            let files = on_disk(move || folder.list(kind)).await?;
            let files: Vec<_> = files
                .iter()
                .map(|(id, size)| json!({ "name": &*id.to_hex(), "size": size }))
                .collect();
            Ok(all(serde_json::to_vec(&files)?.into()))
        }
        (Method::HEAD, Target::One(kind, id)) => {
            let size = on_disk(move || folder.size(kind, &id)).await?;
            Ok((
                StatusCode::OK,
                usize::try_from(size).map_err(Error::other)?,
                Bytes::new(),
            ))
        }
        (Method::GET, Target::One(kind, id)) => {
            let part = range(&parts.headers)?;
            let content = on_disk(move || folder.read(kind, &id, part)).await?;
            let (_, length, content) = all(content);
            let status = part.map_or(StatusCode::OK, |_| StatusCode::PARTIAL_CONTENT);
            Ok((status, length, content))
        }
        (Method::POST, Target::One(kind, id)) => {
            let file = on_disk(move || folder.write(kind, &id)).await?;
            receive(file, body).await.map(done)
        }
        (Method::DELETE, Target::One(kind, id)) => on_disk(move || folder.remove(kind, &id)).await.map(done),
        (method, _) => Err(Error::new(
            ErrorKind::InvalidInput,
            format!("method {method} is not allowed for this path"),
        )),
    }
}

async fn receive(mut file: NewFile, mut body: Body) -> Result<()> {
    while let Some(piece) = body.next().await {
        // What came so far is no whole file, and goes.
        let piece = piece.map_err(Error::other)?;
        file = on_disk(move || file.write_all(&piece).map(|()| file)).await?;
    }
    on_disk(move || file.finish()).await
}

async fn on_disk<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    static THREADS: Semaphore = Semaphore::const_new(MAX_THREADS);
    let thread = THREADS.acquire().await.map_err(Error::other)?;
    let work = move || {
        let done = work();
        drop(thread);
        done
    };
    tokio::task::spawn_blocking(work).await.map_err(Error::other)?
}

/// Offset and length of `Range: bytes=FIRST-LAST`.
fn range(headers: &HeaderMap) -> Result<Option<(u32, u32)>> {
    let Some(range) = headers.get(header::RANGE) else {
        return Ok(None);
    };
    let read = || {
        let (first, last) = range.to_str().ok()?.strip_prefix("bytes=")?.split_once('-')?;
        let (first, last): (u32, u32) = (first.parse().ok()?, last.parse().ok()?);
        Some((first, last.checked_sub(first)?.checked_add(1)?))
    };
    match read() {
        Some(part) => Ok(Some(part)),
        None => Err(Error::new(ErrorKind::InvalidInput, "invalid Range header")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex, mpsc};

    #[test]
    fn a_disk_that_hangs_leaves_threads_to_others() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .max_blocking_threads(MAX_THREADS + 1)
            .build()
            .unwrap();
        let (hangs, end) = mpsc::channel::<()>();
        let end = Arc::new(Mutex::new(end));
        let others = async move {
            for _ in 0..=MAX_THREADS {
                let end = end.clone();
                tokio::spawn(on_disk(move || {
                    let _ = end.lock().unwrap().recv();
                    Ok(())
                }));
            }
            tokio::task::yield_now().await;
            let other = tokio::task::spawn_blocking(|| ());
            let other = tokio::time::timeout(std::time::Duration::from_secs(30), other).await;
            drop(hangs);
            other.is_ok()
        };
        assert!(runtime.block_on(others));
    }

    #[test]
    fn a_path_never_leaves_the_repository() {
        let id = "ab".repeat(32);
        assert_eq!(target(""), Some(Target::Repository));
        assert_eq!(target("config"), Some(Target::One(Kind::Config, Id::default())));
        assert_eq!(target("data/"), Some(Target::All(Kind::Pack)));
        assert_eq!(
            target(&format!("keys/{id}")),
            Some(Target::One(Kind::Key, id.parse().unwrap()))
        );
        for wrong in [
            "etc",
            "config/",
            "data/../config",
            "data/ab",
            "keys//etc/passwd",
            "../x",
        ] {
            assert_eq!(target(wrong), None, "{wrong}");
        }
    }
}
