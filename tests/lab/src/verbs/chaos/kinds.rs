//! The faults that may come.

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Context as _, Result};
use clap::ValueEnum;
use lab::{
    Board, Lab,
    faults::{
        damage::{Damage, HEALABLE},
        hang, one_way,
    },
};

use super::large;
use crate::verbs::random::{below, draw};

/// As many boards as have addresses enough for new ones.
pub const MOST_BOARDS: usize = 5;
/// The size of a board's card. It is a sparse file.
const MEGABYTES: u64 = 1000;
/// Offsets of clocks, as libfaketime writes them.
const OFFSETS: [&str; 4] = ["+365d", "-10y", "+90", "-90"];

/// Starts two loops for each processor, which take precedence over the daemon, and end by themselves after `$1` seconds.
const BUSY: &str = r#"for _ in $(seq $((2 * $(nproc)))); do
    timeout "$1" nice -n -5 sh -c 'while :; do :; done' >/dev/null 2>&1 &
done"#;

/// A fault that comes about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub kind: Kind,
    /// The board that it happens to, from 1.
    pub board: usize,
    pub lasts: Duration,
    /// Decides the rest: which address, how wrong a clock.
    pub random: u64,
    /// From its beginning to the next fault's; both may be there at once.
    pub next: Duration,
}

impl Event {
    /// True if the fault happens to this board.
    pub fn hits(&self, board: usize) -> bool {
        self.kind.is_everywhere() || self.board == board
    }
}

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Kind {
    /// A daemon is killed
    Kill,
    /// A daemon shuts down cleanly
    Stop,
    /// A board freezes
    Hang,
    /// A cable is pulled
    Cut,
    /// A board's outgoing packets are dropped
    LoseSent,
    /// A board's incoming packets are dropped
    LoseReceived,
    /// A board loses power
    Power,
    /// All boards lose power
    PowerAll,
    /// A board gets another address
    Address,
    /// All boards get other addresses
    AddressAll,
    /// A card is full
    DiskFull,
    /// A card becomes read-only
    DiskReadOnly,
    /// Writes to a card stall for two seconds
    DiskSlow,
    /// A clock is wrong
    Clock,
    /// Two boards swap cards
    SwapCards,
    /// Large services and configs are created, and removed together
    LargeObjects,
    /// Other programs take a board's processors
    Busy,
    /// A cable is away for up to five seconds
    Hiccup,
    /// A board loses power, and a file of its state is damaged
    DamagedFile,
}

/// The part of a board that a fault may silence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outage {
    /// None: the board is well.
    None,
    /// Its daemon, while its kernel answers.
    Daemon,
    /// Its kernel, too.
    Network,
}

impl Kind {
    /// A description for people.
    pub fn description(self) -> &'static str {
        match self {
            Kind::Kill => "daemon killed",
            Kind::Stop => "daemon stopped",
            Kind::Hang => "hangs",
            Kind::Cut => "cable pulled",
            Kind::LoseSent => "what it sends is lost",
            Kind::LoseReceived => "what is sent to it is lost",
            Kind::Power => "without power",
            Kind::PowerAll => "and all others without power",
            Kind::Address => "has another address",
            Kind::AddressAll => "and all others have other addresses",
            Kind::DiskFull => "card full",
            Kind::DiskReadOnly => "card read-only",
            Kind::DiskSlow => "card slow",
            Kind::Clock => "clock wrong",
            Kind::SwapCards => "has the next board's card, and that one its",
            Kind::LargeObjects => "large objects made by way of it",
            Kind::Hiccup => "cable away for a moment",
            Kind::Busy => "processors busy",
            Kind::DamagedFile => "without power, and with a damaged file",
        }
    }

    /// The part of a board that it may silence.
    pub fn outage(self) -> Outage {
        match self {
            Kind::DiskSlow | Kind::LargeObjects | Kind::Busy => Outage::None,
            Kind::Kill | Kind::Stop | Kind::Hang | Kind::DiskFull | Kind::Clock => Outage::Daemon,
            // A power cut ends this fault.
            Kind::DiskReadOnly => Outage::Network,
            Kind::Cut
            | Kind::Hiccup
            | Kind::LoseSent
            | Kind::LoseReceived
            | Kind::Power
            | Kind::DamagedFile
            | Kind::PowerAll
            | Kind::SwapCards
            | Kind::Address
            | Kind::AddressAll => Outage::Network,
        }
    }

    /// True if connections by a board can't outlive it: the board loses its kernel's state, or its address.
    pub fn ends_connections(self) -> bool {
        matches!(
            self,
            Kind::Power | Kind::DamagedFile | Kind::DiskReadOnly | Kind::Address
        ) || self.is_everywhere()
    }

    /// True if it happens to more than one board: other faults end before it begins.
    pub fn is_everywhere(self) -> bool {
        matches!(self, Kind::PowerAll | Kind::AddressAll | Kind::SwapCards)
    }
}

