//! Mounts and volumes.

use super::*;

fn mount(kind: &str, source: &str, target: &str) -> Mount {
    Mount {
        kind: Some(kind.into()),
        source: Some(source.into()),
        target: Some(target.into()),
        ..Mount::default()
    }
}

fn mounted(mounts: Vec<Mount>) -> Result<Vec<Value>, Error> {
    let container = ContainerSpec {
        mounts: Some(mounts),
        ..Default::default()
    };
    let spec = spec_of(container, None)?;
    Ok(spec["mounts"].as_array().unwrap().clone())
}

#[test]
fn a_mount_may_take_the_place_of_one_of_ours_and_a_volume_stays_in_its_folder() {
    let all = mounted(vec![
        mount("tmpfs", "", "/dev/shm"),
        mount("volume", "data-{{.Task.Slot}}", "/data"),
    ])
    .unwrap();
    let at = |target: &str| {
        all.iter()
            .filter(|mount| mount["destination"] == target)
            .collect::<Vec<_>>()
    };
    assert_eq!(at("/dev/shm").len(), 1);
    assert_eq!(at("/data")[0]["source"], "/var/volumes/data-2/_data");
    // What the image calls a volume gets one that goes with the container.
    let own = at("/var/lib/db")[0]["source"].as_str().unwrap();
    assert!(own.starts_with("/var/volumes/") && own.len() == "/var/volumes//_data".len() + 64);
    assert!(mounted(vec![mount("volume", "../../etc", "/data")]).is_err());
    let covered = mounted(vec![mount("tmpfs", "", "/var/lib/db/")]).unwrap();
    assert!(!covered.iter().any(|mount| mount["destination"] == "/var/lib/db"));
}

/// The image calls `/var/lib/db` a volume, and nobody mounts anything else there.
#[test]
fn what_is_mounted_inside_another_mount_is_not_covered_by_it() {
    let all = mounted(vec![
        mount("volume", "uploads", "/var/lib/db/uploads"),
        mount("volume", "cache", "/data/cache"),
        mount("volume", "data", "/data/"),
        mount("bind", "/srv/etc", "/etc"),
    ]);
    let all = all.unwrap();
    let place = |target: &str| {
        all.iter()
            .position(|mount| mount["destination"] == target)
            .unwrap()
    };
    for (outer, inner) in [
        ("/var/lib/db", "/var/lib/db/uploads"),
        ("/data/", "/data/cache"),
        ("/etc", "/etc/resolv.conf"),
    ] {
        assert!(place(outer) < place(inner), "{inner}");
    }
}

#[test]
fn options_of_mounts_are_dockers() {
    let mut scratch = mount("tmpfs", "", "/scratch");
    scratch.tmpfs_options = Some(model::TmpfsOptions {
        size_bytes: Some(4096),
        mode: Some(0o700),
        options: Some(vec![vec!["exec".to_owned()]]),
    });
    let mut bound = mount("bind", "/srv", "/srv");
    bound.read_only = Some(true);
    bound.bind_options = Some(model::BindOptions {
        propagation: Some("rslave".to_owned()),
        ..Default::default()
    });
    let container = ContainerSpec {
        mounts: Some(vec![scratch.clone(), bound]),
        ..Default::default()
    };
    let spec = spec_of(container, None).unwrap();
    let options = |target: &str| {
        let all = spec["mounts"].as_array().unwrap();
        all.iter().find(|mount| mount["destination"] == target).unwrap()["options"].clone()
    };
    assert_eq!(
        options("/scratch"),
        json!(["nosuid", "nodev", "rw", "size=4096", "mode=700"])
    );
    assert_eq!(options("/srv"), json!(["rbind", "rslave", "rro"]));
    assert_eq!(spec["linux"]["rootfsPropagation"], "rslave");
    assert!(
        spec["linux"]["namespaces"]
            .as_array()
            .unwrap()
            .contains(&json!({ "type": "cgroup" }))
    );
    let with = |lines: &[&str]| {
        let words = |line: &&str| line.split('=').map(str::to_owned).collect::<Vec<String>>();
        let mut scratch = scratch.clone();
        scratch.tmpfs_options = Some(model::TmpfsOptions {
            options: Some(lines.iter().map(words).collect()),
            ..Default::default()
        });
        mounted(vec![scratch])
    };
    let all = with(&["rw", "suid", "uid=7", "nodev"]).unwrap();
    let options = all.iter().find(|mount| mount["destination"] == "/scratch");
    assert_eq!(
        options.unwrap()["options"],
        json!(["noexec", "rw", "uid=7", "nodev"])
    );
    assert!(with(&["fly"]).is_err() && with(&["uid=7,exec"]).is_err());
}

/// runc mounts a part of a volume from a place of the board's own; `docker inspect` tells what it is.
#[test]
fn a_part_of_a_volume_is_mounted_from_its_place() {
    let part = |path: &str| {
        let options = model::VolumeOptions {
            subpath: Some(path.to_owned()),
            ..model::VolumeOptions::default()
        };
        let mount = Mount {
            kind: Some("volume".to_owned()),
            source: Some("db".to_owned()),
            target: Some("/part".to_owned()),
            volume_options: Some(options),
            ..Mount::default()
        };
        spec_of(
            ContainerSpec {
                mounts: Some(vec![mount]),
                ..ContainerSpec::default()
            },
            None,
        )
    };
    let spec = part("a/b").unwrap();
    let mounts = spec["mounts"].as_array().unwrap();
    let mount = mounts
        .iter()
        .find(|mount| mount["destination"] == "/part")
        .unwrap();
    let place = mount["source"].as_str().unwrap();
    assert!(place.starts_with("/run/subpaths/"), "{place}");
    let annotations = serde_json::from_value(spec["annotations"].clone()).unwrap();
    let source = volume_mounts::subpath_source(&annotations, place);
    assert_eq!(source, Some("/var/volumes/db/_data/a/b"));
    for path in ["/a", "a/../../x"] {
        let refused = part(path).unwrap_err().to_string();
        assert!(refused.contains("subpath must be a relative path"), "{refused}");
    }
}

#[test]
fn dockers_folder_of_volumes_means_the_boards() {
    let mut container = ContainerSpec {
        mounts: Some(vec![
            mount("bind", "/var/lib/docker/volumes/", "/a"),
            mount("bind", "/var/lib/docker/volumes/db/_data", "/b"),
            mount("bind", "/var/lib/docker/volumes2", "/c"),
            mount("volume", "db", "/d"),
        ]),
        ..ContainerSpec::default()
    };
    find_volumes(&mut container, std::path::Path::new("/state/volumes"));
    let mounts = container.mounts.unwrap();
    let sources: Vec<&str> = mounts
        .iter()
        .filter_map(|mount| mount.source.as_deref())
        .collect();
    assert_eq!(
        sources,
        [
            "/state/volumes",
            "/state/volumes/db/_data",
            "/var/lib/docker/volumes2",
            "db"
        ]
    );
}
