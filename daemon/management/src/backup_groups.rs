//! Sorts a board's volumes into those that are saved at one moment. Pure.

use crate::{Save, SavedApp, is_of_rehearsal};
use model::{LocalContainer, LocalState, MountPoint, SnapshotTag, connected_groups};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A container, as far as it links volumes.
pub struct User {
    service: model::ServiceId,
    /// The name of its service; of a standalone container, its own.
    name: String,
    is_standalone: bool,
    /// Its volumes, each with its path in the container.
    volumes: Vec<(String, String)>,
    /// The volumes that its spec names.
    named: Vec<String>,
}

impl User {
    /// None of a task that has ended: its volumes are leftovers.
    pub fn of(container: &LocalContainer) -> Option<Self> {
        let is_standalone = container.task.is_standalone();
        (is_standalone || matches!(container.state, LocalState::Running | LocalState::Paused)).then(|| Self {
            service: container.task.service_id.clone(),
            name: container.task.origin.service_name.clone(),
            is_standalone,
            named: container.task.spec.volumes().map(str::to_owned).collect(),
            volumes: container
                .mounts
                .iter()
                .map(|mount| (mount.name.clone(), mount.target.clone()))
                .collect(),
        })
    }
}

/// A volume to save.
pub struct Member {
    /// Its name.
    pub name: String,
    /// Its folder.
    pub folder: PathBuf,
    /// The tags that describe its app.
    pub tags: Vec<String>,
    /// True if its app has a volume that can't be saved now.
    pub is_partial: bool,
    /// Its user, if it is anonymous.
    pub mounted: Option<MountPoint>,
    /// True if a backup by name has it for its app's sake.
    is_with_app: bool,
    /// The apps that use it, and the services that are in none of those.
    owners: BTreeSet<String>,
    has_app: bool,
}

/// The user of an anonymous volume: the container that it was made for, else a standalone container that has taken it over. A service
/// that names the volume finds it again, as any named volume.
fn mount_point(name: &String, mounts: &[(&User, &String)]) -> Option<MountPoint> {
    let made_for = mounts.iter().find(|(user, _)| !user.named.contains(name));
    let (user, target) = made_for.or_else(|| mounts.iter().find(|(user, _)| user.is_standalone))?;
    model::is_anonymous_name(name).then(|| MountPoint {
        member: user.name.clone(),
        target: (*target).clone(),
    })
}

fn member((name, folder): (String, PathBuf), users: &[User], apps: &[SavedApp]) -> Member {
    let mounts = users.iter().flat_map(|user| {
        user.volumes
            .iter()
            .filter(|(volume, _)| *volume == name)
            .map(move |(_, target)| (user, target))
    });
    let mounts: Vec<_> = mounts.collect();
    let is_its = |app: &&SavedApp| {
        app.volumes.contains(&name)
            || mounts
                .iter()
                .any(|(user, _)| app.members.contains_key(&user.service))
    };
    let apps: Vec<&SavedApp> = apps.iter().filter(is_its).collect();
    let own = mounts
        .iter()
        .filter(|(user, _)| user.is_standalone && model::is_anonymous_name(&name));
    let of_containers =
        own.map(|(user, target)| SnapshotTag::Mounted.with(format!("{}={target}", user.service)));
    let mounted = mount_point(&name, &mounts);
    let anonymous = mounted.as_ref().map(|point| SnapshotTag::Anonymous.with(point));
    Member {
        tags: apps
            .iter()
            .flat_map(|app| app.tags())
            .chain(of_containers)
            .chain(anonymous)
            .collect(),
        is_with_app: mounted.is_some() && apps.iter().any(|app| app.with_anonymous),
        mounted,
        is_partial: apps.iter().any(|app| app.is_partial),
        owners: apps
            .iter()
            .map(|app| format!("app {}", app.name))
            .chain(mounts.iter().map(|(user, _)| user.service.to_string()))
            .collect(),
        has_app: !apps.is_empty(),
        name,
        folder,
    }
}

