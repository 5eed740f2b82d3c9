//! Detection of cloned cards: before this board acts as the card's node, it looks for another machine with the same card.
//!
//! ```text
//! start ─ is the board where it was? ─ yes ──────────────────────────────→ tasks run
//!              └ no ─ who answers there? ─ nobody, or another node ──────→ tasks run
//!                          └ this very node: one of two is a copy ─ not me → tasks run
//!                                                     └ me → set aside, a key of its own, joins as another node
//!         a manager also asks first whether others lead, and whether they know its node elsewhere ─→ opens its store
//! ```
//! Clones that these checks miss are told apart by the leader (`manager::copied_card`). If the node itself is the leader, or there is
//! none, the two machines find each other by discovery.

use crate::addresses;
use crate::node::{Node, changed, subscribe};
use crate::statedir::SavedMembership;
use crate::statedir::membership::Membership;
use crate::status::LocalNodeState;
use manager::copied_card::{CopiedCard, STARTS, copied_card, mine_is_the_copy, start_of};
use pki::Expected;
use rpc::proto::membership_client::MembershipClient;
use rpc::proto::{CardHistory, CompareCall};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for another machine's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait for the other machine to boot: after a power cut, both start at the same moment.
const START_TIMEOUT: Duration = Duration::from_secs(3);
/// The retry interval.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The polling interval for machines that have this board's key.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a newly started manager waits for a leader's first message. After a power cut there is no leader, and all managers wait
/// this long.
const LEADER_WAIT: Duration = Duration::from_secs(1);

/// The answer of another machine that is the same node.
#[derive(Debug)]
struct OtherMachine {
    card_history: CardHistory,
    takes_part: bool,
}

/// Looks for a board with the original of this card; true if this card is a clone.
pub async fn has_original(node: &Node) -> bool {
    let found = look(node).await;
    let copy = found
        .as_ref()
        .is_some_and(|other| is_theirs(&node.card_history(), other));
    if let Some(other) = found {
        tracing::debug!(?other, "another machine is this node");
        log(copy);
    }
    copy
}

fn log(copy: bool) {
    match copy {
        true => tracing::warn!(
            "this card is a clone: the running machine with the original keeps the node identity"
        ),
        false => tracing::warn!("another running machine has a clone of this card"),
    }
}

/// Records on the card that it is participating now, and where. Returns the earlier starts to report to managers; none if the card
/// can't be written, as managers must not learn of a start that the card may lose.
pub fn record_start(node: &Node, membership: &Membership) -> CardHistory {
    let card_history = node.card_history();
    let start = start_of(&card_history).to_owned();
    let noted = membership.update(|saved| {
        note_address(node, saved);
        saved.machine.clone_from(&card_history.machine);
        saved.board.clone_from(&node.board.key);
        saved.starts.retain(|known| *known != start);
        saved.starts.push(start.clone());
        let surplus = saved.starts.len().saturating_sub(STARTS + 1);
        saved.starts.drain(..surplus);
    });
    if let Err(error) = noted {
        tracing::warn!(
            error = format!("{error:#}"),
            "recording this start in node.json failed"
        );
        return CardHistory::default();
    }
    let mut starts = membership.get().starts;
    starts.pop();
    CardHistory {
        starts,
        ..card_history
    }
}

/// Notes where this board is, if it has an address by now.
pub fn note_address(node: &Node, saved: &mut SavedMembership) {
    let address = node.address();
    if !address.ip().is_unspecified() {
        saved.address = Some(address);
    }
}

/// True if the other machine keeps the shared node identity: the card was last there, so it was there first.
fn is_theirs(mine: &CardHistory, other: &OtherMachine) -> bool {
    copied_card(&other.card_history, other.takes_part, mine) == CopiedCard::Newcomer
}

