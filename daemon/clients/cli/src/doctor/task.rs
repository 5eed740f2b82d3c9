//! The program of the doctor's service, which runs in a container.
//!
//! The first task writes a file to the volume and exits. The second one checks the file, echoes what it receives, and calls the service of
//! another board. The doctor reads the results from the service's log.

use anyhow::{Context as _, ensure};
use model::LastMessage;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// The port of the echo server.
pub const PORT: u16 = 7;
/// The mount point of the volume.
pub const FOLDER: &str = "/data";
/// The beginnings of the lines in the log. An error follows each `…_FAILED`.
pub const VOLUME_WRITTEN: &str = "doctor: volume written";
pub const VOLUME_KEPT: &str = "doctor: volume kept";
pub const VOLUME_FAILED: &str = "doctor: volume failed: ";
pub const CALL_ANSWERED: &str = "doctor: call answered";
pub const CALL_FAILED: &str = "doctor: call failed: ";

/// The bytes of the file and of a call: many packets of the largest size.
const SIZE: usize = 64 << 10;
/// For one call, and between two.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);
const CALL_INTERVAL: Duration = Duration::from_millis(500);
/// The task of a doctor that was killed ends after this time.
const LIFETIME: Duration = Duration::from_secs(600);

fn content() -> Vec<u8> {
    (0..SIZE).map(|at| (at % 251) as u8).collect()
}

/// True if the file was there; otherwise it is written.
fn check_volume(folder: &Path) -> anyhow::Result<bool> {
    let path = folder.join("doctor");
    if path.exists() {
        ensure!(
            std::fs::read(&path)? == content(),
            "the file has other bytes than were written"
        );
        return Ok(true);
    }
    let mut file = std::fs::File::create(&path)?;
    file.write_all(&content())?;
    file.sync_all()?;
    Ok(false)
}

/// Sends bytes to a task, and checks its echo.
pub async fn call(host: &str, port: u16) -> anyhow::Result<()> {
    let calling = async {
        let (mut stream, mut echo) = (TcpStream::connect((host, port)).await?, vec![0; SIZE]);
        stream.write_all(&content()).await?;
        stream.read_exact(&mut echo).await?;
        ensure!(echo == content(), "the answer has other bytes than were sent");
        Ok(())
    };
    timeout(CALL_TIMEOUT, calling)
        .await
        .ok()
        .context("no answer in time")?
}

async fn serve(listener: TcpListener) {
    while let Ok((mut stream, _)) = listener.accept().await {
        tokio::spawn(timeout(CALL_TIMEOUT, async move {
            let mut bytes = vec![0; SIZE];
            stream.read_exact(&mut bytes).await?;
            stream.write_all(&bytes).await
        }));
    }
}

async fn call_until_answered(peer: &str) {
    let mut last_error = LastMessage::default();
    while let Err(error) = call(peer, PORT).await {
        if last_error.is_news(&error.to_string()) {
            println!("{CALL_FAILED}{error}");
        }
        sleep(CALL_INTERVAL).await;
    }
    println!("{CALL_ANSWERED}");
}

/// `peer` is the name of the service to call.
pub async fn run(peer: &str) -> anyhow::Result<()> {
    match check_volume(Path::new(FOLDER)) {
        Ok(false) => {
            println!("{VOLUME_WRITTEN}");
            return Ok(());
        }
        Ok(true) => println!("{VOLUME_KEPT}"),
        Err(error) => println!("{VOLUME_FAILED}{error}"),
    }
    let listener = TcpListener::bind(("0.0.0.0", PORT)).await?;
    let working = futures::future::join(serve(listener), call_until_answered(peer));
    let _ = timeout(LIFETIME, working).await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_file_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        assert!(!check_volume(folder.path()).unwrap());
        assert!(check_volume(folder.path()).unwrap());
        std::fs::write(folder.path().join("doctor"), vec![0; SIZE]).unwrap();
        assert!(check_volume(folder.path()).is_err());
    }
}
