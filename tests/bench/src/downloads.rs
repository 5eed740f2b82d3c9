//! Large images from a registry on the LAN: `docker pull` beside `ctr images pull`, into the same containerd.

use anyhow::Result;
use flate2::{Compression, write::GzEncoder};
use lab::ask::{docker, words};
use lab::images::{Layer, blob};
use lab::{Board, Lab, REGISTRY, Stopwatch};
use rand::{Rng as _, RngExt as _, rngs::SmallRng};
use ring::digest::{Context, SHA256};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};

use crate::measure::{cost, noise};

pub const COLUMNS: [&str; 3] = ["Bramble", "ctr", "ctr, then sync"];
const SOCKET: &str = "/run/bramble/containerd/containerd.sock";
/// The bytes of each image's files.
const SIZE: usize = 900_000_000;

/// An image of [`SIZE`] bytes.
struct Shape {
    row: &'static str,
    layers: usize,
    /// The bytes of each file.
    file: usize,
    /// True for files that shrink about as programs do.
    shrinks: bool,
    compression: &'static str,
}

const SHAPES: [Shape; 3] = [
    Shape {
        row: "one layer that does not shrink",
        layers: 1,
        file: 3_000_000,
        shrinks: false,
        compression: "gzip",
    },
    Shape {
        row: "20 layers, 30,000 files, gzip",
        layers: 20,
        file: 30_000,
        shrinks: true,
        compression: "gzip",
    },
    Shape {
        row: "the same with zstd",
        layers: 20,
        file: 30_000,
        shrinks: true,
        compression: "zstd",
    },
];

pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let board = lab.board(1);
    for (number, shape) in SHAPES.iter().enumerate() {
        println!("packing an image: {}", shape.row);
        let layers = (0..shape.layers)
            .map(|at| layer(shape, at))
            .collect::<Result<Vec<_>>>()?;
        let size: u64 = layers.iter().map(|layer| layer.size).sum();
        let row = format!("{}, {} MB to fetch", shape.row, size / 1_000_000);
        lab.add_image_of(&format!("library/large-{number}"), layers)?;
        let (name, full) = (
            format!("large-{number}:1"),
            format!("{REGISTRY}/library/large-{number}:1"),
        );
        for _ in 0..rounds {
            let (since, before) = begin(board)?;
            docker(board, &format!("pull --quiet {name}"))?;
            tell(0, &row, cost(since.seconds(), board.cpu_seconds()? - before));
            docker(board, &format!("rmi {name}"))?;

            let (since, before) = begin(board)?;
            ctr(board, &format!("images pull --plain-http {full}"))?;
            tell(1, &row, cost(since.seconds(), board.cpu_seconds()? - before));
            nix::unistd::sync();
            tell(2, &row, format!("{:.2} s", since.seconds()));
            ctr(board, &format!("images rm {full}"))?;
        }
    }
    Ok(())
}

/// Has containerd collect the last image, and the disk take all that is written. Returns the time and the board's processor seconds.
fn begin(board: &Board) -> Result<(Stopwatch, f64)> {
    ctr(board, "leases create --id bench")?;
    ctr(board, "leases delete --sync bench")?;
    nix::unistd::sync();
    Ok((Stopwatch::now(), board.cpu_seconds()?))
}

fn ctr(board: &Board, command: &str) -> Result<String> {
    board
        .sh(&words(&format!(
            "ctr --address {SOCKET} --namespace bench {command}"
        )))
        .ok()
}

/// Makes a layer's blob.
fn layer(shape: &Shape, number: usize) -> Result<Layer> {
    let draft = blob("draft");
    let mut packed = Hashed::new(BufWriter::new(File::create(&draft)?));
    let diff_id = match shape.compression {
        "zstd" => pack(shape, number, zstd::Encoder::new(&mut packed, 3)?.auto_finish())?,
        _ => pack(
            shape,
            number,
            GzEncoder::new(&mut packed, Compression::new(shape.shrinks.into())),
        )?,
    };
    let digest = packed.finish()?;
    let size = fs::metadata(&draft)?.len();
    fs::rename(draft, blob(&digest))?;
    Ok(Layer {
        digest,
        diff_id,
        size,
        compression: shape.compression,
    })
}

/// Writes a layer's archive, with a hundred files in each folder. Returns its digest.
fn pack(shape: &Shape, layer: usize, out: impl Write) -> Result<String> {
    let mut archive = tar::Builder::new(Hashed::new(out));
    let mut add = |path: &str, kind, content: &[u8]| {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(0o755);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path, content)
    };
    let mut rng: SmallRng = rand::make_rng();
    for number in 0..SIZE / shape.layers / shape.file {
        let folder = format!("files-{layer}-{}", number / 100);
        if number % 100 == 0 {
            add(&folder, tar::EntryType::Directory, &[])?;
        }
        let content = if shape.shrinks {
            text(shape.file, &mut rng)
        } else {
            noise(shape.file)
        };
        add(&format!("{folder}/{number}"), tar::EntryType::Regular, &content)?;
    }
    Ok(archive.into_inner()?.finish()?)
}

/// Random words of a small vocabulary.
fn text(length: usize, rng: &mut SmallRng) -> Vec<u8> {
    let (mut vocabulary, mut text) = ([0; 4096], Vec::with_capacity(length + 16));
    rng.fill_bytes(&mut vocabulary);
    while text.len() < length {
        let (word, letters) = (rng.random_range(..256_usize), rng.random_range(6..=16));
        text.extend_from_slice(&vocabulary[word * 16..][..letters]);
    }
    text.truncate(length);
    text
}

/// A writer with the digest of what it has passed on.
struct Hashed<W>(W, Context);

impl<W: Write> Hashed<W> {
    fn new(out: W) -> Self {
        Self(out, Context::new(&SHA256))
    }

    fn finish(mut self) -> io::Result<String> {
        self.0
            .flush()
            .map(|()| registry::digest::text_of(&self.1.finish()))
    }
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .write(bytes)
            .inspect(|count| self.1.update(&bytes[..*count]))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
