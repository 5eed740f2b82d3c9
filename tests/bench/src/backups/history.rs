//! Writes years of nights into a repository, in restic's format. Real backups would take an hour for that.

use aes256ctr_poly1305aes::aead::Aead as _;
use aes256ctr_poly1305aes::{Aes256CtrPoly1305Aes, Key, Nonce};
use anyhow::{Context as _, Result, anyhow};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;
use lab::Repository;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;

use crate::measure::noise;

const NONCE_LENGTH: usize = 16;
/// The kinds of blobs, at the places of their numbers in a pack's header.
const KINDS: [&str; 2] = ["data", "tree"];

pub struct History {
    folder: PathBuf,
    cipher: Aes256CtrPoly1305Aes,
    /// The blobs of the current job, by their kinds.
    blobs: [Vec<Vec<u8>>; 2],
}

fn hash(content: &[u8]) -> String {
    let hash = digest(&SHA256, content);
    hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

impl History {
    pub fn open(repository: &Repository) -> Result<Self> {
        let master: Value = serde_json::from_str(&repository.restic(&["cat", "masterkey"])?)?;
        let mut key = Vec::new();
        for part in [&master["encrypt"], &master["mac"]["k"], &master["mac"]["r"]] {
            key.extend(
                BASE64_STANDARD.decode(part.as_str().context("a part of the master key is missing")?)?,
            );
        }
        let key = Key::from_exact_iter(key).context("the master key has the wrong length")?;

        Ok(Self {
            folder: repository.folder().to_owned(),
            cipher: Aes256CtrPoly1305Aes::new(&key),
            blobs: Default::default(),
        })
    }

    /// Adds a file of one blob, and returns its node.
    pub fn file(&mut self, name: &str, content: Vec<u8>) -> Value {
        let node = json!({ "name": name, "type": "file", "mode": 0o644, "size": content.len(), "content": [hash(&content)] });
        self.blobs[0].push(content);
        node
    }

    /// Adds a folder with nodes that are sorted by name, and returns its node.
    pub fn folder(&mut self, name: &str, nodes: &[Value]) -> Value {
        let tree = format!("{}\n", json!({ "nodes": nodes })).into_bytes();
        let node =
            json!({ "name": name, "type": "dir", "mode": 0o20_000_000_755_u32, "subtree": hash(&tree) });
        self.blobs[1].push(tree);
        node
    }

    /// Writes a snapshot that has these nodes at `path`.
    pub fn snapshot(
        &mut self,
        path: &str,
        mut nodes: Vec<Value>,
        time: Timestamp,
        tags: &[String],
    ) -> Result<()> {
        for name in path.rsplit('/') {
            nodes = vec![self.folder(name, &nodes)];
        }

        let snapshot = json!({
            "time": time, "tree": nodes[0]["subtree"], "paths": [path], "hostname": "board-1", "tags": tags,
            "summary": { "command": "bramble backup" },
        });
        self.write("snapshots", &self.seal(snapshot.to_string().as_bytes())?)
            .map(drop)
    }

    /// Ends a job as a real one does: with a pack for each kind of blob, and an index file.
    pub fn end_job(&mut self) -> Result<()> {
        let mut packs = Vec::new();
        for (kind, blobs) in (0_u8..).zip(std::mem::take(&mut self.blobs)) {
            let (mut pack, mut header, mut entries) = (Vec::new(), Vec::new(), Vec::new());
            for blob in blobs {
                let sealed = self.seal(&blob)?;
                entries.push(json!({ "id": hash(&blob), "type": KINDS[usize::from(kind)], "offset": pack.len(), "length": sealed.len() }));
                header.push(kind);
                header.extend(u32::try_from(sealed.len())?.to_le_bytes());
                header.extend(digest(&SHA256, &blob).as_ref());
                pack.extend(sealed);
            }

            let header = self.seal(&header)?;
            pack.extend(&header);
            pack.extend(u32::try_from(header.len())?.to_le_bytes());
            packs.push(json!({ "id": self.write("data", &pack)?, "blobs": entries }));
        }

        self.write(
            "index",
            &self.seal(json!({ "packs": packs }).to_string().as_bytes())?,
        )
        .map(drop)
    }

    fn seal(&self, plain: &[u8]) -> Result<Vec<u8>> {
        let nonce = noise(NONCE_LENGTH);
        let sealed = self.cipher.encrypt(Nonce::from_slice(&nonce), plain);
        Ok([nonce, sealed.map_err(|_| anyhow!("encrypting a file failed"))?].concat())
    }

    /// Writes a file under its hash, which is returned.
    fn write(&self, kind: &str, content: &[u8]) -> Result<String> {
        let id = hash(content);
        let folder = self
            .folder
            .join(kind)
            .join(if kind == "data" { &id[..2] } else { "" });
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(&id), content)?;
        Ok(id)
    }
}
