//! Finds a compose file in a commit, and the files that it names.

use crate::load::DOT_ENV;
use crate::upstream::Base;
use crate::{COMPOSE_FILES, Content, Field, File, Loader, OVERRIDE_PREFIX, Severity, Source, Value, paths};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::{GitCommit, GitRepository};
use model::errdefs::{Error, Reason};
use std::collections::BTreeSet;

/// A file may name further files, but not without end.
const MAX_ROUNDS: usize = 20;
/// Git has no empty folders, so these files stand in the folders for an app's data.
const PLACEHOLDERS: [&str; 3] = [".gitkeep", ".keep", ".gitignore"];

/// A compose file in its commit.
pub(super) struct Checkout<'a> {
    pub commit: &'a GitCommit,
    url: &'a str,
    /// The file's folder; empty for the top folder.
    folder: String,
    /// The files that Compose reads unasked.
    start: Source,
}

/// The path in the repository; none if `path` leads out of the repository.
fn resolve(folder: &str, path: &str) -> Option<String> {
    let mut parts = Vec::new();
    for part in folder.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            _ => parts.push(part),
        }
    }
    (!path.starts_with(['/', '~'])).then(|| parts.join("/"))
}

impl<'a> Checkout<'a> {
    pub fn new(commit: &'a GitCommit, repository: &'a GitRepository) -> Result<Self, Error> {
        let place = resolve(&repository.path, "").unwrap_or_default();
        let named = commit
            .files
            .contains_key(&place)
            .then(|| place.rsplit_once('/').unwrap_or(("", place.as_str())));
        let mut checkout = Self {
            commit,
            url: &repository.url,
            folder: named.map_or(place.as_str(), |(folder, _)| folder).to_owned(),
            start: Source::default(),
        };
        let (main, other) = match named {
            Some((_, name)) => (checkout.file(name)?, None),
            None => (checkout.usual_file(".")?, checkout.usual_file(".override.")?),
        };
        let Some(Content::Plain(bytes)) = main.map(|file| file.content) else {
            return Err(Error::mistake(
                Reason::InvalidPath,
                format!(
                    "the repository has no compose file at /{place}: give the path of the file or its folder"
                ),
            ));
        };
        let others = [
            (format!("{OVERRIDE_PREFIX}00.yaml"), other),
            (DOT_ENV.to_owned(), checkout.file(DOT_ENV)?),
        ];
        checkout.start = Source {
            file: crate::decode(&bytes).map_err(|problem| Error::Invalid(problem.to_string()))?,
            files: others
                .into_iter()
                .filter_map(|(path, file)| Some((path, file?)))
                .collect(),
            // Apps of one repository mean the same folder by `../media`.
            place: resolve(repository.url.trim_end_matches(".git"), &checkout.folder)
                .map(|path| format!("/{path}")),
            base: Some(Base::of_commit(&repository.url, &commit.id)),
            ..Source::default()
        };
        Ok(checkout)
    }

    /// The name that Compose would give the project in a clone.
    pub fn name(&self) -> String {
        let clone = self.url.trim_end_matches('/').trim_end_matches(".git");
        let folder = if self.folder.is_empty() {
            clone
        } else {
            self.folder.as_str()
        };
        crate::name_in(&self.start.file)
            .unwrap_or_else(|| crate::suggest_name(folder.rsplit('/').next().unwrap_or_default()))
    }

    fn usual_file(&self, dot: &str) -> Result<Option<File>, Error> {
        COMPOSE_FILES
            .iter()
            .find_map(|name| self.file(&name.replace('.', dot)).transpose())
            .transpose()
    }

    fn file(&self, path: &str) -> Result<Option<File>, Error> {
        let Some(found) = resolve(&self.folder, path).and_then(|path| self.commit.files.get(&path)) else {
            return Ok(None);
        };
        let data = found.data.as_ref().ok_or_else(|| {
            Error::Invalid(format!("{} is a symbolic link or a submodule, or is too large for an app: put small, plain files beside the compose file", paths::shown(path)))
        })?;
        Ok(Some(File {
            content: Content::Plain(BASE64_STANDARD.decode(data.reveal()).map_err(Error::internal)?),
            executable: found.is_executable,
            private_to: None,
        }))
    }

