//! Three boards on one LAN, each with a daemon's network of its own, and a caller that is on the LAN itself.

use std::{
    fs::File,
    net::Ipv4Addr,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
    sync::Arc,
};

use bramble_dataplane::{Error, Network};
use exec::{OverlayEndpoint, Sandbox, SandboxOptions};
use model::network_map::{BoundPort, Endpoint, MeshPort, NetworkMap, NetworkService, Overlay, Peer};
use model::{DualStack, PortProtocol, WireguardKey};
use nix::sched::{CloneFlags, unshare};
use tokio::{runtime::Handle, sync::oneshot};

use super::{config, serve, sh};

/// The routing mesh's number.
pub const MESH: u32 = 0x1000;
/// The number of the network that services are in.
pub const APP: u32 = 0x1001;
/// The caller's address on the LAN.
pub const CALLER: Ipv4Addr = Ipv4Addr::new(10, 8, 0, 200);
/// The virtual address of service "web".
pub const WEB: Ipv4Addr = Ipv4Addr::new(10, 0, 1, 100);
/// The virtual address of service "idle", which nobody serves.
pub const IDLE: Ipv4Addr = Ipv4Addr::new(10, 0, 1, 101);
/// The number of boards.
pub const BOARDS: usize = 3;

/// One board.
pub struct Board {
    pub dir: PathBuf,
    network: Option<Network>,
    namespace: File,
    handle: Handle,
    _stop: oneshot::Sender<()>,
}

/// All boards and what managers know of them.
pub struct Boards {
    pub boards: Vec<Board>,
    /// All tasks and their boards.
    pub tasks: Vec<Endpoint>,
    /// True if the network "app" is internal.
    pub internal: bool,
    /// True if there is a network "app" at all.
    pub app: bool,
    /// True if the network "app" is encrypted.
    pub encrypted: bool,
    /// True if the mesh carries packets of Ethernet's full size.
    pub full_packets: bool,
    /// The IPv6 addresses of the network "app".
    pub ipv6: Option<DualStack>,
    /// The only address that ports are published at; none for all addresses.
    pub published_at: Option<Ipv4Addr>,
    /// True for each board that is a node of the cluster.
    pub is_node: [bool; BOARDS],
    /// The boards' public keys, as managers know them.
    pub keys: Vec<Option<WireguardKey>>,
    number: u64,
}

/// A board's address on the LAN.
pub fn lan(board: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 8, 0, 11 + u8::try_from(board).unwrap())
}

/// A board's address in a network.
pub fn gate(vni: u32, board: usize) -> Ipv4Addr {
    at(vni, 1 + u8::try_from(board).unwrap())
}

/// An address in a network.
pub fn at(vni: u32, last: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, u8::from(vni == APP), last)
}

/// The IPv6 addresses beside those of the network "app".
pub fn beside() -> DualStack {
    let (ipv4, ipv6) = ("10.0.1.0/24".parse().unwrap(), "fd00:1::/64".parse().unwrap());
    DualStack::new(ipv4, ipv6, None).unwrap()
}

impl Boards {
    /// Boards without tasks, on the calling thread's network, which becomes the LAN.
    pub async fn new(dir: &Path) -> Self {
        sh(&format!(
            "ip link set lo up; ip link add lan type bridge; ip addr add {CALLER}/24 dev lan; ip link set lan up"
        ));
        let mut boards = Vec::new();
        for number in 0..BOARDS {
            boards.push(Board::new(dir.join(format!("b{number}")), number).await);
        }
        Boards {
            boards,
            tasks: Vec::new(),
            internal: false,
            app: true,
            encrypted: false,
            full_packets: true,
            ipv6: None,
            published_at: None,
            is_node: [true; BOARDS],
            keys: vec![None; BOARDS],
            number: 0,
        }
    }

    /// The network map that managers send to a board.
    pub fn network_map(&self, board: usize) -> NetworkMap {
        let peers = |vni| {
            let others = (0..BOARDS).filter(|other| *other != board && self.is_node[*other]);
            others
                .map(|other| Peer {
                    node: node(other),
                    address: gate(vni, other),
                    underlay: lan(other),
                    key: self.keys[other],
                    mesh_ipv6: true,
                })
                .collect()
        };
        let endpoints = |vni| {
            let tasks = self.tasks.iter().cloned();
            tasks
                .map(|task| Endpoint {
                    address: at(vni, task.address.octets()[3]),
                    ..task
                })
                .collect()
        };
        let overlay = |vni, name: &str| Overlay {
            id: name.into(),
            name: name.to_owned(),
            vni,
            subnet: at(vni, 0),
            prefix: 24,
            dual_stack: self.ipv6.filter(|_| vni == APP),
            board: gate(vni, board),
            internal: self.internal && vni == APP,
            ingress: vni == MESH,
            encrypted: self.encrypted && vni == APP,
            mtu: None,
            full_packets: self.full_packets && vni == MESH,
            peers: peers(vni),
            endpoints: endpoints(vni),
            services: vec![service("web", WEB), service("idle", IDLE)],
        };
        let mut networks = vec![overlay(MESH, "ingress")];
        networks.extend(self.app.then(|| overlay(APP, "app")));
        let mut network_map = NetworkMap {
            number: self.number,
            bound_ports: Vec::new(),
            board_ports: Vec::new(),
            lans: Vec::new(),
            routing: Default::default(),
            key: self.keys[board],
            networks,
            ports: published(),
        };
        if let Some(address) = self.published_at {
            let ports = std::mem::take(&mut network_map.ports).into_iter();
            network_map.bound_ports = ports.map(|port| BoundPort { address, port }).collect();
        }
        network_map
    }

