//! The reasons why a board can't hold the floating address, worded for users.

use crate::Mac;
use model::Subnet;
use std::net::Ipv4Addr;

/// A problem with the floating address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Problem {
    /// The address is no host address of these subnets, which are the board's.
    OtherSubnet(Ipv4Addr, Vec<Subnet>),
    /// The machine with this MAC address answers at the address.
    InUse(Ipv4Addr, Mac),
    /// The address is one of the board's own.
    Own(Ipv4Addr),
    /// The board has no interface with a carrier, ARP and an IPv4 address.
    NoLink,
    /// The DHCP server gave no lease, for this reason.
    NoLease(String),
    /// The kernel refused a socket or the address.
    Kernel(String),
}

impl Problem {
    /// What is wrong.
    pub fn message(&self) -> String {
        match self {
            Self::OtherSubnet(address, subnets) => {
                let subnets: Vec<String> = subnets.iter().map(Subnet::to_string).collect();
                let subnets = subnets.join(", ");
                format!(
                    "the floating address {address} is not a host address of this board's subnet ({subnets})"
                )
            }
            Self::InUse(address, mac) => {
                format!("the floating address {address} is in use by the machine with the MAC address {mac}")
            }
            Self::Own(address) => {
                format!("the floating address {address} is in use as this board's own address")
            }
            Self::NoLink => {
                "this board has no Ethernet or Wi-Fi connection with IPv4 for the floating address".to_owned()
            }
            Self::NoLease(reason) => format!("leasing the floating address failed: {reason}"),
            Self::Kernel(error) => format!("this board can't hold the floating address: {error}"),
        }
    }

    /// What to do.
    pub fn advice(&self) -> &'static str {
        match self {
            Self::OtherSubnet(..) => "choose an address of that subnet with bramble address set",
            Self::InUse(..) | Self::Own(_) => "choose an unused address with bramble address set",
            Self::NoLink => "check the board's network",
            Self::NoLease(_) => {
                "check the router's DHCP server, or choose a fixed address with bramble address set"
            }
            Self::Kernel(_) => "the board retries every few seconds",
        }
    }

    /// Message and advice.
    pub fn text(&self) -> String {
        format!("{}; {}", self.message(), self.advice())
    }
}
