use super::{Origin, Way};
use crate::Request;
use crate::deployments::Deployment;
use crate::secrets_configs::Edit;
use crate::services::{ServiceRequest, SpecSource};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::ConsequenceKind::{self, *};
use management::Verdict::{Caution, Question};
use management::{
    APP_AUTHOR_LABEL, APP_LABEL, APP_ORIGIN_LABEL, APP_ROLE_LABEL, APP_VERSION_LABEL, App, Consequence,
    DeploymentReview, ImageUpdateState, ServiceRevision, Verdict,
};
use model::AccessRole::{self, Admin, Deploy};
use model::errdefs::Error;
use model::{
    ConfigSpec, ImageCheck, LocalVolume, STACK_LABEL, Secret, SecretSpec, Service, ServiceSpec, Timestamp,
};
use plan::Reports;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use state::{Transaction, View};

fn typed<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn now() -> Timestamp {
    Timestamp::from_second(1000).unwrap()
}

fn image(name: &str, release: &str) -> String {
    format!("{name}:{release}@sha256:{}", release.repeat(64))
}

/// A service of the app `shop`, with settings such as `release=2 mount=/:/board bramble.route=shop`.
fn service(name: &str, settings: &str) -> ServiceSpec {
    let mut container = json!({ "Image": image(name, "1") });
    let mut all = json!({ "Name": format!("shop_{name}"), "Labels": { STACK_LABEL: "shop" }, "Mode": { "Replicated": {} } });
    for (key, value) in settings
        .split_whitespace()
        .map(|word| word.split_once('=').unwrap())
    {
        match key {
            "name" => all["Name"] = json!(value),
            "app" => all["Labels"][STACK_LABEL] = json!(value),
            "replicas" => all["Mode"]["Replicated"]["Replicas"] = json!(value.parse::<u64>().unwrap()),
            "rollback" => all["RollbackConfig"] = json!({ "Order": value }),
            "port" => {
                all["EndpointSpec"] =
                    json!({ "Ports": [{ "TargetPort": 80, "PublishedPort": value.parse::<u16>().unwrap() }] })
            }
            "release" => container["Image"] = json!(image(name, value)),
            "env" => container["Env"] = json!([value]),
            "subpath" => container["Mounts"][0]["VolumeOptions"] = json!({ "Subpath": value }),
            "mount" => {
                let mounts: Vec<_> = value
                    .split(',')
                    .map(|one| spec::volume_option(one).unwrap())
                    .collect();
                container["Mounts"] = json!(mounts);
            }
            "secret" => {
                let file = json!({ "Name": "env.PW", "UID": "0", "GID": "0" });
                container["Secrets"] = json!([{ "SecretID": value, "SecretName": value, "File": file }]);
                container["Env"] = json!(["POSTGRES_PASSWORD={{secret \"env.PW\"}}"]);
            }
            label => all["Labels"][label] = json!(value),
        }
    }
    all["TaskTemplate"] = json!({ "ContainerSpec": container });
    typed(all)
}

fn db(settings: &str) -> ServiceSpec {
    service(
        "db",
        &format!("mount=shop_db:/db secret=old bramble.route=shop:80 bramble.sign_in=true {settings}"),
    )
}

/// A secret whose ID and value are its name.
fn secret(name: &str) -> SecretSpec {
    typed(json!({ "Name": name, "Data": BASE64_STANDARD.encode(name) }))
}

fn version(number: usize) -> ConfigSpec {
    let stored = json!({ "Record": { "Data": { "shop_db": { "/db": "shop_db" } } } });
    typed(json!({
        "Name": format!("shop.version-{number}"),
        "Labels": { APP_LABEL: "shop", APP_VERSION_LABEL: number.to_string() },
        "Data": BASE64_STANDARD.encode(stored.to_string()),
    }))
}

fn origin(role: AccessRole) -> Origin {
    Origin {
        role,
        ..Origin::default()
    }
}

fn asked(role: AccessRole, spec: ServiceSpec) -> Box<ServiceRequest> {
    Box::new(ServiceRequest {
        origin: origin(role),
        ..spec.into()
    })
}

fn deploy(deployment: Deployment) -> Request {
    Request::Deploy(Box::new(deployment))
}