    /// Tells all boards.
    pub async fn apply(&mut self) {
        self.number += 1;
        for board in 0..BOARDS {
            self.keys[board] = self.boards[board].network().wireguard().await.unwrap();
        }
        for board in 0..BOARDS {
            self.apply_one(board).await;
        }
    }

    /// Tells one board.
    pub async fn apply_one(&self, board: usize) {
        let network_map = Arc::new(self.network_map(board));
        let failures = self.boards[board].network().apply(network_map).await.unwrap();
        assert_eq!(failures, []);
    }

    /// A task of "web" on a board, in both networks. The network map must have it before it is attached.
    pub fn add(&mut self, name: &str, board: usize, last: u8) {
        self.tasks.push(Endpoint {
            task: name.into(),
            name: name.to_owned(),
            hostname: None,
            service: "web".into(),
            node: node(board),
            address: at(MESH, last),
            accepts_connections: true,
            targets: Vec::new(),
        });
    }

    /// Attaches a task that was added.
    pub async fn attach(&self, name: &str) -> Sandbox {
        self.try_attach(name).await.unwrap()
    }

    /// Attaches a task that was added, if that can be.
    pub async fn try_attach(&self, name: &str) -> Result<Sandbox, Error> {
        self.attach_to(name, &[("app", APP), ("ingress", MESH)]).await
    }

    /// Attaches a task that was added to some of its networks only, if that can be.
    pub async fn attach_to(&self, name: &str, networks: &[(&str, u32)]) -> Result<Sandbox, Error> {
        let task = self.tasks.iter().find(|task| task.name == name).unwrap();
        let board = (0..BOARDS).find(|n| node(*n) == task.node).unwrap();
        let last = task.address.octets()[3];
        let place = |network: &str, vni: u32| OverlayEndpoint {
            network: network.into(),
            address: at(vni, last),
            prefix: 24,
        };
        let options = SandboxOptions {
            task: name.into(),
            places: networks
                .iter()
                .map(|(network, vni)| place(network, *vni))
                .collect(),
            ..SandboxOptions::default()
        };
        self.boards[board].network().attach(&options).await
    }

    /// Attaches a container of the default network to a board. One that was added is in the mesh too, as if it published a port.
    pub async fn container(&self, name: &str, board: usize) -> Sandbox {
        let added = self.tasks.iter().filter(|task| task.name == name);
        let places = added.map(|task| OverlayEndpoint {
            network: "ingress".into(),
            address: task.address,
            prefix: 24,
        });
        let options = SandboxOptions {
            task: name.into(),
            places: places.collect(),
            in_bridge: true,
            in_default_network: true,
            ..SandboxOptions::default()
        };
        self.boards[board].network().attach(&options).await.unwrap()
    }

    /// Adds one task a board, "a" to "c" at .11 to .13, tells all boards and attaches them.
    pub async fn populate(&mut self) -> Vec<Sandbox> {
        for (n, name) in ["a", "b", "c"].into_iter().enumerate() {
            self.add(name, n, 11 + u8::try_from(n).unwrap());
        }
        self.apply().await;
        vec![
            self.attach("a").await,
            self.attach("b").await,
            self.attach("c").await,
        ]
    }
}

/// Populates the boards with tasks that each answer on port 80 with their name.
pub async fn serving(boards: &mut Boards) -> Vec<Sandbox> {
    let tasks = boards.populate().await;
    for (task, name) in tasks.iter().zip(["a", "b", "c"]) {
        serve(Some(&task.namespace), 80, name).await;
    }
    tasks
}

