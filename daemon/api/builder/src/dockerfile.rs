//! A Dockerfile before it is built: BuildKit can be asked for a list of its stages, which has its text as well. Pure.

use crate::message::{fields, put};
use crate::proto::Entry;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::{Bytes, BytesMut};
use prost::Message as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The field with the options in `LLBBridge/Solve`, and two options that make it list the stages instead of building.
const OPTIONS: u64 = 3;
const LIST: [(&str, &str); 2] = [
    ("requestid", "frontend.targets"),
    ("frontend.caps", "moby.buildkit.frontend.subrequests+forward"),
];
/// The field of the answer with the result, which is made of texts.
const RESULT: u64 = 3;

/// A Dockerfile, as far as it is known.
pub struct Dockerfile {
    text: String,
    /// The names of its stages.
    stages: BTreeSet<String>,
    /// The base images of its stages, as they are written there.
    pub bases: BTreeSet<String>,
}

/// Turns a request to build into one for the list of stages.
pub fn list(request: &Bytes) -> Bytes {
    let mut changed = BytesMut::from(&request[..]);
    for (key, value) in LIST {
        let (key, value) = (key.to_owned(), value.to_owned());
        put(&mut changed, OPTIONS, &Entry { key, value }.encode_to_vec());
    }
    changed.freeze()
}

impl Dockerfile {
    /// Reads the answer; none if there is no list in it.
    pub fn read(answer: &Bytes) -> Option<Self> {
        let mut parts = fields(answer).ok()?.into_iter();
        let result = parts.find(|field| field.number == RESULT)?;
        let texts = fields(&result.content).ok()?.into_iter();
        let mut texts = texts.filter_map(|field| Entry::decode(field.content).ok());
        let list = texts.find(|entry| entry.key == "result.json")?;
        let list: Value = serde_json::from_str(&list.value).ok()?;
        let text = BASE64_STANDARD.decode(list["sources"][0].as_str()?).ok()?;
        let stages = list["targets"].as_array()?;
        let all = |key: &str| -> BTreeSet<String> {
            let values = stages.iter().filter_map(|stage| stage[key].as_str());
            values.map(str::to_owned).collect()
        };
        Some(Self {
            text: String::from_utf8_lossy(&text).into_owned(),
            stages: all("name"),
            bases: all("base"),
        })
    }

    /// True if the image of this name may be meant somewhere. An argument may be a part of the name, but hardly within its last word.
    pub fn may_mean(&self, name: &str, options: &BTreeMap<String, String>) -> bool {
        let word = name.rsplit('/').next().unwrap_or_default();
        let word = word.split(':').next().unwrap_or_default();
        let is_there = self.text.contains(word) || options.values().any(|value| value.contains(word));
        is_there && !self.stages.contains(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_are_meant_by_their_names_but_not_by_those_of_stages() {
        let text = "ARG BASE=r.lan/app:1\nFROM nginx:1 AS web\nFROM $BASE\nFROM ${OTHER}\n";
        let json = format!(
            r#"{{"targets":[{{"name":"web","base":"nginx:1"}},{{"default":true}}],"sources":["{}"]}}"#,
            BASE64_STANDARD.encode(text)
        );
        let list = Entry {
            key: "result.json".to_owned(),
            value: json,
        };
        let (mut result, mut answer) = (BytesMut::new(), BytesMut::new());
        put(&mut result, 10, &list.encode_to_vec());
        put(&mut answer, RESULT, &result);
        let dockerfile = Dockerfile::read(&answer.freeze()).unwrap();
        let options = BTreeMap::from([("build-arg:OTHER".to_owned(), "mine".to_owned())]);
        let meant = |name: &str| dockerfile.may_mean(name, &options);
        assert!(meant("nginx:1") && meant("r.lan/app:1") && meant("mine") && meant("web:2"));
        assert!(!meant("web") && !meant("postgres:17"));
        assert!(dockerfile.bases.iter().eq(["nginx:1"]));
        assert!(Dockerfile::read(&Bytes::new()).is_none());
    }
}
