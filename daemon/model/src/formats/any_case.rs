//! JSON from clients, read as programs in Go read it: the names of fields count without regard to letter case, and so do the words
//! that Swarm takes in any case. Keys of maps (labels, driver options) stay as they are. Of a name that comes twice the last value
//! counts; of different spellings the exact one, or else any one. A text that is `null` is empty, also in maps and lists.
//!
//! Stored objects and messages between managers are written by Bramble and read without this.

use serde::de::value::{SeqDeserializer, StrDeserializer, StringDeserializer};
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer, MapAccess, Visitor,
};
use serde::forward_to_deserialize_any;
use serde_json::{Map, Value};
use std::fmt::{self, Display};

/// Words that Docker's engine looks up without regard to letter case, by the types that have them.
const WORDS_IN_ANY_CASE: [&str; 6] = [
    "RestartCondition",
    "EndpointMode",
    "PortProtocol",
    "PublishMode",
    "NodeRole",
    "Availability",
];

/// Reads a text.
///
/// # Errors
/// If it is no JSON, or not what is meant.
pub fn from_slice<T: DeserializeOwned>(text: &[u8]) -> Result<T, Malformed> {
    from_value(serde_json::from_slice(text)?)
}

/// Reads a value.
///
/// # Errors
/// If it is not what is meant.
pub fn from_value<T: DeserializeOwned>(value: Value) -> Result<T, Malformed> {
    T::deserialize(AnyCase(value))
}

/// An error and its field: `TaskTemplate.ContainerSpec.Image: invalid type: …`.
#[derive(Debug)]
pub struct Malformed {
    /// The innermost last.
    fields: Vec<String>,
    why: serde_json::Error,
}

impl Malformed {
    fn within(mut self, field: String) -> Self {
        self.fields.insert(0, field);
        self
    }
}

impl Display for Malformed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.fields.is_empty() {
            write!(out, "{}: ", self.fields.join("."))?;
        }
        write!(out, "{}", self.why)
    }
}

impl std::error::Error for Malformed {}

impl From<serde_json::Error> for Malformed {
    fn from(why: serde_json::Error) -> Self {
        let fields = Vec::new();
        Self { fields, why }
    }
}

impl de::Error for Malformed {
    fn custom<T: Display>(text: T) -> Self {
        <serde_json::Error as de::Error>::custom(text).into()
    }
}

struct AnyCase(Value);

