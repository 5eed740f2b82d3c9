//! Loads a source with Compose: `.env`, variables, `extends`, `include`, anchors and profiles are resolved there.

use crate::api::members;
use crate::dotenv::{self, Format};
use crate::env_files::{self, EnvFiles};
use crate::loader::{Files, Loader};
use crate::problem::{Field, Problem, Severity};
use crate::source::{Content, Source, Value};
use crate::{lift, lines, loader_errors, paths, secrets, text, variables};
use management::compose::{ComposeOptions, ComposeOutput};
use model::Hidden;
use model::errdefs::Error;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The name under which the loader gets the compose file.
pub(crate) const MAIN_FILE: &str = "app.compose.yaml";
/// Files whose names begin with this are merged over the compose file, in the order of their names.
pub const OVERRIDE_PREFIX: &str = "compose.override.";
/// The files that Compose looks for, in its order.
pub const COMPOSE_FILES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];
pub(crate) const DOT_ENV: &str = ".env";
const VARIABLES_FILE: &str = "app.variables";
/// The loader names one missing file in a run, and takes a second or two on a board.
const MAX_MISSING: usize = 6;

/// The result of loading.
#[derive(Default)]
pub(crate) struct Loaded {
    /// The project in Compose's canonical form. Missing files count as empty.
    pub project: Option<Json>,
    pub missing: Vec<String>,
    /// The file outside the app at which the loader has stopped.
    pub foreign_file: Option<String>,
    /// Variables without a value.
    pub unset: Vec<String>,
    /// Secret variables in places where the loader needs their values, such as ports.
    pub needed: BTreeSet<String>,
    pub env_files: EnvFiles,
    /// All profiles of the file, if a version has stored them.
    pub profiles: Option<Vec<String>>,
    pub problem: Option<Problem>,
    /// True if the problem is a key or value that this release of Compose does not know.
    pub is_unknown: bool,
}

/// Parses the loader's JSON, in which each dollar sign is doubled.
fn parse(printed: &str) -> Result<Json, Error> {
    let parsed = serde_json::from_slice(printed.replace("$$", "$").as_bytes());
    parsed.map_err(|error| Error::Internal(format!("parsing the output of Docker Compose: {error}")))
}

/// A line of an environment file that gives exactly this value.
fn assignment(name: &str, value: &str) -> String {
    let mut line = format!("{name}=\"");
    for letter in value.chars() {
        match letter {
            '\\' | '"' | '$' => line.extend(['\\', letter]),
            '\n' => line.push_str("\\n"),
            '\r' => line.push_str("\\r"),
            _ => line.push(letter),
        }
    }
    line + "\"\n"
}

/// Loads a project whose only service, `reader`, has this key.
async fn read_service(loader: &Loader, key: &str, mut files: Files) -> Result<ComposeOutput, Error> {
    let file = format!("services: {{reader: {{image: reader, {key}}}}}");
    files.push((MAIN_FILE.to_owned(), file.into_bytes()));

    let options = ComposeOptions {
        project: "reader".to_owned(),
        compose_files: vec![MAIN_FILE.to_owned()],
        ..ComposeOptions::default()
    };
    loader.run(files, &options).await
}

