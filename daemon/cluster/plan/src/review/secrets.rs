//! A new password or key on old data. A database takes its password once, when it creates its files.

use super::existing_data::data_of;
use super::{Proposal, Written};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::ConsequenceKind::NewSecret;
use management::{Consequence, Verdict};
use model::{Notice, Secret, Service, notice};
use spec::template::secret_placeholder;
use state::View;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The endings of names whose values a program keeps in its data, or encrypts its data with.
const KEPT_ENDINGS: [&str; 12] = [
    "APP_KEY",
    "ENCRYPTION_KEY",
    "MASTER_KEY",
    "PASSPHRASE",
    "PASSWD",
    "PASSWORD",
    "PEPPER",
    "SALT",
    "SECRET_KEY",
    "SECRET_KEY_BASE",
    "_PASS",
    "_PW",
];
/// Words in the names of logins to other servers.
const FOREIGN_WORDS: [&str; 3] = ["LDAP", "MAIL", "SMTP"];

struct Password<'a> {
    /// In base 64, as in a secret, so that a value stays the same when it becomes a secret.
    value: Cow<'a, str>,
    secret: Option<&'a Secret>,
}

fn is_kept_in_data(name: &str) -> bool {
    let name = name.to_ascii_uppercase().replace('-', "_");
    let name = name.trim_end_matches("_FILE").trim_end_matches('_');
    KEPT_ENDINGS.iter().any(|ending| name.ends_with(ending))
        && !FOREIGN_WORDS.iter().any(|word| name.contains(word))
}

/// A service's passwords, by their variables. Those of other secret files go by the files' names.
fn passwords<'a>(view: &'a View, service: &'a Service) -> BTreeMap<&'a str, Password<'a>> {
    let Some(container) = &service.spec.task_template.container_spec else {
        return BTreeMap::new();
    };
    let of_secret = |secret: &'a Secret| Password {
        value: Cow::Borrowed(
            secret
                .spec
                .data
                .as_ref()
                .map_or("", |data| data.reveal().as_str()),
        ),
        secret: Some(secret),
    };
    let mut all = BTreeMap::new();
    // The files by the values with which a variable can refer to them.
    let mut files: BTreeMap<String, (&str, &Secret)> = BTreeMap::new();
    for used in container.secrets.iter().flatten() {
        let (Some(file), Some(secret)) = (&used.file, view.secret(&used.secret_id)) else {
            continue;
        };
        let (name, secret) = (file.name.as_str(), &**secret);
        let folder = if name.starts_with('/') {
            ""
        } else {
            "/run/secrets/"
        };
        files.extend([secret_placeholder(name), format!("{folder}{name}")].map(|key| (key, (name, secret))));
        if is_kept_in_data(name) {
            all.insert(name, of_secret(secret));
        }
    }
    let variables = container
        .env
        .iter()
        .flatten()
        .filter_map(|line| line.split_once('='));
    for (name, value) in variables.filter(|(name, _)| is_kept_in_data(name)) {
        let password = match files.get(value).copied() {
            Some((file, secret)) => {
                all.remove(file);
                of_secret(secret)
            }
            None => Password {
                value: Cow::Owned(BASE64_STANDARD.encode(value)),
                secret: None,
            },
        };
        all.insert(name, password);
    }
    all
}

pub(super) fn consequences<'a>(change: &Proposal<'a>, one: &Written<'a>) -> Vec<Consequence> {
    let Some(old) = change.predecessor(one) else {
        return on_remaining_data(change, one);
    };
    let data: Vec<String> = data_of(old).intersection(&data_of(one.new)).cloned().collect();
    if data.is_empty() {
        return Vec::new();
    }
    let (earlier, mut changed) = (passwords(change.before, old), passwords(change.after, one.new));
    changed.retain(|name, new| earlier.get(name).is_some_and(|old| old.value != new.value));
    let consequence = |name: &str| {
        let text = notice![
            format!("{name} changes, but the data in "),
            Notice::volumes(&data),
            " may need the old value: a database keeps its password until you change it there too"
        ];
        one.consequence(NewSecret, Verdict::Caution, name, text)
    };
    changed.into_keys().map(consequence).collect()
}

/// The secrets of a new service that are younger than its data. Only a ready app's are known to differ, as they are generated.
fn on_remaining_data(change: &Proposal<'_>, one: &Written<'_>) -> Vec<Consequence> {
    let is_generated = change.provenance().is_some_and(|file| file.is_ready_app);
    let own = format!("{}_", change.app);
    let mut data = Vec::from_iter(data_of(one.new));
    data.retain(|source| {
        change.is_left_behind(source) || is_generated && source.starts_with(&own) && change.is_idle(source)
    });
    if data.is_empty() {
        return Vec::new();
    }
    let is_younger = |secret: &Secret| match change.provenance() {
        Some(_) => change.before.secret(&secret.id).is_none(),
        None => {
            let mut volumes = data
                .iter()
                .filter_map(|source| change.before.local_volume(source));
            volumes.any(|volume| volume.meta.created_at < secret.meta.created_at)
        }
    };
    let mut young = passwords(change.after, one.new);
    young.retain(|_, password| password.secret.is_some_and(is_younger));
    let verdict = if is_generated {
        Verdict::Question
    } else {
        Verdict::Caution
    };
    let consequence = |name: &str| {
        let text = notice![
            format!("{name} is a new secret, but the data in "),
            Notice::volumes(&data),
            " remains from an earlier installation, and may need the old value: give that value, ",
            "or remove the data first (docker volume rm)"
        ];
        one.consequence(NewSecret, verdict, name, text)
    };
    young.into_keys().map(consequence).collect()
}
