//! Published ports and the web page at the boards' IPv6 addresses, for a client on the LAN and one beyond its router.

use anyhow::{Context as _, Result, bail, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, settled, until};
use lab::{Board, Lab};
use nix::sys::socket::{
    self, AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn6, sockopt,
};
use std::io::{self, ErrorKind, Write as _};
use std::net::{Ipv6Addr, SocketAddrV6, TcpStream, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::time::Duration;

/// The LAN's prefix, of 64 bits.
const PREFIX: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 1, 0, 0, 0, 0, 0);
/// The prefix that the provider hands out later.
const NEXT_PREFIX: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 2, 0, 0, 0, 0, 0);
const NEIGHBOUR: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 1, 0, 0, 0, 0, 0x100);
const STRANGER: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 9, 0, 0, 0, 0, 9);
const PATIENCE: Duration = Duration::from_secs(3);

#[test]
fn boards_answer_by_ipv6() -> Result<()> {
    ports_and_the_page_answer_by_ipv6(&Lab::up("ipv6", 3)?)
}

pub fn ports_and_the_page_answer_by_ipv6(lab: &Lab) -> Result<()> {
    let first = lab.board(1);
    docker(
        first,
        "service create -d --name six --replicas 2 -p 8600:80 -p 8600:80/udp whoami",
    )?;
    docker(first, "run -d --name six-alone -p 8601:80 whoami")?;
    for (address, link) in [
        (format!("{NEIGHBOUR}/64"), "br0"),
        (format!("{STRANGER}/128"), "lo"),
    ] {
        let namespace = format!("--net={}", lab.switch().display());
        lab::call(
            "nsenter",
            &[&*namespace, "ip", "addr", "add", &address, "dev", link, "nodad"],
        )?;
    }
    // Boards drop the default route to a neighbour that does not call itself a router.
    lab.on_switch(|| Ok(std::fs::write("/proc/sys/net/ipv6/conf/br0/forwarding", "1")?))?;
    let boards = lab
        .boards()
        .iter()
        .map(|board| advertised_address(lab, board, PREFIX));
    let addresses = boards.collect::<Result<Vec<_>>>()?;
    // A datagram is sent once, and may go to either task.
    until(lab, first, "service logs --raw six", |said| {
        said.matches("serving on port").count() == 2
    })?;
    settled(lab, first, "six", 2)?;

    lab.part("a client on the LAN is answered, and seen", || {
        for address in &addresses {
            answers(lab, NEIGHBOUR, *address, 8600)?;
            answers(lab, NEIGHBOUR, *address, 8601)?;
            contains(&datagram(lab, NEIGHBOUR, *address, 8600)?, &NEIGHBOUR.to_string())?;
            contains(&get(lab, NEIGHBOUR, *address, 2378)??, "<html")?;
        }
        Ok(())
    })?;
    lab.part("a stranger is refused", || {
        for address in &addresses {
            for port in [8600, 8601] {
                refused(lab, STRANGER, *address, port)?;
            }
            let page = get(lab, STRANGER, *address, 2378)?.unwrap_or_default();
            ensure!(page.is_empty(), "the page answered: {page}");
            for port in [2376, 2377] {
                refused(lab, NEIGHBOUR, *address, port)?;
            }
        }
        Ok(())
    })?;
    lab.part("the label opens one service, and closes it again", || {
        docker(first, "service update -d --label-add bramble.reach=internet six")?;
        for address in &addresses {
            answers(lab, STRANGER, *address, 8600)?;
            contains(&datagram(lab, STRANGER, *address, 8600)?, &STRANGER.to_string())?;
            refused(lab, STRANGER, *address, 8601)?;
        }
        docker(first, "service update -d --label-rm bramble.reach six")?;
        for address in &addresses {
            lab.wait_for("the refusal", TIMEOUT, || {
                refused(lab, STRANGER, *address, 8600).map(Some)
            })?;
        }
        Ok(())
    })?;
    lab.part("a board that forwards still follows its router", || {
        advertised_address(lab, first, NEXT_PREFIX).map(drop)
    })?;
    lab.part("a container has the label too", || {
        docker(
            first,
            "run -d --name six-open --label bramble.reach=internet -p 8602:80 whoami",
        )?;
        addresses
            .iter()
            .try_for_each(|address| answers(lab, STRANGER, *address, 8602))
    })?;
    docker(first, "service rm six")?;
    docker(first, "rm -f six-alone six-open").map(drop)
}

