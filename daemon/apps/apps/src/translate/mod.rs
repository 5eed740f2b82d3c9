//! Translates a project in Compose's canonical form into the objects of a stack. Pure.
//!
//! Each key is taken out of the project when it is translated. Whatever is left gets a warning, so no key is dropped silently, not even one
//! of a later Compose.

mod container;
mod deploy;
mod files;
pub(crate) mod keys;
mod mounts;
mod networks;

use crate::api::{members, text};
use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::source::Source;
use crate::{lines, secrets};
use keys::{put, take};
use model::{STACK_LABEL, ServiceSpec};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// The prefixes of a secret's name until the plan has chosen the real one. No real name has a colon.
pub(crate) const OF_VARIABLE: &str = "variable:";
pub(crate) const OF_FILE: &str = "file:";
/// The prefix of the target at which a container has the secret of a variable.
pub(crate) const VARIABLE_TARGET: &str = "env.";
/// `{{` in a text that boards expand as a template.
pub(crate) const ESCAPED_BRACES: &str = "{{\"{{\"}}";
/// The label in which `docker stack` keeps an image's name without its digest.
pub(crate) const IMAGE_LABEL: &str = "com.docker.stack.image";

/// All that a project asks for. Objects that must exist already have no spec.
#[derive(Default)]
pub(crate) struct Wanted {
    pub services: Vec<WantedService>,
    pub networks: BTreeMap<String, Option<Json>>,
    pub configs: BTreeMap<String, Option<Json>>,
    pub external_secrets: BTreeSet<String>,
    pub external_volumes: BTreeSet<String>,
    /// The volume of each folder that is not on a board; empty if the folder has only files of the source.
    pub folders: BTreeMap<String, String>,
    /// The files that containers read, whether the source has them or not.
    pub mounted: BTreeSet<String>,
    /// Those of them that are the source of a bind mount.
    pub bound: BTreeSet<String>,
    /// Files and variables that the project uses as secrets.
    pub secret_files: BTreeSet<String>,
    pub secret_variables: BTreeSet<String>,
    /// Secret variables in places that can't be kept secret.
    pub needed: BTreeSet<String>,
    /// The restart conditions that [`crate::restarts`] has yet to set, by the services' keys.
    pub restarts: BTreeMap<String, model::RestartCondition>,
    pub problems: Vec<Problem>,
}

pub(crate) struct WantedService {
    /// Its name in the compose file.
    pub key: String,
    /// IDs of secrets and configs are their names so far.
    pub spec: ServiceSpec,
    /// True if each deployment asks for the tag's newest image.
    pub always_pulls: bool,
}

/// The translation of a project.
struct Translator<'a> {
    app: &'a str,
    source: &'a Source,
    cluster: &'a Cluster,
    /// The project, after the steps that concern several services.
    project: Json,
    /// The folders that services mount and that are not on a board, and whether any service writes to them.
    folders: BTreeMap<String, bool>,
    wanted: Wanted,
}

/// The translation of a service.
struct Draft {
    key: String,
    /// The keys that are not translated yet.
    rest: Json,
    spec: Json,
    /// The container's list that has the entry (`Mounts`, `Configs` or `Secrets`) and the entry, by the path in the container.
    placed: BTreeMap<String, (&'static str, Json)>,
}

impl Draft {
    fn take(&mut self, path: &str) -> Json {
        take(&mut self.rest, path)
    }

    /// Sets a field of the container's spec.
    fn set(&mut self, path: &str, value: impl Into<Json>) {
        put(
            &mut self.spec["TaskTemplate"]["ContainerSpec"],
            path,
            value.into(),
        );
    }

