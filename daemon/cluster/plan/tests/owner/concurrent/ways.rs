//! The concurrent owner changes the app by every way in, between the other actions. [`crate::owner::home::oracle`] judges the results.

use super::Owner;
use crate::owner::home::oracle::{Consent, Exposure, REACH, SIGN_IN};
use crate::owner::home::{APP, Home, RENAMED, SERVICES, digest, removal};
use crate::simulated::spec;
use controlapi::Request;
use controlapi::deployments::Deployment;
use controlapi::review::Origin;
use controlapi::services::{ServiceRequest, SpecSource};
use management::{APP_LABEL, APP_VERSION_LABEL, Consequence, ConsequenceKind, ServiceRevision, Verdict};
use model::errdefs::Error;
use model::{AccessRole, Service, ServiceSpec, UPDATE_LABEL};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use state::View;

type Way = (&'static str, fn(&mut User));

/// Each seed takes each way once, in its own order.
const WAYS: [Way; 12] = [
    ("deploy", User::deploy_edit),
    ("rename or add a service", User::rearrange),
    ("roll a version back", User::roll_version_back),
    ("remove, and install again", User::reinstall),
    ("docker service update", User::update_service),
    ("docker service rollback", User::roll_service_back),
    ("docker stack deploy", User::deploy_stack),
    ("a switch of the page", User::switch),
    ("the settings of two services", User::save_settings),
    ("app update", User::update_app),
    ("automatic update", User::update_automatically),
    ("a commit in Git", User::push_commit),
];

#[test]
#[ignore = "long simulation"]
fn an_owner_changes_the_app_by_every_way() {
    for seed in crate::owner::seeds(6) {
        let mut user = User::new(seed);
        let mut ways = WAYS;
        ways.shuffle(&mut user.owner.rng);
        for (name, way) in ways {
            user.role = if user.chance(0.3) {
                AccessRole::Deploy
            } else {
                AccessRole::Admin
            };
            user.agrees = user.chance(0.6);
            user.owner
                .tell(&format!("{name}, as {}, agrees: {}", user.role, user.agrees));
            way(&mut user);
            user.go_on();
        }
        user.recover();
    }
}

/// The app's compose file.
#[derive(Clone, Copy, Debug, Default)]
struct File {
    db: u32,
    web: u32,
    is_renamed: bool,
    has_worker: bool,
    is_open: bool,
    has_sign_in: bool,
}

impl File {
    /// The database comes first. The app stays on the board that it is bound to.
    fn specs(self, home: &Home) -> Vec<ServiceSpec> {
        let mut own = vec![
            "mount=photos",
            "label:bramble.depends_on=db",
            "label:bramble.route=shop",
        ];
        own.extend(self.is_open.then_some("label:bramble.reach=internet"));
        // Every second release exempts the LAN, so updates and their ways back cross both values.
        let sign_in = match self.web % 2 {
            0 => "label:bramble.sign_in=internet",
            _ => "label:bramble.sign_in=true",
        };
        own.extend(self.has_sign_in.then_some(sign_in));
        let name = if self.is_renamed { RENAMED } else { "shop_web" };
        let (db, web) = (image("db", self.db), image("web", self.web));
        let mut services = vec![
            ("shop_db", &db, vec!["mount=rows"]),
            ("shop_mail", &web, Vec::new()),
            (name, &web, own),
        ];
        services.extend(self.has_worker.then_some(("shop_worker", &web, Vec::new())));
        let board = home.status().app.board;
        let constraint = board.map(|board| format!("constraint=node.hostname_==_{board}"));
        let specs = services.into_iter().map(|(name, image, mut words)| {
            let mut new = ServiceSpec {
                name: name.to_owned(),
                ..ServiceSpec::default()
            };
            words.extend(crate::owner::home::USUAL_WORDS);
            spec::write(&mut new, &words);
            spec::write(&mut new, &[image.as_str()]);
            spec::write(&mut new, constraint.as_deref().as_slice());
            if let Some(old) = home.member(name) {
                new.task_template.force_update = old.spec.task_template.force_update;
                new.task_template
                    .placement
                    .clone_from(&old.spec.task_template.placement);
            }
            new
        });
        specs.collect()
    }
}

fn image(repository: &str, release: u32) -> String {
    format!("image={repository}:1@{}", digest(release))
}

/// True if a service's sign-in has stopped asking the LAN.
fn exempts_lan(before: &View, after: &View) -> bool {
    let has =
        |service: &Service, value: &str| service.spec.labels.get(SIGN_IN).is_some_and(|own| own == value);
    before.members_of(APP).any(|old| {
        has(old, "true")
            && after
                .members_of(APP)
                .any(|new| new.id == old.id && has(new, "internet"))
    })
}

fn revision(service: &Service) -> ServiceRevision {
    ServiceRevision {
        id: service.id.clone(),
        version: service.meta.version,
    }
}

struct User {
    owner: Owner,
    role: AccessRole,
    /// False of a script without `--yes`.
    agrees: bool,
    /// True while the cluster deploys a commit.
    is_commit: bool,
    /// The files of the stored versions.
    versions: Vec<File>,
}

/// The ways.
impl User {
    fn deploy_edit(&mut self) {
        let (file, skips_backup) = (self.edited_file(), self.chance(0.15));
        self.deploy(file, None, skips_backup);
    }

    /// The cluster deploys as an administrator who agrees to nothing. Some commits have no new image.
    fn push_commit(&mut self) {
        let mut file = self.edited_file();
        file.has_worker |= self.chance(0.5);
        (self.role, self.agrees, self.is_commit) = (AccessRole::Admin, false, true);
        self.deploy(file, None, false);
        self.is_commit = false;
    }

    fn rearrange(&mut self) {
        let mut file = self.edited_file();
        match self.chance(0.6) {
            true => file.is_renamed ^= true,
            false => file.has_worker ^= true,
        }
        self.deploy(file, None, false);
    }

    fn roll_version_back(&mut self) {
        let index = self.owner.rng.random_range(0..self.versions.len());
        self.deploy(self.versions[index], Some(index as u32 + 1), false);
    }

    fn reinstall(&mut self) {
        let id = self.owner.home.start(&removal()).unwrap();
        self.wait_while(|home| !home.operation(&id).status.state.has_ended());
        self.owner.pause();
        self.owner.is_pinned &= self.owner.home.status().app.board.is_some();
        match self.chance(0.7) {
            true => self.deploy_edit(),
            false => self.deploy_stack(),
        }
    }

    fn update_service(&mut self) {
        let name = *SERVICES.choose(&mut self.owner.rng).unwrap();
        let repository = if name == "shop_db" { "db" } else { "web" };
        let word = image(repository, self.publish(repository));
        self.edit_service(name, SpecSource::Given, |new| spec::write(new, &[word.as_str()]));
    }

    fn roll_service_back(&mut self) {
        let name = if self.chance(0.7) { "shop_web" } else { "shop_db" };
        self.edit_service(name, SpecSource::Previous, |_| {});
    }

    /// One request for each service, up to the first error.
    fn deploy_stack(&mut self) {
        let mut file = self.edited_file();
        println!("  {file:?}");
        for index in 0..SERVICES.len() + usize::from(file.has_worker) {
            let home = &self.owner.home;
            if index > 0 && home.member("shop_db").is_none() {
                return;
            }
            file.is_renamed = home.simulated.view.service_named(RENAMED).is_some();
            let new = file.specs(home).swap_remove(index);
            if !self.send_service(new, SpecSource::Given) {
                return;
            }
            for _ in 0..self.owner.rng.random_range(0..3) {
                self.owner.tick();
            }
        }
    }

    fn switch(&mut self) {
        let (label, value) = if self.chance(0.5) {
            (REACH, "internet")
        } else {
            (SIGN_IN, "true")
        };
        self.edit_service("shop_web", SpecSource::Given, |new| {
            if new.labels.remove(label).is_none() {
                new.labels.insert(label.to_owned(), value.to_owned());
            }
            println!("  {label}: {:?}", new.labels.get(label));
        });
    }

    /// A deployment without a version.
    fn save_settings(&mut self) {
        let mut services = Vec::new();
        for (name, repository) in [("shop_db", "db"), ("shop_web", "web")] {
            let Some(old) = self.owner.home.member(name) else {
                return;
            };
            let (seen, mut new) = (revision(old), old.spec.clone());
            let word = image(repository, self.publish(repository));
            spec::write(&mut new, &[word.as_str()]);
            if repository == "web" && self.chance(0.4) {
                new.labels.insert(REACH.to_owned(), "internet".to_owned());
            }
            services.push((Some(seen), new));
        }
        let deployment = Deployment {
            services,
            origin: self.origin(),
            agreed: Some(Vec::new()),
            ..Deployment::default()
        };
        self.send(Request::Deploy(Box::new(deployment)));
    }

    fn update_app(&mut self) {
        self.publish("web");
        let update = self.owner.home.publish(&[]);
        let id = model::OperationId::generate(&mut self.owner.home.simulated.rng);
        self.send(Request::CreateOperation(id, Box::new(update)));
    }

    fn update_automatically(&mut self) {
        self.edit_service("shop_web", SpecSource::Given, |new| {
            new.labels.insert(UPDATE_LABEL.to_owned(), "auto".to_owned());
        });
        self.publish("web");
        self.owner.tick();
    }
}

/// The course of a seed.
impl User {
    fn new(seed: u64) -> Self {
        let mut user = Self {
            owner: Owner::new(seed),
            role: AccessRole::Admin,
            agrees: true,
            is_commit: false,
            versions: Vec::new(),
        };
        user.owner.tell("deploy the first version");
        user.owner.home.start_oracle();
        let first = File {
            db: 1,
            web: 1,
            is_open: user.chance(0.4),
            has_sign_in: user.chance(0.6),
            ..File::default()
        };
        assert!(user.deploy(first, None, false));
        user.owner.home.until_running();
        user
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.owner.rng.random_bool(probability)
    }

    /// Gives up after a minute.
    fn wait_while(&mut self, condition: impl Fn(&Home) -> bool) {
        for _ in 0..60 {
            if !condition(&self.owner.home) {
                return;
            }
            self.owner.tick();
        }
    }

    /// Without some waits, each change would only join the update before it.
    fn go_on(&mut self) {
        match self.chance(0.3) {
            true => self.wait_while(Home::is_updating),
            false => self.owner.pause(),
        }
        if self.owner.home.offer().is_some() && self.chance(0.3) {
            self.owner.tell("app restore");
            let restore = self.owner.home.offered_restore();
            self.owner.request(&restore);
        } else if self.chance(0.7) {
            self.owner.act();
        }
    }

    /// Once the faults are over, one restore brings the data back, and one deployment of a good release brings the app back.
    fn recover(&mut self) {
        self.owner.tell("recover");
        self.owner.end_faults();
        self.owner.await_clean_up();
        let home = &mut self.owner.home;
        home.check_owed_restore();
        *home.releases.get_mut("web").unwrap() += 1;
        let file = File {
            db: home.releases["db"],
            web: home.releases["web"],
            ..File::default()
        };
        // A half restored app can't be saved.
        let skips_backup = home.status().app.unfinished_restore.is_some();
        (self.role, self.agrees) = (AccessRole::Admin, true);
        assert!(self.deploy(file, None, skips_backup));
        self.owner.follow_advice();
        assert_eq!(self.owner.home.running_releases(), [file.db, file.web, file.web]);
    }

    /// Moves a repository's tag to a new release.
    fn publish(&mut self, repository: &'static str) -> u32 {
        let release = self.owner.home.releases[repository] + 1;
        self.owner.home.releases.insert(repository, release);
        let is_bad = repository == "web" && self.chance(0.4);
        self.owner.home.bad_releases.extend(is_bad.then_some(release));
        println!("  {repository} {release} is published, migrates and fails: {is_bad}");
        release
    }

    fn edited_file(&mut self) -> File {
        let mut file = *self.versions.last().unwrap();
        if self.chance(0.75) {
            file.web = self.publish("web");
        }
        if self.chance(0.25) {
            file.db = self.publish("db");
        }
        file.is_open ^= self.chance(0.25);
        file.has_sign_in ^= self.chance(0.25);
        file
    }
}

/// The requests. A result is true if the leader has accepted the request.
impl User {
    fn origin(&self) -> Origin {
        Origin {
            role: self.role,
            ..Origin::default()
        }
    }

    fn deploy(&mut self, file: File, based_on: Option<u32>, skips_backup: bool) -> bool {
        let (home, number) = (&self.owner.home, self.versions.len() + 1);
        println!("  version {number}: {file:?}, based on {based_on:?}, skips the backup: {skips_backup}");
        let (view, specs) = (&home.simulated.view, file.specs(home));
        let config = serde_json::json!({
            "Name": format!("{APP}.version-{number}"),
            "Data": "e30=",
            "Labels": { APP_LABEL: APP, APP_VERSION_LABEL: number.to_string() },
        });
        let is_removed = |old: &&Service| specs.iter().all(|new| new.name != old.spec.name);
        let replacement = |new: &ServiceSpec| {
            (
                view.service_named(&new.name).map(|old| revision(old)),
                new.clone(),
            )
        };
        let deployment = Deployment {
            version: (
                format!("version{number}"),
                serde_json::from_value(config).unwrap(),
            ),
            removed: view.members_of(APP).filter(is_removed).map(revision).collect(),
            services: specs.iter().map(replacement).collect(),
            origin: self.origin(),
            based_on,
            agreed: Some(Vec::new()),
            skips_backup,
            is_new_commit: self.is_commit,
            ..Deployment::default()
        };
        let had_sign_in = view
            .members_of(APP)
            .any(|one| one.spec.labels.contains_key(SIGN_IN));
        let needs_agreement = self.is_commit || based_on.is_some() || had_sign_in && !file.has_sign_in;
        let before = Exposure::of(view);
        let is_accepted = self.send(Request::Deploy(Box::new(deployment)));
        assert!(
            self.agrees || !needs_agreement || Exposure::of(&self.owner.home.simulated.view) <= before,
            "a stored version or a lost sign-in has opened the app without a question"
        );
        self.versions.extend(is_accepted.then_some(file));
        is_accepted
    }

    fn edit_service(&mut self, name: &str, source: SpecSource, edit: impl FnOnce(&mut ServiceSpec)) {
        if let Some(mut new) = self.owner.home.member(name).map(|old| old.spec.clone()) {
            edit(&mut new);
            self.send_service(new, source);
        }
    }

    fn send_service(&mut self, new: ServiceSpec, source: SpecSource) -> bool {
        println!("  request for {}", new.name);
        let old = self.owner.home.simulated.service(&new.name);
        let asked = Box::new(ServiceRequest {
            spec: new,
            origin: self.origin(),
            ..ServiceRequest::default()
        });
        let request = match old {
            Some(old) => Request::UpdateService(old.id, old.meta.version, asked, source),
            None => Request::CreateService(asked),
        };
        self.send(request)
    }

    /// Asks for the review first, as clients do. Exactly the requests that the review stops must yield no transaction.
    fn send(&mut self, mut request: Request) -> bool {
        let home = &mut self.owner.home;
        home.judge(None);
        let review = home
            .cluster()
            .public()
            .review(request.clone(), &mut home.simulated.rng);
        let told = review.consequences.unwrap_or_default();
        for one in &told {
            println!("  {:?}: {}", one.verdict, one.text);
        }
        let (mut unanswered, mut skips_backup) = (None, false);
        if let Request::Deploy(deployment) = &mut request {
            skips_backup = deployment.skips_backup;
            match self.agrees {
                true => deployment.agreed = Some(told.iter().map(Consequence::key).collect()),
                false => unanswered = told.iter().find(|one| one.verdict == Verdict::Question),
            }
        }
        let (before, is_admin) = (home.simulated.view.clone(), self.role == AccessRole::Admin);
        let decision = request.decide(
            &before,
            &home.simulated.reports,
            home.simulated.now,
            &mut home.simulated.rng,
        );
        assert_eq!(
            decision.is_err(),
            review.refusal.is_some() || unanswered.is_some(),
            "the decision differs from the review: {:?}, {:?}",
            decision.as_ref().err(),
            review.refusal
        );
        match decision {
            Ok(transaction) => home.simulated.commit(&transaction),
            Err(error) => {
                let text = error.to_string();
                println!("  refused: {text}");
                assert!(
                    !is_admin || !matches!(error, Error::Forbidden(_)),
                    "an administrator is denied access"
                );
                assert!(
                    unanswered.is_none_or(|one| text.contains(&one.text) && text.contains("--yes")),
                    "the refusal lacks the consequence, or the way to agree"
                );
                return false;
            }
        }
        let warnings = |kind: ConsequenceKind| -> Vec<String> {
            let all = told
                .iter()
                .filter(|one| one.kind == kind && one.verdict >= Verdict::Caution);
            all.filter_map(|one| one.service.clone()).collect()
        };
        assert!(
            !exempts_lan(&before, &home.simulated.view) || !warnings(ConsequenceKind::Exposure).is_empty(),
            "the sign-in has stopped asking the LAN without a warning"
        );
        let consent = Consent {
            skips_backup,
            unsaved: warnings(ConsequenceKind::NewImage),
            to_opening: is_admin && !warnings(ConsequenceKind::Exposure).is_empty(),
        };
        home.judge(Some((&before, consent)));
        true
    }
}
