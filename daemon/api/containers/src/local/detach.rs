//! Keys that take a client off a container's terminal and leave the container running: Ctrl-P Ctrl-Q, unless it names others.

use crate::Error;
use bytes::{Bytes, BytesMut};
use exec::local::Session;
use futures::StreamExt as _;
use tokio::sync::{mpsc, oneshot};

/// Pieces of input that may wait.
const QUEUE: usize = 16;
/// Ctrl-P, Ctrl-Q.
const USUAL: [u8; 2] = [16, 17];

/// A sequence of keys, and how much of it came last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetachKeys {
    keys: Vec<u8>,
    came: usize,
}

impl DetachKeys {
    /// Reads `ctrl-p,ctrl-q` or `a,b`; the usual ones if nothing is said.
    ///
    /// # Errors
    /// 400 for what is no key.
    pub fn read(text: &str) -> Result<Self, Error> {
        let keys = match text {
            "" => USUAL.to_vec(),
            _ => {
                let keys: Option<Vec<u8>> = text.split(',').map(key).collect();
                keys.ok_or_else(|| Error::Invalid(format!("Invalid detach keys ({text}) provided")))?
            }
        };
        Ok(Self { keys, came: 0 })
    }

    /// The part of a piece that goes on to the terminal; none once the keys were pressed. The beginning of the sequence is held back until it is
    /// known to be something else.
    fn pass(&mut self, piece: &Bytes) -> Option<Bytes> {
        let mut passed = BytesMut::with_capacity(piece.len() + self.came);
        for byte in piece {
            if self.keys[self.came] == *byte {
                self.came += 1;
                if self.came == self.keys.len() {
                    return None;
                }
                continue;
            }
            passed.extend_from_slice(&self.keys[..self.came]);
            self.came = usize::from(self.keys[0] == *byte);
            if self.came == 0 {
                passed.extend_from_slice(&[*byte]);
            }
        }
        Some(passed.freeze())
    }
}

/// `a`, or `ctrl-a`.
fn key(text: &str) -> Option<u8> {
    let control = text.strip_prefix("ctrl-");
    let [byte] = control.unwrap_or(text).as_bytes() else {
        return None;
    };
    match (control, byte) {
        (None, byte) => Some(*byte),
        (Some(_), b'a'..=b'z') => Some(byte - b'a' + 1),
        (Some(_), b'@') => Some(0),
        (Some(_), b'['..=b'_') => Some(byte - b'[' + 27),
        _ => None,
    }
}

/// The same session, which ends when the keys are pressed; `left` is done then.
pub(super) fn detachable(
    session: Session,
    mut keys: DetachKeys,
    left: impl FnOnce() + Send + 'static,
) -> Session {
    let Some(input) = session.input else {
        return session;
    };
    let (outer, mut written) = mpsc::channel(QUEUE);
    let (mut detached, pressed) = oneshot::channel::<()>();
    tokio::spawn(async move {
        while let Some(piece) = written.recv().await {
            let Some(piece) = keys.pass(&piece) else {
                left();
                let _ = detached.send(());
                return;
            };
            if !piece.is_empty() && input.send(piece).await.is_err() {
                break;
            }
        }
        // The end of the input is not the end of the session.
        drop(input);
        detached.closed().await;
    });
    let output = session.output.take_until(pressed);
    Session {
        input: Some(outer),
        output: Box::pin(output),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pass(keys: &mut DetachKeys, piece: &'static [u8]) -> Option<Vec<u8>> {
        keys.pass(&Bytes::from_static(piece)).map(|piece| piece.to_vec())
    }

    #[test]
    fn keys_are_read_in_dockers_form() {
        for (text, keys) in [
            ("", &[16, 17][..]),
            ("ctrl-p", &[16]),
            ("a,ctrl-@,ctrl-[,ctrl-_,b", &[b'a', 0, 27, 31, b'b']),
        ] {
            assert_eq!(DetachKeys::read(text).unwrap().keys, keys, "{text}");
        }
        for text in ["ctrl-", "ctrl-P", "ab", "a,,b", "ctrl-1"] {
            assert!(DetachKeys::read(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_the_whole_sequence_takes_a_client_off() {
        let mut keys = DetachKeys::read("").unwrap();
        assert_eq!(pass(&mut keys, b"ls\x10"), Some(b"ls".to_vec()));
        assert_eq!(pass(&mut keys, b"x"), Some(b"\x10x".to_vec()));
        assert_eq!(pass(&mut keys, b"\x10\x10"), Some(b"\x10".to_vec()));
        assert_eq!(pass(&mut keys, b"\x11"), None);
    }

    #[tokio::test]
    async fn detach_keys_end_the_session_and_not_the_process() {
        let (input, mut terminal) = mpsc::channel(4);
        let session = Session {
            input: Some(input),
            output: Box::pin(futures::stream::pending()),
        };
        let (detached, left) = oneshot::channel();
        let session = detachable(session, DetachKeys::read("").unwrap(), || {
            detached.send(()).unwrap()
        });
        let client = session.input.unwrap();
        client.send(Bytes::from_static(b"ls")).await.unwrap();
        assert_eq!(terminal.recv().await.unwrap(), "ls");
        client.send(Bytes::from_static(b"\x10\x11")).await.unwrap();
        assert_eq!(session.output.count().await, 0);
        left.await.unwrap();
    }
}
