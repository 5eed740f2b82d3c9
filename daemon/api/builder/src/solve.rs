//! Requests to build (`Control/Solve`). Docker's engine has an exporter `moby`, which puts a result among its images. BuildKit by itself has
//! none, so it is asked to write the result to the client's session instead, where this board takes it. Pure.

use crate::message::{Field, fields, put};
use crate::proto::{Entry, Exporter, SolveResponse};
use bytes::{Bytes, BytesMut};
use prost::Message as _;
use std::collections::BTreeMap;
use tonic::Status;

/// Fields of the request, and of the answer.
const SESSION: u64 = 5;
const OPTIONS: u64 = 7;
const EXPORTERS: u64 = 13;
/// The session of a client that checks where images and files come from: `--policy`, or a `Dockerfile.rego` beside the Dockerfile.
const POLICY_SESSION: u64 = 15;
/// The exporter and its attributes in requests of older clients, which can name only one.
const OLD_EXPORTER: u64 = 3;
const OLD_ATTRS: u64 = 4;
const RESPONSE: u64 = 1;

/// The exporter of Docker's engine.
const MOBY: &str = "moby";
/// Attributes of it that mean nothing to the exporter that takes its place.
const NOT_PASSED: [&str; 9] = [
    "name",
    "push",
    "push-by-digest",
    "registry.insecure",
    "unpack",
    "store",
    "dangling-name-prefix",
    "name-canonical",
    "prefer-image-digest",
];

/// The digest of what was exported, in the answer.
const DIGEST: &str = "containerimage.digest";
/// The image's id there.
const CONFIG_DIGEST: &str = "containerimage.config.digest";
/// Its names there.
const NAMES: &str = "image.name";

/// An image that is to be among the cluster's images.
#[derive(Debug, PartialEq, Eq)]
pub struct Kept {
    /// Its names.
    pub names: Vec<String>,
    /// The session of its client.
    pub session: String,
    /// True if it goes to a registry too.
    pub is_pushed: bool,
}

/// The session of a request's client; empty if it has none.
///
/// # Errors
/// If the request can't be read.
pub fn session(request: &Bytes) -> Result<String, Status> {
    Ok(session_in(&fields(request)?))
}

/// True if the client checks where the build gets its images and files from.
pub fn has_policy(request: &Bytes) -> bool {
    let mut fields = fields(request).unwrap_or_default().into_iter();
    fields.any(|field| field.number == POLICY_SESSION && !field.content.is_empty())
}

fn session_in(fields: &[Field]) -> String {
    let session = fields.iter().rfind(|field| field.number == SESSION);
    session.map_or_else(String::new, |field| {
        String::from_utf8_lossy(&field.content).into_owned()
    })
}

/// Changes a request so that BuildKit by itself can do it; and the image that is to be kept, if it asks for that.
///
/// # Errors
/// If the request is malformed, asks for mutually exclusive results, or has an invalid image name.
pub fn redirect(request: &Bytes) -> Result<(Bytes, Option<Kept>), Status> {
    let fields = fields(request)?;
    let of = |number: u64| fields.iter().filter(move |field| field.number == number);
    let exporters = of(EXPORTERS).map(|field| read::<Exporter>(&field.content));
    let mut exporters = exporters.collect::<Result<Vec<Exporter>, Status>>()?;
    if exporters.is_empty()
        && let Some(old) = of(OLD_EXPORTER).last().filter(|field| !field.content.is_empty())
    {
        let attrs = of(OLD_ATTRS).map(|field| read::<Entry>(&field.content));
        let attrs = attrs.map(|entry| entry.map(|entry| (entry.key, entry.value)));
        exporters.push(Exporter {
            r#type: String::from_utf8_lossy(&old.content).into_owned(),
            attrs: attrs.collect::<Result<_, Status>>()?,
        });
    }
    let Some(at) = exporters.iter().position(|exporter| exporter.r#type == MOBY) else {
        return Ok((request.clone(), None));
    };
    let is_off = |exporter: &Exporter| exporter.attrs.get("tar").is_some_and(|tar| tar == "false");
    if exporters.iter().any(is_off) {
        return Err(Status::invalid_argument(
            "an image can't be both stored and exported to a folder: omit tar=false, or build twice",
        ));
    }
    let is_pushed = exporters.iter().any(pushes);
    let options = of(OPTIONS).filter_map(|field| Entry::decode(field.content.clone()).ok());
    let mut platforms = options.filter(|option| option.key == "platform");
    if !is_pushed && platforms.any(|platforms| platforms.value.contains(',')) {
        return Err(Status::invalid_argument(
            "boards store only one platform per image name: build one platform at a time, or push all platforms (--push)",
        ));
    }
    let names = names(&exporters);
    for name in &names {
        images::parse_tag(name).map_err(|error| Status::invalid_argument(error.to_string()))?;
    }
    let kept = Kept {
        names,
        session: session_in(&fields),
        is_pushed,
    };
    replace(&mut exporters, at, is_pushed);
    let mut changed = BytesMut::new();
    for field in &fields {
        if ![EXPORTERS, OLD_EXPORTER, OLD_ATTRS].contains(&field.number) {
            changed.extend_from_slice(&field.whole);
        }
    }
    for exporter in exporters {
        put(&mut changed, EXPORTERS, &exporter.encode_to_vec());
    }
    Ok((changed.freeze(), Some(kept)))
}