impl Board {
    async fn new(dir: PathBuf, number: usize) -> Self {
        let (send, opened) = oneshot::channel();
        let (stop, stopped) = oneshot::channel::<()>();
        let own = dir.clone();
        std::thread::spawn(move || {
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            let namespace = File::open("/proc/thread-self/ns/net").unwrap();
            // Threads are born where their maker is: the runtime's are all on the board.
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(1)
                .enable_all()
                .build()
                .unwrap();
            runtime.block_on(async {
                let handle = Handle::current();
                drop(send.send((namespace, handle, own)));
                // The sender is dropped with the board.
                let _ = stopped.await;
            });
        });
        let (namespace, handle, dir) = opened.await.unwrap();
        let path = format!("/proc/{}/fd/{}", std::process::id(), namespace.as_raw_fd());
        sh(&format!(
            "ip link add port{number} type veth peer name lan0 netns {path}; ip link set port{number} master lan up
             nsenter --net={path} sh -ec 'ip link set lo up; ip addr add {}/24 dev lan0; ip link set lan0 up'",
            lan(number)
        ));
        let network = open(&handle, &dir).await;
        Board {
            dir,
            network: Some(network),
            namespace,
            handle,
            _stop: stop,
        }
    }

    /// The board's namespace.
    pub fn namespace(&self) -> PathBuf {
        PathBuf::from(format!(
            "/proc/{}/fd/{}",
            std::process::id(),
            self.namespace.as_raw_fd()
        ))
    }

    /// Runs a program on the board.
    pub fn sh(&self, line: &str) -> String {
        sh(&format!(
            "nsenter --net={} sh -ec '{line}'",
            self.namespace().display()
        ))
    }

    /// Keeps bridged packets from the board's packet filter, as on a board that has not loaded `br_netfilter`.
    pub fn without_bridge_netfilter(&self) {
        self.sh("for switch in /proc/sys/net/bridge/bridge-nf-call-*; do [ ! -e $switch ] || echo 0 >$switch; done");
    }

    /// The daemon's part of it.
    pub fn network(&self) -> &Network {
        self.network.as_ref().unwrap()
    }

    /// The daemon ends; all stays as it is.
    pub fn shut(&mut self) {
        self.network = None;
    }

    /// The daemon is started again.
    pub async fn reopen(&mut self) {
        self.shut();
        self.network = Some(open(&self.handle, &self.dir).await);
    }

    /// All that the board's network consists of, as text to compare.
    pub fn trace(&self) -> String {
        let tables = "ip -o link | cut -d: -f2 | cut -d@ -f1 | sort; ip -4 -o addr | tr -s \" \" | cut -d\" \" -f2,4 | sort; ip -6 -o addr show scope global | tr -s \" \" | cut -d\" \" -f2,4 | sort
            ip route | sed \"s/ linkdown//\" | sort; ip rule; nft list ruleset; cat /proc/sys/net/ipv4/ip_forward
            ip neigh show nud permanent | sort; bridge fdb | grep -e dst -e static | sort";
        // The key outlasts the networks: the node removes it when the board leaves its cluster.
        let files = sh(&format!("find {} ! -name wireguard.key", self.dir.display()));
        sorted(&(self.sh(tables) + &files))
    }
}

/// Lines in an order of their own: nft tells the elements of a set in any.
pub fn sorted(text: &str) -> String {
    let line = |line: &str| {
        let bare = line.trim().trim_start_matches("elements = { ");
        bare.trim_end_matches(" }").trim_end_matches(',').to_owned()
    };
    let mut lines: Vec<String> = text.lines().map(line).collect();
    lines.sort_unstable();
    lines.join("\n")
}

/// The lines that one text has more than another, and less.
pub fn changes(before: &str, after: &str) -> String {
    let only = |one: &str, other: &str, sign: char| {
        let lines = one
            .lines()
            .filter(|line| !other.lines().any(|known| known == *line));
        lines.map(|line| format!("{sign} {line}\n")).collect::<String>()
    };
    only(after, before, '+') + &only(before, after, '-')
}

async fn open(handle: &Handle, dir: &Path) -> Network {
    let config = config(dir);
    let opening = handle.spawn(async move { Network::open(config).await.unwrap() });
    opening.await.unwrap()
}

fn node(board: usize) -> model::NodeId {
    format!("node{board}").as_str().into()
}

/// The ports of both services.
fn published() -> Vec<MeshPort> {
    let port = |protocol, published, service: &str| MeshPort {
        protocol,
        published,
        target: 80,
        service: service.into(),
        following: 0,
        reach: Default::default(),
    };
    vec![
        port(PortProtocol::Tcp, 8080, "web"),
        port(PortProtocol::Udp, 8080, "web"),
        port(PortProtocol::Sctp, 8080, "web"),
        port(PortProtocol::Tcp, 8081, "idle"),
        port(PortProtocol::Udp, 8081, "idle"),
        port(PortProtocol::Sctp, 8081, "idle"),
    ]
}

fn service(name: &str, address: Ipv4Addr) -> NetworkService {
    NetworkService {
        service: name.into(),
        name: name.to_owned(),
        aliases: Vec::new(),
        address: Some(address),
    }
}
