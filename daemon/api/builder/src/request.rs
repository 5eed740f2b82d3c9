//! Translates a `POST /build` request of Docker's older clients into a BuildKit request. Pure.

use crate::container;
use crate::proto::{CacheOptions, Exporter, SolveRequest};
use httpd::Query;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use server::Error;
use std::collections::BTreeMap;

/// The address at which BuildKit asks a session for the files that came with the request.
const UPLOADED: &str = "http://buildkit-session/context";
/// Says that BuildKit's own session with the client has the files.
const CLIENT_SESSION: &str = "client-session";

/// A build that was asked for without BuildKit's own API.
#[derive(Debug, Default)]
pub struct BuildRequest {
    pub solve: SolveRequest,
    /// The names of the image.
    pub names: Vec<String>,
    /// True if only the image's id is wanted.
    pub is_quiet: bool,
    /// True for a client that shows BuildKit's progress itself, and has a session of its own.
    pub has_session: bool,
}

/// A result, as `outputs` lists it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Output {
    r#type: String,
    #[serde(default)]
    attrs: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Ulimit {
    name: String,
    soft: i64,
    hard: i64,
}

/// Attributes of the frontend that reads Dockerfiles, in BuildKit's words.
#[derive(Default)]
struct Attributes(BTreeMap<String, String>);

impl Attributes {
    fn set(&mut self, name: &str, value: Option<impl Into<String>>) {
        if let Some(value) = value {
            self.0.insert(name.to_owned(), value.into());
        }
    }

    /// Sets one that is a list; none if that is empty.
    fn set_list(&mut self, name: &str, values: &[String]) {
        self.set(name, Some(values.join(",")).filter(|list| !list.is_empty()));
    }
}

/// Reads the query of a request.
///
/// # Errors
/// 400 for what can't be read, 501 for what BuildKit does not do.
pub fn read(query: Option<&str>) -> Result<BuildRequest, Error> {
    let query = Query::read(query);
    let has_session = query.text("version") == Some("2");
    let remote = query.text("remote");
    if remote == Some("upload-request") {
        return Err(Error::Unimplemented(
            "a build context on standard input requires a newer docker command, or DOCKER_BUILDKIT=0"
                .to_owned(),
        ));
    }
    let mut attributes = attributes(&query)?;
    if !(has_session && remote == Some(CLIENT_SESSION)) {
        attributes.set("context", Some(remote.unwrap_or(UPLOADED)));
    }
    let network = network_mode(&query, has_session)?;
    attributes.set("force-network-mode", network);
    let names = all(&query, "t");
    let session = query.text("session").filter(|_| has_session);
    Ok(BuildRequest {
        solve: SolveRequest {
            session: session.unwrap_or_default().to_owned(),
            frontend: "dockerfile.v0".to_owned(),
            frontend_attrs: attributes.0,
            cache: Some(CacheOptions::default()),
            entitlements: match network {
                Some("host") => vec!["network.host".to_owned()],
                _ => Vec::new(),
            },
            exporters: exporters(json(&query, "outputs")?, &names),
            ..SolveRequest::default()
        },
        names,
        is_quiet: query.flag("q"),
        has_session,
    })
}

/// Values of a parameter that may be given several times.
fn all(query: &Query, key: &str) -> Vec<String> {
    let values = query.values(key).filter(|value| !value.is_empty());
    values.map(str::to_owned).collect()
}

/// Options that BuildKit has by other names.
fn attributes(query: &Query) -> Result<Attributes, Error> {
    let mut attributes = Attributes::default();
    attributes.set("filename", query.text("dockerfile").filter(|file| *file != "."));
    attributes.set("target", query.text("target"));
    attributes.set("platform", query.text("platform"));
    attributes.set("shm-size", query.text("shmsize").filter(|size| *size != "0"));
    attributes.set("no-cache", query.flag("nocache").then_some(""));
    let mode = if query.flag("pull") { "pull" } else { "default" };
    attributes.set("image-resolve-mode", Some(mode));
    let hosts = all(query, "extrahosts");
    let hosts: Vec<String> = hosts.iter().map(|host| extra_host(host)).collect();
    attributes.set_list("add-hosts", &hosts);
    let ulimits: Vec<Ulimit> = json(query, "ulimits")?;
    let ulimits = ulimits.iter();
    let ulimits = ulimits.map(|one| format!("{}={}:{}", one.name, one.soft, one.hard));
    attributes.set_list("ulimit", &ulimits.collect::<Vec<_>>());
    attributes.set_list("cache-from", &json::<Vec<String>>(query, "cachefrom")?);
    for (key, prefix) in [("buildargs", "build-arg"), ("labels", "label")] {
        // An argument without a value is one that the client's environment lacks.
        let values: BTreeMap<String, Option<String>> = json(query, key)?;
        for (name, value) in values {
            attributes.set(&format!("{prefix}:{name}"), value);
        }
    }
    Ok(attributes)
}

/// A line for `/etc/hosts`: `name=address`.
fn extra_host(host: &str) -> String {
    match host.split_once([':', '=']) {
        Some((name, "host-gateway")) => format!("{name}={}", container::gateway()),
        Some((name, address)) => format!("{name}={address}"),
        None => host.to_owned(),
    }
}

