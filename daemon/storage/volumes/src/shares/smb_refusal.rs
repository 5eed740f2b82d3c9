//! Ends the kernel's wait for an SMB server that is away.
//!
//! With the option `hard`, the kernel's own threads wait for a new connection, and no signal, forced unmount or ioctl ends that wait. Only
//! after a handshake do they notice that their mount was shut down. So the kernel's connections go to a port of this board, which refuses
//! every handshake.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The length of a refusal. It allows for the kernel to notice its broken connection, and for the requests of a program's exit.
const DURATION: Duration = Duration::from_secs(30);
/// The most connections that are open at once; each mount has one.
const MAX_CONNECTIONS: usize = model::MAX_SHARES;
/// The pause before an answer. Mounts that were not shut down retry their writes at once.
const PAUSE: Duration = Duration::from_millis(10);

const HEADER_BYTES: usize = 64;
/// The length of a header with [`ERROR_BODY`], as it precedes them.
const RESPONSE_LENGTH: [u8; 4] = 73_u32.to_be_bytes();
/// The kernel makes EIO of it, and does not retry.
const STATUS_REQUEST_NOT_ACCEPTED: u32 = 0xc000_00d0;
/// An error response without data: only its size ([MS-SMB2] 2.2.2).
const ERROR_BODY: [u8; 9] = [9, 0, 0, 0, 0, 0, 0, 0, 0];

/// Fails the kernel's requests to a server for a while.
pub(super) async fn refuse(server: SocketAddr) -> io::Result<()> {
    let loopback: IpAddr = if server.is_ipv4() {
        Ipv4Addr::LOCALHOST.into()
    } else {
        Ipv6Addr::LOCALHOST.into()
    };
    let listener = TcpListener::bind((loopback, 0)).await?;
    let port = listener.local_addr()?.port();

    let table = format!("inet bramble-smb-{port}");
    nftables::by_nft(None, &rules(&table, server, port))
        .await
        .map_err(io::Error::other)?;
    let ended = tokio::time::timeout(DURATION, serve(&listener)).await;
    nftables::by_nft(None, &format!("delete table {table}\n"))
        .await
        .map_err(io::Error::other)?;
    ended.unwrap_or(Ok(()))
}

/// Resets the kernel's connections to the server, and redirects its new ones.
///
/// Only sockets of programs have a user. The set's element expires, so the rules do no harm if the daemon dies before it removes them.
fn rules(table: &str, server: SocketAddr, port: u16) -> String {
    let (family, kind) = if server.is_ipv4() {
        ("ip", "ipv4_addr")
    } else {
        ("ip6", "ipv6_addr")
    };
    let to_server = format!("{family} daddr @server tcp dport {}", server.port());
    format!(
        "table {table} {{
            set server {{ type {kind}; flags timeout; elements = {{ {address} timeout {seconds}s }}; }}
            chain new {{
                type nat hook output priority -101;
                meta skuid >= 0 return
                {to_server} redirect to :{port}
            }}
            chain established {{
                type filter hook output priority 0;
                meta skuid >= 0 return
                {to_server} reject with tcp reset
            }}
        }}\n",
        address = server.ip(),
        seconds = DURATION.as_secs(),
    )
}

async fn serve(listener: &TcpListener) -> io::Result<()> {
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = listener.accept().await?;
        connections.spawn(answer(stream));

        while connections.try_join_next().is_some() {}
        if connections.len() >= MAX_CONNECTIONS {
            connections.join_next().await;
        }
    }
}

/// Answers each request with an error. Hanging up would not do: the kernel's writes wait for a credit, which only an answer grants.
async fn answer(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    loop {
        let length = u64::from(stream.read_u32().await?);
        let mut request = (&mut stream).take(length);
        let mut header = [0; HEADER_BYTES];
        request.read_exact(&mut header).await?;
        tokio::io::copy(&mut request, &mut tokio::io::sink()).await?;

        tokio::time::sleep(PAUSE).await;

        // The status, one credit, the flag of a response, and no next message ([MS-SMB2] 2.2.1).
        header[8..12].copy_from_slice(&STATUS_REQUEST_NOT_ACCEPTED.to_le_bytes());
        header[14..24].copy_from_slice(&[1, 0, 1, 0, 0, 0, 0, 0, 0, 0]);
        let response = [&RESPONSE_LENGTH[..], &header, &ERROR_BODY].concat();
        stream.write_all(&response).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_request_gets_an_error_with_its_id_and_a_credit() {
        let (mut kernel, ours) = tokio::io::duplex(1024);
        let answering = tokio::spawn(answer(ours));

        for id in [0, 7] {
            let mut request = [0; 200];
            request[..4].copy_from_slice(b"\xfeSMB");
            request[24] = id;
            kernel.write_u32(200).await.unwrap();
            kernel.write_all(&request).await.unwrap();

            let mut response = [0; 73];
            assert_eq!(kernel.read_u32().await.unwrap(), 73);
            kernel.read_exact(&mut response).await.unwrap();
            assert_eq!(response[..17], *b"\xfeSMB\0\0\0\0\xd0\0\0\xc0\0\0\x01\0\x01");
            assert_eq!((response[24], response[64]), (id, 9));
        }

        // Too short for a header.
        kernel.write_all(&[0, 0, 0, 1, 0]).await.unwrap();
        assert!(answering.await.unwrap().is_err());
    }
}
