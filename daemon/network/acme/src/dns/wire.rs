//! Exchanges of DNS messages with one server.

use crate::Error;
use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

pub(super) const PORT: u16 = 53;
const TCP_TIMEOUT: Duration = Duration::from_secs(10);
const UDP_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn name(text: &str) -> Result<Name, Error> {
    let name = Name::from_ascii(format!("{}.", text.trim_end_matches('.')));
    name.map_err(|error| Error::new(format!("invalid DNS name {text}: {error}")))
}

/// A query that asks for no recursion.
pub(super) fn query(name: &Name, kind: RecordType) -> Message {
    let mut query = Query::new();
    query.set_name(name.clone()).set_query_type(kind);
    let mut message = Message::query();
    message.metadata.recursion_desired = false;
    message.add_query(query);
    message
}

/// The bytes of the answer, which a signature covers.
pub(super) async fn by_tcp(server: SocketAddr, message: &Message) -> io::Result<Vec<u8>> {
    let bytes = message.to_vec().map_err(io::Error::other)?;
    let length = u16::try_from(bytes.len()).map_err(io::Error::other)?;
    let exchange = async {
        let mut stream = TcpStream::connect(server).await?;
        stream
            .write_all(&[&length.to_be_bytes(), &bytes[..]].concat())
            .await?;
        let mut answer = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut answer).await?;
        Ok(answer)
    };
    timeout(TCP_TIMEOUT, exchange).await?
}

/// The answer by UDP, or by TCP if it is truncated.
pub(super) async fn ask(server: SocketAddr, message: &Message) -> io::Result<Message> {
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    socket.send(&message.to_vec().map_err(io::Error::other)?).await?;
    let mut bytes = vec![0; 4096];
    let length = timeout(UDP_TIMEOUT, socket.recv(&mut bytes)).await??;
    let answer = Message::from_vec(&bytes[..length]).map_err(io::Error::other)?;
    if answer.metadata.id != message.metadata.id {
        return Err(io::Error::other("the answer is for another query"));
    }
    match answer.metadata.truncation {
        true => Message::from_vec(&by_tcp(server, message).await?).map_err(io::Error::other),
        false => Ok(answer),
    }
}
