//! Gives each secret value of a source a secret of the cluster.

use crate::cluster::{self, Cluster};
use crate::problem::{Field, Problem};
use crate::source::{Content, Source, Value};
use crate::stored_project::StoredProject;
use crate::translate::{OF_FILE, OF_VARIABLE};
use crate::{APP_LABEL, names};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use client::ApiClient;
use http::Method;
use model::Hidden;
use model::errdefs::Error;
use serde_json::json;
use std::collections::BTreeMap;

/// The secrets of a source.
#[derive(Default)]
pub(crate) struct Kept {
    /// The source as it is stored: without secret values.
    pub source: Source,
    /// Its project, unless that can't be stored.
    pub project: Option<StoredProject>,
    /// The secrets' real names, by those in the translation.
    pub names: BTreeMap<String, String>,
    /// The values of the secrets to create, in base 64.
    pub new: BTreeMap<String, Hidden<String>>,
    pub problems: Vec<Problem>,
}

/// The name of the secret that a source has for an input.
fn name_in<'a>(source: &'a Source, field: &Field) -> Option<&'a String> {
    match field {
        Field::Variable(name) => match source.variables.get(name)? {
            Value::Kept(name) => Some(name),
            _ => None,
        },
        Field::NamedFile(path) => match &source.files.get(path)?.content {
            Content::Kept(name) => Some(name),
            _ => None,
        },
        _ => None,
    }
}

/// True if a secret has this value. Nobody can read a secret, but only an update that repeats the value would succeed.
async fn has_value(api: &ApiClient, cluster: &Cluster, name: &str, data: &str) -> Result<bool, Error> {
    let Some(secret) = cluster::named(&cluster.secrets, name) else {
        return Ok(false);
    };
    let path = format!(
        "/secrets/{}/update?version={}&dry_run=1",
        cluster::id(secret),
        secret["Version"]["Index"]
    );
    let spec = json!({ "Name": name, "Labels": secret["Spec"]["Labels"], "Data": data });
    match api.ask(Method::POST, &path, Some(spec)).await {
        Ok(_) => Ok(true),
        Err(error) if error.status() == 400 => Ok(false),
        Err(error) => Err(error),
    }
}

pub(crate) async fn keep(
    api: &ApiClient,
    app: &str,
    source: &Source,
    cluster: &Cluster,
) -> Result<Kept, Error> {
    let mut inputs: Vec<(Field, &str, Option<&[u8]>)> = Vec::new();
    for (name, value) in source.variables.iter().filter(|(_, value)| value.is_secret()) {
        let given = if let Value::Secret(text) = value {
            Some(text.reveal().as_bytes())
        } else {
            None
        };
        inputs.push((Field::Variable(name.clone()), name, given));
    }
    for (path, file) in source.files.iter().filter(|(_, file)| file.is_secret()) {
        let given = if let Content::Secret(bytes) = &file.content {
            Some(bytes.reveal().as_slice())
        } else {
            None
        };
        inputs.push((Field::NamedFile(path.clone()), path, given));
    }
    let mut kept = Kept {
        source: source.clone(),
        ..Kept::default()
    };
    for (field, key, given) in inputs {
        let name = match given.map(|bytes| BASE64_STANDARD.encode(bytes)) {
            None => kept.existing(app, cluster, key, &field),
            Some(data) => match cluster
                .current_version()
                .and_then(|current| name_in(&current.source, &field))
            {
                Some(name) if has_value(api, cluster, name, &data).await? => name.clone(),
                _ => kept.add(app, cluster, key, data),
            },
        };
        if let Field::Variable(_) = field {
            kept.source
                .variables
                .insert(key.to_owned(), Value::Kept(name.clone()));
            kept.names.insert(format!("{OF_VARIABLE}{key}"), name);
        } else if let Some(file) = kept.source.files.get_mut(key) {
            file.content = Content::Kept(name.clone());
            kept.names.insert(format!("{OF_FILE}{key}"), name);
        }
    }
    Ok(kept)
}

impl Kept {
    /// The name of the secret that an input refers to.
    fn existing(&mut self, app: &str, cluster: &Cluster, key: &str, field: &Field) -> String {
        let name = name_in(&self.source, field).cloned().unwrap_or_default();
        let owner =
            cluster::named(&cluster.secrets, &name).and_then(|secret| cluster::label(secret, APP_LABEL));
        if owner != Some(app) {
            let text = format!("{key} needs its value again: {app} has no secret {name}.");
            self.problems.push(Problem::error(None, text).of(field.clone()));
        }
        name
    }

    /// Adds a secret to create. Its name says nothing about its value, as a hash would.
    fn add(&mut self, app: &str, cluster: &Cluster, key: &str, data: String) -> String {
        let mut candidates =
            (cluster.next_version()..=u32::MAX).map(|number| names::object(app, key, &number.to_string()));
        let is_free =
            |name: &String| !self.new.contains_key(name) && cluster::named(&cluster.secrets, name).is_none();
        let name = candidates.find(is_free).unwrap_or_default();
        self.new.insert(name.clone(), Hidden::new(data));
        name
    }
}