    /// Sets a label of the service, or adds to the list that it has.
    fn label(&mut self, name: &str, value: &str) {
        let label = &mut self.spec["Labels"][name];
        *label = match label.as_str() {
            Some(list) if ["bramble.devices", "bramble.depends_on"].contains(&name) => {
                format!("{list},{value}").into()
            }
            _ => value.into(),
        };
    }
}

/// The position is in the spec's JSON, which the user never sees.
fn without_position(error: &serde_json::Error) -> String {
    let position = format!(" at line {} column {}", error.line(), error.column());
    error.to_string().trim_end_matches(&position).to_owned()
}

pub(crate) fn translate(app: &str, source: &Source, project: &Json, cluster: &Cluster) -> Wanted {
    let mut translator = Translator {
        app,
        source,
        cluster,
        project: project.clone(),
        folders: BTreeMap::new(),
        wanted: Wanted::default(),
    };
    translator.prepare_mounts();
    for (key, service) in translator.project["services"]
        .as_object()
        .cloned()
        .unwrap_or_default()
    {
        let spec = json!({ "Name": format!("{app}_{key}"), "Labels": {} });
        translator.service(Draft {
            key,
            rest: service,
            spec,
            placed: BTreeMap::new(),
        });
    }
    translator.whole_project(project);
    let mut wanted = translator.wanted;
    for problem in &mut wanted.problems {
        problem.text = secrets::without_tokens(&problem.text);
    }
    wanted
}

impl Translator<'_> {
    /// Reports a problem at a key such as `["volumes", "data"]`.
    fn report_at(&mut self, severity: Severity, path: &[&str], needle: &str, text: String) {
        self.add(Problem::new(
            severity,
            lines::of_key(&self.source.file, path, needle),
            text,
        ));
    }

    fn add(&mut self, problem: Problem) {
        let problems = &mut self.wanted.problems;
        if problems.iter().all(|known| known.text != problem.text) {
            problems.push(problem);
        }
    }

    /// Reports a problem at a service's key such as `deploy.mode`, preferably in a line with `needle`.
    fn report(&mut self, severity: Severity, draft: &Draft, at: (&str, &str), text: &str) {
        self.add(self.problem(severity, draft, at, text));
    }

    fn problem(&self, severity: Severity, draft: &Draft, (key, needle): (&str, &str), text: &str) -> Problem {
        let service = ["services", draft.key.as_str()].into_iter();
        let path: Vec<&str> = service.chain(key.split('.')).collect();
        let line = lines::of_key(&self.source.file, &path, needle);
        Problem::new(severity, line, format!("{}: {text}", draft.key))
    }

    /// Warns of the keys that are left of a value at this path.
    fn report_rest(&mut self, path: &[&str], rest: &Json) {
        for key in keys::left(rest) {
            let whole: Vec<&str> = path.iter().copied().chain(key.split('.')).collect();
            let (owner, name) = match whole.as_slice() {
                [_, owner, name @ ..] if !name.is_empty() => (format!("{owner}: "), name.join(".")),
                _ => (String::new(), key.clone()),
            };
            let (severity, why) = keys::without_effect(&name);
            self.report_at(
                severity,
                &whole,
                "",
                format!("{owner}{name} has no effect here{why}."),
            );
        }
    }

    fn service(&mut self, mut draft: Draft) {
        let has_build = !draft.take("build").is_null();
        self.program(&mut draft);
        self.wanted
            .needed
            .extend(secrets::tokens_in(&draft.rest.to_string()));
        let always_pulls = text(&draft.take("pull_policy")) == "always";
        let has_image = self.image(&mut draft, has_build);
        keys::copy(&mut draft.rest, &mut draft.spec);
        self.labels(&mut draft);
        self.container(&mut draft);
        self.deployment(&mut draft);
        self.networks(&mut draft);
        self.ports(&mut draft);
        self.mounts(&mut draft);
        self.configs_and_secrets(&mut draft);
        self.report_rest(&["services", &draft.key], &draft.rest);
        for list in ["Mounts", "Configs", "Secrets"] {
            let entries = draft.placed.values().filter(|(kind, _)| *kind == list);
            let entries: Vec<Json> = entries.map(|(_, entry)| entry.clone()).collect();
            draft.set(list, entries);
        }
        if !has_image {
            return;
        }
        let parsed =
            model::json::from_value::<ServiceSpec>(&draft.spec).map_err(|error| without_position(&error));
        let valid = parsed.and_then(|spec| match spec::validate::service(&spec) {
            Ok(()) => Ok(spec),
            Err(error) => Err(error.to_string()),
        });
        match valid {
            Ok(spec) => self.wanted.services.push(WantedService {
                key: draft.key,
                spec,
                always_pulls,
            }),
            Err(error) => self.report(
                Severity::Error,
                &draft,
                ("", ""),
                &format!("{}.", error.trim_start_matches("ContainerSpec: ")),
            ),
        }
    }

