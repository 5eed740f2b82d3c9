//! A log entry's content.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use state::Transaction;
use std::fmt;
use std::sync::Arc;

/// A transaction with its JSON, which takes long to make if it is large: it is made once, written to the card and sent to each of the other
/// managers. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Request(Arc<Content>);

struct Content {
    transaction: Transaction,
    json: Box<RawValue>,
}

impl Request {
    pub fn new(transaction: Transaction) -> serde_json::Result<Self> {
        let json = serde_json::value::to_raw_value(&transaction)?;
        Ok(Self(Arc::new(Content { transaction, json })))
    }

    pub fn transaction(&self) -> &Transaction {
        &self.0.transaction
    }

    /// Bytes of its JSON.
    pub fn size(&self) -> usize {
        self.0.json.get().len()
    }
}

impl Serialize for Request {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.json.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Request {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(deserializer)?;
        // As bytes, like all else that the store reads: the code to read all objects from a text would be as large again.
        let transaction = serde_json::from_slice(json.get().as_bytes()).map_err(serde::de::Error::custom)?;
        Ok(Self(Arc::new(Content { transaction, json })))
    }
}

impl PartialEq for Request {
    fn eq(&self, other: &Self) -> bool {
        self.transaction() == other.transaction()
    }
}

/// Without the JSON, which hides no secrets.
impl fmt::Debug for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.transaction().fmt(out)
    }
}

impl fmt::Display for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} changes", self.transaction().changes.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Boards are updated one by one: one of the old release may keep what one of the new release reads after its update.
    #[test]
    fn what_a_later_release_adds_stays_in_the_log() {
        let text = r#"{"changes":[],"later":{"a":1}}"#;
        let request: Request = serde_json::from_str(text).unwrap();
        assert_eq!(request, Request::new(Transaction::new()).unwrap());
        assert_eq!(serde_json::to_string(&request).unwrap(), text);
        assert_eq!(request.size(), text.len());
    }
}
