//! Ready apps: the compose files of Bramble's catalog and of stores, and the questions to ask before their installation.

mod catalog;
mod environment;
mod stores;

pub use environment::set_in_environment;
pub use management::catalog::{AnswerKind as Kind, Question as Field};
pub use stores::{browse, lookup, lookup_for_upgrade};

use crate::api::text;
use crate::problem::{self, Problem};
use crate::source::{Source, Value};
use crate::upstream::{Base, revision_of};
use catalog::{CATALOG, Entry};
use client::ApiClient;
use management::catalog::{CatalogEntry, Listing, placeholder_in};
use management::rollout::is_newer;
use model::Hidden;
use model::errdefs::Error;
use rand::RngExt as _;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The variable of first steps that stands for the cluster's host name.
const CLUSTER: &str = "${CLUSTER}";
const MIN_PASSWORD: usize = 8;
/// The characters of generated passwords: none is mistaken for another, or special in a URL.
const ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";

/// An app that is ready to install.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ready {
    /// The name that users install it by, and the origin of its installations: `STORE/APP`, or `APP` for Bramble's own apps.
    pub id: String,
    /// Its store; empty if it is built in.
    pub store: String,
    /// Its name, which the installed app gets too.
    pub name: String,
    /// Its makers' name for it.
    pub title: String,
    /// What it is for.
    pub summary: String,
    /// Its group in the catalog.
    pub category: String,
    /// More words to find it by.
    pub words: String,
    /// The memory that its services are expected to need.
    pub memory_mb: u32,
    /// The address of its makers' documentation.
    pub docs: String,
    /// The ready app that must be installed first.
    pub needs: Option<String>,
    /// Its questions.
    pub fields: Vec<Field>,
    /// The first steps after the installation, with variables.
    pub steps: Vec<String>,
    /// A longer description, as plain text.
    pub description: String,
    /// The reason why this cluster can't run it, as a phrase.
    pub obstacle: Option<String>,
    /// True if it has an icon.
    pub has_icon: bool,
    stays_awake: Option<String>,
    file: String,
    catalog_release: Option<String>,
}

/// A ready app with its answers.
#[derive(Clone, Debug)]
pub struct Filled {
    /// The source to deploy.
    pub source: Source,
    /// The labels and values of generated passwords, which can't be read later.
    pub passwords: Vec<(String, String)>,
    steps: Vec<String>,
}

impl Filled {
    /// The first steps in a cluster with this [`host_name`].
    pub fn steps(&self, cluster: &str) -> Vec<String> {
        self.steps
            .iter()
            .map(|step| step.replace(CLUSTER, cluster))
            .collect()
    }
}

/// A name at which the LAN reaches the cluster: its own, or that of a board if it has none.
///
/// # Errors
/// The API's error.
pub async fn host_name(api: &ApiClient) -> Result<String, Error> {
    let swarm: Json = api.get("/swarm").await?;
    let nodes: Json = api.get("/nodes").await?;
    let name = match text(&swarm["Spec"]["Name"]) {
        "" | "default" => text(&nodes[0]["Description"]["Hostname"]),
        name => name,
    };
    Ok(format!(
        "{}.local",
        name.split('.').next().unwrap_or(name).to_lowercase()
    ))
}

/// All built-in apps, by category.
pub fn all() -> Vec<Ready> {
    search("")
}

/// The built-in app with this name. [`lookup`] knows the stores too.
pub fn find(name: &str) -> Option<Ready> {
    built_in(name).map(|entry| entry.read().into())
}

/// The built-in apps that have all these words. [`browse`] knows the stores too.
pub fn search(words: &str) -> Vec<Ready> {
    let entries = CATALOG.iter().map(Entry::read);
    entries
        .filter(|entry| entry.listing.matches(words))
        .map(Ready::from)
        .collect()
}

/// The makers' name for a built-in app; any other app's own name.
pub fn title(name: &str) -> &str {
    built_in(name).map_or(name, |entry| entry.title())
}

/// A built-in app's icon, as SVG.
pub fn icon(name: &str) -> Option<&'static str> {
    built_in(name).map(|entry| entry.icon)
}

/// True of a device that may be a radio stick. A colon or a comma would divide the path in a list of devices.
pub fn is_stick(path: &str) -> bool {
    path.strip_prefix("/dev/serial/by-id/").is_some_and(|name| {
        !name.is_empty()
            && !name.contains(|letter: char| {
                ":,/".contains(letter) || letter.is_whitespace() || letter.is_control()
            })
    })
}

