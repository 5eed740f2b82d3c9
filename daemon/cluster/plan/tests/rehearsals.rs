//! The list of an app's data, and what a rehearsal may conclude.

use crate::owner::home::{APP, Home, rehearsal};
use crate::simulated::{node_id, spec};
use controlapi::apps::protected_snapshots;
use management::*;
use model::*;
use serde_json::json;
use state::Transaction;

/// Gives a member's task a volume that only its image declares.
pub fn give_anonymous(home: &mut Home, member: &str, digit: &str, bytes: u64) {
    let node = home.running(member)[0].node_id.clone().unwrap();
    let now = home.running(member)[0].made_at();
    home.simulated.disks.anonymous.insert(node.clone(), now);
    home.anonymous = vec![SavedVolume {
        name: digit.repeat(64),
        node,
        bytes,
        mounted: Some(MountPoint {
            member: member.to_owned(),
            target: "/spool".to_owned(),
        }),
        ..SavedVolume::default()
    }];
    home.pass(2);
}

fn back_up(home: &mut Home, app: &str) -> Result<Vec<String>, String> {
    let id = home.start(&OperationSpec::Backup(Backup {
        volumes: vec![app.to_owned()],
        ..Backup::default()
    }))?;
    home.follow(&id)
        .map(|()| home.operation(&id).status.notes.clone())
}

/// Changes a service's template without replacing its task.
pub fn edit(home: &mut Home, name: &str, change: impl FnOnce(&mut ContainerSpec)) {
    let mut service = home.simulated.service(name).unwrap();
    change(service.spec.task_template.container_spec.as_mut().unwrap());
    home.simulated.commit(Transaction::new().update(service));
    home.pass(1);
}

pub fn copy_of(home: &mut Home, id: &OperationId, index: usize) -> TaskSpec {
    let name = format!("{}_{index}", rehearsal_name(id));
    home.until("the copy", |home| {
        home.simulated.view.service_named(&name).is_some()
    });
    home.simulated
        .view
        .service_named(&name)
        .unwrap()
        .spec
        .task_template
        .clone()
}

/// Rehearses while the database's copy crashes. Returns the error.
fn rehearse_with_crashes(home: &mut Home) -> String {
    let id = home.start(&rehearsal()).unwrap();
    while home.operation(&id).status.state == OperationState::Running {
        let view = home.simulated.view.clone();
        let database = view.service_named(&format!("{}_0", rehearsal_name(&id)));
        for task in database
            .map(|one| home.running(one.id.as_str()))
            .unwrap_or_default()
        {
            home.simulated.fail(&task.id);
        }
        home.pass(1);
    }
    let error = home.follow(&id).unwrap_err();
    let failed = home.operation(&id).status.rehearsal.clone().unwrap().failed_task;
    assert!(failed.is_some(), "{error}");
    error
}

fn summary(home: &Home) -> String {
    Rehearsals::summary(home.status().app.rehearsals.as_ref(), &|_| "then".to_owned())
}

#[test]
fn an_anonymous_volume_on_another_board_is_saved_at_the_apps_moment_and_rehearsed() {
    let home = &mut Home::new(1, Some(2));
    spec::change(
        &mut home.simulated,
        "shop_mail",
        &["constraint=node.hostname_==_board-3"],
    );
    home.until_running();
    give_anonymous(home, "shop_mail", "a", 100);
    assert_eq!(home.anonymous[0].node, node_id(3));
    back_up(home, APP).unwrap();
    let listed = home.status().anonymous_volumes;
    let backup = listed[0].volume.last_backup.clone().unwrap();
    assert_eq!((listed.len(), home.status().volumes.len()), (1, 2));
    assert_eq!(protected_snapshots(&home.simulated.view), [backup.snapshot]);

    let id = home.start(&rehearsal()).unwrap();
    let mounts = copy_of(home, &id, 1).container_spec.unwrap().mounts.unwrap();
    assert_eq!(mounts[0].target.as_deref(), Some("/spool"));
    assert!(is_of_rehearsal(mounts[0].source.as_deref().unwrap()));
    home.follow(&id).unwrap();
    assert_eq!(home.restored.len(), 3);
    assert!(
        home.restored
            .iter()
            .all(|one| one.moment == home.restored[0].moment)
    );
    assert_eq!(summary(home), "A rehearsal proved its backup then.");
}

