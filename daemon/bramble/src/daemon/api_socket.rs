//! The Unix socket of the Engine API. `tests/api_socket.rs` includes this file, so it uses no other module.

use anyhow::Context as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use tokio::net::UnixListener;

/// Listens on the socket, unless another program does.
pub fn listen(path: &Path) -> anyhow::Result<UnixListener> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).with_context(|| format!("creating {}", folder.display()))?;
    }

    anyhow::ensure!(
        std::os::unix::net::UnixStream::connect(path).is_err(),
        "another program, probably Docker Engine, listens on {}: stop that program, or choose another socket \
         in bramble.toml, such as api = \"/run/bramble.sock\"",
        path.display()
    );

    // Remove a stale socket left by a crashed daemon.
    atomicfile::remove(path).with_context(|| format!("removing the old {}", path.display()))?;
    let listener = UnixListener::bind(path).with_context(|| format!("listening on {}", path.display()))?;

    // The socket gives full control of the cluster, so only root and its group may use it, as with Docker.
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o660))?;
    Ok(listener)
}