fn built_in(name: &str) -> Option<&'static Entry> {
    CATALOG.iter().find(|entry| entry.name == name)
}

fn generate_secret(field: &Field) -> String {
    match field.hex_digits {
        Some(digits) => generate(b"0123456789abcdef", digits.into()),
        None => generate(ALPHABET, 48),
    }
}

fn generate(alphabet: &[u8], length: usize) -> String {
    let mut rng = rand::rng();
    (0..length)
        .map(|_| char::from(alphabet[rng.random_range(0..alphabet.len())]))
        .collect()
}

impl From<CatalogEntry> for Ready {
    fn from(entry: CatalogEntry) -> Self {
        let listing = entry.listing;
        Self {
            id: listing.id(),
            store: listing.store,
            name: listing.name,
            title: listing.title,
            summary: listing.summary,
            category: listing.category,
            words: listing.words,
            memory_mb: listing.memory_mb,
            docs: entry.docs,
            needs: entry.needs,
            fields: entry.questions,
            steps: entry.steps,
            description: entry.description,
            obstacle: listing.obstacle,
            has_icon: listing.has_icon,
            stays_awake: entry.stays_awake,
            file: entry.file,
            catalog_release: entry.catalog_release,
        }
    }
}

impl Ready {
    /// The app as lists show it.
    pub fn listing(&self) -> Listing {
        Listing {
            store: self.store.clone(),
            name: self.name.clone(),
            title: self.title.clone(),
            summary: self.summary.clone(),
            category: self.category.clone(),
            words: self.words.clone(),
            memory_mb: self.memory_mb,
            obstacle: self.obstacle.clone(),
            has_icon: self.has_icon,
            ..Listing::default()
        }
    }

    /// The reason why it must not sleep, as a sentence; none if it may sleep.
    pub fn awake_notice(&self) -> Option<String> {
        Some(format!(
            "{} must not sleep: {}.",
            self.title,
            self.stays_awake.as_ref()?
        ))
    }

    /// Its compose file.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// True if a source is an installation of this app, with its file as the owner has left it.
    pub fn is_origin_of(&self, source: &Source) -> bool {
        source.origin.as_ref() == Some(&self.id)
    }

    /// True if a source has the catalog's file, and no other.
    pub fn is_unedited(&self, source: &Source) -> bool {
        source.file == self.file && source.files.is_empty()
    }

    /// True if this app is built in, and a source has another file from a later catalog, as after the removal of Bramble's store.
    pub(crate) fn is_older_than(&self, source: &Source) -> bool {
        let other = source
            .base
            .as_ref()
            .filter(|base| base.revision != revision_of(&self.file));
        let release = other.and_then(|base| base.catalog_release.as_deref());
        self.store.is_empty() && release.is_some_and(|release| !is_newer(env!("CARGO_PKG_VERSION"), release))
    }

    /// An unchanged file keeps its release, or each new catalog would make a new version.
    fn base(&self, previous: Option<&Source>) -> Base {
        let mut base = Base::of_file(&self.file);
        base.catalog_release = match previous.and_then(|previous| previous.base.as_ref()) {
            Some(old) if old.revision == base.revision => old.catalog_release.clone(),
            _ => self.catalog_release.clone(),
        };
        base
    }

    /// [`Self::upgrade`], but an installed app keeps its file: the catalog's may name an image that can't read the data.
    ///
    /// # Errors
    /// The problem of each invalid answer.
    pub fn fill(
        &self,
        answers: &BTreeMap<String, String>,
        previous: Option<&Source>,
    ) -> Result<Filled, Vec<Problem>> {
        let Some(installed) = previous.filter(|previous| self.is_origin_of(previous)) else {
            return self.upgrade(answers, previous);
        };
        let mut edited = self.clone();
        edited.fields.retain(|field| installed.file.contains(&field.name));
        let mut filled = edited.upgrade(answers, previous)?;
        let answered = std::mem::replace(&mut filled.source, installed.clone()).variables;
        filled.source.variables.extend(answered);
        // The owner has replaced that setting, and the step would name its variable.
        filled
            .steps
            .retain(|step| !step.replace(CLUSTER, "").contains("${"));
        Ok(filled)
    }

