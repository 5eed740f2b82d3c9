//! Reads a compose file, and what it names, from this computer.

use super::manage::variable;
use crate::platform;
use anyhow::{Context as _, anyhow, ensure};
use apps::{COMPOSE_FILES, Check, Content, File, Loader, MAX_SOURCE, OVERRIDE_PREFIX, Source, Value};
use clap::Args;
use client::ApiClient;
use model::Hidden;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};

pub(super) const DOT_ENV: &str = ".env";
/// The variables that are settings of Compose itself.
const SETTINGS: [&str; 4] = [
    "COMPOSE_FILE",
    "COMPOSE_PATH_SEPARATOR",
    "COMPOSE_PROFILES",
    "COMPOSE_PROJECT_NAME",
];
/// A file may name further files, but not without end.
pub(super) const MAX_ROUNDS: usize = 20;
/// The most entries of a folder that is taken for configuration.
const MAX_ENTRIES: usize = 100;

/// The values of [`SETTINGS`].
type Settings = BTreeMap<String, String>;

/// The place of a compose file, and its settings.
#[derive(Args)]
pub struct Project {
    /// The compose file, or - for standard input; may be repeated [default: compose.yaml].
    #[arg(long = "file", short, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The file with variables [default: .env beside the compose file].
    #[arg(long, value_name = "FILE")]
    env_file: Option<PathBuf>,
    /// A variable. Without =VALUE, the value is that of the environment.
    #[arg(long = "env", short = 'e', value_name = "NAME=VALUE", value_parser = variable)]
    variables: Vec<(String, String)>,
    /// Keep this variable as a secret, whatever its name.
    #[arg(long = "secret", value_name = "NAME")]
    secrets: Vec<String>,
    /// Also run the services of this profile.
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
}

/// Reads a file, or standard input for `-`.
pub(super) fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let context = || format!("reading {}", path.display());
    let from: Box<dyn Read> = match path == Path::new("-") {
        true => Box::new(std::io::stdin()),
        false => Box::new(std::fs::File::open(path).with_context(context)?),
    };
    let mut bytes = Vec::new();
    from.take(MAX_SOURCE as u64 + 1)
        .read_to_end(&mut bytes)
        .with_context(context)?;
    ensure!(
        bytes.len() <= MAX_SOURCE,
        "{} is larger than the {} KiB that an app can have",
        path.display(),
        MAX_SOURCE >> 10
    );
    Ok(bytes)
}

pub(super) fn read_file(path: &Path) -> anyhow::Result<File> {
    let content = Content::Plain(read(path)?);
    Ok(File {
        content,
        private_to: None,
        executable: path
            .metadata()
            .is_ok_and(|about| platform::mode(&about).is_some_and(|mode| mode & 0o100 != 0)),
    })
}

/// The files below a folder, if they look like configuration: a few small texts. An app's files are read-only, which a database can't be.
fn configuration(folder: &Path) -> Option<Vec<(String, File)>> {
    let (mut files, mut open, mut entries) = (Vec::new(), vec![folder.to_owned()], 0..MAX_ENTRIES);
    while let Some(next) = open.pop() {
        for entry in next.read_dir().ok()? {
            let (path, _) = (entry.ok()?.path(), entries.next()?);
            if path.is_dir() {
                open.push(path);
                continue;
            }
            let file = path.is_file().then(|| read_file(&path).ok())??;
            file.text().filter(|text| !text.contains('\0'))?;
            let name = path.strip_prefix(folder).ok()?.to_str()?;
            files.push((name.replace(std::path::MAIN_SEPARATOR, "/"), file));
        }
    }
    let size: usize = files
        .iter()
        .filter_map(|(_, file)| file.text())
        .map(str::len)
        .sum();
    (size <= MAX_SOURCE).then_some(files)
}

/// The place of an app's relative path.
pub(super) fn place(folder: &Path, path: &str) -> PathBuf {
    let in_home = path.strip_prefix('~').zip(std::env::home_dir());
    in_home.map_or_else(
        || folder.join(path),
        |(rest, home)| home.join(rest.trim_start_matches('/')),
    )
}

