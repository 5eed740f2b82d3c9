//! `--change` of `docker import` and `docker commit`: Dockerfile instructions that modify an image's config.

use model::duration;
use model::errdefs::Error;
use serde_json::{Value, json};
use std::iter::Peekable;
use std::path::Path;
use std::str::Chars;

/// Changes to an image's config, in their order.
pub struct ImageChanges(Vec<ImageChange>);

/// An instruction that changes an image's config.
struct ImageChange {
    verb: String,
    rest: String,
}

/// Gives the value of an environment variable; empty if there is none.
type Variables<'a> = &'a dyn Fn(&str) -> String;

/// The supported instructions.
const KNOWN: [&str; 11] = [
    "CMD",
    "ENTRYPOINT",
    "ENV",
    "EXPOSE",
    "HEALTHCHECK",
    "LABEL",
    "ONBUILD",
    "STOPSIGNAL",
    "USER",
    "VOLUME",
    "WORKDIR",
];

impl ImageChanges {
    /// Reads texts of one or several lines, each as in a Dockerfile.
    ///
    /// # Errors
    /// 400 for an instruction that is not understood.
    pub fn read<'a>(texts: impl Iterator<Item = &'a str>) -> Result<Self, Error> {
        let mut all = Vec::new();
        for text in texts {
            // A trailing backslash continues the line.
            let text = text.replace("\\\n", "");
            let lines = text.lines().map(str::trim);
            for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
                all.push(ImageChange::read(line)?);
            }
        }
        Ok(Self(all))
    }

    /// Applies the changes to a config.
    pub fn apply(self, config: &mut Value) {
        let mut has_command = false;
        for change in self.0 {
            has_command |= change.verb == "CMD";
            // The existing arguments were meant for the previous entry point.
            if change.verb == "ENTRYPOINT"
                && !has_command
                && let Some(fields) = config.as_object_mut()
            {
                fields.remove("Cmd");
            }
            change.apply(config);
        }
    }
}

impl ImageChange {
    fn read(text: &str) -> Result<Self, Error> {
        let (verb, rest) = text
            .trim()
            .split_once(char::is_whitespace)
            .unwrap_or((text.trim(), ""));
        let (verb, rest) = (verb.to_uppercase(), rest.trim().to_owned());
        let proper = match verb.as_str() {
            "ENV" | "LABEL" => pairs(&rest, &|_| String::new()).is_some(),
            "HEALTHCHECK" => health_check(&rest).is_some(),
            _ => !rest.is_empty(),
        };
        if !KNOWN.contains(&verb.as_str()) || !proper {
            return Err(Error::Invalid(format!(
                "invalid change {text}: expected one of {} with an argument",
                KNOWN.join(", ")
            )));
        }
        Ok(Self { verb, rest })
    }

    /// Applies the change to a config, expanding variables from the config's environment.
    fn apply(self, config: &mut Value) {
        let (rest, env) = (self.rest, config["Env"].clone());
        let variables = |name: &str| variable(&env, name);
        match self.verb.as_str() {
            "CMD" => config["Cmd"] = words(&rest).into(),
            "ENTRYPOINT" => config["Entrypoint"] = words(&rest).into(),
            "USER" => config["User"] = expanded(&rest, &variables).into(),
            "WORKDIR" => {
                let known = config["WorkingDir"].as_str().unwrap_or_default();
                let dir = Path::new("/").join(known).join(expanded(&rest, &variables));
                config["WorkingDir"] = dir.display().to_string().into();
            }
            "STOPSIGNAL" => config["StopSignal"] = expanded(&rest, &variables).into(),
            "VOLUME" => words_or_split(&rest)
                .into_iter()
                .for_each(|path| config["Volumes"][expanded(&path, &variables)] = json!({})),
            "EXPOSE" => expanded(&rest, &variables).split_whitespace().for_each(|port| {
                let port = if port.contains('/') {
                    port.to_owned()
                } else {
                    format!("{port}/tcp")
                };
                config["ExposedPorts"][port] = json!({});
            }),
            "HEALTHCHECK" => config["Healthcheck"] = health_check(&rest).into(),
            "LABEL" => pairs(&rest, &variables)
                .into_iter()
                .flatten()
                .for_each(|(name, value)| config["Labels"][name] = value.into()),
            "ONBUILD" => {
                let mut later: Vec<Value> = config["OnBuild"].as_array().cloned().unwrap_or_default();
                later.push(rest.into());
                config["OnBuild"] = later.into();
            }
            _ => {
                let mut env: Vec<Value> = config["Env"].as_array().cloned().unwrap_or_default();
                for (name, value) in pairs(&rest, &variables).into_iter().flatten() {
                    env.retain(|line| !line.as_str().unwrap_or_default().starts_with(&format!("{name}=")));
                    env.push(format!("{name}={value}").into());
                }
                config["Env"] = env.into();
            }
        }
    }
}