/// The names of the images that BuildKit may push.
///
/// # Errors
/// If the request can't be read.
pub fn exported_names(request: &Bytes) -> Result<Vec<String>, Status> {
    let mut names = Vec::new();
    for field in fields(request)?.iter().filter(|field| field.number == EXPORTERS) {
        let exporter = read::<Exporter>(&field.content)?;
        if let Some(all) = exporter.attrs.get("name").filter(|_| exporter.r#type == "image") {
            names.extend(all.split(',').map(str::to_owned));
        }
    }
    Ok(names)
}

/// Says that an image is pushed to an insecure registry, if that is so for all its names.
///
/// # Errors
/// If the request can't be read.
pub fn push_insecurely(request: &Bytes, is_so: impl Fn(&str) -> bool) -> Result<Bytes, Status> {
    let mut changed = BytesMut::new();
    for field in fields(request)? {
        let mut exporter = match field.number {
            EXPORTERS => read::<Exporter>(&field.content)?,
            _ => Exporter::default(),
        };
        let names = exporter.attrs.get("name").map_or("", String::as_str);
        if exporter.r#type == "image" && names.split(',').all(&is_so) {
            let attr = exporter.attrs.entry("registry.insecure".to_owned());
            attr.or_insert_with(|| "true".to_owned());
            put(&mut changed, EXPORTERS, &exporter.encode_to_vec());
        } else {
            changed.extend_from_slice(&field.whole);
        }
    }
    Ok(changed.freeze())
}

/// Puts exporters that BuildKit has in the place of the engine's, of which this is the first.
fn replace(exporters: &mut Vec<Exporter>, first: usize, is_pushed: bool) {
    let moby = exporters[first].clone();
    exporters[first] = to_session(moby.attrs.clone(), is_pushed);
    // `--load --push` requests the image twice. Neither exporter is removed, as BuildKit and the client identify them by position.
    for other in exporters.iter_mut().filter(|exporter| exporter.r#type == MOBY) {
        if !pushes(other) {
            other.attrs.remove("name");
        }
        other.r#type = "image".to_owned();
    }
    if pushes(&moby) {
        exporters.push(Exporter {
            r#type: "image".to_owned(),
            attrs: moby.attrs,
        });
    }
}

/// True if an image for the engine goes to a registry too.
fn pushes(exporter: &Exporter) -> bool {
    exporter.r#type == MOBY && exporter.attrs.get("push").is_some_and(|push| is_true(push))
}

/// The names of the image for the engine.
fn names(exporters: &[Exporter]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    for exporter in exporters.iter().filter(|exporter| exporter.r#type == MOBY) {
        let all = exporter.attrs.get("name").map_or("", String::as_str).split(',');
        for name in all.filter(|name| !name.is_empty()) {
            if !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
    }
    names
}

/// The exporter that writes to the client's session, part by part.
fn to_session(mut attrs: BTreeMap<String, String>, is_pushed: bool) -> Exporter {
    attrs.retain(|name, _| !NOT_PASSED.contains(&name.as_str()));
    attrs.insert("tar".to_owned(), "false".to_owned());
    if !is_pushed {
        // Layers are kept unpacked: to pack them first would only take time.
        let compression = attrs.entry("compression".to_owned());
        compression.or_insert_with(|| "uncompressed".to_owned());
    }
    Exporter {
        r#type: "oci".to_owned(),
        attrs,
    }
}

/// The digest of what was built, in the answer to such a request.
///
/// # Errors
/// If the response has no digest.
pub fn built(answer: &Bytes) -> Result<String, Status> {
    let told = read::<SolveResponse>(answer)?.exporter_response;
    let digest = told.get(DIGEST).cloned();
    digest.ok_or_else(|| Status::internal("BuildKit did not return the digest of the built image"))
}

/// The answer for the client, with the image's names and its id. Clients print one of the two digests, and `docker run` is to know either.
pub fn with_id(answer: &Bytes, id: &str, kept: &Kept) -> Bytes {
    let mut changed = BytesMut::from(&answer[..]);
    let mut told = vec![(CONFIG_DIGEST, id.to_owned())];
    // A registry knows a pushed image by its own digest.
    if !kept.is_pushed {
        told.push((DIGEST, id.to_owned()));
    }
    if !kept.names.is_empty() {
        told.push((NAMES, kept.names.join(",")));
    }
    for (key, value) in told {
        let key = key.to_owned();
        let entry = Entry { key, value };
        // Of two entries with the same key the last one counts.
        put(&mut changed, RESPONSE, &entry.encode_to_vec());
    }
    changed.freeze()
}

/// Go's words for true.
fn is_true(text: &str) -> bool {
    ["1", "t", "T", "TRUE", "true", "True"].contains(&text)
}

fn read<T: prost::Message + Default>(content: &Bytes) -> Result<T, Status> {
    T::decode(content.clone()).map_err(|error| Status::invalid_argument(error.to_string()))
}

#[cfg(test)]
mod tests;
