//! A board of its own for each test: fresh network and mount namespaces, a neighbour on its LAN, servers and callers in any
//! of them. Everything ends with the test's threads, also if it fails.

pub mod boards;

use std::{
    collections::BTreeMap,
    fs::File,
    io::{Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, TcpListener, TcpStream, UdpSocket},
    os::{
        fd::{AsFd, AsRawFd},
        unix::net::UnixListener,
    },
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use bramble_dataplane::{Config, Network};
use exec::{HostPort, LanEndpoint, Sandbox, SandboxOptions};
use model::{LanLink, LanMode, PortProtocol};
use nix::{
    mount::{MsFlags, mount},
    sched::{CloneFlags, setns, unshare},
    sys::{
        socket::{
            AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn, recv, sendto, setsockopt,
            socket, sockopt::ReceiveTimeout,
        },
        time::{TimeVal, TimeValLike},
    },
};
use tokio::sync::oneshot;

/// The board's address on the LAN.
pub const BOARD: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 11);
/// The neighbour's address on the LAN.
pub const PEER: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
const TIMEOUT: Duration = Duration::from_secs(2);

/// One test's board.
pub struct Place {
    pub dir: PathBuf,
    peer: File,
}

/// Runs a test in a place of its own.
pub fn run(test: impl AsyncFnOnce(Place) + Send + 'static) {
    // Removed out here, where the namespaces' mounts are not seen.
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_owned();
    // Names processes wait for it: see below.
    let owned = File::open(&path).unwrap();
    owned.lock().unwrap();
    // A test that is skipped is known by its thread's name.
    let name = std::thread::current().name().unwrap_or_default().to_owned();
    let board = std::thread::Builder::new().name(name).spawn(move || {
        unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS)
            .expect("these tests make namespaces, so they must run as root");
        mount(
            None::<&str>,
            "/",
            None::<&str>,
            MsFlags::MS_REC | MsFlags::MS_PRIVATE,
            None::<&str>,
        )
        .unwrap();
        // Threads are born where their maker is: the runtime's are all on the board.
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .unwrap();
        runtime.block_on(async {
            let place = Place::new(path).await;
            test(place).await;
        });
    });
    if let Err(panic) = board.unwrap().join() {
        std::panic::resume_unwind(panic);
    }
}

/// Not a test but the process that answers names: the network starts this program again for it. It outlives a daemon, and goes
/// with the test, however that ends.
#[test]
#[ignore = "the other tests' names process"]
fn child_names_process() {
    let socket = UnixListener::from(std::io::stdin().as_fd().try_clone_to_owned().unwrap());
    let Some(path) = socket
        .local_addr()
        .ok()
        .and_then(|at| Some(at.as_pathname()?.to_owned()))
    else {
        return;
    };
    std::thread::spawn(move || {
        let tests = std::env::temp_dir();
        let dir = path.ancestors().find(|dir| dir.parent() == Some(&tests));
        File::open(dir.unwrap()).unwrap().lock_shared().unwrap();
        std::process::exit(1);
    });
    dns::run().unwrap();
}

/// The usual names and addresses, with all files below `dir`, for tests.
pub fn config(dir: &Path) -> Config {
    let arguments = ["--ignored", "--exact", "place::child_names_process"];
    Config {
        names: arguments.map(str::to_owned).into(),
        ..Config::in_run_dir(dir)
    }
}

/// Runs a program to its end and returns what it printed.
pub fn sh(line: &str) -> String {
    let output = Command::new("sh").args(["-ec", line]).output().unwrap();
    assert!(
        output.status.success(),
        "{line}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

/// Options with TCP ports.
pub fn options(task: &str, tcp: &[(u16, u16)]) -> SandboxOptions {
    let port = |&(published, target): &(u16, u16)| HostPort {
        protocol: PortProtocol::Tcp,
        published,
        target,
        following: 0,
    };
    SandboxOptions {
        task: task.into(),
        host_ports: tcp.iter().map(port).collect(),
        ..SandboxOptions::default()
    }
}

/// A place on the LAN, by an interface of the board.
pub fn on_lan(parent: &str, address: Ipv4Addr) -> LanEndpoint {
    LanEndpoint {
        link: LanLink {
            parent: parent.to_owned(),
            mode: LanMode::MacvlanBridge,
        },
        address,
        prefix: 24,
        gateway: None,
        mac: None,
    }
}

impl Place {
    async fn new(dir: PathBuf) -> Self {
        let peer = on_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            File::open("/proc/thread-self/ns/net").unwrap()
        })
        .await;
        let place = Place { dir, peer };
        let peer = place.peer().display().to_string();

        // A new namespace inherits the machine's setting, which Docker and the image switch on.
        sh("echo 0 > /proc/sys/net/ipv4/ip_forward");
        sh(&format!(
            "ip link set lo up; ip link add lan0 type veth peer name lan0 netns {peer}
             ip addr add {BOARD}/24 dev lan0; ip link set lan0 up
             nsenter --net={peer} sh -ec 'ip link set lo up; ip addr add {PEER}/24 dev lan0; ip link set lan0 up'"
        ));
        place
    }

    /// The neighbour's namespace.
    pub fn peer(&self) -> PathBuf {
        PathBuf::from(format!(
            "/proc/{}/fd/{}",
            std::process::id(),
            self.peer.as_raw_fd()
        ))
    }

    pub fn config(&self) -> Config {
        config(&self.dir)
    }

    pub async fn open(&self) -> Network {
        Network::open(self.config()).await.unwrap()
    }

    /// The same with a task `a`, whose server answers at the board's port 8080.
    pub async fn open_with_server(&self) -> (Network, Sandbox) {
        let network = self.open().await;
        let a = network.attach(&options("a", &[(8080, 80)])).await.unwrap();
        serve(Some(&a.namespace), 80, "a").await;
        (network, a)
    }
}