/// The network of the build's commands, if it is not the usual one.
fn network_mode(query: &Query, has_session: bool) -> Result<Option<&str>, Error> {
    match query.text("networkmode") {
        None | Some("default") => Ok(None),
        // The classic builder's name for the default network.
        Some("bridge") if !has_session => Ok(None),
        Some(mode @ ("host" | "none")) => Ok(Some(mode)),
        Some(other) => Err(Error::Invalid(format!(
            "network mode \"{other}\" not supported by buildkit"
        ))),
    }
}

fn exporters(outputs: Vec<Output>, names: &[String]) -> Vec<Exporter> {
    let name = || (!names.is_empty()).then_some(("name".to_owned(), names.join(",")));
    if outputs.is_empty() {
        return vec![Exporter {
            r#type: "moby".to_owned(),
            attrs: name().into_iter().collect(),
        }];
    }
    let wanted = outputs.into_iter().filter(|output| output.r#type != "cacheonly");
    let exporter = |output: Output| {
        let mut attrs = output.attrs.unwrap_or_default();
        let is_image = ["moby", "image"].contains(&output.r#type.as_str());
        attrs.extend(name().filter(|_| is_image));
        Exporter {
            r#type: if is_image {
                "moby".to_owned()
            } else {
                output.r#type
            },
            attrs,
        }
    };
    wanted.map(exporter).collect()
}

/// A value that is JSON; the empty one if it is absent.
fn json<T: DeserializeOwned + Default>(query: &Query, key: &str) -> Result<T, Error> {
    let Some(text) = query.text(key) else {
        return Ok(T::default());
    };
    let value: Option<T> = serde_json::from_str(text)
        .map_err(|error| Error::Invalid(format!("error reading {key}: {error}")))?;
    Ok(value.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attrs(query: &str) -> String {
        let attrs = read(Some(query)).unwrap().solve.frontend_attrs;
        let attrs: Vec<String> = attrs
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        attrs.join(" ")
    }

    #[test]
    fn a_plain_build_uploads_its_files() {
        assert_eq!(
            attrs("dockerfile=Dockerfile&rm=1"),
            "context=http://buildkit-session/context filename=Dockerfile image-resolve-mode=default"
        );
        let build = read(Some("t=a%3A1&t=b&q=1")).unwrap();
        assert_eq!((build.names.join(" ").as_str(), build.is_quiet), ("a:1 b", true));
        assert_eq!(build.solve.exporters[0].attrs["name"], "a:1,b");
        let session = read(Some("version=2&remote=client-session&session=s")).unwrap();
        assert_eq!(session.solve.session, "s");
        assert!(!session.solve.frontend_attrs.contains_key("context"));
    }

    #[test]
    fn options_have_buildkits_names() {
        let query = "remote=r&nocache=1&pull=1&networkmode=host&extrahosts=a%3A10.0.0.1&extrahosts=b%3Ahost-gateway&\
                     buildargs=%7B%22A%22%3A%22b%22%2C%22C%22%3Anull%7D&labels=%7B%22l%22%3A%22m%22%7D&\
                     ulimits=%5B%7B%22Name%22%3A%22nofile%22%2C%22Soft%22%3A1%2C%22Hard%22%3A2%7D%5D&cachefrom=null";
        assert_eq!(
            attrs(query),
            "add-hosts=a=10.0.0.1,b=172.30.0.1 build-arg:A=b context=r force-network-mode=host image-resolve-mode=pull \
             label:l=m no-cache= ulimit=nofile=1:2"
        );
        assert_eq!(read(Some(query)).unwrap().solve.entitlements, ["network.host"]);
        let ipv6 = "extrahosts=a%3D%3A%3A1&extrahosts=b%3A%3A%3A1&networkmode=bridge&remote=r";
        assert_eq!(
            attrs(ipv6),
            "add-hosts=a=::1,b=::1 context=r image-resolve-mode=default"
        );
    }

    #[test]
    fn results_are_images_unless_others_are_named() {
        let of = |outputs: &str| {
            let query = form_urlencoded::Serializer::new(String::new())
                .append_pair("outputs", outputs)
                .append_pair("t", "a")
                .finish();
            let exporters = read(Some(&query)).unwrap().solve.exporters;
            exporters
                .into_iter()
                .map(|one| one.r#type)
                .collect::<Vec<String>>()
        };
        assert_eq!(of("null"), ["moby"]);
        assert_eq!(of(r#"[{"Type":"image","Attrs":{}}]"#), ["moby"]);
        assert_eq!(of(r#"[{"Type":"local","Attrs":null}]"#), ["local"]);
        assert!(of(r#"[{"Type":"cacheonly"}]"#).is_empty());
    }

    #[test]
    fn wrong_options_are_named() {
        for (query, says) in [
            ("buildargs=x", "error reading buildargs"),
            ("networkmode=mine", "\"mine\" not supported"),
            ("version=2&networkmode=bridge", "\"bridge\" not supported"),
            ("version=2&remote=upload-request", "standard input"),
        ] {
            let error = read(Some(query)).unwrap_err().to_string();
            assert!(error.contains(says), "{error}");
        }
    }
}
