//! Files that a service reads: configs, secrets, and relative files that it mounts.

use super::keys::take;
use super::{Draft, ESCAPED_BRACES, OF_FILE, OF_VARIABLE, Translator, VARIABLE_TARGET};
use crate::api::{items, text};
use crate::load::DOT_ENV;
use crate::problem::Severity;
use crate::source::{Content, Value};
use crate::{APP_LABEL, names, paths, secrets};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value as Json, json};

const SECRETS: &str = "Secrets";
const CONFIGS: &str = "Configs";
const READABLE: u32 = 0o444;
const EXECUTABLE: u32 = 0o555;

/// Permissions, which later versions of Compose print in octal.
pub(super) fn mode(value: &Json) -> Option<u32> {
    let number = value.as_u64().and_then(|number| u32::try_from(number).ok());
    number.or_else(|| u32::from_str_radix(text(value), 8).ok())
}

impl Draft {
    /// Gives the container a secret or config. `settings`: the owner and mode that the file asks for.
    fn refer(&mut self, list: &'static str, name: &str, target: &str, settings: &mut Json, usual_mode: u32) {
        let [uid, gid] = ["uid", "gid"].map(|key| take(settings, key).as_str().unwrap_or("0").to_owned());
        let file = json!({ "Name": target, "UID": uid, "GID": gid, "Mode": mode(&take(settings, "mode")).unwrap_or(usual_mode) });
        let kind = list.trim_end_matches('s');
        let reference = json!({ "File": file, format!("{kind}ID"): name, format!("{kind}Name"): name });
        self.placed.insert(target.to_owned(), (list, reference));
    }

    /// Has the config at this path copied into its volume, where the program can rewrite it.
    pub(super) fn copy_config(&mut self, target: &str) {
        let label = &mut self.spec["TaskTemplate"]["ContainerSpec"]["Labels"][model::COPIED_CONFIGS_LABEL];
        let known = text(label).lines().filter(|line| *line != target);
        *label = known.chain([target]).collect::<Vec<_>>().join("\n").into();
    }

    /// Gives the container the secret of a variable, and returns the placeholder of its value.
    pub(super) fn use_variable(&mut self, variable: &str) -> String {
        let target = format!("{VARIABLE_TARGET}{variable}");
        self.refer(
            SECRETS,
            &format!("{OF_VARIABLE}{variable}"),
            &target,
            &mut Json::Null,
            0o400,
        );
        spec::template::secret_placeholder(&target)
    }
}

