//! The history's words for changes of SSH keys and time servers. The other settings are changed by operations, which it records anyway.

use model::board_settings::{BoardSettings, LiveSettings, ssh_key_label};
use state::View;

/// One sentence for each change between two views.
pub(crate) fn live_changes(before: &View, after: &View) -> Vec<String> {
    let [old, new] = [before, after].map(|view| {
        super::stored(view)
            .map(|stored| BoardSettings::clone(stored))
            .unwrap_or_default()
    });
    let mut changes = between(&old.all.live, &new.all.live, "all boards");
    for (node, own) in &new.exceptions {
        let had = old
            .exceptions
            .get(node)
            .map(|own| own.settings.live.clone())
            .unwrap_or_default();
        changes.extend(between(&had, &own.settings.live, &own.name));
    }
    changes
}

fn between(old: &LiveSettings, new: &LiveSettings, boards: &str) -> Vec<String> {
    let changed = new
        .ssh_keys
        .iter()
        .filter(|(fingerprint, key)| old.ssh_keys.get(*fingerprint) != Some(key));
    let keys = changed.map(|(fingerprint, key)| match &key.value {
        Some(key) => format!("the SSH key {} was added for {boards}", ssh_key_label(key)),
        None => format!("the SSH key {fingerprint} was revoked for {boards}"),
    });

    let servers =
        (old.time_servers != new.time_servers).then(|| format!("the time servers of {boards} were changed"));
    keys.chain(servers).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::board_settings::Revised;

    #[test]
    fn only_keys_that_have_changed_are_named() {
        let with = |keys: &[(&str, Option<&str>)]| {
            let revised = |key: &Option<&str>| Revised {
                value: key.map(str::to_owned),
                revision: 1,
            };
            let ssh_keys = keys
                .iter()
                .map(|(fingerprint, key)| ((*fingerprint).to_owned(), revised(key)))
                .collect();
            LiveSettings {
                ssh_keys,
                time_servers: None,
            }
        };
        let old = with(&[
            ("a", Some("ssh-ed25519 AAAA desk")),
            ("b", Some("ssh-ed25519 BBBB")),
        ]);
        let new = with(&[
            ("a", Some("ssh-ed25519 AAAA desk")),
            ("b", None),
            ("c", Some("ssh-ed25519 CCCC laptop")),
        ]);

        let changes = between(&old, &new, "home-2");
        assert_eq!(changes.len(), 2);
        assert_eq!(changes[0], "the SSH key b was revoked for home-2");
        assert!(changes[1].ends_with("laptop was added for home-2"), "{changes:?}");
    }
}
