use super::*;

/// Does something with the mounted root, in a thread of its own.
fn opened<T: Send + 'static>(rootfs: RootFs, work: impl FnOnce(Root) -> T + Send + 'static) -> T {
    let done = std::thread::spawn(move || rootfs.open().map(work));
    done.join().unwrap().unwrap()
}

#[test]
fn paths_are_as_short_as_they_can_be() {
    let of = |folders: &[&str]| {
        let (parent, names) = shorten(
            &folders
                .iter()
                .map(|&folder| folder.to_owned())
                .collect::<Vec<_>>(),
        );
        (parent.display().to_string(), names)
    };
    assert_eq!(
        of(&["/c/s/12/fs", "/c/s/3/fs"]),
        ("/c/s".into(), "12/fs:3/fs".into())
    );
    assert_eq!(of(&["/c/s/12/fs"]), ("/c/s/12".into(), "fs".into()));
    assert_eq!(
        of(&["/c/s/12", "/c/s/12/fs", "/d"]),
        ("/".into(), "c/s/12:c/s/12/fs:d".into())
    );
}

#[test]
fn the_place_of_a_mount_is_made_where_a_link_leads() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("etc")).unwrap();
    std::os::unix::fs::symlink("/usr/share/zone", dir.path().join("etc/localtime")).unwrap();
    let root = Root::at(dir.path()).unwrap();
    let zone = InnerMount {
        source: Source::Folder("/etc/localtime".into()),
        target: "/etc/localtime".into(),
        writable: false,
    };
    zone.create(&root, false).unwrap();
    assert!(dir.path().join("usr/share/zone").is_file());
}

#[test]
#[ignore = "needs root"]
fn many_layers_make_one_root_with_what_is_mounted_in_it() {
    let dir = tempfile::tempdir().unwrap();
    let at = |path: &str| dir.path().join(path);
    let text = |path: &str| at(path).display().to_string();
    let mut layers = LocalLayers {
        upper: text("own/fs"),
        work: text("own/work"),
        ..LocalLayers::default()
    };
    for layer in 0..120 {
        std::fs::create_dir_all(at(&format!("snapshots/{layer}/fs"))).unwrap();
        std::fs::write(at(&format!("snapshots/{layer}/fs/file-{layer}")), "x").unwrap();
        layers.lower.push(text(&format!("snapshots/{layer}/fs")));
    }
    for folder in ["own/fs", "own/work", "volume", "bound"] {
        std::fs::create_dir_all(at(folder)).unwrap();
    }
    std::fs::write(at("volume/inside"), "volume's").unwrap();
    let inside = |source, target: &str, writable| InnerMount {
        source,
        target: target.into(),
        writable,
    };
    let volume = Subpath {
        data: at("volume"),
        path: ".".to_owned(),
        place: PathBuf::new(),
    };
    let mut rootfs = RootFs {
        layers,
        writable: false,
        inside: vec![
            inside(Source::Volume(volume), "/srv/data", true),
            inside(Source::Folder(at("bound")), "/srv/data/bound", false),
        ],
    };
    let read = |root: Root| {
        let names = ["/file-0", "/file-119", "/srv/data/inside"];
        names.map(|name| root.look(Path::new(name)).is_ok())
    };
    assert_eq!(opened(rootfs.clone(), read), [true; 3]);
    assert_eq!(
        std::fs::read_dir(at("own/fs")).unwrap().count(),
        0,
        "looking changes nothing"
    );
    rootfs.writable = true;
    let write = |root: Root| {
        let write = |folder: &str| {
            let folder = root.folder(Path::new(folder))?;
            std::fs::write(folder.at("new".as_ref()), "new")
        };
        ["/", "/srv/data", "/srv/data/bound"].map(|folder| write(folder).is_ok())
    };
    assert_eq!(opened(rootfs, write), [true, true, false]);
    assert!(at("own/fs/new").exists() && at("volume/new").exists());
    // Nobody but that thread ever saw a mount.
    assert_eq!(std::fs::read_dir(at("own/fs/srv/data")).unwrap().count(), 0);
}
