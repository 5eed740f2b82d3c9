//! A client of `wpa_supplicant`'s control socket. Only its events tell why an attempt to join has failed.

use super::wifi::{Attempts, Network, Rejection, Security};
use crate::board::Files;
use nix::sys::socket::{UnixAddr, bind};
use std::io;
use std::os::fd::AsRawFd as _;
use std::time::Duration;
use tokio::net::UnixDatagram;
use tokio::time::Instant;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Twice the longest time for which `wpa_supplicant` backs off between attempts.
const REJECTION_LIFETIME: Duration = Duration::from_secs(600);
/// The size of its largest reply.
const MAX_MESSAGE: usize = 4096;

/// A connection that receives events.
pub(super) struct Supplicant {
    socket: UnixDatagram,
    rejection: Option<(Rejection, Instant)>,
}

impl Supplicant {
    pub async fn attach(files: &Files, interface: &str) -> io::Result<Self> {
        let socket = UnixDatagram::unbound()?;
        // Replies need an address. Given none, the kernel chooses an abstract one, which leaves no file behind.
        bind(socket.as_raw_fd(), &UnixAddr::new_unnamed())?;
        socket.connect(files.path("run/wpa_supplicant").join(interface))?;
        let mut supplicant = Self {
            socket,
            rejection: None,
        };
        supplicant.request("ATTACH").await?;
        Ok(supplicant)
    }

    /// Reads the events since the last call, and the latest scan.
    pub async fn attempts(&mut self) -> io::Result<Attempts> {
        let networks = networks(&self.request("SCAN_RESULTS").await?);
        Ok(Attempts {
            rejection: self.recent_rejection(),
            networks,
        })
    }

    fn recent_rejection(&self) -> Option<Rejection> {
        let recent = self.rejection.filter(|(_, at)| at.elapsed() < REJECTION_LIFETIME);
        recent.map(|(rejection, _)| rejection)
    }

    /// Sends a command, and notes the events that arrive before its reply. Events begin with their level, as in `<3>`.
    async fn request(&mut self, command: &str) -> io::Result<String> {
        let exchange = async {
            self.socket.send(command.as_bytes()).await?;
            let mut buffer = vec![0; MAX_MESSAGE];
            loop {
                let length = self.socket.recv(&mut buffer).await?;
                let message = String::from_utf8_lossy(&buffer[..length]);
                if !message.starts_with('<') {
                    return Ok(message.into_owned());
                }
                // In a mixed network WPA2 and WPA3 fail in turn, and the more certain cause must stay.
                if let Some(new) = rejection(&message).filter(|new| Some(*new) >= self.recent_rejection()) {
                    self.rejection = Some((new, Instant::now()));
                }
            }
        };
        tokio::time::timeout(ANSWER_TIMEOUT, exchange).await?
    }
}

fn rejection(event: &str) -> Option<Rejection> {
    let (name, fields) = event.split_once('>')?.1.split_once(' ')?;
    match name {
        "CTRL-EVENT-SSID-TEMP-DISABLED" if fields.ends_with(" reason=WRONG_KEY") => Some(Rejection::WrongKey),
        "CTRL-EVENT-SSID-TEMP-DISABLED" => Some(Rejection::Unexplained),
        // The second message of WPA3's handshake proves the passphrase.
        "CTRL-EVENT-AUTH-REJECT" if fields.contains("auth_type=3 auth_transaction=2 ") => {
            Some(Rejection::WrongKey)
        }
        _ => None,
    }
}

/// Parses the reply to `SCAN_RESULTS`: a heading, then address, frequency, signal, flags and name, separated by tabs.
fn networks(reply: &str) -> Vec<Network> {
    let network = |line: &str| {
        let mut fields = line.splitn(5, '\t').skip(3);
        let (flags, ssid) = (fields.next()?, fields.next()?);
        let has = |words: &[&str]| words.iter().any(|word| flags.contains(word));
        let security = match () {
            () if has(&["PSK"]) => Security::Wpa2,
            () if has(&["SAE"]) => Security::Wpa3Only,
            () if has(&["WPA", "RSN", "WEP"]) => Security::Unsupported,
            () => Security::Open,
        };
        Some(Network {
            ssid: unescape(ssid),
            security,
        })
    };
    reply.lines().filter_map(network).collect()
}

/// Undoes the C-style escapes with which `wpa_supplicant` prints a name.
fn unescape(text: &str) -> Vec<u8> {
    let (mut bytes, mut plain) = (text.bytes(), Vec::new());
    while let Some(byte) = bytes.next() {
        plain.extend(match (byte == b'\\').then(|| bytes.next()) {
            None => Some(byte),
            Some(Some(b'x')) => {
                let digits: String = bytes.by_ref().take(2).map(char::from).collect();
                u8::from_str_radix(&digits, 16).ok()
            }
            Some(Some(b'e')) => Some(0x1b),
            Some(Some(b'n')) => Some(b'\n'),
            Some(Some(b'r')) => Some(b'\r'),
            Some(Some(b't')) => Some(b'\t'),
            Some(escaped) => escaped,
        });
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_gives_names_and_security() {
        let reply = "bssid / frequency / signal level / flags / ssid\n\
            02:00:00:00:01:00\t2412\t-30\t[WPA2-PSK+SAE-CCMP][ESS]\tK\\xc3\\xbcche \\\"1\\\"\n\
            02:00:00:00:02:00\t2412\t-30\t[WPA2-SAE-CCMP][SAE-H2E][ESS]\tnew\n\
            02:00:00:00:03:00\t2412\t-30\t[WPA2-EAP-CCMP][ESS]\twork\\x\n\
            02:00:00:00:04:00\t2412\t-30\t[ESS]\t\\\n\
            02:00:00:00:05:00\t2412";
        let wanted = [
            ("Küche \"1\"", Security::Wpa2),
            ("new", Security::Wpa3Only),
            ("work", Security::Unsupported),
            ("", Security::Open),
        ];
        assert_eq!(
            networks(reply),
            wanted.map(|(ssid, security)| Network {
                ssid: ssid.into(),
                security
            })
        );
    }

    #[test]
    fn events_tell_a_wrong_key_from_other_rejections() {
        let disabled = |ssid: &str, reason: &str| {
            format!(
                "<3>CTRL-EVENT-SSID-TEMP-DISABLED id=0 ssid=\"{ssid}\" auth_failures=1 duration=10 reason={reason}"
            )
        };
        let sae = |step: u8| {
            format!(
                "<3>CTRL-EVENT-AUTH-REJECT 02:00:00:00:01:00 auth_type=3 auth_transaction={step} status_code=15"
            )
        };
        for (event, wanted) in [
            (disabled("home", "WRONG_KEY"), Some(Rejection::WrongKey)),
            (
                disabled(" reason=WRONG_KEY", "CONN_FAILED"),
                Some(Rejection::Unexplained),
            ),
            (sae(2), Some(Rejection::WrongKey)),
            (sae(1), None),
            ("<3>CTRL-EVENT-SCAN-STARTED ".to_owned(), None),
        ] {
            assert_eq!(rejection(&event), wanted, "{event}");
        }
    }
}