/// Adds the files that a check has found to be named. Those that this computer lacks are taken from the `previous` version.
fn add_named(source: &mut Source, check: &Check, folder: &Path, previous: &Source) -> anyhow::Result<()> {
    for path in check
        .files
        .iter()
        .filter(|file| file.missing)
        .map(|file| &file.path)
    {
        let local = place(folder, path);
        if local.is_file() {
            source.files.insert(path.clone(), read_file(&local)?);
        } else if local.is_dir() || previous.folders.contains(path) {
            source.folders.insert(path.clone());
        } else {
            source
                .files
                .extend(previous.files.get(path).map(|file| (path.clone(), file.clone())));
        }
    }
    for path in check.folders.iter().map(|folder| &folder.path) {
        let local = place(folder, path);
        if local.is_file() {
            source.files.insert(path.clone(), read_file(&local)?);
        } else if !local.exists() {
            let earlier = previous
                .files
                .iter()
                .filter(|(file, _)| Path::new(file).starts_with(path));
            source
                .files
                .extend(earlier.map(|(path, file)| (path.clone(), file.clone())));
        } else if path != "." && !path.starts_with('~') {
            let files = configuration(&local).unwrap_or_default();
            source.files.extend(
                files
                    .into_iter()
                    .map(|(name, file)| (format!("{path}/{name}"), file)),
            );
        }
    }
    Ok(())
}

/// True if a file has this name as an item of a list, or as a key without a value.
fn stands_alone(file: &str, name: &str) -> bool {
    let mut items = file.split(['\n', ',', '[', ']', '{', '}']);
    items.any(|item| item.trim_matches([' ', '\r', '-', ':', '"', '\'']) == name)
}

/// The app's name by Compose's rules. An app that was deployed under the name of its file or folder keeps that name, and so its data.
async fn name_of(api: &ApiClient, settings: &Settings, file: &str, folder: &Path) -> anyhow::Result<String> {
    let of_folder = || apps::suggest_name(&folder.file_name().unwrap_or_default().to_string_lossy());
    let usual = apps::name_in(file).unwrap_or_else(of_folder);
    Ok(match settings.get("COMPOSE_PROJECT_NAME") {
        Some(name) if apps::versions(api, &usual).await?.is_empty() => name.clone(),
        _ => usual,
    })
}

impl Project {
    /// The settings of Compose itself, from the environment and `.env`.
    async fn settings(&self, loader: &Loader) -> anyhow::Result<Settings> {
        let folder = self
            .files
            .first()
            .and_then(|main| main.parent())
            .unwrap_or(Path::new(""));
        let path = self.env_file.clone().unwrap_or_else(|| folder.join(DOT_ENV));
        let dot_env = path.is_file().then(|| read_file(&path)).transpose()?;
        let has_settings = |file: &File| file.text().is_none_or(|text| text.contains("COMPOSE_"));
        let mut settings = match dot_env.filter(has_settings) {
            Some(file) => apps::plain_variables(loader, file).await?,
            None => Settings::new(),
        };
        settings.extend(
            SETTINGS
                .iter()
                .filter_map(|name| Some(((*name).to_owned(), std::env::var(name).ok()?))),
        );
        settings.retain(|name, value| SETTINGS.contains(&name.as_str()) && !value.is_empty());
        Ok(settings)
    }

    /// The compose file, and those that are merged over it.
    fn compose_files(&self, settings: &Settings) -> anyhow::Result<Vec<PathBuf>> {
        if !self.files.is_empty() {
            return Ok(self.files.clone());
        }
        if let Some(list) = settings.get("COMPOSE_FILE") {
            let usual = if cfg!(windows) { ";" } else { ":" };
            let separator = settings
                .get("COMPOSE_PATH_SEPARATOR")
                .map_or(usual, String::as_str);
            return Ok(list.split(separator).map(PathBuf::from).collect());
        }
        let main = COMPOSE_FILES
            .map(PathBuf::from)
            .into_iter()
            .find(|path| path.is_file());
        let main = main.context("this folder has no compose.yaml: name a file with --file")?;
        let others = COMPOSE_FILES.map(|name| PathBuf::from(name.replace('.', ".override.")));
        Ok([main]
            .into_iter()
            .chain(others.into_iter().find(|path| path.is_file()))
            .collect())
    }

