//! A database with its files on a share. Databases rely on locks, shared memory and synced writes, which a network file system may break.

use super::{Proposal, Written};
use crate::apps::anonymous::mounts;
use management::{Consequence, ConsequenceKind, Verdict};
use model::{Mount, Reference, Service, ShareSource};
use state::View;
use std::collections::BTreeSet;
use std::path::Path;

/// The data folders that only a database has, whatever its image is called.
const SERVER_FOLDERS: [&str; 3] = [
    "/var/lib/postgresql",
    "/var/lib/postgresql/data",
    "/var/lib/mysql",
];

/// The last parts of images' names, and the folder with their database. Most apps here use SQLite.
const FOLDERS: [(&[&str], &str); 20] = [
    (
        &["postgres", "postgis", "timescaledb", "pgvector"],
        "/var/lib/postgresql/data",
    ),
    (&["mariadb", "mysql"], "/var/lib/mysql"),
    (&["mongo"], "/data/db"),
    (&["influxdb"], "/var/lib/influxdb2"),
    (&["prometheus"], "/prometheus"),
    (&["elasticsearch"], "/usr/share/elasticsearch/data"),
    (&["navidrome", "vaultwarden/server", "gitea/gitea"], "/data"),
    (&["gitea"], "/var/lib/gitea/data"),
    (
        &[
            "audiobookshelf",
            "heimdall",
            "home-assistant",
            "homeassistant",
            "linuxserver/mariadb",
        ],
        "/config",
    ),
    (&["bazarr", "lidarr", "prowlarr", "radarr", "sonarr"], "/config"),
    (&["plex", "pms-docker"], "/config/Library"),
    (&["jellyfin"], "/config/data"),
    (&["mealie", "uptime-kuma"], "/app/data"),
    (&["grafana"], "/var/lib/grafana"),
    (&["linkding"], "/etc/linkding/data"),
    (&["ntfy"], "/var/lib/ntfy"),
    (&["paperless-ngx"], "/usr/src/paperless/data"),
    (&["photoprism"], "/photoprism/storage"),
    (&["pihole"], "/etc/pihole"),
    (&["syncthing"], "/var/syncthing/config"),
];

/// Warns once: the owner has accepted the shares that the service's database was on before.
pub(super) fn consequences(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let accepted = one
        .old
        .map(|old| shares_with_database(change.before, old))
        .unwrap_or_default();
    let warning = |share: &&str| {
        let text = format!(
            "{} keeps a database on the share {share}, where it is slow, and can be damaged when the server or the network fails. Keep \
             the database in a volume of the cluster, and only other files on the share",
            one.new.spec.name
        );
        one.consequence(ConsequenceKind::DatabaseOnShare, Verdict::Caution, share, text)
    };
    shares_with_database(change.after, one.new)
        .difference(&accepted)
        .map(warning)
        .collect()
}

fn shares_with_database<'a>(view: &View, member: &'a Service) -> BTreeSet<&'a str> {
    let holders = database_folders(member).filter_map(|folder| mount_of(member, folder));
    let written = holders.filter(|mount| mount.read_only != Some(true));
    written.filter_map(|mount| share_of(view, mount)).collect()
}

/// The folders in a container that may hold a database.
fn database_folders(member: &Service) -> impl Iterator<Item = &str> {
    let repository = Reference::lenient(member.spec.image()).repository;
    let is_called = move |name: &&str| Path::new(&repository).ends_with(name);
    let known = FOLDERS
        .into_iter()
        .filter(move |(names, _)| names.iter().any(&is_called));

    let container = member.spec.task_template.container_spec.iter();
    let variables = container.flat_map(|container| container.env.iter().flatten());
    let chosen = variables.filter_map(|variable| variable.strip_prefix("PGDATA="));

    let targets = mounts(member).filter_map(|mount| mount.target.as_deref());
    let usual = targets.filter(|target| SERVER_FOLDERS.contains(&target.trim_end_matches('/')));
    usual
        .chain(chosen)
        .chain(known.map(|(_, folder)| -> &str { folder }))
}

/// The innermost mount around a folder.
fn mount_of<'a>(member: &'a Service, folder: &str) -> Option<&'a Mount> {
    let around = mounts(member).filter(|mount| {
        mount
            .target
            .as_ref()
            .is_some_and(|target| Path::new(folder).starts_with(target))
    });
    around.max_by_key(|mount| mount.target.as_ref().map(String::len))
}

/// A mount's options make a share only after this review.
fn share_of<'a>(view: &View, mount: &'a Mount) -> Option<&'a str> {
    let name = mount.source.as_deref()?;
    let driver = mount
        .volume_options
        .as_ref()
        .and_then(|options| options.driver_config.as_ref());
    let declared = driver.and_then(|driver| ShareSource::of_options(driver.options.as_ref()?));
    (declared.is_some() || view.share(name).is_some()).then_some(name)
}
