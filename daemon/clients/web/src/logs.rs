//! Logs as text: the Engine API sends them in frames, each with a head of 8 bytes.

use bytes::{Buf as _, Bytes, BytesMut};

/// The media type of a terminal's output, which has no frames.
pub(crate) const RAW: &str = "application/vnd.docker.raw-stream";
/// The length of a frame's head: the stream, three zeros, and the length of what follows.
const HEAD: usize = 8;

/// Takes frames off a stream that comes in pieces.
#[derive(Default)]
pub(crate) struct Frames {
    head: BytesMut,
    /// The rest of the frame that was begun, in bytes.
    left: usize,
}

impl Frames {
    /// The text in the next piece.
    pub fn text(&mut self, mut piece: Bytes) -> Bytes {
        let mut text = BytesMut::with_capacity(piece.len());
        while piece.has_remaining() {
            if self.left == 0 {
                let missing = (HEAD - self.head.len()).min(piece.len());
                self.head.extend_from_slice(&piece.split_to(missing));
                if self.head.len() == HEAD {
                    self.head.advance(4);
                    self.left = usize::try_from(self.head.get_u32()).unwrap_or(usize::MAX);
                    self.head.clear();
                }
            } else {
                let part = piece.split_to(self.left.min(piece.len()));
                self.left -= part.len();
                text.extend_from_slice(&part);
            }
        }
        text.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_go_wherever_the_stream_is_cut() {
        let stream = b"\x01\0\0\0\0\0\0\x03one\x02\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\x04 two";
        for size in 1..stream.len() {
            let mut frames = Frames::default();
            let text: Vec<u8> = stream
                .chunks(size)
                .flat_map(|piece| frames.text(Bytes::copy_from_slice(piece)))
                .collect();
            assert_eq!(text, b"one two", "{size}");
        }
    }
}