/// Advertises the switch as the router of a prefix, until the board has made itself an address there.
fn advertised_address(lab: &Lab, board: &Board, prefix: Ipv6Addr) -> Result<Ipv6Addr> {
    lab.wait_for(
        &format!("an address of {} in {prefix}/64", board.name()),
        TIMEOUT,
        || {
            lab.on_switch(move || advertise(prefix))?;
            let line = format!("ip -6 -o addr show dev eth0 to {prefix}/64 -tentative");
            let found = board.sh(&["sh", "-c", &line]).ok()?;
            let mut words = found.split([' ', '/']);
            Ok(words.find_map(|word| word.parse().ok()))
        },
    )
}

/// Sends a router advertisement (RFC 4861, 4.2) with one prefix. The kernel adds the checksum.
fn advertise(prefix: Ipv6Addr) -> Result<()> {
    let header = [134, 0, 0, 0, 64, 0, 0x07, 0x08, 0, 0, 0, 0, 0, 0, 0, 0];
    let option = [3, 4, 64, 0xc0, 0, 0, 0x0e, 0x10, 0, 0, 0x0e, 0x10, 0, 0, 0, 0];
    let raw = socket::socket(
        AddressFamily::Inet6,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::IcmpV6,
    )?;
    socket::setsockopt(&raw, sockopt::Ipv6MulticastHops, &255)?;
    let all_nodes = SocketAddrV6::new("ff02::1".parse()?, 0, 0, nix::net::if_::if_nametoindex("br0")?);
    let packet = [header, option, prefix.octets()].concat();
    socket::sendto(
        raw.as_raw_fd(),
        &packet,
        &SockaddrIn6::from(all_nodes),
        MsgFlags::empty(),
    )?;
    Ok(())
}

/// The response to an HTTP request from one of the switch's addresses. The outer error is the lab's.
fn get(lab: &Lab, from: Ipv6Addr, to: Ipv6Addr, port: u16) -> Result<io::Result<String>> {
    let at = |address, port| SockaddrIn6::from(SocketAddrV6::new(address, port, 0, 0));
    let open = || {
        Ok(socket::socket(
            AddressFamily::Inet6,
            SockType::Stream,
            SockFlag::SOCK_CLOEXEC,
            None,
        )?)
    };
    let mut stream = TcpStream::from(lab.on_switch(open)?);
    stream.set_read_timeout(Some(lab::patience(PATIENCE)))?;
    stream.set_write_timeout(Some(lab::patience(PATIENCE)))?;
    socket::bind(stream.as_raw_fd(), &at(from, 0))?;
    let mut ask = || {
        socket::connect(stream.as_raw_fd(), &at(to, port))?;
        stream.write_all(
            format!("GET / HTTP/1.1\r\nhost: [{to}]:{port}\r\nconnection: close\r\n\r\n").as_bytes(),
        )?;
        io::read_to_string(&stream)
    };
    Ok(ask())
}

/// Waits until a port answers with the client's own address.
fn answers(lab: &Lab, from: Ipv6Addr, to: Ipv6Addr, port: u16) -> Result<()> {
    let what = format!("an answer to {from} at [{to}]:{port}");
    let answer = lab.wait_for(&what, TIMEOUT, || Ok(Some(get(lab, from, to, port)??)))?;
    contains(&answer, &format!("\n{from}\n"))
}

fn refused(lab: &Lab, from: Ipv6Addr, to: Ipv6Addr, port: u16) -> Result<()> {
    match get(lab, from, to, port)? {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(()),
        other => bail!("[{to}]:{port} did not refuse {from}: {other:?}"),
    }
}

fn datagram(lab: &Lab, from: Ipv6Addr, to: Ipv6Addr, port: u16) -> Result<String> {
    let socket = lab.on_switch(move || Ok(UdpSocket::bind((from, 0))?))?;
    socket.connect((to, port))?;
    socket.set_read_timeout(Some(lab::patience(PATIENCE)))?;
    socket.send(b"?")?;
    let mut buffer = [0; 256];
    let length = socket
        .recv(&mut buffer)
        .with_context(|| format!("a datagram from [{to}]:{port}"))?;
    Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
}