impl Translator<'_> {
    pub(super) fn configs_and_secrets(&mut self, draft: &mut Draft) {
        for (top, list, folder) in [("secrets", SECRETS, "/run/secrets"), ("configs", CONFIGS, "")] {
            for mut settings in items(&draft.take(top)).iter().cloned() {
                let (key, target) = (take(&mut settings, "source"), take(&mut settings, "target"));
                let key = text(&key);
                let target = match target.as_str().unwrap_or(key) {
                    absolute if absolute.starts_with('/') => absolute.to_owned(),
                    relative => format!("{folder}/{relative}"),
                };
                self.declared(draft, (top, list), key, &target, &mut settings);
                self.report_rest(&["services", &draft.key, top], &settings);
            }
        }
    }

    /// Gives the container a secret or config that the project declares under `top`.
    fn declared(
        &mut self,
        draft: &mut Draft,
        (top, list): (&str, &'static str),
        key: &str,
        target: &str,
        settings: &mut Json,
    ) {
        let mut declared = self.project[top][key].clone();
        let [name, external, file, variable, content, driver] = [
            "name",
            "external",
            "file",
            "environment",
            "content",
            "template_driver",
        ]
        .map(|key| take(&mut declared, key));
        let is_template = driver == "golang";
        if external == true {
            match list {
                SECRETS => drop(self.wanted.external_secrets.insert(text(&name).to_owned())),
                _ => drop(self.wanted.configs.insert(text(&name).to_owned(), None)),
            }
            return draft.refer(list, text(&name), target, settings, READABLE);
        }
        if is_template && list == SECRETS {
            self.report_at(
                Severity::Warning,
                &[top, key],
                "template_driver",
                format!("{key}: template_driver has no effect on an app's secrets."),
            );
        }
        self.report_rest(&[top, key], &declared);
        if let Some(file) = file.as_str() {
            let Some(path) = paths::relative(file) else {
                let text = format!(
                    "{key}: {file} can't be read: an app has only its own files. Use a relative path."
                );
                return self.report_at(Severity::Error, &[top, key, "file"], "", text);
            };
            if list == SECRETS {
                self.wanted.secret_files.insert(path.clone());
            }
            if let Some(template) = self
                .source
                .files
                .get(&path)
                .and_then(|file| file.text())
                .filter(|_| is_template && list == CONFIGS)
            {
                self.wanted.mounted.insert(path);
                let name = self.config(key, template.as_bytes(), true);
                return draft.refer(CONFIGS, &name, target, settings, READABLE);
            }
            return self.place_file(draft, &path, target, settings);
        }
        let content = match variable
            .as_str()
            .map(|name| (name, self.source.variables.get(name)))
        {
            None => text(&content).to_owned(),
            Some((_, Some(Value::Plain(text)))) if list == CONFIGS || text.is_empty() => text.clone(),
            Some((name, _)) => {
                self.wanted.secret_variables.insert(name.to_owned());
                return draft.refer(
                    SECRETS,
                    &format!("{OF_VARIABLE}{name}"),
                    target,
                    settings,
                    READABLE,
                );
            }
        };
        let name = match (is_template, secrets::tokens_in(&content).is_empty()) {
            (false, true) => self.config(key, content.as_bytes(), false),
            (false, false) => self.config(
                key,
                draft
                    .with_placeholders(&content, &|text| text.replace("{{", ESCAPED_BRACES))
                    .as_bytes(),
                true,
            ),
            (true, _) => self.config(
                key,
                draft.with_placeholders(&content, &str::to_owned).as_bytes(),
                true,
            ),
        };
        draft.refer(CONFIGS, &name, target, settings, READABLE);
    }

    /// Gives the container a file of the source.
    pub(super) fn place_file(&mut self, draft: &mut Draft, path: &str, target: &str, settings: &mut Json) {
        if path == DOT_ENV && !self.source.variables.is_empty() {
            let name = self.dot_env(draft);
            return draft.refer(CONFIGS, &name, target, settings, READABLE);
        }
        self.wanted.mounted.insert(path.to_owned());
        let file = self.source.files.get(path);
        let mut mode = if file.is_some_and(|file| file.executable) {
            EXECUTABLE
        } else {
            READABLE
        };

        let owner = file.and_then(|file| file.private_to);
        if let Some((user, group)) = owner.filter(|_| settings["uid"].is_null()) {
            (settings["uid"], settings["gid"]) = (user.to_string().into(), group.to_string().into());
            // Root has given such a file to the group of the program.
            mode &= if user == 0 && group != 0 { 0o770 } else { 0o700 };
        }
        let has_key = file
            .and_then(|file| file.text())
            .is_some_and(|text| text.contains("PRIVATE KEY-----"));
        if has_key || owner.is_some() {
            self.wanted.secret_files.insert(path.to_owned());
        }

        match file.map(|file| &file.content) {
            Some(Content::Plain(bytes)) => {
                let name = self.config(path, bytes, false);
                draft.refer(CONFIGS, &name, target, settings, mode);
            }
            _ => draft.refer(SECRETS, &format!("{OF_FILE}{path}"), target, settings, mode),
        }
    }

    /// A config with the app's variables, for a program that reads `.env` itself.
    fn dot_env(&mut self, draft: &mut Draft) -> String {
        let mut lines = String::new();
        for (name, value) in &self.source.variables {
            let value = match value {
                Value::Plain(text) if text.contains([' ', '#', '$', '\n']) => {
                    format!("'{}'", text.replace("{{", ESCAPED_BRACES))
                }
                Value::Plain(text) => text.replace("{{", ESCAPED_BRACES),
                _ => format!("'{}'", draft.use_variable(name)),
            };
            lines += &format!("{name}={value}\n");
        }
        self.config("env", lines.as_bytes(), true)
    }

    /// Adds a config, and returns its name. Configs never change, so the name depends on the content.
    fn config(&mut self, about: &str, bytes: &[u8], is_template: bool) -> String {
        // A config can't be empty, but a template's result can.
        let (bytes, is_template) = if bytes.is_empty() {
            (&b"{{\"\"}}"[..], true)
        } else {
            (bytes, is_template)
        };
        let data = BASE64_STANDARD.encode(bytes);
        let name = names::object(
            self.app,
            about,
            &names::short_hash(format!("{is_template} {data}").as_bytes()),
        );
        let mut spec = json!({ "Name": name, "Data": data, "Labels": self.stack_labels(&json!({ APP_LABEL: self.app })) });
        if is_template {
            spec["Templating"] = json!({ "Name": "golang" });
        }
        self.wanted.configs.insert(name.clone(), Some(spec));
        name
    }
}
