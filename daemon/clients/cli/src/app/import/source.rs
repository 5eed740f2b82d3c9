//! Reads an old project's compose files, and the files that they name.

use super::Job;
use super::engine::text;
use super::probe::{Found, Probe};
use crate::app::folder::{DOT_ENV, MAX_ROUNDS, read_file};
use crate::terminal::show_progress;
use anyhow::{Context as _, Result};
use apps::{Check, File, OVERRIDE_PREFIX, Problem, Severity, Source, Value, import};
use std::collections::BTreeSet;

impl Job {
    /// The app's source, with its check against an empty cluster.
    pub(super) async fn read_source(&self, problems: &mut Vec<Problem>) -> Result<(Source, Box<Check>)> {
        if let Some(source) = Box::pin(self.compose_files()).await? {
            let mut notes = Vec::new();
            let (source, preview) = Box::pin(self.prepare(source, &mut notes)).await?;

            // The containers know what such a file has said. An owner who has edited a copy wants to hear of the mistake instead.
            let Some(path) = preview
                .foreign_file
                .as_ref()
                .filter(|_| self.options.file.is_none())
            else {
                problems.extend(notes);
                return Ok((source, preview));
            };
            let text = format!(
                "The compose file is not used, as it reads {path}. To keep the file, make that path relative in a copy."
            );
            problems.push(Problem::new(Severity::Warning, None, text));
        }

        let (source, lacks) = import::rebuild(&self.old);
        problems.extend(lacks);
        Box::pin(self.prepare(source, problems)).await
    }

    /// Adds the files, variables and profiles with which the project runs.
    async fn prepare(&self, mut source: Source, problems: &mut Vec<Problem>) -> Result<(Source, Box<Check>)> {
        source.place = Some(self.old.label("working_dir").to_owned()).filter(|folder| !folder.is_empty());
        for (name, value) in &self.options.variables {
            source
                .variables
                .insert(name.clone(), Value::guess(name, value.clone()));
        }
        let mut seen = BTreeSet::new();
        let mut preview = Box::pin(self.complete(&mut source, &mut seen)).await?;
        let recovering = import::recover_variables(&self.loader, &mut source, &preview, &self.old);
        if let Some(note) = Box::pin(recovering).await? {
            problems.push(note);
            preview = Box::pin(self.complete(&mut source, &mut seen)).await?;
        }

        for profile in std::mem::take(&mut preview.profiles) {
            let mut wider = source.clone();
            wider.profiles = preview.source.profiles.iter().cloned().chain([profile]).collect();
            let check = Box::pin(self.complete(&mut wider, &mut seen.clone())).await?;
            if import::has_only_active_services(&check, &preview, &self.old) {
                (source, preview) = (wider, check);
            }
        }
        let adapting = import::adapt(
            &self.cluster,
            &mut source,
            &preview,
            &self.old,
            &self.options.skipped,
        );
        let notes = Box::pin(adapting).await?;
        if !notes.is_empty() {
            problems.extend(notes);
            preview = Box::pin(self.complete(&mut source, &mut seen)).await?;
        }
        Ok((source, preview))
    }

    /// The compose files and `.env`. None if the host lacks them, as after `docker run`, or if Compose ran on another computer.
    async fn compose_files(&self) -> Result<Option<Source>> {
        let files = match &self.options.file {
            Some(path) => vec![read_file(path)?],
            None => self.read_all(self.old.label("config_files")).await?,
        };
        let Some((main, others)) = files.split_first() else {
            return Ok(None);
        };
        let mut source = Source {
            file: main
                .text()
                .context("the compose file is not in UTF-8")?
                .to_owned(),
            ..Source::default()
        };
        for (number, file) in others.iter().enumerate() {
            source
                .files
                .insert(format!("{OVERRIDE_PREFIX}{number:02}.yaml"), file.clone());
        }
        let named = Some(self.old.label("environment_file")).filter(|list| !list.is_empty());
        let env_files = self.read_all(named.unwrap_or(DOT_ENV)).await?;
        if !env_files.is_empty() {
            let texts: Option<Vec<&str>> = env_files.iter().map(File::text).collect();
            source.files.insert(
                DOT_ENV.to_owned(),
                File::new(texts.context("the file .env is not in UTF-8")?.join("\n")),
            );
        }
        Ok(Some(source))
    }

    /// The files of a comma-separated list; none unless all exist.
    async fn read_all(&self, list: &str) -> Result<Vec<File>> {
        let mut files = Vec::new();
        for path in list.split_terminator(',') {
            match Box::pin(self.read(path)).await? {
                Found::File(file) => files.push(file),
                Found::Folder | Found::Nothing => return Ok(Vec::new()),
            }
        }
        Ok(files)
    }

    /// Reads a path on the old host, or else beside the file of `--file`.
    pub(super) async fn read(&self, path: &str) -> Result<Found> {
        if let Some((place, container)) = self.old.locate(path).zip(self.old.containers.first()) {
            show_progress(&format!("Reading {}", place.escape_debug()));
            let probe = Probe::new(&self.engine.api, &self.old.name, self.old.board.as_deref());
            let found = probe.read(text(&container.details["Image"]), &place).await;
            match found.with_context(|| format!("reading {place} on {}", self.engine.title))? {
                Found::Nothing => {}
                found => return Ok(found),
            }
        }
        // The old host's labels and files must not choose other files of this computer.
        let is_inside = !path.starts_with('/') && !path.contains("..");
        let local = self.options.file.as_ref().map(|main| main.with_file_name(path));
        match local.filter(|local| is_inside && local.is_file()) {
            Some(local) => read_file(&local).map(Found::File),
            None => Ok(Found::Nothing),
        }
    }

    /// Adds the files that the source names, unless their paths were `seen` before. Folders are left to the copy, which keeps owners and modes.
    async fn complete(&self, source: &mut Source, seen: &mut BTreeSet<String>) -> Result<Box<Check>> {
        let mut rounds = 0..MAX_ROUNDS;
        loop {
            let before = source.clone();
            let check = Box::new(Box::pin(apps::preview(&self.loader, &self.name, before.clone())).await?);
            let files = check
                .files
                .iter()
                .filter(|file| file.missing)
                .map(|file| (&file.path, true));
            let folders = check.folders.iter().map(|folder| (&folder.path, false));
            for (path, seems_file) in files.chain(folders) {
                if !seen.insert(path.clone()) {
                    continue;
                }

                // The program still needs a file at that place.
                let place = self.old.locate(path);
                if seems_file
                    && self
                        .options
                        .skipped
                        .iter()
                        .any(|name| place.is_some() && self.old.locate(name) == place)
                {
                    let is_folder = matches!(Box::pin(self.read(path)).await, Ok(Found::Folder));
                    if !is_folder {
                        source.files.insert(path.clone(), File::new(""));
                        continue;
                    }
                }

                match Box::pin(self.read(path)).await? {
                    Found::File(file) => source.files.extend([(path.clone(), file)]),
                    Found::Folder if seems_file => source.folders.extend([path.clone()]),
                    Found::Folder | Found::Nothing => {}
                }
            }
            if *source == before || rounds.next().is_none() {
                return Ok(check);
            }
        }
    }
}
