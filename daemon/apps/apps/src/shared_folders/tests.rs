use super::*;
use crate::translate::translate;
use model::Node;
use serde_json::json;

struct Home {
    cluster: Cluster,
    /// The board that gets new volumes.
    board: &'static str,
    /// The place of the next project.
    place: Option<&'static str>,
    /// False to deploy as the previous release did.
    shares: bool,
    /// The problems of the last deployment.
    said: String,
}

impl Home {
    fn new() -> Self {
        let node = json!({ "Description": { "Engine": { "Labels": { "bramble.system": "1" } } } });
        let node: Node = serde_json::from_value(node).unwrap();
        let cluster = Cluster {
            nodes: vec![node],
            ..Cluster::default()
        };
        Self {
            cluster,
            board: "pi-1",
            place: None,
            shares: true,
            said: String::new(),
        }
    }

    /// Deploys an app that has the folder at `/m`. The app `play` only reads.
    fn deploy(&mut self, app: &str, folder: &str) {
        let mount = json!({ "type": "bind", "source": folder, "target": "/m", "read_only": app == "play" });
        let project = json!({ "services": { "web": { "image": "nginx", "volumes": [mount] } } });
        let source = Source {
            place: self.place.map(str::to_owned),
            ..Source::default()
        };
        let mut wanted = translate(app, &source, &project, &self.cluster);
        if self.shares {
            self.said = format!("{:?}", share(app, &source, &mut wanted, &self.cluster));
        }
        let spec = wanted.services.remove(0).spec;
        for name in spec.task_template.volumes() {
            if self.cluster.volumes.insert(name.to_owned()) {
                self.cluster
                    .listed_volumes
                    .push(json!({ "Name": name, "Status": { "Board": self.board } }));
            }
        }
        self.cluster.services.retain(|old| old.spec.name != spec.name);
        self.cluster.services.push(Service {
            spec,
            ..Service::default()
        });
    }

    /// The volume and the path in it at which an app has a file of its folder.
    fn file(&self, app: &str, path: &str) -> std::path::PathBuf {
        let path = format!("/m/{path}");
        let all = self
            .cluster
            .services_of(app)
            .flat_map(|service| mounts(&service.spec));
        let around = all.filter_map(|mount| Some((mount, paths::below(target(mount), &path)?)));
        let (mount, rest) = around.min_by_key(|(_, rest)| rest.len()).unwrap();
        [mount.source.as_deref().unwrap(), subpath(mount), rest]
            .iter()
            .collect()
    }

    #[track_caller]
    fn has_said(&self, part: &str) {
        assert!(self.said.contains(part), "{}", self.said);
    }
}

#[test]
fn three_apps_share_nested_folders_in_any_order_and_keep_their_mounts() {
    let apps = [("play", ""), ("get", "/TV Shows"), ("kids", "/TV Shows/kids")];
    for top in ["/srv/media", "../media", "~/media"] {
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let mut home = Home::new();
            let [first, second] = [(); 2].map(|()| {
                for (app, rest) in order.map(|index| apps[index]) {
                    home.deploy(app, &format!("{top}{rest}"));
                }
                home.cluster.services.clone()
            });
            assert_eq!(first, second, "{top} {order:?}");
            assert!(!home.said.contains("Warning"), "{}", home.said);
            assert_eq!(home.file("play", "TV Shows/a"), home.file("get", "a"));
            assert_eq!(home.file("play", "TV Shows/kids/a"), home.file("kids", "a"));
            assert_eq!(home.file("get", "kids/a"), home.file("kids", "a"));
            let mut read = home
                .cluster
                .services_of("play")
                .flat_map(|service| mounts(&service.spec));
            assert!(read.all(|mount| mount.read_only == Some(true)));
        }
    }
}

