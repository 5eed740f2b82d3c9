//! Values in templates.

use std::collections::BTreeMap;

/// A value in a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Text.
    Text(String),
    /// A whole number.
    Number(i64),
    /// True or false.
    Flag(bool),
    /// Values by name. `true`: a struct, where an unknown field is an error; `false`: a map with arbitrary keys, such as labels.
    Map(BTreeMap<String, Value>, bool),
}

impl Value {
    /// True if the value is truthy.
    pub(super) fn is_true(&self) -> bool {
        match self {
            Self::Text(text) => !text.is_empty(),
            Self::Number(number) => *number != 0,
            Self::Flag(flag) => *flag,
            Self::Map(map, strict) => *strict || !map.is_empty(),
        }
    }

    /// The approximate size in bytes.
    pub(super) fn size(&self) -> usize {
        let more = match self {
            Self::Text(text) => text.len(),
            Self::Number(_) | Self::Flag(_) => 0,
            Self::Map(map, _) => map.iter().map(|(name, value)| name.len() + value.size()).sum(),
        };
        size_of::<Self>() + more
    }

    /// One of its fields.
    pub(super) fn field(&self, name: &str) -> Result<&Self, String> {
        match self {
            Self::Map(map, strict) => map.get(name).ok_or_else(|| match strict {
                true => format!("can't evaluate field {name}"),
                false => format!("map has no entry for key {name:?}"),
            }),
            _ => Err(format!("can't evaluate field {name} of a value without fields")),
        }
    }

    /// A field of a field, and so on.
    pub(super) fn fields(&self, names: &[String]) -> Result<Self, String> {
        let mut value = self;
        for name in names {
            value = value.field(name)?;
        }
        Ok(value.clone())
    }
}

impl std::fmt::Display for Value {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text(text) => out.write_str(text),
            Self::Number(number) => write!(out, "{number}"),
            Self::Flag(flag) => write!(out, "{flag}"),
            Self::Map(map, _) => {
                let pairs: Vec<String> = map
                    .iter()
                    .map(|(name, value)| format!("{name}:{value}"))
                    .collect();
                write!(out, "map[{}]", pairs.join(" "))
            }
        }
    }
}