    /// Makes a source from the catalog's file and answers. For an empty answer, the value of the `previous` source is taken, else the default or a generated one:
    /// old data needs the old passwords.
    ///
    /// # Errors
    /// The problem of each invalid answer.
    pub fn upgrade(
        &self,
        answers: &BTreeMap<String, String>,
        previous: Option<&Source>,
    ) -> Result<Filled, Vec<Problem>> {
        if let Some(obstacle) = &self.obstacle {
            let text = format!("{} can't run here: {obstacle}.", self.title);
            return Err(vec![Problem::error(None, text)]);
        }
        let source = Source {
            file: self.file.clone(),
            origin: Some(self.id.clone()),
            base: Some(self.base(previous)),
            ..Source::default()
        };
        let (mut filled, mut problems) = (
            Filled {
                source,
                passwords: Vec::new(),
                steps: self.steps.clone(),
            },
            Vec::new(),
        );
        for field in &self.fields {
            let is_secret = matches!(field.kind, Kind::Password | Kind::Generated);
            let answer = answers
                .get(&field.name)
                .map_or("", |answer| if is_secret { answer } else { answer.trim() });
            let value = match previous.and_then(|previous| previous.variables.get(&field.name)) {
                _ if !answer.is_empty() => {
                    problems.extend(refusal_of(field, answer).map(|text| problem_of(field, text)));
                    value_of(field, answer)
                }
                Some(value) => value.clone(),
                None if field.kind.needs_answer() => {
                    problems.push(problem_of(field, "the app needs an answer"));
                    continue;
                }
                None if field.kind == Kind::Password => {
                    let password = match field.hex_digits {
                        Some(_) => generate_secret(field),
                        None => generate(ALPHABET, 16),
                    };
                    filled.passwords.push((field.label.clone(), password.clone()));
                    value_of(field, &password)
                }
                None if is_secret => value_of(field, &generate_secret(field)),
                None => value_of(field, field.default.as_deref().unwrap_or_default()),
            };
            if let Value::Plain(text) = &value {
                if let Some(placeholder) =
                    placeholder_in(text).filter(|_| field.default.as_ref() == Some(text))
                {
                    filled.steps.push(format!(
                        "{0} still has the placeholder {placeholder}. To set it: bramble app install {1} --env {0}=VALUE",
                        field.name, self.id
                    ));
                }
                filled
                    .steps
                    .iter_mut()
                    .for_each(|step| *step = step.replace(&format!("${{{}}}", field.name), text));
            }
            filled.source.variables.insert(field.name.clone(), value);
        }
        if problems.is_empty() {
            Ok(filled)
        } else {
            Err(problems)
        }
    }
}

fn problem_of(field: &Field, text: &str) -> Problem {
    Problem::error(None, format!("{}: {text}.", field.label)).of(problem::Field::Variable(field.name.clone()))
}

fn value_of(field: &Field, answer: &str) -> Value {
    match field.kind {
        Kind::Password | Kind::Generated | Kind::Token => Value::Secret(Hidden::new(answer.to_owned())),
        // As in routes, a single word is a name below `.local`.
        Kind::Address if !answer.contains('.') => Value::Plain(format!("{}.local", answer.to_lowercase())),
        Kind::Address => Value::Plain(answer.to_lowercase()),
        Kind::Setting => Value::guess(&field.name, answer.to_owned()),
        _ => Value::Plain(answer.to_owned()),
    }
}