/// A cluster with an administrator's first version of `shop`: a database with files, and a web server with the board's time zone.
struct Shop(View);

const TIME_ZONE: &str = "mount=/etc/localtime:/etc/localtime:ro";

impl Shop {
    fn new() -> Self {
        let mut shop = Self(View::default());
        shop.commit(Transaction::new().create(model::Cluster::default()));
        shop.add_secret("old");
        shop.add_secret("bramble-backup-second");
        let first = deploy(shop.deployment(Admin, vec![db(""), service("web", TIME_ZONE)]));
        assert_eq!(shop.verdicts(first.clone()), []);
        shop.submit(first).unwrap();
        let copy = json!({ "Node": "n1", "Contents": "files" });
        let volume: LocalVolume = typed(json!({ "Name": "shop_db", "Copies": [copy] }));
        let app: App =
            typed(json!({ "Name": "shop", "Images": [{ "Image": image("db", "1"), "Data": ["shop_db"] }] }));
        shop.commit(Transaction::new().create(volume).create(app));
        shop
    }

    fn commit(&mut self, transaction: &Transaction) {
        self.0 = self.0.apply(self.0.index() + 1, transaction).unwrap();
    }

    fn add_secret(&mut self, name: &str) {
        self.commit(Transaction::new().create(Secret {
            id: name.into(),
            spec: secret(name),
            ..Secret::default()
        }));
    }

    fn submit(&mut self, request: Request) -> Result<(), Error> {
        let transaction = request.decide(&self.0, &Reports::default(), now(), &mut rand::rng())?;
        self.commit(&transaction);
        Ok(())
    }

    fn review(&self, request: Request) -> DeploymentReview {
        let reviewed = request.review(&self.0, &Reports::default(), now(), &mut rand::rng());
        reviewed.map_or_else(DeploymentReview::from, DeploymentReview::from)
    }

    fn consequences(&self, request: Request) -> Vec<Consequence> {
        let review = self.review(request);
        assert_eq!(review.refusal, None);
        review.consequences.unwrap()
    }

    fn verdicts(&self, request: Request) -> Vec<(ConsequenceKind, Verdict)> {
        self.consequences(request)
            .iter()
            .map(|one| (one.kind, one.verdict))
            .collect()
    }

    fn service(&self, name: &str) -> Service {
        Service::clone(self.0.service_named(name).unwrap())
    }

    fn revision(&self, name: &str) -> Option<ServiceRevision> {
        let found = self.0.service_named(name)?;
        Some(ServiceRevision {
            id: found.id.clone(),
            version: found.meta.version,
        })
    }

    fn remove(&mut self, names: &[&str]) {
        for name in names {
            let id = self.service(name).id;
            self.submit(Request::RemoveService(id, origin(Admin))).unwrap();
        }
    }

    fn deployment(&self, role: AccessRole, specs: Vec<ServiceSpec>) -> Deployment {
        let number = self.0.configs().count() + 1;
        Deployment {
            version: (format!("v{number}"), version(number)),
            services: specs
                .into_iter()
                .map(|spec| (self.revision(&spec.name), spec))
                .collect(),
            origin: origin(role),
            author: Some(format!("ann ({role})")),
            agreed: Some(Vec::new()),
            ..Deployment::default()
        }
    }

    fn settings(&self, role: AccessRole, specs: Vec<ServiceSpec>) -> Deployment {
        Deployment {
            version: Default::default(),
            ..self.deployment(role, specs)
        }
    }

    fn rollback(&self, number: u32, spec: ServiceSpec) -> Deployment {
        Deployment {
            based_on: Some(number),
            ..self.deployment(Admin, vec![spec])
        }
    }

