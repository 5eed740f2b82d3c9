//! The code that reads and writes the objects as JSON, compiled once.
//!
//! serde's code is generic, so every crate that parses a [`Task`] would get its own copy: 250 KB, and seconds of compiling. At the optimization
//! levels of the profiles in `Cargo.toml`, rustc reuses an instance that a crate below has. This module has the instances for
//! `serde_json::from_slice`, `to_vec` and `to_value`. For large objects, avoid `from_str`, `from_reader` and `serde_json::from_value`: each
//! is another copy.

use crate::network_map::NetworkMap;
use crate::{
    BoardReport, Cluster, Condition, Config, CreateRequest, ImageName, LocalVolume, Network, Node,
    ReplicatedVolume, Secret, Service, ServiceSpec, Task, any_case,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Result, Value};

/// As `serde_json::from_value`, with the code of `from_slice`.
///
/// # Errors
/// If the value is not what is meant.
pub fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T> {
    serde_json::from_slice(&serde_json::to_vec(value)?)
}

/// Has the compiler make the instances. Nothing calls this function, so the linker drops it.
#[doc(hidden)]
#[inline(never)]
pub fn instantiate(text: &[u8]) -> impl Sized {
    let requests = (
        any_case::from_slice::<ServiceSpec>(text).is_ok(),
        any_case::from_slice::<CreateRequest>(text).is_ok(),
    );
    let objects = [
        round_trip::<BoardReport>,
        round_trip::<Cluster>,
        round_trip::<Condition>,
        round_trip::<Config>,
        round_trip::<ImageName>,
        round_trip::<LocalVolume>,
        round_trip::<Network>,
        round_trip::<NetworkMap>,
        round_trip::<Node>,
        round_trip::<ReplicatedVolume>,
        round_trip::<Secret>,
        round_trip::<Service>,
        round_trip::<Task>,
    ];
    (requests, objects)
}

#[doc(hidden)]
pub fn round_trip<T: Serialize + DeserializeOwned>(text: &[u8]) -> Result<(Vec<u8>, Value)> {
    let object: T = serde_json::from_slice(text)?;
    Ok((serde_json::to_vec(&object)?, serde_json::to_value(&object)?))
}
