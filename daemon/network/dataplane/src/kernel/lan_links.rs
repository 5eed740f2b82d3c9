//! One task's links to the LAN, each by an interface of the board.

use std::{net::Ipv4Addr, path::Path};

use exec::LanEndpoint;
use netstate::{Mac, desired::Attachment};

use super::{Link, Links, links::refused, namespace::Namespace};
use crate::Error;

/// Checks that the board has the interfaces by which a task is to be on the LAN. One that the task was on `before` may be unplugged.
///
/// # Errors
/// [`Error::Kernel`] with the interface that is missing.
pub async fn check_interfaces(
    board: &Links,
    before: Option<&Attachment>,
    attachment: &Attachment,
) -> Result<(), Error> {
    for lan in &attachment.lans {
        let was_there = before.is_some_and(|before| before.lans.contains(lan));
        if !was_there && board.find(&lan.link.parent).await?.is_none() {
            return Err(refused(
                "attaching to the LAN through",
                &lan.link.parent,
                "this board has no such interface",
            ));
        }
    }
    Ok(())
}

/// Makes a task's links to the LAN, or what is missing of them, where their interfaces are there. Returns the first that is to lead to a router, if it
/// is there, and the router.
pub(super) async fn ensure(
    board: &Links,
    task: &Namespace,
    attachment: &Attachment,
) -> Result<Option<(Option<u32>, Ipv4Addr)>, Error> {
    let mut way_out = None;
    for (lan, name) in attachment.named_lans() {
        let link = match board.find(&lan.link.parent).await? {
            Some(parent) => Some(ensure_link(board, task, name, &parent, lan).await?),
            None => None,
        };
        way_out = way_out.or(lan.gateway.map(|gateway| (link, gateway)));
    }
    Ok(way_out)
}

/// Makes a task's link to the LAN, or what is missing of it. Returns its number.
async fn ensure_link(
    board: &Links,
    task: &Namespace,
    name: &str,
    parent: &Link,
    lan: &LanEndpoint,
) -> Result<u32, Error> {
    let mac = lan.mac.map_or(Mac::of(lan.address), Mac);
    // A link created on a macvlan is attached to that macvlan's parent.
    let is_by_parent = |on: u32| on == parent.index || parent.peer == Some(on);
    let is_own = |link: &Link| {
        link.peer.is_some_and(is_by_parent) && (link.mac == Some(mac) || !lan.link.has_own_mac())
    };
    let link = match task.links.find(name).await?.filter(is_own) {
        Some(link) => link,
        None => make_link(board, task, name, parent.index, lan, mac).await?,
    };
    if !link.up {
        task.links.up(link.index).await?;
    }
    task.links
        .add_address(link.index, lan.address, lan.prefix)
        .await?;
    Ok(link.index)
}

/// Makes a task's link to the LAN, in place of any other with its name.
async fn make_link(
    board: &Links,
    task: &Namespace,
    name: &str,
    parent: u32,
    lan: &LanEndpoint,
    mac: Mac,
) -> Result<Link, Error> {
    // Kernels before Linux 6.15 refuse a name that the board has itself, such as eth0, though the link is made in another namespace.
    let first_name = format!("bl{:08x}", u32::from(lan.address));
    for old in [name, first_name.as_str()] {
        task.links.remove(old).await?;
    }
    board
        .add_lan(&first_name, parent, lan.link.mode, mac, task.fd())
        .await?;
    let link = task.links.find(&first_name).await?;
    let link =
        link.ok_or_else(|| refused("attaching to the LAN through", name, "the new link is missing"))?;
    task.links.rename(link.index, name).await?;
    Ok(link)
}

/// Removes the links to the LAN that a task had `before`, and is not to have any more or not by these names. Must come before others are made: no two
/// on an interface can have one hardware address.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed.
pub async fn remove_old(netns: &Path, before: &Attachment, attachment: &Attachment) -> Result<(), Error> {
    let is_old = |link: &(&LanEndpoint, &str)| attachment.named_lans().all(|kept| kept != *link);
    let old: Vec<&str> = before.named_lans().filter(is_old).map(|(_, name)| name).collect();
    if old.is_empty() {
        return Ok(());
    }
    let task = Namespace::open(netns).await?;
    for name in old {
        task.links.remove(name).await?;
    }
    Ok(())
}

/// True if an interface of the board has none of a task's links to the LAN that are to be on it: the kernel removes these with the interface,
/// such as a USB adapter's, which then comes back without them.
///
/// # Errors
/// [`Error::Kernel`] if the namespace cannot be entered.
pub async fn lacks_link(board: &Links, netns: &Path, attachment: &Attachment) -> Result<bool, Error> {
    let own = Namespace::open(netns).await?.links.all().await?;
    for (lan, name) in attachment.named_lans() {
        let Some(parent) = board.find(&lan.link.parent).await? else {
            continue;
        };
        // A container may have renamed the link, and a link created on a macvlan is attached to that macvlan's parent.
        let is_there = |link: &Link| link.peer == Some(parent.index) || link.name == name;
        if !own.iter().any(is_there) {
            return Ok(true);
        }
    }
    Ok(false)
}
