//! The review of a change of an app: its state before and after, and who asks by which way, give a list of [`Consequence`]s.
//!
//! ```text
//! data       other data, abandoned data, second writers      existing_data: what the app had, also if it was removed
//! images     a new image on old data
//! secrets    a new password on old data                      backup_scope: data that leaves the backups
//! exposure   more people, or less proof
//! access     more of the board, or of the cluster's secrets   board_access: what a spec asks for; mark: what boards enforce
//! other_apps what a stranger's file takes from outside its app   absent_board: a board that is gone
//! closed     what an update must not reopen when it goes back   database_on_share: a database on a NAS
//! share_options options that give a volume other files
//! ```
//! `controlapi` applies it to the transactions of requests, and the planner to updates of images.

mod absent_board;
mod access;
mod backup_scope;
mod board_access;
pub(crate) mod closed;
mod data;
mod database_on_share;
mod existing_data;
mod exposure;
mod images;
mod mark;
mod other_apps;
mod secrets;
mod share_options;

pub use access::{secret_refusal, wish_refusal};
pub(crate) use board_access::DEFAULT_CAPABILITIES;
pub use mark::{keeps_foreign_settings, mark, mark_stored};

use crate::Reports;
use management::{Consequence, ConsequenceKind, DeploymentRemark, Verdict};
use model::{AccessRole, Notice, Service, Timestamp};
use rand::Rng;
use spec::{DataPlaces, ReservedVolume};
use state::{Transaction, View};
use std::collections::BTreeMap;

/// The places at which services have written, by the services' names.
pub type Places = BTreeMap<String, DataPlaces>;

/// Who asks for a change, and how. The default has the lowest role, so a caller that says nothing gains nothing.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The user's role.
    pub role: AccessRole,
    /// The way by which the change comes.
    pub way: Way,
    /// The volumes that the boards have listed for this request, as their reports lag behind. Absent if the boards were not asked.
    pub listed_volumes: Option<BTreeMap<String, Option<ReservedVolume>>>,
}

impl Origin {
    /// An administrator, or the cluster itself.
    pub fn admin(way: Way) -> Self {
        Self {
            role: AccessRole::Admin,
            way,
            listed_volumes: None,
        }
    }
}

/// A way by which an app changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Way {
    /// Docker's routes, which change one service or container, and can't ask.
    #[default]
    Docker,
    /// A version of an app.
    Deployment(Provenance),
    /// An update to the newer image of a tag, with the paths that only the new image declares as volumes.
    Automatic(Vec<String>),
    /// A step of an operation. Its specs derive from specs that have passed the review.
    Cluster,
}

/// Where the file of a deployment comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    /// True if the file is a stored version's, or a new commit's. A user's own file only inherits variables and volumes from the current version.
    pub is_stored: bool,
    /// True of a ready app, whose passwords are generated.
    pub is_ready_app: bool,
    /// True of a store's app, whose owner may never have seen its file.
    pub is_from_store: bool,
    /// True of an app from a Git repository.
    pub is_from_git: bool,
    /// A version that has a part in the specs and is not known to be an administrator's, as a phrase that names the author.
    pub foreign_version: Option<String>,
}

/// A change of one app.
pub struct Proposal<'a> {
    /// The app's name.
    pub app: &'a str,
    /// The store without the change.
    pub before: &'a View,
    /// The store with the change, under a later index.
    pub after: &'a View,
    /// The nodes' reports.
    pub reports: &'a Reports,
    /// Who asks, and how.
    pub origin: &'a Origin,
    /// The places that the app's current version records. They stand in for removed services.
    pub recorded: &'a Places,
    /// True if the user wants no backup before new images.
    pub skips_backup: bool,
}

/// The result of a review.
#[derive(Clone, Debug, Default)]
pub struct Review {
    /// The consequences.
    pub consequences: Vec<Consequence>,
    /// True if the change has to run as an update.
    pub is_update: bool,
    /// All new access, whatever its verdict, for clients of earlier releases.
    pub new_access: Vec<DeploymentRemark>,
}

/// A service or container that a change writes.
struct Written<'a> {
    /// Its earlier state, which may have been in another app.
    old: Option<&'a Service>,
    new: &'a Service,
}

/// Reviews a change of an app.
pub fn review(change: &Proposal<'_>, now: Timestamp, rng: &mut impl Rng) -> Review {
    let mut review = change.apply_rules();
    images::add_protection(change, &mut review, now, rng);
    review
}

