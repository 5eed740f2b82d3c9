//! A service's program, and its access to the board.

use super::keys::{number, put};
use super::{Draft, ESCAPED_BRACES, Translator};
use crate::api::{items, members, text};
use crate::problem::Severity;
use crate::secrets;
use serde_json::json;

const SECOND: i64 = 1_000_000_000;
/// Compose lets an unhealthy container run, but a task is replaced. Without this much time, a first start on a slow board would be killed
/// again and again, perhaps in the middle of a migration.
const MIN_START_PERIOD: i64 = 600 * SECOND;

/// Escapes `{{`, which is meant for the program unless it begins one of Swarm's fields.
fn escape_templates(text: &str) -> String {
    match [".Node.", ".Service.", ".Task."]
        .iter()
        .any(|field| text.contains(field))
    {
        true => text.to_owned(),
        false => text.replace("{{", ESCAPED_BRACES),
    }
}

impl Translator<'_> {
    /// Translates the keys in which secret variables may be used.
    pub(super) fn program(&mut self, draft: &mut Draft) {
        let mut env = Vec::new();
        // A variable without a value is left to the image.
        for (name, value) in members(&draft.take("environment")).filter(|(_, value)| !value.is_null()) {
            env.push(draft.with_placeholders(&format!("{name}={}", text(value)), &escape_templates));
        }
        draft.set("Env", env);
        let mut words = |key: &str| {
            let words = draft.take(key);
            let filled = items(&words)
                .iter()
                .map(|word| draft.with_placeholders(text(word), &str::to_owned));
            let filled: Vec<String> = filled.collect();
            (!words.is_null()).then_some(filled)
        };
        let (mut entrypoint, mut command, test) =
            (words("entrypoint"), words("command"), words("healthcheck.test"));
        let is_empty = |words: &Option<Vec<String>>| {
            words
                .as_ref()
                .is_some_and(|words| words.iter().all(String::is_empty))
        };
        // A service can replace the image's entry point, but not remove it.
        if is_empty(&entrypoint) {
            entrypoint = command.take();
            if entrypoint.is_none() {
                self.report(
                    Severity::Error,
                    draft,
                    ("entrypoint", ""),
                    "an empty entrypoint needs a command.",
                );
            }
        } else if is_empty(&command) && entrypoint.is_none() {
            let text = "an empty command has no effect here: the image's own is used. Name the program under entrypoint.";
            self.report(Severity::Warning, draft, ("command", ""), text);
        }
        draft.set("Command", entrypoint);
        draft.set("Args", command);
        draft.set("Healthcheck.Test", test);
    }

    pub(super) fn container(&mut self, draft: &mut Draft) {
        health(draft);
        self.board_access(draft);
        self.security(draft);
        let hosts = draft.take("extra_hosts");
        let hosts = items(&hosts).iter().map(|host| {
            let (name, address) = text(host).split_once(['=', ':']).unwrap_or((text(host), ""));
            format!("{} {name}", address.trim_matches(['[', ']']))
        });
        let mut hosts: Vec<String> = hosts.collect();
        // The loader's order is that of a hash map.
        hosts.sort();
        draft.set("Hosts", hosts);
        let limits = draft.take("ulimits");
        let limits = members(&limits).map(|(name, limit)| match limit.is_object() {
            true => json!({ "Name": name, "Soft": limit["soft"], "Hard": limit["hard"] }),
            false => json!({ "Name": name, "Soft": limit, "Hard": limit }),
        });
        draft.set("Ulimits", limits.collect::<Vec<_>>());
        let driver = text(&draft.spec["TaskTemplate"]["LogDriver"]["Name"]).to_owned();
        if !matches!(
            model::LogDriver::named(&driver),
            Some(model::LogDriver::Files | model::LogDriver::Nothing)
        ) {
            put(&mut draft.spec, "TaskTemplate.LogDriver", json!({}));
            let text = format!("the log stays on the board, and is not sent to {driver}.");
            self.report(Severity::Warning, draft, ("logging.driver", ""), &text);
        }
    }

    /// Translates the keys that are labels in Bramble.
    fn board_access(&mut self, draft: &mut Draft) {
        for device in items(&draft.take("devices")) {
            let parts = ["source", "target", "permissions"].map(|key| text(&device[key]));
            let device = match parts {
                ["", ..] => text(device).to_owned(),
                [source, target, "rwm" | ""] if source == target => source.to_owned(),
                _ => parts.join(":").trim_end_matches(':').to_owned(),
            };
            // An optional device is a variable that may be empty.
            if !device.is_empty() {
                draft.label("bramble.devices", &device);
            }
        }
        if draft.take("privileged") == true {
            draft.label("bramble.privileged", "true");
        }
        if let Some(size) = number(draft.take("shm_size")).as_u64() {
            draft.label("bramble.shm_size", &size.to_string());
        }
        for key in ["pid", "ipc"] {
            match text(&draft.take(key)) {
                "" | "private" | "shareable" => {}
                "host" => draft.label(&format!("bramble.{key}"), "host"),
                other => self.refuse_sharing(draft, key, other),
            }
        }
        for (key, usual) in [
            ("userns_mode", "host"),
            ("runtime", "runc"),
            ("cgroup", "private"),
        ] {
            if draft.rest[key] == usual {
                draft.take(key);
            }
        }
    }

    pub(super) fn refuse_sharing(&mut self, draft: &Draft, key: &str, value: &str) {
        let text = format!(
            "{key}: {value} is not possible in an app, whose services can share only a network (network_mode: service:NAME). Remove the line, or run the file with \
             docker compose up."
        );
        self.report(Severity::Error, draft, (key, ""), &text);
    }

    fn security(&mut self, draft: &mut Draft) {
        for option in items(&draft.take("security_opt")).iter().map(text) {
            let at = ("security_opt", option);
            match option.split_once([':', '=']).unwrap_or((option, "true")) {
                ("no-new-privileges", value) => draft.set("Privileges.NoNewPrivileges", value != "false"),
                ("seccomp", "unconfined") => draft.set("Privileges.Seccomp.Mode", "unconfined"),
                // Boards have neither AppArmor profiles nor SELinux.
                ("apparmor", "unconfined") | ("label", "disable") => {}
                _ => self.report(
                    Severity::Warning,
                    draft,
                    at,
                    &format!("the security option {option} has no effect here."),
                ),
            }
        }
    }
}

fn health(draft: &mut Draft) {
    if draft.take("healthcheck.disable") == true {
        return draft.set("Healthcheck", json!({ "Test": ["NONE"] }));
    }
    // Also without a check in the file, since the image may have one.
    let check = &mut draft.spec["TaskTemplate"]["ContainerSpec"]["Healthcheck"];
    check["StartPeriod"] = check["StartPeriod"]
        .as_i64()
        .unwrap_or(0)
        .max(MIN_START_PERIOD)
        .into();
    // During that period, checks would otherwise be five seconds apart.
    if check["StartInterval"].is_null()
        && check["Interval"]
            .as_i64()
            .is_some_and(|interval| interval < 5 * SECOND)
    {
        check["StartInterval"] = check["Interval"].clone();
    }
}

impl Draft {
    /// Replaces the tokens of secret variables with placeholders, and gives the container these secrets.
    pub(super) fn with_placeholders(&mut self, text: &str, plain: &dyn Fn(&str) -> String) -> String {
        secrets::replace_tokens(text, plain, &mut |variable| self.use_variable(variable))
    }
}
