//! The cluster's settings at a boot, and when they change while the board runs.

use super::identity::System;
use super::{DATA_TROUBLE, Setup};
use crate::from_cluster;
use crate::slots::{self, Paths};
use card::from_cluster::{Boot, FromCluster};
use card::{AUTHORIZED_KEYS, Card, SystemFile};
use std::path::Path;

const TIME_SERVERS: &str = "/run/systemd/timesyncd.conf.d/cluster.conf";

impl Setup<'_> {
    /// Notes the edits of the card since the last boot, and begins or ends a trial. This must precede the saving of the card, or a power cut
    /// would hide the edits. `before`: none at the card's first start.
    pub(super) fn advance_cluster_settings(
        &self,
        before: Option<&Card>,
        card: &Card,
        has_passphrase: bool,
    ) -> (FromCluster, anyhow::Result<()>) {
        let paths = Paths::below(self.root);
        let (id, command_line) = (slots::trials::boot(&paths), from_cluster::command_line(self.root));
        let boot = Boot {
            id: &id,
            command_line: &command_line,
            is_slot_on_trial: slots::running(&paths).trial,
        };
        let note_card = |held: &mut FromCluster| match before {
            Some(before) => held.note_edits(before, card, has_passphrase),
            // Without its data partition, every start of a board looks like the first.
            None if self.path(DATA_TROUBLE).exists() => {}
            None => held.awaits_keys = card.ssh_keys.as_ref().is_none_or(Vec::is_empty),
        };

        let saved = from_cluster::update(self.root, |held| {
            held.begin_boot(boot);
            note_card(held);
        });
        match saved {
            Ok(held) => (held, Ok(())),
            // A trial that is not recorded could not be taken back. The card must stay a way in.
            Err(error) => {
                let mut held = from_cluster::read(self.root);
                held.trial = None;
                note_card(&mut held);
                (held, Err(error))
            }
        }
    }
}

/// The settings of systemd-timesyncd. Servers from DHCP are asked only if these do not answer.
pub(super) fn time_servers(held: &FromCluster) -> SystemFile {
    let path = TIME_SERVERS.to_owned();
    match held.live.time_servers.as_deref() {
        Some(servers) if !servers.is_empty() => SystemFile::File {
            path,
            mode: 0o644,
            content: format!("[Time]\nNTP={}\n", servers.join(" ")),
        },
        _ => SystemFile::Absent(path),
    }
}

/// Writes the files of the settings that take effect without a restart.
pub(crate) fn apply_live(root: &Path, card: &Card, held: &FromCluster) -> anyhow::Result<()> {
    let setup = Setup {
        root,
        tools: &System { named: false },
    };
    let card = held.applied_to(card);

    let is_of_ssh = |file: &SystemFile| matches!(file, SystemFile::File { path, .. } | SystemFile::Absent(path) if path == AUTHORIZED_KEYS);
    let files = card::files(&card, &setup.facts()).into_iter().filter(is_of_ssh);
    for file in files.chain([time_servers(held)]) {
        setup.make(&file)?;
    }
    setup.host_key(&card)
}