/// `["a","b"]`, or a line for the shell.
fn words(text: &str) -> Vec<String> {
    serde_json::from_str(text)
        .unwrap_or_else(|_| vec!["/bin/sh".to_owned(), "-c".to_owned(), text.to_owned()])
}

fn words_or_split(text: &str) -> Vec<String> {
    serde_json::from_str(text).unwrap_or_else(|_| text.split_whitespace().map(str::to_owned).collect())
}

/// Parses `a=b "c d"=e`, or a single `name value`; `None` for anything else.
fn pairs(text: &str, variables: Variables<'_>) -> Option<Vec<(String, String)>> {
    let words = unquoted(text, true, variables);
    if !words.first()?.contains('=') {
        let (name, value) = text.split_once(char::is_whitespace)?;
        return Some(vec![(name.to_owned(), expanded(value.trim(), variables))]);
    }
    let pair = |word: &String| {
        let (name, value) = word.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    };
    words.iter().map(pair).collect()
}

/// Removes quotes and expands variables.
fn expanded(text: &str, variables: Variables<'_>) -> String {
    unquoted(text, false, variables).concat()
}

/// Removes quotes and expands variables. With `splits`, spaces separate words.
fn unquoted(text: &str, splits: bool, variables: Variables<'_>) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        match (c, quote) {
            ('\\', None) => word.extend(rest.next()),
            ('\\', Some('"')) if rest.peek().is_some_and(|next| "\"\\$".contains(*next)) => {
                word.extend(rest.next());
            }
            (c, Some(open)) if c == open => quote = None,
            ('"' | '\'', None) => quote = Some(c),
            ('$', None | Some('"')) => word.push_str(&substituted(&mut rest, variables)),
            (c, None) if splits && c.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

/// Expands what follows a dollar sign: `NAME`, `{NAME}`, `{NAME:-other}` or `{NAME:+other}`.
fn substituted(rest: &mut Peekable<Chars<'_>>, variables: Variables<'_>) -> String {
    if rest.next_if_eq(&'{').is_none() {
        let letter = |c: &char| c.is_ascii_alphanumeric() || *c == '_';
        let name: String = std::iter::from_fn(|| rest.next_if(letter)).collect();
        return match name.as_str() {
            "" => "$".to_owned(),
            name => variables(name),
        };
    }
    let inner: String = rest.take_while(|c| *c != '}').collect();
    let (name, other) = inner.split_once(':').unwrap_or((&inner, ""));
    let value = variables(name);
    match (other.split_at_checked(1), value.is_empty()) {
        (Some(("-", other)), true) | (Some(("+", other)), false) => other.to_owned(),
        _ => value,
    }
}

/// The value of a variable among lines such as `PATH=/bin`.
fn variable(env: &Value, name: &str) -> String {
    let lines = env.as_array().into_iter().flatten().filter_map(Value::as_str);
    let mut pairs = lines.filter_map(|line| line.split_once('='));
    let value = pairs.find_map(|(known, value)| (known == name).then(|| value.to_owned()));
    value.unwrap_or_default()
}

/// Parses `NONE` or `--interval=30s CMD …`; `None` for anything else.
fn health_check(text: &str) -> Option<Value> {
    let (mut check, mut rest) = (json!({}), text);
    while let Some(options) = rest.strip_prefix("--") {
        let (option, after) = options.split_once(char::is_whitespace)?;
        let (name, value) = option.split_once('=')?;
        let time = || i64::try_from(duration::parse_go(value)?.as_nanos()).ok();
        let (field, number) = match name {
            "interval" => ("Interval", time()?),
            "timeout" => ("Timeout", time()?),
            "start-period" => ("StartPeriod", time()?),
            "start-interval" => ("StartInterval", time()?),
            "retries" => ("Retries", value.parse().ok()?),
            _ => return None,
        };
        check[field] = number.into();
        rest = after.trim_start();
    }
    let (kind, command) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    let listed: Option<Vec<String>> = serde_json::from_str(command).ok();
    check["Test"] = match (kind.to_uppercase().as_str(), listed) {
        ("NONE", _) => json!(["NONE"]),
        ("CMD", Some(words)) => ["CMD".to_owned()].into_iter().chain(words).collect(),
        ("CMD", None) if !command.is_empty() => json!(["CMD-SHELL", command.trim()]),
        _ => return None,
    };
    Some(check)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instructions_take_effect_or_are_refused() {
        let changes = [
            "CMD [\"top\"]",
            "env A=1",
            "ENV A \"2 3\"",
            "EXPOSE 80 53/udp",
            "LABEL x=y",
            "VOLUME /a /b",
            "ENTRYPOINT run it",
            "LABEL \"a b\"='c d' e=\"f \\\"g\\\"\" h=",
            "ENV B=1 C=2\\ 3",
            "WORKDIR /srv",
            "WORKDIR app",
            "HEALTHCHECK --interval=1m30s --retries=2 CMD curl -f localhost",
            "ONBUILD RUN make",
        ];
        let mut config = json!({});
        ImageChanges::read(changes.into_iter())
            .unwrap()
            .apply(&mut config);
        assert_eq!(config["Cmd"], json!(["top"]));
        assert_eq!(config["Env"], json!(["A=2 3", "B=1", "C=2 3"]));
        assert_eq!(config["ExposedPorts"], json!({ "80/tcp": {}, "53/udp": {} }));
        assert_eq!(
            config["Labels"],
            json!({ "x": "y", "a b": "c d", "e": "f \"g\"", "h": "" })
        );
        assert_eq!(config["WorkingDir"], "/srv/app");
        assert_eq!(
            config["Healthcheck"],
            json!({ "Interval": 90_000_000_000_i64, "Retries": 2, "Test": ["CMD-SHELL", "curl -f localhost"] })
        );
        assert_eq!(config["OnBuild"], json!(["RUN make"]));
        assert_eq!(config["Volumes"], json!({ "/a": {}, "/b": {} }));
        assert_eq!(config["Entrypoint"][0], "/bin/sh");
        for text in [
            "",
            "RUN x",
            "CMD",
            "ENV A",
            "ENV A=1 B",
            "HEALTHCHECK curl",
            "HEALTHCHECK --interval=1 NONE",
        ] {
            assert!(ImageChange::read(text).is_err(), "{text}");
        }
    }

    /// Docker-py and clients of their own send all of them in one text.
    #[test]
    fn several_instructions_may_be_one_text() {
        let text = "# how it starts\nENTRYPOINT [\"run\"]\n\n  CMD [\"-a\", \\\n\"-b\"]\nUSER app";
        let mut config = json!({ "Cmd": ["old"] });
        ImageChanges::read([text, "WORKDIR /srv"].into_iter())
            .unwrap()
            .apply(&mut config);
        let expected =
            json!({ "Entrypoint": ["run"], "Cmd": ["-a", "-b"], "User": "app", "WorkingDir": "/srv" });
        assert_eq!(config, expected);
        assert!(ImageChanges::read(["USER app\nRUN make"].into_iter()).is_err());
    }

    #[test]
    fn another_entry_point_has_no_arguments_of_the_old_one() {
        for (text, cmd) in [
            ("ENTRYPOINT [\"run\"]", json!(null)),
            ("CMD [\"-a\"]\nENTRYPOINT [\"run\"]", json!(["-a"])),
        ] {
            let mut config = json!({ "Entrypoint": ["sh"], "Cmd": ["-c", "top"] });
            ImageChanges::read([text].into_iter()).unwrap().apply(&mut config);
            assert_eq!((&config["Entrypoint"], &config["Cmd"]), (&json!(["run"]), &cmd));
        }
    }

    /// `docker commit --change 'ENV PATH=$PATH:/opt/bin'`
    #[test]
    fn variables_are_those_of_the_config() {
        for (text, value) in [
            ("$PATH:/opt/bin", "/bin:/opt/bin"),
            ("\"${PATH} $A\"", "/bin a b"),
            ("$A", "a b"),
            ("${NONE:-c}${A:+d}${PATH:-e}${NONE:+f}$NONE", "cd/bin"),
            ("'$PATH'\\$PATH\"\\$PATH\"$", "$PATH$PATH$PATH$"),
        ] {
            let mut config = json!({ "Env": ["PATH=/bin", "A=a b"] });
            for text in [format!("ENV X={text}"), "WORKDIR $X".to_owned()] {
                ImageChanges::read([text.as_str()].into_iter())
                    .unwrap()
                    .apply(&mut config);
            }
            assert_eq!(config["Env"][2], format!("X={value}"), "{text}");
            let dir = Path::new("/").join(value).display().to_string();
            assert_eq!(config["WorkingDir"], dir, "{text}");
        }
    }
}
