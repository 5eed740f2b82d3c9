//! The state of a device, as `/proc/drbd` shows it. Pure.

/// The connection to the other copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connection {
    /// None, and none is looked for.
    StandAlone,
    /// None yet.
    Connecting,
    /// There is one.
    Connected,
    /// There is one, and the other copy gets what it lacks.
    SyncSource,
    /// There is one, and this copy gets what it lacks.
    SyncTarget,
}

/// State of a copy's data, from nothing to everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Disk {
    /// No files: they are not attached, or failed.
    Diskless,
    /// Parts of different times.
    Inconsistent,
    /// Everything of an earlier time.
    Outdated,
    /// The other board is not there to say it.
    Unknown,
    /// Everything of one time, perhaps an earlier one.
    Consistent,
    /// Everything.
    UpToDate,
}

/// A volume's device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Device {
    pub connection: Connection,
    /// True if this board may write.
    pub primary: bool,
    /// True if the other one may.
    pub peer_primary: bool,
    pub disk: Disk,
    pub peer_disk: Disk,
    /// True while writes wait, and reads with them: the peer was lost.
    pub frozen: bool,
    /// True if resyncs are paused on this board.
    pub paused: bool,
    /// While one copy gets what it lacks: how much it has.
    pub percent: Option<u8>,
}

impl Device {
    /// Finds a device in the text of `/proc/drbd`; none if it has neither a disk nor a connection.
    pub fn find(text: &str, minor: u16) -> Option<Self> {
        let begin = format!("{minor}:");
        let mut lines = text
            .lines()
            .skip_while(|line| line.split_whitespace().next() != Some(&begin));
        let words: Vec<&str> = lines.next()?.split_whitespace().collect();
        let field = |name: &str| words.iter().find_map(|word| word.strip_prefix(name));
        let connection = connection(field("cs:")?)?;
        let (role, peer_role) = field("ro:")?.split_once('/')?;
        let (own, peer) = field("ds:")?.split_once('/')?;
        // Lines that don't begin with a number belong to the device before them.
        let own_lines = lines.take_while(|line| !line.contains(": cs:"));
        let percent = own_lines.filter_map(percent).next();
        Some(Self {
            connection,
            primary: role == "Primary",
            peer_primary: peer_role == "Primary",
            disk: disk(own),
            peer_disk: disk(peer),
            frozen: words.last().is_some_and(|flags| flags.starts_with('s')),
            paused: words.last().is_some_and(|flags| flags.contains('u')),
            percent,
        })
    }

    /// True if the other board is there.
    pub fn is_connected(&self) -> bool {
        !matches!(self.connection, Connection::StandAlone | Connection::Connecting)
    }

    /// True if its card has failed while one of the boards writes: the other copy has more.
    pub fn has_failed(&self) -> bool {
        self.disk == Disk::Diskless && self.is_connected() && (self.primary || self.peer_primary)
    }

    /// True if the other board writes without files of its own, so that this one has more.
    pub fn peer_failed(&self) -> bool {
        self.peer_disk == Disk::Diskless && self.is_connected() && self.peer_primary
    }

    /// True if both copies have everything.
    pub fn is_in_step(&self) -> bool {
        self.disk == Disk::UpToDate && self.peer_in_step()
    }

    /// True if the other copy is there and has everything.
    pub fn peer_in_step(&self) -> bool {
        self.connection == Connection::Connected && self.peer_disk == Disk::UpToDate
    }
}

fn connection(state: &str) -> Option<Connection> {
    Some(match state {
        "Unconfigured" => return None,
        "StandAlone" => Connection::StandAlone,
        "Connected" | "VerifyS" | "VerifyT" => Connection::Connected,
        "StartingSyncS" | "WFBitMapS" | "SyncSource" | "PausedSyncS" | "Ahead" => Connection::SyncSource,
        "StartingSyncT" | "WFBitMapT" | "WFSyncUUID" | "SyncTarget" | "PausedSyncT" | "Behind" => {
            Connection::SyncTarget
        }
        _ => Connection::Connecting,
    })
}

fn disk(state: &str) -> Disk {
    match state {
        "UpToDate" => Disk::UpToDate,
        "Consistent" => Disk::Consistent,
        "DUnknown" => Disk::Unknown,
        "Outdated" => Disk::Outdated,
        "Inconsistent" => Disk::Inconsistent,
        _ => Disk::Diskless,
    }
}

/// Reads `[==>....] sync'ed: 12.5% (…)`.
fn percent(line: &str) -> Option<u8> {
    let (_, rest) = line.split_once("sync'ed:")?;
    let (whole, _) = rest.trim_start().split_once(['.', '%'])?;
    whole.parse().ok()
}

#[cfg(test)]
impl Device {
    /// The device of a copy that looks for the other one.
    pub fn alone(disk: Disk) -> Self {
        Self {
            connection: Connection::Connecting,
            primary: false,
            peer_primary: false,
            disk,
            peer_disk: Disk::Unknown,
            frozen: false,
            paused: false,
            percent: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "version: 8.4.11 (api:1/proto:86-101)\nsrcversion: 38031647EEF756E2E7AF5CF \n\n \
        1: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----\n    \
        ns:753 nr:0 dw:19762 dr:1405 al:14 bm:0 lo:0 pe:2 ua:0 ap:2 ep:1 wo:f oos:0\n\n\
        10: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----\n    \
        ns:0 nr:333 dw:333 dr:0 al:0 bm:0 lo:1 pe:0 ua:0 ap:0 ep:1 wo:f oos:65028\n\t\
        [>...................] sync'ed:  6.3% (65028/65316)K\n\tfinish: 0:02:42 speed: 288 (288) want: 640 K/sec\n\n\
        20: cs:StandAlone ro:Secondary/Unknown ds:UpToDate/Outdated   r--u--\n    ns:0 nr:0\n\
        21: cs:Unconfigured\n";

    #[test]
    fn a_writer_that_has_lost_its_peer_is_frozen() {
        let device = Device::find(TEXT, 1).unwrap();
        assert!(device.primary && device.frozen && !device.is_connected());
        assert_eq!((device.disk, device.peer_disk), (Disk::UpToDate, Disk::Unknown));
        // The percentage is the next device's.
        assert_eq!(device.percent, None);
    }

    #[test]
    fn a_copy_says_how_much_it_has() {
        let device = Device::find(TEXT, 10).unwrap();
        assert_eq!(
            (device.connection, device.percent),
            (Connection::SyncTarget, Some(6))
        );
        assert!(device.peer_primary && !device.frozen && !device.paused && device.is_connected());
    }

    #[test]
    fn a_device_without_a_connection_has_no_protocol() {
        let device = Device::find(TEXT, 20).unwrap();
        assert_eq!(device.connection, Connection::StandAlone);
        assert!(!device.frozen && device.paused);
        assert_eq!(Device::find(TEXT, 21), None);
        assert_eq!(Device::find(TEXT, 2), None);
    }
}
