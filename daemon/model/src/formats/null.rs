//! `null` in what users send. To a program in Go it is as good as a field that was left out, and clients rely on that:
//! docker-py sends `null` for every field that its caller left out.

use serde::{Deserialize, Deserializer};

/// Reads a field that may be `null`, which is its default. For `#[serde(deserialize_with = …)]`.
///
/// # Errors
/// If it is something else that does not fit.
pub fn null_is_default<'de, D, T>(field: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    Ok(Option::deserialize(field)?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use crate::{ClusterSpec, ConfigSpec, NetworkSpec, NodeSpec, SecretSpec, ServiceSpec};
    use serde::de::DeserializeOwned;
    use serde_json::{Value, json};

    /// Reads a spec whose fields are all `null`, as if there were none.
    fn is_empty<T: DeserializeOwned + Default + PartialEq + std::fmt::Debug>(fields: &[&str]) {
        let nulls: serde_json::Map<String, Value> = fields
            .iter()
            .map(|field| ((*field).to_owned(), Value::Null))
            .collect();
        let read: T = serde_json::from_value(nulls.into()).unwrap();
        assert_eq!(read, T::default());
    }

    #[test]
    fn null_is_as_good_as_absent() {
        is_empty::<ServiceSpec>(&["Name", "Labels", "TaskTemplate", "Mode", "UpdateConfig"]);
        is_empty::<SecretSpec>(&["Name", "Labels", "Data"]);
        is_empty::<ConfigSpec>(&["Name", "Labels", "Data"]);
        is_empty::<NetworkSpec>(&["Name", "Labels"]);
        is_empty::<NodeSpec>(&["Name", "Labels"]);
        let cluster = ["Labels", "Orchestration", "Raft", "Dispatcher", "CAConfig"];
        is_empty::<ClusterSpec>(&[&cluster[..], &["TaskDefaults", "EncryptionConfig"]].concat());
    }

    #[test]
    fn so_it_is_within() {
        let secret = json!({ "SecretID": "s", "File": { "Name": "a", "UID": null, "Mode": null } });
        let limit = json!({ "Name": "nofile", "Hard": null });
        let container = json!({ "Secrets": [secret], "Ulimits": [limit] });
        let spec: ServiceSpec = serde_json::from_value(json!({
            "TaskTemplate": { "ForceUpdate": null, "ContainerSpec": container },
            "UpdateConfig": { "Parallelism": null, "MaxFailureRatio": null },
            "EndpointSpec": { "Ports": [{ "TargetPort": 80, "PublishedPort": null }] },
        }))
        .unwrap();
        let container = spec.task_template.container_spec.unwrap();
        assert_eq!(container.secrets.unwrap()[0].file.as_ref().unwrap().name, "a");
        assert_eq!(container.ulimits.unwrap()[0].hard, 0);
    }

    #[test]
    fn other_types_are_still_errors() {
        for wrong in [
            json!({ "Name": 3 }),
            json!({ "Labels": [] }),
            json!({ "Labels": { "a": 1 } }),
        ] {
            assert!(serde_json::from_value::<ServiceSpec>(wrong).is_err());
        }
        // It would make a worker of a manager.
        assert!(serde_json::from_value::<NodeSpec>(json!({ "Role": null })).is_err());
    }
}