    fn update(&self, role: AccessRole, spec: ServiceSpec, source: SpecSource) -> Request {
        let seen = self.revision(&spec.name).unwrap();
        Request::UpdateService(seen.id, seen.version, asked(role, spec), source)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum WayIn {
    OwnFile,
    StoredVersion,
    EarlierClient,
    Reinstallation,
    /// Also `docker stack deploy`, and the page's switches.
    ServiceUpdate,
    /// The page's Save for several services.
    Settings,
    ServiceRollback,
    RemovalAndCreation,
}

/// The reviews of the requests that give the database this spec.
fn reviews(way: WayIn, role: AccessRole, wanted: ServiceSpec) -> Vec<DeploymentReview> {
    let mut shop = Shop::new();
    if matches!(
        way,
        WayIn::ServiceUpdate | WayIn::Settings | WayIn::ServiceRollback | WayIn::RemovalAndCreation
    ) {
        shop.submit(Request::Secret("new".to_owned(), Edit::Create(secret("new"))))
            .unwrap();
    }
    let mut all = Vec::new();
    let request = match way {
        WayIn::ServiceUpdate => shop.update(role, wanted, SpecSource::Given),
        WayIn::Settings => deploy(shop.settings(role, vec![wanted, service("web", "")])),
        WayIn::ServiceRollback => {
            let current = Service {
                previous_spec: Some(wanted),
                ..shop.service("shop_db")
            };
            shop.commit(Transaction::new().update(current));
            shop.update(role, db(""), SpecSource::Previous)
        }
        WayIn::RemovalAndCreation => {
            all.push(shop.review(Request::RemoveService(shop.service("shop_db").id, origin(role))));
            shop.remove(&["shop_db"]);
            Request::CreateService(asked(role, wanted))
        }
        WayIn::OwnFile | WayIn::StoredVersion | WayIn::EarlierClient | WayIn::Reinstallation => {
            if way == WayIn::Reinstallation {
                shop.remove(&["shop_db", "shop_web"]);
            }
            deploy(Deployment {
                secrets: vec![("new".to_owned(), secret("new"))],
                based_on: (way == WayIn::StoredVersion).then_some(1),
                agreed: (way != WayIn::EarlierClient).then(Vec::new),
                ..shop.deployment(role, vec![wanted, service("web", "")])
            })
        }
    };
    all.push(shop.review(request));
    all
}

/// The first letter of the strictest verdict of a kind, or `-`.
fn letter(reviews: Vec<DeploymentReview>, kind: ConsequenceKind) -> char {
    if let Some(refusal) = reviews.iter().find_map(|review| review.refusal.as_ref()) {
        assert!(refusal.text.ends_with("you have the role deploy"), "{refusal:?}");
        return 'R';
    }
    let all = reviews
        .into_iter()
        .flat_map(|review| review.consequences.unwrap());
    let strictest = all.filter(|one| one.kind == kind).map(|one| one.verdict).max();
    strictest.map_or('-', |verdict| format!("{verdict:?}").remove(0))
}

/// A cell has the verdicts for `admin` and `deploy`.
#[test]
fn every_way_in_meets_every_kind_of_consequence() {
    use WayIn::*;
    let ways = [
        OwnFile,
        StoredVersion,
        EarlierClient,
        Reinstallation,
        ServiceUpdate,
        Settings,
        ServiceRollback,
        RemovalAndCreation,
    ];
    for (kind, change, expected) in [
        (OtherData, "mount=empty:/db", "QQ QQ QQ QQ QQ QQ QQ QQ"),
        (AbandonedData, "app=blog", "QQ QQ QQ QQ QQ QQ QQ QQ"),
        (SecondWriter, "replicas=2", "QQ QQ QQ QQ QQ QQ QQ QQ"),
        (SecondWriter, "rollback=start-first", "CC CC CC CC CC CC CC CC"),
        (NewImage, "release=2", "CC CC CC CC CC CC CC CC"),
        (NewSecret, "secret=new", "CC CC CC CC CC CC CC CC"),
        (Exposure, "bramble.reach=internet", "CR QR CR CR CR CR CR CR"),
        (SignInBypass, "port=81", "CC CC CC CC CC CC CC CC"),
        (BoardAccess, "bramble.pid=host", "CR QR CR CR CR CR CR CR"),
        (
            SecretAccess,
            "secret=bramble-backup-second",
            "CR QR CR CR CR CR CR CR",
        ),
    ] {
        let cells = ways.map(|way| {
            String::from_iter([Admin, Deploy].map(|role| letter(reviews(way, role, db(change)), kind)))
        });
        assert_eq!(cells.join(" "), expected, "{change}");
    }
    for way in ways {
        let last = reviews(way, Deploy, db("colour=red")).pop().unwrap();
        assert_eq!(
            (last.refusal, last.consequences),
            (None, Some(Vec::new())),
            "{way:?}"
        );
    }
}

#[test]
fn compose_is_warned_and_a_look_at_a_volume_is_not() {
    let create = |spec: ServiceSpec| {
        let mut request = asked(Admin, spec);
        request.standalone = Some(model::Standalone::default());
        Request::CreateService(request)
    };
    let of_project = |settings: &str| {
        let mut spec = service(
            "wiki",
            &format!("mount=pages:/pages env=DB_PASSWORD=a {settings}"),
        );
        let labels = ["project", "service", "container-number"]
            .map(|key| (format!("com.docker.compose.{key}"), "1".to_owned()));
        spec.task_template.container_spec.as_mut().unwrap().labels = Some(labels.into());
        create(spec)
    };
    let mut shop = Shop::new();
    shop.submit(of_project("name=first")).unwrap();
    for (change, expected) in [
        ("", None),
        ("subpath=old", Some((OtherData, Question))),
        ("mount=empty:/pages", Some((OtherData, Question))),
        ("mount=pages:/pages,shop_db:/db", Some((SecondWriter, Caution))),
        ("release=2", Some((NewImage, Caution))),
        ("env=DB_PASSWORD=b", Some((NewSecret, Caution))),
        ("bramble.pid=host", Some((BoardAccess, Caution))),
    ] {
        assert_eq!(
            shop.verdicts(of_project(change)),
            Vec::from_iter(expected),
            "{change}"
        );
    }
    shop.submit(create(service("notes", "name=notes mount=notes:/notes")))
        .unwrap();
    let of_page = create(service("fork", "name=notes-new release=2 mount=notes:/notes"));
    assert_eq!(shop.verdicts(of_page), [(NewImage, Caution)]);
    assert_eq!(shop.verdicts(create(service("busybox", "mount=shop_db:/db"))), []);
}

#[test]
fn an_automatic_update_stops_at_a_new_volume_without_a_name() {
    let mut shop = Shop::new();
    let follows = db("bramble.update=auto bramble.update.backup=none");
    shop.submit(shop.update(Admin, follows, SpecSource::Given))
        .unwrap();
    for (path, is_blocked) in [("/db/", false), ("/db/18", true)] {
        let check = ImageCheck {
            image: image("db", "1"),
            digest: Some(format!("sha256:{}", "2".repeat(64))),
            new_volumes: Some(vec![path.to_owned()]),
            ..ImageCheck::default()
        };
        let mut reports = Reports::default();
        reports.image_checks.insert(shop.service("shop_db").id, check);
        let status = plan::image_updates(&shop.0, &reports, now(), &mut rand::rng()).remove(0);
        assert_eq!(status.warning.is_some(), is_blocked);
        assert_eq!(
            status.state == ImageUpdateState::Blocked,
            is_blocked,
            "{:?}",
            status.reason
        );
    }
}

#[test]
fn a_new_image_runs_as_an_update_unless_docker_has_no_backups() {
    for (has_backups, is_deployment, wanted, is_update) in [
        (false, true, db("release=2"), true),
        (false, true, service("web", "release=2"), true),
        (false, true, service("db", "name=shop_worker release=2"), true),
        (
            false,
            true,
            service("db", "name=shop_worker mount=shop_db:/db"),
            false,
        ),
        (false, true, service("cache", ""), false),
        (false, false, db("release=2"), false),
        (true, false, db("release=2"), true),
        (true, false, db("release=2 bramble.update.backup=none"), false),
    ] {
        let mut shop = Shop::new();
        if has_backups {
            shop.add_secret("bramble-backup");
        }
        let request = match is_deployment {
            true => deploy(shop.deployment(Admin, vec![wanted.clone()])),
            false => shop.update(Admin, wanted.clone(), SpecSource::Given),
        };
        shop.submit(request).unwrap();
        assert_eq!(
            shop.0.operations().count(),
            usize::from(is_update),
            "{has_backups} {wanted:?}"
        );
    }
}

#[test]
fn settings_with_new_images_are_one_update_and_cannot_waive_the_backup() {
    let mut shop = Shop::new();
    shop.add_secret("bramble-backup");
    let request = deploy(Deployment {
        skips_backup: true,
        ..shop.settings(Admin, vec![db("release=2"), service("web", "release=2")])
    });
    let by_docker = shop.consequences(shop.update(Admin, db("release=2"), SpecSource::Given));
    assert_eq!(shop.consequences(request.clone())[0], by_docker[0]);
    shop.submit(request).unwrap();
    assert_eq!((shop.0.operations().count(), shop.0.configs().count()), (1, 1));
}

#[test]
fn dockers_rollback_starts_at_once_and_going_forth_again_is_an_update() {
    let mut shop = Shop::new();
    shop.submit(shop.update(Admin, db("release=2"), SpecSource::Given))
        .unwrap();
    shop.add_secret("bramble-backup");
    for updates in [0, 1] {
        let rollback = shop.update(Admin, db(""), SpecSource::Previous);
        assert_eq!(shop.verdicts(rollback.clone())[0].0, NewImage);
        shop.submit(rollback).unwrap();
        assert_eq!(shop.0.operations().count(), updates);
    }
}

#[test]
fn a_renamed_service_is_compared_with_its_predecessor() {
    let shop = Shop::new();
    for (change, expected) in [
        ("env=POSTGRES_PASSWORD=old", None),
        ("env=POSTGRES_PASSWORD=new", Some((NewSecret, Caution))),
        ("release=2", Some((NewImage, Caution))),
    ] {
        let mut renamed = shop.deployment(Admin, vec![db(&format!("name=shop_sql {change}"))]);
        renamed.removed.extend(shop.revision("shop_db"));
        assert_eq!(
            shop.verdicts(deploy(renamed)),
            Vec::from_iter(expected),
            "{change}"
        );
    }
}

#[test]
fn a_stores_app_gets_its_board_only_with_agreement() {
    let mut shop = Shop(View::default());
    shop.commit(Transaction::new().create(model::Cluster::default()));
    for (origin, settings, is_asked) in [
        ("club/shop", "mount=/:/board", true),
        ("club/shop", TIME_ZONE, false),
        ("shop", "mount=/:/board", false),
    ] {
        let mut first = shop.deployment(Admin, vec![service("web", settings)]);
        let labels = first.version.1.labels.as_mut().unwrap();
        labels.insert(APP_ORIGIN_LABEL.to_owned(), origin.to_owned());
        let verdicts = shop.verdicts(deploy(first));
        assert_eq!(
            verdicts.iter().any(|(_, verdict)| *verdict == Question),
            is_asked,
            "{origin} {settings}"
        );
    }
}

#[test]
fn a_generated_password_for_a_forgotten_apps_data_needs_agreement() {
    let mut shop = Shop::new();
    shop.remove(&["shop_db", "shop_web"]);
    shop.submit(Request::Config("v1".to_owned(), Edit::Remove, Deploy))
        .unwrap();
    let app = App::clone(shop.0.app("shop").unwrap());
    shop.commit(Transaction::new().remove(app));
    let mut again = shop.deployment(Admin, vec![db("secret=new")]);
    again.secrets.push(("new".to_owned(), secret("new")));
    again
        .version
        .1
        .labels
        .as_mut()
        .unwrap()
        .insert(APP_ORIGIN_LABEL.to_owned(), "shop".to_owned());
    let refusal = shop.submit(deploy(again.clone())).unwrap_err().to_string();
    assert!(
        refusal.contains("the data in shop_db remains") && refusal.contains("--yes"),
        "{refusal}"
    );

    // The store learns of a volume's removal only with the board's next report.
    let mut without_volume = again.clone();
    without_volume.origin.listed_volumes = Some(Default::default());
    assert_eq!(shop.verdicts(deploy(without_volume)), []);

    again.agreed = Some(
        shop.consequences(deploy(again.clone()))
            .iter()
            .map(Consequence::key)
            .collect(),
    );
    shop.submit(deploy(again)).unwrap();
}

#[test]
fn a_version_gives_no_more_than_its_author_could_have() {
    let mut shop = Shop::new();
    let with_socket = "mount=/run/docker.sock:/socket";
    shop.submit(deploy(
        shop.deployment(Admin, vec![service("agent", with_socket)]),
    ))
    .unwrap();
    let reprogrammed = service("agent", &format!("{with_socket} env=A=b"));
    assert_eq!(shop.verdicts(deploy(shop.rollback(2, reprogrammed.clone()))), []);

    let mut harmless = shop.deployment(Deploy, Vec::new());
    harmless
        .version
        .1
        .labels
        .as_mut()
        .unwrap()
        .insert(APP_ROLE_LABEL.to_owned(), "admin".to_owned());
    shop.submit(deploy(harmless)).unwrap();
    for wanted in [service("web", "mount=/:/board"), reprogrammed] {
        for (base, author) in [(3, "3 by ann (deploy)"), (2, "3 by ann (deploy)"), (9, "unknown")] {
            let found = shop
                .consequences(deploy(shop.rollback(base, wanted.clone())))
                .remove(0);
            assert!(
                found.verdict == Question && found.text.ends_with(author),
                "{found:?}"
            );
        }
    }
    // The second rollback starts from the version that the administrator's first one has stored.
    for (base, name) in [(3, "one"), (4, "two")] {
        shop.submit(deploy(shop.rollback(base, service(name, ""))))
            .unwrap();
        assert!(spec::is_confined(
            &shop.service(&format!("shop_{name}")).spec.labels
        ));
    }
}

#[test]
fn an_own_file_is_questioned_only_if_it_may_inherit_from_a_lesser_role() {
    for (stored, own, is_asked) in [("2", "2", true), ("2", "1", false), ("1", "2", false)] {
        let with_tag = |mut deployment: Deployment, tag: &str| {
            let source = json!({ "Variables": { "TAG": { "Plain": tag } } });
            deployment.version.1.data = Some(BASE64_STANDARD.encode(source.to_string()));
            deploy(deployment)
        };
        let agent = |release: u8| vec![service("agent", &format!("bramble.pid=host env=A={release}"))];
        let mut shop = Shop::new();
        shop.submit(with_tag(shop.deployment(Admin, agent(1)), "1"))
            .unwrap();
        shop.submit(with_tag(shop.deployment(Deploy, Vec::new()), stored))
            .unwrap();
        let found = shop.verdicts(with_tag(shop.deployment(Admin, agent(2)), own));
        assert_eq!(
            found,
            Vec::from_iter(is_asked.then_some((BoardAccess, Question))),
            "{stored} {own}"
        );
    }
}

#[test]
fn a_setting_of_a_lesser_role_gets_no_access_unasked() {
    for (role, verdict) in [(Admin, Caution), (Deploy, Question)] {
        let (mut shop, mut changed) = (Shop::new(), service("web", "env=A=b"));
        spec::owner_settings::note(&service("web", ""), &mut changed);
        shop.submit(shop.update(role, changed.clone(), SpecSource::Given))
            .unwrap();
        let mut wanted = service("web", "bramble.pid=host");
        spec::owner_settings::keep(&changed, &mut wanted);
        assert_eq!(
            shop.verdicts(deploy(shop.deployment(Admin, vec![wanted]))),
            [(BoardAccess, verdict)]
        );
    }
}

#[test]
fn an_administrators_rollback_brings_the_mark_back() {
    let mut shop = Shop::new();
    for (role, settings, source, is_confined) in [
        (Deploy, "env=A=b", SpecSource::Given, true),
        (Admin, "", SpecSource::Given, false),
        (Admin, "", SpecSource::Previous, true),
    ] {
        shop.submit(shop.update(role, service("web", settings), source))
            .unwrap();
        assert_eq!(
            spec::is_confined(&shop.service("shop_web").spec.labels),
            is_confined
        );
    }
}

#[test]
fn deploy_removes_only_its_own_tunnel() {
    for creator in [Admin, Deploy] {
        let tunnel = |settings: &str| service("edge", &format!("bramble.tunnel=true {settings}"));
        let mut shop = Shop::new();
        shop.submit(Request::CreateService(asked(creator, tunnel(""))))
            .unwrap();
        let claimed = tunnel("env=A=b io.bramble.confined=own-tunnel");
        shop.submit(shop.update(Deploy, claimed, SpecSource::Given))
            .unwrap();
        let mut renamed = shop.deployment(Deploy, vec![tunnel("name=shop_other")]);
        renamed.removed.extend(shop.revision("shop_edge"));
        let removal = Request::RemoveService(shop.service("shop_edge").id, origin(Deploy));
        for request in [deploy(renamed), removal] {
            assert_eq!(shop.review(request).refusal.is_none(), creator == Deploy);
        }
    }
}

#[test]
fn configs_neither_forge_nor_remove_a_version() {
    let mut shop = Shop::new();
    let stored = model::Config::clone(shop.0.config(&"v1".into()).unwrap());
    let labelled = |mut spec: ConfigSpec, key: &str| {
        spec.labels
            .as_mut()
            .unwrap()
            .insert(key.to_owned(), "7".to_owned());
        spec
    };
    let relabel = |key: &str| Edit::Update(stored.meta.version, labelled(stored.spec.clone(), key));
    let mut smuggled = shop.deployment(Deploy, Vec::new());
    smuggled.configs.push(("v3".to_owned(), version(3)));
    assert_eq!(shop.submit(deploy(smuggled)).unwrap_err().status(), 403);
    for (id, edit, role, status) in [
        ("v2", Edit::Create(version(2)), Deploy, Some(403)),
        (
            "v2",
            Edit::Create(labelled(version(2), APP_ROLE_LABEL)),
            Admin,
            Some(403),
        ),
        ("v2", Edit::Create(version(2)), Admin, None),
        ("v1", relabel(APP_VERSION_LABEL), Deploy, Some(403)),
        ("v1", relabel(APP_LABEL), Deploy, Some(403)),
        ("v1", relabel(APP_AUTHOR_LABEL), Deploy, Some(403)),
        ("v1", relabel("note"), Deploy, None),
        ("v1", Edit::Remove, Deploy, Some(403)),
        ("v1", Edit::Remove, Admin, None),
    ] {
        let error = shop
            .submit(Request::Config(id.to_owned(), edit.clone(), role))
            .err();
        assert_eq!(error.map(|error| error.status()), status, "{role} {edit:?}");
    }
}

#[test]
fn a_request_that_names_no_origin_has_no_rights() {
    let mut shop = Shop::new();
    let mut request = Box::new(ServiceRequest::from(service(
        "edge",
        "bramble.pid=host bramble.tunnel=true",
    )));
    assert_eq!(
        shop.submit(Request::CreateService(request.clone()))
            .unwrap_err()
            .status(),
        403
    );
    request.origin = Origin::admin(Way::Cluster);
    shop.submit(Request::CreateService(request)).unwrap();
    let removal = Request::RemoveService(shop.service("shop_edge").id, Origin::default());
    assert_eq!(shop.submit(removal).unwrap_err().status(), 403);
}

#[test]
fn a_commit_asks_before_it_gets_the_board_and_always_runs_as_an_update() {
    let mut shop = Shop::new();
    let commit = |settings: &str| {
        deploy(Deployment {
            is_new_commit: true,
            ..shop.deployment(Admin, vec![service("web", settings)])
        })
    };
    let (greedy, plain) = (commit("mount=/:/board"), commit("env=A=1"));
    assert!(shop.verdicts(greedy.clone()).contains(&(BoardAccess, Question)));
    assert_eq!(shop.submit(greedy).unwrap_err().status(), 409);
    shop.submit(plain).unwrap();
    assert!(shop.0.operations().any(|one| one.change().is_some()));
}

#[test]
fn a_commit_asks_before_it_gets_objects_from_outside_its_app() {
    let mut shop = Shop::new();
    shop.add_secret("vault");
    let neighbour = service("db", "name=shop_two_db app=shop_two mount=shop_two_db:/db");
    shop.submit(Request::CreateService(asked(Admin, neighbour)))
        .unwrap();
    for (settings, is_new_commit, expected) in [
        ("mount=photos:/in:ro", true, true),
        ("mount=shop_two_db:/in:ro", true, true),
        ("secret=vault", true, true),
        ("secret=vault", false, false),
        ("secret=old mount=shop_cache:/cache", true, false),
    ] {
        let verdicts = shop.verdicts(deploy(Deployment {
            is_new_commit,
            ..shop.deployment(Admin, vec![service("web", settings)])
        }));
        assert_eq!(
            verdicts.contains(&(ForeignAccess, Question)),
            expected,
            "{settings}"
        );
    }
}

#[test]
fn a_strangers_first_file_asks_for_all_but_its_own_objects_and_shared_media() {
    let mut shop = Shop(View::default());
    shop.commit(Transaction::new().create(model::Cluster::default()));
    shop.add_secret("vault");
    for settings in [
        "name=player_web app=player mount=folder_DATA.Media:/media",
        "name=diary_web app=diary mount=folder_DATA:/pages subpath=AppData/diary",
    ] {
        shop.submit(Request::CreateService(asked(Admin, service("web", settings))))
            .unwrap();
    }
    let (store, git) = (
        (APP_ORIGIN_LABEL, "club/shop"),
        (management::APP_COMMIT_LABEL, "1a2b"),
    );
    for ((label, value), settings, expected) in [
        (git, "mount=shop_cache:/cache", None),
        (git, "secret=vault", Some(ForeignAccess)),
        (git, "mount=folder_DATA.Media:/in:ro", Some(ForeignAccess)),
        (git, "mount=/:/board:ro", Some(BoardAccess)),
        (store, "secret=vault", Some(ForeignAccess)),
        (store, "mount=folder_DATA.Media:/in:ro", None),
        (store, "mount=folder_DATA:/in:ro", Some(ForeignAccess)),
        (
            store,
            "mount=folder_DATA.AppData.bank:/in:ro",
            Some(ForeignAccess),
        ),
        (store, "mount=folder_DATABASE:/in:ro", Some(ForeignAccess)),
        ((APP_ORIGIN_LABEL, "shop"), "mount=samba_files:/in:ro", None),
    ] {
        let mut first = shop.deployment(Admin, vec![service("web", settings)]);
        let labels = first.version.1.labels.as_mut().unwrap();
        labels.insert(label.to_owned(), value.to_owned());
        let verdicts = shop.verdicts(deploy(first));
        for kind in [ForeignAccess, BoardAccess] {
            assert_eq!(
                verdicts.contains(&(kind, Question)),
                expected == Some(kind),
                "{value} {settings}"
            );
        }
    }
}

#[test]
fn a_database_on_a_share_is_a_caution_once() {
    let mut shop = Shop::new();
    shop.commit(Transaction::new().create(model::Share {
        name: "nas".to_owned(),
        ..model::Share::default()
    }));
    let deployment =
        |shop: &Shop, added| deploy(shop.deployment(Admin, vec![db(""), service("web", TIME_ZONE), added]));
    let warns = |shop: &Shop, added| {
        shop.verdicts(deployment(shop, added))
            .contains(&(DatabaseOnShare, Caution))
    };

    for (image, settings, expected) in [
        ("postgres", "mount=nas:/var/lib/postgresql", true),
        ("postgres", "mount=nas:/pg env=PGDATA=/pg/17", true),
        ("postgres", "mount=nas:/dumps", false),
        (
            "postgres",
            "mount=nas:/var/lib,shop_pg:/var/lib/postgresql/data",
            false,
        ),
        ("custom", "mount=nas:/var/lib/mysql", true),
        ("custom", "mount=nas:/config", false),
        ("jellyfin", "mount=nas:/config", true),
        ("jellyfin", "mount=nas:/config:ro", false),
        ("jellyfin", "mount=shop_config:/config,nas:/media", false),
    ] {
        assert_eq!(
            warns(&shop, service(image, settings)),
            expected,
            "{image} {settings}"
        );
    }

    let accepted = deployment(&shop, service("mongo", "mount=nas:/data/db"));
    shop.submit(accepted).unwrap();
    assert!(!warns(&shop, service("mongo", "mount=nas:/data/db env=A=1")));
}

#[test]
fn no_service_gets_the_token_of_a_store() {
    let mut shop = Shop::new();
    shop.commit(Transaction::new().create(Secret {
        id: "harmless".into(),
        spec: secret("bramble.store.club"),
        ..Secret::default()
    }));
    let wanted = |name: &str| service(name, "secret=harmless");
    let requests = [
        Request::CreateService(asked(Admin, wanted("new"))),
        shop.update(Admin, wanted("web"), SpecSource::Given),
        deploy(shop.deployment(Admin, vec![wanted("web")])),
    ];
    for request in requests {
        assert_eq!(shop.submit(request).unwrap_err().status(), 403);
    }
}
