//! An inventory of a cluster, to be compared with a later one.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, docker},
};
use serde_json::{Value, json};

/// All that users made, as the Engine API tells it: what they said, and what the cluster gave it for good.
pub struct Inventory(Value);

/// Paths that are asked for, and the parts of each answer that must stay the same.
const KINDS: [(&str, &str, &[&str]); 6] = [
    (
        "services",
        "/ID",
        &["/Spec", "/CreatedAt", "/Endpoint/VirtualIPs"],
    ),
    ("secrets", "/ID", &["/Spec", "/CreatedAt"]),
    ("configs", "/ID", &["/Spec", "/CreatedAt"]),
    (
        "nodes",
        "/ID",
        &[
            "/Spec",
            "/CreatedAt",
            "/Description/Hostname",
            // Not the memory: older releases offer this machine's, whatever the limit of the lab's board.
            "/Description/Resources/NanoCPUs",
            "/Description/Resources/GenericResources",
            "/Description/Engine/Labels/shelf",
        ],
    ),
    (
        "networks",
        "/Id",
        &["/Name", "/Driver", "/Labels", "/IPAM", "/Attachable", "/Created"],
    ),
    (
        "containers/json?all=1",
        "/Id",
        &["/Names", "/Image", "/Created", "/Mounts"],
    ),
];

impl Inventory {
    /// Asks the first board, which is a manager.
    pub fn of(lab: &Lab) -> Result<Self> {
        let board = lab.board(1);
        let mut all = json!({});
        for (kind, id, parts) in KINDS {
            let list = get(board, kind)?;
            let list = list.as_array().with_context(|| format!("{kind} are a list"))?;
            for one in list.iter().filter(|one| is_lasting(one)) {
                let id = one
                    .pointer(id)
                    .and_then(Value::as_str)
                    .context("the object has no ID")?;
                for part in parts {
                    all[kind][id][part] = one.pointer(part).cloned().unwrap_or_default();
                }
            }
        }
        let cluster = get(board, "swarm")?;
        all["swarm"] =
            json!({ "ID": cluster["ID"], "Spec": cluster["Spec"], "JoinTokens": cluster["JoinTokens"] });
        for board in lab.boards() {
            for volume in get(board, "volumes")?["Volumes"].as_array().into_iter().flatten() {
                let name = volume["Name"]
                    .as_str()
                    .context("there is no name in the answer")?;
                // Which twin has the plain name may change.
                let name = name.rsplit('/').next().unwrap_or(name);
                let home = volume["Status"]["Board"]
                    .as_str()
                    .map_or_else(|| board.name(), str::to_owned);
                all["volumes"][home][name] =
                    json!({ "Labels": volume["Labels"], "Driver": volume["Driver"] });
            }
        }
        all["files"] = json!({
            "pages": docker(board, "exec plain wget -q -O - http://pages/page")?,
            "things": docker(board, "exec plain cat /things/file")?,
        });
        Ok(Inventory(all))
    }

    /// Checks that all of it is still there.
    pub fn is_kept(&self, lab: &Lab) -> Result<()> {
        lab::must_become("everything that the cluster had", TIMEOUT, || {
            let now = Inventory::of(lab)?;
            let lost = lost(&self.0, &now.0, "");
            ensure!(lost.is_empty(), "not as before:\n  {}", lost.join("\n  "));
            Ok(())
        })
    }
}

/// True if that is there for good: services' own containers and the board's own networks are not.
fn is_lasting(one: &Value) -> bool {
    let of_service = one["Labels"].get("com.docker.swarm.service.id").is_some();
    let local = one["Scope"] == "local";
    !of_service && !local
}

fn get(board: &Board, path: &str) -> Result<Value> {
    board.api("GET", &format!("/v1.41/{path}"), None)?.ok()?.json()
}

/// Parts of `before` that `after` lacks, or has otherwise. New ones are no loss.
fn lost(before: &Value, after: &Value, at: &str) -> Vec<String> {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => before
            .iter()
            .flat_map(|(key, value)| {
                let now = after.get(key).unwrap_or(&Value::Null);
                lost(value, now, &format!("{at}/{key}"))
            })
            .collect(),
        (Value::Array(before), Value::Array(after)) if before.len() == after.len() => before
            .iter()
            .zip(after)
            .enumerate()
            .flat_map(|(number, (before, after))| lost(before, after, &format!("{at}/{number}")))
            .collect(),
        _ if before == after => Vec::new(),
        _ => vec![format!("{at}: {before} became {after}")],
    }
}

/// Containers that run: their ids, with process, time of start and interfaces.
pub struct Running(BTreeMap<String, String>);

/// All containers of all boards.
pub fn running(lab: &Lab) -> Result<Running> {
    let mut all = BTreeMap::new();
    for board in lab.boards() {
        let ids = docker(board, "ps -q --no-trunc")?;
        let line = format!(
            "inspect --format {{{{.Id}}}}={{{{.State.Pid}}}}/{{{{.State.StartedAt}}}} {}",
            ids.replace('\n', " ")
        );
        let said = docker(board, &line)?;
        for (id, start) in said.lines().filter_map(|line| line.split_once('=')) {
            let pid = start.split('/').next().unwrap_or_default();
            // With their indexes: an interface that is made anew has another one.
            let list =
                format!("nsenter -t {pid} -n ip -o link | grep -oE '^[0-9]+: (eth|lan)[0-9]+' | xargs");
            all.insert(
                id.to_owned(),
                format!("{start} {}", board.sh(&["sh", "-c", &list]).ok()?),
            );
        }
    }
    Ok(Running(all))
}

impl Running {
    /// Checks that all of them run on and none was started anew.
    pub fn go_on(&self, lab: &Lab) -> Result<()> {
        let now = running(lab)?;
        let changed: Vec<String> = self
            .0
            .iter()
            .filter(|(id, start)| now.0.get(*id) != Some(start))
            .map(|(id, start)| format!("{id}: {start} became {:?}", now.0.get(id)))
            .collect();
        ensure!(
            changed.is_empty(),
            "containers were restarted, or have other interfaces:\n  {}",
            changed.join("\n  ")
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_new_is_no_loss_and_what_is_gone_or_other_is() {
        let before = json!({ "web": { "Env": ["A=1", "B=2"], "Replicas": 3 } });
        let says = |after: Value| lost(&before, &after, "");
        assert_eq!(says(before.clone()), [""; 0]);
        assert_eq!(
            says(json!({ "web": { "Env": ["A=1", "B=2"], "Replicas": 3, "Init": true }, "db": {} })),
            [""; 0]
        );
        assert_eq!(
            says(json!({ "web": { "Env": ["A=1", "B=3"] } })),
            [
                "/web/Env/1: \"B=2\" became \"B=3\"",
                "/web/Replicas: 3 became null"
            ]
        );
        assert_eq!(says(json!({})).len(), 1);
    }
}
