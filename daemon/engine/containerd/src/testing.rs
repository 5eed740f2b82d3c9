//! A real containerd for a test, without one of the board's, and one that hangs.

use crate::{Client, Config, client, engine};
use hyper_util::rt::TokioIo;
use std::path::PathBuf;
use tokio::net::UnixStream;
use tokio::process::Child;
use tonic::transport::{Endpoint, Uri};

/// A client whose containerd never answers.
pub fn hanging() -> Client {
    let connector =
        tower::service_fn(|_: Uri| std::future::pending::<std::io::Result<TokioIo<UnixStream>>>());
    Client::new(Endpoint::from_static("http://containerd").connect_with_connector_lazy(connector))
}

/// A `PATH` that begins with the programs that `cargo lab setup` has unpacked.
pub(crate) fn search_path() -> String {
    let unpacked = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../target/lab/tools/bin");
    format!("{unpacked}:{}", std::env::var("PATH").unwrap_or_default())
}

/// A containerd of a test's own, which ends with it.
pub struct Containerd {
    /// Asks it.
    pub client: Client,
    /// Where it answers.
    pub socket: PathBuf,
    process: Child,
    _folder: tempfile::TempDir,
}

impl Drop for Containerd {
    fn drop(&mut self) {
        let _ = self.process.start_kill();
    }
}

impl Containerd {
    /// Starts one in a folder of its own.
    ///
    /// # Errors
    /// Says why it did not start.
    pub async fn start() -> Result<Self, String> {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let config = Config {
            own: folder.path().join("run"),
            root: folder.path().join("root"),
            search_path: Some(search_path()),
            ..Config::default()
        };
        let socket = config.own.join("containerd.sock");
        let process = engine::start(&config, &socket, &crate::crashes::Crashes::default()).await?;
        let client = client::dial(&socket).await?;
        Ok(Self {
            client,
            socket,
            process,
            _folder: folder,
        })
    }
}
