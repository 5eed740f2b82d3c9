//! Streams of a board that tries to reach what is beside the volume.

use super::frames::{self, Content, Entry, Kind};
use super::{Known, receive};
use crate::Report;
use rustic_core::repofile::{Metadata, Node, NodeType};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

/// The frames of an entry. A file gets the content `new`, and a hard link the path `first`.
fn entry(path: &str, kind: NodeType, content: Content, first: &str) -> Vec<u8> {
    let meta = Metadata {
        mode: Some(0o777),
        ..Metadata::default()
    };
    let entry = Entry {
        node: Node::new_node("name".as_ref(), kind, meta),
        key: 0,
        stamp: 0,
        content,
    };
    let mut stream = Vec::new();
    let mut add = |kind, body: &[&[u8]]| frames::write(&mut stream, kind, body).unwrap();
    add(Kind::Path, &[path.as_bytes()]);
    add(Kind::Entry, &[&serde_json::to_vec(&entry).unwrap()]);
    match content {
        Content::Link => add(Kind::Link, &[first.as_bytes()]),
        Content::New | Content::Changed => {
            add(Kind::Data, &[&[0; 8], b"new"]);
            add(Kind::End, &[&3_u64.to_le_bytes()]);
        }
        Content::None | Content::Unchanged => {}
    }
    stream
}

fn symlink(path: &str, to: &Path) -> Vec<u8> {
    entry(path, NodeType::from_link(to), Content::None, "")
}

fn file(path: &str, content: Content) -> Vec<u8> {
    entry(path, NodeType::File, content, "")
}

fn folder(path: &str) -> Vec<u8> {
    entry(path, NodeType::Dir, Content::None, "")
}

fn hard_link(path: &str, first: &str) -> Vec<u8> {
    entry(path, NodeType::File, Content::Link, first)
}

#[test]
fn no_entry_of_a_stream_reaches_what_is_beside_the_volume() {
    let top = tempfile::tempdir().unwrap();
    let beside = top.path().join("beside");
    let kept = beside.join("kept");
    fs::create_dir(&beside).unwrap();
    fs::write(&kept, "kept").unwrap();
    for path in [&beside, &kept] {
        fs::set_permissions(path, fs::Permissions::from_mode(0o700)).unwrap();
    }
    let (out, up) = (symlink("out", &beside), symlink("out", Path::new("../beside")));
    let pipe = entry("pipe", NodeType::Fifo, Content::None, "");
    let cases = [
        (
            "a file below a link",
            vec![out.clone(), file("out/new", Content::New)],
        ),
        (
            "a file below a relative link",
            vec![up, file("out/kept", Content::New)],
        ),
        ("a folder below a link", vec![out.clone(), folder("out/new")]),
        (
            "a link below a link",
            vec![out.clone(), symlink("out/kept", &beside)],
        ),
        (
            "a change of a link",
            vec![symlink("out", &kept), file("out", Content::Changed)],
        ),
        (
            "a change of a pipe or device",
            vec![pipe, file("pipe", Content::Changed)],
        ),
        (
            "a hard link through a link",
            vec![out.clone(), hard_link("in", "out/kept")],
        ),
        (
            "a hard link to a link",
            vec![symlink("out", &kept), hard_link("in", "out")],
        ),
        ("a hard link upwards", vec![hard_link("in", "../beside/kept")]),
        ("a link in a folder's place", vec![folder("out"), out.clone()]),
        (
            "a link in a parent's place",
            vec![folder("out"), folder("out/kept"), out],
        ),
    ];
    for (number, (case, entries)) in cases.into_iter().enumerate() {
        let volume = top.path().join(number.to_string());
        fs::create_dir(&volume).unwrap();
        let mut stream = entries.concat();
        frames::write(&mut stream, Kind::Done, &[]).unwrap();
        let received = receive(
            &volume,
            &mut Known::default(),
            &mut &stream[..],
            &Report::default(),
        );
        assert_eq!(fs::read_dir(&beside).unwrap().count(), 1, "{case}");
        assert_eq!(fs::read_to_string(&kept).unwrap(), "kept", "{case}");
        let facts = [&beside, &kept].map(|path| fs::metadata(path).unwrap());
        assert_eq!(
            facts.each_ref().map(|facts| facts.mode() & 0o777),
            [0o700; 2],
            "{case}"
        );
        assert_eq!(facts[1].nlink(), 1, "{case}");
        assert!(received.is_err(), "{case}");
    }
}