fn refusal_of(field: &Field, answer: &str) -> Option<&'static str> {
    let has_only = |others: &str| {
        answer.starts_with(|first: char| first.is_ascii_alphanumeric())
            && answer
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || others.contains(letter))
    };
    let (is_valid, rule) = match field.kind {
        Kind::Board => (has_only(".-_"), "use the host name of a board"),
        Kind::Address => (
            has_only(".-"),
            "use a host name such as photos.local, without http://",
        ),
        Kind::Port => (
            has_only("") && answer.parse::<u16>().is_ok_and(|port| port > 0),
            "use a number from 1 to 65535",
        ),
        Kind::Zone => (
            jiff::tz::TimeZone::get(answer).is_ok(),
            "use a name such as Europe/Berlin",
        ),
        Kind::Stick => (
            is_stick(answer),
            "use a path below /dev/serial/by-id without a colon",
        ),
        Kind::Text => (has_only(".-_"), "use only letters, digits, . - and _"),
        Kind::Token => (
            has_only("-_=+/."),
            "paste only the token, without the command around it",
        ),
        Kind::FloatingAddress => (
            answer.parse::<std::net::Ipv4Addr>().is_ok(),
            "use the address that bramble address shows",
        ),
        Kind::Setting => (!answer.contains(char::is_control), "use one line"),
        Kind::Switch => (matches!(answer, "true" | "false"), "use true or false"),
        Kind::Password | Kind::Generated => (
            answer.chars().count() >= MIN_PASSWORD && !answer.contains(char::is_control),
            "use 8 characters or more, on one line",
        ),
    };
    (!is_valid).then_some(rule)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The images whose tag may lead to another major version, each with the tags that its makers publish.
    const FLOATING: [(&str, &str); 16] = [
        ("adguard/adguardhome:latest", "only whole versions"),
        ("cloudflare/cloudflared:latest", "only dates"),
        ("deluan/navidrome:latest", "only whole versions"),
        ("ghcr.io/advplyr/audiobookshelf:latest", "only whole versions"),
        ("ghcr.io/home-assistant/home-assistant:stable", "only dates"),
        ("ghcr.io/mealie-recipes/mealie:latest", "only whole versions"),
        (
            "ghcr.io/paperless-ngx/paperless-ngx:latest",
            "only minor versions, whose updates end without notice",
        ),
        ("ghcr.io/servercontainers/samba:latest", "only whole versions"),
        (
            "grafana/grafana:latest",
            "only minor versions, whose updates end without notice",
        ),
        ("lscr.io/linuxserver/heimdall:latest", "only whole versions"),
        ("miniflux/miniflux:latest", "only whole versions"),
        ("photoprism/photoprism:latest", "only dates"),
        ("pihole/pihole:latest", "only dates"),
        ("sissbruecker/linkding:latest", "only whole versions"),
        (
            "tailscale/tailscale:stable",
            "only minor versions, whose updates end without notice",
        ),
        ("vaultwarden/server:latest", "only whole versions"),
    ];

    fn answers(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn images_stay_within_a_major_version_if_their_makers_have_such_a_tag() {
        let has_version = |image: &str| {
            let tag = image.rsplit_once(':').map_or("", |(_, tag)| tag);
            tag.trim_start_matches('v')
                .starts_with(|first: char| first.is_ascii_digit())
        };
        let floating: BTreeSet<&str> = CATALOG
            .iter()
            .flat_map(|entry| entry.file.lines())
            .filter_map(|line| line.trim().strip_prefix("image: ")?.split(' ').next_back())
            .filter(|image| !image.starts_with('*') && !has_version(image))
            .collect();
        assert_eq!(floating, BTreeSet::from(FLOATING.map(|(image, _)| image)));
    }

    /// An app that asks for a token signs in to a server on the internet, which a rehearsal's copy can't reach.
    #[test]
    fn apps_with_data_that_need_the_internet_are_not_rehearsed() {
        let has = |entry: &Entry, text: &str| entry.file.contains(text);
        let online = CATALOG
            .iter()
            .filter(|entry| has(entry, "${TOKEN}") && has(entry, "\nvolumes:"));
        let online: Vec<&Entry> = online.collect();
        assert!(!online.is_empty());
        for entry in online {
            assert!(has(entry, "bramble.backup.rehearse: \"false\""), "{}", entry.name);
        }
    }

    #[test]
    fn a_reinstallation_keeps_the_secrets_and_answers() {
        let app = find("miniflux").unwrap();
        let first = app.fill(&answers(&[("ADDRESS", " News ")]), None).unwrap();
        assert_eq!(first.passwords.len(), 1);
        assert!(first.steps[0].contains("http://news.local"), "{:?}", first.steps);
        let again = app
            .fill(&answers(&[("PASSWORD", "")]), Some(&first.source))
            .unwrap();
        assert_eq!(
            (again.source, again.passwords),
            (first.source.clone(), Vec::new())
        );
        assert_ne!(
            app.fill(&answers(&[("ADDRESS", "news")]), None).unwrap().source,
            first.source
        );
    }

    #[test]
    fn a_changed_answer_keeps_the_owners_edits_and_an_upgrade_replaces_them() {
        let app = find("nextcloud").unwrap();
        let mut installed = app.fill(&answers(&[]), None).unwrap().source;
        installed.file = installed.file.replace("nextcloud:34", "nextcloud:35");
        installed
            .variables
            .insert("OWN".to_owned(), Value::Plain("1".to_owned()));
        let changed = answers(&[("ADDRESS", "files")]);
        let again = app.fill(&changed, Some(&installed)).unwrap().source;
        let upgraded = app.upgrade(&changed, Some(&installed)).unwrap().source;
        installed
            .variables
            .insert("ADDRESS".to_owned(), Value::Plain("files.local".to_owned()));
        assert_eq!(again, installed);
        assert_eq!(upgraded.file, app.file());
        assert_eq!(upgraded.variables["PASSWORD"], installed.variables["PASSWORD"]);
    }

    #[test]
    fn a_built_in_file_is_older_than_a_fetched_file_until_a_later_release() {
        let app = find("nextcloud").unwrap();
        for (release, correction, expected) in [
            (env!("CARGO_PKG_VERSION"), "x-corrected: true\n", true),
            (env!("CARGO_PKG_VERSION"), "", false),
            ("0.0.1", "x-corrected: true\n", false),
        ] {
            let mut fetched = app.clone();
            fetched.file.push_str(correction);
            fetched.catalog_release = Some(release.to_owned());
            let installed = fetched.fill(&answers(&[]), None).unwrap().source;
            assert_eq!(app.is_older_than(&installed), expected, "{release} {correction}");
        }
    }

    #[test]
    fn a_web_port_has_no_default_and_an_installed_app_keeps_its_own() {
        let app = find("uptime-kuma").unwrap();
        let mut installed = app.fill(&answers(&[]), None).unwrap().source;
        let port = Value::Plain("3001".to_owned());
        assert!(
            installed
                .variables
                .insert("PORT".to_owned(), port.clone())
                .unwrap()
                .is_empty()
        );
        for again in [
            app.fill(&answers(&[]), Some(&installed)),
            app.upgrade(&answers(&[]), Some(&installed)),
        ] {
            assert_eq!(again.unwrap().source.variables["PORT"], port);
        }
    }

    #[test]
    fn closed_sign_ups_stay_closed_after_an_upgrade() {
        let app = find("vaultwarden").unwrap();
        assert!(app.fill(&answers(&[("OPEN_SIGNUPS", "closed")]), None).is_err());
        let closed = app.fill(&answers(&[("OPEN_SIGNUPS", "false")]), None).unwrap();
        let upgraded = app.upgrade(&answers(&[]), Some(&closed.source)).unwrap().source;
        assert_eq!(
            upgraded.variables["OPEN_SIGNUPS"],
            Value::Plain("false".to_owned())
        );
    }

    #[test]
    fn invalid_answers_are_named_at_their_fields() {
        let wrong = [
            ("ADDRESS", "http://a"),
            ("PORT", "65536"),
            ("PASSWORD", "short"),
            ("TZ", "Berlin"),
            ("BOARD", "a b"),
        ];
        let problems = find("pi-hole").unwrap().fill(&answers(&wrong), None).unwrap_err();
        let fields: Vec<_> = problems.into_iter().map(|problem| problem.field).collect();
        assert_eq!(
            fields,
            wrong.map(|(name, _)| problem::Field::Variable(name.to_owned()))
        );
    }

    #[test]
    fn a_token_is_required_and_kept_as_a_secret() {
        let app = find("cloudflare-tunnel").unwrap();
        assert!(app.fill(&answers(&[]), None).is_err());
        assert!(
            app.fill(&answers(&[("TOKEN", "cloudflared service install eyJh")]), None)
                .is_err()
        );
        let first = app.fill(&answers(&[("TOKEN", " eyJh== ")]), None).unwrap().source;
        assert_eq!(
            first.variables["TOKEN"],
            Value::Secret(Hidden::new("eyJh==".to_owned()))
        );
        assert_eq!(app.fill(&answers(&[]), Some(&first)).unwrap().source, first);
    }

    #[test]
    fn apps_are_found_by_all_their_words() {
        let names = |words| search(words).into_iter().map(|app| app.name).collect::<Vec<_>>();
        assert_eq!(names("PHOTOS phones"), ["immich"]);
        assert_eq!(names("").len(), all().len());
        assert_eq!(find("immich").unwrap().memory_mb, 3872);
    }
}