async fn on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let (send, done) = oneshot::channel();
    std::thread::spawn(move || drop(send.send(work())));
    done.await.unwrap()
}

/// Runs blocking work in a namespace, or on the board.
pub async fn inside<T: Send + 'static>(
    namespace: Option<&Path>,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    let namespace = namespace.map(Path::to_owned);
    on_thread(move || {
        if let Some(path) = namespace {
            setns(File::open(path).unwrap(), CloneFlags::CLONE_NEWNET).unwrap();
        }
        work()
    })
    .await
}

/// Answers every TCP caller and every datagram with `name` and the address that it comes from.
pub async fn serve(namespace: Option<&Path>, port: u16, name: &'static str) {
    serve_at(namespace, (Ipv4Addr::UNSPECIFIED, port).into(), name).await;
}

/// The same at an address.
pub async fn serve_at(namespace: Option<&Path>, at: SocketAddr, name: &'static str) {
    let (tcp, udp) = inside(namespace, move || {
        let tcp = TcpListener::bind(at).unwrap();
        tcp.set_nonblocking(true).unwrap();
        let udp = UdpSocket::bind(at).unwrap();
        udp.set_nonblocking(true).unwrap();
        (tcp, udp)
    })
    .await;
    let tcp = tokio::net::TcpListener::from_std(tcp).unwrap();
    let udp = tokio::net::UdpSocket::from_std(udp).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, from)) = tcp.accept().await {
            let mut stream = stream.into_std().unwrap();
            stream.set_nonblocking(false).unwrap();
            let _ = write!(stream, "{name} saw {}", from.ip());
        }
    });
    tokio::spawn(async move {
        let mut buffer = [0; 16];
        while let Ok((_, from)) = udp.recv_from(&mut buffer).await {
            let _ = udp
                .send_to(format!("{name} saw {}", from.ip()).as_bytes(), from)
                .await;
        }
    });
}

/// The answer of the TCP server at an address to a caller in a namespace.
pub async fn call(from: Option<&Path>, address: impl Into<IpAddr>, port: u16) -> std::io::Result<String> {
    let to = SocketAddr::new(address.into(), port);
    inside(from, move || {
        let mut stream = TcpStream::connect_timeout(&to, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(text)
    })
    .await
}

/// The same for a caller on the board that has chosen its own port.
pub async fn call_from_port(own: u16, address: Ipv4Addr, port: u16) -> std::io::Result<String> {
    let socket = tokio::net::TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::UNSPECIFIED, own).into())?;
    let mut stream = socket.connect((address, port).into()).await?.into_std()?;
    inside(None, move || {
        stream.set_nonblocking(false)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        std::io::read_to_string(&mut stream)
    })
    .await
}

/// The answer of the UDP server at an address to a caller in a namespace.
pub async fn call_udp(from: Option<&Path>, address: impl Into<IpAddr>, port: u16) -> std::io::Result<String> {
    let to = SocketAddr::new(address.into(), port);
    inside(from, move || {
        let socket = UdpSocket::bind((any(to.ip()), 0))?;
        socket.connect(to)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        socket.send(b"?")?;
        let mut buffer = [0; 64];
        let length = socket.recv(&mut buffer)?;
        Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
    })
    .await
}

/// A caller that keeps its port, for datagrams to an address.
pub async fn datagrams(from: Option<&Path>, address: Ipv4Addr, port: u16) -> UdpSocket {
    inside(from, move || {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap();
        socket.connect((address, port)).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
    })
    .await
}

/// The answer to such a caller.
pub fn receive(socket: &UdpSocket) -> std::io::Result<String> {
    // An earlier datagram's refusal is not this one's.
    socket.take_error()?;
    socket.send(b"?")?;
    let mut buffer = [0; 64];
    let length = socket.recv(&mut buffer)?;
    Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
}