    /// The app's name and source.
    pub(super) async fn read(
        &self,
        api: &ApiClient,
        name: Option<String>,
    ) -> anyhow::Result<(String, Source)> {
        let loader = Loader::unconfined().or_board(api);
        let settings = Box::pin(self.settings(&loader)).await?;
        let paths = self.compose_files(&settings)?;
        let (main, others) = paths.split_first().context("no compose file")?;
        let folder = std::path::absolute(main)?
            .parent()
            .map(Path::to_owned)
            .unwrap_or_default();
        let file = apps::decode(&read(main)?).map_err(|problem| anyhow!("{}: {problem}", main.display()))?;
        let name = match name {
            Some(name) => name,
            None => name_of(api, &settings, &file, &folder).await?,
        };
        let previous = apps::current_version(api, &name)
            .await?
            .map(|version| version.source)
            .unwrap_or_default();
        let mut source = Source {
            file,
            origin: previous.origin.clone(),
            place: platform::absolute_text(&folder),
            profiles: self.profiles.iter().cloned().collect(),
            ..Source::default()
        };
        for (number, path) in others.iter().enumerate() {
            source
                .files
                .insert(format!("{OVERRIDE_PREFIX}{number:02}.yaml"), read_file(path)?);
        }
        // The `.env` that has named the compose files is in the working directory, wherever they are.
        let dot_env = match self.files.is_empty() {
            true => PathBuf::from(DOT_ENV),
            false => folder.join(DOT_ENV),
        };
        match self
            .env_file
            .clone()
            .or_else(|| Some(dot_env).filter(|path| path.is_file()))
        {
            Some(path) => drop(source.files.insert(DOT_ENV.to_owned(), read_file(&path)?)),
            None => source.variables.clone_from(&previous.variables),
        }
        for _ in 0..MAX_ROUNDS {
            let before = source.clone();
            let check = Box::new(apps::preview(&loader, &name, source.clone()).await?);
            add_named(&mut source, &check, &folder, &previous)?;
            self.set_variables(&mut source, &check, &previous);
            if source == before {
                break;
            }
        }
        Ok((name, source))
    }

    /// As with Compose, the environment wins over `.env`. A variable that was secret stays secret.
    fn set_variables(&self, source: &mut Source, check: &Check, previous: &Source) {
        // A name alone under `environment` has no line, and is no longer among those passed on once it has a value.
        let is_used = |variable: &&apps::Variable| {
            variable.line.is_some() || stands_alone(&source.file, &variable.name)
        };
        let used = check
            .variables
            .iter()
            .filter(is_used)
            .map(|variable| variable.name.as_str());
        let used = used
            .chain(check.passed_on.iter().map(String::as_str))
            .chain(["COMPOSE_PROFILES"]);
        let exported: Vec<_> = used
            .filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)))
            .collect();
        let is_secret = |name: &String| {
            self.secrets.contains(name) || matches!(previous.variables.get(name), Some(Value::Kept(_)))
        };
        let of_file = check
            .source
            .variables
            .iter()
            .filter_map(|(name, value)| match value {
                Value::Plain(text) if is_secret(name) => Some((name.clone(), text.clone())),
                _ => None,
            });
        for (name, text) in of_file.chain(exported).chain(self.variables.iter().cloned()) {
            let value = if is_secret(&name) {
                Value::Secret(Hidden::new(text))
            } else {
                Value::guess(&name, text)
            };
            source.variables.insert(name, value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_folder_of_texts_is_configuration() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("sites")).unwrap();
        std::fs::write(folder.path().join("sites/shop.conf"), "listen 80").unwrap();
        assert_eq!(
            configuration(folder.path()),
            Some(vec![("sites/shop.conf".to_owned(), File::new("listen 80"))])
        );
        std::fs::write(folder.path().join("shop.db"), b"SQLite format 3\0").unwrap();
        assert_eq!(configuration(folder.path()), None);
    }
}