    /// Returns false if the service has no valid image.
    fn image(&mut self, draft: &mut Draft, has_build: bool) -> bool {
        let image = draft.take("image");
        let image = text(&image);
        if image.is_empty() {
            let text = format!(
                "apps run finished images. Build this one on the cluster with docker build --tag {0}-{1} FOLDER, and add image: {0}-{1}.",
                self.app, draft.key
            );
            self.report(Severity::Error, draft, ("build", ""), &text);
            return false;
        }
        if let Err(error) = model::Reference::parse(image) {
            self.report(Severity::Error, draft, ("image", ""), &format!("{error}."));
            return false;
        }
        if has_build {
            self.report(
                Severity::Note,
                draft,
                ("build", ""),
                &format!("nothing is built; the service runs the image {image}."),
            );
        }
        draft.set("Image", image);
        draft.label(IMAGE_LABEL, image);
        true
    }

    /// Compose has only labels of containers, so Bramble's options are taken from there too.
    fn labels(&mut self, draft: &mut Draft) {
        let mut of_container = json!({});
        for (name, value) in members(&draft.take("labels")) {
            match name.starts_with("bramble.") && !name.starts_with("bramble.backup.") {
                true => draft.label(name, text(value)),
                false => of_container[name] = value.clone(),
            }
        }
        for (name, value) in members(&draft.take("deploy.labels")) {
            draft.label(name, text(value));
        }
        of_container[STACK_LABEL] = self.app.into();
        draft.label(STACK_LABEL, self.app);
        draft.set("Labels", of_container);
    }

    /// Reports what concerns no single service.
    fn whole_project(&mut self, project: &Json) {
        let known = [
            "name", "version", "services", "networks", "volumes", "configs", "secrets",
        ];
        let others = members(project).filter(|(key, _)| !known.contains(&key.as_str()));
        self.report_rest(
            &[],
            &Json::Object(others.map(|(key, value)| (key.clone(), value.clone())).collect()),
        );
        for top in ["networks", "volumes"] {
            self.wanted
                .needed
                .extend(secrets::tokens_in(&project[top].to_string()));
        }
        if members(&project["services"]).next().is_none() {
            let text = "The file has no service to run. If its services have profiles, choose one.";
            self.report_at(Severity::Error, &["services"], "", text.to_owned());
        }
        self.passwords(project);
    }

    /// Points out passwords that are empty, or that are not kept as secrets.
    fn passwords(&mut self, project: &Json) {
        let variables =
            members(&project["services"]).flat_map(|(_, service)| members(&service["environment"]));
        for (name, _) in variables.filter(|(name, value)| *value == "" && name.ends_with("PASSWORD")) {
            let text = format!(
                "{name} has an empty value. Databases and some other programs do not start without a password."
            );
            self.report_at(Severity::Note, &[], name, text);
        }
        let exposed: BTreeSet<&str> = secrets::exposed(project)
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        if let Some(first) = exposed.first() {
            let names: Vec<String> = exposed.iter().map(|name| (*name).to_owned()).collect();
            let text = format!(
                "Every role can read the value of {}. To keep a value secret, replace it with a variable such as ${{MY_PASSWORD}}, and give \
                 that variable the value.",
                model::first_names(&names)
            );
            self.report_at(Severity::Note, &[], first, text);
        }
    }
}