/// The address that stands for all of this one's family.
pub fn any(of: IpAddr) -> IpAddr {
    match of {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

/// The number of answers from each server.
pub async fn ask(
    from: Option<&Path>,
    address: impl Into<IpAddr> + Copy,
    port: u16,
    times: usize,
) -> BTreeMap<String, usize> {
    let mut answers = BTreeMap::new();
    for _ in 0..times {
        let answer = call(from, address, port).await.unwrap();
        *answers.entry(answer).or_default() += 1;
    }
    answers
}

/// Runs a program in a namespace and returns what it printed.
pub fn within(namespace: &Path, line: &str) -> String {
    sh(&format!("nsenter --net={} {line}", namespace.display()))
}

/// True if an address answers to an echo request from a namespace.
pub async fn ping(from: Option<&Path>, address: Ipv4Addr) -> bool {
    inside(from, move || {
        let kind = SockType::Raw;
        let socket = socket(AddressFamily::Inet, kind, SockFlag::empty(), SockProtocol::Icmp).unwrap();
        let patience = TimeVal::seconds(2);
        setsockopt(&socket, ReceiveTimeout, &patience).unwrap();
        // Type 8, code 0, checksum, identifier 1, number 1.
        let request = [8, 0, 0xf7, 0xfd, 0, 1, 0, 1];
        let to = SockaddrIn::from(SocketAddrV4::new(address, 0));
        sendto(socket.as_raw_fd(), &request, &to, MsgFlags::empty()).unwrap();
        let mut buffer = [0; 64];
        // A socket of this kind hears all: its own request if it is one to itself.
        while let Ok(length) = recv(socket.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
            if length >= 28 && buffer[20] == 0 {
                return true;
            }
        }
        false
    })
    .await
}

/// All that a board's network consists of, as text to compare. Without IPv6's addresses and carriers, which
/// come in their own time.
pub fn trace(dir: &Path) -> String {
    sh(&format!(
        "ip -o link | cut -d: -f2 | cut -d@ -f1 | sort; ip -4 -o addr | awk '{{print $2,$4}}' | sort; ip route | sed 's/ linkdown//' | sort; nft list ruleset
         cat /proc/sys/net/ipv4/ip_forward; find {0} | sort; grep -c {0} /proc/self/mounts || true",
        dir.display()
    ))
}

/// Echoes datagrams. Over TCP it reads until the caller has closed its half, and only then sends all back.
pub async fn echo(namespace: &Path, port: u16) {
    let (tcp, udp) = inside(Some(namespace), move || {
        let at = (Ipv4Addr::UNSPECIFIED, port);
        (TcpListener::bind(at).unwrap(), UdpSocket::bind(at).unwrap())
    })
    .await;
    tcp.set_nonblocking(true).unwrap();
    udp.set_nonblocking(true).unwrap();
    let tcp = tokio::net::TcpListener::from_std(tcp).unwrap();
    let udp = tokio::net::UdpSocket::from_std(udp).unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = tcp.accept().await {
            let mut all = Vec::new();
            tokio::io::AsyncReadExt::read_to_end(&mut stream, &mut all)
                .await
                .unwrap();
            tokio::io::AsyncWriteExt::write_all(&mut stream, &all)
                .await
                .unwrap();
        }
    });
    tokio::spawn(async move {
        let mut buffer = vec![0; 1 << 16];
        while let Ok((length, from)) = udp.recv_from(&mut buffer).await {
            udp.send_to(&buffer[..length], from).await.unwrap();
        }
    });
}

/// Sizes of datagrams around the MTUs of tunnel and LAN, and the largest. Linux sets "don't fragment" on those up to 1,472 bytes.
pub const SIZES: [usize; 6] = [1422, 1423, 1472, 1473, 9000, 65_507];

/// The sizes of datagrams that an [`echo`] does not return at the first attempt.
pub async fn lost_sizes(from: Option<&Path>, address: Ipv4Addr, port: u16, sizes: &[usize]) -> Vec<usize> {
    let mut lost = Vec::new();
    for &size in sizes {
        let socket = datagrams(from, address, port).await;
        let echoed = on_thread(move || {
            socket.send(&vec![7; size])?;
            socket.recv(&mut vec![0; 1 << 16])
        });
        if echoed.await.ok() != Some(size) {
            lost.push(size);
        }
    }
    lost
}

/// Sends an [`echo`] many full segments, closes the sending half, and checks that all comes back.
pub async fn stream_through(from: Option<&Path>, address: Ipv4Addr, port: u16) {
    let (sent, mut received) = (vec![7; 300_000], Vec::new());
    let is_whole = inside(from, move || {
        let mut stream = TcpStream::connect_timeout(&(address, port).into(), TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT * 10))?;
        stream.set_write_timeout(Some(TIMEOUT * 10))?;
        stream.write_all(&sent)?;
        stream.shutdown(std::net::Shutdown::Write)?;
        stream.read_to_end(&mut received)?;
        std::io::Result::Ok(received == sent)
    });
    assert!(is_whole.await.unwrap());
}

/// A command that makes its namespace drop ICMP errors, as firewalls do.
pub const DROP_ICMP: &str = "nft \"table ip deaf { chain in { type filter hook prerouting priority raw; icmp type destination-unreachable drop; }; }\"";
