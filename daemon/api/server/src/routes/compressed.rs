//! Archives that clients compress with xz or bzip2: as in Docker, the board's own programs decompress them. The archive readers handle
//! gzip and zstd themselves.

use bytes::Bytes;
use containers::Stream;
use futures::{StreamExt as _, stream};
use std::process::Stdio;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::ReaderStream;

/// The magic numbers of compressed files, and the programs that read them.
const PROGRAMS: [(&[u8], &str); 2] = [(b"\xfd7zXZ\0", "xz"), (b"BZh", "bzip2")];
/// The longest of these beginnings.
const MAX_BEGIN: usize = 6;
const CHUNK_SIZE: usize = 256 << 10;
/// xz takes as much memory as an archive asks for; the most that its own levels need is 65 MiB.
const MEMORY_LIMIT: &str = "--memlimit-decompress=128MiB";
/// Most of a program's error output that a client is told, in bytes.
const MAX_ERROR_OUTPUT: u64 = 1000;

/// Decompresses an archive if it is one for these programs. Others stay as they are.
pub(crate) fn decompressed(mut archive: Stream<Bytes>) -> Stream<Bytes> {
    let opened = async move {
        let (mut begin, mut pieces) = (Vec::new(), Vec::new());
        while begin.len() < MAX_BEGIN
            && let Some(piece) = archive.next().await
        {
            let read = piece.as_deref().unwrap_or_default();
            begin.extend(read.iter().take(MAX_BEGIN));
            let is_broken = piece.is_err();
            pieces.push(piece);
            if is_broken {
                break;
            }
        }
        let archive: Stream<Bytes> = Box::pin(stream::iter(pieces).chain(archive));
        let known = PROGRAMS.iter().find(|(magic, _)| begin.starts_with(magic));
        match known {
            None => archive,
            Some((_, program)) => through(program, archive),
        }
    };
    Box::pin(stream::once(opened).flatten())
}

/// The output of a program that decompresses an archive.
fn through(program: &'static str, archive: Stream<Bytes>) -> Stream<Bytes> {
    let (out, pieces) = mpsc::channel(1);
    tokio::spawn(async move {
        let ran = tokio::select! {
            ran = run(program, archive, &out) => ran,
            () = out.closed() => return,
        };
        if let Err(error) = ran {
            let _ = out.send(Err(error)).await;
        }
    });
    Box::pin(ReceiverStream::new(pieces))
}

async fn run(
    program: &str,
    mut archive: Stream<Bytes>,
    out: &mpsc::Sender<Result<Bytes, String>>,
) -> Result<(), String> {
    let failed = |error| format!("decompressing the archive with {program} failed: {error}");
    let mut child = Command::new(program)
        .arg("-dc")
        .env("XZ_DEFAULTS", MEMORY_LIMIT)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| failed(error.to_string()))?;
    let (input, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(mut input), Some(output), Some(errors)) = (input, output, errors) else {
        return Err(failed("it has no pipes".to_owned()));
    };
    let feed = async move {
        while let Some(piece) = archive.next().await {
            // If the program stops reading, it reports the reason itself.
            if input.write_all(&piece?).await.is_err() {
                break;
            }
        }
        Ok::<_, String>(())
    };
    let take = async {
        let mut output = ReaderStream::with_capacity(output, CHUNK_SIZE);
        while let Some(piece) = output.next().await {
            let piece = piece.map_err(|error| failed(error.to_string()))?;
            if out.send(Ok(piece)).await.is_err() {
                break;
            }
        }
        Ok::<_, String>(())
    };
    let complaint = async {
        let mut said = Vec::new();
        let read = errors.take(MAX_ERROR_OUTPUT).read_to_end(&mut said).await;
        read.map_err(|error| failed(error.to_string()))?;
        Ok::<_, String>(String::from_utf8_lossy(&said).trim().to_owned())
    };
    let ((), (), complaint) = tokio::try_join!(feed, take, complaint)?;
    let status = child.wait().await.map_err(|error| failed(error.to_string()))?;
    match status.success() {
        true => Ok(()),
        false => Err(failed(complaint)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::TryStreamExt as _;

    /// The output of `printf 'from a file\n' | xz`, and the same with bzip2.
    const XZ: &[u8] = b"\xfd7zXZ\0\0\x01i\x22\xde6\x02\0!\x01\x16\0\0\0t/\xe5\xa3\x01\0\x0bfrom a file\x0a\0V\x83\xe1\xad\0\
        \x01 \x0c\xa2\xdd\xb4\xbc\x90B\x99\x0d\x01\0\0\0\0\x01YZ";
    const BZIP2: &[u8] =
        b"BZh91AY&SY\xf5 <\xeb\0\0\x03Q\x80\0\x10@\0#&\x90\0 \0\x22\x06&\x81\x000\x0c\x97K\x1e\xf0\xf1w$S\x85\
        \x09\x0fR\x03\xce\xb0";

    async fn read(pieces: Vec<Result<Bytes, String>>) -> Result<String, String> {
        let pieces: Vec<Bytes> = decompressed(Box::pin(stream::iter(pieces))).try_collect().await?;
        Ok(String::from_utf8_lossy(&pieces.concat()).into_owned())
    }

    #[tokio::test]
    async fn archives_come_compressed_or_not() {
        if verdict::skip_without(&[("xz", "xz-utils"), ("bzip2", "bzip2")]) {
            return;
        }
        let single = |bytes: &[u8]| {
            bytes
                .iter()
                .map(|byte| Ok(Bytes::from(vec![*byte])))
                .collect::<Vec<_>>()
        };
        for bytes in [XZ, BZIP2, b"from a file\n"] {
            assert_eq!(read(single(bytes)).await.unwrap(), "from a file\n");
            assert_eq!(
                read(vec![Ok(Bytes::copy_from_slice(bytes))]).await.unwrap(),
                "from a file\n"
            );
        }
        assert_eq!(read(Vec::new()).await.unwrap(), "");
        assert_eq!(read(single(b"BZ")).await.unwrap(), "BZ");
        let error = read(single(&XZ[..20])).await.unwrap_err();
        assert!(error.contains("with xz failed"), "{error}");
        let broken = vec![Ok(Bytes::copy_from_slice(XZ)), Err("gone".to_owned())];
        assert_eq!(read(broken).await.unwrap_err(), "gone");
        assert_eq!(read(vec![Err("gone".to_owned())]).await.unwrap_err(), "gone");
    }
}
