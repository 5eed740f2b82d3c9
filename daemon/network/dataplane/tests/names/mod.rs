//! Names as a container asks for them: at 127.0.0.11, in its own namespace.

mod answers;
mod lan;
mod process;
mod resolvers;

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream, UdpSocket},
    path::Path,
    sync::Arc,
    time::Duration,
};

use bramble_dataplane::Network;
use exec::SandboxOptions;
use hickory_proto::{
    op::{Edns, Message, Query},
    rr::{Name, RData, Record, RecordType},
};
use model::network_map::{Endpoint, NetworkMap, NetworkService, Overlay};

use crate::place::{Place, inside, options};

const SERVER: (Ipv4Addr, u16) = (Ipv4Addr::new(127, 0, 0, 11), 53);

const TIMEOUT: Duration = Duration::from_secs(6);

/// The transport of a question.
#[derive(Clone, Copy)]
enum Way {
    Udp,
    Tcp,
    /// With room for larger datagrams.
    Edns(u16),
}

/// Asks from a namespace.
async fn ask(from: &Path, name: &str, kind: RecordType, way: Way) -> Message {
    try_to_ask(from, name, kind, way).await.unwrap()
}

async fn try_to_ask(from: &Path, name: &str, kind: RecordType, way: Way) -> std::io::Result<Message> {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    if let Way::Edns(payload) = way {
        let mut edns = Edns::new();
        edns.set_max_payload(payload);
        message.set_edns(edns);
    }
    let (number, question) = (message.metadata.id, message.to_vec().unwrap());
    let answer = inside(Some(from), move || match way {
        Way::Tcp => {
            let mut stream = TcpStream::connect(SERVER)?;
            stream.set_read_timeout(Some(TIMEOUT)).unwrap();
            let length = u16::try_from(question.len()).unwrap();
            stream
                .write_all(&[&length.to_be_bytes()[..], &question].concat())
                .unwrap();
            Ok::<_, std::io::Error>(read_framed(&mut stream))
        }
        Way::Udp | Way::Edns(_) => {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap();
            // Connected, as resolvers do: only what comes from 127.0.0.11:53 counts.
            socket.connect(SERVER).unwrap();
            socket.set_read_timeout(Some(TIMEOUT)).unwrap();
            socket.send(&question)?;
            let mut buffer = vec![0; 65536];
            let length = socket.recv(&mut buffer)?;
            Ok(buffer[..length].to_vec())
        }
    });
    let answer = Message::from_vec(&answer.await?).unwrap();
    assert_eq!(answer.metadata.id, number);
    Ok(answer)
}

fn read_framed(stream: &mut TcpStream) -> Vec<u8> {
    let mut length = [0; 2];
    stream.read_exact(&mut length).unwrap();
    let mut answer = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut answer).unwrap();
    answer
}

fn addresses(message: &Message) -> Vec<Ipv4Addr> {
    let address = |record: &Record| match &record.data {
        RData::A(address) => Some(address.0),
        _ => None,
    };
    message.answers.iter().filter_map(address).collect()
}

/// A board whose own resolvers are these.
async fn board(place: &Place, resolvers: &str) -> Network {
    std::fs::write(place.dir.join("resolv.conf"), resolvers).unwrap();
    let mut config = place.config();
    config.resolv_conf = place.dir.join("resolv.conf");
    Network::open(config).await.unwrap()
}

/// One network, one service of so many tasks.
fn network_map(tasks: u8) -> Arc<NetworkMap> {
    let endpoint = |n: u8| Endpoint {
        task: format!("web{n}").as_str().into(),
        name: format!("web.{n}.web{n}"),
        hostname: None,
        service: "web".into(),
        node: "elsewhere".into(),
        address: Ipv4Addr::new(10, 0, 1, n),
        accepts_connections: true,
        targets: Vec::new(),
    };
    let service = |name: &str, address| NetworkService {
        service: "web".into(),
        name: name.to_owned(),
        aliases: Vec::new(),
        address,
    };
    let network = Overlay {
        id: "front".into(),
        name: "front".to_owned(),
        vni: 4097,
        subnet: Ipv4Addr::new(10, 0, 1, 0),
        prefix: 24,
        board: Ipv4Addr::new(10, 0, 1, 254),
        endpoints: (10..10 + tasks).map(endpoint).collect(),
        services: vec![service("web", Some(Ipv4Addr::new(10, 0, 1, 2)))],
        ..Overlay::default()
    };
    Arc::new(NetworkMap {
        number: 1,
        bound_ports: Vec::new(),
        board_ports: Vec::new(),
        lans: Vec::new(),
        routing: Default::default(),
        key: None,
        networks: vec![network],
        ports: Vec::new(),
    })
}

fn attachment(task: &str) -> SandboxOptions {
    SandboxOptions {
        places: vec![exec::OverlayEndpoint {
            network: "front".into(),
            address: Ipv4Addr::new(10, 0, 1, 100),
            prefix: 24,
        }],
        hostname: "me".to_owned(),
        ..options(task, &[])
    }
}
