//! The daemon leaves Docker's own socket alone.

// A unit test would have the whole daemon compiled and linked a second time.
#[path = "../src/daemon/api_socket.rs"]
mod api_socket;

use tokio::net::UnixListener;

#[tokio::test]
async fn a_socket_in_use_is_left_alone_and_a_stale_socket_is_replaced() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let socket = folder.path().join("docker.sock");

    let docker = UnixListener::bind(&socket)?;
    assert!(api_socket::listen(&socket).is_err_and(|error| error.to_string().contains("Docker Engine")));

    drop(docker);
    assert!(socket.exists());
    api_socket::listen(&socket).map(drop)
}
