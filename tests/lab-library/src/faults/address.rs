//! Other addresses: a router gives a new lease, the board moves to another network, or from its cable to Wi-Fi.

use std::{
    fs,
    net::{Ipv4Addr, TcpListener},
};

use anyhow::{Context, Result, bail};

use crate::{
    Board, Lab,
    command::call,
    load::inside,
    net::{self, ip},
    silence,
};

/// The interface that every board has.
pub(crate) const CABLE: &str = "eth0";

impl Board {
    /// Gives the board one address on `link`, in place of all that its links have. A link that it doesn't have is plugged into
    /// the switch first: `wlan0`, say. The switch is the router of every /24, and has its address 1. In a routed lab,
    /// the /24 must be neither another board's nor the switch's own.
    ///
    /// # Errors
    /// When the kernel refuses it, or the address is the router's.
    pub fn set_address(&self, link: &str, address: Ipv4Addr) -> Result<()> {
        let links = links(self)?;
        let flush: String = links
            .iter()
            .map(|link| format!("addr flush dev {link} scope global\n"))
            .collect();
        ip(self.netns(), &flush)?;
        if self.is_routed() {
            let flush = |link: &String| format!("addr flush dev {} scope global\n", port(self, link));
            ip(
                &self.lab().switch(),
                &links.iter().map(flush).collect::<Vec<_>>().concat(),
            )?;
        }
        self.plug_in(link, address)?;
        let router = router(address)?;
        ip(
            self.netns(),
            &format!("route replace default via {router} dev {link}\n"),
        )?;
        let file = self.lab().address_file(self.number());
        fs::write(&file, address.to_string()).with_context(|| format!("cannot write {}", file.display()))
    }

    /// Gives the board one more address, on a link of its own or one that it has: a second network.
    ///
    /// # Errors
    /// As for [`Board::set_address`].
    pub fn plug_in(&self, link: &str, address: Ipv4Addr) -> Result<()> {
        let (switch, board, router) = (self.lab().switch(), self.netns(), router(address)?);
        let port = port(self, link);
        if !links(self)?.iter().any(|known| known == link) {
            net::add_cable(&switch, &port, board, link, self.is_routed())?;
            if self.root().is_none() {
                silence::begin(self.lab(), self.number())?;
            }
        }
        net::add_router(&switch, if self.is_routed() { &port } else { "br0" }, router)?;
        ip(
            board,
            &format!("link set {link} up\naddr add {address}/24 dev {link}\n"),
        )
    }
}

/// Another computer on the boards' network. It leaves when this is dropped.
#[derive(Debug)]
pub struct OtherHost {
    switch: String,
    address: Ipv4Addr,
    _listener: TcpListener,
}

impl Lab {
    /// Lets another computer have an address, a board's old one perhaps. It takes calls where boards do (2377), and never says
    /// anything.
    ///
    /// # Errors
    /// When the kernel refuses it.
    pub fn occupy(&self, address: Ipv4Addr) -> Result<OtherHost> {
        let switch = self.name().switch();
        ip(&switch, &format!("addr replace {address}/32 dev br0\n"))?;
        let listener = inside(&self.switch(), move || Ok(TcpListener::bind((address, 2377))?))?;
        Ok(OtherHost {
            switch,
            address,
            _listener: listener,
        })
    }
}

impl Drop for OtherHost {
    fn drop(&mut self) {
        // Fails only if the lab is gone.
        let _ = ip(&self.switch, &format!("addr del {}/32 dev br0\n", self.address));
    }
}

fn router(address: Ipv4Addr) -> Result<Ipv4Addr> {
    let [.., host] = address.octets();
    if host <= 1 || host == 255 {
        bail!("{address} can't be a board's: boards have 2 to 254 of a /24, and the router has 1");
    }
    Ok(net::router(address))
}

/// The switch's end of one of a board's links.
fn port(board: &Board, link: &str) -> String {
    net::port(board.number()) + if link == CABLE { "" } else { link }
}

/// The links that connect a board with the switch.
fn links(board: &Board) -> Result<Vec<String>> {
    let all = call("ip", &["-n", board.netns(), "-o", "link", "show", "type", "veth"])?;
    let name = |line: &str| Some(line.split(": ").nth(1)?.split('@').next()?.to_owned());
    let ours = |name: &String| name == CABLE || name.starts_with("wlan") || name.starts_with("lan");
    Ok(all.lines().filter_map(name).filter(ours).collect())
}