#[test]
fn the_places_of_projects_decide_what_a_relative_path_means() {
    for (place, path, is_shared) in [
        (Some("/apps/play"), "../media", true),
        (Some("/apps/tv/play"), "../../media", true),
        (Some("/other/play"), "../media", false),
        (Some("/apps"), "./media", false),
        (None, "../media", true),
    ] {
        let mut home = Home::new();
        home.place = Some("/apps/get");
        home.deploy("get", "../media");
        home.place = place;
        home.deploy("play", path);
        assert_eq!(
            home.file("get", "a") == home.file("play", "a"),
            is_shared,
            "{place:?}"
        );
        assert_eq!(home.said.contains("of get"), is_shared);
        assert_eq!(home.said.contains("not meant to share"), place.is_none());
    }
    let mut home = Home::new();
    home.deploy("get", "./downloads");
    home.deploy("play", "../get/downloads/done");
    assert_eq!(home.file("get", "done/a"), home.file("play", "a"));
}

#[test]
fn apps_of_an_earlier_release_keep_their_specs_and_new_apps_find_their_files() {
    for top in ["/srv/media", "../media"] {
        let (mut home, inner) = (Home::new(), format!("{top}/TV Shows"));
        home.shares = false;
        home.deploy("get", &inner);
        home.deploy("sort", top);
        let before = home.cluster.services.clone();
        home.shares = true;
        home.deploy("get", &inner);
        home.has_said("is not shared");
        home.deploy("sort", top);
        home.has_said("Add the mount");
        assert_eq!(home.cluster.services, before);
        home.deploy("play", top);
        assert_eq!(home.file("play", "a"), home.file("sort", "a"));
        assert_eq!(home.file("play", "TV Shows/a"), home.file("get", "a"));
    }
}

#[test]
fn a_volume_on_another_board_is_shared_after_the_advised_move() {
    let mut home = Home::new();
    home.deploy("films", "/srv/media/films");
    home.board = "pi-2";
    home.deploy("music", "/srv/media/music");
    home.board = "pi-1";
    home.deploy("play", "/srv/media");
    home.has_said("bramble volume move folder_srv.media.music pi-1");
    assert_ne!(home.file("play", "music/a"), home.file("music", "a"));
    home.cluster.listed_volumes[1]["Status"]["Board"] = "pi-1".into();
    home.deploy("play", "/srv/media");
    assert_eq!(home.file("play", "music/a"), home.file("music", "a"));
}

#[test]
fn a_subpath_outlasts_the_outer_app_and_its_change_is_a_question() {
    let mut home = Home::new();
    home.deploy("play", "/srv/media");
    home.deploy("get", "/srv/media/films");
    home.cluster.services.remove(0);
    // A NAS, which does not run the image.
    home.cluster.nodes.push(Node::default());
    home.deploy("get", "/srv/media/films");
    assert_eq!(home.file("get", "a"), Path::new("folder_srv.media/films/a"));
    home.deploy("get", "/srv/media/movies");
    home.has_said("Question");
    home.deploy("music", "/srv/media/music");
    assert_eq!(home.file("music", "a"), Path::new("folder_srv.media/music/a"));
}

#[test]
fn a_new_folder_belongs_to_puid_and_a_running_service_stays_unchanged() {
    let mount = json!({ "type": "bind", "source": "/srv/films", "target": "/m" });
    let web =
        json!({ "image": "nginx", "environment": { "PUID": "1000", "PGID": "100" }, "volumes": [mount] });
    let project = json!({ "services": { "web": web } });
    let owner = |home: &Home| {
        let wanted = translate("get", &Source::default(), &project, &home.cluster);
        let mount = mounts(&wanted.services[0].spec).next().unwrap();
        mount_label(mount, model::USER_OWNED_LABEL).map(str::to_owned)
    };
    let mut home = Home::new();
    assert_eq!(owner(&home).as_deref(), Some("1000:100"));
    home.deploy("get", "/srv/films");
    assert_eq!(owner(&home), None);
}
