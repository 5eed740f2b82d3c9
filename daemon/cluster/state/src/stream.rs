//! A whole view as a stream of JSON, object by object: it may be larger than the memory that is left.
//!
//! Both functions are generic so that their code, which is much, is compiled where they are called: this crate is optimised for the plan's
//! tests, and they don't need it.

use crate::View;
use crate::kinds::Tables;
use imbl::OrdMap;
use serde::de::{DeserializeOwned, DeserializeSeed, Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Result;
use serde_json::value::RawValue;
use std::fmt;
use std::io::{BufReader, Read, Write};
use std::sync::Arc;

/// Memory for reading, in bytes.
const BUFFER: usize = 64 << 10;

/// Writes a view.
///
/// # Errors
/// If `out` can't be written.
pub fn write_view(view: &View, out: impl Write) -> Result<()> {
    serde_json::to_writer(out, view)
}

/// Reads what [`write_view`] wrote, to the end. Objects that are the same in `before` are shared with it, so that two views of a large store
/// take little more memory than one.
///
/// # Errors
/// If `from` can't be read or holds something else.
pub fn read_view(from: impl Read, before: &View) -> Result<View> {
    let mut json = serde_json::Deserializer::from_reader(BufReader::with_capacity(BUFFER, from));
    let tables = AllTables(&before.tables).deserialize(&mut json)?;
    json.end()?;
    Ok(tables.into())
}

/// Reads all tables; it has those of the view before.
struct AllTables<'a>(&'a Tables);

impl<'de> DeserializeSeed<'de> for AllTables<'_> {
    type Value = Tables;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> std::result::Result<Tables, D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for AllTables<'_> {
    type Value = Tables;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a view")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> std::result::Result<Tables, A::Error> {
        let mut read = Tables::default();
        while let Some(name) = from.next_key::<String>()? {
            read.read_field(&name, &mut from, self.0)?;
        }
        Ok(read)
    }
}

/// Reads a table; it has the same one of the view before.
pub(crate) struct TableSeed<'a, K, V>(pub &'a OrdMap<K, Arc<V>>);

impl<'de, K, V> DeserializeSeed<'de> for TableSeed<'_, K, V>
where
    K: Clone + Ord + Deserialize<'de>,
    V: PartialEq + DeserializeOwned,
{
    type Value = OrdMap<K, Arc<V>>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> std::result::Result<Self::Value, D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de, K, V> Visitor<'de> for TableSeed<'_, K, V>
where
    K: Clone + Ord + Deserialize<'de>,
    V: PartialEq + DeserializeOwned,
{
    type Value = OrdMap<K, Arc<V>>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("objects by id")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> std::result::Result<Self::Value, A::Error> {
        let mut table = OrdMap::new();
        while let Some((id, text)) = from.next_entry::<K, Box<RawValue>>()? {
            // By `from_slice`, whose code the program has anyway (`model::json`).
            let object: V = serde_json::from_slice(text.get().as_bytes()).map_err(A::Error::custom)?;
            let same = self.0.get(&id).filter(|before| ***before == object).cloned();
            table.insert(id, same.unwrap_or_else(|| Arc::new(object)));
        }
        Ok(table)
    }
}