/// The groups of a board's share of a backup. The leader does not know anonymous volumes, so they come with the volumes and apps that it names.
/// `only_apps`: the volumes of the share's apps are the only group, as other boards save the rest of those apps at the same moment.
pub fn groups(
    volumes: Vec<(String, PathBuf)>,
    users: &[User],
    share: &Save,
    only_apps: bool,
) -> Vec<Vec<Member>> {
    let volumes = volumes
        .into_iter()
        .filter(|(name, _)| !is_of_rehearsal(name) && !share.done.contains(name));
    let members = volumes.map(|volume| member(volume, users, &share.apps)).collect();
    let mut groups = connected_groups(members, |one, other| !one.owners.is_disjoint(&other.owners));
    if !share.volumes.is_empty() {
        groups.retain(|group| {
            group
                .iter()
                .any(|one| share.volumes.contains(&one.name) || one.is_with_app)
        });
        for group in &mut groups {
            group.retain(|one| share.volumes.contains(&one.name) || model::is_anonymous_name(&one.name));
        }
    }
    if !only_apps {
        return groups;
    }
    let of_apps: Vec<Member> = groups
        .into_iter()
        .filter(|group| group.iter().any(|one| one.has_app))
        .flatten()
        .collect();
    Vec::from_iter((!of_apps.is_empty()).then_some(of_apps))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grouped(share: &Save, only_apps: bool) -> Vec<String> {
        let anonymous = "a".repeat(64);
        let user = |service: &str, volumes: &[&str]| User {
            service: service.into(),
            name: service.to_owned(),
            is_standalone: true,
            named: Vec::new(),
            volumes: volumes
                .iter()
                .map(|name| ((*name).to_owned(), "/data".to_owned()))
                .collect(),
        };
        let users = [
            user("db", &["data", "log"]),
            user("web", &[&anonymous]),
            user("other", &["one", "two"]),
        ];
        let volumes =
            ["data", "idle", "one", "log", "two", &anonymous].map(|name| (name.to_owned(), PathBuf::new()));
        let names = |group: Vec<Member>| {
            Vec::from_iter(
                group
                    .iter()
                    .map(|one| one.name.chars().take(4).collect::<String>()),
            )
            .join("+")
        };
        groups(volumes.into(), &users, share, only_apps)
            .into_iter()
            .map(names)
            .collect()
    }

    #[test]
    fn volumes_are_linked_by_containers_and_apps() {
        let mut share = Save::default();
        assert_eq!(grouped(&share, false), ["data+log", "idle", "one+two", "aaaa"]);
        share.apps = vec![SavedApp {
            members: ["db", "web"].map(|id| (id.into(), Default::default())).into(),
            ..SavedApp::default()
        }];
        assert_eq!(grouped(&share, false), ["data+log+aaaa", "idle", "one+two"]);
        assert_eq!(grouped(&share, true), ["data+log+aaaa"]);
        share.volumes = vec!["data".to_owned()];
        assert_eq!(grouped(&share, false), ["data+aaaa"]);
        share.volumes = vec!["elsewhere".to_owned()];
        assert!(grouped(&share, false).is_empty());
        share.apps[0].with_anonymous = true;
        assert_eq!(grouped(&share, false), ["aaaa"]);
    }

    #[test]
    fn an_anonymous_volume_is_tagged_unless_a_service_names_it() {
        let name = "a".repeat(64);
        for (is_standalone, is_named, expected) in [
            (false, false, &["anonymous:db=/data"][..]),
            (false, true, &[]),
            (true, false, &["mounted:id=/data", "anonymous:db=/data"]),
            (true, true, &["mounted:id=/data", "anonymous:db=/data"]),
        ] {
            let user = User {
                service: "id".into(),
                name: "db".to_owned(),
                is_standalone,
                volumes: vec![(name.clone(), "/data".to_owned())],
                named: Vec::from_iter(is_named.then(|| name.clone())),
            };
            assert_eq!(
                member((name.clone(), PathBuf::new()), &[user], &[]).tags,
                expected
            );
        }
    }
}