#[test]
fn an_app_with_only_an_anonymous_volume_is_saved_and_rehearsed_until_it_is_removed() {
    let home = &mut Home::new(1, Some(2));
    spec::create(&mut home.simulated, "queue", &["replicas=1", "image=queue"]);
    home.until("the queue", |home| !home.running("queue").is_empty());
    assert!(
        back_up(home, "queue")
            .unwrap_err()
            .contains("no volume of its own")
    );
    assert!(home.simulated.view.app("queue").is_none());
    give_anonymous(home, "queue", "a", 100);
    back_up(home, "queue").unwrap();
    let spec = Rehearse {
        app: "queue".to_owned(),
        ..Rehearse::default()
    };
    home.carry_out(&OperationSpec::Rehearse(spec)).unwrap();
    let service = home.simulated.service("queue").unwrap();
    home.simulated.commit(Transaction::new().remove(service));
    home.pass(5);
    assert!(home.simulated.view.app("queue").is_none());
}

#[test]
fn a_smaller_successor_does_not_replace_an_anonymous_volume_in_silence() {
    let home = &mut Home::new(1, Some(2));
    let mut save = |digit, bytes| {
        give_anonymous(home, "shop_mail", digit, bytes);
        let is_said = back_up(home, APP)
            .unwrap()
            .concat()
            .contains("new anonymous volume");
        let listed = home.status().anonymous_volumes.remove(0);
        assert_eq!(listed.volume.name, digit.repeat(64));
        let protected = protected_snapshots(&home.simulated.view).len();
        (
            is_said,
            listed.replaced_backup.map(|backup| backup.bytes),
            protected,
        )
    };
    assert_eq!(save("a", 900), (false, None, 1));
    assert_eq!(save("b", 100), (true, Some(900), 2));
    assert_eq!(save("b", 200), (false, Some(900), 2));
    assert_eq!(save("c", 100), (true, Some(900), 2));
    assert_eq!(save("c", 950), (false, None, 1));
}

#[test]
fn the_record_of_an_anonymous_volume_ends_with_a_named_mount_and_replicas_are_left_out() {
    let home = &mut Home::new(1, Some(2));
    give_anonymous(home, "shop_mail", "a", 100);
    back_up(home, APP).unwrap();
    spec::change(&mut home.simulated, "shop_mail", &["replicas=2"]);
    home.pass(10);
    assert!(home.status().anonymous_volumes.is_empty());
    assert_eq!(
        home.status().left_out,
        ["the anonymous volumes at /spool of the tasks of shop_mail"]
    );
    edit(home, "shop_mail", |container| {
        let mount = json!([{ "Type": "volume", "Source": "spool", "Target": "/spool/" }]);
        container.mounts = serde_json::from_value(mount).unwrap();
    });
    assert!(home.status().app.anonymous_backups.is_empty());
}