/// The first question that an update of a service to this image would raise.
pub(crate) fn question_of_update(
    view: &View,
    reports: &Reports,
    service: &Service,
    image: String,
    new_volumes: Vec<String>,
) -> Option<Consequence> {
    let mut updated = Service::clone(view.service(&service.id)?);
    updated.spec.task_template.container_spec.as_mut()?.image = Some(image);
    let after = view
        .apply(view.index() + 1, Transaction::new().update(updated))
        .ok()?;
    let change = Proposal {
        app: service.app(),
        before: view,
        after: &after,
        reports,
        origin: &Origin::admin(Way::Automatic(new_volumes)),
        recorded: &Places::new(),
        skips_backup: false,
    };
    let all = change.apply_rules().consequences;
    all.into_iter().find(|one| one.verdict >= Verdict::Question)
}

impl<'a> Proposal<'a> {
    fn apply_rules(&self) -> Review {
        let written = self.written();
        let note = written.iter().find_map(|one| self.author_note(one));
        let is_stored = note.is_some() || self.provenance().is_some_and(|file| file.is_stored);
        let mut exposed =
            exposure::consequences(self.before, self.after, self.app, self.origin.role, is_stored);
        for one in exposed.iter_mut().filter(|one| one.verdict == Verdict::Question) {
            one.text.push_str(note.as_deref().unwrap_or_default());
        }
        let mut review = Review {
            consequences: data::consequences(self, &written),
            ..Review::default()
        };
        images::add(self, &written, &mut review);
        review
            .consequences
            .extend(written.iter().flat_map(|one| secrets::consequences(self, one)));
        review.consequences.extend(exposed);
        for one in &written {
            access::add(self, one, &mut review);
            review.consequences.extend(other_apps::consequences(self, one));
            review.consequences.extend(backup_scope::consequences(self, one));
            review.consequences.extend(absent_board::consequence(self, one));
            review.consequences.extend(share_options::consequences(self, one));
            review
                .consequences
                .extend(database_on_share::consequences(self, one));
        }
        review
    }

    fn written(&self) -> Vec<Written<'a>> {
        let mut all = Vec::new();
        for new in self.after.members_of(self.app) {
            let same = self.before.service(&new.id);
            if same.is_none_or(|old| old.meta.version != new.meta.version) {
                // A deployment replaces a service whose mode changes.
                let old = same.or_else(|| self.before.service_named(&new.spec.name));
                let old = old.map(|old| &**old).or_else(|| self.recreated_by(new));
                all.push(Written { old, new });
            }
        }
        all.sort_by(|a, b| a.new.spec.name.cmp(&b.new.spec.name));
        all
    }

    /// Compose creates a container under a temporary name, before it removes the container that had this place in the project. The page
    /// does the same under the name `NAME-new`.
    fn recreated_by(&self, new: &Service) -> Option<&'a Service> {
        let Some(place) = place_in_project(new) else {
            let old: &Service = self.before.service_named(new.spec.name.strip_suffix("-new")?)?;
            let shares_data = !existing_data::data_of(old).is_disjoint(&existing_data::data_of(new));
            return (old.standalone.is_some() && new.standalone.is_some() && shares_data).then_some(old);
        };
        self.before
            .members_of(self.app)
            .find(|old| place_in_project(old) == Some(place))
    }

    fn provenance(&self) -> Option<&'a Provenance> {
        match &self.origin.way {
            Way::Deployment(provenance) => Some(provenance),
            Way::Docker | Way::Automatic(_) | Way::Cluster => None,
        }
    }

    /// True if the file's authors have no role in the cluster.
    fn is_by_stranger(&self) -> bool {
        self.provenance()
            .is_some_and(|file| file.is_from_store || file.is_from_git)
    }

    /// The end of a question, if a lesser role may have a part in a service that an administrator deploys.
    fn author_note(&self, one: &Written<'_>) -> Option<String> {
        let settings = || {
            let old = one
                .old
                .filter(|old| keeps_foreign_settings(&old.spec, &one.new.spec))?;
            Some(format!(
                "settings of {} that the role deploy may have made",
                old.spec.name
            ))
        };
        let source = self.provenance()?.foreign_version.clone().or_else(settings)?;
        Some(format!(". This deployment builds on {source}"))
    }
}

/// The Compose service and the number of a container; none for a container of `docker run` or `docker compose run`.
fn place_in_project(member: &Service) -> Option<(&String, &String)> {
    member.standalone.as_ref()?;
    let labels = member
        .spec
        .task_template
        .container_spec
        .as_ref()?
        .labels
        .as_ref()?;
    let label = |name: &str| labels.get(&format!("com.docker.compose.{name}"));
    let is_one_off = label("oneoff").is_some_and(|value| value == "True");
    label("service")
        .zip(label("container-number"))
        .filter(|_| !is_one_off)
}

impl Written<'_> {
    fn consequence(
        &self,
        kind: ConsequenceKind,
        verdict: Verdict,
        subject: &str,
        text: impl Into<Notice>,
    ) -> Consequence {
        Consequence {
            service: Some(self.new.spec.name.clone()),
            ..Consequence::new(kind, verdict, subject, text)
        }
    }
}