/// Turns the source's `.env` into variables; those that the source has already win.
pub(crate) async fn read_dot_env(loader: &Loader, source: &mut Source) -> Result<Option<Problem>, Error> {
    let bytes = match source.files.remove(DOT_ENV).map(|file| file.content) {
        Some(Content::Plain(bytes)) => bytes,
        Some(Content::Secret(bytes)) => bytes.reveal().clone(),
        _ => return Ok(None),
    };
    if let Err(mistake) = text::decode(&bytes) {
        return Ok(Some(env_files::invalid(DOT_ENV, &mistake)));
    }
    let text = dotenv::decode(&bytes).replace("\r\n", "\n") + "\n";
    let files = vec![("given.env".to_owned(), text.clone().into_bytes())];
    let output = read_service(loader, "env_file: given.env", files).await?;
    let Some(printed) = output.printed else {
        return Ok(Some(match dotenv::parse(&text, Format::Compose) {
            Err(mistake) => env_files::invalid(DOT_ENV, &mistake),
            Ok(_) => {
                let text = format!(
                    "The file .env is invalid: {}.",
                    loader_errors::message(&output.errors)
                );
                Problem::error(None, text).of(Field::NamedFile(DOT_ENV.to_owned()))
            }
        }));
    };
    let project = parse(&printed)?;
    let all = members(&project["services"]["reader"]["environment"]);
    let all: Vec<(&String, &str)> = all
        .filter_map(|(name, value)| Some((name, value.as_str()?)))
        .collect();
    for (name, value) in &all {
        // A value may be built from a password. A short password would be found in unrelated values.
        let contains = |(other, secret): &(&String, &str)| {
            secret.len() >= 12 && secrets::looks_secret(other, secret) && value.contains(secret)
        };
        let value = match all.iter().any(contains) {
            true => Value::Secret(Hidden::new((*value).to_owned())),
            false => Value::guess(name, (*value).to_owned()),
        };
        if source.variables.get(*name).is_none_or(Value::is_empty) {
            source.variables.insert((*name).clone(), value);
        }
    }
    if lift::own_variables(source).next().is_none() {
        // `env_file: .env` needs the file even then.
        source.files.insert(DOT_ENV.to_owned(), crate::File::new(""));
    }
    Ok(None)
}

/// The values in a `.env` that are not secret; none if it is invalid.
///
/// # Errors
/// If the loader fails.
pub async fn plain_variables(
    loader: &Loader,
    dot_env: crate::File,
) -> Result<BTreeMap<String, String>, Error> {
    let mut source = Source::default();
    source.files.insert(DOT_ENV.to_owned(), dot_env);
    read_dot_env(loader, &mut source).await?;
    let plain = source
        .variables
        .into_iter()
        .filter_map(|(name, value)| match value {
            Value::Plain(text) => Some((name, text)),
            _ => None,
        });
    Ok(plain.collect())
}

/// Applies the variables that are settings of Compose itself. Returns a warning for files that only the client could have added.
pub(crate) fn obey_settings(source: &mut Source) -> Option<Problem> {
    let setting = |name: &str| match source.variables.get(name) {
        Some(Value::Plain(text)) => text.clone(),
        _ => String::new(),
    };
    let (profiles, files) = (setting("COMPOSE_PROFILES"), setting("COMPOSE_FILE"));
    if source.profiles.is_empty() {
        let named = profiles.split(',').map(str::trim).filter(|name| !name.is_empty());
        source.profiles = named.map(str::to_owned).collect();
    }
    let is_merged = source.files.keys().any(|path| path.starts_with(OVERRIDE_PREFIX));
    (files.contains([':', ';']) && !is_merged).then(|| {
        let text = format!(
            "COMPOSE_FILE names several files ({files}), but the app has only one. Merge them, or run bramble app deploy without --file in \
             their folder."
        );
        Problem::new(Severity::Warning, None, text).of(Field::Variable("COMPOSE_FILE".to_owned()))
    })
}

/// The files that the loader gets.
fn files(source: &Source) -> Files {
    let mut files = Files::new();
    for (position, (path, file)) in source.files.iter().enumerate() {
        if let Content::Plain(bytes) = &file.content {
            let mut bytes = text::decode(bytes).map_or_else(|_| bytes.clone(), String::into_bytes);
            env_files::mark(position, path, &mut bytes);
            files.push((path.clone(), bytes));
        }
    }
    let line = |(name, value): (&String, &Value)| match value {
        Value::Plain(text) => assignment(name, text),
        _ => assignment(name, &secrets::token(name)),
    };
    let dot_env: String = lift::own_variables(source).map(line).collect();
    let all = source
        .variables
        .iter()
        .filter(|(name, _)| *name != "COMPOSE_PROFILES");
    let mut all: String = all.map(line).collect();
    all.extend(
        variables::stand_ins(source)
            .into_iter()
            .map(|(name, value)| assignment(name, value)),
    );
    if !dot_env.is_empty() {
        files.push((DOT_ENV.to_owned(), dot_env.into_bytes()));
    }
    files.push((VARIABLES_FILE.to_owned(), all.into_bytes()));
    files.push((MAIN_FILE.to_owned(), source.file.clone().into_bytes()));
    files
}

