//! The output of `bramble swarm join-key` and `lock-out`. Pure.

use model::{KeyStatus, NodeKeyStatus, NodeState, first_names};

pub(super) const NO_JOIN_KEY: &str = "This cluster was created with docker swarm init and has no join key: use docker swarm join-token worker.";

const PAGE_WARNING: &str = "Until a board has the new join key, its web page may accept the old initial password. To prevent that, \
     run bramble password --new.";
const ROOT_WARNING: &str = "\
The old root key stays valid until every board has the new one, and a lost manager's card has the old key.
Switch these boards on, or remove them (docker node rm).";

/// The join key, and how cards get it. The page may show another name than the one that boards join by.
pub(super) fn join_key(keys: &KeyStatus) -> String {
    let Some(key) = &keys.join_key else {
        return NO_JOIN_KEY.to_owned();
    };
    let (cluster, key) = (&keys.cluster, key.reveal());
    format!(
        "A new card or PC needs these lines in bramble.toml:\n\n    cluster = {cluster:?}\n    join-key = {key:?}\n\n\
         hardware/flash reads the key from ~/.config/bramble/{cluster}.conf: replace the old key there, without the quotes.\n\
         On a computer without that file, use --join-key-file. bramble password shows the web page's password."
    )
}

/// What a lock-out is going to do.
pub(super) fn consequences(keys: &KeyStatus, lost: &[&NodeKeyStatus]) -> String {
    let names = |is_lost: bool| {
        let nodes = keys.nodes.iter().filter(|node| lost.contains(node) == is_lost);
        nodes
            .map(|node| node.hostname.as_str())
            .collect::<Vec<_>>()
            .join(", ")
    };
    let removal = match lost {
        [] => String::new(),
        _ => format!(
            "This removes {}, with all containers and volumes there.\n",
            names(true)
        ),
    };
    format!(
        "{removal}These nodes get new keys: {}. If one of them is not yours, lock it out too.\nJoin tokens, \
         web page sessions and all certificates of bramble context become invalid.",
        names(false)
    )
}

/// The steps that remain for the user after a lock-out.
pub(super) fn next_steps(keys: &KeyStatus) -> String {
    let unlock = keys.unlock_key.as_ref().map(|key| {
        format!(
            "This is the new unlock key. A manager that is now off or locked needs the old key once \
             more.\n\n    {}\n\n",
            key.reveal()
        )
    });
    format!(
        "{}Next steps (see daemon/docs/guide/access.md#a-card-is-lost):\n\
         - Managers and the standby have the backup key. Create a new repository before the next backup: bramble backup init\n\
         - Make a backup, because older backups contain the old keys: bramble backup\n\
         - Create new certificates for other computers: bramble context create\n\
         - Change the secrets and passwords that were on the card.",
        unlock.unwrap_or_default()
    )
}

/// What the command is still waiting for; none if all remaining boards are offline or cannot accept the key.
pub(super) fn awaited(keys: &KeyStatus) -> Option<String> {
    let is_awaited = |node: &&NodeKeyStatus| {
        node.state != NodeState::Down && (node.lacks_root || node.lacks_join_key && !node.is_outdated)
    };
    let names: Vec<String> = keys
        .nodes
        .iter()
        .filter(is_awaited)
        .map(|node| node.hostname.clone())
        .collect();
    if !names.is_empty() {
        return Some(first_names(&names));
    }
    let is_due = keys.root_rotation_in_progress && !keys.nodes.iter().any(|node| node.lacks_root);
    is_due.then(|| "the root key rotation to finish".to_owned())
}

/// The boards that lack new keys, and what that means.
pub(super) fn progress(keys: &KeyStatus) -> String {
    let mut lines: Vec<String> = keys.nodes.iter().filter_map(lack).collect();
    if lines.is_empty() {
        return "All boards have the newest keys.".to_owned();
    }
    if keys.nodes.iter().any(|node| node.lacks_join_key) {
        lines.push(PAGE_WARNING.to_owned());
    }
    if keys.root_rotation_in_progress {
        lines.push(ROOT_WARNING.to_owned());
    }
    lines.push("Run bramble swarm join-key to see this list again.".to_owned());
    lines.join("\n")
}

fn lack(node: &NodeKeyStatus) -> Option<String> {
    let what = match (node.lacks_join_key, node.lacks_root) {
        (true, true) => "the join key and the root key",
        (true, false) => "the join key",
        (false, true) => "the root key",
        (false, false) => return None,
    };
    let why = match node.state {
        _ if node.lacks_join_key && node.is_outdated => "it runs an older release (bramble update)",
        NodeState::Ready => "see docker info on that board",
        _ => "it is off, and catches up when it is back",
    };
    Some(format!("{} lacks {what}: {why}.", node.hostname))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boards_that_are_off_or_outdated_are_named_but_not_awaited() {
        let node = |hostname: &str, state, is_outdated| NodeKeyStatus {
            hostname: hostname.to_owned(),
            state,
            is_outdated,
            lacks_join_key: true,
            ..NodeKeyStatus::default()
        };
        let mut keys = KeyStatus {
            nodes: vec![
                node("off", NodeState::Down, false),
                node("old", NodeState::Ready, true),
                node("on", NodeState::Ready, false),
            ],
            ..KeyStatus::default()
        };
        assert_eq!(awaited(&keys).as_deref(), Some("on"));
        keys.nodes[2].lacks_join_key = false;
        assert_eq!(awaited(&keys), None);
        let text = progress(&keys);
        assert!(text.starts_with("off lacks the join key: it is off"), "{text}");
        assert!(
            text.contains("old lacks the join key: it runs an older release"),
            "{text}"
        );
        assert!(!text.contains("on lacks") && !text.contains("root key"), "{text}");
    }
}
