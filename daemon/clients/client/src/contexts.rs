//! Docker's contexts: those that the docker command keeps, and the files of `bramble context create`.

use anyhow::{Context as _, bail};
use ring::digest::{SHA256, digest};
use serde_json::Value;
use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

/// Largest file of a context, in bytes.
const MAX_FILE: u64 = 64 << 10;
/// The most files in the archive of a context.
const MAX_ENTRIES: usize = 32;

/// Certificates and key for TCP, PEM each.
#[derive(Default)]
pub(crate) struct TlsFiles {
    pub root: Vec<u8>,
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
}

impl TlsFiles {
    pub fn read(folder: &Path) -> anyhow::Result<Self> {
        let read = |name: &str| {
            let path = folder.join(name);
            std::fs::read(&path).with_context(|| format!("reading {}", path.display()))
        };
        Ok(Self {
            root: read("ca.pem")?,
            certificate: read("cert.pem")?,
            key: read("key.pem")?,
        })
    }
}

/// An address of the Engine API, with its certificates if it has any.
pub(crate) struct Context {
    pub host: String,
    pub tls: Option<TlsFiles>,
}

impl Context {
    /// The context of this name in the docker command's folder, or else in the file of this path.
    pub fn find(name: &Path, docker_config: &Path) -> anyhow::Result<Self> {
        if let Some(stored) = Self::stored(name, docker_config)? {
            return Ok(stored);
        }
        if !name.exists() {
            bail!(
                "{} is neither a Docker context (see docker context ls) nor a file of bramble context create",
                name.display()
            );
        }
        Self::unpack(name).with_context(|| format!("reading {}", name.display()))
    }

    fn stored(name: &Path, docker_config: &Path) -> anyhow::Result<Option<Self>> {
        let id = folder_name(name);
        let meta = docker_config.join("contexts/meta").join(&id).join("meta.json");
        let Some(described) = read_json(&meta)? else {
            return Ok(None);
        };
        let host = host_in(&described).with_context(|| format!("{} names no host", meta.display()))?;

        let folder = docker_config.join("contexts/tls").join(&id).join("docker");
        let tls = folder.is_dir().then(|| TlsFiles::read(&folder)).transpose()?;
        Ok(Some(Self { host, tls }))
    }

    fn unpack(file: &Path) -> anyhow::Result<Self> {
        const INVALID: &str = "not a file written by bramble context create, or damaged: download a new certificate from the web page";
        let (mut host, mut tls) = (None, TlsFiles::default());
        let mut archive = tar::Archive::new(std::fs::File::open(file)?);
        for entry in archive.entries()?.take(MAX_ENTRIES) {
            // The library's error would quote the file's bytes.
            let entry = entry.ok().context(INVALID)?;
            let path = entry.path_bytes().into_owned();
            let mut text = Vec::new();
            entry.take(MAX_FILE).read_to_end(&mut text)?;
            match path.as_slice() {
                b"meta.json" => host = host_in(&serde_json::from_slice(&text)?),
                b"tls/docker/ca.pem" => tls.root = text,
                b"tls/docker/cert.pem" => tls.certificate = text,
                b"tls/docker/key.pem" => tls.key = text,
                _ => {}
            }
        }
        Ok(Self {
            host: host.context(INVALID)?,
            tls: (!tls.key.is_empty()).then_some(tls),
        })
    }
}

/// The name that `docker context use` has chosen.
pub(crate) fn current(docker_config: &Path) -> anyhow::Result<Option<PathBuf>> {
    let config = read_json(&docker_config.join("config.json"))?.unwrap_or_default();
    let name = config["currentContext"].as_str().filter(|name| !name.is_empty());
    Ok(name.map(PathBuf::from))
}

/// The docker command names a context's folders by the SHA-256 of the context's name.
pub(crate) fn folder_name(name: &Path) -> String {
    let hash = digest(&SHA256, name.as_os_str().as_encoded_bytes());
    hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn host_in(meta: &Value) -> Option<String> {
    meta["Endpoints"]["docker"]["Host"].as_str().map(str::to_owned)
}

/// None if the file is missing or empty.
fn read_json(file: &Path) -> anyhow::Result<Option<Value>> {
    let reading = || format!("reading {}", file.display());
    let bytes = match std::fs::read(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(reading)?,
    };
    // Windows' editors write a byte order mark.
    let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes).trim_ascii();
    if text.is_empty() {
        return Ok(None);
    }
    serde_json::from_slice(text).map(Some).with_context(reading)
}
