//! Removes the objects of a run, and those of earlier runs that were killed. Their names have the time of their run.

use client::ApiClient;
use http::Method;
use model::Timestamp;
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PREFIX: &str = "bramble-doctor-";
const DIGITS: usize = 10;
/// The age in seconds after which a run counts as abandoned. A younger run may be another user's.
const MAX_RUN: u64 = 15 * 60;
const TIMEOUT: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_millis(500);
/// The looks in a row that must find nothing. A task that was starting may still create its volume, or copy the image.
const CLEAN_LOOKS: u32 = 3;

/// The kinds of objects in the order of removal: the route of the list, the list in its answer, and the name in an object.
const KINDS: [(&str, &str, &str); 5] = [
    ("/services", "", "/Spec/Name"),
    // Tasks end by themselves. The argument is the name of another service of the run.
    ("/tasks", "", "/Spec/ContainerSpec/Command/2"),
    ("/volumes", "/Volumes", "/Name"),
    ("/networks", "", "/Name"),
    ("/images/json", "", "/RepoTags/0"),
];

/// The beginning of the names of all objects of a run.
pub struct RunName(u64);

impl RunName {
    pub fn at(time: Timestamp) -> Self {
        Self(time.as_second().unsigned_abs())
    }

    /// True if this run is to remove the object with this name.
    fn removes(&self, name: &str) -> bool {
        let digits = name
            .strip_prefix(PREFIX)
            .and_then(|rest| rest.split(['-', ':']).next());
        let run = digits
            .filter(|digits| digits.len() == DIGITS)
            .and_then(|digits| digits.parse::<u64>().ok());
        run.is_some_and(|run| run == self.0 || run.abs_diff(self.0) >= MAX_RUN)
    }
}

impl std::fmt::Display for RunName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{PREFIX}{:0DIGITS$}", self.0)
    }
}

/// Removes the objects that can go now. True if there was none.
async fn remove_next(api_client: &ApiClient, run: &RunName) -> anyhow::Result<bool> {
    let mut is_clean = true;
    for (route, list, name) in KINDS {
        let answer: Value = api_client.get(route).await?;
        let objects = answer
            .pointer(list)
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        for object in objects {
            let name = object.pointer(name).and_then(Value::as_str);
            let Some(name) = name.filter(|name| run.removes(name)) else {
                continue;
            };
            is_clean = false;
            let path = match (route, object["Id"].as_str()) {
                ("/tasks", _) => anyhow::bail!("a task has not ended"),
                // Other boards have copied the image by its id.
                ("/images/json", Some(id)) => format!("/images/{id}"),
                _ => format!("{route}/{name}"),
            };
            match api_client.ask(Method::DELETE, &path, None).await {
                Err(error) if !client::is_missing(&error) => return Err(error.into()),
                _ => {}
            }
        }
    }
    Ok(is_clean)
}

/// Removes everything. Returns the reason if something may be left.
pub async fn remove_all(api_client: &ApiClient, run: &RunName) -> Option<String> {
    let (deadline, mut clean_looks) = (Instant::now() + TIMEOUT, 0);
    loop {
        match remove_next(api_client, run).await {
            Ok(true) if clean_looks + 1 == CLEAN_LOOKS => return None,
            Ok(true) => clean_looks += 1,
            Err(error) if Instant::now() >= deadline => return Some(format!("{error:#}")),
            Ok(false) if Instant::now() >= deadline => return Some("they keep coming back".to_owned()),
            _ => clean_looks = 0,
        }
        sleep(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_spares_users_objects_and_a_concurrent_run() {
        let run = RunName(5000);
        assert_eq!(run.to_string(), "bramble-doctor-0000005000");
        for (name, is_removed) in [
            ("bramble-doctor-0000005000", true),
            ("bramble-doctor-0000005000-2", true),
            ("bramble-doctor-0000004000:arm64", true),
            ("bramble-doctor-0000004900-0", false),
            ("bramble-doctor-1", false),
            ("bramble-doctor-of-my-own1", false),
            ("my-bramble-doctor-0000005000", false),
        ] {
            assert_eq!(run.removes(name), is_removed, "{name}");
        }
    }
}