/// True if the loader can't tell two sources apart.
pub(crate) fn is_same_input(one: &Source, other: &Source) -> bool {
    one.file == other.file && one.profiles == other.profiles && files(one) == files(other)
}

/// Adds `create_host_path: true` where Compose 5 omits it. Compose 2 omits `false` instead, so a mount in the short form tells them apart.
async fn complete_binds(loader: &Loader, project: &mut Json) -> Result<(), Error> {
    const KEY: &str = "create_host_path";
    let mut unclear: Vec<&mut Json> = Vec::new();
    let services = project.get_mut("services").and_then(Json::as_object_mut);
    for (_, service) in services.into_iter().flatten() {
        let mounts = service.get_mut("volumes").and_then(Json::as_array_mut);
        for mount in mounts.into_iter().flatten() {
            let is_absolute = mount["source"].as_str().is_some_and(|path| path.starts_with('/'));
            if is_absolute && mount["bind"].is_object() && mount["bind"][KEY].is_null() {
                unclear.push(mount);
            }
        }
    }
    if unclear.is_empty() {
        return Ok(());
    }
    let output = read_service(loader, "volumes: ['/data:/data']", Files::new()).await?;
    let omits_true = output.printed.is_some_and(|printed| !printed.contains(KEY));
    for mount in unclear {
        mount["bind"][KEY] = omits_true.into();
    }
    Ok(())
}

fn options(app: &str, source: &Source) -> ComposeOptions {
    let overrides = source
        .files
        .keys()
        .filter(|path| path.starts_with(OVERRIDE_PREFIX));

    ComposeOptions {
        project: app.to_owned(),
        compose_files: [MAIN_FILE.to_owned()]
            .into_iter()
            .chain(overrides.cloned())
            .collect(),
        env_file: Some(VARIABLES_FILE.to_owned()),
        profiles: source.profiles.iter().cloned().collect(),
        lists_profiles: false,
    }
}

pub(crate) async fn load(loader: &Loader, app: &str, source: &Source) -> Result<Loaded, Error> {
    let loader = &loader.for_source(source);
    let (mut loaded, mut files) = (Loaded::default(), files(source));
    let options = options(app, source);
    loop {
        let output = loader.run(files.clone(), &options).await?;
        loaded.unset = loader_errors::unset_variables(&output.errors)
            .map(str::to_owned)
            .collect();
        if let Some(printed) = output.printed {
            let mut project = parse(&printed)?;
            loaded.env_files = env_files::take_markers(source, &mut project);
            Box::pin(complete_binds(loader, &mut project)).await?;
            loaded.project = Some(project);
            return Ok(loaded);
        }
        let Some(written) = loader_errors::missing_file(&output.errors) else {
            loaded.needed = secrets::tokens_in(&output.errors);
            loaded.problem = Some(loader_errors::explain(&output.errors, source));
            loaded.is_unknown = loader_errors::is_unknown(&output.errors);
            return Ok(loaded);
        };
        let Some(path) = paths::relative(written).filter(|path| paths::is_of_file(path)) else {
            let text =
                format!("{written} can't be read: an app has only its own files. Use a relative path.");
            loaded.problem = Some(Problem::error(lines::with(&source.file, written), text));
            loaded.foreign_file = Some(written.to_owned());
            return Ok(loaded);
        };
        loaded.missing.push(path.clone());
        // Without a compose file, the loader would only go on to miss its services.
        if loaded.missing.len() == MAX_MISSING || path.ends_with(".yml") || path.ends_with(".yaml") {
            return Ok(loaded);
        }
        files.push((path, Vec::new()));
    }
}

/// All profiles of a source that loads.
pub(crate) async fn profiles(loader: &Loader, app: &str, source: &Source) -> Result<Vec<String>, Error> {
    let mut texts = source
        .files
        .values()
        .filter_map(|file| file.text())
        .chain([source.file.as_str()]);
    if !texts.any(|text| text.contains("profiles")) {
        return Ok(Vec::new());
    }

    let options = ComposeOptions {
        lists_profiles: true,
        ..options(app, source)
    };
    let output = loader.for_source(source).run(files(source), &options).await?;
    Ok(output
        .printed
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect())
}