#[test]
fn a_copy_has_no_privileges_and_its_proof_says_what_it_lacked() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    edit(home, "shop_mail", |container| {
        let nfs = json!({ "DriverConfig": { "Options": { "type": "nfs", "device": ":/scans" } } });
        let wanted = json!({
            "Image": container.image,
            "CapabilityAdd": ["ALL", "CAP_SYS_ADMIN", "chown"],
            "Ulimits": [{ "Name": "rtprio", "Hard": 9, "Soft": 9 }, { "Name": "nofile", "Hard": 99, "Soft": 99 }],
            "Hosts": ["127.0.0.1 me"],
            "Sysctls": { "net.core.somaxconn": "9" },
            "Mounts": [
                { "Type": "bind", "Source": "/srv/photos", "Target": "/photos" },
                { "Type": "bind", "Source": "/etc/localtime", "Target": "/etc/localtime" },
                { "Type": "volume", "Source": "scans", "Target": "/scans", "VolumeOptions": nfs },
                { "Type": "tmpfs", "Target": "/run", "TmpfsOptions": { "Options": [["dev"]] } },
            ],
        });
        *container = serde_json::from_value(wanted).unwrap();
    });
    assert_eq!(
        home.status().left_out,
        ["the folder /srv/photos", "the volume scans (on a server)"]
    );
    let id = home.start(&rehearsal()).unwrap();
    let copy = copy_of(home, &id, 1).container_spec.unwrap();
    assert_eq!(copy.capability_add.as_deref().unwrap(), ["chown"]);
    assert!(copy.hosts.is_some() && copy.sysctls.is_some());
    let text = serde_json::to_string(&copy).unwrap();
    for (part, is_kept) in [
        ("nofile", true),
        ("rtprio", false),
        ("bind", false),
        ("nfs", false),
        ("\"dev\"", false),
    ] {
        assert_eq!(text.contains(part), is_kept, "{part} in {text}");
    }
    home.follow(&id).unwrap();
    let without = ", without the capability ALL, the capability SYS_ADMIN, the folder /srv/photos, the ulimit rtprio, the volume scans (on a server)";
    assert!(home.operation(&id).status.notes.concat().ends_with(without));
    assert_eq!(
        summary(home),
        format!("A rehearsal proved its backup then{without}.")
    );
}

#[test]
fn a_crash_is_the_backups_fault_only_if_the_copy_lacks_nothing() {
    let home = &mut Home::new(1, Some(2));
    spec::change(
        &mut home.simulated,
        "shop_mail",
        &["mount=thumbnails", "label:bramble.volume_affinity=false"],
    );
    home.until_running();
    home.back_up();
    let error = rehearse_with_crashes(home);
    let expected = "shop_db did not become healthy on the restored files, without the cache thumbnails: task: non-zero exit (1)";
    assert!(error.ends_with(expected), "{error}");
    assert!(home.is_told("rehearsal-failed"));

    spec::change(&mut home.simulated, "shop_mail", &["mount=/srv/mail"]);
    home.until_running();
    let error = rehearse_with_crashes(home);
    assert!(
        error.contains("the folder /srv/mail") && error.contains(REHEARSE_LABEL),
        "{error}"
    );
    assert!(!home.is_told("rehearsal-failed") && summary(home).contains("proved nothing"));
}

#[test]
fn the_warning_ends_for_an_app_that_needs_the_internet() {
    let changes: [fn(&mut ContainerSpec); 2] = [
        |container| container.image = Some("docker.io/tailscale/tailscale:stable".to_owned()),
        |container| container.labels = Some([(REHEARSE_LABEL.to_owned(), "false".to_owned())].into()),
    ];
    for change in changes {
        let home = &mut Home::new(1, Some(2));
        home.back_up();
        rehearse_with_crashes(home);
        assert!(home.is_told("rehearsal-failed"));
        edit(home, "shop_mail", change);
        assert!(!home.is_told("rehearsal-failed"));
        assert!(rehearse_with_crashes(home).contains("without access to other networks"));
    }
}

#[test]
fn a_missing_image_or_place_is_no_verdict_but_an_unreadable_backup_is() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    let image = home
        .simulated
        .service("shop_mail")
        .unwrap()
        .spec
        .image()
        .to_owned();
    edit(home, "shop_mail", |container| {
        container.image = Some("missing".to_owned())
    });
    let error = home.carry_out(&rehearsal()).unwrap_err();
    assert!(error.contains("no fault of the backup: No such image"), "{error}");
    edit(home, "shop_mail", |container| container.image = Some(image));

    home.jobs.failure_rate = 1.0;
    let error = home.carry_out(&rehearsal()).unwrap_err();
    assert!(error.contains("could not be fetched"), "{error}");
    assert!(!home.is_told("rehearsal-failed"));

    home.jobs.failure_rate = 0.0;
    let id = home.start(&rehearsal()).unwrap();
    home.unreadable = Some(format!("{}_1", rehearsal_name(&id)).leak());
    assert!(home.follow(&id).unwrap_err().contains("can't be restored"));
    assert!(home.is_told("rehearsal-failed"));
}