impl<'de> IntoDeserializer<'de, Malformed> for AnyCase {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for AnyCase {
    type Error = Malformed;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Malformed> {
        match self.0 {
            Value::Array(list) => {
                let mut list: SeqDeserializer<_, Malformed> =
                    SeqDeserializer::new(list.into_iter().map(AnyCase));
                let read = visitor.visit_seq(&mut list)?;
                list.end()?;
                Ok(read)
            }
            Value::Object(fields) => visitor.visit_map(Fields::new(fields)),
            // Not by `Value::deserialize_any`: the program would have its code for lists and maps once more for each type.
            Value::Null => Ok(visitor.visit_unit::<serde_json::Error>()?),
            Value::Bool(value) => Ok(visitor.visit_bool::<serde_json::Error>(value)?),
            Value::Number(value) => Ok(value.deserialize_any(visitor)?),
            Value::String(value) => Ok(visitor.visit_string::<serde_json::Error>(value)?),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Malformed> {
        match self.0 {
            Value::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Malformed> {
        match self.0 {
            Value::Null => visitor.visit_string(String::new()),
            _ => self.deserialize_any(visitor),
        }
    }

    /// A list of fixed length, which the API has of numbers only: what lacks is 0, and what is too much does not count.
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Malformed> {
        match self.0 {
            Value::Array(mut list) => {
                list.resize(length, Value::from(0));
                Self(Value::Array(list)).deserialize_any(visitor)
            }
            other => Self(other).deserialize_any(visitor),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Malformed> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        known: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Malformed> {
        match self.0 {
            Value::Object(fields) => visitor.visit_map(Fields::new(named_as(known, fields))),
            other => Self(other).deserialize_any(visitor),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Malformed> {
        let Value::String(word) = &self.0 else {
            return Ok(self.0.deserialize_enum(name, variants, visitor)?);
        };
        let same = |known: &&&str| {
            // Swarm's own words have `_` where the API has `-`.
            known.eq_ignore_ascii_case(word) || known.eq_ignore_ascii_case(&word.replace('_', "-"))
        };
        let known = variants
            .iter()
            .find(same)
            .filter(|_| WORDS_IN_ANY_CASE.contains(&name));
        visitor.visit_enum(StrDeserializer::new(known.copied().unwrap_or(word)))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str bytes byte_buf unit unit_struct seq
        tuple_struct map identifier ignored_any
    }
}

/// Fields under the names by which they are known.
fn named_as(known: &[&str], fields: Map<String, Value>) -> Map<String, Value> {
    let mut named = Map::new();
    let (exact, others): (Vec<_>, Vec<_>) = fields
        .into_iter()
        .partition(|(name, _)| known.contains(&name.as_str()));
    for (name, value) in others {
        let meant = known.iter().find(|known| known.eq_ignore_ascii_case(&name));
        named.insert(meant.map_or(name, |known| (*known).to_owned()), value);
    }
    named.extend(exact);
    named
}

struct Fields {
    rest: serde_json::map::IntoIter,
    next: Option<(String, Value)>,
}

impl Fields {
    fn new(fields: Map<String, Value>) -> Self {
        let rest = fields.into_iter();
        Self { rest, next: None }
    }
}

impl<'de> MapAccess<'de> for Fields {
    type Error = Malformed;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Malformed> {
        self.next = self.rest.next();
        let name = self.next.as_ref().map(|(name, _)| name.clone());
        name.map(|name| seed.deserialize(StringDeserializer::new(name)))
            .transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Malformed> {
        let (name, value) = self.next.take().unwrap_or_default();
        seed.deserialize(AnyCase(value))
            .map_err(|error| error.within(name))
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.rest.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{EndpointMode, NodeRole, NodeSpec, RestartCondition, ServiceSpec};
    use serde_json::json;

    #[test]
    fn names_of_fields_count_in_any_case_and_those_of_labels_as_they_are() {
        let spec: ServiceSpec = from_value(json!({
            "name": "web",
            "LABELS": { "Some.Label": "A", "some.label": "b" },
            "mode": { "global": {} },
            "taskTemplate": {
                "containerspec": { "image": "nginx", "dnsconfig": { "nameservers": ["192.0.2.1"] } },
                "RestartPolicy": { "condition": "on-failure", "maxattempts": 3 },
            },
            "endpointSpec": { "ports": [{ "targetport": 80, "publishedPort": 8080 }] },
            "somethingNew": { "a": 1 },
        }))
        .unwrap();
        assert_eq!(spec.name, "web");
        assert_eq!(spec.labels.len(), 2);
        assert!(spec.is_global());
        let container = spec.task_template.container_spec.unwrap();
        assert_eq!(container.image.as_deref(), Some("nginx"));
        assert!(container.dns_config.unwrap().nameservers.is_some());
        assert_eq!(spec.task_template.restart_policy.unwrap().max_attempts, Some(3));
        assert_eq!(
            spec.endpoint_spec.unwrap().ports.unwrap()[0].published(),
            Some(8080)
        );
    }

    #[test]
    fn words_count_in_any_case_where_swarm_takes_them_so() {
        let word = |word: &str| Value::from(word);
        for (text, meant) in [
            ("ON-FAILURE", RestartCondition::OnFailure),
            ("on_failure", RestartCondition::OnFailure),
            ("None", RestartCondition::None),
        ] {
            assert_eq!(from_value::<RestartCondition>(word(text)).unwrap(), meant);
        }
        assert_eq!(
            from_value::<EndpointMode>(word("DNSRR")).unwrap(),
            EndpointMode::Dnsrr
        );
        assert_eq!(
            from_value::<NodeRole>(word("Manager")).unwrap(),
            NodeRole::Manager
        );
        assert!(from_value::<crate::UpdateOrder>(word("Start-First")).is_err());
        assert!(from_value::<RestartCondition>(word("sometimes")).is_err());
    }

    #[test]
    fn the_exact_name_comes_before_another_and_null_is_nothing() {
        let spec: ServiceSpec = from_value(json!({ "name": "a", "Name": "b", "NAME": "c" })).unwrap();
        assert_eq!(spec.name, "b");
        let spec: NodeSpec =
            from_slice(br#"{"role":"worker","labels":null,"availability":"DRAIN"}"#).unwrap();
        assert_eq!(spec.availability, crate::Availability::Drain);
        let spec: ServiceSpec = from_value(json!({ "Labels": { "a": null } })).unwrap();
        assert_eq!(spec.labels["a"], "");
    }

    #[test]
    fn lists_of_fixed_length_may_be_shorter_or_longer() {
        for (given, read) in [
            (json!([]), (0, 0)),
            (json!([24]), (24, 0)),
            (json!([24, 80, 1]), (24, 80)),
        ] {
            let config: crate::HostConfig = from_value(json!({ "ConsoleSize": given })).unwrap();
            assert_eq!(config.console_size, read);
        }
    }

    #[test]
    fn errors_name_the_field() {
        let body = json!({ "tasktemplate": { "ContainerSpec": { "Image": 5 } } });
        let error = from_value::<ServiceSpec>(body).unwrap_err().to_string();
        assert!(
            error.starts_with("TaskTemplate.ContainerSpec.Image: invalid type"),
            "{error}"
        );
        assert!(from_slice::<ServiceSpec>(b"{").is_err());
    }
}
