//! The status of a container on a board of an earlier release: it is in the board's answer to `docker inspect`.

use crate::Error;
use crate::backend::Backend;
use crate::engine_client::get;
use containers::BoardContainer;
use model::{LocalMount, LocalState, Node};
use serde_json::Value;
use std::time::Duration;

/// Between two looks whether the board has taken a change.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A container's status, as soon as its board has taken the change `edition`.
pub async fn container_status(
    backend: &dyn Backend,
    node: &Node,
    id: &str,
    edition: u64,
) -> Result<BoardContainer, Error> {
    loop {
        let shown: Value = get(backend, node, &format!("/containers/{id}/json")).await?;
        let status = status(&shown);
        if status.edition >= edition {
            return Ok(status);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn status(shown: &Value) -> BoardContainer {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mount = |mount: &Value| LocalMount {
        kind: text(&mount["Type"]),
        name: text(&mount["Name"]),
        source: text(&mount["Source"]),
        target: text(&mount["Destination"]),
        writable: mount["RW"].as_bool().unwrap_or(true),
        propagation: text(&mount["Propagation"]),
    };
    let state = shown["State"]["Status"].as_str().unwrap_or_default();
    let mounts = shown["Mounts"].as_array().into_iter().flatten();
    BoardContainer {
        state: LocalState::parse(state).unwrap_or_default(),
        edition: shown["BramblePlain"]["Edition"].as_u64().unwrap_or_default(),
        mounts: mounts.map(mount).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_status_is_read_from_what_docker_inspect_shows() {
        let shown = json!({
            "State": { "Status": "paused" },
            "BramblePlain": { "Edition": 3 },
            "Mounts": [{ "Type": "volume", "Name": "data", "Source": "/v", "Destination": "/data", "RW": false }],
        });
        let read = status(&shown);
        assert_eq!((read.state, read.edition), (LocalState::Paused, 3));
        assert_eq!(read.mounts[0].name, "data");
        assert!(!read.mounts[0].writable);
    }
}
