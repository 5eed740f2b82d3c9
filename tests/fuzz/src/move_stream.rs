//! The stream in which another board sends a volume that moves.
//!
//! Few mutations of a real stream get past the lengths of its frames. So the input has a frame on each line: the kind, a space and the
//! body. `@` stands for the absolute path of a folder beside the volume. A line of an unknown kind goes into the stream as it is.

use crate::sandbox::{Sandbox, contents};
use backup::Report;
use backup::copy::{Known, receive, send};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// The kinds of frames, in the order of their numbers.
const KINDS: [&str; 10] = [
    "total", "path", "entry", "link", "data", "same", "zeros", "end", "done", "failed",
];

/// Checks the frames of a stream.
pub fn check(bytes: &[u8]) -> bool {
    // The same bytes as the receiver's list of files, which goes the other way.
    if let Ok(known) = Known::from_bytes(bytes) {
        assert!(known.to_bytes().len() <= bytes.len());
    }
    let sandbox = Sandbox::new();
    let stream = stream(bytes, &sandbox.beside());
    if !sandbox.contains_all_paths_in(&stream) {
        return false;
    }
    let (volume, mut known, mut rest) = (sandbox.volume("volume"), Known::default(), &stream[..]);
    let is_whole = receive(&volume, &mut known, &mut rest, &Report::default()).is_ok();
    sandbox.assert_untouched();
    assert!(
        known.to_bytes().len() <= stream.len(),
        "the list of files outgrows the stream"
    );
    if is_whole {
        let length = stream.len() - rest.len();
        let cut = bytes.iter().map(|byte| usize::from(*byte)).sum::<usize>() % length;
        let received = receive(
            &sandbox.volume("cut"),
            &mut Known::default(),
            &mut &stream[..cut],
            &Report::default(),
        );
        assert!(
            received.is_err(),
            "{cut} of {length} bytes count as the whole stream"
        );
        can_be_sent_on(&volume, &sandbox.volume("copy"));
        sandbox.assert_untouched();
    }
    is_whole
}

fn can_be_sent_on(volume: &Path, copy: &Path) {
    let Some(original) = contents(&volume.join("_data")) else {
        return;
    };
    let mut stream = Vec::new();
    send(volume, &["_data".to_owned()], &Known::default(), &mut stream).expect("a readable volume is sent");
    receive(copy, &mut Known::default(), &mut &stream[..], &Report::default())
        .expect("a real stream is received");
    assert_eq!(contents(&copy.join("_data")), Some(original));
}

fn stream(lines: &[u8], beside: &Path) -> Vec<u8> {
    let mut stream = Vec::new();
    for line in lines.split(|byte| *byte == b'\n') {
        let mut parts = line.splitn(2, |byte| *byte == b' ');
        let (word, text) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let Some((number, kind)) = (0..).zip(KINDS).find(|(_, kind)| kind.as_bytes() == word) else {
            stream.extend(line);
            continue;
        };
        let body = match kind {
            "total" | "end" => match String::from_utf8_lossy(text).parse::<u64>() {
                Ok(value) => value.to_le_bytes().to_vec(),
                Err(_) => text.to_vec(),
            },
            // A hash comes first, which the receiver only stores.
            "data" | "same" | "zeros" => [&[1; 8][..], text].concat(),
            _ => text
                .split(|byte| *byte == b'@')
                .collect::<Vec<_>>()
                .join(beside.as_os_str().as_bytes()),
        };
        stream.push(number);
        stream.extend(u32::try_from(body.len()).unwrap_or(u32::MAX).to_le_bytes());
        stream.extend(body);
    }
    stream
}
