//! What `bramble swarm join-key` and `lock-out` tell a person; pure.

use model::{KeyStatus, NodeKeyStatus, NodeState, first_names};

pub(super) const NO_JOIN_KEY: &str = "This cluster was founded by hand and has no join key.";

const PAGE_WARNING: &str = "\
Until a board has the join key, its web page may take the old first password. bramble password --new ends that.";
const ROOT_WARNING: &str = "\
The old root key counts until every board has followed, and a lost card of a manager has that key. Switch these
boards on, or remove them (docker node rm).";

/// The join key, and how cards get it.
pub(super) fn join_key(keys: &KeyStatus) -> String {
    let Some(key) = &keys.join_key else {
        return NO_JOIN_KEY.to_owned();
    };
    format!(
        "New cards need this line in bramble.toml:\n\n    join-key = {:?}\n\n\
         hardware/flash takes the key from ~/.config/bramble/{}.conf: put it there in place of the old one, without the\n\
         quotes. On a computer without that file, give it by --join-key-file. bramble password shows the page's password.",
        key.reveal(),
        keys.cluster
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
            "This removes {}, with the containers and volumes there.\n",
            names(true)
        ),
    };
    format!(
        "{removal}These nodes get new keys: {}. If one of them is not yours, lock it out too.\n\
         Join tokens, sessions of the web page and all certificates of bramble context end.",
        names(false)
    )
}

/// What is left to a person after a lock-out.
pub(super) fn next_steps(keys: &KeyStatus) -> String {
    let unlock = keys.unlock_key.as_ref().map(|key| {
        format!(
            "The new unlock key; a manager that is off or locked now needs the old one once more:\n\n    {}\n\n",
            key.reveal()
        )
    });
    format!(
        "{}Left to you (\"A card is lost\" in daemon/cluster/pki/KEYS.md):\n\
         - A manager's card has the backup key. Begin a new repository before the next backup: bramble backup init\n\
         - Make a backup, as older ones bring the old keys back: bramble backup\n\
         - Make new certificates for other computers: bramble context create\n\
         - Change the secrets and passwords that the card had.",
        unlock.unwrap_or_default()
    )
}

/// What the command still waits for; none if only boards are left that are off or can't take the key.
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
    is_due.then(|| "the new root key to take over".to_owned())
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
    lines.push("bramble swarm join-key shows this list again.".to_owned());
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