/// Asks where this node was last, unless this is the machine that it was, or that address is its own.
async fn look(node: &Node) -> Option<OtherMachine> {
    let me = node.id();
    let (saved, machine) = (node.membership.borrow().clone(), &node.board.machine);
    let listed = saved.managers.iter().find(|(manager, _)| *manager == me);
    let at = saved.address.or(listed.map(|(_, address)| *address))?;
    let at_home = !machine.is_empty() && saved.machine == *machine;
    // A locked node has no certificate to ask with.
    if at_home || *node.state.borrow() == LocalNodeState::Locked {
        return None;
    }
    let until = Instant::now() + START_TIMEOUT;
    loop {
        let own = addresses::own(None);
        let answer = match own.is_empty() {
            // The network is not up yet.
            true => Answer::Nobody,
            false if own.contains(&at.ip()) => Answer::Other,
            false => Box::pin(ask(node, &me, at)).await,
        };
        match answer {
            Answer::OtherMachine(other) => return Some(other),
            Answer::Other => return None,
            Answer::Nobody if Instant::now() >= until => return None,
            Answer::Nobody => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

enum Answer {
    OtherMachine(OtherMachine),
    /// Another node, or this machine itself.
    Other,
    Nobody,
}

async fn ask(node: &Node, me: &str, at: SocketAddr) -> Answer {
    let expected = Expected::Node(me.to_owned());
    let identity = node.identity.borrow().clone();
    let Ok(config) = pki::tls::client_config(&identity, expected, &node.trust, &[rpc::ALPN]) else {
        return Answer::Other;
    };
    let dialed = match rpc::dial(at, config, &node.clock, ANSWER_TIMEOUT).await {
        Ok(dialed) => dialed,
        // The TLS handshake failed: another node has that address.
        Err(rpc::DialError::Io(_, error)) if error.kind() == std::io::ErrorKind::InvalidData => {
            return Answer::Other;
        }
        Err(_) => return Answer::Nobody,
    };
    let mut client = MembershipClient::new(dialed.channel);
    let asked = tokio::time::timeout(ANSWER_TIMEOUT, client.compare(CompareCall {})).await;
    match asked {
        Ok(Ok(reply)) => {
            let reply = reply.into_inner();
            let card_history = reply.card_history.unwrap_or_default();
            match card_history.boot == node.board.boot {
                true => Answer::Other,
                false => Answer::OtherMachine(OtherMachine {
                    card_history,
                    takes_part: reply.takes_part,
                }),
            }
        }
        _ => Answer::Nobody,
    }
}

/// Completes when another machine appears that keeps this node's identity. Only applies while no other node leads, as a leader would
/// tell the two apart.
pub async fn appears(node: &Node) {
    let mut duplicates = node.duplicates.clone();
    let mut told = false;
    loop {
        let own = addresses::own(None);
        let others: Vec<IpAddr> = duplicates.borrow_and_update().iter().copied().collect();
        let others = others
            .into_iter()
            .filter(|address| !own.contains(address) && !is_link_local(address));
        for address in others {
            let me = node.id();
            if is_led(node, &me) {
                break;
            }
            let at = SocketAddr::new(address, node.config.listen.port());
            if let Answer::OtherMachine(other) = Box::pin(ask(node, &me, at)).await {
                let copy = mine_is_the_copy(&node.card_history(), &other.card_history);
                tracing::debug!(?other, "another machine is this node");
                if copy || !told {
                    log(copy);
                    told = true;
                }
                if copy {
                    return;
                }
            }
        }
        tokio::select! {
            () = changed(&mut duplicates) => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

fn is_link_local(address: &IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
}

/// True if another node leads, or this one leads others that know it.
fn is_led(node: &Node, me: &str) -> bool {
    let Some(store) = node.store() else {
        return node.session_state.borrow().connected;
    };
    let status = store.status().borrow().clone();
    let led = status.leader.is_some_and(|leader| leader.as_str() != me);
    led || (status.is_leader && status.members.len() > 1)
}

/// Makes a newly started manager wait for a leader's message before opening its store: the leader knows whether another machine votes
/// under the same Raft ID. Runs once per boot.
pub async fn wait_for_leader_contact(node: &Node) {
    let asked = asked(node);
    let others = node.membership.borrow().managers.len() > 1;
    if !others || node.membership.borrow().raft_id.is_none() || asked.exists() {
        return;
    }
    let mut session_state = subscribe(&node.session_state);
    let word = session_state.wait_for(|session_state| session_state.role.is_some());
    let _ = tokio::time::timeout(LEADER_WAIT, word).await;
    if let Err(error) = std::fs::write(&asked, "") {
        tracing::warn!(%error, path = %asked.display(), "recording that this board has waited for a leader failed");
    }
}

fn asked(node: &Node) -> PathBuf {
    node.config.run_dir.join("asked-for-a-leader")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machine_that_had_the_card_first_goes_on() {
        let card_history = |machine: &str, before: &[&str]| CardHistory {
            boot: machine.into(),
            machine: machine.into(),
            before: before.iter().map(ToString::to_string).collect(),
            starts: Vec::new(),
        };
        let rows = [
            (
                "a clone asks its original",
                card_history("B", &["A"]),
                card_history("A", &[]),
                false,
                true,
            ),
            (
                "no serial numbers",
                card_history("", &[]),
                card_history("", &[]),
                false,
                true,
            ),
            (
                "the original asks its clone",
                card_history("A", &[]),
                card_history("B", &["A"]),
                false,
                false,
            ),
            (
                "the same, and the clone takes part",
                card_history("A", &[]),
                card_history("B", &["A"]),
                true,
                true,
            ),
        ];
        for (what, mine, theirs, takes_part, expected) in rows {
            let other = OtherMachine {
                card_history: theirs,
                takes_part,
            };
            assert_eq!(is_theirs(&mine, &other), expected, "{what}");
        }
    }
}