    /// Adds the file or folder at a relative path. A folder that contains the compose file becomes a volume, as in any deployment.
    fn add(&self, source: &mut Source, path: &str) -> Result<(), Error> {
        source
            .files
            .extend(self.file(path)?.map(|file| (path.to_owned(), file)));
        let is_above = path.split('/').all(|part| [".", ".."].contains(&part));
        let Some(folder) = resolve(&self.folder, path).filter(|_| !is_above) else {
            return Ok(());
        };
        let prefix = format!("{folder}/");
        let later = self.commit.files.range(prefix.clone()..);
        for rest in later.map_while(|(inner, _)| inner.strip_prefix(&prefix)) {
            source
                .folders
                .extend(paths::looks_like_file(path).then(|| path.to_owned()));
            if !PLACEHOLDERS.contains(&rest.rsplit('/').next().unwrap_or_default()) {
                let inner = format!("{path}/{rest}");
                source.files.extend(self.file(&inner)?.map(|file| (inner, file)));
            }
        }
        Ok(())
    }

    /// The compose file with the files that it names. Their paths may depend on the answers and profiles of the `installed` source.
    /// Also returns the paths that the commit lacks.
    pub async fn source(
        &self,
        loader: &Loader,
        app: &str,
        installed: &Source,
    ) -> Result<(Source, BTreeSet<String>), Error> {
        let mut lacking = BTreeSet::new();
        let (mut source, mut answers) = (self.start.clone(), installed.variables.clone());
        answers.retain(|name, _| {
            installed
                .base
                .as_ref()
                .is_none_or(|base| !base.variables.contains(name))
        });
        for _ in 0..MAX_ROUNDS {
            let answered = Source {
                variables: answers.clone(),
                profiles: installed.profiles.clone(),
                ..source.clone()
            };
            let check = Box::new(crate::preview(loader, app, answered).await?);
            let before = (source.files.len(), source.folders.len(), answers.len());
            // Compose names no file while a required variable is missing, and the page asks for variables only afterwards.
            for problem in &check.problems {
                if let (Severity::Error, Field::Variable(name)) = (problem.severity, &problem.field) {
                    answers
                        .entry(name.clone())
                        .or_insert_with(|| Value::Plain("1".to_owned()));
                }
            }
            let missing = check
                .files
                .iter()
                .filter(|file| file.missing)
                .map(|file| &file.path);
            lacking.extend(missing.clone().cloned());
            for path in missing.chain(check.folders.iter().map(|folder| &folder.path)) {
                self.add(&mut source, path)?;
            }
            if before == (source.files.len(), source.folders.len(), answers.len()) {
                break;
            }
        }

        lacking.retain(|path| !source.files.contains_key(path));
        Ok((source, lacking))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::GitFile;
    use model::Hidden;

    fn commit() -> GitCommit {
        let paths =
            "shop/compose.yaml shop/.env shop/conf/a/b shop/conf2 shop/data/.gitkeep shop/link common.env";
        let file = |path: &str| GitFile {
            data: (path != "shop/link").then(|| Hidden::new(BASE64_STANDARD.encode(path))),
            is_executable: false,
        };
        GitCommit {
            files: paths
                .split(' ')
                .map(|path| (path.to_owned(), file(path)))
                .collect(),
            ..GitCommit::default()
        }
    }

    fn at(path: &str) -> GitRepository {
        GitRepository {
            path: path.to_owned(),
            ..GitRepository::default()
        }
    }

    #[test]
    fn the_path_names_the_file_or_its_folder() {
        let commit = commit();
        for repository in ["shop", "./shop/", "/shop/compose.yaml"].map(at) {
            let checkout = Checkout::new(&commit, &repository).unwrap();
            assert_eq!(checkout.name(), "shop");
            assert_eq!(checkout.start.files[DOT_ENV].text(), Some("shop/.env"));
        }
        assert!(Checkout::new(&commit, &at("")).is_err());
    }

    #[test]
    fn named_files_come_from_the_repository_only() {
        let (commit, repository, mut source) = (commit(), at("shop"), Source::default());
        let checkout = Checkout::new(&commit, &repository).unwrap();
        for path in [
            "conf",
            "data",
            ".",
            "../common.env",
            "../../common.env",
            "~/conf2",
            "/conf2",
        ] {
            checkout.add(&mut source, path).unwrap();
        }
        assert!(checkout.add(&mut source, "link").is_err());
        assert_eq!(
            Vec::from_iter(source.files.into_keys()),
            ["../common.env", "conf/a/b"]
        );
    }
}