/// Gives boards, which are off and new, what these kinds need.
pub fn prepare(lab: &Lab, kinds: &[Kind]) -> Result<()> {
    let any = |of: &[Kind]| kinds.iter().any(|kind| of.contains(kind));
    for board in lab.boards() {
        if any(&[Kind::DiskFull, Kind::DiskReadOnly, Kind::DiskSlow]) {
            board.insert_card(MEGABYTES)?;
        }
        if any(&[Kind::Clock]) {
            board.set_clock("+0")?;
        }
    }
    Ok(())
}

/// Brings a fault about.
pub fn begin(lab: &Lab, event: &Event) -> Result<()> {
    let board = lab.board(event.board);
    match event.kind {
        Kind::Kill => board.kill(),
        Kind::Stop => board.stop(),
        Kind::Hang => hang::begin(board),
        Kind::Cut | Kind::Hiccup => board.cut(),
        Kind::LoseSent => one_way::begin(board, one_way::Way::Sent),
        Kind::LoseReceived => one_way::begin(board, one_way::Way::Received),
        Kind::Power | Kind::DamagedFile => board.power_off(),
        Kind::PowerAll => lab.power_off_all(),
        Kind::Address => move_to(board, event.board, event.random),
        Kind::AddressAll => {
            let mut all = (1..).zip(lab.boards());
            all.try_for_each(|(number, board)| move_to(board, number, event.random))
        }
        Kind::DiskFull => board.fill_card(),
        Kind::DiskReadOnly => board.break_card(),
        Kind::DiskSlow => board.stall_card(2),
        Kind::Clock => board.set_clock(OFFSETS[below(event.random, OFFSETS.len())]),
        Kind::SwapCards => swap(lab, event.board),
        Kind::LargeObjects => large::make(board),
        Kind::Busy => board
            .sh(&["sh", "-c", BUSY, "sh", &event.lasts.as_secs().to_string()])
            .ok()
            .map(drop),
    }
}

/// Takes a fault away. What a board was given for good, it keeps.
pub fn end(lab: &Lab, event: &Event) -> Result<()> {
    let board = lab.board(event.board);
    match event.kind {
        Kind::Kill | Kind::Stop | Kind::Power => board.start(),
        Kind::DamagedFile => start_damaged(board, event.random),
        Kind::Hang => {
            hang::end(board);
            Ok(())
        }
        Kind::Cut | Kind::Hiccup => board.heal(),
        Kind::LoseSent | Kind::LoseReceived => one_way::end(board),
        Kind::PowerAll => lab.start_all(),
        Kind::DiskFull => board.free_card(),
        // As a person does whom the board tells to.
        Kind::DiskReadOnly => board.power_off().and_then(|()| board.start()),
        Kind::Clock => board.set_clock("+0"),
        Kind::LargeObjects => large::remove(board),
        Kind::Address | Kind::AddressAll | Kind::DiskSlow | Kind::SwapCards | Kind::Busy => Ok(()),
    }
}

/// Starts a board that is off, with damage to one of the files that it can heal.
fn start_damaged(board: &Board, random: u64) -> Result<()> {
    // Its card is mounted only while it has power.
    board.power_on()?;
    let root = board.root().context("the board has no power")?;
    let state = root.join(board.state_dir().strip_prefix("/")?);

    let (name, needs_copy) = HEALABLE[below(draw(&[random, 0]), HEALABLE.len())];
    let damage = Damage::ALL[below(draw(&[random, 1]), Damage::ALL.len())];
    // A worker lacks some files, and a full card may have cost a file its copy.
    if state.join(name).exists() && (!needs_copy || state.join("copies").join(name).exists()) {
        damage.apply(&state.join(name), draw(&[random, 2]))?;
    }
    board.start()
}

/// Every board has thirty addresses of its own to move between.
fn move_to(board: &Board, number: usize, random: u64) -> Result<()> {
    let host = 60 + number * 30 + below(random, 30);
    board.set_address("eth0", Ipv4Addr::new(10, 9, 0, u8::try_from(host)?))
}

fn swap(lab: &Lab, one: usize) -> Result<()> {
    let other = one % lab.boards().len() + 1;
    if one == other {
        return Ok(());
    }
    lab::power_off(lab.name(), &[one, other])?;
    lab.swap_cards(one, other)?;
    lab.board(one).start()?;
    lab.board(other).start()
}
