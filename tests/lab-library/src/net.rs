//! The wires: one bridge in a namespace of its own, and a cable from it to each board. In a routed lab, the cables end
//! in that namespace without the bridge, and the namespace routes between them.

use std::{
    fs::File,
    io,
    net::{Ipv4Addr, SocketAddr, TcpStream},
    os::unix::fs::MetadataExt,
    path::Path,
    time::Duration,
};

use anyhow::{Context, Result, anyhow};
use nix::sched::{CloneFlags, setns};

use crate::{
    clock::patience,
    command::{call, feed},
    paths::{self, Name},
};

/// The switch's own address, where the registry listens. All labs use the same, as none sees another.
pub(crate) const SWITCH: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
/// The registry's address.
pub const REGISTRY: &str = "10.9.0.1:5000";
/// The subnet of the registry, and of all boards unless the lab is routed.
pub(crate) const SUBNET: &str = "10.9.0.0/24";
/// As many boards as the subnet has room for.
pub const MOST_BOARDS: usize = 200;

/// A board's address; boards are counted from 1.
pub(crate) fn address(number: usize, routed: bool) -> Ipv4Addr {
    // Lossless: Lab refuses more than MOST_BOARDS boards.
    let octet = |number| u8::try_from(number).unwrap_or(u8::MAX);
    Ipv4Addr::new(10, 9, if routed { octet(number) } else { 0 }, octet(10 + number))
}

/// The router of an address's /24.
pub(crate) fn router(address: Ipv4Addr) -> Ipv4Addr {
    let [a, b, c, _] = address.octets();
    Ipv4Addr::new(a, b, c, 1)
}

/// The switch's end of a board's cable.
pub(crate) fn port(number: usize) -> String {
    format!("port{number}")
}

/// Makes the switch.
pub(crate) fn make_switch(lab: &Name) -> Result<()> {
    let switch = lab.switch();
    call("ip", &["netns", "add", &switch])?;
    // Without a querier on the wire, snooping would forget who listens to mDNS.
    ip(
        &switch,
        &format!(
            "link set lo up\n\
         link add br0 type bridge mcast_snooping 0 forward_delay 0\n\
         addr add {SWITCH}/24 dev br0\n\
         link set br0 up\n"
        ),
    )
}

/// Makes a board's network and plugs it in: into the bridge, or as a link of its own into the router.
pub(crate) fn make_board(lab: &Name, number: usize, routed: bool) -> Result<()> {
    let (switch, board, port) = (lab.switch(), lab.board(number), port(number));
    let address = address(number, routed);
    call("ip", &["netns", "add", &board])?;
    add_cable(&switch, &port, &board, "eth0", routed)?;
    if routed {
        add_router(&switch, &port, router(address))?;
        // As on a wire, the router gets single segments and not bursts: its filter can then go by their length.
        ip(&board, "link set eth0 gso_max_segs 1\n")?;
    }
    ip(
        &board,
        &format!(
            "link set lo up\n\
         addr add {address}/24 dev eth0\n\
         link set eth0 up\n\
         route add default via {}\n",
            router(address)
        ),
    )
}

/// Connects a board's `link` with a `port` of the switch, which is part of the bridge unless the lab is routed.
pub(crate) fn add_cable(switch: &str, port: &str, board: &str, link: &str, routed: bool) -> Result<()> {
    let bridge = if routed { "" } else { "master br0 " };
    let mut lines = format!("link add {port} type veth peer name {link} netns {board}\n");
    // A port's link-local address would appear seconds after its board's start. Chromium, on the switch, aborts all requests then.
    if !routed && std::path::Path::new("/proc/net/if_inet6").exists() {
        lines += &format!("link set {port} addrgenmode none\n");
    }
    ip(switch, &format!("{lines}link set {port} {bridge}up\n"))
}

/// Makes the switch the router of a /24 on one of its links.
pub(crate) fn add_router(switch: &str, link: &str, router: Ipv4Addr) -> Result<()> {
    ip(switch, &format!("addr replace {router}/24 dev {link}\n"))?;
    let forward = "echo 1 >/proc/sys/net/ipv4/ip_forward";
    call("ip", &["netns", "exec", switch, "sh", "-c", forward])?;
    Ok(())
}

/// Pulls a board's cable or plugs it in again.
pub(crate) fn plug(lab: &Name, number: usize, on: bool) -> Result<()> {
    ip(
        &lab.switch(),
        &format!("link set {} {}\n", port(number), if on { "up" } else { "down" }),
    )
}

/// The names of the lab's namespaces that exist.
pub(crate) fn namespaces(lab: &Name) -> Vec<String> {
    let entries = std::fs::read_dir("/run/netns").into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let board = format!("{lab}-board-");
    let is_board = |name: &str| {
        name.strip_prefix(&board)
            .is_some_and(|rest| rest.parse::<usize>().is_ok())
    };
    names
        .filter(|name| *name == lab.switch() || is_board(name))
        .collect()
}

/// Removes a namespace with all its links; one that is not there is removed already.
pub(crate) fn remove(namespace: &str) -> Result<()> {
    if paths::netns(namespace).exists() {
        call("ip", &["netns", "delete", namespace])?;
    }
    Ok(())
}

/// The processes whose network is that namespace.
pub(crate) fn processes_in(namespace: &str) -> Vec<i32> {
    let inode = |path: &Path| std::fs::metadata(path).map(|meta| meta.ino()).ok();
    let Some(wanted) = inode(&paths::netns(namespace)) else {
        return Vec::new();
    };
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    pids.filter(|pid| inode(Path::new(&format!("/proc/{pid}/ns/net"))) == Some(wanted))
        .collect()
}

/// Connects from inside of a namespace.
pub(crate) fn connect(namespace: &str, to: SocketAddr, usual: Duration) -> Result<TcpStream> {
    let patience = patience(usual);
    let file =
        File::open(paths::netns(namespace)).with_context(|| format!("no network namespace {namespace}"))?;
    // A socket stays in the namespace that it was made in, so only this thread goes there, and ends there.
    let there = std::thread::spawn(move || -> io::Result<TcpStream> {
        setns(file, CloneFlags::CLONE_NEWNET)?;
        let stream = TcpStream::connect_timeout(&to, patience)?;
        stream.set_read_timeout(Some(patience))?;
        stream.set_write_timeout(Some(patience))?;
        Ok(stream)
    });
    let stream = there
        .join()
        .map_err(|_| anyhow!("the thread that connects panicked"))?;
    stream.with_context(|| format!("cannot connect to {to} from {namespace}"))
}

/// Runs lines of `ip` commands in a namespace.
pub(crate) fn ip(namespace: &str, commands: &str) -> Result<()> {
    feed("ip", &["-n", namespace, "-batch", "-"], commands)?;
    Ok(())
}

/// Runs an nftables script in a namespace.
pub(crate) fn nft(namespace: &str, rules: &str) -> Result<()> {
    feed("ip", &["netns", "exec", namespace, "nft", "-f", "-"], rules)?;
    Ok(())
}
